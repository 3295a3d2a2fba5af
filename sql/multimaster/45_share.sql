-- Sharing tables, and ending that.
--
-- A table that is no longer shared keeps its versions.  If it is shared again, its deleted keys and the
-- totals of its counters still count.  Its rows count as rows from before the sharing, so whatever happened
-- to them meanwhile loses against a write that was shared, and is reported.

CREATE FUNCTION quantadb_mm.describe_table(relation regclass, kind text, region_column text, counters text[])
RETURNS quantadb_mm.tables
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
	t.sharing := concat(t.kind, ' key ', t.key, ' by ' || region_column,
		' counters ' || nullif(t.counters, '{}')::text);

	IF relation IS NULL THEN
		RAISE null_value_not_allowed USING MESSAGE = 'the table must not be null';
	ELSIF t.kind IS NULL OR t.kind NOT IN ('latest', 'owned') THEN
		RAISE invalid_parameter_value USING
			MESSAGE = format('unrecognized kind of shared table: "%s"', kind),
				HINT = 'The kinds are "latest" and "owned".';
	ELSIF (t.kind = 'owned') <> (region_column IS NOT NULL) THEN
		RAISE invalid_parameter_value USING
			MESSAGE = 'argument "by" is required for an owned table, and not allowed otherwise',
			HINT = 'For example: quantadb_share(''orders'', ''owned'', by => ''region'').';
	ELSIF t.kind = 'owned' AND t.counters <> '{}' THEN
		RAISE invalid_parameter_value USING
			MESSAGE = 'an owned table cannot have counters',
				HINT = 'Each of its rows has one writer, so an ordinary column loses no increment.';
	ELSIF cardinality(t.counters) > 8 THEN
		RAISE program_limit_exceeded USING
			MESSAGE = 'a table can have at most 8 counters', HINT = 'Use one row for each counter.';
	END IF;
	FOR unknown IN SELECT name FROM unnest(t.counters || array_remove(ARRAY[region_column], NULL)) name
		WHERE (t.columns ? name) IS NOT TRUE LOOP
		RAISE undefined_column USING
			MESSAGE = format('table %s has no ordinary column "%s"', relation, unknown),
				HINT = 'Column names are case-sensitive here.';
	END LOOP;
	RETURN t;
END
$$;
COMMENT ON FUNCTION quantadb_mm.describe_table(regclass, text, text, text[]) IS
	'validate the arguments of quantadb_share()';

CREATE FUNCTION quantadb_mm.describe_peers() RETURNS jsonb
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT coalesce(jsonb_object_agg(name, theirs::jsonb), '{}')
	FROM quantadb_mm.peers, quantadb_mm.ask(name, 'SELECT quantadb_mm.describe()', 60000) theirs
$$;
COMMENT ON FUNCTION quantadb_mm.describe_peers IS
	'what each peer says about itself; raises an error if one is unreachable';

CREATE FUNCTION quantadb_mm.name_on_peer(relation regclass, theirs jsonb) RETURNS text
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT min(key) FROM jsonb_each(theirs -> 'facts') WHERE value ->> 'name' = relation::text
$$;
COMMENT ON FUNCTION quantadb_mm.name_on_peer IS
	'the name under which a peer shares its table of this name, which it may have renamed';

-- A peer that does not share the table yet makes this check when it does.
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
			CASE WHEN p.definition ->> 'sharing' <> t.sharing
				THEN format('It is "%s" there, and would be "%s" here.', p.definition ->> 'sharing', t.sharing) END,
			CASE WHEN p.facts ->> 'name' <> t.relation::text THEN format(
				'The table that is shared under this name has been renamed to %s there.', p.facts ->> 'name') END,
			(SELECT string_agg(format('Column "%s" is %s there, and %s here.', key, coalesce(b.value, 'missing'),
				coalesce(a.value, 'missing')), ' ' ORDER BY key)
				FROM jsonb_each_text(t.columns) a FULL JOIN jsonb_each_text(p.definition -> 'columns') b USING (key)
				WHERE a.value IS DISTINCT FROM b.value),
			'The ' || quantadb_mm.mismatch(quantadb_mm.facts(t), p.facts) || '.');
		IF difference IS NOT NULL THEN
			RAISE invalid_table_definition USING
				MESSAGE = format('cannot share table %s: it differs from the table in region "%s"', t.relation, p.name),
				DETAIL = difference, HINT = 'Define and share the table in the same way in all regions.';
		END IF;
	END LOOP;
END
$$;
COMMENT ON FUNCTION quantadb_mm.check_peers_agree IS
	'raise an error if a peer shares a different table under this name';

CREATE FUNCTION quantadb_mm.key_definition(t quantadb_mm.tables) RETURNS text
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT jsonb_object_agg(fact, value)::text
	FROM (SELECT * FROM quantadb_mm.type_facts(t.relation, t.key) UNION ALL SELECT 'column ' || k, t.columns -> k
		FROM unnest(t.key) k) facts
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
	FOR peer IN SELECT key FROM jsonb_each(peers)
		WHERE (value -> 'former' -> t.relation::text -> 'keys')::numeric <> former.keys_digest LOOP
		RAISE object_not_in_prerequisite_state USING
			MESSAGE = format('cannot share table %s with another key: region "%s" had other rows when the sharing ended',
				t.relation, peer),
			DETAIL = 'Rows that were deleted in one region would come back.',
			HINT = 'Make the rows equal, and call quantadb_unshare() with forget => true in all regions.';
	END LOOP;
	PERFORM quantadb_mm.forget_versions(former.table_id);
	RETURN NULL;
END
$$;
COMMENT ON FUNCTION quantadb_mm.resume IS
	'take over the versions that a table had when it was last shared; null if there are none';

CREATE FUNCTION quantadb_mm.carry_versions(t quantadb_mm.tables, same_counters bool) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp SET jit = off SET enable_nestloop = off AS $$
	UPDATE quantadb_mm.versions v SET version = quantadb_mm.carry_version(t.name, v.version, r.data, same_counters),
		live = v.live OR r.key IS NOT NULL
	FROM quantadb_mm.versions o LEFT JOIN quantadb_mm.rows(t.name) r ON r.key = coalesce(o.long_key, o.key)
	WHERE v.table_id = t.id AND o.table_id = t.id AND v.key = o.key AND o.key <> ''
		AND (r.key IS NOT NULL OR NOT same_counters
		OR (get_byte(v.version, 0) = 2) <> t.delete_wins)	-- see QDB_DELETE_WINS_FORMAT
$$;
COMMENT ON FUNCTION quantadb_mm.carry_versions IS
	'make the rows of a table that is shared again count as rows from before the sharing';

-- A counter's value would be added to the increments that it already includes, if one region has kept the
-- totals and another has not.
CREATE FUNCTION quantadb_mm.check_totals(t quantadb_mm.tables, peers jsonb) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	peer text := (SELECT min(key) FROM jsonb_each(peers)
		WHERE t.counters <> '{}' AND quantadb_mm.has_forgotten(t,
			coalesce(value -> 'writers' -> t.name, value -> 'former' -> t.relation::text -> 'writers')));
BEGIN
	IF peer IS NOT NULL AND quantadb_mm.query_as_owner(t.name, format('SELECT EXISTS (SELECT FROM ONLY %s WHERE %s)',
			t.relation, (SELECT string_agg(format('%I <> 0', c), ' OR ') FROM unnest(t.counters) c)))::bool THEN
		RAISE object_not_in_prerequisite_state USING
			MESSAGE = format('cannot share table %s: its counters could include increments that region "%s" has counted already',
				t.relation, peer),
			DETAIL = 'This region has shared the table before.',
			HINT = 'Share the table while it is empty, '
				'or call quantadb_unshare() with forget => true in all regions first.';
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.check_totals IS 'raise an error if sharing a table again could count increments twice';

-- The options are the arguments of quantadb_share(), and "since".
CREATE FUNCTION quantadb_mm.options_of(t quantadb_mm.tables) RETURNS jsonb
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT jsonb_strip_nulls(jsonb_build_object('kind', t.kind, 'by', t.region_column, 'counters', t.counters,
		'delete_wins', t.delete_wins, 'home', (quantadb_mm.home_of(t.name)).region, 'since', t.since))
$$;
COMMENT ON FUNCTION quantadb_mm.options_of IS 'how a table is shared, as a JSON object';

CREATE FUNCTION quantadb_mm.define(relation regclass, options jsonb) RETURNS quantadb_mm.tables
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	kind text := lower(trim(options ->> 'kind'));
	counters text[] := ARRAY(SELECT jsonb_array_elements_text(nullif(options -> 'counters', 'null')));
	t quantadb_mm.tables;
BEGIN
	IF kind IS NULL OR kind NOT IN ('latest', 'owned', 'home') THEN
		RAISE invalid_parameter_value USING
			MESSAGE = format('unrecognized kind of shared table: "%s"', options ->> 'kind'),
				HINT = 'The kinds are "latest", "owned" and "home".';
	ELSIF options -> 'delete_wins' = 'null' THEN
		RAISE null_value_not_allowed USING
			MESSAGE = 'argument "delete_wins" must not be null', HINT = 'Pass true or false.';
	ELSIF options -> 'delete_wins' = 'true' AND kind <> 'latest' THEN
		RAISE invalid_parameter_value USING
			MESSAGE = 'argument "delete_wins" is allowed only for a table of kind "latest"',
			HINT = 'Each row of this table has one writer, so no write is concurrent with a delete.';
	ELSIF kind = 'home' AND counters <> '{}' THEN
		RAISE invalid_parameter_value USING
			MESSAGE = 'a home table cannot have counters',
				HINT = 'It has one writer, so an ordinary column loses no increment.';
	END IF;
	t := quantadb_mm.describe_table(relation, CASE kind WHEN 'home' THEN 'latest' ELSE kind END, options ->> 'by',
		counters);
	IF kind = 'home' THEN
		t.kind := kind;
		t.key := quantadb_mm.home_key(t);
		t.sharing := concat('home key ', t.key);
	END IF;
	t.delete_wins := options -> 'delete_wins' = 'true' IS TRUE;
	t.since := options ->> 'since';
	t.sharing := concat(t.sharing, CASE WHEN t.delete_wins THEN ' delete wins' END, ' since ' || t.since);
	RETURN t;
END
$$;
COMMENT ON FUNCTION quantadb_mm.define IS 'validate the options for a table, and describe it with them';

CREATE FUNCTION quantadb_mm.refuse_truncate() RETURNS trigger
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
	RAISE feature_not_supported USING
		MESSAGE = format('cannot truncate shared table %s', TG_RELID::regclass),
		HINT = 'Use DELETE, which reaches the other regions.';
END
$$;
COMMENT ON FUNCTION quantadb_mm.refuse_truncate() IS 'refuse TRUNCATE of a shared table';

-- This runs as a superuser, and must not run the owner's code.  multimaster/by_oid.c explains why it takes no name.
CREATE FUNCTION quantadb_mm.create_triggers(relation oid) RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_create_triggers' LANGUAGE C STRICT;
COMMENT ON FUNCTION quantadb_mm.create_triggers IS 'the part of add_triggers() that changes the catalog';

-- A schema that was dumped in another region has the triggers already.
CREATE FUNCTION quantadb_mm.add_triggers(relation regclass) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT quantadb_mm.create_triggers(relation);
	SELECT quantadb_mm.check_snapshot();
$$;
COMMENT ON FUNCTION quantadb_mm.add_triggers IS 'create the two triggers of a shared table';

CREATE FUNCTION quantadb_mm.enter(t quantadb_mm.tables) RETURNS quantadb_mm.tables
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	INSERT INTO quantadb_mm.tables (id, name, relation, kind, key, region_column, counters, delete_wins, since, sharing,
		columns, writer, place)
	VALUES (coalesce(t.id, nextval('quantadb_mm.tables_id_seq')), t.name, t.relation, t.kind, t.key, t.region_column,
		t.counters, t.delete_wins,
		t.since, t.sharing, t.columns, quantadb_mm.writer_name(gen_random_uuid()::text), quantadb_mm.place())
	RETURNING *
$$;
COMMENT ON FUNCTION quantadb_mm.enter IS 'add a table to quantadb_mm.tables';

CREATE FUNCTION quantadb_mm.enter_home(name text, home text, peers jsonb) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	here text := quantadb_mm.region_name();
	known record;
BEGIN
	SELECT key AS peer, p ->> 'region' AS region, p ->> 'term' AS term INTO known
	FROM jsonb_each(peers), LATERAL (SELECT value -> 'homes' -> name) peer (p) WHERE p IS NOT NULL
	ORDER BY p ->> 'term' COLLATE "C" DESC LIMIT 1;
	IF known.region <> home THEN
		RAISE invalid_parameter_value USING
			MESSAGE = format('the home of %s is region "%s" according to region "%s"', name, known.region, known.peer),
			HINT = 'Name the same home in all regions. Use quantadb_move_home() to change it.';
	ELSIF home <> here AND NOT peers ? home AND known.region IS NULL THEN
		RAISE undefined_object USING MESSAGE = format('region "%s" is neither this region nor a peer', home),
			HINT = 'Call quantadb_add_peer() first.';
	ELSIF home = here AND known.term <> '' THEN
		RAISE object_not_in_prerequisite_state USING
			MESSAGE = format('cannot share %s as its home: region "%s" has a copy from an earlier sharing', name,
				known.peer),
			DETAIL = 'That copy would be replaced with the rows of this region.',
			HINT = 'To keep it, force the home to that region first. Otherwise end the sharing in all regions.';
	ELSIF home = here THEN
		INSERT INTO quantadb_mm.homes (name, region, term, place, filled)
		VALUES ($1, home, quantadb_mm.first_term(1, gen_random_uuid()::text), quantadb_mm.place(), true);
		PERFORM quantadb_mm.send_term(name, 'announced');
	ELSE
		INSERT INTO quantadb_mm.homes (name, region, term, filled) VALUES ($1, home, coalesce(known.term, ''), false);
		PERFORM quantadb_mm.require_copy(name, true);
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.enter_home IS 'record the home of a table or a schema that is being shared';

CREATE FUNCTION quantadb_mm.share_table(relation regclass, options jsonb, peers jsonb) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	shared_name text := coalesce((SELECT min(quantadb_mm.name_on_peer(relation, value)) FROM jsonb_each(peers)),
		relation::text);
	t quantadb_mm.tables := quantadb_mm.define(relation,
		options || jsonb_build_object('since', (SELECT min(value -> 'options' -> shared_name ->> 'since')
			FROM jsonb_each(peers))));
	former quantadb_mm.former;
BEGIN
	t.name := shared_name;
	DELETE FROM quantadb_mm.excluded e WHERE e.relation = $1;
	PERFORM quantadb_mm.refuse_duplicate(s) FROM quantadb_mm.tables s WHERE s.relation = t.relation OR s.name = t.name;
	PERFORM quantadb_mm.check_table(t, 'share', false);
	PERFORM quantadb_mm.check_peers_agree(t, peers);
	IF t.kind = 'home' THEN
		PERFORM quantadb_mm.forget(relation);
		t := quantadb_mm.enter(t);
		PERFORM quantadb_mm.enter_home(t.name, options ->> 'home', peers);
		PERFORM quantadb_mm.reload();
		IF options ->> 'home' <> quantadb_mm.region_name()
			AND quantadb_mm.query_as_owner(t.name, format('SELECT EXISTS (SELECT FROM ONLY %s)', relation))::bool THEN
			RAISE WARNING 'the rows of table % will be replaced with those of region "%"', relation, options ->> 'home'
				USING HINT = 'Rows that differ will appear in quantadb_conflicts.';
		END IF;
	ELSE
		former := quantadb_mm.resume(t, peers);
		t.id := former.table_id;
		t := quantadb_mm.enter(t);
		PERFORM quantadb_mm.note_writers(t.id, jsonb_build_object(t.writer, quantadb_mm.region_name()));
		PERFORM quantadb_mm.reload();
		PERFORM quantadb_mm.carry_versions(t, former.counters = t.counters) WHERE former.table_id IS NOT NULL;
		PERFORM quantadb_mm.check_totals(t, peers) WHERE former.table_id IS NULL;

		-- After a migration, no peer knows whether an earlier database of this region has written the table.
		PERFORM quantadb_mm.await_family(t, p.key, p.value) FROM jsonb_each(peers) p
		WHERE quantadb_mm.lacks_own_writes(t, p.value)
			OR former.table_id IS NULL AND p.value -> 'options' -> t.name ->> 'since' IS NOT NULL;
	END IF;
	UPDATE quantadb_mm.tables SET awaits = awaits - t.name WHERE awaits ? t.name;
END
$$;
COMMENT ON FUNCTION quantadb_mm.share_table IS 'the part of share_tables() that concerns one table alone';

CREATE FUNCTION quantadb_mm.refuse_duplicate(t quantadb_mm.tables) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
	RAISE duplicate_object USING
		MESSAGE = format('table %s is already shared under the name %s, as "%s"', t.relation, t.name, t.sharing),
		HINT = CASE WHEN quantadb_mm.replicated_schema(t.relation) IS NULL
			THEN 'Call quantadb_unshare() in all regions first.'
			ELSE 'Call quantadb_change_kind() in the home of its schema.' END;
END
$$;
COMMENT ON FUNCTION quantadb_mm.refuse_duplicate IS 'raise the error for a table that is shared in another way';

-- "wanted" has the options by OID.  The peers are asked before any lock is taken, since they may be slow.
CREATE FUNCTION quantadb_mm.share_tables(wanted jsonb, peers jsonb DEFAULT NULL) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET quote_all_identifiers = off AS $$
DECLARE
	relations regclass[] := ARRAY(SELECT key::oid FROM jsonb_object_keys(wanted) key ORDER BY key::oid::regclass::text);
	r regclass;
	t quantadb_mm.tables;
BEGIN
	PERFORM quantadb_mm.check_cluster();
	PERFORM @extschema@.quantadb_local_region();
	PERFORM quantadb_mm.check_table(quantadb_mm.define(key::oid, value), 'share', false) FROM jsonb_each(wanted);
	peers := coalesce(peers, quantadb_mm.describe_peers());
	FOREACH r IN ARRAY relations LOOP
		PERFORM quantadb_mm.lock_table(r, 'ShareRowExclusiveLock');
		PERFORM quantadb_mm.add_triggers(r);
	END LOOP;
	LOCK quantadb_mm.tables IN EXCLUSIVE MODE;
	FOR r IN SELECT oid FROM unnest(relations) oid WHERE quantadb_mm.is_migrating(oid) LOOP
		RAISE object_not_in_prerequisite_state USING
			MESSAGE = format('cannot share table %s while a migration of its schema is open', r),
			HINT = 'Call quantadb_end_migration() in the home of the schema first.';
	END LOOP;
	FOREACH r IN ARRAY relations LOOP
		PERFORM quantadb_mm.share_table(r, wanted -> r::oid::text, peers);
	END LOOP;
	FOR t IN SELECT * FROM quantadb_mm.tables WHERE relation = ANY (relations) ORDER BY id LOOP
		PERFORM quantadb_mm.check_table(t, 'share');
		PERFORM quantadb_mm.check_table_sequences(t, false);
		INSERT INTO quantadb_mm.descriptions VALUES (t.id, quantadb_mm.facts(t));
	END LOOP;
	FOR t IN SELECT * FROM quantadb_mm.tables WHERE relation = ANY (relations) ORDER BY id LOOP
		PERFORM quantadb_mm.arrange_sequences(t, peers);
		PERFORM CASE t.kind WHEN 'home' THEN quantadb_mm.send_description(t, true)
			ELSE quantadb_mm.send_offer(t, NULL, false) END;
	END LOOP;
END
$$;
COMMENT ON FUNCTION quantadb_mm.share_tables IS 'share tables that foreign keys can connect in any way';

CREATE FUNCTION quantadb_mm.share(relation regclass, options jsonb) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET quote_all_identifiers = off AS $$
DECLARE
	existing quantadb_mm.tables := (SELECT s FROM quantadb_mm.tables s WHERE s.relation = $1);
	t quantadb_mm.tables := quantadb_mm.define(relation, options || jsonb_build_object('since', existing.since));
	relations oid[] := ARRAY[relation];
BEGIN
	IF (t.kind = 'home') <> (options ->> 'home' IS NOT NULL) THEN
		RAISE invalid_parameter_value USING
			MESSAGE = 'argument "home" is required for a home table, and not allowed otherwise',
			HINT = 'For example: quantadb_share(''products'', ''home'', home => ''eu'').';
	ELSIF existing.sharing = t.sharing OR existing.kind = 'home' AND t.kind = 'home' THEN
		RAISE NOTICE 'table % is already shared, skipping', t.relation;
		PERFORM quantadb_mm.arrange_sequences(existing, quantadb_mm.describe_peers())
		WHERE t.kind = 'home' AND EXISTS (SELECT sequence FROM quantadb_mm.sequences_of($1) WHERE problem IS NULL
			EXCEPT SELECT s.relation FROM quantadb_mm.sequences s);
		RETURN;
	ELSIF existing.id IS NOT NULL THEN
		PERFORM quantadb_mm.refuse_duplicate(existing);
	ELSIF t.kind = 'home' THEN
		relations := ARRAY(
			WITH RECURSIVE needed (oid) AS (SELECT quantadb_mm.leaves($1) UNION SELECT parent
				FROM needed JOIN quantadb_mm.links ON child = oid)
			SELECT oid FROM needed EXCEPT SELECT s.relation FROM quantadb_mm.tables s);
		IF relations = '{}' THEN
			RAISE NOTICE 'all partitions of table % are already shared, skipping', relation;
			RETURN;
		ELSIF relations <> ARRAY[relation::oid] THEN
			RAISE NOTICE 'sharing the tables %', relations::regclass[];
		END IF;
	END IF;
	PERFORM quantadb_mm.share_tables((SELECT jsonb_object_agg(r, options) FROM unnest(relations) r));
END
$$;
COMMENT ON FUNCTION quantadb_mm.share IS
	'share a table; a home table with its partitions, and with the tables that it references';

-- The further arguments of the other forms have no defaults, so a call without them finds only this function.
CREATE FUNCTION @extschema@.quantadb_share(
	relation regclass, kind text, by text DEFAULT NULL, counters text[] DEFAULT '{}') RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT quantadb_mm.share(relation, jsonb_build_object('kind', kind, 'by', by, 'counters', counters))
$$;
COMMENT ON FUNCTION @extschema@.quantadb_share(regclass, text, text, text[]) IS
	'replicate a table to and from the peers that share it too';

CREATE FUNCTION @extschema@.quantadb_share(
	relation regclass, kind text, delete_wins bool, by text DEFAULT NULL, counters text[] DEFAULT '{}') RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT quantadb_mm.share(relation,
		jsonb_build_object('kind', kind, 'by', by, 'counters', counters, 'delete_wins', delete_wins))
$$;
COMMENT ON FUNCTION @extschema@.quantadb_share(regclass, text, bool, text, text[]) IS
	'replicate a table, and choose whether a delete wins against every concurrent write';

CREATE FUNCTION @extschema@.quantadb_share(relation regclass, kind text, home name) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT quantadb_mm.share(relation, jsonb_build_object('kind', kind, 'home', home))
$$;
COMMENT ON FUNCTION @extschema@.quantadb_share(regclass, text, name) IS 'replicate a table that only one region writes';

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
	DELETE FROM quantadb_mm.homes WHERE name = t.name;
	DELETE FROM quantadb_mm.fences WHERE table_id = t.id;
	DELETE FROM quantadb_mm.ranged_tables WHERE table_id = t.id;
	DELETE FROM quantadb_mm.emptied WHERE relation = t.relation;

	-- Messages about home tables, and those that wait for an entry of the log, can be for a later table of this name.
	WITH held AS (DELETE FROM quantadb_mm.held WHERE table_name = t.name AND family <> '*'
		AND substring(sharing FROM ' since (.*)') IS NOT DISTINCT FROM t.since RETURNING kind)
	SELECT count(*) INTO dropped FROM held WHERE kind = 'w';
	IF dropped > 0 THEN
		RAISE WARNING '% held changes of table % will not be applied', dropped, t.name;
	END IF;
	PERFORM quantadb_mm.reload();
END
$$;
COMMENT ON FUNCTION quantadb_mm.stop_sharing IS 'remove everything about a shared table but its history';

CREATE FUNCTION quantadb_mm.forget(relation oid) RETURNS bool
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
COMMENT ON FUNCTION quantadb_mm.forget(oid) IS 'remove the definition and the versions of a shared table';

-- Every row gets a version, so that one that is missing later is noticed.
CREATE FUNCTION quantadb_mm.keep_versions(t quantadb_mm.tables) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp SET jit = off AS $$
	WITH r AS MATERIALIZED (SELECT key, initial_version FROM quantadb_mm.rows(t.name)), stored AS (
		INSERT INTO quantadb_mm.versions
		SELECT t.id, quantadb_mm.index_key(key), true, 0, initial_version,
			nullif(key, quantadb_mm.index_key(key)) FROM r
		WHERE CASE WHEN key = quantadb_mm.index_key(key) THEN true
			ELSE NOT EXISTS (SELECT FROM quantadb_mm.versions v WHERE v.table_id = t.id AND v.key = r.key) END
		ON CONFLICT DO NOTHING)
	INSERT INTO quantadb_mm.former
	SELECT t.id, t.relation, quantadb_mm.key_definition(t), t.counters,
		coalesce(sum(('x' || left(quantadb_mm.digest(key), 16))::bit(64)::bigint), 0) FROM r
$$;
COMMENT ON FUNCTION quantadb_mm.keep_versions IS 'prepare the history of a table for being shared again';

CREATE FUNCTION @extschema@.quantadb_unshare(relation regclass, forget bool) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET quantadb.replicate_ddl = off
SET quote_all_identifiers = off AS $$
DECLARE
	t quantadb_mm.tables;
	child quantadb_mm.tables;
BEGIN
	IF NOT EXISTS (SELECT FROM quantadb_mm.tables s WHERE s.relation = $1 UNION SELECT FROM quantadb_mm.former f
		WHERE f.relation = $1 AND forget) THEN
		RAISE undefined_object USING
			MESSAGE = format('table %s is not shared', relation),
				HINT = 'The view quantadb_shared_tables lists the shared tables.';
	END IF;
	-- An apply worker locks in the order of its messages, and repeats its work after a deadlock.
	-- Let it notice one first.
	PERFORM set_config(name, least(3 * reset_val::bigint, max_val::bigint)::text, true) FROM pg_settings
	WHERE name = 'deadlock_timeout';
	PERFORM quantadb_mm.lock_table(relation, 'AccessExclusiveLock');
	t := (SELECT s FROM quantadb_mm.tables s WHERE s.relation = $1);
	IF forget OR t.kind = 'home' THEN
		PERFORM quantadb_mm.forget(relation);
	ELSIF t.id IS NOT NULL THEN
		PERFORM quantadb_mm.keep_versions(t);
		PERFORM quantadb_mm.stop_sharing(t);
	END IF;
	IF t.id IS NOT NULL THEN
		PERFORM quantadb_mm.drop_triggers(relation);
	END IF;
	PERFORM quantadb_mm.release_sequences(ARRAY(SELECT sequence FROM quantadb_mm.sequences_of($1))) WHERE forget;
	WHILE t.kind = 'home' LOOP
		SELECT * INTO child FROM quantadb_mm.tables s
		WHERE s.relation IN (SELECT l.child FROM quantadb_mm.links l WHERE parent = $1) ORDER BY kind = 'home' LIMIT 1;
		EXIT WHEN NOT FOUND;
		IF child.kind <> 'home' THEN
			RAISE dependent_objects_still_exist USING
				MESSAGE = format('cannot unshare table %s: shared table %s references it', relation, child.relation),
				HINT = 'Unshare that table first.';
		END IF;
		RAISE NOTICE 'also unsharing table %, which references table %', child.relation, relation;
		PERFORM @extschema@.quantadb_unshare(child.relation, forget);
	END LOOP;
END
$$;
COMMENT ON FUNCTION @extschema@.quantadb_unshare(regclass, bool) IS
	'stop replicating a table, and optionally remove its versions';

CREATE FUNCTION @extschema@.quantadb_unshare(relation regclass) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT @extschema@.quantadb_unshare(relation, false)
$$;
COMMENT ON FUNCTION @extschema@.quantadb_unshare(regclass) IS
	'stop replicating a table to and from this region; its rows remain';
