-- Sharing tables.

CREATE FUNCTION quantadb_mm.refuse_truncate() RETURNS trigger
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
	RAISE feature_not_supported USING
		MESSAGE = format('cannot truncate shared table %s', TG_RELID::regclass),
		HINT = 'Use DELETE, which reaches the other regions.';
END
$$;
COMMENT ON FUNCTION quantadb_mm.refuse_truncate() IS 'refuse TRUNCATE of a shared table';

-- A peer that does not share the table yet makes this check when it does.
CREATE FUNCTION quantadb_mm.check_peers_agree(t quantadb_mm.tables) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	peer text;
	theirs jsonb;
	difference text;
BEGIN
	FOR peer IN SELECT name FROM quantadb_mm.peers ORDER BY name LOOP
		theirs := quantadb_mm.ask(peer, 'SELECT quantadb_mm.describe()', 60000)::jsonb -> 'tables' -> t.name;
		CONTINUE WHEN theirs IS NULL;
		IF theirs->>'sharing' <> t.sharing THEN
			difference := format('It is "%s" there, and would be "%s" here.', theirs->>'sharing', t.sharing);
		ELSE
			SELECT string_agg(format('Column "%s" is %s there, and %s here.', key, coalesce(b.value, 'missing'), coalesce(a.value, 'missing')), ' ' ORDER BY key)
			INTO difference
			FROM jsonb_each_text(t.columns) a FULL JOIN jsonb_each_text(theirs->'columns') b USING (key)
			WHERE a.value IS DISTINCT FROM b.value;
		END IF;
		IF difference IS NOT NULL THEN
			RAISE invalid_table_definition USING
				MESSAGE = format('cannot share table %s: it differs from the table in region "%s"', t.relation, peer),
				DETAIL = difference, HINT = 'Define and share the table in the same way in all regions.';
		END IF;
	END LOOP;
END
$$;
COMMENT ON FUNCTION quantadb_mm.check_peers_agree(quantadb_mm.tables) IS 'raise an error if a peer shares a different table under this name';

CREATE FUNCTION quantadb_mm.describe_table(relation regclass, kind text, region_column text, counters text[]) RETURNS quantadb_mm.tables
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	t quantadb_mm.tables;
	unknown text;
BEGIN
	t.relation := relation;
	t.name := relation::text;
	t.kind := lower(trim(kind));
	t.key := quantadb_mm.key_of(relation);
	t.region_column := region_column;
	t.counters := ARRAY(SELECT DISTINCT name COLLATE "C" FROM unnest(counters) name ORDER BY 1);
	t.columns := quantadb_mm.columns_of(relation);
	t.sharing := concat(t.kind, ' key ', t.key, ' by ' || region_column, ' counters ' || nullif(t.counters, '{}')::text);

	IF relation IS NULL THEN
		RAISE null_value_not_allowed USING MESSAGE = 'the table must not be null';
	ELSIF t.kind IS NULL OR t.kind NOT IN ('latest', 'owned') THEN
		RAISE invalid_parameter_value USING
			MESSAGE = format('unrecognized kind of shared table: "%s"', kind), HINT = 'The kinds are "latest" and "owned".';
	ELSIF (t.kind = 'owned') <> (region_column IS NOT NULL) THEN
		RAISE invalid_parameter_value USING
			MESSAGE = 'argument "by" is required for an owned table, and not allowed otherwise',
			HINT = 'For example: quantadb_share(''orders'', ''owned'', by => ''region'').';
	ELSIF t.kind = 'owned' AND t.counters <> '{}' THEN
		RAISE invalid_parameter_value USING
			MESSAGE = 'an owned table cannot have counters', HINT = 'Each of its rows has one writer, so an ordinary column loses no increment.';
	ELSIF cardinality(t.counters) > 8 THEN
		RAISE program_limit_exceeded USING MESSAGE = 'a table can have at most 8 counters', HINT = 'Use one row for each counter.';
	END IF;
	FOR unknown IN SELECT name FROM unnest(t.counters || array_remove(ARRAY[region_column], NULL)) name WHERE (t.columns ? name) IS NOT TRUE LOOP
		RAISE undefined_column USING
			MESSAGE = format('table %s has no ordinary column "%s"', relation, unknown), HINT = 'Column names are case-sensitive here.';
	END LOOP;
	RETURN t;
END
$$;
COMMENT ON FUNCTION quantadb_mm.describe_table(regclass, text, text, text[]) IS 'validate the arguments of quantadb_share()';

CREATE FUNCTION quantadb_share(relation regclass, kind text, by text DEFAULT NULL, counters text[] DEFAULT '{}') RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	t quantadb_mm.tables := quantadb_mm.describe_table($1, $2, $3, $4);
	existing quantadb_mm.tables;
BEGIN
	SELECT * INTO existing FROM quantadb_mm.tables s WHERE s.relation = t.relation OR s.name = t.name;
	IF existing.relation = t.relation AND existing.sharing = t.sharing THEN
		RAISE NOTICE 'table % is already shared, skipping', t.relation;
		RETURN;
	ELSIF FOUND THEN
		RAISE duplicate_object USING
			MESSAGE = format('table %s is already shared under the name %s, as "%s"', existing.relation, existing.name, existing.sharing),
			HINT = 'Call quantadb_unshare() in all regions first.';
	END IF;
	PERFORM quantadb_mm.check_cluster(), @extschema@.quantadb_local_region();
	PERFORM quantadb_mm.check_table(t, 'share');

	-- The peers are asked before any lock is taken, since they may be slow.
	PERFORM quantadb_mm.check_peers_agree(t);
	EXECUTE format('LOCK %s IN SHARE ROW EXCLUSIVE MODE', t.relation);
	t := quantadb_mm.describe_table($1, $2, $3, $4);
	PERFORM quantadb_mm.check_table(t, 'share');

	EXECUTE format('CREATE TRIGGER quantadb_capture AFTER INSERT OR UPDATE OR DELETE ON %s FOR EACH ROW EXECUTE FUNCTION quantadb_mm.capture_change()', t.relation);
	EXECUTE format('CREATE TRIGGER quantadb_no_truncate BEFORE TRUNCATE ON %s EXECUTE FUNCTION quantadb_mm.refuse_truncate()', t.relation);
	EXECUTE format('ALTER TABLE %s ENABLE ALWAYS TRIGGER quantadb_capture, ENABLE ALWAYS TRIGGER quantadb_no_truncate', t.relation);
	LOCK quantadb_mm.tables IN EXCLUSIVE MODE;
	INSERT INTO quantadb_mm.tables (name, relation, kind, key, region_column, counters, sharing, columns)
	VALUES (t.name, t.relation, t.kind, t.key, t.region_column, t.counters, t.sharing, t.columns);
	PERFORM quantadb_mm.send_message(NULL, 'o', t.name);
END
$$;
COMMENT ON FUNCTION quantadb_share(regclass, text, text, text[]) IS 'replicate a table to and from the peers that share it too';

CREATE FUNCTION quantadb_mm.forget(relation oid) RETURNS bool
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	forgotten int;
BEGIN
	DELETE FROM quantadb_mm.tables t WHERE t.relation = $1 RETURNING id INTO forgotten;
	DELETE FROM quantadb_mm.versions WHERE table_id = forgotten;
	RETURN forgotten IS NOT NULL;
END
$$;
COMMENT ON FUNCTION quantadb_mm.forget(oid) IS 'remove the definition and the versions of a shared table';

CREATE FUNCTION quantadb_unshare(relation regclass) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
	IF NOT EXISTS (SELECT FROM quantadb_mm.tables t WHERE t.relation = $1) THEN
		RAISE undefined_object USING
			MESSAGE = format('table %s is not shared', relation), HINT = 'The view quantadb_shared_tables lists the shared tables.';
	END IF;
	EXECUTE format('LOCK %s IN ACCESS EXCLUSIVE MODE', relation);
	PERFORM quantadb_mm.forget(relation);
	EXECUTE format('DROP TRIGGER IF EXISTS quantadb_capture ON %1$s; DROP TRIGGER IF EXISTS quantadb_no_truncate ON %1$s', relation);
END
$$;
COMMENT ON FUNCTION quantadb_unshare(regclass) IS 'stop replicating a table to and from this region; its rows remain';

-- After the first wait, every region has the deletes.  After the second, every write that a
-- region made before it had them has arrived here.  A key with counters must keep its totals.
CREATE FUNCTION quantadb_purge_deleted(timeout interval DEFAULT '1 min') RETURNS bigint
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	deleted CURSOR FOR
		SELECT v.table_id, v.key, v.version FROM quantadb_mm.versions v JOIN quantadb_mm.tables t ON t.id = v.table_id
		WHERE NOT v.live AND v.key <> '' AND t.counters = '{}';
	candidate record;
	purged_clock bigint;
	clocks jsonb := '{}';
	purged bigint := 0;
BEGIN
	OPEN deleted;
	PERFORM @extschema@.quantadb_wait_for_peers(timeout);
	PERFORM @extschema@.quantadb_wait_for_peers(timeout);
	LOOP
		FETCH deleted INTO candidate;
		EXIT WHEN NOT FOUND;
		-- Skipping the keys that are being written avoids deadlocks.
		DELETE FROM quantadb_mm.versions WHERE ctid = (
			SELECT ctid FROM quantadb_mm.versions
			WHERE table_id = candidate.table_id AND key = candidate.key AND version = candidate.version FOR UPDATE SKIP LOCKED)
		RETURNING clock INTO purged_clock;
		CONTINUE WHEN NOT FOUND;
		purged := purged + 1;
		clocks := clocks || jsonb_build_object(candidate.table_id, greatest(purged_clock, (clocks->>candidate.table_id::text)::bigint));
	END LOOP;
	CLOSE deleted;
	INSERT INTO quantadb_mm.versions AS v SELECT key::int, '', false, value::bigint, '' FROM jsonb_each_text(clocks)
	ON CONFLICT (table_id, key) DO UPDATE SET clock = greatest(v.clock, excluded.clock);
	RETURN purged;
END
$$;
COMMENT ON FUNCTION quantadb_purge_deleted(interval) IS 'remove the versions of deleted rows that no region needs any longer';

CREATE VIEW quantadb_shared_tables AS
SELECT name AS table_name, relation, kind, key, region_column, counters FROM quantadb_mm.tables;
GRANT SELECT ON quantadb_shared_tables TO pg_monitor;
COMMENT ON VIEW quantadb_shared_tables IS 'tables that are replicated among the regions';
