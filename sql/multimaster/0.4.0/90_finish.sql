-- Existing tables and peers.  Their versions stay as they are, and so does the name of the writer.

-- A restored dump has no subscribers, and its subscriptions are disabled.  A copy of a template has no subscriptions.
UPDATE quantadb_mm.peers p SET place = quantadb_mm.place()
WHERE local_cluster = (quantadb_mm.cluster()).id AND EXISTS (
	SELECT FROM pg_catalog.pg_subscription s JOIN pg_catalog.pg_database d ON d.oid = s.subdbid
	WHERE subname = p.subscription AND datname = pg_catalog.current_database() AND (subenabled OR p.name IN (SELECT name FROM quantadb_mm.subscribers)));
UPDATE quantadb_mm.tables SET writer = (SELECT region FROM quantadb_mm.local),
	place = CASE WHEN NOT EXISTS (SELECT FROM quantadb_mm.peers WHERE place IS NULL) THEN quantadb_mm.place() END;
INSERT INTO quantadb_mm.writers
SELECT id, region, region FROM quantadb_mm.tables, (SELECT region FROM quantadb_mm.local UNION SELECT name FROM quantadb_mm.peers) regions;

-- Version 0.3.0 kept one clock for all writers.
INSERT INTO quantadb_mm.purged
SELECT table_id, region, clock FROM quantadb_mm.versions, (SELECT region FROM quantadb_mm.local UNION SELECT name FROM quantadb_mm.peers) regions
WHERE table_id IN (SELECT id FROM quantadb_mm.tables) AND key = '';

-- TRUNCATE fires no event trigger.  Conflicts are the user's to delete.
DO $$
DECLARE
	name text;
BEGIN
	FOR name IN SELECT relname FROM pg_catalog.pg_class
		WHERE relnamespace = 'quantadb_mm'::pg_catalog.regnamespace AND relkind = 'r' AND relname NOT IN ('changes', 'conflicts')
	LOOP
		EXECUTE pg_catalog.format('CREATE TRIGGER no_truncate BEFORE TRUNCATE ON quantadb_mm.%I EXECUTE FUNCTION quantadb_mm.refuse_internal_truncate()', name);
		EXECUTE pg_catalog.format('ALTER TABLE quantadb_mm.%I ENABLE ALWAYS TRIGGER no_truncate', name);
	END LOOP;
END
$$;

INSERT INTO quantadb_mm.descriptions SELECT id, quantadb_mm.facts(t) FROM quantadb_mm.tables t UNION ALL SELECT 0, quantadb_mm.internal_facts();
SELECT quantadb_mm.send_description(t, true) FROM quantadb_mm.tables t;

-- This adds the database to each tag, and restarts the apply workers.
SELECT quantadb_mm.execute_with(pg_catalog.format('ALTER SUBSCRIPTION %I CONNECTION ''''', subname),
	quantadb_mm.conninfo(subconninfo, datname::text, pg_catalog.concat_ws(' ', local_cluster, peer_cluster, slot)))
FROM quantadb_mm.peers p JOIN pg_catalog.pg_subscription s ON s.subname = p.subscription JOIN pg_catalog.pg_database d ON d.oid = s.subdbid
WHERE datname = pg_catalog.current_database() AND place IS NOT NULL;

-- Privileges that a script touches count as the extension's own, and are no longer dumped.  So only the new functions are named.
DO $$
DECLARE
	new_function pg_catalog.regprocedure;
BEGIN
	FOR new_function IN SELECT oid FROM pg_catalog.pg_proc WHERE pronamespace = 'quantadb_mm'::pg_catalog.regnamespace
		AND pg_catalog.has_function_privilege('public', oid, 'EXECUTE') AND proname <> 'get_peers'
	LOOP
		EXECUTE pg_catalog.format('REVOKE ALL ON FUNCTION %s FROM PUBLIC', new_function);
	END LOOP;
END
$$;
REVOKE ALL ON FUNCTION quantadb_unshare(regclass, bool), quantadb_retry_changes, quantadb_discard_change FROM PUBLIC;
REVOKE ALL ON FUNCTION quantadb_share(regclass, text, bool, text, text[]), quantadb_share(regclass, text, name),
	quantadb_move_home, quantadb_change_kind, quantadb_share_schema, quantadb_unshare_schema, quantadb_move_schema_home,
	quantadb_skip_ddl FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_mm.unfinished, quantadb_mm.other_states, quantadb_mm.hand_over, quantadb_mm.await_writers,
	quantadb_mm.begin_copy, quantadb_mm.end_copy, quantadb_mm.set_fences, quantadb_mm.has_fences, quantadb_mm.remove_fences,
	quantadb_mm.repeat_unfence, quantadb_mm.awaited_by, quantadb_mm.has_applied, quantadb_mm.is_unused, quantadb_mm.log_entry,
	quantadb_mm.objects_in TO quantadb_peer;

-- Names and types are recorded as text.
ALTER FUNCTION quantadb_mm.check_ddl SET quote_all_identifiers = off;
ALTER FUNCTION quantadb_mm.check_drop SET quote_all_identifiers = off;
ALTER FUNCTION quantadb_mm.check_rewrite SET quote_all_identifiers = off;
ALTER FUNCTION quantadb_mm.describe SET quote_all_identifiers = off;
ALTER FUNCTION quantadb_mm.check_subscriber SET quote_all_identifiers = off;
ALTER FUNCTION quantadb_mm.subscribe SET quote_all_identifiers = off;
ALTER FUNCTION quantadb_unshare(regclass, bool) SET quote_all_identifiers = off;

CREATE EVENT TRIGGER quantadb_begin_ddl ON ddl_command_start EXECUTE FUNCTION quantadb_mm.begin_ddl();
CREATE EVENT TRIGGER quantadb_check_index ON ddl_command_start WHEN TAG IN ('CREATE INDEX') EXECUTE FUNCTION quantadb_mm.check_concurrent_index();
CREATE EVENT TRIGGER quantadb_check_ddl ON ddl_command_end EXECUTE FUNCTION quantadb_mm.check_ddl();
CREATE EVENT TRIGGER quantadb_check_drop ON sql_drop EXECUTE FUNCTION quantadb_mm.check_drop();
CREATE EVENT TRIGGER quantadb_check_rewrite ON table_rewrite EXECUTE FUNCTION quantadb_mm.check_rewrite();

-- Event triggers fire in the order of their names, so this one follows the checks.
CREATE EVENT TRIGGER quantadb_replicate_ddl ON ddl_command_end EXECUTE FUNCTION quantadb_mm.replicate_ddl();
ALTER EVENT TRIGGER quantadb_begin_ddl ENABLE ALWAYS;
ALTER EVENT TRIGGER quantadb_replicate_ddl ENABLE ALWAYS;
ALTER EVENT TRIGGER quantadb_check_index ENABLE ALWAYS;
ALTER EVENT TRIGGER quantadb_check_ddl ENABLE ALWAYS;
ALTER EVENT TRIGGER quantadb_check_drop ENABLE ALWAYS;
ALTER EVENT TRIGGER quantadb_check_rewrite ENABLE ALWAYS;
