-- Sharing tables, and ending that.
--
-- A table that is no longer shared keeps its versions.  If it is shared again, its deleted keys and the
-- totals of its counters still count.  Its rows count as rows from before the sharing, so whatever happened
-- to them meanwhile loses against a write that was shared, and is reported.

CREATE FUNCTION quantadb_mm.describe_peers() RETURNS jsonb
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT coalesce(jsonb_object_agg(name, theirs::jsonb), '{}') FROM quantadb_mm.peers, quantadb_mm.ask(name, 'SELECT quantadb_mm.describe()', 60000) theirs
$$;
COMMENT ON FUNCTION quantadb_mm.describe_peers IS 'what each peer says about itself; raises an error if one is unreachable';

CREATE FUNCTION quantadb_mm.name_on_peer(relation regclass, theirs jsonb) RETURNS text
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT min(key) FROM jsonb_each(theirs -> 'facts') WHERE value ->> 'name' = relation::text
$$;
COMMENT ON FUNCTION quantadb_mm.name_on_peer IS 'the name under which a peer shares its table of this name, which it may have renamed';

-- A peer that does not share the table yet makes this check when it does.
DROP FUNCTION quantadb_mm.check_peers_agree;
CREATE FUNCTION quantadb_mm.check_peers_agree(t quantadb_mm.tables, peers jsonb) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	p record;
	difference text;
BEGIN
	FOR p IN
		SELECT key AS name, value -> 'tables' -> t.name AS definition, value -> 'facts' -> t.name AS facts
		FROM jsonb_each(peers) WHERE value -> 'tables' ? t.name
	LOOP
		difference := coalesce(
			CASE WHEN p.definition ->> 'sharing' <> t.sharing THEN format('It is "%s" there, and would be "%s" here.', p.definition ->> 'sharing', t.sharing) END,
			CASE WHEN p.facts ->> 'name' <> t.relation::text THEN format('The table that is shared under this name has been renamed to %s there.', p.facts ->> 'name') END,
			(SELECT string_agg(format('Column "%s" is %s there, and %s here.', key, coalesce(b.value, 'missing'), coalesce(a.value, 'missing')), ' ' ORDER BY key)
				FROM jsonb_each_text(t.columns) a FULL JOIN jsonb_each_text(p.definition -> 'columns') b USING (key) WHERE a.value IS DISTINCT FROM b.value),
			'The ' || quantadb_mm.mismatch(quantadb_mm.facts(t), p.facts) || '.');
		IF difference IS NOT NULL THEN
			RAISE invalid_table_definition USING
				MESSAGE = format('cannot share table %s: it differs from the table in region "%s"', t.relation, p.name),
				DETAIL = difference, HINT = 'Define and share the table in the same way in all regions.';
		END IF;
	END LOOP;
END
$$;
COMMENT ON FUNCTION quantadb_mm.check_peers_agree IS 'raise an error if a peer shares a different table under this name';

CREATE FUNCTION quantadb_mm.key_definition(t quantadb_mm.tables) RETURNS text
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT jsonb_object_agg(fact, value)::text
	FROM (SELECT * FROM quantadb_mm.type_facts(t.relation, t.key) UNION ALL SELECT 'column ' || k, t.columns -> k FROM unnest(t.key) k) facts
$$;
COMMENT ON FUNCTION quantadb_mm.key_definition IS 'what the keys in quantadb_mm.versions depend on';

-- With another key, nothing remembers a delete.  That is safe if all regions had the same rows at the end.
CREATE FUNCTION quantadb_mm.resume(t quantadb_mm.tables, peers jsonb) RETURNS quantadb_mm.former
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	former quantadb_mm.former;
	peer text;
BEGIN
	DELETE FROM quantadb_mm.former f WHERE f.relation = t.relation RETURNING * INTO former;
	IF NOT FOUND OR former.key = quantadb_mm.key_definition(t) THEN
		RETURN former;
	END IF;
	FOR peer IN SELECT key FROM jsonb_each(peers) WHERE (value -> 'former' -> t.relation::text -> 'keys')::numeric <> former.keys_digest LOOP
		RAISE object_not_in_prerequisite_state USING
			MESSAGE = format('cannot share table %s with another key: region "%s" had other rows when the sharing ended', t.relation, peer),
			DETAIL = 'Rows that were deleted in one region would come back.',
			HINT = 'Make the rows equal, and call quantadb_unshare() with forget => true in all regions.';
	END LOOP;
	PERFORM quantadb_mm.forget_versions(former.table_id);
	RETURN NULL;
END
$$;
COMMENT ON FUNCTION quantadb_mm.resume IS 'take over the versions that a table had when it was last shared; null if there are none';

CREATE FUNCTION quantadb_mm.carry_versions(t quantadb_mm.tables, same_counters bool) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp SET jit = off SET enable_nestloop = off AS $$
	UPDATE quantadb_mm.versions v SET version = quantadb_mm.carry_version(t.name, v.version, r.data, same_counters), live = v.live OR r.key IS NOT NULL
	FROM quantadb_mm.versions o LEFT JOIN quantadb_mm.rows(t.name) r ON r.key = coalesce(o.long_key, o.key)
	WHERE v.table_id = t.id AND o.table_id = t.id AND v.key = o.key AND o.key <> '' AND (r.key IS NOT NULL OR NOT same_counters
		OR (get_byte(v.version, 0) = 2) <> t.delete_wins)	-- see QDB_DELETE_WINS_FORMAT
$$;
COMMENT ON FUNCTION quantadb_mm.carry_versions IS 'make the rows of a table that is shared again count as rows from before the sharing';

-- A counter's value would be added to the increments that it already includes, if one region has kept the
-- totals and another has not.  Version 0.3.0 does not say whether it has.
CREATE FUNCTION quantadb_mm.check_totals(t quantadb_mm.tables, has_totals bool, peers jsonb) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	peer text := (SELECT min(key) FROM jsonb_each(peers) WHERE t.counters <> '{}' AND CASE WHEN has_totals THEN NOT value ? 'writers'
		ELSE quantadb_mm.has_forgotten(t, coalesce(value -> 'writers' -> t.name, value -> 'former' -> t.relation::text -> 'writers')) END);
BEGIN
	IF peer IS NOT NULL AND quantadb_mm.query_as_owner(t.name, format('SELECT EXISTS (SELECT FROM ONLY %s WHERE %s)',
			t.relation, (SELECT string_agg(format('%I <> 0', c), ' OR ') FROM unnest(t.counters) c)))::bool THEN
		RAISE object_not_in_prerequisite_state USING
			MESSAGE = format('cannot share table %s: its counters could include increments that region "%s" has counted already', t.relation, peer),
			DETAIL = 'This region has shared the table before.',
			HINT = CASE WHEN has_totals THEN 'Update extension quantadb_multimaster in that region first.'
				ELSE 'Share the table while it is empty, or call quantadb_unshare() with forget => true in all regions first.' END;
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.check_totals IS 'raise an error if sharing a table again could count increments twice';

CREATE FUNCTION quantadb_mm.with_delete_wins(t quantadb_mm.tables, delete_wins bool) RETURNS quantadb_mm.tables
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
	IF delete_wins IS NULL THEN
		RAISE null_value_not_allowed USING
			MESSAGE = 'argument "delete_wins" must not be null', HINT = 'Pass true or false.';
	ELSIF delete_wins AND t.kind <> 'latest' THEN
		RAISE invalid_parameter_value USING
			MESSAGE = 'argument "delete_wins" is allowed only for a table of kind "latest"',
			HINT = 'Each row of this table has one writer, so no write is concurrent with a delete.';
	END IF;
	t.delete_wins := delete_wins;
	t.sharing := t.sharing || CASE WHEN delete_wins THEN ' delete wins' ELSE '' END;
	RETURN t;
END
$$;
COMMENT ON FUNCTION quantadb_mm.with_delete_wins IS 'validate that argument of quantadb_share(), and add it to a table';

-- Argument delete_wins has no default, so a call without it finds only the function with four arguments.
CREATE FUNCTION quantadb_share(relation regclass, kind text, delete_wins bool,
	by text DEFAULT NULL, counters text[] DEFAULT '{}') RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	t quantadb_mm.tables := quantadb_mm.with_delete_wins(quantadb_mm.describe_table($1, $2, $4, $5), $3);
	existing quantadb_mm.tables := (SELECT s FROM quantadb_mm.tables s WHERE s.relation = $1);
	peers jsonb;
	former quantadb_mm.former;
BEGIN
	IF existing.sharing = t.sharing THEN
		RAISE NOTICE 'table % is already shared, skipping', t.relation;
		RETURN;
	ELSIF existing.id IS NULL THEN
		PERFORM quantadb_mm.check_cluster(), @extschema@.quantadb_local_region();
		PERFORM quantadb_mm.check_table(t, 'share');

		-- The peers are asked before any lock is taken, since they may be slow.
		peers := quantadb_mm.describe_peers();
		EXECUTE format('LOCK %s IN SHARE ROW EXCLUSIVE MODE', t.relation);
		t := quantadb_mm.with_delete_wins(quantadb_mm.describe_table($1, $2, $4, $5), $3);
		t.name := coalesce((SELECT min(quantadb_mm.name_on_peer(t.relation, value)) FROM jsonb_each(peers)), t.name);
		existing := (SELECT s FROM quantadb_mm.tables s WHERE s.relation = t.relation OR s.name = t.name LIMIT 1);
	END IF;
	IF existing.id IS NOT NULL THEN
		RAISE duplicate_object USING
			MESSAGE = format('table %s is already shared under the name %s, as "%s"', existing.relation, existing.name, existing.sharing),
			HINT = 'Call quantadb_unshare() in all regions first.';
	END IF;
	PERFORM quantadb_mm.check_table(t, 'share'), quantadb_mm.check_peers_agree(t, peers);

	-- A schema that was dumped in another region has the triggers already.
	EXECUTE format('CREATE OR REPLACE TRIGGER quantadb_capture AFTER INSERT OR UPDATE OR DELETE ON %s FOR EACH ROW EXECUTE FUNCTION quantadb_mm.capture_change()', t.relation);
	EXECUTE format('CREATE OR REPLACE TRIGGER quantadb_no_truncate BEFORE TRUNCATE ON %s EXECUTE FUNCTION quantadb_mm.refuse_truncate()', t.relation);
	EXECUTE format('ALTER TABLE %s ENABLE ALWAYS TRIGGER quantadb_capture, ENABLE ALWAYS TRIGGER quantadb_no_truncate', t.relation);
	LOCK quantadb_mm.tables IN EXCLUSIVE MODE;
	former := quantadb_mm.resume(t, peers);
	INSERT INTO quantadb_mm.tables (id, name, relation, kind, key, region_column, counters, sharing, columns, writer, place,
		delete_wins)
	VALUES (coalesce(former.table_id, nextval('quantadb_mm.tables_id_seq')), t.name, t.relation, t.kind, t.key, t.region_column, t.counters,
		t.sharing, t.columns, quantadb_mm.writer_name(gen_random_uuid()::text), quantadb_mm.place(), t.delete_wins)
	RETURNING * INTO t;
	INSERT INTO quantadb_mm.descriptions VALUES (t.id, quantadb_mm.facts(t));
	PERFORM quantadb_mm.note_writers(t.id, jsonb_build_object(t.writer, quantadb_mm.region_name())), quantadb_mm.reload();
	PERFORM quantadb_mm.carry_versions(t, former.counters = t.counters) WHERE former.table_id IS NOT NULL;
	PERFORM quantadb_mm.check_totals(t, former.table_id IS NOT NULL, peers);
	PERFORM quantadb_mm.arrange_sequences(t, peers);
	UPDATE quantadb_mm.tables SET awaits = awaits - t.name WHERE awaits ? t.name;
	PERFORM quantadb_mm.await_family(t, p.key, p.value) FROM jsonb_each(peers) p WHERE quantadb_mm.lacks_own_writes(t, p.value);
	PERFORM quantadb_mm.send_offer(t, NULL, false);
END
$$;
COMMENT ON FUNCTION quantadb_share(regclass, text, bool, text, text[]) IS
	'replicate a table, and choose whether a delete wins against every concurrent write';

CREATE OR REPLACE FUNCTION quantadb_share(relation regclass, kind text,
	by text DEFAULT NULL, counters text[] DEFAULT '{}') RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT @extschema@.quantadb_share($1, $2, false, $3, $4)
$$;

CREATE FUNCTION quantadb_mm.forget_versions(table_id int) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	DELETE FROM quantadb_mm.versions WHERE table_id = $1;
	DELETE FROM quantadb_mm.writers WHERE table_id = $1;
	DELETE FROM quantadb_mm.purged WHERE table_id = $1;
$$;
COMMENT ON FUNCTION quantadb_mm.forget_versions IS 'remove the history of a table';

-- The peers still have the rows of held changes, and send them if the table is shared again.
CREATE FUNCTION quantadb_mm.stop_sharing(t quantadb_mm.tables) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	dropped bigint;
BEGIN
	PERFORM quantadb_mm.send_message('', 'u', t.name);
	DELETE FROM quantadb_mm.tables WHERE id = t.id;
	DELETE FROM quantadb_mm.descriptions WHERE table_id = t.id;
	DELETE FROM quantadb_mm.pairs WHERE table_id = t.id;
	DELETE FROM quantadb_mm.exchanges WHERE table_id = t.id;
	WITH held AS (DELETE FROM quantadb_mm.held WHERE table_name = t.name RETURNING kind) SELECT count(*) INTO dropped FROM held WHERE kind = 'w';
	IF dropped > 0 THEN
		RAISE WARNING '% held changes of table % will not be applied', dropped, t.name;
	END IF;
	PERFORM quantadb_mm.reload();
END
$$;
COMMENT ON FUNCTION quantadb_mm.stop_sharing IS 'remove everything about a shared table but its history';

CREATE OR REPLACE FUNCTION quantadb_mm.forget(relation oid) RETURNS bool
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	t quantadb_mm.tables := (SELECT s FROM quantadb_mm.tables s WHERE s.relation = $1);
	former int;
BEGIN
	PERFORM quantadb_mm.stop_sharing(t) WHERE t.id IS NOT NULL;
	DELETE FROM quantadb_mm.former f WHERE f.relation = $1 RETURNING table_id INTO former;
	PERFORM quantadb_mm.forget_versions(coalesce(t.id, former));
	RETURN coalesce(t.id, former) IS NOT NULL;
END
$$;

-- Every row gets a version, so that one that is missing later is noticed.
CREATE FUNCTION quantadb_mm.keep_versions(t quantadb_mm.tables) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp SET jit = off AS $$
	WITH r AS MATERIALIZED (SELECT key, initial_version FROM quantadb_mm.rows(t.name)), stored AS (
		INSERT INTO quantadb_mm.versions
		SELECT t.id, quantadb_mm.index_key(key), true, 0, initial_version, nullif(key, quantadb_mm.index_key(key)) FROM r
		WHERE CASE WHEN key = quantadb_mm.index_key(key) THEN true
			ELSE NOT EXISTS (SELECT FROM quantadb_mm.versions v WHERE v.table_id = t.id AND v.key = r.key) END
		ON CONFLICT DO NOTHING)
	INSERT INTO quantadb_mm.former
	SELECT t.id, t.relation, quantadb_mm.key_definition(t), t.counters, coalesce(sum(('x' || left(quantadb_mm.digest(key), 16))::bit(64)::bigint), 0) FROM r
$$;
COMMENT ON FUNCTION quantadb_mm.keep_versions IS 'prepare the history of a table for being shared again';

CREATE FUNCTION quantadb_unshare(relation regclass, forget bool) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	t quantadb_mm.tables;
BEGIN
	IF NOT EXISTS (SELECT FROM quantadb_mm.tables s WHERE s.relation = $1 UNION SELECT FROM quantadb_mm.former f WHERE f.relation = $1 AND forget) THEN
		RAISE undefined_object USING
			MESSAGE = format('table %s is not shared', relation), HINT = 'The view quantadb_shared_tables lists the shared tables.';
	END IF;
	EXECUTE format('LOCK %s IN ACCESS EXCLUSIVE MODE', relation);
	t := (SELECT s FROM quantadb_mm.tables s WHERE s.relation = $1);
	IF forget THEN
		PERFORM quantadb_mm.forget(relation);
	ELSIF t.id IS NOT NULL THEN
		PERFORM quantadb_mm.keep_versions(t);
		PERFORM quantadb_mm.stop_sharing(t);
	END IF;
	IF t.id IS NOT NULL THEN
		EXECUTE format('DROP TRIGGER IF EXISTS quantadb_capture ON %1$s; DROP TRIGGER IF EXISTS quantadb_no_truncate ON %1$s', relation);
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_unshare(regclass, bool) IS 'stop replicating a table, and optionally remove its versions';

CREATE OR REPLACE FUNCTION quantadb_unshare(relation regclass) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT @extschema@.quantadb_unshare(relation, false)
$$;

-- After the first wait, every region that shares the table has the deletes.  After the second, every write
-- that a region made before it had them has arrived here.  A key with counters must keep its totals.
-- If deletes win, an insert must name the deletes that it has seen, or it would lose in a region that still has them.
CREATE OR REPLACE FUNCTION quantadb_purge_deleted(timeout interval DEFAULT '1 min') RETURNS bigint
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	deleted CURSOR FOR
		SELECT t.id, t.name, v.key, v.version FROM quantadb_mm.versions v JOIN quantadb_mm.tables t ON t.id = v.table_id
		WHERE NOT v.live AND v.key <> '' AND t.counters = '{}' AND NOT t.delete_wins;
	candidate record;
	lacking text[];
	clocks jsonb := '{}';			-- by table and writer
	purged bigint := 0;
BEGIN
	OPEN deleted;
	PERFORM @extschema@.quantadb_wait_for_peers(timeout);
	lacking := ARRAY(SELECT DISTINCT name FROM quantadb_mm.tables, jsonb_each((SELECT quantadb_mm.describe_peers())) p WHERE NOT p.value -> 'tables' ? name);
	IF lacking <> '{}' THEN
		RAISE NOTICE 'keeping the deleted keys of %, which not every peer shares', array_to_string(lacking, ', ');
	END IF;
	PERFORM @extschema@.quantadb_wait_for_peers(timeout);
	LOOP
		FETCH deleted INTO candidate;
		EXIT WHEN NOT FOUND;
		CONTINUE WHEN candidate.name = ANY (lacking);
		-- Skipping the keys that are being written avoids deadlocks.
		DELETE FROM quantadb_mm.versions WHERE ctid = (
			SELECT ctid FROM quantadb_mm.versions
			WHERE table_id = candidate.id AND key = candidate.key AND version = candidate.version FOR UPDATE SKIP LOCKED);
		CONTINUE WHEN NOT FOUND;
		purged := purged + 1;
		clocks := clocks || jsonb_build_object(candidate.name, coalesce(clocks -> candidate.name, '{}') ||
			(SELECT jsonb_object_agg(writer, greatest(clock, (clocks -> candidate.name -> writer)::bigint)) FROM quantadb_mm.writes(candidate.version)));
	END LOOP;
	CLOSE deleted;
	INSERT INTO quantadb_mm.versions AS v
	SELECT t.id, '', false, max(w.value::bigint), '' FROM quantadb_mm.tables t, jsonb_each(clocks -> t.name) w GROUP BY t.id
	ON CONFLICT (table_id, key) DO UPDATE SET clock = greatest(v.clock, excluded.clock);
	PERFORM quantadb_mm.note_purge(t.id, news), quantadb_mm.send_message('', 'p', t.name, news)
	FROM quantadb_mm.tables t LEFT JOIN quantadb_mm.purged p ON p.table_id = t.id AND p.writer = 'purge by ' || quantadb_mm.writer(t),
		jsonb_set(clocks -> t.name, ARRAY['purge by ' || quantadb_mm.writer(t)], to_jsonb(coalesce(p.clock, 0) + 1)) news
	WHERE clocks ? t.name;
	RETURN purged;
END
$$;
