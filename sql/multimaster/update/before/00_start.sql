-- The update of extension quantadb_multimaster.  sql/multimaster/README.md explains how it is built.

-- complain if script is sourced in psql, rather than via ALTER EXTENSION
\echo Use "ALTER EXTENSION quantadb_multimaster UPDATE" to load this file. \quit

-- See sql/multimaster/00_schema.sql.
SET LOCAL search_path = pg_catalog, pg_temp;
SET LOCAL default_table_access_method = heap;
SET LOCAL quote_all_identifiers = off;

-- The event triggers would refuse changes of the internal tables.  The last part creates them again.
DROP EVENT TRIGGER quantadb_begin_ddl;
DROP EVENT TRIGGER quantadb_check_index;
DROP EVENT TRIGGER quantadb_check_rewrite;
DROP EVENT TRIGGER quantadb_check_rights;
DROP EVENT TRIGGER "!quantadb_drop_1";
DROP EVENT TRIGGER "!quantadb_drop_2";
DROP EVENT TRIGGER "!quantadb_drop_3";
DROP EVENT TRIGGER "!quantadb_end_1";
DROP EVENT TRIGGER "!quantadb_end_2";

-- Replacing a view or altering a table locks it.  The workers and the peers use them in another order, so we take all
-- those locks at once, and give them up before a deadlock is detected.  A write to a shared table needs "changes" last.
DO $$
DECLARE
	setting text := current_setting('lock_timeout');
	deadline timestamptz := clock_timestamp() + coalesce(nullif(setting::interval, '0'), '1 min');
	relation regclass;
BEGIN
	PERFORM set_config('lock_timeout', '100ms', true);
	LOOP
		BEGIN
			FOR relation IN
				SELECT c.oid FROM pg_class c JOIN pg_depend ON (classid, objid) = (c.tableoid, c.oid)
					JOIN pg_extension e ON (refclassid, refobjid) = (e.tableoid, e.oid)
				WHERE relkind = 'v' AND deptype = 'e' AND extname = 'quantadb_multimaster'
			LOOP
				EXECUTE format('ALTER VIEW %s RESET (check_option)', relation);
			END LOOP;
			FOR relation IN
				SELECT oid FROM pg_class WHERE relnamespace = 'quantadb_mm'::regnamespace AND relkind = 'r'
				ORDER BY relname = 'changes', oid
			LOOP
				EXECUTE format('LOCK TABLE %s', relation);
			END LOOP;
			EXIT;
		EXCEPTION WHEN lock_not_available OR deadlock_detected THEN
			IF clock_timestamp() >= deadline THEN
				RAISE;
			END IF;
		END;
		PERFORM pg_sleep(0.1);
	END LOOP;
	PERFORM set_config('lock_timeout', setting, true);
END
$$;
