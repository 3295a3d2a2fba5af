/*-------------------------------------------------------------------------
 *
 * sharing.h
 *		Decide which shared backend gets a request, and what a backend may keep for the next session.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_ROUTER_SHARING_H
#define QDB_CORE_ROUTER_SHARING_H

#include <stdbool.h>
#include <stdint.h>

/* Other requests wait behind those of a session only while its slowness is below this.  It begins at 0. */
#define QDB_SLOW			2

/* Returns the slowness after a lease of this length. */
extern uint8_t qdb_update_slowness(uint8_t slowness, uint32_t work_us);

/* The most requests that a run has at a time. */
#define QDB_RUN_DEPTH		32

/* What a request of one group can choose from. */
typedef struct QdbChoices
{
	bool		is_brief;		/* it is complete, and its session is not slow */
	bool		has_vacant;		/* the group has a backend that sleeps */
	bool		is_local;		/* that one shares memory with the router */
	uint32_t	backlog;		/* of the group's shortest run, or 0 if it has none */
	uint32_t	nruns;			/* of all groups */
	uint32_t	ncores;
} QdbChoices;

typedef enum QdbPlacement
{
	QDB_PLACE_IN_RUN,
	QDB_PLACE_IN_NEW_RUN,
	QDB_PLACE_ON_LINK,			/* the session gets the link of a vacant backend */
	QDB_PLACE_SOON,				/* another backend would only compete for the processors */
	QDB_PLACE_NOWHERE			/* the group needs another backend */
} QdbPlacement;

extern QdbPlacement qdb_place_request(const QdbChoices *choices);

/* Should the requests behind the current one be taken back, if the run has answered none for this time? */
extern bool qdb_run_is_stalled(uint32_t backlog, int64_t silent_us);

/*
 * May the router leave its sockets unread until a backend wakes it?  "backlog" is that of the shortest run, and the
 * time is that since a session last needed anything but a run.
 */
extern bool qdb_may_collect_requests(uint32_t backlog, int64_t quiet_us);

/* Should a group with "ours" backends give one up for a session that has waited, and whose group has "theirs"? */
extern bool qdb_group_must_yield(uint32_t ours, uint32_t theirs, int64_t waited_us);

/* What a change of a setting can make wrong without PostgreSQL's plan cache noticing. */
typedef enum QdbPlanEffect
{
	QDB_AFFECTS_NO_PLAN,
	QDB_AFFECTS_NAMES,			/* what the names in the body of a function mean, and whether they may be used */
	QDB_AFFECTS_ANY_PLAN
} QdbPlanEffect;

extern QdbPlanEffect qdb_effect_on_plans(const char *setting);

/* Might the SQL text have a literal such as 'now', whose value is fixed when the text is analyzed? */
extern bool qdb_mentions_clock(const char *text);

/* Might a variable of this PL/pgSQL function have another row type at each call? */
extern bool qdb_has_dynamic_records(const char *source);

#endif							/* QDB_CORE_ROUTER_SHARING_H */
