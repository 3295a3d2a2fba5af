-- Choosing the kind of a table, and changing it.
--
-- The options of a table are a JSON object with the arguments of quantadb_share(): kind, by, counters,
-- delete_wins and home.

CREATE FUNCTION quantadb_mm.region_column_of(relation oid) RETURNS text
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT min(attname::text) FROM pg_attribute JOIN pg_attrdef ON (adrelid, adnum) = (attrelid, attnum)
	WHERE attrelid = $1 AND attname = ANY (quantadb_mm.key_of($1)) AND EXISTS (
		SELECT FROM pg_depend d JOIN pg_proc p ON (p.tableoid, p.oid) = (d.refclassid, d.refobjid)
		WHERE (d.classid, d.objid) = (pg_attrdef.tableoid, pg_attrdef.oid) AND proname = 'quantadb_local_region')
$$;
COMMENT ON FUNCTION quantadb_mm.region_column_of IS
	'a column of the primary key whose default is the name of the region';

CREATE FUNCTION quantadb_mm.own_obstacle(relation oid, options jsonb) RETURNS text
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT reason FROM quantadb_mm.obstacles(quantadb_mm.define(relation, options), false) ORDER BY rank LIMIT 1
$$;
COMMENT ON FUNCTION quantadb_mm.own_obstacle IS 'why a table cannot have these options, apart from its foreign keys';

-- The reasons are an object with one for each kind that is impossible.
CREATE FUNCTION quantadb_mm.first_reasons(relation oid, relations oid[], fixed jsonb) RETURNS jsonb
LANGUAGE sql SET search_path = pg_catalog, pg_temp SET jit = off AS $$
	WITH links AS MATERIALIZED (SELECT name, child, parent, fixed -> parent::text ->> 'kind' AS kind
		FROM quantadb_mm.links WHERE relation IN (child, parent))
	SELECT jsonb_strip_nulls(jsonb_build_object(
		'latest', coalesce(quantadb_mm.own_obstacle(relation, '{"kind": "latest"}'),
			(SELECT format('foreign key "%s" references it', min(name::text)) FROM links WHERE parent = relation
				HAVING count(*) > 0), unshared, owned),
		'owned',
		coalesce(CASE WHEN by IS NULL THEN 'no column of its primary key has the default quantadb_local_region()'
			ELSE quantadb_mm.own_obstacle(relation, jsonb_build_object('kind', 'owned', 'by', by)) END, unshared),
		'home', coalesce(quantadb_mm.own_obstacle(relation, '{"kind": "home"}'), unshared, owned)))
	FROM quantadb_mm.region_column_of(relation) by, LATERAL (
		SELECT 'it references table ' || min(parent::regclass::text)
			FILTER (WHERE kind IS NULL AND parent <> ALL (relations)) || ', which is not shared',
			'it references owned table ' || min(parent::regclass::text) FILTER (WHERE kind = 'owned')
		FROM links WHERE child = relation) parents (unshared, owned)
$$;
COMMENT ON FUNCTION quantadb_mm.first_reasons IS
	'why a table cannot have each kind, whatever the kinds of the other tables of a plan';

CREATE FUNCTION quantadb_mm.further_reasons(relations oid[], reasons jsonb)
RETURNS TABLE (relation oid, kind text, reason text)
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp SET jit = off AS $$
	SELECT * FROM (
		SELECT parent, 'owned', format('foreign key "%s" does not come from the region column of an owned table', name)
		FROM quantadb_mm.links WHERE parent = ANY (relations) AND CASE
			WHEN reasons -> parent::text ? 'owned' THEN false
			WHEN child <> ALL (relations) OR reasons -> child::text ? 'owned' THEN true
			ELSE array_position(referencing, quantadb_mm.region_column_of(child)) = array_position(referenced,
				quantadb_mm.region_column_of(parent)) IS NOT TRUE END
		UNION ALL
		SELECT r, s.kind, format('partition %s cannot have that kind', s.sibling::regclass)
		FROM unnest(relations) r JOIN (
			SELECT pg_partition_root(key::oid) AS root, k AS kind, min(key::oid) AS sibling
			FROM jsonb_each(reasons), jsonb_object_keys(value) k WHERE k <> 'home' GROUP BY 1, 2) s
			ON s.root = pg_partition_root(r)
	) found (relation, kind, reason) WHERE NOT reasons -> relation::text ? kind
$$;
COMMENT ON FUNCTION quantadb_mm.further_reasons IS 'the kinds that become impossible because of those that already are';

-- "fixed" has the options of the tables whose kind is given, by OID.  A new partition follows its siblings.
CREATE FUNCTION quantadb_mm.plan(relations oid[], fixed jsonb, only_home bool, home text)
RETURNS TABLE (relation oid, options jsonb, reasons jsonb)
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET jit = off AS $$
DECLARE
	why jsonb := (SELECT coalesce(jsonb_object_agg(r, quantadb_mm.first_reasons(r, relations, fixed)), '{}')
		FROM unnest(relations) r);
	more record;
	kind text;
BEGIN
	LOOP
		FOR more IN SELECT * FROM quantadb_mm.further_reasons(relations, why) LOOP
			why := jsonb_set(why, ARRAY[more.relation::text, more.kind], to_jsonb(more.reason));
		END LOOP;
		EXIT WHEN NOT FOUND;
	END LOOP;
	FOREACH relation IN ARRAY relations LOOP
		reasons := why -> relation::text;
		options := (SELECT value FROM jsonb_each(fixed) WHERE pg_partition_root(key::oid) = pg_partition_root(relation)
			ORDER BY key::oid DESC LIMIT 1);
		kind := CASE
			WHEN only_home THEN 'home'
			WHEN NOT reasons ? 'owned' AND (reasons ? 'latest' OR EXISTS (
				SELECT FROM quantadb_mm.links WHERE child = relation AND NOT why -> parent::text ? 'owned'))
				THEN 'owned'
			WHEN NOT reasons ? 'latest' THEN 'latest'
			ELSE 'home' END;
		IF fixed ? relation::text THEN
			options := fixed -> relation::text;
		ELSIF options IS NULL OR options ->> 'kind' = 'latest' AND reasons ? 'latest' THEN
			options := CASE WHEN NOT reasons ? kind THEN jsonb_strip_nulls(jsonb_build_object('kind', kind,
				'by', CASE kind WHEN 'owned' THEN quantadb_mm.region_column_of(relation) END,
				'home', CASE kind WHEN 'home' THEN coalesce((SELECT min(fixed -> other::text ->> 'home')
					FROM quantadb_mm.links, unnest(ARRAY[child, parent]) other WHERE relation IN (child, parent)),
					home) END)) END;
		END IF;
		RETURN NEXT;
	END LOOP;
END
$$;
COMMENT ON FUNCTION quantadb_mm.plan IS
	'the options with the most permissive safe kind for each table; null if it has none';

CREATE FUNCTION quantadb_mm.shared_options() RETURNS jsonb
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT coalesce(jsonb_object_agg(relation::oid, quantadb_mm.options_of(t) - 'since'), '{}')
	FROM quantadb_mm.tables t
$$;
COMMENT ON FUNCTION quantadb_mm.shared_options IS 'the options of all shared tables, by OID';

-- Changing the kind is an entry of the schema's log, from a home table or to one.  All regions have the same
-- rows at that point, so the versions start again.  A region that may have other rows fetches a copy.
CREATE FUNCTION quantadb_mm.begin_home(t quantadb_mm.tables, entry jsonb) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	INSERT INTO quantadb_mm.homes (name, region, term, place, filled)
	VALUES (t.name, entry ->> 'origin', quantadb_mm.first_term(1, entry ->> 'id'),
		CASE WHEN entry ->> 'origin' = quantadb_mm.region_name() AND NOT entry ? 'fetched' THEN quantadb_mm.place() END,
			true)
$$;
COMMENT ON FUNCTION quantadb_mm.begin_home IS 'make the origin of an entry of the log the home of a table';

CREATE FUNCTION quantadb_mm.clear_table(t quantadb_mm.tables, h quantadb_mm.homes) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT count(quantadb_mm.record_conflict(t.name, key, quantadb_mm.region_name(), clock_timestamp(), data, h.region,
		clock_timestamp(), NULL))
	FROM quantadb_mm.rows(t.name) WHERE h.doubtful;
	SELECT quantadb_mm.query_as_owner(t.name, format('WITH removed AS (DELETE FROM ONLY %s) SELECT 1', t.relation));
$$;
COMMENT ON FUNCTION quantadb_mm.clear_table IS
	'in an apply worker, delete the rows of an outdated copy of a home table';

CREATE FUNCTION quantadb_mm.convert(entry jsonb) RETURNS quantadb_mm.tables
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET quote_all_identifiers = off AS $$
DECLARE
	t quantadb_mm.tables := (SELECT s FROM quantadb_mm.tables s WHERE name = entry ->> 'table');
	h quantadb_mm.homes;
	n quantadb_mm.tables;
	outdated bool;
BEGIN
	PERFORM quantadb_mm.lock_table(t.relation, 'ShareRowExclusiveLock');
	h := (SELECT o FROM quantadb_mm.homes o WHERE name = t.name FOR UPDATE);
	n := quantadb_mm.define(t.relation, entry -> 'options' || jsonb_build_object('since', entry ->> 'since'));
	outdated := entry ? 'fetched' OR coalesce(h.copy_due, false) OR t.kind <> 'home' AND (
		EXISTS (SELECT FROM quantadb_mm.holds WHERE table_name = t.name)
			OR EXISTS (SELECT FROM quantadb_mm.exchanges WHERE table_id = t.id));
	PERFORM quantadb_mm.clear_table(t, h) WHERE outdated AND n.kind <> 'home';
	PERFORM quantadb_mm.save_late_writes(t) WHERE t.kind <> 'home';
	PERFORM quantadb_mm.forget_versions(t.id);
	DELETE FROM quantadb_mm.exchanges WHERE table_id = t.id;
	DELETE FROM quantadb_mm.homes WHERE name = t.name;
	UPDATE quantadb_mm.tables
	SET (kind, key, region_column, counters, delete_wins, sharing, since) = (n.kind, n.key, n.region_column, n.counters,
		n.delete_wins, n.sharing, n.since),
		writer = quantadb_mm.writer_name(gen_random_uuid()::text), place = quantadb_mm.place(),
		first_writer = 'shared#' || left(entry ->> 'id', 8), added = '{}', dropped = '{}', awaits = '{}'
	WHERE id = t.id RETURNING * INTO t;
	IF t.kind = 'home' THEN
		PERFORM quantadb_mm.begin_home(t, entry);
		PERFORM quantadb_mm.require_copy(t.name, true) WHERE outdated;
	ELSE
		PERFORM quantadb_mm.check_table(t, 'share');
		PERFORM quantadb_mm.note_writers(t.id, jsonb_build_object(t.writer, quantadb_mm.region_name()));
		PERFORM quantadb_mm.block_writes(t, name) FROM quantadb_mm.peers WHERE outdated AND name = entry ->> 'origin';
		PERFORM quantadb_mm.send_offer(t, '', false);
	END IF;
	PERFORM quantadb_mm.reload();
	PERFORM quantadb_mm.arrange_sequences(t, NULL) WHERE t.id NOT IN (SELECT table_id FROM quantadb_mm.ranged_tables);
	IF t.kind = 'latest' THEN
		PERFORM quantadb_mm.pass_copied_values(t);
	ELSIF t.kind = 'owned' THEN
		-- It got ranges as a home table, and nothing would renew them.
		DELETE FROM quantadb_mm.ranged_tables WHERE table_id = t.id;
		PERFORM quantadb_mm.release_sequences(ARRAY(SELECT sequence FROM quantadb_mm.sequences_of(t.relation)));
	END IF;
	RETURN t;
END
$$;
COMMENT ON FUNCTION quantadb_mm.convert IS 'give a table the options of an entry of the log';

CREATE FUNCTION quantadb_mm.log_kind(t quantadb_mm.tables, options jsonb) RETURNS quantadb_mm.tables
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
	-- Our last writes of the old kind must come before the entry.
	PERFORM quantadb_mm.lock_table(t.relation, 'ShareRowExclusiveLock');
	RETURN quantadb_mm.convert(quantadb_mm.append(quantadb_mm.replicated_schema(t.relation),
		jsonb_build_object('table', t.name, 'options', options)));
END
$$;
COMMENT ON FUNCTION quantadb_mm.log_kind IS 'change the kind of a table here, and have the peers follow';

CREATE FUNCTION quantadb_mm.has_applied(name text, number bigint) RETURNS bool
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
	SELECT NOT EXISTS (SELECT FROM quantadb_mm.schemas s WHERE s.name = $1 AND position < $2)
$$;
COMMENT ON FUNCTION quantadb_mm.has_applied IS 'false while an entry of a shared schema''s log is missing here';

CREATE FUNCTION quantadb_mm.stop_other_writers(schema text, tables quantadb_mm.tables[], deadline timestamptz)
RETURNS uuid LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	question text := (SELECT format('quantadb_mm.has_applied(%L, %s)', schema,
		coalesce(max(split_part(since, ' ', 1)::bigint), 0)) FROM unnest(tables));
	peer text;
BEGIN
	-- A region that does not have the table yet could not fence it.
	FOR peer IN SELECT name FROM quantadb_mm.peers LOOP
		WHILE NOT quantadb_mm.ask_region(peer, question, deadline)::bool LOOP
			IF clock_timestamp() >= deadline THEN
				RAISE lock_not_available USING
					MESSAGE = format('timed out waiting for region "%s" to apply earlier DDL', peer),
					HINT = 'See why_not in quantadb_peers there.';
			END IF;
			PERFORM pg_sleep(0.02);
		END LOOP;
	END LOOP;
	RETURN quantadb_mm.fence_peers('{}', ARRAY(SELECT name FROM unnest(tables)), deadline);
END
$$;
COMMENT ON FUNCTION quantadb_mm.stop_other_writers IS 'fence whole tables in all other regions';

CREATE FUNCTION quantadb_mm.is_unused(name text) RETURNS bool
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
	SELECT NOT EXISTS (SELECT FROM quantadb_mm.tables t WHERE t.name = $1
		AND (pg_relation_size(relation) > 0 OR EXISTS (SELECT FROM quantadb_mm.versions WHERE table_id = t.id)))
$$;
COMMENT ON FUNCTION quantadb_mm.is_unused IS 'whether this region has never had a row of a shared table';

CREATE FUNCTION @extschema@.quantadb_change_kind(
	relation regclass, kind text, by text DEFAULT NULL, counters text[] DEFAULT '{}',
	delete_wins bool DEFAULT false, timeout interval DEFAULT '1 min') RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET quote_all_identifiers = off AS $$
DECLARE
	options jsonb := jsonb_build_object('kind', lower(trim(kind)), 'by', by, 'counters', counters,
		'delete_wins', delete_wins);
	tables quantadb_mm.tables[] := ARRAY(SELECT s FROM quantadb_mm.tables s
		WHERE s.relation IN (SELECT quantadb_mm.leaves($1)) ORDER BY id);
	t quantadb_mm.tables;
	token uuid;
BEGIN
	PERFORM quantadb_mm.check_coordinator('change the kind of a table', timeout);
	IF tables = '{}' THEN
		RAISE undefined_object USING MESSAGE = format('table %s is not shared', coalesce(relation::text, 'null')),
			HINT = 'The view quantadb_shared_tables lists the shared tables.';
	ELSIF EXISTS (SELECT FROM unnest(tables) s
		WHERE quantadb_mm.replicated_schema(s.relation) = quantadb_mm.replicated_schema($1) IS NOT TRUE) THEN
		RAISE object_not_in_prerequisite_state USING
			MESSAGE = format('the DDL of table %s is not replicated', relation),
			HINT = 'Call quantadb_share_schema() with ddl => true, or unshare the table in all regions and share it again.';
	END IF;
	PERFORM quantadb_mm.check_origin(quantadb_mm.replicated_schema(relation), false);
	tables := ARRAY(SELECT s FROM unnest(tables) s
		WHERE s.sharing <> (quantadb_mm.define(s.relation, options || jsonb_build_object('since', s.since))).sharing);
	PERFORM quantadb_mm.check_table(quantadb_mm.define(s.relation, options), 'share', false) FROM unnest(tables) s;
	IF EXISTS (SELECT FROM unnest(tables) s WHERE s.kind <> 'home') THEN
		token := quantadb_mm.stop_other_writers(quantadb_mm.replicated_schema(relation), tables,
			clock_timestamp() + timeout);
		PERFORM @extschema@.quantadb_wait_for_peers(timeout);
	END IF;
	PERFORM quantadb_mm.check_origin(quantadb_mm.replicated_schema(relation));
	FOREACH t IN ARRAY tables LOOP
		IF t.kind <> 'home' THEN
			t := quantadb_mm.log_kind(t, '{"kind": "home"}');
		ELSIF NOT quantadb_mm.may_write(quantadb_mm.home_of(t.name)) THEN
			RAISE object_not_in_prerequisite_state USING
				MESSAGE = format('this region is not the home of table %s', t.relation),
				HINT = 'Call quantadb_move_home() first.';
		END IF;
		PERFORM quantadb_mm.log_kind(t, options) WHERE options ->> 'kind' <> 'home';
	END LOOP;
	PERFORM quantadb_mm.check_table(s, 'share') FROM quantadb_mm.tables s
	WHERE id IN (SELECT id FROM unnest(tables)) OR s.relation IN (
		SELECT parent FROM quantadb_mm.links WHERE child IN (SELECT quantadb_mm.leaves($1)));
	PERFORM quantadb_mm.unfence_peers(token) WHERE token IS NOT NULL;
END
$$;
COMMENT ON FUNCTION @extschema@.quantadb_change_kind IS
	'give a table another kind in all regions, without losing a write';
