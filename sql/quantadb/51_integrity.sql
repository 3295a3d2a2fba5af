-- Checks of this node's pages, and the comparison of the members' tables.

CREATE FUNCTION quantadb_scrub() RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_scrub' LANGUAGE C VOLATILE;
REVOKE ALL ON FUNCTION quantadb_scrub() FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_scrub() TO quantadb_admin;
COMMENT ON FUNCTION quantadb_scrub() IS 'start to check all pages of this node';

CREATE FUNCTION quantadb_verify(
	repair bool DEFAULT false, max_rate int DEFAULT 0, timeout interval DEFAULT '1 minute') RETURNS json
AS 'MODULE_PATHNAME', 'qdb_sql_verify' LANGUAGE C VOLATILE;
REVOKE ALL ON FUNCTION quantadb_verify(bool, int, interval) FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_verify(bool, int, interval) TO quantadb_admin;
COMMENT ON FUNCTION quantadb_verify(bool, int, interval) IS
	'compare the tables of all members, and mark those that differ';
