/*-------------------------------------------------------------------------
 *
 * errand.h
 *		The frame QDB_FRAME_VERIFY, with which the primary has a standby verify the newest backup.
 *
 * The primary repeats its request until the errand has ended, and the standby answers each one.  A standby stops its
 * command when the requests cease, so no message has to arrive.  The command is the standby's own.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_BACKUP_ERRAND_H
#define QDB_CORE_BACKUP_ERRAND_H

#include "core/state/state.h"

#define QDB_ERRAND_BYTES		16

/* Either side gives up an errand when the other has been silent for this long. */
#define QDB_ERRAND_SILENCE_US	(INT64_C(20) * 1000 * 1000)

/* These numbers are part of the frame. */
typedef enum QdbErrandKind
{
	QDB_ERRAND_REQUEST,
	QDB_ERRAND_REFUSED,
	QDB_ERRAND_RUNNING,
	QDB_ERRAND_ENDED
} QdbErrandKind;

typedef struct QdbErrand
{
	uint8_t		kind;			/* QdbErrandKind */
	uint64_t	id;				/* chosen by the primary; not 0 */
	int32_t		status;			/* of wait(), if it has ended */
} QdbErrand;

extern bool qdb_errand_encode(const QdbErrand *errand, uint8_t *buf, uint32_t *len);
extern bool qdb_errand_decode(const uint8_t *buf, uint32_t len, QdbErrand *errand);

/*
 * Returns the index of the standby that should verify, or -1 if the primary must.  The member with the ID "failed"
 * ran the last verification without success.  It comes last, because the cause may be its own.
 */
extern int	qdb_choose_verifier(const QdbMember *const *standbys, int n, const char *region, uint64_t failed);

#endif							/* QDB_CORE_BACKUP_ERRAND_H */
