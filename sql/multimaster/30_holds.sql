-- Changes that could not be applied.  multimaster/receive.c begins a hold, and adds to it.

CREATE FUNCTION quantadb_mm.queue(name text, sharing text) RETURNS text
LANGUAGE sql IMMUTABLE RETURN CASE WHEN pg_catalog.starts_with(sharing, 'home') THEN '*' ELSE name END;
COMMENT ON FUNCTION quantadb_mm.queue IS 'the name under which a message is held';

CREATE FUNCTION quantadb_mm.hold(peer text, name text, sharing text, error text, hint text, data jsonb) RETURNS void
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
CREATE FUNCTION quantadb_mm.held_bytes(peer text) RETURNS bigint
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp SET jit = off AS $$
	SELECT coalesce(sum(200 + coalesce(pg_column_size(data), 0)), 0) FROM quantadb_mm.held h WHERE h.peer = $1
$$;
COMMENT ON FUNCTION quantadb_mm.held_bytes IS 'the approximate size of the held changes of a peer';

CREATE FUNCTION quantadb_mm.apply_held(messages refcursor) RETURNS quantadb_mm.failure
AS 'MODULE_PATHNAME', 'qdb_sql_apply_held' LANGUAGE C STRICT;
COMMENT ON FUNCTION quantadb_mm.apply_held IS 'apply all messages of a cursor, or none';

CREATE FUNCTION quantadb_mm.release(peer text, families text[], first xid8, last xid8) RETURNS quantadb_mm.failure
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
CREATE FUNCTION quantadb_mm.release_references(peer text, family text) RETURNS bool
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

CREATE FUNCTION quantadb_mm.note_failure(peer text, family text, first xid8, last xid8, failure quantadb_mm.failure)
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
CREATE FUNCTION quantadb_mm.retry(peer text, family text, max_transactions int, OUT applied int, OUT failed_id bigint)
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
CREATE FUNCTION quantadb_mm.retry_due() RETURNS bigint
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT coalesce(sum(r.applied), 0)
	FROM (SELECT peer, family FROM quantadb_mm.holds
		WHERE retry_at NOT BETWEEN clock_timestamp() AND clock_timestamp() + '2 min'
		GROUP BY 1, 2 ORDER BY 1, 2) due, quantadb_mm.retry(peer, family, 50) r
$$;
COMMENT ON FUNCTION quantadb_mm.retry_due IS
	'one step of the automatic retries; returns the number of transactions applied';

CREATE FUNCTION quantadb_mm.check_retry(name text) RETURNS void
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

CREATE FUNCTION @extschema@.quantadb_retry_changes(name text) RETURNS bigint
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

CREATE FUNCTION @extschema@.quantadb_discard_change(name text, relation regclass) RETURNS bigint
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
