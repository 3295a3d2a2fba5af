-- Columns, keys, partitions, foreign keys and shared schemas, as the catalogs have them.  Nothing here locks a table.

CREATE FUNCTION quantadb_mm.column_names(relation oid, numbers int2[]) RETURNS text[]
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT coalesce(array_agg(a.attname::text ORDER BY n.position), '{}')
	FROM unnest($2) WITH ORDINALITY n (attnum, position) JOIN pg_attribute a ON a.attrelid = $1 AND a.attnum = n.attnum
$$;
COMMENT ON FUNCTION quantadb_mm.column_names(oid, int2[]) IS 'names of the columns with these numbers';

CREATE FUNCTION quantadb_mm.key_of(relation oid) RETURNS text[]
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT quantadb_mm.column_names($1, conkey) FROM pg_constraint WHERE conrelid = $1 AND contype = 'p'
$$;
COMMENT ON FUNCTION quantadb_mm.key_of(oid) IS 'columns of the primary key, or NULL';

CREATE FUNCTION quantadb_mm.is_indexed(relation oid, column_name text) RETURNS bool
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT EXISTS (SELECT FROM pg_index WHERE indrelid = $1 AND $2 = ANY (quantadb_mm.column_names($1, indkey::int2[])))
$$;
COMMENT ON FUNCTION quantadb_mm.is_indexed IS 'whether a column is part of an index';

CREATE FUNCTION quantadb_mm.columns_of(relation oid) RETURNS jsonb
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT coalesce(jsonb_object_agg(attname, format_type(atttypid, atttypmod)), '{}')
	FROM pg_attribute WHERE attrelid = $1 AND attnum > 0 AND NOT attisdropped AND attgenerated = ''
$$;
COMMENT ON FUNCTION quantadb_mm.columns_of(oid) IS 'names and types of the columns that are replicated';

CREATE FUNCTION quantadb_mm.sequence_use(tree pg_node_tree) RETURNS text
AS 'MODULE_PATHNAME', 'qdb_sql_sequence_use' LANGUAGE C STABLE STRICT;
COMMENT ON FUNCTION quantadb_mm.sequence_use IS
	'whether a default is a "plain" or "prefixed" nextval(), apart from casts, or "computed" from one; otherwise null';

CREATE FUNCTION quantadb_mm.leaves(relation oid) RETURNS SETOF oid
LANGUAGE sql STABLE ROWS 2 SET search_path = pg_catalog, pg_temp SET jit = off AS $$
	WITH RECURSIVE tree (oid, partitioned) AS (
		SELECT oid, relkind = 'p' FROM pg_class WHERE oid = $1
		UNION ALL
		SELECT inhrelid, (SELECT relkind = 'p' FROM pg_class WHERE oid = inhrelid)
		FROM tree JOIN pg_inherits ON inhparent = tree.oid WHERE partitioned)
	SELECT oid FROM tree WHERE NOT partitioned
$$;
COMMENT ON FUNCTION quantadb_mm.leaves IS 'the tables that hold the rows of a table: itself, or its partitions';

CREATE FUNCTION quantadb_mm.schema_key(name text) RETURNS text
LANGUAGE sql IMMUTABLE RETURN 'schema ' OPERATOR(pg_catalog.||) pg_catalog.quote_ident(name);
COMMENT ON FUNCTION quantadb_mm.schema_key IS 'the name of a schema in quantadb_mm.homes and in messages';

CREATE VIEW quantadb_mm.links AS
	SELECT k.conname AS name, child, parent, k.conpfeqop AS operators,
		quantadb_mm.column_names(k.conrelid, k.conkey) AS referencing,
		quantadb_mm.column_names(k.confrelid, k.confkey) AS referenced
	FROM pg_constraint k JOIN pg_class c ON c.oid = k.conrelid JOIN pg_class p ON p.oid = k.confrelid,
		LATERAL (SELECT c.oid WHERE c.relkind <> 'p' UNION ALL SELECT quantadb_mm.leaves(c.oid)
			WHERE c.relkind = 'p') children (child),
		LATERAL (SELECT p.oid WHERE p.relkind <> 'p' UNION ALL SELECT quantadb_mm.leaves(p.oid)
			WHERE p.relkind = 'p') parents (parent)
	WHERE k.contype = 'f' AND k.conparentid = 0;
COMMENT ON VIEW quantadb_mm.links IS 'the foreign keys, between the tables that hold the rows';

-- A function of ours in this view would need a privilege of whoever reads quantadb_peers.
CREATE VIEW quantadb_mm.active_schemas AS
	SELECT s.name, ddl, only_home, position, last, skipped, h.name AS key, h.region AS home, migration, strays
	FROM quantadb_mm.schemas s JOIN quantadb_mm.homes h ON h.name = 'schema ' || quote_ident(s.name);
COMMENT ON VIEW quantadb_mm.active_schemas IS 'the shared schemas, without those of a dump that is being restored';

-- The policies of a partition are usually those of its parent.
CREATE VIEW quantadb_mm.guarded_tables AS
	SELECT name FROM quantadb_mm.tables WHERE row_security_active(relation)
		OR EXISTS (SELECT FROM pg_partition_ancestors(relation) ancestor WHERE row_security_active(ancestor));
COMMENT ON VIEW quantadb_mm.guarded_tables IS 'the shared tables of which row security can hide rows from this user';

CREATE VIEW quantadb_mm.due_copies AS
	SELECT h.name, h.region, s.name AS schema, h.retry_at,
		CASE WHEN h.failure IS NULL THEN NULL
			WHEN EXISTS (SELECT FROM quantadb_mm.guarded_tables)
			THEN 'row security hides the error' ELSE h.failure END AS failure
	FROM quantadb_mm.homes h LEFT JOIN quantadb_mm.active_schemas s ON s.key = h.name
	WHERE h.copy_due AND (s.name IS NOT NULL OR h.region <> (SELECT region FROM quantadb_mm.local));
COMMENT ON VIEW quantadb_mm.due_copies IS 'the home tables, and the logs of schemas, that the peer worker has to fetch';

CREATE FUNCTION quantadb_mm.replicated_schema(relation oid) RETURNS text
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT name FROM quantadb_mm.active_schemas
	WHERE ddl AND name = (SELECT nspname FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace WHERE c.oid = $1)
$$;
COMMENT ON FUNCTION quantadb_mm.replicated_schema IS
	'the schema of a relation if its DDL is replicated; otherwise null';

-- A new partition is not shared before the end of its command.
CREATE FUNCTION quantadb_mm.is_home(relation oid) RETURNS bool
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT coalesce(every(t.kind = 'home'), count(*) = 0)
	FROM quantadb_mm.leaves($1) leaf LEFT JOIN quantadb_mm.tables t ON t.relation = leaf
$$;
COMMENT ON FUNCTION quantadb_mm.is_home IS 'whether a table is a home table, or its shared partitions are';
