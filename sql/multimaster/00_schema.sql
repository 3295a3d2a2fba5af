-- Extension quantadb_multimaster.  sql/multimaster/README.md explains how its scripts are built.

-- complain if script is sourced in psql, rather than via CREATE EXTENSION
\echo Use "CREATE EXTENSION quantadb_multimaster" to load this file. \quit

-- Users can have the right to create objects in the extension's schema.
SET LOCAL search_path = pg_catalog, pg_temp;
-- The C code reads the tables directly.
SET LOCAL default_table_access_method = heap;
-- Names and types are recorded as text.  Several functions have this setting for the same reason.
SET LOCAL quote_all_identifiers = off;

DO $$
BEGIN
	IF current_setting('server_version_num')::int < 160000 THEN
		RAISE feature_not_supported USING
			MESSAGE = 'writes in several regions require PostgreSQL 16 or later',
			HINT = 'Upgrade PostgreSQL, or use a standby region, which works with PostgreSQL 15.';
	END IF;
END
$$;

DO $$
BEGIN
	IF NOT EXISTS (SELECT FROM pg_roles WHERE rolname = 'quantadb_peer') THEN
		CREATE ROLE quantadb_peer NOLOGIN;
	END IF;
EXCEPTION WHEN duplicate_object OR unique_violation THEN
	NULL;
END
$$;

CREATE SCHEMA quantadb_mm;
COMMENT ON SCHEMA quantadb_mm IS 'internal objects of extension quantadb_multimaster';
GRANT USAGE ON SCHEMA quantadb_mm TO quantadb_peer;

-- Every table in which rows are updated or deleted has a replica identity, because a publication of all tables
-- includes it.  A restored database has to be resynchronized anyway, so only some tables are dumped.  A dump of an
-- earlier version lacks the later columns, which must therefore have a default or accept nulls.
