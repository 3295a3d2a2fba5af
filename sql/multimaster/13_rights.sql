-- What a role may make QuantaDB do on its behalf.  See docs/internals/multimaster-rights.md.

CREATE FUNCTION quantadb_mm.lock_table(relation oid, mode text) RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_lock_table' LANGUAGE C STRICT;
COMMENT ON FUNCTION quantadb_mm.lock_table IS 'LOCK ONLY, without looking up a name';

CREATE FUNCTION quantadb_mm.drop_triggers(relation oid) RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_drop_triggers' LANGUAGE C STRICT;
COMMENT ON FUNCTION quantadb_mm.drop_triggers IS 'drop the two triggers of a shared table, if it has them';

CREATE FUNCTION quantadb_mm.lock_key(class regclass, key int, exclusive bool, wait bool) RETURNS bool
AS 'MODULE_PATHNAME', 'qdb_sql_lock_key' LANGUAGE C STRICT;
COMMENT ON FUNCTION quantadb_mm.lock_key IS 'take an advisory lock that no user can take, until the transaction ends';

CREATE FUNCTION quantadb_mm.is_own(transaction xid) RETURNS bool
AS 'MODULE_PATHNAME', 'qdb_sql_is_own_xid' LANGUAGE C STRICT;
COMMENT ON FUNCTION quantadb_mm.is_own IS 'whether this is the current transaction, or one of its subtransactions';

-- Any role can name any sequence in a default.  check_defaults() guards the defaults of shared tables.
CREATE FUNCTION quantadb_mm.may_shape(relation oid, sequence oid) RETURNS bool
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, pg_temp SET plan_cache_mode = force_generic_plan AS $$
BEGIN
	RETURN (
		SELECT CASE WHEN pg_has_role(c.relowner, s.relowner, 'USAGE') THEN true
			ELSE has_sequence_privilege(c.relowner, s.oid, 'USAGE, UPDATE')
				AND EXISTS (SELECT FROM quantadb_mm.tables t WHERE t.relation IN (SELECT quantadb_mm.leaves($1))) END
		FROM pg_class c, pg_class s WHERE c.oid = $1 AND s.oid = $2 AND s.relkind = 'S');
END
$$;
COMMENT ON FUNCTION quantadb_mm.may_shape IS 'whether the columns and rows of a table count for a sequence''s range';

CREATE FUNCTION quantadb_mm.drawing_columns(relation oid) RETURNS TABLE (column_name name, sequence oid, is_new bool)
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT attname, seqrelid, quantadb_mm.is_own(f.xmin)
	FROM pg_attrdef f JOIN pg_attribute ON (attrelid, attnum) = (adrelid, adnum)
		JOIN pg_depend d ON (classid, objid) = (f.tableoid, f.oid) AND refclassid = 'pg_class'::regclass
		JOIN pg_sequence ON seqrelid = refobjid
	WHERE adrelid = $1
$$;
COMMENT ON FUNCTION quantadb_mm.drawing_columns IS 'the sequences in the defaults of a table';

-- A shared table decides the bounds and the position of its sequences.  A further partition changes neither.
CREATE FUNCTION quantadb_mm.check_defaults(relation oid, role oid) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	lineage oid[] := ARRAY(SELECT $1 UNION SELECT pg_partition_ancestors($1)::oid);
	attached bool := EXISTS (SELECT FROM pg_inherits WHERE inhrelid = ANY (lineage) AND quantadb_mm.is_own(xmin));
	foreign_sequence regclass;
BEGIN
	SELECT c.sequence INTO foreign_sequence
	FROM unnest(lineage) member, quantadb_mm.drawing_columns(member) c JOIN pg_class s ON s.oid = c.sequence
	WHERE (c.is_new OR attached) AND NOT pg_has_role($2, s.relowner, 'USAGE') AND NOT EXISTS (
		SELECT FROM unnest(lineage) ancestor, quantadb_mm.drawing_columns(ancestor) a, quantadb_mm.leaves(ancestor) leaf
			JOIN quantadb_mm.tables t ON t.relation = leaf
		WHERE (a.column_name, a.sequence) = (c.column_name, c.sequence) AND NOT a.is_new
			AND NOT quantadb_mm.is_own(t.xmin));
	IF FOUND THEN
		RAISE insufficient_privilege USING MESSAGE = format('must be owner of sequence %s', foreign_sequence),
			DETAIL = format('Shared table %s would decide the bounds of that sequence.', $1::regclass),
			HINT = 'Run the command as a role that has the privileges of both owners.';
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.check_defaults IS 'refuse a new use of a sequence that the role does not own';

-- Users can create functions in the extension's schema.  A better match for the arguments would run in place of ours.
CREATE FUNCTION quantadb_mm.check_namesakes(functions oid[]) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	namesake regprocedure;
BEGIN
	SELECT other.oid INTO namesake
	FROM pg_extension e JOIN pg_proc other ON other.pronamespace = e.extnamespace
		JOIN pg_roles r ON r.oid = other.proowner
		JOIN pg_proc ours ON (ours.proname, ours.pronamespace) = (other.proname, other.pronamespace)
		JOIN pg_depend d ON (classid, objid, refobjid, deptype) = (ours.tableoid, ours.oid, e.oid, 'e')
	WHERE extname = 'quantadb_multimaster' AND other.oid = ANY (functions) AND NOT rolsuper
		AND other.proowner <> ours.proowner;
	IF FOUND THEN
		RAISE duplicate_function USING
			MESSAGE = format('function %s has the name of a function of extension quantadb_multimaster', namesake),
			DETAIL = 'A superuser could call it by mistake.', HINT = 'Give it another name or schema.';
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.check_namesakes IS 'raise an error if one of these functions overloads one of ours';

CREATE FUNCTION quantadb_mm.check_rights() RETURNS event_trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off AS $$
DECLARE
	command jsonb := quantadb_mm.command();
	functions oid[] := ARRAY(SELECT objid FROM pg_event_trigger_ddl_commands() WHERE classid = 'pg_proc'::regclass);
	affected oid[];
BEGIN
	IF functions <> '{}' THEN
		PERFORM quantadb_mm.check_namesakes(functions);
	END IF;
	IF command -> 'superuser' = 'false' AND NOT command ? 'entry' THEN
		affected := quantadb_mm.affected_tables();
		PERFORM quantadb_mm.check_defaults(c.oid, (SELECT oid FROM pg_roles WHERE rolname = command ->> 'role'))
		FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
		WHERE c.oid = ANY (affected) AND relkind IN ('r', 'p') AND relpersistence = 'p'
			AND (c.oid IN (SELECT relation FROM quantadb_mm.tables)
				OR nspname IN (SELECT name FROM quantadb_mm.active_schemas));
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.check_rights IS 'refuse DDL through which a role would use the rights of QuantaDB';

CREATE FUNCTION quantadb_mm.owns_table(role name, table_name text) RETURNS bool
LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
	SELECT EXISTS (SELECT FROM pg_roles WHERE rolname = $1 AND rolsuper)
		OR EXISTS (SELECT FROM quantadb_mm.tables t JOIN pg_class c ON c.oid = t.relation
			WHERE t.name = $2 AND pg_has_role($1, relowner, 'USAGE'))
$$;
COMMENT ON FUNCTION quantadb_mm.owns_table IS 'whether a role is a superuser, or owns the shared table of this name';

CREATE FUNCTION quantadb_mm.keep_conflict() RETURNS trigger
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
	RAISE insufficient_privilege USING
		MESSAGE = format('permission denied to %s a conflict of table %s', lower(TG_OP), OLD.table_name),
		DETAIL = 'Only the owner of the table can delete its conflicts, and only a superuser can update them.';
END
$$;
COMMENT ON FUNCTION quantadb_mm.keep_conflict IS 'refuse to change the only record of a lost write';

-- Any role can run some commands, such as a GRANT without effect, and one that fails in a peer holds the schema's
-- changes.  Only an owner can drop something, and may own nothing afterward.
CREATE FUNCTION quantadb_mm.check_standing(tag text, role name, schema text) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET jit = off AS $$
DECLARE
	space pg_namespace := (SELECT n FROM pg_namespace n WHERE nspname = $3);
BEGIN
	IF starts_with(tag, 'DROP ') OR has_schema_privilege($2, space.oid, 'CREATE')
		OR pg_has_role($2, space.nspowner, 'MEMBER') THEN
		RETURN;
	ELSIF NOT EXISTS (
		SELECT FROM pg_depend d JOIN pg_shdepend o USING (classid, objid) JOIN pg_database b ON b.oid = o.dbid
		WHERE (d.refclassid, d.refobjid, d.deptype) = ('pg_namespace'::regclass, space.oid, 'n')
			AND classid <> 'pg_extension'::regclass AND datname = current_database()
			AND CASE o.deptype WHEN 'o' THEN pg_has_role($2, o.refobjid, 'MEMBER') END
	) THEN
		RAISE insufficient_privilege USING MESSAGE = format('permission denied to replicate DDL in schema "%s"', $3),
			DETAIL = 'The role must have the CREATE privilege on the schema, or own an object in it.';
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.check_standing IS 'raise an error unless a role may add to the log of a schema';
