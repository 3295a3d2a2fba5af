-- Functions that views used before they gained columns.  A function's result cannot be extended, and users may call
-- these directly.

CREATE FUNCTION quantadb_get_nodes(
	OUT name text, OUT role text, OUT state text, OUT host text, OUT sql_port int, OUT raft_port int,
	OUT replication_port int, OUT http_port int, OUT connected bool, OUT last_seen timestamptz, OUT wal_end pg_lsn,
	OUT lag_bytes bigint, OUT lag_ms bigint, OUT priority int, OUT eligible bool, OUT why_not text, OUT resync text,
	OUT resync_done bigint, OUT resync_total bigint, OUT wal_kept_bytes bigint, OUT upstream text) RETURNS SETOF record
AS 'MODULE_PATHNAME', 'qdb_sql_nodes' LANGUAGE C VOLATILE STRICT;
REVOKE ALL ON FUNCTION quantadb_get_nodes() FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_get_nodes() TO pg_monitor;
COMMENT ON FUNCTION quantadb_get_nodes() IS 'rows of the view quantadb_nodes, without the column region';

CREATE FUNCTION quantadb_get_router(
	OUT pid int, OUT clients bigint, OUT waiting bigint, OUT connections bigint, OUT moved bigint, OUT resent bigint,
	OUT recovered bigint, OUT ended bigint, OUT listens bool) RETURNS SETOF record
AS 'MODULE_PATHNAME', 'qdb_sql_router' LANGUAGE C STRICT;
REVOKE ALL ON FUNCTION quantadb_get_router() FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_get_router() TO pg_monitor;
COMMENT ON FUNCTION quantadb_get_router() IS 'rows of the view quantadb_router, without the columns on replay';

CREATE FUNCTION quantadb_get_router_statistics(
	OUT pid int, OUT clients bigint, OUT waiting bigint, OUT connections bigint, OUT moved bigint, OUT resent bigint,
	OUT recovered bigint, OUT ended bigint, OUT listens bool, OUT replayed bigint,
	OUT replay_failed bigint) RETURNS SETOF record
AS 'MODULE_PATHNAME', 'qdb_sql_router' LANGUAGE C STRICT;
REVOKE ALL ON FUNCTION quantadb_get_router_statistics() FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_get_router_statistics() TO pg_monitor;
COMMENT ON FUNCTION quantadb_get_router_statistics() IS
	'rows of the view quantadb_router, without the columns on the pool';

CREATE FUNCTION quantadb_get_routed_sessions(
	OUT pid int, OUT router text, OUT ssl bool, OUT moved bool) RETURNS SETOF record
AS 'MODULE_PATHNAME', 'qdb_sql_routed_sessions' LANGUAGE C STRICT;
REVOKE ALL ON FUNCTION quantadb_get_routed_sessions() FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_get_routed_sessions() TO pg_monitor;

COMMENT ON FUNCTION quantadb_get_routed_sessions() IS 'rows of the view quantadb_routed_sessions, without the reasons';
