-- Functions that work on a user's relation as a superuser, and must not run its owner's code.
-- src/multimaster/by_oid.c explains why they use no names.

CREATE FUNCTION quantadb_mm.read_sequence(sequence oid, increment numeric) RETURNS numeric
AS 'MODULE_PATHNAME', 'qdb_sql_read_sequence' LANGUAGE C STRICT;
COMMENT ON FUNCTION quantadb_mm.read_sequence IS 'the value one increment before the next one of a sequence';

CREATE FUNCTION quantadb_mm.lock_sequence(sequence oid) RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_lock_sequence' LANGUAGE C STRICT;
COMMENT ON FUNCTION quantadb_mm.lock_sequence IS 'take the lock of ALTER SEQUENCE';

CREATE FUNCTION quantadb_mm.restart_sequence(sequence oid, minimum bigint, maximum bigint, start bigint) RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_restart_sequence' LANGUAGE C STRICT;
COMMENT ON FUNCTION quantadb_mm.restart_sequence IS 'set the bounds and the next value of a sequence, without cycling';

CREATE FUNCTION quantadb_mm.create_triggers(relation oid) RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_create_triggers' LANGUAGE C STRICT;
COMMENT ON FUNCTION quantadb_mm.create_triggers IS 'the part of add_triggers() that changes the catalog';

REVOKE ALL ON FUNCTION quantadb_mm.read_sequence, quantadb_mm.lock_sequence, quantadb_mm.restart_sequence,
	quantadb_mm.create_triggers FROM PUBLIC;

CREATE OR REPLACE FUNCTION quantadb_mm.add_triggers(relation regclass) RETURNS void
LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
	SELECT quantadb_mm.create_triggers(relation);
	SELECT quantadb_mm.check_snapshot();
$$;

CREATE OR REPLACE FUNCTION quantadb_mm.drawn(sequence oid) RETURNS numeric
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	b record := quantadb_mm.bounds(sequence);
BEGIN
	RETURN b.sign * quantadb_mm.read_sequence(sequence, b.sign * b.step);
END
$$;

-- A sequence keeps its step, which the user may have chosen to keep the regions apart.  Deleted keys count as used.
CREATE OR REPLACE FUNCTION quantadb_mm.advance_sequences(t quantadb_mm.tables) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	here text := quantadb_mm.region_name();
	s record;
	drawn numeric;
	present numeric;
	steps numeric;
BEGIN
	FOR s IN
		SELECT DISTINCT a.attname, q.*
		FROM pg_attribute a JOIN pg_type y ON y.oid = a.atttypid, LATERAL (
			SELECT objid FROM pg_depend
			WHERE classid = 'pg_class'::regclass AND refclassid = classid AND (refobjid, refobjsubid) = (a.attrelid, a.attnum) AND deptype = 'i'
			UNION
			SELECT d.refobjid FROM pg_attrdef f JOIN pg_depend d ON d.classid = 'pg_attrdef'::regclass AND d.objid = f.oid
			WHERE (f.adrelid, f.adnum) = (a.attrelid, a.attnum) AND d.refclassid = 'pg_class'::regclass
				AND pg_get_expr(f.adbin, f.adrelid) ~ '^\(?nextval\(''([^'']|'''')*''::regclass\)(\)::[\w.]+)?$') used (relation)
			JOIN pg_sequence q ON q.seqrelid = used.relation
		WHERE a.attrelid IN (SELECT t.relation UNION SELECT pg_partition_ancestors(t.relation)) AND y.typcategory = 'N'
	LOOP
		drawn := quantadb_mm.read_sequence(s.seqrelid, s.seqincrement);
		present := quantadb_mm.query_as_owner(t.name, format('SELECT %1$s(%2$I) FROM ONLY %3$s WHERE %2$I BETWEEN %4$s AND %5$s AND %6$s',
			CASE WHEN s.seqincrement > 0 THEN 'max' ELSE 'min' END, s.attname, t.relation, s.seqmin, s.seqmax,
			CASE t.kind WHEN 'owned' THEN format('%I::text = %L', t.region_column, here) ELSE 'true' END));
		steps := (SELECT ceil(max((used - drawn) / s.seqincrement)) FROM (
			SELECT present
			UNION ALL
			SELECT (k ->> s.attname)::numeric FROM quantadb_mm.versions, CAST(nullif(coalesce(long_key, key), '') AS jsonb) k
			WHERE table_id = t.id AND NOT live AND s.attname = ANY (t.key) AND k ->> t.region_column = here) u (used)
			WHERE used BETWEEN s.seqmin AND s.seqmax);
		IF steps > 0 THEN
			PERFORM setval(s.seqrelid, least(greatest(drawn + steps * s.seqincrement, s.seqmin), s.seqmax)::bigint);
		END IF;
	END LOOP;
END
$$;

-- Unlike setval(), restart_sequence() is transactional, and discards the values that sessions have cached.
CREATE OR REPLACE FUNCTION quantadb_mm.place_sequence(sequence oid, used numeric) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET jit = off AS $$
DECLARE
	own int := quantadb_mm.own_number();
	b record := quantadb_mm.bounds(sequence);
	is_new bool := NOT EXISTS (SELECT FROM quantadb_mm.sequences WHERE relation = sequence);
	r quantadb_mm.value_range;
BEGIN
	IF is_new AND EXISTS (SELECT FROM quantadb_mm.pending
			WHERE what = 'sequence' AND relation = sequence AND NOT data @> to_jsonb(quantadb_mm.drawn(sequence))) THEN
		RAISE feature_not_supported USING
			MESSAGE = format('cannot use sequence %s before it has a range of this region', sequence::regclass),
			HINT = 'After replacing the sequence of a shared table, run ALTER SEQUENCE ... OWNED BY, or commit.';
	END IF;
	used := greatest(used, quantadb_mm.used_position(sequence, own), quantadb_mm.skipped_positions(sequence));
	IF b.number = own AND NOT is_new AND used < b.high AND used <= quantadb_mm.drawn(sequence) THEN
		RETURN;
	END IF;
	INSERT INTO quantadb_mm.sequences VALUES (sequence, b.type, 0, false)
	ON CONFLICT (relation) DO UPDATE SET type = excluded.type;

	PERFORM quantadb_mm.lock_sequence(sequence);
	PERFORM quantadb_mm.check_snapshot();
	b := quantadb_mm.bounds(sequence);
	IF b.number IS NULL OR b.number = own THEN
		used := greatest(used, quantadb_mm.drawn(sequence));
	END IF;
	UPDATE quantadb_mm.sequences SET earlier = quantadb_mm.drawn(sequence)
	WHERE relation = sequence AND is_new AND b.number IS NULL;
	r := quantadb_mm.choose_range(sequence, used, own);
	IF r IS NULL THEN
		RAISE sequence_generator_limit_exceeded USING
			MESSAGE = format('sequence %s has no range left for this region', sequence::regclass),
			HINT = 'Change the sequence, its columns and the columns that reference them to bigint.';
	END IF;
	PERFORM quantadb_mm.restart_sequence(sequence,
		least(b.sign * r.low, b.sign * r.high)::bigint, greatest(b.sign * r.low, b.sign * r.high)::bigint,
		(b.sign * (greatest(used, r.low - 1) + b.step))::bigint);
END
$$;

-- pg_get_partition_constraintdef() evaluates the constant parts of a partition key, so the owner has to call it.
CREATE OR REPLACE FUNCTION quantadb_mm.restrictions(relation oid) RETURNS TABLE (key text, name text, type "char", columns text[], expression text, parent oid)
LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
	SELECT concat_ws(' ', type, numbers, parent, detail, regexp_replace(expression, '::[a-z ]+(\[\])?|[() ]', '', 'g')),
		name, type, quantadb_mm.column_names($1, numbers), expression, parent
	FROM (
		SELECT format('NOT NULL on column "%s"', attname), 'n'::"char", ARRAY[attnum], NULL::text, NULL::text, NULL::oid
		FROM pg_attribute WHERE attrelid = $1 AND attnum > 0 AND attnotnull AND NOT attisdropped
		UNION ALL
		SELECT format('constraint "%s"', conname), CASE confmatchtype WHEN 'f' THEN '?' ELSE contype END, conkey, confkey::text,
			pg_get_expr(conbin, conrelid), nullif(confrelid, 0)
		FROM pg_constraint WHERE conrelid = $1 AND contype IN ('c', 'f')
			AND NOT EXISTS (SELECT FROM pg_constraint p WHERE p.oid = pg_constraint.conparentid AND p.conrelid = $1)
		UNION ALL
		SELECT format('index %s', indexrelid::regclass), CASE WHEN indisexclusion OR indnullsnotdistinct THEN '?' ELSE 'u' END::"char",
			(indkey::int2[])[:indnkeyatts - 1], NULL, concat(pg_get_expr(indexprs, indrelid), pg_get_expr(indpred, indrelid)), NULL
		FROM pg_index WHERE indrelid = $1 AND (indisunique OR indisexclusion)
		UNION ALL
		SELECT 'the narrower partition bound', '?', NULL, NULL, bound, NULL
		FROM quantadb_mm.query_table((SELECT oid FROM pg_class WHERE oid = $1 AND relispartition),
			format('SELECT pg_get_partition_constraintdef(%L)', $1)) bound
		WHERE bound IS NOT NULL
	) r (name, type, numbers, detail, expression, parent)
$$;
