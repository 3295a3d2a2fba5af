CREATE TABLE quantadb_mm.last_rollback (id uuid PRIMARY KEY);
COMMENT ON TABLE quantadb_mm.last_rollback IS 'has a row if a peer has noticed that this region was rolled back';
