-- Major upgrades of PostgreSQL.

CREATE FUNCTION quantadb_get_upgrade(
	OUT node text, OUT phase text, OUT progress text, OUT target int, OUT reason text, OUT obstacle text,
	OUT attempt bigint, OUT is_local bool, OUT is_source bool, OUT end_timeline bigint, OUT end_lsn pg_lsn,
	OUT next_timeline bigint, OUT checksum bigint, OUT is_witness bool) RETURNS SETOF record
AS 'MODULE_PATHNAME', 'qdb_sql_upgrade' LANGUAGE C;
REVOKE ALL ON FUNCTION quantadb_get_upgrade() FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_get_upgrade() TO pg_monitor, quantadb_admin;
COMMENT ON FUNCTION quantadb_get_upgrade() IS 'rows of the view quantadb_upgrade, with details for "quantadb upgrade"';

CREATE VIEW quantadb_upgrade AS SELECT node, phase, progress, target, reason FROM quantadb_get_upgrade();
GRANT SELECT ON quantadb_upgrade TO pg_monitor, quantadb_admin;
COMMENT ON VIEW quantadb_upgrade IS 'the latest major upgrade, with one row per member';
COMMENT ON COLUMN quantadb_upgrade.node IS 'name of the member';
COMMENT ON COLUMN quantadb_upgrade.phase IS 'none, preparing, draining, frozen, switching, done or aborted';
COMMENT ON COLUMN quantadb_upgrade.progress IS
	'awaited, ready or staged; null for a witness, and once the upgrade is decided or aborted';
COMMENT ON COLUMN quantadb_upgrade.target IS 'the new major version of PostgreSQL';
COMMENT ON COLUMN quantadb_upgrade.reason IS 'why the upgrade was aborted';

CREATE FUNCTION quantadb_upgrade_abort(reason text DEFAULT 'quantadb_upgrade_abort() was called') RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_upgrade_abort' LANGUAGE C;
REVOKE ALL ON FUNCTION quantadb_upgrade_abort(text) FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_upgrade_abort(text) TO quantadb_admin;
COMMENT ON FUNCTION quantadb_upgrade_abort(text) IS
	'abort a major upgrade that has not been decided, and continue with the old version';

CREATE FUNCTION quantadb_upgrade_ready(attempt bigint, target int, max_pause_ms int) RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_upgrade_ready' LANGUAGE C STRICT;
REVOKE ALL ON FUNCTION quantadb_upgrade_ready(bigint, int, int) FROM PUBLIC;
COMMENT ON FUNCTION quantadb_upgrade_ready(bigint, int, int) IS
	'for "quantadb upgrade": this node has rehearsed the upgrade';

CREATE FUNCTION quantadb_upgrade_start(attempt bigint) RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_upgrade_start' LANGUAGE C STRICT;
REVOKE ALL ON FUNCTION quantadb_upgrade_start(bigint) FROM PUBLIC;
COMMENT ON FUNCTION quantadb_upgrade_start(bigint) IS 'for "quantadb upgrade": pause writes';

CREATE FUNCTION quantadb_upgrade_flush(attempt bigint) RETURNS boolean
AS 'MODULE_PATHNAME', 'qdb_sql_upgrade_flush' LANGUAGE C STRICT;
REVOKE ALL ON FUNCTION quantadb_upgrade_flush(bigint) FROM PUBLIC;
COMMENT ON FUNCTION quantadb_upgrade_flush(bigint) IS
	'for "quantadb upgrade": write all changes of the frozen cluster to this node''s table files';

CREATE FUNCTION quantadb_upgrade_receipts() RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_upgrade_receipts' LANGUAGE C;
REVOKE ALL ON FUNCTION quantadb_upgrade_receipts() FROM PUBLIC;
COMMENT ON FUNCTION quantadb_upgrade_receipts() IS
	'for "quantadb upgrade": save the outcomes of the last routed requests';

CREATE FUNCTION quantadb_upgrade_fetch() RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_upgrade_fetch' LANGUAGE C;
REVOKE ALL ON FUNCTION quantadb_upgrade_fetch() FROM PUBLIC;
COMMENT ON FUNCTION quantadb_upgrade_fetch() IS 'for "quantadb upgrade": fetch the new catalogs from the last primary';

CREATE FUNCTION quantadb_upgrade_staged(attempt bigint, checksum bigint) RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_upgrade_staged' LANGUAGE C STRICT;
REVOKE ALL ON FUNCTION quantadb_upgrade_staged(bigint, bigint) FROM PUBLIC;
COMMENT ON FUNCTION quantadb_upgrade_staged(bigint, bigint) IS
	'for "quantadb upgrade": this node can switch to the new version';

CREATE FUNCTION quantadb_upgrade_slots(scan bool, OUT slot_name name, OUT unconfirmed_lsn pg_lsn) RETURNS SETOF record
AS 'MODULE_PATHNAME', 'qdb_sql_upgrade_slots' LANGUAGE C STRICT;
REVOKE ALL ON FUNCTION quantadb_upgrade_slots(bool) FROM PUBLIC;
COMMENT ON FUNCTION quantadb_upgrade_slots(bool) IS
	'for "quantadb upgrade": the cluster''s replication slots and, with scan, the first change that each consumer has not confirmed';

CREATE FUNCTION quantadb_upgrade_keep_slots(cluster_id text) RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_upgrade_keep_slots' LANGUAGE C STRICT;
REVOKE ALL ON FUNCTION quantadb_upgrade_keep_slots(text) FROM PUBLIC;
COMMENT ON FUNCTION quantadb_upgrade_keep_slots(text) IS
	'for "quantadb upgrade": make the slots of the new catalogs those of the cluster';
