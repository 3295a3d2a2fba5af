-- The update of extension quantadb.  sql/README.md explains how it is built.

-- complain if script is sourced in psql, rather than via ALTER EXTENSION
\echo Use "ALTER EXTENSION quantadb UPDATE" to load this file. \quit
