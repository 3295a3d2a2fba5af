-- Scheduled backups.

CREATE FUNCTION quantadb_backup() RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_backup' LANGUAGE C VOLATILE;
REVOKE ALL ON FUNCTION quantadb_backup() FROM PUBLIC;
COMMENT ON FUNCTION quantadb_backup() IS
	'make the primary run quantadb.backup_command now; does not wait for the backup';

CREATE FUNCTION quantadb_get_backups(
	OUT last_success timestamptz, OUT last_success_node text, OUT last_failure timestamptz, OUT failures bigint,
	OUT error text, OUT running bool) RETURNS SETOF record
AS 'MODULE_PATHNAME', 'qdb_sql_backups' LANGUAGE C VOLATILE STRICT;
REVOKE ALL ON FUNCTION quantadb_get_backups() FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_get_backups() TO pg_monitor;
COMMENT ON FUNCTION quantadb_get_backups() IS 'rows of the view quantadb_backups';

CREATE VIEW quantadb_backups AS SELECT * FROM quantadb_get_backups();
GRANT SELECT ON quantadb_backups TO pg_monitor;
COMMENT ON VIEW quantadb_backups IS 'one row with the cluster''s latest results of quantadb.backup_command';
COMMENT ON COLUMN quantadb_backups.last_success IS
	'time at which the last successful backup ended; null if there was none';
COMMENT ON COLUMN quantadb_backups.last_success_node IS 'name of the node that took the last successful backup';
COMMENT ON COLUMN quantadb_backups.last_failure IS 'time at which the last failed backup ended; null if there was none';
COMMENT ON COLUMN quantadb_backups.failures IS 'number of backups that have failed since the last successful one';
COMMENT ON COLUMN quantadb_backups.error IS 'why the last backup failed; null if it succeeded';
COMMENT ON COLUMN quantadb_backups.running IS 'true if a backup is running or has been requested on this node';
