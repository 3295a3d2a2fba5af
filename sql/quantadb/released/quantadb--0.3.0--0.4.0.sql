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

-- The router's pool.  The view quantadb_router gains columns, and so gets a new function.
CREATE FUNCTION quantadb_get_router_counters(OUT pid int, OUT clients bigint, OUT waiting bigint, OUT connections bigint,
	OUT moved bigint, OUT resent bigint, OUT recovered bigint, OUT ended bigint, OUT listens bool,
	OUT replayed bigint, OUT replay_failed bigint, OUT released bigint, OUT pinned bigint, OUT queued bigint,
	OUT reattached bigint, OUT queue_us bigint, OUT rebalanced bigint) RETURNS SETOF record
AS 'MODULE_PATHNAME', 'qdb_sql_router_counters' LANGUAGE C STRICT;
CREATE OR REPLACE VIEW quantadb_router AS SELECT * FROM quantadb_get_router_counters();
CREATE FUNCTION quantadb_get_released_sessions(OUT id bigint, OUT login_pid int, OUT usename text, OUT datname text,
	OUT application_name text, OUT client_addr text, OUT idle_since timestamptz) RETURNS SETOF record
AS 'MODULE_PATHNAME', 'qdb_sql_released_sessions' LANGUAGE C VOLATILE STRICT;
CREATE VIEW quantadb_released_sessions AS SELECT * FROM quantadb_get_released_sessions();
CREATE FUNCTION quantadb_terminate_released(id bigint) RETURNS bool
AS 'MODULE_PATHNAME', 'qdb_sql_terminate_released' LANGUAGE C VOLATILE STRICT;
REVOKE ALL ON FUNCTION quantadb_get_router_counters(), quantadb_get_released_sessions(),
	quantadb_terminate_released(bigint) FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_get_router_counters(), quantadb_get_released_sessions() TO pg_monitor;
GRANT SELECT ON quantadb_released_sessions TO pg_monitor;
GRANT EXECUTE ON FUNCTION quantadb_terminate_released(bigint) TO quantadb_admin;

-- A role that was allowed to call the old function must still be able to read the view.
DO $$
DECLARE
	acl record;
BEGIN
	FOR acl IN SELECT a.* FROM pg_catalog.pg_proc p, pg_catalog.aclexplode(p.proacl) a
		WHERE p.oid OPERATOR(pg_catalog.=) 'quantadb_get_router_statistics()'::pg_catalog.regprocedure
	LOOP
		EXECUTE pg_catalog.format('GRANT EXECUTE ON FUNCTION quantadb_get_router_counters() TO %s',
			CASE WHEN acl.grantee OPERATOR(pg_catalog.=) 0::pg_catalog.oid THEN 'PUBLIC'
				ELSE acl.grantee::pg_catalog.regrole::pg_catalog.text END);
	END LOOP;
END
$$;

COMMENT ON FUNCTION quantadb_get_router_statistics() IS 'rows of the view quantadb_router, without the columns on the pool';
COMMENT ON FUNCTION quantadb_get_router_counters() IS 'rows of the view quantadb_router';
COMMENT ON COLUMN quantadb_router.released IS 'number of clients whose backend is currently released';
COMMENT ON COLUMN quantadb_router.pinned IS 'number of clients whose session state currently ties them to their backend';
COMMENT ON COLUMN quantadb_router.queued IS 'number of clients currently waiting for room in the pool';
COMMENT ON COLUMN quantadb_router.reattached IS 'total number of backends started for released sessions';
COMMENT ON COLUMN quantadb_router.queue_us IS 'total time that clients have waited for room in the pool, in microseconds';
COMMENT ON COLUMN quantadb_router.rebalanced IS 'total number of read-only sessions moved to spread the load';
COMMENT ON FUNCTION quantadb_terminate_released(bigint) IS 'end a released session of this node''s router';
COMMENT ON FUNCTION quantadb_get_released_sessions() IS 'rows of the view quantadb_released_sessions';
COMMENT ON VIEW quantadb_released_sessions IS 'one row per session of this node''s router that has no backend';
COMMENT ON COLUMN quantadb_released_sessions.id IS 'identifies the session until it has a backend again';
COMMENT ON COLUMN quantadb_released_sessions.login_pid IS 'process ID that the client got at login';
COMMENT ON COLUMN quantadb_released_sessions.usename IS 'name of the user who logged in';
COMMENT ON COLUMN quantadb_released_sessions.datname IS 'name of the database';
COMMENT ON COLUMN quantadb_released_sessions.application_name IS 'application_name of the session';
COMMENT ON COLUMN quantadb_released_sessions.client_addr IS 'IP address of the client';
COMMENT ON COLUMN quantadb_released_sessions.idle_since IS 'time at which the last request of the session ended';
