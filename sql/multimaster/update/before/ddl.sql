-- Functions for replicated DDL that have been replaced.

DROP FUNCTION quantadb_mm.names_a_time(text);
DROP FUNCTION quantadb_mm.stop_other_writers(quantadb_mm.tables[], timestamptz);
DROP FUNCTION quantadb_mm.take_if_unused(quantadb_mm.tables);
