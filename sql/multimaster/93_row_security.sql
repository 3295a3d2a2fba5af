-- The internal tables have keys and rows of all shared tables, and the peers trust what is in them.  Row security
-- without a policy closes them to pg_read_all_data and pg_write_all_data.  Our views and functions run as a superuser.

DO $$
DECLARE
	relation regclass;
BEGIN
	FOR relation IN SELECT oid FROM pg_class
		WHERE relnamespace = 'quantadb_mm'::regnamespace AND relkind = 'r' AND NOT relrowsecurity
	LOOP
		EXECUTE format('ALTER TABLE %s ENABLE ROW LEVEL SECURITY', relation);
	END LOOP;
END
$$;

-- GRANT ... ON ALL TABLES IN SCHEMA can include the view quantadb_conflicts.
CREATE OR REPLACE TRIGGER owner_deletes BEFORE DELETE ON quantadb_mm.conflicts FOR EACH ROW
	WHEN (NOT quantadb_mm.owns_table(current_user, OLD.table_name)) EXECUTE FUNCTION quantadb_mm.keep_conflict();
CREATE OR REPLACE TRIGGER superuser_updates BEFORE UPDATE ON quantadb_mm.conflicts FOR EACH ROW
	WHEN (NOT quantadb_mm.owns_table(current_user, NULL)) EXECUTE FUNCTION quantadb_mm.keep_conflict();
ALTER TABLE quantadb_mm.conflicts ENABLE ALWAYS TRIGGER owner_deletes, ENABLE ALWAYS TRIGGER superuser_updates;
