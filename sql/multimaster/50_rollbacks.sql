-- A region whose members have all returned to a snapshot of their disks keeps its cluster ID and its slots.  Only a
-- peer can tell, because it has applied a commit that the region does not have.

CREATE FUNCTION quantadb_mm.is_ahead(slot name, received pg_lsn) RETURNS bool
AS 'MODULE_PATHNAME', 'qdb_sql_peer_is_ahead' LANGUAGE C STRICT;
COMMENT ON FUNCTION quantadb_mm.is_ahead IS
	'whether a peer that is about to read its slot has applied a commit that this region cannot have sent';

-- The apply worker passes its position in a setting, which a region of release 0.5.0 ignores, and does not pass.
-- An error would undo the record, so it is the missing slot that stops the peer.
CREATE FUNCTION quantadb_mm.notice_rollback(slot name) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	received pg_lsn := coalesce(nullif(current_setting('quantadb_mm.received', true), ''), '0/0');
	peer text := (SELECT region FROM quantadb_mm.slots WHERE slot_name = slot);
	subscription name;
BEGIN
	IF NOT quantadb_mm.is_ahead(slot, received) THEN
		RETURN;
	END IF;
	LOCK quantadb_mm.peers IN SHARE ROW EXCLUSIVE MODE;
	DELETE FROM quantadb_mm.last_rollback;
	INSERT INTO quantadb_mm.last_rollback VALUES (gen_random_uuid());
	PERFORM quantadb_mm.reload();

	-- The peers' slots have skipped what this region had confirmed.
	FOR subscription IN SELECT subname FROM pg_subscription s JOIN pg_database d ON d.oid = s.subdbid
		WHERE datname = current_database() AND subname IN (SELECT p.subscription FROM quantadb_mm.peers p)
	LOOP
		EXECUTE format('ALTER SUBSCRIPTION %I DISABLE', subscription);
	END LOOP;
	PERFORM quantadb_mm.drop_slots(name) FROM quantadb_mm.subscribers;
	RAISE WARNING 'this region has lost commits that peer "%" has received', peer USING
		DETAIL = format('The peer is at WAL position %s. Shared tables now refuse writes.', received),
		HINT = 'Call quantadb_resync_peer() here for every peer.';
END
$$;
COMMENT ON FUNCTION quantadb_mm.notice_rollback IS 'make this region a restored one if the reader of a slot is ahead';
