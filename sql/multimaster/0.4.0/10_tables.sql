-- The update of extension quantadb_multimaster to 0.4.0 is the concatenation of sql/multimaster/0.4.0/*.sql.

-- complain if script is sourced in psql, rather than via ALTER EXTENSION
\echo Use "ALTER EXTENSION quantadb_multimaster UPDATE" to load this file. \quit

-- The event triggers would refuse these changes.  The last part creates them again.
DROP EVENT TRIGGER quantadb_check_ddl;
DROP EVENT TRIGGER quantadb_check_drop;
DROP EVENT TRIGGER quantadb_check_rewrite;

SET LOCAL default_table_access_method = heap;
SET LOCAL quote_all_identifiers = off;

-- No member of 0.3.0 may become the primary of an updated region that has a peer.  subscribe() calls this too.
CREATE OR REPLACE FUNCTION quantadb_mm.raise_level() RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_raise_level_0_4' LANGUAGE C;
COMMENT ON FUNCTION quantadb_mm.raise_level() IS 'raise the cluster version to that of this extension';
SELECT quantadb_mm.raise_level() WHERE EXISTS (SELECT FROM quantadb_mm.peers);

-- A dump of 0.3.0 lacks the new columns.  Every table in which rows are updated or deleted has a
-- replica identity, because a publication of all tables includes it.
ALTER TABLE quantadb_mm.tables
	DROP CONSTRAINT tables_kind_check,
	ADD CHECK (kind IN ('latest', 'owned', 'home')),
	ADD delete_wins bool NOT NULL DEFAULT false,	-- also part of "sharing"
	ADD since text,					-- the entry of a schema's log that gave it this kind; also part of "sharing"
	ADD first_writer text,			-- of the rows that all regions had at that entry
	ADD writer text,				-- chosen at the time of sharing; null means the region's name
	ADD place text,					-- quantadb_mm.place() at that time
	ADD awaits jsonb NOT NULL DEFAULT '{}';		-- no writes until these tables are shared; each with the peer that has it
ALTER TABLE quantadb_mm.versions
	ADD long_key text COLLATE "C";	-- the key, if column "key" has its digest
ALTER TABLE quantadb_mm.peers
	ADD place text;					-- quantadb_mm.place() when the slot was created

-- A key can be too long for an index.
ALTER TABLE quantadb_mm.conflicts DROP CONSTRAINT conflicts_pkey, REPLICA IDENTITY FULL;
CREATE UNIQUE INDEX conflicts_key ON quantadb_mm.conflicts (table_name, pg_catalog.hashtextextended(key, 0), lost_region, lost_at);

CREATE TABLE quantadb_mm.writers (table_id int, writer text, region text NOT NULL, PRIMARY KEY (table_id, writer));
COMMENT ON TABLE quantadb_mm.writers IS 'names under which the regions are known to have written a shared table';

CREATE TABLE quantadb_mm.purged (table_id int, writer text, clock bigint NOT NULL, PRIMARY KEY (table_id, writer));
COMMENT ON TABLE quantadb_mm.purged IS 'greatest clock of each writer in the versions that some region has purged';

CREATE TABLE quantadb_mm.former (
	table_id int PRIMARY KEY,
	relation regclass NOT NULL UNIQUE,
	key text NOT NULL,				-- names and types
	counters text[] NOT NULL,
	keys_digest numeric NOT NULL);	-- of the keys of its rows at that time
COMMENT ON TABLE quantadb_mm.former IS 'tables that are no longer shared, but whose versions are kept';

CREATE TABLE quantadb_mm.homes (
	name text PRIMARY KEY,			-- of a shared table, or quantadb_mm.schema_key()
	region text NOT NULL,
	term text COLLATE "C" NOT NULL,	-- see core/multimaster/home_term.h
	place text,						-- quantadb_mm.place() when this region became the home
	filled bool NOT NULL,			-- our copy has been complete at some time
	copy_due bool NOT NULL DEFAULT false,	-- for a schema: entries of its log can be missing
	doubtful bool NOT NULL DEFAULT false,	-- our copy can have rows that the home has never had
	copied pg_snapshot,				-- of the home, for the last copy in this term
	retry_at timestamptz,
	failure text);
COMMENT ON TABLE quantadb_mm.homes IS 'the home of each home table and shared schema, and the state of our copy';

CREATE TABLE quantadb_mm.schemas (
	name text PRIMARY KEY,
	ddl bool NOT NULL,
	only_home bool NOT NULL,		-- new tables become home tables
	position bigint NOT NULL,		-- the number of the last entry of its log that has been applied here
	last uuid,						-- and its ID
	skipped bigint[] NOT NULL DEFAULT '{}');
COMMENT ON TABLE quantadb_mm.schemas IS 'shared schemas';

CREATE TABLE quantadb_mm.log (schema text, number bigint, entry jsonb NOT NULL, PRIMARY KEY (schema, number));
COMMENT ON TABLE quantadb_mm.log IS 'the replicated DDL commands and changes of kind, for peers that have missed some';

-- The DDL of pg_restore must stay local, so a restored schema is not shared before it has a peer again.
SELECT pg_catalog.pg_extension_config_dump('quantadb_mm.homes', $$WHERE name NOT LIKE 'schema %'$$);
SELECT pg_catalog.pg_extension_config_dump('quantadb_mm.schemas', '');
SELECT pg_catalog.pg_extension_config_dump('quantadb_mm.log', '');
SELECT pg_catalog.pg_extension_config_dump('quantadb_mm.writers', '');
SELECT pg_catalog.pg_extension_config_dump('quantadb_mm.purged', '');
SELECT pg_catalog.pg_extension_config_dump('quantadb_mm.former', '');

-- The remaining tables are not dumped.  A restored database has to be resynchronized anyway.

CREATE TABLE quantadb_mm.descriptions (table_id int PRIMARY KEY, facts jsonb NOT NULL);
COMMENT ON TABLE quantadb_mm.descriptions IS 'each shared table after the last DDL command; ID 0 stands for the tables of this schema';

CREATE TABLE quantadb_mm.pairs (
	table_id int,
	peer text,
	facts jsonb NOT NULL,			-- the peer's description; empty if it has stopped sharing the table
	position jsonb,					-- the last key of the current comparison
	found bigint NOT NULL DEFAULT 0,		-- differing rows in the current comparison
	differing bigint NOT NULL DEFAULT 0,	-- and in the last complete one
	compared_at timestamptz,
	resting_since timestamptz DEFAULT pg_catalog.now(),
	failure text,
	PRIMARY KEY (table_id, peer));
COMMENT ON TABLE quantadb_mm.pairs IS 'shared tables that a peer shares or has shared too, and the state of their comparison';

CREATE TABLE quantadb_mm.exchanges (
	table_id int,
	peer text,
	token uuid,						-- identifies our latest series of requests
	offer jsonb,					-- the peer's
	receiving bool NOT NULL DEFAULT true,
	sending bool NOT NULL DEFAULT true,
	blocks_writes bool NOT NULL DEFAULT false,
	lacks_held bool NOT NULL DEFAULT false,	-- our copy lacks held changes of the peer, which it may have forgotten
	PRIMARY KEY (table_id, peer));
COMMENT ON TABLE quantadb_mm.exchanges IS 'exchanges of copies that have not ended';

CREATE TABLE quantadb_mm.holds (
	peer text,
	table_name text,
	family text NOT NULL,			-- tables that foreign keys connect are held together
	subject text,					-- the table or schema of the message that fails; see quantadb_mm.queue()
	since timestamptz NOT NULL DEFAULT pg_catalog.clock_timestamp(),
	retry_at timestamptz NOT NULL DEFAULT pg_catalog.clock_timestamp(),
	failures bigint NOT NULL DEFAULT 0,
	error text,						-- null unless the change that fails is one of this table
	code text,						-- its SQLSTATE in the last retry
	hint text,
	data jsonb,
	PRIMARY KEY (peer, table_name));
COMMENT ON TABLE quantadb_mm.holds IS 'shared tables whose changes from a peer are being held';

CREATE TABLE quantadb_mm.held (
	peer text,
	family text,
	transaction xid8 DEFAULT pg_catalog.pg_current_xact_id(),	-- one for each of the peer's
	id bigserial,
	target text,
	kind "char" NOT NULL,
	table_name text NOT NULL,
	sharing text NOT NULL,
	version bytea,
	data jsonb,
	held_at timestamptz NOT NULL DEFAULT pg_catalog.clock_timestamp(),
	PRIMARY KEY (peer, family, transaction, id));
COMMENT ON TABLE quantadb_mm.held IS 'messages of the peers that have not been applied';

CREATE TABLE quantadb_mm.fences (
	token uuid NOT NULL,			-- identifies the peer's transaction
	peer text NOT NULL,
	table_id int NOT NULL,
	rows jsonb,						-- that must not be referenced; null stops all writes
	condition text,					-- see quantadb_mm.link_condition()
	set_at timestamptz NOT NULL DEFAULT pg_catalog.clock_timestamp(),
	released bool NOT NULL DEFAULT false);
ALTER TABLE quantadb_mm.fences REPLICA IDENTITY FULL;
COMMENT ON TABLE quantadb_mm.fences IS 'writes that this region refuses until a transaction of a peer has ended';

CREATE TABLE quantadb_mm.pending (
	what text NOT NULL,				-- new, baseline, sequence, dropped sequence, departure, change or removed
	relation oid NOT NULL,
	number bigint,
	origin text,
	kind "char",
	data jsonb) WITH (vacuum_truncate = false);
ALTER TABLE quantadb_mm.pending REPLICA IDENTITY FULL;
COMMENT ON TABLE quantadb_mm.pending IS 'work that a transaction has put off; it deletes these rows before its commit';

-- Functions in C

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

CREATE FUNCTION quantadb_mm.send(origin text, target text, kind "char", name text, sharing text, version bytea, data jsonb) RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_send_change' LANGUAGE C;
COMMENT ON FUNCTION quantadb_mm.send IS 'insert a row into quantadb_mm.changes, and delete it again';

CREATE FUNCTION quantadb_mm.reload() RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_reload_shared_tables' LANGUAGE C;
COMMENT ON FUNCTION quantadb_mm.reload IS 'make all processes read the definitions of the shared tables again';

CREATE TYPE quantadb_mm.scanned_row AS (key text, data jsonb, version bytea, live bool, more bool);
COMMENT ON TYPE quantadb_mm.scanned_row IS 'a row and its version; "more" marks the last row of a scan that has reached its limit';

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
COMMENT ON FUNCTION quantadb_mm.query_as_owner IS 'the one value of a query, with the privileges of a shared table''s owner';

CREATE FUNCTION quantadb_mm.digest(value text) RETURNS text
LANGUAGE sql STABLE
RETURN pg_catalog.encode(pg_catalog.sha256(pg_catalog.convert_to(value, pg_catalog.getdatabaseencoding())), 'hex');
COMMENT ON FUNCTION quantadb_mm.digest IS 'SHA-256 of a text';

CREATE FUNCTION quantadb_mm.index_key(key text) RETURNS text
LANGUAGE sql STABLE
RETURN CASE WHEN pg_catalog.octet_length(key) <= 2000 THEN key ELSE quantadb_mm.digest(key) END;
COMMENT ON FUNCTION quantadb_mm.index_key IS 'what a new version of this key is stored under; see multimaster/versions.c';
