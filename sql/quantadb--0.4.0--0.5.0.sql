-- complain if script is sourced in psql, rather than via ALTER EXTENSION
\echo Use "ALTER EXTENSION quantadb UPDATE" to load this file. \quit

CREATE FUNCTION quantadb_scrub() RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_scrub' LANGUAGE C VOLATILE;
REVOKE ALL ON FUNCTION quantadb_scrub() FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_scrub() TO quantadb_admin;
COMMENT ON FUNCTION quantadb_scrub() IS 'start to check all pages of this node';
