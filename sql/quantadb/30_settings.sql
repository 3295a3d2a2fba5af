-- Settings of the cluster, and parameters and pg_hba.conf for all members.

CREATE FUNCTION quantadb_set(name text, value text) RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_set' LANGUAGE C;
REVOKE ALL ON FUNCTION quantadb_set(text, text) FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_set(text, text) TO quantadb_admin;
COMMENT ON FUNCTION quantadb_set(text, text) IS 'change a cluster setting on all members; see quantadb_settings';

CREATE FUNCTION quantadb_get_settings(OUT name text, OUT value text, OUT description text) RETURNS SETOF record
AS 'MODULE_PATHNAME', 'qdb_sql_settings' LANGUAGE C VOLATILE STRICT;
REVOKE ALL ON FUNCTION quantadb_get_settings() FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_get_settings() TO pg_monitor;
COMMENT ON FUNCTION quantadb_get_settings() IS 'rows of the view quantadb_settings';

CREATE VIEW quantadb_settings AS SELECT * FROM quantadb_get_settings();
GRANT SELECT ON quantadb_settings TO pg_monitor;
COMMENT ON VIEW quantadb_settings IS 'cluster-wide settings, which are changed with quantadb_set()';
COMMENT ON COLUMN quantadb_settings.name IS 'name of the setting';
COMMENT ON COLUMN quantadb_settings.value IS 'current value, with secrets and the paths of webhook URLs hidden';
COMMENT ON COLUMN quantadb_settings.description IS 'description of the setting';

CREATE FUNCTION quantadb_alter_system(name text, value text, OUT node text, OUT status text) RETURNS SETOF record
AS 'MODULE_PATHNAME', 'qdb_sql_alter_system' LANGUAGE C VOLATILE;
REVOKE ALL ON FUNCTION quantadb_alter_system(text, text) FROM PUBLIC;
COMMENT ON FUNCTION quantadb_alter_system(text, text) IS
	'set a parameter on every member and reload; a null value resets it';

CREATE FUNCTION quantadb_share_hba(rules text DEFAULT NULL, OUT node text, OUT status text) RETURNS SETOF record
AS 'MODULE_PATHNAME', 'qdb_sql_share_hba' LANGUAGE C VOLATILE;
REVOKE ALL ON FUNCTION quantadb_share_hba(text) FROM PUBLIC;
COMMENT ON FUNCTION quantadb_share_hba(text) IS
	'replace the host rules in pg_hba.conf on every member with these, or with this node''s';

CREATE FUNCTION quantadb_unshare_hba(OUT node text, OUT status text) RETURNS SETOF record
AS 'MODULE_PATHNAME', 'qdb_sql_unshare_hba' LANGUAGE C VOLATILE;
REVOKE ALL ON FUNCTION quantadb_unshare_hba() FROM PUBLIC;
COMMENT ON FUNCTION quantadb_unshare_hba() IS 'stop sharing pg_hba.conf; each member keeps its file';

CREATE FUNCTION quantadb_get_configuration(OUT name text, OUT value text, OUT version bigint) RETURNS SETOF record
AS 'MODULE_PATHNAME', 'qdb_sql_configuration' LANGUAGE C VOLATILE STRICT;
REVOKE ALL ON FUNCTION quantadb_get_configuration() FROM PUBLIC;
COMMENT ON FUNCTION quantadb_get_configuration() IS 'rows of the view quantadb_configuration';

CREATE VIEW quantadb_configuration AS SELECT * FROM quantadb_get_configuration();
COMMENT ON VIEW quantadb_configuration IS 'parameters and pg_hba.conf rules that were set for the whole cluster';
COMMENT ON COLUMN quantadb_configuration.name IS 'name of the parameter, or pg_hba.conf';
COMMENT ON COLUMN quantadb_configuration.value IS 'value as it was given, or the shared rules';
COMMENT ON COLUMN quantadb_configuration.version IS 'number of the change that set it';

CREATE FUNCTION quantadb_get_differences(
	OUT setting text, OUT node text, OUT value text, OUT pending_restart bool) RETURNS SETOF record
AS 'MODULE_PATHNAME', 'qdb_sql_differences' LANGUAGE C VOLATILE STRICT;
REVOKE ALL ON FUNCTION quantadb_get_differences() FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_get_differences() TO pg_monitor;
COMMENT ON FUNCTION quantadb_get_differences() IS 'rows of the view quantadb_differences';

CREATE VIEW quantadb_differences AS SELECT * FROM quantadb_get_differences();
GRANT SELECT ON quantadb_differences TO pg_monitor;
COMMENT ON VIEW quantadb_differences IS
	'settings and authentication files that differ between members, with one row per setting and member';
COMMENT ON COLUMN quantadb_differences.setting IS 'name of the parameter, or pg_hba.conf or pg_ident.conf';
COMMENT ON COLUMN quantadb_differences.node IS 'name of the member';
COMMENT ON COLUMN quantadb_differences.value IS 'value on the member; for a file, the number of rules and a digest';
COMMENT ON COLUMN quantadb_differences.pending_restart IS 'true if the member needs a restart to apply a changed value';

CREATE FUNCTION quantadb_get_pending(OUT node text, OUT needs text, OUT reason text) RETURNS SETOF record
AS 'MODULE_PATHNAME', 'qdb_sql_pending' LANGUAGE C VOLATILE STRICT;
REVOKE ALL ON FUNCTION quantadb_get_pending() FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_get_pending() TO pg_monitor;
COMMENT ON FUNCTION quantadb_get_pending() IS 'rows of the view quantadb_pending';

CREATE VIEW quantadb_pending AS SELECT * FROM quantadb_get_pending();
GRANT SELECT ON quantadb_pending TO pg_monitor;
COMMENT ON VIEW quantadb_pending IS 'members whose configuration files are not in effect';
COMMENT ON COLUMN quantadb_pending.node IS 'name of the member';
COMMENT ON COLUMN quantadb_pending.needs IS 'restart, or reload if the last reload failed';
COMMENT ON COLUMN quantadb_pending.reason IS 'parameters that wait for the restart, or why the reload failed';
