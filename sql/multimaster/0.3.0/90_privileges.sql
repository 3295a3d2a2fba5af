REVOKE ALL ON ALL FUNCTIONS IN SCHEMA quantadb_mm FROM PUBLIC;
REVOKE ALL ON FUNCTION quantadb_share(regclass, text, text, text[]), quantadb_unshare(regclass), quantadb_purge_deleted(interval) FROM PUBLIC;
