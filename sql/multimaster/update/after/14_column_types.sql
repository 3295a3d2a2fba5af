-- These columns stay shared; see sql/multimaster/14_column_types.sql.
DO $$
DECLARE
	c record;
BEGIN
	FOR c IN SELECT t.relation, o.* FROM quantadb_mm.tables t, quantadb_mm.column_obstacles(t.relation, false) o LOOP
		RAISE WARNING 'shared table % is unsafe: %', c.relation, c.reason USING HINT = c.hint,
			DETAIL = 'The table stays shared, but no further region can share it until the column is replaced.';
	END LOOP;
END
$$;
