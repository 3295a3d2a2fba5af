-- Every sequence of a shared schema has a range, unless the user has excluded it.
--
-- A "loose" sequence fills no column by default, so the rows do not tell which of its values are in use.  Each region
-- therefore announces such ranges, ahead of any row that has a value of them.  After a restore it takes a further one.

CREATE FUNCTION quantadb_mm.sequences_in(schema oid) RETURNS SETOF oid
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT oid FROM pg_class c WHERE relnamespace = schema AND relkind = 'S' AND NOT EXISTS (
		SELECT FROM pg_depend WHERE classid = 'pg_class'::regclass AND objid = c.oid AND deptype = 'e')
$$;
COMMENT ON FUNCTION quantadb_mm.sequences_in IS 'the sequences of a schema, without those of extensions';

-- A sequence that belongs to a local table is local too.
CREATE FUNCTION quantadb_mm.is_loose(sequence oid) RETURNS bool
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, pg_temp SET plan_cache_mode = force_generic_plan AS $$
BEGIN
	IF NOT EXISTS (SELECT FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
			JOIN quantadb_mm.active_schemas s ON s.name = nspname WHERE c.oid = $1 AND relkind = 'S')
		OR EXISTS (SELECT FROM quantadb_mm.shared_users($1))
		OR $1 IN (SELECT relation FROM quantadb_mm.excluded) THEN
		RETURN false;
	END IF;
	RETURN NOT EXISTS (SELECT FROM pg_depend d WHERE classid = 'pg_class'::regclass AND objid = $1 AND CASE
		WHEN deptype IN ('a', 'i') THEN NOT EXISTS (
			SELECT FROM quantadb_mm.leaves(refobjid) leaf JOIN quantadb_mm.tables t ON t.relation = leaf)
		ELSE deptype = 'e' END);
END
$$;
COMMENT ON FUNCTION quantadb_mm.is_loose IS 'whether a sequence needs a range only because its schema is shared';

CREATE FUNCTION quantadb_mm.needs_range(sequence oid) RETURNS bool
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, pg_temp AS $$
BEGIN
	RETURN EXISTS (SELECT FROM quantadb_mm.shared_users($1) WHERE kind <> 'owned') OR quantadb_mm.is_loose($1);
END
$$;
COMMENT ON FUNCTION quantadb_mm.needs_range IS 'whether two regions must not draw the same value from a sequence';

CREATE FUNCTION quantadb_mm.loose_sequences(schema text) RETURNS SETOF oid
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp SET jit = off AS $$
	SELECT q FROM pg_namespace n, quantadb_mm.sequences_in(n.oid) q WHERE nspname = $1 AND quantadb_mm.is_loose(q)
$$;
COMMENT ON FUNCTION quantadb_mm.loose_sequences IS 'the loose sequences of a schema';

CREATE FUNCTION quantadb_mm.unranged_sequences(schema text) RETURNS SETOF oid
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp SET jit = off AS $$
	SELECT sequence FROM quantadb_mm.tables_of(schema) t, quantadb_mm.sequences_of(t.relation)
	WHERE t.kind <> 'owned' AND problem IS NULL
	UNION
	SELECT q FROM quantadb_mm.loose_sequences(schema) q WHERE (quantadb_mm.sequence_problem(q)).problem IS NULL
	EXCEPT
	SELECT relation FROM quantadb_mm.sequences ORDER BY 1
$$;
COMMENT ON FUNCTION quantadb_mm.unranged_sequences IS 'the sequences of a schema that need a range and can get one';

CREATE FUNCTION quantadb_mm.refuse_sequence(sequence regclass, subject text, problem text, hint text) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
	IF sequence NOT IN (SELECT relation FROM quantadb_mm.excluded) THEN
		RAISE feature_not_supported USING
			MESSAGE = format('cannot share sequence %s, because two regions could get the same value', sequence),
			DETAIL = format('%s %s.', subject, problem),
			HINT = hint || ' If the values may repeat, name the sequence in "exclude" of quantadb_share_schema().';
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.refuse_sequence IS 'raise the error for a sequence that cannot have a range';

CREATE FUNCTION quantadb_mm.check_table_sequences(t quantadb_mm.tables, only_new bool) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp SET jit = off AS $$
	SELECT count(quantadb_mm.refuse_sequence(sequence, format('Column "%s" of table %s', column_name, t.relation),
		problem, hint))
	FROM quantadb_mm.sequences_of(t.relation) s
	WHERE t.kind <> 'owned' AND problem IS NOT NULL AND sequence IS NOT NULL AND (NOT only_new
		OR sequence IN (SELECT d.sequence FROM quantadb_mm.drawing_columns(t.relation) d WHERE is_new))
$$;
COMMENT ON FUNCTION quantadb_mm.check_table_sequences IS 'raise an error if a sequence of a table cannot have a range';

CREATE FUNCTION quantadb_mm.check_sequences(schema text) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp SET jit = off AS $$
	SELECT count(quantadb_mm.check_table_sequences(t, false)) FROM quantadb_mm.tables_of(schema) t;
	SELECT count(quantadb_mm.refuse_sequence(q, format('Schema "%s"', schema), problem, hint))
	FROM quantadb_mm.loose_sequences(schema) q, quantadb_mm.sequence_problem(q) WHERE problem IS NOT NULL;
$$;
COMMENT ON FUNCTION quantadb_mm.check_sequences IS 'raise an error if a sequence of a schema cannot have a range';

CREATE FUNCTION quantadb_mm.arrange_schema_sequences(schema text, peers jsonb) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp SET jit = off AS $$
	SELECT quantadb_mm.check_sequences(schema);
	SELECT count(quantadb_mm.arrange_sequences(t, peers)) FROM quantadb_mm.tables_of(schema) t
	WHERE id NOT IN (SELECT table_id FROM quantadb_mm.ranged_tables);
	SELECT quantadb_mm.settle_marks(jsonb_agg(jsonb_build_object('sequence', q::regclass::text)), peers)
	FROM quantadb_mm.unranged_sequences(schema) q;
	SELECT count(quantadb_mm.pass_ranges(value)) FROM jsonb_each(peers);
$$;
COMMENT ON FUNCTION quantadb_mm.arrange_schema_sequences IS 'give the remaining sequences of a shared schema ranges';

-- Release 0.5.0 left some sequences without a range.  The end of a migration would take them for new ones.
CREATE FUNCTION quantadb_mm.lacking_ranges(schema text) RETURNS text
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off AS $$
	SELECT string_agg(q::regclass::text, ', ') FROM quantadb_mm.schemas s, quantadb_mm.unranged_sequences(s.name) q
	WHERE s.name = $1 AND migration IS NULL
$$;
COMMENT ON FUNCTION quantadb_mm.lacking_ranges IS
	'outside a migration, the sequences of a schema that still need a range';

-- That release also moved their positions with the home.
CREATE FUNCTION quantadb_mm.check_ranges(names text[], force bool) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET jit = off AS $$
DECLARE
	lacking text := (SELECT string_agg(q::regclass::text, ', ' ORDER BY q) FROM (
		SELECT sequence FROM quantadb_mm.tables t, quantadb_mm.sequences_of(t.relation) WHERE t.name = ANY (names)
		UNION SELECT quantadb_mm.loose_sequences(name) FROM quantadb_mm.active_schemas WHERE key = ANY (names)
		EXCEPT SELECT relation FROM quantadb_mm.sequences
		EXCEPT SELECT relation FROM quantadb_mm.excluded) s (q));
BEGIN
	IF lacking IS NOT NULL AND force THEN
		RAISE WARNING 'these sequences have no range, and can repeat the values of the old home: %', lacking
			USING HINT = 'Compare them with the values in use, and call setval() if necessary.';
	ELSIF lacking IS NOT NULL THEN
		RAISE object_not_in_prerequisite_state USING
			MESSAGE = format('cannot move a home while these sequences have no range in region "%s": %s',
				quantadb_mm.region_name(), lacking),
			HINT = 'Repeat quantadb_share_schema() or quantadb_share() in every region.';
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.check_ranges IS 'refuse to move homes whose sequences would start again';

-- During a migration, a new sequence has no range, and behaves as on one server.  Tools set it to the greatest key.
-- Passing that would use up a range of most regions, so only a position beyond all keys is meant as a lower limit.
CREATE FUNCTION quantadb_mm.describe_new_sequences(schema text) RETURNS jsonb
LANGUAGE sql SET search_path = pg_catalog, pg_temp SET jit = off AS $$
	SELECT jsonb_build_object('local', ARRAY(
		SELECT relation::text FROM quantadb_mm.excluded JOIN pg_sequence ON seqrelid = relation), 'limits', (
		SELECT jsonb_object_agg(q::regclass::text, drawn)
		FROM quantadb_mm.unranged_sequences(schema) q, quantadb_mm.drawn(q) drawn
		WHERE NOT quantadb_mm.is_within_keys(q, drawn)))
$$;
COMMENT ON FUNCTION quantadb_mm.describe_new_sequences IS 'the field "sequences" of the last entry of a migration';

CREATE FUNCTION quantadb_mm.place_new_sequences(schema text, described jsonb) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET jit = off AS $$
DECLARE
	s pg_sequence;
BEGIN
	INSERT INTO quantadb_mm.excluded
	SELECT q FROM jsonb_array_elements_text(described -> 'local') name, to_regclass(name) q WHERE q IS NOT NULL
	ON CONFLICT DO NOTHING;
	INSERT INTO quantadb_mm.ranged_tables SELECT id FROM quantadb_mm.tables_of(schema) WHERE kind <> 'owned'
	ON CONFLICT DO NOTHING;
	FOR s IN SELECT p.* FROM quantadb_mm.unranged_sequences(schema) q JOIN pg_sequence p ON seqrelid = q LOOP
		PERFORM quantadb_mm.restart_sequence(s.seqrelid, s.seqmin, s.seqmax, s.seqstart)
		WHERE quantadb_mm.is_within_keys(s.seqrelid, quantadb_mm.drawn(s.seqrelid));

		-- It can replace one of this name, whose values no column reveals.
		PERFORM quantadb_mm.place_sequence(s.seqrelid, greatest((described -> 'limits' ->> name)::numeric, (
			SELECT max(high) FROM quantadb_mm.ranges WHERE sequence = name AND number = quantadb_mm.current_number())))
		FROM CAST(s.seqrelid::regclass AS text) name;
	END LOOP;
	PERFORM quantadb_mm.announce_range(q) FROM quantadb_mm.loose_sequences(schema) q;
END
$$;
COMMENT ON FUNCTION quantadb_mm.place_new_sequences IS 'give the sequences that a migration has created their ranges';

-- Announcing ranges
CREATE FUNCTION quantadb_mm.store_range(announced jsonb) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	INSERT INTO quantadb_mm.ranges AS r SELECT * FROM jsonb_populate_record(NULL::quantadb_mm.ranges, announced)
	ON CONFLICT (sequence, number, place) DO UPDATE SET high = excluded.high WHERE r.high < excluded.high
$$;
COMMENT ON FUNCTION quantadb_mm.store_range IS 'remember the last range that a region has taken';

CREATE FUNCTION quantadb_mm.announce_range(sequence oid) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp SET jit = off AS $$
	SELECT quantadb_mm.store_range(announced), quantadb_mm.send_home('s', '', announced)
	FROM quantadb_mm.bounds($1) b, jsonb_build_object('sequence', $1::regclass::text, 'number', b.number,
		'place', quantadb_mm.place(), 'high', b.high) announced
	WHERE b.number IS NOT NULL AND NOT EXISTS (
		SELECT FROM quantadb_mm.shared_users($1) t, quantadb_mm.ranged_columns(t) c WHERE c.sequence = $1 AND is_number)
$$;
COMMENT ON FUNCTION quantadb_mm.announce_range IS 'tell the peers the range of a sequence, unless its rows will';

-- A restored database has another place.  One from a dump recognizes its loose sequences by their bounds.
CREATE FUNCTION quantadb_mm.pass_ranges(theirs jsonb) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET jit = off AS $$
DECLARE
	s record;
BEGIN
	FOR s IN
		SELECT q, max(high) AS high FROM (
			SELECT * FROM quantadb_mm.ranges
			UNION ALL SELECT * FROM jsonb_populate_recordset(NULL::quantadb_mm.ranges, theirs -> 'ranges')) r,
			to_regclass(r.sequence) q
		WHERE number = quantadb_mm.current_number() AND place <> quantadb_mm.place()
			AND (quantadb_mm.bounds(q)).number IS NOT NULL AND quantadb_mm.needs_range(q)
		GROUP BY q ORDER BY q
	LOOP
		BEGIN
			PERFORM quantadb_mm.place_sequence(s.q, s.high);
		EXCEPTION WHEN sequence_generator_limit_exceeded THEN
			RAISE WARNING 'sequence % can repeat the values that this region drew before its restore', s.q
				USING DETAIL = 'It is in the last range of this region.', HINT = 'Change the sequence to bigint.';
		END;
	END LOOP;
END
$$;
COMMENT ON FUNCTION quantadb_mm.pass_ranges IS
	'skip the ranges that an earlier database of this region has taken, according to us and the description of a peer';
