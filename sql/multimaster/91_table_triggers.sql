-- Triggers on the internal tables.  An update creates only those that are missing, and so locks no other table.

DO $$
BEGIN
	IF NOT EXISTS (
		SELECT FROM pg_trigger WHERE tgrelid = 'quantadb_mm.changes'::regclass AND tgname = 'receive_change'
	) THEN
		CREATE TRIGGER receive_change BEFORE INSERT ON quantadb_mm.changes
			FOR EACH ROW EXECUTE FUNCTION quantadb_mm.receive_change();
		ALTER TABLE quantadb_mm.changes ENABLE REPLICA TRIGGER receive_change;
	END IF;
END
$$;

-- TRUNCATE fires no event trigger.  Conflicts are the user's to delete.
DO $$
DECLARE
	relation regclass;
BEGIN
	FOR relation IN SELECT oid FROM pg_class c
		WHERE relnamespace = 'quantadb_mm'::regnamespace AND relkind = 'r' AND relname NOT IN ('changes', 'conflicts')
			AND NOT EXISTS (SELECT FROM pg_trigger WHERE tgrelid = c.oid AND tgname = 'no_truncate')
	LOOP
		EXECUTE format('CREATE TRIGGER no_truncate BEFORE TRUNCATE ON %s '
			'EXECUTE FUNCTION quantadb_mm.refuse_internal_truncate()', relation);
		EXECUTE format('ALTER TABLE %s ENABLE ALWAYS TRIGGER no_truncate', relation);
	END LOOP;
END
$$;
