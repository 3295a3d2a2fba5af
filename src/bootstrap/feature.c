/*-------------------------------------------------------------------------
 *
 * feature.c
 *		Form the cluster that quantadb.voters describes.
 *
 * The list and this server's stored promise belong to the engine (base/bootstrap.h),
 * because its rules for votes, joins and writes depend on them.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "cluster/part.h"
#include "http/http.h"

extern const QdbCoordinatorPart qdb_bootstrap_part;
extern const QdbHttpRoute qdb_bootstrap_routes[];

const QdbFeature qdb_bootstrap_feature = {.coordinator = &qdb_bootstrap_part,.routes = qdb_bootstrap_routes};
