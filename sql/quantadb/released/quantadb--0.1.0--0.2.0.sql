-- complain if script is sourced in psql, rather than via ALTER EXTENSION
\echo Use "ALTER EXTENSION quantadb UPDATE" to load this file. \quit

-- NULL where a name or a value is asked for is an error that says so: a query that finds no row gives it.

ALTER FUNCTION quantadb_init(text) CALLED ON NULL INPUT;
ALTER FUNCTION quantadb_join_token(text, interval) CALLED ON NULL INPUT;
ALTER FUNCTION quantadb_join(text, text, bool) CALLED ON NULL INPUT;
ALTER FUNCTION quantadb_set_role(text, text) CALLED ON NULL INPUT;
ALTER FUNCTION quantadb_remove(text) CALLED ON NULL INPUT;
ALTER FUNCTION quantadb_recover(text) CALLED ON NULL INPUT;
ALTER FUNCTION quantadb_set(text, text) CALLED ON NULL INPUT;
ALTER FUNCTION quantadb_api_token(text, interval) CALLED ON NULL INPUT;
ALTER FUNCTION quantadb_revoke_api_token(text) CALLED ON NULL INPUT;
ALTER FUNCTION quantadb_rehearse(text) CALLED ON NULL INPUT;

-- Without an argument it is this node, by its name: a NULL that was passed is told from that.
CREATE OR REPLACE FUNCTION quantadb_promote(node text DEFAULT (quantadb_status()).node, force bool DEFAULT false) RETURNS bigint
AS 'MODULE_PATHNAME', 'qdb_sql_promote_node' LANGUAGE C;

CREATE FUNCTION quantadb_leave() RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_leave' LANGUAGE C STRICT;
REVOKE ALL ON FUNCTION quantadb_leave() FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_leave() TO quantadb_admin;

CREATE FUNCTION quantadb_revoke_join_token(id text) RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_revoke_join_token' LANGUAGE C;
REVOKE ALL ON FUNCTION quantadb_revoke_join_token(text) FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_revoke_join_token(text) TO quantadb_admin;

CREATE FUNCTION quantadb_get_join_tokens(OUT id text, OUT role text, OUT expires timestamptz) RETURNS SETOF record
AS 'MODULE_PATHNAME', 'qdb_sql_join_tokens' LANGUAGE C VOLATILE STRICT;
CREATE VIEW quantadb_join_tokens AS SELECT * FROM quantadb_get_join_tokens();
REVOKE ALL ON FUNCTION quantadb_get_join_tokens() FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_get_join_tokens() TO pg_monitor;
GRANT SELECT ON quantadb_join_tokens TO pg_monitor;

-- The replication slots that would be lost if this node became the primary.
CREATE FUNCTION quantadb_slots_lost(node text) RETURNS text
AS 'MODULE_PATHNAME', 'qdb_sql_slots_lost' LANGUAGE C VOLATILE;
REVOKE ALL ON FUNCTION quantadb_slots_lost(text) FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_slots_lost(text) TO pg_monitor;

-- What a failover would mean for each replication slot of this node.
CREATE FUNCTION quantadb_get_slots(OUT name name, OUT kind text, OUT active bool, OUT keeps_bytes bigint,
	OUT after_failover text, OUT repeats_bytes bigint) RETURNS SETOF record
AS 'MODULE_PATHNAME', 'qdb_sql_slots' LANGUAGE C STRICT;
CREATE VIEW quantadb_slots AS SELECT * FROM quantadb_get_slots();
REVOKE ALL ON FUNCTION quantadb_get_slots() FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_get_slots() TO pg_monitor;
GRANT SELECT ON quantadb_slots TO pg_monitor;

-- The router of this node, if one runs, and the sessions that routers have led to this node.
CREATE FUNCTION quantadb_get_router(OUT pid int, OUT clients bigint, OUT waiting bigint, OUT connections bigint,
	OUT moved bigint, OUT resent bigint, OUT recovered bigint, OUT ended bigint, OUT listens bool) RETURNS SETOF record
AS 'MODULE_PATHNAME', 'qdb_sql_router' LANGUAGE C STRICT;
CREATE VIEW quantadb_router AS SELECT * FROM quantadb_get_router();
CREATE FUNCTION quantadb_get_routed_sessions(OUT pid int, OUT router text, OUT ssl bool, OUT moved bool) RETURNS SETOF record
AS 'MODULE_PATHNAME', 'qdb_sql_routed_sessions' LANGUAGE C STRICT;
CREATE VIEW quantadb_routed_sessions AS SELECT * FROM quantadb_get_routed_sessions();
REVOKE ALL ON FUNCTION quantadb_get_router(), quantadb_get_routed_sessions() FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_get_router(), quantadb_get_routed_sessions() TO pg_monitor;
GRANT SELECT ON quantadb_router, quantadb_routed_sessions TO pg_monitor;
