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
CREATE FUNCTION quantadb_mm.drain_tables(names text[], rounds int, deadline timestamptz) RETURNS void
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

CREATE FUNCTION quantadb_mm.stop_tables(schema text, tables quantadb_mm.tables[], deadline timestamptz) RETURNS void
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

CREATE FUNCTION quantadb_mm.require_stop(schema text, tables quantadb_mm.tables[], refusal text) RETURNS void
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
CREATE FUNCTION quantadb_mm.with_owned_parents(relations oid[]) RETURNS quantadb_mm.tables[]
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
CREATE FUNCTION quantadb_mm.try_stop(schema text, tables quantadb_mm.tables[], patience interval) RETURNS void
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
CREATE FUNCTION quantadb_mm.prepare_command(caller oid, locked oid[], endangered oid[], effect text) RETURNS bool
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

CREATE FUNCTION quantadb_mm.has_arrivals(relation oid) RETURNS bool
AS 'MODULE_PATHNAME', 'qdb_sql_has_arrivals' LANGUAGE C STRICT;
COMMENT ON FUNCTION quantadb_mm.has_arrivals IS 'whether a peer''s write has reached a table during this transaction';

-- This finds most local writes too.
-- A version has only the lower half of its transaction's ID.  Those of our own subtransactions are in progress.
CREATE FUNCTION quantadb_mm.has_later_writes(table_id int) RETURNS bool
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT EXISTS (
		SELECT FROM quantadb_mm.versions v, CAST(pg_current_xact_id()::text AS bigint) own,
			LATERAL (SELECT (own + ((v.xmin::text::bigint - own) & 4294967295))::text::xid8) w (writer)
		WHERE v.table_id = $1 AND CASE
			WHEN writer < pg_snapshot_xmax(pg_current_snapshot()) THEN pg_xact_status(writer) = 'committed' END)
$$;
COMMENT ON FUNCTION quantadb_mm.has_later_writes IS 'whether a younger transaction than ours has written a table';

CREATE FUNCTION quantadb_mm.stop_for_drop(schema text, tables quantadb_mm.tables[], refusal text) RETURNS void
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
-- and if the snapshot can see the versions that the drain brings.
CREATE FUNCTION quantadb_mm.take(t quantadb_mm.tables, refusal text, only_unused bool) RETURNS bool
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	tables quantadb_mm.tables[];
	member quantadb_mm.tables;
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

CREATE FUNCTION quantadb_mm.return_taken_tables() RETURNS void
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
CREATE FUNCTION quantadb_mm.end_stops() RETURNS void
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
