-- The log of a schema with replicated DDL: appending to it, and applying the entries of a peer.
--
-- An entry has a command (48_ddl.sql), the kind of a new partition (46_kinds.sql), or a step of a migration
-- (49_migrations.sql).  While one is applied, "fetched" says that it has come without the changes before it.

CREATE FUNCTION quantadb_mm.append(schema text, entry jsonb) RETURNS jsonb
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	s quantadb_mm.schemas;
BEGIN
	PERFORM quantadb_mm.check_origin(schema);
	SELECT * INTO STRICT s FROM quantadb_mm.schemas WHERE name = schema FOR UPDATE;
	entry := entry || jsonb_build_object('number', s.position + 1, 'id', gen_random_uuid(), 'previous', s.last,
		'origin', quantadb_mm.region_name(), 'since', format('%s of %I', s.position + 1, schema),
		'term', (quantadb_mm.home_of(quantadb_mm.schema_key(schema))).term);
	PERFORM quantadb_mm.store_entry(schema, entry);
	PERFORM quantadb_mm.send_home('l', quantadb_mm.schema_key(schema), entry);
	RETURN entry;
END
$$;
COMMENT ON FUNCTION quantadb_mm.append IS
	'add an entry to the log of a schema, and send it; returns the complete entry';

CREATE FUNCTION quantadb_mm.store_entry(schema text, entry jsonb) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	UPDATE quantadb_mm.schemas SET position = (entry ->> 'number')::bigint, last = (entry ->> 'id')::uuid
	WHERE name = $1;
	INSERT INTO quantadb_mm.log VALUES ($1, (entry ->> 'number')::bigint, entry - 'fetched' - 'emptied');
$$;
COMMENT ON FUNCTION quantadb_mm.store_entry IS 'record that an entry has been applied here';

-- The new table is empty, unless the user has made it by hand.
-- But its rows can reference those of a table whose copy is due.
CREATE FUNCTION quantadb_mm.share_created(relation oid, entry jsonb) RETURNS void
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
	PERFORM quantadb_mm.begin_home(t, entry, entry ->> 'origin', entry ? 'fetched');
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

-- Readers queue behind a command that waits for its lock, so it gives up soon, and is held.  The limit grows, or
-- overlapping transactions could keep it out for ever.  Autovacuum yields only at the check for a deadlock.
CREATE FUNCTION quantadb_mm.apply_entry(s quantadb_mm.schemas, entry jsonb) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	number bigint := entry ->> 'number';
	failures bigint := (SELECT max(h.failures) FROM quantadb_mm.holds h WHERE table_name = '*');
BEGIN
	PERFORM set_config('lock_timeout', least(500 + 100 * coalesce(failures, 0), 3000)::text, true);
	PERFORM set_config('deadlock_timeout', '250', true);
	PERFORM quantadb_mm.check_drained(s, entry) WHERE entry ->> 'migration' = 'begin';
	IF s.migration IS NOT NULL AND quantadb_mm.empty_if_outdated(s.name, entry) THEN
		entry := entry || '{"emptied": true}';
	END IF;
	IF entry ? 'migration' THEN
		PERFORM quantadb_mm.apply_migration(s.name, entry);
	ELSIF entry ? 'table' THEN
		PERFORM quantadb_mm.apply_kind(entry);
	ELSIF number <> ALL (s.skipped) THEN
		PERFORM quantadb_mm.run_command(entry);
	ELSE
		-- The user has created these tables by hand.  An error names one that is missing.
		PERFORM quantadb_mm.share_created(name::regclass, entry) FROM jsonb_array_elements_text(entry -> 'created') name
		WHERE name::regclass NOT IN (SELECT relation FROM quantadb_mm.tables);
		IF entry -> 'created' <> '[]' THEN
			LOCK quantadb_mm.tables IN EXCLUSIVE MODE;		-- see qdb_shared_table_named()
		END IF;
	END IF;
	PERFORM quantadb_mm.empty_if_outdated(s.name, entry) FROM quantadb_mm.schemas
	WHERE name = s.name AND migration IS NOT NULL AND (entry ->> 'migration' = 'begin' OR entry -> 'created' <> '[]');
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
	IF entry ? 'migration' THEN
		RAISE;
	ELSIF entry ? 'emptied' AND SQLSTATE = '23503' THEN
		RAISE foreign_key_violation USING MESSAGE = format('could not apply DDL command %s of schema "%s": %s; '
			'drop that foreign key here, keep its rows, and add it again when the shared tables have been copied',
			number, s.name, SQLERRM);
	END IF;
	RAISE USING ERRCODE = SQLSTATE,
		MESSAGE = format('could not apply DDL command %s of schema "%s": %s', number, s.name, SQLERRM),
		HINT = format('Remove the cause, and it is tried again. If you have made the change by hand, call quantadb_skip_ddl(%L, %s).',
			quote_ident(s.name), number);
END
$$;
COMMENT ON FUNCTION quantadb_mm.apply_entry IS 'apply the next entry of the log of a schema';

CREATE FUNCTION quantadb_mm.receive_log(schema text, kind "char", entry jsonb) RETURNS void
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
	ELSIF number > s.position THEN
		-- A peer can answer an entry before its commit is visible here.
		PERFORM quantadb_mm.await_lockers('quantadb_mm.schemas'::regclass);
		SELECT * INTO s FROM quantadb_mm.schemas WHERE name = schema;
	END IF;
	IF known -> 'id' <> entry -> 'id'
		OR (number > s.position AND NOT entry ? 'fetched'
			AND left(entry ->> 'term', 15) < left((quantadb_mm.home_of(quantadb_mm.schema_key(schema))).term, 15))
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

CREATE FUNCTION quantadb_mm.log_entry(schema text, number bigint) RETURNS jsonb
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
	SELECT entry FROM quantadb_mm.log l WHERE (l.schema, l.number) = ($1, $2)
$$;
COMMENT ON FUNCTION quantadb_mm.log_entry IS 'one entry of the log of a schema, for a peer that has missed it';

-- Any region's log will do.  Each entry is a transaction, because one can depend on the commit of another.
CREATE FUNCTION quantadb_mm.fetch_log(schema text) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	s quantadb_mm.active_schemas := (SELECT a FROM quantadb_mm.active_schemas a WHERE name = schema);
	state xid := (SELECT xmin FROM quantadb_mm.homes WHERE name = s.key);
	peers jsonb;
	home jsonb;
	ahead text[];
	entry jsonb;
	messages refcursor;
BEGIN
	-- A restored database may be only a copy, until the user resynchronizes it.
	peers := quantadb_mm.reachable_peers() -
		ARRAY(SELECT name FROM quantadb_mm.peers WHERE place IS DISTINCT FROM quantadb_mm.place());
	PERFORM quantadb_mm.adopt_terms(value, s.key || ARRAY(
		SELECT name FROM quantadb_mm.tables_of(schema) JOIN quantadb_mm.homes USING (name) WHERE copy_due))
	FROM jsonb_each(peers);

	-- Entries that the present home lacks are those of a former one.
	home := peers -> (quantadb_mm.home_of(s.key)).region -> 'homes' -> s.key;
	ahead := ARRAY(SELECT key FROM jsonb_each(peers)
		WHERE s.ddl AND (value -> 'homes' -> s.key ->> 'position')::bigint > s.position
			AND (home -> 'may_write' = 'true' AND (home ->> 'position')::bigint <= s.position) IS NOT TRUE
		ORDER BY key <> s.home, key);

	-- Ours can be the last rows.
	IF NOT EXISTS (SELECT FROM unnest(ahead) peer WHERE peers -> peer -> 'emptied' ? schema IS NOT TRUE) THEN
		ahead := '{}';
	END IF;
	SELECT e INTO entry FROM unnest(ahead) peer,
		quantadb_mm.ask(peer, format('SELECT quantadb_mm.log_entry(%L, %s)', schema, s.position + 1), 10000) e
	WHERE e IS NOT NULL LIMIT 1;

	-- A restored region gets its next peer meanwhile, which reads the sequences and tables that an entry can drop.
	IF entry IS NOT NULL AND NOT quantadb_mm.lock_key('quantadb_mm.log', 0, exclusive => true, wait => false) THEN
		PERFORM quantadb_mm.postpone(s.key, 'a peer is being added', '1 s');
	ELSIF entry IS NOT NULL THEN
		OPEN messages NO SCROLL FOR
			SELECT ahead[1], '', 'l'::"char", s.key, 'home', NULL::bytea, entry || '{"fetched": true}', 0::bigint;
		PERFORM quantadb_mm.apply_all(messages);

		-- An entry can make a table writable, but a later one can replace that table.
		UPDATE quantadb_mm.tables SET awaits = awaits || jsonb_build_object(s.key, ahead[1])
		WHERE name = entry ->> 'table' OR entry ->> 'migration' = 'end' AND entry -> 'tables' ? name;
		PERFORM quantadb_mm.reload() WHERE FOUND;
	ELSIF ahead <> '{}' THEN
		PERFORM quantadb_mm.postpone(s.key,
			format('no peer has DDL command %s; set this region up again', s.position + 1), '10 s');
	ELSIF NOT peers ? s.home AND s.home IN (SELECT name FROM quantadb_mm.peers) THEN
		PERFORM quantadb_mm.postpone(s.key, 'that region cannot be reached, or needs quantadb_resync_peer()', '5 s');
	ELSIF EXISTS (SELECT FROM quantadb_mm.stops_of(schema)) AND (
		EXISTS (SELECT FROM quantadb_mm.peers p WHERE NOT peers ? p.name)
		OR EXISTS (SELECT FROM quantadb_mm.held WHERE kind = 'l' AND table_name = s.key)) THEN
		PERFORM quantadb_mm.postpone(s.key,
			'a migration may have begun; all peers must be reachable and resynchronized', '2 s');
	ELSE
		UPDATE quantadb_mm.homes SET copy_due = false, failure = NULL WHERE name = s.key AND xmin = state;
		IF FOUND THEN
			PERFORM quantadb_mm.pass_ranges(value) FROM jsonb_each(peers);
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

CREATE FUNCTION @extschema@.quantadb_skip_ddl(schema regnamespace, number bigint) RETURNS void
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
