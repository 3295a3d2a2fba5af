-- The definitions that regions compare; see 58_compare_schemas.sql.
--
-- An object has the same text in a database that was restored from a dump, and in every version of PostgreSQL.
-- Nothing here evaluates an expression, so no code of a user runs.

CREATE FUNCTION quantadb_mm.normal_form(tree pg_node_tree) RETURNS pg_node_tree
AS 'MODULE_PATHNAME', 'qdb_sql_normal_form' LANGUAGE C STRICT;
COMMENT ON FUNCTION quantadb_mm.normal_form IS 'an expression without the details that a dump and a restore change';

-- MAINTAIN is left out because PostgreSQL 16 lacks it.
CREATE FUNCTION quantadb_mm.privileges_text(acl aclitem[]) RETURNS text
LANGUAGE plpgsql STABLE STRICT SET search_path = pg_catalog, pg_temp AS $$
BEGIN
	RETURN (SELECT string_agg(role || ': ' || privileges, '; ' ORDER BY role COLLATE "C") FROM (
		SELECT CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END,
			string_agg(privilege, ', ' ORDER BY privilege COLLATE "C")
		FROM (SELECT grantee, privilege_type || CASE WHEN bool_or(is_grantable) THEN '*' ELSE '' END AS privilege
			FROM aclexplode(CASE WHEN cardinality(acl) > 0 THEN acl END)
			WHERE privilege_type <> 'MAINTAIN' GROUP BY grantee, privilege_type) p
		GROUP BY grantee) g (role, privileges));
END
$$;
COMMENT ON FUNCTION quantadb_mm.privileges_text IS 'privileges in a fixed order, without their grantors';

CREATE FUNCTION quantadb_mm.access_text(owner oid, acl aclitem[], kind "char") RETURNS text
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT concat_ws('; ', 'owner ' || owner::regrole::text,
		quantadb_mm.privileges_text(coalesce(acl, acldefault(kind, owner))))
$$;
COMMENT ON FUNCTION quantadb_mm.access_text IS 'the owner of an object, and the privileges on it';

CREATE FUNCTION quantadb_mm.index_text(i pg_index) RETURNS text
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT concat_ws(' ', CASE WHEN i.indisunique THEN 'UNIQUE' END,
		CASE WHEN i.indnullsnotdistinct THEN 'NULLS NOT DISTINCT' END,
		(SELECT amname FROM pg_class c JOIN pg_am m ON m.oid = relam WHERE c.oid = i.indexrelid),
		'(' || string_agg(concat_ws(' ', CASE WHEN n > i.indnkeyatts THEN 'INCLUDE' END,
			coalesce(quote_ident(attname), 'expression'), 'COLLATE ' || nullif(nullif(coll, 0), 100)::regcollation,
			(SELECT opcname FROM pg_opclass WHERE oid = opclass AND NOT opcdefault),
			CASE WHEN flags & 1 <> 0 THEN 'DESC' END, CASE WHEN flags & 2 <> 0 THEN 'NULLS FIRST' END),
			', ' ORDER BY n) || ')',
		'OF ' || pg_get_expr(quantadb_mm.normal_form(i.indexprs), i.indrelid),
		'WHERE ' || pg_get_expr(quantadb_mm.normal_form(i.indpred), i.indrelid))
	FROM unnest(i.indkey::int2[], i.indclass::oid[], i.indcollation::oid[], i.indoption::int2[])
		WITH ORDINALITY k (number, opclass, coll, flags, n)
		LEFT JOIN pg_attribute ON attrelid = i.indrelid AND attnum = number
$$;
COMMENT ON FUNCTION quantadb_mm.index_text IS 'what an index contains and enforces, without its storage parameters';

CREATE FUNCTION quantadb_mm.constraint_text(k pg_constraint) RETURNS text
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT CASE k.contype
		WHEN 'c' THEN concat_ws(' ', 'CHECK', pg_get_expr(quantadb_mm.normal_form(k.conbin), k.conrelid),
			CASE WHEN NOT k.convalidated THEN 'NOT VALID' END)
		WHEN 'x' THEN concat_ws(' ', 'EXCLUDE WITH', k.conexclop::regoperator[],
			CASE WHEN k.condeferrable THEN 'DEFERRABLE' END, CASE WHEN k.condeferred THEN 'INITIALLY DEFERRED' END)
		ELSE pg_get_constraintdef(k.oid) END
$$;
COMMENT ON FUNCTION quantadb_mm.constraint_text IS 'the definition of a constraint';

-- An index that is being built does not count yet.  What a partition has from its parent counts there.
CREATE FUNCTION quantadb_mm.relation_definitions(relation regclass) RETURNS TABLE (object text, definition text)
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT format('privileges on %s', relation),
		quantadb_mm.access_text(relowner, relacl, CASE relkind WHEN 'S' THEN 's' ELSE 'r' END::"char")
	FROM pg_class WHERE oid = relation
	UNION ALL
	SELECT format('row security of %s', relation), CASE WHEN relforcerowsecurity THEN 'forced' ELSE 'enabled' END
	FROM pg_class WHERE oid = relation AND relrowsecurity
	UNION ALL
	SELECT format('%s column %I of %s', fact, attname, relation), value FROM pg_attribute, LATERAL (VALUES
		('privileges on', quantadb_mm.privileges_text(attacl)),
		('constraint on', CASE WHEN attnotnull THEN 'NOT NULL' END)) f (fact, value)
	WHERE attrelid = relation AND attnum > 0 AND NOT attisdropped AND value IS NOT NULL
	UNION ALL
	SELECT format('index %I on %s', relname, relation), quantadb_mm.index_text(i)
	FROM pg_index i JOIN pg_class c ON c.oid = indexrelid
	WHERE indrelid = relation AND indisvalid AND NOT relispartition
	UNION ALL
	SELECT format('constraint %I on %s', conname, relation), quantadb_mm.constraint_text(k)
	FROM pg_constraint k WHERE conrelid = relation AND conparentid = 0 AND contype NOT IN ('n', 't')
	UNION ALL
	SELECT format('policy %I on %s', polname, relation), concat_ws(' ',
		CASE WHEN NOT polpermissive THEN 'AS RESTRICTIVE' END,
		'FOR ' || CASE polcmd WHEN 'r' THEN 'SELECT' WHEN 'a' THEN 'INSERT' WHEN 'w' THEN 'UPDATE'
			WHEN 'd' THEN 'DELETE' ELSE 'ALL' END,
		'TO ' || (SELECT string_agg(CASE r WHEN 0 THEN 'PUBLIC' ELSE r::regrole::text END, ', '
			ORDER BY r::regrole::text COLLATE "C") FROM unnest(polroles) r),
		'USING ' || pg_get_expr(quantadb_mm.normal_form(polqual), polrelid),
		'WITH CHECK ' || pg_get_expr(quantadb_mm.normal_form(polwithcheck), polrelid))
	FROM pg_policy WHERE polrelid = relation
$$;
COMMENT ON FUNCTION quantadb_mm.relation_definitions IS
	'the indexes, constraints, policies and privileges of a relation';

-- Only pg_get_triggerdef() can print a condition, and not in its normal form.
CREATE FUNCTION quantadb_mm.behavior_definitions(relation regclass) RETURNS TABLE (object text, definition text)
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT format('column %I of %s', attname, relation), concat_ws(' ', format_type(atttypid, atttypmod),
		'COLLATE ' || nullif(nullif(attcollation, 0), 100)::regcollation,
		CASE attidentity WHEN 'a' THEN 'ALWAYS AS IDENTITY' WHEN 'd' THEN 'BY DEFAULT AS IDENTITY' END,
		CASE attgenerated WHEN '' THEN 'DEFAULT ' ELSE 'GENERATED ' END ||
			pg_get_expr(quantadb_mm.normal_form(adbin), adrelid))
	FROM pg_attribute LEFT JOIN pg_attrdef ON (adrelid, adnum) = (attrelid, attnum)
	WHERE attrelid = relation AND attnum > 0 AND NOT attisdropped
	UNION ALL
	SELECT format('trigger %I on %s', tgname, relation), concat_ws(' ', CASE tgenabled WHEN 'D' THEN 'disabled' END,
		CASE WHEN tgqual IS NULL THEN pg_get_triggerdef(g.oid)
			ELSE format('conditional, of type %s on %s, calls %s with (%s)', tgtype,
				quantadb_mm.column_names(relation, tgattr::int2[]), tgfoid::regproc, encode(tgargs, 'escape')) END)
	FROM pg_trigger g JOIN pg_proc p ON p.oid = tgfoid
	WHERE tgrelid = relation AND NOT tgisinternal AND pronamespace <> 'quantadb_mm'::regnamespace
$$;
COMMENT ON FUNCTION quantadb_mm.behavior_definitions IS 'the columns, defaults and triggers of a relation';

-- Tables that are not shared can differ, and so can their sequences.  The bounds of a sequence are its range.
-- Any role can set its default privileges, but they matter only if it can create objects here.
CREATE FUNCTION quantadb_mm.schema_definitions(schema regnamespace) RETURNS TABLE (object text, definition text)
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	WITH members AS MATERIALIZED (
		SELECT classid, objid FROM pg_depend d WHERE refclassid = 'pg_namespace'::regclass AND refobjid = schema
			AND NOT EXISTS (SELECT FROM pg_depend e WHERE (e.classid, e.objid, e.deptype) = (d.classid, d.objid, 'e'))),
	relations AS MATERIALIZED (
		SELECT c.oid::regclass AS relation, relkind, reloptions FROM members JOIN pg_class c ON c.oid = objid
		WHERE classid = 'pg_class'::regclass AND relkind IN ('S', 'v', 'm') AND NOT EXISTS (
			SELECT FROM pg_depend d
			WHERE d.classid = 'pg_class'::regclass AND d.objid = c.oid AND d.refclassid = d.classid
				AND d.deptype IN ('a', 'i') AND NOT EXISTS (SELECT FROM quantadb_mm.leaves(d.refobjid) leaf,
					LATERAL (SELECT FROM quantadb_mm.tables WHERE relation = leaf OFFSET 0) t)))
	SELECT format('privileges on schema %s', schema), quantadb_mm.access_text(nspowner, nspacl, 'n')
	FROM pg_namespace WHERE oid = schema
	UNION ALL
	SELECT format('default privileges of role %s on %s%s', defaclrole::regrole,
			CASE defaclobjtype WHEN 'r' THEN 'tables' WHEN 'S' THEN 'sequences' WHEN 'f' THEN 'functions'
				ELSE 'types' END, CASE WHEN defaclnamespace <> 0 THEN format(' in schema %s', schema) END),
		coalesce(quantadb_mm.privileges_text(defaclacl), 'none')
	FROM pg_default_acl WHERE defaclnamespace IN (0, schema::oid) AND defaclobjtype IN ('r', 'S', 'f', 'T')
		AND has_schema_privilege(defaclrole, schema::oid, 'CREATE')
	UNION ALL
	SELECT d.* FROM relations, quantadb_mm.relation_definitions(relation) d
	UNION ALL
	SELECT d.* FROM relations, quantadb_mm.behavior_definitions(relation) d WHERE relkind <> 'S'
	UNION ALL
	SELECT format('options of view %s', relation),
		ARRAY(SELECT o FROM unnest(reloptions) o ORDER BY o COLLATE "C")::text
	FROM relations WHERE relkind = 'v' AND reloptions IS NOT NULL
	UNION ALL
	SELECT format('sequence %s', relation),
		concat_ws(' ', seqtypid::regtype, 'INCREMENT', seqincrement, CASE WHEN seqcycle THEN 'CYCLE' END)
	FROM relations JOIN pg_sequence ON seqrelid = relation
	UNION ALL
	SELECT format('function %s', p.oid::regprocedure), concat_ws('; ', 'body ' || left(quantadb_mm.digest(prosrc), 16),
		CASE WHEN prosecdef THEN 'SECURITY DEFINER' END, quantadb_mm.access_text(proowner, proacl, 'f'))
	FROM members JOIN pg_proc p ON p.oid = objid WHERE classid = 'pg_proc'::regclass
	UNION ALL
	SELECT format('type %s', y.oid::regtype), concat_ws('; ', CASE WHEN typnotnull THEN 'NOT NULL' END,
		(SELECT array_agg(enumlabel ORDER BY enumsortorder) FROM pg_enum WHERE enumtypid = y.oid),
		(SELECT string_agg(quantadb_mm.constraint_text(k), ', ' ORDER BY conname)
			FROM pg_constraint k WHERE contypid = y.oid AND contype = 'c'),
		quantadb_mm.access_text(typowner, typacl, 'T'))
	FROM members JOIN pg_type y ON y.oid = objid WHERE classid = 'pg_type'::regclass AND typtype IN ('c', 'd', 'e', 'r')
	UNION ALL
	SELECT format('cast from %s to %s', castsource::regtype, casttarget::regtype), concat_ws(' ',
		CASE castmethod WHEN 'f' THEN 'WITH FUNCTION ' || castfunc::regprocedure WHEN 'i' THEN 'WITH INOUT'
			ELSE 'WITHOUT FUNCTION' END,
		CASE castcontext WHEN 'a' THEN 'AS ASSIGNMENT' WHEN 'i' THEN 'AS IMPLICIT' END)
	FROM pg_cast k
	WHERE EXISTS (SELECT FROM pg_type WHERE oid IN (castsource, casttarget) AND typnamespace = schema)
		AND NOT EXISTS (SELECT FROM pg_depend WHERE (classid, objid) = (k.tableoid, k.oid) AND deptype IN ('e', 'i'))
$$;
COMMENT ON FUNCTION quantadb_mm.schema_definitions IS 'the objects of a schema, apart from its tables';

CREATE FUNCTION quantadb_mm.log_positions() RETURNS jsonb
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT coalesce(jsonb_object_agg(name, position), '{}') FROM quantadb_mm.active_schemas WHERE ddl
$$;
COMMENT ON FUNCTION quantadb_mm.log_positions IS 'the number of commands of each schema with replicated DDL';

-- The rollback releases the locks, which would keep DDL waiting while we wait for a peer.  The functions that print
-- a definition do not use the snapshot, so concurrent DDL can make them fail, or mix two states.
CREATE FUNCTION quantadb_mm.definitions(names text[], OUT result jsonb)
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET jit = off SET lock_timeout = '500ms'
	SET quote_all_identifiers = off SET standard_conforming_strings = on SET DateStyle = 'ISO, MDY'
	SET IntervalStyle = postgres SET TimeZone = 'UTC' SET extra_float_digits = 1 SET bytea_output = hex
	SET lc_monetary = 'C' AS $$
DECLARE
	logs jsonb := quantadb_mm.log_positions();
BEGIN
	WITH subjects AS MATERIALIZED (
		SELECT t.name, nspname::text AS schema, part
		FROM quantadb_mm.tables t JOIN pg_class c ON c.oid = t.relation JOIN pg_namespace n ON n.oid = relnamespace,
			LATERAL (SELECT t.relation UNION SELECT pg_partition_ancestors(t.relation)) p (part)
		WHERE names IS NULL OR t.name = ANY (names) OR quantadb_mm.schema_key(nspname) = ANY (names)),
	parts AS MATERIALIZED (
		SELECT part, schema, d.* FROM (SELECT DISTINCT part, schema FROM subjects) p, LATERAL (
			SELECT * FROM quantadb_mm.relation_definitions(part)
			UNION ALL
			SELECT * FROM quantadb_mm.behavior_definitions(part)
			WHERE schema IN (SELECT name FROM quantadb_mm.active_schemas)) d)
	SELECT coalesce(jsonb_object_agg(name, jsonb_build_object('log', logs -> schema, 'objects', objects)), '{}')
	INTO result FROM (
		SELECT name, schema, jsonb_object_agg(object, definition) FROM (
			SELECT name, schema, object, definition FROM subjects JOIN parts USING (part, schema)
			UNION ALL
			SELECT key, name, d.* FROM quantadb_mm.active_schemas JOIN pg_namespace n ON nspname = name,
				quantadb_mm.schema_definitions(n.oid) d
			WHERE names IS NULL OR key = ANY (names)) o
		GROUP BY name, schema) s (name, schema, objects);
	RAISE SQLSTATE 'QDB01';
EXCEPTION WHEN OTHERS THEN
	IF SQLSTATE IN ('55P03', '40P01') OR logs <> quantadb_mm.log_positions() THEN
		result := NULL;
	ELSIF SQLSTATE <> 'QDB01' THEN
		RAISE;
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.definitions IS
	'the objects of these shared tables and schemas, or of all; null while DDL is changing them';
