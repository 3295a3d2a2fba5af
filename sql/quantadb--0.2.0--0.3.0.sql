-- complain if script is sourced in psql, rather than via ALTER EXTENSION
\echo Use "ALTER EXTENSION quantadb UPDATE" to load this file. \quit

-- Settings and authentication files in which the members differ.
CREATE FUNCTION quantadb_get_differences(OUT setting text, OUT node text, OUT value text, OUT pending_restart bool)
RETURNS SETOF record
AS 'MODULE_PATHNAME', 'qdb_sql_differences' LANGUAGE C VOLATILE STRICT;
CREATE VIEW quantadb_differences AS SELECT * FROM quantadb_get_differences();
REVOKE ALL ON FUNCTION quantadb_get_differences() FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_get_differences() TO pg_monitor;
GRANT SELECT ON quantadb_differences TO pg_monitor;
