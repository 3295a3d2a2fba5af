-- A copy that is running has another lock than is_copying() now tests.  It starts again if its row has changed.
UPDATE quantadb_mm.homes SET retry_at = NULL WHERE copy_due;
