-- This node's router and its pool, and the sessions that routers have led to this node.

CREATE FUNCTION quantadb_get_router_counters(
	OUT pid int, OUT clients bigint, OUT waiting bigint, OUT connections bigint, OUT moved bigint, OUT resent bigint,
	OUT recovered bigint, OUT ended bigint, OUT listens bool, OUT replayed bigint, OUT replay_failed bigint,
	OUT released bigint, OUT pinned bigint, OUT queued bigint, OUT reattached bigint, OUT queue_us bigint,
	OUT rebalanced bigint) RETURNS SETOF record
AS 'MODULE_PATHNAME', 'qdb_sql_router_counters' LANGUAGE C STRICT;
REVOKE ALL ON FUNCTION quantadb_get_router_counters() FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_get_router_counters() TO pg_monitor;
COMMENT ON FUNCTION quantadb_get_router_counters() IS 'rows of the view quantadb_router';

CREATE VIEW quantadb_router AS SELECT * FROM quantadb_get_router_counters();
GRANT SELECT ON quantadb_router TO pg_monitor;
COMMENT ON VIEW quantadb_router IS 'statistics of this node''s router; empty if the router is not running';
COMMENT ON COLUMN quantadb_router.pid IS 'process ID of the router';
COMMENT ON COLUMN quantadb_router.clients IS 'number of clients currently logged in';
COMMENT ON COLUMN quantadb_router.waiting IS 'number of clients currently waiting for a server';
COMMENT ON COLUMN quantadb_router.connections IS 'total number of connections accepted';
COMMENT ON COLUMN quantadb_router.moved IS 'total number of times a session was moved to another backend';
COMMENT ON COLUMN quantadb_router.resent IS 'total number of statements resent after a lost server connection';
COMMENT ON COLUMN quantadb_router.recovered IS 'total number of commits confirmed after their response was lost';
COMMENT ON COLUMN quantadb_router.ended IS 'total number of sessions terminated because they could not be moved';
COMMENT ON COLUMN quantadb_router.listens IS 'true if the router is listening for connections';
COMMENT ON COLUMN quantadb_router.replayed IS 'total number of open transactions replayed on another server';
COMMENT ON COLUMN quantadb_router.replay_failed IS
	'total number of replays that failed, so that the client had to retry';
COMMENT ON COLUMN quantadb_router.released IS 'number of clients whose backend is currently released';
COMMENT ON COLUMN quantadb_router.pinned IS
	'number of clients whose session state currently ties them to their backend';
COMMENT ON COLUMN quantadb_router.queued IS 'number of clients currently waiting for room in the pool';
COMMENT ON COLUMN quantadb_router.reattached IS 'total number of backends started for released sessions';
COMMENT ON COLUMN quantadb_router.queue_us IS
	'total time that clients have waited for room in the pool, in microseconds';
COMMENT ON COLUMN quantadb_router.rebalanced IS 'total number of read-only sessions moved to spread the load';

CREATE FUNCTION quantadb_get_routed_session_states(
	OUT pid int, OUT router text, OUT ssl bool, OUT moved bool, OUT why_pinned text, OUT why_not_replayable text,
	OUT why_lost text) RETURNS SETOF record
AS 'MODULE_PATHNAME', 'qdb_sql_routed_sessions' LANGUAGE C VOLATILE STRICT;
REVOKE ALL ON FUNCTION quantadb_get_routed_session_states() FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_get_routed_session_states() TO pg_monitor;
COMMENT ON FUNCTION quantadb_get_routed_session_states() IS 'rows of the view quantadb_routed_sessions';
CREATE VIEW quantadb_routed_sessions AS SELECT * FROM quantadb_get_routed_session_states();
COMMENT ON COLUMN quantadb_routed_sessions.why_pinned IS 'state that ties the session to its backend';
COMMENT ON COLUMN quantadb_routed_sessions.why_not_replayable IS
	'why the open transaction block, or else the last one, could not be replayed';
COMMENT ON COLUMN quantadb_routed_sessions.why_lost IS 'why the session lost its transaction when it moved here';

GRANT SELECT ON quantadb_routed_sessions TO pg_monitor;
COMMENT ON VIEW quantadb_routed_sessions IS 'one row per session on this node that is connected through a router';
COMMENT ON COLUMN quantadb_routed_sessions.pid IS 'process ID of the backend';
COMMENT ON COLUMN quantadb_routed_sessions.router IS 'name of the member whose router the client is connected to';
COMMENT ON COLUMN quantadb_routed_sessions.ssl IS 'true if the connection between the client and the router uses TLS';
COMMENT ON COLUMN quantadb_routed_sessions.moved IS 'true if the session was moved here from another backend';

CREATE FUNCTION quantadb_get_released_sessions(
	OUT id bigint, OUT login_pid int, OUT usename text, OUT datname text, OUT application_name text,
	OUT client_addr text, OUT idle_since timestamptz) RETURNS SETOF record
AS 'MODULE_PATHNAME', 'qdb_sql_released_sessions' LANGUAGE C VOLATILE STRICT;
REVOKE ALL ON FUNCTION quantadb_get_released_sessions() FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_get_released_sessions() TO pg_monitor;
COMMENT ON FUNCTION quantadb_get_released_sessions() IS 'rows of the view quantadb_released_sessions';

CREATE VIEW quantadb_released_sessions AS SELECT * FROM quantadb_get_released_sessions();
GRANT SELECT ON quantadb_released_sessions TO pg_monitor;
COMMENT ON VIEW quantadb_released_sessions IS 'one row per session of this node''s router that has no backend';
COMMENT ON COLUMN quantadb_released_sessions.id IS 'identifies the session until it has a backend again';
COMMENT ON COLUMN quantadb_released_sessions.login_pid IS 'process ID that the client got at login';
COMMENT ON COLUMN quantadb_released_sessions.usename IS 'name of the user who logged in';
COMMENT ON COLUMN quantadb_released_sessions.datname IS 'name of the database';
COMMENT ON COLUMN quantadb_released_sessions.application_name IS 'application_name of the session';
COMMENT ON COLUMN quantadb_released_sessions.client_addr IS 'IP address of the client';
COMMENT ON COLUMN quantadb_released_sessions.idle_since IS 'time at which the last request of the session ended';

CREATE FUNCTION quantadb_terminate_released(id bigint) RETURNS bool
AS 'MODULE_PATHNAME', 'qdb_sql_terminate_released' LANGUAGE C VOLATILE STRICT;
REVOKE ALL ON FUNCTION quantadb_terminate_released(bigint) FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_terminate_released(bigint) TO quantadb_admin;
COMMENT ON FUNCTION quantadb_terminate_released(bigint) IS 'end a released session of this node''s router';
