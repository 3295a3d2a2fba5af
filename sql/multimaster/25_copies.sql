-- Exchanging copies of a table.
--
-- After an offer and its answer, each region requests the other's copy batch by batch.  Every step is a
-- message and a short transaction of an apply worker, so a copy survives failovers, and cannot outrun
-- its receiver.  A write that a batch misses has a greater version, and arrives by itself.
--
-- A position has a part (deleted keys, rows, conflicts) and the last key sent.

CREATE FUNCTION quantadb_mm.send_offer(t quantadb_mm.tables, target text, answers bool) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT quantadb_mm.send_description(t, false);
	SELECT quantadb_mm.send_message(target, 'o', t.name,
		jsonb_build_object('answers', answers, 'writers', quantadb_mm.writers_of(t.id),
		'emptied', t.relation IN (SELECT relation FROM quantadb_mm.emptied),
		'purged', (SELECT coalesce(jsonb_object_agg(writer, clock), '{}') FROM quantadb_mm.purged
			WHERE table_id = t.id)));
$$;
COMMENT ON FUNCTION quantadb_mm.send_offer IS 'offer a peer, or all, to exchange copies of a table';

CREATE FUNCTION quantadb_mm.offer(target text) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
	LOCK quantadb_mm.tables IN ROW SHARE MODE;
	PERFORM CASE kind WHEN 'home' THEN quantadb_mm.send_description(t, true)
		ELSE quantadb_mm.send_offer(t, target, false) END
	FROM quantadb_mm.tables t;
	PERFORM quantadb_mm.announce_range(relation) FROM quantadb_mm.sequences;
END
$$;
COMMENT ON FUNCTION quantadb_mm.offer(text) IS 'offer a peer to exchange copies of all shared tables';

CREATE FUNCTION quantadb_mm.receive_offer(t quantadb_mm.tables, origin text, data jsonb) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	series uuid := gen_random_uuid();
BEGIN
	IF data IS NULL THEN
		PERFORM quantadb_mm.send_offer(t, origin, false);
		RETURN;
	END IF;
	PERFORM quantadb_mm.block_writes(t, name) FROM quantadb_mm.peers
	WHERE name = origin AND quantadb_mm.has_forgotten(t, data -> 'writers');
	INSERT INTO quantadb_mm.exchanges (table_id, peer, token, offer, lacks_held)
	SELECT t.id, name, series, data, EXISTS (SELECT FROM quantadb_mm.holds WHERE peer = origin AND table_name = t.name)
	FROM quantadb_mm.peers WHERE name = origin
	ON CONFLICT (table_id, peer) DO UPDATE
		SET token = series, offer = data, receiving = true, sending = true, lacks_held = excluded.lacks_held;
	IF NOT (data -> 'answers')::bool THEN
		PERFORM quantadb_mm.send_offer(t, origin, true);
	END IF;
	PERFORM quantadb_mm.request_batch(t, origin,
		jsonb_build_object('token', series, 'position', '{"part": "deleted"}'::jsonb));
END
$$;
COMMENT ON FUNCTION quantadb_mm.receive_offer IS 'start to request a peer''s copy, from its beginning';

CREATE FUNCTION quantadb_mm.batch_after(name text, key jsonb) RETURNS quantadb_mm.scanned_row[]
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT ARRAY(SELECT r FROM quantadb_mm.scan(name, key, 5000) r)
$$;
COMMENT ON FUNCTION quantadb_mm.batch_after IS 'the rows of one batch';

CREATE FUNCTION quantadb_mm.batch_digest(batch quantadb_mm.scanned_row[]) RETURNS text
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT quantadb_mm.digest(string_agg(data::text || encode(version, 'hex'), '')) FROM unnest(batch)
$$;
COMMENT ON FUNCTION quantadb_mm.batch_digest IS
	'equal in two regions if they have the same rows and versions; null if there are none';

CREATE FUNCTION quantadb_mm.request_batch(t quantadb_mm.tables, peer text, request jsonb) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT quantadb_mm.send_message(peer, 'n', t.name,
		request || jsonb_build_object('digest', CASE request -> 'position' ->> 'part'
		WHEN 'rows'
			THEN quantadb_mm.batch_digest(quantadb_mm.batch_after(t.name, request -> 'position' -> 'after')) END))
$$;
COMMENT ON FUNCTION quantadb_mm.request_batch IS 'ask a peer for the batch at a position, unless it equals ours';

-- The next three functions send one batch, and return the position after it; null if their part has ended.
-- Their statements must follow an index whatever the statistics say, or a copy takes quadratic time.
CREATE FUNCTION quantadb_mm.send_deleted(t quantadb_mm.tables, target text, after jsonb) RETURNS jsonb
LANGUAGE sql SET search_path = pg_catalog, pg_temp SET enable_sort = off SET jit = off AS $$
	SELECT CASE WHEN count(*) = 20000 THEN to_jsonb(max(key)) END
	FROM (SELECT key, CASE WHEN NOT live
		THEN quantadb_mm.send(l.region, target, 'w', t.name, t.sharing, version, coalesce(long_key, key)::jsonb) END
		FROM (SELECT * FROM quantadb_mm.versions WHERE table_id = t.id AND key > coalesce(after #>> '{}', '')
			ORDER BY key LIMIT 20000) v,
			quantadb_mm.local l) sent
$$;
COMMENT ON FUNCTION quantadb_mm.send_deleted IS 'send the deleted keys among the next versions of a table';

CREATE FUNCTION quantadb_mm.send_rows(t quantadb_mm.tables, target text, after jsonb, their_digest text) RETURNS jsonb
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	batch quantadb_mm.scanned_row[] := quantadb_mm.batch_after(t.name, after);
	origin text := quantadb_mm.region_name();
BEGIN
	IF their_digest IS NULL OR their_digest IS DISTINCT FROM quantadb_mm.batch_digest(batch) THEN
		PERFORM CASE WHEN live THEN quantadb_mm.send(origin, target, 'w', t.name, t.sharing, version, data)
			ELSE quantadb_mm.repair(t.name, data) END
		FROM unnest(batch);
	END IF;
	RETURN CASE WHEN (batch[cardinality(batch)]).more THEN (batch[cardinality(batch)]).key::jsonb END;
END
$$;
COMMENT ON FUNCTION quantadb_mm.send_rows IS 'send the next rows of a table, unless the peer has the same';

CREATE FUNCTION quantadb_mm.send_conflicts(t quantadb_mm.tables, target text, after jsonb) RETURNS jsonb
LANGUAGE sql SET search_path = pg_catalog, pg_temp SET enable_sort = off SET jit = off AS $$
	SELECT CASE WHEN count(*) >= 1000 THEN to_jsonb(max(hash)) END
	FROM (SELECT hashtextextended(key, 0) AS hash, quantadb_mm.send_message(target, 'c', t.name, to_jsonb(c))
		FROM (SELECT * FROM quantadb_mm.conflicts
			WHERE table_name = t.name AND hashtextextended(key, 0) > coalesce(after::bigint, '-9223372036854775808')
			ORDER BY hashtextextended(key, 0) FETCH FIRST 1000 ROWS WITH TIES) c) sent
$$;
COMMENT ON FUNCTION quantadb_mm.send_conflicts IS 'send the next conflicts of a table';

CREATE FUNCTION quantadb_mm.send_batch(t quantadb_mm.tables, target text, start jsonb, their_digest text) RETURNS jsonb
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	parts text[] := '{deleted, rows, conflicts}';
	part text;
	after jsonb := start -> 'after';
BEGIN
	FOREACH part IN ARRAY parts[array_position(parts, start ->> 'part'):] LOOP
		after := CASE part
			WHEN 'deleted' THEN quantadb_mm.send_deleted(t, target, after)
			WHEN 'rows' THEN quantadb_mm.send_rows(t, target, after, their_digest)
			ELSE quantadb_mm.send_conflicts(t, target, after) END;
		IF after IS NOT NULL THEN
			RETURN jsonb_build_object('part', part, 'after', after);
		END IF;
	END LOOP;
	RETURN NULL;
END
$$;
COMMENT ON FUNCTION quantadb_mm.send_batch IS
	'send a copy from a position until a batch is full; returns the next position, or null';

CREATE FUNCTION quantadb_mm.answer_request(t quantadb_mm.tables, origin text, request jsonb) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	next jsonb := quantadb_mm.send_batch(t, origin, request -> 'position', request ->> 'digest');
BEGIN
	PERFORM quantadb_mm.send_message(origin, CASE WHEN next IS NULL THEN 'e' ELSE 'm' END::"char", t.name,
		jsonb_build_object('token', request -> 'token', 'position', next));
END
$$;
COMMENT ON FUNCTION quantadb_mm.answer_request IS 'send the batch that a peer asks for';

-- Writes wait for both directions, because the peer answers our outdated rows with the deletes that it has purged.
CREATE FUNCTION quantadb_mm.advance_exchange(t quantadb_mm.tables, peer text, received bool, sent bool) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	exchange quantadb_mm.exchanges;
BEGIN
	UPDATE quantadb_mm.exchanges e SET receiving = receiving AND NOT received, sending = sending AND NOT sent
	WHERE table_id = t.id AND e.peer = $2 RETURNING * INTO exchange;
	IF NOT FOUND OR exchange.receiving OR exchange.sending THEN
		RETURN;
	END IF;
	PERFORM quantadb_mm.note_purge(t.id, exchange.offer -> 'purged');
	PERFORM quantadb_mm.note_writers(t.id, jsonb_build_object(quantadb_mm.writer(t),
		quantadb_mm.region_name()) || coalesce(exchange.offer -> 'writers', '{}'));
	UPDATE quantadb_mm.pairs p SET position = NULL, found = 0, differing = 0, resting_since = now()
	WHERE table_id = t.id AND p.peer = $2;
	DELETE FROM quantadb_mm.emptied WHERE relation = t.relation AND exchange.offer -> 'emptied' = 'false';
	PERFORM quantadb_mm.end_exchange(t, peer);

	-- Our forgotten writes may have reached only some peers, and come back after the others had our copy.
	IF exchange.blocks_writes
		AND (SELECT count(*) > 1 AND every(place IS NOT DISTINCT FROM quantadb_mm.place()) FROM quantadb_mm.peers)
		AND NOT EXISTS (SELECT FROM quantadb_mm.exchanges WHERE table_id = t.id AND blocks_writes) THEN
		PERFORM quantadb_mm.send_offer(t, NULL, false);
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.advance_exchange IS 'record that one direction of an exchange has ended';

CREATE FUNCTION quantadb_mm.end_exchange(t quantadb_mm.tables, peer text) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	WITH ended AS (DELETE FROM quantadb_mm.exchanges e WHERE table_id = t.id AND e.peer = $2 RETURNING blocks_writes)
	SELECT quantadb_mm.advance_sequences(t), quantadb_mm.continue_sequences(t) FROM ended WHERE blocks_writes;
	SELECT quantadb_mm.reload();
$$;
COMMENT ON FUNCTION quantadb_mm.end_exchange IS 'stop waiting for a peer''s copy of a table';

-- Missed DDL can come from any peer.
CREATE FUNCTION quantadb_mm.forget_pair(t quantadb_mm.tables, peer text) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	UPDATE quantadb_mm.pairs p SET facts = '{}', position = NULL, found = 0, differing = 0, failure = NULL
	WHERE table_id = t.id AND p.peer = $2;
	UPDATE quantadb_mm.tables SET awaits = awaits - ARRAY(SELECT key FROM jsonb_each_text(awaits)
		WHERE CASE WHEN key LIKE 'schema %' THEN NOT EXISTS (SELECT FROM quantadb_mm.peers) ELSE value = $2 END)
	WHERE id = t.id AND awaits <> '{}';
	SELECT quantadb_mm.end_exchange(t, peer);
$$;
COMMENT ON FUNCTION quantadb_mm.forget_pair IS 'record that a peer no longer shares a table';
