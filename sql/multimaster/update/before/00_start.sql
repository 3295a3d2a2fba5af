-- The update of extension quantadb_multimaster.  sql/multimaster/README.md explains how it is built.

-- complain if script is sourced in psql, rather than via ALTER EXTENSION
\echo Use "ALTER EXTENSION quantadb_multimaster UPDATE" to load this file. \quit

-- See sql/multimaster/00_schema.sql.
SET LOCAL search_path = pg_catalog, pg_temp;
SET LOCAL default_table_access_method = heap;
SET LOCAL quote_all_identifiers = off;

-- The event triggers would refuse changes of the internal tables.  The last part creates them again.
DROP EVENT TRIGGER quantadb_begin_ddl;
DROP EVENT TRIGGER quantadb_check_ddl;
DROP EVENT TRIGGER quantadb_check_drop;
DROP EVENT TRIGGER quantadb_check_index;
DROP EVENT TRIGGER quantadb_check_rewrite;
DROP EVENT TRIGGER quantadb_replicate_ddl;
