-- The script of extension quantadb_multimaster is the concatenation of sql/multimaster/0.3.0/*.sql.

-- complain if script is sourced in psql, rather than via CREATE EXTENSION
\echo Use "CREATE EXTENSION quantadb_multimaster" to load this file. \quit

DO $$
BEGIN
	IF current_setting('server_version_num')::int < 160000 THEN
		RAISE feature_not_supported USING
			MESSAGE = 'writes in several regions require PostgreSQL 16 or later',
			HINT = 'Upgrade PostgreSQL, or use a standby region, which works with PostgreSQL 15.';
	END IF;
END
$$;

CREATE SCHEMA quantadb_mm;
COMMENT ON SCHEMA quantadb_mm IS 'internal objects of extension quantadb_multimaster';

-- The C code reads these tables directly.
SET LOCAL default_table_access_method = heap;

CREATE TABLE quantadb_mm.local (region text NOT NULL CHECK (octet_length(region) BETWEEN 1 AND 63));
CREATE UNIQUE INDEX local_one_row ON quantadb_mm.local ((true));
COMMENT ON TABLE quantadb_mm.local IS 'name of this region, fixed at first use';

CREATE TABLE quantadb_mm.tables (
	id serial PRIMARY KEY,
	name text NOT NULL UNIQUE,		-- qualified name at the time of sharing; identifies the table among the regions
	relation regclass NOT NULL UNIQUE,
	kind text NOT NULL CHECK (kind IN ('latest', 'owned')),
	key text[] NOT NULL,
	region_column text,
	counters text[] NOT NULL,
	sharing text NOT NULL,			-- the four previous columns as text; sent with each message
	columns jsonb NOT NULL,			-- name and type of each replicated column
	added jsonb NOT NULL DEFAULT '{}',		-- columns added since, with the value that existing rows got
	dropped jsonb NOT NULL DEFAULT '{}');	-- has a key for each column dropped since
COMMENT ON TABLE quantadb_mm.tables IS 'shared tables';

CREATE TABLE quantadb_mm.versions (
	table_id int,
	key text COLLATE "C",			-- JSON; the row with the empty key has the greatest purged clock
	live bool NOT NULL,
	clock bigint NOT NULL,			-- of the write that won
	version bytea NOT NULL,			-- see core/multimaster/row_version.h
	CONSTRAINT versions_pkey PRIMARY KEY (table_id, key)) WITH (fillfactor = 85);
COMMENT ON TABLE quantadb_mm.versions IS 'version vector of each key that has been written';

-- Kinds of message: w = a row, c = a conflict, o = an offer to exchange copies, r = a request for a copy.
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

CREATE TABLE quantadb_mm.conflicts (
	table_name text,
	key text COLLATE "C",
	lost_region text,
	lost_at timestamptz,
	lost_row jsonb,
	won_region text NOT NULL,
	won_at timestamptz NOT NULL,
	won_row jsonb,
	detected_at timestamptz NOT NULL,
	PRIMARY KEY (table_name, key, lost_region, lost_at));
COMMENT ON TABLE quantadb_mm.conflicts IS 'writes that lost against a concurrent write';

SELECT pg_catalog.pg_extension_config_dump('quantadb_mm.local', '');
SELECT pg_catalog.pg_extension_config_dump('quantadb_mm.tables', '');
SELECT pg_catalog.pg_extension_config_dump('quantadb_mm.tables_id_seq', '');
SELECT pg_catalog.pg_extension_config_dump('quantadb_mm.versions', '');
SELECT pg_catalog.pg_extension_config_dump('quantadb_mm.conflicts', '');

CREATE FUNCTION quantadb_mm.capture_change() RETURNS trigger
AS 'MODULE_PATHNAME', 'qdb_sql_capture_change' LANGUAGE C;
COMMENT ON FUNCTION quantadb_mm.capture_change() IS 'version a write to a shared table and send it to the peers';

CREATE FUNCTION quantadb_mm.receive_change() RETURNS trigger
AS 'MODULE_PATHNAME', 'qdb_sql_receive_change' LANGUAGE C;
COMMENT ON FUNCTION quantadb_mm.receive_change() IS 'process a message of a peer';
CREATE TRIGGER receive_change BEFORE INSERT ON quantadb_mm.changes FOR EACH ROW EXECUTE FUNCTION quantadb_mm.receive_change();
ALTER TABLE quantadb_mm.changes ENABLE REPLICA TRIGGER receive_change;

CREATE FUNCTION quantadb_mm.rows(name text) RETURNS TABLE (key text, data jsonb, initial_version bytea)
AS 'MODULE_PATHNAME', 'qdb_sql_shared_rows' LANGUAGE C STRICT;
COMMENT ON FUNCTION quantadb_mm.rows(text) IS 'rows of a shared table, independent of session settings';

CREATE FUNCTION quantadb_mm.definition(name text) RETURNS jsonb
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT jsonb_build_object('sharing', t.sharing, 'columns', t.columns) FROM quantadb_mm.tables t WHERE t.name = $1
$$;
COMMENT ON FUNCTION quantadb_mm.definition(text) IS 'what must be equal in all regions that share a table';
