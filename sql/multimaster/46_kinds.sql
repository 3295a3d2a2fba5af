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
CREATE FUNCTION quantadb_mm.begin_home(t quantadb_mm.tables, entry jsonb, home text, outdated bool) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	INSERT INTO quantadb_mm.homes (name, region, term, place, filled)
	VALUES (t.name, home, quantadb_mm.first_term(1, entry ->> 'id'),
		CASE WHEN home = quantadb_mm.region_name() AND NOT outdated THEN quantadb_mm.place() END,
		t.relation NOT IN (SELECT relation FROM quantadb_mm.emptied))
$$;
COMMENT ON FUNCTION quantadb_mm.begin_home IS 'give a table the home that an entry of the log names';

CREATE FUNCTION quantadb_mm.clear_table(t quantadb_mm.tables, h quantadb_mm.homes) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT count(quantadb_mm.record_conflict(t.name, key, quantadb_mm.region_name(), clock_timestamp(), data, h.region,
		clock_timestamp(), NULL))
	FROM quantadb_mm.rows(t.name) WHERE h.doubtful;
	SELECT quantadb_mm.query_as_owner(t.name, format('WITH removed AS (DELETE FROM ONLY %s) SELECT 1', t.relation));
$$;
COMMENT ON FUNCTION quantadb_mm.clear_table IS
	'in an apply worker, delete the rows of an outdated copy of a home table';

-- Deleting the versions would keep the writers waiting for as long as the table is large.  So the table gets another
-- ID, and drop_old_versions() does that later.  A fence has done its work when the table has one writer.
CREATE FUNCTION quantadb_mm.leave_versions(t quantadb_mm.tables) RETURNS int
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	new int := nextval('quantadb_mm.tables_id_seq');
BEGIN
	DELETE FROM quantadb_mm.writers WHERE table_id = t.id;
	DELETE FROM quantadb_mm.purged WHERE table_id = t.id;
	DELETE FROM quantadb_mm.exchanges WHERE table_id = t.id;
	UPDATE quantadb_mm.descriptions SET table_id = new WHERE table_id = t.id;
	UPDATE quantadb_mm.pairs SET table_id = new, position = NULL, found = 0 WHERE table_id = t.id;
	UPDATE quantadb_mm.ranged_tables SET table_id = new WHERE table_id = t.id;
	RETURN new;
END
$$;
COMMENT ON FUNCTION quantadb_mm.leave_versions IS 'separate a table from its history; returns its new ID';

-- The peers' later messages wait for the entry, so a region that has the same rows needs no copy; see check_arrived().
CREATE FUNCTION quantadb_mm.convert(t quantadb_mm.tables, entry jsonb, options jsonb) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET quote_all_identifiers = off AS $$
DECLARE
	h quantadb_mm.homes;
	n quantadb_mm.tables;
	outdated bool;
BEGIN
	PERFORM quantadb_mm.lock_table(t.relation, 'ShareRowExclusiveLock');
	h := (SELECT o FROM quantadb_mm.homes o WHERE name = t.name FOR UPDATE);
	n := quantadb_mm.define(t.relation, options || jsonb_build_object('since', entry ->> 'since'));
	outdated := entry ? 'fetched' OR coalesce(h.copy_due, false) OR t.kind <> 'home' AND (
		EXISTS (SELECT FROM quantadb_mm.exchanges WHERE table_id = t.id)
		OR EXISTS (SELECT FROM quantadb_mm.holds WHERE table_name = t.name) AND NOT entry ? 'migration');
	PERFORM quantadb_mm.clear_table(t, h) WHERE outdated AND n.kind <> 'home';
	n.id := CASE t.kind WHEN 'home' THEN t.id ELSE quantadb_mm.leave_versions(t) END;
	DELETE FROM quantadb_mm.fences WHERE table_id = t.id AND (n.id <> t.id OR entry ->> 'migration' = 'begin');
	DELETE FROM quantadb_mm.homes WHERE name = t.name;
	UPDATE quantadb_mm.tables
	SET (id, kind, key, region_column, counters, delete_wins, sharing, since) = (n.id, n.kind, n.key, n.region_column,
		n.counters, n.delete_wins, n.sharing, n.since),
		writer = quantadb_mm.writer_name(gen_random_uuid()::text), place = quantadb_mm.place(),
		first_writer = 'shared#' || left(entry ->> 'id', 8), added = '{}', dropped = '{}'
	WHERE id = t.id RETURNING * INTO t;
	IF t.kind = 'home' THEN
		PERFORM quantadb_mm.begin_home(t, entry, coalesce(options ->> 'home', entry ->> 'origin'), outdated);
		PERFORM quantadb_mm.require_copy(t.name, true) WHERE outdated;
	ELSE
		PERFORM quantadb_mm.note_writers(t.id, jsonb_build_object(t.writer, quantadb_mm.region_name()));
		PERFORM quantadb_mm.block_writes(t, name) FROM quantadb_mm.peers WHERE outdated;
		PERFORM CASE WHEN outdated THEN quantadb_mm.send_offer(t, '', false)
			ELSE quantadb_mm.send_description(t, true) END;
	END IF;
	PERFORM quantadb_mm.reload();
	IF t.kind = 'owned' THEN
		-- It can have got ranges as a home table, and nothing would renew them.
		DELETE FROM quantadb_mm.ranged_tables WHERE table_id = t.id;
		PERFORM quantadb_mm.release_sequences(ARRAY(SELECT sequence FROM quantadb_mm.sequences_of(t.relation)));
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.convert IS 'give a table the options that an entry of the log has for it';

CREATE FUNCTION quantadb_mm.apply_kind(entry jsonb) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT quantadb_mm.convert(t, entry, entry -> 'options') FROM quantadb_mm.tables t WHERE name = entry ->> 'table';
	SELECT quantadb_mm.check_table(t, 'share'), quantadb_mm.pass_rows(t) FROM quantadb_mm.tables t
	WHERE name = entry ->> 'table' AND kind <> 'home';
$$;
COMMENT ON FUNCTION quantadb_mm.apply_kind IS 'apply an entry for one table, such as a new partition';
