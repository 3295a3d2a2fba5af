-- Moving a sequence into a range of this region, and keeping it there.  Nothing here contacts a peer.

CREATE FUNCTION quantadb_mm.query_table(relation regclass, query text) RETURNS text
AS 'MODULE_PATHNAME', 'qdb_sql_query_table' LANGUAGE C STRICT;
COMMENT ON FUNCTION quantadb_mm.query_table IS 'the one value of a query, with the privileges of a table''s owner';

-- Each round skips to an earlier range of the region, so that an index on the column is read in a few places only.
CREATE FUNCTION quantadb_mm.stored_position(relation regclass, column_name text, sign int, number int)
RETURNS numeric LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	bound numeric := 9223372036854775807;
	p numeric;
BEGIN
	WHILE bound IS NOT NULL LOOP
		p := ceil(sign * quantadb_mm.query_table(relation, format(
			CASE sign WHEN 1 THEN 'SELECT max(%1$I) FROM ONLY %2$s WHERE %1$I <= %3$s'
				ELSE 'SELECT min(%1$I) FROM ONLY %2$s WHERE %1$I >= -%3$s' END,
			column_name, relation, bound))::numeric);
		IF (quantadb_mm.range_at(p)).number = number THEN
			RETURN p;
		END IF;
		bound := (quantadb_mm.nearest_range(p, number, false)).high;
	END LOOP;
	RETURN NULL;
END
$$;
COMMENT ON FUNCTION quantadb_mm.stored_position IS 'the last position in a column that belongs to a region';

-- Rows from before the sharing, and rows with explicit values, can lie in any range.
CREATE FUNCTION quantadb_mm.used_position(sequence oid, number int) RETURNS numeric
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT greatest((SELECT earlier FROM quantadb_mm.sequences WHERE relation = $1),
		max(quantadb_mm.stored_position(t.relation, c.column_name, (quantadb_mm.bounds($1)).sign, $2)))
	FROM quantadb_mm.shared_users($1) t, quantadb_mm.ranged_columns(t) c WHERE c.sequence = $1 AND c.is_number
$$;
COMMENT ON FUNCTION quantadb_mm.used_position IS 'the position beyond which a region has to draw, as known here';

-- A rest of less than a quarter is taken only if nothing else is left.
CREATE FUNCTION quantadb_mm.choose_range(sequence oid, used numeric, number int) RETURNS quantadb_mm.value_range
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT r.* FROM quantadb_mm.bounds($1) b, quantadb_mm.last_position($1) last,
		quantadb_mm.nearest_range(used + 1, $3, true) first,
		unnest(ARRAY[first, quantadb_mm.nearest_range(first.high + 1, $3, true)]) r
	WHERE r.high <= last AND greatest(used, r.low - 1) + b.step <= r.high
	ORDER BY r.high - used < (r.high - r.low) / 4, r.low LIMIT 1
$$;
COMMENT ON FUNCTION quantadb_mm.choose_range IS 'the range in which a sequence continues; null if none is left';

CREATE FUNCTION quantadb_mm.lock_sequence(sequence oid) RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_lock_sequence' LANGUAGE C STRICT;
COMMENT ON FUNCTION quantadb_mm.lock_sequence IS 'take the lock of ALTER SEQUENCE';

CREATE FUNCTION quantadb_mm.restart_sequence(sequence oid, minimum bigint, maximum bigint, start bigint) RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_restart_sequence' LANGUAGE C STRICT;
COMMENT ON FUNCTION quantadb_mm.restart_sequence IS 'set the bounds and the next value of a sequence, without cycling';

-- Unlike setval(), restart_sequence() is transactional, and discards the values that sessions have cached.
CREATE FUNCTION quantadb_mm.place_sequence(sequence oid, used numeric) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET jit = off AS $$
DECLARE
	own int := quantadb_mm.own_number();
	b record := quantadb_mm.bounds(sequence);
	is_new bool := NOT EXISTS (SELECT FROM quantadb_mm.sequences WHERE relation = sequence);
	r quantadb_mm.value_range;
BEGIN
	used := greatest(used, quantadb_mm.used_position(sequence, own), quantadb_mm.skipped_positions(sequence));
	IF b.number = own AND NOT is_new AND used < b.high AND used <= quantadb_mm.drawn(sequence) THEN
		RETURN;
	END IF;
	INSERT INTO quantadb_mm.sequences VALUES (sequence, b.type, 0, false)
	ON CONFLICT (relation) DO UPDATE SET type = excluded.type;

	PERFORM quantadb_mm.lock_sequence(sequence);
	PERFORM quantadb_mm.check_snapshot();
	b := quantadb_mm.bounds(sequence);
	IF b.number IS NULL OR b.number = own THEN
		used := greatest(used, quantadb_mm.drawn(sequence));
	END IF;
	UPDATE quantadb_mm.sequences SET earlier = quantadb_mm.drawn(sequence)
	WHERE relation = sequence AND is_new AND b.number IS NULL;
	r := quantadb_mm.choose_range(sequence, used, own);
	IF r IS NULL THEN
		RAISE sequence_generator_limit_exceeded USING
			MESSAGE = format('sequence %s has no range left for this region', sequence::regclass),
			HINT = 'Change the sequence, its columns and the columns that reference them to bigint.';
	END IF;
	PERFORM quantadb_mm.restart_sequence(sequence,
		least(b.sign * r.low, b.sign * r.high)::bigint, greatest(b.sign * r.low, b.sign * r.high)::bigint,
		(b.sign * (greatest(used, r.low - 1) + b.step))::bigint);
	PERFORM quantadb_mm.announce_range(sequence);
END
$$;
COMMENT ON FUNCTION quantadb_mm.place_sequence IS 'make a sequence continue in a range of ours, beyond a position';

-- A restored region may have drawn from later ranges than its backup knows.  Deleted keys count as used.
CREATE FUNCTION quantadb_mm.continue_sequences(t quantadb_mm.tables) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp SET jit = off AS $$
	SELECT quantadb_mm.place_sequence(c.sequence, (
		SELECT max(p) FROM quantadb_mm.versions, LATERAL (
			SELECT ceil(b.sign * (nullif(coalesce(long_key, key), '')::jsonb ->> c.column_name)::numeric)) k (p)
		WHERE c.is_number AND table_id = t.id AND NOT live AND (quantadb_mm.range_at(p)).number = own))
	FROM quantadb_mm.ranged_columns(t) c, quantadb_mm.bounds(c.sequence) b, quantadb_mm.current_number() own
	WHERE own IS NOT NULL
$$;
COMMENT ON FUNCTION quantadb_mm.continue_sequences IS 'skip the values of this region that a copy has brought back';

-- A migration that copies rows brings our old keys into a table with a new sequence, and its setval() is local.
-- Only the rest of the current range matters, because place_sequence() examines each later one.  A column without an
-- index may repeat values, and would have to be read whole.
CREATE FUNCTION quantadb_mm.pass_copied_values(t quantadb_mm.tables) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET jit = off AS $$
DECLARE
	c record;
BEGIN
	FOR c IN SELECT * FROM quantadb_mm.ranged_columns(t) r, quantadb_mm.bounds(r.sequence) b
		WHERE r.is_number AND b.number = quantadb_mm.current_number()
			AND quantadb_mm.is_indexed(t.relation, r.column_name)
	LOOP
		CONTINUE WHEN quantadb_mm.query_table(t.relation, format(
			CASE c.sign WHEN 1 THEN 'SELECT max(%1$I) FROM ONLY %2$s WHERE %1$I > %3$s AND %1$I <= %4$s'
				ELSE 'SELECT min(%1$I) FROM ONLY %2$s WHERE %1$I < %3$s AND %1$I >= %4$s' END,
			c.column_name, t.relation, c.sign * quantadb_mm.drawn(c.sequence), c.sign * c.high)) IS NULL;
		BEGIN
			PERFORM quantadb_mm.place_sequence(c.sequence, NULL);
		EXCEPTION WHEN sequence_generator_limit_exceeded THEN
			RAISE WARNING 'sequence % can draw values that table % has', c.sequence::regclass, t.relation
				USING DETAIL = 'The rows reach into the last range of this region.';
		END;
	END LOOP;
END
$$;
COMMENT ON FUNCTION quantadb_mm.pass_copied_values IS 'make the sequences of a table skip the values of its rows';

CREATE FUNCTION quantadb_mm.pass_rows(t quantadb_mm.tables) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT CASE t.kind WHEN 'owned' THEN quantadb_mm.advance_sequences(t, only_indexed => true)
		ELSE quantadb_mm.pass_copied_values(t) END
$$;
COMMENT ON FUNCTION quantadb_mm.pass_rows IS 'before a table becomes writable, make its sequences skip its rows';

CREATE FUNCTION quantadb_mm.is_within_keys(sequence oid, p numeric) RETURNS bool
LANGUAGE sql SET search_path = pg_catalog, pg_temp SET jit = off AS $$
	SELECT EXISTS (SELECT FROM quantadb_mm.bounds($1) b, quantadb_mm.shared_users($1) t, quantadb_mm.ranged_columns(t) c
		WHERE CASE WHEN c.sequence = $1 AND c.is_number THEN p - b.step <= b.sign * quantadb_mm.query_table(t.relation,
			format('SELECT %s(%I) FROM ONLY %s', CASE b.sign WHEN 1 THEN 'max' ELSE 'min' END, c.column_name,
				t.relation))::numeric END)
$$;
COMMENT ON FUNCTION quantadb_mm.is_within_keys IS 'whether a position is at most one step beyond the stored values';

-- Plans call these instead of setval(); see multimaster/set_value.c.
CREATE FUNCTION quantadb_mm.set_value(sequence regclass, value bigint) RETURNS bigint
AS 'MODULE_PATHNAME', 'qdb_sql_set_value' LANGUAGE C STRICT;
COMMENT ON FUNCTION quantadb_mm.set_value(regclass, bigint) IS 'setval(), with pass_value() outside the bounds';

CREATE FUNCTION quantadb_mm.set_value(sequence regclass, value bigint, is_called bool) RETURNS bigint
AS 'MODULE_PATHNAME', 'qdb_sql_set_value' LANGUAGE C STRICT;
COMMENT ON FUNCTION quantadb_mm.set_value(regclass, bigint, bool) IS 'setval(), with pass_value() outside the bounds';

-- The caller wants values that no row has.  Passing another region's greatest key would use up a range each time.
-- A value beyond all keys may be meant as a lower limit, so it is accepted only in a range of ours.
CREATE FUNCTION quantadb_mm.pass_value(caller oid, sequence oid, value bigint, is_called bool) RETURNS bool
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET jit = off AS $$
DECLARE
	b record := quantadb_mm.bounds(sequence);
	wanted numeric := b.sign * value::numeric;
	used numeric := wanted - CASE WHEN is_called THEN 0 ELSE b.step END;
BEGIN
	IF (b.number = quantadb_mm.current_number() AND sequence IN (SELECT relation FROM quantadb_mm.sequences)
			AND pg_has_role(caller, (SELECT relowner FROM pg_class WHERE oid = sequence), 'USAGE')) IS NOT TRUE
		OR NOT quantadb_mm.needs_range(sequence) THEN
		RETURN false;
	ELSIF wanted < b.low OR (quantadb_mm.range_at(wanted)).number = b.number THEN
		PERFORM quantadb_mm.place_sequence(sequence, used);
	ELSIF quantadb_mm.is_within_keys(sequence, wanted) THEN
		PERFORM quantadb_mm.place_sequence(sequence, NULL);
	ELSE
		RETURN false;
	END IF;
	RAISE NOTICE 'sequence % continues with %, in a range of this region',
		sequence::regclass, b.sign * (quantadb_mm.drawn(sequence) + b.step);
	RETURN true;
END
$$;
COMMENT ON FUNCTION quantadb_mm.pass_value IS 'stand in for a setval() outside the range; false if that has to fail';

-- Within its bounds, a sequence can do no harm to another region.
CREATE FUNCTION quantadb_mm.review_sequence(sequence oid) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	b record := quantadb_mm.bounds(sequence);
	known quantadb_mm.sequences := (SELECT s FROM quantadb_mm.sequences s WHERE relation = sequence);
BEGIN
	IF NOT quantadb_mm.needs_range(sequence) THEN
		PERFORM quantadb_mm.release_sequences(ARRAY[sequence]);
	-- A new type replaces a bound that was the limit of the old type.
	ELSIF b.cycles OR NOT b.logged OR (b.number IS DISTINCT FROM quantadb_mm.current_number()
		AND (b.type = known.type OR b.high < quantadb_mm.last_position(sequence))) THEN
		RAISE feature_not_supported USING
			MESSAGE = format('cannot alter sequence %s of a shared table in this way', sequence::regclass),
			DETAIL = 'It must stay logged and within a range of this region, and must not cycle.',
			HINT = 'To get more values, call quantadb_next_range(), or change the column and the sequence to bigint.';
	ELSIF b.type <> known.type THEN
		UPDATE quantadb_mm.sequences SET type = b.type WHERE relation = sequence;
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.review_sequence IS 'refuse a command that has freed a sequence from its range';

-- A database without a number may be in the middle of pg_restore.  It gets its ranges when it adds a peer.
-- A new sequence of a migration gets its range at the end.  A sequence may have got another name.
CREATE FUNCTION quantadb_mm.follow_sequences(affected oid[]) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET jit = off AS $$
DECLARE
	own int := quantadb_mm.current_number();
	s oid;
BEGIN
	IF EXISTS (SELECT FROM quantadb_mm.sequences WHERE moving) THEN
		RETURN;
	END IF;
	PERFORM quantadb_mm.review_sequence(relation) FROM quantadb_mm.sequences WHERE relation = ANY (affected);

	-- A loose sequence can become the default of an owned table.
	PERFORM quantadb_mm.release_sequences(ARRAY(SELECT sequence FROM quantadb_mm.sequences_of(relation)))
	FROM quantadb_mm.tables WHERE relation = ANY (affected) AND kind = 'owned';
	FOR s IN
		SELECT DISTINCT c.sequence FROM (
			SELECT id FROM quantadb_mm.tables WHERE relation = ANY (affected)
			UNION
			SELECT u.id FROM pg_sequence, quantadb_mm.shared_users(seqrelid) u WHERE seqrelid = ANY (affected)
		) named JOIN quantadb_mm.tables t USING (id), quantadb_mm.ranged_columns(t) c, quantadb_mm.bounds(c.sequence) b
		WHERE CASE WHEN own IS NULL THEN b.number IS NULL AND c.column_name = ANY (t.key)
			WHEN c.sequence NOT IN (SELECT relation FROM quantadb_mm.sequences)
				THEN NOT quantadb_mm.is_migrating(t.relation)
			ELSE b.number IS DISTINCT FROM own OR b.high <= quantadb_mm.skipped_positions(c.sequence) END
		UNION
		SELECT relation FROM quantadb_mm.sequences, quantadb_mm.bounds(relation) b
		WHERE relation = ANY (affected) AND b.number IS DISTINCT FROM own AND own IS NOT NULL
		ORDER BY 1
	LOOP
		PERFORM quantadb_mm.place_sequence(s, NULL);
	END LOOP;
	PERFORM quantadb_mm.announce_range(relation) FROM quantadb_mm.sequences WHERE relation = ANY (affected);
	PERFORM quantadb_mm.check_table_sequences(t, true) FROM quantadb_mm.tables t
	WHERE CASE WHEN relation = ANY (affected) AND own IS NOT NULL THEN NOT quantadb_mm.is_replicated(relation) END;
END
$$;
COMMENT ON FUNCTION quantadb_mm.follow_sequences IS 'after DDL on these relations, arrange new and widened sequences';

CREATE FUNCTION quantadb_mm.forget_sequences() RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	DELETE FROM quantadb_mm.sequences USING pg_event_trigger_dropped_objects()
	WHERE relation = objid AND object_type = 'sequence';
$$;
COMMENT ON FUNCTION quantadb_mm.forget_sequences IS 'remove the entries of the sequences that a command has dropped';

-- Nothing moves such a sequence on any longer, so it would fail at the end of its range.
CREATE FUNCTION quantadb_mm.release_sequences(sequences oid[]) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	s oid;
	b record;
	last numeric;
	next numeric;
BEGIN
	FOR s IN DELETE FROM quantadb_mm.sequences q WHERE relation = ANY ($1)
		AND NOT quantadb_mm.needs_range(q.relation) RETURNING relation
	LOOP
		PERFORM quantadb_mm.lock_sequence(s);
		b := quantadb_mm.bounds(s);
		last := (SELECT 2::numeric ^ (8 * typlen - 1) - 1 FROM pg_type WHERE oid = b.type);
		next := quantadb_mm.drawn(s) + b.step;
		PERFORM quantadb_mm.restart_sequence(s, least(b.sign, b.sign * last)::bigint,
			greatest(b.sign, b.sign * last)::bigint, (b.sign * next)::bigint)
		WHERE b.number IS NOT NULL AND next <= last;
	END LOOP;
END
$$;
COMMENT ON FUNCTION quantadb_mm.release_sequences IS 'remove the ranges of the sequences that no shared table uses';

-- Monitoring, and further ranges
CREATE FUNCTION quantadb_mm.get_sequences() RETURNS TABLE (sequence regclass, region_number int, first_value bigint,
	last_value bigint, values_left bigint, percent_left numeric, has_next_range bool)
LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off AS $$
	SELECT relation::regclass, b.number, (b.sign * b.low)::bigint, (b.sign * b.high)::bigint, div(rest, b.step)::bigint,
		round(100 * rest / (b.high - b.low + 1), 1),
		(quantadb_mm.choose_range(relation, b.high, b.number)).low IS NOT NULL
	FROM (SELECT relation FROM quantadb_mm.sequences s WHERE quantadb_mm.needs_range(s.relation) OFFSET 0) s,
		quantadb_mm.bounds(relation) b,
		LATERAL (SELECT b.high - b.sign * quantadb_mm.peek_sequence(relation, b.sign * b.step) OFFSET 0) d (rest)
	WHERE b.number IS NOT NULL
$$;
COMMENT ON FUNCTION quantadb_mm.get_sequences IS 'the rows of quantadb_sequences';

CREATE VIEW @extschema@.quantadb_sequences AS SELECT * FROM quantadb_mm.get_sequences();
COMMENT ON VIEW @extschema@.quantadb_sequences IS
	'the range from which this region draws each sequence of the shared tables';

CREATE FUNCTION @extschema@.quantadb_next_range(sequence regclass, large bool) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET jit = off AS $$
BEGIN
	IF NOT EXISTS (SELECT FROM quantadb_mm.shared_users($1) t, quantadb_mm.ranged_columns(t) c WHERE c.sequence = $1)
		AND NOT ($1 IN (SELECT relation FROM quantadb_mm.sequences) AND quantadb_mm.is_loose($1)) THEN
		RAISE undefined_object USING MESSAGE = format('%s is not a sequence with a range', $1),
			HINT = 'The view quantadb_sequences lists those sequences.';
	END IF;
	PERFORM quantadb_mm.place_sequence($1,
		greatest(CASE WHEN number IS NOT NULL THEN high END, CASE WHEN large THEN 2147483647 END))
	FROM quantadb_mm.bounds($1);
END
$$;
COMMENT ON FUNCTION @extschema@.quantadb_next_range(regclass, bool) IS
	'make a sequence continue in the next range of this region, optionally in one beyond the values of integer';

CREATE FUNCTION @extschema@.quantadb_next_range(sequence regclass) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT @extschema@.quantadb_next_range(sequence, false)
$$;
COMMENT ON FUNCTION @extschema@.quantadb_next_range(regclass) IS
	'make a sequence continue in the next range of this region';

-- Clients queue behind a waiting ALTER SEQUENCE, so it gives up soon.  The peer worker tries again, and the
-- metric reports a sequence that stays low.  One sequence per transaction keeps the lock short.
CREATE FUNCTION quantadb_mm.renew_ranges() RETURNS bigint
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET lock_timeout = '200ms' AS $$
DECLARE
	s record;
BEGIN
	-- The search for next ranges costs many times more than this.
	IF NOT EXISTS (SELECT FROM quantadb_mm.sequences, quantadb_mm.bounds(relation) b
		WHERE 10 * (b.high - b.sign * quantadb_mm.peek_sequence(relation, b.sign * b.step)) <= b.high - b.low + 1) THEN
		RETURN 0;
	END IF;
	FOR s IN SELECT * FROM quantadb_mm.get_sequences() WHERE percent_left < 10 AND has_next_range ORDER BY percent_left
	LOOP
		BEGIN
			PERFORM quantadb_mm.place_sequence(s.sequence, abs(s.last_value));
			RETURN 1;
		EXCEPTION WHEN lock_not_available OR sequence_generator_limit_exceeded OR insufficient_privilege THEN
			RAISE LOG 'could not move sequence % to its next range: %', s.sequence, SQLERRM;
		END;
	END LOOP;
	RETURN 0;
END
$$;
COMMENT ON FUNCTION quantadb_mm.renew_ranges IS 'move one nearly exhausted sequence on; returns how many were moved';

CREATE FUNCTION quantadb_mm.low_sequences() RETURNS bigint
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT count(*) FROM quantadb_mm.get_sequences() WHERE percent_left < 10 OR NOT has_next_range
$$;
COMMENT ON FUNCTION quantadb_mm.low_sequences IS 'the metric of sequences that are running out';
