-- Access to the rows and versions of shared tables, and other functions in C that several subjects use.

CREATE FUNCTION quantadb_mm.capture_change() RETURNS trigger
AS 'MODULE_PATHNAME', 'qdb_sql_capture_change' LANGUAGE C;
COMMENT ON FUNCTION quantadb_mm.capture_change() IS 'version a write to a shared table and send it to the peers';

CREATE FUNCTION quantadb_mm.receive_change() RETURNS trigger
AS 'MODULE_PATHNAME', 'qdb_sql_receive_change' LANGUAGE C;
COMMENT ON FUNCTION quantadb_mm.receive_change() IS 'process a message of a peer';

CREATE FUNCTION quantadb_mm.rows(name text) RETURNS TABLE (key text, data jsonb, initial_version bytea)
AS 'MODULE_PATHNAME', 'qdb_sql_shared_rows' LANGUAGE C STRICT;
COMMENT ON FUNCTION quantadb_mm.rows(text) IS 'rows of a shared table, independent of session settings';

CREATE FUNCTION quantadb_mm.definition(name text) RETURNS jsonb
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT jsonb_build_object('sharing', t.sharing, 'columns', t.columns) FROM quantadb_mm.tables t WHERE t.name = $1
$$;
COMMENT ON FUNCTION quantadb_mm.definition(text) IS 'what must be equal in all regions that share a table';

CREATE FUNCTION quantadb_mm.finish_at_commit() RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_finish_at_commit' LANGUAGE C;
COMMENT ON FUNCTION quantadb_mm.finish_at_commit IS 'call finish_transaction() before this transaction commits';

CREATE FUNCTION quantadb_mm.wake_worker() RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_wake_peer_worker' LANGUAGE C;
COMMENT ON FUNCTION quantadb_mm.wake_worker IS 'start the peer worker when this transaction has committed';

CREATE FUNCTION quantadb_mm.await_lockers(relation oid) RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_await_writers' LANGUAGE C STRICT;
COMMENT ON FUNCTION quantadb_mm.await_lockers IS 'wait for the transactions that have locked a table for writing';

CREATE FUNCTION quantadb_mm.latest(query text) RETURNS text
AS 'MODULE_PATHNAME', 'qdb_sql_latest_value' LANGUAGE C STRICT;
COMMENT ON FUNCTION quantadb_mm.latest IS 'the one value of a query under a new snapshot, whatever the isolation level';

CREATE FUNCTION quantadb_mm.send(
	origin text, target text, kind "char", name text, sharing text, version bytea, data jsonb) RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_send_change' LANGUAGE C;
COMMENT ON FUNCTION quantadb_mm.send IS 'insert a row into quantadb_mm.changes, and delete it again';

CREATE FUNCTION quantadb_mm.reload() RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_reload_shared_tables' LANGUAGE C;
COMMENT ON FUNCTION quantadb_mm.reload IS 'make all processes read the definitions of the shared tables again';

CREATE FUNCTION quantadb_mm.scan(name text, after jsonb, max_rows int) RETURNS SETOF quantadb_mm.scanned_row
AS 'MODULE_PATHNAME', 'qdb_sql_scan_rows' LANGUAGE C;
COMMENT ON FUNCTION quantadb_mm.scan IS 'the next rows of a shared table, in the order of its primary key';

CREATE FUNCTION quantadb_mm.fetch(name text, key jsonb) RETURNS quantadb_mm.scanned_row
AS 'MODULE_PATHNAME', 'qdb_sql_fetch_row' LANGUAGE C STRICT;
COMMENT ON FUNCTION quantadb_mm.fetch IS 'the row and the version of one key';

CREATE FUNCTION quantadb_mm.repair(name text, data jsonb) RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_repair_row' LANGUAGE C STRICT;
COMMENT ON FUNCTION quantadb_mm.repair IS 'make a row agree with its version';

CREATE FUNCTION quantadb_mm.writes(version bytea) RETURNS TABLE (writer text, clock bigint, live bool)
AS 'MODULE_PATHNAME', 'qdb_sql_version_writes' LANGUAGE C STRICT;
COMMENT ON FUNCTION quantadb_mm.writes IS 'the entries of a version';

CREATE FUNCTION quantadb_mm.carry_version(name text, version bytea, data jsonb, same_counters bool) RETURNS bytea
AS 'MODULE_PATHNAME', 'qdb_sql_carry_version' LANGUAGE C;
COMMENT ON FUNCTION quantadb_mm.carry_version IS 'what becomes of a version when its table is shared again';

CREATE FUNCTION quantadb_mm.query_as_owner(name text, query text) RETURNS text
AS 'MODULE_PATHNAME', 'qdb_sql_query_as_owner' LANGUAGE C STRICT;
COMMENT ON FUNCTION quantadb_mm.query_as_owner IS
	'the one value of a query, with the privileges of a shared table''s owner';

CREATE FUNCTION quantadb_mm.digest(value text) RETURNS text
LANGUAGE sql STABLE
RETURN pg_catalog.encode(pg_catalog.sha256(pg_catalog.convert_to(value, pg_catalog.getdatabaseencoding())), 'hex');
COMMENT ON FUNCTION quantadb_mm.digest IS 'SHA-256 of a text';

CREATE FUNCTION quantadb_mm.index_key(key text) RETURNS text
LANGUAGE sql STABLE
RETURN CASE WHEN pg_catalog.octet_length(key) <= 2000 THEN key ELSE quantadb_mm.digest(key) END;
COMMENT ON FUNCTION quantadb_mm.index_key IS
	'what a new version of this key is stored under; see multimaster/versions.c';
