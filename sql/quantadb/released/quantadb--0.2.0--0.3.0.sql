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

-- Members whose configuration files are not in effect.
CREATE FUNCTION quantadb_get_pending(OUT node text, OUT needs text, OUT reason text) RETURNS SETOF record
AS 'MODULE_PATHNAME', 'qdb_sql_pending' LANGUAGE C VOLATILE STRICT;
CREATE VIEW quantadb_pending AS SELECT * FROM quantadb_get_pending();
REVOKE ALL ON FUNCTION quantadb_get_pending() FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_get_pending() TO pg_monitor;
GRANT SELECT ON quantadb_pending TO pg_monitor;

-- The epochs of clusters that use two-phase commit here through a link.
CREATE FUNCTION quantadb_get_link_callers(OUT cluster_id text, OUT epoch bigint, OUT recorded timestamptz)
RETURNS SETOF record
AS 'MODULE_PATHNAME', 'qdb_sql_link_callers' LANGUAGE C VOLATILE STRICT;
CREATE VIEW quantadb_link_callers AS SELECT * FROM quantadb_get_link_callers();
REVOKE ALL ON FUNCTION quantadb_get_link_callers() FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_get_link_callers() TO pg_monitor;
GRANT SELECT ON quantadb_link_callers TO pg_monitor;
CREATE FUNCTION quantadb_forget_link_caller(cluster_id text) RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_forget_link_caller' LANGUAGE C VOLATILE;
REVOKE ALL ON FUNCTION quantadb_forget_link_caller(text) FROM PUBLIC;
COMMENT ON FUNCTION quantadb_get_link_callers() IS 'rows of the view quantadb_link_callers';
COMMENT ON VIEW quantadb_link_callers IS 'one row per cluster that has used two-phase commit here through a link';
COMMENT ON COLUMN quantadb_link_callers.cluster_id IS 'ID of the calling cluster';
COMMENT ON COLUMN quantadb_link_callers.epoch IS 'its greatest known epoch; older ones cannot prepare or roll back';
COMMENT ON COLUMN quantadb_link_callers.recorded IS 'time at which this epoch was recorded';
COMMENT ON FUNCTION quantadb_forget_link_caller(text) IS
	'remove the recorded epoch of a calling cluster that no longer exists';

-- Parameters and pg_hba.conf for the whole cluster.
CREATE FUNCTION quantadb_alter_system(name text, value text, OUT node text, OUT status text) RETURNS SETOF record
AS 'MODULE_PATHNAME', 'qdb_sql_alter_system' LANGUAGE C VOLATILE;
CREATE FUNCTION quantadb_share_hba(rules text DEFAULT NULL, OUT node text, OUT status text) RETURNS SETOF record
AS 'MODULE_PATHNAME', 'qdb_sql_share_hba' LANGUAGE C VOLATILE;
CREATE FUNCTION quantadb_unshare_hba(OUT node text, OUT status text) RETURNS SETOF record
AS 'MODULE_PATHNAME', 'qdb_sql_unshare_hba' LANGUAGE C VOLATILE;
CREATE FUNCTION quantadb_get_configuration(OUT name text, OUT value text, OUT version bigint) RETURNS SETOF record
AS 'MODULE_PATHNAME', 'qdb_sql_configuration' LANGUAGE C VOLATILE STRICT;
CREATE VIEW quantadb_configuration AS SELECT * FROM quantadb_get_configuration();
REVOKE ALL ON FUNCTION quantadb_alter_system(text, text), quantadb_share_hba(text), quantadb_unshare_hba(),
	quantadb_get_configuration() FROM PUBLIC;

CREATE FUNCTION quantadb_reclone(node text) RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_reclone' LANGUAGE C VOLATILE;
REVOKE ALL ON FUNCTION quantadb_reclone(text) FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_reclone(text) TO quantadb_admin;
COMMENT ON FUNCTION quantadb_reclone(text) IS 'start to replace the data of this replica with a new copy';

-- Moving in from streaming replication, and back.  These functions are for superusers.
CREATE FUNCTION quantadb_adopt(cluster_name text, dry_run bool DEFAULT false,
	OUT step int, OUT standby text, OUT address text, OUT slot text, OUT statement text) RETURNS SETOF record
AS 'MODULE_PATHNAME', 'qdb_sql_adopt' LANGUAGE C VOLATILE;
CREATE FUNCTION quantadb_dissolve(conninfo text DEFAULT '', dry_run bool DEFAULT false,
	OUT step int, OUT node text, OUT statement text) RETURNS SETOF record
AS 'MODULE_PATHNAME', 'qdb_sql_dissolve' LANGUAGE C VOLATILE;
CREATE FUNCTION quantadb_leave(primary_conninfo text, slot_name text) RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_leave_as_standby' LANGUAGE C VOLATILE;
REVOKE ALL ON FUNCTION quantadb_adopt(text, bool), quantadb_dissolve(text, bool), quantadb_leave(text, text) FROM PUBLIC;
COMMENT ON FUNCTION quantadb_adopt(text, bool) IS
	'create a cluster from this primary without weakening synchronous replication; returns the statements that make its standbys join';
COMMENT ON FUNCTION quantadb_dissolve(text, bool) IS
	'prepare this primary for the end of its cluster; returns the statements that turn the members into ordinary servers';
COMMENT ON FUNCTION quantadb_leave(text, text) IS
	'leave the cluster and become an ordinary standby of its primary, with a new replication slot';

-- Rolling restarts.
CREATE FUNCTION quantadb_restart(pending_only bool DEFAULT false) RETURNS bigint
AS 'MODULE_PATHNAME', 'qdb_sql_restart' LANGUAGE C VOLATILE;
CREATE FUNCTION quantadb_cancel_restart() RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_cancel_restart' LANGUAGE C VOLATILE;
CREATE FUNCTION quantadb_get_restarts(OUT number bigint, OUT state text, OUT node text, OUT remaining text[],
	OUT reason text) RETURNS SETOF record
AS 'MODULE_PATHNAME', 'qdb_sql_restarts' LANGUAGE C VOLATILE STRICT;
CREATE VIEW quantadb_restarts AS SELECT * FROM quantadb_get_restarts();
REVOKE ALL ON FUNCTION quantadb_restart(bool), quantadb_cancel_restart(), quantadb_get_restarts() FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_get_restarts() TO pg_monitor;
GRANT SELECT ON quantadb_restarts TO pg_monitor;

-- Scheduled backups.
CREATE FUNCTION quantadb_backup() RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_backup' LANGUAGE C VOLATILE;
REVOKE ALL ON FUNCTION quantadb_backup() FROM PUBLIC;
CREATE FUNCTION quantadb_get_backups(OUT last_success timestamptz, OUT last_success_node text,
	OUT last_failure timestamptz, OUT failures bigint, OUT error text, OUT running bool) RETURNS SETOF record
AS 'MODULE_PATHNAME', 'qdb_sql_backups' LANGUAGE C VOLATILE STRICT;
CREATE VIEW quantadb_backups AS SELECT * FROM quantadb_get_backups();
REVOKE ALL ON FUNCTION quantadb_get_backups() FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_get_backups() TO pg_monitor;
GRANT SELECT ON quantadb_backups TO pg_monitor;

-- Links between clusters.
CREATE FUNCTION quantadb_link_token() RETURNS text
AS 'MODULE_PATHNAME', 'qdb_sql_link_token' LANGUAGE C;
CREATE FUNCTION quantadb_revoke_link_token(id text) RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_revoke_link_token' LANGUAGE C;
CREATE FUNCTION quantadb_add_link(name text, address text, token text, port int DEFAULT NULL) RETURNS int
AS 'MODULE_PATHNAME', 'qdb_sql_add_link' LANGUAGE C;
CREATE FUNCTION quantadb_drop_link(name text) RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_drop_link' LANGUAGE C;
CREATE FUNCTION quantadb_get_link_tokens(OUT id text, OUT created_by text, OUT created timestamptz) RETURNS SETOF record
AS 'MODULE_PATHNAME', 'qdb_sql_link_tokens' LANGUAGE C VOLATILE STRICT;
CREATE FUNCTION quantadb_get_links(OUT name text, OUT port int, OUT cluster_name text, OUT primary_node text,
	OUT epoch bigint, OUT can_lose int, OUT sessions int, OUT members text, OUT why_not text) RETURNS SETOF record
AS 'MODULE_PATHNAME', 'qdb_sql_links' LANGUAGE C VOLATILE STRICT;
CREATE VIEW quantadb_link_tokens AS SELECT * FROM quantadb_get_link_tokens();
CREATE VIEW quantadb_links AS SELECT * FROM quantadb_get_links();
REVOKE ALL ON FUNCTION quantadb_link_token(), quantadb_revoke_link_token(text), quantadb_add_link(text, text, text, int),
	quantadb_drop_link(text), quantadb_get_link_tokens(), quantadb_get_links() FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_get_link_tokens(), quantadb_get_links() TO pg_monitor;
GRANT SELECT ON quantadb_link_tokens, quantadb_links TO pg_monitor;
COMMENT ON FUNCTION quantadb_link_token() IS 'create a token with which other clusters can link to this one';
COMMENT ON FUNCTION quantadb_revoke_link_token(text) IS 'revoke a link token and terminate the sessions that use it';
COMMENT ON FUNCTION quantadb_add_link(text, text, text, int) IS
	'open a loopback port on every member that leads to the primary of another cluster, and return its number';
COMMENT ON FUNCTION quantadb_drop_link(text) IS 'remove a link and end its sessions';
COMMENT ON FUNCTION quantadb_get_link_tokens() IS 'rows of the view quantadb_link_tokens';
COMMENT ON FUNCTION quantadb_get_links() IS 'rows of the view quantadb_links';
COMMENT ON VIEW quantadb_link_tokens IS 'tokens with which other clusters can link to this one';
COMMENT ON COLUMN quantadb_link_tokens.id IS 'token ID, for quantadb_revoke_link_token()';
COMMENT ON COLUMN quantadb_link_tokens.created_by IS 'role that created the token';
COMMENT ON COLUMN quantadb_link_tokens.created IS 'time at which the token was created';
COMMENT ON VIEW quantadb_links IS 'links to other clusters, as this node sees them';
COMMENT ON COLUMN quantadb_links.name IS 'name of the link';
COMMENT ON COLUMN quantadb_links.port IS 'loopback port of the link on every member';
COMMENT ON COLUMN quantadb_links.cluster_name IS 'name of the other cluster; null if it has not been reached';
COMMENT ON COLUMN quantadb_links.primary_node IS 'name of its primary; null if there is none or it is not reachable';
COMMENT ON COLUMN quantadb_links.epoch IS 'its latest known epoch';
COMMENT ON COLUMN quantadb_links.can_lose IS 'number of voter failures that it can tolerate';
COMMENT ON COLUMN quantadb_links.sessions IS 'number of sessions that use the link on this node';
COMMENT ON COLUMN quantadb_links.members IS 'stored addresses of its members';
COMMENT ON COLUMN quantadb_links.why_not IS 'why this node cannot use the link; null if it can';

-- The view quantadb_router gains columns.  A function's result cannot be extended, so the view gets a new one.
CREATE FUNCTION quantadb_get_router_statistics(OUT pid int, OUT clients bigint, OUT waiting bigint, OUT connections bigint,
	OUT moved bigint, OUT resent bigint, OUT recovered bigint, OUT ended bigint, OUT listens bool,
	OUT replayed bigint, OUT replay_failed bigint) RETURNS SETOF record
AS 'MODULE_PATHNAME', 'qdb_sql_router' LANGUAGE C STRICT;
CREATE OR REPLACE VIEW quantadb_router AS SELECT * FROM quantadb_get_router_statistics();
REVOKE ALL ON FUNCTION quantadb_get_router_statistics() FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_get_router_statistics() TO pg_monitor;

-- The view quantadb_nodes gains a column in the same way.
CREATE FUNCTION quantadb_get_members(
	OUT name text, OUT role text, OUT state text, OUT host text, OUT sql_port int, OUT raft_port int,
	OUT replication_port int, OUT http_port int, OUT connected bool, OUT last_seen timestamptz,
	OUT wal_end pg_lsn, OUT lag_bytes bigint, OUT lag_ms bigint, OUT priority int,
	OUT eligible bool, OUT why_not text, OUT resync text, OUT resync_done bigint,
	OUT resync_total bigint, OUT wal_kept_bytes bigint, OUT upstream text, OUT region text) RETURNS SETOF record
AS 'MODULE_PATHNAME', 'qdb_sql_nodes' LANGUAGE C VOLATILE STRICT;
CREATE OR REPLACE VIEW quantadb_nodes AS SELECT * FROM quantadb_get_members();
REVOKE ALL ON FUNCTION quantadb_get_members() FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_get_members() TO pg_monitor;

-- A role that was allowed to call the old function must still be able to read the view.
DO $$
DECLARE
	acl record;
BEGIN
	FOR acl IN SELECT a.* FROM pg_catalog.pg_proc p, pg_catalog.aclexplode(p.proacl) a
		WHERE p.oid OPERATOR(pg_catalog.=) 'quantadb_get_nodes()'::pg_catalog.regprocedure
	LOOP
		EXECUTE pg_catalog.format('GRANT EXECUTE ON FUNCTION quantadb_get_members() TO %s',
			CASE WHEN acl.grantee OPERATOR(pg_catalog.=) 0::pg_catalog.oid THEN 'PUBLIC'
				ELSE acl.grantee::pg_catalog.regrole::pg_catalog.text END);
	END LOOP;
END
$$;

-- Regions.
CREATE FUNCTION quantadb_get_regions(OUT region text, OUT role text, OUT nodes int, OUT voters int,
	OUT active_nodes int, OUT streams int, OUT relay text, OUT lag_bytes bigint, OUT lag_ms bigint,
	OUT last_seen timestamptz) RETURNS SETOF record
AS 'MODULE_PATHNAME', 'qdb_sql_regions' LANGUAGE C VOLATILE STRICT;
CREATE VIEW quantadb_regions AS SELECT * FROM quantadb_get_regions();
REVOKE ALL ON FUNCTION quantadb_get_regions() FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_get_regions() TO pg_monitor;
GRANT SELECT ON quantadb_regions TO pg_monitor;

-- The result of quantadb_rehearse() cannot be extended without dropping the function and its grants.
CREATE FUNCTION quantadb_sessions_ended(node text) RETURNS bigint
AS 'MODULE_PATHNAME', 'qdb_sql_sessions_ended' LANGUAGE C VOLATILE;
REVOKE ALL ON FUNCTION quantadb_sessions_ended(text) FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_sessions_ended(text) TO pg_monitor;

-- Defaults would make calls of the form with three arguments ambiguous.
CREATE FUNCTION quantadb_join(peer text, token text, discard_local_data bool, replace bool) RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_join' LANGUAGE C;
REVOKE ALL ON FUNCTION quantadb_join(text, text, bool, bool) FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_join(text, text, bool, bool) TO quantadb_admin;

CREATE FUNCTION quantadb_recover(cluster_name text, region text, force bool DEFAULT false) RETURNS text
AS 'MODULE_PATHNAME', 'qdb_sql_recover_region' LANGUAGE C;
REVOKE ALL ON FUNCTION quantadb_recover(text, text, bool) FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_recover(text, text, bool) TO quantadb_admin;
COMMENT ON FUNCTION quantadb_recover(text, text, bool) IS
	'create a new cluster from the nodes of a surviving region, stop the former cluster, and return the new ID; can lose committed transactions';

-- Descriptions of all objects.

COMMENT ON FUNCTION quantadb_init(text) IS
	'create a cluster with this server as its first member and primary; returns the cluster ID';
COMMENT ON FUNCTION quantadb_join_token(text, interval) IS
	'create a single-use token with which a server can join as a voter, replica, witness or router';
COMMENT ON FUNCTION quantadb_revoke_join_token(text) IS 'revoke a join token, given its ID or its full text';
COMMENT ON FUNCTION quantadb_join(text, text, bool, bool) IS
	'join the cluster of the given member, optionally in place of a lost member that had the same name and another address';
COMMENT ON FUNCTION quantadb_join(text, text, bool) IS
	'join the cluster of the given member; except for a witness or router member, this replaces the server''s data unless it is already a standby of that cluster';
COMMENT ON FUNCTION quantadb_leave() IS
	'turn the last member, or a removed member, into an ordinary server; closes all connections';
COMMENT ON FUNCTION quantadb_promote(text, bool) IS
	'switch over to the given node, by default this one, and return the new epoch; force can lose committed transactions';
COMMENT ON FUNCTION quantadb_set_role(text, text) IS 'make a member a voter or a non-voting replica';
COMMENT ON FUNCTION quantadb_remove(text) IS 'remove a member from the cluster, even if it is unreachable';
COMMENT ON FUNCTION quantadb_recover(text) IS
	'create a new cluster from this node after the permanent loss of a majority, and return its ID; can lose committed transactions';
COMMENT ON FUNCTION quantadb_pause() IS 'disable automatic failover for the whole cluster';
COMMENT ON FUNCTION quantadb_resume() IS 'enable automatic failover for the whole cluster';
COMMENT ON FUNCTION quantadb_set(text, text) IS
	'change a cluster setting on all members; see quantadb_settings';
COMMENT ON FUNCTION quantadb_api_token(text, interval) IS
	'create a bearer token for the HTTP API with the role monitor or admin; the token is shown only once';
COMMENT ON FUNCTION quantadb_revoke_api_token(text) IS
	'revoke an HTTP API token, given its ID or its full text';
COMMENT ON FUNCTION quantadb_rotate_certificates() IS
	'make every member replace its private key and certificate';
COMMENT ON FUNCTION quantadb_last_commit_lsn() IS
	'WAL position of this session''s last commit, or the flush position if there was none; on a standby, the replay position';
COMMENT ON FUNCTION quantadb_wait_for_lsn(pg_lsn, interval) IS
	'wait until changes up to the given WAL position are visible on this node; returns false on timeout';
COMMENT ON FUNCTION quantadb_status() IS 'status of this node and its cluster, as known to this node';
COMMENT ON FUNCTION quantadb_rehearse(text) IS
	'estimate the outcome, delay and data loss of a failover to the given node, without changing anything';
COMMENT ON FUNCTION quantadb_sessions_ended(text) IS
	'number of other sessions that a switchover to the given node would end; null on a standby';
COMMENT ON FUNCTION quantadb_slots_lost(text) IS
	'names of the replication slots that would be lost if the given node became the primary; null if unknown';
COMMENT ON FUNCTION quantadb_handler(internal) IS 'handler for the quantadb table access method';
COMMENT ON FUNCTION quantadb_page_items(regclass, bigint) IS
	'line pointers and row headers of a page of a table that uses the quantadb access method';
COMMENT ON FUNCTION quantadb_page_transactions(regclass, bigint) IS
	'transaction entries of a page of a table that uses the quantadb access method';
COMMENT ON FUNCTION quantadb_check(regclass) IS
	'check a table that uses the quantadb access method for corruption; returns one row per problem';

COMMENT ON FUNCTION quantadb_get_nodes() IS 'rows of the view quantadb_nodes, without the column region';
COMMENT ON FUNCTION quantadb_get_members() IS 'rows of the view quantadb_nodes';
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
COMMENT ON COLUMN quantadb_nodes.resync_total IS
	'total bytes of the current resynchronization step; null if unknown';
COMMENT ON COLUMN quantadb_nodes.wal_kept_bytes IS
	'bytes of WAL that this node retains for the member; in this node''s own row, for all members';
COMMENT ON COLUMN quantadb_nodes.upstream IS 'name of the member from which the member streams WAL';
COMMENT ON COLUMN quantadb_nodes.region IS 'region of the member (quantadb.region); null if it has none';

COMMENT ON FUNCTION quantadb_get_regions() IS 'rows of the view quantadb_regions';
COMMENT ON VIEW quantadb_regions IS 'one row per region that has members, as known to this node';
COMMENT ON COLUMN quantadb_regions.region IS 'region name (quantadb.region)';
COMMENT ON COLUMN quantadb_regions.role IS
	'primary (has the current or last primary), standby, or no_data (has only witnesses and routers)';
COMMENT ON COLUMN quantadb_regions.nodes IS 'number of members';
COMMENT ON COLUMN quantadb_regions.voters IS 'number of voters, including witnesses';
COMMENT ON COLUMN quantadb_regions.active_nodes IS 'number of reachable data nodes that are the primary or are streaming';
COMMENT ON COLUMN quantadb_regions.streams IS 'number of WAL streams that enter the region';
COMMENT ON COLUMN quantadb_regions.relay IS 'name of the member that receives WAL for a standby region';
COMMENT ON COLUMN quantadb_regions.lag_bytes IS
	'bytes of WAL that no data node of the region has flushed yet; null if unknown';
COMMENT ON COLUMN quantadb_regions.lag_ms IS 'age of the oldest such WAL in milliseconds; null if unknown';
COMMENT ON COLUMN quantadb_regions.last_seen IS
	'time of the last message from any member of the region; null if none has been received';

COMMENT ON FUNCTION quantadb_get_replication() IS 'rows of the view quantadb_replication';
COMMENT ON VIEW quantadb_replication IS 'one row per member to which this node streams, or has streamed, WAL';
COMMENT ON COLUMN quantadb_replication.node IS 'name of the receiving member';
COMMENT ON COLUMN quantadb_replication.state IS 'streaming or connecting';
COMMENT ON COLUMN quantadb_replication.sent_lsn IS 'last WAL position sent to the member';
COMMENT ON COLUMN quantadb_replication.write_lsn IS 'last WAL position written by the member';
COMMENT ON COLUMN quantadb_replication.flush_lsn IS 'last WAL position flushed to disk by the member';
COMMENT ON COLUMN quantadb_replication.apply_lsn IS 'last WAL position replayed by the member';
COMMENT ON COLUMN quantadb_replication.lag_bytes IS
	'bytes by which apply_lsn is behind the end of this node''s WAL';
COMMENT ON COLUMN quantadb_replication.lag_ms IS 'replay lag in milliseconds';
COMMENT ON COLUMN quantadb_replication.bytes_raw IS 'bytes of WAL sent, before compression';
COMMENT ON COLUMN quantadb_replication.bytes_wire IS 'bytes sent, after compression';
COMMENT ON COLUMN quantadb_replication.reconnects IS 'number of times the stream was reestablished';

COMMENT ON FUNCTION quantadb_get_journal() IS 'rows of the view quantadb_journal';
COMMENT ON VIEW quantadb_journal IS 'the last 128 cluster events, such as failovers and membership changes';
COMMENT ON COLUMN quantadb_journal.number IS 'sequence number of the event';
COMMENT ON COLUMN quantadb_journal.time IS 'time of the event';
COMMENT ON COLUMN quantadb_journal.epoch IS
	'epoch at the time of the event; the epoch increases with each election of a primary';
COMMENT ON COLUMN quantadb_journal.event IS 'type of the event';
COMMENT ON COLUMN quantadb_journal.node IS 'name of the node that the event concerns';
COMMENT ON COLUMN quantadb_journal.reason IS 'cause or description of the event';

COMMENT ON FUNCTION quantadb_get_lost_writes() IS 'rows of the view quantadb_lost_writes';
COMMENT ON VIEW quantadb_lost_writes IS
	'one row per range of diverged WAL that this node discarded in order to follow a new primary';
COMMENT ON COLUMN quantadb_lost_writes.number IS 'sequence number of the entry on this node';
COMMENT ON COLUMN quantadb_lost_writes.discarded IS 'time at which the WAL was discarded';
COMMENT ON COLUMN quantadb_lost_writes.epoch IS 'epoch for which the WAL was discarded';
COMMENT ON COLUMN quantadb_lost_writes.timeline IS 'timeline of the end of the discarded WAL';
COMMENT ON COLUMN quantadb_lost_writes.start_lsn IS 'start of the discarded WAL';
COMMENT ON COLUMN quantadb_lost_writes.end_lsn IS 'end of the discarded WAL';
COMMENT ON COLUMN quantadb_lost_writes.transactions IS 'number of commit records in the discarded WAL';
COMMENT ON COLUMN quantadb_lost_writes.first_commit IS
	'time of the first discarded commit; null if there was none';
COMMENT ON COLUMN quantadb_lost_writes.last_commit IS
	'time of the last discarded commit; null if there was none';
COMMENT ON COLUMN quantadb_lost_writes.relations IS
	'discarded changes, as a list of database OID/relfilenode, operation and count';
COMMENT ON COLUMN quantadb_lost_writes.saved_bytes IS
	'bytes of WAL saved for inspection; 0 if the WAL exceeded quantadb.lost_wal_limit';
COMMENT ON COLUMN quantadb_lost_writes.folder IS
	'directory with the summary and the saved WAL, relative to the data directory';

COMMENT ON FUNCTION quantadb_get_settings() IS 'rows of the view quantadb_settings';
COMMENT ON VIEW quantadb_settings IS 'cluster-wide settings, which are changed with quantadb_set()';
COMMENT ON COLUMN quantadb_settings.name IS 'name of the setting';
COMMENT ON COLUMN quantadb_settings.value IS 'current value, with secrets and the paths of webhook URLs hidden';
COMMENT ON COLUMN quantadb_settings.description IS 'description of the setting';

COMMENT ON FUNCTION quantadb_get_api_tokens() IS 'rows of the view quantadb_api_tokens';
COMMENT ON VIEW quantadb_api_tokens IS 'HTTP API tokens that have not expired or been revoked';
COMMENT ON COLUMN quantadb_api_tokens.id IS 'token ID, for quantadb_revoke_api_token()';
COMMENT ON COLUMN quantadb_api_tokens.role IS 'admin, or monitor for read-only access';
COMMENT ON COLUMN quantadb_api_tokens.creator IS 'database role that created the token';
COMMENT ON COLUMN quantadb_api_tokens.created IS 'time at which the token was created';
COMMENT ON COLUMN quantadb_api_tokens.expires IS 'time at which the token expires';

COMMENT ON FUNCTION quantadb_get_join_tokens() IS 'rows of the view quantadb_join_tokens';
COMMENT ON VIEW quantadb_join_tokens IS 'join tokens that can still be used';
COMMENT ON COLUMN quantadb_join_tokens.id IS 'token ID, for quantadb_revoke_join_token()';
COMMENT ON COLUMN quantadb_join_tokens.role IS 'role of the joining server: voter, replica, witness or router';
COMMENT ON COLUMN quantadb_join_tokens.expires IS 'time at which the token expires';

COMMENT ON FUNCTION quantadb_get_slots() IS 'rows of the view quantadb_slots';
COMMENT ON VIEW quantadb_slots IS
	'one row per persistent user replication slot on this node, with the effect of a failover on it';
COMMENT ON COLUMN quantadb_slots.name IS 'name of the slot';
COMMENT ON COLUMN quantadb_slots.kind IS 'logical or physical';
COMMENT ON COLUMN quantadb_slots.active IS 'true if the slot is in use';
COMMENT ON COLUMN quantadb_slots.keeps_bytes IS
	'bytes of WAL that the slot retains; null if it has no restart position';
COMMENT ON COLUMN quantadb_slots.after_failover IS 'description of what a failover would do to the slot';
COMMENT ON COLUMN quantadb_slots.repeats_bytes IS
	'bytes of WAL whose changes a consumer could receive again after a failover; null on a standby, for a physical slot, and for a slot not yet replicated';

COMMENT ON FUNCTION quantadb_get_router() IS 'rows of the view quantadb_router, without the columns on replay';
COMMENT ON FUNCTION quantadb_get_router_statistics() IS 'rows of the view quantadb_router';
COMMENT ON VIEW quantadb_router IS 'statistics of this node''s router; empty if the router is not running';
COMMENT ON COLUMN quantadb_router.pid IS 'process ID of the router';
COMMENT ON COLUMN quantadb_router.clients IS 'number of clients currently logged in';
COMMENT ON COLUMN quantadb_router.waiting IS 'number of clients currently waiting for a server';
COMMENT ON COLUMN quantadb_router.connections IS 'total number of connections accepted';
COMMENT ON COLUMN quantadb_router.moved IS 'total number of times a session was moved to another backend';
COMMENT ON COLUMN quantadb_router.resent IS 'total number of statements resent after a lost server connection';
COMMENT ON COLUMN quantadb_router.recovered IS
	'total number of commits confirmed after their response was lost';
COMMENT ON COLUMN quantadb_router.ended IS
	'total number of sessions terminated because they could not be moved';
COMMENT ON COLUMN quantadb_router.listens IS 'true if the router is listening for connections';
COMMENT ON COLUMN quantadb_router.replayed IS 'total number of open transactions replayed on another server';
COMMENT ON COLUMN quantadb_router.replay_failed IS 'total number of replays that failed, so that the client had to retry';

COMMENT ON FUNCTION quantadb_get_routed_sessions() IS 'rows of the view quantadb_routed_sessions';
COMMENT ON VIEW quantadb_routed_sessions IS
	'one row per session on this node that is connected through a router';
COMMENT ON COLUMN quantadb_routed_sessions.pid IS 'process ID of the backend';
COMMENT ON COLUMN quantadb_routed_sessions.router IS
	'name of the member whose router the client is connected to';
COMMENT ON COLUMN quantadb_routed_sessions.ssl IS
	'true if the connection between the client and the router uses TLS';
COMMENT ON COLUMN quantadb_routed_sessions.moved IS 'true if the session was moved here from another backend';

COMMENT ON FUNCTION quantadb_alter_system(text, text) IS 'set a parameter on every member and reload; a null value resets it';
COMMENT ON FUNCTION quantadb_share_hba(text) IS 'replace the host rules in pg_hba.conf on every member with these, or with this node''s';
COMMENT ON FUNCTION quantadb_unshare_hba() IS 'stop sharing pg_hba.conf; each member keeps its file';
COMMENT ON FUNCTION quantadb_get_configuration() IS 'rows of the view quantadb_configuration';
COMMENT ON VIEW quantadb_configuration IS 'parameters and pg_hba.conf rules that were set for the whole cluster';
COMMENT ON COLUMN quantadb_configuration.name IS 'name of the parameter, or pg_hba.conf';
COMMENT ON COLUMN quantadb_configuration.value IS 'value as it was given, or the shared rules';
COMMENT ON COLUMN quantadb_configuration.version IS 'number of the change that set it';

COMMENT ON FUNCTION quantadb_restart(bool) IS 'begin to restart the data nodes one at a time, and return the number of the restart';
COMMENT ON FUNCTION quantadb_cancel_restart() IS 'end the rolling restart, so that no further node restarts';
COMMENT ON FUNCTION quantadb_get_restarts() IS 'rows of the view quantadb_restarts';
COMMENT ON VIEW quantadb_restarts IS 'one row for the current or last rolling restart, if there was one';
COMMENT ON COLUMN quantadb_restarts.number IS 'number of the restart, as quantadb_restart() returned it';
COMMENT ON COLUMN quantadb_restarts.state IS 'running, completed or failed';
COMMENT ON COLUMN quantadb_restarts.node IS 'node that is restarting; null if there is none';
COMMENT ON COLUMN quantadb_restarts.remaining IS 'nodes that have not finished their restart';
COMMENT ON COLUMN quantadb_restarts.reason IS 'what the restart is waiting for, or why it failed; otherwise null';

COMMENT ON FUNCTION quantadb_backup() IS 'make the primary run quantadb.backup_command now; does not wait for the backup';
COMMENT ON FUNCTION quantadb_get_backups() IS 'rows of the view quantadb_backups';
COMMENT ON VIEW quantadb_backups IS 'one row with the cluster''s latest results of quantadb.backup_command';
COMMENT ON COLUMN quantadb_backups.last_success IS 'time at which the last successful backup ended; null if there was none';
COMMENT ON COLUMN quantadb_backups.last_success_node IS 'name of the node that took the last successful backup';
COMMENT ON COLUMN quantadb_backups.last_failure IS 'time at which the last failed backup ended; null if there was none';
COMMENT ON COLUMN quantadb_backups.failures IS 'number of backups that have failed since the last successful one';
COMMENT ON COLUMN quantadb_backups.error IS 'why the last backup failed; null if it succeeded';
COMMENT ON COLUMN quantadb_backups.running IS 'true if a backup is running or has been requested on this node';

COMMENT ON FUNCTION quantadb_get_pending() IS 'rows of the view quantadb_pending';
COMMENT ON VIEW quantadb_pending IS 'members whose configuration files are not in effect';
COMMENT ON COLUMN quantadb_pending.node IS 'name of the member';
COMMENT ON COLUMN quantadb_pending.needs IS 'restart, or reload if the last reload failed';
COMMENT ON COLUMN quantadb_pending.reason IS 'parameters that wait for the restart, or why the reload failed';

COMMENT ON FUNCTION quantadb_get_differences() IS 'rows of the view quantadb_differences';
COMMENT ON VIEW quantadb_differences IS
	'settings and authentication files that differ between members, with one row per setting and member';
COMMENT ON COLUMN quantadb_differences.setting IS 'name of the parameter, or pg_hba.conf or pg_ident.conf';
COMMENT ON COLUMN quantadb_differences.node IS 'name of the member';
COMMENT ON COLUMN quantadb_differences.value IS
	'value on the member; for a file, the number of rules and a digest';
COMMENT ON COLUMN quantadb_differences.pending_restart IS
	'true if the member needs a restart to apply a changed value';

COMMENT ON ACCESS METHOD quantadb IS
	'table access method with dense row storage, whose WAL replay does not wait for readers';

CREATE FUNCTION quantadb_get_upgrade(OUT node text, OUT phase text, OUT progress text, OUT target integer,
	OUT reason text, OUT obstacle text, OUT attempt bigint, OUT is_local boolean, OUT is_source boolean,
	OUT end_timeline bigint, OUT end_lsn pg_lsn, OUT next_timeline bigint, OUT checksum bigint, OUT is_witness boolean)
RETURNS SETOF record AS 'MODULE_PATHNAME', 'qdb_sql_upgrade' LANGUAGE C;
CREATE VIEW quantadb_upgrade AS SELECT node, phase, progress, target, reason FROM quantadb_get_upgrade();
CREATE FUNCTION quantadb_upgrade_abort(reason text DEFAULT 'quantadb_upgrade_abort() was called') RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_upgrade_abort' LANGUAGE C;
CREATE FUNCTION quantadb_upgrade_ready(attempt bigint, target integer, max_pause_ms integer) RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_upgrade_ready' LANGUAGE C STRICT;
CREATE FUNCTION quantadb_upgrade_start(attempt bigint) RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_upgrade_start' LANGUAGE C STRICT;
CREATE FUNCTION quantadb_upgrade_flush(attempt bigint) RETURNS boolean
AS 'MODULE_PATHNAME', 'qdb_sql_upgrade_flush' LANGUAGE C STRICT;
CREATE FUNCTION quantadb_upgrade_receipts() RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_upgrade_receipts' LANGUAGE C;
CREATE FUNCTION quantadb_upgrade_fetch() RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_upgrade_fetch' LANGUAGE C;
CREATE FUNCTION quantadb_upgrade_staged(attempt bigint, checksum bigint) RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_upgrade_staged' LANGUAGE C STRICT;
CREATE FUNCTION quantadb_upgrade_slots(scan boolean, OUT slot_name name, OUT unconfirmed_lsn pg_lsn) RETURNS SETOF record
AS 'MODULE_PATHNAME', 'qdb_sql_upgrade_slots' LANGUAGE C STRICT;
CREATE FUNCTION quantadb_upgrade_keep_slots(cluster_id text) RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_upgrade_keep_slots' LANGUAGE C STRICT;
REVOKE ALL ON FUNCTION quantadb_upgrade_slots(boolean), quantadb_upgrade_keep_slots(text) FROM PUBLIC;
COMMENT ON FUNCTION quantadb_upgrade_slots(boolean) IS 'for "quantadb upgrade": the cluster''s replication slots and, with scan, the first change that each consumer has not confirmed';
COMMENT ON FUNCTION quantadb_upgrade_keep_slots(text) IS 'for "quantadb upgrade": make the slots of the new catalogs those of the cluster';
REVOKE ALL ON FUNCTION quantadb_get_upgrade(), quantadb_upgrade_abort(text), quantadb_upgrade_ready(bigint, integer, integer),
	quantadb_upgrade_start(bigint), quantadb_upgrade_flush(bigint), quantadb_upgrade_receipts(), quantadb_upgrade_fetch(),
	quantadb_upgrade_staged(bigint, bigint) FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_get_upgrade() TO pg_monitor, quantadb_admin;
GRANT SELECT ON quantadb_upgrade TO pg_monitor, quantadb_admin;
GRANT EXECUTE ON FUNCTION quantadb_upgrade_abort(text) TO quantadb_admin;
COMMENT ON FUNCTION quantadb_get_upgrade() IS 'rows of the view quantadb_upgrade, with details for "quantadb upgrade"';
COMMENT ON VIEW quantadb_upgrade IS 'the latest major upgrade, with one row per member';
COMMENT ON COLUMN quantadb_upgrade.node IS 'name of the member';
COMMENT ON COLUMN quantadb_upgrade.phase IS 'none, preparing, draining, frozen, switching, done or aborted';
COMMENT ON COLUMN quantadb_upgrade.progress IS 'awaited, ready or staged; null for a witness, and once the upgrade is decided or aborted';
COMMENT ON COLUMN quantadb_upgrade.target IS 'the new major version of PostgreSQL';
COMMENT ON COLUMN quantadb_upgrade.reason IS 'why the upgrade was aborted';
COMMENT ON FUNCTION quantadb_upgrade_abort(text) IS 'abort a major upgrade that has not been decided, and continue with the old version';
COMMENT ON FUNCTION quantadb_upgrade_ready(bigint, integer, integer) IS 'for "quantadb upgrade": this node has rehearsed the upgrade';
COMMENT ON FUNCTION quantadb_upgrade_start(bigint) IS 'for "quantadb upgrade": pause writes';
COMMENT ON FUNCTION quantadb_upgrade_flush(bigint) IS 'for "quantadb upgrade": write all changes of the frozen cluster to this node''s table files';
COMMENT ON FUNCTION quantadb_upgrade_receipts() IS 'for "quantadb upgrade": save the outcomes of the last routed requests';
COMMENT ON FUNCTION quantadb_upgrade_fetch() IS 'for "quantadb upgrade": fetch the new catalogs from the last primary';
COMMENT ON FUNCTION quantadb_upgrade_staged(bigint, bigint) IS 'for "quantadb upgrade": this node can switch to the new version';

CREATE FUNCTION quantadb_promote_region(region text) RETURNS bigint
AS 'MODULE_PATHNAME', 'qdb_sql_promote_region' LANGUAGE C;
REVOKE ALL ON FUNCTION quantadb_promote_region(text) FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_promote_region(text) TO quantadb_admin;
COMMENT ON FUNCTION quantadb_promote_region(text) IS
	'move the votes and the primary to the given region without losing a commit, and return the new epoch';

-- Sharding with Citus.
CREATE FUNCTION quantadb_check_shard(citus_version text DEFAULT NULL) RETURNS text
AS 'MODULE_PATHNAME', 'qdb_sql_check_shard' LANGUAGE C SET search_path = pg_catalog, pg_temp;
CREATE FUNCTION quantadb_add_shard(name text, address text, token text, port int DEFAULT NULL) RETURNS int
AS 'MODULE_PATHNAME', 'qdb_sql_add_shard' LANGUAGE C SET search_path = pg_catalog, pg_temp;
CREATE FUNCTION quantadb_remove_shard(name text) RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_remove_shard' LANGUAGE C SET search_path = pg_catalog, pg_temp;
CREATE FUNCTION quantadb_get_shards(OUT name text, OUT group_id int, OUT port int, OUT primary_node text,
	OUT epoch bigint, OUT can_lose int, OUT shards bigint, OUT in_doubt bigint, OUT why_not text) RETURNS SETOF record
AS 'MODULE_PATHNAME', 'qdb_sql_shards' LANGUAGE C SECURITY DEFINER SET search_path = pg_catalog, pg_temp;
CREATE VIEW quantadb_shards AS SELECT * FROM quantadb_get_shards();
REVOKE ALL ON FUNCTION quantadb_check_shard(text), quantadb_add_shard(text, text, text, int),
	quantadb_remove_shard(text), quantadb_get_shards() FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_check_shard(text), quantadb_get_shards() TO pg_monitor;
GRANT SELECT ON quantadb_shards TO pg_monitor;

COMMENT ON FUNCTION quantadb_check_shard(text) IS
	'reason why this cluster is unfit to be a group of a sharded database; null if it is fit';
COMMENT ON FUNCTION quantadb_add_shard(text, text, text, int) IS
	'check a cluster, link it with all groups, and add it to Citus as a worker; returns its node ID in Citus';
COMMENT ON FUNCTION quantadb_remove_shard(text) IS 'remove a drained worker group from Citus, and drop its links';
COMMENT ON FUNCTION quantadb_get_shards() IS 'rows of the view quantadb_shards';
COMMENT ON VIEW quantadb_shards IS 'one row per group of this sharded database; reading it queries every group';
COMMENT ON COLUMN quantadb_shards.name IS 'name of the group and of the link to it';
COMMENT ON COLUMN quantadb_shards.group_id IS 'groupid in pg_dist_node; 0 for the coordinator group';
COMMENT ON COLUMN quantadb_shards.port IS 'port of the link, which is nodeport in pg_dist_node';
COMMENT ON COLUMN quantadb_shards.primary_node IS 'name of the group''s primary';
COMMENT ON COLUMN quantadb_shards.epoch IS 'current epoch of the group';
COMMENT ON COLUMN quantadb_shards.can_lose IS 'number of additional voter failures that the group can tolerate';
COMMENT ON COLUMN quantadb_shards.shards IS 'number of shards in the group, including copies of reference tables';
COMMENT ON COLUMN quantadb_shards.in_doubt IS
	'number of transactions of Citus that have been prepared in the group for more than 2 seconds; null if unknown';
COMMENT ON COLUMN quantadb_shards.why_not IS 'reason why the group is unreachable or unsafe; null if it is fit';
