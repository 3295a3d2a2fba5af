-- Who may call which function and read which view.  Everything else is for superusers.
--
-- Only objects that are new in this script are touched.  Otherwise an update would undo a user's REVOKE, and the
-- user's grants would count as the extension's own, and no longer be dumped.

DO $$
DECLARE
	for_peers regproc[] := ARRAY[
		'quantadb_mm.accept',
		'quantadb_mm.attach',
		'quantadb_mm.await_writers',
		'quantadb_mm.awaited_by',
		'quantadb_mm.begin_copy',
		'quantadb_mm.behind',
		'quantadb_mm.bucket_rows',
		'quantadb_mm.claim_number',
		'quantadb_mm.describe',
		'quantadb_mm.digests',
		'quantadb_mm.drop_claims',
		'quantadb_mm.drop_slots',
		'quantadb_mm.end_copy',
		'quantadb_mm.fill_marks',
		'quantadb_mm.hand_over',
		'quantadb_mm.has_fences',
		'quantadb_mm.lacking_ranges',
		'quantadb_mm.log_entry',
		'quantadb_mm.mark',
		'quantadb_mm.objects_in',
		'quantadb_mm.offer_to',
		'quantadb_mm.other_definitions',
		'quantadb_mm.other_states',
		'quantadb_mm.pass_marks',
		'quantadb_mm.remove_fences',
		'quantadb_mm.repeat_unfence',
		'quantadb_mm.resubscribe',
		'quantadb_mm.set_fences',
		'quantadb_mm.unfinished'
	];
	for_monitors regproc[] := ARRAY[
		'quantadb_mm.get_peers',
		'quantadb_mm.get_sequences'
	];
	views_for_monitors name[] := ARRAY[
		'quantadb_peers',
		'quantadb_sequences',
		'quantadb_shared_schemas',
		'quantadb_shared_tables'
	];
	for_everyone name[] := ARRAY['quantadb_local_region'];
	o record;
BEGIN
	FOR o IN
		SELECT d.objid, p.proname, c.relname
		FROM pg_depend d JOIN pg_extension e ON d.refclassid = e.tableoid AND d.refobjid = e.oid
			LEFT JOIN pg_proc p ON d.classid = p.tableoid AND d.objid = p.oid
			LEFT JOIN pg_class c ON d.classid = c.tableoid AND d.objid = c.oid
		WHERE e.extname = 'quantadb_multimaster' AND d.deptype = 'e'
			AND NOT EXISTS (SELECT FROM pg_init_privs i WHERE (i.classoid, i.objoid) = (d.classid, d.objid))
	LOOP
		IF o.relname = ANY (views_for_monitors) THEN
			EXECUTE format('GRANT SELECT ON %s TO pg_monitor', o.objid::regclass);
		ELSIF o.proname IN ('set_value', 'owns_table') THEN
			-- Default privileges can exclude PUBLIC, and every setval() or deletion of a conflict would then fail.
			EXECUTE format('GRANT EXECUTE ON FUNCTION %s TO PUBLIC', o.objid::regprocedure);
		ELSIF o.proname <> ALL (for_everyone) THEN
			EXECUTE format('REVOKE ALL ON FUNCTION %s FROM PUBLIC', o.objid::regprocedure);
			IF o.objid = ANY (for_peers) THEN
				EXECUTE format('GRANT EXECUTE ON FUNCTION %s TO quantadb_peer', o.objid::regprocedure);
			END IF;
			IF o.objid = ANY (for_monitors) THEN
				EXECUTE format('GRANT EXECUTE ON FUNCTION %s TO pg_monitor', o.objid::regprocedure);
			END IF;
		END IF;
	END LOOP;
END
$$;
