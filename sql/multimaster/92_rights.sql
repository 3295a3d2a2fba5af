-- See docs/internals/multimaster-rights.md.

-- The functions through which a session enters our code fix the settings that it depends on, as
-- multimaster/fixed_settings.c does.  quantadb_local_region() depends on none, and runs for each row.
DO $$
DECLARE
	entry regprocedure;
BEGIN
	FOR entry IN
		SELECT p.oid FROM pg_proc p JOIN pg_depend d ON (classid, objid, deptype) = (p.tableoid, p.oid, 'e')
			JOIN pg_extension e ON e.oid = refobjid
		WHERE extname = 'quantadb_multimaster' AND proname <> 'quantadb_local_region'
			AND (prosecdef OR pronamespace = extnamespace OR proname IN ('begin_command', 'finish_transaction'))
	LOOP
		EXECUTE format($set$ALTER FUNCTION %s
			SET standard_conforming_strings = on SET array_nulls = on SET transform_null_equals = off
			SET quote_all_identifiers = off SET row_security = on SET plpgsql.extra_errors = 'none'
			SET debug_print_parse = off SET debug_print_rewritten = off SET debug_print_plan = off
			SET DateStyle = 'ISO, MDY' SET TimeZone = 'UTC' SET IntervalStyle = 'postgres' SET extra_float_digits = 1
			SET bytea_output = 'hex' SET lc_monetary = 'C' SET xmloption = 'content'$set$, entry);
	END LOOP;
END
$$;

SELECT quantadb_mm.check_namesakes(ARRAY(SELECT oid FROM pg_proc WHERE starts_with(proname, 'quantadb_')));

CREATE EVENT TRIGGER quantadb_check_rights ON ddl_command_end EXECUTE FUNCTION quantadb_mm.check_rights();
ALTER EVENT TRIGGER quantadb_check_rights ENABLE ALWAYS;
