-- The kinds that tables get at the end of a migration; see 49_migrations.sql.  Only the home of the schema decides.

CREATE FUNCTION quantadb_mm.wanted_options(s quantadb_mm.active_schemas) RETURNS jsonb
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp SET jit = off AS $$
	SELECT coalesce(jsonb_object_agg(c.oid, options), '{}')
	FROM quantadb_mm.tables_of(s.name) t JOIN pg_class c ON c.oid = t.relation
		LEFT JOIN pg_class root ON root.oid = pg_partition_root(c.oid),
		LATERAL (SELECT s.migration #> '{options, named}', s.migration #> '{options, kept}') r (named, kept),
		coalesce(named -> c.relname::text, named -> root.relname::text,
			CASE WHEN t.since = s.migration ->> 'since' THEN kept -> t.name END) options
	WHERE options IS NOT NULL
$$;
COMMENT ON FUNCTION quantadb_mm.wanted_options IS
	'by OID, the options that the name of a table had before the migration, or else the table itself';

CREATE FUNCTION quantadb_mm.try_options(relation oid, options jsonb) RETURNS text
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	n quantadb_mm.tables;
	reason text;
BEGIN
	BEGIN
		n := quantadb_mm.define(relation, options);
	EXCEPTION WHEN undefined_column THEN
		RETURN SQLERRM;
	END;
	reason := (SELECT o.reason FROM quantadb_mm.obstacles(n, false) o ORDER BY rank LIMIT 1);
	UPDATE quantadb_mm.tables t SET (kind, key, region_column, counters) = (n.kind, n.key, n.region_column, n.counters)
	WHERE t.relation = $1 AND reason IS NULL;
	RETURN reason;
END
$$;
COMMENT ON FUNCTION quantadb_mm.try_options IS
	'in a trial, give a table options, or return why it cannot have them whatever the kinds of the others';

-- Referenced tables come first, because their children can keep their kinds once they are home tables.
CREATE FUNCTION quantadb_mm.next_to_stay(relations oid[]) RETURNS jsonb
LANGUAGE sql SET search_path = pg_catalog, pg_temp SET jit = off AS $$
	WITH links AS MATERIALIZED (SELECT name, child, parent FROM quantadb_mm.links WHERE parent = ANY (relations)),
	tried AS MATERIALIZED (SELECT t, t.relation::oid FROM quantadb_mm.tables t
		WHERE relation = ANY (relations) AND kind <> 'home'),
	failing AS (
		SELECT relation, reason FROM tried, quantadb_mm.reference_obstacles(t)
		UNION ALL
		SELECT relation, format('home table %s references it', child::regclass)
		FROM tried JOIN links ON parent = relation WHERE quantadb_mm.is_home(child)
		UNION ALL
		SELECT tried.relation, format('partition %s is a home table', s.relation) FROM tried
			JOIN quantadb_mm.tables s ON pg_partition_root(s.relation) = pg_partition_root(tried.relation)
		WHERE s.kind = 'home' AND s.relation = ANY (relations))
	SELECT jsonb_object_agg(relation, reason) FROM (
		SELECT * FROM failing ORDER BY relation IN (SELECT parent FROM links) DESC FETCH FIRST ROW WITH TIES) first
$$;
COMMENT ON FUNCTION quantadb_mm.next_to_stay IS
	'in a trial, some tables that must be home tables because of others, with the reasons; null if there are none';

-- A home goes back to another region only with all the tables that must share it.
CREATE FUNCTION quantadb_mm.other_homes(wanted jsonb, OUT options jsonb, OUT reasons jsonb)
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET jit = off AS $$
DECLARE
	w record;
	family oid[];
BEGIN
	options := '{}';
	reasons := '{}';
	FOR w IN SELECT e.key, value, t.name FROM jsonb_each(wanted) e JOIN quantadb_mm.tables t ON t.relation = e.key::oid
		WHERE value ->> 'home' <> quantadb_mm.region_name()
	LOOP
		CONTINUE WHEN options ? w.key;
		family := ARRAY(SELECT relation FROM quantadb_mm.tables
			WHERE name IN (SELECT unnest(quantadb_mm.home_family(ARRAY[w.name]))));
		IF w.value ->> 'home' NOT IN (SELECT name FROM quantadb_mm.peers) THEN
			reasons := reasons || jsonb_build_object(w.key, format('region "%s" is not a peer', w.value ->> 'home'));
		ELSIF EXISTS (SELECT FROM unnest(family) r
			WHERE wanted -> r::text ->> 'home' IS DISTINCT FROM w.value ->> 'home') THEN
			reasons := reasons || jsonb_build_object(w.key, 'foreign keys connect it with a table of another home');
		ELSE
			options := options || (SELECT jsonb_object_agg(r, w.value) FROM unnest(family) r);
		END IF;
	END LOOP;
END
$$;
COMMENT ON FUNCTION quantadb_mm.other_homes IS
	'in a trial, the home tables that go to other regions, and why not others';

-- The kinds of tables depend on each other, so they are tried in a subtransaction that is rolled back.
CREATE FUNCTION quantadb_mm.final_options(wanted jsonb, OUT options jsonb, OUT reasons jsonb)
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET jit = off AS $$
DECLARE
	relations oid[] := ARRAY(SELECT key::oid FROM jsonb_each(wanted) WHERE value ->> 'kind' <> 'home');
	staying jsonb;
	homes record;
BEGIN
	SELECT jsonb_strip_nulls(coalesce(jsonb_object_agg(r, quantadb_mm.try_options(r, wanted -> r::text)), '{}'))
	INTO reasons FROM unnest(relations) r;
	LOOP
		staying := quantadb_mm.next_to_stay(relations);
		EXIT WHEN staying IS NULL;
		reasons := reasons || staying;
		UPDATE quantadb_mm.tables SET kind = 'home', region_column = NULL WHERE staying ? relation::oid::text;
	END LOOP;
	homes := quantadb_mm.other_homes(wanted);
	SELECT homes.options || coalesce(jsonb_object_agg(r, wanted -> r::text), '{}') INTO options
	FROM unnest(relations) r WHERE NOT reasons ? r::text;
	reasons := reasons || homes.reasons;
	RAISE SQLSTATE 'QDB01';
EXCEPTION WHEN SQLSTATE 'QDB01' THEN
	RETURN;
END
$$;
COMMENT ON FUNCTION quantadb_mm.final_options IS
	'by OID, the options of the tables that do not stay home tables here, and why others cannot have the wanted ones';

-- Only tables with new names are planned.
CREATE FUNCTION quantadb_mm.close_migration(schema text, deadline timestamptz, insists oid[]) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET jit = off AS $$
DECLARE
	s quantadb_mm.active_schemas;
	kept jsonb;
	new oid[];
	planned jsonb;
	final record;
	r record;
BEGIN
	PERFORM quantadb_mm.lock_tables(schema, deadline);
	SELECT * INTO STRICT s FROM quantadb_mm.active_schemas WHERE name = schema;
	kept := quantadb_mm.wanted_options(s);
	new := ARRAY(SELECT relation FROM quantadb_mm.tables_of(schema) WHERE NOT kept ? relation::oid::text);
	SELECT coalesce(jsonb_object_agg(relation, coalesce(options, '{"kind": "home"}')), '{}') INTO planned
	FROM quantadb_mm.plan(new, quantadb_mm.shared_options() - new::text[] || kept, s.only_home, NULL);
	final := quantadb_mm.final_options(planned || kept);
	FOR r IN SELECT key::oid::regclass AS relation, value AS reason FROM jsonb_each_text(final.reasons) WHERE kept ? key
	LOOP
		IF r.relation = ANY (insists) THEN
			RAISE feature_not_supported USING MESSAGE = format('cannot share table %s: %s', r.relation, r.reason);
		END IF;
		RAISE WARNING 'table % stays a home table of this region: %', r.relation, r.reason
			USING DETAIL = format('Before the migration, its options were %s.', kept -> r.relation::oid::text),
				HINT = 'Remove the cause, and call quantadb_change_kind() or quantadb_move_home().';
	END LOOP;
	PERFORM quantadb_mm.apply_migration(schema, quantadb_mm.append(schema, jsonb_build_object('migration', 'end',
		'tables', (SELECT coalesce(jsonb_object_agg(t.name, value), '{}')
			FROM jsonb_each(final.options) o JOIN quantadb_mm.tables t ON t.relation = o.key::oid),
		'sequences', quantadb_mm.describe_new_sequences(schema))));
	PERFORM quantadb_mm.check_sequences(schema);
END
$$;
COMMENT ON FUNCTION quantadb_mm.close_migration IS
	'append the last entry of a migration; raises an error if one of the tables "insists" cannot have its options';

CREATE FUNCTION @extschema@.quantadb_end_migration(schema regnamespace, timeout interval DEFAULT '1 min')
RETURNS void LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	shared text := quantadb_mm.migratable_schema(schema, 'end a migration', timeout);
	deadline timestamptz := clock_timestamp() + timeout;
BEGIN
	IF EXISTS (SELECT FROM quantadb_mm.schemas WHERE name = shared AND migration IS NULL) THEN
		RAISE NOTICE 'no migration of schema % is open, skipping', schema;
		RETURN;
	END IF;
	PERFORM quantadb_mm.open_migration(shared, deadline) WHERE NOT quantadb_mm.leads_migration(shared);
	PERFORM quantadb_mm.close_migration(shared, deadline, '{}');
END
$$;
COMMENT ON FUNCTION @extschema@.quantadb_end_migration IS
	'give the tables of a schema their kinds back, so that the other regions can write them again';

-- Outside a migration, this is one of its own.
CREATE FUNCTION @extschema@.quantadb_change_kind(
	relation regclass, kind text, by text DEFAULT NULL, counters text[] DEFAULT '{}',
	delete_wins bool DEFAULT false, timeout interval DEFAULT '1 min') RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	deadline timestamptz := clock_timestamp() + timeout;
	options jsonb := jsonb_build_object('kind', lower(trim(kind)), 'by', by, 'counters', counters,
		'delete_wins', delete_wins);
	leaves oid[] := ARRAY(SELECT t.relation FROM quantadb_mm.tables t
		WHERE t.relation IN (SELECT quantadb_mm.leaves($1)));
	schema text := quantadb_mm.replicated_schema(relation);
	was_open bool;
	known jsonb;
BEGIN
	IF leaves = '{}' THEN
		RAISE undefined_object USING MESSAGE = format('table %s is not shared', coalesce(relation::text, 'null')),
			HINT = 'The view quantadb_shared_tables lists the shared tables.';
	ELSIF EXISTS (SELECT FROM unnest(leaves) r WHERE quantadb_mm.replicated_schema(r) = schema IS NOT TRUE) THEN
		RAISE object_not_in_prerequisite_state USING
			MESSAGE = format('the DDL of table %s is not replicated', relation),
			HINT = 'Call quantadb_share_schema() with ddl => true, or unshare the table in all regions and share it again.';
	END IF;
	PERFORM quantadb_mm.migratable_schema(quote_ident(schema)::regnamespace, 'change the kind of a table', timeout);
	PERFORM quantadb_mm.check_table(quantadb_mm.define(r, options), 'share', false) FROM unnest(leaves) r;
	was_open := quantadb_mm.is_migrating(relation);
	IF NOT was_open AND NOT EXISTS (SELECT FROM quantadb_mm.tables t WHERE t.relation = ANY (leaves) AND t.sharing <>
		(quantadb_mm.define(t.relation, options || jsonb_build_object('since', t.since))).sharing) THEN
		RETURN;
	END IF;
	PERFORM quantadb_mm.open_migration(schema, deadline) WHERE NOT quantadb_mm.leads_migration(schema);
	SELECT migration -> 'options' INTO known FROM quantadb_mm.schemas WHERE name = schema FOR UPDATE;
	SELECT jsonb_build_object('named', known -> 'named' || jsonb_object_agg(relname, options),
		'kept', known -> 'kept' || jsonb_object_agg(t.name, options)) INTO known
	FROM quantadb_mm.tables t JOIN pg_class c ON c.oid IN (t.relation, $1) WHERE t.relation = ANY (leaves);
	PERFORM quantadb_mm.apply_migration(schema,
		quantadb_mm.append(schema, jsonb_build_object('migration', 'options', 'options', known)));
	PERFORM quantadb_mm.close_migration(schema, deadline, leaves) WHERE NOT was_open;
END
$$;
COMMENT ON FUNCTION @extschema@.quantadb_change_kind IS
	'give a table another kind in all regions, without losing a write';
