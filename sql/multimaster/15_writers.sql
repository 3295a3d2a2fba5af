-- The history of this region's writes.
--
-- A version's entry claims to include all earlier writes under its name.  A database that has been
-- restored, recovered or copied can lack some, so it writes under another name.  It also refuses writes
-- until it has its peers' copies, because its clients would decide on the basis of outdated rows.

CREATE FUNCTION quantadb_mm.place() RETURNS text
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT concat_ws(' ',
		CASE WHEN id <> 'none' THEN id ELSE (pg_control_system()).system_identifier || '/' ||
			CASE WHEN pg_is_in_recovery() THEN '' ELSE left(pg_walfile_name(pg_current_wal_lsn()), 8) END END,
		(SELECT oid FROM pg_database WHERE datname = current_database()), 'quantadb_mm.tables'::regclass::oid)
		|| coalesce((SELECT '/' || replace(r.id::text, '-', '') FROM quantadb_mm.last_rollback r), '')
	FROM quantadb_mm.cluster()
$$;
COMMENT ON FUNCTION quantadb_mm.place IS 'changes whenever this database is restored, recovered or copied';

CREATE FUNCTION quantadb_mm.is_original(place text) RETURNS bool
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT (regexp_replace(place, '/\w*', '', 'g') = regexp_replace(quantadb_mm.place(), '/\w*', '', 'g')) IS TRUE
$$;
COMMENT ON FUNCTION quantadb_mm.is_original IS
	'whether a place is this database of this cluster, perhaps before a forced switchover or a rollback';

-- See qdb_writer_is_of() in core/multimaster/row_version.c.
CREATE FUNCTION quantadb_mm.writer_name(seed text) RETURNS text
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT left(region, n) || '#' || left(quantadb_mm.digest(seed), 8)
	FROM quantadb_mm.local, generate_series(54, 1, -1) n WHERE octet_length(left(region, n)) <= 54
	ORDER BY n DESC LIMIT 1
$$;
COMMENT ON FUNCTION quantadb_mm.writer_name IS 'a name under which this region can write';

CREATE FUNCTION quantadb_mm.writer(t quantadb_mm.tables) RETURNS text
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT CASE WHEN t.place = quantadb_mm.place() THEN t.writer
		ELSE quantadb_mm.writer_name(concat(t.writer, quantadb_mm.place())) END
$$;
COMMENT ON FUNCTION quantadb_mm.writer IS 'the name under which this region writes a shared table now';

CREATE FUNCTION quantadb_mm.writers_of(table_id int) RETURNS jsonb
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT coalesce(jsonb_object_agg(writer, region), '{}') FROM quantadb_mm.writers w WHERE w.table_id = $1
$$;
COMMENT ON FUNCTION quantadb_mm.writers_of IS 'the known writers of a table, with their regions';

CREATE FUNCTION quantadb_mm.note_writers(table_id int, writers jsonb) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	INSERT INTO quantadb_mm.writers SELECT $1, key, value FROM jsonb_each_text($2) ON CONFLICT DO NOTHING
$$;
COMMENT ON FUNCTION quantadb_mm.note_writers IS 'add to the known writers of a table';

CREATE FUNCTION quantadb_mm.has_forgotten(t quantadb_mm.tables, writers jsonb) RETURNS bool
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT EXISTS (SELECT FROM jsonb_each_text(writers)
		WHERE value = (SELECT region FROM quantadb_mm.local) AND key <> quantadb_mm.writer(t)
			AND NOT quantadb_mm.writers_of(t.id) ? key)
$$;
COMMENT ON FUNCTION quantadb_mm.has_forgotten IS
	'whether a peer''s writers of a table include one of this region that it does not know';

-- Our own writer becomes known at the end of an exchange.  A migration has forgotten the earlier writers.
CREATE FUNCTION quantadb_mm.lacks_own_writes(t quantadb_mm.tables, theirs jsonb) RETURNS bool
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT EXISTS (SELECT FROM jsonb_each_text(theirs -> 'writers' -> t.name)
		WHERE value = (SELECT region FROM quantadb_mm.local)
			AND NOT quantadb_mm.writers_of(t.id) ?& ARRAY[key, quantadb_mm.writer(t)])
		AND t.since IS NOT DISTINCT FROM theirs -> 'options' -> t.name ->> 'since'
$$;
COMMENT ON FUNCTION quantadb_mm.lacks_own_writes IS
	'whether a peer has received a table from an earlier database of this region';

-- A partitioned table carries the foreign keys of its partitions.  Those to home tables do not count.
CREATE FUNCTION quantadb_mm.family(name text) RETURNS SETOF text
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp SET jit = off AS $$
	WITH RECURSIVE family (relation) AS (
		SELECT relation::oid FROM quantadb_mm.tables WHERE name = $1
		UNION
		SELECT c.oid FROM family f JOIN pg_constraint k ON k.contype = 'f' AND f.relation IN (k.conrelid, k.confrelid)
			JOIN pg_class c ON c.oid IN (k.conrelid, k.confrelid)
		WHERE CASE c.relkind WHEN 'p' THEN NOT quantadb_mm.is_home(c.oid)
			ELSE c.oid IN (SELECT relation::oid FROM quantadb_mm.tables WHERE kind <> 'home') END)
	SELECT name FROM quantadb_mm.tables t JOIN family f ON f.relation = t.relation
$$;
COMMENT ON FUNCTION quantadb_mm.family IS 'a shared table, and those that foreign keys connect with it';

CREATE FUNCTION quantadb_mm.block_writes(t quantadb_mm.tables, peer text) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	INSERT INTO quantadb_mm.exchanges (table_id, peer, blocks_writes) VALUES (t.id, $2, true)
	ON CONFLICT (table_id, peer) DO UPDATE SET token = NULL, receiving = true, sending = true, blocks_writes = true;
	SELECT quantadb_mm.reload();
$$;
COMMENT ON FUNCTION quantadb_mm.block_writes IS
	'refuse writes to a table until the next exchange of copies with a peer has ended';

-- A foreign key is checked against local rows only, so the tables that it connects wait for each other,
-- also for those that this region has yet to share.
CREATE FUNCTION quantadb_mm.await_family(t quantadb_mm.tables, peer text, theirs jsonb) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	UPDATE quantadb_mm.tables SET awaits = awaits || (
		SELECT coalesce(jsonb_object_agg(member, $2), '{}')
		FROM jsonb_array_elements_text(theirs -> 'families' -> t.name) member
		WHERE member NOT IN (SELECT name FROM quantadb_mm.tables))
	WHERE id = t.id;
	SELECT quantadb_mm.block_writes(t, peer);
$$;
COMMENT ON FUNCTION quantadb_mm.await_family IS
	'block_writes(), and wait for the tables that foreign keys connect with this one on the peer';

-- The commands have also shared the tables that they have created.  The test avoids a lock that is rarely needed.
CREATE FUNCTION quantadb_mm.stop_awaiting(schema_key text) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	arrived text[] := ARRAY(SELECT name FROM quantadb_mm.tables) || schema_key;
BEGIN
	IF EXISTS (SELECT FROM quantadb_mm.tables WHERE awaits ?| arrived) THEN
		UPDATE quantadb_mm.tables SET awaits = awaits - arrived WHERE awaits ?| arrived;
		PERFORM quantadb_mm.reload();
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.stop_awaiting IS 'record that this region has applied the missed DDL of a schema';

CREATE FUNCTION quantadb_mm.awaited_peer(t quantadb_mm.tables) RETURNS text
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT coalesce((SELECT min(name) FROM quantadb_mm.peers WHERE place IS DISTINCT FROM quantadb_mm.place()),
		(SELECT min(value) FROM jsonb_each_text(t.awaits)),
		(SELECT min(peer) FROM quantadb_mm.exchanges JOIN quantadb_mm.tables ON id = table_id
			WHERE blocks_writes AND name IN (SELECT quantadb_mm.family(t.name))))
$$;
COMMENT ON FUNCTION quantadb_mm.awaited_peer IS
	'a peer whose copy must arrive before a table accepts writes; null if there is none';

-- A sequence keeps its step, which the user may have chosen to keep the regions apart.  Deleted keys count as used.
CREATE FUNCTION quantadb_mm.advance_sequences(t quantadb_mm.tables, only_indexed bool DEFAULT false) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	here text := quantadb_mm.region_name();
	s record;
	drawn numeric;
	present numeric;
	steps numeric;
BEGIN
	FOR s IN
		SELECT DISTINCT a.attname, q.*
		FROM pg_attribute a JOIN pg_type y ON y.oid = a.atttypid, LATERAL (
			SELECT objid FROM pg_depend
			WHERE classid = 'pg_class'::regclass AND refclassid = classid
				AND (refobjid, refobjsubid) = (a.attrelid, a.attnum) AND deptype = 'i'
			UNION
			SELECT d.refobjid FROM pg_attrdef f JOIN pg_depend d ON d.classid = 'pg_attrdef'::regclass
				AND d.objid = f.oid
			WHERE (f.adrelid, f.adnum) = (a.attrelid, a.attnum) AND d.refclassid = 'pg_class'::regclass
				AND quantadb_mm.sequence_use(f.adbin) = 'plain') used (relation)
			JOIN pg_sequence q ON q.seqrelid = used.relation
		WHERE a.attrelid IN (SELECT t.relation UNION SELECT pg_partition_ancestors(t.relation)) AND y.typcategory = 'N'
			AND quantadb_mm.may_shape(a.attrelid, q.seqrelid)
			AND (NOT only_indexed OR quantadb_mm.is_indexed(t.relation, a.attname))
	LOOP
		drawn := quantadb_mm.read_sequence(s.seqrelid, s.seqincrement);
		present := quantadb_mm.query_as_owner(t.name,
			format('SELECT %1$s(%2$I) FROM ONLY %3$s WHERE %2$I BETWEEN %4$s AND %5$s AND %6$s',
			CASE WHEN s.seqincrement > 0 THEN 'max' ELSE 'min' END, s.attname, t.relation, s.seqmin, s.seqmax,
			CASE t.kind WHEN 'owned' THEN format('%I::text = %L', t.region_column, here) ELSE 'true' END));
		steps := (SELECT ceil(max((used - drawn) / s.seqincrement)) FROM (
			SELECT present
			UNION ALL
			SELECT (k ->> s.attname)::numeric
			FROM quantadb_mm.versions, CAST(nullif(coalesce(long_key, key), '') AS jsonb) k
			WHERE table_id = t.id AND NOT live AND s.attname = ANY (t.key) AND k ->> t.region_column = here) u (used)
			WHERE used BETWEEN s.seqmin AND s.seqmax);
		IF steps > 0 THEN
			PERFORM setval(s.seqrelid, least(greatest(drawn + steps * s.seqincrement, s.seqmin), s.seqmax)::bigint);
		END IF;
	END LOOP;
END
$$;
COMMENT ON FUNCTION quantadb_mm.advance_sequences IS
	'make the sequences of a table continue beyond the values that this region has used';

-- Purged deletes.  Every region hears of a purge, after it has applied the deletes.  So only a region that
-- has not heard of it can still have the rows.  A purge need not raise any writer's clock, so the entry
-- "purge by WRITER" counts the purges of each region.
CREATE FUNCTION quantadb_mm.note_purge(table_id int, clocks jsonb) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	INSERT INTO quantadb_mm.purged AS p SELECT $1, key, value::bigint FROM jsonb_each_text($2) ORDER BY key
	ON CONFLICT (table_id, writer) DO UPDATE SET clock = greatest(p.clock, excluded.clock)
$$;
COMMENT ON FUNCTION quantadb_mm.note_purge IS 'record the greatest clocks of purged versions';

-- The rows of a copy that follows no offer with data are taken as they come.
CREATE FUNCTION quantadb_mm.missed_purge(table_id int, peer text, writer text, clock bigint) RETURNS bool
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT CASE WHEN $3 IS NOT NULL THEN EXISTS (SELECT FROM quantadb_mm.purged p
		WHERE p.table_id = $1 AND p.writer = $3 AND p.clock >= $4)
		ELSE EXISTS (SELECT FROM quantadb_mm.purged p JOIN quantadb_mm.exchanges e ON e.table_id = p.table_id
			AND e.peer = $2
			WHERE p.table_id = $1 AND e.offer IS NOT NULL
				AND p.clock > coalesce((e.offer -> 'purged' ->> p.writer)::bigint, 0)) END
$$;
COMMENT ON FUNCTION quantadb_mm.missed_purge IS
	'without a writer, whether a peer has missed a purge; with one, whether a purge can have included this write';
