-- What a failover means for replication slots.

CREATE FUNCTION quantadb_get_slots(
	OUT name name, OUT kind text, OUT active bool, OUT keeps_bytes bigint, OUT after_failover text,
	OUT repeats_bytes bigint) RETURNS SETOF record
AS 'MODULE_PATHNAME', 'qdb_sql_slots' LANGUAGE C STRICT;
REVOKE ALL ON FUNCTION quantadb_get_slots() FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_get_slots() TO pg_monitor;
COMMENT ON FUNCTION quantadb_get_slots() IS 'rows of the view quantadb_slots';

CREATE VIEW quantadb_slots AS SELECT * FROM quantadb_get_slots();
GRANT SELECT ON quantadb_slots TO pg_monitor;
COMMENT ON VIEW quantadb_slots IS
	'one row per persistent user replication slot on this node, with the effect of a failover on it';
COMMENT ON COLUMN quantadb_slots.name IS 'name of the slot';
COMMENT ON COLUMN quantadb_slots.kind IS 'logical or physical';
COMMENT ON COLUMN quantadb_slots.active IS 'true if the slot is in use';
COMMENT ON COLUMN quantadb_slots.keeps_bytes IS
	'bytes of WAL that the slot retains; null if it has no restart position';
COMMENT ON COLUMN quantadb_slots.after_failover IS 'description of what a failover would do to the slot';
COMMENT ON COLUMN quantadb_slots.repeats_bytes IS
	'bytes of WAL whose changes a consumer could receive again after a failover; null on a standby, for a physical slot, and for a slot not yet replicated';

CREATE FUNCTION quantadb_slots_lost(node text) RETURNS text
AS 'MODULE_PATHNAME', 'qdb_sql_slots_lost' LANGUAGE C VOLATILE;
REVOKE ALL ON FUNCTION quantadb_slots_lost(text) FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_slots_lost(text) TO pg_monitor;
COMMENT ON FUNCTION quantadb_slots_lost(text) IS
	'names of the replication slots that would be lost if the given node became the primary; null if unknown';
