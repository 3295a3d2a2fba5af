-- This update closes the way back to 0.5.0, so the cluster version can rise.  A cluster works without that.
CREATE FUNCTION quantadb_reach_level(level integer) RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_reach_level' LANGUAGE C STRICT;
DO $$
DECLARE
	reason text;
BEGIN
	PERFORM quantadb_reach_level(7);
EXCEPTION WHEN OTHERS THEN
	GET STACKED DIAGNOSTICS reason = PG_EXCEPTION_DETAIL;
	RAISE WARNING '%', SQLERRM
		USING DETAIL = reason, HINT = 'The cluster works as before, and raises its version when it needs to.';
END $$;
DROP FUNCTION quantadb_reach_level(integer);
