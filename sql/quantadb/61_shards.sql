-- Sharding with Citus.

CREATE FUNCTION quantadb_check_shard(citus_version text DEFAULT NULL) RETURNS text
AS 'MODULE_PATHNAME', 'qdb_sql_check_shard' LANGUAGE C SET search_path = pg_catalog, pg_temp;
REVOKE ALL ON FUNCTION quantadb_check_shard(text) FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_check_shard(text) TO pg_monitor;
COMMENT ON FUNCTION quantadb_check_shard(text) IS
	'reason why this cluster is unfit to be a group of a sharded database; null if it is fit';

CREATE FUNCTION quantadb_add_shard(name text, address text, token text, port int DEFAULT NULL) RETURNS int
AS 'MODULE_PATHNAME', 'qdb_sql_add_shard' LANGUAGE C SET search_path = pg_catalog, pg_temp;
REVOKE ALL ON FUNCTION quantadb_add_shard(text, text, text, int) FROM PUBLIC;
COMMENT ON FUNCTION quantadb_add_shard(text, text, text, int) IS
	'check a cluster, link it with all groups, and add it to Citus as a worker; returns its node ID in Citus';

CREATE FUNCTION quantadb_remove_shard(name text) RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_remove_shard' LANGUAGE C SET search_path = pg_catalog, pg_temp;
REVOKE ALL ON FUNCTION quantadb_remove_shard(text) FROM PUBLIC;
COMMENT ON FUNCTION quantadb_remove_shard(text) IS 'remove a drained worker group from Citus, and drop its links';

CREATE FUNCTION quantadb_get_shards(
	OUT name text, OUT group_id int, OUT port int, OUT primary_node text, OUT epoch bigint, OUT can_lose int,
	OUT shards bigint, OUT in_doubt bigint, OUT why_not text) RETURNS SETOF record
AS 'MODULE_PATHNAME', 'qdb_sql_shards' LANGUAGE C SECURITY DEFINER SET search_path = pg_catalog, pg_temp;
REVOKE ALL ON FUNCTION quantadb_get_shards() FROM PUBLIC;
GRANT EXECUTE ON FUNCTION quantadb_get_shards() TO pg_monitor;
COMMENT ON FUNCTION quantadb_get_shards() IS 'rows of the view quantadb_shards';

CREATE VIEW quantadb_shards AS SELECT * FROM quantadb_get_shards();
GRANT SELECT ON quantadb_shards TO pg_monitor;
COMMENT ON VIEW quantadb_shards IS 'one row per group of this sharded database; reading it queries every group';
COMMENT ON COLUMN quantadb_shards.name IS 'name of the group and of the link to it';
COMMENT ON COLUMN quantadb_shards.group_id IS 'groupid in pg_dist_node; 0 for the coordinator group';
COMMENT ON COLUMN quantadb_shards.port IS 'port of the link, which is nodeport in pg_dist_node';
COMMENT ON COLUMN quantadb_shards.primary_node IS 'name of the group''s primary';
COMMENT ON COLUMN quantadb_shards.epoch IS 'current epoch of the group';
COMMENT ON COLUMN quantadb_shards.can_lose IS 'number of additional voter failures that the group can tolerate';
COMMENT ON COLUMN quantadb_shards.shards IS 'number of shards in the group, including copies of reference tables';
COMMENT ON COLUMN quantadb_shards.in_doubt IS
	'number of transactions of Citus that have been prepared in the group for more than 2 seconds; null if unknown';
COMMENT ON COLUMN quantadb_shards.why_not IS 'reason why the group is unreachable or unsafe; null if it is fit';
