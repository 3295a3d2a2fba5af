-- Messages other than single rows.
--
--	kind	meaning							data
--	w		a row							its values; a part of a copy if the message has a target
--	c		a conflict						a row of quantadb_mm.conflicts
--	d		the sender's description		facts, writer, and whether it asks for ours
--	p		deletes have been purged		the greatest clock of each writer
--	u		the table is no longer shared
--	o		an offer to exchange copies		writers, purges, whether it answers an offer, and "emptied"
--	n		a request for the next batch	token, position, and the digest of the sender's own batch
--	m		more batches follow				token, position
--	e		the end of a copy				token
--	f		the sender has finished merging our copy
--	r		a request for a whole copy
--
-- Messages whose "sharing" begins with "home" stay in order with each other, also while they are held.
-- They are of the kinds c, d and u, or of these:
--
--	h		a row of a home table			its values; "version" is a stamp of core/multimaster/home_term.h
--	x		its removal						its key, or all values if it has none; a delete has no target
--	t		a new term						event, home, term; for a move, the previous term
--	z		the end of fences				token
--	l		an entry of a schema's log		see quantadb_mm.append()
--	a		an entry has been applied		number
--	s		a new range of a sequence		a row of quantadb_mm.ranges
--
-- A null or empty target addresses all peers.  Only version 0.3.0 has sent r, or an offer without data.  A slot can
-- still have these after both regions are updated, and an offer answers both.

CREATE FUNCTION quantadb_mm.send_message(target text, kind "char", name text, data jsonb DEFAULT NULL) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
	PERFORM quantadb_mm.send(l.region, $1, $2, t.name, t.sharing, NULL, $4)
	FROM quantadb_mm.tables t, quantadb_mm.local l WHERE t.name = $3;
	IF NOT FOUND THEN
		RAISE undefined_table USING MESSAGE = format('table "%s" is not shared', $3);
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.send_message(text, "char", text, jsonb) IS 'send a message about a shared table';

CREATE FUNCTION quantadb_mm.send_description(t quantadb_mm.tables, asks bool) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT quantadb_mm.send_message('', 'd', t.name,
		jsonb_build_object('facts', facts, 'writer', quantadb_mm.writer(t), 'asks', asks))
	FROM quantadb_mm.descriptions WHERE table_id = t.id
$$;
COMMENT ON FUNCTION quantadb_mm.send_description IS 'tell the peers what our later changes of a table are changes of';

CREATE FUNCTION quantadb_mm.record_description(t quantadb_mm.tables, origin text, data jsonb) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	INSERT INTO quantadb_mm.pairs (table_id, peer, facts) SELECT t.id, name, data -> 'facts' FROM quantadb_mm.peers
	WHERE name = origin
	ON CONFLICT (table_id, peer) DO UPDATE SET facts = excluded.facts;
	SELECT quantadb_mm.note_writers(t.id, jsonb_build_object(data ->> 'writer', origin)) WHERE t.kind <> 'home';
	SELECT quantadb_mm.send_description(t, false) WHERE (data -> 'asks')::bool;
$$;
COMMENT ON FUNCTION quantadb_mm.record_description IS
	'record a peer''s description of a table, and answer it if asked to';

-- An error here holds the peer's later changes of the table.
CREATE FUNCTION quantadb_mm.receive_description(t quantadb_mm.tables, origin text, data jsonb) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	mismatch text := quantadb_mm.mismatch((SELECT facts FROM quantadb_mm.descriptions WHERE table_id = t.id),
		data -> 'facts');
BEGIN
	IF mismatch IS NOT NULL THEN
		RAISE invalid_table_definition USING
			MESSAGE = format('shared table %s differs in region "%s": %s', t.relation, origin, mismatch),
			HINT = 'Drop the column in all regions, or widen it here too. Replication then continues.';
	END IF;
	PERFORM quantadb_mm.record_description(t, origin, data);
END
$$;
COMMENT ON FUNCTION quantadb_mm.receive_description IS
	'record a peer''s description of a table, or raise an error if its values would mean something else here';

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
-- A jsonb value has at most 256 MB, and the message has both rows.
CREATE FUNCTION quantadb_mm.record_conflict(
	table_name text, key text, lost_region text, lost_at timestamptz, lost_row jsonb,
	won_region text, won_at timestamptz, won_row jsonb) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	conflict quantadb_mm.conflicts :=
		(table_name, key, lost_region, lost_at, lost_row, won_region, won_at, won_row, clock_timestamp());
BEGIN
	IF pg_column_size(lost_row)::bigint + pg_column_size(won_row) > 200 * 1024 * 1024 THEN
		conflict.won_row := key::jsonb;
	END IF;
	IF quantadb_mm.store_conflict(conflict) THEN
		PERFORM quantadb_mm.send_message(NULL, 'c', table_name, to_jsonb(conflict));
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.record_conflict(text, text, text, timestamptz, jsonb, text, timestamptz, jsonb)
	IS 'store a conflict that was detected here, and send it to the peers';

CREATE FUNCTION quantadb_mm.receive_message(origin text, kind "char", name text, data jsonb) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	t quantadb_mm.tables := (SELECT s FROM quantadb_mm.tables s WHERE s.name = $3);
	exchange quantadb_mm.exchanges := (
		SELECT e FROM quantadb_mm.exchanges e
		WHERE table_id = t.id AND peer = origin AND token::text = data ->> 'token');
BEGIN
	CASE kind
	WHEN 'c' THEN
		PERFORM quantadb_mm.store_conflict(jsonb_populate_record(NULL::quantadb_mm.conflicts, data));
	WHEN 'd' THEN
		PERFORM quantadb_mm.receive_description(t, origin, data);
	WHEN 'p' THEN
		PERFORM quantadb_mm.note_purge(t.id, data);
	WHEN 'u' THEN
		PERFORM quantadb_mm.forget_pair(t, origin);
	WHEN 'o' THEN
		PERFORM quantadb_mm.receive_offer(t, origin, data);
	WHEN 'n' THEN
		PERFORM quantadb_mm.answer_request(t, origin, data);
	WHEN 'm' THEN
		PERFORM quantadb_mm.request_batch(t, origin, data) WHERE exchange.token IS NOT NULL;
	WHEN 'e' THEN
		IF exchange.lacks_held THEN
			PERFORM quantadb_mm.send_offer(t, origin, false);
		ELSIF exchange.token IS NOT NULL THEN
			PERFORM quantadb_mm.send_message(origin, 'f', name);
			PERFORM quantadb_mm.advance_exchange(t, origin, true, false);
		END IF;
	WHEN 'f' THEN
		PERFORM quantadb_mm.advance_exchange(t, origin, false, true);
	WHEN 'r' THEN
		PERFORM quantadb_mm.send_offer(t, origin, false);
	ELSE
		RAISE protocol_violation USING
			MESSAGE = format('unrecognized message type "%s" from region "%s"', kind, origin),
			HINT = 'Update extension quantadb_multimaster in this region.';
	END CASE;
END
$$;
COMMENT ON FUNCTION quantadb_mm.receive_message(text, "char", text, jsonb) IS 'process a message that is not a row';
