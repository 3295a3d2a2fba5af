-- The script of extension quantadb_multimaster is the concatenation of sql/multimaster/0.3.0/*.sql.

-- complain if script is sourced in psql, rather than via CREATE EXTENSION
\echo Use "CREATE EXTENSION quantadb_multimaster" to load this file. \quit

DO $$
BEGIN
	IF current_setting('server_version_num')::int < 160000 THEN
		RAISE feature_not_supported USING
			MESSAGE = 'writes in several regions require PostgreSQL 16 or later',
			HINT = 'Upgrade PostgreSQL, or use a standby region, which works with PostgreSQL 15.';
	END IF;
END
$$;

CREATE SCHEMA quantadb_mm;
COMMENT ON SCHEMA quantadb_mm IS 'internal objects of extension quantadb_multimaster';

-- The C code reads these tables directly.
SET LOCAL default_table_access_method = heap;

CREATE TABLE quantadb_mm.local (region text NOT NULL CHECK (octet_length(region) BETWEEN 1 AND 63));
CREATE UNIQUE INDEX local_one_row ON quantadb_mm.local ((true));
COMMENT ON TABLE quantadb_mm.local IS 'name of this region, fixed at first use';

CREATE TABLE quantadb_mm.tables (
	id serial PRIMARY KEY,
	name text NOT NULL UNIQUE,		-- qualified name at the time of sharing; identifies the table among the regions
	relation regclass NOT NULL UNIQUE,
	kind text NOT NULL CHECK (kind IN ('latest', 'owned')),
	key text[] NOT NULL,
	region_column text,
	counters text[] NOT NULL,
	sharing text NOT NULL,			-- the four previous columns as text; sent with each message
	columns jsonb NOT NULL,			-- name and type of each replicated column
	added jsonb NOT NULL DEFAULT '{}',		-- columns added since, with the value that existing rows got
	dropped jsonb NOT NULL DEFAULT '{}');	-- has a key for each column dropped since
COMMENT ON TABLE quantadb_mm.tables IS 'shared tables';

CREATE TABLE quantadb_mm.versions (
	table_id int,
	key text COLLATE "C",			-- JSON; the row with the empty key has the greatest purged clock
	live bool NOT NULL,
	clock bigint NOT NULL,			-- of the write that won
	version bytea NOT NULL,			-- see core/multimaster/row_version.h
	CONSTRAINT versions_pkey PRIMARY KEY (table_id, key)) WITH (fillfactor = 85);
COMMENT ON TABLE quantadb_mm.versions IS 'version vector of each key that has been written';

-- Kinds of message: w = a row, c = a conflict, o = an offer to exchange copies, r = a request for a copy.
CREATE TABLE quantadb_mm.changes (
	origin text NOT NULL,
	target text,					-- NULL means all peers
	kind "char" NOT NULL,
	table_name text NOT NULL,
	sharing text NOT NULL,
	version bytea,
	data jsonb) WITH (vacuum_truncate = false);
ALTER TABLE quantadb_mm.changes ALTER data SET STORAGE EXTERNAL;
COMMENT ON TABLE quantadb_mm.changes IS 'messages to the peers; each is deleted by the transaction that inserts it';

CREATE TABLE quantadb_mm.conflicts (
	table_name text,
	key text COLLATE "C",
	lost_region text,
	lost_at timestamptz,
	lost_row jsonb,
	won_region text NOT NULL,
	won_at timestamptz NOT NULL,
	won_row jsonb,
	detected_at timestamptz NOT NULL,
	PRIMARY KEY (table_name, key, lost_region, lost_at));
COMMENT ON TABLE quantadb_mm.conflicts IS 'writes that lost against a concurrent write';

SELECT pg_catalog.pg_extension_config_dump('quantadb_mm.local', '');
SELECT pg_catalog.pg_extension_config_dump('quantadb_mm.tables', '');
SELECT pg_catalog.pg_extension_config_dump('quantadb_mm.tables_id_seq', '');
SELECT pg_catalog.pg_extension_config_dump('quantadb_mm.versions', '');
SELECT pg_catalog.pg_extension_config_dump('quantadb_mm.conflicts', '');

CREATE FUNCTION quantadb_mm.capture_change() RETURNS trigger
AS 'MODULE_PATHNAME', 'qdb_sql_capture_change' LANGUAGE C;
COMMENT ON FUNCTION quantadb_mm.capture_change() IS 'version a write to a shared table and send it to the peers';

CREATE FUNCTION quantadb_mm.receive_change() RETURNS trigger
AS 'MODULE_PATHNAME', 'qdb_sql_receive_change' LANGUAGE C;
COMMENT ON FUNCTION quantadb_mm.receive_change() IS 'process a message of a peer';
CREATE TRIGGER receive_change BEFORE INSERT ON quantadb_mm.changes FOR EACH ROW EXECUTE FUNCTION quantadb_mm.receive_change();
ALTER TABLE quantadb_mm.changes ENABLE REPLICA TRIGGER receive_change;

CREATE FUNCTION quantadb_mm.rows(name text) RETURNS TABLE (key text, data jsonb, initial_version bytea)
AS 'MODULE_PATHNAME', 'qdb_sql_shared_rows' LANGUAGE C STRICT;
COMMENT ON FUNCTION quantadb_mm.rows(text) IS 'rows of a shared table, independent of session settings';

CREATE FUNCTION quantadb_mm.definition(name text) RETURNS jsonb
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT jsonb_build_object('sharing', t.sharing, 'columns', t.columns) FROM quantadb_mm.tables t WHERE t.name = $1
$$;
COMMENT ON FUNCTION quantadb_mm.definition(text) IS 'what must be equal in all regions that share a table';

-- Messages other than single rows: copies and conflicts.

CREATE FUNCTION quantadb_mm.send_message(target text, kind "char", name text, data jsonb DEFAULT NULL) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	sent tid;
BEGIN
	INSERT INTO quantadb_mm.changes
	SELECT l.region, $1, $2, t.name, t.sharing, NULL, $4 FROM quantadb_mm.tables t, quantadb_mm.local l WHERE t.name = $3
	RETURNING ctid INTO STRICT sent;
	DELETE FROM quantadb_mm.changes WHERE ctid = sent;
END
$$;
COMMENT ON FUNCTION quantadb_mm.send_message(text, "char", text, jsonb) IS 'send a message about a shared table';

CREATE FUNCTION quantadb_mm.offer(target text) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
	LOCK quantadb_mm.tables IN ROW SHARE MODE;
	PERFORM quantadb_mm.send_message(target, 'o', name) FROM quantadb_mm.tables;
END
$$;
COMMENT ON FUNCTION quantadb_mm.offer(text) IS 'offer a peer to exchange copies of all shared tables';

-- Rows and versions are read under one snapshot.  A later write has a greater version, so
-- it does not matter whether it reaches the peer before or after the copy.
CREATE FUNCTION quantadb_mm.send_copy(target text, name text) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET jit = off AS $$
DECLARE
	shared quantadb_mm.tables;
	origin text := (SELECT region FROM quantadb_mm.local);
BEGIN
	SELECT * INTO STRICT shared FROM quantadb_mm.tables t WHERE t.name = $2;
	INSERT INTO quantadb_mm.changes
	SELECT origin, $1, 'w', shared.name, shared.sharing, coalesce(v.version, r.initial_version), coalesce(r.data, v.key::jsonb)
	FROM quantadb_mm.rows(shared.name) r
		FULL JOIN (SELECT * FROM quantadb_mm.versions WHERE table_id = shared.id AND key <> '') v ON v.key = r.key
	WHERE coalesce(v.live, true) = (r.key IS NOT NULL);
	INSERT INTO quantadb_mm.changes
	SELECT origin, $1, 'c', shared.name, shared.sharing, NULL, to_jsonb(c) FROM quantadb_mm.conflicts c WHERE c.table_name = shared.name;
	DELETE FROM quantadb_mm.changes;
END
$$;
COMMENT ON FUNCTION quantadb_mm.send_copy(text, text) IS 'send a peer all rows, deleted keys and conflicts of a shared table';

CREATE FUNCTION quantadb_mm.count_conflict() RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_count_conflict' LANGUAGE C;
COMMENT ON FUNCTION quantadb_mm.count_conflict() IS 'increment the metric of conflicts';

CREATE FUNCTION quantadb_mm.store_conflict(conflict quantadb_mm.conflicts) RETURNS bool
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
CREATE FUNCTION quantadb_mm.record_conflict(table_name text, key text, lost_region text, lost_at timestamptz, lost_row jsonb,
	won_region text, won_at timestamptz, won_row jsonb) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	conflict quantadb_mm.conflicts := (table_name, key, lost_region, lost_at, lost_row, won_region, won_at, won_row, clock_timestamp());
BEGIN
	IF quantadb_mm.store_conflict(conflict) THEN
		PERFORM quantadb_mm.send_message(NULL, 'c', table_name, to_jsonb(conflict));
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.record_conflict(text, text, text, timestamptz, jsonb, text, timestamptz, jsonb)
	IS 'store a conflict that was detected here, and send it to the peers';

CREATE FUNCTION quantadb_mm.receive_message(origin text, kind "char", name text, data jsonb) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
	CASE kind
	WHEN 'c' THEN
		PERFORM quantadb_mm.store_conflict(jsonb_populate_record(NULL::quantadb_mm.conflicts, data));
	WHEN 'o' THEN
		PERFORM quantadb_mm.send_message(origin, 'r', name);
		PERFORM quantadb_mm.send_copy(origin, name);
	WHEN 'r' THEN
		PERFORM quantadb_mm.send_copy(origin, name);
	ELSE
		RAISE protocol_violation USING
			MESSAGE = format('unrecognized message type "%s" from region "%s"', kind, origin),
			HINT = 'Update extension quantadb_multimaster in this region.';
	END CASE;
END
$$;
COMMENT ON FUNCTION quantadb_mm.receive_message(text, "char", text, jsonb) IS 'process a message that is not a row';

-- The clock of a row that predates the sharing of its table is not a time.
CREATE VIEW quantadb_conflicts AS
SELECT table_name, key::jsonb AS key,
	lost_region, CASE WHEN lost_at > '2000-01-02 00:00+00' THEN lost_at END AS lost_at, lost_row,
	won_region, CASE WHEN won_at > '2000-01-02 00:00+00' THEN won_at END AS won_at, won_row, detected_at
FROM quantadb_mm.conflicts;
COMMENT ON VIEW quantadb_conflicts IS 'writes to shared tables that lost against a concurrent write';


-- Peers: the other regions, and the subscription and the replication slot for each.
--
-- The region that adds a peer subscribes to it, and has it create the slot.  Every new slot gets a
-- new name, so that no subscription can continue from a slot that has a gap.
--
-- Functions that take a connection string set log_min_error_statement, because the statement that
-- calls them can contain a password.

DO $$
BEGIN
	IF NOT EXISTS (SELECT FROM pg_catalog.pg_roles WHERE rolname = 'quantadb_peer') THEN
		CREATE ROLE quantadb_peer NOLOGIN;
	END IF;
EXCEPTION WHEN duplicate_object OR unique_violation THEN
	NULL;
END
$$;

CREATE TABLE quantadb_mm.peers (
	name text PRIMARY KEY,
	subscription name NOT NULL,
	slot name NOT NULL,
	local_cluster text NOT NULL,
	peer_cluster text NOT NULL
) USING heap;
COMMENT ON TABLE quantadb_mm.peers IS
	'regions that this region subscribes to, with the cluster IDs of both sides when the slot was created';
SELECT pg_catalog.pg_extension_config_dump('quantadb_mm.peers', '');

CREATE TABLE quantadb_mm.subscribers (name text PRIMARY KEY) USING heap;
COMMENT ON TABLE quantadb_mm.subscribers IS 'regions that have asked this region for a replication slot';

-- Primitives

CREATE FUNCTION quantadb_mm.cluster(OUT id text, OUT name text, OUT async bool)
AS 'MODULE_PATHNAME', 'qdb_sql_peer_cluster' LANGUAGE C;
COMMENT ON FUNCTION quantadb_mm.cluster() IS 'ID, name and durability of this server''s cluster';

CREATE FUNCTION quantadb_mm.raise_level() RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_raise_level' LANGUAGE C;
COMMENT ON FUNCTION quantadb_mm.raise_level() IS 'raise the cluster version to one that records forced switchovers';

CREATE FUNCTION quantadb_mm.conninfo(conninfo text, dbname text, tag text) RETURNS text
AS 'MODULE_PATHNAME', 'qdb_sql_peer_conninfo' LANGUAGE C STRICT;
COMMENT ON FUNCTION quantadb_mm.conninfo(text, text, text) IS 'complete a connection string for a peer';

CREATE FUNCTION quantadb_mm.execute_with(command text, conninfo text) RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_peer_execute' LANGUAGE C STRICT;
COMMENT ON FUNCTION quantadb_mm.execute_with(text, text) IS
	'create or alter a subscription without the connection string in the command''s text';

CREATE FUNCTION quantadb_mm.mark_wal() RETURNS pg_lsn
AS 'MODULE_PATHNAME', 'qdb_sql_peer_mark_wal' LANGUAGE C;
COMMENT ON FUNCTION quantadb_mm.mark_wal() IS 'write and flush an empty WAL record, and return its end';

CREATE FUNCTION quantadb_mm.query(peer text, conninfo text, query text, timeout_ms int DEFAULT 0) RETURNS SETOF text
AS 'MODULE_PATHNAME', 'qdb_sql_peer_query' LANGUAGE C STRICT;
COMMENT ON FUNCTION quantadb_mm.query(text, text, text, int) IS 'first column of a query on the primary that a connection string leads to';

CREATE FUNCTION quantadb_mm.query_on_abort(peer text, conninfo text, query text) RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_peer_query_on_abort' LANGUAGE C STRICT;
COMMENT ON FUNCTION quantadb_mm.query_on_abort(text, text, text) IS 'run a query on a peer if this transaction is rolled back';

-- This region

CREATE FUNCTION quantadb_mm.region_name() RETURNS text
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT coalesce((SELECT region FROM quantadb_mm.local), nullif(current_setting('quantadb.region', true), ''),
		(quantadb_mm.cluster()).name)
$$;
COMMENT ON FUNCTION quantadb_mm.region_name() IS 'the name that this region has or would get; writes nothing';

CREATE FUNCTION quantadb_local_region() RETURNS text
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
COMMENT ON FUNCTION quantadb_local_region() IS
	'name of this region; fixed at first use from quantadb.region, or else from the name of the cluster';

CREATE FUNCTION quantadb_mm.check_cluster() RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
	IF pg_is_in_recovery() THEN
		RAISE read_only_sql_transaction USING MESSAGE = 'this node is not the primary', HINT = 'Connect to the primary of this region.';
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
COMMENT ON FUNCTION quantadb_mm.check_cluster() IS 'raise an error unless this server can take part in multi-master replication';

CREATE FUNCTION quantadb_mm.label(region text) RETURNS text
LANGUAGE sql IMMUTABLE STRICT SET search_path = pg_catalog, pg_temp AS $$
	SELECT 'peer_' || left(regexp_replace(lower(region COLLATE "C"), '[^a-z0-9]', '_', 'g'), 32) || '_' ||
		left(encode(sha256(convert_to(region, 'UTF8')), 'hex'), 6)
$$;
COMMENT ON FUNCTION quantadb_mm.label(text) IS 'the part of slot and subscription names that stands for a region';

CREATE VIEW quantadb_mm.slots AS
	SELECT r.name AS region, s.slot_name, s.active_pid, s.restart_lsn, s.confirmed_flush_lsn,
		s.wal_status IS NOT DISTINCT FROM 'lost' OR to_jsonb(s) ->> 'invalidation_reason' IS NOT NULL AS lost,
		s.active AND s.confirmed_flush_lsn IS NOT NULL AS connected
	FROM quantadb_mm.subscribers r
	JOIN pg_catalog.pg_replication_slots s ON left(s.slot_name, -9) = quantadb_mm.label(r.name) AND s.database = current_database();
COMMENT ON VIEW quantadb_mm.slots IS 'the replication slots from which other regions read';

-- What a peer calls.  Its role needs only membership in quantadb_peer.

CREATE FUNCTION quantadb_mm.describe() RETURNS jsonb
LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
	SELECT jsonb_build_object(
		'region', quantadb_mm.region_name(),
		'cluster', c.id,
		'async', c.async,
		'encoding', current_setting('server_encoding'),
		'peers', (SELECT coalesce(jsonb_agg(name ORDER BY name), '[]') FROM quantadb_mm.peers),
		'tables', (SELECT coalesce(jsonb_object_agg(name, quantadb_mm.definition(name)), '{}') FROM quantadb_mm.tables),
		'added', (SELECT coalesce(jsonb_object_agg(name, added), '{}') FROM quantadb_mm.tables),
		'slots', (SELECT coalesce(jsonb_object_agg(region, jsonb_build_object('name', slot_name, 'lost', lost,
			'connected', connected, 'lag_bytes', greatest(pg_current_wal_flush_lsn() - confirmed_flush_lsn, 0))), '{}')
			FROM quantadb_mm.slots))
	FROM quantadb_mm.cluster() c
$$;
COMMENT ON FUNCTION quantadb_mm.describe() IS 'this region''s name, cluster, peers, shared tables and slots';

CREATE FUNCTION quantadb_mm.drop_slots(subscriber text, only_slot name DEFAULT NULL) RETURNS void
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
CREATE FUNCTION quantadb_mm.accept(subscriber text) RETURNS void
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

CREATE FUNCTION quantadb_mm.offer_to(subscriber text) RETURNS void
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
	PERFORM quantadb_mm.offer(subscriber);
END
$$;
COMMENT ON FUNCTION quantadb_mm.offer_to(text) IS 'start the exchange of all shared tables with a region that has a new slot';

CREATE FUNCTION quantadb_mm.attach(slot name, cluster text) RETURNS void
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
	IF cluster <> (quantadb_mm.cluster()).id THEN
		RAISE object_not_in_prerequisite_state USING
			MESSAGE = 'the peer can lack changes after a restore, recovery or forced switchover; call quantadb_resync_peer()';
	END IF;
	IF NOT EXISTS (SELECT FROM quantadb_mm.slots WHERE slot_name = slot AND NOT lost) THEN
		RAISE object_not_in_prerequisite_state USING
			MESSAGE = format('the peer has given up replication slot "%s"; call quantadb_resync_peer() or quantadb_remove_peer()', slot);
	END IF;
	PERFORM pg_terminate_backend(active_pid, 5000) FROM quantadb_mm.slots WHERE slot_name = slot AND active_pid IS NOT NULL;
END
$$;
COMMENT ON FUNCTION quantadb_mm.attach(name, text) IS 'check and free a slot for an apply worker that is about to connect';

CREATE FUNCTION quantadb_mm.mark() RETURNS jsonb
LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
	SELECT jsonb_build_object('lsn', quantadb_mm.mark_wal(),
		'peers', (SELECT coalesce(jsonb_agg(name), '[]') FROM quantadb_mm.peers),
		'slots', (SELECT coalesce(jsonb_object_agg(region, slot_name), '{}') FROM quantadb_mm.slots WHERE NOT lost),
		'connected', (SELECT coalesce(bool_and(connected), true) FROM quantadb_mm.slots))
$$;
COMMENT ON FUNCTION quantadb_mm.mark() IS 'a WAL position after all commits so far, and the slots that have to reach it';

CREATE FUNCTION quantadb_mm.behind(mark jsonb) RETURNS text
LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
	SELECT min(m.key) FROM jsonb_each_text(mark -> 'slots') m
	WHERE NOT EXISTS (SELECT FROM quantadb_mm.slots
		WHERE slot_name = m.value AND NOT lost AND confirmed_flush_lsn >= (mark ->> 'lsn')::pg_lsn)
$$;
COMMENT ON FUNCTION quantadb_mm.behind(jsonb) IS 'a region that has not yet applied everything before the mark; null if there is none';

-- Calling a peer

CREATE FUNCTION quantadb_mm.conninfo_of(peer text) RETURNS text
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	result text;
BEGIN
	SELECT s.subconninfo INTO result FROM quantadb_mm.peers p
	LEFT JOIN pg_subscription s ON s.subname = p.subscription AND s.subdbid = (SELECT oid FROM pg_database WHERE datname = current_database())
	WHERE p.name = peer;
	IF NOT FOUND THEN
		RAISE undefined_object USING MESSAGE = format('peer "%s" does not exist', peer), HINT = 'The view quantadb_peers lists the peers.';
	ELSIF result IS NULL THEN
		RAISE undefined_object USING MESSAGE = format('the subscription to peer "%s" has been dropped', peer),
			HINT = 'Call quantadb_add_peer() again, or quantadb_remove_peer().';
	END IF;
	RETURN result;
END
$$;
COMMENT ON FUNCTION quantadb_mm.conninfo_of(text) IS 'the connection string of a peer, which is stored only in its subscription';

CREATE FUNCTION quantadb_mm.ask(peer text, query text, timeout_ms int DEFAULT 0) RETURNS SETOF text
LANGUAGE sql STRICT SET search_path = pg_catalog, pg_temp AS $$
	SELECT * FROM quantadb_mm.query(peer, quantadb_mm.conninfo_of(peer), query, timeout_ms)
$$;
COMMENT ON FUNCTION quantadb_mm.ask(text, text, int) IS 'first column of a query on the primary of a peer';

CREATE FUNCTION quantadb_mm.differing_table(theirs jsonb) RETURNS text
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT min(t.key) FROM jsonb_each(theirs -> 'tables') t WHERE t.value <> quantadb_mm.definition(t.key)
$$;
COMMENT ON FUNCTION quantadb_mm.differing_table(jsonb) IS 'a table that a peer shares too, but with another definition';

CREATE FUNCTION quantadb_mm.differing_default(theirs jsonb) RETURNS text
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT min(format('column "%s" of shared table %s', c.key, t.name))
	FROM quantadb_mm.tables t, jsonb_each(t.added) c WHERE c.value <> theirs -> 'added' -> t.name -> c.key
$$;
COMMENT ON FUNCTION quantadb_mm.differing_default(jsonb) IS 'a column that a peer has added too, but with another default';

CREATE FUNCTION quantadb_mm.check_peer(peer text, conninfo text) RETURNS jsonb
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	theirs jsonb;
	differing text;
BEGIN
	BEGIN
		theirs := quantadb_mm.query(peer, conninfo, 'SELECT quantadb_mm.describe()', 60000);
	EXCEPTION WHEN invalid_schema_name THEN
		RAISE object_not_in_prerequisite_state USING MESSAGE = format('peer "%s" lacks the extension quantadb_multimaster', peer),
			HINT = 'Run CREATE EXTENSION quantadb_multimaster in that database first.';
	WHEN insufficient_privilege THEN
		RAISE insufficient_privilege USING MESSAGE = SQLERRM,
			HINT = 'On the peer, the role in the connection string needs the REPLICATION attribute and membership in quantadb_peer.';
	END;
	IF theirs ->> 'region' = quantadb_mm.region_name() THEN
		RAISE invalid_parameter_value USING MESSAGE = format('the connection string leads to a region named "%s", like this one', theirs ->> 'region'),
			HINT = 'Each region needs a name of its own. Set quantadb.region before you first use quantadb_multimaster.';
	ELSIF theirs ->> 'region' IS DISTINCT FROM peer THEN
		RAISE invalid_parameter_value USING
			MESSAGE = format('the connection string leads to %s, not to "%s"',
				coalesce('region "' || (theirs ->> 'region') || '"', 'a server without a region'), peer),
			HINT = 'Use the name that quantadb_local_region() returns on the peer.';
	ELSIF theirs ->> 'encoding' <> current_setting('server_encoding') THEN
		RAISE feature_not_supported USING
			MESSAGE = format('the database of peer "%s" has encoding %s, but this one has %s', peer, theirs ->> 'encoding', current_setting('server_encoding')),
			HINT = 'Use the same encoding in all regions.';
	END IF;
	differing := quantadb_mm.differing_table(theirs);
	IF differing IS NOT NULL THEN
		RAISE invalid_table_definition USING MESSAGE = format('shared table %s differs on peer "%s"', differing, peer),
			DETAIL = format('Here it is %s. On the peer it is %s.', quantadb_mm.definition(differing), theirs -> 'tables' -> differing),
			HINT = 'Give the table the same columns, key and kind in both regions.';
	END IF;
	RETURN theirs;
END
$$;
COMMENT ON FUNCTION quantadb_mm.check_peer(text, text) IS 'describe a peer; raise an error unless it can replicate with this region';

CREATE FUNCTION quantadb_mm.unsubscribe(peer text) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	old name;
BEGIN
	DELETE FROM quantadb_mm.peers WHERE name = peer RETURNING subscription INTO old;
	IF EXISTS (SELECT FROM pg_subscription s JOIN pg_database d ON d.oid = s.subdbid WHERE subname = old AND datname = current_database()) THEN
		EXECUTE format('ALTER SUBSCRIPTION %I DISABLE', old);
		EXECUTE format('ALTER SUBSCRIPTION %I SET (slot_name = NONE)', old);
		EXECUTE format('DROP SUBSCRIPTION %I', old);
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.unsubscribe(text) IS 'drop the subscription to a peer without contacting it';

-- Creating a slot waits for the peer's open transactions.  Two regions that add each other at the
-- same time would wait for each other if they had written anything, so all local writes come last.
CREATE FUNCTION quantadb_mm.subscribe(peer text, conninfo text, theirs jsonb) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	here text := quantadb_mm.region_name();
	cluster text := (quantadb_mm.cluster()).id;
	slot name := quantadb_mm.label(here) || '_' || left(gen_random_uuid()::text, 8);
	subscription name := 'quantadb_' || quantadb_mm.label(peer);
BEGIN
	PERFORM quantadb_mm.query(peer, conninfo, format('SELECT quantadb_mm.accept(%L)', here));
	PERFORM quantadb_mm.query(peer, conninfo, format('SELECT quantadb_mm.drop_slots(%L)', here));
	PERFORM quantadb_mm.query_on_abort(peer, conninfo, format('SELECT quantadb_mm.drop_slots(%L, %L)', here, slot));
	PERFORM quantadb_mm.query(peer, conninfo, format('SELECT pg_create_logical_replication_slot(%L, ''pgoutput'')', slot));
	PERFORM quantadb_mm.query(peer, conninfo, format('SELECT quantadb_mm.offer_to(%L)', here));

	PERFORM @extschema@.quantadb_local_region();
	PERFORM quantadb_mm.unsubscribe(peer);
	INSERT INTO quantadb_mm.peers VALUES (peer, subscription, slot, cluster, theirs ->> 'cluster');
	PERFORM quantadb_mm.execute_with(
		format('CREATE SUBSCRIPTION %I CONNECTION '''' PUBLICATION quantadb_changes '
			'WITH (create_slot = false, slot_name = %L, copy_data = false, streaming = off, origin = any)', subscription, slot),
		quantadb_mm.conninfo(conninfo, current_database(), concat_ws(' ', cluster, theirs ->> 'cluster', slot)));
END
$$;
COMMENT ON FUNCTION quantadb_mm.subscribe(text, text, jsonb) IS 'subscribe to a peer from a new slot, and start the exchange of all shared tables';

CREATE FUNCTION quantadb_mm.resubscribe(peer text) RETURNS void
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

CREATE FUNCTION quantadb_mm.why_resync(peer quantadb_mm.peers, theirs jsonb) RETURNS text
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT CASE
		WHEN peer.local_cluster <> (quantadb_mm.cluster()).id THEN 'this region can lack changes after a restore, recovery or forced switchover'
		WHEN peer.peer_cluster <> theirs ->> 'cluster' THEN 'the peer can lack changes after a restore, recovery or forced switchover'
		WHEN theirs IS NOT NULL AND (slot ->> 'name' IS DISTINCT FROM peer.slot OR (slot ->> 'lost')::bool)
			THEN 'the peer has given up the replication slot of this region'
	END
	FROM (SELECT theirs -> 'slots' -> quantadb_mm.region_name()) s (slot)
$$;
COMMENT ON FUNCTION quantadb_mm.why_resync(quantadb_mm.peers, jsonb) IS 'why the subscription to a peer cannot continue; null if it can';

CREATE FUNCTION quantadb_mm.check_caller(name text) RETURNS void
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

-- The public functions

CREATE FUNCTION quantadb_add_peer(name text, conninfo text) RETURNS void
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
		RAISE duplicate_object USING MESSAGE = format('another region named "%s" is connected to peer "%s"', here, name),
			HINT = 'Each region needs a name of its own. If this region replaces the other one, call quantadb_remove_peer() on the peer first.';
	ELSIF known.name IS NOT NULL AND quantadb_mm.why_resync(known, theirs) IS NULL AND EXISTS (
			SELECT FROM pg_subscription s JOIN pg_database d ON d.oid = s.subdbid
			WHERE subname = known.subscription AND datname = current_database()) THEN
		PERFORM quantadb_mm.execute_with(format('ALTER SUBSCRIPTION %I CONNECTION ''''', known.subscription),
			quantadb_mm.conninfo(conninfo, current_database(), concat_ws(' ', known.local_cluster, known.peer_cluster, known.slot)));
		RAISE NOTICE 'peer "%" already exists, replacing its connection string', name;
	ELSE
		PERFORM quantadb_mm.subscribe(name, conninfo, theirs);
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_add_peer(text, text) IS
	'receive the changes of another region, or change its connection string; call it in both regions';

CREATE FUNCTION quantadb_resync_peer(name text) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	here text := quantadb_mm.region_name();
BEGIN
	PERFORM quantadb_mm.check_caller(name);
	PERFORM quantadb_mm.check_cluster();

	-- The peer goes first: it creates a slot here, which would wait for this transaction if that had written.
	IF pg_current_xact_id_if_assigned() IS NOT NULL THEN
		RAISE active_sql_transaction USING MESSAGE = 'cannot resynchronize a peer in a transaction that has written',
			HINT = 'Call quantadb_resync_peer() in a transaction of its own, for one peer at a time.';
	END IF;
	IF quantadb_mm.check_peer(name, quantadb_mm.conninfo_of(name)) -> 'peers' ? here THEN
		PERFORM quantadb_mm.ask(name, format('SELECT quantadb_mm.resubscribe(%L)', here));
	END IF;
	PERFORM quantadb_mm.resubscribe(name);
END
$$;
COMMENT ON FUNCTION quantadb_resync_peer(text) IS
	'restart replication with a peer in both directions, and merge all shared tables';

CREATE FUNCTION quantadb_remove_peer(name text) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	known quantadb_mm.peers;
	conninfo text;
BEGIN
	PERFORM quantadb_mm.check_caller(name);
	LOCK quantadb_mm.peers IN SHARE ROW EXCLUSIVE MODE;
	SELECT * INTO known FROM quantadb_mm.peers p WHERE p.name = quantadb_remove_peer.name;
	IF NOT FOUND AND NOT EXISTS (SELECT FROM quantadb_mm.slots WHERE region = name) THEN
		RAISE undefined_object USING MESSAGE = format('peer "%s" does not exist', name), HINT = 'The view quantadb_peers lists the peers.';
	END IF;

	-- A restored copy of a region must not take the slot from the original.
	IF split_part(known.local_cluster, '/', 1) = split_part((quantadb_mm.cluster()).id, '/', 1) THEN
		BEGIN
			PERFORM quantadb_mm.ask(name, format('SELECT quantadb_mm.drop_slots(%L, %L)', quantadb_mm.region_name(), known.slot), 20000);
		EXCEPTION WHEN OTHERS THEN
			RAISE WARNING 'could not drop the replication slot of this region on peer "%"', name USING DETAIL = SQLERRM,
				HINT = format('If the peer returns, run SELECT quantadb_remove_peer(%L) there.', quantadb_mm.region_name());
		END;
	END IF;
	PERFORM quantadb_mm.unsubscribe(name);
	PERFORM quantadb_mm.drop_slots(name);
	DELETE FROM quantadb_mm.subscribers s WHERE s.name = quantadb_remove_peer.name;
END
$$;
COMMENT ON FUNCTION quantadb_remove_peer(text) IS 'stop replication with another region, even if it is unreachable; call it in both regions';

-- Waiting

CREATE FUNCTION quantadb_mm.ask_region(region text, expression text, deadline timestamptz) RETURNS text
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	result text;
BEGIN
	IF region = quantadb_mm.region_name() THEN
		EXECUTE 'SELECT ' || expression INTO result;
		RETURN result;
	END IF;
	RETURN quantadb_mm.ask(region, 'SELECT ' || expression,
		least(greatest(1000 * (extract(epoch FROM deadline) - extract(epoch FROM clock_timestamp())), 1000), 20000)::int);
END
$$;
COMMENT ON FUNCTION quantadb_mm.ask_region(text, text, timestamptz) IS 'evaluate an expression in this region or on a peer';

CREATE FUNCTION quantadb_mm.mark_regions(deadline timestamptz) RETURNS jsonb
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
			RAISE object_not_in_prerequisite_state USING MESSAGE = format('region "%s" replicates with "%s", which is not a peer of this region', region, other),
				HINT = 'Every region must be a peer of every other one. Call quantadb_add_peer() or quantadb_remove_peer().';
		END IF;
		SELECT min(r) INTO other FROM unnest(regions) r WHERE r <> region AND NOT mark -> 'slots' ? r;
		IF other IS NOT NULL THEN
			RAISE object_not_in_prerequisite_state USING MESSAGE = format('region "%s" does not receive the changes of region "%s"', other, region),
				DETAIL = 'It has not added that peer, or its replication slot has been given up.',
				HINT = format('In region "%s", see why_not in quantadb_peers, and call quantadb_add_peer() or quantadb_resync_peer().', other);
		END IF;
		marks := marks || jsonb_build_object(region, mark);
	END LOOP;
	RETURN marks;
END
$$;
COMMENT ON FUNCTION quantadb_mm.mark_regions(timestamptz) IS 'mark the WAL of every region; raise an error unless all replicate with each other';

-- In one round, every region marks its WAL and waits until all its slots have confirmed the mark.  A
-- subscriber confirms a message only when its quorum has the transaction that applied it, and with
-- it any copy or conflict that it wrote in answer.  The next round delivers those.  The longest
-- chain is an offer, its answer with a request, the answer to that, and the conflicts found in it.
CREATE FUNCTION quantadb_wait_for_peers(timeout interval DEFAULT '1 min') RETURNS void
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
		RAISE read_only_sql_transaction USING MESSAGE = 'this node is not the primary', HINT = 'Connect to the primary of this region.';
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
					laggard := quantadb_mm.ask_region(region, format('quantadb_mm.behind(%L)', marks -> region), deadline);
					EXIT WHEN laggard IS NULL;
					obstacle := format('Region "%s" has not applied all changes of region "%s".', laggard, region);
					EXIT round WHEN clock_timestamp() >= deadline;
					PERFORM pg_sleep(0.02);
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
			GET STACKED DIAGNOSTICS cause = PG_EXCEPTION_DETAIL;
			obstacle := concat_ws(E'\n', format('Could not reach %s.', SQLERRM), nullif(cause, ''));
			PERFORM pg_sleep(0.2);
		END;
	END LOOP;
END
$$;
COMMENT ON FUNCTION quantadb_wait_for_peers(interval) IS
	'wait until every region has applied what every region had committed at the call, including initial copies';

-- The view

CREATE FUNCTION quantadb_mm.diagnose(peer text, theirs jsonb, failure text, OUT state text, OUT why_not text)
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
		(2, 'incomplete', CASE WHEN enabled IS NULL THEN 'this region does not subscribe to the peer; call quantadb_add_peer() or quantadb_remove_peer() here' END),
		(3, 'needs resync', resync || '; call quantadb_resync_peer()'),
		(4, 'disabled', CASE WHEN NOT enabled THEN format('subscription "%s" is disabled', known.subscription) END),
		(5, 'unreachable', failure),
		(6, 'incomplete', CASE WHEN NOT theirs -> 'peers' ? here THEN 'the peer does not subscribe to this region; call quantadb_add_peer() there' END),
		(7, 'incomplete', 'the peer replicates with region "' || only_there || '", which is not a peer of this region'),
		(8, 'incomplete', 'the peer has not added region "' || only_here || '"'),
		(9, 'disconnected', CASE WHEN NOT (theirs -> 'slots' -> here ->> 'connected')::bool
			THEN 'this region is not receiving changes; if that lasts, see the log of this node' END),
		(10, 'disconnected', CASE WHEN NOT outgoing.connected THEN 'the peer is not receiving changes; if that lasts, see the log of its primary' END),
		(11, 'streaming', 'shared table ' || quantadb_mm.differing_table(theirs) || ' has another definition on the peer'),
		(12, 'streaming', quantadb_mm.differing_default(theirs) || ' was added with another default on the peer, so rows can differ'),
		(13, 'streaming', (SELECT 'table ' || min(name) || ' is not shared on the peer' FROM quantadb_mm.tables WHERE NOT theirs -> 'tables' ? name)),
		(14, 'streaming', (SELECT 'table ' || min(t) || ' is shared only on the peer' FROM jsonb_object_keys(theirs -> 'tables') t
			WHERE t NOT IN (SELECT name FROM quantadb_mm.tables))),
		(15, 'streaming', CASE WHEN (quantadb_mm.cluster()).async THEN 'this region has durability "async", so a failover can lose acknowledged writes' END),
		(16, 'streaming', CASE WHEN (theirs ->> 'async')::bool THEN 'the peer has durability "async", so a failover can lose acknowledged writes' END)
	) reasons (rank, s, w) WHERE w IS NOT NULL ORDER BY rank LIMIT 1;
	state := coalesce(state, 'streaming');
END
$$;
COMMENT ON FUNCTION quantadb_mm.diagnose(text, jsonb, text) IS 'the state of a peer, and the most urgent problem';

CREATE FUNCTION quantadb_mm.get_peers() RETURNS TABLE (name text, state text, send_lag_bytes bigint, receive_lag_bytes bigint,
	lag_ms bigint, last_received timestamptz, wal_kept_bytes bigint, apply_errors bigint, slot name, subscription name, why_not text)
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	theirs jsonb;
	failure text;
	wal_end pg_lsn;
	subscription_id oid;
BEGIN
	FOR name IN SELECT p.name FROM quantadb_mm.peers p UNION SELECT region FROM quantadb_mm.slots ORDER BY 1 LOOP
		SELECT s.subname, s.oid INTO subscription, subscription_id
		FROM quantadb_mm.peers p JOIN pg_subscription s ON s.subname = p.subscription JOIN pg_database d ON d.oid = s.subdbid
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
		SELECT s.slot_name, wal_end - least(s.confirmed_flush_lsn, wal_end), CASE WHEN s.lost THEN 0 ELSE wal_end - least(s.restart_lsn, wal_end) END,
			1000 * extract(epoch FROM r.replay_lag)
		INTO slot, send_lag_bytes, wal_kept_bytes, lag_ms
		FROM quantadb_mm.slots s LEFT JOIN pg_stat_replication r ON r.pid = s.active_pid WHERE s.region = name ORDER BY s.lost;
		last_received := (SELECT max(last_msg_receipt_time) FROM pg_stat_subscription WHERE subid = subscription_id AND received_lsn IS NOT NULL);
		apply_errors := (SELECT apply_error_count FROM pg_stat_subscription_stats WHERE subid = subscription_id);
		RETURN NEXT;
	END LOOP;
END
$$;
COMMENT ON FUNCTION quantadb_mm.get_peers() IS 'rows of the view quantadb_peers';

CREATE VIEW quantadb_peers AS SELECT * FROM quantadb_mm.get_peers();
COMMENT ON VIEW quantadb_peers IS 'one row per other region; asks each of them, for up to 5 seconds';
COMMENT ON COLUMN quantadb_peers.name IS 'name of the peer''s region';
COMMENT ON COLUMN quantadb_peers.state IS 'streaming, disconnected, unreachable, disabled, incomplete, needs resync or standby';
COMMENT ON COLUMN quantadb_peers.send_lag_bytes IS 'WAL of this region that the peer has not confirmed';
COMMENT ON COLUMN quantadb_peers.receive_lag_bytes IS 'WAL of the peer that this region has not confirmed';
COMMENT ON COLUMN quantadb_peers.lag_ms IS 'time that the peer took to apply a recent commit of this region';
COMMENT ON COLUMN quantadb_peers.last_received IS 'when the apply worker last received a message from the peer';
COMMENT ON COLUMN quantadb_peers.wal_kept_bytes IS 'WAL that this region retains for the peer';
COMMENT ON COLUMN quantadb_peers.apply_errors IS 'errors of the apply worker on this node';
COMMENT ON COLUMN quantadb_peers.slot IS 'replication slot in this region from which the peer reads';
COMMENT ON COLUMN quantadb_peers.subscription IS 'subscription in this region that reads from the peer';
COMMENT ON COLUMN quantadb_peers.why_not IS 'the most urgent problem with this peer; null if there is none';

REVOKE ALL ON ALL FUNCTIONS IN SCHEMA quantadb_mm FROM PUBLIC;
REVOKE ALL ON FUNCTION quantadb_add_peer(text, text), quantadb_resync_peer(text), quantadb_remove_peer(text),
	quantadb_wait_for_peers(interval) FROM PUBLIC;
GRANT SELECT ON quantadb_peers TO pg_monitor;
GRANT EXECUTE ON FUNCTION quantadb_mm.get_peers() TO pg_monitor;
GRANT USAGE ON SCHEMA quantadb_mm TO quantadb_peer;
GRANT EXECUTE ON FUNCTION quantadb_mm.describe(), quantadb_mm.drop_slots(text, name), quantadb_mm.accept(text),
	quantadb_mm.offer_to(text), quantadb_mm.attach(name, text), quantadb_mm.mark(), quantadb_mm.behind(jsonb),
	quantadb_mm.resubscribe(text) TO quantadb_peer;

-- What a table must be like, so that its copies in all regions converge.

CREATE FUNCTION quantadb_mm.column_names(relation oid, numbers int2[]) RETURNS text[]
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT coalesce(array_agg(a.attname::text ORDER BY n.position), '{}')
	FROM unnest($2) WITH ORDINALITY n (attnum, position) JOIN pg_attribute a ON a.attrelid = $1 AND a.attnum = n.attnum
$$;
COMMENT ON FUNCTION quantadb_mm.column_names(oid, int2[]) IS 'names of the columns with these numbers';

CREATE FUNCTION quantadb_mm.key_of(relation oid) RETURNS text[]
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT quantadb_mm.column_names($1, conkey) FROM pg_constraint WHERE conrelid = $1 AND contype = 'p'
$$;
COMMENT ON FUNCTION quantadb_mm.key_of(oid) IS 'columns of the primary key, or NULL';

CREATE FUNCTION quantadb_mm.columns_of(relation oid) RETURNS jsonb
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT coalesce(jsonb_object_agg(attname, format_type(atttypid, atttypmod)), '{}')
	FROM pg_attribute WHERE attrelid = $1 AND attnum > 0 AND NOT attisdropped AND attgenerated = ''
$$;
COMMENT ON FUNCTION quantadb_mm.columns_of(oid) IS 'names and types of the columns that are replicated';

-- Versions are found by the text of the key, so equal keys must have equal text.  B-tree
-- support function 4 exists for the types whose equal values are identical.
CREATE FUNCTION quantadb_mm.key_obstacles(t quantadb_mm.tables) RETURNS TABLE (reason text, hint text)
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
				ELSE NOT EXISTS (SELECT FROM pg_amproc WHERE amprocfamily = c.opcfamily AND amproclefttype = c.opcintype AND amprocnum = 4) END
		UNION ALL
		SELECT format('key column "%s" is a generated column', a.attname), 'Use ordinary columns in the primary key.'
		WHERE a.attgenerated <> ''
		UNION ALL
		SELECT format('key column "%s" takes its values from a sequence, which gives the same values in every region', a.attname),
			'Use uuid keys, or add a region column to the key and share the table as "owned".'
		WHERE t.kind = 'latest' AND (a.attidentity <> '' OR EXISTS (
			SELECT FROM pg_attrdef d WHERE d.adrelid = t.relation AND d.adnum = a.attnum AND pg_get_expr(d.adbin, d.adrelid) ~ '\mnextval\('))
	) o
	WHERE i.indrelid = t.relation AND i.indisprimary
	UNION ALL
	SELECT format('column "%s" is not in its primary key', t.region_column), 'The column that names the owning region must be part of the primary key.'
	WHERE t.region_column <> ALL (t.key)
	UNION ALL
	SELECT format('column "%s" cannot hold the name of a region', a.attname), 'Use type text or varchar, or an enum.'
	FROM pg_attribute a JOIN pg_type y ON y.oid = a.atttypid
	WHERE a.attrelid = t.relation AND a.attname = t.region_column AND (y.typcategory NOT IN ('S', 'E') OR y.oid = 'bpchar'::regtype)
$$;
COMMENT ON FUNCTION quantadb_mm.key_obstacles(quantadb_mm.tables) IS 'why the primary key is unsuitable';

CREATE FUNCTION quantadb_mm.constraint_obstacles(t quantadb_mm.tables) RETURNS TABLE (reason text, hint text)
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT format('index "%s" enforces a constraint that writes in two regions could violate', c.relname),
		CASE WHEN t.kind = 'owned' AND i.indisunique THEN format('Add column "%s" to the index, or drop the index.', t.region_column)
			ELSE 'Drop the constraint or index. Only the primary key can be unique across regions.' END
	FROM pg_index i JOIN pg_class c ON c.oid = i.indexrelid
	WHERE i.indrelid = t.relation AND (i.indisexclusion OR i.indisunique AND NOT i.indisprimary
		AND (t.region_column = ANY (quantadb_mm.column_names(t.relation, (i.indkey::int2[])[:i.indnkeyatts - 1]))) IS NOT TRUE)
	UNION ALL
	SELECT format('constraint "%s" is deferrable', conname), 'Make the constraint NOT DEFERRABLE.'
	FROM pg_constraint WHERE conrelid = t.relation AND contype IN ('p', 'u') AND condeferrable
	UNION ALL
	-- One of the two tables is shared first, so the other one may still be local.
	SELECT format('foreign key "%s" could be violated by a write in another region', f.conname),
		'Drop the foreign key. It is allowed only between owned tables, if it includes their region columns.'
	FROM pg_constraint f
		LEFT JOIN quantadb_mm.tables other ON other.relation = CASE f.conrelid WHEN t.relation THEN f.confrelid ELSE f.conrelid END,
		LATERAL (SELECT quantadb_mm.column_names(f.conrelid, f.conkey), quantadb_mm.column_names(f.confrelid, f.confkey)) k (referencing, referenced)
	WHERE f.contype = 'f' AND t.relation IN (f.conrelid, f.confrelid) AND NOT EXISTS (
		SELECT FROM unnest(k.referencing, k.referenced) pair (referencing, referenced)
		WHERE (f.conrelid <> t.relation OR pair.referencing = t.region_column)
			AND (f.confrelid <> t.relation OR pair.referenced = t.region_column)
			AND (other.id IS NULL OR other.region_column = CASE f.conrelid WHEN other.relation THEN pair.referencing ELSE pair.referenced END))
$$;
COMMENT ON FUNCTION quantadb_mm.constraint_obstacles(quantadb_mm.tables) IS 'constraints that cannot hold across regions';

CREATE FUNCTION quantadb_mm.counter_obstacles(t quantadb_mm.tables) RETURNS TABLE (reason text, hint text)
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT format('counter "%s" is not a bigint NOT NULL column outside the primary key', n.name),
		'Declare the column as bigint NOT NULL DEFAULT 0.'
	FROM unnest(t.counters) n (name)
	WHERE n.name = ANY (t.key) OR NOT EXISTS (
		SELECT FROM pg_attribute WHERE attrelid = t.relation AND attname = n.name AND atttypid = 'int8'::regtype AND attnotnull AND attgenerated = '')
	UNION ALL
	SELECT format('constraint "%s" limits a counter', conname),
		'Drop the constraint. Increments in several regions can exceed any limit that each of them respects.'
	FROM pg_constraint WHERE conrelid = t.relation AND contype = 'c' AND quantadb_mm.column_names(conrelid, conkey) && t.counters
$$;
COMMENT ON FUNCTION quantadb_mm.counter_obstacles(quantadb_mm.tables) IS 'why the counters are unsuitable';

CREATE FUNCTION quantadb_mm.table_obstacles(t quantadb_mm.tables) RETURNS TABLE (reason text, hint text)
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT 'it is not an ordinary table', CASE relkind WHEN 'p' THEN 'Share each partition instead.' ELSE 'Share the tables that hold the data.' END
	FROM pg_class WHERE oid = t.relation AND relkind <> 'r'
	UNION ALL
	SELECT 'it is temporary or unlogged', 'Use a logged table.' FROM pg_class WHERE oid = t.relation AND relpersistence <> 'p'
	UNION ALL
	SELECT 'it is a system table', 'Share only your own tables.'
	FROM pg_class WHERE oid = t.relation AND relnamespace IN ('pg_catalog'::regnamespace, 'quantadb_mm'::regnamespace)
	UNION ALL
	SELECT format('table %s inherits from it', inhrelid::regclass), 'Share only tables without children.' FROM pg_inherits WHERE inhparent = t.relation
	UNION ALL
	SELECT format('column "%s" is GENERATED ALWAYS AS IDENTITY, so it cannot take the value of another region', attname),
		'Make the column GENERATED BY DEFAULT.'
	FROM pg_attribute WHERE attrelid = t.relation AND attidentity = 'a' AND NOT attisdropped AND attname <> ALL (t.key)
	UNION ALL
	SELECT CASE WHEN ours THEN format('its trigger "%s" must always be enabled', tgname)
			ELSE format('trigger "%s" would also fire for the changes of other regions', tgname) END,
		CASE WHEN ours THEN 'Enable and disable your own triggers by name, or set session_replication_role to replica.'
			ELSE 'Use ENABLE TRIGGER instead of ENABLE ALWAYS or ENABLE REPLICA.' END
	FROM pg_trigger JOIN pg_proc p ON p.oid = tgfoid, LATERAL (SELECT p.pronamespace = 'quantadb_mm'::regnamespace) o (ours)
	WHERE tgrelid = t.relation AND CASE WHEN ours THEN tgenabled <> 'A' ELSE tgenabled IN ('A', 'R') END
	UNION ALL
	SELECT format('its trigger "%s" would be renamed', name), 'Leave the triggers of QuantaDB as they are.'
	FROM unnest('{quantadb_capture, quantadb_no_truncate}'::text[]) name
	WHERE t.id IS NOT NULL AND NOT EXISTS (SELECT FROM pg_trigger WHERE tgrelid = t.relation AND tgname = name)
	UNION ALL
	SELECT format('it has rule "%s"', rulename), 'Replace the rule with a trigger.' FROM pg_rewrite WHERE ev_class = t.relation
$$;
COMMENT ON FUNCTION quantadb_mm.table_obstacles(quantadb_mm.tables) IS 'why the table itself is unsuitable';

CREATE FUNCTION quantadb_mm.check_table(t quantadb_mm.tables, action text) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	obstacle record;
BEGIN
	FOR obstacle IN
		SELECT 1, * FROM quantadb_mm.table_obstacles(t) UNION ALL SELECT 2, * FROM quantadb_mm.key_obstacles(t) UNION ALL
		SELECT 3, * FROM quantadb_mm.counter_obstacles(t) UNION ALL SELECT 4, * FROM quantadb_mm.constraint_obstacles(t)
		ORDER BY 1
	LOOP
		RAISE feature_not_supported USING
			MESSAGE = format('cannot %s table %s: %s', action, t.relation, obstacle.reason), HINT = obstacle.hint;
	END LOOP;
END
$$;
COMMENT ON FUNCTION quantadb_mm.check_table(quantadb_mm.tables, text) IS 'raise an error if the copies of a table could diverge';

-- Sharing tables.

CREATE FUNCTION quantadb_mm.refuse_truncate() RETURNS trigger
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
	RAISE feature_not_supported USING
		MESSAGE = format('cannot truncate shared table %s', TG_RELID::regclass),
		HINT = 'Use DELETE, which reaches the other regions.';
END
$$;
COMMENT ON FUNCTION quantadb_mm.refuse_truncate() IS 'refuse TRUNCATE of a shared table';

-- A peer that does not share the table yet makes this check when it does.
CREATE FUNCTION quantadb_mm.check_peers_agree(t quantadb_mm.tables) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	peer text;
	theirs jsonb;
	difference text;
BEGIN
	FOR peer IN SELECT name FROM quantadb_mm.peers ORDER BY name LOOP
		theirs := quantadb_mm.ask(peer, 'SELECT quantadb_mm.describe()', 60000)::jsonb -> 'tables' -> t.name;
		CONTINUE WHEN theirs IS NULL;
		IF theirs->>'sharing' <> t.sharing THEN
			difference := format('It is "%s" there, and would be "%s" here.', theirs->>'sharing', t.sharing);
		ELSE
			SELECT string_agg(format('Column "%s" is %s there, and %s here.', key, coalesce(b.value, 'missing'), coalesce(a.value, 'missing')), ' ' ORDER BY key)
			INTO difference
			FROM jsonb_each_text(t.columns) a FULL JOIN jsonb_each_text(theirs->'columns') b USING (key)
			WHERE a.value IS DISTINCT FROM b.value;
		END IF;
		IF difference IS NOT NULL THEN
			RAISE invalid_table_definition USING
				MESSAGE = format('cannot share table %s: it differs from the table in region "%s"', t.relation, peer),
				DETAIL = difference, HINT = 'Define and share the table in the same way in all regions.';
		END IF;
	END LOOP;
END
$$;
COMMENT ON FUNCTION quantadb_mm.check_peers_agree(quantadb_mm.tables) IS 'raise an error if a peer shares a different table under this name';

CREATE FUNCTION quantadb_mm.describe_table(relation regclass, kind text, region_column text, counters text[]) RETURNS quantadb_mm.tables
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
	t.sharing := concat(t.kind, ' key ', t.key, ' by ' || region_column, ' counters ' || nullif(t.counters, '{}')::text);

	IF relation IS NULL THEN
		RAISE null_value_not_allowed USING MESSAGE = 'the table must not be null';
	ELSIF t.kind IS NULL OR t.kind NOT IN ('latest', 'owned') THEN
		RAISE invalid_parameter_value USING
			MESSAGE = format('unrecognized kind of shared table: "%s"', kind), HINT = 'The kinds are "latest" and "owned".';
	ELSIF (t.kind = 'owned') <> (region_column IS NOT NULL) THEN
		RAISE invalid_parameter_value USING
			MESSAGE = 'argument "by" is required for an owned table, and not allowed otherwise',
			HINT = 'For example: quantadb_share(''orders'', ''owned'', by => ''region'').';
	ELSIF t.kind = 'owned' AND t.counters <> '{}' THEN
		RAISE invalid_parameter_value USING
			MESSAGE = 'an owned table cannot have counters', HINT = 'Each of its rows has one writer, so an ordinary column loses no increment.';
	ELSIF cardinality(t.counters) > 8 THEN
		RAISE program_limit_exceeded USING MESSAGE = 'a table can have at most 8 counters', HINT = 'Use one row for each counter.';
	END IF;
	FOR unknown IN SELECT name FROM unnest(t.counters || array_remove(ARRAY[region_column], NULL)) name WHERE (t.columns ? name) IS NOT TRUE LOOP
		RAISE undefined_column USING
			MESSAGE = format('table %s has no ordinary column "%s"', relation, unknown), HINT = 'Column names are case-sensitive here.';
	END LOOP;
	RETURN t;
END
$$;
COMMENT ON FUNCTION quantadb_mm.describe_table(regclass, text, text, text[]) IS 'validate the arguments of quantadb_share()';

CREATE FUNCTION quantadb_share(relation regclass, kind text, by text DEFAULT NULL, counters text[] DEFAULT '{}') RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	t quantadb_mm.tables := quantadb_mm.describe_table($1, $2, $3, $4);
	existing quantadb_mm.tables;
BEGIN
	SELECT * INTO existing FROM quantadb_mm.tables s WHERE s.relation = t.relation OR s.name = t.name;
	IF existing.relation = t.relation AND existing.sharing = t.sharing THEN
		RAISE NOTICE 'table % is already shared, skipping', t.relation;
		RETURN;
	ELSIF FOUND THEN
		RAISE duplicate_object USING
			MESSAGE = format('table %s is already shared under the name %s, as "%s"', existing.relation, existing.name, existing.sharing),
			HINT = 'Call quantadb_unshare() in all regions first.';
	END IF;
	PERFORM quantadb_mm.check_cluster(), @extschema@.quantadb_local_region();
	PERFORM quantadb_mm.check_table(t, 'share');

	-- The peers are asked before any lock is taken, since they may be slow.
	PERFORM quantadb_mm.check_peers_agree(t);
	EXECUTE format('LOCK %s IN SHARE ROW EXCLUSIVE MODE', t.relation);
	t := quantadb_mm.describe_table($1, $2, $3, $4);
	PERFORM quantadb_mm.check_table(t, 'share');

	EXECUTE format('CREATE TRIGGER quantadb_capture AFTER INSERT OR UPDATE OR DELETE ON %s FOR EACH ROW EXECUTE FUNCTION quantadb_mm.capture_change()', t.relation);
	EXECUTE format('CREATE TRIGGER quantadb_no_truncate BEFORE TRUNCATE ON %s EXECUTE FUNCTION quantadb_mm.refuse_truncate()', t.relation);
	EXECUTE format('ALTER TABLE %s ENABLE ALWAYS TRIGGER quantadb_capture, ENABLE ALWAYS TRIGGER quantadb_no_truncate', t.relation);
	LOCK quantadb_mm.tables IN EXCLUSIVE MODE;
	INSERT INTO quantadb_mm.tables (name, relation, kind, key, region_column, counters, sharing, columns)
	VALUES (t.name, t.relation, t.kind, t.key, t.region_column, t.counters, t.sharing, t.columns);
	PERFORM quantadb_mm.send_message(NULL, 'o', t.name);
END
$$;
COMMENT ON FUNCTION quantadb_share(regclass, text, text, text[]) IS 'replicate a table to and from the peers that share it too';

CREATE FUNCTION quantadb_mm.forget(relation oid) RETURNS bool
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	forgotten int;
BEGIN
	DELETE FROM quantadb_mm.tables t WHERE t.relation = $1 RETURNING id INTO forgotten;
	DELETE FROM quantadb_mm.versions WHERE table_id = forgotten;
	RETURN forgotten IS NOT NULL;
END
$$;
COMMENT ON FUNCTION quantadb_mm.forget(oid) IS 'remove the definition and the versions of a shared table';

CREATE FUNCTION quantadb_unshare(relation regclass) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
	IF NOT EXISTS (SELECT FROM quantadb_mm.tables t WHERE t.relation = $1) THEN
		RAISE undefined_object USING
			MESSAGE = format('table %s is not shared', relation), HINT = 'The view quantadb_shared_tables lists the shared tables.';
	END IF;
	EXECUTE format('LOCK %s IN ACCESS EXCLUSIVE MODE', relation);
	PERFORM quantadb_mm.forget(relation);
	EXECUTE format('DROP TRIGGER IF EXISTS quantadb_capture ON %1$s; DROP TRIGGER IF EXISTS quantadb_no_truncate ON %1$s', relation);
END
$$;
COMMENT ON FUNCTION quantadb_unshare(regclass) IS 'stop replicating a table to and from this region; its rows remain';

-- After the first wait, every region has the deletes.  After the second, every write that a
-- region made before it had them has arrived here.  A key with counters must keep its totals.
CREATE FUNCTION quantadb_purge_deleted(timeout interval DEFAULT '1 min') RETURNS bigint
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	deleted CURSOR FOR
		SELECT v.table_id, v.key, v.version FROM quantadb_mm.versions v JOIN quantadb_mm.tables t ON t.id = v.table_id
		WHERE NOT v.live AND v.key <> '' AND t.counters = '{}';
	candidate record;
	purged_clock bigint;
	clocks jsonb := '{}';
	purged bigint := 0;
BEGIN
	OPEN deleted;
	PERFORM @extschema@.quantadb_wait_for_peers(timeout);
	PERFORM @extschema@.quantadb_wait_for_peers(timeout);
	LOOP
		FETCH deleted INTO candidate;
		EXIT WHEN NOT FOUND;
		-- Skipping the keys that are being written avoids deadlocks.
		DELETE FROM quantadb_mm.versions WHERE ctid = (
			SELECT ctid FROM quantadb_mm.versions
			WHERE table_id = candidate.table_id AND key = candidate.key AND version = candidate.version FOR UPDATE SKIP LOCKED)
		RETURNING clock INTO purged_clock;
		CONTINUE WHEN NOT FOUND;
		purged := purged + 1;
		clocks := clocks || jsonb_build_object(candidate.table_id, greatest(purged_clock, (clocks->>candidate.table_id::text)::bigint));
	END LOOP;
	CLOSE deleted;
	INSERT INTO quantadb_mm.versions AS v SELECT key::int, '', false, value::bigint, '' FROM jsonb_each_text(clocks)
	ON CONFLICT (table_id, key) DO UPDATE SET clock = greatest(v.clock, excluded.clock);
	RETURN purged;
END
$$;
COMMENT ON FUNCTION quantadb_purge_deleted(interval) IS 'remove the versions of deleted rows that no region needs any longer';

CREATE VIEW quantadb_shared_tables AS
SELECT name AS table_name, relation, kind, key, region_column, counters FROM quantadb_mm.tables;
GRANT SELECT ON quantadb_shared_tables TO pg_monitor;
COMMENT ON VIEW quantadb_shared_tables IS 'tables that are replicated among the regions';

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


-- Comparing the regions' copies of a table.  Each side sums the hashes of its rows in 16384 buckets,
-- and only the rows of buckets that differ cross the network.  Rows are kept in tuplestores, sorts
-- and hash tables, which all spill to disk beyond work_mem.

CREATE FUNCTION quantadb_mm.bucket(key text) RETURNS int
LANGUAGE sql STABLE PARALLEL SAFE
RETURN ('x' || left(encode(sha256(convert_to(key, 'UTF8')), 'hex'), 4))::bit(14)::int;
COMMENT ON FUNCTION quantadb_mm.bucket(text) IS 'the bucket of a key, the same on every platform';

CREATE FUNCTION quantadb_mm.digests(table_name text) RETURNS SETOF text
LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
	SELECT concat_ws(' ', quantadb_mm.bucket(key), count(*),
		sum(('x' || left(encode(sha256(convert_to(jsonb_build_array(key, data)::text, 'UTF8')), 'hex'), 16))::bit(64)::bigint))
	FROM quantadb_mm.rows(table_name) GROUP BY quantadb_mm.bucket(key)
$$;
COMMENT ON FUNCTION quantadb_mm.digests(text) IS 'number, row count and checksum of each bucket of a shared table';

CREATE FUNCTION quantadb_mm.bucket_rows(table_name text, buckets int[]) RETURNS SETOF jsonb
LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
	SELECT jsonb_build_array(key, data) FROM quantadb_mm.rows(table_name) WHERE quantadb_mm.bucket(key) IN (SELECT unnest(buckets))
$$;
COMMENT ON FUNCTION quantadb_mm.bucket_rows(text, int[]) IS 'key and row of everything in some buckets of a shared table';

CREATE FUNCTION quantadb_compare(relation regclass) RETURNS TABLE (peer text, key jsonb, local_row jsonb, peer_row jsonb)
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	table_name text := (SELECT t.name FROM quantadb_mm.tables t WHERE t.relation = quantadb_compare.relation);
	theirs jsonb;
	buckets int[];
	differs bool := false;
BEGIN
	IF table_name IS NULL THEN
		RAISE object_not_in_prerequisite_state USING MESSAGE = format('table %s is not shared', coalesce(relation::text, 'null')),
			HINT = 'The view quantadb_shared_tables lists the shared tables.';
	ELSIF NOT EXISTS (SELECT FROM quantadb_mm.peers) THEN
		RAISE object_not_in_prerequisite_state USING MESSAGE = 'this region has no peer to compare with', HINT = 'Call quantadb_add_peer() first.';
	END IF;
	FOR peer IN SELECT name FROM quantadb_mm.peers ORDER BY 1 LOOP
		theirs := quantadb_mm.ask(peer, 'SELECT quantadb_mm.describe()', 60000)::jsonb -> 'tables' -> table_name;
		IF theirs IS NULL THEN
			RAISE object_not_in_prerequisite_state USING MESSAGE = format('table %s is not shared on peer "%s"', table_name, peer),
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
			USING HINT = 'A difference is permanent if it remains, with the same values, after quantadb_wait_for_peers().';
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_compare(regclass) IS
	'the rows of a shared table that differ between this region and each peer, including changes in transit';

REVOKE ALL ON FUNCTION quantadb_mm.bucket(text), quantadb_mm.digests(text), quantadb_mm.bucket_rows(text, int[]),
	quantadb_compare(regclass) FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_mm.digests(text), quantadb_mm.bucket_rows(text, int[]) TO quantadb_peer;

REVOKE ALL ON ALL FUNCTIONS IN SCHEMA quantadb_mm FROM PUBLIC;
REVOKE ALL ON FUNCTION quantadb_share(regclass, text, text, text[]), quantadb_unshare(regclass), quantadb_purge_deleted(interval) FROM PUBLIC;
