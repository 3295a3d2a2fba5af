/*-------------------------------------------------------------------------
 *
 * features.c
 *		The table of features (base/feature.h).
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "base/feature.h"

#define ADDRESS(name)	&qdb_##name##_feature,

const QdbFeature *const qdb_features[] = {QDB_FEATURES(ADDRESS) NULL};
