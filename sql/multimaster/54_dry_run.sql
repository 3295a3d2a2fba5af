-- What the dry run of quantadb_share_schema() says about the changes that an application could notice.

CREATE FUNCTION quantadb_mm.preview_ranges(ranged regclass[]) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
	s record;
BEGIN
	IF ranged <> '{}' THEN
		RAISE NOTICE 'each region will draw the values of these sequences from its own ranges: %',
			array_to_string(ranged, ', ') USING
			DETAIL = 'Their values will jump, above 32767 unless they are smallint, and no longer show the order of '
				'inserts. setval() cannot lead out of the ranges, and a transaction can draw only the rest of one.',
			HINT = 'Widen smallint columns that store such values without a foreign key. '
				'Call quantadb_next_range() before a bulk load.';
	END IF;

	-- Within two turns of the 16 ranges, some region has at most one range left.
	FOR s IN
		SELECT sequence, bound, last FROM unnest(ranged) sequence, quantadb_mm.drawn(sequence) drawn,
			quantadb_mm.last_position(sequence) last, least(last, 2147483647) bound
		WHERE drawn <= bound AND (drawn > bound - CASE bound WHEN 32767 THEN 8000 ELSE 320000000 END
			OR quantadb_mm.skipped_positions(sequence) >= bound)
	LOOP
		RAISE WARNING 'sequence % can % % soon after it is shared', s.sequence,
			CASE WHEN s.last > s.bound THEN 'exceed' ELSE 'run out of ranges below' END, s.bound
			USING HINT = 'Make the sequence and all columns that store its values bigint first.';
	END LOOP;
END
$$;
COMMENT ON FUNCTION quantadb_mm.preview_ranges IS 'say what ranges will mean for these sequences';

-- "wanted" has the options of the tables that are not shared yet, by OID.
CREATE FUNCTION quantadb_mm.preview_schema(schema oid, wanted jsonb, exclude regclass[]) RETURNS void
LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET jit = off AS $$
DECLARE
	s record;
	seen oid[] := '{}';
	ranged regclass[] := '{}';
	list text;
BEGIN
	FOR s IN SELECT key::oid::regclass AS relation, value ->> 'kind' AS kind, u.*
		FROM jsonb_each(wanted), quantadb_mm.sequences_of(key::oid) u ORDER BY key::oid, u.column_name
	LOOP
		seen := seen || s.sequence;
		CONTINUE WHEN s.kind IS NULL OR s.kind = 'owned' OR s.problem IS NOT NULL AND s.sequence = ANY (exclude);
		IF s.problem IS NOT NULL THEN
			RAISE WARNING 'column "%" of table % %, so that sequence must be changed or excluded',
				s.column_name, s.relation, s.problem USING HINT = s.hint;
		ELSIF s.sequence <> ALL (ranged) THEN
			ranged := ranged || s.sequence::regclass;
		END IF;
	END LOOP;
	FOR s IN
		SELECT q::regclass AS sequence, p.* FROM quantadb_mm.sequences_in(schema) q, quantadb_mm.sequence_problem(q) p
		WHERE array_position(seen, q) IS NULL AND q <> ALL (exclude)
			AND NOT EXISTS (SELECT FROM quantadb_mm.shared_users(q))
			AND q NOT IN (SELECT relation FROM quantadb_mm.sequences UNION SELECT relation FROM quantadb_mm.excluded)
			AND NOT EXISTS (SELECT FROM pg_depend
				WHERE classid = 'pg_class'::regclass AND objid = q AND refobjid = ANY (exclude))
		ORDER BY q
	LOOP
		IF s.problem IS NOT NULL THEN
			RAISE WARNING 'the schema %, so % must be changed or excluded', s.problem, s.sequence USING HINT = s.hint;
		ELSE
			ranged := ranged || s.sequence;
		END IF;
	END LOOP;
	PERFORM quantadb_mm.preview_ranges(ranged);

	list := (SELECT string_agg(oid::regclass::text, ', ' ORDER BY oid) FROM pg_class
		WHERE relnamespace = schema AND relkind = 'm');
	IF list IS NOT NULL THEN
		RAISE WARNING 'the rows of these materialized views are not shared: %', list
			USING HINT = 'Refresh them in every region.';
	END IF;
	IF EXISTS (SELECT FROM pg_largeobject_metadata) THEN
		RAISE WARNING 'this database has large objects, which are not shared'
			USING HINT = 'Store the data in bytea columns.';
	END IF;
END
$$;
COMMENT ON FUNCTION quantadb_mm.preview_schema IS 'warn of what sharing a schema changes, and of what it leaves out';
