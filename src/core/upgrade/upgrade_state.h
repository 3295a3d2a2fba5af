/*-------------------------------------------------------------------------
 *
 * upgrade_state.h
 *		The replicated state of a major upgrade (core/upgrade/upgrade.h).
 *
 * QdbState contains this struct, so this file cannot include state.h.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_UPGRADE_UPGRADE_STATE_H
#define QDB_CORE_UPGRADE_UPGRADE_STATE_H

#include <stdint.h>

#define QDB_UPGRADE_REASON_SIZE	256

typedef enum QdbUpgradePhase
{
	QDB_UPGRADE_IDLE = 0,
	QDB_UPGRADE_PREPARING,		/* members rehearse; writes continue */
	QDB_UPGRADE_DRAINING,		/* the primary brings its WAL to an end */
	QDB_UPGRADE_FROZEN,			/* no primary can be elected */
	QDB_UPGRADE_SWITCHING		/* decided; no new primary is open yet */
} QdbUpgradePhase;

typedef struct QdbUpgrade
{
	uint64_t	number;			/* of the latest attempt; 0 if there was none */
	uint8_t		phase;			/* QdbUpgradePhase */
	uint32_t	major;			/* PostgreSQL version of the cluster's data; 0
								 * before the first attempt */
	uint32_t	target;
	uint32_t	max_pause_ms;

	/* One bit for each place in QdbState.members. */
	uint32_t	ready;
	uint32_t	staged;

	uint64_t	source;			/* the last primary, which runs pg_upgrade */
	uint64_t	epoch;			/* of that primary */
	uint32_t	end_timeline;	/* where its WAL ends */
	uint64_t	end_lsn;
	uint32_t	checksum;		/* of the package that it has built */
	char		reason[QDB_UPGRADE_REASON_SIZE];	/* why the attempt was
													 * aborted */

	/* Of the last upgrade that was decided; later attempts keep these. */
	uint64_t	decided_epoch;
	uint64_t	decided_lsn;	/* WAL before it has the old format */
} QdbUpgrade;

#endif							/* QDB_CORE_UPGRADE_UPGRADE_STATE_H */
