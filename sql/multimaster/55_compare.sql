-- Comparing the copies in the background; see multimaster/peer_worker.c.
--
-- A region reads its next rows, and asks a peer which of their keys have another row there.  The peer does
-- the same, which finds the rows that only it has.  A row counts as different if neither side has changed
-- after all regions have caught up.

CREATE FUNCTION quantadb_mm.state_of(r quantadb_mm.scanned_row) RETURNS text
LANGUAGE sql STABLE
RETURN pg_catalog.left(quantadb_mm.digest(coalesce((r).data::text, '')), 16) ||
	pg_catalog.left(pg_catalog.encode(pg_catalog.sha256(coalesce((r).version, '')), 'hex'), 8);
COMMENT ON FUNCTION quantadb_mm.state_of IS '16 digits for the values of a row, and 8 for its version';

CREATE FUNCTION quantadb_mm.other_states(name text, definition jsonb, states jsonb) RETURNS jsonb
LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off AS $$
	SELECT CASE WHEN quantadb_mm.definition(name) = definition THEN (
		SELECT coalesce(jsonb_object_agg(s.key, quantadb_mm.state_of(r)), '{}')
		FROM jsonb_each_text(states) s, quantadb_mm.fetch(name, s.key::jsonb) r
		WHERE left(quantadb_mm.state_of(r), 16) <> left(s.value, 16)) END
$$;
COMMENT ON FUNCTION quantadb_mm.other_states IS
	'our states of the keys whose rows differ from the given ones; null if the table differs';

CREATE FUNCTION quantadb_mm.ask_states(peer text, name text, states jsonb) RETURNS jsonb
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT answer::jsonb
	FROM quantadb_mm.ask(peer,
		format('SELECT quantadb_mm.other_states(%L, %L, %L)', name, quantadb_mm.definition(name), states), 20000) answer
$$;
COMMENT ON FUNCTION quantadb_mm.ask_states IS 'call other_states() on a peer';

-- The rollback releases the table's lock, which would keep DDL waiting while we wait for a peer.
CREATE FUNCTION quantadb_mm.read_states(
	name text, keys jsonb, after jsonb, max_rows int, OUT states jsonb, OUT count int, OUT next jsonb)
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET lock_timeout = '1s' AS $$
BEGIN
	IF keys IS NULL THEN
		SELECT coalesce(jsonb_object_agg(key, quantadb_mm.state_of(r)), '{}'), count(*),
			(min(key) FILTER (WHERE more))::jsonb
		INTO states, count, next FROM quantadb_mm.scan(name, after, max_rows) r;
	ELSE
		SELECT jsonb_object_agg(k, quantadb_mm.state_of(r)) INTO states
		FROM jsonb_object_keys(keys) k, quantadb_mm.fetch(name, k::jsonb) r;
	END IF;
	RAISE SQLSTATE 'QDB01';
EXCEPTION WHEN SQLSTATE 'QDB01' THEN
	RETURN;
END
$$;
COMMENT ON FUNCTION quantadb_mm.read_states IS 'the states of the given keys, or else of the next rows';

CREATE FUNCTION quantadb_mm.compare_rows(
	pair quantadb_mm.pairs, name text, max_rows int, OUT after quantadb_mm.pairs, OUT count int)
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	ours record;
	theirs jsonb;
	ours_later jsonb;
	theirs_later jsonb;
BEGIN
	after := pair;
	after.failure := NULL;
	after.resting_since := clock_timestamp();
	ours := quantadb_mm.read_states(name, NULL, pair.position, max_rows);
	count := ours.count;
	theirs := quantadb_mm.ask_states(pair.peer, name, ours.states);
	IF theirs IS NULL THEN
		RETURN;						-- quantadb_peers reports that the definitions differ
	ELSIF theirs <> '{}' THEN
		PERFORM @extschema@.quantadb_wait_for_peers('10 s'::interval);
		ours_later := (quantadb_mm.read_states(name, theirs, NULL, NULL)).states;
		theirs_later := quantadb_mm.ask_states(pair.peer, name, ours_later);
		after.found := pair.found + (SELECT count(*) FROM jsonb_each(theirs_later)
			WHERE value = theirs -> key AND ours_later -> key = ours.states -> key);
	END IF;
	after.position := ours.next;
	IF ours.next IS NOT NULL THEN
		after.resting_since := NULL;
	ELSE
		after.differing := after.found;
		after.found := 0;
		after.compared_at := clock_timestamp();
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.compare_rows IS
	'compare the next rows of a table with a peer; returns the new state of the comparison';

-- Nothing is written before the end, because an apply worker that waited for us would keep us waiting.
CREATE FUNCTION quantadb_mm.compare_due(max_rows int, rest_seconds int) RETURNS bigint
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET jit = off AS $$
DECLARE
	due record;
	step record;
	failed quantadb_mm.pairs;
	before quantadb_mm.pairs[] := '{}';
	after quantadb_mm.pairs[] := '{}';
	compared bigint := 0;
BEGIN
	FOR due IN
		SELECT p AS pair, t.name FROM quantadb_mm.pairs p JOIN quantadb_mm.tables t ON t.id = p.table_id
		WHERE p.facts <> '{}' AND t.key <> '{}'
			AND (p.resting_since BETWEEN now() - make_interval(secs => rest_seconds) AND now()) IS NOT TRUE
			AND p.peer IN (SELECT region FROM quantadb_mm.slots WHERE connected) AND quantadb_mm.unfinished() IS NULL
		ORDER BY p.resting_since NULLS LAST, random()
	LOOP
		EXIT WHEN compared >= max_rows;
		before := before || due.pair;
		BEGIN
			step := quantadb_mm.compare_rows(due.pair, due.name, (max_rows - compared)::int);
			after := after || step.after;
			compared := compared + greatest(step.count, 1);
		EXCEPTION WHEN OTHERS THEN
			-- A peer that is away or behind is reported by other means.
			failed := due.pair;
			failed.resting_since := clock_timestamp();
			failed.failure := CASE WHEN SQLSTATE !~ '^(08|40|55|57)' THEN SQLERRM END;
			after := after || failed;
			EXIT WHEN failed.failure IS NULL;
		END;
	END LOOP;
	FOR i IN 1 .. cardinality(after) LOOP
		UPDATE quantadb_mm.pairs
		SET position = after[i].position, found = after[i].found, differing = after[i].differing,
			compared_at = after[i].compared_at, resting_since = after[i].resting_since, failure = after[i].failure
		WHERE ctid = (SELECT ctid FROM quantadb_mm.pairs p
			WHERE (table_id, peer) = (before[i].table_id, before[i].peer)
				AND p::text = before[i]::text FOR UPDATE SKIP LOCKED);
	END LOOP;
	RETURN compared;
END
$$;
COMMENT ON FUNCTION quantadb_mm.compare_due IS 'one step of the comparison; returns the number of rows compared';

CREATE FUNCTION quantadb_mm.gauges()
RETURNS TABLE (held_tables bigint, differing_rows bigint, read_only_tables bigint, one_sided_tables bigint)
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT (SELECT count(DISTINCT table_name) FROM quantadb_mm.holds),
		(SELECT coalesce(sum(greatest(found, differing)), 0)::bigint FROM quantadb_mm.pairs),
		(SELECT count(*) FROM quantadb_mm.tables
			WHERE EXISTS (SELECT FROM quantadb_mm.peers WHERE place IS DISTINCT FROM quantadb_mm.place())
				OR awaits <> '{}' OR id IN (SELECT table_id FROM quantadb_mm.exchanges WHERE blocks_writes)
				OR relation IN (SELECT relation FROM quantadb_mm.emptied UNION SELECT t.relation
					FROM quantadb_mm.active_schemas s, quantadb_mm.tables_of(s.name) t
					WHERE migration IS NOT NULL AND home <> quantadb_mm.region_name())
				OR name IN (SELECT name FROM quantadb_mm.homes h
					WHERE doubtful AND filled OR region NOT IN (SELECT name FROM quantadb_mm.peers)
						AND NOT quantadb_mm.may_write(h))),
		(SELECT count(DISTINCT table_id) FROM quantadb_mm.pairs WHERE facts = '{}')
$$;
COMMENT ON FUNCTION quantadb_mm.gauges IS 'the metrics of this database';
