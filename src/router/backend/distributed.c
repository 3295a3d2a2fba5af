/*-------------------------------------------------------------------------
 *
 * distributed.c
 *		The table of the feature that runs statements on other clusters.
 *
 *-------------------------------------------------------------------------
 */
#include "router/backend/distributed.h"

const QdbDistributed *qdb_distribution = NULL;
