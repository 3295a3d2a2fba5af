-- The state of each peer, for the view quantadb_peers.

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
		(2, 'incomplete', CASE WHEN enabled IS NULL THEN
			'this region does not subscribe to the peer; call quantadb_add_peer() or quantadb_remove_peer() here' END),
		(3, 'needs resync', resync || '; call quantadb_resync_peer()'),
		(4, 'disabled', CASE WHEN NOT enabled THEN format('subscription "%s" is disabled', known.subscription) END),
		(5, 'unreachable', failure),
		(5.5, 'holding', CASE
			WHEN quantadb_mm.held_bytes(peer) >= pg_size_bytes(current_setting('quantadb.max_held_size'))
			THEN 'the held changes have reached quantadb.max_held_size, so all later ones wait; see held_error' END),
		(6, 'incomplete', CASE WHEN NOT theirs -> 'peers' ? here
			THEN 'the peer does not subscribe to this region; call quantadb_add_peer() there' END),
		(7, 'incomplete', 'the peer replicates with region "' || only_there || '", which is not a peer of this region'),
		(8, 'incomplete', 'the peer has not added region "' || only_here || '"'),
		(9, 'disconnected', CASE WHEN NOT (theirs -> 'slots' -> here ->> 'connected')::bool
			THEN 'this region is not receiving changes; if that lasts, see the log of this node' END),
		(10, 'disconnected', CASE WHEN NOT outgoing.connected
			THEN 'the peer is not receiving changes; if that lasts, see the log of its primary' END),
		(10.5, 'streaming', (
			SELECT min(concat_ws(': ', format('tables of %s refuse writes until missed DDL has been applied', d.name),
				d.failure))
			FROM quantadb_mm.due_copies d
			WHERE d.schema IS NOT NULL AND EXISTS (SELECT FROM quantadb_mm.tables WHERE awaits ? d.name))),
		(11, 'streaming', 'shared table ' || quantadb_mm.differing_table(
			theirs) || ' has another definition on the peer'),
		(12, 'streaming', quantadb_mm.differing_default(
			theirs) || ' was added with another default on the peer, so rows can differ'),
		(13, 'streaming', (SELECT 'table ' || min(name) || ' is not shared on the peer' FROM quantadb_mm.tables
			WHERE NOT theirs -> 'tables' ? name)),
		(14, 'streaming', (SELECT 'table ' || min(t) || ' is shared only on the peer'
			FROM jsonb_object_keys(theirs -> 'tables') t
			WHERE t NOT IN (SELECT name FROM quantadb_mm.tables))),
		(15, 'streaming', CASE WHEN (quantadb_mm.cluster()).async
			THEN 'this region has durability "async", so a failover can lose acknowledged writes' END),
		(16, 'streaming', CASE WHEN (theirs ->> 'async')::bool
			THEN 'the peer has durability "async", so a failover can lose acknowledged writes' END)
	) reasons (rank, s, w) WHERE w IS NOT NULL ORDER BY rank LIMIT 1;
	state := coalesce(state, 'streaming');
END
$$;
COMMENT ON FUNCTION quantadb_mm.diagnose(text, jsonb, text) IS 'the state of a peer, and the most urgent problem';

CREATE FUNCTION quantadb_mm.get_peers()
RETURNS TABLE (name text, state text, send_lag_bytes bigint, receive_lag_bytes bigint,
	lag_ms bigint, last_received timestamptz, wal_kept_bytes bigint, apply_errors bigint, slot name, subscription name,
	why_not text)
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	theirs jsonb;
	failure text;
	wal_end pg_lsn;
	subscription_id oid;
BEGIN
	FOR name IN SELECT p.name FROM quantadb_mm.peers p UNION SELECT region FROM quantadb_mm.slots ORDER BY 1 LOOP
		SELECT s.subname, s.oid INTO subscription, subscription_id
		FROM quantadb_mm.peers p JOIN pg_subscription s ON s.subname = p.subscription
			JOIN pg_database d ON d.oid = s.subdbid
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
		SELECT s.slot_name, wal_end - least(s.confirmed_flush_lsn, wal_end),
			CASE WHEN s.lost THEN 0 ELSE wal_end - least(s.restart_lsn, wal_end) END,
			1000 * extract(epoch FROM r.replay_lag)
		INTO slot, send_lag_bytes, wal_kept_bytes, lag_ms
		FROM quantadb_mm.slots s LEFT JOIN pg_stat_replication r ON r.pid = s.active_pid WHERE s.region = name
		ORDER BY s.lost;
		last_received := (SELECT max(last_msg_receipt_time) FROM pg_stat_subscription
			WHERE subid = subscription_id AND received_lsn IS NOT NULL);
		apply_errors := (SELECT apply_error_count FROM pg_stat_subscription_stats WHERE subid = subscription_id);
		RETURN NEXT;
	END LOOP;
END
$$;
COMMENT ON FUNCTION quantadb_mm.get_peers() IS 'rows of the view quantadb_peers';
