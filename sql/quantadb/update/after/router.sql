-- A role that was allowed to call the old function must still be able to read the view quantadb_routed_sessions.
DO $$
DECLARE
	acl record;
BEGIN
	FOR acl IN SELECT a.* FROM pg_catalog.pg_proc p, pg_catalog.aclexplode(p.proacl) a
		WHERE p.oid OPERATOR(pg_catalog.=) 'quantadb_get_routed_sessions()'::pg_catalog.regprocedure
	LOOP
		EXECUTE pg_catalog.format('GRANT EXECUTE ON FUNCTION quantadb_get_routed_session_states() TO %s',
			CASE WHEN acl.grantee OPERATOR(pg_catalog.=) 0::pg_catalog.oid THEN 'PUBLIC'
				ELSE acl.grantee::pg_catalog.regrole::pg_catalog.text END);
	END LOOP;
END
$$;
