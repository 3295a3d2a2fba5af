-- Comparing the definitions of shared tables and schemas: in the background, on request, and before a move.
--
-- A region sends a digest for each table and schema, and the peer answers with its objects of those that differ.
-- Replicated DDL that is on its way is no difference, so both must have applied the same commands.

CREATE FUNCTION quantadb_mm.other_definitions(digests jsonb) RETURNS jsonb
LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
	SELECT jsonb_build_object('accepted', ARRAY(SELECT object FROM quantadb_mm.accepted_differences), 'differing', (
		SELECT coalesce(jsonb_object_agg(key, value), '{}') FROM jsonb_each(ours)
		WHERE quantadb_mm.digest(value::text) <> digests ->> key))
	FROM quantadb_mm.definitions(ARRAY(SELECT jsonb_object_keys(digests))) ours WHERE ours IS NOT NULL
$$;
COMMENT ON FUNCTION quantadb_mm.other_definitions IS 'our definitions() that have another digest; null during DDL';

CREATE FUNCTION quantadb_mm.schema_differences(peer text, names text[], deadline timestamptz)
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

CREATE FUNCTION @extschema@.quantadb_compare_schemas(timeout interval DEFAULT '1 min')
RETURNS TABLE (peer text, object text, local_definition text, peer_definition text, accepted bool)
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	deadline timestamptz := clock_timestamp() + timeout;
BEGIN
	IF timeout IS NULL OR timeout <= '0' THEN
		RAISE invalid_parameter_value USING MESSAGE = 'timeout must be greater than zero';
	END IF;
	FOR peer IN SELECT name FROM quantadb_mm.peers ORDER BY 1 LOOP
		RETURN QUERY SELECT peer, * FROM quantadb_mm.schema_differences(peer, NULL, deadline);
	END LOOP;
END
$$;
COMMENT ON FUNCTION @extschema@.quantadb_compare_schemas IS
	'the objects of shared tables and schemas that differ between this region and each peer';

CREATE FUNCTION @extschema@.quantadb_accept_difference(object text, accept bool DEFAULT true) RETURNS void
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

CREATE FUNCTION quantadb_mm.check_same_schema(home text, names text[], force bool, deadline timestamptz) RETURNS void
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
END
$$;
COMMENT ON FUNCTION quantadb_mm.check_same_schema IS 'refuse a move if its tables or schemas differ in the old home';

-- Nothing is written before the last call of the peer.  An attempt that fails keeps the earlier result.
CREATE FUNCTION quantadb_mm.check_schema_of(peer text) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	differing text[];
	failure text;
BEGIN
	BEGIN
		differing := ARRAY(SELECT object FROM quantadb_mm.schema_differences(peer, NULL, now()) WHERE NOT accepted);
	EXCEPTION WHEN OTHERS THEN
		-- A peer that is away, behind or too old is reported by other means.
		failure := CASE WHEN left(SQLSTATE, 2) NOT IN ('08', '40', '55', '57') THEN SQLERRM END;
	END;
	INSERT INTO quantadb_mm.schema_checks AS c VALUES (peer, clock_timestamp(), differing, failure)
	ON CONFLICT ON CONSTRAINT schema_checks_pkey DO UPDATE
	SET tried_at = excluded.tried_at, differing = coalesce(excluded.differing, c.differing), failure = excluded.failure;
END
$$;
COMMENT ON FUNCTION quantadb_mm.check_schema_of IS 'compare the schemas with a peer, and record the result';

CREATE FUNCTION quantadb_mm.check_schemas_due(rest_seconds int) RETURNS bigint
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

CREATE FUNCTION quantadb_mm.differing_objects() RETURNS bigint
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT coalesce(sum(cardinality(differing)), 0) FROM quantadb_mm.schema_checks JOIN quantadb_mm.peers ON name = peer
$$;
COMMENT ON FUNCTION quantadb_mm.differing_objects IS 'the metric of objects that differ on a peer';
