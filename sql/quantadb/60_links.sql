-- Links between clusters.

CREATE FUNCTION quantadb_link_token() RETURNS text
AS 'MODULE_PATHNAME', 'qdb_sql_link_token' LANGUAGE C;
REVOKE ALL ON FUNCTION quantadb_link_token() FROM PUBLIC;
COMMENT ON FUNCTION quantadb_link_token() IS 'create a token with which other clusters can link to this one';

CREATE FUNCTION quantadb_revoke_link_token(id text) RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_revoke_link_token' LANGUAGE C;
REVOKE ALL ON FUNCTION quantadb_revoke_link_token(text) FROM PUBLIC;
COMMENT ON FUNCTION quantadb_revoke_link_token(text) IS 'revoke a link token and terminate the sessions that use it';

CREATE FUNCTION quantadb_get_link_tokens(OUT id text, OUT created_by text, OUT created timestamptz) RETURNS SETOF record
AS 'MODULE_PATHNAME', 'qdb_sql_link_tokens' LANGUAGE C VOLATILE STRICT;
REVOKE ALL ON FUNCTION quantadb_get_link_tokens() FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_get_link_tokens() TO pg_monitor;
COMMENT ON FUNCTION quantadb_get_link_tokens() IS 'rows of the view quantadb_link_tokens';

CREATE VIEW quantadb_link_tokens AS SELECT * FROM quantadb_get_link_tokens();
GRANT SELECT ON quantadb_link_tokens TO pg_monitor;
COMMENT ON VIEW quantadb_link_tokens IS 'tokens with which other clusters can link to this one';
COMMENT ON COLUMN quantadb_link_tokens.id IS 'token ID, for quantadb_revoke_link_token()';
COMMENT ON COLUMN quantadb_link_tokens.created_by IS 'role that created the token';
COMMENT ON COLUMN quantadb_link_tokens.created IS 'time at which the token was created';

CREATE FUNCTION quantadb_add_link(name text, address text, token text, port int DEFAULT NULL) RETURNS int
AS 'MODULE_PATHNAME', 'qdb_sql_add_link' LANGUAGE C;
REVOKE ALL ON FUNCTION quantadb_add_link(text, text, text, int) FROM PUBLIC;
COMMENT ON FUNCTION quantadb_add_link(text, text, text, int) IS
	'open a loopback port on every member that leads to the primary of another cluster, and return its number';

CREATE FUNCTION quantadb_drop_link(name text) RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_drop_link' LANGUAGE C;
REVOKE ALL ON FUNCTION quantadb_drop_link(text) FROM PUBLIC;
COMMENT ON FUNCTION quantadb_drop_link(text) IS 'remove a link and end its sessions';

CREATE FUNCTION quantadb_get_links(
	OUT name text, OUT port int, OUT cluster_name text, OUT primary_node text, OUT epoch bigint, OUT can_lose int,
	OUT sessions int, OUT members text, OUT why_not text) RETURNS SETOF record
AS 'MODULE_PATHNAME', 'qdb_sql_links' LANGUAGE C VOLATILE STRICT;
REVOKE ALL ON FUNCTION quantadb_get_links() FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_get_links() TO pg_monitor;
COMMENT ON FUNCTION quantadb_get_links() IS 'rows of the view quantadb_links';

CREATE VIEW quantadb_links AS SELECT * FROM quantadb_get_links();
GRANT SELECT ON quantadb_links TO pg_monitor;
COMMENT ON VIEW quantadb_links IS 'links to other clusters, as this node sees them';
COMMENT ON COLUMN quantadb_links.name IS 'name of the link';
COMMENT ON COLUMN quantadb_links.port IS 'loopback port of the link on every member';
COMMENT ON COLUMN quantadb_links.cluster_name IS 'name of the other cluster; null if it has not been reached';
COMMENT ON COLUMN quantadb_links.primary_node IS 'name of its primary; null if there is none or it is not reachable';
COMMENT ON COLUMN quantadb_links.epoch IS 'its latest known epoch';
COMMENT ON COLUMN quantadb_links.can_lose IS 'number of voter failures that it can tolerate';
COMMENT ON COLUMN quantadb_links.sessions IS 'number of sessions that use the link on this node';
COMMENT ON COLUMN quantadb_links.members IS 'stored addresses of its members';
COMMENT ON COLUMN quantadb_links.why_not IS 'why this node cannot use the link; null if it can';

CREATE FUNCTION quantadb_get_link_callers(
	OUT cluster_id text, OUT epoch bigint, OUT recorded timestamptz) RETURNS SETOF record
AS 'MODULE_PATHNAME', 'qdb_sql_link_callers' LANGUAGE C VOLATILE STRICT;
REVOKE ALL ON FUNCTION quantadb_get_link_callers() FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_get_link_callers() TO pg_monitor;
COMMENT ON FUNCTION quantadb_get_link_callers() IS 'rows of the view quantadb_link_callers';

CREATE VIEW quantadb_link_callers AS SELECT * FROM quantadb_get_link_callers();
GRANT SELECT ON quantadb_link_callers TO pg_monitor;
COMMENT ON VIEW quantadb_link_callers IS 'one row per cluster that has used two-phase commit here through a link';
COMMENT ON COLUMN quantadb_link_callers.cluster_id IS 'ID of the calling cluster';
COMMENT ON COLUMN quantadb_link_callers.epoch IS 'its greatest known epoch; older ones cannot prepare or roll back';
COMMENT ON COLUMN quantadb_link_callers.recorded IS 'time at which this epoch was recorded';

CREATE FUNCTION quantadb_forget_link_caller(cluster_id text) RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_forget_link_caller' LANGUAGE C VOLATILE;
REVOKE ALL ON FUNCTION quantadb_forget_link_caller(text) FROM PUBLIC;
COMMENT ON FUNCTION quantadb_forget_link_caller(text) IS
	'remove the recorded epoch of a calling cluster that no longer exists';
