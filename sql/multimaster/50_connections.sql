-- The name of this region, and queries to its peers.
--
-- Functions that take a connection string set log_min_error_statement, because the statement that
-- calls them can contain a password.

CREATE FUNCTION quantadb_mm.cluster(OUT id text, OUT name text, OUT async bool)
AS 'MODULE_PATHNAME', 'qdb_sql_peer_cluster' LANGUAGE C;
COMMENT ON FUNCTION quantadb_mm.cluster() IS 'ID, name and durability of this server''s cluster';

-- At a low cluster version, a forced switchover would not change quantadb_mm.place().  After an upgrade, the version
-- stays low for as long as a member is down.
CREATE FUNCTION quantadb_mm.raise_level() RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_raise_level_0_4' LANGUAGE C;
COMMENT ON FUNCTION quantadb_mm.raise_level() IS 'raise the cluster version to that of this extension';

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
COMMENT ON FUNCTION quantadb_mm.query(text, text, text, int) IS
	'first column of a query on the primary that a connection string leads to';

CREATE FUNCTION quantadb_mm.query_on_abort(peer text, conninfo text, query text) RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_peer_query_on_abort' LANGUAGE C STRICT;
COMMENT ON FUNCTION quantadb_mm.query_on_abort(text, text, text) IS
	'run a query on a peer if this transaction is rolled back';

CREATE FUNCTION quantadb_mm.region_name() RETURNS text
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT coalesce((SELECT region FROM quantadb_mm.local), nullif(current_setting('quantadb.region', true), ''),
		(quantadb_mm.cluster()).name)
$$;
COMMENT ON FUNCTION quantadb_mm.region_name() IS 'the name that this region has or would get; writes nothing';

CREATE FUNCTION @extschema@.quantadb_local_region() RETURNS text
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

CREATE FUNCTION quantadb_mm.check_cluster() RETURNS void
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
	JOIN pg_catalog.pg_replication_slots s ON left(s.slot_name, -9) = quantadb_mm.label(r.name)
		AND s.database = current_database();
COMMENT ON VIEW quantadb_mm.slots IS 'the replication slots from which other regions read';

CREATE FUNCTION quantadb_mm.conninfo_of(peer text) RETURNS text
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

CREATE FUNCTION quantadb_mm.ask(peer text, query text, timeout_ms int DEFAULT 0) RETURNS SETOF text
LANGUAGE sql STRICT SET search_path = pg_catalog, pg_temp AS $$
	SELECT * FROM quantadb_mm.query(peer, quantadb_mm.conninfo_of(peer), query, timeout_ms)
$$;
COMMENT ON FUNCTION quantadb_mm.ask(text, text, int) IS 'first column of a query on the primary of a peer';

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
		least(greatest(1000 * (extract(epoch FROM deadline) - extract(epoch FROM clock_timestamp())), 1000),
			20000)::int);
END
$$;
COMMENT ON FUNCTION quantadb_mm.ask_region(text, text, timestamptz) IS
	'evaluate an expression in this region or on a peer';
