-- Purging the versions of deleted rows, on request and in the background.

-- A key with counters must keep its totals.  If deletes win, an insert must name the deletes that it has seen, or it
-- would lose in a region that still has them.
CREATE VIEW quantadb_mm.purgeable AS
	SELECT v.table_id AS id, t.name, v.key, v.version, v.clock
	FROM quantadb_mm.versions v JOIN quantadb_mm.tables t ON t.id = v.table_id
	WHERE NOT v.live AND v.key <> '' AND t.counters = '{}' AND NOT t.delete_wins;
COMMENT ON VIEW quantadb_mm.purgeable IS 'the deleted keys that can be purged once all regions have them';

-- The cursor has its snapshot from before the waits.  After the first wait, every region that shares the table has
-- the deletes.  After the second, every write that a region made before it had them has arrived here.
-- That does not hold for the deletes of a region that has been removed.  Only a resynchronization passes those on.
CREATE FUNCTION quantadb_mm.purge(deleted refcursor, timeout interval) RETURNS bigint
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	candidate quantadb_mm.purgeable;
	report record;
	lacking text[];
	removed text[];					-- writers
	clocks jsonb := '{}';			-- by table and writer
	purged bigint := 0;
BEGIN
	PERFORM @extschema@.quantadb_wait_for_peers(timeout);
	lacking := ARRAY(SELECT DISTINCT name FROM quantadb_mm.tables, jsonb_each((SELECT quantadb_mm.describe_peers())) p
		WHERE NOT p.value -> 'tables' ? name);
	IF lacking <> '{}' THEN
		RAISE NOTICE 'keeping the deleted keys of %, which not every peer shares', array_to_string(lacking, ', ');
	END IF;
	PERFORM @extschema@.quantadb_wait_for_peers(timeout);
	removed := ARRAY(SELECT writer FROM quantadb_mm.writers WHERE EXISTS (SELECT FROM quantadb_mm.peers)
		AND region NOT IN (SELECT name FROM quantadb_mm.peers UNION SELECT region FROM quantadb_mm.local));
	LOOP
		FETCH deleted INTO candidate;
		EXIT WHEN NOT FOUND;
		CONTINUE WHEN candidate.name = ANY (lacking);
		CONTINUE WHEN removed <> '{}' AND EXISTS (SELECT FROM quantadb_mm.writes(candidate.version) w
			WHERE w.clock = candidate.clock AND w.writer = ANY (removed));
		-- Skipping the keys that are being written avoids deadlocks.
		DELETE FROM quantadb_mm.versions WHERE ctid = (
			SELECT ctid FROM quantadb_mm.versions
			WHERE table_id = candidate.id AND key = candidate.key AND version = candidate.version
			FOR UPDATE SKIP LOCKED);
		CONTINUE WHEN NOT FOUND;
		purged := purged + 1;
		clocks := clocks || jsonb_build_object(candidate.name, coalesce(clocks -> candidate.name, '{}') ||
			(SELECT jsonb_object_agg(writer, greatest(clock, (clocks -> candidate.name -> writer)::bigint))
				FROM quantadb_mm.writes(candidate.version)));
	END LOOP;
	CLOSE deleted;
	INSERT INTO quantadb_mm.versions AS v
	SELECT t.id, '', false, max(w.value::bigint), ''
	FROM quantadb_mm.tables t, jsonb_each(clocks -> t.name) w GROUP BY t.id
	ON CONFLICT (table_id, key) DO UPDATE SET clock = greatest(v.clock, excluded.clock);
	FOR report IN
		SELECT t.id, t.name, jsonb_set(clocks -> t.name, ARRAY[counter], to_jsonb(coalesce(p.clock, 0) + 1)) AS news
		FROM quantadb_mm.tables t CROSS JOIN concat('purge by ', quantadb_mm.writer(t)) counter
			LEFT JOIN quantadb_mm.purged p ON p.table_id = t.id AND p.writer = counter
		WHERE clocks ? t.name
	LOOP
		PERFORM quantadb_mm.note_purge(report.id, report.news);
		PERFORM quantadb_mm.send_message('', 'p', report.name, report.news);
	END LOOP;
	RETURN purged;
END
$$;
COMMENT ON FUNCTION quantadb_mm.purge IS 'purge the rows of a cursor on quantadb_mm.purgeable; returns their number';

CREATE FUNCTION @extschema@.quantadb_purge_deleted(timeout interval DEFAULT '1 min') RETURNS bigint
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	deleted refcursor;
BEGIN
	OPEN deleted NO SCROLL FOR SELECT * FROM quantadb_mm.purgeable;
	RETURN quantadb_mm.purge(deleted, timeout);
END
$$;
COMMENT ON FUNCTION @extschema@.quantadb_purge_deleted(interval) IS
	'remove the versions of deleted rows that no region needs any longer';

-- One step reads a limited part of the versions, because the peer worker has other work.  The age of a key only
-- decides when it is tried; purge() makes that safe.  Clocks are microseconds since 2000.
CREATE FUNCTION quantadb_mm.purge_due(keep_seconds int, max_versions int DEFAULT 50000) RETURNS bigint
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET enable_sort = off SET jit = off AS $$
DECLARE
	s quantadb_mm.purge_state := coalesce((SELECT p FROM quantadb_mm.purge_state p),
		(true, 0, '', NULL)::quantadb_mm.purge_state);
	newest bigint := 1000000 * (extract(epoch FROM now() - '2000-01-01 00:00+00') - keep_seconds);
	last record;
	deleted refcursor;
	purged bigint := 0;
BEGIN
	IF s.resting_since BETWEEN now() - make_interval(secs => least(keep_seconds, 3600)) AND now()
		OR EXISTS (SELECT name FROM quantadb_mm.peers EXCEPT SELECT region FROM quantadb_mm.slots WHERE connected)
		OR quantadb_mm.unfinished() IS NOT NULL THEN
		RETURN 0;
	END IF;
	SELECT table_id, key INTO last FROM quantadb_mm.versions WHERE (table_id, key) > (s.table_id, s.key)
	ORDER BY table_id, key OFFSET max_versions - 1 LIMIT 1;
	BEGIN
		OPEN deleted SCROLL FOR SELECT * FROM quantadb_mm.purgeable
		WHERE (id, key) > (s.table_id, s.key) AND (id, key) <= (coalesce(last.table_id, 2147483647), last.key)
			AND clock <= newest;
		MOVE deleted;
		IF FOUND THEN
			MOVE ABSOLUTE 0 FROM deleted;
			purged := quantadb_mm.purge(deleted, '10 s');
		END IF;
		s := (true, coalesce(last.table_id, 0), coalesce(last.key, ''), CASE WHEN last.key IS NULL THEN now() END);
	EXCEPTION WHEN OTHERS THEN
		RAISE LOG 'could not purge the deleted keys of shared tables: %', SQLERRM;
		s.resting_since := clock_timestamp();
	END;
	INSERT INTO quantadb_mm.purge_state SELECT (s).*
	ON CONFLICT (one) DO UPDATE SET (table_id, key, resting_since) = (s.table_id, s.key, s.resting_since);
	RETURN purged;
END
$$;
COMMENT ON FUNCTION quantadb_mm.purge_due IS 'one step of the automatic purge; returns the number of keys purged';

-- See leave_versions().  The recursion reads one entry of the index for each ID.
CREATE FUNCTION quantadb_mm.drop_old_versions(max_versions int DEFAULT 200000) RETURNS bigint
LANGUAGE sql SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
	WITH RECURSIVE ids (id) AS (
		SELECT min(table_id) FROM quantadb_mm.versions
		UNION ALL
		SELECT (SELECT min(table_id) FROM quantadb_mm.versions WHERE table_id > id) FROM ids WHERE id IS NOT NULL),
	dropped AS (
		DELETE FROM quantadb_mm.versions WHERE ctid = ANY (ARRAY(
			SELECT ctid FROM quantadb_mm.versions WHERE table_id = ANY (ARRAY(SELECT id FROM ids
				EXCEPT SELECT id FROM quantadb_mm.tables EXCEPT SELECT table_id FROM quantadb_mm.former))
			LIMIT max_versions)) RETURNING 1)
	SELECT count(*) FROM dropped
$$;
COMMENT ON FUNCTION quantadb_mm.drop_old_versions IS 'delete some versions from before a migration; returns how many';
