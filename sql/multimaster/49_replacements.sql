-- Migrations that replace a table or a column with a copy.
--
-- Within one transaction, a stop keeps writes from coming between the copy and the drop; see 49_stops.sql.  A table
-- that loses its name to another one, or is detached, counts as dropped, because the application no longer reads it.
--
-- A copy in an earlier transaction cannot be recognized, since a client may have made it.  But it cannot be older
-- than the table or column that it fills.  So each region notes these additions, and a drop reports the writes of
-- other regions that have arrived since, unless the addition has their values.

-- An addition of this transaction does not count.
CREATE FUNCTION quantadb_mm.recent_additions() RETURNS SETOF quantadb_mm.additions
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT a.* FROM quantadb_mm.additions a, CAST(current_setting('quantadb.migration_window') AS interval) span
	WHERE span > '0' AND added_at > clock_timestamp() - span AND NOT quantadb_mm.is_own(a.xmin)
$$;
COMMENT ON FUNCTION quantadb_mm.recent_additions IS 'the tables and columns that a migration may be filling';

-- The age is the maximum of quantadb.migration_window.
CREATE FUNCTION quantadb_mm.note_addition(relation oid, attnum int) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	DELETE FROM quantadb_mm.additions WHERE ctid IN (
		SELECT ctid FROM quantadb_mm.additions WHERE added_at < now() - '30 days'::interval FOR UPDATE SKIP LOCKED);
	INSERT INTO quantadb_mm.additions
	VALUES ($1, $2, pg_snapshot_xmin(pg_current_snapshot())::text::bigint, clock_timestamp());
$$;
COMMENT ON FUNCTION quantadb_mm.note_addition IS 'remember when replicated DDL has added a table or a column';

-- A version has only the lower half of its transaction's ID.  The rows from before the sharing have a clock in the
-- year 2000.  An increment leaves no clock.
CREATE FUNCTION quantadb_mm.versions_since(t quantadb_mm.tables, horizon bigint) RETURNS SETOF quantadb_mm.late_writes
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp SET jit = off AS $$
	SELECT t.id, coalesce(v.long_key, v.key), a.arrival, w.writer,
		'2000-01-01 00:00+00'::timestamptz + (w.clock || ' us')::interval, w.remote AND w.clock = v.clock
	FROM quantadb_mm.versions v,
		LATERAL (SELECT horizon + ((v.xmin::text::bigint - horizon) & 4294967295)) a (arrival),
		LATERAL (
			SELECT e.writer, e.clock, e.clock > 86400000000 AND e.writer <> ALL (ARRAY(
				SELECT writer FROM quantadb_mm.writers JOIN quantadb_mm.local USING (region) WHERE table_id = t.id))
			FROM quantadb_mm.writes(v.version) e ORDER BY 3 DESC, 2 DESC LIMIT 1) w (writer, clock, remote)
	WHERE v.table_id = t.id AND v.key <> '' AND (w.remote OR t.counters <> '{}')
		AND a.arrival < (SELECT pg_snapshot_xmax(pg_current_snapshot())::text::bigint)
$$;
COMMENT ON FUNCTION quantadb_mm.versions_since IS
	'the keys that another region has written, and whose versions have changed since a transaction ID';

CREATE FUNCTION quantadb_mm.save_late_writes(t quantadb_mm.tables) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	DELETE FROM quantadb_mm.late_writes
	WHERE table_id = t.id AND arrival >= (SELECT min(horizon) FROM quantadb_mm.additions) IS NOT TRUE;
	INSERT INTO quantadb_mm.late_writes SELECT w.*
	FROM (SELECT min(horizon) FROM quantadb_mm.recent_additions() WHERE attnum = 0 OR relation = t.relation
		HAVING count(*) > 0) a (horizon), quantadb_mm.versions_since(t, horizon) w
	ON CONFLICT (table_id, hashtextextended(key, 0)) DO UPDATE
	SET (arrival, writer, written_at, is_last) =
		(excluded.arrival, excluded.writer, excluded.written_at, excluded.is_last);
$$;
COMMENT ON FUNCTION quantadb_mm.save_late_writes IS 'keep what a drop needs of the versions, before they start again';

-- The copy of a column writes the row, so only a row whose last write is that of another region can lack it.  The
-- columns of a home table are copied in its home, in order with all writes.  The settings are those of
-- multimaster/row_text.c.  Only heap keeps xmin, so all rows of another access method count.
CREATE FUNCTION quantadb_mm.late_keys(id int, horizon bigint, whole bool, max_keys int) RETURNS jsonb
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, pg_temp SET jit = off SET DateStyle = 'ISO, MDY'
	SET TimeZone = 'UTC' SET IntervalStyle = 'postgres' SET extra_float_digits = 1 SET bytea_output = 'hex'
	SET lc_monetary = 'C' AS $$
DECLARE
	t quantadb_mm.tables := (SELECT s FROM quantadb_mm.tables s WHERE s.id = $1);
	h quantadb_mm.homes := quantadb_mm.home_of(t.name);
	key_columns text[] := coalesce(nullif(t.key, '{}'), ARRAY(SELECT jsonb_object_keys(t.columns)));
	is_late text := 'true';
BEGIN
	IF whole AND t.kind = 'home' AND NOT quantadb_mm.may_write(h) AND key_columns <> '{}' THEN
		IF EXISTS (SELECT FROM pg_class c JOIN pg_am a ON a.oid = relam
			WHERE c.oid = t.relation AND amhandler = 'heap_tableam_handler'::regproc) THEN
			is_late := format('(xmin::text::bigint - %s) & 4294967295 < %s',
				horizon, pg_snapshot_xmax(pg_current_snapshot())::text::bigint - horizon);
		END IF;
		RETURN quantadb_mm.query_table(t.relation, format(
			'SELECT jsonb_agg(jsonb_build_object(''key'', key, ''writer'', %L)) FROM ('
				'SELECT jsonb_object(%L::text[], ARRAY[%s]) FROM ONLY %s WHERE %s LIMIT %s) r (key)',
			h.region, key_columns, (SELECT string_agg(format('%I::text', c), ', ') FROM unnest(key_columns) c),
			t.relation, is_late, max_keys));
	END IF;
	RETURN (SELECT jsonb_agg(jsonb_build_object('key', key::jsonb, 'writer', writer, 'written_at', written_at)) FROM (
		SELECT DISTINCT ON (key) * FROM (
			SELECT * FROM quantadb_mm.versions_since(t, horizon)
			UNION ALL
			SELECT * FROM quantadb_mm.late_writes w WHERE table_id = t.id AND arrival >= horizon
				AND (whole OR NOT EXISTS (SELECT FROM quantadb_mm.versions v
					WHERE v.table_id = t.id AND v.key = quantadb_mm.index_key(w.key)))) found
		WHERE whole OR is_last ORDER BY key, arrival DESC LIMIT max_keys) late);
END
$$;
COMMENT ON FUNCTION quantadb_mm.late_keys IS 'the writes that a copy of a whole table or of a column may have missed';

-- The argument "data" is null for a deleted row.  An unrelated table or column can have the same values, so all
-- candidates must have them.
CREATE FUNCTION quantadb_mm.is_copied_row(key jsonb, data jsonb, twins text[]) RETURNS bool
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT every(copied) IS TRUE FROM (
		SELECT CASE WHEN $2 IS NULL THEN every(r.data IS NULL) ELSE bool_or(r.data @> $2) END IS TRUE
		FROM unnest(twins) twin JOIN quantadb_mm.tables t ON t.name = twin, quantadb_mm.fetch(twin, $1) r
		GROUP BY coalesce(pg_partition_root(t.relation), t.relation)) tables (copied)
$$;
COMMENT ON FUNCTION quantadb_mm.is_copied_row IS 'whether the tables with the same columns have this state of a row';

CREATE FUNCTION quantadb_mm.has_copied_columns(data jsonb, old text[], new text[]) RETURNS bool
LANGUAGE sql IMMUTABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT data IS NULL OR every(data -> n = data -> o) FROM unnest(old) o, unnest(new) n
$$;
COMMENT ON FUNCTION quantadb_mm.has_copied_columns IS 'whether the new columns of a row have the values of the old';

-- "old" and "new" are columns, and null for a whole table.  The caller has a lock that keeps the apply workers out.
-- A report travels with the DDL, because a peer ignores it once the table is gone.  The number of reports would
-- let an owner guess the rows of a twin that belongs to someone else.
CREATE FUNCTION quantadb_mm.report_late_writes(t quantadb_mm.tables, horizon bigint, successors oid[], old text[],
	new text[]) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET jit = off AS $$
DECLARE
	max_keys CONSTANT int := 100000;
	late jsonb := quantadb_mm.latest(format('SELECT quantadb_mm.late_keys(%s, %s, %L, %s)::text', t.id, horizon,
		old IS NULL, max_keys + 1));
	twins text[] := ARRAY(SELECT s.name FROM quantadb_mm.tables s JOIN pg_class c ON c.oid = s.relation
		WHERE s.relation = ANY (successors) AND s.key <> '{}' AND s.key <@ t.key
			AND pg_has_role((SELECT relowner FROM pg_class WHERE oid = t.relation), c.relowner, 'USAGE')
			AND s.columns ?& ARRAY(SELECT jsonb_object_keys(t.columns))
			AND NOT EXISTS (SELECT FROM unnest(s.key) k WHERE t.columns -> k <> s.columns -> k
				AND NOT quantadb_mm.widens(t.columns ->> k, s.columns ->> k)));
	here text := quantadb_mm.region_name();
	w record;
	data jsonb;
	conflict quantadb_mm.conflicts;
	reported bigint := 0;
BEGIN
	IF jsonb_array_length(late) > max_keys THEN
		RAISE object_not_in_prerequisite_state USING
			MESSAGE = format('cannot keep the rows of shared table %s that a copy may have missed', t.relation),
			DETAIL = format('Other regions have written more than %s rows since a table or a column was added.',
				max_keys),
			HINT = 'If nothing replaces these values, or the copy is complete, set quantadb.migration_window to 0.';
	END IF;
	FOR w IN SELECT * FROM jsonb_to_recordset(late) r (key jsonb, writer text, written_at timestamptz) LOOP
		-- The key may have changed since the write.  It is then all that is known.
		data := w.key;
		IF t.key <> '{}' AND w.key ?& t.key AND w.key - t.key = '{}' THEN
			BEGIN
				data := (quantadb_mm.fetch(t.name, w.key)).data;
				CONTINUE WHEN CASE WHEN old IS NULL THEN quantadb_mm.is_copied_row(w.key, data, twins)
					ELSE quantadb_mm.has_copied_columns(data, old, new) END;
			EXCEPTION WHEN data_exception OR integrity_constraint_violation THEN
				RAISE DEBUG 'could not look up key %: %', w.key, SQLERRM;
			END;
		END IF;
		conflict := (t.name, w.key::text, w.writer, coalesce(w.written_at, clock_timestamp()), data, here,
			clock_timestamp(), NULL::jsonb, clock_timestamp());
		CONTINUE WHEN NOT quantadb_mm.store_conflict(conflict);
		PERFORM quantadb_mm.send(here, '', 'c', t.name, concat('home', ' since ' || t.since), NULL, to_jsonb(conflict));
		reported := reported + 1;
	END LOOP;
	IF reported > 0 THEN
		RAISE WARNING 'other regions have written % rows of table % since a % was added', reported, t.relation,
			CASE WHEN old IS NULL THEN 'table' ELSE 'column' END
			USING DETAIL = 'If that is a copy, it can lack these writes.',
				HINT = format('The rows are in quantadb_conflicts, with the table name %s.', t.name);
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.report_late_writes IS 'record the writes that a copy may have missed as conflicts';

-- Writers lock a partition's parent first.
CREATE FUNCTION quantadb_mm.lock_for_drop(relation oid) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT count(quantadb_mm.lock_table(r, 'AccessExclusiveLock')) FROM unnest(
		ARRAY(SELECT inhparent FROM pg_inherits JOIN pg_class c ON c.oid = inhrelid WHERE c.oid = $1 AND relispartition)
		|| $1 || ARRAY(SELECT t.relation::oid FROM quantadb_mm.tables t
			WHERE t.relation IN (SELECT quantadb_mm.leaves($1)) ORDER BY 1)) r
$$;
COMMENT ON FUNCTION quantadb_mm.lock_for_drop IS 'take the locks of DROP TABLE';

-- A new partition replaces nothing.
CREATE FUNCTION quantadb_mm.retire_table(relation oid, candidates oid[]) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET jit = off AS $$
DECLARE
	oldest int := (SELECT min(t.id) FROM quantadb_mm.leaves($1) leaf JOIN quantadb_mm.tables t ON t.relation = leaf);
	r record;
BEGIN
	FOR r IN
		SELECT t.id, min(a.horizon) AS horizon, array_agg(s.relation::oid) AS successors
		FROM quantadb_mm.leaves($1) leaf JOIN quantadb_mm.tables t ON t.relation = leaf, pg_class c
			CROSS JOIN quantadb_mm.leaves(c.oid) part JOIN quantadb_mm.tables s ON s.relation = part
			LEFT JOIN quantadb_mm.recent_additions() a ON (a.relation, a.attnum) = (c.oid, 0)
		WHERE c.oid = ANY (candidates) AND NOT relispartition AND s.id > oldest
			AND c.oid IS DISTINCT FROM pg_partition_root(leaf)
		GROUP BY t.id HAVING count(a.horizon) > 0 ORDER BY t.id
	LOOP
		PERFORM quantadb_mm.lock_for_drop($1);
		PERFORM quantadb_mm.report_late_writes(t, r.horizon, r.successors, NULL, NULL)
		FROM quantadb_mm.tables t WHERE id = r.id;
	END LOOP;
END
$$;
COMMENT ON FUNCTION quantadb_mm.retire_table IS 'report the writes to a table that newer candidates may lack';

CREATE FUNCTION quantadb_mm.retire_columns(relation oid, columns text[]) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET jit = off AS $$
DECLARE
	r record;
BEGIN
	FOR r IN
		SELECT t.id, min(a.horizon) AS horizon, array_agg(DISTINCT o.attname::text) AS old,
			array_agg(DISTINCT n.attname::text) AS new
		FROM quantadb_mm.leaves($1) leaf JOIN quantadb_mm.tables t ON t.relation = leaf
			JOIN pg_attribute o ON o.attrelid = leaf AND o.attname = ANY (retire_columns.columns)
			JOIN pg_attribute n ON n.attrelid = leaf AND n.attname <> ALL (retire_columns.columns)
			JOIN quantadb_mm.recent_additions() a ON (a.relation, a.attnum) = (leaf, n.attnum)
		WHERE n.attnum > o.attnum AND t.columns ? o.attname AND t.columns ? n.attname GROUP BY t.id ORDER BY t.id
	LOOP
		PERFORM quantadb_mm.lock_for_drop($1);
		PERFORM quantadb_mm.report_late_writes(t, r.horizon, NULL, r.old, r.new)
		FROM quantadb_mm.tables t WHERE id = r.id;
	END LOOP;
END
$$;
COMMENT ON FUNCTION quantadb_mm.retire_columns IS 'report the values of some columns that newer ones may lack';

CREATE FUNCTION quantadb_mm.may_retire(caller oid, relation oid) RETURNS bool
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT EXISTS (SELECT FROM pg_class c
		JOIN quantadb_mm.active_schemas s ON s.name = quantadb_mm.replicated_schema($2)
		WHERE c.oid = $2 AND relkind IN ('r', 'p') AND pg_has_role(caller, relowner, 'USAGE')
			AND quantadb_mm.may_write(quantadb_mm.home_of(s.key)))
$$;
COMMENT ON FUNCTION quantadb_mm.may_retire IS 'whether a role owns a table, and this region replicates its DDL';

CREATE FUNCTION quantadb_mm.added_beside(relation oid, without oid[]) RETURNS oid[]
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT ARRAY(SELECT c.oid FROM quantadb_mm.additions a JOIN pg_class c ON c.oid = a.relation
		WHERE attnum = 0 AND c.oid <> ALL (without)
			AND relnamespace = (SELECT relnamespace FROM pg_class WHERE oid = $1))
$$;
COMMENT ON FUNCTION quantadb_mm.added_beside IS 'the tables that have lately been added to the schema of a table';

-- The argument "columns" is empty for DROP TABLE.
CREATE FUNCTION quantadb_mm.prepare_drop(caller oid, relations oid[], columns text[]) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT count(CASE WHEN columns <> '{}' THEN quantadb_mm.retire_columns(r, columns)
		ELSE quantadb_mm.retire_table(r, quantadb_mm.added_beside(r, relations)) END)
	FROM unnest(relations) r WHERE quantadb_mm.may_retire(caller, r)
$$;
COMMENT ON FUNCTION quantadb_mm.prepare_drop IS 'before a drop, report the writes that a copy may have missed';

CREATE FUNCTION quantadb_mm.set_aside(relation oid, candidates oid[], refusal text) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT quantadb_mm.prepare_command(relowner, '{}', ARRAY[$1], 'destroys') FROM pg_class WHERE oid = $1;
	SELECT quantadb_mm.lock_for_drop($1);
	SELECT quantadb_mm.stop_for_drop(quantadb_mm.replicated_schema($1),
		ARRAY(SELECT t FROM quantadb_mm.tables t WHERE t.relation IN (SELECT quantadb_mm.leaves($1))), refusal);
	SELECT quantadb_mm.retire_table($1, candidates);
$$;
COMMENT ON FUNCTION quantadb_mm.set_aside IS 'treat a table like one that is dropped, although it keeps its rows';

CREATE FUNCTION quantadb_mm.prepare_detach(caller oid, parent oid, relation oid) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT quantadb_mm.set_aside($3, quantadb_mm.added_beside($3, '{}'),
		format('cannot detach shared table %s', $3::regclass))
	FROM pg_inherits
	WHERE (inhparent, inhrelid) = (parent, $3) AND quantadb_mm.may_retire(caller, parent)
		AND quantadb_mm.replicated_schema($3) = quantadb_mm.replicated_schema(parent)
		AND EXISTS (SELECT FROM quantadb_mm.leaves($3) leaf JOIN quantadb_mm.tables t ON t.relation = leaf)
$$;
COMMENT ON FUNCTION quantadb_mm.prepare_detach IS 'before a partition is detached, stop the writes that would reach it';

-- A peer's description of a table is in order with its writes.  Until one has the present name, writes that were
-- made under the former name can arrive.  "successor" is the table that is being renamed, or 0 for a new one.
CREATE FUNCTION quantadb_mm.prepare_name(caller oid, schema oid, name text, successor oid) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET jit = off AS $$
DECLARE
	span interval := current_setting('quantadb.migration_window');
	former record;
	tables quantadb_mm.tables[];
BEGIN
	IF successor <> 0 AND NOT quantadb_mm.may_retire(caller, successor)
		OR EXISTS (SELECT FROM pg_class WHERE relnamespace = schema AND relname = name) THEN
		RETURN;
	END IF;
	FOR former IN
		DELETE FROM quantadb_mm.former_names f USING pg_class c
		WHERE (c.oid, 0) = (f.relation, f.attnum) AND relnamespace = schema AND f.name = $3
			AND quantadb_mm.may_retire(caller, c.oid)
		RETURNING f.*
	LOOP
		tables := ARRAY(SELECT t FROM quantadb_mm.tables t
			WHERE relation IN (SELECT quantadb_mm.leaves(former.relation))
			ORDER BY id);
		CONTINUE WHEN former.relation = successor OR former.renamed_at < now() - span AND NOT EXISTS (
			SELECT FROM unnest(tables) t CROSS JOIN quantadb_mm.peers r
				LEFT JOIN quantadb_mm.pairs p ON (p.table_id, p.peer) = (t.id, r.name)
			WHERE p.facts ->> 'name' IS DISTINCT FROM former.relation::regclass::text);
		PERFORM quantadb_mm.set_aside(former.relation, ARRAY[successor],
			format('cannot replace shared table %s.%I', schema::regnamespace, name));
	END LOOP;

	-- Nobody has written a table under a name that it has had only in this transaction.
	IF successor <> 0 AND NOT EXISTS (SELECT FROM quantadb_mm.additions a
			WHERE (relation, attnum) = (successor, 0) AND quantadb_mm.is_own(a.xmin)) THEN
		DELETE FROM quantadb_mm.former_names WHERE ctid IN (SELECT ctid FROM quantadb_mm.former_names
			WHERE relation NOT IN (SELECT oid FROM pg_class) FOR UPDATE SKIP LOCKED);
		INSERT INTO quantadb_mm.former_names
		SELECT oid, 0, relname, clock_timestamp() FROM pg_class WHERE oid = successor;
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.prepare_name IS 'before a table gets a name, stop the one that has had it';

-- The rename of the old column has stopped the table already.
CREATE FUNCTION quantadb_mm.prepare_column_name(caller oid, relation oid, old text, new text) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	replaced text[];
BEGIN
	IF NOT quantadb_mm.may_retire(caller, relation) THEN
		RETURN;
	END IF;
	WITH taken AS (
		DELETE FROM quantadb_mm.former_names f WHERE f.relation = $2 AND attnum <> 0 AND name = $4 RETURNING attnum)
	SELECT array_agg(attname) INTO replaced FROM taken JOIN pg_attribute USING (attnum)
	WHERE attrelid = $2 AND attname <> $3;
	PERFORM quantadb_mm.retire_columns(relation, replaced) WHERE replaced IS NOT NULL;
	INSERT INTO quantadb_mm.former_names
	SELECT attrelid, attnum, attname, clock_timestamp() FROM pg_attribute WHERE attrelid = $2 AND attname = $3;
END
$$;
COMMENT ON FUNCTION quantadb_mm.prepare_column_name IS
	'before a column gets the former name of another, report the values that it may lack';
