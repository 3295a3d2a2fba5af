-- Earlier releases did not record which tables the user had excluded from a shared schema.
INSERT INTO quantadb_mm.excluded
SELECT r FROM quantadb_mm.schemas JOIN pg_namespace n ON nspname = name, quantadb_mm.tables_in(n.oid) r
WHERE (SELECT relpersistence = 'p' FROM pg_class WHERE oid = r)
EXCEPT SELECT relation FROM quantadb_mm.tables;
