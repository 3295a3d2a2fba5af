-- Peers: the other regions, and the subscription and the replication slot for each.
--
-- The region that adds a peer subscribes to it, and has it create the slot.  Every new slot gets a
-- new name, so that no subscription can continue from a slot that has a gap.
--
-- Functions that take a connection string set log_min_error_statement, because the statement that
-- calls them can contain a password.

-- What a peer calls.  Its role needs only membership in quantadb_peer.
CREATE FUNCTION quantadb_mm.describe() RETURNS jsonb
LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET quote_all_identifiers = off AS $$
	SELECT jsonb_build_object(
		'region', quantadb_mm.region_name(),
		'cluster', c.id,
		'async', c.async,
		'encoding', current_setting('server_encoding'),
		'peers', (SELECT coalesce(jsonb_agg(name ORDER BY name), '[]') FROM quantadb_mm.peers),
		'tables', (SELECT coalesce(jsonb_object_agg(name, quantadb_mm.definition(name)), '{}') FROM quantadb_mm.tables),
		'added', (SELECT coalesce(jsonb_object_agg(name, added), '{}') FROM quantadb_mm.tables),
		'facts', (SELECT coalesce(jsonb_object_agg(name, facts), '{}')
			FROM quantadb_mm.tables JOIN quantadb_mm.descriptions ON table_id = id),
		'writers', (SELECT coalesce(jsonb_object_agg(name, quantadb_mm.writers_of(id)), '{}') FROM quantadb_mm.tables),
		'families', (SELECT coalesce(jsonb_object_agg(name, ARRAY(SELECT quantadb_mm.family(name))), '{}')
			FROM quantadb_mm.tables
			WHERE kind <> 'home'
				AND relation IN (SELECT unnest(ARRAY[conrelid, confrelid]) FROM pg_constraint WHERE contype = 'f')),
		'former', (SELECT coalesce(jsonb_object_agg(relation::text,
			jsonb_build_object('keys', keys_digest, 'writers', quantadb_mm.writers_of(table_id))), '{}')
			FROM quantadb_mm.former),
		'options', (SELECT coalesce(jsonb_object_agg(name, quantadb_mm.options_of(t)), '{}') FROM quantadb_mm.tables t),
		'homes', (SELECT coalesce(jsonb_object_agg(h.name,
			jsonb_build_object('region', region, 'term', term, 'may_write', quantadb_mm.may_write(h),
			'filled', filled, 'copy_due', copy_due, 'position', position, 'last', last, 'ddl', ddl,
			'migrating', migration IS NOT NULL, 'strays', strays)), '{}')
		FROM quantadb_mm.homes h LEFT JOIN quantadb_mm.active_schemas s ON s.key = h.name),
		'received', quantadb_mm.received(),
		'emptied', ARRAY(SELECT DISTINCT quantadb_mm.replicated_schema(relation) FROM quantadb_mm.emptied),
		'ranges', (SELECT coalesce(jsonb_agg(r), '[]') FROM quantadb_mm.ranges r),
		'slots', (SELECT coalesce(jsonb_object_agg(region, jsonb_build_object('name', slot_name, 'lost', lost,
			'connected', connected, 'lag_bytes', greatest(pg_current_wal_flush_lsn() - confirmed_flush_lsn, 0))), '{}')
			FROM quantadb_mm.slots))
	FROM quantadb_mm.cluster() c
$$;
COMMENT ON FUNCTION quantadb_mm.describe() IS 'this region''s name, cluster, peers, shared tables and slots';

CREATE FUNCTION quantadb_mm.drop_slots(subscriber text, only_slot name DEFAULT NULL) RETURNS void
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	slot name;
	holder int;
	signaled int;
	deadline timestamptz := clock_timestamp() + '30 s';
BEGIN
	LOOP
		SELECT slot_name, active_pid INTO slot, holder FROM quantadb_mm.slots
		WHERE region = subscriber AND slot_name = coalesce(only_slot, slot_name);
		EXIT WHEN NOT FOUND;

		-- pg_terminate_backend() would wait in steps of 100 ms, which is enough for the consumer to return.
		IF holder IS NOT NULL AND holder IS DISTINCT FROM signaled THEN
			PERFORM pg_terminate_backend(holder);
			signaled := holder;
		END IF;
		BEGIN
			PERFORM pg_drop_replication_slot(slot);
		EXCEPTION WHEN object_in_use OR undefined_object THEN
			-- A slot that was still being created disappears with its process.
			IF clock_timestamp() > deadline THEN
				RAISE;
			END IF;
			PERFORM pg_sleep(0.005);
		END;
	END LOOP;
END
$$;
COMMENT ON FUNCTION quantadb_mm.drop_slots(text, name) IS 'drop the slots of a region, or one of them, even if in use';

-- A slot decodes with the catalog of its time, so the publication has to be committed first.
CREATE FUNCTION quantadb_mm.accept(subscriber text) RETURNS void
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
	PERFORM quantadb_mm.check_cluster();
	LOCK quantadb_mm.subscribers IN SHARE ROW EXCLUSIVE MODE;
	PERFORM @extschema@.quantadb_local_region();
	INSERT INTO quantadb_mm.subscribers VALUES (subscriber) ON CONFLICT DO NOTHING;
	IF NOT EXISTS (SELECT FROM pg_publication WHERE pubname = 'quantadb_changes') THEN
		CREATE PUBLICATION quantadb_changes WITH (publish = 'insert');
	END IF;
	IF NOT EXISTS (SELECT FROM pg_publication_tables
			WHERE pubname = 'quantadb_changes' AND schemaname = 'quantadb_mm' AND tablename = 'changes') THEN
		ALTER PUBLICATION quantadb_changes ADD TABLE quantadb_mm.changes;
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.accept(text) IS 'prepare this region for a new subscriber';

CREATE FUNCTION quantadb_mm.offer_to(subscriber text) RETURNS void
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
	PERFORM quantadb_mm.offer(subscriber);
END
$$;
COMMENT ON FUNCTION quantadb_mm.offer_to(text) IS
	'start the exchange of all shared tables with a region that has a new slot';

-- A session that is dropping the slot holds it too, and must not be terminated.
CREATE FUNCTION quantadb_mm.attach(slot name, cluster text) RETURNS void
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
	IF cluster <> (quantadb_mm.cluster()).id THEN
		RAISE object_not_in_prerequisite_state USING
			MESSAGE = 'the peer can lack changes after a restore, recovery or forced switchover; call quantadb_resync_peer()';
	END IF;
	IF NOT EXISTS (SELECT FROM quantadb_mm.slots WHERE slot_name = slot AND NOT lost) THEN
		RAISE object_not_in_prerequisite_state USING
			MESSAGE = format('the peer has given up replication slot "%s"; call quantadb_resync_peer() or quantadb_remove_peer()',
				slot);
	END IF;
	PERFORM quantadb_mm.notice_rollback(slot);
	PERFORM pg_terminate_backend(active_pid, 5000) FROM quantadb_mm.slots
	WHERE slot_name = slot AND active_pid IN (SELECT pid FROM pg_stat_activity WHERE backend_type = 'walsender');
END
$$;
COMMENT ON FUNCTION quantadb_mm.attach(name, text) IS
	'check and free a slot for an apply worker that is about to connect';

-- A region that has missed DDL fetches it once it has its peers.
CREATE FUNCTION quantadb_mm.has_other_ddl(relation oid, theirs jsonb) RETURNS bool
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT EXISTS (
		SELECT FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
			JOIN quantadb_mm.schemas s ON s.name = n.nspname
		WHERE c.oid = $1 AND (theirs -> 'homes' -> quantadb_mm.schema_key(s.name) ->> 'position')::bigint <> s.position)
$$;
COMMENT ON FUNCTION quantadb_mm.has_other_ddl IS 'whether a peer is ahead or behind in the log of a table''s schema';

CREATE FUNCTION quantadb_mm.differing_table(theirs jsonb) RETURNS text
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT min(t.name) FROM jsonb_each(theirs -> 'tables') p JOIN quantadb_mm.tables t ON t.name = p.key
	WHERE p.value <> quantadb_mm.definition(t.name) AND NOT quantadb_mm.has_other_ddl(t.relation, theirs)
$$;
COMMENT ON FUNCTION quantadb_mm.differing_table(jsonb) IS 'a table that a peer shares too, but with another definition';

CREATE FUNCTION quantadb_mm.differing_default(theirs jsonb) RETURNS text
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT min(format('column "%s" of shared table %s', c.key, t.name))
	FROM quantadb_mm.tables t, jsonb_each(t.added) c WHERE c.value <> theirs -> 'added' -> t.name -> c.key
$$;
COMMENT ON FUNCTION quantadb_mm.differing_default(jsonb) IS
	'a column that a peer has added too, but with another default';

CREATE FUNCTION quantadb_mm.check_peer(peer text, conninfo text) RETURNS jsonb
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	theirs jsonb;
	differing text;
BEGIN
	BEGIN
		theirs := quantadb_mm.query(peer, conninfo, 'SELECT quantadb_mm.describe()', 60000);
	EXCEPTION WHEN invalid_schema_name THEN
		RAISE object_not_in_prerequisite_state USING
			MESSAGE = format('peer "%s" lacks the extension quantadb_multimaster', peer),
			HINT = 'Run CREATE EXTENSION quantadb_multimaster in that database first.';
	WHEN insufficient_privilege THEN
		RAISE insufficient_privilege USING MESSAGE = SQLERRM,
			HINT = 'On the peer, the role in the connection string needs the REPLICATION attribute and membership in quantadb_peer.';
	END;
	IF theirs ->> 'region' = quantadb_mm.region_name() THEN
		RAISE invalid_parameter_value USING
			MESSAGE = format('the connection string leads to a region named "%s", like this one', theirs ->> 'region'),
			HINT = 'Each region needs a name of its own. Set quantadb.region before you first use quantadb_multimaster.';
	ELSIF theirs ->> 'region' IS DISTINCT FROM peer THEN
		RAISE invalid_parameter_value USING
			MESSAGE = format('the connection string leads to %s, not to "%s"',
				coalesce('region "' || (theirs ->> 'region') || '"', 'a server without a region'), peer),
			HINT = 'Use the name that quantadb_local_region() returns on the peer.';
	ELSIF theirs ->> 'encoding' <> current_setting('server_encoding') THEN
		RAISE feature_not_supported USING
			MESSAGE = format('the database of peer "%s" has encoding %s, but this one has %s', peer,
				theirs ->> 'encoding', current_setting('server_encoding')),
			HINT = 'Use the same encoding in all regions.';
	END IF;
	differing := quantadb_mm.differing_table(theirs);
	IF differing IS NOT NULL THEN
		RAISE invalid_table_definition USING MESSAGE = format('shared table %s differs on peer "%s"', differing, peer),
			DETAIL = format('Here it is %s. On the peer it is %s.', quantadb_mm.definition(differing),
				theirs -> 'tables' -> differing),
			HINT = 'Give the table the same columns, key and kind in both regions.';
	END IF;
	RETURN theirs;
END
$$;
COMMENT ON FUNCTION quantadb_mm.check_peer(text, text) IS
	'describe a peer; raise an error unless it can replicate with this region';

CREATE FUNCTION quantadb_mm.unsubscribe(peer text) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	old name;
BEGIN
	DELETE FROM quantadb_mm.peers WHERE name = peer RETURNING subscription INTO old;
	IF EXISTS (SELECT FROM pg_subscription s JOIN pg_database d ON d.oid = s.subdbid
		WHERE subname = old AND datname = current_database()) THEN
		EXECUTE format('ALTER SUBSCRIPTION %I DISABLE', old);
		EXECUTE format('ALTER SUBSCRIPTION %I SET (slot_name = NONE)', old);
		EXECUTE format('DROP SUBSCRIPTION %I', old);
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.unsubscribe(text) IS 'drop the subscription to a peer without contacting it';

CREATE FUNCTION quantadb_mm.check_subscriber(peer text, theirs jsonb) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET quote_all_identifiers = off AS $$
DECLARE
	here text := quantadb_mm.region_name();
	t quantadb_mm.tables;
	h quantadb_mm.homes;
BEGIN
	IF (theirs -> 'slots' -> here ->> 'connected')::bool
		AND EXISTS (SELECT FROM quantadb_mm.peers WHERE name = peer AND NOT quantadb_mm.is_original(place)) THEN
		RAISE duplicate_object USING
			MESSAGE = format('another database of region "%s" is connected to peer "%s"', here, peer),
			DETAIL = 'This database is a restored copy.',
			HINT = 'If it replaces the other one, stop that first. Otherwise call quantadb_remove_peer() here.';
	END IF;
	FOR t IN SELECT * FROM quantadb_mm.tables s
		WHERE quantadb_mm.name_on_peer(relation, theirs) <> name AND NOT theirs -> 'tables' ? name
			AND NOT quantadb_mm.has_other_ddl(relation, theirs)
	LOOP
		RAISE invalid_table_definition USING
			MESSAGE = format('table %s is shared under the name %s on peer "%s"', t.relation,
				quantadb_mm.name_on_peer(t.relation, theirs), peer),
			HINT = 'Unshare the table here, add the peer, and share the table again.';
	END LOOP;
	FOR h IN SELECT * FROM quantadb_mm.homes
		WHERE term LIKE '000001-%' AND theirs -> 'homes' -> name ->> 'term' LIKE '000001-%'
		AND left(term, 15) <> left(theirs -> 'homes' -> name ->> 'term', 15) AND NOT EXISTS (
			SELECT FROM quantadb_mm.tables s
			WHERE s.name = homes.name AND since IS DISTINCT FROM theirs -> 'options' -> s.name ->> 'since')
	LOOP
		RAISE invalid_table_definition USING
			MESSAGE = format('%s has been shared independently here and on peer "%s"', h.name, peer),
			DETAIL = 'The rows of one of the two would be replaced.',
			HINT = 'End its sharing in one region, add the peers, and share it again.';
	END LOOP;
	PERFORM quantadb_mm.check_table(s, 'share') FROM quantadb_mm.tables s
	WHERE id NOT IN (SELECT table_id FROM quantadb_mm.descriptions);
END
$$;
COMMENT ON FUNCTION quantadb_mm.check_subscriber IS
	'raise an error unless this database can take the slot of its region on a peer';

-- A new slot lacks the peer's earlier changes, moves and DDL.  That DDL can drop or replace a table, and a region that
-- has been restored or removed has no fence for it.  Only a restored home can have rows that the others never had.
CREATE FUNCTION quantadb_mm.rejoin_homes(peer text, theirs jsonb, restored bool) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	INSERT INTO quantadb_mm.homes (name, region, term, filled)
	SELECT key, p ->> 'region', p ->> 'term', true
	FROM quantadb_mm.schemas, quantadb_mm.schema_key(name) key, LATERAL (SELECT theirs -> 'homes' -> key) h (p)
	WHERE p IS NOT NULL ON CONFLICT DO NOTHING;
	SELECT count(quantadb_mm.require_copy(name,
		restored AND region = quantadb_mm.region_name() AND name NOT LIKE 'schema %'))
	FROM quantadb_mm.homes WHERE region = peer OR restored OR name LIKE 'schema %';
	UPDATE quantadb_mm.tables t SET awaits = awaits || jsonb_build_object(s.key, peer)
	FROM quantadb_mm.active_schemas s JOIN quantadb_mm.due_copies d ON d.name = s.key
	WHERE (theirs -> 'homes' -> s.key ->> 'position')::bigint > s.position
		AND s.name = quantadb_mm.replicated_schema(t.relation);
	SELECT quantadb_mm.adopt_terms(theirs, ARRAY(SELECT name FROM quantadb_mm.homes));
$$;
COMMENT ON FUNCTION quantadb_mm.rejoin_homes IS 'have the home tables and schemas catch up with a new subscription';

-- Creating a slot waits for the peer's open transactions.  Two regions that add each other at the
-- same time would wait for each other if they had written anything, so all local writes come last.
CREATE FUNCTION quantadb_mm.subscribe(peer text, conninfo text, theirs jsonb) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET quote_all_identifiers = off AS $$
DECLARE
	here text := quantadb_mm.region_name();
	cluster text := (quantadb_mm.cluster()).id;
	slot name := quantadb_mm.label(here) || '_' || left(gen_random_uuid()::text, 8);
	subscription name := 'quantadb_' || quantadb_mm.label(peer);
	now_theirs jsonb;
	restored bool := EXISTS (SELECT FROM quantadb_mm.peers
		WHERE name = peer AND place IS DISTINCT FROM quantadb_mm.place());
BEGIN
	PERFORM quantadb_mm.check_subscriber(peer, theirs);
	PERFORM quantadb_mm.raise_level();		-- a restored region has peers, but a new cluster
	PERFORM quantadb_mm.query(peer, conninfo, format('SELECT quantadb_mm.accept(%L)', here));
	PERFORM quantadb_mm.query(peer, conninfo, format('SELECT quantadb_mm.drop_slots(%L)', here));
	PERFORM quantadb_mm.query_on_abort(peer, conninfo, format('SELECT quantadb_mm.drop_slots(%L, %L)', here, slot));
	PERFORM quantadb_mm.query(peer, conninfo,
		format('SELECT pg_create_logical_replication_slot(%L, ''pgoutput'')', slot));
	PERFORM quantadb_mm.query(peer, conninfo, format('SELECT quantadb_mm.offer_to(%L)', here));
	-- A home may have moved before the slot began.
	now_theirs := quantadb_mm.query(peer, conninfo, 'SELECT quantadb_mm.describe()', 60000);
	PERFORM quantadb_mm.agree_on_number(peer, conninfo);

	PERFORM @extschema@.quantadb_local_region();
	PERFORM quantadb_mm.unsubscribe(peer);
	INSERT INTO quantadb_mm.peers VALUES (peer, subscription, slot, cluster, theirs ->> 'cluster', quantadb_mm.place());
	PERFORM quantadb_mm.review(id, true, NULL) FROM quantadb_mm.tables
	WHERE id NOT IN (SELECT table_id FROM quantadb_mm.descriptions);
	PERFORM quantadb_mm.forget_pair(t, peer) FROM quantadb_mm.tables t WHERE NOT theirs -> 'tables' ? name;
	PERFORM quantadb_mm.await_family(t, peer, theirs) FROM quantadb_mm.tables t
	WHERE theirs -> 'tables' ? name AND kind <> 'home' AND (restored OR quantadb_mm.lacks_own_writes(t, theirs));
	PERFORM quantadb_mm.rejoin_homes(peer, now_theirs, restored);
	PERFORM quantadb_mm.pass_ranges(now_theirs);
	PERFORM quantadb_mm.reload();
	PERFORM quantadb_mm.execute_with(
		format('CREATE SUBSCRIPTION %I CONNECTION '''' PUBLICATION quantadb_changes '
			'WITH (create_slot = false, slot_name = %L, copy_data = false, streaming = off, origin = any)',
				subscription, slot),
		quantadb_mm.conninfo(conninfo, current_database(), concat_ws(' ', cluster, theirs ->> 'cluster', slot)));
END
$$;
COMMENT ON FUNCTION quantadb_mm.subscribe(text, text, jsonb) IS
	'subscribe to a peer from a new slot, and start the exchange of all shared tables';

CREATE FUNCTION quantadb_mm.resubscribe(peer text) RETURNS void
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	conninfo text;
BEGIN
	LOCK quantadb_mm.peers IN SHARE ROW EXCLUSIVE MODE;
	conninfo := quantadb_mm.conninfo_of(peer);
	PERFORM quantadb_mm.subscribe(peer, conninfo, quantadb_mm.check_peer(peer, conninfo));
END
$$;
COMMENT ON FUNCTION quantadb_mm.resubscribe(text) IS 'replace the subscription to a peer and its slot';

CREATE FUNCTION quantadb_mm.why_resync(peer quantadb_mm.peers, theirs jsonb) RETURNS text
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT CASE
		WHEN peer.name IS NOT NULL AND peer.place IS DISTINCT FROM quantadb_mm.place()
			THEN 'this region can lack changes after a restore, recovery or forced switchover'
		WHEN peer.peer_cluster <> theirs ->> 'cluster'
			THEN 'the peer can lack changes after a restore, recovery or forced switchover'
		WHEN theirs IS NOT NULL AND (slot ->> 'name' IS DISTINCT FROM peer.slot OR (slot ->> 'lost')::bool)
			THEN 'the peer has given up the replication slot of this region'
	END
	FROM (SELECT theirs -> 'slots' -> quantadb_mm.region_name()) s (slot)
$$;
COMMENT ON FUNCTION quantadb_mm.why_resync(quantadb_mm.peers, jsonb) IS
	'why the subscription to a peer cannot continue; null if it can';

CREATE FUNCTION quantadb_mm.check_caller(name text) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
	IF name IS NULL THEN
		RAISE null_value_not_allowed USING MESSAGE = 'the name of the peer must not be null';
	ELSIF current_setting('transaction_read_only')::bool THEN
		RAISE read_only_sql_transaction USING MESSAGE = 'cannot change peers in a read-only transaction',
			HINT = 'Connect to the primary of this region.';
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.check_caller(text) IS 'raise an error unless this session can change a peer';

CREATE FUNCTION @extschema@.quantadb_add_peer(name text, conninfo text) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET log_min_error_statement = panic AS $$
DECLARE
	here text := quantadb_mm.region_name();
	known quantadb_mm.peers;
	theirs jsonb;
BEGIN
	PERFORM quantadb_mm.check_caller(name);
	PERFORM quantadb_mm.check_cluster();
	IF conninfo IS NULL THEN
		RAISE null_value_not_allowed USING MESSAGE = 'the connection string must not be null';
	ELSIF name = coalesce(here, @extschema@.quantadb_local_region()) THEN
		RAISE invalid_parameter_value USING MESSAGE = format('"%s" is the name of this region', name),
			HINT = 'Pass the name that quantadb_local_region() returns on the peer.';
	END IF;
	conninfo := quantadb_mm.conninfo(conninfo, current_database(), '');
	PERFORM quantadb_mm.raise_level();
	LOCK quantadb_mm.peers IN SHARE ROW EXCLUSIVE MODE;
	theirs := quantadb_mm.check_peer(name, conninfo);
	SELECT * INTO known FROM quantadb_mm.peers p WHERE p.name = quantadb_add_peer.name;

	IF known.name IS NULL AND (theirs -> 'slots' -> here ->> 'connected')::bool THEN
		RAISE duplicate_object USING
			MESSAGE = format('another region named "%s" is connected to peer "%s"', here, name),
			HINT = 'Each region needs a name of its own. If this region replaces the other one, call quantadb_remove_peer() on the peer first.';
	ELSIF known.name IS NOT NULL AND quantadb_mm.why_resync(known, theirs) IS NULL AND EXISTS (
			SELECT FROM pg_subscription s JOIN pg_database d ON d.oid = s.subdbid
			WHERE subname = known.subscription AND datname = current_database()) THEN
		PERFORM quantadb_mm.execute_with(format('ALTER SUBSCRIPTION %I CONNECTION ''''', known.subscription),
			quantadb_mm.conninfo(conninfo, current_database(),
				concat_ws(' ', known.local_cluster, known.peer_cluster, known.slot)));
		RAISE NOTICE 'peer "%" already exists, replacing its connection string', name;
	ELSE
		PERFORM quantadb_mm.subscribe(name, conninfo, theirs);
	END IF;
END
$$;
COMMENT ON FUNCTION @extschema@.quantadb_add_peer(text, text) IS
	'receive the changes of another region, or change its connection string; call it in both regions';

CREATE FUNCTION @extschema@.quantadb_resync_peer(name text) RETURNS void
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
COMMENT ON FUNCTION @extschema@.quantadb_resync_peer(text) IS
	'restart replication with a peer in both directions, and merge all shared tables';

-- Held changes remain, because no other region may have them.
CREATE FUNCTION @extschema@.quantadb_remove_peer(name text) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	known quantadb_mm.peers;
	awaited bool := EXISTS (SELECT FROM quantadb_mm.exchanges WHERE peer = name AND blocks_writes
		UNION SELECT FROM quantadb_mm.peers p WHERE p.name = $1 AND place IS DISTINCT FROM quantadb_mm.place());
BEGIN
	PERFORM quantadb_mm.check_caller(name);
	LOCK quantadb_mm.peers IN SHARE ROW EXCLUSIVE MODE;
	SELECT * INTO known FROM quantadb_mm.peers p WHERE p.name = quantadb_remove_peer.name;
	IF NOT FOUND AND NOT EXISTS (SELECT FROM quantadb_mm.slots WHERE region = name) THEN
		RAISE undefined_object USING
			MESSAGE = format('peer "%s" does not exist', name), HINT = 'The view quantadb_peers lists the peers.';
	END IF;

	-- A restored copy of a region must not take the slot from the original.
	IF quantadb_mm.is_original(known.place) THEN
		BEGIN
			PERFORM quantadb_mm.ask(name,
				format('SELECT quantadb_mm.drop_slots(%L, %L)', quantadb_mm.region_name(), known.slot), 20000);
		EXCEPTION WHEN OTHERS THEN
			RAISE WARNING 'could not drop the replication slot of this region on peer "%"', name USING DETAIL = SQLERRM,
				HINT = format('If the peer returns, run SELECT quantadb_remove_peer(%L) there.',
					quantadb_mm.region_name());
		END;
	END IF;
	PERFORM quantadb_mm.unsubscribe(name);
	PERFORM quantadb_mm.drop_slots(name);
	DELETE FROM quantadb_mm.subscribers s WHERE s.name = quantadb_remove_peer.name;
	PERFORM quantadb_mm.forget_pair(t, $1) FROM quantadb_mm.tables t;
	DELETE FROM quantadb_mm.pairs WHERE peer = $1;
	PERFORM quantadb_mm.release_fences($1, awaited);

	-- Its last writes may have reached only some regions.  A migration must wait until all have them.
	PERFORM quantadb_mm.offer(NULL) WHERE EXISTS (SELECT FROM quantadb_mm.peers);
END
$$;
COMMENT ON FUNCTION @extschema@.quantadb_remove_peer(text) IS
	'stop replication with another region, even if it is unreachable; call it in both regions';
