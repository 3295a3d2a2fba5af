/*-------------------------------------------------------------------------
 *
 * step_down.h
 *		Decide whether a primary that cannot do its work steps down.
 *
 * It does so only if the others can do better, by their own account.  They may be wrong, so a successor that has the
 * same trouble must keep its role for a while, and each further one for twice as long.  The replicated state counts
 * the step-downs for each trouble, so the back-off survives restarts and holds on all nodes.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_STEP_DOWN_H
#define QDB_CORE_STEP_DOWN_H

#include "core/election/failover.h"
#include "core/state/facts.h"

/* The reason for a step-down begins with these words (core/state/facts_of_journal.c). */
#define QDB_STORAGE_WHY		"storage is failing"
#define QDB_LOGINS_WHY		"logins fail"
#define QDB_COMMITS_WHY		"commits cannot complete"
#define QDB_PACKET_LOSS_WHY	"the network loses packets"

/* What a heartbeat says beyond QdbPeerView. */
typedef struct QdbPeerFitness
{
	bool		failing;		/* clients cannot work there */
	bool		awaits_wal;		/* its receiver could take WAL, and gets none */
	bool		well_connected; /* to a majority that excludes the primary */
} QdbPeerFitness;

/* fitness[i] belongs to view->peers[i].  flush and quorum are the primary's positions. */
extern bool qdb_others_do_better(const QdbState *state, const QdbLeaderView *view, const QdbPeerFitness *fitness,
								 QdbTrouble trouble, uint64_t flush, uint64_t quorum);

/* How many primaries in a row have stepped down for this trouble.  A new primary asks once. */
extern uint32_t qdb_count_step_downs(const QdbState *state, QdbTrouble trouble, int64_t unix_us, int64_t stall_us);

/* For how long the next primary must keep its role after that many. */
extern int64_t qdb_step_down_delay_us(uint32_t count, int64_t stall_us);

/* The number in the series of a step-down after that many, by a primary that has had its role for tenure_us. */
extern uint32_t qdb_number_step_down(uint32_t count, int64_t tenure_us, int64_t stall_us);

/* The text for the journal. */
extern void qdb_describe_step_down(char text[QDB_REASON_SIZE], const char *why, uint32_t number);

#endif							/* QDB_CORE_STEP_DOWN_H */
