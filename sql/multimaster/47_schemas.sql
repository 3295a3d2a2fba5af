-- Sharing whole schemas.

CREATE FUNCTION quantadb_mm.tables_in(schema oid) RETURNS SETOF oid
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT oid FROM pg_class c WHERE relnamespace = schema AND relkind = 'r'
		AND NOT EXISTS (SELECT FROM pg_depend WHERE classid = 'pg_class'::regclass AND objid = c.oid AND deptype = 'e')
	ORDER BY relname
$$;
COMMENT ON FUNCTION quantadb_mm.tables_in IS 'the tables of a schema that hold rows, without those of extensions';

CREATE FUNCTION quantadb_mm.given_options(relations oid[], peers jsonb) RETURNS jsonb
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT coalesce(jsonb_object_agg(r, (p.value -> 'options' -> f.key) - 'since'), '{}') ||
		quantadb_mm.shared_options()
	FROM jsonb_each(peers) p, jsonb_each(p.value -> 'facts') f
		JOIN unnest(relations) r ON r::regclass::text = f.value ->> 'name'
	WHERE p.value -> 'options' ? f.key
$$;
COMMENT ON FUNCTION quantadb_mm.given_options IS
	'the options of the tables that this region or a peer shares already, by OID';

CREATE FUNCTION quantadb_mm.reasons_text(reasons jsonb) RETURNS text
LANGUAGE sql IMMUTABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT string_agg('not ' || kind || ': ' || (reasons ->> kind), '; ' ORDER BY rank)
	FROM unnest('{latest, owned, home}'::text[]) WITH ORDINALITY k (kind, rank)
$$;
COMMENT ON FUNCTION quantadb_mm.reasons_text IS 'the reasons of a plan as one line';

-- A region that joins has the schema as it is now, so it continues the log from there.
CREATE FUNCTION quantadb_mm.enter_schema(name text, home text, ddl bool, only_home bool, peers jsonb) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
#variable_conflict use_column
DECLARE
	key text := quantadb_mm.schema_key($1);
	latest jsonb := (SELECT p
		FROM jsonb_each(peers) e, LATERAL (SELECT e.value -> 'homes' -> quantadb_mm.schema_key($1)) peer (p)
		ORDER BY (p ->> 'position')::bigint DESC NULLS LAST LIMIT 1);
	missing text := (SELECT min(f.value ->> 'name') FROM jsonb_each(peers) p, jsonb_each(p.value -> 'facts') f
		WHERE (parse_ident(f.value ->> 'name'))[1] = $1 AND to_regclass(f.value ->> 'name') IS NULL);
BEGIN
	IF $3 AND missing IS NOT NULL AND (quantadb_mm.home_of(key)).name IS NULL THEN
		RAISE undefined_table USING MESSAGE = format(
			'cannot share schema "%s": a peer shares table %s, which does not exist here', $1, missing),
			HINT = 'Copy the schema with pg_dump --schema-only first.';
	END IF;
	IF (CASE WHEN (quantadb_mm.home_of(key)).name IS NULL THEN latest -> 'migrating' = 'true'
		ELSE NOT $3 AND EXISTS (SELECT FROM quantadb_mm.schemas WHERE name = $1 AND migration IS NOT NULL) END) THEN
		RAISE object_not_in_prerequisite_state USING
			MESSAGE = format('cannot share schema "%s" in this way while a migration of it is open', $1),
			HINT = 'Call quantadb_end_migration() in the home of the schema first.';
	END IF;
	INSERT INTO quantadb_mm.schemas (name, ddl, only_home, position, last)
	VALUES ($1, $3, $4, coalesce((latest ->> 'position')::bigint, 0), (latest ->> 'last')::uuid)
	ON CONFLICT (name) DO UPDATE SET ddl = $3, only_home = $4;
	IF (quantadb_mm.home_of(key)).name IS NULL THEN
		PERFORM quantadb_mm.enter_home(key, $2, peers);
		UPDATE quantadb_mm.homes SET filled = true, doubtful = false WHERE name = key;
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.enter_schema IS 'record that a schema is shared, or change its options';

CREATE FUNCTION quantadb_mm.objects_in(schema text) RETURNS SETOF text
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off
SET quote_all_identifiers = off AS $$
	WITH RECURSIVE objects (classid, objid) AS (
		SELECT 'pg_namespace'::regclass::oid, oid FROM pg_namespace WHERE nspname = $1
		UNION
		SELECT d.classid, d.objid FROM objects o JOIN pg_depend d ON (refclassid, refobjid) = (o.classid, o.objid)
		WHERE (deptype = 'a' OR o.classid = 'pg_namespace'::regclass) AND NOT EXISTS (
			SELECT FROM pg_depend e WHERE (e.classid, e.objid, e.deptype) = (d.classid, d.objid, 'e')))
	SELECT type || ' ' || identity FROM objects, pg_identify_object(classid, objid, 0)
	WHERE identity !~ '^(quantadb_\w+ on |\w+_not_null\d* on )'
$$;
COMMENT ON FUNCTION quantadb_mm.objects_in IS
	'the objects of a schema, with the indexes, constraints and triggers of its tables';

-- Regions may differ in these, but a command that ran after the dump of the schema would go unnoticed.
CREATE FUNCTION quantadb_mm.compare_objects(schema text, home text) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	missing text[] := ARRAY(SELECT quantadb_mm.ask(home, format('SELECT quantadb_mm.objects_in(%L)', schema), 60000)
		EXCEPT SELECT quantadb_mm.objects_in(schema) ORDER BY 1);
BEGIN
	IF missing <> '{}' THEN
		RAISE WARNING 'schema "%" has % objects in region "%" that it lacks here', schema, cardinality(missing), home
			USING DETAIL = array_to_string(missing[:20], E'\n'),
				HINT = 'Create them here after SET quantadb.replicate_ddl = off.';
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.compare_objects IS 'warn of the objects of a schema that only its home has';

-- A later call keeps the options that it does not name.
CREATE FUNCTION @extschema@.quantadb_share_schema(
	schema regnamespace, home text DEFAULT NULL, ddl bool DEFAULT NULL, kind text DEFAULT NULL,
	exclude regclass[] DEFAULT '{}', dry_run bool DEFAULT false)
RETURNS TABLE (table_name text, shared_as text, possible_kinds text[], why_not text)
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET quote_all_identifiers = off AS $$
DECLARE
	name text := (SELECT nspname FROM pg_namespace WHERE oid = schema);
	relations oid[] := ARRAY(SELECT r FROM quantadb_mm.tables_in(schema) r
		WHERE r NOT IN (SELECT quantadb_mm.leaves(e) FROM unnest(exclude) e
			UNION SELECT relation FROM quantadb_mm.excluded));
	peers jsonb;
	planned record;
	wanted jsonb := '{}';
	known quantadb_mm.active_schemas := (SELECT s
		FROM quantadb_mm.active_schemas s JOIN pg_namespace n ON nspname = s.name WHERE n.oid = schema);
	only_home bool := coalesce(lower(trim(kind)) = 'home', known.only_home, false);
BEGIN
	IF home <> known.home THEN
		RAISE NOTICE 'the home of schema "%" stays region "%"', name, known.home USING
			HINT = 'Use quantadb_move_schema_home() to change it.';
	END IF;
	home := coalesce(known.home, home);
	IF name IS NULL OR dry_run IS NULL THEN
		RAISE null_value_not_allowed USING MESSAGE = 'the schema and "dry_run" must not be null';
	ELSIF name ~ '^(pg_|information_schema$|quantadb_mm$)' THEN
		RAISE feature_not_supported USING
			MESSAGE = format('cannot share system schema "%s"', name), HINT = 'Share only your own schemas.';
	ELSIF lower(trim(kind)) NOT IN ('home', 'any') THEN
		RAISE invalid_parameter_value USING MESSAGE = format('cannot give all tables of a schema the kind "%s"', kind),
			HINT = 'Pass "home", or "any" to give each table the most permissive kind that is safe.';
	ELSIF home IS NULL AND NOT dry_run THEN
		RAISE invalid_parameter_value USING MESSAGE = 'argument "home" is required',
			HINT = format('Name the region that has the rows, with the same call in every region: quantadb_share_schema(%L, home => %L).',
				schema, quantadb_mm.region_name());
	END IF;
	peers := CASE WHEN dry_run THEN quantadb_mm.reachable_peers() ELSE quantadb_mm.describe_peers() END;
	FOR planned IN SELECT *
		FROM quantadb_mm.plan(relations, quantadb_mm.given_options(relations, peers), only_home, home) LOOP
		table_name := planned.relation::regclass;
		shared_as := planned.options ->> 'kind';
		possible_kinds := ARRAY(SELECT k FROM unnest('{latest, owned, home}'::text[]) k WHERE NOT planned.reasons ? k);
		why_not := quantadb_mm.reasons_text(planned.reasons);
		RETURN NEXT;
		IF shared_as IS NULL AND NOT dry_run THEN
			RAISE feature_not_supported USING
				MESSAGE = format('cannot share table %s: %s', table_name, planned.reasons ->> 'home'),
				HINT = format('Change the table, or keep it local with exclude => %L.', ARRAY[table_name]);
		ELSIF planned.relation NOT IN (SELECT relation FROM quantadb_mm.tables) THEN
			wanted := wanted || jsonb_build_object(planned.relation, planned.options);
		END IF;
	END LOOP;
	IF dry_run THEN
		PERFORM quantadb_mm.preview_schema(schema, wanted, exclude);
	ELSE
		-- Replicated DDL asks no peer, so the sequences of new tables need the number beforehand.
		PERFORM quantadb_mm.agree_on_number(NULL, NULL) WHERE peers <> '{}' AND quantadb_mm.current_number() IS NULL;
		INSERT INTO quantadb_mm.excluded
		SELECT quantadb_mm.leaves(e) FROM unnest(exclude) e EXCEPT SELECT relation FROM quantadb_mm.tables
		ON CONFLICT DO NOTHING;
		PERFORM quantadb_mm.share_tables(wanted, peers);
		PERFORM quantadb_mm.enter_schema(name, home, coalesce(ddl, known.ddl, false), only_home, peers);
		PERFORM quantadb_mm.release_sequences(exclude::oid[]);
		PERFORM quantadb_mm.arrange_schema_sequences(name, peers) WHERE known.migration IS NULL;
		PERFORM quantadb_mm.compare_objects(name, home) WHERE ddl AND known.ddl IS NOT TRUE AND peers -> home ? 'homes';
	END IF;
END
$$;
COMMENT ON FUNCTION @extschema@.quantadb_share_schema IS
	'share the present and future tables of a schema, and optionally its DDL';

CREATE FUNCTION quantadb_mm.shared_schema(schema regnamespace) RETURNS text
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	result text := (SELECT name FROM quantadb_mm.schemas JOIN pg_namespace n ON nspname = name WHERE n.oid = schema);
BEGIN
	IF result IS NULL THEN
		RAISE undefined_object USING MESSAGE = format('schema %s is not shared', coalesce(schema::text, 'null')),
			HINT = 'The view quantadb_shared_schemas lists the shared schemas.';
	END IF;
	RETURN result;
END
$$;
COMMENT ON FUNCTION quantadb_mm.shared_schema IS 'the name of a shared schema; raises an error for any other';

CREATE FUNCTION @extschema@.quantadb_unshare_schema(schema regnamespace, forget bool DEFAULT false) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	shared text := quantadb_mm.shared_schema(schema);
	sequences oid[] := ARRAY(SELECT sequence FROM quantadb_mm.tables_in(schema) t, quantadb_mm.sequences_of(t)
		UNION SELECT quantadb_mm.sequences_in(schema));
	r oid;
BEGIN
	DELETE FROM quantadb_mm.homes WHERE name = quantadb_mm.schema_key(shared);
	DELETE FROM quantadb_mm.schemas WHERE name = shared;
	DELETE FROM quantadb_mm.log l WHERE l.schema = shared;
	FOR r IN SELECT relation FROM quantadb_mm.tables WHERE relation IN (SELECT quantadb_mm.tables_in(schema))
		ORDER BY kind = 'home', id LOOP
		PERFORM @extschema@.quantadb_unshare(r::regclass, forget) FROM quantadb_mm.tables WHERE relation = r;
	END LOOP;
	PERFORM quantadb_mm.release_sequences(sequences);
	DELETE FROM quantadb_mm.excluded
	WHERE relation = ANY (sequences) OR relation IN (SELECT quantadb_mm.tables_in(schema));
END
$$;
COMMENT ON FUNCTION @extschema@.quantadb_unshare_schema IS 'stop sharing a schema and its tables in this region';

CREATE FUNCTION @extschema@.quantadb_move_schema_home(
	schema regnamespace, force bool DEFAULT false, timeout interval DEFAULT '1 min') RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT quantadb_mm.move_homes(quantadb_mm.schema_key(quantadb_mm.shared_schema(schema)) ||
		ARRAY(SELECT name FROM quantadb_mm.tables
			WHERE kind = 'home' AND relation IN (SELECT quantadb_mm.tables_in(schema))), force IS TRUE, timeout)
$$;
COMMENT ON FUNCTION @extschema@.quantadb_move_schema_home IS
	'make this region the home of a schema''s DDL, and of all its home tables';

-- New tables get their kind at the commit, because a transaction adds their constraints one by one.
CREATE FUNCTION quantadb_mm.note_new(relation oid) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	INSERT INTO quantadb_mm.pending (what, relation) VALUES ('new', $1);
	SELECT quantadb_mm.finish_at_commit();
$$;
COMMENT ON FUNCTION quantadb_mm.note_new IS 'have the commit choose the kind of a table, or the range of a sequence';

CREATE FUNCTION quantadb_mm.settle_new_tables() RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	s record;
	parent regclass;
	peers jsonb;
	wanted jsonb;
BEGIN
	FOR s IN
		SELECT a.name, a.ddl, a.only_home, a.home,
			coalesce(array_agg(DISTINCT c.oid) FILTER (WHERE relkind = 'r'), '{}') AS relations
		FROM quantadb_mm.pending p JOIN pg_class c ON c.oid = p.relation JOIN pg_namespace n ON n.oid = c.relnamespace
			JOIN quantadb_mm.active_schemas a ON a.name = n.nspname LEFT JOIN quantadb_mm.tables t ON t.relation = c.oid
		WHERE p.what = 'new' AND CASE WHEN a.ddl THEN t.kind = 'home' ELSE t.id IS NULL END GROUP BY 1, 2, 3, 4
	LOOP
		IF s.ddl THEN
			-- Another home could delete a parent before it knows of the new table.
			FOR parent IN SELECT l.parent FROM quantadb_mm.links l JOIN quantadb_mm.tables p ON p.relation = l.parent
				WHERE l.child = ANY (s.relations) AND CASE p.kind WHEN 'home' THEN NOT quantadb_mm.pin_home(p.name) END
			LOOP
				RAISE object_not_in_prerequisite_state USING
					MESSAGE = format('cannot reference table %s from a new table outside its home', parent),
					HINT = 'Call quantadb_move_home() for that table first.';
			END LOOP;

			-- See qdb_shared_table_named() for the lock.
			LOCK quantadb_mm.tables IN EXCLUSIVE MODE;
			PERFORM quantadb_mm.apply_kind(
				quantadb_mm.append(s.name, jsonb_build_object('table', t.name, 'options', options)))
			FROM quantadb_mm.plan(s.relations, quantadb_mm.shared_options() - s.relations::text[], s.only_home, s.home)
				JOIN quantadb_mm.tables t ON t.relation = plan.relation
			WHERE options ->> 'kind' <> 'home' OR options ->> 'home' <> s.home ORDER BY t.id;
			PERFORM quantadb_mm.check_table(t, 'share') FROM quantadb_mm.tables t WHERE relation = ANY (s.relations);
			PERFORM quantadb_mm.check_table_sequences(t, false)
			FROM quantadb_mm.tables t WHERE relation = ANY (s.relations);
		ELSE
			peers := quantadb_mm.describe_peers();
			SELECT jsonb_object_agg(relation, coalesce(options, jsonb_build_object('kind', 'home', 'home', s.home)))
				INTO wanted
			FROM quantadb_mm.plan(s.relations, quantadb_mm.given_options(s.relations, peers), s.only_home, s.home);
			PERFORM quantadb_mm.share_tables(wanted, peers);
			PERFORM quantadb_mm.arrange_schema_sequences(s.name, peers) WHERE EXISTS (
				SELECT FROM quantadb_mm.pending WHERE CASE what WHEN 'new' THEN quantadb_mm.is_loose(relation) END);
		END IF;
	END LOOP;
END
$$;
COMMENT ON FUNCTION quantadb_mm.settle_new_tables IS
	'share the tables that this transaction has created in shared schemas, with their final kinds';
