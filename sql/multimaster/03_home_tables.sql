-- Tables for homes, shared schemas and fences.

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
-- The DDL of pg_restore must stay local, so a restored schema is not shared before it has a peer again.
SELECT pg_extension_config_dump('quantadb_mm.homes', $$WHERE name NOT LIKE 'schema %'$$);

CREATE TABLE quantadb_mm.schemas (
	name text PRIMARY KEY,
	ddl bool NOT NULL,
	only_home bool NOT NULL,		-- new tables become home tables
	position bigint NOT NULL,		-- the number of the last entry of its log that has been applied here
	last uuid,						-- and its ID
	skipped bigint[] NOT NULL DEFAULT '{}',
	migration jsonb,				-- the open one; see 49_migrations.sql
	strays uuid[] NOT NULL DEFAULT '{}');	-- see 49_missed_migrations.sql
COMMENT ON TABLE quantadb_mm.schemas IS 'shared schemas';
SELECT pg_extension_config_dump('quantadb_mm.schemas', '');

CREATE TABLE quantadb_mm.log (schema text, number bigint, entry jsonb NOT NULL, PRIMARY KEY (schema, number));
COMMENT ON TABLE quantadb_mm.log IS 'the replicated DDL commands and changes of kind, for peers that have missed some';
SELECT pg_extension_config_dump('quantadb_mm.log', '');

CREATE TABLE quantadb_mm.emptied (relation regclass PRIMARY KEY);
COMMENT ON TABLE quantadb_mm.emptied IS 'shared tables that refuse queries until their rows have been copied again';
SELECT pg_extension_config_dump('quantadb_mm.emptied', '');

CREATE TABLE quantadb_mm.fences (
	token uuid NOT NULL,			-- identifies the peer's transaction
	peer text NOT NULL,
	table_id int NOT NULL,
	rows jsonb,						-- that must not be referenced; null stops all writes
	condition text,					-- see quantadb_mm.link_condition()
	set_at timestamptz NOT NULL DEFAULT clock_timestamp(),
	released bool NOT NULL DEFAULT false);
ALTER TABLE quantadb_mm.fences REPLICA IDENTITY FULL;
COMMENT ON TABLE quantadb_mm.fences IS 'writes that this region refuses until a transaction of a peer has ended';
