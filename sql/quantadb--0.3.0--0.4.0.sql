-- complain if script is sourced in psql, rather than via ALTER EXTENSION
\echo Use "ALTER EXTENSION quantadb UPDATE" to load this file. \quit

-- Operations in progress.
CREATE FUNCTION quantadb_get_operations(OUT operation text, OUT node text, OUT started timestamptz) RETURNS SETOF record
AS 'MODULE_PATHNAME', 'qdb_sql_operations' LANGUAGE C VOLATILE STRICT;
CREATE VIEW quantadb_operations AS SELECT * FROM quantadb_get_operations();
CREATE FUNCTION quantadb_forget_operation(operation text) RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_forget_operation' LANGUAGE C VOLATILE;
REVOKE ALL ON FUNCTION quantadb_get_operations(), quantadb_forget_operation(text) FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_get_operations() TO pg_monitor;
GRANT SELECT ON quantadb_operations TO pg_monitor;
GRANT EXECUTE ON FUNCTION quantadb_forget_operation(text) TO quantadb_admin;

COMMENT ON FUNCTION quantadb_forget_operation(text) IS 'stop an unfinished reclone, adoption or dissolution from excluding other operations';
COMMENT ON FUNCTION quantadb_get_operations() IS 'rows of the view quantadb_operations';
COMMENT ON VIEW quantadb_operations IS 'one row per long operation that is in progress in the cluster';
COMMENT ON COLUMN quantadb_operations.operation IS 'reclone, adoption, dissolution, upgrade, restart, swap or membership';
COMMENT ON COLUMN quantadb_operations.node IS 'node that runs a reclone, an adoption or a dissolution, or that is restarting; otherwise null';
COMMENT ON COLUMN quantadb_operations.started IS 'time at which a reclone, an adoption or a dissolution began; otherwise null';
