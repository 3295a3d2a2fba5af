-- Moving in from streaming replication, and back.  These functions are for superusers.

CREATE FUNCTION quantadb_adopt(
	cluster_name text, dry_run bool DEFAULT false, OUT step int, OUT standby text, OUT address text, OUT slot text,
	OUT statement text) RETURNS SETOF record
AS 'MODULE_PATHNAME', 'qdb_sql_adopt' LANGUAGE C VOLATILE;
REVOKE ALL ON FUNCTION quantadb_adopt(text, bool) FROM PUBLIC;
COMMENT ON FUNCTION quantadb_adopt(text, bool) IS
	'create a cluster from this primary without weakening synchronous replication; returns the statements that make its standbys join';

CREATE FUNCTION quantadb_dissolve(
	conninfo text DEFAULT '', dry_run bool DEFAULT false, OUT step int, OUT node text,
	OUT statement text) RETURNS SETOF record
AS 'MODULE_PATHNAME', 'qdb_sql_dissolve' LANGUAGE C VOLATILE;
REVOKE ALL ON FUNCTION quantadb_dissolve(text, bool) FROM PUBLIC;
COMMENT ON FUNCTION quantadb_dissolve(text, bool) IS
	'prepare this primary for the end of its cluster; returns the statements that turn the members into ordinary servers';

CREATE FUNCTION quantadb_leave(primary_conninfo text, slot_name text) RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_leave_as_standby' LANGUAGE C VOLATILE;
REVOKE ALL ON FUNCTION quantadb_leave(text, text) FROM PUBLIC;
COMMENT ON FUNCTION quantadb_leave(text, text) IS
	'leave the cluster and become an ordinary standby of its primary, with a new replication slot';
