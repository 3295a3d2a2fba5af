-- Replicated DDL.  multimaster/ddl.c describes the running command, and runs those of a peer.
--
-- Only the home of a schema runs its DDL.  Each command is an entry of the schema's log, and travels in order
-- with the changes of home tables.  A region that applies an entry says so, and a third region holds that
-- region's later changes of home tables until it has the entry too.
--
-- A command that could destroy or reject a write runs only in a migration, during which no other region writes; see
-- 49_migrations.sql.  48_log.sql has the log.

CREATE FUNCTION quantadb_mm.command() RETURNS jsonb
AS 'MODULE_PATHNAME', 'qdb_sql_current_command' LANGUAGE C;
COMMENT ON FUNCTION quantadb_mm.command IS 'the running DDL command; "entry" is present if it is that of a peer';

CREATE FUNCTION quantadb_mm.touch(schema text) RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_touch_schema' LANGUAGE C STRICT;
COMMENT ON FUNCTION quantadb_mm.touch IS 'record that the running command affects a schema';

CREATE FUNCTION quantadb_mm.end_command() RETURNS bool
AS 'MODULE_PATHNAME', 'qdb_sql_end_command' LANGUAGE C;
COMMENT ON FUNCTION quantadb_mm.end_command IS 'record that the running command has been handled; false if it was';

CREATE FUNCTION quantadb_mm.run_command(entry jsonb) RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_run_command' LANGUAGE C STRICT;
COMMENT ON FUNCTION quantadb_mm.run_command IS 'run the command of an entry of the log, with its role and settings';

CREATE FUNCTION quantadb_mm.begin_ddl() RETURNS event_trigger
AS 'MODULE_PATHNAME', 'qdb_sql_begin_ddl' LANGUAGE C;
COMMENT ON FUNCTION quantadb_mm.begin_ddl IS 'describe the command that starts, and call begin_command()';

CREATE FUNCTION quantadb_mm.is_replicated(relation oid) RETURNS bool
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT quantadb_mm.command() -> 'local' = 'false' IS TRUE AND quantadb_mm.replicated_schema(relation) IS NOT NULL
$$;
COMMENT ON FUNCTION quantadb_mm.is_replicated IS 'whether the running command on a table runs in all regions';

CREATE FUNCTION quantadb_mm.is_sending(relation oid) RETURNS bool
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT quantadb_mm.is_replicated(relation) AND NOT quantadb_mm.command() ? 'entry'
$$;
COMMENT ON FUNCTION quantadb_mm.is_sending IS 'is_replicated(), if this region is the first to run the command';

-- Locking the row fails at higher isolation levels if the home has moved since the snapshot.
CREATE FUNCTION quantadb_mm.pin_home(name text) RETURNS bool
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT coalesce((SELECT true FROM quantadb_mm.homes h
		WHERE h.name = $1 AND quantadb_mm.may_write(h) FOR SHARE), false)
$$;
COMMENT ON FUNCTION quantadb_mm.pin_home IS
	'whether this region may write as a home; if so, that lasts until the transaction ends';

CREATE FUNCTION quantadb_mm.freedom(t quantadb_mm.tables) RETURNS text
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT CASE WHEN t.kind IS DISTINCT FROM 'home' OR NOT quantadb_mm.is_replicated(t.relation) THEN 'none'
		WHEN quantadb_mm.command() ? 'entry' THEN 'values'
		WHEN NOT quantadb_mm.pin_home(t.name) THEN 'none'
		WHEN pg_relation_size(t.relation) = 0 THEN 'values' ELSE 'shape' END
$$;
COMMENT ON FUNCTION quantadb_mm.freedom IS
	'"shape" if the running command is in order with all writes to a table; "values" if the table is also empty, or the origin has judged the command';

CREATE FUNCTION quantadb_mm.check_origin(schema text, pins bool DEFAULT true) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	key text := quantadb_mm.schema_key(schema);
	h quantadb_mm.homes;
BEGIN
	IF (CASE WHEN pins THEN quantadb_mm.pin_home(key) ELSE quantadb_mm.may_write(quantadb_mm.home_of(key)) END) THEN
		RETURN;
	END IF;
	h := quantadb_mm.home_of(key);
	IF h.region = quantadb_mm.region_name() THEN
		RAISE object_not_in_prerequisite_state USING MESSAGE = format(
			'cannot change schema "%s": its home, region "%s", can lack earlier DDL', schema, h.region),
			HINT = 'Call quantadb_move_schema_home() with force => true in the region that has the latest rows.';
	END IF;
	RAISE object_not_in_prerequisite_state USING
		MESSAGE = format('cannot change schema "%s": its home is region "%s"', schema, h.region),
		HINT = 'Run the command there, and it reaches all regions. To change only this region, a superuser can set quantadb.replicate_ddl to off.';
END
$$;
COMMENT ON FUNCTION quantadb_mm.check_origin IS 'raise an error unless this region is the home of a schema';

-- Without the row lock, append() would wait for another command while this one keeps readers out.
CREATE FUNCTION quantadb_mm.begin_command(relation oid, concurrent bool, detaches bool) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	schema text := quantadb_mm.replicated_schema(relation);
BEGIN
	IF schema IS NULL THEN
		RETURN;
	ELSIF detaches THEN
		RAISE feature_not_supported USING
			MESSAGE = format('cannot replicate DETACH PARTITION CONCURRENTLY on table %s', relation::regclass),
			HINT = 'Omit CONCURRENTLY.';
	END IF;
	PERFORM quantadb_mm.check_declared(schema);
	PERFORM FROM quantadb_mm.schemas WHERE name = schema AND NOT concurrent FOR UPDATE;
END
$$;
COMMENT ON FUNCTION quantadb_mm.begin_command IS 'refuse early what takes long, or cannot be rolled back';

CREATE FUNCTION quantadb_mm.uses_temporary_object(schema text) RETURNS bool
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp SET jit = off AS $$
	WITH RECURSIVE temporaries (classid, objid) AS (
		SELECT 'pg_namespace'::regclass::oid, pg_my_temp_schema() WHERE pg_my_temp_schema() <> 0
		UNION
		SELECT d.classid, d.objid FROM temporaries t JOIN pg_depend d ON (refclassid, refobjid) = (t.classid, t.objid))
	SELECT EXISTS (SELECT FROM temporaries
		WHERE schema IN ((pg_identify_object(classid, objid, 0)).schema,
			(pg_identify_object_as_address(classid, objid, 0)).object_names[1]))
$$;
COMMENT ON FUNCTION quantadb_mm.uses_temporary_object IS 'whether an object of a schema depends on one of this session';

CREATE FUNCTION quantadb_mm.check_travels(tag text, command jsonb, schema text, touched text[]) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	by_hand text := 'Run it in each region, as a superuser after SET quantadb.replicate_ddl = off.';
	earlier name := (SELECT min(evtname::text) FROM pg_event_trigger JOIN pg_proc p ON p.oid = evtfoid
		WHERE evtevent IN ('sql_drop', 'ddl_command_end') AND evtenabled <> 'D' AND evtname < '!r'
			AND pronamespace <> 'quantadb_mm'::regnamespace);
BEGIN
	IF tag IN ('CREATE TABLE AS', 'SELECT INTO') THEN
		RAISE feature_not_supported USING MESSAGE = format('cannot replicate %s in schema "%s"', tag, schema),
			DETAIL = 'Its query could return other rows in each region.',
			HINT = 'Use CREATE TABLE, and then INSERT ... SELECT.';
	ELSIF (command ->> 'copies_temporary')::bool OR quantadb_mm.uses_temporary_object(schema) THEN
		RAISE feature_not_supported USING
			MESSAGE = format('cannot replicate a command that uses a temporary object in schema "%s"', schema),
			DETAIL = 'The other regions do not have that object.', HINT = 'Use a permanent object of the schema.';
	ELSIF earlier IS NOT NULL THEN
		RAISE feature_not_supported USING
			MESSAGE = format('cannot replicate DDL while event trigger "%s" fires before those of QuantaDB', earlier),
			DETAIL = 'Its commands would reach the other regions first.',
			HINT = 'Give the event trigger a name that begins with a letter or a digit.';
	ELSIF (command ->> 'restricts_domain')::bool THEN
		RAISE feature_not_supported USING
			MESSAGE = format('cannot replicate a new constraint on a domain in schema "%s"', schema),
			DETAIL = 'Writes of other regions could violate it.',
			HINT = 'Add a CHECK constraint to the tables instead. Or, when all regions write only valid values: ' ||
				by_hand;
	ELSIF (command ->> 'regional')::bool THEN
		RAISE feature_not_supported USING
			MESSAGE = format('cannot replicate this form of %s in schema "%s"', tag, schema),
			DETAIL = 'The start of a sequence, a partition bound that is not a constant, and the rows of an unlogged table differ between regions.',
			HINT = 'Use constants, and create tables as logged. If that is not possible: ' || by_hand;
	ELSIF tag !~
		'^(CREATE|ALTER|DROP) (TABLE|INDEX|SEQUENCE|(MATERIALIZED )?VIEW|TYPE|DOMAIN|COLLATION|FUNCTION|PROCEDURE|ROUTINE|AGGREGATE|TRIGGER|POLICY|STATISTICS|EXTENSION)$'
		AND tag NOT IN ('COMMENT', 'GRANT', 'REVOKE', 'ALTER DEFAULT PRIVILEGES', 'ALTER SCHEMA',
			'CREATE CAST', 'DROP CAST') THEN
		RAISE feature_not_supported USING MESSAGE = format('cannot replicate %s in schema "%s"', tag, schema),
			DETAIL = 'The command is not known to have the same effect in all regions.', HINT = by_hand;
	ELSIF touched <> ARRAY[schema] THEN
		RAISE feature_not_supported USING MESSAGE = format('cannot replicate a command that affects the schemas %s',
			array_to_string(touched, ' and ')),
			HINT = 'Use one command for each schema. If that is not possible: ' || by_hand;
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.check_travels IS
	'refuse a command on a schema with replicated DDL unless it is known to be safe';

CREATE FUNCTION quantadb_mm.check_explain(schema oid) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT quantadb_mm.check_travels('EXPLAIN ANALYZE with a new relation', '{}', name, '{}')
	FROM quantadb_mm.active_schemas JOIN pg_namespace n ON nspname = name WHERE n.oid = $1
$$;
COMMENT ON FUNCTION quantadb_mm.check_explain IS
	'refuse to create a relation in a shared schema without an event trigger';

CREATE FUNCTION quantadb_mm.warn_of_local_command(tag text) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
	IF EXISTS (SELECT FROM quantadb_mm.active_schemas WHERE ddl) THEN
		RAISE WARNING '% is not replicated', tag USING HINT = 'Run the command in each region that needs it.';
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.warn_of_local_command IS 'say that a command outside of all schemas stays local';

CREATE FUNCTION quantadb_mm.touch_types(types oid[]) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT count(quantadb_mm.touch(nspname)) FROM pg_type y JOIN pg_namespace n ON n.oid = typnamespace
	WHERE y.oid = ANY (types) AND nspname <> 'pg_catalog'
$$;
COMMENT ON FUNCTION quantadb_mm.touch_types IS 'a cast belongs to the schemas of its types';

-- The commands of the first list maintain one region's copy, or its own replication.
CREATE FUNCTION quantadb_mm.replicate_ddl() RETURNS event_trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off
SET quote_all_identifiers = off AS $$
DECLARE
	command jsonb;
	touched text[];
	created oid[];
	unlogged regclass;
	s record;
	entry jsonb;
	flags text[] := '{local, ended, schemas, computes, converts_alike, regional, restricts_domain, names_time,
		copies_temporary, harmless}';
BEGIN
	IF NOT quantadb_mm.end_command() OR NOT EXISTS (SELECT FROM quantadb_mm.schemas)
		OR tg_tag ~
			'^(REINDEX|REFRESH MATERIALIZED VIEW|SECURITY LABEL|ALTER EXTENSION|\w+ (PUBLICATION|SUBSCRIPTION))$' THEN
		RETURN;
	END IF;
	FOR s IN SELECT name FROM quantadb_mm.active_schemas WHERE name NOT IN (SELECT nspname FROM pg_namespace) LOOP
		RAISE dependent_objects_still_exist USING MESSAGE = format('cannot drop or rename shared schema "%s"', s.name),
			HINT = 'Call quantadb_unshare_schema() in all regions first.';
	END LOOP;
	IF (quantadb_mm.command() -> 'local' = 'false') IS NOT TRUE THEN
		RETURN;
	END IF;
	PERFORM quantadb_mm.touch(coalesce(schema_name, CASE object_type
		WHEN 'extension' THEN (SELECT nspname FROM pg_extension e JOIN pg_namespace n ON n.oid = extnamespace
			WHERE e.oid = objid)
		ELSE (pg_identify_object_as_address(classid, objid, objsubid)).object_names[1] END))
	FROM pg_event_trigger_ddl_commands()
	WHERE schema_name IS NOT NULL OR object_type IN ('trigger', 'policy', 'rule', 'schema', 'extension');
	PERFORM quantadb_mm.touch(nspname)
	FROM pg_event_trigger_ddl_commands() JOIN pg_inherits ON classid = 'pg_class'::regclass AND inhrelid = objid
		JOIN pg_class c ON c.oid = inhparent JOIN pg_namespace n ON n.oid = c.relnamespace;
	PERFORM quantadb_mm.touch(quantadb_mm.replicated_schema(leaf))
	FROM pg_event_trigger_ddl_commands(), quantadb_mm.leaves(objid) leaf
	WHERE classid = 'pg_class'::regclass AND leaf <> objid;
	PERFORM quantadb_mm.touch_types(ARRAY[castsource, casttarget])
	FROM pg_event_trigger_ddl_commands() JOIN pg_cast c ON (c.tableoid, c.oid) = (classid, objid);
	IF tg_event = 'sql_drop' AND tg_tag = 'DROP CAST' THEN
		PERFORM quantadb_mm.touch_types(ARRAY[to_regtype(address_names[1]), to_regtype(address_args[1])])
		FROM pg_event_trigger_dropped_objects() WHERE object_type = 'cast';
	ELSIF tg_tag = 'ALTER DEFAULT PRIVILEGES' AND quantadb_mm.command() -> 'schemas' = '[]' THEN
		PERFORM quantadb_mm.touch(name) FROM quantadb_mm.active_schemas
		WHERE ddl AND has_schema_privilege((quantadb_mm.command() ->> 'role')::name, name, 'CREATE');
	END IF;
	command := quantadb_mm.command();
	touched := ARRAY(SELECT DISTINCT name FROM jsonb_array_elements_text(command -> 'schemas') name
		WHERE name !~ '^pg_toast' ORDER BY 1);
	created := ARRAY(SELECT DISTINCT c.oid
		FROM pg_event_trigger_ddl_commands() JOIN pg_class c ON classid = 'pg_class'::regclass AND c.oid = objid
		WHERE command_tag IN ('CREATE TABLE', 'CREATE TABLE AS', 'SELECT INTO') AND relkind = 'r'
			AND relpersistence = 'p' AND NOT in_extension);
	entry := command -> 'entry';

	-- Only pg_dump's commands, which have an empty search_path, may change a schema that has been restored.
	FOR s IN SELECT name FROM quantadb_mm.schemas
		WHERE name = ANY (touched) AND command -> 'settings' ->> 'search_path' NOT IN ('', '""')
		EXCEPT SELECT name FROM quantadb_mm.active_schemas
	LOOP
		RAISE object_not_in_prerequisite_state USING
			MESSAGE = format('cannot change shared schema "%s": it has been restored from a dump', s.name),
			HINT = 'Call quantadb_add_peer() first. If this is only a copy of the database, call quantadb_unshare_schema().';
	END LOOP;
	SELECT * INTO s FROM quantadb_mm.active_schemas WHERE name = ANY (touched) ORDER BY ddl DESC LIMIT 1;
	IF s.name IS NULL THEN
		PERFORM quantadb_mm.warn_of_local_command(tg_tag) WHERE CASE
			WHEN tg_tag IN ('CREATE SCHEMA', 'DROP OWNED') THEN true
			WHEN touched <> '{}' THEN false
			WHEN tg_event = 'sql_drop' THEN
				EXISTS (SELECT FROM pg_event_trigger_dropped_objects() WHERE NOT is_temporary)
			ELSE EXISTS (SELECT FROM pg_event_trigger_ddl_commands()) END;
		RETURN;
	ELSIF entry IS NULL AND s.ddl THEN
		PERFORM quantadb_mm.check_standing(tg_tag, (command ->> 'role')::name, s.name);
		PERFORM quantadb_mm.check_origin(s.name);
		PERFORM quantadb_mm.check_travels(tg_tag, command, s.name, touched);
		PERFORM FROM quantadb_mm.schemas WHERE name = s.name FOR UPDATE;
		PERFORM quantadb_mm.check_declared(s.name);
		entry := quantadb_mm.append(s.name, command - flags || jsonb_build_object('created', created::regclass[],
			'added', (
			SELECT jsonb_object_agg(name, added) FROM quantadb_mm.tables
			WHERE added <> '{}' AND relation = ANY (quantadb_mm.affected_tables()))));
	END IF;
	FOR unlogged IN SELECT c.oid FROM pg_event_trigger_ddl_commands() JOIN pg_class c ON c.oid = objid
		WHERE command_tag = 'CREATE TABLE' AND relpersistence = 'u' LOOP
		RAISE NOTICE 'table % is unlogged, so its rows are not shared', unlogged;
	END LOOP;
	PERFORM quantadb_mm.share_created(r, entry) FROM unnest(created) r WHERE s.ddl;
	PERFORM quantadb_mm.note_new(r) FROM unnest(created) r
	WHERE NOT command ? 'entry' AND NOT quantadb_mm.is_migrating(r);
	PERFORM quantadb_mm.note_new(objid) FROM pg_event_trigger_ddl_commands()
	WHERE command_tag = 'CREATE SEQUENCE' AND NOT s.ddl AND NOT in_extension;
	IF command ? 'entry' AND created <> '{}' THEN
		LOCK quantadb_mm.tables IN EXCLUSIVE MODE;		-- see qdb_shared_table_named()
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.replicate_ddl IS
	'send a command on a shared schema to the peers, and share the tables that it creates';
