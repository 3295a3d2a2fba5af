-- The description of a shared table: everything about it that affects merging.
--
-- It is an object of facts.  Indexes, constraints and triggers appear only if they are not known to be safe, as
-- obstacles.  58_compare_schemas.sql reports those that differ between regions.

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
				ELSE NOT EXISTS (SELECT FROM pg_amproc
					WHERE amprocfamily = c.opcfamily AND amproclefttype = c.opcintype AND amprocnum = 4) END
		UNION ALL
		SELECT format('key column "%s" is a generated column', a.attname), 'Use ordinary columns in the primary key.'
		WHERE a.attgenerated <> ''
	) o
	WHERE i.indrelid = t.relation AND i.indisprimary
	UNION ALL
	SELECT * FROM quantadb_mm.sequence_obstacles(t)
	UNION ALL
	SELECT format('column "%s" is not in its primary key', t.region_column),
		'The column that names the owning region must be part of the primary key.'
	WHERE t.region_column <> ALL (t.key)
	UNION ALL
	SELECT format('column "%s" cannot hold the name of a region', a.attname), 'Use type text or varchar, or an enum.'
	FROM pg_attribute a JOIN pg_type y ON y.oid = a.atttypid
	WHERE a.attrelid = t.relation AND a.attname = t.region_column
		AND (y.typcategory NOT IN ('S', 'E') OR y.oid = 'bpchar'::regtype)
$$;
COMMENT ON FUNCTION quantadb_mm.key_obstacles(quantadb_mm.tables) IS 'why the primary key is unsuitable';

CREATE FUNCTION quantadb_mm.constraint_obstacles(t quantadb_mm.tables) RETURNS TABLE (reason text, hint text)
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	-- REINDEX CONCURRENTLY and pg_repack build a twin of the primary key.
	SELECT format('index "%s" enforces a constraint that writes in two regions could violate', c.relname),
		CASE WHEN t.kind = 'owned'
			AND i.indisunique THEN format('Add column "%s" to the index, or drop the index.', t.region_column)
			ELSE 'Drop the constraint or index. Only the primary key can be unique across regions.' END
	FROM pg_index i JOIN pg_class c ON c.oid = i.indexrelid
	WHERE i.indrelid = t.relation AND (i.indisexclusion OR i.indisunique
		AND (t.region_column = ANY (quantadb_mm.column_names(t.relation, (i.indkey::int2[])[:i.indnkeyatts - 1])))
			IS NOT TRUE
		AND NOT EXISTS (SELECT FROM pg_index p
			WHERE p.indrelid = i.indrelid AND p.indisprimary AND p.indclass = i.indclass
			AND p.indcollation = i.indcollation
			AND (p.indkey::int2[])[:p.indnkeyatts - 1] = (i.indkey::int2[])[:i.indnkeyatts - 1]))
	UNION ALL
	SELECT format('constraint "%s" is deferrable', conname), 'Make the constraint NOT DEFERRABLE.'
	FROM pg_constraint WHERE conrelid = t.relation AND contype IN ('p', 'u') AND condeferrable
	UNION ALL
	SELECT format('constraint "%s" is of a kind that is not known to hold across regions', conname),
		'Drop the constraint.'
	FROM pg_constraint WHERE conrelid = t.relation AND contype NOT IN ('p', 'u', 'x', 'f', 'c', 'n', 't')
	UNION ALL
	-- A peer would hold the update of an old orphan.
	SELECT format('foreign key "%s" %s', conname, problem), hint FROM pg_constraint f, LATERAL (
		SELECT 'has a generated column', 'Share the table as "home".' WHERE quantadb_mm.has_generated_column(f)
		UNION ALL SELECT 'has not been validated', 'Omit NOT VALID, or use ALTER TABLE ... VALIDATE CONSTRAINT.'
		WHERE NOT convalidated) p (problem, hint)
	WHERE conrelid = t.relation AND contype = 'f' AND (t.kind = 'latest' OR quantadb_mm.is_home(confrelid))
$$;
COMMENT ON FUNCTION quantadb_mm.constraint_obstacles(quantadb_mm.tables) IS
	'constraints that cannot hold across regions';

CREATE FUNCTION quantadb_mm.counter_obstacles(t quantadb_mm.tables) RETURNS TABLE (reason text, hint text)
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT format('counter "%s" is not a bigint NOT NULL column outside the primary key', n.name),
		'Declare the column as bigint NOT NULL DEFAULT 0.'
	FROM unnest(t.counters) n (name)
	WHERE n.name = ANY (t.key) OR NOT EXISTS (
		SELECT FROM pg_attribute WHERE attrelid = t.relation AND attname = n.name AND atttypid = 'int8'::regtype
			AND attnotnull AND attgenerated = '')
	UNION ALL
	SELECT format('constraint "%s" limits a counter', conname),
		'Drop the constraint. Increments in several regions can exceed any limit that each of them respects.'
	FROM pg_constraint WHERE conrelid = t.relation AND contype = 'c'
		AND quantadb_mm.column_names(conrelid, conkey) && t.counters
$$;
COMMENT ON FUNCTION quantadb_mm.counter_obstacles(quantadb_mm.tables) IS 'why the counters are unsuitable';

CREATE FUNCTION quantadb_mm.has_generated_column(f pg_catalog.pg_constraint) RETURNS bool
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT EXISTS (SELECT FROM pg_attribute
		WHERE attgenerated <> '' AND (attrelid = f.conrelid AND attnum = ANY (f.conkey)
			OR attrelid = f.confrelid AND attnum = ANY (f.confkey)))
$$;
COMMENT ON FUNCTION quantadb_mm.has_generated_column IS 'whether a foreign key needs values that messages do not have';

-- One of two owned tables is shared first, so the other one may still be local, or a new home table.
CREATE FUNCTION quantadb_mm.reference_obstacles(t quantadb_mm.tables) RETURNS TABLE (reason text, hint text)
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT format('foreign key "%s" could be violated by a write in another region', f.conname),
		'Drop the foreign key, or share the referenced table as "home" first. Between owned tables, it must include their region columns.'
	FROM pg_constraint f
		LEFT JOIN quantadb_mm.tables other
			ON other.relation = CASE f.conrelid WHEN t.relation THEN f.confrelid ELSE f.conrelid END,
		LATERAL (SELECT quantadb_mm.column_names(f.conrelid, f.conkey),
			quantadb_mm.column_names(f.confrelid, f.confkey)) k (referencing, referenced)
	WHERE f.contype = 'f' AND t.relation IN (f.conrelid, f.confrelid)
		AND (f.confrelid = t.relation OR k.referencing && t.counters
			OR NOT quantadb_mm.is_home(f.confrelid) AND NOT EXISTS (
			SELECT FROM pg_constraint p WHERE p.oid = f.conparentid AND quantadb_mm.is_home(p.confrelid)))
		AND NOT EXISTS (
		SELECT FROM unnest(k.referencing, k.referenced) pair (referencing, referenced)
		WHERE (f.conrelid <> t.relation OR pair.referencing = t.region_column)
			AND (f.confrelid <> t.relation OR pair.referenced = t.region_column)
			AND (other.id IS NULL OR other.kind = 'home' AND other.relation = f.conrelid OR other.region_column
				= CASE f.conrelid WHEN other.relation THEN pair.referencing ELSE pair.referenced END))
$$;
COMMENT ON FUNCTION quantadb_mm.reference_obstacles IS
	'the foreign keys of a table with several writers that cannot hold across regions';

CREATE FUNCTION quantadb_mm.home_reference_obstacles(t quantadb_mm.tables) RETURNS TABLE (reason text, hint text)
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp SET jit = off AS $$
	SELECT format('foreign key "%s" leads to a table that does not have the same home', l.name),
		format('Share table %s as "home" too, or call quantadb_move_home() for it.', l.parent::regclass)
	FROM quantadb_mm.links l LEFT JOIN quantadb_mm.tables p ON p.relation = l.parent
	WHERE l.child = t.relation AND l.parent <> t.relation AND CASE
		WHEN p.id IS NULL THEN NOT EXISTS (SELECT FROM pg_class
			WHERE oid = l.parent AND relispartition AND quantadb_mm.is_home(pg_partition_root(oid)))
		WHEN p.kind <> 'home' THEN true
		-- The homes of a region that applies DDL can lag behind.
		ELSE (quantadb_mm.home_of(p.name)).region <> (quantadb_mm.home_of(t.name)).region
			AND quantadb_mm.command() ? 'entry' IS NOT TRUE END
	UNION ALL
	SELECT format('foreign key "%s" of a local table has a generated column', conname),
		'Share that table as "home" too.'
	FROM pg_constraint f WHERE confrelid = t.relation AND quantadb_mm.has_generated_column(f)
		AND NOT quantadb_mm.is_home(conrelid) AND NOT quantadb_mm.is_replicated(conrelid)
$$;
COMMENT ON FUNCTION quantadb_mm.home_reference_obstacles IS
	'the foreign keys of a home table that its home cannot enforce';

CREATE FUNCTION quantadb_mm.has_own_triggers(relation oid) RETURNS bool
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	-- The types are AFTER INSERT OR UPDATE OR DELETE FOR EACH ROW, and BEFORE TRUNCATE.
	SELECT count(*) = 2 FROM pg_trigger
	WHERE tgrelid = relation AND tgqual IS NULL AND cardinality(tgattr::int2[]) = 0 AND tgconstraint = 0
		AND (tgname, tgfoid, tgtype) IN (
		('quantadb_capture', 'quantadb_mm.capture_change'::regproc, 29),
		('quantadb_no_truncate', 'quantadb_mm.refuse_truncate'::regproc, 34))
$$;
COMMENT ON FUNCTION quantadb_mm.has_own_triggers IS
	'whether a table has our two triggers as quantadb_share() creates them';

CREATE FUNCTION quantadb_mm.table_obstacles(t quantadb_mm.tables) RETURNS TABLE (reason text, hint text)
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT 'it is not an ordinary table',
		CASE relkind WHEN 'p' THEN 'Share each partition instead.' ELSE 'Share the tables that hold the data.' END
	FROM pg_class WHERE oid = t.relation AND relkind <> 'r'
	UNION ALL
	SELECT 'it is temporary or unlogged', 'Use a logged table.' FROM pg_class
	WHERE oid = t.relation AND relpersistence <> 'p'
	UNION ALL
	SELECT 'it is a system table', 'Share only your own tables.'
	FROM pg_class WHERE oid = t.relation AND relnamespace IN ('pg_catalog'::regnamespace, 'quantadb_mm'::regnamespace)
	UNION ALL
	SELECT format('table %s inherits from it', inhrelid::regclass), 'Share only tables without children.'
	FROM pg_inherits
	WHERE inhparent = t.relation AND t.kind <> 'home'
	UNION ALL
	SELECT format('column "%s" is GENERATED ALWAYS AS IDENTITY, so it cannot take the value of another region',
		attname),
		'Make the column GENERATED BY DEFAULT.'
	FROM pg_attribute WHERE attrelid = t.relation AND attidentity = 'a' AND NOT attisdropped AND attname <> ALL (t.key)
		AND t.key <> '{}'
	UNION ALL
	-- The trigger of pg_repack only logs changes, and must see those of the peers.
	SELECT CASE WHEN ours THEN format('its trigger "%s" must always be enabled', tgname)
			ELSE format('trigger "%s" would also fire for the changes of other regions', tgname) END,
		CASE WHEN ours THEN 'Enable and disable your own triggers by name, or set session_replication_role to replica.'
			ELSE 'Use ENABLE TRIGGER instead of ENABLE ALWAYS or ENABLE REPLICA.' END
	FROM pg_trigger JOIN pg_proc p ON p.oid = tgfoid,
		LATERAL (SELECT p.pronamespace = 'quantadb_mm'::regnamespace) o (ours)
	WHERE tgrelid = t.relation AND CASE WHEN ours THEN tgenabled <> 'A'
		ELSE tgenabled NOT IN ('O', 'D')
			AND (p.probin ~ '(^|/)pg_repack$' AND p.prosrc = 'repack_trigger') IS NOT TRUE END
	UNION ALL
	SELECT 'one of its triggers quantadb_capture and quantadb_no_truncate would be renamed or replaced',
		'Leave the triggers of QuantaDB as they are. If they have been changed, unshare the table and share it again.'
	WHERE t.id IS NOT NULL AND NOT quantadb_mm.has_own_triggers(t.relation)
	UNION ALL
	-- A copy can skip only the CHECK constraints of the table itself.
	SELECT format('constraint "%s" has not been validated, so existing rows could not be copied', conname),
		'Validate the constraint, or drop it.'
	FROM pg_constraint WHERE t.id IS NULL AND NOT convalidated AND CASE contypid
		WHEN 0 THEN conrelid = t.relation AND contype = 'n'
		ELSE 'type ' || format_type(contypid, NULL) IN (SELECT fact FROM quantadb_mm.type_facts(t.relation)) END
	UNION ALL
	SELECT format('it has rule "%s"', rulename), 'Replace the rule with a trigger.' FROM pg_rewrite
	WHERE ev_class = t.relation AND (t.kind <> 'home' OR ev_enabled NOT IN ('O', 'D'))
$$;
COMMENT ON FUNCTION quantadb_mm.table_obstacles(quantadb_mm.tables) IS 'why the table itself is unsuitable';

-- The other regions can find a row by its key only if that is never duplicated, and its text is unambiguous.
CREATE FUNCTION quantadb_mm.home_key(t quantadb_mm.tables) RETURNS text[]
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, pg_temp AS $$
BEGIN
	t.key := quantadb_mm.key_of(t.relation);
	RETURN CASE WHEN EXISTS (SELECT FROM quantadb_mm.key_obstacles(t))
			OR EXISTS (SELECT FROM pg_constraint WHERE conrelid = t.relation AND contype = 'p' AND condeferrable)
			OR EXISTS (SELECT FROM pg_index WHERE indrelid = t.relation AND indisprimary AND indisexclusion)
			OR EXISTS (SELECT FROM pg_attribute
				WHERE attrelid = t.relation AND attidentity = 'a' AND NOT attisdropped AND attname <> ALL (t.key))
		THEN '{}' ELSE t.key END;
END
$$;
COMMENT ON FUNCTION quantadb_mm.home_key IS
	'the columns by which the rows of a home table are matched; empty if that takes all';

CREATE FUNCTION quantadb_mm.obstacles(t quantadb_mm.tables, with_references bool)
RETURNS TABLE (rank int, reason text, hint text)
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, pg_temp AS $$
BEGIN
	RETURN QUERY SELECT 1, * FROM quantadb_mm.table_obstacles(t);
	RETURN QUERY SELECT 1, * FROM quantadb_mm.column_obstacles(t.relation);
	IF t.kind = 'home' THEN
		RETURN QUERY SELECT 2, 'its primary key would change', 'Call quantadb_unshare() in all regions first.'
			WHERE t.key <> '{}' AND t.key <> quantadb_mm.home_key(t);
		RETURN QUERY SELECT 5, * FROM quantadb_mm.home_reference_obstacles(t) WHERE with_references;
	ELSE
		RETURN QUERY SELECT 2, * FROM quantadb_mm.key_obstacles(t) UNION ALL SELECT 3, *
			FROM quantadb_mm.counter_obstacles(t)
			UNION ALL SELECT 4, * FROM quantadb_mm.constraint_obstacles(t);
		RETURN QUERY SELECT 5, * FROM quantadb_mm.reference_obstacles(t) WHERE with_references;
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.obstacles IS 'why a table cannot be shared in this way, the most basic reason first';

CREATE FUNCTION quantadb_mm.check_table(t quantadb_mm.tables, action text, with_references bool DEFAULT true)
RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	obstacle record;
BEGIN
	FOR obstacle IN SELECT * FROM quantadb_mm.obstacles(t, with_references) LOOP
		RAISE feature_not_supported USING
			MESSAGE = format('cannot %s table %s: %s', action, t.relation, obstacle.reason), HINT = obstacle.hint;
	END LOOP;
END
$$;
COMMENT ON FUNCTION quantadb_mm.check_table IS 'raise an error if the copies of a table could diverge';

CREATE FUNCTION quantadb_mm.type_facts(relation oid, columns text[] DEFAULT NULL) RETURNS TABLE (fact text, value jsonb)
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp SET jit = off AS $$
	WITH RECURSIVE used (oid) AS (
		SELECT atttypid FROM pg_attribute
		WHERE attrelid = relation AND attnum > 0 AND NOT attisdropped AND attgenerated = ''
			AND (columns IS NULL OR attname = ANY (columns))
		UNION
		SELECT part.oid FROM used, LATERAL (SELECT * FROM pg_type WHERE oid = used.oid OFFSET 0) y, LATERAL (
			SELECT y.typbasetype UNION ALL SELECT y.typelem
			UNION ALL SELECT rngsubtype FROM pg_range WHERE y.oid IN (rngtypid, rngmultitypid)
			UNION ALL SELECT atttypid FROM pg_attribute WHERE attrelid = y.typrelid AND attnum > 0) part (oid)
		WHERE part.oid <> 0)
	SELECT CASE typtype WHEN 'e' THEN 'enum ' ELSE 'type ' END || format_type(y.oid, NULL), CASE typtype
		WHEN 'e' THEN to_jsonb(ARRAY(SELECT enumlabel FROM pg_enum WHERE enumtypid = y.oid ORDER BY enumsortorder))
		WHEN 'd' THEN to_jsonb('a domain over ' || format_type(typbasetype, typtypmod))
		WHEN 'c'
			THEN to_jsonb('(' || array_to_string(ARRAY(SELECT format('%I %s', attname, format_type(atttypid, atttypmod))
			FROM pg_attribute WHERE attrelid = typrelid AND attnum > 0 AND NOT attisdropped ORDER BY attnum),
			', ') || ')')
		ELSE (SELECT to_jsonb('ranges of ' || format_type(rngsubtype, NULL)) FROM pg_range
			WHERE y.oid IN (rngtypid, rngmultitypid)) END
	FROM used, LATERAL (SELECT * FROM pg_type WHERE oid = used.oid OFFSET 0) y
	WHERE typtype IN ('e', 'd', 'c', 'r', 'm')
$$;
COMMENT ON FUNCTION quantadb_mm.type_facts IS
	'the structure of every type that occurs in the values of a table, or of some of its columns';

-- Any command can change these, so reading them must not lock the table.
CREATE FUNCTION quantadb_mm.value_facts(relation regclass) RETURNS jsonb
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT jsonb_object_agg(fact, value) FROM (
		SELECT 'name', to_jsonb(relation::text)
		UNION ALL
		SELECT 'column ' || attname,
			to_jsonb(CASE attgenerated WHEN '' THEN format_type(atttypid, atttypmod) ELSE 'generated' END)
		FROM pg_attribute WHERE attrelid = relation AND attnum > 0 AND NOT attisdropped
		UNION ALL
		SELECT * FROM quantadb_mm.type_facts(relation)
	) facts (fact, value)
$$;
COMMENT ON FUNCTION quantadb_mm.value_facts IS
	'the part of a description that says where values go, and what they mean';

CREATE FUNCTION quantadb_mm.facts(t quantadb_mm.tables) RETURNS jsonb
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT quantadb_mm.value_facts(t.relation) || coalesce(jsonb_object_agg(fact, value), '{}') FROM (
		SELECT 'expression ' || attname, pg_get_expr(adbin, adrelid)
		FROM pg_attribute JOIN pg_attrdef ON (adrelid, adnum) = (attrelid, attnum)
		WHERE attrelid = t.relation AND attgenerated <> ''
		UNION ALL
		SELECT 'obstacle ' || reason, hint FROM quantadb_mm.obstacles(t, true)
	) facts (fact, value)
$$;
COMMENT ON FUNCTION quantadb_mm.facts IS 'describe a shared table from the catalogs';

CREATE FUNCTION quantadb_mm.first_obstacle(facts jsonb) RETURNS text
LANGUAGE sql IMMUTABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT min(substr(fact, 10)) FROM jsonb_object_keys(facts) fact WHERE fact ~ '^obstacle '
$$;
COMMENT ON FUNCTION quantadb_mm.first_obstacle IS 'a reason why a table should not be shared; null if there is none';

CREATE FUNCTION quantadb_mm.has_composite(facts jsonb) RETURNS bool
LANGUAGE sql IMMUTABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT EXISTS (SELECT FROM jsonb_each_text(facts) WHERE key ~ '^type ' AND value ~ '^\(')
$$;
COMMENT ON FUNCTION quantadb_mm.has_composite IS
	'whether a table stores values of a composite type, which can be the row type of another table';

CREATE FUNCTION quantadb_mm.is_text(type text) RETURNS bool
LANGUAGE sql IMMUTABLE RETURN type OPERATOR(pg_catalog.~) '^(text|character varying([(][0-9]+[)])?)$';
COMMENT ON FUNCTION quantadb_mm.is_text IS 'whether the name of a type is that of text or varchar';

-- Converting a value must give the same as reading its text.  That is not so for real, for example.
CREATE FUNCTION quantadb_mm.widens(old text, new text) RETURNS bool
LANGUAGE sql IMMUTABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT coalesce(CASE
		WHEN old = ANY (integers) THEN array_position(integers, old) <= array_position(integers || 'numeric'::text, new)
		WHEN quantadb_mm.is_text(old) THEN quantadb_mm.is_text(new) AND (b IS NULL OR b[1]::int >= a[1]::int)
		WHEN old ~ '^(numeric|time|timestamp)\('
			THEN regexp_replace(old, '\(.*\)', '') = regexp_replace(new, '\(.*\)', '')
			AND (b IS NULL OR b[1]::int >= a[1]::int
				AND (a[2] IS NULL OR b[2]::int - a[2]::int BETWEEN 0 AND b[1]::int - a[1]::int))
		END, false)
	FROM (VALUES ('{smallint, integer, bigint}'::text[], regexp_match(old, '\((\d+)(?:,(-?\d+))?\)'),
		regexp_match(new, '\((\d+)(?:,(-?\d+))?\)'))) v (integers, a, b)
$$;
COMMENT ON FUNCTION quantadb_mm.widens IS 'whether one type has all values of another, given their names';

-- A missing column, an unknown enum label and a string that is too long raise an error by themselves.
CREATE FUNCTION quantadb_mm.mismatch(ours jsonb, theirs jsonb) RETURNS text
LANGUAGE sql IMMUTABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT min(format('%s is %s there, and %s here', key, b.value, a.value))
	FROM jsonb_each_text(ours) a JOIN jsonb_each_text(theirs) b USING (key)
	WHERE key ~ '^(column|type) ' AND a.value <> b.value
		AND NOT (quantadb_mm.is_text(a.value) AND quantadb_mm.is_text(b.value) OR quantadb_mm.widens(b.value, a.value))
$$;
COMMENT ON FUNCTION quantadb_mm.mismatch IS
	'a difference between two descriptions that would change values silently; null if there is none';

-- Our C code writes these tables without firing triggers or evaluating expressions.
CREATE FUNCTION quantadb_mm.internal_facts() RETURNS jsonb
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp SET jit = off AS $$
	SELECT jsonb_object_agg(relname, jsonb_build_array(relpersistence, relam, relreplident, relrowsecurity,
		ARRAY(SELECT concat_ws(' ', attname, format_type(atttypid, atttypmod), attnotnull) FROM pg_attribute
			WHERE attrelid = c.oid AND attnum > 0 ORDER BY attnum),
		ARRAY(SELECT concat_ws(' ', tgname, tgfoid::regproc, tgtype, tgenabled, tgqual IS NULL) FROM pg_trigger
			WHERE tgrelid = c.oid ORDER BY 1),
		ARRAY(SELECT DISTINCT concat_ws(' ', indkey, indisunique) FROM pg_index
			WHERE indrelid = c.oid AND (indisunique OR relname <> 'conflicts') ORDER BY 1),
		(SELECT count(*) FROM pg_constraint WHERE conrelid = c.oid AND contype <> 'n'),
		(SELECT count(*) FROM pg_rewrite WHERE ev_class = c.oid),
		(SELECT count(*) FROM pg_inherits WHERE c.oid IN (inhrelid, inhparent))))
	FROM pg_class c WHERE relnamespace = 'quantadb_mm'::regnamespace AND relkind = 'r'
$$;
COMMENT ON FUNCTION quantadb_mm.internal_facts IS 'describe the tables of schema quantadb_mm';

-- See qdb_check_local_references() in multimaster/references.c.  Type 9 is AFTER DELETE FOR EACH ROW.
CREATE FUNCTION quantadb_mm.local_references(t quantadb_mm.tables) RETURNS oid[]
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT ARRAY(SELECT g.oid FROM pg_trigger g JOIN pg_constraint k ON k.oid = g.tgconstraint
		WHERE g.tgrelid = t.relation AND g.tgtype = 9 AND k.contype = 'f' AND CASE t.kind
			WHEN 'home' THEN EXISTS (SELECT quantadb_mm.leaves(k.conrelid) EXCEPT SELECT relation
				FROM quantadb_mm.tables WHERE kind = 'home')
			ELSE NOT EXISTS (
				SELECT FROM quantadb_mm.tables s
				WHERE s.relation = k.conrelid OR k.conrelid IN (SELECT pg_partition_ancestors(s.relation))) END)
$$;
COMMENT ON FUNCTION quantadb_mm.local_references IS
	'the triggers of the foreign keys to a shared table from tables that are local or of another kind';
