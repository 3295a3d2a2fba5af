-- Tokens for the HTTP API, and certificates.

CREATE FUNCTION quantadb_api_token(role text DEFAULT 'monitor', ttl interval DEFAULT '90 days') RETURNS text
AS 'MODULE_PATHNAME', 'qdb_sql_api_token' LANGUAGE C;
REVOKE ALL ON FUNCTION quantadb_api_token(text, interval) FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_api_token(text, interval) TO quantadb_admin;
COMMENT ON FUNCTION quantadb_api_token(text, interval) IS
	'create a bearer token for the HTTP API with the role monitor or admin; the token is shown only once';

CREATE FUNCTION quantadb_revoke_api_token(id text) RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_revoke_api_token' LANGUAGE C;
REVOKE ALL ON FUNCTION quantadb_revoke_api_token(text) FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_revoke_api_token(text) TO quantadb_admin;
COMMENT ON FUNCTION quantadb_revoke_api_token(text) IS 'revoke an HTTP API token, given its ID or its full text';

CREATE FUNCTION quantadb_get_api_tokens(
	OUT id text, OUT role text, OUT creator text, OUT created timestamptz, OUT expires timestamptz) RETURNS SETOF record
AS 'MODULE_PATHNAME', 'qdb_sql_api_tokens' LANGUAGE C VOLATILE STRICT;
REVOKE ALL ON FUNCTION quantadb_get_api_tokens() FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_get_api_tokens() TO pg_monitor;
COMMENT ON FUNCTION quantadb_get_api_tokens() IS 'rows of the view quantadb_api_tokens';

CREATE VIEW quantadb_api_tokens AS SELECT * FROM quantadb_get_api_tokens();
GRANT SELECT ON quantadb_api_tokens TO pg_monitor;
COMMENT ON VIEW quantadb_api_tokens IS 'HTTP API tokens that have not expired or been revoked';
COMMENT ON COLUMN quantadb_api_tokens.id IS 'token ID, for quantadb_revoke_api_token()';
COMMENT ON COLUMN quantadb_api_tokens.role IS 'admin, or monitor for read-only access';
COMMENT ON COLUMN quantadb_api_tokens.creator IS 'database role that created the token';
COMMENT ON COLUMN quantadb_api_tokens.created IS 'time at which the token was created';
COMMENT ON COLUMN quantadb_api_tokens.expires IS 'time at which the token expires';

CREATE FUNCTION quantadb_rotate_certificates() RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_rotate_certificates' LANGUAGE C STRICT;
REVOKE ALL ON FUNCTION quantadb_rotate_certificates() FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_rotate_certificates() TO quantadb_admin;
COMMENT ON FUNCTION quantadb_rotate_certificates() IS 'make every member replace its private key and certificate';
