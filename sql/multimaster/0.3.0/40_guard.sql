-- Event triggers that check DDL on shared tables.

CREATE FUNCTION quantadb_mm.has_mutable_default(relation oid, attnum int2) RETURNS bool
AS 'MODULE_PATHNAME', 'qdb_sql_has_mutable_default' LANGUAGE C STRICT;
COMMENT ON FUNCTION quantadb_mm.has_mutable_default(oid, int2) IS 'whether the default of a column could differ between regions';

-- The table is locked, so a peer gets little time to answer.  quantadb_peers reports what this misses.
CREATE FUNCTION quantadb_mm.check_default(t quantadb_mm.tables, column_name text) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	peer text;
	theirs jsonb;
BEGIN
	FOR peer IN SELECT name FROM quantadb_mm.peers ORDER BY name LOOP
		BEGIN
			theirs := quantadb_mm.ask(peer, 'SELECT quantadb_mm.describe()', 3000)::jsonb -> 'added' -> t.name -> column_name;
		EXCEPTION WHEN OTHERS THEN
			RAISE WARNING 'could not compare the default of column "%" with region "%"', column_name, peer
				USING DETAIL = SQLERRM, HINT = 'Use the same default in all regions, and check why_not in quantadb_peers.';
			CONTINUE;
		END;
		IF theirs <> t.added -> column_name THEN
			RAISE invalid_column_definition USING
				MESSAGE = format('cannot add column "%s" to shared table %s: region "%s" has added it with another default',
					column_name, t.relation, peer),
				DETAIL = format('Existing rows got the value %s there, and would get %s here.', theirs, t.added -> column_name),
				HINT = 'Add the column with the same default, and then use ALTER COLUMN SET DEFAULT.';
		END IF;
	END LOOP;
END
$$;
COMMENT ON FUNCTION quantadb_mm.check_default(quantadb_mm.tables, text) IS 'raise an error if a peer has added a column with another default';

-- Rows from a peer that lacks a new column get the value that the existing rows got.
-- The settings are those of multimaster/row_text.c.
CREATE FUNCTION quantadb_mm.follow_columns(t quantadb_mm.tables) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET DateStyle = 'ISO, MDY' SET TimeZone = 'UTC'
	SET IntervalStyle = 'postgres' SET extra_float_digits = 1 SET lc_monetary = 'C' AS $$
DECLARE
	now_columns jsonb := quantadb_mm.columns_of(t.relation);
	c record;
BEGIN
	FOR c IN
		SELECT key AS name, b.value AS old_type, a.value AS new_type, p.attnum, p.atthasmissing,
			CASE WHEN p.atthasmissing THEN array_to_string(p.attmissingval, '') END AS initial
		FROM jsonb_each_text(now_columns) a FULL JOIN jsonb_each_text(t.columns) b USING (key)
			LEFT JOIN pg_attribute p ON p.attrelid = t.relation AND p.attname = key
		WHERE a.value IS DISTINCT FROM b.value
	LOOP
		IF c.new_type IS NULL THEN
			RAISE feature_not_supported USING
				MESSAGE = format('cannot rename column "%s" of shared table %s', c.name, t.relation),
				HINT = 'Add a new column, copy the values, and drop the old column.';
		ELSIF c.old_type IS NULL AND t.dropped ? c.name THEN
			RAISE feature_not_supported USING
				MESSAGE = format('cannot add column "%s" to shared table %s: a column of that name has been dropped', c.name, t.relation),
				DETAIL = 'Values of the old column could still arrive from another region.', HINT = 'Choose another name.';
		ELSIF c.old_type IS NULL AND quantadb_mm.has_mutable_default(t.relation, c.attnum) THEN
			RAISE feature_not_supported USING
				MESSAGE = format('cannot add column "%s" to shared table %s: its default is not a constant', c.name, t.relation),
				DETAIL = 'Existing rows would get different values in each region.',
				HINT = 'Add the column with a constant default or none, and then use ALTER COLUMN SET DEFAULT.';
		ELSIF c.old_type IS NULL THEN
			t.added := t.added || jsonb_build_object(c.name, c.initial);
			PERFORM quantadb_mm.check_default(t, c.name);
		ELSIF NOT (c.old_type ~ '^(text|character varying(\(\d+\))?)$' AND c.new_type ~ '^(text|character varying(\(\d+\))?)$') THEN
			RAISE feature_not_supported USING
				MESSAGE = format('cannot change the type of column "%s" of shared table %s', c.name, t.relation),
				HINT = 'Add a new column, copy the values, and drop the old column.';
		END IF;
	END LOOP;
	IF now_columns <> t.columns THEN
		UPDATE quantadb_mm.tables SET columns = now_columns, added = t.added WHERE id = t.id;
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.follow_columns(quantadb_mm.tables) IS 'record added columns, and refuse other changes of columns';

-- A command can affect its table, that table's descendants and parents, and the tables that it
-- references.  A table that pg_restore has not finished lacks one of the two triggers.
CREATE FUNCTION quantadb_mm.check_ddl() RETURNS event_trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	t quantadb_mm.tables;
BEGIN
	FOR t IN
		WITH RECURSIVE changed (relation) AS (
			SELECT CASE classid
				WHEN 'pg_class'::regclass THEN coalesce((SELECT indrelid FROM pg_index WHERE indexrelid = objid), objid)
				WHEN 'pg_constraint'::regclass THEN (SELECT conrelid FROM pg_constraint WHERE oid = objid)
				WHEN 'pg_rewrite'::regclass THEN (SELECT ev_class FROM pg_rewrite WHERE oid = objid)
				WHEN 'pg_trigger'::regclass THEN (SELECT tgrelid FROM pg_trigger WHERE oid = objid AND tgname !~ '^quantadb_') END
			FROM pg_event_trigger_ddl_commands()
			UNION
			SELECT inhrelid FROM pg_inherits JOIN changed ON inhparent = relation)
		SELECT s.* FROM quantadb_mm.tables s
		WHERE s.relation IN (
				SELECT relation FROM changed
				UNION ALL SELECT inhparent FROM pg_inherits JOIN changed ON inhrelid = relation
				UNION ALL SELECT confrelid FROM pg_constraint JOIN changed ON conrelid = relation)
			AND (SELECT count(*) FROM pg_trigger g JOIN pg_proc p ON p.oid = g.tgfoid
				WHERE g.tgrelid = s.relation AND p.pronamespace = 'quantadb_mm'::regnamespace) >= 2
	LOOP
		PERFORM quantadb_mm.check_table(t, 'alter shared');
		PERFORM quantadb_mm.follow_columns(t);
	END LOOP;
END
$$;
COMMENT ON FUNCTION quantadb_mm.check_ddl() IS 'refuse DDL after which a shared table could diverge';

CREATE FUNCTION quantadb_mm.check_drop() RETURNS event_trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	o record;
BEGIN
	PERFORM quantadb_mm.forget(t.relation)
	FROM pg_event_trigger_dropped_objects() d JOIN quantadb_mm.tables t ON t.relation = d.objid
	WHERE d.object_type = 'table';

	FOR o IN
		SELECT d.object_type, d.address_names[3] AS name, t.id, t.relation, t.key || t.counters AS needed
		FROM pg_event_trigger_dropped_objects() d
			JOIN pg_namespace n ON n.nspname = d.address_names[1]
			JOIN pg_class c ON c.relnamespace = n.oid AND c.relname = d.address_names[2]
			JOIN quantadb_mm.tables t ON t.relation = c.oid
		WHERE d.object_type IN ('table column', 'trigger')
	LOOP
		IF o.name = ANY (CASE o.object_type WHEN 'trigger' THEN '{quantadb_capture, quantadb_no_truncate}' ELSE o.needed END) THEN
			RAISE dependent_objects_still_exist USING
				MESSAGE = format('cannot drop %s "%s" of shared table %s', replace(o.object_type, 'table ', ''), o.name, o.relation),
				HINT = 'Call quantadb_unshare() in all regions first.';
		ELSIF o.object_type = 'table column' THEN
			UPDATE quantadb_mm.tables
			SET columns = columns - o.name, added = added - o.name, dropped = dropped || jsonb_build_object(o.name, NULL)
			WHERE id = o.id;
		END IF;
	END LOOP;
END
$$;
COMMENT ON FUNCTION quantadb_mm.check_drop() IS 'follow dropped shared tables and columns';

-- Reasons 2 and 4 are a new default and a new column type; no trigger sees the new values.
CREATE FUNCTION quantadb_mm.check_rewrite() RETURNS event_trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
	IF pg_event_trigger_table_rewrite_reason() & 6 <> 0
		AND EXISTS (SELECT FROM quantadb_mm.tables WHERE relation = pg_event_trigger_table_rewrite_oid()) THEN
		RAISE feature_not_supported USING
			MESSAGE = format('cannot compute new values for all rows of shared table %s', pg_event_trigger_table_rewrite_oid()::regclass),
			DETAIL = 'The other regions would not receive them.',
			HINT = 'Add a column with a constant default or none, and fill it with UPDATE.';
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.check_rewrite() IS 'refuse table rewrites that change the values of a shared table';

CREATE EVENT TRIGGER quantadb_check_ddl ON ddl_command_end
WHEN TAG IN ('ALTER TABLE', 'ALTER FOREIGN TABLE', 'ALTER TRIGGER', 'CREATE TABLE', 'CREATE FOREIGN TABLE', 'CREATE INDEX',
	'CREATE RULE', 'CREATE SCHEMA', 'CREATE TRIGGER')
EXECUTE FUNCTION quantadb_mm.check_ddl();
CREATE EVENT TRIGGER quantadb_check_drop ON sql_drop EXECUTE FUNCTION quantadb_mm.check_drop();
CREATE EVENT TRIGGER quantadb_check_rewrite ON table_rewrite EXECUTE FUNCTION quantadb_mm.check_rewrite();
ALTER EVENT TRIGGER quantadb_check_ddl ENABLE ALWAYS;
ALTER EVENT TRIGGER quantadb_check_drop ENABLE ALWAYS;
ALTER EVENT TRIGGER quantadb_check_rewrite ENABLE ALWAYS;
