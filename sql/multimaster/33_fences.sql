-- Foreign keys from tables with several writers to home tables.
--
-- No region gets an orphan, because it checks these foreign keys for its peers' changes too, and holds a
-- change that violates one; see multimaster/references.c.  Fences make sure that such a hold ends.  Before a
-- home commits the delete of a referenced row, all peers refuse to write rows that reference it, and all
-- earlier writes have arrived everywhere.  test/model/foreign_keys.pml is a model of this.
--
-- A fence without a condition stops all writes to a table until a migration has begun; see 49_migrations.sql.

CREATE FUNCTION quantadb_mm.shared_children(relation oid) RETURNS oid[]
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT ARRAY(SELECT DISTINCT child FROM quantadb_mm.links JOIN quantadb_mm.tables t ON t.relation = child
		WHERE parent = $1 AND t.kind <> 'home')
$$;
COMMENT ON FUNCTION quantadb_mm.shared_children IS 'the tables with several writers that reference a table';

-- Types 5 and 9 are AFTER INSERT and AFTER DELETE, FOR EACH ROW.
CREATE FUNCTION quantadb_mm.write_rules(relation oid, OUT parent_checks oid[], OUT fenced bool, OUT same_start bool,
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

CREATE FUNCTION quantadb_mm.doubtful_parent(relation oid) RETURNS text
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp SET jit = off AS $$
	SELECT min(name) FROM quantadb_mm.homes JOIN quantadb_mm.tables t USING (name)
	WHERE CASE WHEN doubtful THEN t.relation IN (SELECT parent FROM quantadb_mm.links WHERE child = $1) END
$$;
COMMENT ON FUNCTION quantadb_mm.doubtful_parent IS
	'a table that this one references, and that may have rows which its home lacks';

-- The argument "data" is null for a delete.
CREATE FUNCTION quantadb_mm.check_fences(table_id int, data jsonb) RETURNS void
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
				DETAIL = 'That region is beginning a migration, or deleting many rows that it references.',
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
CREATE FUNCTION quantadb_mm.link_condition(l quantadb_mm.links) RETURNS text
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
CREATE FUNCTION quantadb_mm.set_fences(token uuid, peer text, parents jsonb, whole text[]) RETURNS text[]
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

CREATE FUNCTION quantadb_mm.has_fences(peer text) RETURNS bool
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
	SELECT EXISTS (SELECT FROM quantadb_mm.fences f WHERE f.peer = $1)
$$;
COMMENT ON FUNCTION quantadb_mm.has_fences IS 'whether a fence of a peer is in effect';

CREATE FUNCTION quantadb_mm.remove_fences(token uuid) RETURNS void
LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
	WITH removed AS (DELETE FROM quantadb_mm.fences f WHERE f.token = $1 RETURNING 1) SELECT quantadb_mm.reload()
	FROM removed LIMIT 1
$$;
COMMENT ON FUNCTION quantadb_mm.remove_fences IS 'end the fences of a transaction';

-- While a copy is due, the delete before this message has been dropped.  The fence then ends with the copy.
-- In the same way, the first entry of a migration can be among those that have yet to be fetched.
CREATE FUNCTION quantadb_mm.receive_unfence(token uuid) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	UPDATE quantadb_mm.fences f SET released = true WHERE f.token = $1;
	SELECT quantadb_mm.lift_fence(f.token) FROM quantadb_mm.fences f
	WHERE released AND NOT CASE WHEN condition IS NOT NULL
		THEN EXISTS (SELECT FROM quantadb_mm.homes JOIN quantadb_mm.tables USING (name)
			WHERE copy_due AND region = f.peer)
		ELSE EXISTS (SELECT FROM quantadb_mm.due_copies d, quantadb_mm.tables t
			WHERE t.id = f.table_id AND d.schema = quantadb_mm.replicated_schema(t.relation)) END
$$;
COMMENT ON FUNCTION quantadb_mm.receive_unfence IS
	'end the fences of a transaction whose changes have arrived, and those that waited for a copy';

-- A fence can outlast its transaction after a crash, a lost connection or a gap in the changes.
CREATE FUNCTION quantadb_mm.query_fences() RETURNS void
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
CREATE FUNCTION quantadb_mm.repeat_unfence(tokens uuid[]) RETURNS void
LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
	SELECT count(quantadb_mm.send_home('z', '', jsonb_build_object('token', token))) FROM unnest(tokens) token
	WHERE quantadb_mm.lock_key('quantadb_mm.fences', hashtext(token::text), exclusive => true, wait => false)
$$;
COMMENT ON FUNCTION quantadb_mm.repeat_unfence IS 'end the fences of those transactions that are no longer running';

-- Two homes whose deletes cascade to one table can wait for each other.  The random timeout ends one of them.
CREATE FUNCTION quantadb_mm.fence_peers(parents jsonb, whole text[], deadline timestamptz) RETURNS uuid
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

CREATE FUNCTION quantadb_mm.unfence_peers(token uuid) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT quantadb_mm.send_home('z', '', jsonb_build_object('token', token))
$$;
COMMENT ON FUNCTION quantadb_mm.unfence_peers IS 'end fences once the peers have applied this transaction up to here';

-- A slot that is not in use may be new.  It would then pass a mark without having sent the changes before it.
CREATE FUNCTION quantadb_mm.mark_connected_regions(deadline timestamptz) RETURNS jsonb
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
CREATE FUNCTION quantadb_mm.drain(deadline timestamptz) RETURNS void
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

CREATE FUNCTION quantadb_mm.awaited_by(mark jsonb) RETURNS text
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
	SELECT coalesce(
		format('Region "%s" ', quantadb_mm.region_name()) || quantadb_mm.unfinished(
			ARRAY(SELECT name FROM quantadb_mm.tables WHERE relation IN (SELECT child FROM quantadb_mm.links))) || '.',
		'Region "' || quantadb_mm.laggard(mark) ||
			format('" has not applied all changes of region "%s".', quantadb_mm.region_name()))
$$;
COMMENT ON FUNCTION quantadb_mm.awaited_by IS
	'like behind(), but as a sentence, and only for home tables and those with foreign keys';

CREATE FUNCTION quantadb_mm.note_departure(relation oid, data jsonb) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	INSERT INTO quantadb_mm.pending (what, relation, data) SELECT 'departure', $1, $2
	WHERE EXISTS (SELECT FROM quantadb_mm.peers);
	SELECT quantadb_mm.finish_at_commit();
$$;
COMMENT ON FUNCTION quantadb_mm.note_departure IS
	'remember that this transaction has removed values that other regions can reference';

CREATE FUNCTION quantadb_mm.coordinate_departures() RETURNS void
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

CREATE FUNCTION quantadb_mm.finish_transaction() RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET quote_all_identifiers = off
SET quantadb.replicate_ddl = off AS $$
BEGIN
	PERFORM quantadb_mm.check_snapshot();
	IF EXISTS (SELECT FROM quantadb_mm.pending WHERE what = 'new') THEN
		PERFORM quantadb_mm.settle_new_tables();
	END IF;
	IF EXISTS (SELECT FROM quantadb_mm.pending p JOIN quantadb_mm.tables t ON t.relation = p.relation
		WHERE what = 'departure') THEN
		PERFORM quantadb_mm.coordinate_departures();
	END IF;
	DELETE FROM quantadb_mm.pending;
END
$$;
COMMENT ON FUNCTION quantadb_mm.finish_transaction IS 'do the work in quantadb_mm.pending, just before the commit';
