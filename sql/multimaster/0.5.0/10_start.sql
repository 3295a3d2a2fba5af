-- The update of extension quantadb_multimaster to 0.5.0 is the concatenation of sql/multimaster/0.5.0/*.sql.

-- complain if script is sourced in psql, rather than via ALTER EXTENSION
\echo Use "ALTER EXTENSION quantadb_multimaster UPDATE" to load this file. \quit
