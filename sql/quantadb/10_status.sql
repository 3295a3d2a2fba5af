-- The state of the cluster and of its members.

CREATE FUNCTION quantadb_status(
	OUT cluster text, OUT node text, OUT state text, OUT epoch bigint, OUT timeline int, OUT "primary" text,
	OUT raft_state text, OUT raft_term bigint, OUT raft_leader text, OUT raft_last_index bigint, OUT quorum_lsn pg_lsn,
	OUT lease_ms bigint, OUT can_lose int, OUT paused bool, OUT why_not text)
AS 'MODULE_PATHNAME', 'qdb_sql_status' LANGUAGE C VOLATILE STRICT;
COMMENT ON FUNCTION quantadb_status() IS 'status of this node and its cluster, as known to this node';

CREATE FUNCTION quantadb_get_members(
	OUT name text, OUT role text, OUT state text, OUT host text, OUT sql_port int, OUT raft_port int,
	OUT replication_port int, OUT http_port int, OUT connected bool, OUT last_seen timestamptz, OUT wal_end pg_lsn,
	OUT lag_bytes bigint, OUT lag_ms bigint, OUT priority int, OUT eligible bool, OUT why_not text, OUT resync text,
	OUT resync_done bigint, OUT resync_total bigint, OUT wal_kept_bytes bigint, OUT upstream text,
	OUT region text) RETURNS SETOF record
AS 'MODULE_PATHNAME', 'qdb_sql_nodes' LANGUAGE C VOLATILE STRICT;
REVOKE ALL ON FUNCTION quantadb_get_members() FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_get_members() TO pg_monitor;
COMMENT ON FUNCTION quantadb_get_members() IS 'rows of the view quantadb_nodes';

CREATE VIEW quantadb_nodes AS SELECT * FROM quantadb_get_members();
GRANT SELECT ON quantadb_nodes TO pg_monitor;
COMMENT ON VIEW quantadb_nodes IS 'one row per cluster member, as known to this node';
COMMENT ON COLUMN quantadb_nodes.name IS 'node name';
COMMENT ON COLUMN quantadb_nodes.role IS
	'voter, learner (catching up to become a voter), replica (non-voting), witness or router';
COMMENT ON COLUMN quantadb_nodes.state IS
	'primary, replica (streaming), follower (not streaming), standby (resynchronizing), fenced (primary that is not accepting writes), router or unknown (unreachable)';
COMMENT ON COLUMN quantadb_nodes.host IS 'advertised host name or address';
COMMENT ON COLUMN quantadb_nodes.sql_port IS
	'PostgreSQL port; null if the server does not listen at the advertised host';
COMMENT ON COLUMN quantadb_nodes.raft_port IS 'port for Raft and other control traffic';
COMMENT ON COLUMN quantadb_nodes.replication_port IS 'port for WAL streaming and data copies';
COMMENT ON COLUMN quantadb_nodes.http_port IS 'port of the HTTP API';
COMMENT ON COLUMN quantadb_nodes.connected IS 'true if this node is connected to the member, or is the member';
COMMENT ON COLUMN quantadb_nodes.last_seen IS
	'time of the last message from the member; null if none has been received';
COMMENT ON COLUMN quantadb_nodes.wal_end IS 'last known end of the member''s WAL';
COMMENT ON COLUMN quantadb_nodes.lag_bytes IS 'bytes by which wal_end is behind that of the primary';
COMMENT ON COLUMN quantadb_nodes.lag_ms IS
	'replay lag in milliseconds; 0 for the primary, otherwise known only for members that stream from this node';
COMMENT ON COLUMN quantadb_nodes.priority IS 'failover priority (quantadb.priority)';
COMMENT ON COLUMN quantadb_nodes.eligible IS 'true if the member could become the primary';
COMMENT ON COLUMN quantadb_nodes.why_not IS 'reason why the member could not become the primary';
COMMENT ON COLUMN quantadb_nodes.resync IS
	'current resynchronization step: clone, or scan, rewind or sync during a rewind; null if none';
COMMENT ON COLUMN quantadb_nodes.resync_done IS 'bytes processed in the current resynchronization step';
COMMENT ON COLUMN quantadb_nodes.resync_total IS 'total bytes of the current resynchronization step; null if unknown';
COMMENT ON COLUMN quantadb_nodes.wal_kept_bytes IS
	'bytes of WAL that this node retains for the member; in this node''s own row, for all members';
COMMENT ON COLUMN quantadb_nodes.upstream IS 'name of the member from which the member streams WAL';
COMMENT ON COLUMN quantadb_nodes.region IS 'region of the member (quantadb.region); null if it has none';

CREATE FUNCTION quantadb_get_replication(
	OUT node text, OUT state text, OUT sent_lsn pg_lsn, OUT write_lsn pg_lsn, OUT flush_lsn pg_lsn,
	OUT apply_lsn pg_lsn, OUT lag_bytes bigint, OUT lag_ms bigint, OUT bytes_raw bigint, OUT bytes_wire bigint,
	OUT reconnects bigint) RETURNS SETOF record
AS 'MODULE_PATHNAME', 'qdb_sql_replication' LANGUAGE C VOLATILE STRICT;
REVOKE ALL ON FUNCTION quantadb_get_replication() FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_get_replication() TO pg_monitor;
COMMENT ON FUNCTION quantadb_get_replication() IS 'rows of the view quantadb_replication';

CREATE VIEW quantadb_replication AS SELECT * FROM quantadb_get_replication();
GRANT SELECT ON quantadb_replication TO pg_monitor;
COMMENT ON VIEW quantadb_replication IS 'one row per member to which this node streams, or has streamed, WAL';
COMMENT ON COLUMN quantadb_replication.node IS 'name of the receiving member';
COMMENT ON COLUMN quantadb_replication.state IS 'streaming or connecting';
COMMENT ON COLUMN quantadb_replication.sent_lsn IS 'last WAL position sent to the member';
COMMENT ON COLUMN quantadb_replication.write_lsn IS 'last WAL position written by the member';
COMMENT ON COLUMN quantadb_replication.flush_lsn IS 'last WAL position flushed to disk by the member';
COMMENT ON COLUMN quantadb_replication.apply_lsn IS 'last WAL position replayed by the member';
COMMENT ON COLUMN quantadb_replication.lag_bytes IS 'bytes by which apply_lsn is behind the end of this node''s WAL';
COMMENT ON COLUMN quantadb_replication.lag_ms IS 'replay lag in milliseconds';
COMMENT ON COLUMN quantadb_replication.bytes_raw IS 'bytes of WAL sent, before compression';
COMMENT ON COLUMN quantadb_replication.bytes_wire IS 'bytes sent, after compression';
COMMENT ON COLUMN quantadb_replication.reconnects IS 'number of times the stream was reestablished';

CREATE FUNCTION quantadb_get_problems(
	OUT node text, OUT name text, OUT severity text, OUT cause text, OUT runbook text) RETURNS SETOF record
AS 'MODULE_PATHNAME', 'qdb_sql_problems' LANGUAGE C VOLATILE STRICT;
REVOKE ALL ON FUNCTION quantadb_get_problems() FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_get_problems() TO pg_monitor;
COMMENT ON FUNCTION quantadb_get_problems() IS 'rows of the view quantadb_problems';

CREATE VIEW quantadb_problems AS SELECT * FROM quantadb_get_problems();
GRANT SELECT ON quantadb_problems TO pg_monitor;
COMMENT ON VIEW quantadb_problems IS 'one row per current problem of the cluster or of a member, most severe first';
COMMENT ON COLUMN quantadb_problems.node IS 'member that has the problem; null for the whole cluster';
COMMENT ON COLUMN quantadb_problems.name IS 'kind of the problem; does not change between releases';
COMMENT ON COLUMN quantadb_problems.severity IS 'critical (writes are unavailable), warning (degraded) or notice';
COMMENT ON COLUMN quantadb_problems.cause IS 'what is wrong, in words';
COMMENT ON COLUMN quantadb_problems.runbook IS 'section of the runbook that says what to do';

CREATE FUNCTION quantadb_get_journal(
	OUT number bigint, OUT "time" timestamptz, OUT epoch bigint, OUT event text, OUT node text,
	OUT reason text) RETURNS SETOF record
AS 'MODULE_PATHNAME', 'qdb_sql_journal' LANGUAGE C VOLATILE STRICT;
REVOKE ALL ON FUNCTION quantadb_get_journal() FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_get_journal() TO pg_monitor;
COMMENT ON FUNCTION quantadb_get_journal() IS 'rows of the view quantadb_journal';

CREATE VIEW quantadb_journal AS SELECT * FROM quantadb_get_journal();
GRANT SELECT ON quantadb_journal TO pg_monitor;
COMMENT ON VIEW quantadb_journal IS 'the last 128 cluster events, such as failovers and membership changes';
COMMENT ON COLUMN quantadb_journal.number IS 'sequence number of the event';
COMMENT ON COLUMN quantadb_journal.time IS 'time of the event';
COMMENT ON COLUMN quantadb_journal.epoch IS
	'epoch at the time of the event; the epoch increases with each election of a primary';
COMMENT ON COLUMN quantadb_journal.event IS 'type of the event';
COMMENT ON COLUMN quantadb_journal.node IS 'name of the node that the event concerns';
COMMENT ON COLUMN quantadb_journal.reason IS 'cause or description of the event';

CREATE FUNCTION quantadb_get_operations(OUT operation text, OUT node text, OUT started timestamptz) RETURNS SETOF record
AS 'MODULE_PATHNAME', 'qdb_sql_operations' LANGUAGE C VOLATILE STRICT;
REVOKE ALL ON FUNCTION quantadb_get_operations() FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_get_operations() TO pg_monitor;
COMMENT ON FUNCTION quantadb_get_operations() IS 'rows of the view quantadb_operations';

CREATE VIEW quantadb_operations AS SELECT * FROM quantadb_get_operations();
GRANT SELECT ON quantadb_operations TO pg_monitor;
COMMENT ON VIEW quantadb_operations IS 'one row per long operation that is in progress in the cluster';
COMMENT ON COLUMN quantadb_operations.operation IS
	'reclone, adoption, dissolution, upgrade, restart, swap or membership';
COMMENT ON COLUMN quantadb_operations.node IS
	'node that runs a reclone, an adoption or a dissolution, or that is restarting; otherwise null';
COMMENT ON COLUMN quantadb_operations.started IS
	'time at which a reclone, an adoption or a dissolution began; otherwise null';

CREATE FUNCTION quantadb_forget_operation(operation text) RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_forget_operation' LANGUAGE C VOLATILE;
REVOKE ALL ON FUNCTION quantadb_forget_operation(text) FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_forget_operation(text) TO quantadb_admin;
COMMENT ON FUNCTION quantadb_forget_operation(text) IS
	'stop an unfinished reclone, adoption or dissolution from excluding other operations';

CREATE FUNCTION quantadb_report(
	timeout interval DEFAULT '10 seconds', OUT node text, OUT report text, OUT missing text) RETURNS SETOF record
AS 'MODULE_PATHNAME', 'qdb_sql_report' LANGUAGE C VOLATILE;
REVOKE ALL ON FUNCTION quantadb_report(interval) FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_report(interval) TO quantadb_admin;
COMMENT ON FUNCTION quantadb_report(interval) IS 'the parts of a bug report from all members, without secrets or rows';
