-- Waiting until the regions have applied each other's changes.

-- A new slot skips earlier changes, and the offer that makes up for them is written before a WAL sender uses
-- the slot.  So the slots are read before the WAL is marked.  The session that creates a slot is active on it too.
CREATE FUNCTION quantadb_mm.mark() RETURNS jsonb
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
COMMENT ON FUNCTION quantadb_mm.mark() IS
	'a WAL position after all commits so far, and the slots that have to reach it';

-- Among the tables with several writers, only those of "names" count, unless that is null.
CREATE FUNCTION quantadb_mm.unfinished(names text[] DEFAULT NULL) RETURNS text
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
	SELECT coalesce(
		(SELECT format('holds the changes of table %s from region "%s": %s', coalesce(subject, table_name), peer, error)
			FROM quantadb_mm.holds WHERE names IS NULL OR table_name = ANY (names || '*'::text)
			ORDER BY error IS NULL, since LIMIT 1),
		(SELECT format('is exchanging copies of table %s with region "%s"', name, peer)
			FROM quantadb_mm.exchanges JOIN quantadb_mm.tables ON id = table_id
			WHERE names IS NULL OR name = ANY (names) ORDER BY name, peer LIMIT 1),
		(SELECT concat_ws(': ', format('is fetching %s from region "%s"', name, region), failure)
			FROM quantadb_mm.due_copies ORDER BY failure, name LIMIT 1))
$$;
COMMENT ON FUNCTION quantadb_mm.unfinished IS
	'why this region lacks changes although it has confirmed them; null if it does not';

CREATE FUNCTION quantadb_mm.laggard(mark jsonb) RETURNS text
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT min(m.key) FROM jsonb_each_text(mark -> 'slots') m
	WHERE NOT EXISTS (SELECT FROM quantadb_mm.slots
		WHERE slot_name = m.value AND NOT lost AND confirmed_flush_lsn >= (mark ->> 'lsn')::pg_lsn)
$$;
COMMENT ON FUNCTION quantadb_mm.laggard IS
	'a region that has not confirmed everything before the mark; null if there is none';

-- The result is this region itself if it has unfinished work.
CREATE FUNCTION quantadb_mm.behind(mark jsonb) RETURNS text
LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
	SELECT coalesce(quantadb_mm.laggard(mark),
		CASE WHEN quantadb_mm.unfinished() IS NOT NULL THEN quantadb_mm.region_name() END)
$$;
COMMENT ON FUNCTION quantadb_mm.behind(jsonb) IS
	'a region that has not yet applied everything before the mark; null if there is none';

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
			RAISE object_not_in_prerequisite_state USING
				MESSAGE = format('region "%s" replicates with "%s", which is not a peer of this region', region, other),
				HINT = 'Every region must be a peer of every other one. Call quantadb_add_peer() or quantadb_remove_peer().';
		END IF;
		SELECT min(r) INTO other FROM unnest(regions) r WHERE r <> region AND NOT mark -> 'slots' ? r;
		IF other IS NOT NULL THEN
			RAISE object_not_in_prerequisite_state USING
				MESSAGE = format('region "%s" does not receive the changes of region "%s"', other, region),
				DETAIL = 'It has not added that peer, or its replication slot has been given up.',
				HINT = format('In region "%s", see why_not in quantadb_peers, and call quantadb_add_peer() or quantadb_resync_peer().',
					other);
		END IF;
		marks := marks || jsonb_build_object(region, mark);
	END LOOP;
	RETURN marks;
END
$$;
COMMENT ON FUNCTION quantadb_mm.mark_regions(timestamptz) IS
	'mark the WAL of every region; raise an error unless all replicate with each other';

-- In one round, every region marks its WAL, and waits until all its slots have confirmed the mark and it
-- has no unfinished work.  A subscriber confirms a message only when its quorum has the transaction that
-- applied it, and with it any message that it wrote in answer.  The next round delivers those.  The longest
-- chain is an offer, its answer with a request, the answer to that, and the conflicts found in it.
CREATE FUNCTION @extschema@.quantadb_wait_for_peers(timeout interval DEFAULT '1 min') RETURNS void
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
		RAISE read_only_sql_transaction USING
			MESSAGE = 'this node is not the primary', HINT = 'Connect to the primary of this region.';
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
					laggard := quantadb_mm.ask_region(region, format('quantadb_mm.behind(%L)', marks -> region),
						deadline);
					EXIT WHEN laggard IS NULL;
					obstacle := CASE WHEN laggard <> region
						THEN format('Region "%s" has not applied all changes of region "%s".', laggard, region)
						ELSE coalesce(format('Region "%s" ', region) || quantadb_mm.ask_region(region,
							'quantadb_mm.unfinished()', deadline) || '.', obstacle) END;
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
			-- A failover can discard a mark, so the round starts again.
			-- The deadline may have cut the last query short.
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
COMMENT ON FUNCTION @extschema@.quantadb_wait_for_peers(interval) IS
	'wait until every region has applied what every region had committed at the call, including initial copies';
