-- complain if script is sourced in psql, rather than via ALTER EXTENSION
\echo Use "ALTER EXTENSION quantadb UPDATE" to load this file. \quit

CREATE FUNCTION quantadb_scrub() RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_scrub' LANGUAGE C VOLATILE;
REVOKE ALL ON FUNCTION quantadb_scrub() FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_scrub() TO quantadb_admin;
COMMENT ON FUNCTION quantadb_scrub() IS 'start to check all pages of this node';

-- Comparison of the members' tables.
CREATE FUNCTION quantadb_verify(repair bool DEFAULT false, max_rate int DEFAULT 0, timeout interval DEFAULT '1 minute')
RETURNS json
AS 'MODULE_PATHNAME', 'qdb_sql_verify' LANGUAGE C VOLATILE;
REVOKE ALL ON FUNCTION quantadb_verify(bool, int, interval) FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_verify(bool, int, interval) TO quantadb_admin;
COMMENT ON FUNCTION quantadb_verify(bool, int, interval) IS 'compare the tables of all members, and mark those that differ';

CREATE FUNCTION quantadb_failover_estimate(
    OUT successor text, OUT estimate_ms bigint, OUT backlog_bytes bigint, OUT replay_rate bigint,
    OUT replay text, OUT writers text)
AS 'MODULE_PATHNAME', 'qdb_sql_failover_estimate' LANGUAGE C VOLATILE;
REVOKE ALL ON FUNCTION quantadb_failover_estimate() FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_failover_estimate() TO pg_monitor;
COMMENT ON FUNCTION quantadb_failover_estimate() IS 'how long writes would be unavailable if the primary were lost now';
