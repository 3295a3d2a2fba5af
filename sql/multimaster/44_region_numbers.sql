-- Region numbers, and what peers tell each other about their sequences.
--
-- A region claims its number at each peer that it adds, and a new number at all its peers.  It takes a number only
-- if nobody has claimed it here.  Both steps insert into the same table under a lock, so two peers never have the
-- same number.  No peer is called while that lock is held, because the peer may be adding this region too.

CREATE FUNCTION quantadb_mm.current_number() RETURNS int
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT number FROM quantadb_mm.numbers JOIN quantadb_mm.local USING (region)
$$;
COMMENT ON FUNCTION quantadb_mm.current_number IS 'the number of this region; null if it has none';

CREATE FUNCTION quantadb_mm.known_numbers() RETURNS jsonb
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT coalesce(jsonb_object_agg(number, region), '{}') FROM quantadb_mm.numbers
$$;
COMMENT ON FUNCTION quantadb_mm.known_numbers IS 'the region of each number that is taken';

CREATE FUNCTION quantadb_mm.free_number(taken jsonb, preferred int, at_random bool) RETURNS int
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT n FROM generate_series(0, 15) n, quantadb_mm.region_name() here
	WHERE coalesce(taken ->> n::text, here) = here
	ORDER BY n IS DISTINCT FROM preferred, CASE WHEN at_random THEN gen_random_uuid() END, NOT taken ? n::text, n
	LIMIT 1
$$;
COMMENT ON FUNCTION quantadb_mm.free_number IS 'a number that no other region has; null if there is none';

CREATE FUNCTION quantadb_mm.take_number(number int) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET jit = off AS $$
DECLARE
	here text := @extschema@.quantadb_local_region();
BEGIN
	LOCK quantadb_mm.numbers IN SHARE ROW EXCLUSIVE MODE;
	IF quantadb_mm.current_number() IS DISTINCT FROM $1 THEN
		-- This waits for the transactions that are placing a sequence, which the next query has to see.
		DELETE FROM quantadb_mm.numbers WHERE region = here;
		IF FOUND AND current_setting('transaction_isolation') IN ('repeatable read', 'serializable') THEN
			RAISE feature_not_supported USING
				MESSAGE = format('cannot change the number of region "%s" at this isolation level', here),
				HINT = 'Add peers with default_transaction_isolation set to "read committed".';
		END IF;
		INSERT INTO quantadb_mm.numbers VALUES ($1, here);
		PERFORM quantadb_mm.place_sequence(sequence, NULL)
		FROM (SELECT sequence FROM quantadb_mm.tables t, quantadb_mm.ranged_columns(t)
			UNION SELECT relation FROM quantadb_mm.sequences WHERE quantadb_mm.is_loose(relation) ORDER BY 1) s;
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.take_number IS 'give this region a number, and move its sequences accordingly';

-- The row lock keeps the number until the end of the transaction.
CREATE FUNCTION quantadb_mm.own_number() RETURNS int
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
	PERFORM FROM quantadb_mm.numbers n JOIN quantadb_mm.local USING (region) FOR KEY SHARE OF n;
	IF NOT FOUND THEN
		LOCK quantadb_mm.numbers IN SHARE ROW EXCLUSIVE MODE;
	END IF;
	IF quantadb_mm.current_number() IS NULL THEN
		IF EXISTS (SELECT FROM quantadb_mm.peers)
			OR quantadb_mm.free_number(quantadb_mm.known_numbers(), NULL, false) IS NULL THEN
			RAISE object_not_in_prerequisite_state USING MESSAGE = 'this region has no number for its sequences',
				DETAIL = 'Its peers were added by an earlier version or before a restore, or 16 regions have a number.',
				HINT = 'Call quantadb_resync_peer() for any peer.';
		END IF;
		PERFORM quantadb_mm.take_number(quantadb_mm.free_number(quantadb_mm.known_numbers(), NULL, false));
	END IF;
	RETURN quantadb_mm.current_number();
END
$$;
COMMENT ON FUNCTION quantadb_mm.own_number IS 'the number of this region, which a region without peers can choose';

-- What a peer calls
-- A region that nobody relies on yet gives way.  The caller keeps its claim to the number that it still uses.
CREATE FUNCTION quantadb_mm.claim_number(claimant text, wanted int, in_use int, taken jsonb) RETURNS jsonb
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	here text := quantadb_mm.region_name();
BEGIN
	IF wanted IS NOT NULL THEN
		LOCK quantadb_mm.numbers IN SHARE ROW EXCLUSIVE MODE;
		IF NOT EXISTS (SELECT FROM quantadb_mm.peers)
			AND NOT EXISTS (SELECT FROM quantadb_mm.numbers WHERE region <> here) THEN
			PERFORM quantadb_mm.take_number(n) FROM quantadb_mm.free_number(
				taken || jsonb_build_object(wanted, claimant), quantadb_mm.current_number(), false) n
			WHERE n IS NOT NULL;
		END IF;
		DELETE FROM quantadb_mm.numbers WHERE region = claimant AND number <> wanted AND number <> in_use;
		INSERT INTO quantadb_mm.numbers VALUES (wanted, claimant) ON CONFLICT DO NOTHING;
	END IF;
	RETURN jsonb_build_object('own', quantadb_mm.current_number(), 'taken', quantadb_mm.known_numbers());
END
$$;
COMMENT ON FUNCTION quantadb_mm.claim_number IS 'record the number of a peer if it is free, and list the numbers';

-- Sequences can have other names in other regions, so a "mark" names a table and a column, with a position.
-- That of a loose sequence names the sequence.
CREATE FUNCTION quantadb_mm.marked_sequences(marks jsonb)
RETURNS TABLE (mark jsonb, relation regclass, sequence oid, is_number bool)
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT m, r, s.sequence, s.is_number FROM jsonb_array_elements(marks) m,
		coalesce((SELECT relation FROM quantadb_mm.tables WHERE name = m ->> 'name'), to_regclass(m ->> 'table')) r,
		quantadb_mm.sequences_of(r) s
	WHERE s.column_name = m ->> 'column' AND s.sequence IS NOT NULL
	UNION ALL
	SELECT m, NULL, seqrelid, false FROM jsonb_array_elements(marks) m
		JOIN pg_sequence ON seqrelid = to_regclass(m ->> 'sequence')
$$;
COMMENT ON FUNCTION quantadb_mm.marked_sequences IS 'the local sequence of each mark';

-- A sequence without a range goes on until its table is shared here too, so it gets some room.  One that has the
-- other region's range, from a dump with data or because the numbers were equal, can draw all of it.
CREATE FUNCTION quantadb_mm.fill_marks(marks jsonb, number int) RETURNS jsonb
LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off AS $$
	SELECT quantadb_mm.lock_key('quantadb_mm.log', 0, exclusive => false, wait => true);		-- see fetch_log()
	SELECT coalesce(jsonb_agg(mark || jsonb_build_object('used', greatest(quantadb_mm.used_position(sequence, $2),
		CASE WHEN is_number THEN quantadb_mm.stored_position(relation, mark ->> 'column', b.sign, $2) END,
		CASE WHEN b.number IS NULL THEN greatest(quantadb_mm.drawn(sequence), 0) +
			CASE quantadb_mm.last_position(sequence) WHEN 32767 THEN 100 ELSE 1000000 END
		WHEN b.number = $2 AND (
			quantadb_mm.drawn(sequence) >= (SELECT b.sign * seqstart FROM pg_sequence WHERE seqrelid = sequence)
			OR sequence IN (SELECT s.relation FROM quantadb_mm.sequences s)) THEN b.high END))), '[]')
	FROM quantadb_mm.marked_sequences(marks), quantadb_mm.bounds(sequence) b
$$;
COMMENT ON FUNCTION quantadb_mm.fill_marks IS 'add the positions beyond which the region with this number must draw';

CREATE FUNCTION quantadb_mm.pass_marks(marks jsonb) RETURNS void
LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off AS $$
	SELECT quantadb_mm.lock_key('quantadb_mm.log', 0, exclusive => false, wait => true);		-- see fetch_log()
	SELECT quantadb_mm.place_sequence(sequence, used) FROM (
		SELECT sequence, max((mark ->> 'used')::numeric) FROM quantadb_mm.marked_sequences(marks) GROUP BY 1 ORDER BY 1
	) m (sequence, used)
	WHERE EXISTS (SELECT FROM quantadb_mm.shared_users(m.sequence) t, quantadb_mm.ranged_columns(t) c
		WHERE c.sequence = m.sequence)
		OR quantadb_mm.is_loose(sequence) AND (quantadb_mm.sequence_problem(sequence)).problem IS NULL
$$;
COMMENT ON FUNCTION quantadb_mm.pass_marks IS 'make the sequences of shared tables continue beyond the marks';

-- Calling the peers
CREATE FUNCTION quantadb_mm.marks_of(t quantadb_mm.tables) RETURNS SETOF jsonb
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT DISTINCT jsonb_build_object('name', t.name, 'table', t.relation::text, 'column', column_name)
	FROM quantadb_mm.ranged_columns(t)
$$;
COMMENT ON FUNCTION quantadb_mm.marks_of IS 'the marks of a shared table, without positions';

CREATE FUNCTION quantadb_mm.claim_at(peer text, conninfo text, wanted int, taken jsonb) RETURNS jsonb
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT quantadb_mm.query(peer, conninfo, format('SELECT quantadb_mm.claim_number(%L, %L, %L, %L)',
		quantadb_mm.region_name(), wanted, quantadb_mm.current_number(), taken), 60000)::jsonb
$$;
COMMENT ON FUNCTION quantadb_mm.claim_at IS 'call claim_number() on a peer';

CREATE FUNCTION quantadb_mm.trade_marks(peer text, conninfo text, marks jsonb, own int) RETURNS jsonb
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	theirs jsonb := CASE WHEN marks IS NOT NULL THEN quantadb_mm.claim_at(peer, conninfo, NULL, NULL) END;
BEGIN
	IF theirs IS NULL THEN
		RETURN '[]';
	ELSIF theirs ->> 'own' IS NOT NULL THEN
		PERFORM quantadb_mm.query(peer, conninfo, format('SELECT quantadb_mm.pass_marks(%L)',
			quantadb_mm.fill_marks(marks, (theirs ->> 'own')::int)), 60000);
	END IF;
	RETURN quantadb_mm.query(peer, conninfo, format('SELECT quantadb_mm.fill_marks(%L, %s)', marks, own), 60000);
END
$$;
COMMENT ON FUNCTION quantadb_mm.trade_marks IS 'make a peer pass our marks, and return its own';

-- "peer" is one that is being added, or null.  Two regions that ask for the same number at the same time can both
-- be refused, so later attempts choose at random.  Nothing is written here before the last call of a peer.
CREATE FUNCTION quantadb_mm.agree_on_number(peer text, conninfo text) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET jit = off AS $$
DECLARE
	here text := quantadb_mm.region_name();
	marks jsonb := (SELECT jsonb_agg(m) FROM (
		SELECT quantadb_mm.marks_of(t) FROM quantadb_mm.tables t
		UNION ALL
		SELECT jsonb_build_object('sequence', relation::regclass::text) FROM quantadb_mm.sequences
		WHERE quantadb_mm.is_loose(relation)) marks (m));
	taken jsonb := coalesce(CASE WHEN peer IS NOT NULL AND quantadb_mm.current_number() IS NULL
		THEN quantadb_mm.claim_at(peer, conninfo, NULL, NULL) -> 'taken' END, '{}');
	wanted int;
	asked jsonb;					-- connection strings by peer
	answers jsonb;
	their_marks jsonb;
BEGIN
	FOR attempt IN 1..32 LOOP
		taken := taken || quantadb_mm.known_numbers() ||
			(SELECT coalesce(jsonb_object_agg(key, value), '{}') FROM jsonb_each_text(taken) WHERE value <> here);
		wanted := quantadb_mm.free_number(taken, quantadb_mm.current_number(), attempt > 2);
		IF wanted IS NULL AND quantadb_mm.current_number() IS NULL AND marks IS NULL THEN
			RETURN;					-- own_number() refuses the first sequence
		END IF;
		EXIT WHEN wanted IS NULL;
		SELECT coalesce(jsonb_object_agg(name, info), '{}') INTO asked FROM (
			SELECT peer, conninfo WHERE peer IS NOT NULL
			UNION ALL
			SELECT name, quantadb_mm.conninfo_of(name) FROM quantadb_mm.peers
			WHERE name IS DISTINCT FROM peer AND wanted IS DISTINCT FROM quantadb_mm.current_number()
				AND place = quantadb_mm.place()) p (name, info);
		SELECT jsonb_object_agg(key, quantadb_mm.claim_at(key, value, wanted, taken)) INTO answers
		FROM jsonb_each_text(asked);
		SELECT taken || coalesce(jsonb_object_agg(n.key, n.value), '{}') INTO taken
		FROM jsonb_each(answers) a, jsonb_each_text(a.value -> 'taken') n WHERE n.value <> here;
		CONTINUE WHEN taken ->> wanted::text <> here;
		SELECT jsonb_agg(m) INTO their_marks
		FROM jsonb_each_text(asked), jsonb_array_elements(quantadb_mm.trade_marks(key, value, marks, wanted)) m;
		BEGIN
			LOCK quantadb_mm.numbers IN SHARE ROW EXCLUSIVE MODE;
			IF quantadb_mm.known_numbers() ->> wanted::text <> here THEN
				RAISE SQLSTATE 'QN001';		-- releases the lock
			END IF;
			PERFORM quantadb_mm.take_number(wanted);
			INSERT INTO quantadb_mm.numbers SELECT (value ->> 'own')::int, key FROM jsonb_each(answers)
			WHERE value ->> 'own' IS NOT NULL ON CONFLICT DO NOTHING;
			PERFORM quantadb_mm.pass_marks(their_marks);
			RETURN;
		EXCEPTION WHEN SQLSTATE 'QN001' THEN
			CONTINUE;
		END;
	END LOOP;
	RAISE program_limit_exceeded USING MESSAGE = 'could not find a number for the sequences of this region',
		DETAIL = 'At most 16 regions can have one, including those that have been removed.',
		HINT = 'Call quantadb_free_region_number() for a removed region, or give the new region its name.';
END
$$;
COMMENT ON FUNCTION quantadb_mm.agree_on_number IS 'make sure that this region has a number that no peer has';

-- With "peers" null, no peer is contacted, and no other region may have used the sequences without a range.
CREATE FUNCTION quantadb_mm.settle_marks(marks jsonb, peers jsonb) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp SET jit = off AS $$
	SELECT quantadb_mm.pass_marks(marks);
	SELECT count(quantadb_mm.pass_marks(
		quantadb_mm.trade_marks(name, quantadb_mm.conninfo_of(name), marks, quantadb_mm.own_number())))
	FROM jsonb_object_keys(peers) name WHERE marks IS NOT NULL;
$$;
COMMENT ON FUNCTION quantadb_mm.settle_marks IS 'place the marked sequences beyond the values that any region has used';

CREATE FUNCTION quantadb_mm.arrange_sequences(t quantadb_mm.tables, peers jsonb) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET jit = off AS $$
BEGIN
	IF t.kind = 'owned' THEN
		PERFORM quantadb_mm.release_sequences(ARRAY(SELECT sequence FROM quantadb_mm.sequences_of(t.relation)));
		RETURN;
	END IF;
	IF peers <> '{}' AND quantadb_mm.current_number() IS NULL THEN
		PERFORM quantadb_mm.agree_on_number(NULL, NULL);
	END IF;
	INSERT INTO quantadb_mm.ranged_tables VALUES (t.id) ON CONFLICT DO NOTHING;
	IF NOT quantadb_mm.is_migrating(t.relation) THEN
		PERFORM quantadb_mm.settle_marks((SELECT jsonb_agg(m) FROM quantadb_mm.marks_of(t) m), peers);
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.arrange_sequences IS 'give the sequences of a newly shared table ranges of this region';

-- Freeing a number.  Its next holder continues beyond the stored values of its ranges; see fill_marks().
CREATE FUNCTION quantadb_mm.drop_claims(region text) RETURNS bool
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off AS $$
DECLARE
	here text := quantadb_mm.region_name();
	c record;
BEGIN
	LOCK quantadb_mm.numbers IN SHARE ROW EXCLUSIVE MODE;
	IF region = here OR region IN (SELECT name FROM quantadb_mm.peers UNION SELECT s.region FROM quantadb_mm.slots s
			UNION SELECT peer FROM quantadb_mm.holds) THEN
		RAISE object_in_use USING MESSAGE = format('region "%s" is still in use in region "%s"', region, here),
			HINT = 'Call quantadb_remove_peer() in all regions first, and apply or discard its held changes.';
	END IF;
	FOR c IN SELECT t.relation, column_name FROM quantadb_mm.tables t, quantadb_mm.ranged_columns(t) WHERE NOT is_number
	LOOP
		RAISE feature_not_supported USING MESSAGE = format('cannot free the number of region "%s"', region),
			DETAIL = format('Column "%s" of table %s is not numeric, so the values in use are unknown.',
				c.column_name, c.relation);
	END LOOP;
	DELETE FROM quantadb_mm.numbers n WHERE n.region = $1;
	RETURN FOUND;
END
$$;
COMMENT ON FUNCTION quantadb_mm.drop_claims IS 'forget the number of a removed region; returns whether it had one';

-- A claim that remains after an error still keeps the number from being used, so the call can be repeated.
CREATE FUNCTION @extschema@.quantadb_free_region_number(region text) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	known bool;
	peer text;
BEGIN
	PERFORM quantadb_mm.check_caller(region);
	BEGIN
		known := quantadb_mm.drop_claims(region);
		RAISE SQLSTATE 'QN001';		-- releases the lock before we call the peers
	EXCEPTION WHEN SQLSTATE 'QN001' THEN
		NULL;
	END;
	FOR peer IN SELECT name FROM quantadb_mm.peers ORDER BY 1 LOOP
		IF quantadb_mm.ask(peer, format('SELECT quantadb_mm.drop_claims(%L)', region), 60000)::bool THEN
			known := true;
		END IF;
	END LOOP;
	IF NOT known THEN
		RAISE undefined_object USING MESSAGE = format('region "%s" has no number', region),
			DETAIL = format('These regions have one: %s.',
				(SELECT string_agg(n.region, ', ' ORDER BY number) FROM quantadb_mm.numbers n));
	END IF;
	PERFORM quantadb_mm.drop_claims(region);
END
$$;
COMMENT ON FUNCTION @extschema@.quantadb_free_region_number IS
	'let a new region have the number, and thus the ranges, of one that all regions have removed';
