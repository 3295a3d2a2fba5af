-- Sequences of shared tables: which values belong to which region, and which sequences get a range.
--
-- All values are divided into ranges, which belong to the region numbers 0 to 15 in turn.  The division is the
-- same for every sequence and every type, so regions with different numbers cannot draw the same value, whatever
-- they know about each other.  MINVALUE and MAXVALUE confine a sequence to one range, and PostgreSQL itself refuses
-- a nextval(), setval() or RESTART beyond them.  pass_value() makes up for the usual calls of setval().
--
-- A "position" is a value of an ascending sequence, or the negated value of a descending one.  The functions
-- that run for every sequence every few seconds are in PL/pgSQL, which keeps their plans.  They must read only the
-- catalog rows of their sequence, even with statistics from before a migration.  OFFSET 0 leaves the planner no choice.

-- Changing this function would let regions of two versions draw the same value.
CREATE FUNCTION quantadb_mm.range_at(p numeric) RETURNS quantadb_mm.value_range
LANGUAGE plpgsql IMMUTABLE STRICT SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	ends numeric[] := '{0, 32767, 2147483647, 9223372036854775807}';
	tier int := width_bucket(p - 1, ends);
	size numeric := ('{250, 10000000, 1000000000000}'::numeric[])[tier];
	k numeric := div(p - 1, size);
BEGIN
	IF size IS NULL THEN
		RETURN NULL;
	END IF;
	RETURN (greatest(k * size, ends[tier]) + 1, least((k + 1) * size, ends[tier + 1]), (k % 16)::int);
END
$$;
COMMENT ON FUNCTION quantadb_mm.range_at IS 'the range that contains a position; null if there is none';

CREATE FUNCTION quantadb_mm.nearest_range(p numeric, number int, upward bool) RETURNS quantadb_mm.value_range
LANGUAGE plpgsql IMMUTABLE SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	r quantadb_mm.value_range := quantadb_mm.range_at(p);
BEGIN
	WHILE r.number <> number LOOP
		r := quantadb_mm.range_at(CASE WHEN upward THEN r.high + 1 ELSE r.low - 1 END);
	END LOOP;
	RETURN r;
END
$$;
COMMENT ON FUNCTION quantadb_mm.nearest_range IS 'the first range of a region from a position on; null if none';

-- "number" is null unless the bounds are exactly those of a range.
CREATE FUNCTION quantadb_mm.bounds(sequence oid, OUT sign int, OUT step numeric, OUT low numeric, OUT high numeric,
	OUT number int, OUT type oid, OUT cycles bool, OUT logged bool)
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, pg_temp
	SET plan_cache_mode = force_generic_plan AS $$
#variable_conflict use_column
BEGIN
	SELECT s::int, s * seqincrement, b.low, b.high, CASE WHEN (r.low, r.high) = (b.low, b.high) THEN r.number END,
		seqtypid, seqcycle, relpersistence = 'p'
	FROM pg_sequence JOIN pg_class c ON c.oid = seqrelid, sign(seqincrement::numeric) s,
		LATERAL (SELECT least(s * seqmin, s * seqmax), greatest(s * seqmin, s * seqmax)) b (low, high),
		quantadb_mm.range_at(b.low) r
	WHERE seqrelid = $1
	INTO sign, step, low, high, number, type, cycles, logged;
END
$$;
COMMENT ON FUNCTION quantadb_mm.bounds IS 'the parameters of a sequence, as positions';

-- This runs as a superuser, and must not run the owner's code.  multimaster/by_oid.c explains why it takes no name.
CREATE FUNCTION quantadb_mm.read_sequence(sequence oid, increment numeric) RETURNS numeric
AS 'MODULE_PATHNAME', 'qdb_sql_read_sequence' LANGUAGE C STRICT;
COMMENT ON FUNCTION quantadb_mm.read_sequence IS 'the value one increment before the next one of a sequence';

CREATE FUNCTION quantadb_mm.peek_sequence(sequence oid, increment numeric) RETURNS numeric
AS 'MODULE_PATHNAME', 'qdb_sql_peek_sequence' LANGUAGE C STRICT;
COMMENT ON FUNCTION quantadb_mm.peek_sequence IS 'read_sequence(), or null if that would wait or find no sequence';

-- pg_sequence_last_value() would keep a lock that stops a peer from moving the sequence while we wait for that peer.
CREATE FUNCTION quantadb_mm.drawn(sequence oid) RETURNS numeric
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	b record := quantadb_mm.bounds(sequence);
BEGIN
	RETURN b.sign * quantadb_mm.read_sequence(sequence, b.sign * b.step);
END
$$;
COMMENT ON FUNCTION quantadb_mm.drawn IS 'the position one step before the next one of a sequence';

CREATE FUNCTION quantadb_mm.direct_users(sequence oid) RETURNS TABLE (relation oid, attnum int)
LANGUAGE plpgsql STABLE ROWS 2 SET search_path = pg_catalog, pg_temp
	SET plan_cache_mode = force_generic_plan AS $$
#variable_conflict use_column
BEGIN
	RETURN QUERY
	SELECT refobjid, refobjsubid FROM pg_depend
	WHERE classid = 'pg_class'::regclass AND objid = $1 AND refclassid = classid AND deptype = 'i'
	UNION
	SELECT adrelid, adnum
	FROM (SELECT classid, objid FROM pg_depend WHERE refclassid = 'pg_class'::regclass AND refobjid = $1 OFFSET 0) d,
		LATERAL (SELECT adrelid, adnum FROM pg_attrdef f WHERE f.oid = d.objid OFFSET 0) f
	WHERE CASE WHEN classid = 'pg_attrdef'::regclass THEN quantadb_mm.may_shape(adrelid, $1) END;
END
$$;
COMMENT ON FUNCTION quantadb_mm.direct_users IS 'the columns whose identity or default names a sequence';

CREATE FUNCTION quantadb_mm.shared_users(sequence oid) RETURNS SETOF quantadb_mm.tables
LANGUAGE plpgsql STABLE ROWS 2 SET search_path = pg_catalog, pg_temp
	SET plan_cache_mode = force_generic_plan AS $$
#variable_conflict use_column
BEGIN
	RETURN QUERY
	SELECT t.* FROM (
		SELECT DISTINCT part FROM quantadb_mm.direct_users($1) u,
			LATERAL (SELECT u.relation UNION ALL SELECT relid::oid FROM pg_partition_tree(u.relation)) p (part)) parts,
		LATERAL (SELECT * FROM quantadb_mm.tables WHERE relation = part OFFSET 0) t;
END
$$;
COMMENT ON FUNCTION quantadb_mm.shared_users IS 'the shared tables that can get values of a sequence';

-- A column that references the values has to hold them too, unless it is in a local table of another owner.
-- A domain has the length of its base type.
CREATE FUNCTION quantadb_mm.last_position(sequence oid) RETURNS numeric
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, pg_temp
	SET plan_cache_mode = force_generic_plan AS $$
BEGIN
	RETURN (
	WITH users AS MATERIALIZED (SELECT * FROM quantadb_mm.direct_users($1)),
	columns (relation, attnum) AS (
		SELECT * FROM users
		UNION
		SELECT conrelid, conkey[array_position(confkey, attnum::int2)]
		FROM users, LATERAL (SELECT classid, objid FROM pg_depend
				WHERE (refclassid, refobjid, refobjsubid) = ('pg_class'::regclass, relation, attnum) OFFSET 0) d,
			LATERAL (SELECT * FROM pg_constraint k WHERE k.oid = d.objid OFFSET 0) k
		WHERE CASE WHEN classid <> 'pg_constraint'::regclass OR confrelid <> relation THEN false
			WHEN quantadb_mm.may_shape(conrelid, $1) THEN true
			ELSE EXISTS (SELECT FROM quantadb_mm.tables t
				WHERE t.relation IN (SELECT quantadb_mm.leaves(conrelid))) END)
	SELECT min(CASE WHEN typlen = 2 OR digits < 10 THEN 32767 WHEN typlen = 4 OR digits < 19 THEN 2147483647
		ELSE 9223372036854775807 END)
	FROM (SELECT seqtypid, -1 FROM pg_sequence WHERE seqrelid = $1
		UNION ALL
		SELECT atttypid, atttypmod FROM columns c JOIN pg_attribute a ON (attrelid, a.attnum) = (relation, c.attnum)
	) used (type, typmod) JOIN pg_type y ON y.oid = type AND typcategory = 'N',
		LATERAL (SELECT nullif(greatest(typmod, typtypmod), -1) - 4) m (modifier),
		LATERAL (SELECT (modifier >> 16) - (modifier & 1023)) d (digits));
END
$$;
COMMENT ON FUNCTION quantadb_mm.last_position IS 'the limit of the narrowest integer type that a sequence must fit';

-- Applications store bigint keys in integer columns, so a bigint sequence uses up the integer ranges first, unless
-- a hundred sessions would exhaust such a range with one call each.
CREATE FUNCTION quantadb_mm.skipped_positions(sequence oid) RETURNS numeric
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT CASE WHEN last = 32767 THEN 0
		WHEN last > 2147483647 AND abs(seqincrement::numeric) * seqcache > 100000 THEN 2147483647 ELSE 32767 END
	FROM pg_sequence, quantadb_mm.last_position($1) last WHERE seqrelid = $1
$$;
COMMENT ON FUNCTION quantadb_mm.skipped_positions IS 'the end of the ranges that are too small for a sequence';

CREATE FUNCTION quantadb_mm.sequence_problem(sequence oid, OUT problem text, OUT hint text)
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	b record := quantadb_mm.bounds(sequence);
BEGIN
	IF b.cycles THEN
		problem := 'has a sequence that cycles';
		hint := 'Use ALTER SEQUENCE ... NO CYCLE.';
	ELSIF NOT b.logged THEN
		problem := 'has an unlogged sequence';
		hint := 'Use ALTER SEQUENCE ... SET LOGGED.';
	ELSIF b.number IS NULL AND b.high < quantadb_mm.last_position(sequence) THEN
		problem := 'has a sequence with a limit of its own';
		hint := 'Use ALTER SEQUENCE ... NO MINVALUE NO MAXVALUE.';
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.sequence_problem IS 'why the parameters of a sequence allow no range; null if they do';

-- Different values must stay different, so a default may only cast them or add a prefix.
CREATE FUNCTION quantadb_mm.sequences_of(relation regclass)
RETURNS TABLE (column_name text, sequence oid, is_number bool, problem text, hint text)
LANGUAGE plpgsql STABLE ROWS 2 SET search_path = pg_catalog, pg_temp SET jit = off SET quote_all_identifiers = off
	SET plan_cache_mode = force_generic_plan AS $$
#variable_conflict use_column
BEGIN
	RETURN QUERY
	SELECT DISTINCT a.attname::text, u.sequence, y.typcategory = 'N', p.problem, p.hint
	FROM pg_attribute a JOIN pg_type y ON y.oid = a.atttypid, LATERAL (
		SELECT objid, true FROM pg_depend JOIN pg_sequence ON seqrelid = objid
		WHERE classid = 'pg_class'::regclass AND refclassid = classid AND deptype = 'i'
			AND (refobjid, refobjsubid) = (a.attrelid, a.attnum)
		UNION ALL
		SELECT q.seqrelid, how <> 'computed'
		FROM pg_attrdef f CROSS JOIN quantadb_mm.sequence_use(f.adbin) how
			LEFT JOIN LATERAL (
				SELECT q.seqrelid
				FROM (SELECT * FROM pg_depend WHERE classid = 'pg_attrdef'::regclass AND objid = f.oid OFFSET 0) d,
					LATERAL (SELECT seqrelid FROM pg_sequence WHERE seqrelid = d.refobjid OFFSET 0) q
				WHERE d.refclassid = 'pg_class'::regclass) q ON true
		WHERE (f.adrelid, f.adnum) = (a.attrelid, a.attnum) AND how IS NOT NULL) u (sequence, plain)
		LEFT JOIN LATERAL (
			SELECT v.problem, v.hint FROM quantadb_mm.sequence_problem(u.sequence) own, LATERAL (VALUES
				(1, NOT u.plain, 'computes its values from a sequence', 'Use nextval() itself as the default.'),
				(2, own.problem IS NOT NULL, own.problem, own.hint),
				(3, NOT has_sequence_privilege((SELECT relowner FROM pg_class WHERE oid = $1), u.sequence,
					'USAGE, UPDATE'),
					'has a sequence that the table''s owner may not use', 'Grant USAGE on the sequence to the owner.')
			) v (rank, applies, problem, hint) WHERE applies ORDER BY rank LIMIT 1) p ON true
	WHERE a.attrelid = ANY (ARRAY(SELECT $1 UNION SELECT pg_partition_ancestors($1))::oid[])
		AND a.attnum > 0 AND NOT a.attisdropped AND (a.atthasdef OR a.attidentity <> '');
END
$$;
COMMENT ON FUNCTION quantadb_mm.sequences_of IS 'the sequences that fill a table, and why one cannot get a range';

-- The key of an owned table includes the region.  Version 0.3.0 allowed no sequence in the key of another table.
CREATE FUNCTION quantadb_mm.ranged_columns(t quantadb_mm.tables)
RETURNS TABLE (column_name text, sequence oid, is_number bool)
LANGUAGE sql STABLE ROWS 2 SET search_path = pg_catalog, pg_temp AS $$
	SELECT column_name, sequence, is_number FROM quantadb_mm.sequences_of(t.relation)
	WHERE t.kind <> 'owned' AND problem IS NULL AND (column_name = ANY (t.key)
		OR t.id IN (SELECT table_id FROM quantadb_mm.ranged_tables))
$$;
COMMENT ON FUNCTION quantadb_mm.ranged_columns IS 'the columns of a shared table whose sequences need a range';

CREATE FUNCTION quantadb_mm.sequence_obstacles(t quantadb_mm.tables) RETURNS TABLE (reason text, hint text)
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT format('key column "%s" %s, so two regions could get the same key', column_name, problem), hint
	FROM quantadb_mm.sequences_of(t.relation) WHERE t.kind = 'latest' AND column_name = ANY (t.key) AND problem <> ''
$$;
COMMENT ON FUNCTION quantadb_mm.sequence_obstacles IS 'why the sequences of a key cannot be kept apart';
