-- The update of extension quantadb.  sql/README.md explains how it is built.

-- complain if script is sourced in psql, rather than via ALTER EXTENSION
\echo Use "ALTER EXTENSION quantadb UPDATE" to load this file. \quit

-- In the update to 0.5.0.
CREATE OR REPLACE FUNCTION quantadb_get_problems(
	OUT node text, OUT name text, OUT severity text, OUT cause text, OUT runbook text) RETURNS SETOF record
AS 'MODULE_PATHNAME', 'qdb_sql_problems' LANGUAGE C VOLATILE STRICT;
REVOKE ALL ON FUNCTION quantadb_get_problems() FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_get_problems() TO pg_monitor;
COMMENT ON FUNCTION quantadb_get_problems() IS 'rows of the view quantadb_problems';

-- In the update to 0.5.0.
CREATE OR REPLACE VIEW quantadb_problems AS SELECT * FROM quantadb_get_problems();
GRANT SELECT ON quantadb_problems TO pg_monitor;
COMMENT ON VIEW quantadb_problems IS 'one row per current problem of the cluster or of a member, most severe first';
COMMENT ON COLUMN quantadb_problems.node IS 'member that has the problem; null for the whole cluster';
COMMENT ON COLUMN quantadb_problems.name IS 'kind of the problem; does not change between releases';
COMMENT ON COLUMN quantadb_problems.severity IS 'critical (writes are unavailable), warning (degraded) or notice';
COMMENT ON COLUMN quantadb_problems.cause IS 'what is wrong, in words';
COMMENT ON COLUMN quantadb_problems.runbook IS 'section of the runbook that says what to do';

-- In the update to 0.5.0.
CREATE OR REPLACE FUNCTION quantadb_report(
	timeout interval DEFAULT '10 seconds', OUT node text, OUT report text, OUT missing text) RETURNS SETOF record
AS 'MODULE_PATHNAME', 'qdb_sql_report' LANGUAGE C VOLATILE;
REVOKE ALL ON FUNCTION quantadb_report(interval) FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_report(interval) TO quantadb_admin;
COMMENT ON FUNCTION quantadb_report(interval) IS 'the parts of a bug report from all members, without secrets or rows';

-- In the update to 0.5.0.
CREATE OR REPLACE FUNCTION quantadb_failover_estimate(
	OUT successor text, OUT estimate_ms bigint, OUT backlog_bytes bigint, OUT replay_rate bigint, OUT replay text,
	OUT writers text)
AS 'MODULE_PATHNAME', 'qdb_sql_failover_estimate' LANGUAGE C VOLATILE;
REVOKE ALL ON FUNCTION quantadb_failover_estimate() FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_failover_estimate() TO pg_monitor;
COMMENT ON FUNCTION quantadb_failover_estimate() IS 'how long writes would be unavailable if the primary were lost now';

-- In the update to 0.5.0.
CREATE OR REPLACE FUNCTION quantadb_drain(node text, wait_seconds int DEFAULT 30) RETURNS text
AS 'MODULE_PATHNAME', 'qdb_sql_drain' LANGUAGE C VOLATILE;
REVOKE ALL ON FUNCTION quantadb_drain(text, int) FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_drain(text, int) TO quantadb_admin;
COMMENT ON FUNCTION quantadb_drain(text, int) IS
	'move the primary role and the routed sessions away from a node; returns null when done, or else what remains';

-- In the update to 0.5.0.
CREATE OR REPLACE FUNCTION quantadb_undrain(node text) RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_undrain' LANGUAGE C VOLATILE;
REVOKE ALL ON FUNCTION quantadb_undrain(text) FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_undrain(text) TO quantadb_admin;
COMMENT ON FUNCTION quantadb_undrain(text) IS 'return a drained node to service';

-- In the update to 0.5.0.
CREATE OR REPLACE FUNCTION quantadb_get_drains(OUT node text, OUT since timestamptz, OUT remaining text) RETURNS SETOF record
AS 'MODULE_PATHNAME', 'qdb_sql_drains' LANGUAGE C VOLATILE STRICT;
REVOKE ALL ON FUNCTION quantadb_get_drains() FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_get_drains() TO pg_monitor;
COMMENT ON FUNCTION quantadb_get_drains() IS 'rows of the view quantadb_drains';

-- In the update to 0.5.0.
CREATE OR REPLACE VIEW quantadb_drains AS SELECT * FROM quantadb_get_drains();
GRANT SELECT ON quantadb_drains TO pg_monitor;
COMMENT ON VIEW quantadb_drains IS 'one row per member that is drained for maintenance';
COMMENT ON COLUMN quantadb_drains.node IS 'name of the member';
COMMENT ON COLUMN quantadb_drains.since IS 'time at which the drain began';
COMMENT ON COLUMN quantadb_drains.remaining IS 'what has not moved away yet; null if the drain is complete';

-- In the update to 0.5.0.
CREATE OR REPLACE FUNCTION quantadb_get_routed_session_states(
	OUT pid int, OUT router text, OUT ssl bool, OUT moved bool, OUT why_pinned text, OUT why_not_replayable text,
	OUT why_lost text) RETURNS SETOF record
AS 'MODULE_PATHNAME', 'qdb_sql_routed_sessions' LANGUAGE C VOLATILE STRICT;
REVOKE ALL ON FUNCTION quantadb_get_routed_session_states() FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_get_routed_session_states() TO pg_monitor;
COMMENT ON FUNCTION quantadb_get_routed_session_states() IS 'rows of the view quantadb_routed_sessions';
CREATE OR REPLACE VIEW quantadb_routed_sessions AS SELECT * FROM quantadb_get_routed_session_states();
COMMENT ON COLUMN quantadb_routed_sessions.why_pinned IS 'state that ties the session to its backend';
COMMENT ON COLUMN quantadb_routed_sessions.why_not_replayable IS
	'why the open transaction block, or else the last one, could not be replayed';
COMMENT ON COLUMN quantadb_routed_sessions.why_lost IS 'why the session lost its transaction when it moved here';

-- In the update to 0.5.0.
CREATE OR REPLACE FUNCTION quantadb_scrub() RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_scrub' LANGUAGE C VOLATILE;
REVOKE ALL ON FUNCTION quantadb_scrub() FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_scrub() TO quantadb_admin;
COMMENT ON FUNCTION quantadb_scrub() IS 'start to check all pages of this node';

-- In the update to 0.5.0.
CREATE OR REPLACE FUNCTION quantadb_verify(
	repair bool DEFAULT false, max_rate int DEFAULT 0, timeout interval DEFAULT '1 minute') RETURNS json
AS 'MODULE_PATHNAME', 'qdb_sql_verify' LANGUAGE C VOLATILE;
REVOKE ALL ON FUNCTION quantadb_verify(bool, int, interval) FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_verify(bool, int, interval) TO quantadb_admin;
COMMENT ON FUNCTION quantadb_verify(bool, int, interval) IS
	'compare the tables of all members, and mark those that differ';

-- In the update to 0.5.0.
COMMENT ON FUNCTION quantadb_get_routed_sessions() IS 'rows of the view quantadb_routed_sessions, without the reasons';

-- A role that was allowed to call the old function must still be able to read the view quantadb_routed_sessions.
DO $$
DECLARE
	acl record;
BEGIN
	FOR acl IN SELECT a.* FROM pg_catalog.pg_proc p, pg_catalog.aclexplode(p.proacl) a
		WHERE p.oid OPERATOR(pg_catalog.=) 'quantadb_get_routed_sessions()'::pg_catalog.regprocedure
	LOOP
		EXECUTE pg_catalog.format('GRANT EXECUTE ON FUNCTION quantadb_get_routed_session_states() TO %s',
			CASE WHEN acl.grantee OPERATOR(pg_catalog.=) 0::pg_catalog.oid THEN 'PUBLIC'
				ELSE acl.grantee::pg_catalog.regrole::pg_catalog.text END);
	END LOOP;
END
$$;

