DROP FUNCTION IF EXISTS quantadb_get_nodes();
DROP FUNCTION IF EXISTS quantadb_get_routed_sessions();
DROP FUNCTION IF EXISTS quantadb_get_router();
DROP FUNCTION IF EXISTS quantadb_get_router_statistics();
