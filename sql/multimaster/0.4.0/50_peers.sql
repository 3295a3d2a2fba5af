-- Peers.  See ../20_peers.sql for the functions that stay as they are.

CREATE OR REPLACE FUNCTION quantadb_mm.describe() RETURNS jsonb
LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
	SELECT jsonb_build_object(
		'region', quantadb_mm.region_name(),
		'cluster', c.id,
		'async', c.async,
		'encoding', current_setting('server_encoding'),
		'peers', (SELECT coalesce(jsonb_agg(name ORDER BY name), '[]') FROM quantadb_mm.peers),
		'tables', (SELECT coalesce(jsonb_object_agg(name, quantadb_mm.definition(name)), '{}') FROM quantadb_mm.tables),
		'added', (SELECT coalesce(jsonb_object_agg(name, added), '{}') FROM quantadb_mm.tables),
		'facts', (SELECT coalesce(jsonb_object_agg(name, facts), '{}') FROM quantadb_mm.tables JOIN quantadb_mm.descriptions ON table_id = id),
		'writers', (SELECT coalesce(jsonb_object_agg(name, quantadb_mm.writers_of(id)), '{}') FROM quantadb_mm.tables),
		'families', (SELECT coalesce(jsonb_object_agg(name, ARRAY(SELECT quantadb_mm.family(name))), '{}') FROM quantadb_mm.tables
			WHERE kind <> 'home' AND relation IN (SELECT unnest(ARRAY[conrelid, confrelid]) FROM pg_constraint WHERE contype = 'f')),
		'former', (SELECT coalesce(jsonb_object_agg(relation::text, jsonb_build_object('keys', keys_digest, 'writers', quantadb_mm.writers_of(table_id))), '{}')
			FROM quantadb_mm.former),
		'options', (SELECT coalesce(jsonb_object_agg(name, quantadb_mm.options_of(t)), '{}') FROM quantadb_mm.tables t),
		'homes', (SELECT coalesce(jsonb_object_agg(h.name, jsonb_build_object('region', region, 'term', term, 'may_write', quantadb_mm.may_write(h),
			'filled', filled, 'copy_due', copy_due, 'position', position, 'last', last)), '{}') FROM quantadb_mm.homes h LEFT JOIN quantadb_mm.active_schemas s ON s.key = h.name),
		'received', quantadb_mm.received(),
		'slots', (SELECT coalesce(jsonb_object_agg(region, jsonb_build_object('name', slot_name, 'lost', lost,
			'connected', connected, 'lag_bytes', greatest(pg_current_wal_flush_lsn() - confirmed_flush_lsn, 0))), '{}')
			FROM quantadb_mm.slots))
	FROM quantadb_mm.cluster() c
$$;

-- A region that has missed DDL fetches it once it has its peers.
CREATE OR REPLACE FUNCTION quantadb_mm.differing_table(theirs jsonb) RETURNS text
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT min(t.name) FROM jsonb_each(theirs -> 'tables') p JOIN quantadb_mm.tables t ON t.name = p.key
	WHERE p.value <> quantadb_mm.definition(t.name) AND NOT EXISTS (
		SELECT FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace JOIN quantadb_mm.schemas s ON s.name = n.nspname
		WHERE c.oid = t.relation AND (theirs -> 'homes' -> quantadb_mm.schema_key(s.name) ->> 'position')::bigint <> s.position)
$$;

-- A session that is dropping the slot holds it too, and must not be terminated.
CREATE OR REPLACE FUNCTION quantadb_mm.attach(slot name, cluster text) RETURNS void
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
	IF cluster <> (quantadb_mm.cluster()).id THEN
		RAISE object_not_in_prerequisite_state USING
			MESSAGE = 'the peer can lack changes after a restore, recovery or forced switchover; call quantadb_resync_peer()';
	END IF;
	IF NOT EXISTS (SELECT FROM quantadb_mm.slots WHERE slot_name = slot AND NOT lost) THEN
		RAISE object_not_in_prerequisite_state USING
			MESSAGE = format('the peer has given up replication slot "%s"; call quantadb_resync_peer() or quantadb_remove_peer()', slot);
	END IF;
	PERFORM pg_terminate_backend(active_pid, 5000) FROM quantadb_mm.slots
	WHERE slot_name = slot AND active_pid IN (SELECT pid FROM pg_stat_activity WHERE backend_type = 'walsender');
END
$$;

CREATE OR REPLACE FUNCTION quantadb_mm.why_resync(peer quantadb_mm.peers, theirs jsonb) RETURNS text
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT CASE
		WHEN peer.name IS NOT NULL AND peer.place IS DISTINCT FROM quantadb_mm.place()
			THEN 'this region can lack changes after a restore, recovery or forced switchover'
		WHEN peer.peer_cluster <> theirs ->> 'cluster' THEN 'the peer can lack changes after a restore, recovery or forced switchover'
		WHEN theirs IS NOT NULL AND (slot ->> 'name' IS DISTINCT FROM peer.slot OR (slot ->> 'lost')::bool)
			THEN 'the peer has given up the replication slot of this region'
	END
	FROM (SELECT theirs -> 'slots' -> quantadb_mm.region_name()) s (slot)
$$;

CREATE FUNCTION quantadb_mm.check_subscriber(peer text, theirs jsonb) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	here text := quantadb_mm.region_name();
	t quantadb_mm.tables;
	h quantadb_mm.homes;
BEGIN
	IF (theirs -> 'slots' -> here ->> 'connected')::bool
		AND EXISTS (SELECT FROM quantadb_mm.peers WHERE name = peer AND NOT quantadb_mm.is_original(place)) THEN
		RAISE duplicate_object USING MESSAGE = format('another database of region "%s" is connected to peer "%s"', here, peer),
			DETAIL = 'This database is a restored copy.',
			HINT = 'If it replaces the other one, stop that first. Otherwise call quantadb_remove_peer() here.';
	END IF;
	FOR t IN SELECT * FROM quantadb_mm.tables s WHERE quantadb_mm.name_on_peer(relation, theirs) <> name AND NOT theirs -> 'tables' ? name LOOP
		RAISE invalid_table_definition USING
			MESSAGE = format('table %s is shared under the name %s on peer "%s"', t.relation, quantadb_mm.name_on_peer(t.relation, theirs), peer),
			HINT = 'Unshare the table here, add the peer, and share the table again.';
	END LOOP;
	FOR h IN SELECT * FROM quantadb_mm.homes WHERE term LIKE '000001-%' AND theirs -> 'homes' -> name ->> 'term' LIKE '000001-%'
		AND left(term, 15) <> left(theirs -> 'homes' -> name ->> 'term', 15) AND NOT EXISTS (
			SELECT FROM quantadb_mm.tables s WHERE s.name = homes.name AND since IS DISTINCT FROM theirs -> 'options' -> s.name ->> 'since')
	LOOP
		RAISE invalid_table_definition USING MESSAGE = format('%s has been shared independently here and on peer "%s"', h.name, peer),
			DETAIL = 'The rows of one of the two would be replaced.', HINT = 'End its sharing in one region, add the peers, and share it again.';
	END LOOP;
	PERFORM quantadb_mm.check_table(s, 'share') FROM quantadb_mm.tables s WHERE id NOT IN (SELECT table_id FROM quantadb_mm.descriptions);
END
$$;
COMMENT ON FUNCTION quantadb_mm.check_subscriber IS 'raise an error unless this database can take the slot of its region on a peer';

-- A new slot lacks the peer's earlier changes, moves and DDL.
CREATE FUNCTION quantadb_mm.rejoin_homes(peer text, theirs jsonb, restored bool) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	INSERT INTO quantadb_mm.homes (name, region, term, filled)
	SELECT key, p ->> 'region', p ->> 'term', true FROM quantadb_mm.schemas, quantadb_mm.schema_key(name) key, LATERAL (SELECT theirs -> 'homes' -> key) h (p)
	WHERE p IS NOT NULL ON CONFLICT DO NOTHING;
	SELECT count(quantadb_mm.require_copy(name, restored AND name NOT LIKE 'schema %')) FROM quantadb_mm.homes
	WHERE region = peer OR restored OR name LIKE 'schema %';
	SELECT quantadb_mm.adopt_terms(theirs, ARRAY(SELECT name FROM quantadb_mm.homes));
$$;
COMMENT ON FUNCTION quantadb_mm.rejoin_homes IS 'have the home tables and schemas catch up with a new subscription';

-- Creating a slot waits for the peer's open transactions.  Two regions that add each other at the
-- same time would wait for each other if they had written anything, so all local writes come last.
CREATE OR REPLACE FUNCTION quantadb_mm.subscribe(peer text, conninfo text, theirs jsonb) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	here text := quantadb_mm.region_name();
	cluster text := (quantadb_mm.cluster()).id;
	slot name := quantadb_mm.label(here) || '_' || left(gen_random_uuid()::text, 8);
	subscription name := 'quantadb_' || quantadb_mm.label(peer);
	now_theirs jsonb;
	restored bool := EXISTS (SELECT FROM quantadb_mm.peers WHERE name = peer AND place IS DISTINCT FROM quantadb_mm.place());
BEGIN
	PERFORM quantadb_mm.check_subscriber(peer, theirs);
	PERFORM quantadb_mm.raise_level();		-- a restored region has peers, but a new cluster
	PERFORM quantadb_mm.query(peer, conninfo, format('SELECT quantadb_mm.accept(%L)', here));
	PERFORM quantadb_mm.query(peer, conninfo, format('SELECT quantadb_mm.drop_slots(%L)', here));
	PERFORM quantadb_mm.query_on_abort(peer, conninfo, format('SELECT quantadb_mm.drop_slots(%L, %L)', here, slot));
	PERFORM quantadb_mm.query(peer, conninfo, format('SELECT pg_create_logical_replication_slot(%L, ''pgoutput'')', slot));
	PERFORM quantadb_mm.query(peer, conninfo, format('SELECT quantadb_mm.offer_to(%L)', here));
	now_theirs := quantadb_mm.query(peer, conninfo, 'SELECT quantadb_mm.describe()', 60000);	-- a home may have moved before the slot began
	PERFORM quantadb_mm.agree_on_number(peer, conninfo);

	PERFORM @extschema@.quantadb_local_region();
	PERFORM quantadb_mm.unsubscribe(peer);
	INSERT INTO quantadb_mm.peers VALUES (peer, subscription, slot, cluster, theirs ->> 'cluster', quantadb_mm.place());
	PERFORM quantadb_mm.review(id, true, NULL) FROM quantadb_mm.tables WHERE id NOT IN (SELECT table_id FROM quantadb_mm.descriptions);
	PERFORM quantadb_mm.forget_pair(t, peer) FROM quantadb_mm.tables t WHERE NOT theirs -> 'tables' ? name;
	PERFORM quantadb_mm.await_family(t, peer, theirs) FROM quantadb_mm.tables t
	WHERE theirs -> 'tables' ? name AND kind <> 'home' AND (restored OR quantadb_mm.lacks_own_writes(t, theirs));
	PERFORM quantadb_mm.rejoin_homes(peer, now_theirs, restored), quantadb_mm.reload();
	PERFORM quantadb_mm.execute_with(
		format('CREATE SUBSCRIPTION %I CONNECTION '''' PUBLICATION quantadb_changes '
			'WITH (create_slot = false, slot_name = %L, copy_data = false, streaming = off, origin = any)', subscription, slot),
		quantadb_mm.conninfo(conninfo, current_database(), concat_ws(' ', cluster, theirs ->> 'cluster', slot)));
END
$$;

CREATE OR REPLACE FUNCTION quantadb_resync_peer(name text) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	here text := quantadb_mm.region_name();
	theirs jsonb;
BEGIN
	PERFORM quantadb_mm.check_caller(name);
	PERFORM quantadb_mm.check_cluster();

	-- The peer goes first: it creates a slot here, which would wait for this transaction if that had written.
	IF pg_current_xact_id_if_assigned() IS NOT NULL THEN
		RAISE active_sql_transaction USING MESSAGE = 'cannot resynchronize a peer in a transaction that has written',
			HINT = 'Call quantadb_resync_peer() in a transaction of its own, for one peer at a time.';
	END IF;
	theirs := quantadb_mm.check_peer(name, quantadb_mm.conninfo_of(name));
	PERFORM quantadb_mm.check_subscriber(name, theirs);
	IF theirs -> 'peers' ? here THEN
		PERFORM quantadb_mm.ask(name, format('SELECT quantadb_mm.resubscribe(%L)', here));
	END IF;
	PERFORM quantadb_mm.resubscribe(name);
END
$$;

-- Held changes remain, because no other region may have them.
CREATE OR REPLACE FUNCTION quantadb_remove_peer(name text) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	known quantadb_mm.peers;
BEGIN
	PERFORM quantadb_mm.check_caller(name);
	LOCK quantadb_mm.peers IN SHARE ROW EXCLUSIVE MODE;
	SELECT * INTO known FROM quantadb_mm.peers p WHERE p.name = quantadb_remove_peer.name;
	IF NOT FOUND AND NOT EXISTS (SELECT FROM quantadb_mm.slots WHERE region = name) THEN
		RAISE undefined_object USING MESSAGE = format('peer "%s" does not exist', name), HINT = 'The view quantadb_peers lists the peers.';
	END IF;

	-- A restored copy of a region must not take the slot from the original.
	IF quantadb_mm.is_original(known.place) THEN
		BEGIN
			PERFORM quantadb_mm.ask(name, format('SELECT quantadb_mm.drop_slots(%L, %L)', quantadb_mm.region_name(), known.slot), 20000);
		EXCEPTION WHEN OTHERS THEN
			RAISE WARNING 'could not drop the replication slot of this region on peer "%"', name USING DETAIL = SQLERRM,
				HINT = format('If the peer returns, run SELECT quantadb_remove_peer(%L) there.', quantadb_mm.region_name());
		END;
	END IF;
	PERFORM quantadb_mm.unsubscribe(name);
	PERFORM quantadb_mm.drop_slots(name);
	DELETE FROM quantadb_mm.subscribers s WHERE s.name = quantadb_remove_peer.name;
	PERFORM quantadb_mm.forget_pair(t, $1) FROM quantadb_mm.tables t;
	DELETE FROM quantadb_mm.pairs WHERE peer = $1;
	PERFORM quantadb_mm.remove_fences(token) FROM quantadb_mm.fences WHERE peer = $1;
END
$$;

-- Waiting

-- A new slot skips earlier changes, and the offer that makes up for them is written before a WAL sender uses
-- the slot.  So the slots are read before the WAL is marked.  The session that creates a slot is active on it too.
CREATE OR REPLACE FUNCTION quantadb_mm.mark() RETURNS jsonb
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	mark jsonb;
BEGIN
	SELECT jsonb_build_object(
		'peers', (SELECT coalesce(jsonb_agg(name), '[]') FROM quantadb_mm.peers),
		'slots', coalesce(jsonb_object_agg(region, slot_name) FILTER (WHERE NOT lost), '{}'),
		'connected', coalesce(bool_and(EXISTS (SELECT FROM pg_stat_get_wal_senders() WHERE pid = active_pid)), true))
	INTO mark FROM quantadb_mm.slots;
	RETURN mark || jsonb_build_object('lsn', quantadb_mm.mark_wal());
END
$$;

-- Among the tables with several writers, only those of "names" count, unless that is null.
CREATE FUNCTION quantadb_mm.unfinished(names text[] DEFAULT NULL) RETURNS text
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
	SELECT coalesce(
		(SELECT format('holds the changes of table %s from region "%s": %s', coalesce(subject, table_name), peer, error)
			FROM quantadb_mm.holds WHERE names IS NULL OR table_name = ANY (names || '*'::text) ORDER BY error IS NULL, since LIMIT 1),
		(SELECT format('is exchanging copies of table %s with region "%s"', name, peer)
			FROM quantadb_mm.exchanges JOIN quantadb_mm.tables ON id = table_id WHERE names IS NULL OR name = ANY (names) ORDER BY name, peer LIMIT 1),
		(SELECT concat_ws(': ', format('is fetching %s from region "%s"', name, region), failure) FROM quantadb_mm.due_copies ORDER BY failure, name LIMIT 1))
$$;
COMMENT ON FUNCTION quantadb_mm.unfinished IS 'why this region lacks changes although it has confirmed them; null if it does not';

CREATE FUNCTION quantadb_mm.laggard(mark jsonb) RETURNS text
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT min(m.key) FROM jsonb_each_text(mark -> 'slots') m
	WHERE NOT EXISTS (SELECT FROM quantadb_mm.slots
		WHERE slot_name = m.value AND NOT lost AND confirmed_flush_lsn >= (mark ->> 'lsn')::pg_lsn)
$$;
COMMENT ON FUNCTION quantadb_mm.laggard IS 'a region that has not confirmed everything before the mark; null if there is none';

-- The result is this region itself if it has unfinished work.  A peer of version 0.3.0 then waits too.
CREATE OR REPLACE FUNCTION quantadb_mm.behind(mark jsonb) RETURNS text
LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
	SELECT coalesce(quantadb_mm.laggard(mark), CASE WHEN quantadb_mm.unfinished() IS NOT NULL THEN quantadb_mm.region_name() END)
$$;

-- In one round, every region marks its WAL, and waits until all its slots have confirmed the mark and it
-- has no unfinished work.  A subscriber confirms a message only when its quorum has the transaction that
-- applied it, and with it any message that it wrote in answer.  The next round delivers those.  The longest
-- chain is that of version 0.3.0: an offer, its answer with a request, the answer to that, and the conflicts
-- found in it.
CREATE OR REPLACE FUNCTION quantadb_wait_for_peers(timeout interval DEFAULT '1 min') RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	deadline timestamptz := clock_timestamp() + timeout;
	rounds int := 0;
	marks jsonb;
	slots jsonb;
	previous_slots jsonb;
	region text;
	laggard text;
	obstacle text := 'The regions were still exchanging changes.';
	cause text;
BEGIN
	IF timeout IS NULL OR timeout <= '0' THEN
		RAISE invalid_parameter_value USING MESSAGE = 'timeout must be greater than zero';
	ELSIF pg_is_in_recovery() THEN
		RAISE read_only_sql_transaction USING MESSAGE = 'this node is not the primary', HINT = 'Connect to the primary of this region.';
	ELSIF NOT EXISTS (SELECT FROM quantadb_mm.peers) AND NOT EXISTS (SELECT FROM quantadb_mm.slots) THEN
		RETURN;
	END IF;
	WHILE rounds < 4 LOOP
		IF clock_timestamp() >= deadline THEN
			RAISE lock_not_available USING MESSAGE = 'timed out waiting for peers', DETAIL = obstacle,
				HINT = 'See why_not in quantadb_peers.';
		END IF;
		<<round>>
		BEGIN
			marks := quantadb_mm.mark_regions(deadline);
			FOR region IN SELECT jsonb_object_keys(marks) LOOP
				LOOP
					laggard := quantadb_mm.ask_region(region, format('quantadb_mm.behind(%L)', marks -> region), deadline);
					EXIT WHEN laggard IS NULL;
					obstacle := CASE WHEN laggard <> region THEN format('Region "%s" has not applied all changes of region "%s".', laggard, region)
						ELSE coalesce(format('Region "%s" ', region) || quantadb_mm.ask_region(region, 'quantadb_mm.unfinished()', deadline) || '.', obstacle) END;
					EXIT round WHEN clock_timestamp() >= deadline;
					PERFORM pg_sleep(CASE WHEN laggard <> region THEN 0.02 ELSE 0.1 END);
				END LOOP;
			END LOOP;

			-- A new slot lacks earlier changes until its offer is answered, and one that is not in use
			-- may not even have its offer yet.
			SELECT jsonb_object_agg(key, value -> 'slots') INTO slots FROM jsonb_each(marks);
			rounds := CASE
				WHEN slots = previous_slots THEN rounds + 1
				WHEN (SELECT bool_and((value ->> 'connected')::bool) FROM jsonb_each(marks)) THEN 1
				ELSE 0 END;
			previous_slots := slots;
		EXCEPTION WHEN connection_exception THEN
			-- A failover can discard a mark, so the round starts again.  The deadline may have cut the last query short.
			GET STACKED DIAGNOSTICS cause = PG_EXCEPTION_DETAIL;
			IF laggard IS NULL OR clock_timestamp() < deadline THEN
				obstacle := concat_ws(E'\n', format('Could not reach %s.', SQLERRM), nullif(cause, ''));
			END IF;
			laggard := NULL;
			PERFORM pg_sleep(0.2);
		END;
	END LOOP;
END
$$;
