/*-------------------------------------------------------------------------
 *
 * server.h
 *		Supported PostgreSQL versions, and renamed identifiers.
 *
 * The code is written for the newest PostgreSQL.  If an older version only
 * uses a different name, the new name is defined here.  If it behaves
 * differently, another header in this directory provides a wrapper named after
 * its purpose.  No other directory tests the server version; see README.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_SERVER_H
#define QDB_SERVER_H

#include "postgres.h"

#if PG_VERSION_NUM < 150000 || PG_VERSION_NUM >= 200000
#error "QuantaDB requires PostgreSQL 15 to 19"
#endif

/* These minor releases changed a shared memory struct used for commit waits. */
#if PG_VERSION_NUM < 150013 || \
	(PG_VERSION_NUM >= 160000 && PG_VERSION_NUM < 160009) || \
	(PG_VERSION_NUM >= 170000 && PG_VERSION_NUM < 170005)
#error "QuantaDB requires at least PostgreSQL minor release 15.13, 16.9 or 17.5"
#endif

static inline int
qdb_server_version(void)
{
	return PG_VERSION_NUM;
}

#if PG_VERSION_NUM < 170000
#define Anum_pg_database_datlocale	Anum_pg_database_daticulocale
#endif

#if PG_VERSION_NUM >= 160000
#include "storage/relfilelocator.h"
#else
#include "storage/relfilenode.h"
#define RelFileLocator			RelFileNode
#define RelFileLocatorEquals	RelFileNodeEquals
#define rd_locator				rd_node
#define spcOid					spcNode
#define dbOid					dbNode
#define relNumber				relNode
#define rlocator				rnode	/* in xl_smgr_create, xl_smgr_truncate */
#define xlocators				xnodes	/* in a parsed commit */
#endif

#if PG_VERSION_NUM < 180000
#define pg_noreturn				pg_attribute_noreturn()
#endif

#if PG_VERSION_NUM < 190000
#define CHECKPOINT_FAST			CHECKPOINT_IMMEDIATE
#define ReplOriginId			RepOriginId
#endif

/* Struct initializer members that exist only since 17, or only before 17. */
#if PG_VERSION_NUM >= 170000
#define QDB_SINCE_17(...)		__VA_ARGS__
#else
#define QDB_SINCE_17(...)
#endif
#if PG_VERSION_NUM >= 180000
#define QDB_BEFORE_18(...)
#else
#define QDB_BEFORE_18(...)		__VA_ARGS__
#endif

#endif							/* QDB_SERVER_H */
