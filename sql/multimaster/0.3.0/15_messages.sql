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
