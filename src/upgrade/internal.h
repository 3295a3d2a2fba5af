/*-------------------------------------------------------------------------
 *
 * internal.h
 *		What the files of the server's part in major upgrades share.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_UPGRADE_INTERNAL_H
#define QDB_UPGRADE_INTERNAL_H

#include "core/state/state.h"
#include "http/http.h"

/* ---- http.c: the settings ---- */
extern int	qdb_upgrade_to;
extern int	qdb_upgrade_max_pause_s;

/* ---- sql.c: columns of quantadb_upgrade; the last two can be NULL ---- */
extern const char *qdb_upgrade_phase_name(const QdbUpgrade *upgrade);
extern const char *qdb_upgrade_member_progress(const QdbState *state, const QdbMember *member);
extern const char *qdb_upgrade_find_obstacle(const QdbState *state);

/* For feature.c. */
extern const struct QdbCoordinatorPart qdb_upgrade_part;
extern const QdbHttpRoute qdb_upgrade_routes[];

#endif							/* QDB_UPGRADE_INTERNAL_H */
