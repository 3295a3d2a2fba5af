-- Tables for migrations that replace a table or a column.

CREATE TABLE quantadb_mm.additions (
	relation oid NOT NULL,
	attnum int NOT NULL,			-- 0 for the table itself
	horizon bigint NOT NULL,		-- the ID of the oldest transaction that was running
	added_at timestamptz NOT NULL);
ALTER TABLE quantadb_mm.additions REPLICA IDENTITY FULL;
COMMENT ON TABLE quantadb_mm.additions IS 'tables and columns that replicated DDL has added lately';

CREATE TABLE quantadb_mm.former_names (
	relation oid NOT NULL,
	attnum int NOT NULL,			-- 0 for the table itself
	name text NOT NULL,
	renamed_at timestamptz NOT NULL);
ALTER TABLE quantadb_mm.former_names REPLICA IDENTITY FULL;
COMMENT ON TABLE quantadb_mm.former_names IS
	'names that tables and columns have lost through replicated DDL, and no other has taken';

CREATE TABLE quantadb_mm.late_writes (
	table_id int NOT NULL,
	key text COLLATE "C" NOT NULL,
	arrival bigint NOT NULL,		-- the ID of the local transaction
	writer text NOT NULL,
	written_at timestamptz NOT NULL,
	is_last bool NOT NULL);			-- this region has not written the row since
ALTER TABLE quantadb_mm.late_writes REPLICA IDENTITY FULL;
CREATE UNIQUE INDEX late_writes_key ON quantadb_mm.late_writes (table_id, hashtextextended(key, 0));
COMMENT ON TABLE quantadb_mm.late_writes IS 'writes of other regions after an addition, whose versions are gone';
