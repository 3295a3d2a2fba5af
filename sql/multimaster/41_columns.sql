-- Columns that are added to a shared table, or changed.

CREATE FUNCTION quantadb_mm.has_mutable_default(relation oid, attnum int2) RETURNS bool
AS 'MODULE_PATHNAME', 'qdb_sql_has_mutable_default' LANGUAGE C STRICT;
COMMENT ON FUNCTION quantadb_mm.has_mutable_default(oid, int2) IS
	'whether the default of a column could differ between regions';

-- The table is locked, so a peer gets little time to answer.  quantadb_peers reports what this misses.
CREATE FUNCTION quantadb_mm.check_default(t quantadb_mm.tables, column_name text) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	peer text;
	theirs jsonb;
BEGIN
	FOR peer IN SELECT name FROM quantadb_mm.peers ORDER BY name LOOP
		BEGIN
			theirs := quantadb_mm.ask(peer, 'SELECT quantadb_mm.describe()',
				3000)::jsonb -> 'added' -> t.name -> column_name;
		EXCEPTION WHEN OTHERS THEN
			RAISE WARNING 'could not compare the default of column "%" with region "%"', column_name, peer
				USING DETAIL = SQLERRM,
					HINT = 'Use the same default in all regions, and check why_not in quantadb_peers.';
			CONTINUE;
		END;
		IF theirs <> t.added -> column_name THEN
			RAISE invalid_column_definition USING
				MESSAGE = format('cannot add column "%s" to shared table %s: region "%s" has added it with another default',
					column_name, t.relation, peer),
				DETAIL = format('Existing rows got the value %s there, and would get %s here.', theirs,
					t.added -> column_name),
				HINT = 'Add the column with the same default, and then use ALTER COLUMN SET DEFAULT.';
		END IF;
	END LOOP;
END
$$;
COMMENT ON FUNCTION quantadb_mm.check_default(quantadb_mm.tables, text) IS
	'raise an error if a peer has added a column with another default';

CREATE FUNCTION quantadb_mm.unshare_hint() RETURNS text
LANGUAGE sql IMMUTABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT 'With replicated DDL, run the command between quantadb_begin_migration() and quantadb_end_migration(). '
		'Otherwise stop writing to the table, call quantadb_wait_for_peers(), and then quantadb_unshare() in all regions.'
$$;
COMMENT ON FUNCTION quantadb_mm.unshare_hint IS 'how to change a table without losing the writes of other regions';

-- PostgreSQL evaluates a default such as now() once, and keeps the value for the existing rows in pg_attribute.
-- A replicated command brings the value of its origin, which can replace ours while nothing has been derived from it.
CREATE FUNCTION quantadb_mm.takes_origin_time(relation oid, attnum int2) RETURNS bool
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT quantadb_mm.is_replicated(relation) AND atthasmissing
		AND atttypid = ANY ('{timestamptz, timestamp, date}'::regtype[])
		AND NOT EXISTS (SELECT FROM pg_depend
			WHERE (refclassid, refobjid, refobjsubid) = ('pg_class'::regclass, $1, $2) AND (classid, objid) NOT IN (
				SELECT tableoid, oid FROM pg_attrdef WHERE (adrelid, adnum) = ($1, $2)
				UNION ALL
				SELECT tableoid, oid FROM pg_constraint WHERE conrelid = $1 AND contype = 'n'))
	FROM pg_attribute a WHERE (attrelid, a.attnum) = ($1, $2)
$$;
COMMENT ON FUNCTION quantadb_mm.takes_origin_time IS
	'whether the existing rows of all regions get the origin''s time for a new column';

CREATE FUNCTION quantadb_mm.check_new_column(t quantadb_mm.tables, name text, attnum int2, initial text) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
	IF quantadb_mm.has_mutable_default(t.relation, attnum) AND NOT quantadb_mm.takes_origin_time(t.relation, attnum)
		OR initial ~ '\d[-:]\d' AND quantadb_mm.is_sending(t.relation)
			AND quantadb_mm.command() -> 'names_time' = 'true' THEN
		RAISE feature_not_supported USING
			MESSAGE = format('cannot add column "%s" to shared table %s: its default is not a constant', name,
				t.relation),
			DETAIL = 'Existing rows would get different values in each region.',
			HINT = 'Add the column with a constant default or none, and then use ALTER COLUMN SET DEFAULT.';
	END IF;
	PERFORM quantadb_mm.check_default(t, name) WHERE NOT quantadb_mm.is_replicated(t.relation);
END
$$;
COMMENT ON FUNCTION quantadb_mm.check_new_column IS
	'raise an error if the existing rows could get other values in another region';

-- A region of version 0.3.0 can still read its slot here, and would round a value that is too precise for its type.
CREATE FUNCTION quantadb_mm.check_new_type(t quantadb_mm.tables, name text, old text, new text) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	same_scale bool := substring(old FROM ',-?\d+') IS NOT DISTINCT FROM substring(new FROM ',-?\d+');
BEGIN
	IF quantadb_mm.is_text(old) AND quantadb_mm.is_text(new) THEN
		RETURN;
	ELSIF NOT quantadb_mm.widens(old, new) OR name = ANY (t.key) AND NOT same_scale THEN
		RAISE feature_not_supported USING
			MESSAGE = format('cannot change the type of column "%s" of shared table %s', name, t.relation),
			DETAIL = 'A column can only be widened.', HINT = quantadb_mm.unshare_hint();
	ELSIF (old ~ '^time' OR NOT same_scale) AND NOT quantadb_mm.is_replicated(t.relation)
		AND EXISTS (SELECT p.name FROM quantadb_mm.peers p EXCEPT SELECT peer FROM quantadb_mm.pairs
			WHERE table_id = t.id) THEN
		RAISE feature_not_supported USING MESSAGE = format(
			'cannot widen column "%s" of shared table %s before all peers have described that table', name, t.relation),
			HINT = 'Update extension quantadb_multimaster and share the table in all regions, and call quantadb_wait_for_peers().';
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.check_new_type IS 'raise an error unless the values of a column keep their meaning';

-- Rows from a peer that lacks a new column get the value that the existing rows got.
-- The settings are those of multimaster/row_text.c.  See quantadb_mm.freedom() for that argument.
CREATE FUNCTION quantadb_mm.follow_columns(t quantadb_mm.tables, freedom text) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET DateStyle = 'ISO, MDY' SET TimeZone = 'UTC'
	SET IntervalStyle = 'postgres' SET extra_float_digits = 1 SET lc_monetary = 'C' AS $$
DECLARE
	now_columns jsonb := quantadb_mm.columns_of(t.relation);
	renamed text := (SELECT min(key) FROM jsonb_object_keys(t.columns) key WHERE NOT now_columns ? key);
	theirs jsonb := quantadb_mm.command() -> 'entry' -> 'added' -> t.name;
	c record;
BEGIN
	IF renamed IS NOT NULL AND freedom = 'none' THEN
		RAISE feature_not_supported USING
			MESSAGE = format('cannot rename column "%s" of shared table %s', renamed, t.relation),
			HINT = quantadb_mm.unshare_hint();
	END IF;
	FOR c IN
		SELECT key AS name, t.columns ->> key AS old_type, value AS new_type, attnum,
			CASE WHEN atthasmissing AND renamed IS NULL THEN array_to_string(attmissingval, '') END AS initial
		FROM jsonb_each_text(now_columns) JOIN pg_attribute ON attrelid = t.relation AND attname = key
		WHERE value IS DISTINCT FROM t.columns ->> key
	LOOP
		IF c.old_type IS NOT NULL THEN
			PERFORM quantadb_mm.check_new_type(t, c.name, c.old_type, c.new_type) WHERE freedom = 'none';
			CONTINUE;
		ELSIF t.dropped ? c.name AND freedom = 'none' THEN
			RAISE feature_not_supported USING
				MESSAGE = format('cannot add column "%s" to shared table %s: a column of that name has been dropped',
					c.name, t.relation),
				DETAIL = 'Values of the old column could still arrive from another region.',
				HINT = 'Choose another name.';
		ELSIF theirs ->> c.name <> c.initial AND quantadb_mm.takes_origin_time(t.relation, c.attnum) THEN
			UPDATE pg_attribute
			SET attmissingval = array_in(ARRAY[theirs ->> c.name]::text::cstring, atttypid, atttypmod)
			WHERE (attrelid, attnum) = (t.relation, c.attnum);
		ELSIF theirs ? c.name AND theirs ->> c.name IS DISTINCT FROM c.initial
			AND (freedom = 'none' OR pg_relation_size(t.relation) > 0
				AND quantadb_mm.query_table(t.relation, format('SELECT EXISTS (SELECT FROM ONLY %s)', t.relation))::bool
				AND NOT (quantadb_mm.home_of(t.name)).copy_due) THEN
			RAISE invalid_column_definition USING
				MESSAGE = format('existing rows of table %s would get another value for column "%s" than in the first region',
					t.relation, c.name);
		END IF;
		t.added := t.added ||
			jsonb_build_object(c.name, CASE WHEN theirs ? c.name THEN theirs ->> c.name ELSE c.initial END);
		t.dropped := t.dropped - c.name;
		PERFORM quantadb_mm.check_new_column(t, c.name, c.attnum, c.initial)
		WHERE freedom <> 'values' AND renamed IS NULL;
	END LOOP;
	IF now_columns <> t.columns THEN
		UPDATE quantadb_mm.tables SET columns = now_columns, added = t.added - coalesce(renamed, ''),
			dropped = t.dropped || CASE WHEN renamed IS NULL THEN '{}' ELSE jsonb_build_object(renamed, NULL) END
		WHERE id = t.id;
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.follow_columns IS
	'record how a command has changed the columns of a table, or refuse the command';
