-- One line for each fact about the extension that the psql variable "extension" names, without OIDs.
WITH extension AS (
	SELECT * FROM pg_extension WHERE extname = :'extension'
), members AS (
	SELECT classid, objid FROM pg_depend JOIN extension e ON refclassid = 'pg_extension'::regclass AND refobjid = e.oid
	WHERE deptype = 'e'
), schemas AS (
	SELECT oid FROM pg_namespace WHERE (tableoid, oid) IN (TABLE members)
), relations AS (
	SELECT * FROM pg_class WHERE relnamespace IN (TABLE schemas) OR (tableoid, oid) IN (TABLE members)
), facts (fact) AS (
	SELECT concat_ws(' | ', pg_describe_object(classid, objid, 0),
		(SELECT description FROM pg_description WHERE (classoid, objoid, objsubid) = (classid, objid, 0)),
		(SELECT initprivs FROM pg_init_privs WHERE (classoid, objoid, objsubid) = (classid, objid, 0)))
	FROM members
	UNION ALL
	SELECT concat_ws(' | ', 'schema', nspname, nspacl) FROM pg_namespace WHERE oid IN (TABLE schemas)
	UNION ALL
	SELECT concat_ws(' | ', 'role', to_jsonb(r) - 'oid',
		ARRAY(SELECT roleid::regrole::text FROM pg_auth_members WHERE member = r.oid ORDER BY 1))
	FROM pg_roles r WHERE starts_with(rolname, 'quantadb_')
	UNION ALL
	SELECT concat_ws(' | ', 'access method', amname, amtype, amhandler)
	FROM pg_am WHERE (tableoid, oid) IN (TABLE members)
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
	FROM pg_constraint WHERE connamespace IN (TABLE schemas)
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
