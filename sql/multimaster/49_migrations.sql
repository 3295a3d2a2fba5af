-- Declared migrations.  test/model/declared_migration.pml is a model of this.
--
-- The first entry of a migration follows all writes of all regions, and makes every table of the schema a home table
-- of its origin.  Until the last entry gives the kinds back, there is one writer and one ordered queue, so nothing has
-- to be known about what the commands mean.  49_migration_end.sql chooses those kinds, and 49_missed_migrations.sql
-- has the rules for a region that gets the entries without the rows between them.
--
--	"migration"	further fields of the entry
--	begin		tables, options, time, the token of its fences, and "drained": the strays of each region
--	options		options
--	end			tables, with their options; sequences
--
-- "options" has what the tables are to get back: "named" by their name in the schema, and "kept" by their shared name.

CREATE FUNCTION quantadb_mm.tables_of(schema text) RETURNS SETOF quantadb_mm.tables
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT t.* FROM quantadb_mm.tables t JOIN pg_class c ON c.oid = t.relation
		JOIN pg_namespace n ON n.oid = relnamespace
	WHERE nspname = $1 ORDER BY c.oid
$$;
COMMENT ON FUNCTION quantadb_mm.tables_of IS 'the shared tables of a schema';

CREATE FUNCTION quantadb_mm.is_migrating(relation oid) RETURNS bool
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT EXISTS (SELECT FROM quantadb_mm.schemas
		WHERE migration IS NOT NULL AND name = quantadb_mm.replicated_schema($1))
$$;
COMMENT ON FUNCTION quantadb_mm.is_migrating IS 'whether a migration is open in the schema of a relation';

-- After a forced move, the other regions can have other rows than the new home.  It has to drain them again.
CREATE FUNCTION quantadb_mm.leads_migration(schema text) RETURNS bool
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT EXISTS (SELECT FROM quantadb_mm.active_schemas s JOIN quantadb_mm.homes h ON h.name = s.key
		WHERE s.name = $1 AND migration ->> 'term' = h.term)
$$;
COMMENT ON FUNCTION quantadb_mm.leads_migration IS 'whether the present home of a schema has opened a migration';

CREATE FUNCTION quantadb_mm.check_declared(schema text) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
	PERFORM quantadb_mm.check_origin(schema, false);
	IF NOT quantadb_mm.leads_migration(schema) AND ((quantadb_mm.command() -> 'harmless' = 'true') IS NOT TRUE
		OR EXISTS (SELECT FROM quantadb_mm.schemas WHERE name = schema AND migration IS NOT NULL)) THEN
		RAISE object_not_in_prerequisite_state USING
			MESSAGE = format('cannot change shared schema "%s" outside a migration', schema),
			DETAIL = 'The command could destroy or reject what other regions are writing.',
			HINT = format('Call quantadb_begin_migration(%1$L) before the migration and quantadb_end_migration(%1$L) '
				'after it, or run it with "quantadb migrate".', quote_ident(schema));
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.check_declared IS
	'refuse the running command if it needs a migration, and none is open';

-- The second round delivers the conflicts and offers that the first one has caused.
CREATE FUNCTION quantadb_mm.drain_tables(names text[], rounds int, deadline timestamptz) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	question text := format('quantadb_mm.unfinished(%L)', names);
	quiet int := 0;
	obstacle text;
BEGIN
	WHILE quiet < rounds LOOP
		PERFORM quantadb_mm.drain(deadline);
		obstacle := coalesce(
			format('Region "%s" ', quantadb_mm.region_name()) || quantadb_mm.latest('SELECT ' || question),
			(SELECT min(format('Region "%s" ', name) || quantadb_mm.ask_region(name, question, deadline))
				FROM quantadb_mm.peers));
		IF obstacle IS NULL THEN
			quiet := quiet + 1;
		ELSIF clock_timestamp() >= deadline THEN
			RAISE serialization_failure USING MESSAGE = 'timed out waiting for the changes of the other regions',
				DETAIL = obstacle || '.';
		ELSE
			quiet := 0;
			PERFORM pg_sleep(0.05);
		END IF;
	END LOOP;
END
$$;
COMMENT ON FUNCTION quantadb_mm.drain_tables IS 'drain(), until no region holds or copies changes of these tables';

CREATE FUNCTION quantadb_mm.peers_strays(schema text, names text[]) RETURNS jsonb
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	p record;
	result jsonb := '{}';
BEGIN
	FOR p IN SELECT key AS name, value -> 'homes' -> quantadb_mm.schema_key(schema) AS home,
		value -> 'tables' ?| names AS has_tables FROM jsonb_each(quantadb_mm.describe_peers())
	LOOP
		IF NOT p.home ? 'strays' THEN
			RAISE feature_not_supported USING
				MESSAGE = format('region "%s" has an earlier version of extension quantadb_multimaster', p.name),
				HINT = 'Run ALTER EXTENSION quantadb_multimaster UPDATE in all regions first.';
		ELSIF p.has_tables AND (p.home -> 'ddl' = 'true') IS NOT TRUE THEN
			RAISE feature_not_supported USING
				MESSAGE = format('region "%s" does not replicate the DDL of schema "%s"', p.name, schema),
				HINT = 'Call quantadb_share_schema() with ddl => true there too.';
		END IF;
		result := result || jsonb_build_object(p.name, coalesce(p.home -> 'strays', '[]'));
	END LOOP;
	RETURN result;
END
$$;
COMMENT ON FUNCTION quantadb_mm.peers_strays IS 'the strays of each peer; raises an error if one cannot migrate';

-- The peers get no fence before they have caught up once, so a region that is away or behind costs the others nothing.
-- A region that is restored loses its fence.  But its new slot waits for this transaction, once that has an ID.
CREATE FUNCTION quantadb_mm.stop_other_writers(schema text, names text[], deadline timestamptz, OUT token uuid,
	OUT drained jsonb)
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	unranged record;
	detail text;
BEGIN
	drained := quantadb_mm.peers_strays(schema, names);
	FOR unranged IN SELECT region, list
		FROM (SELECT jsonb_object_keys(drained) UNION SELECT quantadb_mm.region_name()) r (region),
			quantadb_mm.ask_region(region, format('quantadb_mm.lacking_ranges(%L)', schema), deadline) list
		WHERE list <> ''
	LOOP
		RAISE feature_not_supported USING
			MESSAGE = format('cannot begin a migration while these sequences have no range in region "%s": %s',
				unranged.region, unranged.list),
			HINT = 'Repeat quantadb_share_schema() in every region.';
	END LOOP;
	IF drained <> '{}' OR EXISTS (SELECT FROM quantadb_mm.slots) THEN
		PERFORM quantadb_mm.drain_tables(names, 1, deadline);
		PERFORM pg_current_xact_id();
		token := quantadb_mm.fence_peers('{}', names, deadline);
		PERFORM quantadb_mm.drain_tables(names, 2, deadline);
		drained := quantadb_mm.peers_strays(schema, names);
	ELSIF quantadb_mm.unfinished(names) IS NOT NULL THEN
		RAISE object_not_in_prerequisite_state USING MESSAGE = 'this region ' || quantadb_mm.unfinished(names);
	END IF;
EXCEPTION WHEN serialization_failure OR lock_not_available OR connection_exception OR undefined_object
		OR object_not_in_prerequisite_state THEN
	GET STACKED DIAGNOSTICS detail = PG_EXCEPTION_DETAIL;
	RAISE object_not_in_prerequisite_state USING
		MESSAGE = format('cannot begin a migration of schema "%s" before all regions have delivered their writes',
			schema),
		DETAIL = rtrim(format('The reason is: %s. %s', SQLERRM, detail)),
		HINT = 'See why_not in quantadb_peers. Try again when all regions have caught up, or remove a peer that is lost.';
END
$$;
COMMENT ON FUNCTION quantadb_mm.stop_other_writers IS 'fence tables in all other regions, and apply all their writes';

-- Clients lock the tables in any order, and queue behind us.  So an attempt ends before one of them would check for a
-- deadlock.  Autovacuum yields only at our own check.
CREATE FUNCTION quantadb_mm.lock_tables(schema text, deadline timestamptz) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET deadlock_timeout = '100ms' SET lock_timeout = '500ms' AS $$
DECLARE
	relation regclass;
	attempt_end timestamptz;
BEGIN
	LOOP
		attempt_end := clock_timestamp() + '700 ms';
		BEGIN
			PERFORM FROM quantadb_mm.schemas WHERE name = schema FOR UPDATE;
			FOR relation IN SELECT t.relation FROM quantadb_mm.tables_of(schema) t LOOP
				PERFORM set_config('lock_timeout',
					greatest(1000 * extract(epoch FROM attempt_end - clock_timestamp()), 1)::int::text, true);
				PERFORM quantadb_mm.lock_table(relation, 'ShareRowExclusiveLock');
			END LOOP;
			RETURN;
		EXCEPTION WHEN lock_not_available OR deadlock_detected THEN
			IF clock_timestamp() >= deadline THEN
				RAISE lock_not_available USING
					MESSAGE = format('timed out waiting for the transactions that write to %s',
						coalesce('table ' || relation, format('schema "%s"', schema))),
					HINT = 'End the long transactions in this region, and repeat the call.';
			END IF;
		END;
		PERFORM pg_sleep(0.1);
	END LOOP;
END
$$;
COMMENT ON FUNCTION quantadb_mm.lock_tables IS 'wait for the local writers and commands of a schema, and keep them out';

-- A partitioned table stands for its partitions, which a rebuild can give other names.
CREATE FUNCTION quantadb_mm.options_to_keep(s quantadb_mm.active_schemas) RETURNS jsonb
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp SET jit = off AS $$
	SELECT CASE WHEN s.migration IS NULL THEN (
		SELECT jsonb_build_object('named', coalesce(jsonb_object_agg(relname, options), '{}'),
			'kept', coalesce(jsonb_object_agg(t.name, options), '{}'))
		FROM quantadb_mm.tables_of(s.name) t CROSS JOIN LATERAL (SELECT quantadb_mm.options_of(t) - 'since') o (options)
			JOIN pg_class c ON c.oid IN (t.relation, pg_partition_root(t.relation)))
	ELSE jsonb_set(s.migration -> 'options', '{kept}', (
		SELECT coalesce(jsonb_object_agg(t.name, value), '{}')
		FROM quantadb_mm.tables_of(s.name) t JOIN jsonb_each(s.migration #> '{options, kept}') k ON k.key = t.name
		WHERE t.since = s.migration ->> 'since')) END
$$;
COMMENT ON FUNCTION quantadb_mm.options_to_keep IS 'the field "options" for the next first entry of a migration';

-- Home tables that foreign keys connect must have one home, and can reference no other kind.
CREATE FUNCTION quantadb_mm.check_families(schema text, names text[]) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET jit = off AS $$
DECLARE
	outside text := (SELECT min(name) FROM (
		SELECT unnest(quantadb_mm.home_family(names))
		UNION
		SELECT p.name FROM quantadb_mm.links JOIN quantadb_mm.tables c ON c.relation = child
			JOIN quantadb_mm.tables p ON p.relation = parent
		WHERE c.name = ANY (names)
		EXCEPT SELECT unnest(names)) o (name)
		WHERE NOT quantadb_mm.may_write(quantadb_mm.home_of(name)));
BEGIN
	IF outside IS NOT NULL THEN
		RAISE object_not_in_prerequisite_state USING
			MESSAGE = format('cannot begin a migration of schema "%s": this region is not the home of table %s', schema,
				quantadb_mm.current_name(outside)),
			DETAIL = 'Foreign keys connect that table with the schema.',
			HINT = 'Call quantadb_move_home() first. If it is an owned table, move it into this schema.';
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.check_families IS
	'raise an error unless these tables can get this region as their home';

CREATE FUNCTION quantadb_mm.open_migration(schema text, deadline timestamptz) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET jit = off AS $$
DECLARE
	names text[] := ARRAY(SELECT name FROM quantadb_mm.tables_of(schema));
	s quantadb_mm.active_schemas;
	stop record;
	lacking regclass;
BEGIN
	PERFORM quantadb_mm.check_families(schema, names);
	PERFORM quantadb_mm.check_sequences(schema) FROM quantadb_mm.schemas WHERE name = schema AND migration IS NULL;
	stop := quantadb_mm.stop_other_writers(schema, names, deadline);
	PERFORM quantadb_mm.lock_tables(schema, deadline);
	SELECT * INTO STRICT s FROM quantadb_mm.active_schemas WHERE name = schema;
	SELECT t.relation INTO lacking FROM quantadb_mm.tables_of(schema) t LEFT JOIN quantadb_mm.homes h USING (name)
	WHERE quantadb_mm.awaited_peer(t) IS NOT NULL OR h.copy_due
		OR t.relation IN (SELECT relation FROM quantadb_mm.emptied)
		OR h.region = quantadb_mm.region_name() AND NOT quantadb_mm.may_write(h);
	IF FOUND THEN
		RAISE object_not_in_prerequisite_state USING
			MESSAGE = format('cannot begin a migration of schema "%s": this region can lack writes to table %s', schema,
				lacking), HINT = 'See why_not in quantadb_peers.';
	ELSIF names <> ARRAY(SELECT name FROM quantadb_mm.tables_of(schema))
		OR ARRAY(SELECT name FROM quantadb_mm.peers) <@ ARRAY(SELECT jsonb_object_keys(stop.drained)) IS NOT TRUE THEN
		RAISE serialization_failure USING MESSAGE = 'a table or a peer has been added or removed at the same time',
			HINT = 'Repeat the call.';
	END IF;
	PERFORM quantadb_mm.apply_migration(schema, quantadb_mm.append(schema, jsonb_build_object('migration', 'begin',
		'tables', names, 'options', quantadb_mm.options_to_keep(s), 'time', now(), 'token', stop.token,
		'drained', stop.drained || jsonb_build_object(quantadb_mm.region_name(), s.strays))));
	PERFORM quantadb_mm.unfence_peers(stop.token) WHERE stop.token IS NOT NULL;
END
$$;
COMMENT ON FUNCTION quantadb_mm.open_migration IS 'stop and drain the other regions, and append the first entry';

-- This runs in every region.  Keys cannot be checked before all tables have their kinds.
CREATE FUNCTION quantadb_mm.apply_migration(schema text, entry jsonb) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET jit = off AS $$
DECLARE
	open jsonb := (SELECT migration FROM quantadb_mm.schemas WHERE name = schema);
BEGIN
	CASE entry ->> 'migration'
	WHEN 'begin' THEN
		open := jsonb_build_object('number', entry -> 'number', 'time', entry -> 'time') || coalesce(open, '{}') ||
			jsonb_build_object('since', entry -> 'since', 'term', entry -> 'term', 'options', entry -> 'options');
		UPDATE quantadb_mm.schemas SET migration = open WHERE name = schema;
		PERFORM quantadb_mm.convert(t, entry, '{"kind": "home"}') FROM quantadb_mm.tables_of(schema) t
		WHERE entry -> 'tables' ? t.name;
	WHEN 'options' THEN
		UPDATE quantadb_mm.schemas SET migration = open || jsonb_build_object('options', entry -> 'options')
		WHERE name = schema;
	WHEN 'end' THEN
		UPDATE quantadb_mm.schemas SET migration = NULL WHERE name = schema;
		PERFORM quantadb_mm.convert(t, entry, entry -> 'tables' -> t.name) FROM quantadb_mm.tables_of(schema) t
		WHERE entry -> 'tables' ? t.name;
		PERFORM quantadb_mm.check_table(t, 'share') FROM quantadb_mm.tables_of(schema) t
		WHERE entry -> 'tables' ? t.name AND kind <> 'home';
		PERFORM quantadb_mm.place_new_sequences(schema, entry -> 'sequences');
		PERFORM quantadb_mm.pass_rows(t) FROM quantadb_mm.tables_of(schema) t
		WHERE entry -> 'tables' ? t.name
			AND (kind = 'owned' OR (entry ->> 'number')::bigint > (open ->> 'number')::bigint + 1);
	END CASE;
END
$$;
COMMENT ON FUNCTION quantadb_mm.apply_migration IS 'apply an entry that begins or ends a migration, or changes options';

-- The calls run as a superuser, so that a grant suffices for the role that deploys an application.
CREATE FUNCTION quantadb_mm.migratable_schema(schema regnamespace, action text, timeout interval) RETURNS text
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	result text := quantadb_mm.shared_schema(schema);
BEGIN
	PERFORM quantadb_mm.check_coordinator(action, timeout);
	IF NOT has_schema_privilege(session_user, schema::oid, 'CREATE') THEN
		RAISE insufficient_privilege USING MESSAGE = format('permission denied for schema %s', schema),
			DETAIL = 'A migration needs the CREATE privilege on its schema.';
	ELSIF result NOT IN (SELECT name FROM quantadb_mm.active_schemas WHERE ddl) THEN
		RAISE object_not_in_prerequisite_state USING MESSAGE = format('the DDL of schema %s is not replicated', schema),
			HINT = 'Call quantadb_share_schema() with ddl => true in all regions.';
	END IF;
	PERFORM quantadb_mm.check_origin(result, false);
	PERFORM quantadb_mm.lock_key('quantadb_mm.schemas', schema::oid::int, exclusive => true, wait => true);
	RETURN result;
END
$$;
COMMENT ON FUNCTION quantadb_mm.migratable_schema IS
	'the name of a schema whose migration this transaction may begin or end; waits for another one that does';

CREATE FUNCTION @extschema@.quantadb_begin_migration(schema regnamespace, timeout interval DEFAULT '1 min')
RETURNS void LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	name text := quantadb_mm.migratable_schema(schema, 'begin a migration', timeout);
BEGIN
	IF quantadb_mm.leads_migration(name) THEN
		RAISE NOTICE 'a migration of schema % is already open, continuing it', schema;
	ELSE
		PERFORM quantadb_mm.open_migration(name, clock_timestamp() + timeout);
	END IF;
END
$$;
COMMENT ON FUNCTION @extschema@.quantadb_begin_migration IS
	'make this region the only one that writes a schema, so that its tables can be changed';

-- Only the whole schema can move, and only by force.
CREATE FUNCTION quantadb_mm.check_not_migrating(names text[]) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	s record;
BEGIN
	FOR s IN SELECT * FROM quantadb_mm.active_schemas a WHERE migration IS NOT NULL
		AND (key = ANY (names) OR EXISTS (SELECT FROM quantadb_mm.tables_of(a.name) t WHERE t.name = ANY (names)))
	LOOP
		RAISE object_not_in_prerequisite_state USING
			MESSAGE = format('cannot move a home while a migration of schema "%s" is open', s.name),
			HINT = format('Call quantadb_end_migration() in region "%s". If that region is lost, '
				'call quantadb_move_schema_home() with force => true.', s.home);
	END LOOP;
END
$$;
COMMENT ON FUNCTION quantadb_mm.check_not_migrating IS 'raise an error if a migration needs these homes where they are';
