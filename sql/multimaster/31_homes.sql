-- The home of a table or a schema, and its moves.  core/multimaster/home_term.h explains terms.
--
-- A transaction that writes as the home locks quantadb_mm.homes in ROW SHARE mode.  Whatever takes the
-- home away from this region locks it in EXCLUSIVE mode.

CREATE FUNCTION quantadb_mm.first_term(era int, seed text) RETURNS text
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT lpad(era::text, 6, '0') || '-' || left(quantadb_mm.digest(seed), 8) || '-00000000'
$$;
COMMENT ON FUNCTION quantadb_mm.first_term IS 'the term with which an era begins';

CREATE FUNCTION quantadb_mm.may_write(h quantadb_mm.homes) RETURNS bool
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT coalesce(h.region = quantadb_mm.region_name() AND h.place = quantadb_mm.place(), false)
$$;
COMMENT ON FUNCTION quantadb_mm.may_write IS 'whether this region is the home, and has all writes of the earlier homes';

CREATE FUNCTION quantadb_mm.home_of(name text) RETURNS quantadb_mm.homes
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT h FROM quantadb_mm.homes h WHERE h.name = $1
$$;
COMMENT ON FUNCTION quantadb_mm.home_of IS 'the home of a shared table, or of "schema NAME"; null if it has none';

CREATE FUNCTION quantadb_mm.current_name(name text) RETURNS text
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT coalesce((SELECT relation::text FROM quantadb_mm.tables t WHERE t.name = $1), $1)
$$;
COMMENT ON FUNCTION quantadb_mm.current_name IS 'what users call the table or schema that is shared under this name';

CREATE FUNCTION quantadb_mm.send_home(kind "char", name text, data jsonb) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT quantadb_mm.send(quantadb_mm.region_name(), '', kind, name,
		coalesce((SELECT sharing FROM quantadb_mm.tables t WHERE t.name = $2 AND t.kind = 'home'), 'home'), NULL, data)
$$;
COMMENT ON FUNCTION quantadb_mm.send_home IS 'send a message that stays in order with the changes of all home tables';

CREATE FUNCTION quantadb_mm.send_term(name text, event text, previous text DEFAULT NULL) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT quantadb_mm.send_home('t', name, jsonb_build_object('event', event, 'home', region, 'term', term,
		'previous', previous))
	FROM quantadb_mm.homes h WHERE h.name = $1
$$;
COMMENT ON FUNCTION quantadb_mm.send_term IS 'tell the peers that a term has been "moved" to, "taken", or "announced"';

CREATE FUNCTION quantadb_mm.require_copy(name text, doubtful bool) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	UPDATE quantadb_mm.homes h
	SET copy_due = true, doubtful = h.doubtful OR $2, copied = NULL, retry_at = NULL, failure = NULL
	WHERE h.name = $1 AND NOT quantadb_mm.may_write(h);
	SELECT quantadb_mm.reload(), quantadb_mm.wake_worker();
$$;
COMMENT ON FUNCTION quantadb_mm.require_copy IS
	'have the peer worker replace our copy of a home table, or fetch the DDL of a schema';

-- The next home can answer before the commit of hand_over() is visible here.  The lock waits for that.
CREATE FUNCTION quantadb_mm.home_before(name text, term text) RETURNS quantadb_mm.homes
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	h quantadb_mm.homes := quantadb_mm.home_of(name);
BEGIN
	IF h.term < term AND quantadb_mm.may_write(h) THEN
		LOCK quantadb_mm.homes IN EXCLUSIVE MODE;
		h := quantadb_mm.home_of(name);
	END IF;
	RETURN h;
END
$$;
COMMENT ON FUNCTION quantadb_mm.home_before IS
	'like home_of(), but first stop the writers if this term would take the home from this region';

-- We have not seen every change before this term, so it does not let us write even if it names this region.
CREATE FUNCTION quantadb_mm.adopt_term(name text, home text, term text) RETURNS bool
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	h quantadb_mm.homes := quantadb_mm.home_before(name, term);
BEGIN
	IF (h.term < term) IS NOT TRUE THEN
		RETURN false;
	ELSIF quantadb_mm.may_write(h) THEN
		RAISE WARNING 'region "%" has taken the home of % from this region', home, quantadb_mm.current_name(name)
			USING HINT = 'Writes that it did not receive will appear in quantadb_conflicts.';
	END IF;
	UPDATE quantadb_mm.homes o SET region = home, term = $3, place = NULL WHERE o.name = $1 AND o.term < $3;
	PERFORM quantadb_mm.require_copy(name, left(h.term, 15) <> left(term, 15));
	RETURN true;
END
$$;
COMMENT ON FUNCTION quantadb_mm.adopt_term IS 'skip to a term if it is later than ours; returns whether it is';

-- A move to this region may still be on its way.
CREATE FUNCTION quantadb_mm.adopt_terms(theirs jsonb, names text[]) RETURNS bigint
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT count(*) FILTER (WHERE quantadb_mm.adopt_term(h.name, p ->> 'region', p ->> 'term'))
	FROM quantadb_mm.homes h
		LEFT JOIN quantadb_mm.tables t USING (name), LATERAL (SELECT theirs -> 'homes' -> h.name) peer (p)
	WHERE h.name = ANY (names) AND t.since IS NOT DISTINCT FROM theirs -> 'options' -> h.name ->> 'since'
		AND (p ->> 'region' <> quantadb_mm.region_name() OR h.copy_due OR left(p ->> 'term', 15) <> left(h.term, 15))
$$;
COMMENT ON FUNCTION quantadb_mm.adopt_terms IS
	'adopt the later terms in the description of a peer; returns their number';

-- An error holds the sender's later messages until the changes of the previous home have arrived.
CREATE FUNCTION quantadb_mm.receive_term(name text, data jsonb) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	h quantadb_mm.homes := quantadb_mm.home_before(name, data ->> 'term');
	takes bool := data ->> 'home' = quantadb_mm.region_name() AND NOT h.copy_due;
BEGIN
	IF (h.term < data ->> 'term') IS NOT TRUE THEN
		RETURN;
	ELSIF h.term = data ->> 'previous' THEN
		UPDATE quantadb_mm.homes o SET region = data ->> 'home', term = data ->> 'term', copied = NULL, retry_at = NULL,
			place = CASE WHEN takes THEN quantadb_mm.place() END
		WHERE o.name = $1 AND (o.term, o.copy_due) = (h.term, h.copy_due);
		IF NOT FOUND THEN
			PERFORM quantadb_mm.receive_term(name, data);
		ELSIF takes THEN
			PERFORM quantadb_mm.pass_copied_values(t) FROM quantadb_mm.tables t WHERE t.name = $1;
			PERFORM quantadb_mm.send_term(name, 'taken');
		END IF;
		PERFORM quantadb_mm.reload();
	ELSIF data ->> 'event' = 'announced' OR h.copy_due OR h.region NOT IN (SELECT p.name FROM quantadb_mm.peers p) THEN
		PERFORM quantadb_mm.adopt_term(name, data ->> 'home', data ->> 'term');
	ELSE
		RAISE object_not_in_prerequisite_state USING
			MESSAGE = format('the move of %s from region "%s" has not arrived yet',
				quantadb_mm.current_name(name), h.region),
			HINT = format('The changes continue after those of region "%s", or when that peer is removed.', h.region);
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.receive_term IS 'follow a move of a home';

CREATE FUNCTION quantadb_mm.receive_home_message(origin text, kind "char", name text, sharing text, data jsonb)
RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	t quantadb_mm.tables := (SELECT s FROM quantadb_mm.tables s WHERE s.name = $3);
BEGIN
	-- A peer can answer quantadb_share() before its commit is visible here.
	IF kind = 'd' AND t.id IS NULL THEN
		PERFORM quantadb_mm.await_lockers('quantadb_mm.tables'::regclass);
		t := (SELECT s FROM quantadb_mm.tables s WHERE s.name = $3);
	END IF;
	IF origin = quantadb_mm.region_name() OR t.since IS DISTINCT FROM substring(sharing FROM ' since (.*)') THEN
		RETURN;
	ELSIF kind = 't' THEN
		PERFORM quantadb_mm.receive_term(name, data);
	ELSIF kind = 'z' THEN
		PERFORM quantadb_mm.receive_unfence((data ->> 'token')::uuid);
	ELSIF kind = 's' THEN
		PERFORM quantadb_mm.store_range(data);
	ELSIF kind IN ('l', 'a') THEN
		PERFORM quantadb_mm.receive_log(s.name, kind, data) FROM quantadb_mm.active_schemas s WHERE s.key = $3;
	ELSIF t.id IS NULL THEN
		RETURN;
	ELSIF kind = 'd' AND quantadb_mm.replicated_schema(t.relation) IS NOT NULL THEN
		-- The log orders the changes.  The sender may be ahead of us or behind.
		PERFORM quantadb_mm.record_description(t, origin, data);
	ELSIF kind = 'd' AND sharing <> t.sharing THEN
		RAISE object_not_in_prerequisite_state USING
			MESSAGE = format('table "%s" is shared differently in region "%s"', name, origin),
			DETAIL = format('It is "%s" there, and "%s" here.', sharing, t.sharing),
			HINT = 'Call quantadb_unshare() in both regions, wait for the peers, and share the table in the same way.';
	ELSE
		PERFORM quantadb_mm.receive_message(origin, kind, name, data);
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.receive_home_message IS
	'process a message about a home table or a schema that is not a row';

-- Moving
CREATE FUNCTION quantadb_mm.home_family(names text[]) RETURNS text[]
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp SET jit = off AS $$
	WITH RECURSIVE homed AS MATERIALIZED (
		SELECT name, relation::oid, coalesce(pg_partition_root(relation), relation)::oid AS root FROM quantadb_mm.tables
		WHERE kind = 'home'),
	edges (a, b) AS MATERIALIZED (
		SELECT DISTINCT c.root, p.root
		FROM quantadb_mm.links JOIN homed c ON c.relation = child JOIN homed p ON p.relation = parent),
	family (root) AS (
		SELECT root FROM homed WHERE name = ANY (names)
		UNION
		SELECT CASE root WHEN a THEN b ELSE a END FROM family JOIN edges ON root IN (a, b))
	SELECT ARRAY(SELECT name FROM homed JOIN family USING (root) UNION SELECT unnest(names) ORDER BY 1)
$$;
COMMENT ON FUNCTION quantadb_mm.home_family IS
	'these names, and the home tables that foreign keys or partitioning connect with them';

-- A peer that has not applied a parent's delete could first get a new child of the same key, which the next
-- home has inserted again.  It would then hold the delete, and with it the move, for ever.
CREATE FUNCTION quantadb_mm.await_unfence(peer text) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	deadline timestamptz := clock_timestamp() + '2 s';
BEGIN
	WHILE quantadb_mm.ask_region(peer, format('quantadb_mm.has_fences(%L)', quantadb_mm.region_name()),
		deadline)::bool LOOP
		IF clock_timestamp() >= deadline THEN
			RAISE lock_not_available USING
				MESSAGE = format('region "%s" has not applied all deletes of referenced rows', peer);
		END IF;
		PERFORM pg_sleep(0.02);
	END LOOP;
EXCEPTION WHEN connection_exception THEN
	RAISE lock_not_available USING MESSAGE = SQLERRM;
END
$$;
COMMENT ON FUNCTION quantadb_mm.await_unfence IS 'wait briefly until a peer has applied our deletes of referenced rows';

CREATE FUNCTION quantadb_mm.hand_over(names text[], target text) RETURNS jsonb
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET lock_timeout = '500ms' AS $$
DECLARE
	h quantadb_mm.homes;
	fenced text[] := ARRAY(SELECT name FROM quantadb_mm.peers WHERE EXISTS (
		SELECT FROM quantadb_mm.tables t
		WHERE t.name = ANY (names) AND quantadb_mm.shared_children(t.relation) <> '{}'));
	terms jsonb := '{}';
BEGIN
	-- A peer that is unreachable ends the call before writers have to wait.
	PERFORM quantadb_mm.ask(peer, 'SELECT 1', 15000) FROM unnest(fenced) peer;
	PERFORM quantadb_mm.check_not_migrating(names);
	PERFORM quantadb_mm.check_ranges(names, false);
	LOCK quantadb_mm.homes IN EXCLUSIVE MODE;
	PERFORM quantadb_mm.check_not_migrating(names);
	IF quantadb_mm.home_family(names) <> ARRAY(SELECT unnest(names) ORDER BY 1) THEN
		RAISE invalid_table_definition USING MESSAGE = 'foreign keys connect other tables here than in the new home',
			DETAIL = format('Here they are %s.', array_to_string(quantadb_mm.home_family(names), ', ')),
			HINT = 'Call quantadb_wait_for_peers(), and give the tables the same foreign keys in both regions.';
	END IF;
	PERFORM quantadb_mm.await_unfence(peer) FROM unnest(fenced) peer;
	FOR h IN SELECT (quantadb_mm.home_of(n)).* FROM unnest(names) n LOOP
		IF h.region IS DISTINCT FROM target THEN
			IF NOT quantadb_mm.may_write(h) THEN
				RAISE object_not_in_prerequisite_state USING
					MESSAGE = format('region "%s" is not the home of %s, or can lack earlier writes',
						quantadb_mm.region_name(), coalesce(quantadb_mm.current_name(h.name), 'every table')),
					HINT = 'Call quantadb_wait_for_peers() and try again. If the home has been restored, use force => true.';
			END IF;
			UPDATE quantadb_mm.homes
			SET region = target, place = NULL, term = left(term, 16) || lpad((right(term, 8)::int + 1)::text, 8, '0')
			WHERE name = h.name;
			PERFORM quantadb_mm.send_term(h.name, 'moved', h.term);
		END IF;
		terms := terms || jsonb_build_object(h.name, (quantadb_mm.home_of(h.name)).term);
	END LOOP;
	PERFORM quantadb_mm.reload();
	RETURN terms;
END
$$;
COMMENT ON FUNCTION quantadb_mm.hand_over IS
	'stop writing, and make another region the home after our last change; returns the new terms';

-- The home waits for its writers only briefly, because new writers wait behind it.
CREATE FUNCTION quantadb_mm.take_over(names text[], home text, deadline timestamptz) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	terms jsonb;
BEGIN
	WHILE terms IS NULL LOOP
		BEGIN
			terms := quantadb_mm.ask_region(home,
				format('quantadb_mm.hand_over(%L, %L)', names, quantadb_mm.region_name()), deadline + '20 s');
		EXCEPTION WHEN lock_not_available OR deadlock_detected THEN
			IF clock_timestamp() >= deadline THEN
				RAISE lock_not_available USING
					MESSAGE = format('timed out waiting for the writers in region "%s"', home), DETAIL = SQLERRM,
					HINT = 'The home has not moved. End the long transactions that write home tables there.';
			END IF;
			PERFORM pg_sleep(0.2);
		END;
	END LOOP;
	WHILE EXISTS (SELECT FROM quantadb_mm.homes WHERE term < terms ->> name) LOOP
		IF clock_timestamp() >= deadline + '5 s' THEN
			RAISE lock_not_available USING
				MESSAGE = format('timed out waiting for the last changes of region "%s"', home),
				HINT = 'That region has stopped writing. This one becomes the home when they arrive; see quantadb_peers.';
		END IF;
		PERFORM pg_sleep(0.02);
	END LOOP;
END
$$;
COMMENT ON FUNCTION quantadb_mm.take_over IS 'have a home hand over to this region, and wait until that has arrived';

CREATE FUNCTION quantadb_mm.reachable_peers() RETURNS jsonb
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	peer text;
	peers jsonb := '{}';
BEGIN
	FOR peer IN SELECT name FROM quantadb_mm.peers ORDER BY 1 LOOP
		BEGIN
			peers := peers || jsonb_build_object(peer,
				quantadb_mm.ask(peer, 'SELECT quantadb_mm.describe()', 10000)::jsonb);
		EXCEPTION WHEN connection_exception OR undefined_object THEN
			RAISE DEBUG 'could not reach peer "%": %', peer, SQLERRM;
		END;
	END LOOP;
	RETURN peers;
END
$$;
COMMENT ON FUNCTION quantadb_mm.reachable_peers IS 'describe_peers(), without the peers that cannot be reached';

CREATE FUNCTION quantadb_mm.received() RETURNS jsonb
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT coalesce(jsonb_object_agg(p.name, o.remote_lsn), '{}')
	FROM quantadb_mm.peers p JOIN pg_subscription s ON s.subname = p.subscription
		JOIN pg_database d ON d.oid = s.subdbid
		JOIN pg_replication_origin_status o ON o.external_id = 'pg_' || s.oid
	WHERE datname = current_database()
$$;
COMMENT ON FUNCTION quantadb_mm.received IS 'the WAL position of the last change that each peer has made here';

CREATE FUNCTION quantadb_mm.force_home(name text, peers jsonb) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	h quantadb_mm.homes := quantadb_mm.home_of(name);
	better text := (SELECT min(key) FROM jsonb_each(peers), LATERAL (SELECT value -> 'homes' -> name) peer (p)
		WHERE CASE
		WHEN p ->> 'position' IS NOT NULL THEN (p ->> 'position')::bigint > (SELECT position
			FROM quantadb_mm.active_schemas s WHERE s.key = $1)
		-- A home that has been restored, or has missed a move, cannot tell what it lacks.
		WHEN h.region = quantadb_mm.region_name() THEN (p ->> 'filled')::bool AND p ->> 'region' <> key
		ELSE key <> h.region AND NOT (p ->> 'copy_due')::bool AND p ->> 'region' = h.region
			AND (h.copy_due
				OR (value -> 'received' ->> h.region)::pg_lsn > (quantadb_mm.received() ->> h.region)::pg_lsn) END);
	t quantadb_mm.tables := (SELECT s FROM quantadb_mm.tables s WHERE s.name = $1);
	era int := (SELECT max(('0' || left(term, 6))::int) + 1
		FROM (SELECT h.term UNION ALL SELECT value -> 'homes' -> name ->> 'term' FROM jsonb_each(peers)) known);
BEGIN
	IF NOT h.filled THEN
		RAISE object_not_in_prerequisite_state USING
			MESSAGE = format('cannot force the home of %s here: its first copy has not arrived',
				quantadb_mm.current_name(name)),
			DETAIL = 'The other regions would replace their rows with those of this region.',
			HINT = 'Force it in a region that has the rows.';
	ELSIF better IS NOT NULL THEN
		RAISE object_not_in_prerequisite_state USING
			MESSAGE = format('cannot force the home of %s here: region "%s" can have later changes',
				quantadb_mm.current_name(name), better),
			HINT = format('Force the home in region "%s", and then move it here.', better);
	ELSIF t.id IS NOT NULL THEN
		-- An apply worker may be in the middle of the old home's changes.
		PERFORM quantadb_mm.lock_table(t.relation, 'ShareLock');
	END IF;
	UPDATE quantadb_mm.homes o
	SET region = quantadb_mm.region_name(), term = quantadb_mm.first_term(era, gen_random_uuid()::text),
		place = quantadb_mm.place(), copy_due = false, doubtful = false, copied = NULL, failure = NULL
	WHERE o.name = $1;
	PERFORM quantadb_mm.stop_awaiting($1) WHERE t.id IS NULL;
	PERFORM quantadb_mm.send_term(name, 'announced');
	PERFORM quantadb_mm.reload();
	PERFORM quantadb_mm.continue_sequences(t) WHERE t.id IS NOT NULL;
END
$$;
COMMENT ON FUNCTION quantadb_mm.force_home IS
	'make this region the home in a new era, without the consent of the old home';

CREATE FUNCTION quantadb_mm.check_coordinator(action text, timeout interval) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
	PERFORM quantadb_mm.check_cluster();
	IF timeout IS NULL OR timeout <= '0' THEN
		RAISE invalid_parameter_value USING MESSAGE = 'timeout must be greater than zero';
	ELSIF pg_current_xact_id_if_assigned() IS NOT NULL
		OR current_setting('transaction_isolation') <> 'read committed' THEN
		RAISE active_sql_transaction USING MESSAGE = format('cannot %s in this transaction', action),
			HINT = 'Make the call in a transaction of its own, at isolation level READ COMMITTED.';
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.check_coordinator IS
	'raise an error unless this transaction can wait for the apply workers';

-- Moves that the homes agree to come first, because a forced one keeps the apply workers waiting.
CREATE FUNCTION quantadb_mm.move_homes(names text[], force bool, timeout interval) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	deadline timestamptz := clock_timestamp() + timeout;
	peers jsonb;
	abandoned text[] := '{}';
	o record;
BEGIN
	PERFORM quantadb_mm.check_coordinator('move a home', timeout);
	names := quantadb_mm.home_family(names);
	PERFORM quantadb_mm.check_not_migrating(names) WHERE NOT (force AND EXISTS (
		SELECT FROM quantadb_mm.active_schemas WHERE key = ANY (names)));
	peers := CASE WHEN force THEN quantadb_mm.reachable_peers() END;
	FOR o IN
		SELECT region, array_agg(name) AS names, min(name) FILTER (WHERE copy_due) AS incomplete,
			every((peers -> region -> 'homes' -> name ->> 'may_write')::bool IS TRUE) AS agrees
		FROM quantadb_mm.homes WHERE name = ANY (names) AND region <> quantadb_mm.region_name() GROUP BY region
	LOOP
		IF force AND NOT o.agrees THEN
			abandoned := abandoned || o.names;
			CONTINUE;
		ELSIF o.incomplete IS NOT NULL THEN
			RAISE object_not_in_prerequisite_state USING
				MESSAGE = format('cannot move the home of %s here: this region has not caught up with region "%s"',
					quantadb_mm.current_name(o.incomplete), o.region),
				HINT = 'Call quantadb_wait_for_peers() first. If that region is lost, use force => true.';
		END IF;
		PERFORM quantadb_mm.check_not_migrating(o.names);
		PERFORM quantadb_mm.check_ranges(o.names, false);
		BEGIN
			PERFORM quantadb_mm.check_same_schema(o.region, o.names, force, deadline);
			PERFORM quantadb_mm.take_over(o.names, o.region, deadline);
		EXCEPTION WHEN connection_exception OR undefined_object THEN
			RAISE USING ERRCODE = SQLSTATE, MESSAGE = format('could not move the home from region "%s"', o.region),
				DETAIL = SQLERRM,
				HINT = 'Try again when all regions can be reached. Remove a peer that is lost, and if it was the home, use force => true.';
		END;
	END LOOP;
	SELECT array_agg(name ORDER BY name) AS names, min(region) AS region,
		min(region) FILTER (WHERE region <> quantadb_mm.region_name() AND name <> ALL (abandoned)) AS rival INTO o
	FROM quantadb_mm.homes h WHERE name = ANY (names) AND NOT quantadb_mm.may_write(h);
	IF o.rival IS NOT NULL THEN
		RAISE serialization_failure USING MESSAGE = format('region "%s" has moved the home at the same time', o.rival),
			HINT = 'Decide which region is to be the home, and repeat the call there.';
	ELSIF o.names IS NOT NULL AND force THEN
		PERFORM quantadb_mm.force_home(name, peers) FROM unnest(o.names) name;
		PERFORM quantadb_mm.check_ranges(o.names, true);
		RAISE WARNING 'forced the home of % to this region',
			(SELECT string_agg(quantadb_mm.current_name(name), ', ') FROM unnest(o.names) name) USING
			DETAIL = format('Writes of region "%s" that have not arrived here are lost, and that region can go on writing until it hears of this. '
				'The other regions will replace their rows with those of this one, and report the differences in quantadb_conflicts.',
					o.region),
			HINT = 'Rows that reference a lost row are held until you insert it again or delete them. See quantadb_peers in every region.';
	ELSIF o.names IS NOT NULL THEN
		RAISE object_not_in_prerequisite_state USING
			MESSAGE = format('this region can lack writes to %s', quantadb_mm.current_name(o.names[1])),
			HINT = 'Use force => true in the region that has the latest rows.';
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.move_homes IS 'make this region the home of tables and schemas';

CREATE FUNCTION @extschema@.quantadb_move_home(
	relation regclass, force bool DEFAULT false, timeout interval DEFAULT '1 min') RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	names text[] := ARRAY(SELECT name FROM quantadb_mm.tables t
		WHERE t.relation IN (SELECT quantadb_mm.leaves($1)) AND kind = 'home');
BEGIN
	IF names = '{}' THEN
		RAISE wrong_object_type USING
			MESSAGE = format('table %s is not a home table', coalesce(relation::text, 'null')),
			HINT = 'The view quantadb_shared_tables shows the kind and the home of each shared table.';
	END IF;
	PERFORM quantadb_mm.move_homes(names, force IS TRUE, timeout);
END
$$;
COMMENT ON FUNCTION @extschema@.quantadb_move_home IS
	'make this region the home of a table, and of those that foreign keys connect with it';
