-- Tables for the ranges of sequences, and for region numbers.

-- This table is not dumped.  A restored sequence is recognized by its bounds.
CREATE TABLE quantadb_mm.sequences (
	relation oid PRIMARY KEY,
	type oid NOT NULL,
	earlier numeric NOT NULL,		-- the position that it had reached without a range
	moving bool NOT NULL);			-- seen only by the transaction that is altering it
COMMENT ON TABLE quantadb_mm.sequences IS 'sequences that have been given a range';

CREATE TABLE quantadb_mm.ranged_tables (table_id int PRIMARY KEY);
COMMENT ON TABLE quantadb_mm.ranged_tables IS 'shared tables whose sequences get a range even outside the key';
SELECT pg_extension_config_dump('quantadb_mm.ranged_tables', '');

CREATE TABLE quantadb_mm.excluded (relation regclass PRIMARY KEY);
COMMENT ON TABLE quantadb_mm.excluded IS 'tables and sequences that the user has excluded from a shared schema';
SELECT pg_extension_config_dump('quantadb_mm.excluded', '');

CREATE TABLE quantadb_mm.ranges (
	sequence text,
	number int,						-- of the region
	place text,						-- its quantadb_mm.place()
	high numeric NOT NULL,
	PRIMARY KEY (sequence, number, place));
COMMENT ON TABLE quantadb_mm.ranges IS 'the last range that each region has announced for a sequence';

-- The claims of a removed peer stay until they are freed, so that its replacement gets its number.
-- This table is not dumped.
CREATE TABLE quantadb_mm.numbers (number int PRIMARY KEY CHECK (number BETWEEN 0 AND 15), region text NOT NULL);
COMMENT ON TABLE quantadb_mm.numbers IS 'the number of this region, and those that other regions have claimed';

CREATE TYPE quantadb_mm.value_range AS (low numeric, high numeric, number int);
COMMENT ON TYPE quantadb_mm.value_range IS 'consecutive positions, and the number of the region that may draw them';
