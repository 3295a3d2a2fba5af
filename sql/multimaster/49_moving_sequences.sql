-- Sequences without a range.  They follow the home of their table or schema.
--
-- A move carries their positions.  A forced move cannot, so each region also notes the positions from time to time.

CREATE FUNCTION quantadb_mm.sequences_in(schema oid) RETURNS SETOF oid
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT oid FROM pg_class c WHERE relnamespace = schema AND relkind = 'S' AND NOT EXISTS (
		SELECT FROM pg_depend WHERE classid = 'pg_class'::regclass AND objid = c.oid AND deptype = 'e')
$$;
COMMENT ON FUNCTION quantadb_mm.sequences_in IS 'the sequences of a schema, without those of extensions';

-- The key of an owned table includes the region, so each region keeps its own position.
-- A move calls this once for each table while writers wait.  The materialized steps keep the planner from calling our
-- functions for all sequences of the database each time.
CREATE FUNCTION quantadb_mm.moving_sequences(names text[]) RETURNS SETOF oid
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp SET jit = off SET quote_all_identifiers = off AS $$
	WITH relations AS (
		SELECT relation::oid FROM quantadb_mm.tables WHERE name = ANY (names)
		UNION
		SELECT pg_partition_ancestors(relation) FROM quantadb_mm.tables WHERE name = ANY (names)),
	defaults AS MATERIALIZED (
		SELECT adrelid, refobjid FROM relations JOIN pg_attrdef f ON adrelid = relation JOIN pg_depend ON objid = f.oid
		WHERE classid = 'pg_attrdef'::regclass AND refclassid = 'pg_class'::regclass AND refobjid <> adrelid),
	candidates AS MATERIALIZED (
		SELECT seqrelid FROM pg_sequence WHERE seqrelid IN (
			SELECT quantadb_mm.sequences_in(n.oid)
			FROM quantadb_mm.active_schemas s JOIN pg_namespace n ON nspname = s.name WHERE s.key = ANY (names)
			UNION
			SELECT objid FROM relations JOIN pg_depend ON refobjid = relation
			WHERE classid = 'pg_class'::regclass AND refclassid = classid AND deptype IN ('a', 'i')
			UNION
			SELECT refobjid FROM defaults
			WHERE adrelid IN (SELECT u.relation FROM quantadb_mm.direct_users(refobjid) u)))
	SELECT seqrelid FROM candidates
	WHERE CASE WHEN seqrelid NOT IN (SELECT relation FROM quantadb_mm.sequences)
		THEN (SELECT every(kind = 'owned') FROM quantadb_mm.shared_users(seqrelid)) IS NOT TRUE END
	ORDER BY 1
$$;
COMMENT ON FUNCTION quantadb_mm.moving_sequences IS 'the sequences that follow the homes of these tables and schemas';

CREATE FUNCTION quantadb_mm.sequence_positions(names text[]) RETURNS jsonb
LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET lock_timeout = '500ms' AS $$
	SELECT coalesce(jsonb_agg(jsonb_build_array(nspname, relname, b.sign * quantadb_mm.drawn(c.oid))), '[]')
	FROM quantadb_mm.moving_sequences(names) s JOIN pg_class c ON c.oid = s
		JOIN pg_namespace n ON n.oid = relnamespace, quantadb_mm.bounds(s) b
$$;
COMMENT ON FUNCTION quantadb_mm.sequence_positions IS 'the schema, name and last value of each moving sequence';

CREATE FUNCTION quantadb_mm.read_positions(names text[], positions jsonb)
RETURNS TABLE (sequence oid, reached numeric) LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT c.oid, (quantadb_mm.bounds(c.oid)).sign * (p ->> 2)::numeric
	FROM jsonb_array_elements(positions) p JOIN pg_namespace n ON nspname = p ->> 0
		JOIN pg_class c ON relnamespace = n.oid AND relname = p ->> 1
	WHERE c.oid IN (SELECT quantadb_mm.moving_sequences(names)) ORDER BY 1
$$;
COMMENT ON FUNCTION quantadb_mm.read_positions IS 'the local sequences for the sequence_positions() of a peer';

-- The user may have chosen the step or the bounds to keep the regions apart.  So a sequence keeps its step, and
-- ignores a position beyond its bounds.  Without the lock, setval() could undo a concurrent nextval().
CREATE FUNCTION quantadb_mm.pass_position(sequence oid, reached numeric) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	b record;
	drawn numeric;
BEGIN
	IF reached > quantadb_mm.drawn(sequence) AND reached <= (quantadb_mm.bounds(sequence)).high THEN
		PERFORM quantadb_mm.lock_sequence(sequence);
		b := quantadb_mm.bounds(sequence);
		drawn := quantadb_mm.drawn(sequence);
		PERFORM setval(sequence,
			(b.sign * least(drawn + b.step * div(ceil(reached) - drawn + b.step - 1, b.step), b.high))::bigint)
		WHERE reached > drawn;
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.pass_position IS 'make a sequence without a range continue beyond a position';

-- In a sequence that cycles, a lower position can be the later one.
CREATE FUNCTION quantadb_mm.take_sequences(name text, positions jsonb) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	s record;
BEGIN
	FOR s IN SELECT * FROM quantadb_mm.read_positions(ARRAY[name], positions) p, quantadb_mm.bounds(p.sequence) LOOP
		IF s.cycles AND s.reached BETWEEN s.low AND s.high THEN
			PERFORM setval(s.sequence, (s.sign * s.reached)::bigint);
		ELSE
			PERFORM quantadb_mm.pass_position(s.sequence, s.reached);
		END IF;
	END LOOP;
END
$$;
COMMENT ON FUNCTION quantadb_mm.take_sequences IS 'continue the sequences that have come with a home';

CREATE FUNCTION quantadb_mm.note_positions(names text[], positions jsonb) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	DELETE FROM quantadb_mm.home_positions WHERE sequence NOT IN (SELECT seqrelid FROM pg_sequence);
	INSERT INTO quantadb_mm.home_positions AS h SELECT *, 0 FROM quantadb_mm.read_positions(names, positions)
	ON CONFLICT (sequence) DO UPDATE SET reached = excluded.reached, gain = greatest(excluded.reached - h.reached, 0)
	WHERE h.reached <> excluded.reached;
$$;
COMMENT ON FUNCTION quantadb_mm.note_positions IS 'remember how far the sequences of a home have come';

-- A default can add text to the value.  Digits beyond the sequence's bounds mean something else.
CREATE FUNCTION quantadb_mm.last_in_columns(sequence oid, relations oid[]) RETURNS numeric
LANGUAGE sql SET search_path = pg_catalog, pg_temp SET jit = off AS $$
	SELECT max(quantadb_mm.query_table(leaf, format(
		'SELECT max(p) FROM (SELECT %s FROM ONLY %s) r (p) WHERE p <= %s', format(
			CASE WHEN atttypid = ANY ('{int2, int4, int8, numeric}'::regtype[]) THEN '%s::numeric * %I'
				ELSE 'substring(%2$I::text FROM ''([0-9]{1,19})[^0-9]*$'')::numeric' END, b.sign, attname),
		leaf::regclass, b.high))::numeric)
	FROM (SELECT * FROM quantadb_mm.direct_users($1)
		UNION
		SELECT refobjid, refobjsubid FROM pg_depend
		WHERE classid = 'pg_class'::regclass AND objid = $1 AND refclassid = classid AND deptype = 'a') u
		JOIN pg_attribute a ON (attrelid, a.attnum) = (u.relation, u.attnum) JOIN pg_type y ON y.oid = atttypid,
		quantadb_mm.leaves(attrelid) leaf, quantadb_mm.bounds($1) b
	WHERE leaf = ANY (relations) AND (typcategory = 'N' OR typcategory = 'S' AND b.sign = 1)
$$;
COMMENT ON FUNCTION quantadb_mm.last_in_columns IS 'the last position in the columns that own or name a sequence';

-- Nothing records where a trigger or the application stores the values.  A repeated one matters most in a unique
-- column, so we follow such values for as long as they are dense.  Doubling the gap keeps the rounds few.  They
-- may be unrelated, and so must not use up the sequence.
CREATE FUNCTION quantadb_mm.last_in_keys(sequence oid, relations oid[], known numeric) RETURNS numeric
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET jit = off AS $$
DECLARE
	b record := quantadb_mm.bounds(sequence);
	keys jsonb := (SELECT jsonb_agg(DISTINCT jsonb_build_array(indrelid, attname))
		FROM pg_index JOIN pg_attribute ON (attrelid, attnum) = (indrelid, indkey[0])
		WHERE indrelid = ANY (relations) AND indisunique AND indpred IS NULL AND attidentity = ''
			AND atttypid = ANY ('{int2, int4, int8, numeric}'::regtype[])
			AND NOT EXISTS (SELECT FROM pg_attrdef
				WHERE (adrelid, adnum) = (attrelid, attnum) AND quantadb_mm.sequence_use(adbin) IS NOT NULL)
			AND NOT EXISTS (SELECT FROM pg_constraint WHERE conrelid = attrelid AND conkey = ARRAY[attnum]
				AND contype = 'f'));
	reached numeric := known;
	further numeric;
BEGIN
	LOOP
		SELECT max(ceil(b.sign * quantadb_mm.query_table((k ->> 0)::oid, format(
			CASE b.sign WHEN 1 THEN 'SELECT max(%1$I) FROM ONLY %2$s WHERE %1$I <= %3$s'
				ELSE 'SELECT min(%1$I) FROM ONLY %2$s WHERE %1$I >= %3$s' END, k ->> 1, (k ->> 0)::oid::regclass,
			b.sign * least(reached + greatest(10000 * b.step, reached - known), b.high)))::numeric))
		INTO further FROM jsonb_array_elements(keys) k;
		EXIT WHEN (further > reached) IS NOT TRUE;
		IF further - known > div(b.high - known, 2) THEN
			RETURN known;
		END IF;
		reached := further;
	END LOOP;
	RETURN reached;
END
$$;
COMMENT ON FUNCTION quantadb_mm.last_in_keys IS 'the end of the unique values that follow a position of a sequence';

-- Nobody knows what the lost home has drawn last.  The gap is an estimate, so the user is told.
CREATE FUNCTION quantadb_mm.force_sequences(names text[]) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	moving regclass[] := ARRAY(SELECT quantadb_mm.moving_sequences(names));
	relations oid[] := ARRAY(SELECT relation FROM quantadb_mm.tables WHERE kind <> 'owned');
BEGIN
	PERFORM quantadb_mm.pass_position(s, known + least(10000 * b.step + 2 * coalesce(gain, 0), div(b.high - known, 10)))
	FROM unnest(moving) s LEFT JOIN quantadb_mm.home_positions ON sequence = s, quantadb_mm.bounds(s) b,
		quantadb_mm.last_in_keys(s, relations,
			greatest(reached, quantadb_mm.drawn(s), quantadb_mm.last_in_columns(s, relations))) known;
	IF moving <> '{}' THEN
		RAISE WARNING 'the old home can have drawn later values from sequences without a range' USING
			DETAIL = format('These continue after a gap, from the last value that this region has found: %s.',
				array_to_string(moving, ', ')),
			HINT = 'Compare them with the values in use, and call setval() if necessary.';
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.force_sequences IS 'continue the sequences of homes that have been forced here';
