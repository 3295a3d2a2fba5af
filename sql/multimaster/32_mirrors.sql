-- The copies of home tables in the other regions.  multimaster/mirror.c applies their changes.
--
-- A copy that is due is fetched by the peer worker: all tables of one home in one transaction, from one
-- snapshot.  Changes are dropped until it begins, and held while it runs.  Those that its snapshot saw are
-- skipped afterward.

CREATE FUNCTION quantadb_mm.defer_change(what text, relation oid, number bigint, origin text, kind "char", data jsonb)
RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	INSERT INTO quantadb_mm.pending (what, relation, number, origin, kind, data) VALUES ($1, $2, $3, $4, $5, $6)
$$;
COMMENT ON FUNCTION quantadb_mm.defer_change IS 'remember a "change" or a "removed" row for take_deferred()';

-- A row that a key has at the end is removed first too, since its old values can be in the way.
-- Kind "d" is a removal that is known to be a delete.
CREATE FUNCTION quantadb_mm.take_deferred(what text)
RETURNS TABLE (relation oid, number bigint, origin text, kind "char", data jsonb)
LANGUAGE sql SET search_path = pg_catalog, pg_temp SET jit = off AS $$
	WITH taken AS (DELETE FROM quantadb_mm.pending p WHERE p.what = $1 RETURNING *),
	changes AS (
		SELECT c.*, (SELECT jsonb_object_agg(k, c.data -> k) FROM unnest(t.key) k) AS key
		FROM taken c JOIN quantadb_mm.tables t ON t.relation = c.relation
		WHERE $1 = 'removed' AND t.kind = 'home' OR $1 = 'change'),
	final AS (SELECT DISTINCT ON (relation, key) * FROM changes WHERE $1 = 'change' AND key IS NOT NULL
		ORDER BY relation, key, number DESC),
	counted AS (
		SELECT relation, max(number) AS number, min(origin) AS origin, data,
			sum(CASE kind WHEN 'h' THEN 1 ELSE -1 END) AS net
		FROM changes WHERE $1 = 'change' AND key IS NULL GROUP BY relation, data)
	SELECT * FROM (
		SELECT relation, number, origin, kind, data FROM changes WHERE $1 = 'removed'
		UNION ALL SELECT relation, number, origin, CASE kind WHEN 'd' THEN kind ELSE 'x' END, key FROM final
		UNION ALL SELECT relation, number, origin, kind, data FROM final WHERE kind = 'h'
		UNION ALL SELECT relation, number, origin, CASE WHEN net > 0 THEN 'h' ELSE 'x' END::"char", data
		FROM counted, generate_series(1, abs(net))
	) net ORDER BY kind = 'h', number
$$;
COMMENT ON FUNCTION quantadb_mm.take_deferred IS
	'the removed rows, or the net effect of the changes with its removals first';

CREATE FUNCTION quantadb_mm.report_lost_change(name text, origin text, kind "char", data jsonb) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT quantadb_mm.record_conflict(t.name,
		coalesce((SELECT jsonb_object_agg(k, data -> k) FROM unnest(t.key) k), data)::text,
		origin, clock_timestamp(), CASE $3 WHEN 'h' THEN data END, h.region, clock_timestamp(), NULL)
	FROM quantadb_mm.tables t JOIN quantadb_mm.homes h USING (name) WHERE t.name = $1
$$;
COMMENT ON FUNCTION quantadb_mm.report_lost_change IS 'record a change of a former home that a forced move has cut off';

CREATE FUNCTION quantadb_mm.is_copying() RETURNS bool
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT NOT quantadb_mm.lock_key('quantadb_mm.homes', 0, exclusive => false, wait => false)
$$;
COMMENT ON FUNCTION quantadb_mm.is_copying IS
	'whether a copy is being fetched; if not, none will be before this transaction ends';

-- What the home runs
CREATE FUNCTION quantadb_mm.await_writers(names text[]) RETURNS void
LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
	SELECT count(quantadb_mm.await_lockers(relation)) FROM quantadb_mm.tables WHERE name = ANY (names)
$$;
COMMENT ON FUNCTION quantadb_mm.await_writers IS
	'wait for the transactions that have written these shared tables so far';

-- A rewrite between the snapshot and the locks would hide all rows.
CREATE FUNCTION quantadb_mm.begin_copy(names text[]) RETURNS jsonb
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
	PERFORM quantadb_mm.query_as_owner(name, 'SELECT 1') FROM unnest(names) name;
	PERFORM quantadb_mm.check_snapshot();
	IF EXISTS (SELECT FROM quantadb_mm.tables JOIN pg_class c ON c.oid = relation
		WHERE name = ANY (names) AND relfilenode <> pg_relation_filenode(c.oid)) THEN
		RAISE serialization_failure USING MESSAGE = 'a table has just been rewritten';
	END IF;
	RETURN quantadb_mm.describe() || jsonb_build_object('snapshot', pg_current_snapshot());
END
$$;
COMMENT ON FUNCTION quantadb_mm.begin_copy IS
	'lock home tables in a REPEATABLE READ transaction; returns describe() and the snapshot';

-- After this commit, no failover can lose what the snapshot saw, or assign its transaction IDs again.
CREATE FUNCTION quantadb_mm.end_copy() RETURNS void
LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET synchronous_commit = on AS $$
	SELECT quantadb_mm.send_home('z', '', '{}')
$$;
COMMENT ON FUNCTION quantadb_mm.end_copy IS 'commit something after the snapshot of a copy';

-- What the other regions run
CREATE FUNCTION quantadb_mm.differences(h quantadb_mm.homes, only_new bool) RETURNS TABLE (kind "char", data jsonb)
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET jit = off SET enable_nestloop = off AS $$
DECLARE
	buckets int[] := ARRAY(
		SELECT split_part(digest, ' ', 1)::int
		FROM (SELECT quantadb_mm.digests(h.name)
			UNION ALL SELECT quantadb_mm.ask(h.region, format('SELECT quantadb_mm.digests(%L)', h.name))) d (digest)
		GROUP BY 1 HAVING count(*) = 1 OR min(digest) <> max(digest));
	r record;
BEGIN
	FOR r IN
		SELECT l ->> 0 AS key, l -> 1 AS ours, p::jsonb -> 1 AS theirs
		FROM quantadb_mm.bucket_rows(h.name, buckets) l
			FULL JOIN quantadb_mm.ask(h.region, format('SELECT quantadb_mm.bucket_rows(%L, %L)', h.name, buckets)) p
				ON l ->> 0 = p::jsonb ->> 0
		WHERE buckets <> '{}' AND l IS DISTINCT FROM p::jsonb AND (l IS NULL OR NOT only_new)
	LOOP
		IF h.doubtful AND r.ours IS NOT NULL THEN
			PERFORM quantadb_mm.record_conflict(h.name, r.key, quantadb_mm.region_name(), clock_timestamp(), r.ours,
				h.region, clock_timestamp(), r.theirs);
		END IF;
		kind := CASE WHEN r.theirs IS NULL THEN 'x' ELSE 'h' END;
		data := coalesce(r.theirs, r.ours);
		RETURN NEXT;
	END LOOP;
END
$$;
COMMENT ON FUNCTION quantadb_mm.differences IS
	'the changes that make our copy equal to the home''s; reports the doubtful rows that they replace';

CREATE FUNCTION quantadb_mm.copy_obstacle(name text, theirs jsonb) RETURNS text
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT CASE
		WHEN (theirs -> 'homes' -> s.key ->> 'position')::bigint <> s.position
			THEN 'DDL of its schema is still on its way'
		WHEN p IS NULL THEN 'it is not a home table there'
		WHEN p ->> 'term' <> h.term THEN 'its home is moving'
		WHEN NOT (p ->> 'may_write')::bool
			THEN 'that region can lack earlier writes; call quantadb_move_home() with force => true'
		WHEN theirs -> 'tables' -> h.name <> quantadb_mm.definition(h.name) THEN 'it has another definition there'
		ELSE quantadb_mm.mismatch(d.facts, theirs -> 'facts' -> h.name) END
	FROM quantadb_mm.homes h JOIN quantadb_mm.tables t USING (name)
		LEFT JOIN quantadb_mm.descriptions d ON d.table_id = t.id
		LEFT JOIN quantadb_mm.active_schemas s ON s.name = quantadb_mm.replicated_schema(t.relation),
		LATERAL (SELECT theirs -> 'homes' -> h.name) peer (p)
	WHERE h.name = $1
$$;
COMMENT ON FUNCTION quantadb_mm.copy_obstacle IS
	'why a table cannot be copied from a peer with this description; null if it can';

CREATE FUNCTION quantadb_mm.apply_all(messages refcursor) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	failure quantadb_mm.failure := quantadb_mm.apply_held(messages);
BEGIN
	CLOSE messages;
	IF failure.code IS NOT NULL THEN
		RAISE USING ERRCODE = failure.code, MESSAGE = failure.error;
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.apply_all IS 'apply all messages of a cursor, or raise an error';

CREATE FUNCTION quantadb_mm.apply_differences(names text[], only_new bool) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	changes refcursor;
BEGIN
	OPEN changes NO SCROLL FOR
		SELECT h.region, '', d.kind, name, t.sharing, NULL::bytea, d.data, 0::bigint
		FROM quantadb_mm.homes h JOIN quantadb_mm.tables t USING (name), quantadb_mm.differences(h, only_new) d
		WHERE name = ANY (names);
	PERFORM quantadb_mm.apply_all(changes);
END
$$;
COMMENT ON FUNCTION quantadb_mm.apply_differences IS
	'make home tables equal to the home''s, or add only the rows that they lack';

-- If a row that has to go is still referenced, the change that ends that may be held for a row that has to come.
CREATE FUNCTION quantadb_mm.copy_tables(home text, names text[]) RETURNS text
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	states text[];
	theirs jsonb;
	obstacle text;
BEGIN
	PERFORM quantadb_mm.lock_key('quantadb_mm.homes', 0, exclusive => true, wait => true);
	PERFORM quantadb_mm.await_writers(names);
	states := ARRAY(SELECT name || xmin FROM quantadb_mm.homes WHERE name = ANY (names) AND copy_due AND region = home);

	-- A change can reach us a moment before its commit is visible at the home.
	PERFORM quantadb_mm.ask(home, format('SELECT quantadb_mm.await_writers(%L)', names));
	PERFORM quantadb_mm.ask(home, 'BEGIN ISOLATION LEVEL REPEATABLE READ');
	theirs := quantadb_mm.ask(home, format('SELECT quantadb_mm.begin_copy(%L)', names));
	FOR obstacle IN SELECT o FROM unnest(names) name, quantadb_mm.copy_obstacle(name, theirs) o WHERE o IS NOT NULL LOOP
		RAISE serialization_failure USING MESSAGE = obstacle;
	END LOOP;
	BEGIN
		PERFORM quantadb_mm.apply_differences(names, false);
	EXCEPTION WHEN foreign_key_violation THEN
		obstacle := SQLERRM || '; insert the missing row at the home, or delete the rows that reference it here';
		BEGIN
			PERFORM quantadb_mm.apply_differences(names, true);
		EXCEPTION WHEN integrity_constraint_violation THEN
			RAISE DEBUG 'could not add the new rows either: %', SQLERRM;
		END;
		RETURN obstacle;
	END;
	PERFORM quantadb_mm.ask(home, 'COMMIT');
	PERFORM quantadb_mm.ask(home, 'SELECT quantadb_mm.end_copy()');

	WITH done AS (
		UPDATE quantadb_mm.homes SET copy_due = false, doubtful = false, filled = true, failure = NULL,
		copied = (theirs ->> 'snapshot')::pg_snapshot
		WHERE name || xmin = ANY (states) RETURNING name)
	SELECT 'its home has moved during the copy' INTO obstacle FROM done HAVING count(*) <> cardinality(names);
	IF FOUND THEN
		RAISE serialization_failure USING MESSAGE = obstacle;
	END IF;
	UPDATE quantadb_mm.pairs SET position = NULL, found = 0, differing = 0, resting_since = now()
	WHERE table_id IN (SELECT id FROM quantadb_mm.tables WHERE name = ANY (names));
	DELETE FROM quantadb_mm.emptied
	WHERE relation IN (SELECT relation FROM quantadb_mm.tables WHERE name = ANY (names));
	PERFORM quantadb_mm.receive_unfence(NULL);
	PERFORM quantadb_mm.reload();
	PERFORM quantadb_mm.continue_sequences(t) FROM quantadb_mm.tables t WHERE name = ANY (names);
	RETURN NULL;
END
$$;
COMMENT ON FUNCTION quantadb_mm.copy_tables IS
	'replace our copies of some home tables with those of their home, or return why not';

CREATE FUNCTION quantadb_mm.postpone(name text, failure text, pause interval) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	UPDATE quantadb_mm.homes h SET failure = $2, retry_at = clock_timestamp() + least(pause, '1 min')
	WHERE h.name = $1 AND copy_due
$$;
COMMENT ON FUNCTION quantadb_mm.postpone IS 'record why a copy has failed, and when to try again';

CREATE FUNCTION quantadb_mm.fetch_copies(home text, names text[]) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	began timestamptz := clock_timestamp();
	theirs jsonb;
	ready text[];
	failure text;
BEGIN
	BEGIN
		theirs := quantadb_mm.ask(home, 'SELECT quantadb_mm.describe()', 10000);
		IF quantadb_mm.adopt_terms(theirs, names) > 0 THEN
			RETURN;
		END IF;
		ready := ARRAY(SELECT name FROM unnest(names) name WHERE quantadb_mm.copy_obstacle(name, theirs) IS NULL);
		failure := CASE WHEN ready <> '{}' THEN quantadb_mm.copy_tables(home, ready) END;
	EXCEPTION WHEN OTHERS THEN
		failure := SQLERRM;
	END;
	PERFORM quantadb_mm.postpone(name,
		CASE WHEN name <> ALL (ready) THEN quantadb_mm.copy_obstacle(name, theirs) ELSE failure END,
		CASE WHEN failure IS NULL THEN '1 s' ELSE greatest('1 s', 3 * (clock_timestamp() - began)) END)
	FROM unnest(names) name;
END
$$;
COMMENT ON FUNCTION quantadb_mm.fetch_copies IS 'copy tables from their home, or record why that fails';

-- A failed copy leaves its remote transaction open, so each attempt needs a local one of its own.  The clock can jump.
CREATE FUNCTION quantadb_mm.follow_homes() RETURNS bigint
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	due record;
BEGIN
	SELECT schema, region, array_agg(name) AS names INTO due FROM quantadb_mm.due_copies GROUP BY 1, 2
	HAVING bool_or((retry_at BETWEEN clock_timestamp() AND clock_timestamp() + '1 min') IS NOT TRUE)
	ORDER BY 1, 2 LIMIT 1;
	IF NOT FOUND THEN
		PERFORM quantadb_mm.query_fences();
		RETURN 0;
	ELSIF due.schema IS NOT NULL THEN
		PERFORM quantadb_mm.fetch_log(due.schema);
	ELSE
		PERFORM quantadb_mm.fetch_copies(due.region, due.names);
	END IF;
	RETURN 1;
END
$$;
COMMENT ON FUNCTION quantadb_mm.follow_homes IS
	'one step of the peer worker: fetch DDL or copies that are due; returns 0 if there were none';

CREATE FUNCTION quantadb_mm.awaited_homes() RETURNS bigint
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT (SELECT count(*) FROM quantadb_mm.due_copies) + (SELECT count(*) FROM quantadb_mm.fences)
$$;
COMMENT ON FUNCTION quantadb_mm.awaited_homes IS 'the number of things for follow_homes() to do';
