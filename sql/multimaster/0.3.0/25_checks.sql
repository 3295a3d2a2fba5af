-- What a table must be like, so that its copies in all regions converge.

CREATE FUNCTION quantadb_mm.column_names(relation oid, numbers int2[]) RETURNS text[]
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT coalesce(array_agg(a.attname::text ORDER BY n.position), '{}')
	FROM unnest($2) WITH ORDINALITY n (attnum, position) JOIN pg_attribute a ON a.attrelid = $1 AND a.attnum = n.attnum
$$;
COMMENT ON FUNCTION quantadb_mm.column_names(oid, int2[]) IS 'names of the columns with these numbers';

CREATE FUNCTION quantadb_mm.key_of(relation oid) RETURNS text[]
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT quantadb_mm.column_names($1, conkey) FROM pg_constraint WHERE conrelid = $1 AND contype = 'p'
$$;
COMMENT ON FUNCTION quantadb_mm.key_of(oid) IS 'columns of the primary key, or NULL';

CREATE FUNCTION quantadb_mm.columns_of(relation oid) RETURNS jsonb
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT coalesce(jsonb_object_agg(attname, format_type(atttypid, atttypmod)), '{}')
	FROM pg_attribute WHERE attrelid = $1 AND attnum > 0 AND NOT attisdropped AND attgenerated = ''
$$;
COMMENT ON FUNCTION quantadb_mm.columns_of(oid) IS 'names and types of the columns that are replicated';

-- Versions are found by the text of the key, so equal keys must have equal text.  B-tree
-- support function 4 exists for the types whose equal values are identical.
CREATE FUNCTION quantadb_mm.key_obstacles(t quantadb_mm.tables) RETURNS TABLE (reason text, hint text)
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT 'it has no primary key', 'Add a primary key.' WHERE t.key IS NULL
	UNION ALL
	SELECT 'its primary key would change', 'Call quantadb_unshare() in all regions first.'
	WHERE quantadb_mm.key_of(t.relation) IS DISTINCT FROM t.key
	UNION ALL
	SELECT o.*
	FROM pg_index i, unnest(i.indkey::int2[], i.indclass::oid[], i.indcollation::oid[]) k (attnum, opclass, coll)
		JOIN pg_opclass c ON c.oid = k.opclass
		JOIN pg_attribute a ON a.attrelid = t.relation AND a.attnum = k.attnum,
	LATERAL (
		SELECT format('equal values of key column "%s" can be written in different ways', a.attname),
			'Use a type such as bigint, uuid or numeric(p, s), or text with a deterministic collation.'
		WHERE EXISTS (SELECT FROM pg_collation WHERE oid = k.coll AND NOT collisdeterministic)
			OR CASE WHEN c.opcintype IN ('numeric'::regtype, 'bpchar'::regtype) THEN a.atttypmod < 0
				ELSE NOT EXISTS (SELECT FROM pg_amproc WHERE amprocfamily = c.opcfamily AND amproclefttype = c.opcintype AND amprocnum = 4) END
		UNION ALL
		SELECT format('key column "%s" is a generated column', a.attname), 'Use ordinary columns in the primary key.'
		WHERE a.attgenerated <> ''
		UNION ALL
		SELECT format('key column "%s" takes its values from a sequence, which gives the same values in every region', a.attname),
			'Use uuid keys, or add a region column to the key and share the table as "owned".'
		WHERE t.kind = 'latest' AND (a.attidentity <> '' OR EXISTS (
			SELECT FROM pg_attrdef d WHERE d.adrelid = t.relation AND d.adnum = a.attnum AND pg_get_expr(d.adbin, d.adrelid) ~ '\mnextval\('))
	) o
	WHERE i.indrelid = t.relation AND i.indisprimary
	UNION ALL
	SELECT format('column "%s" is not in its primary key', t.region_column), 'The column that names the owning region must be part of the primary key.'
	WHERE t.region_column <> ALL (t.key)
	UNION ALL
	SELECT format('column "%s" cannot hold the name of a region', a.attname), 'Use type text or varchar, or an enum.'
	FROM pg_attribute a JOIN pg_type y ON y.oid = a.atttypid
	WHERE a.attrelid = t.relation AND a.attname = t.region_column AND (y.typcategory NOT IN ('S', 'E') OR y.oid = 'bpchar'::regtype)
$$;
COMMENT ON FUNCTION quantadb_mm.key_obstacles(quantadb_mm.tables) IS 'why the primary key is unsuitable';

CREATE FUNCTION quantadb_mm.constraint_obstacles(t quantadb_mm.tables) RETURNS TABLE (reason text, hint text)
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT format('index "%s" enforces a constraint that writes in two regions could violate', c.relname),
		CASE WHEN t.kind = 'owned' AND i.indisunique THEN format('Add column "%s" to the index, or drop the index.', t.region_column)
			ELSE 'Drop the constraint or index. Only the primary key can be unique across regions.' END
	FROM pg_index i JOIN pg_class c ON c.oid = i.indexrelid
	WHERE i.indrelid = t.relation AND (i.indisexclusion OR i.indisunique AND NOT i.indisprimary
		AND (t.region_column = ANY (quantadb_mm.column_names(t.relation, (i.indkey::int2[])[:i.indnkeyatts - 1]))) IS NOT TRUE)
	UNION ALL
	SELECT format('constraint "%s" is deferrable', conname), 'Make the constraint NOT DEFERRABLE.'
	FROM pg_constraint WHERE conrelid = t.relation AND contype IN ('p', 'u') AND condeferrable
	UNION ALL
	-- One of the two tables is shared first, so the other one may still be local.
	SELECT format('foreign key "%s" could be violated by a write in another region', f.conname),
		'Drop the foreign key. It is allowed only between owned tables, if it includes their region columns.'
	FROM pg_constraint f
		LEFT JOIN quantadb_mm.tables other ON other.relation = CASE f.conrelid WHEN t.relation THEN f.confrelid ELSE f.conrelid END,
		LATERAL (SELECT quantadb_mm.column_names(f.conrelid, f.conkey), quantadb_mm.column_names(f.confrelid, f.confkey)) k (referencing, referenced)
	WHERE f.contype = 'f' AND t.relation IN (f.conrelid, f.confrelid) AND NOT EXISTS (
		SELECT FROM unnest(k.referencing, k.referenced) pair (referencing, referenced)
		WHERE (f.conrelid <> t.relation OR pair.referencing = t.region_column)
			AND (f.confrelid <> t.relation OR pair.referenced = t.region_column)
			AND (other.id IS NULL OR other.region_column = CASE f.conrelid WHEN other.relation THEN pair.referencing ELSE pair.referenced END))
$$;
COMMENT ON FUNCTION quantadb_mm.constraint_obstacles(quantadb_mm.tables) IS 'constraints that cannot hold across regions';

CREATE FUNCTION quantadb_mm.counter_obstacles(t quantadb_mm.tables) RETURNS TABLE (reason text, hint text)
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT format('counter "%s" is not a bigint NOT NULL column outside the primary key', n.name),
		'Declare the column as bigint NOT NULL DEFAULT 0.'
	FROM unnest(t.counters) n (name)
	WHERE n.name = ANY (t.key) OR NOT EXISTS (
		SELECT FROM pg_attribute WHERE attrelid = t.relation AND attname = n.name AND atttypid = 'int8'::regtype AND attnotnull AND attgenerated = '')
	UNION ALL
	SELECT format('constraint "%s" limits a counter', conname),
		'Drop the constraint. Increments in several regions can exceed any limit that each of them respects.'
	FROM pg_constraint WHERE conrelid = t.relation AND contype = 'c' AND quantadb_mm.column_names(conrelid, conkey) && t.counters
$$;
COMMENT ON FUNCTION quantadb_mm.counter_obstacles(quantadb_mm.tables) IS 'why the counters are unsuitable';

CREATE FUNCTION quantadb_mm.table_obstacles(t quantadb_mm.tables) RETURNS TABLE (reason text, hint text)
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT 'it is not an ordinary table', CASE relkind WHEN 'p' THEN 'Share each partition instead.' ELSE 'Share the tables that hold the data.' END
	FROM pg_class WHERE oid = t.relation AND relkind <> 'r'
	UNION ALL
	SELECT 'it is temporary or unlogged', 'Use a logged table.' FROM pg_class WHERE oid = t.relation AND relpersistence <> 'p'
	UNION ALL
	SELECT 'it is a system table', 'Share only your own tables.'
	FROM pg_class WHERE oid = t.relation AND relnamespace IN ('pg_catalog'::regnamespace, 'quantadb_mm'::regnamespace)
	UNION ALL
	SELECT format('table %s inherits from it', inhrelid::regclass), 'Share only tables without children.' FROM pg_inherits WHERE inhparent = t.relation
	UNION ALL
	SELECT format('column "%s" is GENERATED ALWAYS AS IDENTITY, so it cannot take the value of another region', attname),
		'Make the column GENERATED BY DEFAULT.'
	FROM pg_attribute WHERE attrelid = t.relation AND attidentity = 'a' AND NOT attisdropped AND attname <> ALL (t.key)
	UNION ALL
	SELECT CASE WHEN ours THEN format('its trigger "%s" must always be enabled', tgname)
			ELSE format('trigger "%s" would also fire for the changes of other regions', tgname) END,
		CASE WHEN ours THEN 'Enable and disable your own triggers by name, or set session_replication_role to replica.'
			ELSE 'Use ENABLE TRIGGER instead of ENABLE ALWAYS or ENABLE REPLICA.' END
	FROM pg_trigger JOIN pg_proc p ON p.oid = tgfoid, LATERAL (SELECT p.pronamespace = 'quantadb_mm'::regnamespace) o (ours)
	WHERE tgrelid = t.relation AND CASE WHEN ours THEN tgenabled <> 'A' ELSE tgenabled IN ('A', 'R') END
	UNION ALL
	SELECT format('its trigger "%s" would be renamed', name), 'Leave the triggers of QuantaDB as they are.'
	FROM unnest('{quantadb_capture, quantadb_no_truncate}'::text[]) name
	WHERE t.id IS NOT NULL AND NOT EXISTS (SELECT FROM pg_trigger WHERE tgrelid = t.relation AND tgname = name)
	UNION ALL
	SELECT format('it has rule "%s"', rulename), 'Replace the rule with a trigger.' FROM pg_rewrite WHERE ev_class = t.relation
$$;
COMMENT ON FUNCTION quantadb_mm.table_obstacles(quantadb_mm.tables) IS 'why the table itself is unsuitable';

CREATE FUNCTION quantadb_mm.check_table(t quantadb_mm.tables, action text) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	obstacle record;
BEGIN
	FOR obstacle IN
		SELECT 1, * FROM quantadb_mm.table_obstacles(t) UNION ALL SELECT 2, * FROM quantadb_mm.key_obstacles(t) UNION ALL
		SELECT 3, * FROM quantadb_mm.counter_obstacles(t) UNION ALL SELECT 4, * FROM quantadb_mm.constraint_obstacles(t)
		ORDER BY 1
	LOOP
		RAISE feature_not_supported USING
			MESSAGE = format('cannot %s table %s: %s', action, t.relation, obstacle.reason), HINT = obstacle.hint;
	END LOOP;
END
$$;
COMMENT ON FUNCTION quantadb_mm.check_table(quantadb_mm.tables, text) IS 'raise an error if the copies of a table could diverge';
