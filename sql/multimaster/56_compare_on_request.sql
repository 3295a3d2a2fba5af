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
		sum(('x' || left(encode(sha256(convert_to(jsonb_build_array(key, data)::text, 'UTF8')), 'hex'), 16))::bit(
			64)::bigint))
	FROM quantadb_mm.rows(table_name) GROUP BY quantadb_mm.bucket(key)
$$;
COMMENT ON FUNCTION quantadb_mm.digests(text) IS 'number, row count and checksum of each bucket of a shared table';

-- Equal rows of a table without a key are numbered.
CREATE FUNCTION quantadb_mm.bucket_rows(table_name text, buckets int[]) RETURNS SETOF jsonb
LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
	SELECT jsonb_build_array(CASE row_number() OVER equal WHEN 1 THEN key
		ELSE (data || jsonb_build_object('', row_number() OVER equal))::text END, data)
	FROM quantadb_mm.rows(table_name)
	WHERE quantadb_mm.bucket(key) IN (SELECT unnest(buckets)) WINDOW equal AS (PARTITION BY key COLLATE "C")
$$;
COMMENT ON FUNCTION quantadb_mm.bucket_rows(text, int[]) IS
	'key and row of everything in some buckets of a shared table';

CREATE FUNCTION @extschema@.quantadb_compare(relation regclass)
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
