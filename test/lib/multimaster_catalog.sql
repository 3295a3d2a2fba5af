-- One line for each fact about extension quantadb_multimaster, without OIDs.
WITH extension AS (
	SELECT * FROM pg_extension WHERE extname = 'quantadb_multimaster'
), members AS (
	SELECT classid, objid FROM pg_depend JOIN extension e ON refclassid = 'pg_extension'::regclass AND refobjid = e.oid
	WHERE deptype = 'e'
), relations AS (
	SELECT * FROM pg_class WHERE relnamespace = 'quantadb_mm'::regnamespace OR (tableoid, oid) IN (TABLE members)
), facts (fact) AS (
	SELECT concat_ws(' | ', pg_describe_object(classid, objid, 0),
		(SELECT description FROM pg_description WHERE (classoid, objoid, objsubid) = (classid, objid, 0)),
		(SELECT initprivs FROM pg_init_privs WHERE (classoid, objoid, objsubid) = (classid, objid, 0)))
	FROM members
	UNION ALL
	SELECT concat_ws(' | ', 'schema', nspname, nspacl) FROM pg_namespace WHERE (tableoid, oid) IN (TABLE members)
	UNION ALL
	SELECT concat_ws(' | ', pg_get_functiondef(oid), proacl) FROM pg_proc WHERE (tableoid, oid) IN (TABLE members)
	UNION ALL
	SELECT concat_ws(' | ', 'relation', oid::regclass, relkind, relam, relpersistence, relreplident, relrowsecurity,
		reloptions, relacl, pg_get_viewdef(oid), pg_get_indexdef(oid))
	FROM relations
	UNION ALL
	SELECT concat_ws(' | ', 'column', r.oid::regclass, rank() OVER (PARTITION BY r.oid ORDER BY attnum), attname,
		format_type(atttypid, atttypmod), attcollation::regcollation, attnotnull, attstorage, attidentity, attgenerated,
		attacl, pg_get_expr(adbin, adrelid), col_description(r.oid, attnum))
	FROM relations r JOIN pg_attribute ON attrelid = r.oid AND attnum > 0 AND NOT attisdropped
		LEFT JOIN pg_attrdef ON (adrelid, adnum) = (attrelid, attnum)
	UNION ALL
	SELECT concat_ws(' | ', 'constraint', conrelid::regclass, conname, pg_get_constraintdef(oid))
	FROM pg_constraint WHERE connamespace = 'quantadb_mm'::regnamespace
	UNION ALL
	SELECT concat_ws(' | ', 'sequence', seqrelid::regclass, to_jsonb(s) - 'seqrelid')
	FROM pg_sequence s WHERE seqrelid IN (SELECT oid FROM relations)
	UNION ALL
	SELECT concat_ws(' | ', pg_get_triggerdef(oid), tgenabled)
	FROM pg_trigger WHERE tgrelid IN (SELECT oid FROM relations) AND NOT tgisinternal
	UNION ALL
	SELECT concat_ws(' | ', 'event trigger', evtname, evtevent, evtfoid::regproc, evtenabled, evttags)
	FROM pg_event_trigger
	UNION ALL
	SELECT concat_ws(' | ', 'dumped', relation::regclass, condition)
	FROM extension, unnest(extconfig, extcondition) c (relation, condition)
	UNION ALL
	SELECT concat_ws(' | ', 'rows', oid::regclass, query_to_xml('TABLE ' || oid::regclass, false, true, ''))
	FROM relations WHERE relkind = 'r'
)
SELECT replace(fact, E'\n', ' ') FROM facts ORDER BY 1
