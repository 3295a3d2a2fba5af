/*-------------------------------------------------------------------------
 *
 * symptoms.h
 *		Tell a node that cannot do its work from one that is only busy.
 *
 * Slowness proves nothing, because load causes it, and a failover does not cure load.  Each watch here therefore
 * needs evidence that load does not produce.  Time in which the coordinator did not run counts as none.
 *
 * All watches are zeroed at first, and all times are monotonic.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_SYMPTOMS_H
#define QDB_CORE_SYMPTOMS_H

#include <stdbool.h>
#include <stdint.h>

/* ---- a volume, which is probed with reads that bypass the caches ---- */

typedef enum QdbProbeOutcome
{
	QDB_PROBE_UNDECIDED,
	QDB_PROBE_PASSED,
	QDB_PROBE_FAILED
} QdbProbeOutcome;

typedef struct QdbVolumeSigns
{
	int64_t		now_us;
	QdbProbeOutcome outcome;	/* of a probe that has just ended */
	bool		progressed;		/* a read has succeeded since the last look */
	int			running;		/* probes */
	bool		writing;		/* all of them have reached their write */
} QdbVolumeSigns;

typedef struct QdbVolumeWatch
{
	int64_t		seen_us;
	int64_t		unusable_us;
	bool		failing;		/* with errors, as opposed to hanging */
} QdbVolumeWatch;

/* Judges the reads of different pages.  A few damaged ones do not condemn the volume. */
extern QdbProbeOutcome qdb_judge_reads(int reads, int errors, bool thorough);

/* Returns for how long the volume has been unusable, or 0. */
extern int64_t qdb_watch_volume(QdbVolumeWatch *watch, const QdbVolumeSigns *signs);

/* ---- the WAL receiver of a standby, while the primary reports a failure ---- */

typedef enum QdbReceiverActivity
{
	QDB_RECEIVER_BLOCKED,		/* stopped, or waiting for something local */
	QDB_RECEIVER_BUSY,			/* running or restarting */
	QDB_RECEIVER_WAITING		/* asleep until the primary sends something */
} QdbReceiverActivity;

typedef struct QdbReceiverWatch
{
	int64_t		seen_us;
	int64_t		waited_us;
	uint64_t	position;
} QdbReceiverWatch;

/* Returns true if the receiver could take WAL and gets none, so that this node is not what holds commits up. */
extern bool qdb_watch_receiver(QdbReceiverWatch *watch, int64_t now_us, QdbReceiverActivity activity,
							   uint64_t position);

/* ---- the TCP connection to another member ---- */

typedef struct QdbLinkWatch
{
	uint64_t	delivered;		/* the counters of the current connection */
	uint32_t	lost;
	uint32_t	history;		/* one bit for each delivery: set if it followed a loss */
	bool		lossy;
} QdbLinkWatch;

/* An outage counts as one loss, however long it is. */
extern void qdb_watch_link(QdbLinkWatch *watch, uint64_t delivered, uint32_t lost);
extern bool qdb_link_is_clean(const QdbLinkWatch *watch);

typedef struct QdbLossWatch
{
	int64_t		seen_us;
	int64_t		lossy_us;
	bool		interrupted;
	uint32_t	interruptions;	/* of commits, since the loss began */
} QdbLossWatch;

/* lossy: no majority can be reached without a lossy link.  Returns for how long that has been so. */
extern int64_t qdb_watch_loss(QdbLossWatch *watch, int64_t now_us, bool lossy, bool interrupted);
extern bool qdb_loss_does_harm(const QdbLossWatch *watch);

#endif							/* QDB_CORE_SYMPTOMS_H */
