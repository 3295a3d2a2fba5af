-- A region that gets the entries of a migration without the rows between them; see 49_migrations.sql.
--
-- The commands would meet rows of another time.  So the region empties the schema's tables, replays the commands,
-- and copies.  That loses nothing if the migration began by draining this region, or an earlier state of it.  A state
-- is no longer such an ancestor once it has accepted writes on its own, and each time that can begin adds a "stray":
-- the token of a fence that has ended without its entry.

CREATE FUNCTION quantadb_mm.check_drained(s quantadb_mm.schemas, entry jsonb) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	held text := (SELECT min(t.relation::text) FROM quantadb_mm.tables_of(s.name) t
		WHERE t.kind <> 'home' AND t.name IN (SELECT table_name FROM quantadb_mm.holds) AND EXISTS (
			SELECT FROM quantadb_mm.held h WHERE (h.table_name, h.sharing) = (t.name, t.sharing) AND family <> '*'));
BEGIN
	IF (entry -> 'drained' -> quantadb_mm.region_name() @> to_jsonb(s.strays)
		AND (entry ->> 'token')::uuid <> ALL (s.strays)) IS NOT TRUE AND EXISTS (
		SELECT FROM quantadb_mm.tables_of(s.name) WHERE relation NOT IN (SELECT relation FROM quantadb_mm.emptied)) THEN
		RAISE invalid_schema_definition USING
			MESSAGE = format('schema "%s" has been migrated without this region, which can have writes that the others '
				'lack; save those, and set this region up again', s.name);
	ELSIF held IS NOT NULL AND NOT entry ? 'fetched' THEN
		RAISE object_not_in_prerequisite_state USING
			MESSAGE = format('a migration of schema "%s" waits for the held changes of table %s', s.name, held),
			HINT = 'Remove their cause, or call quantadb_discard_change().';
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.check_drained IS 'raise an error unless a migration follows all writes that are here';

CREATE FUNCTION quantadb_mm.forget_plans(relation oid) RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_forget_plans' LANGUAGE C STRICT;
COMMENT ON FUNCTION quantadb_mm.forget_plans IS 'make all sessions plan their queries on a table again';

-- All tables are home tables here.  multimaster/emptied.c refuses queries on them.
CREATE FUNCTION quantadb_mm.empty_if_outdated(schema text, entry jsonb) RETURNS bool
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET jit = off AS $$
DECLARE
	t quantadb_mm.tables;
BEGIN
	IF NOT entry ? 'fetched' AND NOT EXISTS (SELECT FROM quantadb_mm.homes h JOIN quantadb_mm.tables s USING (name)
		WHERE CASE WHEN copy_due THEN quantadb_mm.replicated_schema(s.relation) = schema END) THEN
		RETURN false;
	END IF;
	FOR t IN SELECT * FROM quantadb_mm.tables_of(schema) WHERE kind = 'home' LOOP
		PERFORM quantadb_mm.require_copy(t.name, false);
		UPDATE quantadb_mm.homes SET filled = false, doubtful = false WHERE name = t.name AND copy_due;
		INSERT INTO quantadb_mm.emptied SELECT t.relation WHERE FOUND ON CONFLICT DO NOTHING;
		CONTINUE WHEN NOT FOUND;
		PERFORM quantadb_mm.lock_table(t.relation, 'AccessExclusiveLock');
		PERFORM quantadb_mm.forget_plans(t.relation);
		PERFORM quantadb_mm.clear_table(t, NULL);
	END LOOP;
	RETURN true;
END
$$;
COMMENT ON FUNCTION quantadb_mm.empty_if_outdated IS
	'empty the tables of a schema unless they have the rows that the origin had at an entry; returns whether it has';

-- See addressed_table() in multimaster/apply.c.  A peer can write as soon as it has applied an entry itself.
CREATE FUNCTION quantadb_mm.check_arrived(sharing text) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	since text[] := regexp_match(sharing, ' since (\d+) of (.*)$');
	s record;
BEGIN
	FOR s IN SELECT * FROM quantadb_mm.active_schemas
		WHERE ddl AND quote_ident(name) = since[2] AND position < since[1]::bigint
	LOOP
		RAISE object_not_in_prerequisite_state USING
			MESSAGE = format('DDL command %s of schema "%s" has not arrived yet', s.position + 1, s.name),
			HINT = 'The changes continue after those of the home of the schema. If that region is lost, call quantadb_resync_peer().';
	END LOOP;
END
$$;
COMMENT ON FUNCTION quantadb_mm.check_arrived IS 'raise an error if a message follows an entry that this region lacks';

CREATE FUNCTION quantadb_mm.stops_of(schema text) RETURNS SETOF quantadb_mm.fences
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT * FROM quantadb_mm.fences
	WHERE condition IS NULL AND table_id IN (SELECT id FROM quantadb_mm.tables_of(schema))
$$;
COMMENT ON FUNCTION quantadb_mm.stops_of IS 'the fences of migrations whose first entry has not arrived';

-- Another fence can keep the writers out still.
CREATE FUNCTION quantadb_mm.lift_fence(token uuid) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	UPDATE quantadb_mm.schemas SET strays = strays || token
	WHERE (SELECT every(f.token = $1) FROM quantadb_mm.stops_of(name) f);
	SELECT quantadb_mm.remove_fences(token);
$$;
COMMENT ON FUNCTION quantadb_mm.lift_fence IS 'end a fence whose transaction may have committed';

-- The first entry of a migration can have reached another peer, so its fence lasts until fetch_log() has asked all.
-- A region that is left alone, or was waiting for this peer after a restore, can have lost such a fence, and gets one.
CREATE FUNCTION quantadb_mm.release_fences(peer text, awaited bool) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	alone bool := NOT EXISTS (SELECT FROM quantadb_mm.peers);
	lost uuid := gen_random_uuid();
BEGIN
	INSERT INTO quantadb_mm.fences (token, peer, table_id)
	SELECT lost, $1, t.id FROM quantadb_mm.schemas s, quantadb_mm.tables_of(s.name) t
	WHERE s.ddl AND (awaited OR alone) AND NOT EXISTS (SELECT FROM quantadb_mm.stops_of(s.name));
	UPDATE quantadb_mm.fences f SET released = true WHERE f.peer = $1;
	PERFORM quantadb_mm.require_copy(s.key, false) FROM quantadb_mm.active_schemas s
	WHERE NOT alone AND EXISTS (SELECT FROM quantadb_mm.stops_of(s.name) f WHERE f.peer = $1);
	PERFORM quantadb_mm.lift_fence(token) FROM quantadb_mm.fences f
	WHERE f.peer = $1 AND condition IS NOT NULL OR alone;
	PERFORM quantadb_mm.receive_unfence(NULL);
	PERFORM quantadb_mm.reload();
END
$$;
COMMENT ON FUNCTION quantadb_mm.release_fences IS
	'end the fences of a peer that has been removed, as far as that is safe';
