-- Replicated DDL.  multimaster/ddl.c describes the running command, and runs those of a peer.
--
-- Only the home of a schema runs its DDL.  Each command is an entry of the schema's log, and travels in order
-- with the changes of home tables.  A region that applies an entry says so, and a third region holds that
-- region's later changes of home tables until it has the entry too.
--
-- Other regions write the remaining tables meanwhile, so a command on those must give the same result before
-- and after any write.  The guard checks that for columns, and check_restrictions() for constraints.  Any
-- other command first stops those writes; see 49_stops.sql.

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

-- Constraints.  A key identifies one within a transaction.  It has the whole expression, with constants in full.
-- pg_get_partition_constraintdef() evaluates the constant parts of a partition key, so the owner has to call it.
CREATE FUNCTION quantadb_mm.restrictions(relation oid)
RETURNS TABLE (key text, name text, type "char", columns text[], expression text, parent oid)
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp SET quote_all_identifiers = off SET extra_float_digits = 1
	SET DateStyle = 'ISO, MDY' SET TimeZone = 'UTC' SET IntervalStyle = 'postgres' AS $$
	SELECT concat_ws(' ', type, numbers, parent, detail, expression),
		name, type, quantadb_mm.column_names($1, numbers), expression, parent
	FROM (
		SELECT format('NOT NULL on column "%s"', attname), 'n'::"char", ARRAY[attnum], NULL::text, NULL::text, NULL::oid
		FROM pg_attribute WHERE attrelid = $1 AND attnum > 0 AND attnotnull AND NOT attisdropped
		UNION ALL
		SELECT format('constraint "%s"', conname), CASE confmatchtype WHEN 'f' THEN '?' ELSE contype END, conkey,
			confkey::text, pg_get_expr(conbin, conrelid), nullif(confrelid, 0)
		FROM pg_constraint WHERE conrelid = $1 AND contype IN ('c', 'f')
			AND NOT EXISTS (SELECT FROM pg_constraint p WHERE p.oid = pg_constraint.conparentid AND p.conrelid = $1)
		UNION ALL
		SELECT format('index %s', indexrelid::regclass),
			CASE WHEN indisexclusion OR indnullsnotdistinct THEN '?' ELSE 'u' END::"char",
			(indkey::int2[])[:indnkeyatts - 1], NULL,
			concat(pg_get_expr(indexprs, indrelid), pg_get_expr(indpred, indrelid)), NULL
		FROM pg_index WHERE indrelid = $1 AND (indisunique OR indisexclusion)
		UNION ALL
		SELECT 'the narrower partition bound', '?', NULL, NULL, bound, NULL
		FROM quantadb_mm.query_table((SELECT oid FROM pg_class WHERE oid = $1 AND relispartition),
			format('SELECT pg_get_partition_constraintdef(%L)', $1)) bound
		WHERE bound IS NOT NULL
	) r (name, type, numbers, detail, expression, parent)
$$;
COMMENT ON FUNCTION quantadb_mm.restrictions IS 'everything that can reject a row of a table';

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
	PERFORM quantadb_mm.check_origin(schema, false);
	IF NOT concurrent THEN
		INSERT INTO quantadb_mm.pending (what, relation, data)
		SELECT 'baseline', t.relation, jsonb_build_object('columns', t.columns,
			'keys', ARRAY(SELECT key FROM quantadb_mm.restrictions(t.relation)))
		FROM quantadb_mm.tables t WHERE t.relation IN (SELECT quantadb_mm.leaves($1))
			AND t.relation NOT IN (SELECT p.relation FROM quantadb_mm.pending p WHERE what = 'baseline');
		PERFORM quantadb_mm.finish_at_commit();
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.begin_command IS
	'remember how a table was before the transaction; refuse early what cannot be rolled back';

-- Until another region has applied this transaction, its rows have the values
-- that the existing ones got for the new columns.
CREATE FUNCTION quantadb_mm.check_restrictions(id int) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	t quantadb_mm.tables := (SELECT s FROM quantadb_mm.tables s WHERE s.id = $1);
	baseline jsonb := (SELECT data FROM quantadb_mm.pending WHERE what = 'baseline' AND relation = t.relation);
	fresh jsonb := t.added - ARRAY(SELECT jsonb_object_keys(baseline -> 'columns'));
	r record;
BEGIN
	IF baseline IS NULL OR NOT quantadb_mm.is_sending(t.relation) OR quantadb_mm.freedom(t) <> 'none' THEN
		RETURN;
	END IF;
	FOR r IN SELECT * FROM quantadb_mm.restrictions(t.relation) WHERE NOT baseline -> 'keys' ? key LOOP
		IF (CASE
			WHEN r.type = 'n' THEN fresh ->> r.columns[1] IS NOT NULL
			WHEN r.type = 'c' AND r.columns <> '{}' AND fresh ?& r.columns THEN quantadb_mm.query_as_owner(t.name,
				format('SELECT (%s) IS NOT FALSE FROM (SELECT %s) t', r.expression,
					(SELECT string_agg(format('%L::%s AS %I', fresh ->> c, t.columns ->> c, c), ', ')
						FROM unnest(r.columns) c)))::bool
			WHEN r.type IN ('f', 'u') THEN EXISTS (SELECT FROM unnest(r.columns) c WHERE fresh -> c = 'null')
			END) IS NOT TRUE THEN
			RAISE feature_not_supported USING MESSAGE = format(
				'cannot alter shared table %s: writes of other regions could violate %s', t.relation, r.name),
				HINT = 'A constraint is safe on a column that the same transaction adds, with a default that satisfies it.';
		ELSIF EXISTS (SELECT FROM quantadb_mm.tables p WHERE relation IN (SELECT quantadb_mm.leaves(r.parent))
			AND kind = 'home' AND NOT quantadb_mm.pin_home(name)) THEN
			RAISE object_not_in_prerequisite_state USING
				MESSAGE = format('cannot add %s: this region is not the home of table %s', r.name, r.parent::regclass),
				HINT = 'Call quantadb_move_home() for that table first.';
		END IF;
	END LOOP;
END
$$;
COMMENT ON FUNCTION quantadb_mm.check_restrictions IS
	'refuse a new constraint that the concurrent writes of other regions could violate';

-- A peer would hold the update of an old orphan.  Only check_restrictions() can tell that there is none.
CREATE FUNCTION quantadb_mm.check_validation(relations oid[]) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	f record;
BEGIN
	FOR f IN
		SELECT t.relation, conname FROM quantadb_mm.tables t JOIN pg_constraint ON conrelid = t.relation
		WHERE t.relation = ANY (relations) AND contype = 'f' AND NOT convalidated
			AND quantadb_mm.replicated_schema(t.relation) IS NOT NULL AND CASE t.kind
				WHEN 'home' THEN t.relation IN (SELECT relation FROM quantadb_mm.pending WHERE what = 'taken')
				ELSE NOT quantadb_mm.is_replicated(t.relation) AND quantadb_mm.is_home(confrelid) END
	LOOP
		RAISE feature_not_supported USING
			MESSAGE = format('cannot alter shared table %s: foreign key "%s" has not been validated',
				f.relation, f.conname),
			HINT = 'Omit NOT VALID.';
	END LOOP;
END
$$;
COMMENT ON FUNCTION quantadb_mm.check_validation IS 'refuse a new foreign key that existing rows could violate';

CREATE FUNCTION quantadb_mm.home_hint(t quantadb_mm.tables) RETURNS text
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT 'Most commands are possible if this region is the table''s home: SELECT ' ||
		format(CASE t.kind WHEN 'home' THEN 'quantadb_move_home(%L).' ELSE 'quantadb_change_kind(%L, ''home'').' END,
			t.relation)
$$;
COMMENT ON FUNCTION quantadb_mm.home_hint IS 'how to put the commands on a table in order with all its writes';

CREATE FUNCTION quantadb_mm.refuse_or_take(t quantadb_mm.tables, message text, detail text, hint text) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
	IF quantadb_mm.take(t, message, false) THEN
		RETURN;
	ELSIF quantadb_mm.is_sending(t.relation) AND quantadb_mm.freedom(t) = 'none' THEN
		hint := concat_ws(' ', hint, quantadb_mm.home_hint(t));
	END IF;
	IF detail <> '' THEN
		RAISE feature_not_supported USING MESSAGE = message, DETAIL = detail, HINT = hint;
	END IF;
	RAISE feature_not_supported USING MESSAGE = message, HINT = hint;
END
$$;
COMMENT ON FUNCTION quantadb_mm.refuse_or_take IS 'refuse a command on a table, unless take() succeeds';

-- The log
CREATE FUNCTION quantadb_mm.append(schema text, entry jsonb) RETURNS jsonb
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	s quantadb_mm.schemas;
BEGIN
	PERFORM quantadb_mm.check_origin(schema);
	SELECT * INTO STRICT s FROM quantadb_mm.schemas WHERE name = schema FOR UPDATE;
	entry := entry || jsonb_build_object('number', s.position + 1, 'id', gen_random_uuid(), 'previous', s.last,
		'origin', quantadb_mm.region_name(), 'since', format('%s of %I', s.position + 1, schema));
	PERFORM quantadb_mm.store_entry(schema, entry);
	PERFORM quantadb_mm.send_home('l', quantadb_mm.schema_key(schema), entry);
	RETURN entry;
END
$$;
COMMENT ON FUNCTION quantadb_mm.append IS
	'add an entry to the log of a schema, and send it; returns the complete entry';

CREATE FUNCTION quantadb_mm.store_entry(schema text, entry jsonb) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	UPDATE quantadb_mm.schemas SET position = (entry ->> 'number')::bigint, last = (entry ->> 'id')::uuid
	WHERE name = $1;
	INSERT INTO quantadb_mm.log VALUES ($1, (entry ->> 'number')::bigint, entry - 'fetched');
$$;
COMMENT ON FUNCTION quantadb_mm.store_entry IS 'record that an entry has been applied here';

-- The new table is empty, unless the user has made it by hand.
-- But its rows can reference those of a table whose copy is due.
CREATE FUNCTION quantadb_mm.share_created(relation oid, entry jsonb) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET quantadb.replicate_ddl = off AS $$
DECLARE
	t quantadb_mm.tables :=
		quantadb_mm.define(relation, jsonb_build_object('kind', 'home', 'since', entry ->> 'since'));
BEGIN
	PERFORM quantadb_mm.check_table(t, 'share', false);
	PERFORM quantadb_mm.add_triggers(relation);
	IF EXISTS (SELECT FROM quantadb_mm.tables WHERE name = t.name) THEN
		t.name := t.name || ' #' || (entry ->> 'number');
	END IF;
	t := quantadb_mm.enter(t);
	PERFORM quantadb_mm.begin_home(t, entry);
	PERFORM quantadb_mm.require_copy(t.name, pg_relation_size(relation) > 0)
	WHERE pg_relation_size(relation) > 0 OR EXISTS (
		SELECT FROM quantadb_mm.homes JOIN quantadb_mm.tables USING (name)
		WHERE copy_due AND region = entry ->> 'origin');
	INSERT INTO quantadb_mm.descriptions VALUES (t.id, quantadb_mm.facts(t));
	PERFORM quantadb_mm.reload();
	PERFORM quantadb_mm.arrange_sequences(t, NULL);
	PERFORM quantadb_mm.send_description(t, true);
END
$$;
COMMENT ON FUNCTION quantadb_mm.share_created IS 'share a table that an entry of the log has created, as a home table';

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
		skips_validation, copies_temporary, renames}';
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
		entry := quantadb_mm.append(s.name, command - flags || jsonb_build_object('created', created::regclass[],
			'converted', ARRAY(SELECT name FROM quantadb_mm.tables
				WHERE command -> 'converts_alike' = 'true' AND relation = ANY (quantadb_mm.affected_tables())),
			'added', (
			SELECT jsonb_object_agg(name, added) FROM quantadb_mm.tables
			WHERE added <> '{}' AND relation = ANY (quantadb_mm.affected_tables()))));
	END IF;
	FOR unlogged IN SELECT c.oid FROM pg_event_trigger_ddl_commands() JOIN pg_class c ON c.oid = objid
		WHERE command_tag = 'CREATE TABLE' AND relpersistence = 'u' LOOP
		RAISE NOTICE 'table % is unlogged, so its rows are not shared', unlogged;
	END LOOP;
	PERFORM quantadb_mm.share_created(r, entry) FROM unnest(created) r WHERE s.ddl;
	PERFORM quantadb_mm.note_addition(c.oid, 0) FROM pg_event_trigger_ddl_commands() JOIN pg_class c ON c.oid = objid
	WHERE s.ddl AND command_tag = 'CREATE TABLE' AND NOT relispartition;
	PERFORM quantadb_mm.note_new(r) FROM unnest(created) r WHERE NOT command ? 'entry';

	-- A copy may be taking the place of its original.
	IF command ? 'entry' AND command -> 'renames' = 'true' THEN
		PERFORM quantadb_mm.pass_copied_values(t) FROM quantadb_mm.tables t
		WHERE kind = 'latest' AND relation IN (SELECT quantadb_mm.leaves(objid) FROM pg_event_trigger_ddl_commands());
	END IF;
	IF command ? 'entry' AND created <> '{}' THEN
		LOCK quantadb_mm.tables IN EXCLUSIVE MODE;		-- see qdb_shared_table_named()
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.replicate_ddl IS
	'send a command on a shared schema to the peers, and share the tables that it creates';

-- The other regions
-- A copy that is due lacks the changes that made a new constraint or type fit, and cannot be fetched before the
-- command.  So its rows go.  That must not hide a referenced row that the home has never had.
CREATE FUNCTION quantadb_mm.replay(entry jsonb) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	schema text;
	violated text;
	t quantadb_mm.tables;
	cleared int[] := '{}';
BEGIN
	LOOP
		BEGIN
			PERFORM quantadb_mm.run_command(entry);
			RETURN;
		EXCEPTION WHEN integrity_constraint_violation OR data_exception THEN
			GET STACKED DIAGNOSTICS schema = SCHEMA_NAME, violated = TABLE_NAME;
			SELECT s.* INTO t FROM quantadb_mm.tables s JOIN quantadb_mm.homes h USING (name)
			WHERE (s.relation::text = quote_ident(schema) || '.' || quote_ident(violated)
				OR entry -> 'converted' ? s.name) AND s.id <> ALL (cleared) AND h.copy_due
				AND NOT (h.doubtful AND quantadb_mm.local_references(s) <> '{}');
			IF NOT FOUND THEN
				RAISE;
			END IF;
			PERFORM quantadb_mm.clear_table(t, quantadb_mm.home_of(t.name));
			UPDATE quantadb_mm.homes SET filled = false WHERE name = t.name;
			cleared := cleared || t.id;
		END;
	END LOOP;
END
$$;
COMMENT ON FUNCTION quantadb_mm.replay IS 'run the command of an entry, even if an outdated copy is in the way';

-- Readers queue behind a command that waits for its lock, so it gives up soon, and is held.  The limit grows, or
-- overlapping transactions could keep it out for ever.  Autovacuum yields only at the check for a deadlock.
CREATE FUNCTION quantadb_mm.apply_entry(s quantadb_mm.schemas, entry jsonb) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	number bigint := entry ->> 'number';
	failures bigint := (SELECT max(h.failures) FROM quantadb_mm.holds h WHERE table_name = '*');
BEGIN
	PERFORM set_config('lock_timeout', least(500 + 100 * coalesce(failures, 0), 3000)::text, true);
	PERFORM set_config('deadlock_timeout', '250', true);
	IF entry ? 'table' THEN
		PERFORM quantadb_mm.convert(entry) FROM quantadb_mm.tables WHERE name = entry ->> 'table';
	ELSIF number <> ALL (s.skipped) THEN
		PERFORM quantadb_mm.replay(entry);
	ELSE
		-- The user has created these tables by hand.  An error names one that is missing.
		PERFORM quantadb_mm.share_created(name::regclass, entry) FROM jsonb_array_elements_text(entry -> 'created') name
		WHERE name::regclass NOT IN (SELECT relation FROM quantadb_mm.tables);
		IF entry -> 'created' <> '[]' THEN
			LOCK quantadb_mm.tables IN EXCLUSIVE MODE;		-- see qdb_shared_table_named()
		END IF;
	END IF;
	PERFORM quantadb_mm.store_entry(s.name, entry);
	PERFORM quantadb_mm.send_home('a', quantadb_mm.schema_key(s.name), jsonb_build_object('number', number));

	-- An entry that did not come with the changes is ahead of them.
	PERFORM quantadb_mm.require_copy(name, false) FROM quantadb_mm.tables
	WHERE entry ? 'fetched' AND kind = 'home' AND quantadb_mm.replicated_schema(relation) = s.name;
EXCEPTION WHEN lock_not_available THEN
	RAISE lock_not_available USING
		MESSAGE = format('could not apply DDL command %s of schema "%s": it is waiting for a lock', number, s.name),
		HINT = 'It is tried again. End the long transactions that use its tables.';
WHEN OTHERS THEN
	RAISE USING ERRCODE = SQLSTATE,
		MESSAGE = format('could not apply DDL command %s of schema "%s": %s', number, s.name, SQLERRM),
		HINT = format('Remove the cause, and it is tried again. If you have made the change by hand, call quantadb_skip_ddl(%L, %s).',
			quote_ident(s.name), number);
END
$$;
COMMENT ON FUNCTION quantadb_mm.apply_entry IS 'apply the next entry of the log of a schema';

CREATE FUNCTION quantadb_mm.receive_log(schema text, kind "char", entry jsonb) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	s quantadb_mm.schemas := (SELECT o FROM quantadb_mm.schemas o WHERE name = schema);
	number bigint := entry ->> 'number';
	known jsonb;
BEGIN
	IF kind = 'l' THEN
		SELECT * INTO s FROM quantadb_mm.schemas WHERE name = schema FOR UPDATE;
		known := (SELECT l.entry FROM quantadb_mm.log l
			WHERE (l.schema, l.number) = ($1, receive_log.entry['number']::bigint));
	END IF;
	IF known -> 'id' <> entry -> 'id'
		OR (kind = 'l' AND number = s.position + 1 AND s.last::text IS DISTINCT FROM entry ->> 'previous') THEN
		RAISE invalid_schema_definition USING
			MESSAGE = format('schema "%s" has had other DDL in region "%s" than here', schema, entry ->> 'origin'),
			HINT = 'Its home was forced to move. Remove the former home as a peer, and set it up again from a copy of the schema.';
	ELSIF number <= s.position OR (kind = 'a' AND NOT s.ddl) THEN
		RETURN;
	ELSIF NOT s.ddl THEN
		RAISE object_not_in_prerequisite_state USING MESSAGE = format(
			'region "%s" replicates the DDL of schema "%s", but this region does not', entry ->> 'origin', schema),
			HINT = 'Call quantadb_share_schema() with ddl => true here too.';
	ELSIF kind = 'a' OR number > s.position + 1 THEN
		RAISE object_not_in_prerequisite_state USING
			MESSAGE = format('DDL command %s of schema "%s" has not arrived yet', s.position + 1, schema),
			HINT = 'The changes continue after those of the home of the schema. If that region is lost, call quantadb_resync_peer().';
	END IF;
	PERFORM quantadb_mm.apply_entry(s, entry);
END
$$;
COMMENT ON FUNCTION quantadb_mm.receive_log IS
	'apply an entry, or raise an error unless we have the one that a peer has applied';

CREATE FUNCTION quantadb_mm.log_entry(schema text, number bigint) RETURNS jsonb
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
	SELECT entry FROM quantadb_mm.log l WHERE (l.schema, l.number) = ($1, $2)
$$;
COMMENT ON FUNCTION quantadb_mm.log_entry IS 'one entry of the log of a schema, for a peer that has missed it';

-- Any region's log will do.  Each entry is a transaction, because one can depend on the commit of another.
CREATE FUNCTION quantadb_mm.fetch_log(schema text) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	s quantadb_mm.active_schemas := (SELECT a FROM quantadb_mm.active_schemas a WHERE name = schema);
	state xid := (SELECT xmin FROM quantadb_mm.homes WHERE name = s.key);
	peers jsonb;
	ahead text[];
	entry jsonb;
	messages refcursor;
BEGIN
	peers := quantadb_mm.reachable_peers();
	PERFORM quantadb_mm.adopt_terms(value, ARRAY[s.key]) FROM jsonb_each(peers);
	ahead := ARRAY(SELECT key FROM jsonb_each(peers)
		WHERE s.ddl AND (value -> 'homes' -> s.key ->> 'position')::bigint > s.position);
	SELECT e INTO entry FROM unnest(ahead) peer,
		quantadb_mm.ask(peer, format('SELECT quantadb_mm.log_entry(%L, %s)', schema, s.position + 1), 10000) e
	WHERE e IS NOT NULL LIMIT 1;
	IF entry IS NOT NULL THEN
		OPEN messages NO SCROLL FOR
			SELECT ahead[1], '', 'l'::"char", s.key, 'home', NULL::bytea, entry || '{"fetched": true}', 0::bigint;
		PERFORM quantadb_mm.apply_all(messages);

		-- A change of its kind makes a table writable, but a later entry can replace that table.
		UPDATE quantadb_mm.tables SET awaits = awaits || jsonb_build_object(s.key, ahead[1])
		WHERE name = entry ->> 'table';
		PERFORM quantadb_mm.reload() WHERE entry ? 'table';
	ELSIF ahead <> '{}' THEN
		PERFORM quantadb_mm.postpone(s.key,
			format('no peer has DDL command %s; set this region up again', s.position + 1), '10 s');
	ELSIF NOT peers ? s.home AND s.home IN (SELECT name FROM quantadb_mm.peers) THEN
		PERFORM quantadb_mm.postpone(s.key, 'that region cannot be reached', '5 s');
	ELSE
		UPDATE quantadb_mm.homes SET copy_due = false, failure = NULL WHERE name = s.key AND xmin = state;
		IF FOUND THEN
			PERFORM quantadb_mm.stop_awaiting(s.key);
			PERFORM quantadb_mm.receive_unfence(NULL);
		END IF;
	END IF;
EXCEPTION WHEN OTHERS THEN
	PERFORM quantadb_mm.postpone(s.key, SQLERRM, '5 s');
END
$$;
COMMENT ON FUNCTION quantadb_mm.fetch_log IS
	'apply the next entry of the log that this region has missed, or record that there is none';

CREATE FUNCTION @extschema@.quantadb_skip_ddl(schema regnamespace, number bigint) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
	UPDATE quantadb_mm.schemas SET skipped = skipped || number
	WHERE name = quantadb_mm.shared_schema(schema) AND position < number;
	IF NOT FOUND THEN
		RAISE invalid_parameter_value USING MESSAGE = format('DDL command %s of schema %s has been applied already',
			coalesce(number::text, 'null'), schema),
			HINT = 'Column held_error of quantadb_peers has the number of the command that fails.';
	END IF;
	PERFORM quantadb_mm.wake_worker();
END
$$;
COMMENT ON FUNCTION @extschema@.quantadb_skip_ddl IS 'do not run one DDL command of a peer in this region';
