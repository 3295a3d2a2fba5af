-- Reading one's own writes on a replica.  These functions are for every session.

CREATE FUNCTION quantadb_last_commit_lsn() RETURNS pg_lsn
AS 'MODULE_PATHNAME', 'qdb_sql_last_commit_lsn' LANGUAGE C VOLATILE STRICT;
COMMENT ON FUNCTION quantadb_last_commit_lsn() IS
	'WAL position of this session''s last commit, or the flush position if there was none; on a standby, the replay position';

CREATE FUNCTION quantadb_wait_for_lsn(lsn pg_lsn, timeout interval DEFAULT '10s') RETURNS bool
AS 'MODULE_PATHNAME', 'qdb_sql_wait_for_lsn' LANGUAGE C VOLATILE STRICT;
COMMENT ON FUNCTION quantadb_wait_for_lsn(pg_lsn, interval) IS
	'wait until changes up to the given WAL position are visible on this node; returns false on timeout';
