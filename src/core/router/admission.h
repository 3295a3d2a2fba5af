/*-------------------------------------------------------------------------
 *
 * admission.h
 *		Decide how many links to a server may be started at a time, and for which sessions.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_ROUTER_ADMISSION_H
#define QDB_CORE_ROUTER_ADMISSION_H

#include <stdbool.h>
#include <stdint.h>

/* This many keep a postmaster busy.  More would only share the processors, and all would finish late. */
#define QDB_MIN_STARTS		8
#define QDB_MAX_STARTS		128

/* How urgently a session needs a link. */
typedef enum QdbNeed
{
	QDB_NEED_NONE,
	QDB_NEED_CLIENT,			/* its client waits */
	QDB_NEED_AWAITED			/* the new primary delays others for its
								 * transaction, channels or locks */
} QdbNeed;

typedef struct QdbClaim
{
	QdbNeed		need;
	int64_t		since_us;
} QdbClaim;

/* The links of one router to one server that are being established. */
typedef struct QdbStarts
{
	uint32_t	starting;
	uint32_t	connecting;		/* of those, how many have no backend yet */
	uint32_t	round_trip_us;	/* 0 if unknown */
} QdbStarts;

extern bool qdb_may_start_link(const QdbStarts *starts, QdbNeed need);

/* Returns a positive number if a goes first, and a negative one if b does. */
extern int	qdb_compare_claims(const QdbClaim *a, const QdbClaim *b);

#endif							/* QDB_CORE_ROUTER_ADMISSION_H */
