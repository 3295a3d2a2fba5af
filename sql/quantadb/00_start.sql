-- Extension quantadb.  sql/README.md explains how its scripts are built.

-- complain if script is sourced in psql, rather than via CREATE EXTENSION
\echo Use "CREATE EXTENSION quantadb" to load this file. \quit

-- Nothing below works unless the library is preloaded, so fail now and say so.
CREATE FUNCTION quantadb_check_loaded() RETURNS void
AS 'MODULE_PATHNAME', 'qdb_sql_check_loaded' LANGUAGE C STRICT;
SELECT quantadb_check_loaded();
DROP FUNCTION quantadb_check_loaded();

-- This role may change the cluster.  Roles belong to the whole server, so it may exist already.
DO $$
BEGIN
	IF NOT EXISTS (SELECT FROM pg_catalog.pg_roles WHERE rolname = 'quantadb_admin') THEN
		CREATE ROLE quantadb_admin NOLOGIN;
	END IF;
EXCEPTION WHEN duplicate_object OR unique_violation THEN
	NULL;
END
$$;

-- An administrator sees what a monitor sees.
GRANT pg_monitor TO quantadb_admin;
