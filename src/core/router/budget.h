/*-------------------------------------------------------------------------
 *
 * budget.h
 *		Decide how much memory a router may use, and which sessions end if it has too little.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_ROUTER_BUDGET_H
#define QDB_CORE_ROUTER_BUDGET_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* In bytes.  Connections that have not logged in cannot take the memory of those that have. */
typedef struct QdbBudget
{
	int64_t		sessions;
	int64_t		logins;
} QdbBudget;

typedef struct QdbConsumer
{
	uint64_t	group;			/* its role, or its address before the login */
	int64_t		bytes;
	void	   *owner;
	int64_t		rank;			/* set by qdb_choose_victims */
} QdbConsumer;

/*
 * "configured" is 0 for the default.  "memory" is that of the machine or container, and "mappable" is what the
 * resource limits of the process leave for sessions.
 */
extern QdbBudget qdb_plan_budget(int64_t configured, int64_t memory, int64_t mappable);

/* Has a role taken so much of a share that the rest must be left to others?  "used" includes the role's bytes. */
extern bool qdb_crowds_others(int64_t role_bytes, int64_t used, int64_t share);

/* The type of qsort. */
typedef void (*QdbSort) (void *base, size_t n, size_t size, int (*compare) (const void *, const void *));

/* Sorts the consumers of a share, and returns how many of the first ones must end. */
extern uint32_t qdb_choose_victims(QdbConsumer *consumers, uint32_t n, int64_t share, QdbSort sort);

#endif							/* QDB_CORE_ROUTER_BUDGET_H */
