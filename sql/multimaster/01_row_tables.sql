-- Tables for shared tables, the versions of their rows, and messages.

CREATE TABLE quantadb_mm.local (region text NOT NULL CHECK (octet_length(region) BETWEEN 1 AND 63));
CREATE UNIQUE INDEX local_one_row ON quantadb_mm.local ((true));
COMMENT ON TABLE quantadb_mm.local IS 'name of this region, fixed at first use';
SELECT pg_extension_config_dump('quantadb_mm.local', '');

CREATE TABLE quantadb_mm.tables (
	id serial PRIMARY KEY,
	name text NOT NULL UNIQUE,		-- qualified name at the time of sharing; identifies the table among the regions
	relation regclass NOT NULL UNIQUE,
	kind text NOT NULL CHECK (kind IN ('latest', 'owned', 'home')),
	key text[] NOT NULL,
	region_column text,
	counters text[] NOT NULL,
	sharing text NOT NULL,			-- the four previous columns as text; sent with each message
	columns jsonb NOT NULL,			-- name and type of each replicated column
	added jsonb NOT NULL DEFAULT '{}',		-- columns added since, with the value that existing rows got
	dropped jsonb NOT NULL DEFAULT '{}',	-- has a key for each column dropped since
	delete_wins bool NOT NULL DEFAULT false,	-- also part of "sharing"
	since text,						-- the entry of a schema's log that gave it this kind; also part of "sharing"
	first_writer text,				-- of the rows that all regions had at that entry
	writer text,					-- chosen at the time of sharing; null means the region's name
	place text,						-- quantadb_mm.place() at that time
	awaits jsonb NOT NULL DEFAULT '{}');	-- no writes until these tables are shared, or the DDL of this
											-- quantadb_mm.schema_key() is fetched; each with the peer that has it
COMMENT ON TABLE quantadb_mm.tables IS 'shared tables';
SELECT pg_extension_config_dump('quantadb_mm.tables', '');
SELECT pg_extension_config_dump('quantadb_mm.tables_id_seq', '');

CREATE TABLE quantadb_mm.descriptions (table_id int PRIMARY KEY, facts jsonb NOT NULL);
COMMENT ON TABLE quantadb_mm.descriptions IS
	'each shared table after the last DDL command; ID 0 stands for the tables of this schema';

CREATE TABLE quantadb_mm.former (
	table_id int PRIMARY KEY,
	relation regclass NOT NULL UNIQUE,
	key text NOT NULL,				-- names and types
	counters text[] NOT NULL,
	keys_digest numeric NOT NULL);	-- of the keys of its rows at that time
COMMENT ON TABLE quantadb_mm.former IS 'tables that are no longer shared, but whose versions are kept';
SELECT pg_extension_config_dump('quantadb_mm.former', '');

CREATE TABLE quantadb_mm.versions (
	table_id int,
	key text COLLATE "C",			-- JSON; the row with the empty key has the greatest purged clock
	live bool NOT NULL,
	clock bigint NOT NULL,			-- of the write that won
	version bytea NOT NULL,			-- see core/multimaster/row_version.h
	long_key text COLLATE "C",		-- the key, if column "key" has its digest
	CONSTRAINT versions_pkey PRIMARY KEY (table_id, key)) WITH (fillfactor = 85);
COMMENT ON TABLE quantadb_mm.versions IS 'version vector of each key that has been written';
SELECT pg_extension_config_dump('quantadb_mm.versions', '');

CREATE TABLE quantadb_mm.writers (table_id int, writer text, region text NOT NULL, PRIMARY KEY (table_id, writer));
COMMENT ON TABLE quantadb_mm.writers IS 'names under which the regions are known to have written a shared table';
SELECT pg_extension_config_dump('quantadb_mm.writers', '');

CREATE TABLE quantadb_mm.purged (table_id int, writer text, clock bigint NOT NULL, PRIMARY KEY (table_id, writer));
COMMENT ON TABLE quantadb_mm.purged IS 'greatest clock of each writer in the versions that some region has purged';
SELECT pg_extension_config_dump('quantadb_mm.purged', '');

-- 20_messages.sql lists the kinds of message.
CREATE TABLE quantadb_mm.changes (
	origin text NOT NULL,
	target text,					-- NULL means all peers
	kind "char" NOT NULL,
	table_name text NOT NULL,
	sharing text NOT NULL,
	version bytea,
	data jsonb) WITH (vacuum_truncate = false);
ALTER TABLE quantadb_mm.changes ALTER data SET STORAGE EXTERNAL;
COMMENT ON TABLE quantadb_mm.changes IS 'messages to the peers; each is deleted by the transaction that inserts it';

-- A key can be too long for an index, so there is no primary key.
CREATE TABLE quantadb_mm.conflicts (
	table_name text NOT NULL,
	key text COLLATE "C" NOT NULL,
	lost_region text NOT NULL,
	lost_at timestamptz NOT NULL,
	lost_row jsonb,
	won_region text NOT NULL,
	won_at timestamptz NOT NULL,
	won_row jsonb,
	detected_at timestamptz NOT NULL);
ALTER TABLE quantadb_mm.conflicts REPLICA IDENTITY FULL;
CREATE UNIQUE INDEX conflicts_key ON quantadb_mm.conflicts (table_name, hashtextextended(key, 0), lost_region, lost_at);
COMMENT ON TABLE quantadb_mm.conflicts IS 'writes that lost against a concurrent write';
SELECT pg_extension_config_dump('quantadb_mm.conflicts', '');

CREATE TABLE quantadb_mm.pending (
	what text NOT NULL,				-- new, departure, change or removed
	relation oid NOT NULL,
	number bigint,
	origin text,
	kind "char",
	data jsonb) WITH (vacuum_truncate = false);
ALTER TABLE quantadb_mm.pending REPLICA IDENTITY FULL;
COMMENT ON TABLE quantadb_mm.pending IS 'work that a transaction has put off; it deletes these rows before its commit';

CREATE TYPE quantadb_mm.scanned_row AS (key text, data jsonb, version bytea, live bool, more bool);
COMMENT ON TYPE quantadb_mm.scanned_row IS
	'a row and its version; "more" marks the last row of a scan that has reached its limit';
