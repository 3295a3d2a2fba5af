/*-------------------------------------------------------------------------
 *
 * scene.h
 *		What the rules of failover.c and winner.c share.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_SCENE_H
#define QDB_CORE_SCENE_H

#include <stdarg.h>
#include <stdio.h>

#include "core/election/failover.h"

/* What the rules look at: the arguments, and the seat looked up once. */
typedef struct Scene
{
	const QdbState *state;
	const QdbLeaderView *view;
	const QdbGrant *grant;		/* the seat; NULL while the epoch is open */
	const QdbPeerView *holder;	/* who holds it, or held it last; or NULL */
	bool		best_only;		/* eligible: not who failed to open last, nor
								 * who has a reservation or is outpaced */
	bool		spares_drained; /* nor, with best_only, who is drained */
} Scene;

static inline const char *
name_of(const Scene *scene, uint64_t member)
{
	const QdbMember *m = qdb_member_by_id(scene->state, member);

	return m == NULL ? "?" : m->name;
}

static inline bool
is_connected(const Scene *scene, uint64_t member)
{
	return qdb_is_connected_in(scene->view, member);
}

/* Has *ms passed since a time of our clock? */
static inline bool
has_passed(const Scene *scene, int64_t since_us, uint32_t ms)
{
	return scene->view->now_us - since_us >= (int64_t) ms * 1000;
}

static inline void set_reason(QdbAction *action, const char *format,...) __attribute__((format(printf, 2, 3)));

static inline void
set_reason(QdbAction *action, const char *format,...)
{
	va_list		args;

	va_start(args, format);
	vsnprintf(action->reason, sizeof(action->reason), format, args);
	va_end(args);
}

/*
 * Under async, how much the last holder was ahead of a position when it was
 * last heard; what it wrote after that nobody knows.
 */
static inline uint64_t
lag_behind_holder(const Scene *scene, uint64_t lsn)
{
	if (scene->holder == NULL || scene->holder->wal_end == 0)
		return UINT64_MAX;		/* never heard: nobody can say */
	return scene->holder->wal_end > lsn ? scene->holder->wal_end - lsn : 0;
}

/*
 * Does async hold an automatic failover back?  What was asked for, or handed over by
 * the holder itself, is not automatic.
 */
static inline bool
loses_too_much(const Scene *scene, uint64_t lag)
{
	const QdbState *state = scene->state;

	return qdb_is_async(state) && !state->seat_released && state->move.target == 0 &&
		lag > state->settings.max_lag_bytes;
}

/* Does a connected voter still owe its report? */
static inline bool
is_report_due(const Scene *scene)
{
	for (uint32_t i = 0; i < scene->state->nmembers; i++)
	{
		const QdbMember *m = &scene->state->members[i];

		if (m->role == QDB_ROLE_VOTER && is_connected(scene, m->id) &&
			qdb_report_of(scene->state, m->id) == NULL)
			return true;
	}
	return false;
}

/* The rule for an open election: chooses its winner, or a node that fetches missing WAL first. */
extern bool qdb_rule_seat(Scene *scene, QdbAction *action);

#endif							/* QDB_CORE_SCENE_H */
