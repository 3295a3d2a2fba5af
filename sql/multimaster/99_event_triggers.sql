-- The event triggers.  They come last, because they would refuse changes of the internal tables.

-- review_internals() compares the internal tables with this description.
INSERT INTO quantadb_mm.descriptions AS d VALUES (0, quantadb_mm.internal_facts())
ON CONFLICT (table_id) DO UPDATE SET facts = excluded.facts WHERE d.facts <> excluded.facts;

CREATE EVENT TRIGGER quantadb_begin_ddl ON ddl_command_start EXECUTE FUNCTION quantadb_mm.begin_ddl();
CREATE EVENT TRIGGER quantadb_check_index ON ddl_command_start WHEN TAG IN ('CREATE INDEX')
	EXECUTE FUNCTION quantadb_mm.check_concurrent_index();
CREATE EVENT TRIGGER quantadb_check_rewrite ON table_rewrite EXECUTE FUNCTION quantadb_mm.check_rewrite();

-- Event triggers fire in the order of their names.  A command must be in the log before a user's trigger runs
-- further commands or writes rows, so these come first.  A command that drops something is complete at sql_drop.
CREATE EVENT TRIGGER "!quantadb_drop_1" ON sql_drop EXECUTE FUNCTION quantadb_mm.check_drop();
CREATE EVENT TRIGGER "!quantadb_drop_2" ON sql_drop EXECUTE FUNCTION quantadb_mm.check_ddl();
CREATE EVENT TRIGGER "!quantadb_drop_3" ON sql_drop EXECUTE FUNCTION quantadb_mm.replicate_ddl();
CREATE EVENT TRIGGER "!quantadb_end_1" ON ddl_command_end EXECUTE FUNCTION quantadb_mm.check_ddl();
CREATE EVENT TRIGGER "!quantadb_end_2" ON ddl_command_end EXECUTE FUNCTION quantadb_mm.replicate_ddl();

ALTER EVENT TRIGGER quantadb_begin_ddl ENABLE ALWAYS;
ALTER EVENT TRIGGER quantadb_check_index ENABLE ALWAYS;
ALTER EVENT TRIGGER quantadb_check_rewrite ENABLE ALWAYS;
ALTER EVENT TRIGGER "!quantadb_drop_1" ENABLE ALWAYS;
ALTER EVENT TRIGGER "!quantadb_drop_2" ENABLE ALWAYS;
ALTER EVENT TRIGGER "!quantadb_drop_3" ENABLE ALWAYS;
ALTER EVENT TRIGGER "!quantadb_end_1" ENABLE ALWAYS;
ALTER EVENT TRIGGER "!quantadb_end_2" ENABLE ALWAYS;
