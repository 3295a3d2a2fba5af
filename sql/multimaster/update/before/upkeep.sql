-- Tables for the comparison of schemas, for purging deleted keys, and for sequences that move with a home.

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

CREATE TABLE quantadb_mm.home_positions (
	sequence oid PRIMARY KEY,
	reached numeric NOT NULL,
	gain numeric NOT NULL);			-- between the last two positions that were seen
COMMENT ON TABLE quantadb_mm.home_positions IS 'the last known positions of sequences without a range in their home';

-- Version 0.4.0 left these behind when a table was no longer shared.
DELETE FROM quantadb_mm.ranged_tables WHERE table_id NOT IN (SELECT id FROM quantadb_mm.tables);
