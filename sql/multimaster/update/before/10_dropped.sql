DROP FUNCTION quantadb_mm.check_totals(quantadb_mm.tables, bool, jsonb);
DROP FUNCTION quantadb_mm.send_copy(text, text);
