-- The update of extension quantadb_multimaster.  sql/multimaster/README.md explains how it is built.

-- complain if script is sourced in psql, rather than via ALTER EXTENSION
\echo Use "ALTER EXTENSION quantadb_multimaster UPDATE" to load this file. \quit

-- See sql/multimaster/00_schema.sql.
SET LOCAL search_path = pg_catalog, pg_temp;
SET LOCAL default_table_access_method = heap;
SET LOCAL quote_all_identifiers = off;

-- The event triggers would refuse changes of the internal tables.  The last part creates them again.
DROP EVENT TRIGGER quantadb_begin_ddl;
DROP EVENT TRIGGER quantadb_check_ddl;
DROP EVENT TRIGGER quantadb_check_drop;
DROP EVENT TRIGGER quantadb_check_index;
DROP EVENT TRIGGER quantadb_check_rewrite;
DROP EVENT TRIGGER quantadb_replicate_ddl;

-- Replacing a view locks it.  The workers and the peers read the views in another order, so we take all those locks
-- at once, and give them up before a deadlock is detected.  LOCK would also lock the tables of a view.
DO $$
DECLARE
	setting text := current_setting('lock_timeout');
	deadline timestamptz := clock_timestamp() + coalesce(nullif(setting::interval, '0'), '1 min');
	relation regclass;
BEGIN
	PERFORM set_config('lock_timeout', '100ms', true);
	LOOP
		BEGIN
			FOR relation IN
				SELECT c.oid FROM pg_class c JOIN pg_depend ON (classid, objid) = (c.tableoid, c.oid)
					JOIN pg_extension e ON (refclassid, refobjid) = (e.tableoid, e.oid)
				WHERE relkind = 'v' AND deptype = 'e' AND extname = 'quantadb_multimaster'
			LOOP
				EXECUTE format('ALTER VIEW %s RESET (check_option)', relation);
			END LOOP;
			EXIT;
		EXCEPTION WHEN lock_not_available OR deadlock_detected THEN
			IF clock_timestamp() >= deadline THEN
				RAISE;
			END IF;
		END;
		PERFORM pg_sleep(0.1);
	END LOOP;
	PERFORM set_config('lock_timeout', setting, true);
END
$$;

-- Functions for replicated DDL that have been replaced.

DROP FUNCTION quantadb_mm.names_a_time(text);
DROP FUNCTION quantadb_mm.stop_other_writers(quantadb_mm.tables[], timestamptz);
DROP FUNCTION quantadb_mm.take_if_unused(quantadb_mm.tables);

-- Tables for migrations that replace a table or a column.

CREATE TABLE quantadb_mm.additions (
	relation oid NOT NULL,
	attnum int NOT NULL,			-- 0 for the table itself
	horizon bigint NOT NULL,		-- the ID of the oldest transaction that was running
	added_at timestamptz NOT NULL);
ALTER TABLE quantadb_mm.additions REPLICA IDENTITY FULL;
COMMENT ON TABLE quantadb_mm.additions IS 'tables and columns that replicated DDL has added lately';

CREATE TABLE quantadb_mm.former_names (
	relation oid NOT NULL,
	attnum int NOT NULL,			-- 0 for the table itself
	name text NOT NULL,
	renamed_at timestamptz NOT NULL);
ALTER TABLE quantadb_mm.former_names REPLICA IDENTITY FULL;
COMMENT ON TABLE quantadb_mm.former_names IS
	'names that tables and columns have lost through replicated DDL, and no other has taken';

CREATE TABLE quantadb_mm.late_writes (
	table_id int NOT NULL,
	key text COLLATE "C" NOT NULL,
	arrival bigint NOT NULL,		-- the ID of the local transaction
	writer text NOT NULL,
	written_at timestamptz NOT NULL,
	is_last bool NOT NULL);			-- this region has not written the row since
ALTER TABLE quantadb_mm.late_writes REPLICA IDENTITY FULL;
CREATE UNIQUE INDEX late_writes_key ON quantadb_mm.late_writes (table_id, hashtextextended(key, 0));
COMMENT ON TABLE quantadb_mm.late_writes IS 'writes of other regions after an addition, whose versions are gone';

-- Tables for the comparison of schemas, for purging deleted keys, and for sequences that move with a home.

CREATE TABLE quantadb_mm.schema_checks (
	peer text PRIMARY KEY,
	tried_at timestamptz NOT NULL,
	differing text[],				-- the objects, in the last comparison that succeeded
	failure text);
COMMENT ON TABLE quantadb_mm.schema_checks IS 'the state of the comparison of schemas with each peer';

CREATE TABLE quantadb_mm.accepted_differences (object text PRIMARY KEY);
COMMENT ON TABLE quantadb_mm.accepted_differences IS 'objects that may differ between regions';
SELECT pg_extension_config_dump('quantadb_mm.accepted_differences', '');

CREATE TABLE quantadb_mm.purge_state (
	one bool PRIMARY KEY CHECK (one),
	table_id int NOT NULL,			-- with "key", the last version that has been examined
	key text COLLATE "C" NOT NULL,
	resting_since timestamptz);
COMMENT ON TABLE quantadb_mm.purge_state IS 'how far the peer worker has come in purging deleted keys';

CREATE TABLE quantadb_mm.home_positions (
	sequence oid PRIMARY KEY,
	reached numeric NOT NULL,
	gain numeric NOT NULL);			-- between the last two positions that were seen
COMMENT ON TABLE quantadb_mm.home_positions IS 'the last known positions of sequences without a range in their home';

-- Version 0.4.0 left these behind when a table was no longer shared.
DELETE FROM quantadb_mm.ranged_tables WHERE table_id NOT IN (SELECT id FROM quantadb_mm.tables);

-- Access to the rows and versions of shared tables, and other functions in C that several subjects use.

CREATE OR REPLACE FUNCTION quantadb_mm.capture_change() RETURNS trigger
AS 'MODULE_PATHNAME', 'qdb_sql_capture_change' LANGUAGE C;
COMMENT ON FUNCTION quantadb_mm.capture_change() IS 'version a write to a shared table and send it to the peers';

CREATE OR REPLACE FUNCTION quantadb_mm.receive_change() RETURNS trigger
AS 'MODULE_PATHNAME', 'qdb_sql_receive_change' LANGUAGE C;
COMMENT ON FUNCTION quantadb_mm.receive_change() IS 'process a message of a peer';

CREATE OR REPLACE FUNCTION quantadb_mm.rows(name text) RETURNS TABLE (key text, data jsonb, initial_version bytea)
AS 'MODULE_PATHNAME', 'qdb_sql_shared_rows' LANGUAGE C STRICT;
COMMENT ON FUNCTION quantadb_mm.rows(text) IS 'rows of a shared table, independent of session settings';

CREATE OR REPLACE FUNCTION quantadb_mm.definition(name text) RETURNS jsonb
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT jsonb_build_object('sharing', t.sharing, 'columns', t.columns) FROM quantadb_mm.tables t WHERE t.name = $1
$$;
COMMENT ON FUNCTION quantadb_mm.definition(text) IS 'what must be equal in all regions that share a table';

CREATE OR REPLACE FUNCTION quantadb_mm.finish_at_commit() RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_finish_at_commit' LANGUAGE C;
COMMENT ON FUNCTION quantadb_mm.finish_at_commit IS 'call finish_transaction() before this transaction commits';

CREATE OR REPLACE FUNCTION quantadb_mm.wake_worker() RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_wake_peer_worker' LANGUAGE C;
COMMENT ON FUNCTION quantadb_mm.wake_worker IS 'start the peer worker when this transaction has committed';

CREATE OR REPLACE FUNCTION quantadb_mm.await_lockers(relation oid) RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_await_writers' LANGUAGE C STRICT;
COMMENT ON FUNCTION quantadb_mm.await_lockers IS 'wait for the transactions that have locked a table for writing';

CREATE OR REPLACE FUNCTION quantadb_mm.latest(query text) RETURNS text
AS 'MODULE_PATHNAME', 'qdb_sql_latest_value' LANGUAGE C STRICT;
COMMENT ON FUNCTION quantadb_mm.latest IS 'the one value of a query under a new snapshot, whatever the isolation level';

CREATE OR REPLACE FUNCTION quantadb_mm.send(
	origin text, target text, kind "char", name text, sharing text, version bytea, data jsonb) RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_send_change' LANGUAGE C;
COMMENT ON FUNCTION quantadb_mm.send IS 'insert a row into quantadb_mm.changes, and delete it again';

CREATE OR REPLACE FUNCTION quantadb_mm.reload() RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_reload_shared_tables' LANGUAGE C;
COMMENT ON FUNCTION quantadb_mm.reload IS 'make all processes read the definitions of the shared tables again';

CREATE OR REPLACE FUNCTION quantadb_mm.scan(name text, after jsonb, max_rows int) RETURNS SETOF quantadb_mm.scanned_row
AS 'MODULE_PATHNAME', 'qdb_sql_scan_rows' LANGUAGE C;
COMMENT ON FUNCTION quantadb_mm.scan IS 'the next rows of a shared table, in the order of its primary key';

CREATE OR REPLACE FUNCTION quantadb_mm.fetch(name text, key jsonb) RETURNS quantadb_mm.scanned_row
AS 'MODULE_PATHNAME', 'qdb_sql_fetch_row' LANGUAGE C STRICT;
COMMENT ON FUNCTION quantadb_mm.fetch IS 'the row and the version of one key';

CREATE OR REPLACE FUNCTION quantadb_mm.repair(name text, data jsonb) RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_repair_row' LANGUAGE C STRICT;
COMMENT ON FUNCTION quantadb_mm.repair IS 'make a row agree with its version';

CREATE OR REPLACE FUNCTION quantadb_mm.writes(version bytea) RETURNS TABLE (writer text, clock bigint, live bool)
AS 'MODULE_PATHNAME', 'qdb_sql_version_writes' LANGUAGE C STRICT;
COMMENT ON FUNCTION quantadb_mm.writes IS 'the entries of a version';

CREATE OR REPLACE FUNCTION quantadb_mm.carry_version(name text, version bytea, data jsonb, same_counters bool) RETURNS bytea
AS 'MODULE_PATHNAME', 'qdb_sql_carry_version' LANGUAGE C;
COMMENT ON FUNCTION quantadb_mm.carry_version IS 'what becomes of a version when its table is shared again';

CREATE OR REPLACE FUNCTION quantadb_mm.query_as_owner(name text, query text) RETURNS text
AS 'MODULE_PATHNAME', 'qdb_sql_query_as_owner' LANGUAGE C STRICT;
COMMENT ON FUNCTION quantadb_mm.query_as_owner IS
	'the one value of a query, with the privileges of a shared table''s owner';

CREATE OR REPLACE FUNCTION quantadb_mm.digest(value text) RETURNS text
LANGUAGE sql STABLE
RETURN pg_catalog.encode(pg_catalog.sha256(pg_catalog.convert_to(value, pg_catalog.getdatabaseencoding())), 'hex');
COMMENT ON FUNCTION quantadb_mm.digest IS 'SHA-256 of a text';

CREATE OR REPLACE FUNCTION quantadb_mm.index_key(key text) RETURNS text
LANGUAGE sql STABLE
RETURN CASE WHEN pg_catalog.octet_length(key) <= 2000 THEN key ELSE quantadb_mm.digest(key) END;
COMMENT ON FUNCTION quantadb_mm.index_key IS
	'what a new version of this key is stored under; see multimaster/versions.c';

-- Columns, keys, partitions, foreign keys and shared schemas, as the catalogs have them.  Nothing here locks a table.

CREATE OR REPLACE FUNCTION quantadb_mm.column_names(relation oid, numbers int2[]) RETURNS text[]
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT coalesce(array_agg(a.attname::text ORDER BY n.position), '{}')
	FROM unnest($2) WITH ORDINALITY n (attnum, position) JOIN pg_attribute a ON a.attrelid = $1 AND a.attnum = n.attnum
$$;
COMMENT ON FUNCTION quantadb_mm.column_names(oid, int2[]) IS 'names of the columns with these numbers';

CREATE OR REPLACE FUNCTION quantadb_mm.key_of(relation oid) RETURNS text[]
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT quantadb_mm.column_names($1, conkey) FROM pg_constraint WHERE conrelid = $1 AND contype = 'p'
$$;
COMMENT ON FUNCTION quantadb_mm.key_of(oid) IS 'columns of the primary key, or NULL';

CREATE OR REPLACE FUNCTION quantadb_mm.columns_of(relation oid) RETURNS jsonb
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT coalesce(jsonb_object_agg(attname, format_type(atttypid, atttypmod)), '{}')
	FROM pg_attribute WHERE attrelid = $1 AND attnum > 0 AND NOT attisdropped AND attgenerated = ''
$$;
COMMENT ON FUNCTION quantadb_mm.columns_of(oid) IS 'names and types of the columns that are replicated';

CREATE OR REPLACE FUNCTION quantadb_mm.sequence_use(tree pg_node_tree) RETURNS text
AS 'MODULE_PATHNAME', 'qdb_sql_sequence_use' LANGUAGE C STABLE STRICT;
COMMENT ON FUNCTION quantadb_mm.sequence_use IS
	'whether a default is a "plain" or "prefixed" nextval(), apart from casts, or "computed" from one; otherwise null';

CREATE OR REPLACE FUNCTION quantadb_mm.leaves(relation oid) RETURNS SETOF oid
LANGUAGE sql STABLE ROWS 2 SET search_path = pg_catalog, pg_temp SET jit = off AS $$
	WITH RECURSIVE tree (oid, partitioned) AS (
		SELECT oid, relkind = 'p' FROM pg_class WHERE oid = $1
		UNION ALL
		SELECT inhrelid, (SELECT relkind = 'p' FROM pg_class WHERE oid = inhrelid)
		FROM tree JOIN pg_inherits ON inhparent = tree.oid WHERE partitioned)
	SELECT oid FROM tree WHERE NOT partitioned
$$;
COMMENT ON FUNCTION quantadb_mm.leaves IS 'the tables that hold the rows of a table: itself, or its partitions';

CREATE OR REPLACE FUNCTION quantadb_mm.schema_key(name text) RETURNS text
LANGUAGE sql IMMUTABLE RETURN 'schema ' OPERATOR(pg_catalog.||) pg_catalog.quote_ident(name);
COMMENT ON FUNCTION quantadb_mm.schema_key IS 'the name of a schema in quantadb_mm.homes and in messages';

CREATE OR REPLACE VIEW quantadb_mm.links AS
	SELECT k.conname AS name, child, parent, k.conpfeqop AS operators,
		quantadb_mm.column_names(k.conrelid, k.conkey) AS referencing,
		quantadb_mm.column_names(k.confrelid, k.confkey) AS referenced
	FROM pg_constraint k JOIN pg_class c ON c.oid = k.conrelid JOIN pg_class p ON p.oid = k.confrelid,
		LATERAL (SELECT c.oid WHERE c.relkind <> 'p' UNION ALL SELECT quantadb_mm.leaves(c.oid)
			WHERE c.relkind = 'p') children (child),
		LATERAL (SELECT p.oid WHERE p.relkind <> 'p' UNION ALL SELECT quantadb_mm.leaves(p.oid)
			WHERE p.relkind = 'p') parents (parent)
	WHERE k.contype = 'f' AND k.conparentid = 0;
COMMENT ON VIEW quantadb_mm.links IS 'the foreign keys, between the tables that hold the rows';

-- A function of ours in this view would need a privilege of whoever reads quantadb_peers.
CREATE OR REPLACE VIEW quantadb_mm.active_schemas AS
	SELECT s.*, h.name AS key, h.region AS home
	FROM quantadb_mm.schemas s JOIN quantadb_mm.homes h ON h.name = 'schema ' || quote_ident(s.name);
COMMENT ON VIEW quantadb_mm.active_schemas IS 'the shared schemas, without those of a dump that is being restored';

CREATE OR REPLACE VIEW quantadb_mm.due_copies AS
	SELECT h.name, h.region, s.name AS schema, h.retry_at, h.failure
	FROM quantadb_mm.homes h LEFT JOIN quantadb_mm.active_schemas s ON s.key = h.name
	WHERE h.copy_due AND (s.name IS NOT NULL OR h.region <> (SELECT region FROM quantadb_mm.local));
COMMENT ON VIEW quantadb_mm.due_copies IS 'the home tables, and the logs of schemas, that the peer worker has to fetch';

CREATE OR REPLACE FUNCTION quantadb_mm.replicated_schema(relation oid) RETURNS text
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT name FROM quantadb_mm.active_schemas
	WHERE ddl AND name = (SELECT nspname FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace WHERE c.oid = $1)
$$;
COMMENT ON FUNCTION quantadb_mm.replicated_schema IS
	'the schema of a relation if its DDL is replicated; otherwise null';

-- A new partition is not shared before the end of its command.
CREATE OR REPLACE FUNCTION quantadb_mm.is_home(relation oid) RETURNS bool
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT coalesce(every(t.kind = 'home'), count(*) = 0)
	FROM quantadb_mm.leaves($1) leaf LEFT JOIN quantadb_mm.tables t ON t.relation = leaf
$$;
COMMENT ON FUNCTION quantadb_mm.is_home IS 'whether a table is a home table, or its shared partitions are';

-- What a role may make QuantaDB do on its behalf.  See docs/internals/multimaster-rights.md.

CREATE OR REPLACE FUNCTION quantadb_mm.lock_table(relation oid, mode text) RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_lock_table' LANGUAGE C STRICT;
COMMENT ON FUNCTION quantadb_mm.lock_table IS 'LOCK ONLY, without looking up a name';

CREATE OR REPLACE FUNCTION quantadb_mm.drop_triggers(relation oid) RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_drop_triggers' LANGUAGE C STRICT;
COMMENT ON FUNCTION quantadb_mm.drop_triggers IS 'drop the two triggers of a shared table, if it has them';

CREATE OR REPLACE FUNCTION quantadb_mm.lock_key(class regclass, key int, exclusive bool, wait bool) RETURNS bool
AS 'MODULE_PATHNAME', 'qdb_sql_lock_key' LANGUAGE C STRICT;
COMMENT ON FUNCTION quantadb_mm.lock_key IS 'take an advisory lock that no user can take, until the transaction ends';

CREATE OR REPLACE FUNCTION quantadb_mm.is_own(transaction xid) RETURNS bool
AS 'MODULE_PATHNAME', 'qdb_sql_is_own_xid' LANGUAGE C STRICT;
COMMENT ON FUNCTION quantadb_mm.is_own IS 'whether this is the current transaction, or one of its subtransactions';

-- Any role can name any sequence in a default.  check_defaults() guards the defaults of shared tables.
CREATE OR REPLACE FUNCTION quantadb_mm.may_shape(relation oid, sequence oid) RETURNS bool
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, pg_temp SET plan_cache_mode = force_generic_plan AS $$
BEGIN
	RETURN (
		SELECT CASE WHEN pg_has_role(c.relowner, s.relowner, 'USAGE') THEN true
			ELSE has_sequence_privilege(c.relowner, s.oid, 'USAGE, UPDATE')
				AND EXISTS (SELECT FROM quantadb_mm.tables t WHERE t.relation IN (SELECT quantadb_mm.leaves($1))) END
		FROM pg_class c, pg_class s WHERE c.oid = $1 AND s.oid = $2 AND s.relkind = 'S');
END
$$;
COMMENT ON FUNCTION quantadb_mm.may_shape IS 'whether the columns and rows of a table count for a sequence''s range';

CREATE OR REPLACE FUNCTION quantadb_mm.drawing_columns(relation oid) RETURNS TABLE (column_name name, sequence oid, is_new bool)
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT attname, seqrelid, quantadb_mm.is_own(f.xmin)
	FROM pg_attrdef f JOIN pg_attribute ON (attrelid, attnum) = (adrelid, adnum)
		JOIN pg_depend d ON (classid, objid) = (f.tableoid, f.oid) AND refclassid = 'pg_class'::regclass
		JOIN pg_sequence ON seqrelid = refobjid
	WHERE adrelid = $1
$$;
COMMENT ON FUNCTION quantadb_mm.drawing_columns IS 'the sequences in the defaults of a table';

-- A shared table decides the bounds and the position of its sequences.  A further partition changes neither.
CREATE OR REPLACE FUNCTION quantadb_mm.check_defaults(relation oid, role oid) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	lineage oid[] := ARRAY(SELECT $1 UNION SELECT pg_partition_ancestors($1)::oid);
	attached bool := EXISTS (SELECT FROM pg_inherits WHERE inhrelid = ANY (lineage) AND quantadb_mm.is_own(xmin));
	foreign_sequence regclass;
BEGIN
	SELECT c.sequence INTO foreign_sequence
	FROM unnest(lineage) member, quantadb_mm.drawing_columns(member) c JOIN pg_class s ON s.oid = c.sequence
	WHERE (c.is_new OR attached) AND NOT pg_has_role($2, s.relowner, 'USAGE') AND NOT EXISTS (
		SELECT FROM unnest(lineage) ancestor, quantadb_mm.drawing_columns(ancestor) a, quantadb_mm.leaves(ancestor) leaf
			JOIN quantadb_mm.tables t ON t.relation = leaf
		WHERE (a.column_name, a.sequence) = (c.column_name, c.sequence) AND NOT a.is_new
			AND NOT quantadb_mm.is_own(t.xmin));
	IF FOUND THEN
		RAISE insufficient_privilege USING MESSAGE = format('must be owner of sequence %s', foreign_sequence),
			DETAIL = format('Shared table %s would decide the bounds of that sequence.', $1::regclass),
			HINT = 'Run the command as a role that has the privileges of both owners.';
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.check_defaults IS 'refuse a new use of a sequence that the role does not own';

-- Users can create functions in the extension's schema.  A better match for the arguments would run in place of ours.
CREATE OR REPLACE FUNCTION quantadb_mm.check_namesakes(functions oid[]) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	namesake regprocedure;
BEGIN
	SELECT other.oid INTO namesake
	FROM pg_extension e JOIN pg_proc other ON other.pronamespace = e.extnamespace
		JOIN pg_roles r ON r.oid = other.proowner
		JOIN pg_proc ours ON (ours.proname, ours.pronamespace) = (other.proname, other.pronamespace)
		JOIN pg_depend d ON (classid, objid, refobjid, deptype) = (ours.tableoid, ours.oid, e.oid, 'e')
	WHERE extname = 'quantadb_multimaster' AND other.oid = ANY (functions) AND NOT rolsuper
		AND other.proowner <> ours.proowner;
	IF FOUND THEN
		RAISE duplicate_function USING
			MESSAGE = format('function %s has the name of a function of extension quantadb_multimaster', namesake),
			DETAIL = 'A superuser could call it by mistake.', HINT = 'Give it another name or schema.';
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.check_namesakes IS 'raise an error if one of these functions overloads one of ours';

CREATE OR REPLACE FUNCTION quantadb_mm.check_rights() RETURNS event_trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off AS $$
DECLARE
	command jsonb := quantadb_mm.command();
	functions oid[] := ARRAY(SELECT objid FROM pg_event_trigger_ddl_commands() WHERE classid = 'pg_proc'::regclass);
	affected oid[];
BEGIN
	IF functions <> '{}' THEN
		PERFORM quantadb_mm.check_namesakes(functions);
	END IF;
	IF command -> 'superuser' = 'false' AND NOT command ? 'entry' THEN
		affected := quantadb_mm.affected_tables();
		PERFORM quantadb_mm.check_defaults(c.oid, (SELECT oid FROM pg_roles WHERE rolname = command ->> 'role'))
		FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
		WHERE c.oid = ANY (affected) AND relkind IN ('r', 'p') AND relpersistence = 'p'
			AND (c.oid IN (SELECT relation FROM quantadb_mm.tables)
				OR nspname IN (SELECT name FROM quantadb_mm.active_schemas));
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.check_rights IS 'refuse DDL through which a role would use the rights of QuantaDB';

-- Any role can run some commands, such as a GRANT without effect, and one that fails in a peer holds the schema's
-- changes.  Only an owner can drop something, and may own nothing afterward.
CREATE OR REPLACE FUNCTION quantadb_mm.check_standing(tag text, role name, schema text) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET jit = off AS $$
DECLARE
	space pg_namespace := (SELECT n FROM pg_namespace n WHERE nspname = $3);
BEGIN
	IF starts_with(tag, 'DROP ') OR has_schema_privilege($2, space.oid, 'CREATE')
		OR pg_has_role($2, space.nspowner, 'MEMBER') THEN
		RETURN;
	ELSIF NOT EXISTS (
		SELECT FROM pg_depend d JOIN pg_shdepend o USING (classid, objid) JOIN pg_database b ON b.oid = o.dbid
		WHERE (d.refclassid, d.refobjid, d.deptype) = ('pg_namespace'::regclass, space.oid, 'n')
			AND classid <> 'pg_extension'::regclass AND datname = current_database()
			AND CASE o.deptype WHEN 'o' THEN pg_has_role($2, o.refobjid, 'MEMBER') END
	) THEN
		RAISE insufficient_privilege USING MESSAGE = format('permission denied to replicate DDL in schema "%s"', $3),
			DETAIL = 'The role must have the CREATE privilege on the schema, or own an object in it.';
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.check_standing IS 'raise an error unless a role may add to the log of a schema';

-- The history of this region's writes.
--
-- A version's entry claims to include all earlier writes under its name.  A database that has been
-- restored, recovered or copied can lack some, so it writes under another name.  It also refuses writes
-- until it has its peers' copies, because its clients would decide on the basis of outdated rows.

CREATE OR REPLACE FUNCTION quantadb_mm.place() RETURNS text
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT concat_ws(' ',
		CASE WHEN id <> 'none' THEN id ELSE (pg_control_system()).system_identifier || '/' ||
			CASE WHEN pg_is_in_recovery() THEN '' ELSE left(pg_walfile_name(pg_current_wal_lsn()), 8) END END,
		(SELECT oid FROM pg_database WHERE datname = current_database()), 'quantadb_mm.tables'::regclass::oid)
	FROM quantadb_mm.cluster()
$$;
COMMENT ON FUNCTION quantadb_mm.place IS 'changes whenever this database is restored, recovered or copied';

CREATE OR REPLACE FUNCTION quantadb_mm.is_original(place text) RETURNS bool
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT coalesce(regexp_replace(place, '/\w*', '') = regexp_replace(quantadb_mm.place(), '/\w*', ''), false)
$$;
COMMENT ON FUNCTION quantadb_mm.is_original IS
	'whether a place is this database of this cluster, perhaps before a forced switchover';

-- See qdb_writer_is_of() in core/multimaster/row_version.c.
CREATE OR REPLACE FUNCTION quantadb_mm.writer_name(seed text) RETURNS text
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT left(region, n) || '#' || left(quantadb_mm.digest(seed), 8)
	FROM quantadb_mm.local, generate_series(54, 1, -1) n WHERE octet_length(left(region, n)) <= 54
	ORDER BY n DESC LIMIT 1
$$;
COMMENT ON FUNCTION quantadb_mm.writer_name IS 'a name under which this region can write';

CREATE OR REPLACE FUNCTION quantadb_mm.writer(t quantadb_mm.tables) RETURNS text
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT CASE WHEN t.place = quantadb_mm.place() THEN t.writer
		ELSE quantadb_mm.writer_name(concat(t.writer, quantadb_mm.place())) END
$$;
COMMENT ON FUNCTION quantadb_mm.writer IS 'the name under which this region writes a shared table now';

CREATE OR REPLACE FUNCTION quantadb_mm.writers_of(table_id int) RETURNS jsonb
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT coalesce(jsonb_object_agg(writer, region), '{}') FROM quantadb_mm.writers w WHERE w.table_id = $1
$$;
COMMENT ON FUNCTION quantadb_mm.writers_of IS 'the known writers of a table, with their regions';

CREATE OR REPLACE FUNCTION quantadb_mm.note_writers(table_id int, writers jsonb) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	INSERT INTO quantadb_mm.writers SELECT $1, key, value FROM jsonb_each_text($2) ON CONFLICT DO NOTHING
$$;
COMMENT ON FUNCTION quantadb_mm.note_writers IS 'add to the known writers of a table';

CREATE OR REPLACE FUNCTION quantadb_mm.has_forgotten(t quantadb_mm.tables, writers jsonb) RETURNS bool
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT EXISTS (SELECT FROM jsonb_each_text(writers)
		WHERE value = (SELECT region FROM quantadb_mm.local) AND key <> quantadb_mm.writer(t)
			AND NOT quantadb_mm.writers_of(t.id) ? key)
$$;
COMMENT ON FUNCTION quantadb_mm.has_forgotten IS
	'whether a peer''s writers of a table include one of this region that it does not know';

-- Our own writer becomes known at the end of an exchange.
CREATE OR REPLACE FUNCTION quantadb_mm.lacks_own_writes(t quantadb_mm.tables, theirs jsonb) RETURNS bool
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT EXISTS (SELECT FROM jsonb_each_text(theirs -> 'writers' -> t.name)
		WHERE value = (SELECT region FROM quantadb_mm.local)
			AND NOT quantadb_mm.writers_of(t.id) ?& ARRAY[key, quantadb_mm.writer(t)])
$$;
COMMENT ON FUNCTION quantadb_mm.lacks_own_writes IS
	'whether a peer has received a table from an earlier database of this region';

-- A partitioned table carries the foreign keys of its partitions.  Those to home tables do not count.
CREATE OR REPLACE FUNCTION quantadb_mm.family(name text) RETURNS SETOF text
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

CREATE OR REPLACE FUNCTION quantadb_mm.block_writes(t quantadb_mm.tables, peer text) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	INSERT INTO quantadb_mm.exchanges (table_id, peer, blocks_writes) VALUES (t.id, $2, true)
	ON CONFLICT (table_id, peer) DO UPDATE SET token = NULL, receiving = true, sending = true, blocks_writes = true;
	SELECT quantadb_mm.reload();
$$;
COMMENT ON FUNCTION quantadb_mm.block_writes IS
	'refuse writes to a table until the next exchange of copies with a peer has ended';

-- A foreign key is checked against local rows only, so the tables that it connects wait for each other,
-- also for those that this region has yet to share.
CREATE OR REPLACE FUNCTION quantadb_mm.await_family(t quantadb_mm.tables, peer text, theirs jsonb) RETURNS void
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
CREATE OR REPLACE FUNCTION quantadb_mm.stop_awaiting(schema_key text) RETURNS void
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

CREATE OR REPLACE FUNCTION quantadb_mm.awaited_peer(t quantadb_mm.tables) RETURNS text
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT coalesce((SELECT min(name) FROM quantadb_mm.peers WHERE place IS DISTINCT FROM quantadb_mm.place()),
		(SELECT min(value) FROM jsonb_each_text(t.awaits)),
		(SELECT min(peer) FROM quantadb_mm.exchanges JOIN quantadb_mm.tables ON id = table_id
			WHERE blocks_writes AND name IN (SELECT quantadb_mm.family(t.name))))
$$;
COMMENT ON FUNCTION quantadb_mm.awaited_peer IS
	'a peer whose copy must arrive before a table accepts writes; null if there is none';

-- A sequence keeps its step, which the user may have chosen to keep the regions apart.  Deleted keys count as used.
CREATE OR REPLACE FUNCTION quantadb_mm.advance_sequences(t quantadb_mm.tables) RETURNS void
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
CREATE OR REPLACE FUNCTION quantadb_mm.note_purge(table_id int, clocks jsonb) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	INSERT INTO quantadb_mm.purged AS p SELECT $1, key, value::bigint FROM jsonb_each_text($2) ORDER BY key
	ON CONFLICT (table_id, writer) DO UPDATE SET clock = greatest(p.clock, excluded.clock)
$$;
COMMENT ON FUNCTION quantadb_mm.note_purge IS 'record the greatest clocks of purged versions';

-- A peer of version 0.3.0 makes no such offer, and its rows are taken as they come.
CREATE OR REPLACE FUNCTION quantadb_mm.missed_purge(table_id int, peer text, writer text, clock bigint) RETURNS bool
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

-- Messages other than single rows.
--
--	kind	meaning							data
--	w		a row							its values; a part of a copy if the message has a target
--	c		a conflict						a row of quantadb_mm.conflicts
--	d		the sender's description		facts, writer, and whether it asks for ours
--	p		deletes have been purged		the greatest clock of each writer
--	u		the table is no longer shared
--	o		an offer to exchange copies		writers, purges, and whether it answers an offer
--	n		a request for the next batch	token, position, and the digest of the sender's own batch
--	m		more batches follow				token, position
--	e		the end of a copy				token
--	f		the sender has finished merging our copy
--	r		a request for a whole copy
--
-- Messages whose "sharing" begins with "home" stay in order with each other, also while they are held.
-- They are of the kinds c, d and u, or of these:
--
--	h		a row of a home table			its values; "version" is a stamp of core/multimaster/home_term.h
--	x		its removal						its key, or all values if it has none; a delete has no target
--	t		a new term						event, home, term; for a move, the previous term and sequence_positions()
--	z		the end of fences				token
--	l		an entry of a schema's log		see quantadb_mm.append()
--	a		an entry has been applied		number
--
-- Version 0.3.0 knows w, c, o and r, and ignores an offer's data.  Only that version sends r.  It also
-- ignores the empty target, which therefore addresses all peers of a later version.

CREATE OR REPLACE FUNCTION quantadb_mm.send_message(target text, kind "char", name text, data jsonb DEFAULT NULL) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
	PERFORM quantadb_mm.send(l.region, $1, $2, t.name, t.sharing, NULL, $4)
	FROM quantadb_mm.tables t, quantadb_mm.local l WHERE t.name = $3;
	IF NOT FOUND THEN
		RAISE undefined_table USING MESSAGE = format('table "%s" is not shared', $3);
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.send_message(text, "char", text, jsonb) IS 'send a message about a shared table';

CREATE OR REPLACE FUNCTION quantadb_mm.send_description(t quantadb_mm.tables, asks bool) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT quantadb_mm.send_message('', 'd', t.name,
		jsonb_build_object('facts', facts, 'writer', quantadb_mm.writer(t), 'asks', asks))
	FROM quantadb_mm.descriptions WHERE table_id = t.id
$$;
COMMENT ON FUNCTION quantadb_mm.send_description IS 'tell the peers what our later changes of a table are changes of';

CREATE OR REPLACE FUNCTION quantadb_mm.record_description(t quantadb_mm.tables, origin text, data jsonb) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	INSERT INTO quantadb_mm.pairs (table_id, peer, facts) SELECT t.id, name, data -> 'facts' FROM quantadb_mm.peers
	WHERE name = origin
	ON CONFLICT (table_id, peer) DO UPDATE SET facts = excluded.facts;
	SELECT quantadb_mm.note_writers(t.id, jsonb_build_object(data ->> 'writer', origin)) WHERE t.kind <> 'home';
	SELECT quantadb_mm.send_description(t, false) WHERE (data -> 'asks')::bool;
$$;
COMMENT ON FUNCTION quantadb_mm.record_description IS
	'record a peer''s description of a table, and answer it if asked to';

-- An error here holds the peer's later changes of the table.
CREATE OR REPLACE FUNCTION quantadb_mm.receive_description(t quantadb_mm.tables, origin text, data jsonb) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	mismatch text := quantadb_mm.mismatch((SELECT facts FROM quantadb_mm.descriptions WHERE table_id = t.id),
		data -> 'facts');
BEGIN
	IF mismatch IS NOT NULL THEN
		RAISE invalid_table_definition USING
			MESSAGE = format('shared table %s differs in region "%s": %s', t.relation, origin, mismatch),
			HINT = 'Drop the column in all regions, or widen it here too. Replication then continues.';
	END IF;
	PERFORM quantadb_mm.record_description(t, origin, data);
END
$$;
COMMENT ON FUNCTION quantadb_mm.receive_description IS
	'record a peer''s description of a table, or raise an error if its values would mean something else here';

CREATE OR REPLACE FUNCTION quantadb_mm.count_conflict() RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_count_conflict' LANGUAGE C;
COMMENT ON FUNCTION quantadb_mm.count_conflict() IS 'increment the metric of conflicts';

CREATE OR REPLACE FUNCTION quantadb_mm.store_conflict(conflict quantadb_mm.conflicts) RETURNS bool
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
	INSERT INTO quantadb_mm.conflicts SELECT (conflict).* ON CONFLICT DO NOTHING;
	IF NOT FOUND THEN
		RETURN false;
	END IF;
	PERFORM quantadb_mm.count_conflict();
	RETURN true;
END
$$;
COMMENT ON FUNCTION quantadb_mm.store_conflict(quantadb_mm.conflicts) IS 'store a conflict unless it is known';

-- A region that receives a later write first does not detect the conflict, so the others tell it.
-- A jsonb value has at most 256 MB, and the message has both rows.
CREATE OR REPLACE FUNCTION quantadb_mm.record_conflict(
	table_name text, key text, lost_region text, lost_at timestamptz, lost_row jsonb,
	won_region text, won_at timestamptz, won_row jsonb) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	conflict quantadb_mm.conflicts :=
		(table_name, key, lost_region, lost_at, lost_row, won_region, won_at, won_row, clock_timestamp());
BEGIN
	IF pg_column_size(lost_row)::bigint + pg_column_size(won_row) > 200 * 1024 * 1024 THEN
		conflict.won_row := key::jsonb;
	END IF;
	IF quantadb_mm.store_conflict(conflict) THEN
		PERFORM quantadb_mm.send_message(NULL, 'c', table_name, to_jsonb(conflict));
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.record_conflict(text, text, text, timestamptz, jsonb, text, timestamptz, jsonb)
	IS 'store a conflict that was detected here, and send it to the peers';

CREATE OR REPLACE FUNCTION quantadb_mm.receive_message(origin text, kind "char", name text, data jsonb) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	t quantadb_mm.tables := (SELECT s FROM quantadb_mm.tables s WHERE s.name = $3);
	exchange quantadb_mm.exchanges := (
		SELECT e FROM quantadb_mm.exchanges e
		WHERE table_id = t.id AND peer = origin AND token::text = data ->> 'token');
BEGIN
	CASE kind
	WHEN 'c' THEN
		PERFORM quantadb_mm.store_conflict(jsonb_populate_record(NULL::quantadb_mm.conflicts, data));
	WHEN 'd' THEN
		PERFORM quantadb_mm.receive_description(t, origin, data);
	WHEN 'p' THEN
		PERFORM quantadb_mm.note_purge(t.id, data);
	WHEN 'u' THEN
		PERFORM quantadb_mm.forget_pair(t, origin);
	WHEN 'o' THEN
		PERFORM quantadb_mm.receive_offer(t, origin, data);
	WHEN 'n' THEN
		PERFORM quantadb_mm.answer_request(t, origin, data);
	WHEN 'm' THEN
		PERFORM quantadb_mm.request_batch(t, origin, data) WHERE exchange.token IS NOT NULL;
	WHEN 'e' THEN
		IF exchange.lacks_held THEN
			PERFORM quantadb_mm.send_offer(t, origin, false);
		ELSIF exchange.token IS NOT NULL THEN
			PERFORM quantadb_mm.send_message(origin, 'f', name);
			PERFORM quantadb_mm.advance_exchange(t, origin, true, false);
		END IF;
	WHEN 'f' THEN
		PERFORM quantadb_mm.advance_exchange(t, origin, false, true);
	WHEN 'r' THEN
		-- The peer's copy was in the same transaction.
		PERFORM quantadb_mm.send_copy(origin, name);
		PERFORM quantadb_mm.advance_exchange(t, origin, true, true);
	ELSE
		RAISE protocol_violation USING
			MESSAGE = format('unrecognized message type "%s" from region "%s"', kind, origin),
			HINT = 'Update extension quantadb_multimaster in this region.';
	END CASE;
END
$$;
COMMENT ON FUNCTION quantadb_mm.receive_message(text, "char", text, jsonb) IS 'process a message that is not a row';

-- Exchanging copies of a table.
--
-- After an offer and its answer, each region requests the other's copy batch by batch.  Every step is a
-- message and a short transaction of an apply worker, so a copy survives failovers, and cannot outrun
-- its receiver.  A write that a batch misses has a greater version, and arrives by itself.
--
-- A position has a part (deleted keys, rows, conflicts) and the last key sent.

CREATE OR REPLACE FUNCTION quantadb_mm.send_offer(t quantadb_mm.tables, target text, answers bool) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT quantadb_mm.send_description(t, false);
	SELECT quantadb_mm.send_message(target, 'o', t.name,
		jsonb_build_object('answers', answers, 'writers', quantadb_mm.writers_of(t.id),
		'purged', (SELECT coalesce(jsonb_object_agg(writer, clock), '{}') FROM quantadb_mm.purged
			WHERE table_id = t.id)));
$$;
COMMENT ON FUNCTION quantadb_mm.send_offer IS 'offer a peer, or all, to exchange copies of a table';

CREATE OR REPLACE FUNCTION quantadb_mm.offer(target text) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
	LOCK quantadb_mm.tables IN ROW SHARE MODE;
	PERFORM CASE kind WHEN 'home' THEN quantadb_mm.send_description(t, true)
		ELSE quantadb_mm.send_offer(t, target, false) END
	FROM quantadb_mm.tables t;
END
$$;
COMMENT ON FUNCTION quantadb_mm.offer(text) IS 'offer a peer to exchange copies of all shared tables';

CREATE OR REPLACE FUNCTION quantadb_mm.receive_offer(t quantadb_mm.tables, origin text, data jsonb) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	series uuid := gen_random_uuid();
BEGIN
	IF data IS NULL THEN
		-- Version 0.3.0 marks the end of its copy only if that answers an offer.
		PERFORM quantadb_mm.send_copy(origin, t.name);
		PERFORM quantadb_mm.send_offer(t, origin, false);
		RETURN;
	END IF;
	PERFORM quantadb_mm.block_writes(t, name) FROM quantadb_mm.peers
	WHERE name = origin AND quantadb_mm.has_forgotten(t, data -> 'writers');
	INSERT INTO quantadb_mm.exchanges (table_id, peer, token, offer, lacks_held)
	SELECT t.id, name, series, data, EXISTS (SELECT FROM quantadb_mm.holds WHERE peer = origin AND table_name = t.name)
	FROM quantadb_mm.peers WHERE name = origin
	ON CONFLICT (table_id, peer) DO UPDATE
		SET token = series, offer = data, receiving = true, sending = true, lacks_held = excluded.lacks_held;
	IF NOT (data -> 'answers')::bool THEN
		PERFORM quantadb_mm.send_offer(t, origin, true);
	END IF;
	PERFORM quantadb_mm.request_batch(t, origin,
		jsonb_build_object('token', series, 'position', '{"part": "deleted"}'::jsonb));
END
$$;
COMMENT ON FUNCTION quantadb_mm.receive_offer IS 'start to request a peer''s copy, from its beginning';

CREATE OR REPLACE FUNCTION quantadb_mm.batch_after(name text, key jsonb) RETURNS quantadb_mm.scanned_row[]
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT ARRAY(SELECT r FROM quantadb_mm.scan(name, key, 5000) r)
$$;
COMMENT ON FUNCTION quantadb_mm.batch_after IS 'the rows of one batch';

CREATE OR REPLACE FUNCTION quantadb_mm.batch_digest(batch quantadb_mm.scanned_row[]) RETURNS text
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT quantadb_mm.digest(string_agg(data::text || encode(version, 'hex'), '')) FROM unnest(batch)
$$;
COMMENT ON FUNCTION quantadb_mm.batch_digest IS
	'equal in two regions if they have the same rows and versions; null if there are none';

CREATE OR REPLACE FUNCTION quantadb_mm.request_batch(t quantadb_mm.tables, peer text, request jsonb) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT quantadb_mm.send_message(peer, 'n', t.name,
		request || jsonb_build_object('digest', CASE request -> 'position' ->> 'part'
		WHEN 'rows'
			THEN quantadb_mm.batch_digest(quantadb_mm.batch_after(t.name, request -> 'position' -> 'after')) END))
$$;
COMMENT ON FUNCTION quantadb_mm.request_batch IS 'ask a peer for the batch at a position, unless it equals ours';

-- The next three functions send one batch, and return the position after it; null if their part has ended.
-- Their statements must follow an index whatever the statistics say, or a copy takes quadratic time.
CREATE OR REPLACE FUNCTION quantadb_mm.send_deleted(t quantadb_mm.tables, target text, after jsonb) RETURNS jsonb
LANGUAGE sql SET search_path = pg_catalog, pg_temp SET enable_sort = off SET jit = off AS $$
	SELECT CASE WHEN count(*) = 20000 THEN to_jsonb(max(key)) END
	FROM (SELECT key, CASE WHEN NOT live
		THEN quantadb_mm.send(l.region, target, 'w', t.name, t.sharing, version, coalesce(long_key, key)::jsonb) END
		FROM (SELECT * FROM quantadb_mm.versions WHERE table_id = t.id AND key > coalesce(after #>> '{}', '')
			ORDER BY key LIMIT 20000) v,
			quantadb_mm.local l) sent
$$;
COMMENT ON FUNCTION quantadb_mm.send_deleted IS 'send the deleted keys among the next versions of a table';

CREATE OR REPLACE FUNCTION quantadb_mm.send_rows(t quantadb_mm.tables, target text, after jsonb, their_digest text) RETURNS jsonb
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	batch quantadb_mm.scanned_row[] := quantadb_mm.batch_after(t.name, after);
	origin text := quantadb_mm.region_name();
BEGIN
	IF their_digest IS NULL OR their_digest IS DISTINCT FROM quantadb_mm.batch_digest(batch) THEN
		PERFORM CASE WHEN live THEN quantadb_mm.send(origin, target, 'w', t.name, t.sharing, version, data)
			ELSE quantadb_mm.repair(t.name, data) END
		FROM unnest(batch);
	END IF;
	RETURN CASE WHEN (batch[cardinality(batch)]).more THEN (batch[cardinality(batch)]).key::jsonb END;
END
$$;
COMMENT ON FUNCTION quantadb_mm.send_rows IS 'send the next rows of a table, unless the peer has the same';

CREATE OR REPLACE FUNCTION quantadb_mm.send_conflicts(t quantadb_mm.tables, target text, after jsonb) RETURNS jsonb
LANGUAGE sql SET search_path = pg_catalog, pg_temp SET enable_sort = off SET jit = off AS $$
	SELECT CASE WHEN count(*) >= 1000 THEN to_jsonb(max(hash)) END
	FROM (SELECT hashtextextended(key, 0) AS hash, quantadb_mm.send_message(target, 'c', t.name, to_jsonb(c))
		FROM (SELECT * FROM quantadb_mm.conflicts
			WHERE table_name = t.name AND hashtextextended(key, 0) > coalesce(after::bigint, '-9223372036854775808')
			ORDER BY hashtextextended(key, 0) FETCH FIRST 1000 ROWS WITH TIES) c) sent
$$;
COMMENT ON FUNCTION quantadb_mm.send_conflicts IS 'send the next conflicts of a table';

CREATE OR REPLACE FUNCTION quantadb_mm.send_batch(t quantadb_mm.tables, target text, start jsonb, their_digest text) RETURNS jsonb
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	parts text[] := '{deleted, rows, conflicts}';
	part text;
	after jsonb := start -> 'after';
BEGIN
	FOREACH part IN ARRAY parts[array_position(parts, start ->> 'part'):] LOOP
		after := CASE part
			WHEN 'deleted' THEN quantadb_mm.send_deleted(t, target, after)
			WHEN 'rows' THEN quantadb_mm.send_rows(t, target, after, their_digest)
			ELSE quantadb_mm.send_conflicts(t, target, after) END;
		IF after IS NOT NULL THEN
			RETURN jsonb_build_object('part', part, 'after', after);
		END IF;
	END LOOP;
	RETURN NULL;
END
$$;
COMMENT ON FUNCTION quantadb_mm.send_batch IS
	'send a copy from a position until a batch is full; returns the next position, or null';

CREATE OR REPLACE FUNCTION quantadb_mm.answer_request(t quantadb_mm.tables, origin text, request jsonb) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	next jsonb := quantadb_mm.send_batch(t, origin, request -> 'position', request ->> 'digest');
BEGIN
	PERFORM quantadb_mm.send_message(origin, CASE WHEN next IS NULL THEN 'e' ELSE 'm' END::"char", t.name,
		jsonb_build_object('token', request -> 'token', 'position', next));
END
$$;
COMMENT ON FUNCTION quantadb_mm.answer_request IS 'send the batch that a peer asks for';

-- For a peer of version 0.3.0.  Rows and versions are read under one snapshot.  A later write has a greater
-- version, so it does not matter whether it reaches the peer before or after the copy.
CREATE OR REPLACE FUNCTION quantadb_mm.send_copy(target text, name text) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	t quantadb_mm.tables := (SELECT s FROM quantadb_mm.tables s WHERE s.name = $2);
	next jsonb := '{"part": "deleted"}';
BEGIN
	WHILE next IS NOT NULL LOOP
		next := quantadb_mm.send_batch(t, target, next, NULL);
	END LOOP;
END
$$;
COMMENT ON FUNCTION quantadb_mm.send_copy(text, text) IS
	'send a peer all rows, deleted keys and conflicts of a shared table';

-- Writes wait for both directions, because the peer answers our outdated rows with the deletes that it has purged.
CREATE OR REPLACE FUNCTION quantadb_mm.advance_exchange(t quantadb_mm.tables, peer text, received bool, sent bool) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	exchange quantadb_mm.exchanges;
BEGIN
	UPDATE quantadb_mm.exchanges e SET receiving = receiving AND NOT received, sending = sending AND NOT sent
	WHERE table_id = t.id AND e.peer = $2 RETURNING * INTO exchange;
	IF NOT FOUND OR exchange.receiving OR exchange.sending THEN
		RETURN;
	END IF;
	PERFORM quantadb_mm.note_purge(t.id, exchange.offer -> 'purged');
	PERFORM quantadb_mm.note_writers(t.id, jsonb_build_object(quantadb_mm.writer(t),
		quantadb_mm.region_name()) || coalesce(exchange.offer -> 'writers', '{}'));
	UPDATE quantadb_mm.pairs p SET position = NULL, found = 0, differing = 0, resting_since = now()
	WHERE table_id = t.id AND p.peer = $2;
	PERFORM quantadb_mm.end_exchange(t, peer);

	-- Our forgotten writes may have reached only some peers, and come back after the others had our copy.
	IF exchange.blocks_writes
		AND (SELECT count(*) > 1 AND every(place IS NOT DISTINCT FROM quantadb_mm.place()) FROM quantadb_mm.peers)
		AND NOT EXISTS (SELECT FROM quantadb_mm.exchanges WHERE table_id = t.id AND blocks_writes) THEN
		PERFORM quantadb_mm.send_offer(t, NULL, false);
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.advance_exchange IS 'record that one direction of an exchange has ended';

CREATE OR REPLACE FUNCTION quantadb_mm.end_exchange(t quantadb_mm.tables, peer text) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	WITH ended AS (DELETE FROM quantadb_mm.exchanges e WHERE table_id = t.id AND e.peer = $2 RETURNING blocks_writes)
	SELECT quantadb_mm.advance_sequences(t), quantadb_mm.continue_sequences(t) FROM ended WHERE blocks_writes;
	SELECT quantadb_mm.reload();
$$;
COMMENT ON FUNCTION quantadb_mm.end_exchange IS 'stop waiting for a peer''s copy of a table';

-- Missed DDL can come from any peer.
CREATE OR REPLACE FUNCTION quantadb_mm.forget_pair(t quantadb_mm.tables, peer text) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	UPDATE quantadb_mm.pairs p SET facts = '{}', position = NULL, found = 0, differing = 0, failure = NULL
	WHERE table_id = t.id AND p.peer = $2;
	UPDATE quantadb_mm.tables SET awaits = awaits - ARRAY(SELECT key FROM jsonb_each_text(awaits)
		WHERE CASE WHEN key LIKE 'schema %' THEN NOT EXISTS (SELECT FROM quantadb_mm.peers) ELSE value = $2 END)
	WHERE id = t.id AND awaits <> '{}';
	SELECT quantadb_mm.end_exchange(t, peer);
$$;
COMMENT ON FUNCTION quantadb_mm.forget_pair IS 'record that a peer no longer shares a table';

-- Changes that could not be applied.  multimaster/receive.c begins a hold, and adds to it.

CREATE OR REPLACE FUNCTION quantadb_mm.queue(name text, sharing text) RETURNS text
LANGUAGE sql IMMUTABLE RETURN CASE WHEN pg_catalog.starts_with(sharing, 'home') THEN '*' ELSE name END;
COMMENT ON FUNCTION quantadb_mm.queue IS 'the name under which a message is held';

CREATE OR REPLACE FUNCTION quantadb_mm.hold(peer text, name text, sharing text, error text, hint text, data jsonb) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	queue text := quantadb_mm.queue(name, sharing);
BEGIN
	INSERT INTO quantadb_mm.holds (peer, table_name, family, subject, failures, error, hint, data)
	SELECT $1, queue, queue, $2, 1, $4, $5, $6
	UNION ALL
	SELECT $1, member, queue, NULL, 0, NULL, NULL, NULL FROM quantadb_mm.family(queue) member WHERE member <> queue
	ON CONFLICT DO NOTHING;
	PERFORM quantadb_mm.wake_worker();
	RAISE WARNING 'holding the changes of shared table % from peer "%"', quantadb_mm.current_name(name), peer
		USING DETAIL = error,
			HINT = coalesce(hint, 'See quantadb_peers. Remove the cause, or call quantadb_discard_change().');
END
$$;
COMMENT ON FUNCTION quantadb_mm.hold IS
	'begin to hold a peer''s changes of a table, and of those that foreign keys connect with it';

-- See multimaster/receive.c, which counts the same 200 bytes for the other columns and the index.
CREATE OR REPLACE FUNCTION quantadb_mm.held_bytes(peer text) RETURNS bigint
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp SET jit = off AS $$
	SELECT coalesce(sum(200 + coalesce(pg_column_size(data), 0)), 0) FROM quantadb_mm.held h WHERE h.peer = $1
$$;
COMMENT ON FUNCTION quantadb_mm.held_bytes IS 'the approximate size of the held changes of a peer';

CREATE OR REPLACE FUNCTION quantadb_mm.apply_held(messages refcursor) RETURNS quantadb_mm.failure
AS 'MODULE_PATHNAME', 'qdb_sql_apply_held' LANGUAGE C STRICT;
COMMENT ON FUNCTION quantadb_mm.apply_held IS 'apply all messages of a cursor, or none';

CREATE OR REPLACE FUNCTION quantadb_mm.release(peer text, families text[], first xid8, last xid8) RETURNS quantadb_mm.failure
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	messages refcursor;
	failure quantadb_mm.failure;
BEGIN
	OPEN messages NO SCROLL FOR
		SELECT h.peer, target, kind, table_name, sharing, version, data, id FROM quantadb_mm.held h
		WHERE h.peer = $1 AND family = ANY (families) AND transaction BETWEEN first AND last ORDER BY transaction, id;
	failure := quantadb_mm.apply_held(messages);
	CLOSE messages;
	IF failure.id IS NULL THEN
		DELETE FROM quantadb_mm.held h
		WHERE h.peer = $1 AND family = ANY (families) AND transaction BETWEEN first AND last;
	END IF;
	RETURN failure;
END
$$;
COMMENT ON FUNCTION quantadb_mm.release IS 'apply and delete some held transactions, or return why that fails';

-- A later transaction can bring the missing parent, or remove the child.  So can a part of the same one that
-- is held under another name.
CREATE OR REPLACE FUNCTION quantadb_mm.release_references(peer text, family text) RETURNS bool
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	families text[] := ARRAY(SELECT h.family FROM quantadb_mm.holds h
		WHERE h.peer = $1 AND (h.family = $2 OR code = '23503') FOR NO KEY UPDATE SKIP LOCKED);
	last xid8 := (SELECT max(transaction) FROM quantadb_mm.held h WHERE h.peer = $1 AND h.family = ANY (families));
	failure quantadb_mm.failure;
BEGIN
	FOR attempt IN 1 .. 3 LOOP
		failure := quantadb_mm.release(peer, families, '0', last);
		IF failure.id IS NULL THEN
			RETURN true;
		END IF;
		last := (SELECT max(transaction) FROM quantadb_mm.held h WHERE h.peer = $1 AND h.family = ANY (families)
			AND transaction < (SELECT transaction FROM quantadb_mm.held f WHERE f.peer = $1 AND f.id = failure.id));
		EXIT WHEN last IS NULL;
	END LOOP;
	RETURN false;
END
$$;
COMMENT ON FUNCTION quantadb_mm.release_references IS
	'after a violation of a foreign key, apply as many held transactions at once as possible';

CREATE OR REPLACE FUNCTION quantadb_mm.note_failure(peer text, family text, first xid8, last xid8, failure quantadb_mm.failure)
RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	UPDATE quantadb_mm.holds h
	SET (subject, code, error, hint, data) = (SELECT f.table_name, failure.code, failure.error, failure.hint, f.data
		WHERE h.table_name IN ('*', f.table_name)),
		failures = failures + (h.table_name IN ('*', f.table_name))::int
	FROM quantadb_mm.held f
	WHERE (h.peer, h.family) = ($1, $2) AND (f.peer, f.family) = ($1, $2) AND f.transaction BETWEEN first AND last
		AND f.id = failure.id
$$;
COMMENT ON FUNCTION quantadb_mm.note_failure IS 'record why a held change cannot be applied';

-- The rows of a copy can collide in a unique index with outdated rows that a later batch replaces.  So
-- after such an error, everything that is held is tried at once.
--
-- An apply worker that adds to a hold has a key-share lock on it.  The hold ends only if nothing is held
-- once those locks are gone.
CREATE OR REPLACE FUNCTION quantadb_mm.retry(peer text, family text, max_transactions int, OUT applied int, OUT failed_id bigint)
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET enable_sort = off SET jit = off AS $$
DECLARE
	began timestamptz := clock_timestamp();
	ending bool := false;
	first xid8;
	last xid8 := '0';
	failure quantadb_mm.failure;
BEGIN
	applied := 0;
	PERFORM FROM quantadb_mm.holds h WHERE (h.peer, h.family) = ($1, $2) FOR NO KEY UPDATE;
	WHILE max_transactions IS NULL OR applied < max_transactions LOOP
		first := (SELECT transaction FROM quantadb_mm.held h WHERE (h.peer, h.family) = ($1, $2) AND transaction > last
			ORDER BY 1 LIMIT 1);
		IF first IS NULL AND ending THEN
			DELETE FROM quantadb_mm.holds h WHERE (h.peer, h.family) = ($1, $2);
			RAISE LOG 'applied all held changes of shared table % from peer "%"', family, peer;
			RETURN;
		ELSIF first IS NULL THEN
			PERFORM FROM quantadb_mm.holds h WHERE (h.peer, h.family) = ($1, $2) FOR UPDATE;
			ending := true;
			CONTINUE;
		END IF;
		last := first;
		failure := quantadb_mm.release(peer, ARRAY[family], first, last);
		IF failure.code = '23505' THEN
			last := (SELECT transaction FROM quantadb_mm.held h WHERE (h.peer, h.family) = ($1, $2)
				ORDER BY 1 DESC LIMIT 1);
			failure := CASE WHEN last > first THEN quantadb_mm.release(peer, ARRAY[family], first, last)
				ELSE failure END;
		ELSIF failure.code = '23503' THEN
			IF quantadb_mm.release_references(peer, family) THEN
				failure := NULL;
				last := '0';
			END IF;
		END IF;
		IF failure.id IS NOT NULL THEN
			PERFORM quantadb_mm.note_failure(peer, family, first, last, failure);
			failed_id := failure.id;
			UPDATE quantadb_mm.holds h
			SET retry_at = clock_timestamp() + greatest(least((began - since) / 10, '10 s'),
				CASE applied WHEN 0 THEN least(10 * (clock_timestamp() - began), '1 min') END)
			WHERE (h.peer, h.family) = ($1, $2);
			RETURN;
		END IF;
		applied := applied + 1;
	END LOOP;
END
$$;
COMMENT ON FUNCTION quantadb_mm.retry IS
	'apply held transactions in order until one fails; end the hold if none is left';

-- Each is a subtransaction, and more than 64 of those would slow down other sessions.  The clock can jump.
CREATE OR REPLACE FUNCTION quantadb_mm.retry_due() RETURNS bigint
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT coalesce(sum(r.applied), 0)
	FROM (SELECT peer, family FROM quantadb_mm.holds
		WHERE retry_at NOT BETWEEN clock_timestamp() AND clock_timestamp() + '2 min'
		GROUP BY 1, 2 ORDER BY 1, 2) due, quantadb_mm.retry(peer, family, 50) r
$$;
COMMENT ON FUNCTION quantadb_mm.retry_due IS
	'one step of the automatic retries; returns the number of transactions applied';

CREATE OR REPLACE FUNCTION quantadb_mm.check_retry(name text) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
	PERFORM quantadb_mm.check_caller(name);
	IF current_setting('transaction_isolation') <> 'read committed' THEN
		RAISE invalid_transaction_state USING
			MESSAGE = 'held changes can be applied only at isolation level READ COMMITTED',
			HINT = 'Run BEGIN ISOLATION LEVEL READ COMMITTED first.';
	ELSIF name NOT IN (SELECT p.name FROM quantadb_mm.peers p UNION SELECT peer FROM quantadb_mm.holds) THEN
		RAISE undefined_object USING
			MESSAGE = format('peer "%s" does not exist', name), HINT = 'The view quantadb_peers lists the peers.';
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.check_retry IS
	'raise an error unless this session can apply the held changes of a peer';

CREATE OR REPLACE FUNCTION @extschema@.quantadb_retry_changes(name text) RETURNS bigint
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET session_replication_role = replica AS $$
DECLARE
	hold quantadb_mm.holds;
BEGIN
	PERFORM quantadb_mm.check_retry(name);
	PERFORM quantadb_mm.retry(name, family, NULL)
	FROM (SELECT DISTINCT family FROM quantadb_mm.holds WHERE peer = name ORDER BY 1) families;
	FOR hold IN SELECT * FROM quantadb_mm.holds WHERE peer = name AND error IS NOT NULL LOOP
		RAISE NOTICE 'changes of shared table % are still held: %', coalesce(hold.subject, hold.table_name), hold.error
			USING HINT = coalesce(hold.hint, 'Remove the cause, or call quantadb_discard_change().');
	END LOOP;
	RETURN (SELECT count(*) FROM quantadb_mm.held WHERE peer = name AND kind IN ('w', 'h', 'x', 'l'));
END
$$;
COMMENT ON FUNCTION @extschema@.quantadb_retry_changes IS
	'apply the held changes of a peer now; returns the number that are still held';

CREATE OR REPLACE FUNCTION @extschema@.quantadb_discard_change(name text, relation regclass) RETURNS bigint
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET session_replication_role = replica AS $$
DECLARE
	t quantadb_mm.tables := (SELECT s FROM quantadb_mm.tables s WHERE s.relation = $2);
	failed_id bigint;
	change quantadb_mm.held;
	key jsonb;
	kept jsonb;
BEGIN
	PERFORM quantadb_mm.check_retry(name);
	IF t.kind = 'home' THEN
		RAISE wrong_object_type USING MESSAGE = format('cannot discard a change of home table %s', relation),
			HINT = 'Remove the cause. If this copy differs from the home''s, call quantadb_resync_peer().';
	END IF;
	SELECT r.failed_id INTO failed_id FROM quantadb_mm.holds h, quantadb_mm.retry(h.peer, h.family, NULL) r
	WHERE h.peer = name AND h.table_name = t.name;
	IF NOT FOUND THEN
		RAISE object_not_in_prerequisite_state USING
			MESSAGE = format('no change of table %s from peer "%s" is held', relation, name),
			HINT = 'The view quantadb_peers shows the table in column held_table.';
	ELSIF failed_id IS NULL THEN
		RAISE NOTICE 'all held changes of table % could be applied, discarding none', relation;
		RETURN @extschema@.quantadb_retry_changes(name);
	END IF;
	DELETE FROM quantadb_mm.held WHERE peer = name AND id = failed_id RETURNING * INTO STRICT change;
	IF change.table_name <> t.name THEN
		RAISE object_not_in_prerequisite_state USING
			MESSAGE = format('the change that fails is one of table %s', change.table_name),
			HINT = 'Tables that foreign keys connect are held together. Name that table.';
	ELSIF change.kind <> 'w' OR change.sharing <> t.sharing THEN
		RAISE object_not_in_prerequisite_state USING
			MESSAGE = format('the changes of table %s are not held because of one row', relation),
			HINT = 'See held_error in quantadb_peers, and remove the cause.';
	END IF;

	key := (SELECT jsonb_object_agg(k, change.data -> k) FROM unnest(t.key) k);
	BEGIN
		kept := (quantadb_mm.fetch(t.name, key)).data;
	EXCEPTION WHEN data_exception OR integrity_constraint_violation THEN
		kept := NULL;				-- no row here can have such a key
	END;
	PERFORM quantadb_mm.record_conflict(t.name, key::text, name, change.held_at,
		(SELECT change.data FROM quantadb_mm.writes(change.version) WHERE live LIMIT 1), quantadb_mm.region_name(),
		clock_timestamp(), kept);
	RAISE NOTICE 'discarded the change of row % of table %', key, relation
		USING HINT =
			'The other regions keep the change. Write the row again there, with values that this region accepts.';
	RETURN @extschema@.quantadb_retry_changes(name);
END
$$;
COMMENT ON FUNCTION @extschema@.quantadb_discard_change IS
	'move the held change that fails into quantadb_conflicts, and apply the others; returns the number that are still held';

-- The home of a table or a schema, and its moves.  core/multimaster/home_term.h explains terms.
--
-- A transaction that writes as the home locks quantadb_mm.homes in ROW SHARE mode.  Whatever takes the
-- home away from this region locks it in EXCLUSIVE mode.

CREATE OR REPLACE FUNCTION quantadb_mm.first_term(era int, seed text) RETURNS text
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT lpad(era::text, 6, '0') || '-' || left(quantadb_mm.digest(seed), 8) || '-00000000'
$$;
COMMENT ON FUNCTION quantadb_mm.first_term IS 'the term with which an era begins';

CREATE OR REPLACE FUNCTION quantadb_mm.may_write(h quantadb_mm.homes) RETURNS bool
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT coalesce(h.region = quantadb_mm.region_name() AND h.place = quantadb_mm.place(), false)
$$;
COMMENT ON FUNCTION quantadb_mm.may_write IS 'whether this region is the home, and has all writes of the earlier homes';

CREATE OR REPLACE FUNCTION quantadb_mm.home_of(name text) RETURNS quantadb_mm.homes
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT h FROM quantadb_mm.homes h WHERE h.name = $1
$$;
COMMENT ON FUNCTION quantadb_mm.home_of IS 'the home of a shared table, or of "schema NAME"; null if it has none';

CREATE OR REPLACE FUNCTION quantadb_mm.current_name(name text) RETURNS text
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT coalesce((SELECT relation::text FROM quantadb_mm.tables t WHERE t.name = $1), $1)
$$;
COMMENT ON FUNCTION quantadb_mm.current_name IS 'what users call the table or schema that is shared under this name';

CREATE OR REPLACE FUNCTION quantadb_mm.send_home(kind "char", name text, data jsonb) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT quantadb_mm.send(quantadb_mm.region_name(), '', kind, name,
		coalesce((SELECT sharing FROM quantadb_mm.tables t WHERE t.name = $2 AND t.kind = 'home'), 'home'), NULL, data)
$$;
COMMENT ON FUNCTION quantadb_mm.send_home IS 'send a message that stays in order with the changes of all home tables';

CREATE OR REPLACE FUNCTION quantadb_mm.send_term(name text, event text, previous text DEFAULT NULL) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT quantadb_mm.send_home('t', name, jsonb_build_object('event', event, 'home', region, 'term', term,
		'previous', previous,
		'sequences', CASE event WHEN 'moved' THEN quantadb_mm.sequence_positions(ARRAY[name]) END))
	FROM quantadb_mm.homes h WHERE h.name = $1
$$;
COMMENT ON FUNCTION quantadb_mm.send_term IS 'tell the peers that a term has been "moved" to, "taken", or "announced"';

CREATE OR REPLACE FUNCTION quantadb_mm.require_copy(name text, doubtful bool) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	UPDATE quantadb_mm.homes h
	SET copy_due = true, doubtful = h.doubtful OR $2, copied = NULL, retry_at = NULL, failure = NULL
	WHERE h.name = $1 AND NOT quantadb_mm.may_write(h);
	SELECT quantadb_mm.reload(), quantadb_mm.wake_worker();
$$;
COMMENT ON FUNCTION quantadb_mm.require_copy IS
	'have the peer worker replace our copy of a home table, or fetch the DDL of a schema';

-- The next home can answer before the commit of hand_over() is visible here.  The lock waits for that.
CREATE OR REPLACE FUNCTION quantadb_mm.home_before(name text, term text) RETURNS quantadb_mm.homes
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	h quantadb_mm.homes := quantadb_mm.home_of(name);
BEGIN
	IF h.term < term AND quantadb_mm.may_write(h) THEN
		LOCK quantadb_mm.homes IN EXCLUSIVE MODE;
		h := quantadb_mm.home_of(name);
	END IF;
	RETURN h;
END
$$;
COMMENT ON FUNCTION quantadb_mm.home_before IS
	'like home_of(), but first stop the writers if this term would take the home from this region';

-- We have not seen every change before this term, so it does not let us write even if it names this region.
CREATE OR REPLACE FUNCTION quantadb_mm.adopt_term(name text, home text, term text) RETURNS bool
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	h quantadb_mm.homes := quantadb_mm.home_before(name, term);
BEGIN
	IF (h.term < term) IS NOT TRUE THEN
		RETURN false;
	ELSIF quantadb_mm.may_write(h) THEN
		RAISE WARNING 'region "%" has taken the home of % from this region', home, quantadb_mm.current_name(name)
			USING HINT = 'Writes that it did not receive will appear in quantadb_conflicts.';
	END IF;
	UPDATE quantadb_mm.homes o SET region = home, term = $3, place = NULL WHERE o.name = $1 AND o.term < $3;
	PERFORM quantadb_mm.require_copy(name, left(h.term, 15) <> left(term, 15));
	RETURN true;
END
$$;
COMMENT ON FUNCTION quantadb_mm.adopt_term IS 'skip to a term if it is later than ours; returns whether it is';

-- A move to this region may still be on its way.
CREATE OR REPLACE FUNCTION quantadb_mm.adopt_terms(theirs jsonb, names text[]) RETURNS bigint
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT count(*) FILTER (WHERE quantadb_mm.adopt_term(h.name, p ->> 'region', p ->> 'term'))
	FROM quantadb_mm.homes h
		LEFT JOIN quantadb_mm.tables t USING (name), LATERAL (SELECT theirs -> 'homes' -> h.name) peer (p)
	WHERE h.name = ANY (names) AND t.since IS NOT DISTINCT FROM theirs -> 'options' -> h.name ->> 'since'
		AND (p ->> 'region' <> quantadb_mm.region_name() OR h.copy_due OR left(p ->> 'term', 15) <> left(h.term, 15))
$$;
COMMENT ON FUNCTION quantadb_mm.adopt_terms IS
	'adopt the later terms in the description of a peer; returns their number';

-- An error holds the sender's later messages until the changes of the previous home have arrived.
CREATE OR REPLACE FUNCTION quantadb_mm.receive_term(name text, data jsonb) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	h quantadb_mm.homes := quantadb_mm.home_before(name, data ->> 'term');
	takes bool := data ->> 'home' = quantadb_mm.region_name() AND NOT h.copy_due;
BEGIN
	IF (h.term < data ->> 'term') IS NOT TRUE THEN
		RETURN;
	ELSIF h.term = data ->> 'previous' THEN
		UPDATE quantadb_mm.homes o SET region = data ->> 'home', term = data ->> 'term', copied = NULL, retry_at = NULL,
			place = CASE WHEN takes THEN quantadb_mm.place() END
		WHERE o.name = $1 AND (o.term, o.copy_due) = (h.term, h.copy_due);
		IF NOT FOUND THEN
			PERFORM quantadb_mm.receive_term(name, data);
		ELSIF takes THEN
			PERFORM quantadb_mm.take_sequences(name, nullif(data -> 'sequences', 'null'));
			PERFORM quantadb_mm.pass_copied_values(t) FROM quantadb_mm.tables t WHERE t.name = $1;
			PERFORM quantadb_mm.send_term(name, 'taken');
		END IF;
		PERFORM quantadb_mm.reload();
	ELSIF data ->> 'event' = 'announced' OR h.copy_due OR h.region NOT IN (SELECT p.name FROM quantadb_mm.peers p) THEN
		PERFORM quantadb_mm.adopt_term(name, data ->> 'home', data ->> 'term');
	ELSE
		RAISE object_not_in_prerequisite_state USING
			MESSAGE = format('the move of %s from region "%s" has not arrived yet',
				quantadb_mm.current_name(name), h.region),
			HINT = format('The changes continue after those of region "%s", or when that peer is removed.', h.region);
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.receive_term IS 'follow a move of a home';

CREATE OR REPLACE FUNCTION quantadb_mm.receive_home_message(origin text, kind "char", name text, sharing text, data jsonb)
RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	t quantadb_mm.tables := (SELECT s FROM quantadb_mm.tables s WHERE s.name = $3);
BEGIN
	-- A peer can answer quantadb_share() before its commit is visible here.
	IF kind = 'd' AND t.id IS NULL THEN
		PERFORM quantadb_mm.await_lockers('quantadb_mm.tables'::regclass);
		t := (SELECT s FROM quantadb_mm.tables s WHERE s.name = $3);
	END IF;
	IF origin = quantadb_mm.region_name() OR t.since IS DISTINCT FROM substring(sharing FROM ' since (.*)') THEN
		RETURN;
	ELSIF kind = 't' THEN
		PERFORM quantadb_mm.receive_term(name, data);
	ELSIF kind = 'z' THEN
		PERFORM quantadb_mm.receive_unfence((data ->> 'token')::uuid);
	ELSIF kind IN ('l', 'a') THEN
		PERFORM quantadb_mm.receive_log(s.name, kind, data) FROM quantadb_mm.active_schemas s WHERE s.key = $3;
	ELSIF t.id IS NULL THEN
		RETURN;
	ELSIF kind = 'd' AND quantadb_mm.replicated_schema(t.relation) IS NOT NULL THEN
		-- The log orders the changes.  The sender may be ahead of us or behind.
		PERFORM quantadb_mm.record_description(t, origin, data);
	ELSIF kind = 'd' AND sharing <> t.sharing THEN
		RAISE object_not_in_prerequisite_state USING
			MESSAGE = format('table "%s" is shared differently in region "%s"', name, origin),
			DETAIL = format('It is "%s" there, and "%s" here.', sharing, t.sharing),
			HINT = 'Call quantadb_unshare() in both regions, wait for the peers, and share the table in the same way.';
	ELSE
		PERFORM quantadb_mm.receive_message(origin, kind, name, data);
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.receive_home_message IS
	'process a message about a home table or a schema that is not a row';

-- Moving
CREATE OR REPLACE FUNCTION quantadb_mm.home_family(names text[]) RETURNS text[]
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp SET jit = off AS $$
	WITH RECURSIVE homed AS MATERIALIZED (
		SELECT name, relation::oid, coalesce(pg_partition_root(relation), relation)::oid AS root FROM quantadb_mm.tables
		WHERE kind = 'home'),
	edges (a, b) AS MATERIALIZED (
		SELECT DISTINCT c.root, p.root
		FROM quantadb_mm.links JOIN homed c ON c.relation = child JOIN homed p ON p.relation = parent),
	family (root) AS (
		SELECT root FROM homed WHERE name = ANY (names)
		UNION
		SELECT CASE root WHEN a THEN b ELSE a END FROM family JOIN edges ON root IN (a, b))
	SELECT ARRAY(SELECT name FROM homed JOIN family USING (root) UNION SELECT unnest(names) ORDER BY 1)
$$;
COMMENT ON FUNCTION quantadb_mm.home_family IS
	'these names, and the home tables that foreign keys or partitioning connect with them';

-- A peer that has not applied a parent's delete could first get a new child of the same key, which the next
-- home has inserted again.  It would then hold the delete, and with it the move, for ever.
CREATE OR REPLACE FUNCTION quantadb_mm.await_unfence(peer text) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	deadline timestamptz := clock_timestamp() + '2 s';
BEGIN
	WHILE quantadb_mm.ask_region(peer, format('quantadb_mm.has_fences(%L)', quantadb_mm.region_name()),
		deadline)::bool LOOP
		IF clock_timestamp() >= deadline THEN
			RAISE lock_not_available USING
				MESSAGE = format('region "%s" has not applied all deletes of referenced rows', peer);
		END IF;
		PERFORM pg_sleep(0.02);
	END LOOP;
EXCEPTION WHEN connection_exception THEN
	RAISE lock_not_available USING MESSAGE = SQLERRM;
END
$$;
COMMENT ON FUNCTION quantadb_mm.await_unfence IS 'wait briefly until a peer has applied our deletes of referenced rows';

CREATE OR REPLACE FUNCTION quantadb_mm.hand_over(names text[], target text) RETURNS jsonb
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET lock_timeout = '500ms' AS $$
DECLARE
	h quantadb_mm.homes;
	fenced text[] := ARRAY(SELECT name FROM quantadb_mm.peers WHERE EXISTS (
		SELECT FROM quantadb_mm.tables t
		WHERE t.name = ANY (names) AND quantadb_mm.shared_children(t.relation) <> '{}'));
	terms jsonb := '{}';
BEGIN
	-- A peer that is unreachable ends the call before writers have to wait.
	PERFORM quantadb_mm.ask(peer, 'SELECT 1', 15000) FROM unnest(fenced) peer;
	LOCK quantadb_mm.homes IN EXCLUSIVE MODE;
	IF quantadb_mm.home_family(names) <> ARRAY(SELECT unnest(names) ORDER BY 1) THEN
		RAISE invalid_table_definition USING MESSAGE = 'foreign keys connect other tables here than in the new home',
			DETAIL = format('Here they are %s.', array_to_string(quantadb_mm.home_family(names), ', ')),
			HINT = 'Call quantadb_wait_for_peers(), and give the tables the same foreign keys in both regions.';
	END IF;
	PERFORM quantadb_mm.await_unfence(peer) FROM unnest(fenced) peer;
	FOR h IN SELECT (quantadb_mm.home_of(n)).* FROM unnest(names) n LOOP
		IF h.region IS DISTINCT FROM target THEN
			IF NOT quantadb_mm.may_write(h) THEN
				RAISE object_not_in_prerequisite_state USING
					MESSAGE = format('region "%s" is not the home of %s, or can lack earlier writes',
						quantadb_mm.region_name(), coalesce(quantadb_mm.current_name(h.name), 'every table')),
					HINT = 'Call quantadb_wait_for_peers() and try again. If the home has been restored, use force => true.';
			END IF;
			UPDATE quantadb_mm.homes
			SET region = target, place = NULL, term = left(term, 16) || lpad((right(term, 8)::int + 1)::text, 8, '0')
			WHERE name = h.name;
			PERFORM quantadb_mm.send_term(h.name, 'moved', h.term);
		END IF;
		terms := terms || jsonb_build_object(h.name, (quantadb_mm.home_of(h.name)).term);
	END LOOP;
	PERFORM quantadb_mm.reload();
	RETURN terms;
END
$$;
COMMENT ON FUNCTION quantadb_mm.hand_over IS
	'stop writing, and make another region the home after our last change; returns the new terms';

-- The home waits for its writers only briefly, because new writers wait behind it.
CREATE OR REPLACE FUNCTION quantadb_mm.take_over(names text[], home text, deadline timestamptz) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	terms jsonb;
BEGIN
	WHILE terms IS NULL LOOP
		BEGIN
			terms := quantadb_mm.ask_region(home,
				format('quantadb_mm.hand_over(%L, %L)', names, quantadb_mm.region_name()), deadline + '20 s');
		EXCEPTION WHEN lock_not_available OR deadlock_detected THEN
			IF clock_timestamp() >= deadline THEN
				RAISE lock_not_available USING
					MESSAGE = format('timed out waiting for the writers in region "%s"', home), DETAIL = SQLERRM,
					HINT = 'The home has not moved. End the long transactions that write home tables there.';
			END IF;
			PERFORM pg_sleep(0.2);
		END;
	END LOOP;
	WHILE EXISTS (SELECT FROM quantadb_mm.homes WHERE term < terms ->> name) LOOP
		IF clock_timestamp() >= deadline + '5 s' THEN
			RAISE lock_not_available USING
				MESSAGE = format('timed out waiting for the last changes of region "%s"', home),
				HINT = 'That region has stopped writing. This one becomes the home when they arrive; see quantadb_peers.';
		END IF;
		PERFORM pg_sleep(0.02);
	END LOOP;
END
$$;
COMMENT ON FUNCTION quantadb_mm.take_over IS 'have a home hand over to this region, and wait until that has arrived';

CREATE OR REPLACE FUNCTION quantadb_mm.reachable_peers() RETURNS jsonb
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	peer text;
	peers jsonb := '{}';
BEGIN
	FOR peer IN SELECT name FROM quantadb_mm.peers ORDER BY 1 LOOP
		BEGIN
			peers := peers || jsonb_build_object(peer,
				quantadb_mm.ask(peer, 'SELECT quantadb_mm.describe()', 10000)::jsonb);
		EXCEPTION WHEN connection_exception OR undefined_object THEN
			RAISE DEBUG 'could not reach peer "%": %', peer, SQLERRM;
		END;
	END LOOP;
	RETURN peers;
END
$$;
COMMENT ON FUNCTION quantadb_mm.reachable_peers IS 'describe_peers(), without the peers that cannot be reached';

CREATE OR REPLACE FUNCTION quantadb_mm.received() RETURNS jsonb
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT coalesce(jsonb_object_agg(p.name, o.remote_lsn), '{}')
	FROM quantadb_mm.peers p JOIN pg_subscription s ON s.subname = p.subscription
		JOIN pg_database d ON d.oid = s.subdbid
		JOIN pg_replication_origin_status o ON o.external_id = 'pg_' || s.oid
	WHERE datname = current_database()
$$;
COMMENT ON FUNCTION quantadb_mm.received IS 'the WAL position of the last change that each peer has made here';

CREATE OR REPLACE FUNCTION quantadb_mm.force_home(name text, peers jsonb) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	h quantadb_mm.homes := quantadb_mm.home_of(name);
	better text := (SELECT min(key) FROM jsonb_each(peers), LATERAL (SELECT value -> 'homes' -> name) peer (p)
		WHERE CASE
		WHEN p ->> 'position' IS NOT NULL THEN (p ->> 'position')::bigint > (SELECT position
			FROM quantadb_mm.active_schemas s WHERE s.key = $1)
		-- A home that has been restored, or has missed a move, cannot tell what it lacks.
		WHEN h.region = quantadb_mm.region_name() THEN (p ->> 'filled')::bool AND p ->> 'region' <> key
		ELSE key <> h.region AND NOT (p ->> 'copy_due')::bool AND p ->> 'region' = h.region
			AND (h.copy_due
				OR (value -> 'received' ->> h.region)::pg_lsn > (quantadb_mm.received() ->> h.region)::pg_lsn) END);
	t quantadb_mm.tables := (SELECT s FROM quantadb_mm.tables s WHERE s.name = $1);
	era int := (SELECT max(('0' || left(term, 6))::int) + 1
		FROM (SELECT h.term UNION ALL SELECT value -> 'homes' -> name ->> 'term' FROM jsonb_each(peers)) known);
BEGIN
	IF NOT h.filled THEN
		RAISE object_not_in_prerequisite_state USING
			MESSAGE = format('cannot force the home of %s here: its first copy has not arrived',
				quantadb_mm.current_name(name)),
			DETAIL = 'The other regions would replace their rows with those of this region.',
			HINT = 'Force it in a region that has the rows.';
	ELSIF better IS NOT NULL THEN
		RAISE object_not_in_prerequisite_state USING
			MESSAGE = format('cannot force the home of %s here: region "%s" can have later changes',
				quantadb_mm.current_name(name), better),
			HINT = format('Force the home in region "%s", and then move it here.', better);
	ELSIF t.id IS NOT NULL THEN
		-- An apply worker may be in the middle of the old home's changes.
		PERFORM quantadb_mm.lock_table(t.relation, 'ShareLock');
	END IF;
	UPDATE quantadb_mm.homes o
	SET region = quantadb_mm.region_name(), term = quantadb_mm.first_term(era, gen_random_uuid()::text),
		place = quantadb_mm.place(), copy_due = false, doubtful = false, copied = NULL, failure = NULL
	WHERE o.name = $1;
	PERFORM quantadb_mm.stop_awaiting($1) WHERE t.id IS NULL;
	PERFORM quantadb_mm.send_term(name, 'announced');
	PERFORM quantadb_mm.reload();
	PERFORM quantadb_mm.continue_sequences(t) WHERE t.id IS NOT NULL;
END
$$;
COMMENT ON FUNCTION quantadb_mm.force_home IS
	'make this region the home in a new era, without the consent of the old home';

CREATE OR REPLACE FUNCTION quantadb_mm.check_coordinator(action text, timeout interval) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
	PERFORM quantadb_mm.check_cluster();
	IF timeout IS NULL OR timeout <= '0' THEN
		RAISE invalid_parameter_value USING MESSAGE = 'timeout must be greater than zero';
	ELSIF pg_current_xact_id_if_assigned() IS NOT NULL
		OR current_setting('transaction_isolation') <> 'read committed' THEN
		RAISE active_sql_transaction USING MESSAGE = format('cannot %s in this transaction', action),
			HINT = 'Make the call in a transaction of its own, at isolation level READ COMMITTED.';
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.check_coordinator IS
	'raise an error unless this transaction can wait for the apply workers';

-- Moves that the homes agree to come first, because a forced one keeps the apply workers waiting.
CREATE OR REPLACE FUNCTION quantadb_mm.move_homes(names text[], force bool, timeout interval) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	deadline timestamptz := clock_timestamp() + timeout;
	peers jsonb;
	abandoned text[] := '{}';
	o record;
BEGIN
	PERFORM quantadb_mm.check_coordinator('move a home', timeout);
	names := quantadb_mm.home_family(names);
	peers := CASE WHEN force THEN quantadb_mm.reachable_peers() END;
	FOR o IN
		SELECT region, array_agg(name) AS names, min(name) FILTER (WHERE copy_due) AS incomplete,
			every((peers -> region -> 'homes' -> name ->> 'may_write')::bool IS TRUE) AS agrees
		FROM quantadb_mm.homes WHERE name = ANY (names) AND region <> quantadb_mm.region_name() GROUP BY region
	LOOP
		IF force AND NOT o.agrees THEN
			abandoned := abandoned || o.names;
			CONTINUE;
		ELSIF o.incomplete IS NOT NULL THEN
			RAISE object_not_in_prerequisite_state USING
				MESSAGE = format('cannot move the home of %s here: this region has not caught up with region "%s"',
					quantadb_mm.current_name(o.incomplete), o.region),
				HINT = 'Call quantadb_wait_for_peers() first. If that region is lost, use force => true.';
		END IF;
		BEGIN
			PERFORM quantadb_mm.check_same_schema(o.region, o.names, force, deadline);
			PERFORM quantadb_mm.take_over(o.names, o.region, deadline);
		EXCEPTION WHEN connection_exception OR undefined_object THEN
			RAISE USING ERRCODE = SQLSTATE, MESSAGE = format('could not move the home from region "%s"', o.region),
				DETAIL = SQLERRM,
				HINT = 'Try again when all regions can be reached. Remove a peer that is lost, and if it was the home, use force => true.';
		END;
	END LOOP;
	SELECT array_agg(name ORDER BY name) AS names, min(region) AS region,
		min(region) FILTER (WHERE region <> quantadb_mm.region_name() AND name <> ALL (abandoned)) AS rival INTO o
	FROM quantadb_mm.homes h WHERE name = ANY (names) AND NOT quantadb_mm.may_write(h);
	IF o.rival IS NOT NULL THEN
		RAISE serialization_failure USING MESSAGE = format('region "%s" has moved the home at the same time', o.rival),
			HINT = 'Decide which region is to be the home, and repeat the call there.';
	ELSIF o.names IS NOT NULL AND force THEN
		PERFORM quantadb_mm.force_home(name, peers) FROM unnest(o.names) name;
		PERFORM quantadb_mm.force_sequences(o.names);
		RAISE WARNING 'forced the home of % to this region',
			(SELECT string_agg(quantadb_mm.current_name(name), ', ') FROM unnest(o.names) name) USING
			DETAIL = format('Writes of region "%s" that have not arrived here are lost, and that region can go on writing until it hears of this. '
				'The other regions will replace their rows with those of this one, and report the differences in quantadb_conflicts.',
					o.region),
			HINT = 'Rows that reference a lost row are held until you insert it again or delete them. See quantadb_peers in every region.';
	ELSIF o.names IS NOT NULL THEN
		RAISE object_not_in_prerequisite_state USING
			MESSAGE = format('this region can lack writes to %s', quantadb_mm.current_name(o.names[1])),
			HINT = 'Use force => true in the region that has the latest rows.';
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.move_homes IS 'make this region the home of tables and schemas';

CREATE OR REPLACE FUNCTION @extschema@.quantadb_move_home(
	relation regclass, force bool DEFAULT false, timeout interval DEFAULT '1 min') RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	names text[] := ARRAY(SELECT name FROM quantadb_mm.tables t
		WHERE t.relation IN (SELECT quantadb_mm.leaves($1)) AND kind = 'home');
BEGIN
	IF names = '{}' THEN
		RAISE wrong_object_type USING
			MESSAGE = format('table %s is not a home table', coalesce(relation::text, 'null')),
			HINT = 'The view quantadb_shared_tables shows the kind and the home of each shared table.';
	END IF;
	PERFORM quantadb_mm.move_homes(names, force IS TRUE, timeout);
END
$$;
COMMENT ON FUNCTION @extschema@.quantadb_move_home IS
	'make this region the home of a table, and of those that foreign keys connect with it';

-- The copies of home tables in the other regions.  multimaster/mirror.c applies their changes.
--
-- A copy that is due is fetched by the peer worker: all tables of one home in one transaction, from one
-- snapshot.  Changes are dropped until it begins, and held while it runs.  Those that its snapshot saw are
-- skipped afterward.

CREATE OR REPLACE FUNCTION quantadb_mm.defer_change(what text, relation oid, number bigint, origin text, kind "char", data jsonb)
RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	INSERT INTO quantadb_mm.pending (what, relation, number, origin, kind, data) VALUES ($1, $2, $3, $4, $5, $6)
$$;
COMMENT ON FUNCTION quantadb_mm.defer_change IS 'remember a "change" or a "removed" row for take_deferred()';

-- A row that a key has at the end is removed first too, since its old values can be in the way.
-- Kind "d" is a removal that is known to be a delete.
CREATE OR REPLACE FUNCTION quantadb_mm.take_deferred(what text)
RETURNS TABLE (relation oid, number bigint, origin text, kind "char", data jsonb)
LANGUAGE sql SET search_path = pg_catalog, pg_temp SET jit = off AS $$
	WITH taken AS (DELETE FROM quantadb_mm.pending p WHERE p.what = $1 RETURNING *),
	changes AS (
		SELECT c.*, (SELECT jsonb_object_agg(k, c.data -> k) FROM unnest(t.key) k) AS key
		FROM taken c JOIN quantadb_mm.tables t ON t.relation = c.relation
		WHERE $1 = 'removed' AND t.kind = 'home' OR $1 = 'change'),
	final AS (SELECT DISTINCT ON (relation, key) * FROM changes WHERE $1 = 'change' AND key IS NOT NULL
		ORDER BY relation, key, number DESC),
	counted AS (
		SELECT relation, max(number) AS number, min(origin) AS origin, data,
			sum(CASE kind WHEN 'h' THEN 1 ELSE -1 END) AS net
		FROM changes WHERE $1 = 'change' AND key IS NULL GROUP BY relation, data)
	SELECT * FROM (
		SELECT relation, number, origin, kind, data FROM changes WHERE $1 = 'removed'
		UNION ALL SELECT relation, number, origin, CASE kind WHEN 'd' THEN kind ELSE 'x' END, key FROM final
		UNION ALL SELECT relation, number, origin, kind, data FROM final WHERE kind = 'h'
		UNION ALL SELECT relation, number, origin, CASE WHEN net > 0 THEN 'h' ELSE 'x' END::"char", data
		FROM counted, generate_series(1, abs(net))
	) net ORDER BY kind = 'h', number
$$;
COMMENT ON FUNCTION quantadb_mm.take_deferred IS
	'the removed rows, or the net effect of the changes with its removals first';

CREATE OR REPLACE FUNCTION quantadb_mm.report_lost_change(name text, origin text, kind "char", data jsonb) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT quantadb_mm.record_conflict(t.name,
		coalesce((SELECT jsonb_object_agg(k, data -> k) FROM unnest(t.key) k), data)::text,
		origin, clock_timestamp(), CASE $3 WHEN 'h' THEN data END, h.region, clock_timestamp(), NULL)
	FROM quantadb_mm.tables t JOIN quantadb_mm.homes h USING (name) WHERE t.name = $1
$$;
COMMENT ON FUNCTION quantadb_mm.report_lost_change IS 'record a change of a former home that a forced move has cut off';

CREATE OR REPLACE FUNCTION quantadb_mm.is_copying() RETURNS bool
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT NOT quantadb_mm.lock_key('quantadb_mm.homes', 0, exclusive => false, wait => false)
$$;
COMMENT ON FUNCTION quantadb_mm.is_copying IS
	'whether a copy is being fetched; if not, none will be before this transaction ends';

-- What the home runs
CREATE OR REPLACE FUNCTION quantadb_mm.await_writers(names text[]) RETURNS void
LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
	SELECT count(quantadb_mm.await_lockers(relation)) FROM quantadb_mm.tables WHERE name = ANY (names)
$$;
COMMENT ON FUNCTION quantadb_mm.await_writers IS
	'wait for the transactions that have written these shared tables so far';

-- A rewrite between the snapshot and the locks would hide all rows.
CREATE OR REPLACE FUNCTION quantadb_mm.begin_copy(names text[]) RETURNS jsonb
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
	PERFORM quantadb_mm.query_as_owner(name, 'SELECT 1') FROM unnest(names) name;
	PERFORM quantadb_mm.check_snapshot();
	IF EXISTS (SELECT FROM quantadb_mm.tables JOIN pg_class c ON c.oid = relation
		WHERE name = ANY (names) AND relfilenode <> pg_relation_filenode(c.oid)) THEN
		RAISE serialization_failure USING MESSAGE = 'a table has just been rewritten';
	END IF;
	RETURN quantadb_mm.describe() || jsonb_build_object('snapshot', pg_current_snapshot());
END
$$;
COMMENT ON FUNCTION quantadb_mm.begin_copy IS
	'lock home tables in a REPEATABLE READ transaction; returns describe() and the snapshot';

-- After this commit, no failover can lose what the snapshot saw, or assign its transaction IDs again.
CREATE OR REPLACE FUNCTION quantadb_mm.end_copy() RETURNS void
LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET synchronous_commit = on AS $$
	SELECT quantadb_mm.send_home('z', '', '{}')
$$;
COMMENT ON FUNCTION quantadb_mm.end_copy IS 'commit something after the snapshot of a copy';

-- What the other regions run
CREATE OR REPLACE FUNCTION quantadb_mm.differences(h quantadb_mm.homes, only_new bool) RETURNS TABLE (kind "char", data jsonb)
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET jit = off SET enable_nestloop = off AS $$
DECLARE
	buckets int[] := ARRAY(
		SELECT split_part(digest, ' ', 1)::int
		FROM (SELECT quantadb_mm.digests(h.name)
			UNION ALL SELECT quantadb_mm.ask(h.region, format('SELECT quantadb_mm.digests(%L)', h.name))) d (digest)
		GROUP BY 1 HAVING count(*) = 1 OR min(digest) <> max(digest));
	r record;
BEGIN
	FOR r IN
		SELECT l ->> 0 AS key, l -> 1 AS ours, p::jsonb -> 1 AS theirs
		FROM quantadb_mm.bucket_rows(h.name, buckets) l
			FULL JOIN quantadb_mm.ask(h.region, format('SELECT quantadb_mm.bucket_rows(%L, %L)', h.name, buckets)) p
				ON l ->> 0 = p::jsonb ->> 0
		WHERE buckets <> '{}' AND l IS DISTINCT FROM p::jsonb AND (l IS NULL OR NOT only_new)
	LOOP
		IF h.doubtful AND r.ours IS NOT NULL THEN
			PERFORM quantadb_mm.record_conflict(h.name, r.key, quantadb_mm.region_name(), clock_timestamp(), r.ours,
				h.region, clock_timestamp(), r.theirs);
		END IF;
		kind := CASE WHEN r.theirs IS NULL THEN 'x' ELSE 'h' END;
		data := coalesce(r.theirs, r.ours);
		RETURN NEXT;
	END LOOP;
END
$$;
COMMENT ON FUNCTION quantadb_mm.differences IS
	'the changes that make our copy equal to the home''s; reports the doubtful rows that they replace';

CREATE OR REPLACE FUNCTION quantadb_mm.copy_obstacle(name text, theirs jsonb) RETURNS text
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT CASE
		WHEN (theirs -> 'homes' -> s.key ->> 'position')::bigint <> s.position
			THEN 'DDL of its schema is still on its way'
		WHEN p IS NULL THEN 'it is not a home table there'
		WHEN p ->> 'term' <> h.term THEN 'its home is moving'
		WHEN NOT (p ->> 'may_write')::bool
			THEN 'that region can lack earlier writes; call quantadb_move_home() with force => true'
		WHEN theirs -> 'tables' -> h.name <> quantadb_mm.definition(h.name) THEN 'it has another definition there'
		ELSE quantadb_mm.mismatch(d.facts, theirs -> 'facts' -> h.name) END
	FROM quantadb_mm.homes h JOIN quantadb_mm.tables t USING (name)
		LEFT JOIN quantadb_mm.descriptions d ON d.table_id = t.id
		LEFT JOIN quantadb_mm.active_schemas s ON s.name = quantadb_mm.replicated_schema(t.relation),
		LATERAL (SELECT theirs -> 'homes' -> h.name) peer (p)
	WHERE h.name = $1
$$;
COMMENT ON FUNCTION quantadb_mm.copy_obstacle IS
	'why a table cannot be copied from a peer with this description; null if it can';

CREATE OR REPLACE FUNCTION quantadb_mm.apply_all(messages refcursor) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	failure quantadb_mm.failure := quantadb_mm.apply_held(messages);
BEGIN
	CLOSE messages;
	IF failure.code IS NOT NULL THEN
		RAISE USING ERRCODE = failure.code, MESSAGE = failure.error;
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.apply_all IS 'apply all messages of a cursor, or raise an error';

CREATE OR REPLACE FUNCTION quantadb_mm.apply_differences(names text[], only_new bool) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	changes refcursor;
BEGIN
	OPEN changes NO SCROLL FOR
		SELECT h.region, '', d.kind, name, t.sharing, NULL::bytea, d.data, 0::bigint
		FROM quantadb_mm.homes h JOIN quantadb_mm.tables t USING (name), quantadb_mm.differences(h, only_new) d
		WHERE name = ANY (names);
	PERFORM quantadb_mm.apply_all(changes);
END
$$;
COMMENT ON FUNCTION quantadb_mm.apply_differences IS
	'make home tables equal to the home''s, or add only the rows that they lack';

-- If a row that has to go is still referenced, the change that ends that may be held for a row that has to come.
CREATE OR REPLACE FUNCTION quantadb_mm.copy_tables(home text, names text[]) RETURNS text
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	states text[];
	theirs jsonb;
	obstacle text;
BEGIN
	PERFORM quantadb_mm.lock_key('quantadb_mm.homes', 0, exclusive => true, wait => true);
	PERFORM quantadb_mm.await_writers(names);
	states := ARRAY(SELECT name || xmin FROM quantadb_mm.homes WHERE name = ANY (names) AND copy_due AND region = home);

	-- A change can reach us a moment before its commit is visible at the home.
	PERFORM quantadb_mm.ask(home, format('SELECT quantadb_mm.await_writers(%L)', names));
	PERFORM quantadb_mm.ask(home, 'BEGIN ISOLATION LEVEL REPEATABLE READ');
	theirs := quantadb_mm.ask(home, format('SELECT quantadb_mm.begin_copy(%L)', names));
	FOR obstacle IN SELECT o FROM unnest(names) name, quantadb_mm.copy_obstacle(name, theirs) o WHERE o IS NOT NULL LOOP
		RAISE serialization_failure USING MESSAGE = obstacle;
	END LOOP;
	BEGIN
		PERFORM quantadb_mm.apply_differences(names, false);
	EXCEPTION WHEN foreign_key_violation THEN
		obstacle := SQLERRM || '; insert the missing row at the home, or delete the rows that reference it here';
		BEGIN
			PERFORM quantadb_mm.apply_differences(names, true);
		EXCEPTION WHEN integrity_constraint_violation THEN
			RAISE DEBUG 'could not add the new rows either: %', SQLERRM;
		END;
		RETURN obstacle;
	END;
	PERFORM quantadb_mm.ask(home, 'COMMIT');
	PERFORM quantadb_mm.ask(home, 'SELECT quantadb_mm.end_copy()');

	WITH done AS (
		UPDATE quantadb_mm.homes SET copy_due = false, doubtful = false, filled = true, failure = NULL,
		copied = (theirs ->> 'snapshot')::pg_snapshot
		WHERE name || xmin = ANY (states) RETURNING name)
	SELECT 'its home has moved during the copy' INTO obstacle FROM done HAVING count(*) <> cardinality(names);
	IF FOUND THEN
		RAISE serialization_failure USING MESSAGE = obstacle;
	END IF;
	UPDATE quantadb_mm.pairs SET position = NULL, found = 0, differing = 0, resting_since = now()
	WHERE table_id IN (SELECT id FROM quantadb_mm.tables WHERE name = ANY (names));
	PERFORM quantadb_mm.receive_unfence(NULL);
	PERFORM quantadb_mm.reload();
	PERFORM quantadb_mm.continue_sequences(t) FROM quantadb_mm.tables t WHERE name = ANY (names);
	RETURN NULL;
END
$$;
COMMENT ON FUNCTION quantadb_mm.copy_tables IS
	'replace our copies of some home tables with those of their home, or return why not';

CREATE OR REPLACE FUNCTION quantadb_mm.postpone(name text, failure text, pause interval) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	UPDATE quantadb_mm.homes h SET failure = $2, retry_at = clock_timestamp() + least(pause, '1 min')
	WHERE h.name = $1 AND copy_due
$$;
COMMENT ON FUNCTION quantadb_mm.postpone IS 'record why a copy has failed, and when to try again';

CREATE OR REPLACE FUNCTION quantadb_mm.fetch_copies(home text, names text[]) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	began timestamptz := clock_timestamp();
	theirs jsonb;
	ready text[];
	failure text;
BEGIN
	BEGIN
		theirs := quantadb_mm.ask(home, 'SELECT quantadb_mm.describe()', 10000);
		IF quantadb_mm.adopt_terms(theirs, names) > 0 THEN
			RETURN;
		END IF;
		ready := ARRAY(SELECT name FROM unnest(names) name WHERE quantadb_mm.copy_obstacle(name, theirs) IS NULL);
		failure := CASE WHEN ready <> '{}' THEN quantadb_mm.copy_tables(home, ready) END;
	EXCEPTION WHEN OTHERS THEN
		failure := SQLERRM;
	END;
	PERFORM quantadb_mm.postpone(name,
		CASE WHEN name <> ALL (ready) THEN quantadb_mm.copy_obstacle(name, theirs) ELSE failure END,
		CASE WHEN failure IS NULL THEN '1 s' ELSE greatest('1 s', 3 * (clock_timestamp() - began)) END)
	FROM unnest(names) name;
END
$$;
COMMENT ON FUNCTION quantadb_mm.fetch_copies IS 'copy tables from their home, or record why that fails';

-- A failed copy leaves its remote transaction open, so each attempt needs a local one of its own.  The clock can jump.
CREATE OR REPLACE FUNCTION quantadb_mm.follow_homes() RETURNS bigint
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	due record;
BEGIN
	SELECT schema, region, array_agg(name) AS names INTO due FROM quantadb_mm.due_copies GROUP BY 1, 2
	HAVING bool_or((retry_at BETWEEN clock_timestamp() AND clock_timestamp() + '1 min') IS NOT TRUE)
	ORDER BY 1, 2 LIMIT 1;
	IF NOT FOUND THEN
		PERFORM quantadb_mm.query_fences();
		RETURN 0;
	ELSIF due.schema IS NOT NULL THEN
		PERFORM quantadb_mm.fetch_log(due.schema);
	ELSE
		PERFORM quantadb_mm.fetch_copies(due.region, due.names);
	END IF;
	RETURN 1;
END
$$;
COMMENT ON FUNCTION quantadb_mm.follow_homes IS
	'one step of the peer worker: fetch DDL or copies that are due; returns 0 if there were none';

CREATE OR REPLACE FUNCTION quantadb_mm.awaited_homes() RETURNS bigint
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT (SELECT count(*) FROM quantadb_mm.due_copies) + (SELECT count(*) FROM quantadb_mm.fences)
$$;
COMMENT ON FUNCTION quantadb_mm.awaited_homes IS 'the number of things for follow_homes() to do';

-- Foreign keys from tables with several writers to home tables.
--
-- No region gets an orphan, because it checks these foreign keys for its peers' changes too, and holds a
-- change that violates one; see multimaster/references.c.  Fences make sure that such a hold ends.  Before a
-- home commits the delete of a referenced row, all peers refuse to write rows that reference it, and all
-- earlier writes have arrived everywhere.  test/model/foreign_keys.pml is a model of this.
--
-- A fence without rows stops all writes to a table, for a change of its kind or for DDL; see 49_stops.sql.

CREATE OR REPLACE FUNCTION quantadb_mm.shared_children(relation oid) RETURNS oid[]
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT ARRAY(SELECT DISTINCT child FROM quantadb_mm.links JOIN quantadb_mm.tables t ON t.relation = child
		WHERE parent = $1 AND t.kind <> 'home')
$$;
COMMENT ON FUNCTION quantadb_mm.shared_children IS 'the tables with several writers that reference a table';

-- Types 5 and 9 are AFTER INSERT and AFTER DELETE, FOR EACH ROW.
CREATE OR REPLACE FUNCTION quantadb_mm.write_rules(relation oid, OUT parent_checks oid[], OUT fenced bool, OUT same_start bool,
	OUT home text, OUT term text, OUT may_write bool, OUT copy_due bool, OUT copied pg_snapshot,
	OUT shared_references oid[])
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, pg_temp SET jit = off AS $$
DECLARE
	t quantadb_mm.tables := (SELECT s FROM quantadb_mm.tables s WHERE s.relation = $1);
	h quantadb_mm.homes;
	has_keys bool := EXISTS (SELECT FROM pg_trigger WHERE tgrelid = $1 AND tgconstrrelid <> 0);
BEGIN
	parent_checks := '{}';
	shared_references := '{}';
	same_start := t.first_writer IS NOT NULL;
	fenced := EXISTS (SELECT FROM quantadb_mm.fences WHERE table_id = t.id);
	IF t.kind = 'home' THEN
		h := quantadb_mm.home_of(t.name);
		SELECT h.region, h.term, quantadb_mm.may_write(h), h.copy_due, h.copied INTO home, term, may_write,
			copy_due, copied;
	END IF;
	IF has_keys AND t.kind = 'home' THEN
		shared_references := ARRAY(SELECT g.oid FROM pg_trigger g WHERE tgrelid = $1 AND tgtype = 9 AND EXISTS (
			SELECT FROM quantadb_mm.leaves(tgconstrrelid) leaf JOIN quantadb_mm.tables s ON s.relation = leaf
			WHERE s.kind <> 'home'));
	ELSIF has_keys THEN
		parent_checks := ARRAY(SELECT g.oid FROM pg_trigger g
			WHERE tgrelid = $1 AND tgtype = 5 AND tgfoid = '"RI_FKey_check_ins"'::regproc
				AND quantadb_mm.is_home(tgconstrrelid));
		fenced := fenced OR quantadb_mm.doubtful_parent($1) IS NOT NULL;
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.write_rules IS 'what multimaster/shared_table.c caches about homes and fences';

CREATE OR REPLACE FUNCTION quantadb_mm.doubtful_parent(relation oid) RETURNS text
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp SET jit = off AS $$
	SELECT min(name) FROM quantadb_mm.homes JOIN quantadb_mm.tables t USING (name)
	WHERE CASE WHEN doubtful THEN t.relation IN (SELECT parent FROM quantadb_mm.links WHERE child = $1) END
$$;
COMMENT ON FUNCTION quantadb_mm.doubtful_parent IS
	'a table that this one references, and that may have rows which its home lacks';

-- The argument "data" is null for a delete.
CREATE OR REPLACE FUNCTION quantadb_mm.check_fences(table_id int, data jsonb) RETURNS void
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	t quantadb_mm.tables := (SELECT s FROM quantadb_mm.tables s WHERE id = $1);
	f quantadb_mm.fences;
	parent text := CASE WHEN data IS NOT NULL THEN quantadb_mm.doubtful_parent(t.relation) END;
BEGIN
	IF parent IS NOT NULL THEN
		RAISE object_not_in_prerequisite_state USING
			MESSAGE = format('cannot write to shared table "%s" until table "%s" has been copied from its home',
				t.relation, quantadb_mm.current_name(parent)),
			HINT = 'See why_not in quantadb_peers.';
	END IF;
	FOR f IN SELECT * FROM quantadb_mm.fences e WHERE e.table_id = $1 LOOP
		IF f.rows IS NULL THEN
			RAISE serialization_failure USING
				MESSAGE = format('cannot write to shared table "%s" while region "%s" changes it', t.relation, f.peer),
				DETAIL = 'That region is altering the table, or deleting many rows that it references.',
				HINT = 'Retry the transaction.';
		ELSIF data IS NOT NULL AND quantadb_mm.query_as_owner(t.name, format(
				'SELECT EXISTS (SELECT FROM jsonb_array_elements(%L) parent, CAST(%L AS jsonb) child WHERE %s)', f.rows,
				data, f.condition))::bool THEN
			RAISE serialization_failure USING
				MESSAGE = format(
					'cannot write a row of shared table "%s" while region "%s" deletes the row that it references',
					t.relation, f.peer),
				HINT = 'Retry the transaction.';
		END IF;
	END LOOP;
END
$$;
COMMENT ON FUNCTION quantadb_mm.check_fences IS 'raise an error if a fence forbids a local write';

-- What the peers run
-- It runs as the child's owner, so it must not cast to a domain of the parent's owner.
CREATE OR REPLACE FUNCTION quantadb_mm.link_condition(l quantadb_mm.links) RETURNS text
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT string_agg(format('(parent ->> %L)::%s %s OPERATOR(%s.%s) (child ->> %L)::%s', p.attname,
		format_type(CASE (SELECT typtype FROM pg_type WHERE oid = o.oprleft) WHEN 'p' THEN c.atttypid
			ELSE o.oprleft END, -1),
		'COLLATE ' || nullif(p.attcollation, 0)::regcollation, o.oprnamespace::regnamespace, o.oprname, c.attname,
		format_type(c.atttypid, c.atttypmod)), ' AND ')
	FROM unnest(l.referenced, l.referencing, l.operators) k (referenced, referencing, operator)
		JOIN pg_operator o ON o.oid = k.operator
		JOIN pg_attribute p ON (p.attrelid, p.attname) = (l.parent, k.referenced)
		JOIN pg_attribute c ON (c.attrelid, c.attname) = (l.child, k.referencing)
$$;
COMMENT ON FUNCTION quantadb_mm.link_condition IS
	'an expression that is true if the JSON row "child" references the JSON row "parent"';

-- The keys of "parents" are home tables, and their values are the departing rows, or null for all.
CREATE OR REPLACE FUNCTION quantadb_mm.set_fences(token uuid, peer text, parents jsonb, whole text[]) RETURNS text[]
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
	INSERT INTO quantadb_mm.fences (token, peer, table_id, rows, condition)
	SELECT $1, $2, c.id, nullif(parents -> p.name, 'null'), quantadb_mm.link_condition(l)
	FROM quantadb_mm.links l JOIN quantadb_mm.tables p ON p.relation = l.parent
		JOIN quantadb_mm.tables c ON c.relation = l.child
	WHERE parents ? p.name AND c.kind <> 'home'
	UNION ALL
	SELECT $1, $2, id, NULL, NULL FROM quantadb_mm.tables WHERE name = ANY (whole);
	PERFORM quantadb_mm.reload();
	RETURN ARRAY(SELECT name FROM quantadb_mm.tables
		WHERE id IN (SELECT table_id FROM quantadb_mm.fences f WHERE f.token = $1));
END
$$;
COMMENT ON FUNCTION quantadb_mm.set_fences IS
	'refuse some writes until a transaction of a peer has ended; returns the tables concerned';

CREATE OR REPLACE FUNCTION quantadb_mm.has_fences(peer text) RETURNS bool
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
	SELECT EXISTS (SELECT FROM quantadb_mm.fences f WHERE f.peer = $1)
$$;
COMMENT ON FUNCTION quantadb_mm.has_fences IS 'whether a fence of a peer is in effect';

CREATE OR REPLACE FUNCTION quantadb_mm.remove_fences(token uuid) RETURNS void
LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
	WITH removed AS (DELETE FROM quantadb_mm.fences f WHERE f.token = $1 RETURNING 1) SELECT quantadb_mm.reload()
	FROM removed LIMIT 1
$$;
COMMENT ON FUNCTION quantadb_mm.remove_fences IS 'end the fences of a transaction';

-- While a copy is due, the delete before this message has been dropped.  The fence then ends with the copy.
-- In the same way, the commands for which a table was stopped can be among those that have yet to be fetched.
CREATE OR REPLACE FUNCTION quantadb_mm.receive_unfence(token uuid) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	UPDATE quantadb_mm.fences f SET released = true WHERE f.token = $1;
	SELECT quantadb_mm.remove_fences(f.token) FROM quantadb_mm.fences f
	WHERE released AND NOT EXISTS (SELECT FROM quantadb_mm.homes JOIN quantadb_mm.tables USING (name)
		WHERE copy_due AND region = f.peer)
		AND NOT EXISTS (SELECT FROM quantadb_mm.due_copies d, quantadb_mm.tables t
			WHERE f.rows IS NULL AND t.id = f.table_id AND d.schema = quantadb_mm.replicated_schema(t.relation))
$$;
COMMENT ON FUNCTION quantadb_mm.receive_unfence IS
	'end the fences of a transaction whose changes have arrived, and those that waited for a copy';

-- A fence can outlast its transaction after a crash, a lost connection or a gap in the changes.
CREATE OR REPLACE FUNCTION quantadb_mm.query_fences() RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	f record;
BEGIN
	FOR f IN SELECT peer, array_agg(DISTINCT token) AS tokens FROM quantadb_mm.fences
		WHERE NOT released AND set_at NOT BETWEEN clock_timestamp() - '2 s'::interval AND clock_timestamp()
		GROUP BY peer
	LOOP
		BEGIN
			PERFORM quantadb_mm.ask(f.peer, format('SELECT quantadb_mm.repeat_unfence(%L)', f.tokens), 5000);
		EXCEPTION WHEN OTHERS THEN
			RAISE LOG 'could not ask region "%" about its fences: %', f.peer, SQLERRM;
		END;
	END LOOP;
	PERFORM quantadb_mm.receive_unfence(NULL);
END
$$;
COMMENT ON FUNCTION quantadb_mm.query_fences IS 'ask the peers to end their old fences';

-- What the home runs
CREATE OR REPLACE FUNCTION quantadb_mm.repeat_unfence(tokens uuid[]) RETURNS void
LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
	SELECT count(quantadb_mm.send_home('z', '', jsonb_build_object('token', token))) FROM unnest(tokens) token
	WHERE quantadb_mm.lock_key('quantadb_mm.fences', hashtext(token::text), exclusive => true, wait => false)
$$;
COMMENT ON FUNCTION quantadb_mm.repeat_unfence IS 'end the fences of those transactions that are no longer running';

-- Two homes whose deletes cascade to one table can wait for each other.  The random timeout ends one of them.
CREATE OR REPLACE FUNCTION quantadb_mm.fence_peers(parents jsonb, whole text[], deadline timestamptz) RETURNS uuid
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	token uuid := gen_random_uuid();
	peer text;
	fenced text;
	patience_ms int;
BEGIN
	PERFORM quantadb_mm.lock_key('quantadb_mm.fences', hashtext(token::text), exclusive => true, wait => true);
	FOR peer IN SELECT name FROM quantadb_mm.peers ORDER BY 1 LOOP
		fenced := quantadb_mm.ask_region(peer, format('quantadb_mm.set_fences(%L, %L, %L, %L)', token,
			quantadb_mm.region_name(), parents, whole), deadline);
		PERFORM quantadb_mm.query_on_abort(peer, quantadb_mm.conninfo_of(peer),
			format('SELECT quantadb_mm.remove_fences(%L)', token));
		patience_ms := greatest(least(1000 * extract(epoch FROM deadline - clock_timestamp()), 1e9) * CASE whole
			WHEN '{}' THEN 0.2 + random() / 2 ELSE 1 END, 1);
		PERFORM quantadb_mm.ask(peer, format(
			'SELECT set_config(''lock_timeout'', ''%s'', true), quantadb_mm.await_writers(%L)', patience_ms, fenced),
			patience_ms + 20000);
	END LOOP;
	RETURN token;
END
$$;
COMMENT ON FUNCTION quantadb_mm.fence_peers IS
	'set fences in all other regions, and wait for the writers that do not know them';

CREATE OR REPLACE FUNCTION quantadb_mm.unfence_peers(token uuid) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT quantadb_mm.send_home('z', '', jsonb_build_object('token', token))
$$;
COMMENT ON FUNCTION quantadb_mm.unfence_peers IS 'end fences once the peers have applied this transaction up to here';

-- A slot that is not in use may be new.  It would then pass a mark without having sent the changes before it.
CREATE OR REPLACE FUNCTION quantadb_mm.mark_connected_regions(deadline timestamptz) RETURNS jsonb
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	marks jsonb;
	region text;
BEGIN
	LOOP
		marks := quantadb_mm.mark_regions(deadline);
		SELECT min(key) INTO region FROM jsonb_each(marks) WHERE NOT (value ->> 'connected')::bool;
		EXIT WHEN region IS NULL;
		IF clock_timestamp() >= deadline THEN
			RAISE serialization_failure USING MESSAGE = 'timed out waiting for the changes of the other regions',
				DETAIL = format('Not all peers are receiving the changes of region "%s".', region),
				HINT = 'See why_not in quantadb_peers, and retry the transaction.';
		END IF;
		PERFORM pg_sleep(0.1);
	END LOOP;
	RETURN marks;
END
$$;
COMMENT ON FUNCTION quantadb_mm.mark_connected_regions IS 'like mark_regions(), but wait until all slots are in use';

-- After the first pass, every change has been applied or held.  The second finds those that are held.
CREATE OR REPLACE FUNCTION quantadb_mm.drain(deadline timestamptz) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	marks jsonb := quantadb_mm.mark_connected_regions(deadline);
	region text;
	question text;
	obstacle text;
BEGIN
	FOR region IN SELECT key FROM generate_series(1, 2) pass, jsonb_object_keys(marks) key ORDER BY pass LOOP
		LOOP
			question := format('quantadb_mm.awaited_by(%L)', marks -> region);
			obstacle := CASE region WHEN quantadb_mm.region_name() THEN quantadb_mm.latest('SELECT ' || question)
				ELSE quantadb_mm.ask_region(region, question, deadline) END;
			EXIT WHEN obstacle IS NULL;
			IF EXISTS (SELECT FROM pg_stat_subscription WHERE pg_backend_pid() = ANY (pg_blocking_pids(pid))) THEN
				RAISE serialization_failure USING
					MESSAGE = 'could not serialize access due to a concurrent write in another region',
					HINT = 'Retry the transaction.';
			ELSIF clock_timestamp() >= deadline THEN
				RAISE serialization_failure USING
					MESSAGE = 'timed out waiting for the changes of the other regions', DETAIL = obstacle,
					HINT = 'See why_not in quantadb_peers, and retry the transaction.';
			END IF;
			PERFORM pg_sleep(0.01);
		END LOOP;
	END LOOP;
END
$$;
COMMENT ON FUNCTION quantadb_mm.drain IS
	'wait until every region has applied what any region has committed, unless our locks prevent that';

CREATE OR REPLACE FUNCTION quantadb_mm.awaited_by(mark jsonb) RETURNS text
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
	SELECT coalesce(
		format('Region "%s" ', quantadb_mm.region_name()) || quantadb_mm.unfinished(
			ARRAY(SELECT name FROM quantadb_mm.tables WHERE relation IN (SELECT child FROM quantadb_mm.links))) || '.',
		'Region "' || quantadb_mm.laggard(mark) ||
			format('" has not applied all changes of region "%s".', quantadb_mm.region_name()))
$$;
COMMENT ON FUNCTION quantadb_mm.awaited_by IS
	'like behind(), but as a sentence, and only for home tables and those with foreign keys';

CREATE OR REPLACE FUNCTION quantadb_mm.note_departure(relation oid, data jsonb) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	INSERT INTO quantadb_mm.pending (what, relation, data) SELECT 'departure', $1, $2
	WHERE EXISTS (SELECT FROM quantadb_mm.peers);
	SELECT quantadb_mm.finish_at_commit();
$$;
COMMENT ON FUNCTION quantadb_mm.note_departure IS
	'remember that this transaction has removed values that other regions can reference';

CREATE OR REPLACE FUNCTION quantadb_mm.coordinate_departures() RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET jit = off AS $$
DECLARE
	deadline timestamptz := clock_timestamp() + current_setting('quantadb.peer_timeout')::interval;
	parents jsonb;
	token uuid;
BEGIN
	SELECT jsonb_object_agg(t.name, CASE WHEN d.count <= 1000 THEN (
		SELECT jsonb_agg((SELECT jsonb_object_agg(key, value) FROM jsonb_each(p.data) WHERE key = ANY (k.columns)))
		FROM quantadb_mm.pending p WHERE p.what = 'departure' AND p.relation = t.relation) END)
	INTO parents
	FROM (SELECT relation, count(*) FROM quantadb_mm.pending WHERE what = 'departure' GROUP BY 1) d
		JOIN quantadb_mm.tables t ON t.relation = d.relation,
		LATERAL (SELECT ARRAY(SELECT unnest(referenced) FROM quantadb_mm.links WHERE parent = t.relation)) k (columns);
	token := quantadb_mm.fence_peers(parents, '{}', deadline);
	PERFORM quantadb_mm.drain(deadline);
	PERFORM quantadb_mm.unfence_peers(token);
EXCEPTION WHEN lock_not_available THEN
	RAISE serialization_failure USING MESSAGE = 'timed out waiting for the writers of another region', DETAIL = SQLERRM,
		HINT = 'Retry the transaction.';
WHEN connection_exception THEN
	RAISE object_not_in_prerequisite_state USING
		MESSAGE = format('cannot delete referenced rows of table %s unless all regions can be reached',
			(SELECT min(k) FROM jsonb_object_keys(parents) k)),
		DETAIL = SQLERRM,
		HINT = 'Another region could be writing rows that reference them. Try again later, or remove a peer that is lost.';
END
$$;
COMMENT ON FUNCTION quantadb_mm.coordinate_departures IS
	'make sure that no region references the rows that this transaction has removed';

CREATE OR REPLACE FUNCTION quantadb_mm.finish_transaction() RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET quote_all_identifiers = off
SET quantadb.replicate_ddl = off AS $$
BEGIN
	PERFORM quantadb_mm.check_snapshot();
	PERFORM quantadb_mm.place_sequence(relation, NULL) FROM quantadb_mm.pending JOIN pg_sequence ON seqrelid = relation
	WHERE what = 'sequence' AND relation NOT IN (SELECT relation FROM quantadb_mm.sequences);
	PERFORM quantadb_mm.return_taken_tables() WHERE EXISTS (SELECT FROM quantadb_mm.pending WHERE what = 'taken');
	IF EXISTS (SELECT FROM quantadb_mm.pending WHERE what = 'new') THEN
		PERFORM quantadb_mm.settle_new_tables();
	END IF;
	IF EXISTS (SELECT FROM quantadb_mm.pending p JOIN quantadb_mm.tables t ON t.relation = p.relation
		WHERE what = 'departure') THEN
		PERFORM quantadb_mm.coordinate_departures();
	END IF;
	PERFORM quantadb_mm.end_stops();
	DELETE FROM quantadb_mm.pending;
END
$$;
COMMENT ON FUNCTION quantadb_mm.finish_transaction IS 'do the work in quantadb_mm.pending, just before the commit';

-- The description of a shared table: everything about it that affects merging.
--
-- It is an object of facts.  Indexes, constraints and triggers appear only if they are not known to be safe, as
-- obstacles.  58_compare_schemas.sql reports those that differ between regions.

-- Versions are found by the text of the key, so equal keys must have equal text.  B-tree
-- support function 4 exists for the types whose equal values are identical.
CREATE OR REPLACE FUNCTION quantadb_mm.key_obstacles(t quantadb_mm.tables) RETURNS TABLE (reason text, hint text)
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT 'it has no primary key', 'Add a primary key.' WHERE t.key IS NULL
	UNION ALL
	SELECT 'its primary key would change', 'Call quantadb_unshare() in all regions first.'
	WHERE quantadb_mm.key_of(t.relation) IS DISTINCT FROM t.key
	UNION ALL
	SELECT o.*
	FROM pg_index i, unnest(i.indkey::int2[], i.indclass::oid[], i.indcollation::oid[]) k (attnum, opclass, coll)
		JOIN pg_opclass c ON c.oid = k.opclass
		JOIN pg_attribute a ON a.attrelid = t.relation AND a.attnum = k.attnum,
	LATERAL (
		SELECT format('equal values of key column "%s" can be written in different ways', a.attname),
			'Use a type such as bigint, uuid or numeric(p, s), or text with a deterministic collation.'
		WHERE EXISTS (SELECT FROM pg_collation WHERE oid = k.coll AND NOT collisdeterministic)
			OR CASE WHEN c.opcintype IN ('numeric'::regtype, 'bpchar'::regtype) THEN a.atttypmod < 0
				ELSE NOT EXISTS (SELECT FROM pg_amproc
					WHERE amprocfamily = c.opcfamily AND amproclefttype = c.opcintype AND amprocnum = 4) END
		UNION ALL
		SELECT format('key column "%s" is a generated column', a.attname), 'Use ordinary columns in the primary key.'
		WHERE a.attgenerated <> ''
	) o
	WHERE i.indrelid = t.relation AND i.indisprimary
	UNION ALL
	SELECT * FROM quantadb_mm.sequence_obstacles(t)
	UNION ALL
	SELECT format('column "%s" is not in its primary key', t.region_column),
		'The column that names the owning region must be part of the primary key.'
	WHERE t.region_column <> ALL (t.key)
	UNION ALL
	SELECT format('column "%s" cannot hold the name of a region', a.attname), 'Use type text or varchar, or an enum.'
	FROM pg_attribute a JOIN pg_type y ON y.oid = a.atttypid
	WHERE a.attrelid = t.relation AND a.attname = t.region_column
		AND (y.typcategory NOT IN ('S', 'E') OR y.oid = 'bpchar'::regtype)
$$;
COMMENT ON FUNCTION quantadb_mm.key_obstacles(quantadb_mm.tables) IS 'why the primary key is unsuitable';

CREATE OR REPLACE FUNCTION quantadb_mm.constraint_obstacles(t quantadb_mm.tables) RETURNS TABLE (reason text, hint text)
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	-- REINDEX CONCURRENTLY and pg_repack build a twin of the primary key.
	SELECT format('index "%s" enforces a constraint that writes in two regions could violate', c.relname),
		CASE WHEN t.kind = 'owned'
			AND i.indisunique THEN format('Add column "%s" to the index, or drop the index.', t.region_column)
			ELSE 'Drop the constraint or index. Only the primary key can be unique across regions.' END
	FROM pg_index i JOIN pg_class c ON c.oid = i.indexrelid
	WHERE i.indrelid = t.relation AND (i.indisexclusion OR i.indisunique
		AND (t.region_column = ANY (quantadb_mm.column_names(t.relation, (i.indkey::int2[])[:i.indnkeyatts - 1])))
			IS NOT TRUE
		AND NOT EXISTS (SELECT FROM pg_index p
			WHERE p.indrelid = i.indrelid AND p.indisprimary AND p.indclass = i.indclass
			AND p.indcollation = i.indcollation
			AND (p.indkey::int2[])[:p.indnkeyatts - 1] = (i.indkey::int2[])[:i.indnkeyatts - 1]))
	UNION ALL
	SELECT format('constraint "%s" is deferrable', conname), 'Make the constraint NOT DEFERRABLE.'
	FROM pg_constraint WHERE conrelid = t.relation AND contype IN ('p', 'u') AND condeferrable
	UNION ALL
	SELECT format('constraint "%s" is of a kind that is not known to hold across regions', conname),
		'Drop the constraint.'
	FROM pg_constraint WHERE conrelid = t.relation AND contype NOT IN ('p', 'u', 'x', 'f', 'c', 'n', 't')
	UNION ALL
	-- A peer would hold the update of an old orphan.  Replicated DDL adds a key only if it is valid for all rows.
	SELECT format('foreign key "%s" %s', conname, problem), hint FROM pg_constraint f, LATERAL (
		SELECT 'has a generated column', 'Share the table as "home".' WHERE quantadb_mm.has_generated_column(f)
		UNION ALL SELECT 'has not been validated', 'Omit NOT VALID, or use ALTER TABLE ... VALIDATE CONSTRAINT.'
		WHERE NOT convalidated AND (t.id IS NULL OR NOT EXISTS (
			SELECT FROM quantadb_mm.schemas s JOIN pg_namespace n ON n.nspname = s.name
			WHERE s.ddl AND n.oid = connamespace))) p (problem, hint)
	WHERE conrelid = t.relation AND contype = 'f' AND (t.kind = 'latest' OR quantadb_mm.is_home(confrelid))
$$;
COMMENT ON FUNCTION quantadb_mm.constraint_obstacles(quantadb_mm.tables) IS
	'constraints that cannot hold across regions';

CREATE OR REPLACE FUNCTION quantadb_mm.counter_obstacles(t quantadb_mm.tables) RETURNS TABLE (reason text, hint text)
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT format('counter "%s" is not a bigint NOT NULL column outside the primary key', n.name),
		'Declare the column as bigint NOT NULL DEFAULT 0.'
	FROM unnest(t.counters) n (name)
	WHERE n.name = ANY (t.key) OR NOT EXISTS (
		SELECT FROM pg_attribute WHERE attrelid = t.relation AND attname = n.name AND atttypid = 'int8'::regtype
			AND attnotnull AND attgenerated = '')
	UNION ALL
	SELECT format('constraint "%s" limits a counter', conname),
		'Drop the constraint. Increments in several regions can exceed any limit that each of them respects.'
	FROM pg_constraint WHERE conrelid = t.relation AND contype = 'c'
		AND quantadb_mm.column_names(conrelid, conkey) && t.counters
$$;
COMMENT ON FUNCTION quantadb_mm.counter_obstacles(quantadb_mm.tables) IS 'why the counters are unsuitable';

CREATE OR REPLACE FUNCTION quantadb_mm.has_generated_column(f pg_catalog.pg_constraint) RETURNS bool
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT EXISTS (SELECT FROM pg_attribute
		WHERE attgenerated <> '' AND (attrelid = f.conrelid AND attnum = ANY (f.conkey)
			OR attrelid = f.confrelid AND attnum = ANY (f.confkey)))
$$;
COMMENT ON FUNCTION quantadb_mm.has_generated_column IS 'whether a foreign key needs values that messages do not have';

-- One of two owned tables is shared first, so the other one may still be local, or a new home table.
CREATE OR REPLACE FUNCTION quantadb_mm.reference_obstacles(t quantadb_mm.tables) RETURNS TABLE (reason text, hint text)
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT format('foreign key "%s" could be violated by a write in another region', f.conname),
		'Drop the foreign key, or share the referenced table as "home" first. Between owned tables, it must include their region columns.'
	FROM pg_constraint f
		LEFT JOIN quantadb_mm.tables other
			ON other.relation = CASE f.conrelid WHEN t.relation THEN f.confrelid ELSE f.conrelid END,
		LATERAL (SELECT quantadb_mm.column_names(f.conrelid, f.conkey),
			quantadb_mm.column_names(f.confrelid, f.confkey)) k (referencing, referenced)
	WHERE f.contype = 'f' AND t.relation IN (f.conrelid, f.confrelid)
		AND (f.confrelid = t.relation OR k.referencing && t.counters
			OR NOT quantadb_mm.is_home(f.confrelid) AND NOT EXISTS (
			SELECT FROM pg_constraint p WHERE p.oid = f.conparentid AND quantadb_mm.is_home(p.confrelid)))
		AND NOT EXISTS (
		SELECT FROM unnest(k.referencing, k.referenced) pair (referencing, referenced)
		WHERE (f.conrelid <> t.relation OR pair.referencing = t.region_column)
			AND (f.confrelid <> t.relation OR pair.referenced = t.region_column)
			AND (other.id IS NULL OR other.kind = 'home' AND other.relation = f.conrelid OR other.region_column
				= CASE f.conrelid WHEN other.relation THEN pair.referencing ELSE pair.referenced END))
$$;
COMMENT ON FUNCTION quantadb_mm.reference_obstacles IS
	'the foreign keys of a table with several writers that cannot hold across regions';

CREATE OR REPLACE FUNCTION quantadb_mm.home_reference_obstacles(t quantadb_mm.tables) RETURNS TABLE (reason text, hint text)
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp SET jit = off AS $$
	SELECT format('foreign key "%s" leads to a table that does not have the same home', l.name),
		format('Share table %s as "home" too, or call quantadb_move_home() for it.', l.parent::regclass)
	FROM quantadb_mm.links l LEFT JOIN quantadb_mm.tables p ON p.relation = l.parent
	WHERE l.child = t.relation AND l.parent <> t.relation AND CASE
		WHEN p.id IS NULL THEN NOT EXISTS (SELECT FROM pg_class
			WHERE oid = l.parent AND relispartition AND quantadb_mm.is_home(pg_partition_root(oid)))
		WHEN p.kind <> 'home' THEN true
		-- The homes of a region that applies DDL can lag behind.
		ELSE (quantadb_mm.home_of(p.name)).region <> (quantadb_mm.home_of(t.name)).region
			AND quantadb_mm.command() ? 'entry' IS NOT TRUE END
	UNION ALL
	SELECT format('foreign key "%s" of a local table has a generated column', conname),
		'Share that table as "home" too.'
	FROM pg_constraint f WHERE confrelid = t.relation AND quantadb_mm.has_generated_column(f)
		AND NOT quantadb_mm.is_home(conrelid) AND NOT quantadb_mm.is_replicated(conrelid)
$$;
COMMENT ON FUNCTION quantadb_mm.home_reference_obstacles IS
	'the foreign keys of a home table that its home cannot enforce';

CREATE OR REPLACE FUNCTION quantadb_mm.has_own_triggers(relation oid) RETURNS bool
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	-- The types are AFTER INSERT OR UPDATE OR DELETE FOR EACH ROW, and BEFORE TRUNCATE.
	SELECT count(*) = 2 FROM pg_trigger
	WHERE tgrelid = relation AND tgqual IS NULL AND cardinality(tgattr::int2[]) = 0 AND tgconstraint = 0
		AND (tgname, tgfoid, tgtype) IN (
		('quantadb_capture', 'quantadb_mm.capture_change'::regproc, 29),
		('quantadb_no_truncate', 'quantadb_mm.refuse_truncate'::regproc, 34))
$$;
COMMENT ON FUNCTION quantadb_mm.has_own_triggers IS
	'whether a table has our two triggers as quantadb_share() creates them';

CREATE OR REPLACE FUNCTION quantadb_mm.table_obstacles(t quantadb_mm.tables) RETURNS TABLE (reason text, hint text)
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT 'it is not an ordinary table',
		CASE relkind WHEN 'p' THEN 'Share each partition instead.' ELSE 'Share the tables that hold the data.' END
	FROM pg_class WHERE oid = t.relation AND relkind <> 'r'
	UNION ALL
	SELECT 'it is temporary or unlogged', 'Use a logged table.' FROM pg_class
	WHERE oid = t.relation AND relpersistence <> 'p'
	UNION ALL
	SELECT 'it is a system table', 'Share only your own tables.'
	FROM pg_class WHERE oid = t.relation AND relnamespace IN ('pg_catalog'::regnamespace, 'quantadb_mm'::regnamespace)
	UNION ALL
	SELECT format('table %s inherits from it', inhrelid::regclass), 'Share only tables without children.'
	FROM pg_inherits
	WHERE inhparent = t.relation AND t.kind <> 'home'
	UNION ALL
	SELECT format('column "%s" is GENERATED ALWAYS AS IDENTITY, so it cannot take the value of another region',
		attname),
		'Make the column GENERATED BY DEFAULT.'
	FROM pg_attribute WHERE attrelid = t.relation AND attidentity = 'a' AND NOT attisdropped AND attname <> ALL (t.key)
		AND t.key <> '{}'
	UNION ALL
	-- The trigger of pg_repack only logs changes, and must see those of the peers.
	SELECT CASE WHEN ours THEN format('its trigger "%s" must always be enabled', tgname)
			ELSE format('trigger "%s" would also fire for the changes of other regions', tgname) END,
		CASE WHEN ours THEN 'Enable and disable your own triggers by name, or set session_replication_role to replica.'
			ELSE 'Use ENABLE TRIGGER instead of ENABLE ALWAYS or ENABLE REPLICA.' END
	FROM pg_trigger JOIN pg_proc p ON p.oid = tgfoid,
		LATERAL (SELECT p.pronamespace = 'quantadb_mm'::regnamespace) o (ours)
	WHERE tgrelid = t.relation AND CASE WHEN ours THEN tgenabled <> 'A'
		ELSE tgenabled NOT IN ('O', 'D')
			AND (p.probin ~ '(^|/)pg_repack$' AND p.prosrc = 'repack_trigger') IS NOT TRUE END
	UNION ALL
	SELECT 'one of its triggers quantadb_capture and quantadb_no_truncate would be renamed or replaced',
		'Leave the triggers of QuantaDB as they are. If they have been changed, unshare the table and share it again.'
	WHERE t.id IS NOT NULL AND NOT quantadb_mm.has_own_triggers(t.relation)
	UNION ALL
	-- A copy can skip only the CHECK constraints of the table itself.
	SELECT format('constraint "%s" has not been validated, so existing rows could not be copied', conname),
		'Validate the constraint, or drop it.'
	FROM pg_constraint WHERE t.id IS NULL AND NOT convalidated AND CASE contypid
		WHEN 0 THEN conrelid = t.relation AND contype = 'n'
		ELSE 'type ' || format_type(contypid, NULL) IN (SELECT fact FROM quantadb_mm.type_facts(t.relation)) END
	UNION ALL
	SELECT format('it has rule "%s"', rulename), 'Replace the rule with a trigger.' FROM pg_rewrite
	WHERE ev_class = t.relation AND (t.kind <> 'home' OR ev_enabled NOT IN ('O', 'D'))
$$;
COMMENT ON FUNCTION quantadb_mm.table_obstacles(quantadb_mm.tables) IS 'why the table itself is unsuitable';

-- The other regions can find a row by its key only if that is never duplicated, and its text is unambiguous.
CREATE OR REPLACE FUNCTION quantadb_mm.home_key(t quantadb_mm.tables) RETURNS text[]
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, pg_temp AS $$
BEGIN
	t.key := quantadb_mm.key_of(t.relation);
	RETURN CASE WHEN EXISTS (SELECT FROM quantadb_mm.key_obstacles(t))
			OR EXISTS (SELECT FROM pg_constraint WHERE conrelid = t.relation AND contype = 'p' AND condeferrable)
			OR EXISTS (SELECT FROM pg_index WHERE indrelid = t.relation AND indisprimary AND indisexclusion)
			OR EXISTS (SELECT FROM pg_attribute
				WHERE attrelid = t.relation AND attidentity = 'a' AND NOT attisdropped AND attname <> ALL (t.key))
		THEN '{}' ELSE t.key END;
END
$$;
COMMENT ON FUNCTION quantadb_mm.home_key IS
	'the columns by which the rows of a home table are matched; empty if that takes all';

CREATE OR REPLACE FUNCTION quantadb_mm.obstacles(t quantadb_mm.tables, with_references bool)
RETURNS TABLE (rank int, reason text, hint text)
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, pg_temp AS $$
BEGIN
	RETURN QUERY SELECT 1, * FROM quantadb_mm.table_obstacles(t);
	IF t.kind = 'home' THEN
		RETURN QUERY SELECT 2, 'its primary key would change', 'Call quantadb_unshare() in all regions first.'
			WHERE t.key <> '{}' AND t.key <> quantadb_mm.home_key(t);
		RETURN QUERY SELECT 5, * FROM quantadb_mm.home_reference_obstacles(t) WHERE with_references;
	ELSE
		RETURN QUERY SELECT 2, * FROM quantadb_mm.key_obstacles(t) UNION ALL SELECT 3, *
			FROM quantadb_mm.counter_obstacles(t)
			UNION ALL SELECT 4, * FROM quantadb_mm.constraint_obstacles(t);
		RETURN QUERY SELECT 5, * FROM quantadb_mm.reference_obstacles(t) WHERE with_references;
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.obstacles IS 'why a table cannot be shared in this way, the most basic reason first';

CREATE OR REPLACE FUNCTION quantadb_mm.check_table(t quantadb_mm.tables, action text, with_references bool DEFAULT true)
RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	obstacle record;
BEGIN
	FOR obstacle IN SELECT * FROM quantadb_mm.obstacles(t, with_references) LOOP
		RAISE feature_not_supported USING
			MESSAGE = format('cannot %s table %s: %s', action, t.relation, obstacle.reason), HINT = obstacle.hint;
	END LOOP;
END
$$;
COMMENT ON FUNCTION quantadb_mm.check_table IS 'raise an error if the copies of a table could diverge';

CREATE OR REPLACE FUNCTION quantadb_mm.type_facts(relation oid, columns text[] DEFAULT NULL) RETURNS TABLE (fact text, value jsonb)
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp SET jit = off AS $$
	WITH RECURSIVE used (oid) AS (
		SELECT atttypid FROM pg_attribute
		WHERE attrelid = relation AND attnum > 0 AND NOT attisdropped AND attgenerated = ''
			AND (columns IS NULL OR attname = ANY (columns))
		UNION
		SELECT part.oid FROM used, LATERAL (SELECT * FROM pg_type WHERE oid = used.oid OFFSET 0) y, LATERAL (
			SELECT y.typbasetype UNION ALL SELECT y.typelem
			UNION ALL SELECT rngsubtype FROM pg_range WHERE y.oid IN (rngtypid, rngmultitypid)
			UNION ALL SELECT atttypid FROM pg_attribute WHERE attrelid = y.typrelid AND attnum > 0) part (oid)
		WHERE part.oid <> 0)
	SELECT CASE typtype WHEN 'e' THEN 'enum ' ELSE 'type ' END || format_type(y.oid, NULL), CASE typtype
		WHEN 'e' THEN to_jsonb(ARRAY(SELECT enumlabel FROM pg_enum WHERE enumtypid = y.oid ORDER BY enumsortorder))
		WHEN 'd' THEN to_jsonb('a domain over ' || format_type(typbasetype, typtypmod))
		WHEN 'c'
			THEN to_jsonb('(' || array_to_string(ARRAY(SELECT format('%I %s', attname, format_type(atttypid, atttypmod))
			FROM pg_attribute WHERE attrelid = typrelid AND attnum > 0 AND NOT attisdropped ORDER BY attnum),
			', ') || ')')
		ELSE (SELECT to_jsonb('ranges of ' || format_type(rngsubtype, NULL)) FROM pg_range
			WHERE y.oid IN (rngtypid, rngmultitypid)) END
	FROM used, LATERAL (SELECT * FROM pg_type WHERE oid = used.oid OFFSET 0) y
	WHERE typtype IN ('e', 'd', 'c', 'r', 'm')
$$;
COMMENT ON FUNCTION quantadb_mm.type_facts IS
	'the structure of every type that occurs in the values of a table, or of some of its columns';

-- Any command can change these, so reading them must not lock the table.
CREATE OR REPLACE FUNCTION quantadb_mm.value_facts(relation regclass) RETURNS jsonb
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT jsonb_object_agg(fact, value) FROM (
		SELECT 'name', to_jsonb(relation::text)
		UNION ALL
		SELECT 'column ' || attname,
			to_jsonb(CASE attgenerated WHEN '' THEN format_type(atttypid, atttypmod) ELSE 'generated' END)
		FROM pg_attribute WHERE attrelid = relation AND attnum > 0 AND NOT attisdropped
		UNION ALL
		SELECT * FROM quantadb_mm.type_facts(relation)
	) facts (fact, value)
$$;
COMMENT ON FUNCTION quantadb_mm.value_facts IS
	'the part of a description that says where values go, and what they mean';

CREATE OR REPLACE FUNCTION quantadb_mm.facts(t quantadb_mm.tables) RETURNS jsonb
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT quantadb_mm.value_facts(t.relation) || coalesce(jsonb_object_agg(fact, value), '{}') FROM (
		SELECT 'expression ' || attname, pg_get_expr(adbin, adrelid)
		FROM pg_attribute JOIN pg_attrdef ON (adrelid, adnum) = (attrelid, attnum)
		WHERE attrelid = t.relation AND attgenerated <> ''
		UNION ALL
		SELECT 'obstacle ' || reason, hint FROM quantadb_mm.obstacles(t, true)
	) facts (fact, value)
$$;
COMMENT ON FUNCTION quantadb_mm.facts IS 'describe a shared table from the catalogs';

CREATE OR REPLACE FUNCTION quantadb_mm.first_obstacle(facts jsonb) RETURNS text
LANGUAGE sql IMMUTABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT min(substr(fact, 10)) FROM jsonb_object_keys(facts) fact WHERE fact ~ '^obstacle '
$$;
COMMENT ON FUNCTION quantadb_mm.first_obstacle IS 'a reason why a table should not be shared; null if there is none';

CREATE OR REPLACE FUNCTION quantadb_mm.has_composite(facts jsonb) RETURNS bool
LANGUAGE sql IMMUTABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT EXISTS (SELECT FROM jsonb_each_text(facts) WHERE key ~ '^type ' AND value ~ '^\(')
$$;
COMMENT ON FUNCTION quantadb_mm.has_composite IS
	'whether a table stores values of a composite type, which can be the row type of another table';

CREATE OR REPLACE FUNCTION quantadb_mm.is_text(type text) RETURNS bool
LANGUAGE sql IMMUTABLE RETURN type OPERATOR(pg_catalog.~) '^(text|character varying([(][0-9]+[)])?)$';
COMMENT ON FUNCTION quantadb_mm.is_text IS 'whether the name of a type is that of text or varchar';

-- Converting a value must give the same as reading its text.  That is not so for real, for example.
CREATE OR REPLACE FUNCTION quantadb_mm.widens(old text, new text) RETURNS bool
LANGUAGE sql IMMUTABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT coalesce(CASE
		WHEN old = ANY (integers) THEN array_position(integers, old) <= array_position(integers || 'numeric'::text, new)
		WHEN quantadb_mm.is_text(old) THEN quantadb_mm.is_text(new) AND (b IS NULL OR b[1]::int >= a[1]::int)
		WHEN old ~ '^(numeric|time|timestamp)\('
			THEN regexp_replace(old, '\(.*\)', '') = regexp_replace(new, '\(.*\)', '')
			AND (b IS NULL OR b[1]::int >= a[1]::int
				AND (a[2] IS NULL OR b[2]::int - a[2]::int BETWEEN 0 AND b[1]::int - a[1]::int))
		END, false)
	FROM (VALUES ('{smallint, integer, bigint}'::text[], regexp_match(old, '\((\d+)(?:,(-?\d+))?\)'),
		regexp_match(new, '\((\d+)(?:,(-?\d+))?\)'))) v (integers, a, b)
$$;
COMMENT ON FUNCTION quantadb_mm.widens IS 'whether one type has all values of another, given their names';

-- A missing column, an unknown enum label and a string that is too long raise an error by themselves.
CREATE OR REPLACE FUNCTION quantadb_mm.mismatch(ours jsonb, theirs jsonb) RETURNS text
LANGUAGE sql IMMUTABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT min(format('%s is %s there, and %s here', key, b.value, a.value))
	FROM jsonb_each_text(ours) a JOIN jsonb_each_text(theirs) b USING (key)
	WHERE key ~ '^(column|type) ' AND a.value <> b.value
		AND NOT (quantadb_mm.is_text(a.value) AND quantadb_mm.is_text(b.value) OR quantadb_mm.widens(b.value, a.value))
$$;
COMMENT ON FUNCTION quantadb_mm.mismatch IS
	'a difference between two descriptions that would change values silently; null if there is none';

-- Our C code writes these tables without firing triggers or evaluating expressions.
CREATE OR REPLACE FUNCTION quantadb_mm.internal_facts() RETURNS jsonb
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp SET jit = off AS $$
	SELECT jsonb_object_agg(relname, jsonb_build_array(relpersistence, relam, relreplident, relrowsecurity,
		ARRAY(SELECT concat_ws(' ', attname, format_type(atttypid, atttypmod), attnotnull) FROM pg_attribute
			WHERE attrelid = c.oid AND attnum > 0 ORDER BY attnum),
		ARRAY(SELECT concat_ws(' ', tgname, tgfoid::regproc, tgtype, tgenabled, tgqual IS NULL) FROM pg_trigger
			WHERE tgrelid = c.oid ORDER BY 1),
		ARRAY(SELECT DISTINCT concat_ws(' ', indkey, indisunique) FROM pg_index
			WHERE indrelid = c.oid AND (indisunique OR relname <> 'conflicts') ORDER BY 1),
		(SELECT count(*) FROM pg_constraint WHERE conrelid = c.oid AND contype <> 'n'),
		(SELECT count(*) FROM pg_rewrite WHERE ev_class = c.oid),
		(SELECT count(*) FROM pg_inherits WHERE c.oid IN (inhrelid, inhparent))))
	FROM pg_class c WHERE relnamespace = 'quantadb_mm'::regnamespace AND relkind = 'r'
$$;
COMMENT ON FUNCTION quantadb_mm.internal_facts IS 'describe the tables of schema quantadb_mm';

-- See qdb_check_local_references() in multimaster/references.c.  Type 9 is AFTER DELETE FOR EACH ROW.
CREATE OR REPLACE FUNCTION quantadb_mm.local_references(t quantadb_mm.tables) RETURNS oid[]
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT ARRAY(SELECT g.oid FROM pg_trigger g JOIN pg_constraint k ON k.oid = g.tgconstraint
		WHERE g.tgrelid = t.relation AND g.tgtype = 9 AND k.contype = 'f' AND CASE t.kind
			WHEN 'home' THEN EXISTS (SELECT quantadb_mm.leaves(k.conrelid) EXCEPT SELECT relation
				FROM quantadb_mm.tables WHERE kind = 'home')
			ELSE NOT EXISTS (
				SELECT FROM quantadb_mm.tables s
				WHERE s.relation = k.conrelid OR k.conrelid IN (SELECT pg_partition_ancestors(s.relation))) END)
$$;
COMMENT ON FUNCTION quantadb_mm.local_references IS
	'the triggers of the foreign keys to a shared table from tables that are local or of another kind';

-- Event triggers that refuse DDL if it changes the description of a shared table in a way that is not known to be safe.

-- These queries use the transaction's snapshot, which at higher isolation levels can predate the sharing of a table.
CREATE OR REPLACE FUNCTION quantadb_mm.visible_definitions() RETURNS text
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT string_agg(table_id || ' ' || xmin, ' ' ORDER BY table_id) FROM quantadb_mm.descriptions
$$;
COMMENT ON FUNCTION quantadb_mm.visible_definitions IS 'identifies the descriptions that the current snapshot sees';

CREATE OR REPLACE FUNCTION quantadb_mm.check_snapshot() RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
	IF current_setting('transaction_isolation') IN ('repeatable read', 'serializable') THEN
		IF quantadb_mm.visible_definitions() <> quantadb_mm.latest('SELECT quantadb_mm.visible_definitions()') THEN
			RAISE serialization_failure USING
				MESSAGE = 'could not serialize access due to a concurrent change of shared tables',
				HINT = 'Retry the transaction.';
		END IF;
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.check_snapshot IS
	'raise an error if the transaction''s snapshot misses a change of shared tables';

-- follow_columns() decides on ordinary columns that are added, renamed or given another type.  ALTER TABLE
-- locks a table that it renames; other commands do not, so a peer's change could reach a namesake.
CREATE OR REPLACE FUNCTION quantadb_mm.is_safe(fact text, before jsonb, after jsonb, command text) RETURNS bool
LANGUAGE sql IMMUTABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT CASE split_part(fact, ' ', 1)
		WHEN 'name' THEN command IN ('ALTER TABLE', 'ALTER INDEX')
		WHEN 'column' THEN before IS DISTINCT FROM '"generated"' OR after IS NULL
		WHEN 'expression' THEN true
		WHEN 'type' THEN before IS NULL OR after IS NULL
		WHEN 'enum' THEN before IS NULL OR after IS NULL OR after @> before
		WHEN 'obstacle' THEN after IS NULL
		ELSE false END
$$;
COMMENT ON FUNCTION quantadb_mm.is_safe IS 'whether regions can make this change of a fact one after another';

-- One snapshot must see both.
CREATE OR REPLACE FUNCTION quantadb_mm.before_and_after(table_id int, named bool, OUT before jsonb, OUT after jsonb)
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, pg_temp AS $$
BEGIN
	SELECT d.facts, CASE WHEN named OR d.facts IS NULL THEN quantadb_mm.facts(t)
		ELSE quantadb_mm.value_facts(t.relation) ||
		(SELECT coalesce(jsonb_object_agg(key, value), '{}') FROM jsonb_each(d.facts)
			WHERE key ~ '^(obstacle|expression) ') END
	INTO before, after FROM quantadb_mm.tables t LEFT JOIN quantadb_mm.descriptions d ON d.table_id = t.id
		WHERE t.id = $1;
END
$$;
COMMENT ON FUNCTION quantadb_mm.before_and_after IS
	'the recorded and the current description of a table, which the command names or not';

CREATE OR REPLACE FUNCTION quantadb_mm.review(id int, named bool, command text) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	t quantadb_mm.tables;
	before jsonb;
	after jsonb;
	c record;
	freedom text := CASE WHEN named THEN quantadb_mm.freedom((SELECT s FROM quantadb_mm.tables s WHERE s.id = $1))
		ELSE 'none' END;
BEGIN
	IF freedom <> 'none' THEN
		UPDATE quantadb_mm.tables s SET key = n.key, sharing = n.sharing
		FROM quantadb_mm.tables o, quantadb_mm.define(o.relation, quantadb_mm.options_of(o)) n
		WHERE s.id = $1 AND o.id = $1 AND s.key <> n.key;
		PERFORM quantadb_mm.reload() WHERE FOUND;
	END IF;
	SELECT * INTO before, after FROM quantadb_mm.before_and_after(id, named);
	IF before <> after THEN
		-- Another command may be changing the description too.
		PERFORM FROM quantadb_mm.descriptions WHERE table_id = id FOR UPDATE;
		SELECT * INTO before, after FROM quantadb_mm.before_and_after(id, named);
	END IF;
	-- pg_restore completes a table piece by piece, and restores no description.
	IF before IS NOT DISTINCT FROM after OR (before IS NULL AND quantadb_mm.first_obstacle(after) IS NOT NULL) THEN
		RETURN;
	END IF;
	t := (SELECT s FROM quantadb_mm.tables s WHERE s.id = $1);
	FOR c IN
		SELECT key, b.value #>> '{}' AS old, a.value #>> '{}' AS new
		FROM jsonb_each(after) a FULL JOIN jsonb_each(before) b USING (key)
		WHERE before IS NOT NULL AND a.value IS DISTINCT FROM b.value
			AND NOT quantadb_mm.is_safe(key, b.value, a.value, command)
			AND (freedom <> 'values' OR key !~ '^column ')
		ORDER BY key !~ '^obstacle ', key
	LOOP
		IF c.key ~ '^obstacle ' THEN
			RAISE feature_not_supported USING
				MESSAGE = format('cannot alter shared table %s: %s', t.relation, substr(c.key, 10)), HINT = c.new;
		END IF;
		RAISE feature_not_supported USING
			MESSAGE = format('cannot change %s of shared table %s', c.key, before ->> 'name'),
			DETAIL = format('It is %s, and would be %s.', c.old, c.new),
			HINT = CASE c.key WHEN 'name' THEN 'Move the table with ALTER TABLE ... SET SCHEMA.'
				ELSE quantadb_mm.new_column_hint() END;
	END LOOP;
	PERFORM quantadb_mm.follow_columns(t, freedom);
	FOR c IN
		SELECT peer, quantadb_mm.mismatch(after, facts) FROM quantadb_mm.pairs
		WHERE table_id = t.id AND quantadb_mm.mismatch(after, facts) IS NOT NULL
			AND quantadb_mm.mismatch(before, facts) IS NULL
			AND NOT quantadb_mm.is_replicated(t.relation)
	LOOP
		RAISE invalid_table_definition USING
			MESSAGE = format('shared table %s would differ in region "%s": %s', t.relation, c.peer, c.mismatch),
			HINT = 'Run the same command in all regions.';
	END LOOP;
	INSERT INTO quantadb_mm.descriptions VALUES (t.id, after) ON CONFLICT (table_id) DO UPDATE SET facts = after;
	PERFORM quantadb_mm.send_description(t, false) WHERE before IS NOT NULL;
END
$$;
COMMENT ON FUNCTION quantadb_mm.review IS
	'record how a command has changed the description of a table, or refuse the command';

CREATE OR REPLACE FUNCTION quantadb_mm.judge(id int, named bool, command text) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	detail text;
	hint text;
BEGIN
	PERFORM quantadb_mm.review(id, named, command);
	PERFORM quantadb_mm.check_restrictions(id);
EXCEPTION WHEN feature_not_supported THEN
	IF NOT named THEN
		RAISE;
	END IF;
	GET STACKED DIAGNOSTICS detail = PG_EXCEPTION_DETAIL, hint = PG_EXCEPTION_HINT;
	PERFORM quantadb_mm.refuse_or_take(t, SQLERRM, detail, hint) FROM quantadb_mm.tables t WHERE t.id = $1;
	PERFORM quantadb_mm.review(id, named, command);
END
$$;
COMMENT ON FUNCTION quantadb_mm.judge IS 'review(), with the rules for replicated DDL';

CREATE OR REPLACE FUNCTION quantadb_mm.refuse_internal_change(name text) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
	RAISE feature_not_supported USING MESSAGE = format('cannot change the structure of table quantadb_mm.%I', name),
		DETAIL = 'QuantaDB writes to the tables of this schema directly.',
		HINT = 'VACUUM, REINDEX and storage parameters are allowed. Run pg_repack with --exclude-extension=quantadb_multimaster.';
END
$$;
COMMENT ON FUNCTION quantadb_mm.refuse_internal_change IS 'raise the error for DDL on a table of this schema';

CREATE OR REPLACE FUNCTION quantadb_mm.refuse_internal_truncate() RETURNS trigger
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
	RAISE feature_not_supported USING MESSAGE = format('cannot truncate table quantadb_mm.%I', TG_TABLE_NAME),
		DETAIL = 'The shared tables cannot be merged without its rows.',
		HINT = 'To free space, use quantadb_purge_deleted(), or quantadb_unshare() with forget => true.';
END
$$;
COMMENT ON FUNCTION quantadb_mm.refuse_internal_truncate IS 'refuse TRUNCATE of a table of this schema';

CREATE OR REPLACE FUNCTION quantadb_mm.review_internals() RETURNS void
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT quantadb_mm.refuse_internal_change(b.key)
	FROM quantadb_mm.descriptions d, jsonb_each(d.facts) b, quantadb_mm.internal_facts() after
	WHERE d.table_id = 0 AND b.value IS DISTINCT FROM after -> b.key
$$;
COMMENT ON FUNCTION quantadb_mm.review_internals IS 'refuse a command that has changed the tables of this schema';

CREATE OR REPLACE FUNCTION quantadb_mm.review_publication() RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
	IF EXISTS (SELECT FROM quantadb_mm.slots) AND NOT EXISTS (
			SELECT FROM pg_publication p JOIN pg_publication_rel r ON r.prpubid = p.oid
			WHERE pubname = 'quantadb_changes' AND pubinsert AND NOT (pubupdate OR pubdelete OR pubtruncate)
				AND prrelid = 'quantadb_mm.changes'::regclass AND prqual IS NULL AND prattrs IS NULL
				AND NOT EXISTS (SELECT FROM pg_publication_tables o
					WHERE o.pubname = p.pubname AND (schemaname, tablename) <> ('quantadb_mm', 'changes'))) THEN
		RAISE feature_not_supported USING MESSAGE = 'cannot change publication "quantadb_changes" while peers read it',
			DETAIL = 'It must publish the inserts into quantadb_mm.changes, and nothing else.',
			HINT = 'Create a publication of your own, or remove all peers first.';
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.review_publication IS 'refuse a command after which the peers would miss changes';

CREATE OR REPLACE FUNCTION quantadb_mm.review_subscription(subscription oid) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
	IF EXISTS (SELECT FROM quantadb_mm.peers p JOIN pg_subscription s ON s.subname = p.subscription
		WHERE s.oid = $1 AND subenabled
			AND (subpublications <> '{quantadb_changes}' OR substream <> 'f' OR suborigin <> 'any'
				OR subslotname <> p.slot)) THEN
		RAISE feature_not_supported USING MESSAGE = 'cannot change what the subscription to a peer receives',
			HINT = 'Use quantadb_add_peer(), quantadb_resync_peer() and quantadb_remove_peer().';
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.review_subscription IS
	'refuse a command after which a peer''s changes would be skipped';

-- A new partition narrows the default one.
CREATE OR REPLACE FUNCTION quantadb_mm.affected_tables() RETURNS oid[]
LANGUAGE sql SET search_path = pg_catalog, pg_temp SET jit = off AS $$
	WITH RECURSIVE changed (relation) AS (
		SELECT CASE classid
			WHEN 'pg_class'::regclass THEN coalesce((SELECT indrelid FROM pg_index WHERE indexrelid = objid), objid)
			WHEN 'pg_constraint'::regclass THEN (SELECT conrelid FROM pg_constraint WHERE oid = objid)
			WHEN 'pg_rewrite'::regclass THEN (SELECT ev_class FROM pg_rewrite WHERE oid = objid)
			WHEN 'pg_trigger'::regclass THEN (SELECT tgrelid FROM pg_trigger WHERE oid = objid) END
		FROM pg_event_trigger_ddl_commands()
		UNION
		SELECT inhrelid FROM pg_inherits JOIN changed ON inhparent = relation)
	SELECT ARRAY(SELECT relation FROM changed
		UNION SELECT inhparent FROM pg_inherits JOIN changed ON inhrelid = relation
		UNION SELECT quantadb_mm.leaves(partdefid)
		FROM pg_inherits JOIN changed ON inhrelid = relation JOIN pg_partitioned_table ON partrelid = inhparent
		UNION SELECT confrelid FROM pg_constraint JOIN changed ON conrelid = relation)
$$;
COMMENT ON FUNCTION quantadb_mm.affected_tables IS
	'the tables that the ending command names, their descendants and parents, and those that they reference';

-- A command can also affect the tables that store the rows of its table.  Only the commands of the first
-- list are known to affect nothing.
CREATE OR REPLACE FUNCTION quantadb_mm.check_ddl() RETURNS event_trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off
SET quote_all_identifiers = off AS $$
DECLARE
	on_relation bool := tg_tag ~ '^(CREATE|ALTER) (TABLE|INDEX|TRIGGER|RULE|SEQUENCE|VIEW)$';
	affected oid[];
	t record;
BEGIN
	IF quantadb_mm.command() -> 'ended' = 'true' THEN
		RETURN;
	ELSIF tg_tag IN ('COMMENT', 'GRANT', 'REVOKE', 'SECURITY LABEL', 'REINDEX', 'REFRESH MATERIALIZED VIEW',
			'SELECT INTO', 'CREATE TABLE AS')
		OR tg_tag ~ '^CREATE (TYPE|DOMAIN|MATERIALIZED VIEW|PUBLICATION|SUBSCRIPTION)$'
		OR tg_tag ~ '^(CREATE|ALTER) (FUNCTION|PROCEDURE|POLICY|STATISTICS)$' THEN
		RETURN;
	ELSIF tg_tag IN ('ALTER PUBLICATION', 'DROP PUBLICATION', 'DROP OWNED') THEN
		PERFORM quantadb_mm.review_publication();
		RETURN;
	ELSIF tg_tag = 'ALTER SUBSCRIPTION' THEN
		PERFORM quantadb_mm.review_subscription(objid) FROM pg_event_trigger_ddl_commands();
		RETURN;
	ELSIF tg_tag ~ '^DROP ' THEN
		RETURN;						-- see check_drop()
	END IF;
	PERFORM quantadb_mm.check_snapshot();
	affected := quantadb_mm.affected_tables();
	PERFORM quantadb_mm.review_internals() WHERE NOT on_relation OR EXISTS (
		SELECT FROM pg_depend d JOIN pg_extension e ON e.oid = d.refobjid
		WHERE classid = 'pg_class'::regclass AND objid = ANY (affected) AND deptype = 'e'
			AND extname = 'quantadb_multimaster');
	FOR t IN
		SELECT s.id, (s.relation = ANY (affected)) IS TRUE AS named
		FROM quantadb_mm.tables s LEFT JOIN quantadb_mm.descriptions d ON d.table_id = s.id
		WHERE NOT on_relation OR s.relation = ANY (affected)
			OR (tg_tag ~ '^ALTER ' AND quantadb_mm.has_composite(d.facts)) ORDER BY s.id
	LOOP
		PERFORM quantadb_mm.judge(t.id, t.named, tg_tag);
	END LOOP;
	PERFORM quantadb_mm.check_validation(affected) WHERE quantadb_mm.command() -> 'skips_validation' = 'true';
	PERFORM quantadb_mm.follow_sequences(affected);
END
$$;
COMMENT ON FUNCTION quantadb_mm.check_ddl() IS 'refuse DDL after which a shared table could diverge';

CREATE OR REPLACE FUNCTION quantadb_mm.check_drop() RETURNS event_trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off
SET quote_all_identifiers = off AS $$
DECLARE
	o record;
	affected int[] := '{}';
	losing int[] := '{}';			-- the tables that lose a column with values
	sending bool := quantadb_mm.command() -> 'local' = 'false' AND NOT quantadb_mm.command() ? 'entry';
BEGIN
	IF NOT EXISTS (SELECT FROM pg_event_trigger_dropped_objects() WHERE NOT is_temporary) THEN
		RETURN;
	END IF;
	PERFORM quantadb_mm.check_snapshot();
	PERFORM quantadb_mm.forget_sequences();
	PERFORM quantadb_mm.touch(name) FROM (
		SELECT DISTINCT coalesce(schema_name,
			CASE WHEN object_type IN ('trigger', 'policy', 'rule', 'schema') THEN address_names[1] END)
		FROM pg_event_trigger_dropped_objects()
		WHERE NOT (object_type = 'trigger' AND address_names[3] ~ '^RI_ConstraintTrigger_')) schemas (name);
	FOR o IN
		SELECT t.name, min(p.peer) AS peer
		FROM pg_event_trigger_dropped_objects() d JOIN quantadb_mm.tables t ON t.relation = d.objid
			JOIN quantadb_mm.pairs p ON p.table_id = t.id AND p.facts <> '{}'
		WHERE d.object_type = 'table' AND (quantadb_mm.command() -> 'local' = 'false' AND d.schema_name IN (
			SELECT name FROM quantadb_mm.active_schemas WHERE ddl)) IS NOT TRUE
		GROUP BY t.name
	LOOP
		RAISE WARNING 'dropping table %, which region "%" still shares', o.name, o.peer
			USING HINT = 'Drop it in all regions. A new table of that name is local until you call quantadb_share().';
	END LOOP;
	PERFORM quantadb_mm.stop_for_drop(s.name, array_agg(t),
		format('cannot drop shared table %s', min(d.object_identity)))
	FROM pg_event_trigger_dropped_objects() d JOIN quantadb_mm.tables t ON t.relation = d.objid
		JOIN quantadb_mm.active_schemas s ON s.name = d.schema_name JOIN pg_namespace n ON n.nspname = s.name
	WHERE sending AND d.object_type = 'table' AND s.ddl GROUP BY s.name;

	-- A newer table may have taken over the rows.  In the origin, its lock would count as a use; see 49_stops.sql.
	PERFORM quantadb_mm.pass_copied_values(t) FROM quantadb_mm.tables t JOIN pg_class c ON c.oid = t.relation
	WHERE quantadb_mm.command() ? 'entry' AND t.kind = 'latest' AND t.id > (
		SELECT min(id) FROM pg_event_trigger_dropped_objects() JOIN quantadb_mm.tables ON relation = objid
		WHERE object_type = 'table');
	PERFORM quantadb_mm.forget(objid) FROM pg_event_trigger_dropped_objects()
	WHERE object_type = 'table'
		AND objid IN (SELECT relation FROM quantadb_mm.tables UNION SELECT relation FROM quantadb_mm.former);

	FOR o IN
		SELECT d.object_type, d.address_names[3] AS name, t.id, t.relation, t.columns,
			CASE WHEN quantadb_mm.freedom(t) = 'none' THEN t.key || t.counters END AS needed
		FROM pg_event_trigger_dropped_objects() d
			JOIN pg_namespace n ON n.nspname = d.address_names[1]
			JOIN pg_class c ON c.relnamespace = n.oid AND c.relname = d.address_names[2]
			JOIN quantadb_mm.tables t ON t.relation = c.oid
	LOOP
		affected := affected || o.id;
		IF o.name = ANY (CASE o.object_type WHEN 'trigger' THEN '{quantadb_capture, quantadb_no_truncate}'
			WHEN 'table column' THEN o.needed END) THEN
			RAISE dependent_objects_still_exist USING
				MESSAGE = format('cannot drop %s "%s" of shared table %s', replace(o.object_type, 'table ', ''), o.name,
					o.relation),
				HINT = 'Call quantadb_unshare() in all regions first.';
		ELSIF o.object_type = 'table column' THEN
			losing := losing || CASE WHEN o.columns ? o.name THEN o.id END;
			PERFORM quantadb_mm.warn_of_late_values(o.id, o.name) WHERE o.columns ? o.name;
			UPDATE quantadb_mm.tables
			SET columns = columns - o.name, added = added - o.name,
				dropped = dropped || jsonb_build_object(o.name, NULL)
			WHERE id = o.id;
		END IF;
	END LOOP;
	PERFORM quantadb_mm.stop_for_drop(schema, array_agg(t),
		format('cannot drop a column of shared table %s', min(t.relation::text)))
	FROM quantadb_mm.tables t, quantadb_mm.replicated_schema(t.relation) schema
	WHERE sending AND t.id = ANY (losing) AND schema IS NOT NULL GROUP BY schema;

	IF tg_tag ~ '^DROP ' THEN
		PERFORM quantadb_mm.review_internals()
		WHERE EXISTS (SELECT FROM pg_event_trigger_dropped_objects() WHERE schema_name = 'quantadb_mm');
		FOR o IN
			SELECT table_id, table_id = ANY (affected) OR quantadb_mm.first_obstacle(facts) IS NOT NULL AS named
			FROM quantadb_mm.descriptions
			WHERE table_id = ANY (affected) OR quantadb_mm.has_composite(facts)
				OR quantadb_mm.first_obstacle(facts) IS NOT NULL ORDER BY 1
		LOOP
			PERFORM quantadb_mm.review(o.table_id, o.named, tg_tag);
		END LOOP;
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.check_drop() IS 'follow dropped shared tables and columns';

-- Reasons 2 and 4 are a new default and a new column type; no trigger sees the new values, so each region
-- has to compute the same ones from the same rows.  A rewrite leaves no trace of the value that the existing rows
-- got for a new column.
CREATE OR REPLACE FUNCTION quantadb_mm.check_rewrite() RETURNS event_trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET quote_all_identifiers = off AS $$
DECLARE
	t quantadb_mm.tables := (SELECT s FROM quantadb_mm.tables s WHERE relation = pg_event_trigger_table_rewrite_oid());
	reason int := pg_event_trigger_table_rewrite_reason();
	columns jsonb := quantadb_mm.columns_of(t.relation);
	computes bool := reason & 4 <> 0 AND (quantadb_mm.command() -> 'computes' = 'false' IS NOT TRUE
		OR columns = t.columns OR EXISTS (SELECT FROM jsonb_each_text(t.columns)
			WHERE value <> columns ->> key AND NOT quantadb_mm.widens(value, columns ->> key)));
	refusal text := format('cannot compute new values for all rows of shared table %s', t.relation);
BEGIN
	IF t.id IS NULL OR quantadb_mm.freedom(t) = 'values' THEN
		RETURN;
	ELSIF reason & 2 <> 0 OR computes AND quantadb_mm.command() -> 'converts_alike' = 'true' IS NOT TRUE THEN
		IF NOT quantadb_mm.take(t, refusal, true) THEN
			RAISE feature_not_supported USING MESSAGE = refusal, DETAIL = 'The other regions would not receive them.',
				HINT = 'Add a column with a constant default or none, and fill it with UPDATE. '
					'With replicated DDL, USING can have casts and immutable functions.';
		END IF;
	ELSIF computes AND quantadb_mm.freedom(t) = 'none' THEN
		PERFORM quantadb_mm.refuse_or_take(t, refusal, 'Other regions could be writing the old values.',
			quantadb_mm.new_column_hint());
	END IF;
	t := (SELECT s FROM quantadb_mm.tables s WHERE s.id = t.id);
	IF quantadb_mm.freedom(t) <> 'values' AND NOT t.columns ?& ARRAY(SELECT jsonb_object_keys(columns)) THEN
		RAISE feature_not_supported USING
			MESSAGE = format('cannot add a column to shared table %s in a command that rewrites the table', t.relation),
			HINT = 'Use two ALTER TABLE commands.';
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.check_rewrite() IS 'refuse table rewrites that change the values of a shared table';

CREATE OR REPLACE FUNCTION quantadb_mm.check_index(relation oid, is_unique bool, columns text[]) RETURNS void
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	t quantadb_mm.tables := (SELECT s FROM quantadb_mm.tables s WHERE s.relation = $1);
BEGIN
	PERFORM quantadb_mm.refuse_internal_change(relname) FROM pg_class
	WHERE oid = relation AND relnamespace = 'quantadb_mm'::regnamespace AND (is_unique OR relname <> 'conflicts');
	IF is_unique AND columns <> t.key AND quantadb_mm.is_sending(relation)
		AND NOT quantadb_mm.may_write(quantadb_mm.home_of(t.name)) THEN
		RAISE feature_not_supported USING
			MESSAGE = format('cannot alter shared table %s: writes of other regions could violate the index',
				t.relation),
			HINT = quantadb_mm.home_hint(t);
	ELSIF is_unique AND t.kind <> 'home' AND columns <> t.key AND (t.region_column = ANY (columns)) IS NOT TRUE THEN
		RAISE feature_not_supported USING
			MESSAGE = format('cannot alter shared table %s: the index would enforce a constraint that writes in two regions could violate',
				t.relation),
			HINT = CASE t.kind WHEN 'owned'
				THEN format('Add column "%s" to the index, without a collation or an operator class.', t.region_column)
				ELSE 'Only the primary key can be unique across regions. A home table can have any index.' END;
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.check_index IS 'refuse CREATE INDEX CONCURRENTLY if its result would be refused';

CREATE OR REPLACE FUNCTION quantadb_mm.check_concurrent_index() RETURNS event_trigger
AS 'MODULE_PATHNAME', 'qdb_sql_check_concurrent_index' LANGUAGE C;
COMMENT ON FUNCTION quantadb_mm.check_concurrent_index IS 'call check_index() before CREATE INDEX CONCURRENTLY';

-- Columns that are added to a shared table, or changed.

CREATE OR REPLACE FUNCTION quantadb_mm.has_mutable_default(relation oid, attnum int2) RETURNS bool
AS 'MODULE_PATHNAME', 'qdb_sql_has_mutable_default' LANGUAGE C STRICT;
COMMENT ON FUNCTION quantadb_mm.has_mutable_default(oid, int2) IS
	'whether the default of a column could differ between regions';

-- The table is locked, so a peer gets little time to answer.  quantadb_peers reports what this misses.
CREATE OR REPLACE FUNCTION quantadb_mm.check_default(t quantadb_mm.tables, column_name text) RETURNS void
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

CREATE OR REPLACE FUNCTION quantadb_mm.new_column_hint() RETURNS text
LANGUAGE sql IMMUTABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT 'Add a new column, and have all regions write it. '
		'After quantadb_wait_for_peers(), copy the remaining values, and drop the old column.'
$$;
COMMENT ON FUNCTION quantadb_mm.new_column_hint IS 'how to replace a column without losing the writes of other regions';

-- Replicated DDL stops the peers' writes instead; see 49_stops.sql.
CREATE OR REPLACE FUNCTION quantadb_mm.warn_of_late_values(table_id int, column_name text) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	t quantadb_mm.tables := (SELECT s FROM quantadb_mm.tables s WHERE id = $1);
	peer text := (SELECT min(p.peer) FROM quantadb_mm.pairs p WHERE p.table_id = $1 AND facts <> '{}');
BEGIN
	IF peer IS NOT NULL AND t.added - column_name <> '{}' AND NOT quantadb_mm.is_replicated(t.relation) THEN
		RAISE WARNING 'dropping column "%" of table %, which region "%" shares', column_name, t.relation, peer
			USING DETAIL = 'Values that arrive later are discarded, so a copy that was made here lacks them.',
				HINT = 'If another column replaces it, copy the values in each region that still has it.';
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.warn_of_late_values IS
	'warn if an added column can be an incomplete copy of the one that is being dropped';

-- PostgreSQL evaluates a default such as now() once, and keeps the value for the existing rows in pg_attribute.
-- A replicated command brings the value of its origin, which can replace ours while nothing has been derived from it.
CREATE OR REPLACE FUNCTION quantadb_mm.takes_origin_time(relation oid, attnum int2) RETURNS bool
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

CREATE OR REPLACE FUNCTION quantadb_mm.check_new_column(t quantadb_mm.tables, name text, attnum int2, initial text) RETURNS void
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

-- A region of version 0.3.0 would round a value that is too precise for its type.
CREATE OR REPLACE FUNCTION quantadb_mm.check_new_type(t quantadb_mm.tables, name text, old text, new text) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	same_scale bool := substring(old FROM ',-?\d+') IS NOT DISTINCT FROM substring(new FROM ',-?\d+');
BEGIN
	IF quantadb_mm.is_text(old) AND quantadb_mm.is_text(new) THEN
		RETURN;
	ELSIF NOT quantadb_mm.widens(old, new) OR name = ANY (t.key) AND NOT same_scale THEN
		RAISE feature_not_supported USING
			MESSAGE = format('cannot change the type of column "%s" of shared table %s', name, t.relation),
			DETAIL = 'A column can only be widened.', HINT = quantadb_mm.new_column_hint();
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
CREATE OR REPLACE FUNCTION quantadb_mm.follow_columns(t quantadb_mm.tables, freedom text) RETURNS void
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
			HINT = quantadb_mm.new_column_hint();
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
		PERFORM quantadb_mm.note_addition(t.relation, c.attnum)
		WHERE renamed IS NULL AND quantadb_mm.is_replicated(t.relation);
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

-- Sequences of shared tables: which values belong to which region, and which sequences get a range.
--
-- All values are divided into ranges, which belong to the region numbers 0 to 15 in turn.  The division is the
-- same for every sequence and every type, so regions with different numbers cannot draw the same value, whatever
-- they know about each other.  MINVALUE and MAXVALUE confine a sequence to one range, and PostgreSQL itself refuses
-- a nextval(), setval() or RESTART beyond them.  pass_value() makes up for the usual calls of setval().
--
-- A "position" is a value of an ascending sequence, or the negated value of a descending one.  The functions
-- that run for every sequence every few seconds are in PL/pgSQL, which keeps their plans.

-- Changing this function would let regions of two versions draw the same value.
CREATE OR REPLACE FUNCTION quantadb_mm.range_at(p numeric) RETURNS quantadb_mm.value_range
LANGUAGE plpgsql IMMUTABLE STRICT SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	ends numeric[] := '{0, 32767, 2147483647, 9223372036854775807}';
	tier int := width_bucket(p - 1, ends);
	size numeric := ('{250, 10000000, 1000000000000}'::numeric[])[tier];
	k numeric := div(p - 1, size);
BEGIN
	IF size IS NULL THEN
		RETURN NULL;
	END IF;
	RETURN (greatest(k * size, ends[tier]) + 1, least((k + 1) * size, ends[tier + 1]), (k % 16)::int);
END
$$;
COMMENT ON FUNCTION quantadb_mm.range_at IS 'the range that contains a position; null if there is none';

CREATE OR REPLACE FUNCTION quantadb_mm.nearest_range(p numeric, number int, upward bool) RETURNS quantadb_mm.value_range
LANGUAGE plpgsql IMMUTABLE SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	r quantadb_mm.value_range := quantadb_mm.range_at(p);
BEGIN
	WHILE r.number <> number LOOP
		r := quantadb_mm.range_at(CASE WHEN upward THEN r.high + 1 ELSE r.low - 1 END);
	END LOOP;
	RETURN r;
END
$$;
COMMENT ON FUNCTION quantadb_mm.nearest_range IS 'the first range of a region from a position on; null if none';

-- "number" is null unless the bounds are exactly those of a range.
CREATE OR REPLACE FUNCTION quantadb_mm.bounds(sequence oid, OUT sign int, OUT step numeric, OUT low numeric, OUT high numeric,
	OUT number int, OUT type oid, OUT cycles bool, OUT logged bool)
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, pg_temp
	SET plan_cache_mode = force_generic_plan AS $$
#variable_conflict use_column
BEGIN
	SELECT s::int, s * seqincrement, b.low, b.high, CASE WHEN (r.low, r.high) = (b.low, b.high) THEN r.number END,
		seqtypid, seqcycle, relpersistence = 'p'
	FROM pg_sequence JOIN pg_class c ON c.oid = seqrelid, sign(seqincrement::numeric) s,
		LATERAL (SELECT least(s * seqmin, s * seqmax), greatest(s * seqmin, s * seqmax)) b (low, high),
		quantadb_mm.range_at(b.low) r
	WHERE seqrelid = $1
	INTO sign, step, low, high, number, type, cycles, logged;
END
$$;
COMMENT ON FUNCTION quantadb_mm.bounds IS 'the parameters of a sequence, as positions';

-- This runs as a superuser, and must not run the owner's code.  multimaster/by_oid.c explains why it takes no name.
CREATE OR REPLACE FUNCTION quantadb_mm.read_sequence(sequence oid, increment numeric) RETURNS numeric
AS 'MODULE_PATHNAME', 'qdb_sql_read_sequence' LANGUAGE C STRICT;
COMMENT ON FUNCTION quantadb_mm.read_sequence IS 'the value one increment before the next one of a sequence';

CREATE OR REPLACE FUNCTION quantadb_mm.peek_sequence(sequence oid, increment numeric) RETURNS numeric
AS 'MODULE_PATHNAME', 'qdb_sql_peek_sequence' LANGUAGE C STRICT;
COMMENT ON FUNCTION quantadb_mm.peek_sequence IS 'read_sequence(), or null if that would wait or find no sequence';

-- pg_sequence_last_value() would keep a lock that stops a peer from moving the sequence while we wait for that peer.
CREATE OR REPLACE FUNCTION quantadb_mm.drawn(sequence oid) RETURNS numeric
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	b record := quantadb_mm.bounds(sequence);
BEGIN
	RETURN b.sign * quantadb_mm.read_sequence(sequence, b.sign * b.step);
END
$$;
COMMENT ON FUNCTION quantadb_mm.drawn IS 'the position one step before the next one of a sequence';

CREATE OR REPLACE FUNCTION quantadb_mm.direct_users(sequence oid) RETURNS TABLE (relation oid, attnum int)
LANGUAGE plpgsql STABLE ROWS 2 SET search_path = pg_catalog, pg_temp
	SET plan_cache_mode = force_generic_plan AS $$
#variable_conflict use_column
BEGIN
	RETURN QUERY
	SELECT refobjid, refobjsubid FROM pg_depend
	WHERE classid = 'pg_class'::regclass AND objid = $1 AND refclassid = classid AND deptype = 'i'
	UNION
	SELECT adrelid, adnum FROM pg_depend d JOIN pg_attrdef f ON f.oid = d.objid
	WHERE classid = 'pg_attrdef'::regclass AND refclassid = 'pg_class'::regclass AND refobjid = $1
		AND CASE refobjid WHEN $1 THEN quantadb_mm.may_shape(adrelid, refobjid) END;
END
$$;
COMMENT ON FUNCTION quantadb_mm.direct_users IS 'the columns whose identity or default names a sequence';

CREATE OR REPLACE FUNCTION quantadb_mm.shared_users(sequence oid) RETURNS SETOF quantadb_mm.tables
LANGUAGE plpgsql STABLE ROWS 2 SET search_path = pg_catalog, pg_temp
	SET plan_cache_mode = force_generic_plan AS $$
#variable_conflict use_column
BEGIN
	RETURN QUERY
	SELECT * FROM quantadb_mm.tables WHERE relation::oid IN (
		SELECT relation FROM quantadb_mm.direct_users($1)
		UNION
		SELECT p.relid::oid FROM quantadb_mm.direct_users($1) u, pg_partition_tree(u.relation) p);
END
$$;
COMMENT ON FUNCTION quantadb_mm.shared_users IS 'the shared tables that can get values of a sequence';

-- A column that references the values has to hold them too, unless it is in a local table of another owner.
-- A domain has the length of its base type.
CREATE OR REPLACE FUNCTION quantadb_mm.last_position(sequence oid) RETURNS numeric
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, pg_temp
	SET plan_cache_mode = force_generic_plan AS $$
BEGIN
	RETURN (
	WITH columns (relation, attnum) AS (
		SELECT * FROM quantadb_mm.direct_users($1)
		UNION
		SELECT conrelid, conkey[array_position(confkey, attnum::int2)]
		FROM quantadb_mm.direct_users($1) JOIN pg_constraint ON confrelid = relation AND contype = 'f'
		WHERE CASE WHEN confrelid <> relation THEN false
			WHEN quantadb_mm.may_shape(conrelid, $1) THEN true
			ELSE EXISTS (SELECT FROM quantadb_mm.tables t
				WHERE t.relation IN (SELECT quantadb_mm.leaves(conrelid))) END)
	SELECT min(CASE WHEN typlen = 2 OR digits < 10 THEN 32767 WHEN typlen = 4 OR digits < 19 THEN 2147483647
		ELSE 9223372036854775807 END)
	FROM (SELECT seqtypid, -1 FROM pg_sequence WHERE seqrelid = $1
		UNION ALL
		SELECT atttypid, atttypmod FROM columns c JOIN pg_attribute a ON (attrelid, a.attnum) = (relation, c.attnum)
	) used (type, typmod) JOIN pg_type y ON y.oid = type AND typcategory = 'N',
		LATERAL (SELECT nullif(greatest(typmod, typtypmod), -1) - 4) m (modifier),
		LATERAL (SELECT (modifier >> 16) - (modifier & 1023)) d (digits));
END
$$;
COMMENT ON FUNCTION quantadb_mm.last_position IS 'the limit of the narrowest integer type that a sequence must fit';

-- Applications store bigint keys in integer columns, so a bigint sequence uses up the integer ranges first, unless
-- a hundred sessions would exhaust such a range with one call each.
CREATE OR REPLACE FUNCTION quantadb_mm.skipped_positions(sequence oid) RETURNS numeric
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT CASE WHEN last = 32767 THEN 0
		WHEN last > 2147483647 AND abs(seqincrement::numeric) * seqcache > 100000 THEN 2147483647 ELSE 32767 END
	FROM pg_sequence, quantadb_mm.last_position($1) last WHERE seqrelid = $1
$$;
COMMENT ON FUNCTION quantadb_mm.skipped_positions IS 'the end of the ranges that are too small for a sequence';

-- Different values must stay different, so a default may only cast them or add a prefix.
CREATE OR REPLACE FUNCTION quantadb_mm.sequences_of(relation regclass)
RETURNS TABLE (column_name text, sequence oid, is_number bool, problem text, hint text)
LANGUAGE plpgsql STABLE ROWS 2 SET search_path = pg_catalog, pg_temp SET jit = off SET quote_all_identifiers = off
	SET plan_cache_mode = force_generic_plan AS $$
#variable_conflict use_column
BEGIN
	RETURN QUERY
	SELECT DISTINCT a.attname::text, u.sequence, y.typcategory = 'N', p.problem, p.hint
	FROM pg_attribute a JOIN pg_type y ON y.oid = a.atttypid, LATERAL (
		SELECT objid, true FROM pg_depend JOIN pg_sequence ON seqrelid = objid
		WHERE classid = 'pg_class'::regclass AND refclassid = classid AND deptype = 'i'
			AND (refobjid, refobjsubid) = (a.attrelid, a.attnum)
		UNION ALL
		SELECT q.seqrelid, how <> 'computed'
		FROM pg_attrdef f CROSS JOIN quantadb_mm.sequence_use(f.adbin) how
			LEFT JOIN (pg_depend d JOIN pg_sequence q ON q.seqrelid = d.refobjid)
				ON d.classid = 'pg_attrdef'::regclass AND d.objid = f.oid AND d.refclassid = 'pg_class'::regclass
		WHERE (f.adrelid, f.adnum) = (a.attrelid, a.attnum) AND how IS NOT NULL) u (sequence, plain)
		LEFT JOIN LATERAL (
			SELECT problem, hint FROM quantadb_mm.bounds(u.sequence) b, LATERAL (VALUES
				(1, NOT u.plain, 'computes its values from a sequence', 'Use nextval() itself as the default.'),
				(2, b.cycles, 'has a sequence that cycles', 'Use ALTER SEQUENCE ... NO CYCLE.'),
				(3, NOT b.logged, 'has an unlogged sequence', 'Use ALTER SEQUENCE ... SET LOGGED.'),
				(4, b.number IS NULL AND b.high < quantadb_mm.last_position(u.sequence),
					'has a sequence with a limit of its own', 'Use ALTER SEQUENCE ... NO MINVALUE NO MAXVALUE.'),
				(5, NOT has_sequence_privilege((SELECT relowner FROM pg_class WHERE oid = $1), u.sequence,
					'USAGE, UPDATE'),
					'has a sequence that the table''s owner may not use', 'Grant USAGE on the sequence to the owner.')
			) v (rank, applies, problem, hint) WHERE applies ORDER BY rank LIMIT 1) p ON true
	WHERE a.attrelid = ANY (ARRAY(SELECT $1 UNION SELECT pg_partition_ancestors($1))::oid[])
		AND a.attnum > 0 AND NOT a.attisdropped AND (a.atthasdef OR a.attidentity <> '');
END
$$;
COMMENT ON FUNCTION quantadb_mm.sequences_of IS 'the sequences that fill a table, and why one cannot get a range';

-- The key of an owned table includes the region.  Version 0.3.0 allowed no sequence in the key of another table.
CREATE OR REPLACE FUNCTION quantadb_mm.ranged_columns(t quantadb_mm.tables)
RETURNS TABLE (column_name text, sequence oid, is_number bool)
LANGUAGE sql STABLE ROWS 2 SET search_path = pg_catalog, pg_temp AS $$
	SELECT column_name, sequence, is_number FROM quantadb_mm.sequences_of(t.relation)
	WHERE t.kind <> 'owned' AND problem IS NULL AND (column_name = ANY (t.key)
		OR t.id IN (SELECT table_id FROM quantadb_mm.ranged_tables))
$$;
COMMENT ON FUNCTION quantadb_mm.ranged_columns IS 'the columns of a shared table whose sequences need a range';

CREATE OR REPLACE FUNCTION quantadb_mm.sequence_obstacles(t quantadb_mm.tables) RETURNS TABLE (reason text, hint text)
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT format('key column "%s" %s, so two regions could get the same key', column_name, problem), hint
	FROM quantadb_mm.sequences_of(t.relation) WHERE t.kind = 'latest' AND column_name = ANY (t.key) AND problem <> ''
$$;
COMMENT ON FUNCTION quantadb_mm.sequence_obstacles IS 'why the sequences of a key cannot be kept apart';

-- Moving a sequence into a range of this region, and keeping it there.  Nothing here contacts a peer.

CREATE OR REPLACE FUNCTION quantadb_mm.query_table(relation regclass, query text) RETURNS text
AS 'MODULE_PATHNAME', 'qdb_sql_query_table' LANGUAGE C STRICT;
COMMENT ON FUNCTION quantadb_mm.query_table IS 'the one value of a query, with the privileges of a table''s owner';

-- Each round skips to an earlier range of the region, so that an index on the column is read in a few places only.
CREATE OR REPLACE FUNCTION quantadb_mm.stored_position(relation regclass, column_name text, sign int, number int)
RETURNS numeric LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	bound numeric := 9223372036854775807;
	p numeric;
BEGIN
	WHILE bound IS NOT NULL LOOP
		p := ceil(sign * quantadb_mm.query_table(relation, format(
			CASE sign WHEN 1 THEN 'SELECT max(%1$I) FROM ONLY %2$s WHERE %1$I <= %3$s'
				ELSE 'SELECT min(%1$I) FROM ONLY %2$s WHERE %1$I >= -%3$s' END,
			column_name, relation, bound))::numeric);
		IF (quantadb_mm.range_at(p)).number = number THEN
			RETURN p;
		END IF;
		bound := (quantadb_mm.nearest_range(p, number, false)).high;
	END LOOP;
	RETURN NULL;
END
$$;
COMMENT ON FUNCTION quantadb_mm.stored_position IS 'the last position in a column that belongs to a region';

-- Rows from before the sharing, and rows with explicit values, can lie in any range.
CREATE OR REPLACE FUNCTION quantadb_mm.used_position(sequence oid, number int) RETURNS numeric
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT greatest((SELECT earlier FROM quantadb_mm.sequences WHERE relation = $1),
		max(quantadb_mm.stored_position(t.relation, c.column_name, (quantadb_mm.bounds($1)).sign, $2)))
	FROM quantadb_mm.shared_users($1) t, quantadb_mm.ranged_columns(t) c WHERE c.sequence = $1 AND c.is_number
$$;
COMMENT ON FUNCTION quantadb_mm.used_position IS 'the position beyond which a region has to draw, as known here';

-- A rest of less than a quarter is taken only if nothing else is left.
CREATE OR REPLACE FUNCTION quantadb_mm.choose_range(sequence oid, used numeric, number int) RETURNS quantadb_mm.value_range
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT r.* FROM quantadb_mm.bounds($1) b, quantadb_mm.last_position($1) last,
		quantadb_mm.nearest_range(used + 1, $3, true) first,
		unnest(ARRAY[first, quantadb_mm.nearest_range(first.high + 1, $3, true)]) r
	WHERE r.high <= last AND greatest(used, r.low - 1) + b.step <= r.high
	ORDER BY r.high - used < (r.high - r.low) / 4, r.low LIMIT 1
$$;
COMMENT ON FUNCTION quantadb_mm.choose_range IS 'the range in which a sequence continues; null if none is left';

-- To widen a key, Django before 4.1 drops its sequence, makes a new one the default, and calls setval() with the
-- greatest key.  So the successor gets its range with the next command or at the commit, and must not be
-- used until then.
CREATE OR REPLACE FUNCTION quantadb_mm.postpone_range(sequence oid) RETURNS bool
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
	IF NOT EXISTS (SELECT FROM quantadb_mm.pending WHERE what = 'dropped sequence')
		OR sequence IN (SELECT relation FROM quantadb_mm.sequences
			UNION SELECT relation FROM quantadb_mm.pending WHERE what = 'sequence') THEN
		RETURN false;
	END IF;
	INSERT INTO quantadb_mm.pending (what, relation, data)
	SELECT 'sequence', $1, jsonb_build_array(quantadb_mm.drawn($1),
		max(quantadb_mm.query_table(t.relation,
			format('SELECT max(%I) FROM ONLY %s', column_name, t.relation))::numeric))
	FROM quantadb_mm.shared_users($1) t, quantadb_mm.ranged_columns(t) c WHERE c.sequence = $1 AND c.is_number;
	RETURN true;
END
$$;
COMMENT ON FUNCTION quantadb_mm.postpone_range IS
	'whether a sequence may replace another; records its harmless positions';

CREATE OR REPLACE FUNCTION quantadb_mm.lock_sequence(sequence oid) RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_lock_sequence' LANGUAGE C STRICT;
COMMENT ON FUNCTION quantadb_mm.lock_sequence IS 'take the lock of ALTER SEQUENCE';

CREATE OR REPLACE FUNCTION quantadb_mm.restart_sequence(sequence oid, minimum bigint, maximum bigint, start bigint) RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_restart_sequence' LANGUAGE C STRICT;
COMMENT ON FUNCTION quantadb_mm.restart_sequence IS 'set the bounds and the next value of a sequence, without cycling';

-- Unlike setval(), restart_sequence() is transactional, and discards the values that sessions have cached.
CREATE OR REPLACE FUNCTION quantadb_mm.place_sequence(sequence oid, used numeric) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET jit = off AS $$
DECLARE
	own int := quantadb_mm.own_number();
	b record := quantadb_mm.bounds(sequence);
	is_new bool := NOT EXISTS (SELECT FROM quantadb_mm.sequences WHERE relation = sequence);
	r quantadb_mm.value_range;
BEGIN
	IF is_new AND EXISTS (SELECT FROM quantadb_mm.pending
			WHERE what = 'sequence' AND relation = sequence AND NOT data @> to_jsonb(quantadb_mm.drawn(sequence))) THEN
		RAISE feature_not_supported USING
			MESSAGE = format('cannot use sequence %s before it has a range of this region', sequence::regclass),
			HINT = 'After replacing the sequence of a shared table, run ALTER SEQUENCE ... OWNED BY, or commit.';
	END IF;
	used := greatest(used, quantadb_mm.used_position(sequence, own), quantadb_mm.skipped_positions(sequence));
	IF b.number = own AND NOT is_new AND used < b.high AND used <= quantadb_mm.drawn(sequence) THEN
		RETURN;
	END IF;
	INSERT INTO quantadb_mm.sequences VALUES (sequence, b.type, 0, false)
	ON CONFLICT (relation) DO UPDATE SET type = excluded.type;

	PERFORM quantadb_mm.lock_sequence(sequence);
	PERFORM quantadb_mm.check_snapshot();
	b := quantadb_mm.bounds(sequence);
	IF b.number IS NULL OR b.number = own THEN
		used := greatest(used, quantadb_mm.drawn(sequence));
	END IF;
	UPDATE quantadb_mm.sequences SET earlier = quantadb_mm.drawn(sequence)
	WHERE relation = sequence AND is_new AND b.number IS NULL;
	r := quantadb_mm.choose_range(sequence, used, own);
	IF r IS NULL THEN
		RAISE sequence_generator_limit_exceeded USING
			MESSAGE = format('sequence %s has no range left for this region', sequence::regclass),
			HINT = 'Change the sequence, its columns and the columns that reference them to bigint.';
	END IF;
	PERFORM quantadb_mm.restart_sequence(sequence,
		least(b.sign * r.low, b.sign * r.high)::bigint, greatest(b.sign * r.low, b.sign * r.high)::bigint,
		(b.sign * (greatest(used, r.low - 1) + b.step))::bigint);
END
$$;
COMMENT ON FUNCTION quantadb_mm.place_sequence IS 'make a sequence continue in a range of ours, beyond a position';

-- A restored region may have drawn from later ranges than its backup knows.  Deleted keys count as used.
CREATE OR REPLACE FUNCTION quantadb_mm.continue_sequences(t quantadb_mm.tables) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp SET jit = off AS $$
	SELECT quantadb_mm.place_sequence(c.sequence, (
		SELECT max(p) FROM quantadb_mm.versions, LATERAL (
			SELECT ceil(b.sign * (nullif(coalesce(long_key, key), '')::jsonb ->> c.column_name)::numeric)) k (p)
		WHERE c.is_number AND table_id = t.id AND NOT live AND (quantadb_mm.range_at(p)).number = own))
	FROM quantadb_mm.ranged_columns(t) c, quantadb_mm.bounds(c.sequence) b, quantadb_mm.current_number() own
	WHERE own IS NOT NULL
$$;
COMMENT ON FUNCTION quantadb_mm.continue_sequences IS 'skip the values of this region that a copy has brought back';

-- A migration that copies rows brings our old keys into a table with a new sequence, and its setval() is local.
-- Only the rest of the current range matters, because place_sequence() examines each later one.
CREATE OR REPLACE FUNCTION quantadb_mm.pass_copied_values(t quantadb_mm.tables) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET jit = off AS $$
DECLARE
	c record;
BEGIN
	FOR c IN SELECT * FROM quantadb_mm.ranged_columns(t) r, quantadb_mm.bounds(r.sequence) b
		WHERE r.is_number AND b.number = quantadb_mm.current_number()
	LOOP
		CONTINUE WHEN quantadb_mm.query_table(t.relation, format(
			CASE c.sign WHEN 1 THEN 'SELECT max(%1$I) FROM ONLY %2$s WHERE %1$I > %3$s AND %1$I <= %4$s'
				ELSE 'SELECT min(%1$I) FROM ONLY %2$s WHERE %1$I < %3$s AND %1$I >= %4$s' END,
			c.column_name, t.relation, c.sign * quantadb_mm.drawn(c.sequence), c.sign * c.high)) IS NULL;
		BEGIN
			PERFORM quantadb_mm.place_sequence(c.sequence, NULL);
		EXCEPTION WHEN sequence_generator_limit_exceeded THEN
			RAISE WARNING 'sequence % can draw values that table % has', c.sequence::regclass, t.relation
				USING DETAIL = 'The rows reach into the last range of this region.';
		END;
	END LOOP;
END
$$;
COMMENT ON FUNCTION quantadb_mm.pass_copied_values IS 'make the sequences of a table skip the values of its rows';

-- Plans call these instead of setval(); see multimaster/set_value.c.
CREATE OR REPLACE FUNCTION quantadb_mm.set_value(sequence regclass, value bigint) RETURNS bigint
AS 'MODULE_PATHNAME', 'qdb_sql_set_value' LANGUAGE C STRICT;
COMMENT ON FUNCTION quantadb_mm.set_value(regclass, bigint) IS 'setval(), with pass_value() outside the bounds';

CREATE OR REPLACE FUNCTION quantadb_mm.set_value(sequence regclass, value bigint, is_called bool) RETURNS bigint
AS 'MODULE_PATHNAME', 'qdb_sql_set_value' LANGUAGE C STRICT;
COMMENT ON FUNCTION quantadb_mm.set_value(regclass, bigint, bool) IS 'setval(), with pass_value() outside the bounds';

-- The caller wants values that no row has.  Passing another region's greatest key would use up a range each time.
-- A value beyond all keys may be meant as a lower limit, so it is accepted only in a range of ours.
CREATE OR REPLACE FUNCTION quantadb_mm.pass_value(caller oid, sequence oid, value bigint, is_called bool) RETURNS bool
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET jit = off AS $$
DECLARE
	b record := quantadb_mm.bounds(sequence);
	wanted numeric := b.sign * value::numeric;
	used numeric := wanted - CASE WHEN is_called THEN 0 ELSE b.step END;
BEGIN
	IF (b.number = quantadb_mm.current_number() AND sequence IN (SELECT relation FROM quantadb_mm.sequences)
			AND pg_has_role(caller, (SELECT relowner FROM pg_class WHERE oid = sequence), 'USAGE')) IS NOT TRUE
		OR NOT EXISTS (SELECT FROM quantadb_mm.shared_users(sequence) WHERE kind <> 'owned') THEN
		RETURN false;
	ELSIF wanted < b.low OR (quantadb_mm.range_at(wanted)).number = b.number THEN
		PERFORM quantadb_mm.place_sequence(sequence, used);
	ELSIF EXISTS (SELECT FROM quantadb_mm.shared_users($2) t, quantadb_mm.ranged_columns(t) c
			WHERE c.sequence = $2 AND CASE WHEN c.is_number THEN wanted - b.step <= b.sign * quantadb_mm.query_table(
				t.relation, format('SELECT %s(%I) FROM ONLY %s', CASE b.sign WHEN 1 THEN 'max' ELSE 'min' END,
					c.column_name, t.relation))::numeric END) THEN
		PERFORM quantadb_mm.place_sequence(sequence, NULL);
	ELSE
		RETURN false;
	END IF;
	RAISE NOTICE 'sequence % continues with %, in a range of this region',
		sequence::regclass, b.sign * (quantadb_mm.drawn(sequence) + b.step);
	RETURN true;
END
$$;
COMMENT ON FUNCTION quantadb_mm.pass_value IS 'stand in for a setval() outside the range; false if that has to fail';

-- Within its bounds, a sequence can do no harm to another region.
CREATE OR REPLACE FUNCTION quantadb_mm.review_sequence(sequence oid) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	b record := quantadb_mm.bounds(sequence);
	known quantadb_mm.sequences := (SELECT s FROM quantadb_mm.sequences s WHERE relation = sequence);
BEGIN
	IF NOT EXISTS (SELECT FROM quantadb_mm.shared_users(sequence) WHERE kind <> 'owned') THEN
		DELETE FROM quantadb_mm.sequences WHERE relation = sequence;
	-- A new type replaces a bound that was the limit of the old type.
	ELSIF b.cycles OR NOT b.logged OR (b.number IS DISTINCT FROM quantadb_mm.current_number()
		AND (b.type = known.type OR b.high < quantadb_mm.last_position(sequence))) THEN
		RAISE feature_not_supported USING
			MESSAGE = format('cannot alter sequence %s of a shared table in this way', sequence::regclass),
			DETAIL = 'It must stay logged and within a range of this region, and must not cycle.',
			HINT = 'To get more values, call quantadb_next_range(), or change the column and the sequence to bigint.';
	ELSIF b.type <> known.type THEN
		UPDATE quantadb_mm.sequences SET type = b.type WHERE relation = sequence;
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.review_sequence IS 'refuse a command that has freed a sequence from its range';

-- A database without a number may be in the middle of pg_restore.  It gets its ranges when it adds a peer.
CREATE OR REPLACE FUNCTION quantadb_mm.follow_sequences(affected oid[]) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET jit = off AS $$
DECLARE
	own int := quantadb_mm.current_number();
	s oid;
BEGIN
	IF EXISTS (SELECT FROM quantadb_mm.sequences WHERE moving) THEN
		RETURN;
	END IF;
	PERFORM quantadb_mm.review_sequence(relation) FROM quantadb_mm.sequences WHERE relation = ANY (affected);
	FOR s IN
		SELECT DISTINCT c.sequence FROM (
			SELECT id FROM quantadb_mm.tables WHERE relation = ANY (affected)
			UNION
			SELECT u.id FROM pg_sequence, quantadb_mm.shared_users(seqrelid) u WHERE seqrelid = ANY (affected)
		) named JOIN quantadb_mm.tables t USING (id), quantadb_mm.ranged_columns(t) c, quantadb_mm.bounds(c.sequence) b
		WHERE CASE WHEN own IS NULL THEN b.number IS NULL AND c.column_name = ANY (t.key)
			ELSE b.number IS DISTINCT FROM own OR b.high <= quantadb_mm.skipped_positions(c.sequence)
				OR c.sequence NOT IN (SELECT relation FROM quantadb_mm.sequences) END
		ORDER BY 1
	LOOP
		PERFORM quantadb_mm.place_sequence(s, NULL) WHERE NOT quantadb_mm.postpone_range(s);
	END LOOP;
END
$$;
COMMENT ON FUNCTION quantadb_mm.follow_sequences IS 'after DDL on these relations, arrange new and widened sequences';

CREATE OR REPLACE FUNCTION quantadb_mm.forget_sequences() RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	WITH dropped AS (
		DELETE FROM quantadb_mm.sequences USING pg_event_trigger_dropped_objects()
		WHERE relation = objid AND object_type = 'sequence' RETURNING relation, original),
	noted AS (
		INSERT INTO quantadb_mm.pending (what, relation) SELECT 'dropped sequence', relation FROM dropped
		WHERE original AND quantadb_mm.command() ? 'entry' IS NOT TRUE RETURNING relation)
	SELECT quantadb_mm.finish_at_commit() FROM noted
$$;
COMMENT ON FUNCTION quantadb_mm.forget_sequences IS 'remove the entries of the sequences that a command has dropped';

-- Nothing moves such a sequence on any longer, so it would fail at the end of its range.
CREATE OR REPLACE FUNCTION quantadb_mm.release_sequences(sequences oid[]) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	s oid;
	b record;
	last numeric;
	next numeric;
BEGIN
	FOR s IN DELETE FROM quantadb_mm.sequences q WHERE relation = ANY ($1)
		AND NOT EXISTS (SELECT FROM quantadb_mm.shared_users(q.relation) WHERE kind <> 'owned') RETURNING relation
	LOOP
		PERFORM quantadb_mm.lock_sequence(s);
		b := quantadb_mm.bounds(s);
		last := (SELECT 2::numeric ^ (8 * typlen - 1) - 1 FROM pg_type WHERE oid = b.type);
		next := quantadb_mm.drawn(s) + b.step;
		PERFORM quantadb_mm.restart_sequence(s, least(b.sign, b.sign * last)::bigint,
			greatest(b.sign, b.sign * last)::bigint, (b.sign * next)::bigint)
		WHERE b.number IS NOT NULL AND next <= last;
	END LOOP;
END
$$;
COMMENT ON FUNCTION quantadb_mm.release_sequences IS 'remove the ranges of the sequences that no shared table uses';

-- Monitoring, and further ranges
CREATE OR REPLACE FUNCTION quantadb_mm.get_sequences() RETURNS TABLE (sequence regclass, region_number int, first_value bigint,
	last_value bigint, values_left bigint, percent_left numeric, has_next_range bool)
LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off AS $$
	SELECT relation::regclass, b.number, (b.sign * b.low)::bigint, (b.sign * b.high)::bigint, div(rest, b.step)::bigint,
		round(100 * rest / (b.high - b.low + 1), 1),
		(quantadb_mm.choose_range(relation, b.high, b.number)).low IS NOT NULL
	FROM (SELECT relation FROM quantadb_mm.sequences s
		WHERE EXISTS (SELECT FROM quantadb_mm.shared_users(s.relation) WHERE kind <> 'owned') OFFSET 0) s,
		quantadb_mm.bounds(relation) b,
		LATERAL (SELECT b.high - b.sign * quantadb_mm.peek_sequence(relation, b.sign * b.step) OFFSET 0) d (rest)
	WHERE b.number IS NOT NULL
$$;
COMMENT ON FUNCTION quantadb_mm.get_sequences IS 'the rows of quantadb_sequences';

CREATE OR REPLACE VIEW @extschema@.quantadb_sequences AS SELECT * FROM quantadb_mm.get_sequences();
COMMENT ON VIEW @extschema@.quantadb_sequences IS
	'the range from which this region draws each sequence of the shared tables';

CREATE OR REPLACE FUNCTION @extschema@.quantadb_next_range(sequence regclass, large bool) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET jit = off AS $$
BEGIN
	IF NOT EXISTS (SELECT FROM quantadb_mm.shared_users($1) t, quantadb_mm.ranged_columns(t) c WHERE c.sequence = $1)
	THEN
		RAISE undefined_object USING MESSAGE = format('%s is not a sequence with a range', $1),
			HINT = 'The view quantadb_sequences lists those sequences.';
	END IF;
	PERFORM quantadb_mm.place_sequence($1,
		greatest(CASE WHEN number IS NOT NULL THEN high END, CASE WHEN large THEN 2147483647 END))
	FROM quantadb_mm.bounds($1);
END
$$;
COMMENT ON FUNCTION @extschema@.quantadb_next_range(regclass, bool) IS
	'make a sequence continue in the next range of this region, optionally in one beyond the values of integer';

CREATE OR REPLACE FUNCTION @extschema@.quantadb_next_range(sequence regclass) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT @extschema@.quantadb_next_range(sequence, false)
$$;
COMMENT ON FUNCTION @extschema@.quantadb_next_range(regclass) IS
	'make a sequence continue in the next range of this region';

-- Clients queue behind a waiting ALTER SEQUENCE, so it gives up soon.  The peer worker tries again, and the
-- metric reports a sequence that stays low.  One sequence per transaction keeps the lock short.
CREATE OR REPLACE FUNCTION quantadb_mm.renew_ranges() RETURNS bigint
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET lock_timeout = '200ms' AS $$
DECLARE
	s record;
BEGIN
	FOR s IN SELECT * FROM quantadb_mm.get_sequences() WHERE percent_left < 10 AND has_next_range ORDER BY percent_left
	LOOP
		BEGIN
			PERFORM quantadb_mm.place_sequence(s.sequence, abs(s.last_value));
			RETURN 1;
		EXCEPTION WHEN lock_not_available OR sequence_generator_limit_exceeded OR insufficient_privilege THEN
			RAISE LOG 'could not move sequence % to its next range: %', s.sequence, SQLERRM;
		END;
	END LOOP;
	RETURN 0;
END
$$;
COMMENT ON FUNCTION quantadb_mm.renew_ranges IS 'move one nearly exhausted sequence on; returns how many were moved';

CREATE OR REPLACE FUNCTION quantadb_mm.low_sequences() RETURNS bigint
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT count(*) FROM quantadb_mm.get_sequences() WHERE percent_left < 10 OR NOT has_next_range
$$;
COMMENT ON FUNCTION quantadb_mm.low_sequences IS 'the metric of sequences that are running out';

-- Region numbers, and what peers tell each other about their sequences.
--
-- A region claims its number at each peer that it adds, and a new number at all its peers.  It takes a number only
-- if nobody has claimed it here.  Both steps insert into the same table under a lock, so two peers never have the
-- same number.  No peer is called while that lock is held, because the peer may be adding this region too.

CREATE OR REPLACE FUNCTION quantadb_mm.current_number() RETURNS int
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT number FROM quantadb_mm.numbers JOIN quantadb_mm.local USING (region)
$$;
COMMENT ON FUNCTION quantadb_mm.current_number IS 'the number of this region; null if it has none';

CREATE OR REPLACE FUNCTION quantadb_mm.known_numbers() RETURNS jsonb
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT coalesce(jsonb_object_agg(number, region), '{}') FROM quantadb_mm.numbers
$$;
COMMENT ON FUNCTION quantadb_mm.known_numbers IS 'the region of each number that is taken';

CREATE OR REPLACE FUNCTION quantadb_mm.free_number(taken jsonb, preferred int, at_random bool) RETURNS int
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT n FROM generate_series(0, 15) n, quantadb_mm.region_name() here
	WHERE coalesce(taken ->> n::text, here) = here
	ORDER BY n IS DISTINCT FROM preferred, CASE WHEN at_random THEN gen_random_uuid() END, NOT taken ? n::text, n
	LIMIT 1
$$;
COMMENT ON FUNCTION quantadb_mm.free_number IS 'a number that no other region has; null if there is none';

CREATE OR REPLACE FUNCTION quantadb_mm.take_number(number int) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET jit = off AS $$
DECLARE
	here text := @extschema@.quantadb_local_region();
BEGIN
	LOCK quantadb_mm.numbers IN SHARE ROW EXCLUSIVE MODE;
	IF quantadb_mm.current_number() IS DISTINCT FROM $1 THEN
		-- This waits for the transactions that are placing a sequence, which the next query has to see.
		DELETE FROM quantadb_mm.numbers WHERE region = here;
		IF FOUND AND current_setting('transaction_isolation') IN ('repeatable read', 'serializable') THEN
			RAISE feature_not_supported USING
				MESSAGE = format('cannot change the number of region "%s" at this isolation level', here),
				HINT = 'Add peers with default_transaction_isolation set to "read committed".';
		END IF;
		INSERT INTO quantadb_mm.numbers VALUES ($1, here);
		PERFORM quantadb_mm.place_sequence(sequence, NULL)
		FROM (SELECT DISTINCT sequence FROM quantadb_mm.tables t, quantadb_mm.ranged_columns(t) ORDER BY 1) s;
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.take_number IS 'give this region a number, and move its sequences accordingly';

-- The row lock keeps the number until the end of the transaction.
CREATE OR REPLACE FUNCTION quantadb_mm.own_number() RETURNS int
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
	PERFORM FROM quantadb_mm.numbers n JOIN quantadb_mm.local USING (region) FOR KEY SHARE OF n;
	IF NOT FOUND THEN
		LOCK quantadb_mm.numbers IN SHARE ROW EXCLUSIVE MODE;
	END IF;
	IF quantadb_mm.current_number() IS NULL THEN
		IF EXISTS (SELECT FROM quantadb_mm.peers)
			OR quantadb_mm.free_number(quantadb_mm.known_numbers(), NULL, false) IS NULL THEN
			RAISE object_not_in_prerequisite_state USING MESSAGE = 'this region has no number for its sequences',
				DETAIL = 'Its peers were added by an earlier version or before a restore, or 16 regions have a number.',
				HINT = 'Call quantadb_resync_peer() for any peer.';
		END IF;
		PERFORM quantadb_mm.take_number(quantadb_mm.free_number(quantadb_mm.known_numbers(), NULL, false));
	END IF;
	RETURN quantadb_mm.current_number();
END
$$;
COMMENT ON FUNCTION quantadb_mm.own_number IS 'the number of this region, which a region without peers can choose';

-- What a peer calls
-- A region that nobody relies on yet gives way.  The caller keeps its claim to the number that it still uses.
CREATE OR REPLACE FUNCTION quantadb_mm.claim_number(claimant text, wanted int, in_use int, taken jsonb) RETURNS jsonb
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	here text := quantadb_mm.region_name();
BEGIN
	IF wanted IS NOT NULL THEN
		LOCK quantadb_mm.numbers IN SHARE ROW EXCLUSIVE MODE;
		IF NOT EXISTS (SELECT FROM quantadb_mm.peers)
			AND NOT EXISTS (SELECT FROM quantadb_mm.numbers WHERE region <> here) THEN
			PERFORM quantadb_mm.take_number(n) FROM quantadb_mm.free_number(
				taken || jsonb_build_object(wanted, claimant), quantadb_mm.current_number(), false) n
			WHERE n IS NOT NULL;
		END IF;
		DELETE FROM quantadb_mm.numbers WHERE region = claimant AND number <> wanted AND number <> in_use;
		INSERT INTO quantadb_mm.numbers VALUES (wanted, claimant) ON CONFLICT DO NOTHING;
	END IF;
	RETURN jsonb_build_object('own', quantadb_mm.current_number(), 'taken', quantadb_mm.known_numbers());
END
$$;
COMMENT ON FUNCTION quantadb_mm.claim_number IS 'record the number of a peer if it is free, and list the numbers';

-- Sequences can have other names in other regions, so a "mark" names a table and a column, with a position.
CREATE OR REPLACE FUNCTION quantadb_mm.marked_sequences(marks jsonb)
RETURNS TABLE (mark jsonb, relation regclass, sequence oid, is_number bool)
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT m, r, s.sequence, s.is_number FROM jsonb_array_elements(marks) m,
		coalesce((SELECT relation FROM quantadb_mm.tables WHERE name = m ->> 'name'), to_regclass(m ->> 'table')) r,
		quantadb_mm.sequences_of(r) s
	WHERE s.column_name = m ->> 'column' AND s.sequence IS NOT NULL
$$;
COMMENT ON FUNCTION quantadb_mm.marked_sequences IS 'the local sequence of each mark';

-- A sequence without a range goes on until its table is shared here too, so it gets some room.  One that has the
-- other region's range, from a dump with data or because the numbers were equal, can draw all of it.
CREATE OR REPLACE FUNCTION quantadb_mm.fill_marks(marks jsonb, number int) RETURNS jsonb
LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off AS $$
	SELECT coalesce(jsonb_agg(mark || jsonb_build_object('used', greatest(quantadb_mm.used_position(sequence, $2),
		CASE WHEN is_number THEN quantadb_mm.stored_position(relation, mark ->> 'column', b.sign, $2) END,
		CASE WHEN b.number IS NULL THEN greatest(quantadb_mm.drawn(sequence), 0) +
			CASE quantadb_mm.last_position(sequence) WHEN 32767 THEN 100 ELSE 1000000 END
		WHEN b.number = $2 AND (
			quantadb_mm.drawn(sequence) >= (SELECT b.sign * seqstart FROM pg_sequence WHERE seqrelid = sequence)
			OR sequence IN (SELECT s.relation FROM quantadb_mm.sequences s)) THEN b.high END))), '[]')
	FROM quantadb_mm.marked_sequences(marks), quantadb_mm.bounds(sequence) b
$$;
COMMENT ON FUNCTION quantadb_mm.fill_marks IS 'add the positions beyond which the region with this number must draw';

CREATE OR REPLACE FUNCTION quantadb_mm.pass_marks(marks jsonb) RETURNS void
LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off AS $$
	SELECT quantadb_mm.place_sequence(sequence, used) FROM (
		SELECT sequence, max((mark ->> 'used')::numeric) FROM quantadb_mm.marked_sequences(marks) GROUP BY 1 ORDER BY 1
	) m (sequence, used)
	WHERE EXISTS (SELECT FROM quantadb_mm.shared_users(m.sequence) t, quantadb_mm.ranged_columns(t) c
		WHERE c.sequence = m.sequence)
$$;
COMMENT ON FUNCTION quantadb_mm.pass_marks IS 'make the sequences of shared tables continue beyond the marks';

-- Calling the peers
CREATE OR REPLACE FUNCTION quantadb_mm.marks_of(t quantadb_mm.tables) RETURNS SETOF jsonb
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT DISTINCT jsonb_build_object('name', t.name, 'table', t.relation::text, 'column', column_name)
	FROM quantadb_mm.ranged_columns(t)
$$;
COMMENT ON FUNCTION quantadb_mm.marks_of IS 'the marks of a shared table, without positions';

-- Version 0.3.0 has no ranges.  Such a peer claims a number after its update.
CREATE OR REPLACE FUNCTION quantadb_mm.claim_at(peer text, conninfo text, wanted int, taken jsonb) RETURNS jsonb
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
	RETURN quantadb_mm.query(peer, conninfo, format('SELECT quantadb_mm.claim_number(%L, %L, %L, %L)',
		quantadb_mm.region_name(), wanted, quantadb_mm.current_number(), taken), 60000);
EXCEPTION WHEN undefined_function THEN
	RETURN NULL;
END
$$;
COMMENT ON FUNCTION quantadb_mm.claim_at IS 'call claim_number() on a peer; null if its version lacks that';

CREATE OR REPLACE FUNCTION quantadb_mm.trade_marks(peer text, conninfo text, marks jsonb, own int) RETURNS jsonb
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	theirs jsonb := CASE WHEN marks IS NOT NULL THEN quantadb_mm.claim_at(peer, conninfo, NULL, NULL) END;
BEGIN
	IF theirs IS NULL THEN
		RETURN '[]';
	ELSIF theirs ->> 'own' IS NOT NULL THEN
		PERFORM quantadb_mm.query(peer, conninfo, format('SELECT quantadb_mm.pass_marks(%L)',
			quantadb_mm.fill_marks(marks, (theirs ->> 'own')::int)), 60000);
	END IF;
	RETURN quantadb_mm.query(peer, conninfo, format('SELECT quantadb_mm.fill_marks(%L, %s)', marks, own), 60000);
END
$$;
COMMENT ON FUNCTION quantadb_mm.trade_marks IS 'make a peer pass our marks, and return its own';

-- "peer" is one that is being added, or null.  Two regions that ask for the same number at the same time can both
-- be refused, so later attempts choose at random.  Nothing is written here before the last call of a peer.
CREATE OR REPLACE FUNCTION quantadb_mm.agree_on_number(peer text, conninfo text) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET jit = off AS $$
DECLARE
	here text := quantadb_mm.region_name();
	marks jsonb := (SELECT jsonb_agg(m) FROM quantadb_mm.tables t, quantadb_mm.marks_of(t) m);
	taken jsonb := coalesce(CASE WHEN peer IS NOT NULL AND quantadb_mm.current_number() IS NULL
		THEN quantadb_mm.claim_at(peer, conninfo, NULL, NULL) -> 'taken' END, '{}');
	wanted int;
	asked jsonb;					-- connection strings by peer
	answers jsonb;
	their_marks jsonb;
BEGIN
	FOR attempt IN 1..32 LOOP
		taken := taken || quantadb_mm.known_numbers() ||
			(SELECT coalesce(jsonb_object_agg(key, value), '{}') FROM jsonb_each_text(taken) WHERE value <> here);
		wanted := quantadb_mm.free_number(taken, quantadb_mm.current_number(), attempt > 2);
		IF wanted IS NULL AND quantadb_mm.current_number() IS NULL AND marks IS NULL THEN
			RETURN;					-- own_number() refuses the first sequence
		END IF;
		EXIT WHEN wanted IS NULL;
		SELECT coalesce(jsonb_object_agg(name, info), '{}') INTO asked FROM (
			SELECT peer, conninfo WHERE peer IS NOT NULL
			UNION ALL
			SELECT name, quantadb_mm.conninfo_of(name) FROM quantadb_mm.peers
			WHERE name IS DISTINCT FROM peer AND wanted IS DISTINCT FROM quantadb_mm.current_number()
				AND place = quantadb_mm.place()) p (name, info);
		SELECT jsonb_object_agg(key, quantadb_mm.claim_at(key, value, wanted, taken)) INTO answers
		FROM jsonb_each_text(asked);
		SELECT taken || coalesce(jsonb_object_agg(n.key, n.value), '{}') INTO taken
		FROM jsonb_each(answers) a, jsonb_each_text(a.value -> 'taken') n WHERE n.value <> here;
		CONTINUE WHEN taken ->> wanted::text <> here;
		SELECT jsonb_agg(m) INTO their_marks
		FROM jsonb_each_text(asked), jsonb_array_elements(quantadb_mm.trade_marks(key, value, marks, wanted)) m;
		BEGIN
			LOCK quantadb_mm.numbers IN SHARE ROW EXCLUSIVE MODE;
			IF quantadb_mm.known_numbers() ->> wanted::text <> here THEN
				RAISE SQLSTATE 'QN001';		-- releases the lock
			END IF;
			PERFORM quantadb_mm.take_number(wanted);
			INSERT INTO quantadb_mm.numbers SELECT (value ->> 'own')::int, key FROM jsonb_each(answers)
			WHERE value ->> 'own' IS NOT NULL ON CONFLICT DO NOTHING;
			PERFORM quantadb_mm.pass_marks(their_marks);
			RETURN;
		EXCEPTION WHEN SQLSTATE 'QN001' THEN
			CONTINUE;
		END;
	END LOOP;
	RAISE program_limit_exceeded USING MESSAGE = 'could not find a number for the sequences of this region',
		DETAIL = 'At most 16 regions can have one, including those that have been removed.',
		HINT = 'Call quantadb_free_region_number() for a removed region, or give the new region its name.';
END
$$;
COMMENT ON FUNCTION quantadb_mm.agree_on_number IS 'make sure that this region has a number that no peer has';

-- With "peers" null, no peer is contacted, and no other region may have used the table without a range.
CREATE OR REPLACE FUNCTION quantadb_mm.arrange_sequences(t quantadb_mm.tables, peers jsonb) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET jit = off AS $$
DECLARE
	marks jsonb;
	s record;
BEGIN
	IF t.kind = 'owned' THEN
		RETURN;
	END IF;
	IF peers <> '{}' AND quantadb_mm.current_number() IS NULL THEN
		PERFORM quantadb_mm.agree_on_number(NULL, NULL);
	END IF;
	INSERT INTO quantadb_mm.ranged_tables VALUES (t.id) ON CONFLICT DO NOTHING;
	FOR s IN SELECT * FROM quantadb_mm.sequences_of(t.relation) WHERE problem IS NOT NULL LOOP
		RAISE WARNING 'column "%" of table % %, so two regions can get the same value',
			s.column_name, t.relation, s.problem USING HINT = s.hint;
	END LOOP;
	marks := (SELECT jsonb_agg(m) FROM quantadb_mm.marks_of(t) m);
	PERFORM quantadb_mm.pass_marks(marks);
	FOR s IN SELECT name FROM jsonb_object_keys(peers) name WHERE marks IS NOT NULL LOOP
		PERFORM quantadb_mm.pass_marks(
			quantadb_mm.trade_marks(s.name, quantadb_mm.conninfo_of(s.name), marks, quantadb_mm.own_number()));
	END LOOP;
END
$$;
COMMENT ON FUNCTION quantadb_mm.arrange_sequences IS 'give the sequences of a newly shared table ranges of this region';

-- Freeing a number.  Its next holder continues beyond the stored values of its ranges; see fill_marks().
CREATE OR REPLACE FUNCTION quantadb_mm.drop_claims(region text) RETURNS bool
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off AS $$
DECLARE
	here text := quantadb_mm.region_name();
	c record;
BEGIN
	LOCK quantadb_mm.numbers IN SHARE ROW EXCLUSIVE MODE;
	IF region = here OR region IN (SELECT name FROM quantadb_mm.peers UNION SELECT s.region FROM quantadb_mm.slots s
			UNION SELECT peer FROM quantadb_mm.holds) THEN
		RAISE object_in_use USING MESSAGE = format('region "%s" is still in use in region "%s"', region, here),
			HINT = 'Call quantadb_remove_peer() in all regions first, and apply or discard its held changes.';
	END IF;
	FOR c IN SELECT t.relation, column_name FROM quantadb_mm.tables t, quantadb_mm.ranged_columns(t) WHERE NOT is_number
	LOOP
		RAISE feature_not_supported USING MESSAGE = format('cannot free the number of region "%s"', region),
			DETAIL = format('Column "%s" of table %s is not numeric, so the values in use are unknown.',
				c.column_name, c.relation);
	END LOOP;
	DELETE FROM quantadb_mm.numbers n WHERE n.region = $1;
	RETURN FOUND;
END
$$;
COMMENT ON FUNCTION quantadb_mm.drop_claims IS 'forget the number of a removed region; returns whether it had one';

-- A claim that remains after an error still keeps the number from being used, so the call can be repeated.
CREATE OR REPLACE FUNCTION @extschema@.quantadb_free_region_number(region text) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	known bool;
	peer text;
BEGIN
	PERFORM quantadb_mm.check_caller(region);
	BEGIN
		known := quantadb_mm.drop_claims(region);
		RAISE SQLSTATE 'QN001';		-- releases the lock before we call the peers
	EXCEPTION WHEN SQLSTATE 'QN001' THEN
		NULL;
	END;
	FOR peer IN SELECT name FROM quantadb_mm.peers ORDER BY 1 LOOP
		IF quantadb_mm.ask(peer, format('SELECT quantadb_mm.drop_claims(%L)', region), 60000)::bool THEN
			known := true;
		END IF;
	END LOOP;
	IF NOT known THEN
		RAISE undefined_object USING MESSAGE = format('region "%s" has no number', region),
			DETAIL = format('These regions have one: %s.',
				(SELECT string_agg(n.region, ', ' ORDER BY number) FROM quantadb_mm.numbers n));
	END IF;
	PERFORM quantadb_mm.drop_claims(region);
END
$$;
COMMENT ON FUNCTION @extschema@.quantadb_free_region_number IS
	'let a new region have the number, and thus the ranges, of one that all regions have removed';

-- Sharing tables, and ending that.
--
-- A table that is no longer shared keeps its versions.  If it is shared again, its deleted keys and the
-- totals of its counters still count.  Its rows count as rows from before the sharing, so whatever happened
-- to them meanwhile loses against a write that was shared, and is reported.

CREATE OR REPLACE FUNCTION quantadb_mm.describe_table(relation regclass, kind text, region_column text, counters text[])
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

CREATE OR REPLACE FUNCTION quantadb_mm.describe_peers() RETURNS jsonb
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT coalesce(jsonb_object_agg(name, theirs::jsonb), '{}')
	FROM quantadb_mm.peers, quantadb_mm.ask(name, 'SELECT quantadb_mm.describe()', 60000) theirs
$$;
COMMENT ON FUNCTION quantadb_mm.describe_peers IS
	'what each peer says about itself; raises an error if one is unreachable';

CREATE OR REPLACE FUNCTION quantadb_mm.name_on_peer(relation regclass, theirs jsonb) RETURNS text
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT min(key) FROM jsonb_each(theirs -> 'facts') WHERE value ->> 'name' = relation::text
$$;
COMMENT ON FUNCTION quantadb_mm.name_on_peer IS
	'the name under which a peer shares its table of this name, which it may have renamed';

-- A peer that does not share the table yet makes this check when it does.
CREATE OR REPLACE FUNCTION quantadb_mm.check_peers_agree(t quantadb_mm.tables, peers jsonb) RETURNS void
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

CREATE OR REPLACE FUNCTION quantadb_mm.key_definition(t quantadb_mm.tables) RETURNS text
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT jsonb_object_agg(fact, value)::text
	FROM (SELECT * FROM quantadb_mm.type_facts(t.relation, t.key) UNION ALL SELECT 'column ' || k, t.columns -> k
		FROM unnest(t.key) k) facts
$$;
COMMENT ON FUNCTION quantadb_mm.key_definition IS 'what the keys in quantadb_mm.versions depend on';

-- With another key, nothing remembers a delete.  That is safe if all regions had the same rows at the end.
CREATE OR REPLACE FUNCTION quantadb_mm.resume(t quantadb_mm.tables, peers jsonb) RETURNS quantadb_mm.former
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

CREATE OR REPLACE FUNCTION quantadb_mm.carry_versions(t quantadb_mm.tables, same_counters bool) RETURNS void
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
-- totals and another has not.  Version 0.3.0 does not say whether it has.
CREATE OR REPLACE FUNCTION quantadb_mm.check_totals(t quantadb_mm.tables, has_totals bool, peers jsonb) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	peer text := (SELECT min(key) FROM jsonb_each(peers)
		WHERE t.counters <> '{}' AND CASE WHEN has_totals THEN NOT value ? 'writers'
		ELSE quantadb_mm.has_forgotten(t,
			coalesce(value -> 'writers' -> t.name, value -> 'former' -> t.relation::text -> 'writers')) END);
BEGIN
	IF peer IS NOT NULL AND quantadb_mm.query_as_owner(t.name, format('SELECT EXISTS (SELECT FROM ONLY %s WHERE %s)',
			t.relation, (SELECT string_agg(format('%I <> 0', c), ' OR ') FROM unnest(t.counters) c)))::bool THEN
		RAISE object_not_in_prerequisite_state USING
			MESSAGE = format('cannot share table %s: its counters could include increments that region "%s" has counted already',
				t.relation, peer),
			DETAIL = 'This region has shared the table before.',
			HINT = CASE WHEN has_totals THEN 'Update extension quantadb_multimaster in that region first.'
				ELSE
					'Share the table while it is empty, or call quantadb_unshare() with forget => true in all regions first.'
					END;
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.check_totals IS 'raise an error if sharing a table again could count increments twice';

-- The options are the arguments of quantadb_share(), and "since".
CREATE OR REPLACE FUNCTION quantadb_mm.options_of(t quantadb_mm.tables) RETURNS jsonb
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT jsonb_strip_nulls(jsonb_build_object('kind', t.kind, 'by', t.region_column, 'counters', t.counters,
		'delete_wins', t.delete_wins, 'home', (quantadb_mm.home_of(t.name)).region, 'since', t.since))
$$;
COMMENT ON FUNCTION quantadb_mm.options_of IS 'how a table is shared, as a JSON object';

CREATE OR REPLACE FUNCTION quantadb_mm.define(relation regclass, options jsonb) RETURNS quantadb_mm.tables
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

CREATE OR REPLACE FUNCTION quantadb_mm.refuse_truncate() RETURNS trigger
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
	RAISE feature_not_supported USING
		MESSAGE = format('cannot truncate shared table %s', TG_RELID::regclass),
		HINT = 'Use DELETE, which reaches the other regions.';
END
$$;
COMMENT ON FUNCTION quantadb_mm.refuse_truncate() IS 'refuse TRUNCATE of a shared table';

-- This runs as a superuser, and must not run the owner's code.  multimaster/by_oid.c explains why it takes no name.
CREATE OR REPLACE FUNCTION quantadb_mm.create_triggers(relation oid) RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_create_triggers' LANGUAGE C STRICT;
COMMENT ON FUNCTION quantadb_mm.create_triggers IS 'the part of add_triggers() that changes the catalog';

-- A schema that was dumped in another region has the triggers already.
CREATE OR REPLACE FUNCTION quantadb_mm.add_triggers(relation regclass) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT quantadb_mm.create_triggers(relation);
	SELECT quantadb_mm.check_snapshot();
$$;
COMMENT ON FUNCTION quantadb_mm.add_triggers IS 'create the two triggers of a shared table';

CREATE OR REPLACE FUNCTION quantadb_mm.enter(t quantadb_mm.tables) RETURNS quantadb_mm.tables
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	INSERT INTO quantadb_mm.tables (id, name, relation, kind, key, region_column, counters, delete_wins, since, sharing,
		columns, writer, place)
	VALUES (coalesce(t.id, nextval('quantadb_mm.tables_id_seq')), t.name, t.relation, t.kind, t.key, t.region_column,
		t.counters, t.delete_wins,
		t.since, t.sharing, t.columns, quantadb_mm.writer_name(gen_random_uuid()::text), quantadb_mm.place())
	RETURNING *
$$;
COMMENT ON FUNCTION quantadb_mm.enter IS 'add a table to quantadb_mm.tables';

CREATE OR REPLACE FUNCTION quantadb_mm.enter_home(name text, home text, peers jsonb) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	here text := quantadb_mm.region_name();
	known record;
BEGIN
	SELECT key AS peer, p ->> 'region' AS region, p ->> 'term' AS term INTO known
	FROM jsonb_each(peers), LATERAL (SELECT value -> 'homes' -> name) peer (p) WHERE p IS NOT NULL
	ORDER BY p ->> 'term' COLLATE "C" DESC LIMIT 1;
	IF EXISTS (SELECT FROM jsonb_each(peers) WHERE NOT value ? 'homes') THEN
		RAISE feature_not_supported USING
			MESSAGE = format('cannot give %s a home while a peer has version 0.3.0', name),
			HINT = 'Run ALTER EXTENSION quantadb_multimaster UPDATE in all regions first.';
	ELSIF known.region <> home THEN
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

CREATE OR REPLACE FUNCTION quantadb_mm.share_table(relation regclass, options jsonb, peers jsonb) RETURNS void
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
	ELSIF t.delete_wins AND EXISTS (SELECT FROM jsonb_each(peers) WHERE NOT value ? 'homes') THEN
		RAISE feature_not_supported USING
			MESSAGE = format('cannot share table %s with "delete_wins" while a peer has version 0.3.0', relation),
			HINT = 'Run ALTER EXTENSION quantadb_multimaster UPDATE in all regions first.';
	ELSE
		former := quantadb_mm.resume(t, peers);
		t.id := former.table_id;
		t := quantadb_mm.enter(t);
		PERFORM quantadb_mm.note_writers(t.id, jsonb_build_object(t.writer, quantadb_mm.region_name()));
		PERFORM quantadb_mm.reload();
		PERFORM quantadb_mm.carry_versions(t, former.counters = t.counters) WHERE former.table_id IS NOT NULL;
		PERFORM quantadb_mm.check_totals(t, former.table_id IS NOT NULL, peers);
		PERFORM quantadb_mm.await_family(t, p.key, p.value) FROM jsonb_each(peers) p
		WHERE quantadb_mm.lacks_own_writes(t, p.value);
	END IF;
	UPDATE quantadb_mm.tables SET awaits = awaits - t.name WHERE awaits ? t.name;
END
$$;
COMMENT ON FUNCTION quantadb_mm.share_table IS 'the part of share_tables() that concerns one table alone';

CREATE OR REPLACE FUNCTION quantadb_mm.refuse_duplicate(t quantadb_mm.tables) RETURNS void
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
CREATE OR REPLACE FUNCTION quantadb_mm.share_tables(wanted jsonb, peers jsonb DEFAULT NULL) RETURNS void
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
	FOREACH r IN ARRAY relations LOOP
		PERFORM quantadb_mm.share_table(r, wanted -> r::oid::text, peers);
	END LOOP;
	FOR t IN SELECT * FROM quantadb_mm.tables WHERE relation = ANY (relations) ORDER BY id LOOP
		PERFORM quantadb_mm.check_table(t, 'share');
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

CREATE OR REPLACE FUNCTION quantadb_mm.share(relation regclass, options jsonb) RETURNS void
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

-- The new arguments have no defaults, so a call without them finds only the function of version 0.3.0.
CREATE OR REPLACE FUNCTION @extschema@.quantadb_share(
	relation regclass, kind text, by text DEFAULT NULL, counters text[] DEFAULT '{}') RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT quantadb_mm.share(relation, jsonb_build_object('kind', kind, 'by', by, 'counters', counters))
$$;
COMMENT ON FUNCTION @extschema@.quantadb_share(regclass, text, text, text[]) IS
	'replicate a table to and from the peers that share it too';

CREATE OR REPLACE FUNCTION @extschema@.quantadb_share(
	relation regclass, kind text, delete_wins bool, by text DEFAULT NULL, counters text[] DEFAULT '{}') RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT quantadb_mm.share(relation,
		jsonb_build_object('kind', kind, 'by', by, 'counters', counters, 'delete_wins', delete_wins))
$$;
COMMENT ON FUNCTION @extschema@.quantadb_share(regclass, text, bool, text, text[]) IS
	'replicate a table, and choose whether a delete wins against every concurrent write';

CREATE OR REPLACE FUNCTION @extschema@.quantadb_share(relation regclass, kind text, home name) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT quantadb_mm.share(relation, jsonb_build_object('kind', kind, 'home', home))
$$;
COMMENT ON FUNCTION @extschema@.quantadb_share(regclass, text, name) IS 'replicate a table that only one region writes';

CREATE OR REPLACE FUNCTION quantadb_mm.forget_versions(table_id int) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	DELETE FROM quantadb_mm.versions WHERE table_id = $1;
	DELETE FROM quantadb_mm.writers WHERE table_id = $1;
	DELETE FROM quantadb_mm.purged WHERE table_id = $1;
$$;
COMMENT ON FUNCTION quantadb_mm.forget_versions IS 'remove the history of a table';

-- The peers still have the rows of held changes, and send them if the table is shared again.
CREATE OR REPLACE FUNCTION quantadb_mm.stop_sharing(t quantadb_mm.tables) RETURNS void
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
	DELETE FROM quantadb_mm.late_writes WHERE table_id = t.id;

	-- Messages about home tables can be for a later table of this name.
	WITH held AS (DELETE FROM quantadb_mm.held WHERE table_name = t.name AND family <> '*' RETURNING kind)
	SELECT count(*) INTO dropped FROM held WHERE kind = 'w';
	IF dropped > 0 THEN
		RAISE WARNING '% held changes of table % will not be applied', dropped, t.name;
	END IF;
	PERFORM quantadb_mm.reload();
END
$$;
COMMENT ON FUNCTION quantadb_mm.stop_sharing IS 'remove everything about a shared table but its history';

CREATE OR REPLACE FUNCTION quantadb_mm.forget(relation oid) RETURNS bool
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
CREATE OR REPLACE FUNCTION quantadb_mm.keep_versions(t quantadb_mm.tables) RETURNS void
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

CREATE OR REPLACE FUNCTION @extschema@.quantadb_unshare(relation regclass, forget bool) RETURNS void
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

CREATE OR REPLACE FUNCTION @extschema@.quantadb_unshare(relation regclass) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT @extschema@.quantadb_unshare(relation, false)
$$;
COMMENT ON FUNCTION @extschema@.quantadb_unshare(regclass) IS
	'stop replicating a table to and from this region; its rows remain';

-- Choosing the kind of a table, and changing it.
--
-- The options of a table are a JSON object with the arguments of quantadb_share(): kind, by, counters,
-- delete_wins and home.

CREATE OR REPLACE FUNCTION quantadb_mm.region_column_of(relation oid) RETURNS text
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT min(attname::text) FROM pg_attribute JOIN pg_attrdef ON (adrelid, adnum) = (attrelid, attnum)
	WHERE attrelid = $1 AND attname = ANY (quantadb_mm.key_of($1)) AND EXISTS (
		SELECT FROM pg_depend d JOIN pg_proc p ON (p.tableoid, p.oid) = (d.refclassid, d.refobjid)
		WHERE (d.classid, d.objid) = (pg_attrdef.tableoid, pg_attrdef.oid) AND proname = 'quantadb_local_region')
$$;
COMMENT ON FUNCTION quantadb_mm.region_column_of IS
	'a column of the primary key whose default is the name of the region';

CREATE OR REPLACE FUNCTION quantadb_mm.own_obstacle(relation oid, options jsonb) RETURNS text
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT reason FROM quantadb_mm.obstacles(quantadb_mm.define(relation, options), false) ORDER BY rank LIMIT 1
$$;
COMMENT ON FUNCTION quantadb_mm.own_obstacle IS 'why a table cannot have these options, apart from its foreign keys';

-- The reasons are an object with one for each kind that is impossible.
CREATE OR REPLACE FUNCTION quantadb_mm.first_reasons(relation oid, relations oid[], fixed jsonb) RETURNS jsonb
LANGUAGE sql SET search_path = pg_catalog, pg_temp SET jit = off AS $$
	WITH links AS MATERIALIZED (SELECT name, child, parent, fixed -> parent::text ->> 'kind' AS kind
		FROM quantadb_mm.links WHERE relation IN (child, parent))
	SELECT jsonb_strip_nulls(jsonb_build_object(
		'latest', coalesce(quantadb_mm.own_obstacle(relation, '{"kind": "latest"}'),
			(SELECT format('foreign key "%s" references it', min(name::text)) FROM links WHERE parent = relation
				HAVING count(*) > 0), unshared, owned),
		'owned',
		coalesce(CASE WHEN by IS NULL THEN 'no column of its primary key has the default quantadb_local_region()'
			ELSE quantadb_mm.own_obstacle(relation, jsonb_build_object('kind', 'owned', 'by', by)) END, unshared),
		'home', coalesce(quantadb_mm.own_obstacle(relation, '{"kind": "home"}'), unshared, owned)))
	FROM quantadb_mm.region_column_of(relation) by, LATERAL (
		SELECT 'it references table ' || min(parent::regclass::text)
			FILTER (WHERE kind IS NULL AND parent <> ALL (relations)) || ', which is not shared',
			'it references owned table ' || min(parent::regclass::text) FILTER (WHERE kind = 'owned')
		FROM links WHERE child = relation) parents (unshared, owned)
$$;
COMMENT ON FUNCTION quantadb_mm.first_reasons IS
	'why a table cannot have each kind, whatever the kinds of the other tables of a plan';

CREATE OR REPLACE FUNCTION quantadb_mm.further_reasons(relations oid[], reasons jsonb)
RETURNS TABLE (relation oid, kind text, reason text)
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp SET jit = off AS $$
	SELECT * FROM (
		SELECT parent, 'owned', format('foreign key "%s" does not come from the region column of an owned table', name)
		FROM quantadb_mm.links WHERE parent = ANY (relations) AND CASE
			WHEN reasons -> parent::text ? 'owned' THEN false
			WHEN child <> ALL (relations) OR reasons -> child::text ? 'owned' THEN true
			ELSE array_position(referencing, quantadb_mm.region_column_of(child)) = array_position(referenced,
				quantadb_mm.region_column_of(parent)) IS NOT TRUE END
		UNION ALL
		SELECT r, s.kind, format('partition %s cannot have that kind', s.sibling::regclass)
		FROM unnest(relations) r JOIN (
			SELECT pg_partition_root(key::oid) AS root, k AS kind, min(key::oid) AS sibling
			FROM jsonb_each(reasons), jsonb_object_keys(value) k WHERE k <> 'home' GROUP BY 1, 2) s
			ON s.root = pg_partition_root(r)
	) found (relation, kind, reason) WHERE NOT reasons -> relation::text ? kind
$$;
COMMENT ON FUNCTION quantadb_mm.further_reasons IS 'the kinds that become impossible because of those that already are';

-- "fixed" has the options of the tables whose kind is given, by OID.  A new partition follows its siblings.
CREATE OR REPLACE FUNCTION quantadb_mm.plan(relations oid[], fixed jsonb, only_home bool, home text)
RETURNS TABLE (relation oid, options jsonb, reasons jsonb)
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET jit = off AS $$
DECLARE
	why jsonb := (SELECT coalesce(jsonb_object_agg(r, quantadb_mm.first_reasons(r, relations, fixed)), '{}')
		FROM unnest(relations) r);
	more record;
	kind text;
BEGIN
	LOOP
		FOR more IN SELECT * FROM quantadb_mm.further_reasons(relations, why) LOOP
			why := jsonb_set(why, ARRAY[more.relation::text, more.kind], to_jsonb(more.reason));
		END LOOP;
		EXIT WHEN NOT FOUND;
	END LOOP;
	FOREACH relation IN ARRAY relations LOOP
		reasons := why -> relation::text;
		options := (SELECT value FROM jsonb_each(fixed) WHERE pg_partition_root(key::oid) = pg_partition_root(relation)
			ORDER BY key::oid DESC LIMIT 1);
		kind := CASE
			WHEN only_home THEN 'home'
			WHEN NOT reasons ? 'owned' AND (reasons ? 'latest' OR EXISTS (
				SELECT FROM quantadb_mm.links WHERE child = relation AND NOT why -> parent::text ? 'owned'))
				THEN 'owned'
			WHEN NOT reasons ? 'latest' THEN 'latest'
			ELSE 'home' END;
		IF fixed ? relation::text THEN
			options := fixed -> relation::text;
		ELSIF options IS NULL OR options ->> 'kind' = 'latest' AND reasons ? 'latest' THEN
			options := CASE WHEN NOT reasons ? kind THEN jsonb_strip_nulls(jsonb_build_object('kind', kind,
				'by', CASE kind WHEN 'owned' THEN quantadb_mm.region_column_of(relation) END,
				'home', CASE kind WHEN 'home' THEN coalesce((SELECT min(fixed -> other::text ->> 'home')
					FROM quantadb_mm.links, unnest(ARRAY[child, parent]) other WHERE relation IN (child, parent)),
					home) END)) END;
		END IF;
		RETURN NEXT;
	END LOOP;
END
$$;
COMMENT ON FUNCTION quantadb_mm.plan IS
	'the options with the most permissive safe kind for each table; null if it has none';

CREATE OR REPLACE FUNCTION quantadb_mm.shared_options() RETURNS jsonb
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT coalesce(jsonb_object_agg(relation::oid, quantadb_mm.options_of(t) - 'since'), '{}')
	FROM quantadb_mm.tables t
$$;
COMMENT ON FUNCTION quantadb_mm.shared_options IS 'the options of all shared tables, by OID';

-- Changing the kind is an entry of the schema's log, from a home table or to one.  All regions have the same
-- rows at that point, so the versions start again.  A region that may have other rows fetches a copy.
CREATE OR REPLACE FUNCTION quantadb_mm.begin_home(t quantadb_mm.tables, entry jsonb) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	INSERT INTO quantadb_mm.homes (name, region, term, place, filled)
	VALUES (t.name, entry ->> 'origin', quantadb_mm.first_term(1, entry ->> 'id'),
		CASE WHEN entry ->> 'origin' = quantadb_mm.region_name() AND NOT entry ? 'fetched' THEN quantadb_mm.place() END,
			true)
$$;
COMMENT ON FUNCTION quantadb_mm.begin_home IS 'make the origin of an entry of the log the home of a table';

CREATE OR REPLACE FUNCTION quantadb_mm.clear_table(t quantadb_mm.tables, h quantadb_mm.homes) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT count(quantadb_mm.record_conflict(t.name, key, quantadb_mm.region_name(), clock_timestamp(), data, h.region,
		clock_timestamp(), NULL))
	FROM quantadb_mm.rows(t.name) WHERE h.doubtful;
	SELECT quantadb_mm.query_as_owner(t.name, format('WITH removed AS (DELETE FROM ONLY %s) SELECT 1', t.relation));
$$;
COMMENT ON FUNCTION quantadb_mm.clear_table IS
	'in an apply worker, delete the rows of an outdated copy of a home table';

CREATE OR REPLACE FUNCTION quantadb_mm.convert(entry jsonb) RETURNS quantadb_mm.tables
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET quote_all_identifiers = off AS $$
DECLARE
	t quantadb_mm.tables := (SELECT s FROM quantadb_mm.tables s WHERE name = entry ->> 'table');
	h quantadb_mm.homes;
	n quantadb_mm.tables;
	outdated bool;
BEGIN
	PERFORM quantadb_mm.lock_table(t.relation, 'ShareRowExclusiveLock');
	h := (SELECT o FROM quantadb_mm.homes o WHERE name = t.name FOR UPDATE);
	n := quantadb_mm.define(t.relation, entry -> 'options' || jsonb_build_object('since', entry ->> 'since'));
	outdated := entry ? 'fetched' OR coalesce(h.copy_due, false) OR t.kind <> 'home' AND (
		EXISTS (SELECT FROM quantadb_mm.holds WHERE table_name = t.name)
			OR EXISTS (SELECT FROM quantadb_mm.exchanges WHERE table_id = t.id));
	PERFORM quantadb_mm.clear_table(t, h) WHERE outdated AND n.kind <> 'home';
	PERFORM quantadb_mm.save_late_writes(t) WHERE t.kind <> 'home';
	PERFORM quantadb_mm.forget_versions(t.id);
	DELETE FROM quantadb_mm.exchanges WHERE table_id = t.id;
	DELETE FROM quantadb_mm.homes WHERE name = t.name;
	UPDATE quantadb_mm.tables
	SET (kind, key, region_column, counters, delete_wins, sharing, since) = (n.kind, n.key, n.region_column, n.counters,
		n.delete_wins, n.sharing, n.since),
		writer = quantadb_mm.writer_name(gen_random_uuid()::text), place = quantadb_mm.place(),
		first_writer = 'shared#' || left(entry ->> 'id', 8), added = '{}', dropped = '{}', awaits = '{}'
	WHERE id = t.id RETURNING * INTO t;
	IF t.kind = 'home' THEN
		PERFORM quantadb_mm.begin_home(t, entry);
		PERFORM quantadb_mm.require_copy(t.name, true) WHERE outdated;
	ELSE
		PERFORM quantadb_mm.check_table(t, 'share');
		PERFORM quantadb_mm.note_writers(t.id, jsonb_build_object(t.writer, quantadb_mm.region_name()));
		PERFORM quantadb_mm.block_writes(t, name) FROM quantadb_mm.peers WHERE outdated AND name = entry ->> 'origin';
		PERFORM quantadb_mm.send_offer(t, '', false);
	END IF;
	PERFORM quantadb_mm.reload();
	PERFORM quantadb_mm.arrange_sequences(t, NULL) WHERE t.id NOT IN (SELECT table_id FROM quantadb_mm.ranged_tables);
	IF t.kind = 'latest' THEN
		PERFORM quantadb_mm.pass_copied_values(t);
	ELSIF t.kind = 'owned' THEN
		-- It got ranges as a home table, and nothing would renew them.
		DELETE FROM quantadb_mm.ranged_tables WHERE table_id = t.id;
		PERFORM quantadb_mm.release_sequences(ARRAY(SELECT sequence FROM quantadb_mm.sequences_of(t.relation)));
	END IF;
	RETURN t;
END
$$;
COMMENT ON FUNCTION quantadb_mm.convert IS 'give a table the options of an entry of the log';

CREATE OR REPLACE FUNCTION quantadb_mm.log_kind(t quantadb_mm.tables, options jsonb) RETURNS quantadb_mm.tables
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
	-- Our last writes of the old kind must come before the entry.
	PERFORM quantadb_mm.lock_table(t.relation, 'ShareRowExclusiveLock');
	RETURN quantadb_mm.convert(quantadb_mm.append(quantadb_mm.replicated_schema(t.relation),
		jsonb_build_object('table', t.name, 'options', options)));
END
$$;
COMMENT ON FUNCTION quantadb_mm.log_kind IS 'change the kind of a table here, and have the peers follow';

CREATE OR REPLACE FUNCTION quantadb_mm.has_applied(name text, number bigint) RETURNS bool
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
	SELECT NOT EXISTS (SELECT FROM quantadb_mm.schemas s WHERE s.name = $1 AND position < $2)
$$;
COMMENT ON FUNCTION quantadb_mm.has_applied IS 'false while an entry of a shared schema''s log is missing here';

CREATE OR REPLACE FUNCTION quantadb_mm.stop_other_writers(schema text, tables quantadb_mm.tables[], deadline timestamptz)
RETURNS uuid LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	question text := (SELECT format('quantadb_mm.has_applied(%L, %s)', schema,
		coalesce(max(split_part(since, ' ', 1)::bigint), 0)) FROM unnest(tables));
	peer text;
BEGIN
	-- A region that does not have the table yet could not fence it.
	FOR peer IN SELECT name FROM quantadb_mm.peers LOOP
		WHILE NOT quantadb_mm.ask_region(peer, question, deadline)::bool LOOP
			IF clock_timestamp() >= deadline THEN
				RAISE lock_not_available USING
					MESSAGE = format('timed out waiting for region "%s" to apply earlier DDL', peer),
					HINT = 'See why_not in quantadb_peers there.';
			END IF;
			PERFORM pg_sleep(0.02);
		END LOOP;
	END LOOP;
	RETURN quantadb_mm.fence_peers('{}', ARRAY(SELECT name FROM unnest(tables)), deadline);
END
$$;
COMMENT ON FUNCTION quantadb_mm.stop_other_writers IS 'fence whole tables in all other regions';

CREATE OR REPLACE FUNCTION quantadb_mm.is_unused(name text) RETURNS bool
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
	SELECT NOT EXISTS (SELECT FROM quantadb_mm.tables t WHERE t.name = $1
		AND (pg_relation_size(relation) > 0 OR EXISTS (SELECT FROM quantadb_mm.versions WHERE table_id = t.id)))
$$;
COMMENT ON FUNCTION quantadb_mm.is_unused IS 'whether this region has never had a row of a shared table';

CREATE OR REPLACE FUNCTION @extschema@.quantadb_change_kind(
	relation regclass, kind text, by text DEFAULT NULL, counters text[] DEFAULT '{}',
	delete_wins bool DEFAULT false, timeout interval DEFAULT '1 min') RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET quote_all_identifiers = off AS $$
DECLARE
	options jsonb := jsonb_build_object('kind', lower(trim(kind)), 'by', by, 'counters', counters,
		'delete_wins', delete_wins);
	tables quantadb_mm.tables[] := ARRAY(SELECT s FROM quantadb_mm.tables s
		WHERE s.relation IN (SELECT quantadb_mm.leaves($1)) ORDER BY id);
	t quantadb_mm.tables;
	token uuid;
BEGIN
	PERFORM quantadb_mm.check_coordinator('change the kind of a table', timeout);
	IF tables = '{}' THEN
		RAISE undefined_object USING MESSAGE = format('table %s is not shared', coalesce(relation::text, 'null')),
			HINT = 'The view quantadb_shared_tables lists the shared tables.';
	ELSIF EXISTS (SELECT FROM unnest(tables) s
		WHERE quantadb_mm.replicated_schema(s.relation) = quantadb_mm.replicated_schema($1) IS NOT TRUE) THEN
		RAISE object_not_in_prerequisite_state USING
			MESSAGE = format('the DDL of table %s is not replicated', relation),
			HINT = 'Call quantadb_share_schema() with ddl => true, or unshare the table in all regions and share it again.';
	END IF;
	PERFORM quantadb_mm.check_origin(quantadb_mm.replicated_schema(relation), false);
	tables := ARRAY(SELECT s FROM unnest(tables) s
		WHERE s.sharing <> (quantadb_mm.define(s.relation, options || jsonb_build_object('since', s.since))).sharing);
	PERFORM quantadb_mm.check_table(quantadb_mm.define(s.relation, options), 'share', false) FROM unnest(tables) s;
	IF EXISTS (SELECT FROM unnest(tables) s WHERE s.kind <> 'home') THEN
		token := quantadb_mm.stop_other_writers(quantadb_mm.replicated_schema(relation), tables,
			clock_timestamp() + timeout);
		PERFORM @extschema@.quantadb_wait_for_peers(timeout);
	END IF;
	PERFORM quantadb_mm.check_origin(quantadb_mm.replicated_schema(relation));
	FOREACH t IN ARRAY tables LOOP
		IF t.kind <> 'home' THEN
			t := quantadb_mm.log_kind(t, '{"kind": "home"}');
		ELSIF NOT quantadb_mm.may_write(quantadb_mm.home_of(t.name)) THEN
			RAISE object_not_in_prerequisite_state USING
				MESSAGE = format('this region is not the home of table %s', t.relation),
				HINT = 'Call quantadb_move_home() first.';
		END IF;
		PERFORM quantadb_mm.log_kind(t, options) WHERE options ->> 'kind' <> 'home';
	END LOOP;
	PERFORM quantadb_mm.check_table(s, 'share') FROM quantadb_mm.tables s
	WHERE id IN (SELECT id FROM unnest(tables)) OR s.relation IN (
		SELECT parent FROM quantadb_mm.links WHERE child IN (SELECT quantadb_mm.leaves($1)));
	PERFORM quantadb_mm.unfence_peers(token) WHERE token IS NOT NULL;
END
$$;
COMMENT ON FUNCTION @extschema@.quantadb_change_kind IS
	'give a table another kind in all regions, without losing a write';

-- Sharing whole schemas.

CREATE OR REPLACE FUNCTION quantadb_mm.tables_in(schema oid) RETURNS SETOF oid
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT oid FROM pg_class c WHERE relnamespace = schema AND relkind = 'r'
		AND NOT EXISTS (SELECT FROM pg_depend WHERE classid = 'pg_class'::regclass AND objid = c.oid AND deptype = 'e')
	ORDER BY relname
$$;
COMMENT ON FUNCTION quantadb_mm.tables_in IS 'the tables of a schema that hold rows, without those of extensions';

CREATE OR REPLACE FUNCTION quantadb_mm.given_options(relations oid[], peers jsonb) RETURNS jsonb
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT coalesce(jsonb_object_agg(r, (p.value -> 'options' -> f.key) - 'since'), '{}') ||
		quantadb_mm.shared_options()
	FROM jsonb_each(peers) p, jsonb_each(p.value -> 'facts') f
		JOIN unnest(relations) r ON r::regclass::text = f.value ->> 'name'
	WHERE p.value -> 'options' ? f.key
$$;
COMMENT ON FUNCTION quantadb_mm.given_options IS
	'the options of the tables that this region or a peer shares already, by OID';

CREATE OR REPLACE FUNCTION quantadb_mm.reasons_text(reasons jsonb) RETURNS text
LANGUAGE sql IMMUTABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT string_agg('not ' || kind || ': ' || (reasons ->> kind), '; ' ORDER BY rank)
	FROM unnest('{latest, owned, home}'::text[]) WITH ORDINALITY k (kind, rank)
$$;
COMMENT ON FUNCTION quantadb_mm.reasons_text IS 'the reasons of a plan as one line';

-- A region that joins has the schema as it is now, so it continues the log from there.
CREATE OR REPLACE FUNCTION quantadb_mm.enter_schema(name text, home text, ddl bool, only_home bool, peers jsonb) RETURNS void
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

CREATE OR REPLACE FUNCTION quantadb_mm.objects_in(schema text) RETURNS SETOF text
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
CREATE OR REPLACE FUNCTION quantadb_mm.compare_objects(schema text, home text) RETURNS void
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
CREATE OR REPLACE FUNCTION @extschema@.quantadb_share_schema(
	schema regnamespace, home text DEFAULT NULL, ddl bool DEFAULT NULL, kind text DEFAULT NULL,
	exclude regclass[] DEFAULT '{}', dry_run bool DEFAULT false)
RETURNS TABLE (table_name text, shared_as text, possible_kinds text[], why_not text)
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET quote_all_identifiers = off AS $$
DECLARE
	name text := (SELECT nspname FROM pg_namespace WHERE oid = schema);
	relations oid[] := ARRAY(SELECT r FROM quantadb_mm.tables_in(schema) r
		WHERE r NOT IN (SELECT quantadb_mm.leaves(e) FROM unnest(exclude) e));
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
		PERFORM quantadb_mm.preview_schema(schema, wanted);
	ELSE
		-- Replicated DDL asks no peer, so the sequences of new tables need the number beforehand.
		PERFORM quantadb_mm.agree_on_number(NULL, NULL) WHERE peers <> '{}' AND quantadb_mm.current_number() IS NULL;
		PERFORM quantadb_mm.share_tables(wanted, peers);
		PERFORM quantadb_mm.enter_schema(name, home, coalesce(ddl, known.ddl, false), only_home, peers);
		PERFORM quantadb_mm.compare_objects(name, home) WHERE ddl AND known.ddl IS NOT TRUE AND peers -> home ? 'homes';
	END IF;
END
$$;
COMMENT ON FUNCTION @extschema@.quantadb_share_schema IS
	'share the present and future tables of a schema, and optionally its DDL';

CREATE OR REPLACE FUNCTION quantadb_mm.shared_schema(schema regnamespace) RETURNS text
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

CREATE OR REPLACE FUNCTION @extschema@.quantadb_unshare_schema(schema regnamespace, forget bool DEFAULT false) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	shared text := quantadb_mm.shared_schema(schema);
	sequences oid[] := ARRAY(SELECT sequence FROM quantadb_mm.tables_in(schema) t, quantadb_mm.sequences_of(t));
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
END
$$;
COMMENT ON FUNCTION @extschema@.quantadb_unshare_schema IS 'stop sharing a schema and its tables in this region';

CREATE OR REPLACE FUNCTION @extschema@.quantadb_move_schema_home(
	schema regnamespace, force bool DEFAULT false, timeout interval DEFAULT '1 min') RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT quantadb_mm.move_homes(quantadb_mm.schema_key(quantadb_mm.shared_schema(schema)) ||
		ARRAY(SELECT name FROM quantadb_mm.tables
			WHERE kind = 'home' AND relation IN (SELECT quantadb_mm.tables_in(schema))), force IS TRUE, timeout)
$$;
COMMENT ON FUNCTION @extschema@.quantadb_move_schema_home IS
	'make this region the home of a schema''s DDL, and of all its home tables';

-- New tables get their kind at the commit, because a migration adds their constraints one by one.
CREATE OR REPLACE FUNCTION quantadb_mm.note_new(relation oid, options jsonb DEFAULT NULL) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	INSERT INTO quantadb_mm.pending (what, relation, data) VALUES ('new', $1, $2);
	SELECT quantadb_mm.finish_at_commit();
$$;
COMMENT ON FUNCTION quantadb_mm.note_new IS
	'have the commit choose the kind of a table, or restore these options if it can';

CREATE OR REPLACE FUNCTION quantadb_mm.settle_new_tables() RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	s record;
	parent regclass;
	peers jsonb;
	wanted jsonb;
BEGIN
	FOR s IN
		SELECT a.ddl, a.only_home, a.home, array_agg(DISTINCT c.oid) AS relations
		FROM quantadb_mm.pending p JOIN pg_class c ON c.oid = p.relation JOIN pg_namespace n ON n.oid = c.relnamespace
			JOIN quantadb_mm.active_schemas a ON a.name = n.nspname LEFT JOIN quantadb_mm.tables t ON t.relation = c.oid
		WHERE p.what = 'new' AND CASE WHEN a.ddl THEN t.kind = 'home' ELSE t.id IS NULL END GROUP BY a.name, 1, 2, 3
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
			PERFORM quantadb_mm.log_kind(t, coalesce((SELECT data FROM quantadb_mm.pending
				WHERE what = 'new' AND relation = t.relation AND data IS NOT NULL LIMIT 1), options))
			FROM quantadb_mm.plan(s.relations, quantadb_mm.shared_options() - s.relations::text[], s.only_home, s.home)
				JOIN quantadb_mm.tables t ON t.relation = plan.relation
			WHERE options ->> 'kind' <> 'home' ORDER BY t.id;
			PERFORM quantadb_mm.check_table(t, 'share') FROM quantadb_mm.tables t WHERE relation = ANY (s.relations);
		ELSE
			peers := quantadb_mm.describe_peers();
			SELECT jsonb_object_agg(relation, coalesce(options, jsonb_build_object('kind', 'home', 'home', s.home)))
				INTO wanted
			FROM quantadb_mm.plan(s.relations, quantadb_mm.given_options(s.relations, peers), s.only_home, s.home);
			PERFORM quantadb_mm.share_tables(wanted, peers);
		END IF;
	END LOOP;
END
$$;
COMMENT ON FUNCTION quantadb_mm.settle_new_tables IS
	'share the tables that this transaction has created in shared schemas, with their final kinds';

-- Replicated DDL.  multimaster/ddl.c describes the running command, and runs those of a peer.
--
-- Only the home of a schema runs its DDL.  Each command is an entry of the schema's log, and travels in order
-- with the changes of home tables.  A region that applies an entry says so, and a third region holds that
-- region's later changes of home tables until it has the entry too.
--
-- Other regions write the remaining tables meanwhile, so a command on those must give the same result before
-- and after any write.  The guard checks that for columns, and check_restrictions() for constraints.  Any
-- other command first stops those writes; see 49_stops.sql.

CREATE OR REPLACE FUNCTION quantadb_mm.command() RETURNS jsonb
AS 'MODULE_PATHNAME', 'qdb_sql_current_command' LANGUAGE C;
COMMENT ON FUNCTION quantadb_mm.command IS 'the running DDL command; "entry" is present if it is that of a peer';

CREATE OR REPLACE FUNCTION quantadb_mm.touch(schema text) RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_touch_schema' LANGUAGE C STRICT;
COMMENT ON FUNCTION quantadb_mm.touch IS 'record that the running command affects a schema';

CREATE OR REPLACE FUNCTION quantadb_mm.end_command() RETURNS bool
AS 'MODULE_PATHNAME', 'qdb_sql_end_command' LANGUAGE C;
COMMENT ON FUNCTION quantadb_mm.end_command IS 'record that the running command has been handled; false if it was';

CREATE OR REPLACE FUNCTION quantadb_mm.run_command(entry jsonb) RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_run_command' LANGUAGE C STRICT;
COMMENT ON FUNCTION quantadb_mm.run_command IS 'run the command of an entry of the log, with its role and settings';

CREATE OR REPLACE FUNCTION quantadb_mm.begin_ddl() RETURNS event_trigger
AS 'MODULE_PATHNAME', 'qdb_sql_begin_ddl' LANGUAGE C;
COMMENT ON FUNCTION quantadb_mm.begin_ddl IS 'describe the command that starts, and call begin_command()';

CREATE OR REPLACE FUNCTION quantadb_mm.is_replicated(relation oid) RETURNS bool
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT quantadb_mm.command() -> 'local' = 'false' IS TRUE AND quantadb_mm.replicated_schema(relation) IS NOT NULL
$$;
COMMENT ON FUNCTION quantadb_mm.is_replicated IS 'whether the running command on a table runs in all regions';

CREATE OR REPLACE FUNCTION quantadb_mm.is_sending(relation oid) RETURNS bool
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT quantadb_mm.is_replicated(relation) AND NOT quantadb_mm.command() ? 'entry'
$$;
COMMENT ON FUNCTION quantadb_mm.is_sending IS 'is_replicated(), if this region is the first to run the command';

-- Locking the row fails at higher isolation levels if the home has moved since the snapshot.
CREATE OR REPLACE FUNCTION quantadb_mm.pin_home(name text) RETURNS bool
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT coalesce((SELECT true FROM quantadb_mm.homes h
		WHERE h.name = $1 AND quantadb_mm.may_write(h) FOR SHARE), false)
$$;
COMMENT ON FUNCTION quantadb_mm.pin_home IS
	'whether this region may write as a home; if so, that lasts until the transaction ends';

CREATE OR REPLACE FUNCTION quantadb_mm.freedom(t quantadb_mm.tables) RETURNS text
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT CASE WHEN t.kind IS DISTINCT FROM 'home' OR NOT quantadb_mm.is_replicated(t.relation) THEN 'none'
		WHEN quantadb_mm.command() ? 'entry' THEN 'values'
		WHEN NOT quantadb_mm.pin_home(t.name) THEN 'none'
		WHEN pg_relation_size(t.relation) = 0 THEN 'values' ELSE 'shape' END
$$;
COMMENT ON FUNCTION quantadb_mm.freedom IS
	'"shape" if the running command is in order with all writes to a table; "values" if the table is also empty, or the origin has judged the command';

CREATE OR REPLACE FUNCTION quantadb_mm.check_origin(schema text, pins bool DEFAULT true) RETURNS void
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
CREATE OR REPLACE FUNCTION quantadb_mm.restrictions(relation oid)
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

CREATE OR REPLACE FUNCTION quantadb_mm.begin_command(relation oid, concurrent bool, detaches bool) RETURNS void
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
CREATE OR REPLACE FUNCTION quantadb_mm.check_restrictions(id int) RETURNS void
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
CREATE OR REPLACE FUNCTION quantadb_mm.check_validation(relations oid[]) RETURNS void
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

CREATE OR REPLACE FUNCTION quantadb_mm.home_hint(t quantadb_mm.tables) RETURNS text
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT 'Most commands are possible if this region is the table''s home: SELECT ' ||
		format(CASE t.kind WHEN 'home' THEN 'quantadb_move_home(%L).' ELSE 'quantadb_change_kind(%L, ''home'').' END,
			t.relation)
$$;
COMMENT ON FUNCTION quantadb_mm.home_hint IS 'how to put the commands on a table in order with all its writes';

CREATE OR REPLACE FUNCTION quantadb_mm.refuse_or_take(t quantadb_mm.tables, message text, detail text, hint text) RETURNS void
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
CREATE OR REPLACE FUNCTION quantadb_mm.append(schema text, entry jsonb) RETURNS jsonb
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

CREATE OR REPLACE FUNCTION quantadb_mm.store_entry(schema text, entry jsonb) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	UPDATE quantadb_mm.schemas SET position = (entry ->> 'number')::bigint, last = (entry ->> 'id')::uuid
	WHERE name = $1;
	INSERT INTO quantadb_mm.log VALUES ($1, (entry ->> 'number')::bigint, entry - 'fetched');
$$;
COMMENT ON FUNCTION quantadb_mm.store_entry IS 'record that an entry has been applied here';

-- The new table is empty, unless the user has made it by hand.
-- But its rows can reference those of a table whose copy is due.
CREATE OR REPLACE FUNCTION quantadb_mm.share_created(relation oid, entry jsonb) RETURNS void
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

CREATE OR REPLACE FUNCTION quantadb_mm.uses_temporary_object(schema text) RETURNS bool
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

CREATE OR REPLACE FUNCTION quantadb_mm.check_travels(tag text, command jsonb, schema text, touched text[]) RETURNS void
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

CREATE OR REPLACE FUNCTION quantadb_mm.check_explain(schema oid) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT quantadb_mm.check_travels('EXPLAIN ANALYZE with a new relation', '{}', name, '{}')
	FROM quantadb_mm.active_schemas JOIN pg_namespace n ON nspname = name WHERE n.oid = $1
$$;
COMMENT ON FUNCTION quantadb_mm.check_explain IS
	'refuse to create a relation in a shared schema without an event trigger';

CREATE OR REPLACE FUNCTION quantadb_mm.warn_of_local_command(tag text) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
	IF EXISTS (SELECT FROM quantadb_mm.active_schemas WHERE ddl) THEN
		RAISE WARNING '% is not replicated', tag USING HINT = 'Run the command in each region that needs it.';
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.warn_of_local_command IS 'say that a command outside of all schemas stays local';

CREATE OR REPLACE FUNCTION quantadb_mm.touch_types(types oid[]) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT count(quantadb_mm.touch(nspname)) FROM pg_type y JOIN pg_namespace n ON n.oid = typnamespace
	WHERE y.oid = ANY (types) AND nspname <> 'pg_catalog'
$$;
COMMENT ON FUNCTION quantadb_mm.touch_types IS 'a cast belongs to the schemas of its types';

-- The commands of the first list maintain one region's copy, or its own replication.
CREATE OR REPLACE FUNCTION quantadb_mm.replicate_ddl() RETURNS event_trigger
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
CREATE OR REPLACE FUNCTION quantadb_mm.replay(entry jsonb) RETURNS void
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
CREATE OR REPLACE FUNCTION quantadb_mm.apply_entry(s quantadb_mm.schemas, entry jsonb) RETURNS void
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

CREATE OR REPLACE FUNCTION quantadb_mm.receive_log(schema text, kind "char", entry jsonb) RETURNS void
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

CREATE OR REPLACE FUNCTION quantadb_mm.log_entry(schema text, number bigint) RETURNS jsonb
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
	SELECT entry FROM quantadb_mm.log l WHERE (l.schema, l.number) = ($1, $2)
$$;
COMMENT ON FUNCTION quantadb_mm.log_entry IS 'one entry of the log of a schema, for a peer that has missed it';

-- Any region's log will do.  Each entry is a transaction, because one can depend on the commit of another.
CREATE OR REPLACE FUNCTION quantadb_mm.fetch_log(schema text) RETURNS void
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

CREATE OR REPLACE FUNCTION @extschema@.quantadb_skip_ddl(schema regnamespace, number bigint) RETURNS void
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

-- Sequences without a range.  They follow the home of their table or schema.
--
-- A move carries their positions.  A forced move cannot, so each region also notes the positions from time to time.

CREATE OR REPLACE FUNCTION quantadb_mm.sequences_in(schema oid) RETURNS SETOF oid
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT oid FROM pg_class c WHERE relnamespace = schema AND relkind = 'S' AND NOT EXISTS (
		SELECT FROM pg_depend WHERE classid = 'pg_class'::regclass AND objid = c.oid AND deptype = 'e')
$$;
COMMENT ON FUNCTION quantadb_mm.sequences_in IS 'the sequences of a schema, without those of extensions';

-- The key of an owned table includes the region, so each region keeps its own position.
-- A move calls this once for each table while writers wait.  The materialized steps keep the planner from calling our
-- functions for all sequences of the database each time.
CREATE OR REPLACE FUNCTION quantadb_mm.moving_sequences(names text[]) RETURNS SETOF oid
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp SET jit = off SET quote_all_identifiers = off AS $$
	WITH relations AS (
		SELECT relation::oid FROM quantadb_mm.tables WHERE name = ANY (names)
		UNION
		SELECT pg_partition_ancestors(relation) FROM quantadb_mm.tables WHERE name = ANY (names)),
	defaults AS MATERIALIZED (
		SELECT adrelid, refobjid FROM relations JOIN pg_attrdef f ON adrelid = relation JOIN pg_depend ON objid = f.oid
		WHERE classid = 'pg_attrdef'::regclass AND refclassid = 'pg_class'::regclass AND refobjid <> adrelid),
	candidates AS MATERIALIZED (
		SELECT seqrelid FROM pg_sequence WHERE seqrelid IN (
			SELECT quantadb_mm.sequences_in(n.oid)
			FROM quantadb_mm.active_schemas s JOIN pg_namespace n ON nspname = s.name WHERE s.key = ANY (names)
			UNION
			SELECT objid FROM relations JOIN pg_depend ON refobjid = relation
			WHERE classid = 'pg_class'::regclass AND refclassid = classid AND deptype IN ('a', 'i')
			UNION
			SELECT refobjid FROM defaults
			WHERE adrelid IN (SELECT u.relation FROM quantadb_mm.direct_users(refobjid) u)))
	SELECT seqrelid FROM candidates
	WHERE CASE WHEN seqrelid NOT IN (SELECT relation FROM quantadb_mm.sequences)
		THEN (SELECT every(kind = 'owned') FROM quantadb_mm.shared_users(seqrelid)) IS NOT TRUE END
	ORDER BY 1
$$;
COMMENT ON FUNCTION quantadb_mm.moving_sequences IS 'the sequences that follow the homes of these tables and schemas';

CREATE OR REPLACE FUNCTION quantadb_mm.sequence_positions(names text[]) RETURNS jsonb
LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET lock_timeout = '500ms' AS $$
	SELECT coalesce(jsonb_agg(jsonb_build_array(nspname, relname, b.sign * quantadb_mm.drawn(c.oid))), '[]')
	FROM quantadb_mm.moving_sequences(names) s JOIN pg_class c ON c.oid = s
		JOIN pg_namespace n ON n.oid = relnamespace, quantadb_mm.bounds(s) b
$$;
COMMENT ON FUNCTION quantadb_mm.sequence_positions IS 'the schema, name and last value of each moving sequence';

CREATE OR REPLACE FUNCTION quantadb_mm.read_positions(names text[], positions jsonb)
RETURNS TABLE (sequence oid, reached numeric) LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT c.oid, (quantadb_mm.bounds(c.oid)).sign * (p ->> 2)::numeric
	FROM jsonb_array_elements(positions) p JOIN pg_namespace n ON nspname = p ->> 0
		JOIN pg_class c ON relnamespace = n.oid AND relname = p ->> 1
	WHERE c.oid IN (SELECT quantadb_mm.moving_sequences(names)) ORDER BY 1
$$;
COMMENT ON FUNCTION quantadb_mm.read_positions IS 'the local sequences for the sequence_positions() of a peer';

-- The user may have chosen the step or the bounds to keep the regions apart.  So a sequence keeps its step, and
-- ignores a position beyond its bounds.  Without the lock, setval() could undo a concurrent nextval().
CREATE OR REPLACE FUNCTION quantadb_mm.pass_position(sequence oid, reached numeric) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	b record;
	drawn numeric;
BEGIN
	IF reached > quantadb_mm.drawn(sequence) AND reached <= (quantadb_mm.bounds(sequence)).high THEN
		PERFORM quantadb_mm.lock_sequence(sequence);
		b := quantadb_mm.bounds(sequence);
		drawn := quantadb_mm.drawn(sequence);
		PERFORM setval(sequence,
			(b.sign * least(drawn + b.step * div(ceil(reached) - drawn + b.step - 1, b.step), b.high))::bigint)
		WHERE reached > drawn;
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.pass_position IS 'make a sequence without a range continue beyond a position';

-- In a sequence that cycles, a lower position can be the later one.
CREATE OR REPLACE FUNCTION quantadb_mm.take_sequences(name text, positions jsonb) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	s record;
BEGIN
	FOR s IN SELECT * FROM quantadb_mm.read_positions(ARRAY[name], positions) p, quantadb_mm.bounds(p.sequence) LOOP
		IF s.cycles AND s.reached BETWEEN s.low AND s.high THEN
			PERFORM setval(s.sequence, (s.sign * s.reached)::bigint);
		ELSE
			PERFORM quantadb_mm.pass_position(s.sequence, s.reached);
		END IF;
	END LOOP;
END
$$;
COMMENT ON FUNCTION quantadb_mm.take_sequences IS 'continue the sequences that have come with a home';

CREATE OR REPLACE FUNCTION quantadb_mm.note_positions(names text[], positions jsonb) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	DELETE FROM quantadb_mm.home_positions WHERE sequence NOT IN (SELECT seqrelid FROM pg_sequence);
	INSERT INTO quantadb_mm.home_positions AS h SELECT *, 0 FROM quantadb_mm.read_positions(names, positions)
	ON CONFLICT (sequence) DO UPDATE SET reached = excluded.reached, gain = greatest(excluded.reached - h.reached, 0)
	WHERE h.reached <> excluded.reached;
$$;
COMMENT ON FUNCTION quantadb_mm.note_positions IS 'remember how far the sequences of a home have come';

-- A default can add text to the value.  Digits beyond the sequence's bounds mean something else.
CREATE OR REPLACE FUNCTION quantadb_mm.last_in_columns(sequence oid, relations oid[]) RETURNS numeric
LANGUAGE sql SET search_path = pg_catalog, pg_temp SET jit = off AS $$
	SELECT max(quantadb_mm.query_table(leaf, format(
		'SELECT max(p) FROM (SELECT %s FROM ONLY %s) r (p) WHERE p <= %s', format(
			CASE WHEN atttypid = ANY ('{int2, int4, int8, numeric}'::regtype[]) THEN '%s::numeric * %I'
				ELSE 'substring(%2$I::text FROM ''([0-9]{1,19})[^0-9]*$'')::numeric' END, b.sign, attname),
		leaf::regclass, b.high))::numeric)
	FROM (SELECT * FROM quantadb_mm.direct_users($1)
		UNION
		SELECT refobjid, refobjsubid FROM pg_depend
		WHERE classid = 'pg_class'::regclass AND objid = $1 AND refclassid = classid AND deptype = 'a') u
		JOIN pg_attribute a ON (attrelid, a.attnum) = (u.relation, u.attnum) JOIN pg_type y ON y.oid = atttypid,
		quantadb_mm.leaves(attrelid) leaf, quantadb_mm.bounds($1) b
	WHERE leaf = ANY (relations) AND (typcategory = 'N' OR typcategory = 'S' AND b.sign = 1)
$$;
COMMENT ON FUNCTION quantadb_mm.last_in_columns IS 'the last position in the columns that own or name a sequence';

-- Nothing records where a trigger or the application stores the values.  A repeated one matters most in a unique
-- column, so we follow such values for as long as they are dense.  Doubling the gap keeps the rounds few.  They
-- may be unrelated, and so must not use up the sequence.
CREATE OR REPLACE FUNCTION quantadb_mm.last_in_keys(sequence oid, relations oid[], known numeric) RETURNS numeric
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET jit = off AS $$
DECLARE
	b record := quantadb_mm.bounds(sequence);
	keys jsonb := (SELECT jsonb_agg(DISTINCT jsonb_build_array(indrelid, attname))
		FROM pg_index JOIN pg_attribute ON (attrelid, attnum) = (indrelid, indkey[0])
		WHERE indrelid = ANY (relations) AND indisunique AND indpred IS NULL AND attidentity = ''
			AND atttypid = ANY ('{int2, int4, int8, numeric}'::regtype[])
			AND NOT EXISTS (SELECT FROM pg_attrdef
				WHERE (adrelid, adnum) = (attrelid, attnum) AND quantadb_mm.sequence_use(adbin) IS NOT NULL)
			AND NOT EXISTS (SELECT FROM pg_constraint WHERE conrelid = attrelid AND conkey = ARRAY[attnum]
				AND contype = 'f'));
	reached numeric := known;
	further numeric;
BEGIN
	LOOP
		SELECT max(ceil(b.sign * quantadb_mm.query_table((k ->> 0)::oid, format(
			CASE b.sign WHEN 1 THEN 'SELECT max(%1$I) FROM ONLY %2$s WHERE %1$I <= %3$s'
				ELSE 'SELECT min(%1$I) FROM ONLY %2$s WHERE %1$I >= %3$s' END, k ->> 1, (k ->> 0)::oid::regclass,
			b.sign * least(reached + greatest(10000 * b.step, reached - known), b.high)))::numeric))
		INTO further FROM jsonb_array_elements(keys) k;
		EXIT WHEN (further > reached) IS NOT TRUE;
		IF further - known > div(b.high - known, 2) THEN
			RETURN known;
		END IF;
		reached := further;
	END LOOP;
	RETURN reached;
END
$$;
COMMENT ON FUNCTION quantadb_mm.last_in_keys IS 'the end of the unique values that follow a position of a sequence';

-- Nobody knows what the lost home has drawn last.  The gap is an estimate, so the user is told.
CREATE OR REPLACE FUNCTION quantadb_mm.force_sequences(names text[]) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	moving regclass[] := ARRAY(SELECT quantadb_mm.moving_sequences(names));
	relations oid[] := ARRAY(SELECT relation FROM quantadb_mm.tables WHERE kind <> 'owned');
BEGIN
	PERFORM quantadb_mm.pass_position(s, known + least(10000 * b.step + 2 * coalesce(gain, 0), div(b.high - known, 10)))
	FROM unnest(moving) s LEFT JOIN quantadb_mm.home_positions ON sequence = s, quantadb_mm.bounds(s) b,
		quantadb_mm.last_in_keys(s, relations,
			greatest(reached, quantadb_mm.drawn(s), quantadb_mm.last_in_columns(s, relations))) known;
	IF moving <> '{}' THEN
		RAISE WARNING 'the old home can have drawn later values from sequences without a range' USING
			DETAIL = format('These continue after a gap, from the last value that this region has found: %s.',
				array_to_string(moving, ', ')),
			HINT = 'Compare them with the values in use, and call setval() if necessary.';
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.force_sequences IS 'continue the sequences of homes that have been forced here';

-- Migrations that replace a table or a column with a copy.
--
-- Within one transaction, a stop keeps writes from coming between the copy and the drop; see 49_stops.sql.  A table
-- that loses its name to another one, or is detached, counts as dropped, because the application no longer reads it.
--
-- A copy in an earlier transaction cannot be recognized, since a client may have made it.  But it cannot be older
-- than the table or column that it fills.  So each region notes these additions, and a drop reports the writes of
-- other regions that have arrived since, unless the addition has their values.

-- An addition of this transaction does not count.
CREATE OR REPLACE FUNCTION quantadb_mm.recent_additions() RETURNS SETOF quantadb_mm.additions
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT a.* FROM quantadb_mm.additions a, CAST(current_setting('quantadb.migration_window') AS interval) span
	WHERE span > '0' AND added_at > clock_timestamp() - span AND NOT quantadb_mm.is_own(a.xmin)
$$;
COMMENT ON FUNCTION quantadb_mm.recent_additions IS 'the tables and columns that a migration may be filling';

-- The age is the maximum of quantadb.migration_window.
CREATE OR REPLACE FUNCTION quantadb_mm.note_addition(relation oid, attnum int) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	DELETE FROM quantadb_mm.additions WHERE ctid IN (
		SELECT ctid FROM quantadb_mm.additions WHERE added_at < now() - '30 days'::interval FOR UPDATE SKIP LOCKED);
	INSERT INTO quantadb_mm.additions
	VALUES ($1, $2, pg_snapshot_xmin(pg_current_snapshot())::text::bigint, clock_timestamp());
$$;
COMMENT ON FUNCTION quantadb_mm.note_addition IS 'remember when replicated DDL has added a table or a column';

-- A version has only the lower half of its transaction's ID.  The rows from before the sharing have a clock in the
-- year 2000.  An increment leaves no clock.
CREATE OR REPLACE FUNCTION quantadb_mm.versions_since(t quantadb_mm.tables, horizon bigint) RETURNS SETOF quantadb_mm.late_writes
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

CREATE OR REPLACE FUNCTION quantadb_mm.save_late_writes(t quantadb_mm.tables) RETURNS void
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
-- multimaster/row_text.c.
CREATE OR REPLACE FUNCTION quantadb_mm.late_keys(id int, horizon bigint, whole bool, max_keys int) RETURNS jsonb
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, pg_temp SET jit = off SET DateStyle = 'ISO, MDY'
	SET TimeZone = 'UTC' SET IntervalStyle = 'postgres' SET extra_float_digits = 1 SET bytea_output = 'hex'
	SET lc_monetary = 'C' AS $$
DECLARE
	t quantadb_mm.tables := (SELECT s FROM quantadb_mm.tables s WHERE s.id = $1);
	h quantadb_mm.homes := quantadb_mm.home_of(t.name);
	key_columns text[] := coalesce(nullif(t.key, '{}'), ARRAY(SELECT jsonb_object_keys(t.columns)));
BEGIN
	IF whole AND t.kind = 'home' AND NOT quantadb_mm.may_write(h) AND key_columns <> '{}' THEN
		RETURN quantadb_mm.query_table(t.relation, format(
			'SELECT jsonb_agg(jsonb_build_object(''key'', key, ''writer'', %L)) FROM ('
				'SELECT jsonb_object(%L::text[], ARRAY[%s]) FROM ONLY %s '
				'WHERE (xmin::text::bigint - %s) & 4294967295 < %s LIMIT %s) r (key)',
			h.region, key_columns, (SELECT string_agg(format('%I::text', c), ', ') FROM unnest(key_columns) c),
			t.relation, horizon, pg_snapshot_xmax(pg_current_snapshot())::text::bigint - horizon, max_keys));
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
CREATE OR REPLACE FUNCTION quantadb_mm.is_copied_row(key jsonb, data jsonb, twins text[]) RETURNS bool
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT every(copied) IS TRUE FROM (
		SELECT CASE WHEN $2 IS NULL THEN every(r.data IS NULL) ELSE bool_or(r.data @> $2) END IS TRUE
		FROM unnest(twins) twin JOIN quantadb_mm.tables t ON t.name = twin, quantadb_mm.fetch(twin, $1) r
		GROUP BY coalesce(pg_partition_root(t.relation), t.relation)) tables (copied)
$$;
COMMENT ON FUNCTION quantadb_mm.is_copied_row IS 'whether the tables with the same columns have this state of a row';

CREATE OR REPLACE FUNCTION quantadb_mm.has_copied_columns(data jsonb, old text[], new text[]) RETURNS bool
LANGUAGE sql IMMUTABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT data IS NULL OR every(data -> n = data -> o) FROM unnest(old) o, unnest(new) n
$$;
COMMENT ON FUNCTION quantadb_mm.has_copied_columns IS 'whether the new columns of a row have the values of the old';

-- "old" and "new" are columns, and null for a whole table.  The caller has a lock that keeps the apply workers out.
-- A report travels with the DDL, because a peer ignores it once the table is gone.  The number of reports would
-- let an owner guess the rows of a twin that belongs to someone else.
CREATE OR REPLACE FUNCTION quantadb_mm.report_late_writes(t quantadb_mm.tables, horizon bigint, successors oid[], old text[],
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
CREATE OR REPLACE FUNCTION quantadb_mm.lock_for_drop(relation oid) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT count(quantadb_mm.lock_table(r, 'AccessExclusiveLock')) FROM unnest(
		ARRAY(SELECT inhparent FROM pg_inherits JOIN pg_class c ON c.oid = inhrelid WHERE c.oid = $1 AND relispartition)
		|| $1 || ARRAY(SELECT t.relation::oid FROM quantadb_mm.tables t
			WHERE t.relation IN (SELECT quantadb_mm.leaves($1)) ORDER BY 1)) r
$$;
COMMENT ON FUNCTION quantadb_mm.lock_for_drop IS 'take the locks of DROP TABLE';

-- A new partition replaces nothing.
CREATE OR REPLACE FUNCTION quantadb_mm.retire_table(relation oid, candidates oid[]) RETURNS void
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

CREATE OR REPLACE FUNCTION quantadb_mm.retire_columns(relation oid, columns text[]) RETURNS void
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

CREATE OR REPLACE FUNCTION quantadb_mm.may_retire(caller oid, relation oid) RETURNS bool
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT EXISTS (SELECT FROM pg_class c
		JOIN quantadb_mm.active_schemas s ON s.name = quantadb_mm.replicated_schema($2)
		WHERE c.oid = $2 AND relkind IN ('r', 'p') AND pg_has_role(caller, relowner, 'USAGE')
			AND quantadb_mm.may_write(quantadb_mm.home_of(s.key)))
$$;
COMMENT ON FUNCTION quantadb_mm.may_retire IS 'whether a role owns a table, and this region replicates its DDL';

CREATE OR REPLACE FUNCTION quantadb_mm.added_beside(relation oid, without oid[]) RETURNS oid[]
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT ARRAY(SELECT c.oid FROM quantadb_mm.additions a JOIN pg_class c ON c.oid = a.relation
		WHERE attnum = 0 AND c.oid <> ALL (without)
			AND relnamespace = (SELECT relnamespace FROM pg_class WHERE oid = $1))
$$;
COMMENT ON FUNCTION quantadb_mm.added_beside IS 'the tables that have lately been added to the schema of a table';

-- The argument "columns" is empty for DROP TABLE.
CREATE OR REPLACE FUNCTION quantadb_mm.prepare_drop(caller oid, relations oid[], columns text[]) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT count(CASE WHEN columns <> '{}' THEN quantadb_mm.retire_columns(r, columns)
		ELSE quantadb_mm.retire_table(r, quantadb_mm.added_beside(r, relations)) END)
	FROM unnest(relations) r WHERE quantadb_mm.may_retire(caller, r)
$$;
COMMENT ON FUNCTION quantadb_mm.prepare_drop IS 'before a drop, report the writes that a copy may have missed';

CREATE OR REPLACE FUNCTION quantadb_mm.set_aside(relation oid, candidates oid[], refusal text) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT quantadb_mm.prepare_command(relowner, '{}', ARRAY[$1], 'destroys') FROM pg_class WHERE oid = $1;
	SELECT quantadb_mm.lock_for_drop($1);
	SELECT quantadb_mm.stop_for_drop(quantadb_mm.replicated_schema($1),
		ARRAY(SELECT t FROM quantadb_mm.tables t WHERE t.relation IN (SELECT quantadb_mm.leaves($1))), refusal);
	SELECT quantadb_mm.retire_table($1, candidates);
$$;
COMMENT ON FUNCTION quantadb_mm.set_aside IS 'treat a table like one that is dropped, although it keeps its rows';

CREATE OR REPLACE FUNCTION quantadb_mm.prepare_detach(caller oid, parent oid, relation oid) RETURNS void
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
CREATE OR REPLACE FUNCTION quantadb_mm.prepare_name(caller oid, schema oid, name text, successor oid) RETURNS void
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
CREATE OR REPLACE FUNCTION quantadb_mm.prepare_column_name(caller oid, relation oid, old text, new text) RETURNS void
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

-- Stopping the writes of the other regions for a command that could destroy or reject them.
--
-- A table is "stopped" when all peers have a fence on it, and every region has applied all earlier writes.  The
-- fence ends behind the commands of the transaction.  That suffices to drop the table or a column.  For other
-- commands, the table is also "taken": it is a home table until the commit gives it its kind back.
--
-- The event triggers decide whether a command needs this.  By then the table is locked, so a write that is still
-- on its way cannot be applied, and the command fails.  prepare_command() avoids that by stopping the table
-- before the first lock.  It may fail without harm.

-- The second round delivers the conflicts and offers that the first one has caused.
CREATE OR REPLACE FUNCTION quantadb_mm.drain_tables(names text[], rounds int, deadline timestamptz) RETURNS void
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

CREATE OR REPLACE FUNCTION quantadb_mm.stop_tables(schema text, tables quantadb_mm.tables[], deadline timestamptz) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	running quantadb_mm.tables[] := ARRAY(SELECT t FROM unnest(tables) t
		WHERE t.relation NOT IN (SELECT relation FROM quantadb_mm.pending WHERE what = 'stopped'));
	names text[] := ARRAY(SELECT name FROM unnest(running));
	unused text := format('(SELECT every(quantadb_mm.is_unused(name)) FROM unnest(%L::text[]) name)', names);
	token uuid;
BEGIN
	IF names = '{}' OR NOT EXISTS (SELECT FROM quantadb_mm.peers) THEN
		RETURN;
	END IF;
	token := quantadb_mm.stop_other_writers(schema, running, deadline);
	IF EXISTS (SELECT FROM unnest(names) name WHERE NOT quantadb_mm.is_unused(name))
		OR EXISTS (SELECT FROM quantadb_mm.peers WHERE NOT quantadb_mm.ask_region(name, unused, deadline)::bool) THEN
		PERFORM quantadb_mm.drain_tables(names, 2, deadline);
	END IF;
	INSERT INTO quantadb_mm.pending (what, relation, data)
	SELECT 'stopped', relation, to_jsonb(token) FROM unnest(running);
	PERFORM quantadb_mm.finish_at_commit();
END
$$;
COMMENT ON FUNCTION quantadb_mm.stop_tables IS 'stop the writes of other regions to tables of a schema, and apply them';

CREATE OR REPLACE FUNCTION quantadb_mm.require_stop(schema text, tables quantadb_mm.tables[], refusal text) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	deadline timestamptz := clock_timestamp() + current_setting('quantadb.peer_timeout')::interval;
	detail text;
BEGIN
	PERFORM quantadb_mm.check_origin(schema);
	BEGIN
		PERFORM quantadb_mm.stop_tables(schema, tables, deadline);
	EXCEPTION WHEN serialization_failure OR lock_not_available THEN
		GET STACKED DIAGNOSTICS detail = PG_EXCEPTION_DETAIL;
		RAISE serialization_failure USING MESSAGE = refusal,
			DETAIL = rtrim(format('The command has to follow the writes of all regions: %s. %s', SQLERRM, detail)),
			HINT = 'See why_not in quantadb_peers, and retry the transaction. '
				'If other regions keep writing, begin it with LOCK TABLE on all tables that it uses.';
	WHEN connection_exception OR undefined_object OR object_not_in_prerequisite_state THEN
		RAISE object_not_in_prerequisite_state USING MESSAGE = refusal,
			DETAIL = format('The command has to follow the writes of all regions: %s.', SQLERRM),
			HINT = 'Try again when all regions can be reached, or remove a peer that is lost.';
	END;
	INSERT INTO quantadb_mm.pending (what, relation) SELECT 'needs stop', relation FROM unnest(tables);
	PERFORM quantadb_mm.finish_at_commit();
END
$$;
COMMENT ON FUNCTION quantadb_mm.require_stop IS 'stop_tables(), or refuse the running command';

-- A home table cannot reference an owned one.
CREATE OR REPLACE FUNCTION quantadb_mm.with_owned_parents(relations oid[]) RETURNS quantadb_mm.tables[]
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp SET jit = off AS $$
	WITH RECURSIVE family (oid) AS (
		SELECT unnest(relations)
		UNION
		SELECT l.parent FROM family f JOIN quantadb_mm.links l ON l.child = f.oid
			JOIN quantadb_mm.tables p ON p.relation = l.parent
		WHERE p.kind = 'owned' AND quantadb_mm.replicated_schema(l.parent) = quantadb_mm.replicated_schema(l.child))
	SELECT ARRAY(SELECT t FROM quantadb_mm.tables t WHERE relation IN (SELECT oid FROM family) ORDER BY id)
$$;
COMMENT ON FUNCTION quantadb_mm.with_owned_parents IS 'the shared tables that have to be taken together with these';

-- The peers get no fence before they have caught up once, so that a command that does not need them costs them
-- nothing while one of them is away.
CREATE OR REPLACE FUNCTION quantadb_mm.try_stop(schema text, tables quantadb_mm.tables[], patience interval) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	deadline timestamptz := clock_timestamp() + patience;
	first_answer timestamptz := least(deadline, clock_timestamp() + greatest('5 s', patience / 4));
BEGIN
	IF EXISTS (SELECT FROM jsonb_each(quantadb_mm.mark_regions(first_answer))
			WHERE NOT (value ->> 'connected')::bool) THEN
		RAISE object_not_in_prerequisite_state USING MESSAGE = 'not all regions are connected';
	END IF;
	PERFORM quantadb_mm.drain_tables(ARRAY(SELECT name FROM unnest(tables)), 1, deadline);
	PERFORM quantadb_mm.stop_tables(schema, tables, deadline);
EXCEPTION WHEN serialization_failure OR lock_not_available OR connection_exception OR undefined_object
		OR object_not_in_prerequisite_state THEN
	RAISE DEBUG 'could not stop the writes of the other regions: %', SQLERRM;
	INSERT INTO quantadb_mm.pending (what, relation) VALUES ('failed stop', 0);
	PERFORM quantadb_mm.finish_at_commit();
END
$$;
COMMENT ON FUNCTION quantadb_mm.try_stop IS 'stop_tables(), if all regions answer in time';

-- The effect is "destroys", "restricts", or "locks" if only a later command of the transaction could need the stop.
-- "copies" is like "locks", for a statement that has locked tables to copy them, but has not read them yet.
-- A transaction that has read a table may have copied its values, so no write may come between that and a drop.
-- A stop helps only if the reads come later, and take a new snapshot.
CREATE OR REPLACE FUNCTION quantadb_mm.prepare_command(caller oid, locked oid[], endangered oid[], effect text) RETURNS bool
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET jit = off AS $$
DECLARE
	timeout interval := current_setting('quantadb.peer_timeout');
	s record;
	tables quantadb_mm.tables[];
	replicated bool := false;
	optional bool := effect IN ('locks', 'copies');
BEGIN
	IF current_setting('transaction_read_only')::bool OR NOT EXISTS (SELECT FROM quantadb_mm.schemas WHERE ddl) THEN
		RETURN false;
	END IF;
	FOR s IN
		SELECT a.name, array_agg(coalesce(i.indrelid, c.oid)) FILTER (WHERE c.oid = ANY (endangered)) AS relations
		FROM pg_class c JOIN quantadb_mm.active_schemas a ON a.name = quantadb_mm.replicated_schema(c.oid)
			LEFT JOIN pg_index i ON i.indexrelid = c.oid
		WHERE c.oid = ANY (locked || endangered) AND pg_has_role(caller, c.relowner, 'USAGE')
			AND quantadb_mm.may_write(quantadb_mm.home_of(a.key))
		GROUP BY a.name ORDER BY a.name
	LOOP
		replicated := true;
		-- Otherwise append() would wait for another migration while the command keeps readers out.
		PERFORM FROM quantadb_mm.schemas WHERE name = s.name AND locked <> '{}' FOR UPDATE;
		CONTINUE WHEN s.relations IS NULL OR NOT EXISTS (SELECT FROM quantadb_mm.peers);
		s.relations := ARRAY(SELECT quantadb_mm.leaves(unnest(s.relations)));
		INSERT INTO quantadb_mm.pending (what, relation)
		SELECT 'used', l.relation
		FROM pg_locks l JOIN unnest(quantadb_mm.with_owned_parents(s.relations)) t ON t.relation = l.relation
		WHERE pid = pg_backend_pid() AND NOT (effect = 'copies' AND l.relation = ANY (endangered))
		EXCEPT SELECT 'used', relation FROM quantadb_mm.pending WHERE what = 'used' OR what = 'stopped'
			AND current_setting('transaction_isolation') NOT IN ('repeatable read', 'serializable');
		PERFORM quantadb_mm.finish_at_commit() WHERE FOUND;
		CONTINUE WHEN optional AND EXISTS (SELECT FROM quantadb_mm.pending WHERE what = 'failed stop');
		tables := ARRAY(
			SELECT t FROM unnest(quantadb_mm.with_owned_parents(s.relations)) t
			WHERE CASE
				WHEN t.kind = 'home' AND (optional OR quantadb_mm.may_write(quantadb_mm.home_of(t.name)))
					THEN false
				WHEN t.relation IN (SELECT relation FROM quantadb_mm.pending
					WHERE what = 'stopped' OR what = 'used' AND effect = 'destroys') THEN false
				WHEN EXISTS (SELECT FROM pg_locks l WHERE pid = pg_backend_pid() AND l.relation = t.relation
					AND mode NOT IN ('AccessShareLock', 'RowShareLock', 'RowExclusiveLock')) THEN false
				ELSE NOT quantadb_mm.is_unused(t.name) END);
		PERFORM quantadb_mm.try_stop(s.name, tables, CASE WHEN optional THEN timeout / 4 ELSE timeout END)
		WHERE tables <> '{}';
	END LOOP;
	RETURN replicated;
END
$$;
COMMENT ON FUNCTION quantadb_mm.prepare_command IS
	'before a command locks relations, wait for its turn, and try to stop the tables among them';

CREATE OR REPLACE FUNCTION quantadb_mm.has_arrivals(relation oid) RETURNS bool
AS 'MODULE_PATHNAME', 'qdb_sql_has_arrivals' LANGUAGE C STRICT;
COMMENT ON FUNCTION quantadb_mm.has_arrivals IS 'whether a peer''s write has reached a table during this transaction';

-- This finds most local writes too.
-- A version has only the lower half of its transaction's ID.  Those of our own subtransactions are in progress.
CREATE OR REPLACE FUNCTION quantadb_mm.has_later_writes(table_id int) RETURNS bool
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT EXISTS (
		SELECT FROM quantadb_mm.versions v, CAST(pg_current_xact_id()::text AS bigint) own,
			LATERAL (SELECT (own + ((v.xmin::text::bigint - own) & 4294967295))::text::xid8) w (writer)
		WHERE v.table_id = $1 AND CASE
			WHEN writer < pg_snapshot_xmax(pg_current_snapshot()) THEN pg_xact_status(writer) = 'committed' END)
$$;
COMMENT ON FUNCTION quantadb_mm.has_later_writes IS 'whether a younger transaction than ours has written a table';

CREATE OR REPLACE FUNCTION quantadb_mm.stop_for_drop(schema text, tables quantadb_mm.tables[], refusal text) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
	IF EXISTS (SELECT FROM unnest(tables) t JOIN quantadb_mm.pending p ON p.relation = t.relation WHERE CASE
			WHEN what <> 'used' THEN false
			WHEN quantadb_mm.has_arrivals(t.relation) THEN true
			ELSE quantadb_mm.latest(format('SELECT quantadb_mm.has_later_writes(%s)::text', t.id))::bool END) THEN
		RAISE serialization_failure USING MESSAGE = refusal,
			DETAIL = 'The table has been written while this transaction was using it.',
			HINT = 'Retry the transaction, and begin it with LOCK TABLE on all tables that it uses.';
	END IF;
	tables := ARRAY(SELECT t FROM unnest(tables) t WHERE t.kind <> 'home' OR NOT quantadb_mm.pin_home(t.name));
	PERFORM quantadb_mm.require_stop(schema, tables, refusal) WHERE tables <> '{}';
END
$$;
COMMENT ON FUNCTION quantadb_mm.stop_for_drop IS 'require_stop() for those tables that another region can write';

-- A table that no region has written may stay a home table.  Any other is taken only if it can get its kind back,
-- and if the snapshot can see the versions that the drain brings.  A peer of version 0.4.0 would apply the earlier
-- rows of this transaction after the change of the kind.
CREATE OR REPLACE FUNCTION quantadb_mm.take(t quantadb_mm.tables, refusal text, only_unused bool) RETURNS bool
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	tables quantadb_mm.tables[];
	member quantadb_mm.tables;
	older text;
BEGIN
	IF t.kind = 'home' OR NOT quantadb_mm.is_sending(t.relation) THEN
		RETURN false;
	ELSIF t.kind = 'latest' AND quantadb_mm.is_unused(t.name) THEN
		PERFORM quantadb_mm.lock_table(t.relation, 'ShareRowExclusiveLock');
		PERFORM quantadb_mm.require_stop(quantadb_mm.replicated_schema(t.relation), ARRAY[t], refusal);
		IF quantadb_mm.is_unused(t.name) THEN
			PERFORM quantadb_mm.note_new(t.relation, quantadb_mm.options_of(t) - 'since');
			PERFORM quantadb_mm.log_kind(t, '{"kind": "home"}');
			RETURN true;
		END IF;
	END IF;
	IF only_unused OR current_setting('transaction_isolation') IN ('repeatable read', 'serializable')
		OR EXISTS (SELECT FROM quantadb_mm.obstacles(t, true) WHERE rank <> 2) THEN
		RETURN false;
	END IF;
	tables := quantadb_mm.with_owned_parents(ARRAY[t.relation]);
	PERFORM quantadb_mm.require_stop(quantadb_mm.replicated_schema(t.relation), tables, refusal);
	older := (SELECT min(name) FROM quantadb_mm.peers
		WHERE quantadb_mm.ask_region(name, 'to_regproc(''quantadb_mm.take'')', 'infinity') IS NULL);
	IF older IS NOT NULL THEN
		RAISE feature_not_supported USING MESSAGE = refusal,
			DETAIL = format('Region "%s" has an earlier version of extension quantadb_multimaster.', older),
			HINT = 'Run ALTER EXTENSION quantadb_multimaster UPDATE in all regions first.';
	END IF;
	FOREACH member IN ARRAY tables LOOP
		INSERT INTO quantadb_mm.pending (what, relation, data)
		VALUES ('taken', member.relation, quantadb_mm.options_of(member) - 'since');
		PERFORM quantadb_mm.log_kind(member, '{"kind": "home"}');
	END LOOP;
	RAISE NOTICE 'other regions cannot write to table % until they have applied this transaction', t.relation
		USING DETAIL = format('Otherwise the command would be refused: %s.', refusal);
	RETURN true;
END
$$;
COMMENT ON FUNCTION quantadb_mm.take IS 'make a table a home table until the commit, if that is possible';

CREATE OR REPLACE FUNCTION quantadb_mm.return_taken_tables() RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	taken record;
BEGIN
	LOCK quantadb_mm.tables IN EXCLUSIVE MODE;		-- see qdb_shared_table_named()
	FOR taken IN
		SELECT t, t.relation, p.data AS options
		FROM quantadb_mm.pending p JOIN quantadb_mm.tables t ON t.relation = p.relation WHERE what = 'taken' ORDER BY id
	LOOP
		PERFORM quantadb_mm.check_table(quantadb_mm.define(taken.relation, taken.options), 'share', false);
		PERFORM quantadb_mm.log_kind(taken.t, taken.options);
	END LOOP;
	FOR taken IN
		SELECT c, p.relation::regclass, p.data AS options
		FROM quantadb_mm.pending p JOIN quantadb_mm.links l ON l.parent = p.relation
			JOIN quantadb_mm.tables c ON c.relation = l.child
		WHERE what = 'taken' AND l.child NOT IN (SELECT relation FROM quantadb_mm.pending WHERE what = 'new')
	LOOP
		PERFORM quantadb_mm.check_table(taken.c, 'share');
	END LOOP;
EXCEPTION WHEN feature_not_supported OR undefined_column THEN
	RAISE feature_not_supported USING
		MESSAGE = format('shared table %s could not keep its kind "%s"', taken.relation, taken.options ->> 'kind'),
		DETAIL = SQLERRM,
		HINT = format('Make it a home table first: SELECT quantadb_change_kind(%L, ''home'').', taken.relation);
END
$$;
COMMENT ON FUNCTION quantadb_mm.return_taken_tables IS 'give the tables that take() has changed their kinds back';

-- A fence that no command has needed does not wait until the peers have applied the transaction.
CREATE OR REPLACE FUNCTION quantadb_mm.end_stops() RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	stop record;
BEGIN
	FOR stop IN
		SELECT (data #>> '{}')::uuid AS token,
			bool_or(relation IN (SELECT relation FROM quantadb_mm.pending WHERE what = 'needs stop')) AS needed
		FROM quantadb_mm.pending WHERE what = 'stopped' GROUP BY 1
	LOOP
		PERFORM quantadb_mm.unfence_peers(stop.token);
		CONTINUE WHEN stop.needed;
		BEGIN
			PERFORM quantadb_mm.ask(name, format('SELECT quantadb_mm.remove_fences(%L)', stop.token), 3000)
			FROM quantadb_mm.peers;
		EXCEPTION WHEN OTHERS THEN
			RAISE DEBUG 'could not remove a fence early: %', SQLERRM;
		END;
	END LOOP;
END
$$;
COMMENT ON FUNCTION quantadb_mm.end_stops IS 'let the other regions write the stopped tables again';

-- The name of this region, and queries to its peers.
--
-- Functions that take a connection string set log_min_error_statement, because the statement that
-- calls them can contain a password.

CREATE OR REPLACE FUNCTION quantadb_mm.cluster(OUT id text, OUT name text, OUT async bool)
AS 'MODULE_PATHNAME', 'qdb_sql_peer_cluster' LANGUAGE C;
COMMENT ON FUNCTION quantadb_mm.cluster() IS 'ID, name and durability of this server''s cluster';

-- No member of 0.3.0 may become the primary of a region that has a peer.
CREATE OR REPLACE FUNCTION quantadb_mm.raise_level() RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_raise_level_0_4' LANGUAGE C;
COMMENT ON FUNCTION quantadb_mm.raise_level() IS 'raise the cluster version to that of this extension';

CREATE OR REPLACE FUNCTION quantadb_mm.conninfo(conninfo text, dbname text, tag text) RETURNS text
AS 'MODULE_PATHNAME', 'qdb_sql_peer_conninfo' LANGUAGE C STRICT;
COMMENT ON FUNCTION quantadb_mm.conninfo(text, text, text) IS 'complete a connection string for a peer';

CREATE OR REPLACE FUNCTION quantadb_mm.execute_with(command text, conninfo text) RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_peer_execute' LANGUAGE C STRICT;
COMMENT ON FUNCTION quantadb_mm.execute_with(text, text) IS
	'create or alter a subscription without the connection string in the command''s text';

CREATE OR REPLACE FUNCTION quantadb_mm.mark_wal() RETURNS pg_lsn
AS 'MODULE_PATHNAME', 'qdb_sql_peer_mark_wal' LANGUAGE C;
COMMENT ON FUNCTION quantadb_mm.mark_wal() IS 'write and flush an empty WAL record, and return its end';

CREATE OR REPLACE FUNCTION quantadb_mm.query(peer text, conninfo text, query text, timeout_ms int DEFAULT 0) RETURNS SETOF text
AS 'MODULE_PATHNAME', 'qdb_sql_peer_query' LANGUAGE C STRICT;
COMMENT ON FUNCTION quantadb_mm.query(text, text, text, int) IS
	'first column of a query on the primary that a connection string leads to';

CREATE OR REPLACE FUNCTION quantadb_mm.query_on_abort(peer text, conninfo text, query text) RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_peer_query_on_abort' LANGUAGE C STRICT;
COMMENT ON FUNCTION quantadb_mm.query_on_abort(text, text, text) IS
	'run a query on a peer if this transaction is rolled back';

CREATE OR REPLACE FUNCTION quantadb_mm.region_name() RETURNS text
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT coalesce((SELECT region FROM quantadb_mm.local), nullif(current_setting('quantadb.region', true), ''),
		(quantadb_mm.cluster()).name)
$$;
COMMENT ON FUNCTION quantadb_mm.region_name() IS 'the name that this region has or would get; writes nothing';

CREATE OR REPLACE FUNCTION @extschema@.quantadb_local_region() RETURNS text
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	result text := (SELECT region FROM quantadb_mm.local);
BEGIN
	IF result IS NOT NULL THEN
		RETURN result;
	END IF;
	result := quantadb_mm.region_name();
	IF result IS NULL THEN
		RAISE object_not_in_prerequisite_state USING MESSAGE = 'this region has no name',
			HINT = 'Create a cluster with quantadb_init(), or set quantadb.region.';
	END IF;
	IF NOT current_setting('transaction_read_only')::bool THEN
		LOCK quantadb_mm.local IN SHARE ROW EXCLUSIVE MODE;
		INSERT INTO quantadb_mm.local (region) SELECT result WHERE NOT EXISTS (SELECT FROM quantadb_mm.local);
	END IF;
	RETURN quantadb_mm.region_name();
END
$$;
COMMENT ON FUNCTION @extschema@.quantadb_local_region() IS
	'name of this region; fixed at first use from quantadb.region, or else from the name of the cluster';

CREATE OR REPLACE FUNCTION quantadb_mm.check_cluster() RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
	IF pg_is_in_recovery() THEN
		RAISE read_only_sql_transaction USING
			MESSAGE = 'this node is not the primary', HINT = 'Connect to the primary of this region.';
	END IF;
	IF current_setting('wal_level') <> 'logical' THEN
		RAISE object_not_in_prerequisite_state USING MESSAGE = 'multi-master replication requires wal_level = logical',
			HINT = 'Set wal_level on every node of the region, and restart the nodes one at a time.';
	END IF;
	IF (quantadb_mm.cluster()).async THEN
		RAISE object_not_in_prerequisite_state USING MESSAGE = 'multi-master replication requires durability "quorum"',
			DETAIL = 'With "async", a failover can lose acknowledged writes before any other region has them.',
			HINT = 'Run SELECT quantadb_set(''durability'', ''quorum'').';
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.check_cluster() IS
	'raise an error unless this server can take part in multi-master replication';

CREATE OR REPLACE FUNCTION quantadb_mm.label(region text) RETURNS text
LANGUAGE sql IMMUTABLE STRICT SET search_path = pg_catalog, pg_temp AS $$
	SELECT 'peer_' || left(regexp_replace(lower(region COLLATE "C"), '[^a-z0-9]', '_', 'g'), 32) || '_' ||
		left(encode(sha256(convert_to(region, 'UTF8')), 'hex'), 6)
$$;
COMMENT ON FUNCTION quantadb_mm.label(text) IS 'the part of slot and subscription names that stands for a region';

CREATE OR REPLACE VIEW quantadb_mm.slots AS
	SELECT r.name AS region, s.slot_name, s.active_pid, s.restart_lsn, s.confirmed_flush_lsn,
		s.wal_status IS NOT DISTINCT FROM 'lost' OR to_jsonb(s) ->> 'invalidation_reason' IS NOT NULL AS lost,
		s.active AND s.confirmed_flush_lsn IS NOT NULL AS connected
	FROM quantadb_mm.subscribers r
	JOIN pg_catalog.pg_replication_slots s ON left(s.slot_name, -9) = quantadb_mm.label(r.name)
		AND s.database = current_database();
COMMENT ON VIEW quantadb_mm.slots IS 'the replication slots from which other regions read';

CREATE OR REPLACE FUNCTION quantadb_mm.conninfo_of(peer text) RETURNS text
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	result text;
BEGIN
	SELECT s.subconninfo INTO result FROM quantadb_mm.peers p
	LEFT JOIN pg_subscription s ON s.subname = p.subscription
		AND s.subdbid = (SELECT oid FROM pg_database WHERE datname = current_database())
	WHERE p.name = peer;
	IF NOT FOUND THEN
		RAISE undefined_object USING
			MESSAGE = format('peer "%s" does not exist', peer), HINT = 'The view quantadb_peers lists the peers.';
	ELSIF result IS NULL THEN
		RAISE undefined_object USING MESSAGE = format('the subscription to peer "%s" has been dropped', peer),
			HINT = 'Call quantadb_add_peer() again, or quantadb_remove_peer().';
	END IF;
	RETURN result;
END
$$;
COMMENT ON FUNCTION quantadb_mm.conninfo_of(text) IS
	'the connection string of a peer, which is stored only in its subscription';

CREATE OR REPLACE FUNCTION quantadb_mm.ask(peer text, query text, timeout_ms int DEFAULT 0) RETURNS SETOF text
LANGUAGE sql STRICT SET search_path = pg_catalog, pg_temp AS $$
	SELECT * FROM quantadb_mm.query(peer, quantadb_mm.conninfo_of(peer), query, timeout_ms)
$$;
COMMENT ON FUNCTION quantadb_mm.ask(text, text, int) IS 'first column of a query on the primary of a peer';

CREATE OR REPLACE FUNCTION quantadb_mm.ask_region(region text, expression text, deadline timestamptz) RETURNS text
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	result text;
BEGIN
	IF region = quantadb_mm.region_name() THEN
		EXECUTE 'SELECT ' || expression INTO result;
		RETURN result;
	END IF;
	RETURN quantadb_mm.ask(region, 'SELECT ' || expression,
		least(greatest(1000 * (extract(epoch FROM deadline) - extract(epoch FROM clock_timestamp())), 1000),
			20000)::int);
END
$$;
COMMENT ON FUNCTION quantadb_mm.ask_region(text, text, timestamptz) IS
	'evaluate an expression in this region or on a peer';

-- Peers: the other regions, and the subscription and the replication slot for each.
--
-- The region that adds a peer subscribes to it, and has it create the slot.  Every new slot gets a
-- new name, so that no subscription can continue from a slot that has a gap.
--
-- Functions that take a connection string set log_min_error_statement, because the statement that
-- calls them can contain a password.

-- What a peer calls.  Its role needs only membership in quantadb_peer.
CREATE OR REPLACE FUNCTION quantadb_mm.describe() RETURNS jsonb
LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET quote_all_identifiers = off AS $$
	SELECT jsonb_build_object(
		'region', quantadb_mm.region_name(),
		'cluster', c.id,
		'async', c.async,
		'encoding', current_setting('server_encoding'),
		'peers', (SELECT coalesce(jsonb_agg(name ORDER BY name), '[]') FROM quantadb_mm.peers),
		'tables', (SELECT coalesce(jsonb_object_agg(name, quantadb_mm.definition(name)), '{}') FROM quantadb_mm.tables),
		'added', (SELECT coalesce(jsonb_object_agg(name, added), '{}') FROM quantadb_mm.tables),
		'facts', (SELECT coalesce(jsonb_object_agg(name, facts), '{}')
			FROM quantadb_mm.tables JOIN quantadb_mm.descriptions ON table_id = id),
		'writers', (SELECT coalesce(jsonb_object_agg(name, quantadb_mm.writers_of(id)), '{}') FROM quantadb_mm.tables),
		'families', (SELECT coalesce(jsonb_object_agg(name, ARRAY(SELECT quantadb_mm.family(name))), '{}')
			FROM quantadb_mm.tables
			WHERE kind <> 'home'
				AND relation IN (SELECT unnest(ARRAY[conrelid, confrelid]) FROM pg_constraint WHERE contype = 'f')),
		'former', (SELECT coalesce(jsonb_object_agg(relation::text,
			jsonb_build_object('keys', keys_digest, 'writers', quantadb_mm.writers_of(table_id))), '{}')
			FROM quantadb_mm.former),
		'options', (SELECT coalesce(jsonb_object_agg(name, quantadb_mm.options_of(t)), '{}') FROM quantadb_mm.tables t),
		'homes', (SELECT coalesce(jsonb_object_agg(h.name,
			jsonb_build_object('region', region, 'term', term, 'may_write', quantadb_mm.may_write(h),
			'filled', filled, 'copy_due', copy_due, 'position', position, 'last', last)), '{}')
		FROM quantadb_mm.homes h LEFT JOIN quantadb_mm.active_schemas s ON s.key = h.name),
		'received', quantadb_mm.received(),
		'slots', (SELECT coalesce(jsonb_object_agg(region, jsonb_build_object('name', slot_name, 'lost', lost,
			'connected', connected, 'lag_bytes', greatest(pg_current_wal_flush_lsn() - confirmed_flush_lsn, 0))), '{}')
			FROM quantadb_mm.slots))
	FROM quantadb_mm.cluster() c
$$;
COMMENT ON FUNCTION quantadb_mm.describe() IS 'this region''s name, cluster, peers, shared tables and slots';

CREATE OR REPLACE FUNCTION quantadb_mm.drop_slots(subscriber text, only_slot name DEFAULT NULL) RETURNS void
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	slot name;
	holder int;
	signaled int;
	deadline timestamptz := clock_timestamp() + '30 s';
BEGIN
	LOOP
		SELECT slot_name, active_pid INTO slot, holder FROM quantadb_mm.slots
		WHERE region = subscriber AND slot_name = coalesce(only_slot, slot_name);
		EXIT WHEN NOT FOUND;

		-- pg_terminate_backend() would wait in steps of 100 ms, which is enough for the consumer to return.
		IF holder IS NOT NULL AND holder IS DISTINCT FROM signaled THEN
			PERFORM pg_terminate_backend(holder);
			signaled := holder;
		END IF;
		BEGIN
			PERFORM pg_drop_replication_slot(slot);
		EXCEPTION WHEN object_in_use OR undefined_object THEN
			-- A slot that was still being created disappears with its process.
			IF clock_timestamp() > deadline THEN
				RAISE;
			END IF;
			PERFORM pg_sleep(0.005);
		END;
	END LOOP;
END
$$;
COMMENT ON FUNCTION quantadb_mm.drop_slots(text, name) IS 'drop the slots of a region, or one of them, even if in use';

-- A slot decodes with the catalog of its time, so the publication has to be committed first.
CREATE OR REPLACE FUNCTION quantadb_mm.accept(subscriber text) RETURNS void
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
	PERFORM quantadb_mm.check_cluster();
	LOCK quantadb_mm.subscribers IN SHARE ROW EXCLUSIVE MODE;
	PERFORM @extschema@.quantadb_local_region();
	INSERT INTO quantadb_mm.subscribers VALUES (subscriber) ON CONFLICT DO NOTHING;
	IF NOT EXISTS (SELECT FROM pg_publication WHERE pubname = 'quantadb_changes') THEN
		CREATE PUBLICATION quantadb_changes WITH (publish = 'insert');
	END IF;
	IF NOT EXISTS (SELECT FROM pg_publication_tables
			WHERE pubname = 'quantadb_changes' AND schemaname = 'quantadb_mm' AND tablename = 'changes') THEN
		ALTER PUBLICATION quantadb_changes ADD TABLE quantadb_mm.changes;
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.accept(text) IS 'prepare this region for a new subscriber';

CREATE OR REPLACE FUNCTION quantadb_mm.offer_to(subscriber text) RETURNS void
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
	PERFORM quantadb_mm.offer(subscriber);
END
$$;
COMMENT ON FUNCTION quantadb_mm.offer_to(text) IS
	'start the exchange of all shared tables with a region that has a new slot';

-- A session that is dropping the slot holds it too, and must not be terminated.
CREATE OR REPLACE FUNCTION quantadb_mm.attach(slot name, cluster text) RETURNS void
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
	IF cluster <> (quantadb_mm.cluster()).id THEN
		RAISE object_not_in_prerequisite_state USING
			MESSAGE = 'the peer can lack changes after a restore, recovery or forced switchover; call quantadb_resync_peer()';
	END IF;
	IF NOT EXISTS (SELECT FROM quantadb_mm.slots WHERE slot_name = slot AND NOT lost) THEN
		RAISE object_not_in_prerequisite_state USING
			MESSAGE = format('the peer has given up replication slot "%s"; call quantadb_resync_peer() or quantadb_remove_peer()',
				slot);
	END IF;
	PERFORM pg_terminate_backend(active_pid, 5000) FROM quantadb_mm.slots
	WHERE slot_name = slot AND active_pid IN (SELECT pid FROM pg_stat_activity WHERE backend_type = 'walsender');
END
$$;
COMMENT ON FUNCTION quantadb_mm.attach(name, text) IS
	'check and free a slot for an apply worker that is about to connect';

-- A region that has missed DDL fetches it once it has its peers.
CREATE OR REPLACE FUNCTION quantadb_mm.has_other_ddl(relation oid, theirs jsonb) RETURNS bool
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT EXISTS (
		SELECT FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
			JOIN quantadb_mm.schemas s ON s.name = n.nspname
		WHERE c.oid = $1 AND (theirs -> 'homes' -> quantadb_mm.schema_key(s.name) ->> 'position')::bigint <> s.position)
$$;
COMMENT ON FUNCTION quantadb_mm.has_other_ddl IS 'whether a peer is ahead or behind in the log of a table''s schema';

CREATE OR REPLACE FUNCTION quantadb_mm.differing_table(theirs jsonb) RETURNS text
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT min(t.name) FROM jsonb_each(theirs -> 'tables') p JOIN quantadb_mm.tables t ON t.name = p.key
	WHERE p.value <> quantadb_mm.definition(t.name) AND NOT quantadb_mm.has_other_ddl(t.relation, theirs)
$$;
COMMENT ON FUNCTION quantadb_mm.differing_table(jsonb) IS 'a table that a peer shares too, but with another definition';

CREATE OR REPLACE FUNCTION quantadb_mm.differing_default(theirs jsonb) RETURNS text
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT min(format('column "%s" of shared table %s', c.key, t.name))
	FROM quantadb_mm.tables t, jsonb_each(t.added) c WHERE c.value <> theirs -> 'added' -> t.name -> c.key
$$;
COMMENT ON FUNCTION quantadb_mm.differing_default(jsonb) IS
	'a column that a peer has added too, but with another default';

CREATE OR REPLACE FUNCTION quantadb_mm.check_peer(peer text, conninfo text) RETURNS jsonb
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	theirs jsonb;
	differing text;
BEGIN
	BEGIN
		theirs := quantadb_mm.query(peer, conninfo, 'SELECT quantadb_mm.describe()', 60000);
	EXCEPTION WHEN invalid_schema_name THEN
		RAISE object_not_in_prerequisite_state USING
			MESSAGE = format('peer "%s" lacks the extension quantadb_multimaster', peer),
			HINT = 'Run CREATE EXTENSION quantadb_multimaster in that database first.';
	WHEN insufficient_privilege THEN
		RAISE insufficient_privilege USING MESSAGE = SQLERRM,
			HINT = 'On the peer, the role in the connection string needs the REPLICATION attribute and membership in quantadb_peer.';
	END;
	IF theirs ->> 'region' = quantadb_mm.region_name() THEN
		RAISE invalid_parameter_value USING
			MESSAGE = format('the connection string leads to a region named "%s", like this one', theirs ->> 'region'),
			HINT = 'Each region needs a name of its own. Set quantadb.region before you first use quantadb_multimaster.';
	ELSIF theirs ->> 'region' IS DISTINCT FROM peer THEN
		RAISE invalid_parameter_value USING
			MESSAGE = format('the connection string leads to %s, not to "%s"',
				coalesce('region "' || (theirs ->> 'region') || '"', 'a server without a region'), peer),
			HINT = 'Use the name that quantadb_local_region() returns on the peer.';
	ELSIF theirs ->> 'encoding' <> current_setting('server_encoding') THEN
		RAISE feature_not_supported USING
			MESSAGE = format('the database of peer "%s" has encoding %s, but this one has %s', peer,
				theirs ->> 'encoding', current_setting('server_encoding')),
			HINT = 'Use the same encoding in all regions.';
	END IF;
	differing := quantadb_mm.differing_table(theirs);
	IF differing IS NOT NULL THEN
		RAISE invalid_table_definition USING MESSAGE = format('shared table %s differs on peer "%s"', differing, peer),
			DETAIL = format('Here it is %s. On the peer it is %s.', quantadb_mm.definition(differing),
				theirs -> 'tables' -> differing),
			HINT = 'Give the table the same columns, key and kind in both regions.';
	END IF;
	RETURN theirs;
END
$$;
COMMENT ON FUNCTION quantadb_mm.check_peer(text, text) IS
	'describe a peer; raise an error unless it can replicate with this region';

CREATE OR REPLACE FUNCTION quantadb_mm.unsubscribe(peer text) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	old name;
BEGIN
	DELETE FROM quantadb_mm.peers WHERE name = peer RETURNING subscription INTO old;
	IF EXISTS (SELECT FROM pg_subscription s JOIN pg_database d ON d.oid = s.subdbid
		WHERE subname = old AND datname = current_database()) THEN
		EXECUTE format('ALTER SUBSCRIPTION %I DISABLE', old);
		EXECUTE format('ALTER SUBSCRIPTION %I SET (slot_name = NONE)', old);
		EXECUTE format('DROP SUBSCRIPTION %I', old);
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.unsubscribe(text) IS 'drop the subscription to a peer without contacting it';

CREATE OR REPLACE FUNCTION quantadb_mm.check_subscriber(peer text, theirs jsonb) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET quote_all_identifiers = off AS $$
DECLARE
	here text := quantadb_mm.region_name();
	t quantadb_mm.tables;
	h quantadb_mm.homes;
BEGIN
	IF (theirs -> 'slots' -> here ->> 'connected')::bool
		AND EXISTS (SELECT FROM quantadb_mm.peers WHERE name = peer AND NOT quantadb_mm.is_original(place)) THEN
		RAISE duplicate_object USING
			MESSAGE = format('another database of region "%s" is connected to peer "%s"', here, peer),
			DETAIL = 'This database is a restored copy.',
			HINT = 'If it replaces the other one, stop that first. Otherwise call quantadb_remove_peer() here.';
	END IF;
	FOR t IN SELECT * FROM quantadb_mm.tables s
		WHERE quantadb_mm.name_on_peer(relation, theirs) <> name AND NOT theirs -> 'tables' ? name
			AND NOT quantadb_mm.has_other_ddl(relation, theirs)
	LOOP
		RAISE invalid_table_definition USING
			MESSAGE = format('table %s is shared under the name %s on peer "%s"', t.relation,
				quantadb_mm.name_on_peer(t.relation, theirs), peer),
			HINT = 'Unshare the table here, add the peer, and share the table again.';
	END LOOP;
	FOR h IN SELECT * FROM quantadb_mm.homes
		WHERE term LIKE '000001-%' AND theirs -> 'homes' -> name ->> 'term' LIKE '000001-%'
		AND left(term, 15) <> left(theirs -> 'homes' -> name ->> 'term', 15) AND NOT EXISTS (
			SELECT FROM quantadb_mm.tables s
			WHERE s.name = homes.name AND since IS DISTINCT FROM theirs -> 'options' -> s.name ->> 'since')
	LOOP
		RAISE invalid_table_definition USING
			MESSAGE = format('%s has been shared independently here and on peer "%s"', h.name, peer),
			DETAIL = 'The rows of one of the two would be replaced.',
			HINT = 'End its sharing in one region, add the peers, and share it again.';
	END LOOP;
	PERFORM quantadb_mm.check_table(s, 'share') FROM quantadb_mm.tables s
	WHERE id NOT IN (SELECT table_id FROM quantadb_mm.descriptions);
END
$$;
COMMENT ON FUNCTION quantadb_mm.check_subscriber IS
	'raise an error unless this database can take the slot of its region on a peer';

-- A new slot lacks the peer's earlier changes, moves and DDL.  That DDL can drop or replace a table, and a region that
-- has been restored or removed has no fence for it.
CREATE OR REPLACE FUNCTION quantadb_mm.rejoin_homes(peer text, theirs jsonb, restored bool) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	INSERT INTO quantadb_mm.homes (name, region, term, filled)
	SELECT key, p ->> 'region', p ->> 'term', true
	FROM quantadb_mm.schemas, quantadb_mm.schema_key(name) key, LATERAL (SELECT theirs -> 'homes' -> key) h (p)
	WHERE p IS NOT NULL ON CONFLICT DO NOTHING;
	SELECT count(quantadb_mm.require_copy(name, restored AND name NOT LIKE 'schema %')) FROM quantadb_mm.homes
	WHERE region = peer OR restored OR name LIKE 'schema %';
	UPDATE quantadb_mm.tables t SET awaits = awaits || jsonb_build_object(s.key, peer)
	FROM quantadb_mm.active_schemas s JOIN quantadb_mm.due_copies d ON d.name = s.key
	WHERE (theirs -> 'homes' -> s.key ->> 'position')::bigint > s.position
		AND s.name = quantadb_mm.replicated_schema(t.relation) AND (restored OR NOT theirs -> 'tables' ? t.name);
	SELECT quantadb_mm.adopt_terms(theirs, ARRAY(SELECT name FROM quantadb_mm.homes));
$$;
COMMENT ON FUNCTION quantadb_mm.rejoin_homes IS 'have the home tables and schemas catch up with a new subscription';

-- Creating a slot waits for the peer's open transactions.  Two regions that add each other at the
-- same time would wait for each other if they had written anything, so all local writes come last.
CREATE OR REPLACE FUNCTION quantadb_mm.subscribe(peer text, conninfo text, theirs jsonb) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET quote_all_identifiers = off AS $$
DECLARE
	here text := quantadb_mm.region_name();
	cluster text := (quantadb_mm.cluster()).id;
	slot name := quantadb_mm.label(here) || '_' || left(gen_random_uuid()::text, 8);
	subscription name := 'quantadb_' || quantadb_mm.label(peer);
	now_theirs jsonb;
	restored bool := EXISTS (SELECT FROM quantadb_mm.peers
		WHERE name = peer AND place IS DISTINCT FROM quantadb_mm.place());
BEGIN
	PERFORM quantadb_mm.check_subscriber(peer, theirs);
	PERFORM quantadb_mm.raise_level();		-- a restored region has peers, but a new cluster
	PERFORM quantadb_mm.query(peer, conninfo, format('SELECT quantadb_mm.accept(%L)', here));
	PERFORM quantadb_mm.query(peer, conninfo, format('SELECT quantadb_mm.drop_slots(%L)', here));
	PERFORM quantadb_mm.query_on_abort(peer, conninfo, format('SELECT quantadb_mm.drop_slots(%L, %L)', here, slot));
	PERFORM quantadb_mm.query(peer, conninfo,
		format('SELECT pg_create_logical_replication_slot(%L, ''pgoutput'')', slot));
	PERFORM quantadb_mm.query(peer, conninfo, format('SELECT quantadb_mm.offer_to(%L)', here));
	-- A home may have moved before the slot began.
	now_theirs := quantadb_mm.query(peer, conninfo, 'SELECT quantadb_mm.describe()', 60000);
	PERFORM quantadb_mm.agree_on_number(peer, conninfo);

	PERFORM @extschema@.quantadb_local_region();
	PERFORM quantadb_mm.unsubscribe(peer);
	INSERT INTO quantadb_mm.peers VALUES (peer, subscription, slot, cluster, theirs ->> 'cluster', quantadb_mm.place());
	PERFORM quantadb_mm.review(id, true, NULL) FROM quantadb_mm.tables
	WHERE id NOT IN (SELECT table_id FROM quantadb_mm.descriptions);
	PERFORM quantadb_mm.forget_pair(t, peer) FROM quantadb_mm.tables t WHERE NOT theirs -> 'tables' ? name;
	PERFORM quantadb_mm.await_family(t, peer, theirs) FROM quantadb_mm.tables t
	WHERE theirs -> 'tables' ? name AND kind <> 'home' AND (restored OR quantadb_mm.lacks_own_writes(t, theirs));
	PERFORM quantadb_mm.rejoin_homes(peer, now_theirs, restored);
	PERFORM quantadb_mm.reload();
	PERFORM quantadb_mm.execute_with(
		format('CREATE SUBSCRIPTION %I CONNECTION '''' PUBLICATION quantadb_changes '
			'WITH (create_slot = false, slot_name = %L, copy_data = false, streaming = off, origin = any)',
				subscription, slot),
		quantadb_mm.conninfo(conninfo, current_database(), concat_ws(' ', cluster, theirs ->> 'cluster', slot)));
END
$$;
COMMENT ON FUNCTION quantadb_mm.subscribe(text, text, jsonb) IS
	'subscribe to a peer from a new slot, and start the exchange of all shared tables';

CREATE OR REPLACE FUNCTION quantadb_mm.resubscribe(peer text) RETURNS void
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	conninfo text;
BEGIN
	LOCK quantadb_mm.peers IN SHARE ROW EXCLUSIVE MODE;
	conninfo := quantadb_mm.conninfo_of(peer);
	PERFORM quantadb_mm.subscribe(peer, conninfo, quantadb_mm.check_peer(peer, conninfo));
END
$$;
COMMENT ON FUNCTION quantadb_mm.resubscribe(text) IS 'replace the subscription to a peer and its slot';

CREATE OR REPLACE FUNCTION quantadb_mm.why_resync(peer quantadb_mm.peers, theirs jsonb) RETURNS text
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT CASE
		WHEN peer.name IS NOT NULL AND peer.place IS DISTINCT FROM quantadb_mm.place()
			THEN 'this region can lack changes after a restore, recovery or forced switchover'
		WHEN peer.peer_cluster <> theirs ->> 'cluster'
			THEN 'the peer can lack changes after a restore, recovery or forced switchover'
		WHEN theirs IS NOT NULL AND (slot ->> 'name' IS DISTINCT FROM peer.slot OR (slot ->> 'lost')::bool)
			THEN 'the peer has given up the replication slot of this region'
	END
	FROM (SELECT theirs -> 'slots' -> quantadb_mm.region_name()) s (slot)
$$;
COMMENT ON FUNCTION quantadb_mm.why_resync(quantadb_mm.peers, jsonb) IS
	'why the subscription to a peer cannot continue; null if it can';

CREATE OR REPLACE FUNCTION quantadb_mm.check_caller(name text) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
	IF name IS NULL THEN
		RAISE null_value_not_allowed USING MESSAGE = 'the name of the peer must not be null';
	ELSIF current_setting('transaction_read_only')::bool THEN
		RAISE read_only_sql_transaction USING MESSAGE = 'cannot change peers in a read-only transaction',
			HINT = 'Connect to the primary of this region.';
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.check_caller(text) IS 'raise an error unless this session can change a peer';

CREATE OR REPLACE FUNCTION @extschema@.quantadb_add_peer(name text, conninfo text) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET log_min_error_statement = panic AS $$
DECLARE
	here text := quantadb_mm.region_name();
	known quantadb_mm.peers;
	theirs jsonb;
BEGIN
	PERFORM quantadb_mm.check_caller(name);
	PERFORM quantadb_mm.check_cluster();
	IF conninfo IS NULL THEN
		RAISE null_value_not_allowed USING MESSAGE = 'the connection string must not be null';
	ELSIF name = coalesce(here, @extschema@.quantadb_local_region()) THEN
		RAISE invalid_parameter_value USING MESSAGE = format('"%s" is the name of this region', name),
			HINT = 'Pass the name that quantadb_local_region() returns on the peer.';
	END IF;
	conninfo := quantadb_mm.conninfo(conninfo, current_database(), '');
	PERFORM quantadb_mm.raise_level();
	LOCK quantadb_mm.peers IN SHARE ROW EXCLUSIVE MODE;
	theirs := quantadb_mm.check_peer(name, conninfo);
	SELECT * INTO known FROM quantadb_mm.peers p WHERE p.name = quantadb_add_peer.name;

	IF known.name IS NULL AND (theirs -> 'slots' -> here ->> 'connected')::bool THEN
		RAISE duplicate_object USING
			MESSAGE = format('another region named "%s" is connected to peer "%s"', here, name),
			HINT = 'Each region needs a name of its own. If this region replaces the other one, call quantadb_remove_peer() on the peer first.';
	ELSIF known.name IS NOT NULL AND quantadb_mm.why_resync(known, theirs) IS NULL AND EXISTS (
			SELECT FROM pg_subscription s JOIN pg_database d ON d.oid = s.subdbid
			WHERE subname = known.subscription AND datname = current_database()) THEN
		PERFORM quantadb_mm.execute_with(format('ALTER SUBSCRIPTION %I CONNECTION ''''', known.subscription),
			quantadb_mm.conninfo(conninfo, current_database(),
				concat_ws(' ', known.local_cluster, known.peer_cluster, known.slot)));
		RAISE NOTICE 'peer "%" already exists, replacing its connection string', name;
	ELSE
		PERFORM quantadb_mm.subscribe(name, conninfo, theirs);
	END IF;
END
$$;
COMMENT ON FUNCTION @extschema@.quantadb_add_peer(text, text) IS
	'receive the changes of another region, or change its connection string; call it in both regions';

CREATE OR REPLACE FUNCTION @extschema@.quantadb_resync_peer(name text) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	here text := quantadb_mm.region_name();
	theirs jsonb;
BEGIN
	PERFORM quantadb_mm.check_caller(name);
	PERFORM quantadb_mm.check_cluster();

	-- The peer goes first: it creates a slot here, which would wait for this transaction if that had written.
	IF pg_current_xact_id_if_assigned() IS NOT NULL THEN
		RAISE active_sql_transaction USING MESSAGE = 'cannot resynchronize a peer in a transaction that has written',
			HINT = 'Call quantadb_resync_peer() in a transaction of its own, for one peer at a time.';
	END IF;
	theirs := quantadb_mm.check_peer(name, quantadb_mm.conninfo_of(name));
	PERFORM quantadb_mm.check_subscriber(name, theirs);
	IF theirs -> 'peers' ? here THEN
		PERFORM quantadb_mm.ask(name, format('SELECT quantadb_mm.resubscribe(%L)', here));
	END IF;
	PERFORM quantadb_mm.resubscribe(name);
END
$$;
COMMENT ON FUNCTION @extschema@.quantadb_resync_peer(text) IS
	'restart replication with a peer in both directions, and merge all shared tables';

-- Held changes remain, because no other region may have them.
CREATE OR REPLACE FUNCTION @extschema@.quantadb_remove_peer(name text) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	known quantadb_mm.peers;
BEGIN
	PERFORM quantadb_mm.check_caller(name);
	LOCK quantadb_mm.peers IN SHARE ROW EXCLUSIVE MODE;
	SELECT * INTO known FROM quantadb_mm.peers p WHERE p.name = quantadb_remove_peer.name;
	IF NOT FOUND AND NOT EXISTS (SELECT FROM quantadb_mm.slots WHERE region = name) THEN
		RAISE undefined_object USING
			MESSAGE = format('peer "%s" does not exist', name), HINT = 'The view quantadb_peers lists the peers.';
	END IF;

	-- A restored copy of a region must not take the slot from the original.
	IF quantadb_mm.is_original(known.place) THEN
		BEGIN
			PERFORM quantadb_mm.ask(name,
				format('SELECT quantadb_mm.drop_slots(%L, %L)', quantadb_mm.region_name(), known.slot), 20000);
		EXCEPTION WHEN OTHERS THEN
			RAISE WARNING 'could not drop the replication slot of this region on peer "%"', name USING DETAIL = SQLERRM,
				HINT = format('If the peer returns, run SELECT quantadb_remove_peer(%L) there.',
					quantadb_mm.region_name());
		END;
	END IF;
	PERFORM quantadb_mm.unsubscribe(name);
	PERFORM quantadb_mm.drop_slots(name);
	DELETE FROM quantadb_mm.subscribers s WHERE s.name = quantadb_remove_peer.name;
	PERFORM quantadb_mm.forget_pair(t, $1) FROM quantadb_mm.tables t;
	DELETE FROM quantadb_mm.pairs WHERE peer = $1;
	PERFORM quantadb_mm.remove_fences(token) FROM quantadb_mm.fences WHERE peer = $1;
END
$$;
COMMENT ON FUNCTION @extschema@.quantadb_remove_peer(text) IS
	'stop replication with another region, even if it is unreachable; call it in both regions';

-- Waiting until the regions have applied each other's changes.

-- A new slot skips earlier changes, and the offer that makes up for them is written before a WAL sender uses
-- the slot.  So the slots are read before the WAL is marked.  The session that creates a slot is active on it too.
CREATE OR REPLACE FUNCTION quantadb_mm.mark() RETURNS jsonb
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	mark jsonb;
BEGIN
	SELECT jsonb_build_object(
		'peers', (SELECT coalesce(jsonb_agg(name), '[]') FROM quantadb_mm.peers),
		'slots', coalesce(jsonb_object_agg(region, slot_name) FILTER (WHERE NOT lost), '{}'),
		'connected', coalesce(bool_and(EXISTS (SELECT FROM pg_stat_get_wal_senders() WHERE pid = active_pid)), true))
	INTO mark FROM quantadb_mm.slots;
	RETURN mark || jsonb_build_object('lsn', quantadb_mm.mark_wal());
END
$$;
COMMENT ON FUNCTION quantadb_mm.mark() IS
	'a WAL position after all commits so far, and the slots that have to reach it';

-- Among the tables with several writers, only those of "names" count, unless that is null.
CREATE OR REPLACE FUNCTION quantadb_mm.unfinished(names text[] DEFAULT NULL) RETURNS text
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
	SELECT coalesce(
		(SELECT format('holds the changes of table %s from region "%s": %s', coalesce(subject, table_name), peer, error)
			FROM quantadb_mm.holds WHERE names IS NULL OR table_name = ANY (names || '*'::text)
			ORDER BY error IS NULL, since LIMIT 1),
		(SELECT format('is exchanging copies of table %s with region "%s"', name, peer)
			FROM quantadb_mm.exchanges JOIN quantadb_mm.tables ON id = table_id
			WHERE names IS NULL OR name = ANY (names) ORDER BY name, peer LIMIT 1),
		(SELECT concat_ws(': ', format('is fetching %s from region "%s"', name, region), failure)
			FROM quantadb_mm.due_copies ORDER BY failure, name LIMIT 1))
$$;
COMMENT ON FUNCTION quantadb_mm.unfinished IS
	'why this region lacks changes although it has confirmed them; null if it does not';

CREATE OR REPLACE FUNCTION quantadb_mm.laggard(mark jsonb) RETURNS text
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT min(m.key) FROM jsonb_each_text(mark -> 'slots') m
	WHERE NOT EXISTS (SELECT FROM quantadb_mm.slots
		WHERE slot_name = m.value AND NOT lost AND confirmed_flush_lsn >= (mark ->> 'lsn')::pg_lsn)
$$;
COMMENT ON FUNCTION quantadb_mm.laggard IS
	'a region that has not confirmed everything before the mark; null if there is none';

-- The result is this region itself if it has unfinished work.  A peer of version 0.3.0 then waits too.
CREATE OR REPLACE FUNCTION quantadb_mm.behind(mark jsonb) RETURNS text
LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
	SELECT coalesce(quantadb_mm.laggard(mark),
		CASE WHEN quantadb_mm.unfinished() IS NOT NULL THEN quantadb_mm.region_name() END)
$$;
COMMENT ON FUNCTION quantadb_mm.behind(jsonb) IS
	'a region that has not yet applied everything before the mark; null if there is none';

CREATE OR REPLACE FUNCTION quantadb_mm.mark_regions(deadline timestamptz) RETURNS jsonb
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	regions text[] := ARRAY(SELECT name FROM quantadb_mm.peers ORDER BY 1) || quantadb_mm.region_name();
	marks jsonb := '{}';
	mark jsonb;
	region text;
	other text;
BEGIN
	FOREACH region IN ARRAY regions LOOP
		mark := quantadb_mm.ask_region(region, 'quantadb_mm.mark()', deadline);
		SELECT min(r) INTO other FROM (
			SELECT jsonb_array_elements_text(mark -> 'peers') UNION SELECT jsonb_object_keys(mark -> 'slots')) known (r)
		WHERE r <> ALL (regions);
		IF other IS NOT NULL THEN
			RAISE object_not_in_prerequisite_state USING
				MESSAGE = format('region "%s" replicates with "%s", which is not a peer of this region', region, other),
				HINT = 'Every region must be a peer of every other one. Call quantadb_add_peer() or quantadb_remove_peer().';
		END IF;
		SELECT min(r) INTO other FROM unnest(regions) r WHERE r <> region AND NOT mark -> 'slots' ? r;
		IF other IS NOT NULL THEN
			RAISE object_not_in_prerequisite_state USING
				MESSAGE = format('region "%s" does not receive the changes of region "%s"', other, region),
				DETAIL = 'It has not added that peer, or its replication slot has been given up.',
				HINT = format('In region "%s", see why_not in quantadb_peers, and call quantadb_add_peer() or quantadb_resync_peer().',
					other);
		END IF;
		marks := marks || jsonb_build_object(region, mark);
	END LOOP;
	RETURN marks;
END
$$;
COMMENT ON FUNCTION quantadb_mm.mark_regions(timestamptz) IS
	'mark the WAL of every region; raise an error unless all replicate with each other';

-- In one round, every region marks its WAL, and waits until all its slots have confirmed the mark and it
-- has no unfinished work.  A subscriber confirms a message only when its quorum has the transaction that
-- applied it, and with it any message that it wrote in answer.  The next round delivers those.  The longest
-- chain is that of version 0.3.0: an offer, its answer with a request, the answer to that, and the conflicts
-- found in it.
CREATE OR REPLACE FUNCTION @extschema@.quantadb_wait_for_peers(timeout interval DEFAULT '1 min') RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	deadline timestamptz := clock_timestamp() + timeout;
	rounds int := 0;
	marks jsonb;
	slots jsonb;
	previous_slots jsonb;
	region text;
	laggard text;
	obstacle text := 'The regions were still exchanging changes.';
	cause text;
BEGIN
	IF timeout IS NULL OR timeout <= '0' THEN
		RAISE invalid_parameter_value USING MESSAGE = 'timeout must be greater than zero';
	ELSIF pg_is_in_recovery() THEN
		RAISE read_only_sql_transaction USING
			MESSAGE = 'this node is not the primary', HINT = 'Connect to the primary of this region.';
	ELSIF NOT EXISTS (SELECT FROM quantadb_mm.peers) AND NOT EXISTS (SELECT FROM quantadb_mm.slots) THEN
		RETURN;
	END IF;
	WHILE rounds < 4 LOOP
		IF clock_timestamp() >= deadline THEN
			RAISE lock_not_available USING MESSAGE = 'timed out waiting for peers', DETAIL = obstacle,
				HINT = 'See why_not in quantadb_peers.';
		END IF;
		<<round>>
		BEGIN
			marks := quantadb_mm.mark_regions(deadline);
			FOR region IN SELECT jsonb_object_keys(marks) LOOP
				LOOP
					laggard := quantadb_mm.ask_region(region, format('quantadb_mm.behind(%L)', marks -> region),
						deadline);
					EXIT WHEN laggard IS NULL;
					obstacle := CASE WHEN laggard <> region
						THEN format('Region "%s" has not applied all changes of region "%s".', laggard, region)
						ELSE coalesce(format('Region "%s" ', region) || quantadb_mm.ask_region(region,
							'quantadb_mm.unfinished()', deadline) || '.', obstacle) END;
					EXIT round WHEN clock_timestamp() >= deadline;
					PERFORM pg_sleep(CASE WHEN laggard <> region THEN 0.02 ELSE 0.1 END);
				END LOOP;
			END LOOP;

			-- A new slot lacks earlier changes until its offer is answered, and one that is not in use
			-- may not even have its offer yet.
			SELECT jsonb_object_agg(key, value -> 'slots') INTO slots FROM jsonb_each(marks);
			rounds := CASE
				WHEN slots = previous_slots THEN rounds + 1
				WHEN (SELECT bool_and((value ->> 'connected')::bool) FROM jsonb_each(marks)) THEN 1
				ELSE 0 END;
			previous_slots := slots;
		EXCEPTION WHEN connection_exception THEN
			-- A failover can discard a mark, so the round starts again.
			-- The deadline may have cut the last query short.
			GET STACKED DIAGNOSTICS cause = PG_EXCEPTION_DETAIL;
			IF laggard IS NULL OR clock_timestamp() < deadline THEN
				obstacle := concat_ws(E'\n', format('Could not reach %s.', SQLERRM), nullif(cause, ''));
			END IF;
			laggard := NULL;
			PERFORM pg_sleep(0.2);
		END;
	END LOOP;
END
$$;
COMMENT ON FUNCTION @extschema@.quantadb_wait_for_peers(interval) IS
	'wait until every region has applied what every region had committed at the call, including initial copies';

-- The state of each peer, for the view quantadb_peers.

CREATE OR REPLACE FUNCTION quantadb_mm.diagnose(peer text, theirs jsonb, failure text, OUT state text, OUT why_not text)
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	here text := quantadb_mm.region_name();
	known quantadb_mm.peers := (SELECT p FROM quantadb_mm.peers p WHERE name = peer);
	outgoing quantadb_mm.slots := (SELECT s FROM quantadb_mm.slots s WHERE region = peer ORDER BY lost LIMIT 1);
	enabled bool := (SELECT subenabled FROM pg_subscription s JOIN pg_database d ON d.oid = s.subdbid
		WHERE subname = known.subscription AND datname = current_database());
	resync text := coalesce(quantadb_mm.why_resync(known, theirs),
		CASE WHEN outgoing.lost OR (outgoing.region IS NULL AND theirs -> 'peers' ? here)
			THEN 'this region has given up the replication slot of the peer' END);
	only_there text := (SELECT min(r) FROM jsonb_array_elements_text(theirs -> 'peers') r
		WHERE r <> here AND r NOT IN (SELECT name FROM quantadb_mm.peers));
	only_here text := (SELECT min(name) FROM quantadb_mm.peers WHERE name <> peer AND NOT theirs -> 'peers' ? name);
BEGIN
	SELECT s, w INTO state, why_not FROM (VALUES
		(1, 'standby', CASE WHEN pg_is_in_recovery() THEN 'only the primary replicates with peers' END),
		(2, 'incomplete', CASE WHEN enabled IS NULL THEN
			'this region does not subscribe to the peer; call quantadb_add_peer() or quantadb_remove_peer() here' END),
		(3, 'needs resync', resync || '; call quantadb_resync_peer()'),
		(4, 'disabled', CASE WHEN NOT enabled THEN format('subscription "%s" is disabled', known.subscription) END),
		(5, 'unreachable', failure),
		(5.5, 'holding', CASE
			WHEN quantadb_mm.held_bytes(peer) >= pg_size_bytes(current_setting('quantadb.max_held_size'))
			THEN 'the held changes have reached quantadb.max_held_size, so all later ones wait; see held_error' END),
		(6, 'incomplete', CASE WHEN NOT theirs -> 'peers' ? here
			THEN 'the peer does not subscribe to this region; call quantadb_add_peer() there' END),
		(7, 'incomplete', 'the peer replicates with region "' || only_there || '", which is not a peer of this region'),
		(8, 'incomplete', 'the peer has not added region "' || only_here || '"'),
		(9, 'disconnected', CASE WHEN NOT (theirs -> 'slots' -> here ->> 'connected')::bool
			THEN 'this region is not receiving changes; if that lasts, see the log of this node' END),
		(10, 'disconnected', CASE WHEN NOT outgoing.connected
			THEN 'the peer is not receiving changes; if that lasts, see the log of its primary' END),
		(10.5, 'streaming', (
			SELECT min(concat_ws(': ', format('tables of %s refuse writes until missed DDL has been applied', d.name),
				d.failure))
			FROM quantadb_mm.due_copies d
			WHERE d.schema IS NOT NULL AND EXISTS (SELECT FROM quantadb_mm.tables WHERE awaits ? d.name))),
		(11, 'streaming', 'shared table ' || quantadb_mm.differing_table(
			theirs) || ' has another definition on the peer'),
		(12, 'streaming', quantadb_mm.differing_default(
			theirs) || ' was added with another default on the peer, so rows can differ'),
		(13, 'streaming', (SELECT 'table ' || min(name) || ' is not shared on the peer' FROM quantadb_mm.tables
			WHERE NOT theirs -> 'tables' ? name)),
		(14, 'streaming', (SELECT 'table ' || min(t) || ' is shared only on the peer'
			FROM jsonb_object_keys(theirs -> 'tables') t
			WHERE t NOT IN (SELECT name FROM quantadb_mm.tables))),
		(15, 'streaming', CASE WHEN (quantadb_mm.cluster()).async
			THEN 'this region has durability "async", so a failover can lose acknowledged writes' END),
		(16, 'streaming', CASE WHEN (theirs ->> 'async')::bool
			THEN 'the peer has durability "async", so a failover can lose acknowledged writes' END)
	) reasons (rank, s, w) WHERE w IS NOT NULL ORDER BY rank LIMIT 1;
	state := coalesce(state, 'streaming');
END
$$;
COMMENT ON FUNCTION quantadb_mm.diagnose(text, jsonb, text) IS 'the state of a peer, and the most urgent problem';

CREATE OR REPLACE FUNCTION quantadb_mm.get_peers()
RETURNS TABLE (name text, state text, send_lag_bytes bigint, receive_lag_bytes bigint,
	lag_ms bigint, last_received timestamptz, wal_kept_bytes bigint, apply_errors bigint, slot name, subscription name,
	why_not text)
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	theirs jsonb;
	failure text;
	wal_end pg_lsn;
	subscription_id oid;
BEGIN
	FOR name IN SELECT p.name FROM quantadb_mm.peers p UNION SELECT region FROM quantadb_mm.slots ORDER BY 1 LOOP
		SELECT s.subname, s.oid INTO subscription, subscription_id
		FROM quantadb_mm.peers p JOIN pg_subscription s ON s.subname = p.subscription
			JOIN pg_database d ON d.oid = s.subdbid
		WHERE p.name = get_peers.name AND datname = current_database();
		theirs := NULL;
		failure := NULL;
		IF subscription IS NOT NULL AND NOT pg_is_in_recovery() THEN
			BEGIN
				theirs := quantadb_mm.ask(name, 'SELECT quantadb_mm.describe()', 5000);
			EXCEPTION WHEN OTHERS THEN
				GET STACKED DIAGNOSTICS failure = PG_EXCEPTION_DETAIL;
				failure := concat_ws(': ', SQLERRM, nullif(regexp_replace(failure, '\s+', ' ', 'g'), ''));
			END;
		END IF;
		SELECT d.state, d.why_not INTO state, why_not FROM quantadb_mm.diagnose(name, theirs, failure) d;
		receive_lag_bytes := theirs -> 'slots' -> quantadb_mm.region_name() ->> 'lag_bytes';
		wal_end := CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_flush_lsn() END;
		SELECT s.slot_name, wal_end - least(s.confirmed_flush_lsn, wal_end),
			CASE WHEN s.lost THEN 0 ELSE wal_end - least(s.restart_lsn, wal_end) END,
			1000 * extract(epoch FROM r.replay_lag)
		INTO slot, send_lag_bytes, wal_kept_bytes, lag_ms
		FROM quantadb_mm.slots s LEFT JOIN pg_stat_replication r ON r.pid = s.active_pid WHERE s.region = name
		ORDER BY s.lost;
		last_received := (SELECT max(last_msg_receipt_time) FROM pg_stat_subscription
			WHERE subid = subscription_id AND received_lsn IS NOT NULL);
		apply_errors := (SELECT apply_error_count FROM pg_stat_subscription_stats WHERE subid = subscription_id);
		RETURN NEXT;
	END LOOP;
END
$$;
COMMENT ON FUNCTION quantadb_mm.get_peers() IS 'rows of the view quantadb_peers';

-- What the dry run of quantadb_share_schema() says about the changes that an application could notice.

CREATE OR REPLACE FUNCTION quantadb_mm.preview_ranges(ranged regclass[]) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	s record;
BEGIN
	IF ranged <> '{}' THEN
		RAISE NOTICE 'each region will draw the values of these sequences from its own ranges: %',
			array_to_string(ranged, ', ') USING
			DETAIL = 'Their values will jump, above 32767 unless they are smallint, and no longer show the order of '
				'inserts. setval() cannot lead out of the ranges, and a transaction can draw only the rest of one.',
			HINT = 'Widen smallint columns that store such values without a foreign key. '
				'Call quantadb_next_range() before a bulk load.';
	END IF;

	-- Within two turns of the 16 ranges, some region has at most one range left.
	FOR s IN
		SELECT sequence, bound, last FROM unnest(ranged) sequence, quantadb_mm.drawn(sequence) drawn,
			quantadb_mm.last_position(sequence) last, least(last, 2147483647) bound
		WHERE drawn <= bound AND (drawn > bound - CASE bound WHEN 32767 THEN 8000 ELSE 320000000 END
			OR quantadb_mm.skipped_positions(sequence) >= bound)
	LOOP
		RAISE WARNING 'sequence % can % % soon after it is shared', s.sequence,
			CASE WHEN s.last > s.bound THEN 'exceed' ELSE 'run out of ranges below' END, s.bound
			USING HINT = 'Make the sequence and all columns that store its values bigint first.';
	END LOOP;
END
$$;
COMMENT ON FUNCTION quantadb_mm.preview_ranges IS 'say what ranges will mean for these sequences';

-- "wanted" has the options of the tables that are not shared yet, by OID.
CREATE OR REPLACE FUNCTION quantadb_mm.preview_schema(schema oid, wanted jsonb) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET jit = off AS $$
DECLARE
	s record;
	seen oid[] := '{}';
	ranged regclass[] := '{}';
	list text;
BEGIN
	FOR s IN SELECT key::oid::regclass AS relation, value ->> 'kind' AS kind, u.*
		FROM jsonb_each(wanted), quantadb_mm.sequences_of(key::oid) u ORDER BY key::oid, u.column_name
	LOOP
		seen := seen || s.sequence;
		CONTINUE WHEN s.kind IS NULL OR s.kind = 'owned';
		IF s.problem IS NOT NULL THEN
			RAISE WARNING 'column "%" of table % %, so two regions can get the same value',
				s.column_name, s.relation, s.problem USING HINT = s.hint;
		ELSIF s.sequence <> ALL (ranged) THEN
			ranged := ranged || s.sequence::regclass;
		END IF;
	END LOOP;
	PERFORM quantadb_mm.preview_ranges(ranged);

	list := (SELECT string_agg(q::regclass::text, ', ' ORDER BY q) FROM quantadb_mm.sequences_in(schema) q
		WHERE array_position(seen, q) IS NULL AND NOT EXISTS (SELECT FROM quantadb_mm.shared_users(q)));
	IF list IS NOT NULL THEN
		RAISE WARNING 'these sequences get no range, because no default of a shared table names them: %', list USING
			DETAIL = 'They move with the home of the schema. Another region would draw the same values as the home.',
			HINT = 'Use them only in the home, or make nextval() the default of their column.';
	END IF;
	list := (SELECT string_agg(oid::regclass::text, ', ' ORDER BY oid) FROM pg_class
		WHERE relnamespace = schema AND relkind = 'm');
	IF list IS NOT NULL THEN
		RAISE WARNING 'the rows of these materialized views are not shared: %', list
			USING HINT = 'Refresh them in every region.';
	END IF;
	IF EXISTS (SELECT FROM pg_largeobject_metadata) THEN
		RAISE WARNING 'this database has large objects, which are not shared'
			USING HINT = 'Store the data in bytea columns.';
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.preview_schema IS 'warn of what sharing a schema changes, and of what it leaves out';

-- Comparing the copies in the background; see multimaster/peer_worker.c.
--
-- A region reads its next rows, and asks a peer which of their keys have another row there.  The peer does
-- the same, which finds the rows that only it has.  A row counts as different if neither side has changed
-- after all regions have caught up.

CREATE OR REPLACE FUNCTION quantadb_mm.state_of(r quantadb_mm.scanned_row) RETURNS text
LANGUAGE sql STABLE
RETURN pg_catalog.left(quantadb_mm.digest(coalesce((r).data::text, '')), 16) ||
	pg_catalog.left(pg_catalog.encode(pg_catalog.sha256(coalesce((r).version, '')), 'hex'), 8);
COMMENT ON FUNCTION quantadb_mm.state_of IS '16 digits for the values of a row, and 8 for its version';

CREATE OR REPLACE FUNCTION quantadb_mm.other_states(name text, definition jsonb, states jsonb) RETURNS jsonb
LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off AS $$
	SELECT CASE WHEN quantadb_mm.definition(name) = definition THEN (
		SELECT coalesce(jsonb_object_agg(s.key, quantadb_mm.state_of(r)), '{}')
		FROM jsonb_each_text(states) s, quantadb_mm.fetch(name, s.key::jsonb) r
		WHERE left(quantadb_mm.state_of(r), 16) <> left(s.value, 16)) END
$$;
COMMENT ON FUNCTION quantadb_mm.other_states IS
	'our states of the keys whose rows differ from the given ones; null if the table differs';

CREATE OR REPLACE FUNCTION quantadb_mm.ask_states(peer text, name text, states jsonb) RETURNS jsonb
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT answer::jsonb
	FROM quantadb_mm.ask(peer,
		format('SELECT quantadb_mm.other_states(%L, %L, %L)', name, quantadb_mm.definition(name), states), 20000) answer
$$;
COMMENT ON FUNCTION quantadb_mm.ask_states IS 'call other_states() on a peer';

-- The rollback releases the table's lock, which would keep DDL waiting while we wait for a peer.
CREATE OR REPLACE FUNCTION quantadb_mm.read_states(
	name text, keys jsonb, after jsonb, max_rows int, OUT states jsonb, OUT count int, OUT next jsonb)
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET lock_timeout = '1s' AS $$
BEGIN
	IF keys IS NULL THEN
		SELECT coalesce(jsonb_object_agg(key, quantadb_mm.state_of(r)), '{}'), count(*),
			(min(key) FILTER (WHERE more))::jsonb
		INTO states, count, next FROM quantadb_mm.scan(name, after, max_rows) r;
	ELSE
		SELECT jsonb_object_agg(k, quantadb_mm.state_of(r)) INTO states
		FROM jsonb_object_keys(keys) k, quantadb_mm.fetch(name, k::jsonb) r;
	END IF;
	RAISE SQLSTATE 'QDB01';
EXCEPTION WHEN SQLSTATE 'QDB01' THEN
	RETURN;
END
$$;
COMMENT ON FUNCTION quantadb_mm.read_states IS 'the states of the given keys, or else of the next rows';

CREATE OR REPLACE FUNCTION quantadb_mm.compare_rows(
	pair quantadb_mm.pairs, name text, max_rows int, OUT after quantadb_mm.pairs, OUT count int)
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	ours record;
	theirs jsonb;
	ours_later jsonb;
	theirs_later jsonb;
BEGIN
	after := pair;
	after.failure := NULL;
	after.resting_since := clock_timestamp();
	ours := quantadb_mm.read_states(name, NULL, pair.position, max_rows);
	count := ours.count;
	theirs := quantadb_mm.ask_states(pair.peer, name, ours.states);
	IF theirs IS NULL THEN
		RETURN;						-- quantadb_peers reports that the definitions differ
	ELSIF theirs <> '{}' THEN
		PERFORM @extschema@.quantadb_wait_for_peers('10 s'::interval);
		ours_later := (quantadb_mm.read_states(name, theirs, NULL, NULL)).states;
		theirs_later := quantadb_mm.ask_states(pair.peer, name, ours_later);
		after.found := pair.found + (SELECT count(*) FROM jsonb_each(theirs_later)
			WHERE value = theirs -> key AND ours_later -> key = ours.states -> key);
	END IF;
	after.position := ours.next;
	IF ours.next IS NOT NULL THEN
		after.resting_since := NULL;
	ELSE
		after.differing := after.found;
		after.found := 0;
		after.compared_at := clock_timestamp();
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.compare_rows IS
	'compare the next rows of a table with a peer; returns the new state of the comparison';

-- Nothing is written before the end, because an apply worker that waited for us would keep us waiting.
CREATE OR REPLACE FUNCTION quantadb_mm.compare_due(max_rows int, rest_seconds int) RETURNS bigint
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET jit = off AS $$
DECLARE
	due record;
	step record;
	failed quantadb_mm.pairs;
	before quantadb_mm.pairs[] := '{}';
	after quantadb_mm.pairs[] := '{}';
	compared bigint := 0;
BEGIN
	FOR due IN
		SELECT p AS pair, t.name FROM quantadb_mm.pairs p JOIN quantadb_mm.tables t ON t.id = p.table_id
		WHERE p.facts <> '{}' AND t.key <> '{}'
			AND (p.resting_since BETWEEN now() - make_interval(secs => rest_seconds) AND now()) IS NOT TRUE
			AND p.peer IN (SELECT region FROM quantadb_mm.slots WHERE connected) AND quantadb_mm.unfinished() IS NULL
		ORDER BY p.resting_since NULLS LAST, random()
	LOOP
		EXIT WHEN compared >= max_rows;
		before := before || due.pair;
		BEGIN
			step := quantadb_mm.compare_rows(due.pair, due.name, (max_rows - compared)::int);
			after := after || step.after;
			compared := compared + greatest(step.count, 1);
		EXCEPTION WHEN OTHERS THEN
			-- A peer that is away or behind is reported by other means.
			failed := due.pair;
			failed.resting_since := clock_timestamp();
			failed.failure := CASE WHEN SQLSTATE !~ '^(08|40|55|57)' THEN SQLERRM END;
			after := after || failed;
			EXIT WHEN failed.failure IS NULL;
		END;
	END LOOP;
	FOR i IN 1 .. cardinality(after) LOOP
		UPDATE quantadb_mm.pairs
		SET position = after[i].position, found = after[i].found, differing = after[i].differing,
			compared_at = after[i].compared_at, resting_since = after[i].resting_since, failure = after[i].failure
		WHERE ctid = (SELECT ctid FROM quantadb_mm.pairs p
			WHERE (table_id, peer) = (before[i].table_id, before[i].peer)
				AND p::text = before[i]::text FOR UPDATE SKIP LOCKED);
	END LOOP;
	RETURN compared;
END
$$;
COMMENT ON FUNCTION quantadb_mm.compare_due IS 'one step of the comparison; returns the number of rows compared';

CREATE OR REPLACE FUNCTION quantadb_mm.gauges()
RETURNS TABLE (held_tables bigint, differing_rows bigint, read_only_tables bigint, one_sided_tables bigint)
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT (SELECT count(DISTINCT table_name) FROM quantadb_mm.holds),
		(SELECT coalesce(sum(greatest(found, differing)), 0)::bigint FROM quantadb_mm.pairs),
		(SELECT count(*) FROM quantadb_mm.tables
			WHERE EXISTS (SELECT FROM quantadb_mm.peers WHERE place IS DISTINCT FROM quantadb_mm.place())
				OR awaits <> '{}' OR id IN (SELECT table_id FROM quantadb_mm.exchanges WHERE blocks_writes)
				OR name IN (SELECT name FROM quantadb_mm.homes h
					WHERE doubtful AND filled OR region NOT IN (SELECT name FROM quantadb_mm.peers)
						AND NOT quantadb_mm.may_write(h))),
		(SELECT count(DISTINCT table_id) FROM quantadb_mm.pairs WHERE facts = '{}')
$$;
COMMENT ON FUNCTION quantadb_mm.gauges IS 'the metrics of this database';

-- Comparing the regions' copies of a table.  Each side sums the hashes of its rows in 16384 buckets,
-- and only the rows of buckets that differ cross the network.  Rows are kept in tuplestores, sorts
-- and hash tables, which all spill to disk beyond work_mem.

CREATE OR REPLACE FUNCTION quantadb_mm.bucket(key text) RETURNS int
LANGUAGE sql STABLE PARALLEL SAFE
RETURN ('x' || left(encode(sha256(convert_to(key, 'UTF8')), 'hex'), 4))::bit(14)::int;
COMMENT ON FUNCTION quantadb_mm.bucket(text) IS 'the bucket of a key, the same on every platform';

CREATE OR REPLACE FUNCTION quantadb_mm.digests(table_name text) RETURNS SETOF text
LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
	SELECT concat_ws(' ', quantadb_mm.bucket(key), count(*),
		sum(('x' || left(encode(sha256(convert_to(jsonb_build_array(key, data)::text, 'UTF8')), 'hex'), 16))::bit(
			64)::bigint))
	FROM quantadb_mm.rows(table_name) GROUP BY quantadb_mm.bucket(key)
$$;
COMMENT ON FUNCTION quantadb_mm.digests(text) IS 'number, row count and checksum of each bucket of a shared table';

-- Equal rows of a table without a key are numbered.
CREATE OR REPLACE FUNCTION quantadb_mm.bucket_rows(table_name text, buckets int[]) RETURNS SETOF jsonb
LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
	SELECT jsonb_build_array(CASE row_number() OVER equal WHEN 1 THEN key
		ELSE (data || jsonb_build_object('', row_number() OVER equal))::text END, data)
	FROM quantadb_mm.rows(table_name)
	WHERE quantadb_mm.bucket(key) IN (SELECT unnest(buckets)) WINDOW equal AS (PARTITION BY key COLLATE "C")
$$;
COMMENT ON FUNCTION quantadb_mm.bucket_rows(text, int[]) IS
	'key and row of everything in some buckets of a shared table';

CREATE OR REPLACE FUNCTION @extschema@.quantadb_compare(relation regclass)
RETURNS TABLE (peer text, key jsonb, local_row jsonb, peer_row jsonb)
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	table_name text := (SELECT t.name FROM quantadb_mm.tables t WHERE t.relation = quantadb_compare.relation);
	theirs jsonb;
	buckets int[];
	differs bool := false;
BEGIN
	IF table_name IS NULL THEN
		RAISE object_not_in_prerequisite_state USING
			MESSAGE = format('table %s is not shared', coalesce(relation::text, 'null')),
			HINT = 'The view quantadb_shared_tables lists the shared tables.';
	ELSIF NOT EXISTS (SELECT FROM quantadb_mm.peers) THEN
		RAISE object_not_in_prerequisite_state USING
			MESSAGE = 'this region has no peer to compare with', HINT = 'Call quantadb_add_peer() first.';
	END IF;
	FOR peer IN SELECT name FROM quantadb_mm.peers ORDER BY 1 LOOP
		theirs := quantadb_mm.ask(peer, 'SELECT quantadb_mm.describe()', 60000)::jsonb -> 'tables' -> table_name;
		IF theirs IS NULL THEN
			RAISE object_not_in_prerequisite_state USING
				MESSAGE = format('table %s is not shared on peer "%s"', table_name, peer),
				HINT = 'Call quantadb_share() in every region.';
		END IF;
		SELECT array_agg(DISTINCT split_part(coalesce(l, p), ' ', 1)::int) INTO buckets
		FROM quantadb_mm.digests(table_name) l
		FULL JOIN quantadb_mm.ask(peer, format('SELECT quantadb_mm.digests(%L)', table_name)) p ON l = p
		WHERE l IS NULL OR p IS NULL;
		CONTINUE WHEN buckets IS NULL;

		RETURN QUERY
			SELECT peer, coalesce(l ->> 0, p::jsonb ->> 0)::jsonb, l -> 1, p::jsonb -> 1
			FROM quantadb_mm.bucket_rows(table_name, buckets) l
			FULL JOIN quantadb_mm.ask(peer, format('SELECT quantadb_mm.bucket_rows(%L, %L)', table_name, buckets)) p
				ON l ->> 0 = p::jsonb ->> 0
			WHERE l IS DISTINCT FROM p::jsonb;
		differs := differs OR FOUND;
	END LOOP;
	IF differs THEN
		RAISE NOTICE 'rows can also differ because their changes are still in transit'
			USING HINT =
				'A difference is permanent if it remains, with the same values, after quantadb_wait_for_peers().';
	END IF;
END
$$;
COMMENT ON FUNCTION @extschema@.quantadb_compare(regclass) IS
	'the rows of a shared table that differ between this region and each peer, including changes in transit';

-- The definitions that regions compare; see 58_compare_schemas.sql.
--
-- An object has the same text in a database that was restored from a dump, and in every version of PostgreSQL.
-- Nothing here evaluates an expression, so no code of a user runs.

CREATE OR REPLACE FUNCTION quantadb_mm.normal_form(tree pg_node_tree) RETURNS pg_node_tree
AS 'MODULE_PATHNAME', 'qdb_sql_normal_form' LANGUAGE C STRICT;
COMMENT ON FUNCTION quantadb_mm.normal_form IS 'an expression without the details that a dump and a restore change';

-- MAINTAIN is left out because PostgreSQL 16 lacks it.
CREATE OR REPLACE FUNCTION quantadb_mm.privileges_text(acl aclitem[]) RETURNS text
LANGUAGE plpgsql STABLE STRICT SET search_path = pg_catalog, pg_temp AS $$
BEGIN
	RETURN (SELECT string_agg(role || ': ' || privileges, '; ' ORDER BY role COLLATE "C") FROM (
		SELECT CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END,
			string_agg(privilege, ', ' ORDER BY privilege COLLATE "C")
		FROM (SELECT grantee, privilege_type || CASE WHEN bool_or(is_grantable) THEN '*' ELSE '' END AS privilege
			FROM aclexplode(CASE WHEN cardinality(acl) > 0 THEN acl END)
			WHERE privilege_type <> 'MAINTAIN' GROUP BY grantee, privilege_type) p
		GROUP BY grantee) g (role, privileges));
END
$$;
COMMENT ON FUNCTION quantadb_mm.privileges_text IS 'privileges in a fixed order, without their grantors';

CREATE OR REPLACE FUNCTION quantadb_mm.access_text(owner oid, acl aclitem[], kind "char") RETURNS text
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT concat_ws('; ', 'owner ' || owner::regrole::text,
		quantadb_mm.privileges_text(coalesce(acl, acldefault(kind, owner))))
$$;
COMMENT ON FUNCTION quantadb_mm.access_text IS 'the owner of an object, and the privileges on it';

CREATE OR REPLACE FUNCTION quantadb_mm.index_text(i pg_index) RETURNS text
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT concat_ws(' ', CASE WHEN i.indisunique THEN 'UNIQUE' END,
		CASE WHEN i.indnullsnotdistinct THEN 'NULLS NOT DISTINCT' END,
		(SELECT amname FROM pg_class c JOIN pg_am m ON m.oid = relam WHERE c.oid = i.indexrelid),
		'(' || string_agg(concat_ws(' ', CASE WHEN n > i.indnkeyatts THEN 'INCLUDE' END,
			coalesce(quote_ident(attname), 'expression'), 'COLLATE ' || nullif(nullif(coll, 0), 100)::regcollation,
			(SELECT opcname FROM pg_opclass WHERE oid = opclass AND NOT opcdefault),
			CASE WHEN flags & 1 <> 0 THEN 'DESC' END, CASE WHEN flags & 2 <> 0 THEN 'NULLS FIRST' END),
			', ' ORDER BY n) || ')',
		'OF ' || pg_get_expr(quantadb_mm.normal_form(i.indexprs), i.indrelid),
		'WHERE ' || pg_get_expr(quantadb_mm.normal_form(i.indpred), i.indrelid))
	FROM unnest(i.indkey::int2[], i.indclass::oid[], i.indcollation::oid[], i.indoption::int2[])
		WITH ORDINALITY k (number, opclass, coll, flags, n)
		LEFT JOIN pg_attribute ON attrelid = i.indrelid AND attnum = number
$$;
COMMENT ON FUNCTION quantadb_mm.index_text IS 'what an index contains and enforces, without its storage parameters';

CREATE OR REPLACE FUNCTION quantadb_mm.constraint_text(k pg_constraint) RETURNS text
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT CASE k.contype
		WHEN 'c' THEN concat_ws(' ', 'CHECK', pg_get_expr(quantadb_mm.normal_form(k.conbin), k.conrelid),
			CASE WHEN NOT k.convalidated THEN 'NOT VALID' END)
		WHEN 'x' THEN concat_ws(' ', 'EXCLUDE WITH', k.conexclop::regoperator[],
			CASE WHEN k.condeferrable THEN 'DEFERRABLE' END, CASE WHEN k.condeferred THEN 'INITIALLY DEFERRED' END)
		ELSE pg_get_constraintdef(k.oid) END
$$;
COMMENT ON FUNCTION quantadb_mm.constraint_text IS 'the definition of a constraint';

-- An index that is being built does not count yet.  What a partition has from its parent counts there.
CREATE OR REPLACE FUNCTION quantadb_mm.relation_definitions(relation regclass) RETURNS TABLE (object text, definition text)
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT format('privileges on %s', relation),
		quantadb_mm.access_text(relowner, relacl, CASE relkind WHEN 'S' THEN 's' ELSE 'r' END::"char")
	FROM pg_class WHERE oid = relation
	UNION ALL
	SELECT format('row security of %s', relation), CASE WHEN relforcerowsecurity THEN 'forced' ELSE 'enabled' END
	FROM pg_class WHERE oid = relation AND relrowsecurity
	UNION ALL
	SELECT format('%s column %I of %s', fact, attname, relation), value FROM pg_attribute, LATERAL (VALUES
		('privileges on', quantadb_mm.privileges_text(attacl)),
		('constraint on', CASE WHEN attnotnull THEN 'NOT NULL' END)) f (fact, value)
	WHERE attrelid = relation AND attnum > 0 AND NOT attisdropped AND value IS NOT NULL
	UNION ALL
	SELECT format('index %I on %s', relname, relation), quantadb_mm.index_text(i)
	FROM pg_index i JOIN pg_class c ON c.oid = indexrelid
	WHERE indrelid = relation AND indisvalid AND NOT relispartition
	UNION ALL
	SELECT format('constraint %I on %s', conname, relation), quantadb_mm.constraint_text(k)
	FROM pg_constraint k WHERE conrelid = relation AND conparentid = 0 AND contype NOT IN ('n', 't')
	UNION ALL
	SELECT format('policy %I on %s', polname, relation), concat_ws(' ',
		CASE WHEN NOT polpermissive THEN 'AS RESTRICTIVE' END,
		'FOR ' || CASE polcmd WHEN 'r' THEN 'SELECT' WHEN 'a' THEN 'INSERT' WHEN 'w' THEN 'UPDATE'
			WHEN 'd' THEN 'DELETE' ELSE 'ALL' END,
		'TO ' || (SELECT string_agg(CASE r WHEN 0 THEN 'PUBLIC' ELSE r::regrole::text END, ', '
			ORDER BY r::regrole::text COLLATE "C") FROM unnest(polroles) r),
		'USING ' || pg_get_expr(quantadb_mm.normal_form(polqual), polrelid),
		'WITH CHECK ' || pg_get_expr(quantadb_mm.normal_form(polwithcheck), polrelid))
	FROM pg_policy WHERE polrelid = relation
$$;
COMMENT ON FUNCTION quantadb_mm.relation_definitions IS
	'the indexes, constraints, policies and privileges of a relation';

-- Only pg_get_triggerdef() can print a condition, and not in its normal form.
CREATE OR REPLACE FUNCTION quantadb_mm.behavior_definitions(relation regclass) RETURNS TABLE (object text, definition text)
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT format('column %I of %s', attname, relation), concat_ws(' ', format_type(atttypid, atttypmod),
		'COLLATE ' || nullif(nullif(attcollation, 0), 100)::regcollation,
		CASE attidentity WHEN 'a' THEN 'ALWAYS AS IDENTITY' WHEN 'd' THEN 'BY DEFAULT AS IDENTITY' END,
		CASE attgenerated WHEN '' THEN 'DEFAULT ' ELSE 'GENERATED ' END ||
			pg_get_expr(quantadb_mm.normal_form(adbin), adrelid))
	FROM pg_attribute LEFT JOIN pg_attrdef ON (adrelid, adnum) = (attrelid, attnum)
	WHERE attrelid = relation AND attnum > 0 AND NOT attisdropped
	UNION ALL
	SELECT format('trigger %I on %s', tgname, relation), concat_ws(' ', CASE tgenabled WHEN 'D' THEN 'disabled' END,
		CASE WHEN tgqual IS NULL THEN pg_get_triggerdef(g.oid)
			ELSE format('conditional, of type %s on %s, calls %s with (%s)', tgtype,
				quantadb_mm.column_names(relation, tgattr::int2[]), tgfoid::regproc, encode(tgargs, 'escape')) END)
	FROM pg_trigger g JOIN pg_proc p ON p.oid = tgfoid
	WHERE tgrelid = relation AND NOT tgisinternal AND pronamespace <> 'quantadb_mm'::regnamespace
$$;
COMMENT ON FUNCTION quantadb_mm.behavior_definitions IS 'the columns, defaults and triggers of a relation';

-- Tables that are not shared can differ, and so can their sequences.  The bounds of a sequence are its range.
-- Any role can set its default privileges, but they matter only if it can create objects here.
CREATE OR REPLACE FUNCTION quantadb_mm.schema_definitions(schema regnamespace) RETURNS TABLE (object text, definition text)
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	WITH members AS MATERIALIZED (
		SELECT classid, objid FROM pg_depend d WHERE refclassid = 'pg_namespace'::regclass AND refobjid = schema
			AND NOT EXISTS (SELECT FROM pg_depend e WHERE (e.classid, e.objid, e.deptype) = (d.classid, d.objid, 'e'))),
	relations AS MATERIALIZED (
		SELECT c.oid::regclass AS relation, relkind, reloptions FROM members JOIN pg_class c ON c.oid = objid
		WHERE classid = 'pg_class'::regclass AND relkind IN ('S', 'v', 'm') AND NOT EXISTS (
			SELECT FROM pg_depend d
			WHERE d.classid = 'pg_class'::regclass AND d.objid = c.oid AND d.refclassid = d.classid
				AND d.deptype IN ('a', 'i') AND NOT EXISTS (SELECT FROM quantadb_mm.tables
					WHERE relation::oid IN (SELECT quantadb_mm.leaves(d.refobjid)))))
	SELECT format('privileges on schema %s', schema), quantadb_mm.access_text(nspowner, nspacl, 'n')
	FROM pg_namespace WHERE oid = schema
	UNION ALL
	SELECT format('default privileges of role %s on %s%s', defaclrole::regrole,
			CASE defaclobjtype WHEN 'r' THEN 'tables' WHEN 'S' THEN 'sequences' WHEN 'f' THEN 'functions'
				ELSE 'types' END, CASE WHEN defaclnamespace <> 0 THEN format(' in schema %s', schema) END),
		coalesce(quantadb_mm.privileges_text(defaclacl), 'none')
	FROM pg_default_acl WHERE defaclnamespace IN (0, schema::oid) AND defaclobjtype IN ('r', 'S', 'f', 'T')
		AND has_schema_privilege(defaclrole, schema::oid, 'CREATE')
	UNION ALL
	SELECT d.* FROM relations, quantadb_mm.relation_definitions(relation) d
	UNION ALL
	SELECT d.* FROM relations, quantadb_mm.behavior_definitions(relation) d WHERE relkind <> 'S'
	UNION ALL
	SELECT format('options of view %s', relation),
		ARRAY(SELECT o FROM unnest(reloptions) o ORDER BY o COLLATE "C")::text
	FROM relations WHERE relkind = 'v' AND reloptions IS NOT NULL
	UNION ALL
	SELECT format('sequence %s', relation),
		concat_ws(' ', seqtypid::regtype, 'INCREMENT', seqincrement, CASE WHEN seqcycle THEN 'CYCLE' END)
	FROM relations JOIN pg_sequence ON seqrelid = relation
	UNION ALL
	SELECT format('function %s', p.oid::regprocedure), concat_ws('; ', 'body ' || left(quantadb_mm.digest(prosrc), 16),
		CASE WHEN prosecdef THEN 'SECURITY DEFINER' END, quantadb_mm.access_text(proowner, proacl, 'f'))
	FROM members JOIN pg_proc p ON p.oid = objid WHERE classid = 'pg_proc'::regclass
	UNION ALL
	SELECT format('type %s', y.oid::regtype), concat_ws('; ', CASE WHEN typnotnull THEN 'NOT NULL' END,
		(SELECT array_agg(enumlabel ORDER BY enumsortorder) FROM pg_enum WHERE enumtypid = y.oid),
		(SELECT string_agg(quantadb_mm.constraint_text(k), ', ' ORDER BY conname)
			FROM pg_constraint k WHERE contypid = y.oid AND contype = 'c'),
		quantadb_mm.access_text(typowner, typacl, 'T'))
	FROM members JOIN pg_type y ON y.oid = objid WHERE classid = 'pg_type'::regclass AND typtype IN ('c', 'd', 'e', 'r')
	UNION ALL
	SELECT format('cast from %s to %s', castsource::regtype, casttarget::regtype), concat_ws(' ',
		CASE castmethod WHEN 'f' THEN 'WITH FUNCTION ' || castfunc::regprocedure WHEN 'i' THEN 'WITH INOUT'
			ELSE 'WITHOUT FUNCTION' END,
		CASE castcontext WHEN 'a' THEN 'AS ASSIGNMENT' WHEN 'i' THEN 'AS IMPLICIT' END)
	FROM pg_cast k
	WHERE EXISTS (SELECT FROM pg_type WHERE oid IN (castsource, casttarget) AND typnamespace = schema)
		AND NOT EXISTS (SELECT FROM pg_depend WHERE (classid, objid) = (k.tableoid, k.oid) AND deptype IN ('e', 'i'))
$$;
COMMENT ON FUNCTION quantadb_mm.schema_definitions IS 'the objects of a schema, apart from its tables';

CREATE OR REPLACE FUNCTION quantadb_mm.log_positions() RETURNS jsonb
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT coalesce(jsonb_object_agg(name, position), '{}') FROM quantadb_mm.active_schemas WHERE ddl
$$;
COMMENT ON FUNCTION quantadb_mm.log_positions IS 'the number of commands of each schema with replicated DDL';

-- The rollback releases the locks, which would keep DDL waiting while we wait for a peer.  The functions that print
-- a definition do not use the snapshot, so concurrent DDL can make them fail, or mix two states.
CREATE OR REPLACE FUNCTION quantadb_mm.definitions(names text[], OUT result jsonb)
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET jit = off SET lock_timeout = '500ms'
	SET quote_all_identifiers = off SET standard_conforming_strings = on SET DateStyle = 'ISO, MDY'
	SET IntervalStyle = postgres SET TimeZone = 'UTC' SET extra_float_digits = 1 SET bytea_output = hex
	SET lc_monetary = 'C' AS $$
DECLARE
	logs jsonb := quantadb_mm.log_positions();
BEGIN
	WITH subjects AS MATERIALIZED (
		SELECT t.name, nspname::text AS schema, part
		FROM quantadb_mm.tables t JOIN pg_class c ON c.oid = t.relation JOIN pg_namespace n ON n.oid = relnamespace,
			LATERAL (SELECT t.relation UNION SELECT pg_partition_ancestors(t.relation)) p (part)
		WHERE names IS NULL OR t.name = ANY (names) OR quantadb_mm.schema_key(nspname) = ANY (names)),
	parts AS MATERIALIZED (
		SELECT part, schema, d.* FROM (SELECT DISTINCT part, schema FROM subjects) p, LATERAL (
			SELECT * FROM quantadb_mm.relation_definitions(part)
			UNION ALL
			SELECT * FROM quantadb_mm.behavior_definitions(part)
			WHERE schema IN (SELECT name FROM quantadb_mm.active_schemas)) d)
	SELECT coalesce(jsonb_object_agg(name, jsonb_build_object('log', logs -> schema, 'objects', objects)), '{}')
	INTO result FROM (
		SELECT name, schema, jsonb_object_agg(object, definition) FROM (
			SELECT name, schema, object, definition FROM subjects JOIN parts USING (part, schema)
			UNION ALL
			SELECT key, name, d.* FROM quantadb_mm.active_schemas JOIN pg_namespace n ON nspname = name,
				quantadb_mm.schema_definitions(n.oid) d
			WHERE names IS NULL OR key = ANY (names)) o
		GROUP BY name, schema) s (name, schema, objects);
	RAISE SQLSTATE 'QDB01';
EXCEPTION WHEN OTHERS THEN
	IF SQLSTATE IN ('55P03', '40P01') OR logs <> quantadb_mm.log_positions() THEN
		result := NULL;
	ELSIF SQLSTATE <> 'QDB01' THEN
		RAISE;
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.definitions IS
	'the objects of these shared tables and schemas, or of all; null while DDL is changing them';

-- Comparing the definitions of shared tables and schemas: in the background, on request, and before a move.
--
-- A region sends a digest for each table and schema, and the peer answers with its objects of those that differ.
-- Replicated DDL that is on its way is no difference, so both must have applied the same commands.

CREATE OR REPLACE FUNCTION quantadb_mm.other_definitions(digests jsonb) RETURNS jsonb
LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
	SELECT jsonb_build_object('accepted', ARRAY(SELECT object FROM quantadb_mm.accepted_differences), 'differing', (
		SELECT coalesce(jsonb_object_agg(key, value), '{}') FROM jsonb_each(ours)
		WHERE quantadb_mm.digest(value::text) <> digests ->> key))
	FROM quantadb_mm.definitions(ARRAY(SELECT jsonb_object_keys(digests))) ours WHERE ours IS NOT NULL
$$;
COMMENT ON FUNCTION quantadb_mm.other_definitions IS 'our definitions() that have another digest; null during DDL';

CREATE OR REPLACE FUNCTION quantadb_mm.schema_differences(peer text, names text[], deadline timestamptz)
RETURNS TABLE (object text, local_definition text, peer_definition text, accepted bool)
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET jit = off AS $$
DECLARE
	ours jsonb;
	theirs jsonb;
BEGIN
	LOOP
		ours := quantadb_mm.definitions(names);
		SELECT quantadb_mm.ask(peer, format('SELECT quantadb_mm.other_definitions(%L)',
			(SELECT jsonb_object_agg(key, quantadb_mm.digest(value::text)) FROM jsonb_each(ours))), 20000)
		INTO theirs WHERE ours IS NOT NULL;
		EXIT WHEN theirs IS NOT NULL AND NOT EXISTS (
			SELECT FROM jsonb_each(theirs -> 'differing') WHERE value ->> 'log' <> ours -> key ->> 'log');
		IF clock_timestamp() >= deadline THEN
			RAISE lock_not_available USING MESSAGE = format('could not compare the schema with region "%s"', peer),
				DETAIL = 'DDL is running, or has not been applied in both regions.',
				HINT = 'Call quantadb_wait_for_peers(), and try again.';
		END IF;
		PERFORM pg_sleep(0.2);
	END LOOP;
	RETURN QUERY
	SELECT DISTINCT o.key, o.here, o.there,
		theirs -> 'accepted' ? o.key OR o.key IN (SELECT a.object FROM quantadb_mm.accepted_differences a)
	FROM jsonb_each(theirs -> 'differing') s, LATERAL (
		SELECT key, l.value, p.value FROM jsonb_each_text(ours -> s.key -> 'objects') l
			FULL JOIN jsonb_each_text(s.value -> 'objects') p USING (key)) o (key, here, there)
	WHERE o.here IS DISTINCT FROM o.there ORDER BY 1;
END
$$;
COMMENT ON FUNCTION quantadb_mm.schema_differences IS
	'the objects that differ on a peer; waits for DDL until a deadline';

CREATE OR REPLACE FUNCTION @extschema@.quantadb_compare_schemas(timeout interval DEFAULT '1 min')
RETURNS TABLE (peer text, object text, local_definition text, peer_definition text, accepted bool)
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	deadline timestamptz := clock_timestamp() + timeout;
BEGIN
	IF timeout IS NULL OR timeout <= '0' THEN
		RAISE invalid_parameter_value USING MESSAGE = 'timeout must be greater than zero';
	END IF;
	FOR peer IN SELECT name FROM quantadb_mm.peers ORDER BY 1 LOOP
		BEGIN
			RETURN QUERY SELECT peer, * FROM quantadb_mm.schema_differences(peer, NULL, deadline);
		EXCEPTION WHEN undefined_function THEN
			RAISE feature_not_supported USING MESSAGE = format('peer "%s" cannot compare schemas', peer),
				HINT = 'Run ALTER EXTENSION quantadb_multimaster UPDATE there.';
		END;
	END LOOP;
END
$$;
COMMENT ON FUNCTION @extschema@.quantadb_compare_schemas IS
	'the objects of shared tables and schemas that differ between this region and each peer';

CREATE OR REPLACE FUNCTION @extschema@.quantadb_accept_difference(object text, accept bool DEFAULT true) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
	IF object IS NULL OR accept IS NULL THEN
		RAISE null_value_not_allowed USING MESSAGE = 'the arguments must not be null',
			HINT = 'Pass a value of column "object" of quantadb_compare_schemas().';
	ELSIF accept THEN
		INSERT INTO quantadb_mm.accepted_differences VALUES ($1) ON CONFLICT DO NOTHING;
	ELSE
		DELETE FROM quantadb_mm.accepted_differences a WHERE a.object = $1;
	END IF;
END
$$;
COMMENT ON FUNCTION @extschema@.quantadb_accept_difference IS 'allow an object to differ between regions, or end that';

-- Regions upgrade one at a time, so an old home of an earlier version can still hand over.
CREATE OR REPLACE FUNCTION quantadb_mm.check_same_schema(home text, names text[], force bool, deadline timestamptz) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	differing text[];
	detail text;
BEGIN
	differing := ARRAY(SELECT object FROM quantadb_mm.schema_differences(home, names, deadline) WHERE NOT accepted);
	detail := format('These differ: %s%s.', array_to_string(differing[:10], ', '),
		', and ' || nullif(greatest(cardinality(differing) - 10, 0), 0) || ' more');
	IF differing <> '{}' AND force THEN
		RAISE WARNING 'the schema differs from that of region "%"', home
			USING DETAIL = detail, HINT = 'See quantadb_compare_schemas().';
	ELSIF differing <> '{}' THEN
		RAISE object_not_in_prerequisite_state USING DETAIL = detail,
			MESSAGE = format('cannot move the home here: the schema differs from that of region "%s"', home),
			HINT = 'See quantadb_compare_schemas(). Remove each difference, or call quantadb_accept_difference().';
	END IF;
EXCEPTION WHEN undefined_function THEN
	RAISE WARNING 'region "%" has an earlier version of extension quantadb_multimaster', home USING
		DETAIL = 'The schemas are not compared, and sequences without a range do not move.';
END
$$;
COMMENT ON FUNCTION quantadb_mm.check_same_schema IS 'refuse a move if its tables or schemas differ in the old home';

-- Nothing is written before the last call of the peer.  An attempt that fails keeps the earlier result.
CREATE OR REPLACE FUNCTION quantadb_mm.check_schema_of(peer text) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	names text[] := ARRAY(SELECT name FROM quantadb_mm.homes WHERE region = peer);
	positions jsonb;
	differing text[];
	failure text;
BEGIN
	BEGIN
		positions := quantadb_mm.ask(peer, format('SELECT quantadb_mm.sequence_positions(%L)', names), 20000);
		differing := ARRAY(SELECT object FROM quantadb_mm.schema_differences(peer, NULL, now()) WHERE NOT accepted);
	EXCEPTION WHEN OTHERS THEN
		-- A peer that is away or behind is reported by other means, and one of an earlier version lacks the functions.
		failure := CASE WHEN left(SQLSTATE, 2) NOT IN ('08', '40', '55', '57') AND SQLSTATE <> '42883' THEN SQLERRM END;
	END;
	PERFORM quantadb_mm.note_positions(names, positions);
	INSERT INTO quantadb_mm.schema_checks AS c VALUES (peer, clock_timestamp(), differing, failure)
	ON CONFLICT ON CONSTRAINT schema_checks_pkey DO UPDATE
	SET tried_at = excluded.tried_at, differing = coalesce(excluded.differing, c.differing), failure = excluded.failure;
END
$$;
COMMENT ON FUNCTION quantadb_mm.check_schema_of IS 'compare the schemas with a peer, and note its sequences';

CREATE OR REPLACE FUNCTION quantadb_mm.check_schemas_due(rest_seconds int) RETURNS bigint
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	due text := (SELECT name FROM quantadb_mm.peers LEFT JOIN quantadb_mm.schema_checks ON peer = name
		WHERE (tried_at BETWEEN now() - make_interval(secs => rest_seconds) AND now()) IS NOT TRUE
			AND name IN (SELECT region FROM quantadb_mm.slots WHERE connected)
		ORDER BY tried_at NULLS FIRST LIMIT 1);
BEGIN
	IF due IS NULL THEN
		RETURN 0;
	END IF;
	PERFORM quantadb_mm.check_schema_of(due);
	DELETE FROM quantadb_mm.schema_checks WHERE peer NOT IN (SELECT name FROM quantadb_mm.peers);
	RETURN 1;
END
$$;
COMMENT ON FUNCTION quantadb_mm.check_schemas_due IS 'compare the schemas with one peer; returns 0 if none was due';

CREATE OR REPLACE FUNCTION quantadb_mm.differing_objects() RETURNS bigint
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT coalesce(sum(cardinality(differing)), 0) FROM quantadb_mm.schema_checks JOIN quantadb_mm.peers ON name = peer
$$;
COMMENT ON FUNCTION quantadb_mm.differing_objects IS 'the metric of objects that differ on a peer';

-- Purging the versions of deleted rows, on request and in the background.

-- A key with counters must keep its totals.  If deletes win, an insert must name the deletes that it has seen, or it
-- would lose in a region that still has them.
CREATE OR REPLACE VIEW quantadb_mm.purgeable AS
	SELECT v.table_id AS id, t.name, v.key, v.version, v.clock
	FROM quantadb_mm.versions v JOIN quantadb_mm.tables t ON t.id = v.table_id
	WHERE NOT v.live AND v.key <> '' AND t.counters = '{}' AND NOT t.delete_wins;
COMMENT ON VIEW quantadb_mm.purgeable IS 'the deleted keys that can be purged once all regions have them';

-- The cursor has its snapshot from before the waits.  After the first wait, every region that shares the table has
-- the deletes.  After the second, every write that a region made before it had them has arrived here.
-- That does not hold for the deletes of a region that has been removed.  Only a resynchronization passes those on.
CREATE OR REPLACE FUNCTION quantadb_mm.purge(deleted refcursor, timeout interval) RETURNS bigint
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	candidate quantadb_mm.purgeable;
	report record;
	lacking text[];
	removed text[];					-- writers
	clocks jsonb := '{}';			-- by table and writer
	purged bigint := 0;
BEGIN
	PERFORM @extschema@.quantadb_wait_for_peers(timeout);
	lacking := ARRAY(SELECT DISTINCT name FROM quantadb_mm.tables, jsonb_each((SELECT quantadb_mm.describe_peers())) p
		WHERE NOT p.value -> 'tables' ? name);
	IF lacking <> '{}' THEN
		RAISE NOTICE 'keeping the deleted keys of %, which not every peer shares', array_to_string(lacking, ', ');
	END IF;
	PERFORM @extschema@.quantadb_wait_for_peers(timeout);
	removed := ARRAY(SELECT writer FROM quantadb_mm.writers WHERE EXISTS (SELECT FROM quantadb_mm.peers)
		AND region NOT IN (SELECT name FROM quantadb_mm.peers UNION SELECT region FROM quantadb_mm.local));
	LOOP
		FETCH deleted INTO candidate;
		EXIT WHEN NOT FOUND;
		CONTINUE WHEN candidate.name = ANY (lacking);
		CONTINUE WHEN removed <> '{}' AND EXISTS (SELECT FROM quantadb_mm.writes(candidate.version) w
			WHERE w.clock = candidate.clock AND w.writer = ANY (removed));
		-- Skipping the keys that are being written avoids deadlocks.
		DELETE FROM quantadb_mm.versions WHERE ctid = (
			SELECT ctid FROM quantadb_mm.versions
			WHERE table_id = candidate.id AND key = candidate.key AND version = candidate.version
			FOR UPDATE SKIP LOCKED);
		CONTINUE WHEN NOT FOUND;
		purged := purged + 1;
		clocks := clocks || jsonb_build_object(candidate.name, coalesce(clocks -> candidate.name, '{}') ||
			(SELECT jsonb_object_agg(writer, greatest(clock, (clocks -> candidate.name -> writer)::bigint))
				FROM quantadb_mm.writes(candidate.version)));
	END LOOP;
	CLOSE deleted;
	INSERT INTO quantadb_mm.versions AS v
	SELECT t.id, '', false, max(w.value::bigint), ''
	FROM quantadb_mm.tables t, jsonb_each(clocks -> t.name) w GROUP BY t.id
	ON CONFLICT (table_id, key) DO UPDATE SET clock = greatest(v.clock, excluded.clock);
	FOR report IN
		SELECT t.id, t.name, jsonb_set(clocks -> t.name, ARRAY[counter], to_jsonb(coalesce(p.clock, 0) + 1)) AS news
		FROM quantadb_mm.tables t CROSS JOIN concat('purge by ', quantadb_mm.writer(t)) counter
			LEFT JOIN quantadb_mm.purged p ON p.table_id = t.id AND p.writer = counter
		WHERE clocks ? t.name
	LOOP
		PERFORM quantadb_mm.note_purge(report.id, report.news);
		PERFORM quantadb_mm.send_message('', 'p', report.name, report.news);
	END LOOP;
	RETURN purged;
END
$$;
COMMENT ON FUNCTION quantadb_mm.purge IS 'purge the rows of a cursor on quantadb_mm.purgeable; returns their number';

CREATE OR REPLACE FUNCTION @extschema@.quantadb_purge_deleted(timeout interval DEFAULT '1 min') RETURNS bigint
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	deleted refcursor;
BEGIN
	OPEN deleted NO SCROLL FOR SELECT * FROM quantadb_mm.purgeable;
	RETURN quantadb_mm.purge(deleted, timeout);
END
$$;
COMMENT ON FUNCTION @extschema@.quantadb_purge_deleted(interval) IS
	'remove the versions of deleted rows that no region needs any longer';

-- One step reads a limited part of the versions, because the peer worker has other work.  The age of a key only
-- decides when it is tried; purge() makes that safe.  Clocks are microseconds since 2000.
CREATE OR REPLACE FUNCTION quantadb_mm.purge_due(keep_seconds int, max_versions int DEFAULT 50000) RETURNS bigint
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET enable_sort = off SET jit = off AS $$
DECLARE
	s quantadb_mm.purge_state := coalesce((SELECT p FROM quantadb_mm.purge_state p),
		(true, 0, '', NULL)::quantadb_mm.purge_state);
	newest bigint := 1000000 * (extract(epoch FROM now() - '2000-01-01 00:00+00') - keep_seconds);
	last record;
	deleted refcursor;
	purged bigint := 0;
BEGIN
	IF s.resting_since BETWEEN now() - make_interval(secs => least(keep_seconds, 3600)) AND now()
		OR EXISTS (SELECT name FROM quantadb_mm.peers EXCEPT SELECT region FROM quantadb_mm.slots WHERE connected)
		OR quantadb_mm.unfinished() IS NOT NULL THEN
		RETURN 0;
	END IF;
	SELECT table_id, key INTO last FROM quantadb_mm.versions WHERE (table_id, key) > (s.table_id, s.key)
	ORDER BY table_id, key OFFSET max_versions - 1 LIMIT 1;
	BEGIN
		OPEN deleted SCROLL FOR SELECT * FROM quantadb_mm.purgeable
		WHERE (id, key) > (s.table_id, s.key) AND (id, key) <= (coalesce(last.table_id, 2147483647), last.key)
			AND clock <= newest;
		MOVE deleted;
		IF FOUND THEN
			MOVE ABSOLUTE 0 FROM deleted;
			purged := quantadb_mm.purge(deleted, '10 s');
		END IF;
		s := (true, coalesce(last.table_id, 0), coalesce(last.key, ''), CASE WHEN last.key IS NULL THEN now() END);
	EXCEPTION WHEN OTHERS THEN
		RAISE LOG 'could not purge the deleted keys of shared tables: %', SQLERRM;
		s.resting_since := clock_timestamp();
	END;
	INSERT INTO quantadb_mm.purge_state SELECT (s).*
	ON CONFLICT (one) DO UPDATE SET (table_id, key, resting_since) = (s.table_id, s.key, s.resting_since);
	RETURN purged;
END
$$;
COMMENT ON FUNCTION quantadb_mm.purge_due IS 'one step of the automatic purge; returns the number of keys purged';

-- The views for users, and those that they are built on.

-- The table has the names of writers; see 15_writers.sql.
-- The clock of a row that predates the sharing of its table is not a time.
CREATE OR REPLACE VIEW @extschema@.quantadb_conflicts AS
SELECT table_name, key::jsonb AS key,
	pg_catalog.regexp_replace(lost_region, '#[0-9a-f]{8}$', '') AS lost_region,
	CASE WHEN lost_at > '2000-01-02 00:00+00' THEN lost_at END AS lost_at, lost_row,
	pg_catalog.regexp_replace(won_region, '#[0-9a-f]{8}$', '') AS won_region,
	CASE WHEN won_at > '2000-01-02 00:00+00' THEN won_at END AS won_at, won_row, detected_at
FROM quantadb_mm.conflicts;
COMMENT ON VIEW @extschema@.quantadb_conflicts IS 'writes to shared tables that lost against a concurrent write';

-- This and peer_tables are views, so that a reader of quantadb_peers needs no further privilege.
CREATE OR REPLACE VIEW quantadb_mm.table_problems AS
	SELECT r.name AS peer, t.name AS table_name, rank, problem FROM quantadb_mm.peers r CROSS JOIN quantadb_mm.tables t
		JOIN quantadb_mm.descriptions d ON d.table_id = t.id
		LEFT JOIN quantadb_mm.pairs p ON p.table_id = t.id AND p.peer = r.name
		LEFT JOIN quantadb_mm.exchanges e ON e.table_id = t.id AND e.peer = r.name
		LEFT JOIN quantadb_mm.homes h ON h.name = t.name,
		LATERAL (SELECT d.facts ->> 'name') c (shown),
	LATERAL (VALUES
		(1, CASE WHEN e.blocks_writes
			THEN format('table %s refuses writes until the peer''s copy has arrived', shown) END),
		(1, (SELECT format('table %s refuses writes until table %s is shared here too', shown, min(key))
			FROM jsonb_each_text(t.awaits) HAVING count(*) > 0)),
		(1, CASE WHEN h.region = (SELECT region FROM quantadb_mm.local) AND (h.place IS NULL OR h.copy_due)
			THEN format('table %s refuses writes, because its home can lack some; '
				'call quantadb_move_home() with force => true', shown) END),
		(1, CASE WHEN h.region NOT IN (SELECT name FROM quantadb_mm.peers UNION SELECT region FROM quantadb_mm.local)
			THEN format('the home of table %s, region "%s", is not a peer; '
				'call quantadb_move_home() with force => true', shown, h.region) END),
		(1, (SELECT format('table %s refuses some writes until the peer has ended a transaction; '
				'if it is lost, call quantadb_remove_peer()', shown)
			FROM quantadb_mm.fences f WHERE f.table_id = t.id AND f.peer = r.name AND set_at < now() - '30 s'::interval
			LIMIT 1)),
		(2, CASE WHEN p.found > 0 OR p.differing > 0
			THEN format('rows of shared table %s differ on the peer; call quantadb_resync_peer()', shown) END),
		(3, (SELECT format('shared table %s is unsafe: %s', shown, substr(k, 10))
			FROM jsonb_object_keys(d.facts) k WHERE k ~ '^obstacle ' LIMIT 1)),
		(4, (SELECT format('shared table %s references table %s, which is not shared, '
				'so the peer''s rows can be orphans', shown, k.confrelid::regclass)
			FROM pg_constraint k JOIN pg_class c ON c.oid = k.confrelid
			WHERE k.conrelid = t.relation AND c.relkind = 'r' AND c.oid NOT IN (SELECT relation FROM quantadb_mm.tables)
			LIMIT 1)),
		(5, (SELECT format('the %s of shared table %s is %s on the peer, and %s here', key, t.name,
			p.facts ->> key, value)
			FROM jsonb_each_text(d.facts) WHERE key ~ '^(name$|expression )' AND value <> p.facts ->> key LIMIT 1)),
		(6, format('shared table %s could not be compared: ', shown) || p.failure),
		(7, CASE WHEN e.peer IS NOT NULL THEN format('copies of table %s are being exchanged', shown) END)
	) problems (rank, problem) WHERE problem IS NOT NULL
	UNION ALL
	SELECT region, name, CASE WHEN failure IS NULL THEN 7 ELSE 1 END,
		concat_ws(': ', format('%s is being fetched from the peer', name), failure)
	FROM quantadb_mm.due_copies
	UNION ALL
	SELECT peer, NULL, 6, coalesce('the schemas could not be compared: ' || failure,
		format('the peer differs in %s; see quantadb_compare_schemas()', differing[1]))
	FROM quantadb_mm.schema_checks WHERE differing <> '{}' OR failure IS NOT NULL;
COMMENT ON VIEW quantadb_mm.table_problems IS
	'problems of the tables that are shared with each peer, apart from held changes';

CREATE OR REPLACE VIEW quantadb_mm.peer_tables AS
	SELECT r.name,
		CASE WHEN h.peer IS NULL THEN (SELECT problem FROM quantadb_mm.table_problems WHERE peer = r.name
			ORDER BY rank, table_name LIMIT 1)
			ELSE format('changes of %s are held after an error. %s',
				CASE WHEN h.subject LIKE 'schema %' THEN h.subject ELSE 'table ' || coalesce(present, h.subject) END,
				coalesce(h.hint, CASE WHEN h.code = '23503' AND EXISTS (SELECT FROM quantadb_mm.homes)
					THEN
						'A row waits for its parent, or a delete for its children. If that lasts, see the state of the home in every region.'
					ELSE 'Remove the cause, or call quantadb_discard_change().' END))
		END AS problem,
		(SELECT coalesce(sum(failures), 0)::bigint FROM quantadb_mm.holds WHERE peer = r.name) AS failures,
		(SELECT count(*) FROM quantadb_mm.held WHERE peer = r.name AND kind IN ('w', 'h', 'x', 'l')) AS held_changes,
		coalesce(present, h.subject) AS held_table, h.error AS held_error,
		(SELECT h.data FROM quantadb_mm.tables
			WHERE name = h.subject AND has_table_privilege(relation, 'SELECT')
				AND NOT row_security_active(relation)) AS held_row,
		p.differing_rows, p.compared_at
	FROM (SELECT name FROM quantadb_mm.peers UNION SELECT peer FROM quantadb_mm.holds) r
		LEFT JOIN LATERAL (SELECT * FROM quantadb_mm.holds WHERE peer = r.name
			ORDER BY error IS NULL, since LIMIT 1) h ON true
		LEFT JOIN (SELECT name, (pg_identify_object('pg_class'::regclass, relation, 0)).identity COLLATE "default"
			FROM quantadb_mm.tables) n (shared, present) ON shared = h.subject,
		LATERAL (SELECT sum(greatest(found, differing))::bigint,
			CASE WHEN every(compared_at IS NOT NULL) THEN min(compared_at) END
			FROM quantadb_mm.pairs WHERE peer = r.name AND facts <> '{}'
				AND table_id IN (SELECT id FROM quantadb_mm.tables WHERE key <> '{}')) p (differing_rows, compared_at);
COMMENT ON VIEW quantadb_mm.peer_tables IS 'the columns of quantadb_peers that concern tables';

-- A peer that has been removed stays in the view while changes of it are held.
CREATE OR REPLACE VIEW @extschema@.quantadb_peers AS
SELECT name, CASE WHEN t.held_table IS NOT NULL AND coalesce(p.state, 'streaming') = 'streaming' THEN 'holding'
	ELSE p.state END AS state,
	send_lag_bytes, receive_lag_bytes, lag_ms, last_received, wal_kept_bytes, apply_errors + t.failures AS apply_errors,
	slot, subscription,
	CASE WHEN p.state <> 'streaming' THEN p.why_not WHEN t.held_table IS NOT NULL THEN t.problem
		ELSE coalesce(p.why_not, t.problem) END AS why_not,
	coalesce(t.held_changes, 0) AS held_changes, t.held_table, t.held_error, t.held_row, t.differing_rows, t.compared_at
FROM quantadb_mm.get_peers() p FULL JOIN quantadb_mm.peer_tables t USING (name) ORDER BY name;
COMMENT ON VIEW @extschema@.quantadb_peers IS 'one row per other region; asks each of them, for up to 5 seconds';
COMMENT ON COLUMN @extschema@.quantadb_peers.name IS 'name of the peer''s region';
COMMENT ON COLUMN @extschema@.quantadb_peers.state IS
	'streaming, holding, disconnected, unreachable, disabled, incomplete, needs resync or standby';
COMMENT ON COLUMN @extschema@.quantadb_peers.send_lag_bytes IS 'WAL of this region that the peer has not confirmed';
COMMENT ON COLUMN @extschema@.quantadb_peers.receive_lag_bytes IS 'WAL of the peer that this region has not confirmed';
COMMENT ON COLUMN @extschema@.quantadb_peers.lag_ms IS
	'time that the peer took to apply a recent commit of this region';
COMMENT ON COLUMN @extschema@.quantadb_peers.last_received IS
	'when the apply worker last received a message from the peer';
COMMENT ON COLUMN @extschema@.quantadb_peers.wal_kept_bytes IS 'WAL that this region retains for the peer';
COMMENT ON COLUMN @extschema@.quantadb_peers.apply_errors IS
	'errors of the apply worker on this node, and failed attempts to apply changes that are held';
COMMENT ON COLUMN @extschema@.quantadb_peers.slot IS 'replication slot in this region from which the peer reads';
COMMENT ON COLUMN @extschema@.quantadb_peers.subscription IS 'subscription in this region that reads from the peer';
COMMENT ON COLUMN @extschema@.quantadb_peers.why_not IS 'the most urgent problem with this peer; null if there is none';
COMMENT ON COLUMN @extschema@.quantadb_peers.held_changes IS 'changes of the peer that are held';
COMMENT ON COLUMN @extschema@.quantadb_peers.held_table IS
	'table of the held change that fails; the oldest if there are several';
COMMENT ON COLUMN @extschema@.quantadb_peers.held_error IS 'error of that change';
COMMENT ON COLUMN @extschema@.quantadb_peers.held_row IS 'row of that change, if the current user can read the table';
COMMENT ON COLUMN @extschema@.quantadb_peers.differing_rows IS
	'rows of this region that the peer was found to lack, or to have with other values';
COMMENT ON COLUMN @extschema@.quantadb_peers.compared_at IS
	'every shared table has been compared with the peer at this time or later';

CREATE OR REPLACE VIEW @extschema@.quantadb_shared_tables AS
SELECT name AS table_name, relation, kind, key, region_column, counters, delete_wins, h.region AS home
FROM quantadb_mm.tables LEFT JOIN quantadb_mm.homes h USING (name);
COMMENT ON VIEW @extschema@.quantadb_shared_tables IS 'tables that are replicated among the regions';

CREATE OR REPLACE VIEW @extschema@.quantadb_shared_schemas AS
SELECT name AS schema_name, home, ddl, CASE WHEN only_home THEN 'home' END AS kind, position AS commands
FROM quantadb_mm.active_schemas;
COMMENT ON VIEW @extschema@.quantadb_shared_schemas IS 'schemas whose new tables are shared as they are created';

-- A copy that is running has another lock than is_copying() now tests.  It starts again if its row has changed.
UPDATE quantadb_mm.homes SET retry_at = NULL WHERE copy_due;

-- Who may call which function and read which view.  Everything else is for superusers.
--
-- Only objects that are new in this script are touched.  Otherwise an update would undo a user's REVOKE, and the
-- user's grants would count as the extension's own, and no longer be dumped.

DO $$
DECLARE
	for_peers regproc[] := ARRAY[
		'quantadb_mm.accept',
		'quantadb_mm.attach',
		'quantadb_mm.await_writers',
		'quantadb_mm.awaited_by',
		'quantadb_mm.begin_copy',
		'quantadb_mm.behind',
		'quantadb_mm.bucket_rows',
		'quantadb_mm.claim_number',
		'quantadb_mm.describe',
		'quantadb_mm.digests',
		'quantadb_mm.drop_claims',
		'quantadb_mm.drop_slots',
		'quantadb_mm.end_copy',
		'quantadb_mm.fill_marks',
		'quantadb_mm.hand_over',
		'quantadb_mm.has_applied',
		'quantadb_mm.has_fences',
		'quantadb_mm.is_unused',
		'quantadb_mm.log_entry',
		'quantadb_mm.mark',
		'quantadb_mm.objects_in',
		'quantadb_mm.offer_to',
		'quantadb_mm.other_definitions',
		'quantadb_mm.other_states',
		'quantadb_mm.pass_marks',
		'quantadb_mm.remove_fences',
		'quantadb_mm.repeat_unfence',
		'quantadb_mm.resubscribe',
		'quantadb_mm.sequence_positions',
		'quantadb_mm.set_fences',
		'quantadb_mm.unfinished'
	];
	for_monitors regproc[] := ARRAY[
		'quantadb_mm.get_peers',
		'quantadb_mm.get_sequences'
	];
	views_for_monitors name[] := ARRAY[
		'quantadb_peers',
		'quantadb_sequences',
		'quantadb_shared_schemas',
		'quantadb_shared_tables'
	];
	for_everyone name[] := ARRAY['quantadb_local_region'];
	o record;
BEGIN
	FOR o IN
		SELECT d.objid, p.proname, c.relname
		FROM pg_depend d JOIN pg_extension e ON d.refclassid = e.tableoid AND d.refobjid = e.oid
			LEFT JOIN pg_proc p ON d.classid = p.tableoid AND d.objid = p.oid
			LEFT JOIN pg_class c ON d.classid = c.tableoid AND d.objid = c.oid
		WHERE e.extname = 'quantadb_multimaster' AND d.deptype = 'e'
			AND NOT EXISTS (SELECT FROM pg_init_privs i WHERE (i.classoid, i.objoid) = (d.classid, d.objid))
	LOOP
		IF o.relname = ANY (views_for_monitors) THEN
			EXECUTE format('GRANT SELECT ON %s TO pg_monitor', o.objid::regclass);
		ELSIF o.proname = 'set_value' THEN
			-- Default privileges can exclude PUBLIC, and every setval() would then fail.
			EXECUTE format('GRANT EXECUTE ON FUNCTION %s TO PUBLIC', o.objid::regprocedure);
		ELSIF o.proname <> ALL (for_everyone) THEN
			EXECUTE format('REVOKE ALL ON FUNCTION %s FROM PUBLIC', o.objid::regprocedure);
			IF o.objid = ANY (for_peers) THEN
				EXECUTE format('GRANT EXECUTE ON FUNCTION %s TO quantadb_peer', o.objid::regprocedure);
			END IF;
			IF o.objid = ANY (for_monitors) THEN
				EXECUTE format('GRANT EXECUTE ON FUNCTION %s TO pg_monitor', o.objid::regprocedure);
			END IF;
		END IF;
	END LOOP;
END
$$;

-- Triggers on the internal tables.  An update creates only those that are missing, and so locks no other table.

DO $$
BEGIN
	IF NOT EXISTS (
		SELECT FROM pg_trigger WHERE tgrelid = 'quantadb_mm.changes'::regclass AND tgname = 'receive_change'
	) THEN
		CREATE TRIGGER receive_change BEFORE INSERT ON quantadb_mm.changes
			FOR EACH ROW EXECUTE FUNCTION quantadb_mm.receive_change();
		ALTER TABLE quantadb_mm.changes ENABLE REPLICA TRIGGER receive_change;
	END IF;
END
$$;

-- TRUNCATE fires no event trigger.  Conflicts are the user's to delete.
DO $$
DECLARE
	relation regclass;
BEGIN
	FOR relation IN SELECT oid FROM pg_class c
		WHERE relnamespace = 'quantadb_mm'::regnamespace AND relkind = 'r' AND relname NOT IN ('changes', 'conflicts')
			AND NOT EXISTS (SELECT FROM pg_trigger WHERE tgrelid = c.oid AND tgname = 'no_truncate')
	LOOP
		EXECUTE format('CREATE TRIGGER no_truncate BEFORE TRUNCATE ON %s '
			'EXECUTE FUNCTION quantadb_mm.refuse_internal_truncate()', relation);
		EXECUTE format('ALTER TABLE %s ENABLE ALWAYS TRIGGER no_truncate', relation);
	END LOOP;
END
$$;

-- See docs/internals/multimaster-rights.md.

-- The functions through which a session enters our code fix the settings that it depends on, as
-- multimaster/fixed_settings.c does.  quantadb_local_region() depends on none, and runs for each row.
DO $$
DECLARE
	entry regprocedure;
BEGIN
	FOR entry IN
		SELECT p.oid FROM pg_proc p JOIN pg_depend d ON (classid, objid, deptype) = (p.tableoid, p.oid, 'e')
			JOIN pg_extension e ON e.oid = refobjid
		WHERE extname = 'quantadb_multimaster' AND proname <> 'quantadb_local_region'
			AND (prosecdef OR pronamespace = extnamespace OR proname IN ('begin_command', 'finish_transaction'))
	LOOP
		EXECUTE format($set$ALTER FUNCTION %s
			SET standard_conforming_strings = on SET array_nulls = on SET transform_null_equals = off
			SET quote_all_identifiers = off SET row_security = on SET plpgsql.extra_errors = 'none'
			SET debug_print_parse = off SET debug_print_rewritten = off SET debug_print_plan = off
			SET DateStyle = 'ISO, MDY' SET TimeZone = 'UTC' SET IntervalStyle = 'postgres' SET extra_float_digits = 1
			SET bytea_output = 'hex' SET lc_monetary = 'C' SET xmloption = 'content'$set$, entry);
	END LOOP;
END
$$;

SELECT quantadb_mm.check_namesakes(ARRAY(SELECT oid FROM pg_proc WHERE starts_with(proname, 'quantadb_')));

CREATE EVENT TRIGGER quantadb_check_rights ON ddl_command_end EXECUTE FUNCTION quantadb_mm.check_rights();
ALTER EVENT TRIGGER quantadb_check_rights ENABLE ALWAYS;

-- The event triggers.  They come last, because they would refuse changes of the internal tables.

-- review_internals() compares the internal tables with this description.
INSERT INTO quantadb_mm.descriptions AS d VALUES (0, quantadb_mm.internal_facts())
ON CONFLICT (table_id) DO UPDATE SET facts = excluded.facts WHERE d.facts <> excluded.facts;

CREATE EVENT TRIGGER quantadb_begin_ddl ON ddl_command_start EXECUTE FUNCTION quantadb_mm.begin_ddl();
CREATE EVENT TRIGGER quantadb_check_index ON ddl_command_start WHEN TAG IN ('CREATE INDEX')
	EXECUTE FUNCTION quantadb_mm.check_concurrent_index();
CREATE EVENT TRIGGER quantadb_check_rewrite ON table_rewrite EXECUTE FUNCTION quantadb_mm.check_rewrite();

-- Event triggers fire in the order of their names.  A command must be in the log before a user's trigger runs
-- further commands or writes rows, so these come first.  A command that drops something is complete at sql_drop.
CREATE EVENT TRIGGER "!quantadb_drop_1" ON sql_drop EXECUTE FUNCTION quantadb_mm.check_drop();
CREATE EVENT TRIGGER "!quantadb_drop_2" ON sql_drop EXECUTE FUNCTION quantadb_mm.check_ddl();
CREATE EVENT TRIGGER "!quantadb_drop_3" ON sql_drop EXECUTE FUNCTION quantadb_mm.replicate_ddl();
CREATE EVENT TRIGGER "!quantadb_end_1" ON ddl_command_end EXECUTE FUNCTION quantadb_mm.check_ddl();
CREATE EVENT TRIGGER "!quantadb_end_2" ON ddl_command_end EXECUTE FUNCTION quantadb_mm.replicate_ddl();

ALTER EVENT TRIGGER quantadb_begin_ddl ENABLE ALWAYS;
ALTER EVENT TRIGGER quantadb_check_index ENABLE ALWAYS;
ALTER EVENT TRIGGER quantadb_check_rewrite ENABLE ALWAYS;
ALTER EVENT TRIGGER "!quantadb_drop_1" ENABLE ALWAYS;
ALTER EVENT TRIGGER "!quantadb_drop_2" ENABLE ALWAYS;
ALTER EVENT TRIGGER "!quantadb_drop_3" ENABLE ALWAYS;
ALTER EVENT TRIGGER "!quantadb_end_1" ENABLE ALWAYS;
ALTER EVENT TRIGGER "!quantadb_end_2" ENABLE ALWAYS;
