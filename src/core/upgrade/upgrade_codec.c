/*-------------------------------------------------------------------------
 *
 * upgrade_codec.c
 *		Encode and decode the state of a major upgrade in a snapshot.
 *
 *-------------------------------------------------------------------------
 */
#include "core/upgrade/upgrade_state.h"

#include "core/wire/walk.h"

void
qdb_walk_upgrade(QdbWalker *w, QdbUpgrade *upgrade)
{
	qdb_walk_u64(w, &upgrade->number);
	if (upgrade->number == 0)
		return;
	qdb_walk_u8(w, &upgrade->phase);
	qdb_walk_u32(w, &upgrade->major);
	qdb_walk_u32(w, &upgrade->target);
	qdb_walk_u32(w, &upgrade->max_pause_ms);
	qdb_walk_u32(w, &upgrade->ready);
	qdb_walk_u32(w, &upgrade->staged);
	qdb_walk_u64(w, &upgrade->source);
	qdb_walk_u64(w, &upgrade->epoch);
	qdb_walk_u32(w, &upgrade->end_timeline);
	qdb_walk_u64(w, &upgrade->end_lsn);
	qdb_walk_u32(w, &upgrade->checksum);
	qdb_walk_text(w, upgrade->reason, sizeof(upgrade->reason));
	qdb_walk_u64(w, &upgrade->decided_epoch);
	qdb_walk_u64(w, &upgrade->decided_lsn);
	w->bad |= upgrade->phase > QDB_UPGRADE_SWITCHING || upgrade->major == 0 || upgrade->target < upgrade->major;
}
