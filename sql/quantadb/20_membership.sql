-- Creating a cluster, and adding and removing members.

CREATE FUNCTION quantadb_init(cluster_name text) RETURNS text
AS 'MODULE_PATHNAME', 'qdb_sql_init' LANGUAGE C;
REVOKE ALL ON FUNCTION quantadb_init(text) FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_init(text) TO quantadb_admin;
COMMENT ON FUNCTION quantadb_init(text) IS
	'create a cluster with this server as its first member and primary; returns the cluster ID';

CREATE FUNCTION quantadb_join_token(role text DEFAULT 'voter', ttl interval DEFAULT '1 hour') RETURNS text
AS 'MODULE_PATHNAME', 'qdb_sql_join_token' LANGUAGE C;
REVOKE ALL ON FUNCTION quantadb_join_token(text, interval) FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_join_token(text, interval) TO quantadb_admin;
COMMENT ON FUNCTION quantadb_join_token(text, interval) IS
	'create a single-use token with which a server can join as a voter, replica, witness or router';

CREATE FUNCTION quantadb_revoke_join_token(id text) RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_revoke_join_token' LANGUAGE C;
REVOKE ALL ON FUNCTION quantadb_revoke_join_token(text) FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_revoke_join_token(text) TO quantadb_admin;
COMMENT ON FUNCTION quantadb_revoke_join_token(text) IS 'revoke a join token, given its ID or its full text';

CREATE FUNCTION quantadb_get_join_tokens(OUT id text, OUT role text, OUT expires timestamptz) RETURNS SETOF record
AS 'MODULE_PATHNAME', 'qdb_sql_join_tokens' LANGUAGE C VOLATILE STRICT;
REVOKE ALL ON FUNCTION quantadb_get_join_tokens() FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_get_join_tokens() TO pg_monitor;
COMMENT ON FUNCTION quantadb_get_join_tokens() IS 'rows of the view quantadb_join_tokens';

CREATE VIEW quantadb_join_tokens AS SELECT * FROM quantadb_get_join_tokens();
GRANT SELECT ON quantadb_join_tokens TO pg_monitor;
COMMENT ON VIEW quantadb_join_tokens IS 'join tokens that can still be used';
COMMENT ON COLUMN quantadb_join_tokens.id IS 'token ID, for quantadb_revoke_join_token()';
COMMENT ON COLUMN quantadb_join_tokens.role IS 'role of the joining server: voter, replica, witness or router';
COMMENT ON COLUMN quantadb_join_tokens.expires IS 'time at which the token expires';

CREATE FUNCTION quantadb_join(peer text, token text, discard_local_data bool DEFAULT false) RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_join' LANGUAGE C;
REVOKE ALL ON FUNCTION quantadb_join(text, text, bool) FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_join(text, text, bool) TO quantadb_admin;
COMMENT ON FUNCTION quantadb_join(text, text, bool) IS
	'join the cluster of the given member; except for a witness or router member, this replaces the server''s data unless it is already a standby of that cluster';

-- Defaults would make calls of the form with three arguments ambiguous.
CREATE FUNCTION quantadb_join(peer text, token text, discard_local_data bool, replace bool) RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_join' LANGUAGE C;
REVOKE ALL ON FUNCTION quantadb_join(text, text, bool, bool) FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_join(text, text, bool, bool) TO quantadb_admin;
COMMENT ON FUNCTION quantadb_join(text, text, bool, bool) IS
	'join the cluster of the given member, optionally in place of a lost member that had the same name and another address';

CREATE FUNCTION quantadb_set_role(node text, role text) RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_set_role' LANGUAGE C;
REVOKE ALL ON FUNCTION quantadb_set_role(text, text) FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_set_role(text, text) TO quantadb_admin;
COMMENT ON FUNCTION quantadb_set_role(text, text) IS 'make a member a voter or a non-voting replica';

CREATE FUNCTION quantadb_reclone(node text) RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_reclone' LANGUAGE C VOLATILE;
REVOKE ALL ON FUNCTION quantadb_reclone(text) FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_reclone(text) TO quantadb_admin;
COMMENT ON FUNCTION quantadb_reclone(text) IS 'start to replace the data of this replica with a new copy';

CREATE FUNCTION quantadb_remove(node text) RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_remove' LANGUAGE C;
REVOKE ALL ON FUNCTION quantadb_remove(text) FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_remove(text) TO quantadb_admin;
COMMENT ON FUNCTION quantadb_remove(text) IS 'remove a member from the cluster, even if it is unreachable';

CREATE FUNCTION quantadb_leave() RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_leave' LANGUAGE C STRICT;
REVOKE ALL ON FUNCTION quantadb_leave() FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_leave() TO quantadb_admin;
COMMENT ON FUNCTION quantadb_leave() IS
	'turn the last member, or a removed member, into an ordinary server; closes all connections';
