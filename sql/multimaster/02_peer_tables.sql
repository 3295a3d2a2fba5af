-- Tables for peers, and for copies, comparisons and held changes of each.

CREATE TABLE quantadb_mm.peers (
	name text PRIMARY KEY,
	subscription name NOT NULL,
	slot name NOT NULL,
	local_cluster text NOT NULL,
	peer_cluster text NOT NULL,
	place text);					-- quantadb_mm.place() when the slot was created
COMMENT ON TABLE quantadb_mm.peers IS
	'regions that this region subscribes to, with the cluster IDs of both sides when the slot was created';
SELECT pg_extension_config_dump('quantadb_mm.peers', '');

CREATE TABLE quantadb_mm.subscribers (name text PRIMARY KEY);
COMMENT ON TABLE quantadb_mm.subscribers IS 'regions that have asked this region for a replication slot';

CREATE TABLE quantadb_mm.last_rollback (id uuid PRIMARY KEY);
COMMENT ON TABLE quantadb_mm.last_rollback IS 'has a row if a peer has noticed that this region was rolled back';

CREATE TABLE quantadb_mm.pairs (
	table_id int,
	peer text,
	facts jsonb NOT NULL,			-- the peer's description; empty if it has stopped sharing the table
	position jsonb,					-- the last key of the current comparison
	found bigint NOT NULL DEFAULT 0,		-- differing rows in the current comparison
	differing bigint NOT NULL DEFAULT 0,	-- and in the last complete one
	compared_at timestamptz,
	resting_since timestamptz DEFAULT now(),
	failure text,
	PRIMARY KEY (table_id, peer));
COMMENT ON TABLE quantadb_mm.pairs IS
	'shared tables that a peer shares or has shared too, and the state of their comparison';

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
	since timestamptz NOT NULL DEFAULT clock_timestamp(),
	retry_at timestamptz NOT NULL DEFAULT clock_timestamp(),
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
	transaction xid8 DEFAULT pg_current_xact_id(),	-- one for each of the peer's
	id bigserial,
	target text,
	kind "char" NOT NULL,
	table_name text NOT NULL,
	sharing text NOT NULL,
	version bytea,
	data jsonb,
	held_at timestamptz NOT NULL DEFAULT clock_timestamp(),
	PRIMARY KEY (peer, family, transaction, id));
COMMENT ON TABLE quantadb_mm.held IS 'messages of the peers that have not been applied';

CREATE TABLE quantadb_mm.schema_checks (
	peer text PRIMARY KEY,
	tried_at timestamptz NOT NULL,
	differing text[],				-- the objects, in the last comparison that succeeded
	failure text);
COMMENT ON TABLE quantadb_mm.schema_checks IS 'the state of the comparison of schemas with each peer';

CREATE TABLE quantadb_mm.accepted_differences (object text PRIMARY KEY);
COMMENT ON TABLE quantadb_mm.accepted_differences IS 'objects that may differ between regions';
SELECT pg_extension_config_dump('quantadb_mm.accepted_differences', '');

CREATE TABLE quantadb_mm.purge_state (
	one bool PRIMARY KEY CHECK (one),
	table_id int NOT NULL,			-- with "key", the last version that has been examined
	key text COLLATE "C" NOT NULL,
	resting_since timestamptz);
COMMENT ON TABLE quantadb_mm.purge_state IS 'how far the peer worker has come in purging deleted keys';

CREATE TYPE quantadb_mm.failure AS (id bigint, code text, error text, hint text);
COMMENT ON TYPE quantadb_mm.failure IS 'a held change that could not be applied';
