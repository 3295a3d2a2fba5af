-- Types whose values name something in one cluster: a large object, a row's place or a transaction.  The types such as
-- regclass are not among them, because they travel as names.
--
-- Earlier releases have shared such columns.  Refusing those would stop all DDL, moves and restores of their tables,
-- including the command that replaces the column.  So a column is tolerated once quantadb_mm.tables has it, and a
-- caller must ask before it records a column there.  A peer's command is not refused either, or it would be held.

CREATE FUNCTION quantadb_mm.column_obstacles(relation oid, tolerant bool DEFAULT true)
RETURNS TABLE (reason text, hint text)
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp SET jit = off AS $$
	WITH RECURSIVE used (attnum, attname, type) AS (
		SELECT attnum, attname, atttypid FROM pg_attribute
		WHERE attrelid = $1 AND attnum > 0 AND NOT attisdropped AND attgenerated = ''
			AND NOT (tolerant AND (quantadb_mm.command() ? 'entry' IS TRUE OR EXISTS (SELECT FROM quantadb_mm.tables t
				WHERE t.relation = $1 AND t.columns ->> attname = format_type(atttypid, atttypmod))))
		UNION
		SELECT used.attnum, used.attname, part.oid
		FROM used, LATERAL (SELECT * FROM pg_type WHERE oid = used.type OFFSET 0) y, LATERAL (
			SELECT y.typbasetype UNION ALL SELECT y.typelem
			UNION ALL SELECT rngsubtype FROM pg_range WHERE y.oid IN (rngtypid, rngmultitypid)
			UNION ALL SELECT a.atttypid FROM pg_attribute a WHERE a.attrelid = y.typrelid AND a.attnum > 0) part (oid)
		WHERE part.oid <> 0)
	SELECT format('column "%s" has values of type %s, which mean something else in another region',
			attname, type::regtype),
		CASE type WHEN 'oid'::regtype THEN 'Large objects are not shared. Store their data in a bytea column.'
			ELSE 'Move the column to a table that is not shared, or store its values as text.' END
	FROM used WHERE type = ANY ('{oid, tid, xid, xid8, pg_snapshot, txid_snapshot}'::regtype[]) ORDER BY attnum, type
$$;
COMMENT ON FUNCTION quantadb_mm.column_obstacles IS 'the columns whose values would mean something else in a peer';
