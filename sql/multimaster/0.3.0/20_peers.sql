
-- Peers: the other regions, and the subscription and the replication slot for each.
--
-- The region that adds a peer subscribes to it, and has it create the slot.  Every new slot gets a
-- new name, so that no subscription can continue from a slot that has a gap.
--
-- Functions that take a connection string set log_min_error_statement, because the statement that
-- calls them can contain a password.

DO $$
BEGIN
	IF NOT EXISTS (SELECT FROM pg_catalog.pg_roles WHERE rolname = 'quantadb_peer') THEN
		CREATE ROLE quantadb_peer NOLOGIN;
	END IF;
EXCEPTION WHEN duplicate_object OR unique_violation THEN
	NULL;
END
$$;

CREATE TABLE quantadb_mm.peers (
	name text PRIMARY KEY,
	subscription name NOT NULL,
	slot name NOT NULL,
	local_cluster text NOT NULL,
	peer_cluster text NOT NULL
) USING heap;
COMMENT ON TABLE quantadb_mm.peers IS
	'regions that this region subscribes to, with the cluster IDs of both sides when the slot was created';
SELECT pg_catalog.pg_extension_config_dump('quantadb_mm.peers', '');

CREATE TABLE quantadb_mm.subscribers (name text PRIMARY KEY) USING heap;
COMMENT ON TABLE quantadb_mm.subscribers IS 'regions that have asked this region for a replication slot';

-- Primitives

CREATE FUNCTION quantadb_mm.cluster(OUT id text, OUT name text, OUT async bool)
AS 'MODULE_PATHNAME', 'qdb_sql_peer_cluster' LANGUAGE C;
COMMENT ON FUNCTION quantadb_mm.cluster() IS 'ID, name and durability of this server''s cluster';

CREATE FUNCTION quantadb_mm.raise_level() RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_raise_level' LANGUAGE C;
COMMENT ON FUNCTION quantadb_mm.raise_level() IS 'raise the cluster version to one that records forced switchovers';

CREATE FUNCTION quantadb_mm.conninfo(conninfo text, dbname text, tag text) RETURNS text
AS 'MODULE_PATHNAME', 'qdb_sql_peer_conninfo' LANGUAGE C STRICT;
COMMENT ON FUNCTION quantadb_mm.conninfo(text, text, text) IS 'complete a connection string for a peer';

CREATE FUNCTION quantadb_mm.execute_with(command text, conninfo text) RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_peer_execute' LANGUAGE C STRICT;
COMMENT ON FUNCTION quantadb_mm.execute_with(text, text) IS
	'create or alter a subscription without the connection string in the command''s text';

CREATE FUNCTION quantadb_mm.mark_wal() RETURNS pg_lsn
AS 'MODULE_PATHNAME', 'qdb_sql_peer_mark_wal' LANGUAGE C;
COMMENT ON FUNCTION quantadb_mm.mark_wal() IS 'write and flush an empty WAL record, and return its end';

CREATE FUNCTION quantadb_mm.query(peer text, conninfo text, query text, timeout_ms int DEFAULT 0) RETURNS SETOF text
AS 'MODULE_PATHNAME', 'qdb_sql_peer_query' LANGUAGE C STRICT;
COMMENT ON FUNCTION quantadb_mm.query(text, text, text, int) IS 'first column of a query on the primary that a connection string leads to';

CREATE FUNCTION quantadb_mm.query_on_abort(peer text, conninfo text, query text) RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_peer_query_on_abort' LANGUAGE C STRICT;
COMMENT ON FUNCTION quantadb_mm.query_on_abort(text, text, text) IS 'run a query on a peer if this transaction is rolled back';

-- This region

CREATE FUNCTION quantadb_mm.region_name() RETURNS text
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT coalesce((SELECT region FROM quantadb_mm.local), nullif(current_setting('quantadb.region', true), ''),
		(quantadb_mm.cluster()).name)
$$;
COMMENT ON FUNCTION quantadb_mm.region_name() IS 'the name that this region has or would get; writes nothing';

CREATE FUNCTION quantadb_local_region() RETURNS text
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	result text := (SELECT region FROM quantadb_mm.local);
BEGIN
	IF result IS NOT NULL THEN
		RETURN result;
	END IF;
	result := quantadb_mm.region_name();
	IF result IS NULL THEN
		RAISE object_not_in_prerequisite_state USING MESSAGE = 'this region has no name',
			HINT = 'Create a cluster with quantadb_init(), or set quantadb.region.';
	END IF;
	IF NOT current_setting('transaction_read_only')::bool THEN
		LOCK quantadb_mm.local IN SHARE ROW EXCLUSIVE MODE;
		INSERT INTO quantadb_mm.local (region) SELECT result WHERE NOT EXISTS (SELECT FROM quantadb_mm.local);
	END IF;
	RETURN quantadb_mm.region_name();
END
$$;
COMMENT ON FUNCTION quantadb_local_region() IS
	'name of this region; fixed at first use from quantadb.region, or else from the name of the cluster';

CREATE FUNCTION quantadb_mm.check_cluster() RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
	IF pg_is_in_recovery() THEN
		RAISE read_only_sql_transaction USING MESSAGE = 'this node is not the primary', HINT = 'Connect to the primary of this region.';
	END IF;
	IF current_setting('wal_level') <> 'logical' THEN
		RAISE object_not_in_prerequisite_state USING MESSAGE = 'multi-master replication requires wal_level = logical',
			HINT = 'Set wal_level on every node of the region, and restart the nodes one at a time.';
	END IF;
	IF (quantadb_mm.cluster()).async THEN
		RAISE object_not_in_prerequisite_state USING MESSAGE = 'multi-master replication requires durability "quorum"',
			DETAIL = 'With "async", a failover can lose acknowledged writes before any other region has them.',
			HINT = 'Run SELECT quantadb_set(''durability'', ''quorum'').';
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.check_cluster() IS 'raise an error unless this server can take part in multi-master replication';

CREATE FUNCTION quantadb_mm.label(region text) RETURNS text
LANGUAGE sql IMMUTABLE STRICT SET search_path = pg_catalog, pg_temp AS $$
	SELECT 'peer_' || left(regexp_replace(lower(region COLLATE "C"), '[^a-z0-9]', '_', 'g'), 32) || '_' ||
		left(encode(sha256(convert_to(region, 'UTF8')), 'hex'), 6)
$$;
COMMENT ON FUNCTION quantadb_mm.label(text) IS 'the part of slot and subscription names that stands for a region';

CREATE VIEW quantadb_mm.slots AS
	SELECT r.name AS region, s.slot_name, s.active_pid, s.restart_lsn, s.confirmed_flush_lsn,
		s.wal_status IS NOT DISTINCT FROM 'lost' OR to_jsonb(s) ->> 'invalidation_reason' IS NOT NULL AS lost,
		s.active AND s.confirmed_flush_lsn IS NOT NULL AS connected
	FROM quantadb_mm.subscribers r
	JOIN pg_catalog.pg_replication_slots s ON left(s.slot_name, -9) = quantadb_mm.label(r.name) AND s.database = current_database();
COMMENT ON VIEW quantadb_mm.slots IS 'the replication slots from which other regions read';

-- What a peer calls.  Its role needs only membership in quantadb_peer.

CREATE FUNCTION quantadb_mm.describe() RETURNS jsonb
LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
	SELECT jsonb_build_object(
		'region', quantadb_mm.region_name(),
		'cluster', c.id,
		'async', c.async,
		'encoding', current_setting('server_encoding'),
		'peers', (SELECT coalesce(jsonb_agg(name ORDER BY name), '[]') FROM quantadb_mm.peers),
		'tables', (SELECT coalesce(jsonb_object_agg(name, quantadb_mm.definition(name)), '{}') FROM quantadb_mm.tables),
		'added', (SELECT coalesce(jsonb_object_agg(name, added), '{}') FROM quantadb_mm.tables),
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
COMMENT ON FUNCTION quantadb_mm.offer_to(text) IS 'start the exchange of all shared tables with a region that has a new slot';

CREATE FUNCTION quantadb_mm.attach(slot name, cluster text) RETURNS void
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
	PERFORM pg_terminate_backend(active_pid, 5000) FROM quantadb_mm.slots WHERE slot_name = slot AND active_pid IS NOT NULL;
END
$$;
COMMENT ON FUNCTION quantadb_mm.attach(name, text) IS 'check and free a slot for an apply worker that is about to connect';

CREATE FUNCTION quantadb_mm.mark() RETURNS jsonb
LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
	SELECT jsonb_build_object('lsn', quantadb_mm.mark_wal(),
		'peers', (SELECT coalesce(jsonb_agg(name), '[]') FROM quantadb_mm.peers),
		'slots', (SELECT coalesce(jsonb_object_agg(region, slot_name), '{}') FROM quantadb_mm.slots WHERE NOT lost),
		'connected', (SELECT coalesce(bool_and(connected), true) FROM quantadb_mm.slots))
$$;
COMMENT ON FUNCTION quantadb_mm.mark() IS 'a WAL position after all commits so far, and the slots that have to reach it';

CREATE FUNCTION quantadb_mm.behind(mark jsonb) RETURNS text
LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
	SELECT min(m.key) FROM jsonb_each_text(mark -> 'slots') m
	WHERE NOT EXISTS (SELECT FROM quantadb_mm.slots
		WHERE slot_name = m.value AND NOT lost AND confirmed_flush_lsn >= (mark ->> 'lsn')::pg_lsn)
$$;
COMMENT ON FUNCTION quantadb_mm.behind(jsonb) IS 'a region that has not yet applied everything before the mark; null if there is none';

-- Calling a peer

CREATE FUNCTION quantadb_mm.conninfo_of(peer text) RETURNS text
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	result text;
BEGIN
	SELECT s.subconninfo INTO result FROM quantadb_mm.peers p
	LEFT JOIN pg_subscription s ON s.subname = p.subscription AND s.subdbid = (SELECT oid FROM pg_database WHERE datname = current_database())
	WHERE p.name = peer;
	IF NOT FOUND THEN
		RAISE undefined_object USING MESSAGE = format('peer "%s" does not exist', peer), HINT = 'The view quantadb_peers lists the peers.';
	ELSIF result IS NULL THEN
		RAISE undefined_object USING MESSAGE = format('the subscription to peer "%s" has been dropped', peer),
			HINT = 'Call quantadb_add_peer() again, or quantadb_remove_peer().';
	END IF;
	RETURN result;
END
$$;
COMMENT ON FUNCTION quantadb_mm.conninfo_of(text) IS 'the connection string of a peer, which is stored only in its subscription';

CREATE FUNCTION quantadb_mm.ask(peer text, query text, timeout_ms int DEFAULT 0) RETURNS SETOF text
LANGUAGE sql STRICT SET search_path = pg_catalog, pg_temp AS $$
	SELECT * FROM quantadb_mm.query(peer, quantadb_mm.conninfo_of(peer), query, timeout_ms)
$$;
COMMENT ON FUNCTION quantadb_mm.ask(text, text, int) IS 'first column of a query on the primary of a peer';

CREATE FUNCTION quantadb_mm.differing_table(theirs jsonb) RETURNS text
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT min(t.key) FROM jsonb_each(theirs -> 'tables') t WHERE t.value <> quantadb_mm.definition(t.key)
$$;
COMMENT ON FUNCTION quantadb_mm.differing_table(jsonb) IS 'a table that a peer shares too, but with another definition';

CREATE FUNCTION quantadb_mm.differing_default(theirs jsonb) RETURNS text
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT min(format('column "%s" of shared table %s', c.key, t.name))
	FROM quantadb_mm.tables t, jsonb_each(t.added) c WHERE c.value <> theirs -> 'added' -> t.name -> c.key
$$;
COMMENT ON FUNCTION quantadb_mm.differing_default(jsonb) IS 'a column that a peer has added too, but with another default';

CREATE FUNCTION quantadb_mm.check_peer(peer text, conninfo text) RETURNS jsonb
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	theirs jsonb;
	differing text;
BEGIN
	BEGIN
		theirs := quantadb_mm.query(peer, conninfo, 'SELECT quantadb_mm.describe()', 60000);
	EXCEPTION WHEN invalid_schema_name THEN
		RAISE object_not_in_prerequisite_state USING MESSAGE = format('peer "%s" lacks the extension quantadb_multimaster', peer),
			HINT = 'Run CREATE EXTENSION quantadb_multimaster in that database first.';
	WHEN insufficient_privilege THEN
		RAISE insufficient_privilege USING MESSAGE = SQLERRM,
			HINT = 'On the peer, the role in the connection string needs the REPLICATION attribute and membership in quantadb_peer.';
	END;
	IF theirs ->> 'region' = quantadb_mm.region_name() THEN
		RAISE invalid_parameter_value USING MESSAGE = format('the connection string leads to a region named "%s", like this one', theirs ->> 'region'),
			HINT = 'Each region needs a name of its own. Set quantadb.region before you first use quantadb_multimaster.';
	ELSIF theirs ->> 'region' IS DISTINCT FROM peer THEN
		RAISE invalid_parameter_value USING
			MESSAGE = format('the connection string leads to %s, not to "%s"',
				coalesce('region "' || (theirs ->> 'region') || '"', 'a server without a region'), peer),
			HINT = 'Use the name that quantadb_local_region() returns on the peer.';
	ELSIF theirs ->> 'encoding' <> current_setting('server_encoding') THEN
		RAISE feature_not_supported USING
			MESSAGE = format('the database of peer "%s" has encoding %s, but this one has %s', peer, theirs ->> 'encoding', current_setting('server_encoding')),
			HINT = 'Use the same encoding in all regions.';
	END IF;
	differing := quantadb_mm.differing_table(theirs);
	IF differing IS NOT NULL THEN
		RAISE invalid_table_definition USING MESSAGE = format('shared table %s differs on peer "%s"', differing, peer),
			DETAIL = format('Here it is %s. On the peer it is %s.', quantadb_mm.definition(differing), theirs -> 'tables' -> differing),
			HINT = 'Give the table the same columns, key and kind in both regions.';
	END IF;
	RETURN theirs;
END
$$;
COMMENT ON FUNCTION quantadb_mm.check_peer(text, text) IS 'describe a peer; raise an error unless it can replicate with this region';

CREATE FUNCTION quantadb_mm.unsubscribe(peer text) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	old name;
BEGIN
	DELETE FROM quantadb_mm.peers WHERE name = peer RETURNING subscription INTO old;
	IF EXISTS (SELECT FROM pg_subscription s JOIN pg_database d ON d.oid = s.subdbid WHERE subname = old AND datname = current_database()) THEN
		EXECUTE format('ALTER SUBSCRIPTION %I DISABLE', old);
		EXECUTE format('ALTER SUBSCRIPTION %I SET (slot_name = NONE)', old);
		EXECUTE format('DROP SUBSCRIPTION %I', old);
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.unsubscribe(text) IS 'drop the subscription to a peer without contacting it';

-- Creating a slot waits for the peer's open transactions.  Two regions that add each other at the
-- same time would wait for each other if they had written anything, so all local writes come last.
CREATE FUNCTION quantadb_mm.subscribe(peer text, conninfo text, theirs jsonb) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	here text := quantadb_mm.region_name();
	cluster text := (quantadb_mm.cluster()).id;
	slot name := quantadb_mm.label(here) || '_' || left(gen_random_uuid()::text, 8);
	subscription name := 'quantadb_' || quantadb_mm.label(peer);
BEGIN
	PERFORM quantadb_mm.query(peer, conninfo, format('SELECT quantadb_mm.accept(%L)', here));
	PERFORM quantadb_mm.query(peer, conninfo, format('SELECT quantadb_mm.drop_slots(%L)', here));
	PERFORM quantadb_mm.query_on_abort(peer, conninfo, format('SELECT quantadb_mm.drop_slots(%L, %L)', here, slot));
	PERFORM quantadb_mm.query(peer, conninfo, format('SELECT pg_create_logical_replication_slot(%L, ''pgoutput'')', slot));
	PERFORM quantadb_mm.query(peer, conninfo, format('SELECT quantadb_mm.offer_to(%L)', here));

	PERFORM @extschema@.quantadb_local_region();
	PERFORM quantadb_mm.unsubscribe(peer);
	INSERT INTO quantadb_mm.peers VALUES (peer, subscription, slot, cluster, theirs ->> 'cluster');
	PERFORM quantadb_mm.execute_with(
		format('CREATE SUBSCRIPTION %I CONNECTION '''' PUBLICATION quantadb_changes '
			'WITH (create_slot = false, slot_name = %L, copy_data = false, streaming = off, origin = any)', subscription, slot),
		quantadb_mm.conninfo(conninfo, current_database(), concat_ws(' ', cluster, theirs ->> 'cluster', slot)));
END
$$;
COMMENT ON FUNCTION quantadb_mm.subscribe(text, text, jsonb) IS 'subscribe to a peer from a new slot, and start the exchange of all shared tables';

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
		WHEN peer.local_cluster <> (quantadb_mm.cluster()).id THEN 'this region can lack changes after a restore, recovery or forced switchover'
		WHEN peer.peer_cluster <> theirs ->> 'cluster' THEN 'the peer can lack changes after a restore, recovery or forced switchover'
		WHEN theirs IS NOT NULL AND (slot ->> 'name' IS DISTINCT FROM peer.slot OR (slot ->> 'lost')::bool)
			THEN 'the peer has given up the replication slot of this region'
	END
	FROM (SELECT theirs -> 'slots' -> quantadb_mm.region_name()) s (slot)
$$;
COMMENT ON FUNCTION quantadb_mm.why_resync(quantadb_mm.peers, jsonb) IS 'why the subscription to a peer cannot continue; null if it can';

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

-- The public functions

CREATE FUNCTION quantadb_add_peer(name text, conninfo text) RETURNS void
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
		RAISE duplicate_object USING MESSAGE = format('another region named "%s" is connected to peer "%s"', here, name),
			HINT = 'Each region needs a name of its own. If this region replaces the other one, call quantadb_remove_peer() on the peer first.';
	ELSIF known.name IS NOT NULL AND quantadb_mm.why_resync(known, theirs) IS NULL AND EXISTS (
			SELECT FROM pg_subscription s JOIN pg_database d ON d.oid = s.subdbid
			WHERE subname = known.subscription AND datname = current_database()) THEN
		PERFORM quantadb_mm.execute_with(format('ALTER SUBSCRIPTION %I CONNECTION ''''', known.subscription),
			quantadb_mm.conninfo(conninfo, current_database(), concat_ws(' ', known.local_cluster, known.peer_cluster, known.slot)));
		RAISE NOTICE 'peer "%" already exists, replacing its connection string', name;
	ELSE
		PERFORM quantadb_mm.subscribe(name, conninfo, theirs);
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_add_peer(text, text) IS
	'receive the changes of another region, or change its connection string; call it in both regions';

CREATE FUNCTION quantadb_resync_peer(name text) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	here text := quantadb_mm.region_name();
BEGIN
	PERFORM quantadb_mm.check_caller(name);
	PERFORM quantadb_mm.check_cluster();

	-- The peer goes first: it creates a slot here, which would wait for this transaction if that had written.
	IF pg_current_xact_id_if_assigned() IS NOT NULL THEN
		RAISE active_sql_transaction USING MESSAGE = 'cannot resynchronize a peer in a transaction that has written',
			HINT = 'Call quantadb_resync_peer() in a transaction of its own, for one peer at a time.';
	END IF;
	IF quantadb_mm.check_peer(name, quantadb_mm.conninfo_of(name)) -> 'peers' ? here THEN
		PERFORM quantadb_mm.ask(name, format('SELECT quantadb_mm.resubscribe(%L)', here));
	END IF;
	PERFORM quantadb_mm.resubscribe(name);
END
$$;
COMMENT ON FUNCTION quantadb_resync_peer(text) IS
	'restart replication with a peer in both directions, and merge all shared tables';

CREATE FUNCTION quantadb_remove_peer(name text) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	known quantadb_mm.peers;
	conninfo text;
BEGIN
	PERFORM quantadb_mm.check_caller(name);
	LOCK quantadb_mm.peers IN SHARE ROW EXCLUSIVE MODE;
	SELECT * INTO known FROM quantadb_mm.peers p WHERE p.name = quantadb_remove_peer.name;
	IF NOT FOUND AND NOT EXISTS (SELECT FROM quantadb_mm.slots WHERE region = name) THEN
		RAISE undefined_object USING MESSAGE = format('peer "%s" does not exist', name), HINT = 'The view quantadb_peers lists the peers.';
	END IF;

	-- A restored copy of a region must not take the slot from the original.
	IF split_part(known.local_cluster, '/', 1) = split_part((quantadb_mm.cluster()).id, '/', 1) THEN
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
END
$$;
COMMENT ON FUNCTION quantadb_remove_peer(text) IS 'stop replication with another region, even if it is unreachable; call it in both regions';

-- Waiting

CREATE FUNCTION quantadb_mm.ask_region(region text, expression text, deadline timestamptz) RETURNS text
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	result text;
BEGIN
	IF region = quantadb_mm.region_name() THEN
		EXECUTE 'SELECT ' || expression INTO result;
		RETURN result;
	END IF;
	RETURN quantadb_mm.ask(region, 'SELECT ' || expression,
		least(greatest(1000 * (extract(epoch FROM deadline) - extract(epoch FROM clock_timestamp())), 1000), 20000)::int);
END
$$;
COMMENT ON FUNCTION quantadb_mm.ask_region(text, text, timestamptz) IS 'evaluate an expression in this region or on a peer';

CREATE FUNCTION quantadb_mm.mark_regions(deadline timestamptz) RETURNS jsonb
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	regions text[] := ARRAY(SELECT name FROM quantadb_mm.peers ORDER BY 1) || quantadb_mm.region_name();
	marks jsonb := '{}';
	mark jsonb;
	region text;
	other text;
BEGIN
	FOREACH region IN ARRAY regions LOOP
		mark := quantadb_mm.ask_region(region, 'quantadb_mm.mark()', deadline);
		SELECT min(r) INTO other FROM (
			SELECT jsonb_array_elements_text(mark -> 'peers') UNION SELECT jsonb_object_keys(mark -> 'slots')) known (r)
		WHERE r <> ALL (regions);
		IF other IS NOT NULL THEN
			RAISE object_not_in_prerequisite_state USING MESSAGE = format('region "%s" replicates with "%s", which is not a peer of this region', region, other),
				HINT = 'Every region must be a peer of every other one. Call quantadb_add_peer() or quantadb_remove_peer().';
		END IF;
		SELECT min(r) INTO other FROM unnest(regions) r WHERE r <> region AND NOT mark -> 'slots' ? r;
		IF other IS NOT NULL THEN
			RAISE object_not_in_prerequisite_state USING MESSAGE = format('region "%s" does not receive the changes of region "%s"', other, region),
				DETAIL = 'It has not added that peer, or its replication slot has been given up.',
				HINT = format('In region "%s", see why_not in quantadb_peers, and call quantadb_add_peer() or quantadb_resync_peer().', other);
		END IF;
		marks := marks || jsonb_build_object(region, mark);
	END LOOP;
	RETURN marks;
END
$$;
COMMENT ON FUNCTION quantadb_mm.mark_regions(timestamptz) IS 'mark the WAL of every region; raise an error unless all replicate with each other';

-- In one round, every region marks its WAL and waits until all its slots have confirmed the mark.  A
-- subscriber confirms a message only when its quorum has the transaction that applied it, and with
-- it any copy or conflict that it wrote in answer.  The next round delivers those.  The longest
-- chain is an offer, its answer with a request, the answer to that, and the conflicts found in it.
CREATE FUNCTION quantadb_wait_for_peers(timeout interval DEFAULT '1 min') RETURNS void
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
					obstacle := format('Region "%s" has not applied all changes of region "%s".', laggard, region);
					EXIT round WHEN clock_timestamp() >= deadline;
					PERFORM pg_sleep(0.02);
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
			-- A failover can discard a mark, so the round starts again.
			GET STACKED DIAGNOSTICS cause = PG_EXCEPTION_DETAIL;
			obstacle := concat_ws(E'\n', format('Could not reach %s.', SQLERRM), nullif(cause, ''));
			PERFORM pg_sleep(0.2);
		END;
	END LOOP;
END
$$;
COMMENT ON FUNCTION quantadb_wait_for_peers(interval) IS
	'wait until every region has applied what every region had committed at the call, including initial copies';

-- The view

CREATE FUNCTION quantadb_mm.diagnose(peer text, theirs jsonb, failure text, OUT state text, OUT why_not text)
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	here text := quantadb_mm.region_name();
	known quantadb_mm.peers := (SELECT p FROM quantadb_mm.peers p WHERE name = peer);
	outgoing quantadb_mm.slots := (SELECT s FROM quantadb_mm.slots s WHERE region = peer ORDER BY lost LIMIT 1);
	enabled bool := (SELECT subenabled FROM pg_subscription s JOIN pg_database d ON d.oid = s.subdbid
		WHERE subname = known.subscription AND datname = current_database());
	resync text := coalesce(quantadb_mm.why_resync(known, theirs),
		CASE WHEN outgoing.lost OR (outgoing.region IS NULL AND theirs -> 'peers' ? here)
			THEN 'this region has given up the replication slot of the peer' END);
	only_there text := (SELECT min(r) FROM jsonb_array_elements_text(theirs -> 'peers') r
		WHERE r <> here AND r NOT IN (SELECT name FROM quantadb_mm.peers));
	only_here text := (SELECT min(name) FROM quantadb_mm.peers WHERE name <> peer AND NOT theirs -> 'peers' ? name);
BEGIN
	SELECT s, w INTO state, why_not FROM (VALUES
		(1, 'standby', CASE WHEN pg_is_in_recovery() THEN 'only the primary replicates with peers' END),
		(2, 'incomplete', CASE WHEN enabled IS NULL THEN 'this region does not subscribe to the peer; call quantadb_add_peer() or quantadb_remove_peer() here' END),
		(3, 'needs resync', resync || '; call quantadb_resync_peer()'),
		(4, 'disabled', CASE WHEN NOT enabled THEN format('subscription "%s" is disabled', known.subscription) END),
		(5, 'unreachable', failure),
		(6, 'incomplete', CASE WHEN NOT theirs -> 'peers' ? here THEN 'the peer does not subscribe to this region; call quantadb_add_peer() there' END),
		(7, 'incomplete', 'the peer replicates with region "' || only_there || '", which is not a peer of this region'),
		(8, 'incomplete', 'the peer has not added region "' || only_here || '"'),
		(9, 'disconnected', CASE WHEN NOT (theirs -> 'slots' -> here ->> 'connected')::bool
			THEN 'this region is not receiving changes; if that lasts, see the log of this node' END),
		(10, 'disconnected', CASE WHEN NOT outgoing.connected THEN 'the peer is not receiving changes; if that lasts, see the log of its primary' END),
		(11, 'streaming', 'shared table ' || quantadb_mm.differing_table(theirs) || ' has another definition on the peer'),
		(12, 'streaming', quantadb_mm.differing_default(theirs) || ' was added with another default on the peer, so rows can differ'),
		(13, 'streaming', (SELECT 'table ' || min(name) || ' is not shared on the peer' FROM quantadb_mm.tables WHERE NOT theirs -> 'tables' ? name)),
		(14, 'streaming', (SELECT 'table ' || min(t) || ' is shared only on the peer' FROM jsonb_object_keys(theirs -> 'tables') t
			WHERE t NOT IN (SELECT name FROM quantadb_mm.tables))),
		(15, 'streaming', CASE WHEN (quantadb_mm.cluster()).async THEN 'this region has durability "async", so a failover can lose acknowledged writes' END),
		(16, 'streaming', CASE WHEN (theirs ->> 'async')::bool THEN 'the peer has durability "async", so a failover can lose acknowledged writes' END)
	) reasons (rank, s, w) WHERE w IS NOT NULL ORDER BY rank LIMIT 1;
	state := coalesce(state, 'streaming');
END
$$;
COMMENT ON FUNCTION quantadb_mm.diagnose(text, jsonb, text) IS 'the state of a peer, and the most urgent problem';

CREATE FUNCTION quantadb_mm.get_peers() RETURNS TABLE (name text, state text, send_lag_bytes bigint, receive_lag_bytes bigint,
	lag_ms bigint, last_received timestamptz, wal_kept_bytes bigint, apply_errors bigint, slot name, subscription name, why_not text)
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	theirs jsonb;
	failure text;
	wal_end pg_lsn;
	subscription_id oid;
BEGIN
	FOR name IN SELECT p.name FROM quantadb_mm.peers p UNION SELECT region FROM quantadb_mm.slots ORDER BY 1 LOOP
		SELECT s.subname, s.oid INTO subscription, subscription_id
		FROM quantadb_mm.peers p JOIN pg_subscription s ON s.subname = p.subscription JOIN pg_database d ON d.oid = s.subdbid
		WHERE p.name = get_peers.name AND datname = current_database();
		theirs := NULL;
		failure := NULL;
		IF subscription IS NOT NULL AND NOT pg_is_in_recovery() THEN
			BEGIN
				theirs := quantadb_mm.ask(name, 'SELECT quantadb_mm.describe()', 5000);
			EXCEPTION WHEN OTHERS THEN
				GET STACKED DIAGNOSTICS failure = PG_EXCEPTION_DETAIL;
				failure := concat_ws(': ', SQLERRM, nullif(regexp_replace(failure, '\s+', ' ', 'g'), ''));
			END;
		END IF;
		SELECT d.state, d.why_not INTO state, why_not FROM quantadb_mm.diagnose(name, theirs, failure) d;
		receive_lag_bytes := theirs -> 'slots' -> quantadb_mm.region_name() ->> 'lag_bytes';
		wal_end := CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_flush_lsn() END;
		SELECT s.slot_name, wal_end - least(s.confirmed_flush_lsn, wal_end), CASE WHEN s.lost THEN 0 ELSE wal_end - least(s.restart_lsn, wal_end) END,
			1000 * extract(epoch FROM r.replay_lag)
		INTO slot, send_lag_bytes, wal_kept_bytes, lag_ms
		FROM quantadb_mm.slots s LEFT JOIN pg_stat_replication r ON r.pid = s.active_pid WHERE s.region = name ORDER BY s.lost;
		last_received := (SELECT max(last_msg_receipt_time) FROM pg_stat_subscription WHERE subid = subscription_id AND received_lsn IS NOT NULL);
		apply_errors := (SELECT apply_error_count FROM pg_stat_subscription_stats WHERE subid = subscription_id);
		RETURN NEXT;
	END LOOP;
END
$$;
COMMENT ON FUNCTION quantadb_mm.get_peers() IS 'rows of the view quantadb_peers';

CREATE VIEW quantadb_peers AS SELECT * FROM quantadb_mm.get_peers();
COMMENT ON VIEW quantadb_peers IS 'one row per other region; asks each of them, for up to 5 seconds';
COMMENT ON COLUMN quantadb_peers.name IS 'name of the peer''s region';
COMMENT ON COLUMN quantadb_peers.state IS 'streaming, disconnected, unreachable, disabled, incomplete, needs resync or standby';
COMMENT ON COLUMN quantadb_peers.send_lag_bytes IS 'WAL of this region that the peer has not confirmed';
COMMENT ON COLUMN quantadb_peers.receive_lag_bytes IS 'WAL of the peer that this region has not confirmed';
COMMENT ON COLUMN quantadb_peers.lag_ms IS 'time that the peer took to apply a recent commit of this region';
COMMENT ON COLUMN quantadb_peers.last_received IS 'when the apply worker last received a message from the peer';
COMMENT ON COLUMN quantadb_peers.wal_kept_bytes IS 'WAL that this region retains for the peer';
COMMENT ON COLUMN quantadb_peers.apply_errors IS 'errors of the apply worker on this node';
COMMENT ON COLUMN quantadb_peers.slot IS 'replication slot in this region from which the peer reads';
COMMENT ON COLUMN quantadb_peers.subscription IS 'subscription in this region that reads from the peer';
COMMENT ON COLUMN quantadb_peers.why_not IS 'the most urgent problem with this peer; null if there is none';

REVOKE ALL ON ALL FUNCTIONS IN SCHEMA quantadb_mm FROM PUBLIC;
REVOKE ALL ON FUNCTION quantadb_add_peer(text, text), quantadb_resync_peer(text), quantadb_remove_peer(text),
	quantadb_wait_for_peers(interval) FROM PUBLIC;
GRANT SELECT ON quantadb_peers TO pg_monitor;
GRANT EXECUTE ON FUNCTION quantadb_mm.get_peers() TO pg_monitor;
GRANT USAGE ON SCHEMA quantadb_mm TO quantadb_peer;
GRANT EXECUTE ON FUNCTION quantadb_mm.describe(), quantadb_mm.drop_slots(text, name), quantadb_mm.accept(text),
	quantadb_mm.offer_to(text), quantadb_mm.attach(name, text), quantadb_mm.mark(), quantadb_mm.behind(jsonb),
	quantadb_mm.resubscribe(text) TO quantadb_peer;
