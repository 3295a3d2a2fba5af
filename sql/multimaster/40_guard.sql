-- Event triggers that refuse DDL if it changes the description of a shared table in a way that is not known to be safe.

-- These queries use the transaction's snapshot, which at higher isolation levels can predate the sharing of a table.
CREATE FUNCTION quantadb_mm.visible_definitions() RETURNS text
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT string_agg(table_id || ' ' || xmin, ' ' ORDER BY table_id) FROM quantadb_mm.descriptions
$$;
COMMENT ON FUNCTION quantadb_mm.visible_definitions IS 'identifies the descriptions that the current snapshot sees';

CREATE FUNCTION quantadb_mm.check_snapshot() RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
	IF current_setting('transaction_isolation') IN ('repeatable read', 'serializable') THEN
		IF quantadb_mm.visible_definitions() <> quantadb_mm.latest('SELECT quantadb_mm.visible_definitions()') THEN
			RAISE serialization_failure USING
				MESSAGE = 'could not serialize access due to a concurrent change of shared tables',
				HINT = 'Retry the transaction.';
		END IF;
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.check_snapshot IS
	'raise an error if the transaction''s snapshot misses a change of shared tables';

-- follow_columns() decides on ordinary columns that are added, renamed or given another type.  ALTER TABLE
-- locks a table that it renames; other commands do not, so a peer's change could reach a namesake.
CREATE FUNCTION quantadb_mm.is_safe(fact text, before jsonb, after jsonb, command text) RETURNS bool
LANGUAGE sql IMMUTABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT CASE split_part(fact, ' ', 1)
		WHEN 'name' THEN command IN ('ALTER TABLE', 'ALTER INDEX')
		WHEN 'column' THEN before IS DISTINCT FROM '"generated"' OR after IS NULL
		WHEN 'expression' THEN true
		WHEN 'type' THEN before IS NULL OR after IS NULL
		WHEN 'enum' THEN before IS NULL OR after IS NULL OR after @> before
		WHEN 'obstacle' THEN after IS NULL
		ELSE false END
$$;
COMMENT ON FUNCTION quantadb_mm.is_safe IS 'whether regions can make this change of a fact one after another';

-- One snapshot must see both.
CREATE FUNCTION quantadb_mm.before_and_after(table_id int, named bool, OUT before jsonb, OUT after jsonb)
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, pg_temp AS $$
BEGIN
	SELECT d.facts, CASE WHEN named OR d.facts IS NULL THEN quantadb_mm.facts(t)
		ELSE quantadb_mm.value_facts(t.relation) ||
		(SELECT coalesce(jsonb_object_agg(key, value), '{}') FROM jsonb_each(d.facts)
			WHERE key ~ '^(obstacle|expression) ') END
	INTO before, after FROM quantadb_mm.tables t LEFT JOIN quantadb_mm.descriptions d ON d.table_id = t.id
		WHERE t.id = $1;
END
$$;
COMMENT ON FUNCTION quantadb_mm.before_and_after IS
	'the recorded and the current description of a table, which the command names or not';

CREATE FUNCTION quantadb_mm.review(id int, named bool, command text) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	t quantadb_mm.tables;
	before jsonb;
	after jsonb;
	c record;
	freedom text := CASE WHEN named THEN quantadb_mm.freedom((SELECT s FROM quantadb_mm.tables s WHERE s.id = $1))
		ELSE 'none' END;
BEGIN
	IF freedom <> 'none' THEN
		UPDATE quantadb_mm.tables s SET key = n.key, sharing = n.sharing
		FROM quantadb_mm.tables o, quantadb_mm.define(o.relation, quantadb_mm.options_of(o)) n
		WHERE s.id = $1 AND o.id = $1 AND s.key <> n.key;
		PERFORM quantadb_mm.reload() WHERE FOUND;
	END IF;
	SELECT * INTO before, after FROM quantadb_mm.before_and_after(id, named);
	IF before <> after THEN
		-- Another command may be changing the description too.
		PERFORM FROM quantadb_mm.descriptions WHERE table_id = id FOR UPDATE;
		SELECT * INTO before, after FROM quantadb_mm.before_and_after(id, named);
	END IF;
	-- pg_restore completes a table piece by piece, and restores no description.
	IF before IS NOT DISTINCT FROM after OR (before IS NULL AND quantadb_mm.first_obstacle(after) IS NOT NULL) THEN
		RETURN;
	END IF;
	t := (SELECT s FROM quantadb_mm.tables s WHERE s.id = $1);
	FOR c IN
		SELECT key, b.value #>> '{}' AS old, a.value #>> '{}' AS new
		FROM jsonb_each(after) a FULL JOIN jsonb_each(before) b USING (key)
		WHERE before IS NOT NULL AND a.value IS DISTINCT FROM b.value
			AND NOT quantadb_mm.is_safe(key, b.value, a.value, command)
			AND (freedom <> 'values' OR key !~ '^column ')
		ORDER BY key !~ '^obstacle ', key
	LOOP
		IF c.key ~ '^obstacle ' THEN
			RAISE feature_not_supported USING
				MESSAGE = format('cannot alter shared table %s: %s', t.relation, substr(c.key, 10)), HINT = c.new;
		END IF;
		RAISE feature_not_supported USING
			MESSAGE = format('cannot change %s of shared table %s', c.key, before ->> 'name'),
			DETAIL = format('It is %s, and would be %s.', c.old, c.new),
			HINT = CASE c.key WHEN 'name' THEN 'Move the table with ALTER TABLE ... SET SCHEMA.'
				ELSE 'Add a column of the new kind, and fill it with UPDATE.' END;
	END LOOP;
	PERFORM quantadb_mm.follow_columns(t, freedom);
	FOR c IN
		SELECT peer, quantadb_mm.mismatch(after, facts) FROM quantadb_mm.pairs
		WHERE table_id = t.id AND quantadb_mm.mismatch(after, facts) IS NOT NULL
			AND quantadb_mm.mismatch(before, facts) IS NULL
			AND NOT quantadb_mm.is_replicated(t.relation)
	LOOP
		RAISE invalid_table_definition USING
			MESSAGE = format('shared table %s would differ in region "%s": %s', t.relation, c.peer, c.mismatch),
			HINT = 'Run the same command in all regions.';
	END LOOP;
	INSERT INTO quantadb_mm.descriptions VALUES (t.id, after) ON CONFLICT (table_id) DO UPDATE SET facts = after;
	PERFORM quantadb_mm.send_description(t, false) WHERE before IS NOT NULL;
END
$$;
COMMENT ON FUNCTION quantadb_mm.review IS
	'record how a command has changed the description of a table, or refuse the command';

CREATE FUNCTION quantadb_mm.refuse_internal_change(name text) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
	RAISE feature_not_supported USING MESSAGE = format('cannot change the structure of table quantadb_mm.%I', name),
		DETAIL = 'QuantaDB writes to the tables of this schema directly.',
		HINT = 'VACUUM, REINDEX and storage parameters are allowed. Run pg_repack with --exclude-extension=quantadb_multimaster.';
END
$$;
COMMENT ON FUNCTION quantadb_mm.refuse_internal_change IS 'raise the error for DDL on a table of this schema';

CREATE FUNCTION quantadb_mm.refuse_internal_truncate() RETURNS trigger
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
	RAISE feature_not_supported USING MESSAGE = format('cannot truncate table quantadb_mm.%I', TG_TABLE_NAME),
		DETAIL = 'The shared tables cannot be merged without its rows.',
		HINT = 'To free space, use quantadb_purge_deleted(), or quantadb_unshare() with forget => true.';
END
$$;
COMMENT ON FUNCTION quantadb_mm.refuse_internal_truncate IS 'refuse TRUNCATE of a table of this schema';

CREATE FUNCTION quantadb_mm.review_internals() RETURNS void
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT quantadb_mm.refuse_internal_change(b.key)
	FROM quantadb_mm.descriptions d, jsonb_each(d.facts) b, quantadb_mm.internal_facts() after
	WHERE d.table_id = 0 AND b.value IS DISTINCT FROM after -> b.key
$$;
COMMENT ON FUNCTION quantadb_mm.review_internals IS 'refuse a command that has changed the tables of this schema';

CREATE FUNCTION quantadb_mm.review_publication() RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
	IF EXISTS (SELECT FROM quantadb_mm.slots) AND NOT EXISTS (
			SELECT FROM pg_publication p JOIN pg_publication_rel r ON r.prpubid = p.oid
			WHERE pubname = 'quantadb_changes' AND pubinsert AND NOT (pubupdate OR pubdelete OR pubtruncate)
				AND prrelid = 'quantadb_mm.changes'::regclass AND prqual IS NULL AND prattrs IS NULL
				AND NOT EXISTS (SELECT FROM pg_publication_tables o
					WHERE o.pubname = p.pubname AND (schemaname, tablename) <> ('quantadb_mm', 'changes'))) THEN
		RAISE feature_not_supported USING MESSAGE = 'cannot change publication "quantadb_changes" while peers read it',
			DETAIL = 'It must publish the inserts into quantadb_mm.changes, and nothing else.',
			HINT = 'Create a publication of your own, or remove all peers first.';
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.review_publication IS 'refuse a command after which the peers would miss changes';

CREATE FUNCTION quantadb_mm.review_subscription(subscription oid) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
	IF EXISTS (SELECT FROM quantadb_mm.peers p JOIN pg_subscription s ON s.subname = p.subscription
		WHERE s.oid = $1 AND subenabled
			AND (subpublications <> '{quantadb_changes}' OR substream <> 'f' OR suborigin <> 'any'
				OR subslotname <> p.slot)) THEN
		RAISE feature_not_supported USING MESSAGE = 'cannot change what the subscription to a peer receives',
			HINT = 'Use quantadb_add_peer(), quantadb_resync_peer() and quantadb_remove_peer().';
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.review_subscription IS
	'refuse a command after which a peer''s changes would be skipped';

-- A new partition narrows the default one.
CREATE FUNCTION quantadb_mm.affected_tables() RETURNS oid[]
LANGUAGE sql SET search_path = pg_catalog, pg_temp SET jit = off AS $$
	WITH RECURSIVE changed (relation) AS (
		SELECT CASE classid
			WHEN 'pg_class'::regclass THEN coalesce((SELECT indrelid FROM pg_index WHERE indexrelid = objid), objid)
			WHEN 'pg_constraint'::regclass THEN (SELECT conrelid FROM pg_constraint WHERE oid = objid)
			WHEN 'pg_rewrite'::regclass THEN (SELECT ev_class FROM pg_rewrite WHERE oid = objid)
			WHEN 'pg_trigger'::regclass THEN (SELECT tgrelid FROM pg_trigger WHERE oid = objid) END
		FROM pg_event_trigger_ddl_commands()
		UNION
		SELECT inhrelid FROM pg_inherits JOIN changed ON inhparent = relation)
	SELECT ARRAY(SELECT relation FROM changed
		UNION SELECT inhparent FROM pg_inherits JOIN changed ON inhrelid = relation
		UNION SELECT quantadb_mm.leaves(partdefid)
		FROM pg_inherits JOIN changed ON inhrelid = relation JOIN pg_partitioned_table ON partrelid = inhparent
		UNION SELECT confrelid FROM pg_constraint JOIN changed ON conrelid = relation)
$$;
COMMENT ON FUNCTION quantadb_mm.affected_tables IS
	'the tables that the ending command names, their descendants and parents, and those that they reference';

-- A command can also affect the tables that store the rows of its table.  Only the commands of the first
-- list are known to affect nothing.
CREATE FUNCTION quantadb_mm.check_ddl() RETURNS event_trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off
SET quote_all_identifiers = off AS $$
DECLARE
	on_relation bool := tg_tag ~ '^(CREATE|ALTER) (TABLE|INDEX|TRIGGER|RULE|SEQUENCE|VIEW)$';
	affected oid[];
	t record;
BEGIN
	IF quantadb_mm.command() -> 'ended' = 'true' THEN
		RETURN;
	ELSIF tg_tag IN ('COMMENT', 'GRANT', 'REVOKE', 'SECURITY LABEL', 'REINDEX', 'REFRESH MATERIALIZED VIEW',
			'SELECT INTO', 'CREATE TABLE AS')
		OR tg_tag ~ '^CREATE (TYPE|DOMAIN|MATERIALIZED VIEW|PUBLICATION|SUBSCRIPTION)$'
		OR tg_tag ~ '^(CREATE|ALTER) (FUNCTION|PROCEDURE|POLICY|STATISTICS)$' THEN
		RETURN;
	ELSIF tg_tag IN ('ALTER PUBLICATION', 'DROP PUBLICATION', 'DROP OWNED') THEN
		PERFORM quantadb_mm.review_publication();
		RETURN;
	ELSIF tg_tag = 'ALTER SUBSCRIPTION' THEN
		PERFORM quantadb_mm.review_subscription(objid) FROM pg_event_trigger_ddl_commands();
		RETURN;
	ELSIF tg_tag ~ '^DROP ' THEN
		RETURN;						-- see check_drop()
	END IF;
	PERFORM quantadb_mm.check_snapshot();
	affected := quantadb_mm.affected_tables();
	PERFORM quantadb_mm.review_internals() WHERE NOT on_relation OR EXISTS (
		SELECT FROM pg_depend d JOIN pg_extension e ON e.oid = d.refobjid
		WHERE classid = 'pg_class'::regclass AND objid = ANY (affected) AND deptype = 'e'
			AND extname = 'quantadb_multimaster');
	FOR t IN
		SELECT s.id, s.relation, (s.relation = ANY (affected)) IS TRUE OR CASE WHEN tg_tag = 'ALTER TYPE'
			THEN quantadb_mm.is_migrating(s.relation) AND EXISTS (SELECT FROM pg_event_trigger_ddl_commands()
				WHERE schema_name = quantadb_mm.replicated_schema(s.relation)) ELSE false END AS named
		FROM quantadb_mm.tables s LEFT JOIN quantadb_mm.descriptions d ON d.table_id = s.id
		WHERE NOT on_relation OR s.relation = ANY (affected)
			OR (tg_tag ~ '^ALTER ' AND quantadb_mm.has_composite(d.facts)) ORDER BY s.id
	LOOP
		PERFORM quantadb_mm.check_declared(quantadb_mm.replicated_schema(t.relation))
		WHERE t.named AND quantadb_mm.is_sending(t.relation) AND EXISTS (
			SELECT FROM pg_event_trigger_ddl_commands() WHERE schema_name = quantadb_mm.replicated_schema(t.relation));
		PERFORM quantadb_mm.review(t.id, t.named, tg_tag);
	END LOOP;
	PERFORM quantadb_mm.follow_sequences(affected);
END
$$;
COMMENT ON FUNCTION quantadb_mm.check_ddl() IS 'refuse DDL after which a shared table could diverge';

CREATE FUNCTION quantadb_mm.check_drop() RETURNS event_trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off
SET quote_all_identifiers = off AS $$
DECLARE
	o record;
	affected int[] := '{}';
BEGIN
	IF NOT EXISTS (SELECT FROM pg_event_trigger_dropped_objects() WHERE NOT is_temporary) THEN
		RETURN;
	END IF;
	PERFORM quantadb_mm.check_snapshot();
	PERFORM quantadb_mm.forget_sequences();
	PERFORM quantadb_mm.touch(name) FROM (
		SELECT DISTINCT coalesce(schema_name,
			CASE WHEN object_type IN ('trigger', 'policy', 'rule', 'schema') THEN address_names[1] END)
		FROM pg_event_trigger_dropped_objects()
		WHERE NOT (object_type = 'trigger' AND address_names[3] ~ '^RI_ConstraintTrigger_')) schemas (name);
	FOR o IN
		SELECT d.object_identity AS name
		FROM pg_event_trigger_dropped_objects() d JOIN quantadb_mm.tables t ON t.relation = d.objid
		WHERE d.object_type = 'table' AND EXISTS (SELECT FROM quantadb_mm.peers)
			AND (quantadb_mm.command() -> 'local' = 'false'
				AND d.schema_name IN (SELECT name FROM quantadb_mm.active_schemas WHERE ddl)) IS NOT TRUE
	LOOP
		RAISE dependent_objects_still_exist USING MESSAGE = format('cannot drop shared table %s', o.name),
			DETAIL = 'Other regions could be writing it.', HINT = quantadb_mm.unshare_hint();
	END LOOP;
	FOR o IN
		SELECT d.object_identity AS name FROM pg_event_trigger_dropped_objects() d
		WHERE d.object_type IN ('table', 'table column') AND objid IN (SELECT relation FROM quantadb_mm.excluded)
			AND quantadb_mm.command() -> 'local' = 'false' AND NOT quantadb_mm.command() ? 'entry'
			AND d.schema_name IN (SELECT name FROM quantadb_mm.active_schemas WHERE ddl)
	LOOP
		RAISE feature_not_supported USING MESSAGE = format('cannot drop %s in all regions', o.name),
			DETAIL = 'The table is excluded from the sharing, so each region has rows of its own.',
			HINT = 'Run the command in each region, as a superuser after SET quantadb.replicate_ddl = off.';
	END LOOP;
	DELETE FROM quantadb_mm.excluded USING pg_event_trigger_dropped_objects()
	WHERE relation = objid AND object_type IN ('table', 'sequence');

	-- The next table of that name can have another owner.
	UPDATE quantadb_mm.conflicts SET table_name = table_name || ' (dropped)' WHERE table_name IN (
		SELECT coalesce(t.name, object_identity)
		FROM pg_event_trigger_dropped_objects() LEFT JOIN quantadb_mm.tables t ON t.relation = objid
		WHERE object_type = 'table'
			AND (t.id IS NOT NULL OR object_identity NOT IN (SELECT name FROM quantadb_mm.tables)));
	PERFORM quantadb_mm.forget(objid) FROM pg_event_trigger_dropped_objects()
	WHERE object_type = 'table'
		AND objid IN (SELECT relation FROM quantadb_mm.tables UNION SELECT relation FROM quantadb_mm.former);

	FOR o IN
		SELECT d.object_type, d.address_names[3] AS name, t.id, t.relation, t.columns,
			CASE WHEN quantadb_mm.freedom(t) = 'none' THEN t.key || t.counters END AS needed
		FROM pg_event_trigger_dropped_objects() d
			JOIN pg_namespace n ON n.nspname = d.address_names[1]
			JOIN pg_class c ON c.relnamespace = n.oid AND c.relname = d.address_names[2]
			JOIN quantadb_mm.tables t ON t.relation = c.oid
	LOOP
		affected := affected || o.id;
		PERFORM quantadb_mm.check_declared(quantadb_mm.replicated_schema(o.relation))
		WHERE o.object_type = 'table column' AND quantadb_mm.is_sending(o.relation);
		IF o.name = ANY (CASE o.object_type WHEN 'trigger' THEN '{quantadb_capture, quantadb_no_truncate}'
			WHEN 'table column' THEN o.needed END) THEN
			RAISE dependent_objects_still_exist USING
				MESSAGE = format('cannot drop %s "%s" of shared table %s', replace(o.object_type, 'table ', ''), o.name,
					o.relation),
				HINT = 'Call quantadb_unshare() in all regions first.';
		ELSIF o.object_type = 'table column' THEN
			IF o.columns ? o.name AND NOT quantadb_mm.is_replicated(o.relation)
				AND EXISTS (SELECT FROM quantadb_mm.peers) THEN
				RAISE dependent_objects_still_exist USING
					MESSAGE = format('cannot drop column "%s" of shared table %s', o.name, o.relation),
					DETAIL = 'Other regions could be writing it.', HINT = quantadb_mm.unshare_hint();
			END IF;
			UPDATE quantadb_mm.tables
			SET columns = columns - o.name, added = added - o.name,
				dropped = dropped || jsonb_build_object(o.name, NULL)
			WHERE id = o.id;
		END IF;
	END LOOP;

	IF tg_tag ~ '^DROP ' THEN
		PERFORM quantadb_mm.review_internals()
		WHERE EXISTS (SELECT FROM pg_event_trigger_dropped_objects() WHERE schema_name = 'quantadb_mm');
		FOR o IN
			SELECT table_id, table_id = ANY (affected) OR quantadb_mm.first_obstacle(facts) IS NOT NULL AS named
			FROM quantadb_mm.descriptions
			WHERE table_id = ANY (affected) OR quantadb_mm.has_composite(facts)
				OR quantadb_mm.first_obstacle(facts) IS NOT NULL ORDER BY 1
		LOOP
			PERFORM quantadb_mm.review(o.table_id, o.named, tg_tag);
		END LOOP;
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.check_drop() IS 'follow dropped shared tables and columns';

-- Reasons 2 and 4 are a new default and a new column type; no trigger sees the new values, so each region
-- has to compute the same ones from the same rows.  A rewrite leaves no trace of the value that the existing rows
-- got for a new column.
CREATE FUNCTION quantadb_mm.check_rewrite() RETURNS event_trigger
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET quote_all_identifiers = off AS $$
DECLARE
	t quantadb_mm.tables := (SELECT s FROM quantadb_mm.tables s WHERE relation = pg_event_trigger_table_rewrite_oid());
	reason int := pg_event_trigger_table_rewrite_reason();
	columns jsonb := quantadb_mm.columns_of(t.relation);
	computes bool := reason & 4 <> 0 AND (quantadb_mm.command() -> 'computes' = 'false' IS NOT TRUE
		OR columns = t.columns OR EXISTS (SELECT FROM jsonb_each_text(t.columns)
			WHERE value <> columns ->> key AND NOT quantadb_mm.widens(value, columns ->> key)));
	refusal text := format('cannot compute new values for all rows of shared table %s', t.relation);
BEGIN
	IF t.id IS NULL OR quantadb_mm.freedom(t) = 'values' THEN
		RETURN;
	ELSIF reason & 2 <> 0 OR computes AND quantadb_mm.command() -> 'converts_alike' = 'true' IS NOT TRUE THEN
		RAISE feature_not_supported USING MESSAGE = refusal, DETAIL = 'The other regions would not receive them.',
			HINT = 'Add a column with a constant default or none, and fill it with UPDATE. '
				'In a migration, USING can have casts and immutable functions.';
	ELSIF computes AND quantadb_mm.freedom(t) = 'none' THEN
		RAISE feature_not_supported USING MESSAGE = refusal, DETAIL = 'Other regions could be writing the old values.',
			HINT = quantadb_mm.unshare_hint();
	END IF;
	IF NOT t.columns ?& ARRAY(SELECT jsonb_object_keys(columns)) THEN
		RAISE feature_not_supported USING
			MESSAGE = format('cannot add a column to shared table %s in a command that rewrites the table', t.relation),
			HINT = 'Use two ALTER TABLE commands.';
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.check_rewrite() IS 'refuse table rewrites that change the values of a shared table';

CREATE FUNCTION quantadb_mm.check_index(relation oid, is_unique bool, columns text[]) RETURNS void
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	t quantadb_mm.tables := (SELECT s FROM quantadb_mm.tables s WHERE s.relation = $1);
BEGIN
	PERFORM quantadb_mm.refuse_internal_change(relname) FROM pg_class
	WHERE oid = relation AND relnamespace = 'quantadb_mm'::regnamespace AND (is_unique OR relname <> 'conflicts');
	IF is_unique AND t.kind <> 'home' AND columns <> t.key AND (t.region_column = ANY (columns)) IS NOT TRUE THEN
		RAISE feature_not_supported USING
			MESSAGE = format('cannot alter shared table %s: the index would enforce a constraint that writes in two regions could violate',
				t.relation),
			HINT = CASE t.kind WHEN 'owned'
				THEN format('Add column "%s" to the index, without a collation or an operator class.', t.region_column)
				ELSE 'Only the primary key can be unique across regions. A home table can have any index.' END;
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.check_index IS 'refuse CREATE INDEX CONCURRENTLY if its result would be refused';

CREATE FUNCTION quantadb_mm.check_concurrent_index() RETURNS event_trigger
AS 'MODULE_PATHNAME', 'qdb_sql_check_concurrent_index' LANGUAGE C;
COMMENT ON FUNCTION quantadb_mm.check_concurrent_index IS 'call check_index() before CREATE INDEX CONCURRENTLY';
