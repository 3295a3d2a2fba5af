/*-------------------------------------------------------------------------
 *
 * share.h
 *		A backend that serves the sessions of a router's pool in turn.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_ROUTER_BACKEND_SHARE_SHARE_H
#define QDB_ROUTER_BACKEND_SHARE_SHARE_H

#include "router/backend/pool/parting.h"

#include "parser/parse_node.h"

/* ---- vacancy.c ---- */

/* The backend has no session, and waits for a switch. */
extern bool qdb_is_vacant;

extern void qdb_vacancy_shmem(bool starts);
extern void qdb_become_vacant(void);
extern void qdb_become_occupied(void);	/* raises FATAL if it has been told to exit */

/* In all sessions, before a command. */
extern void qdb_make_room_for(const Node *command);

/* ---- fitness.c ---- */

/* Called during authentication. */
extern void qdb_watch_fitness(void);
extern bool qdb_password_expires(void);

/* Might a new backend refuse the sessions of this one, or differ from it? */
extern bool qdb_is_outdated(void);

/* May another session use what the last one has left? */
extern bool qdb_is_clean(void);
extern uint64 qdb_profile(void);

/* ---- address.c ---- */

/* Makes the client's address that of the connection.  Returns false if it is invalid. */
extern bool qdb_take_address(Port *port, uint64 member, const char *host, const char *service);

/* The same at a switch.  The second needs a transaction, and the third starts one if it has to. */
extern void qdb_switch_address(const QdbSwitch *change);
extern bool qdb_rule_is_like_own(bool or_trust);
extern bool qdb_address_is_admitted(void);

/* ---- plans.c ---- */
extern void qdb_watch_plans(void);
extern void qdb_check_settings(void);
extern void qdb_check_change(void); /* called after SET, and after a query that calls set_config() */
extern void qdb_check_analysis(const ParseState *pstate, Query *query);
extern void qdb_check_command(Node *command);
extern void qdb_check_execution(Oid function);

/* Called at a switch. */
extern void qdb_forget_private_plans(QdbPlanEffect of_settings);

/* ---- answers.c ---- */
extern void qdb_watch_answers(void);
extern bool qdb_postpone_quit(void);	/* called by the handler of SIGQUIT */
extern void qdb_begin_answer(const QdbSwitch *change);

/* Called when the response is complete, and the backend can take the next job. */
extern void qdb_finish_answer(void);

/* Called before a wait that other requests should not share. */
extern void qdb_give_up_run(void);

/* ---- lease.c ---- */

/* login/repeat.c has these. */
typedef struct QdbLoginSteps
{
	bool		(*can_repeat) (void);
	void		(*repeat) (const QdbSwitch *change);
} QdbLoginSteps;

extern void qdb_accept_sharing(const QdbLoginSteps *steps);
extern void qdb_begin_lease(const QdbSwitch *change);
pg_noreturn extern void qdb_refuse_switch(void);
extern void qdb_check_occupied(void);

/* Called for each message.  Returns false if the router must not get it. */
extern bool qdb_lease_admits(char type, QdbBytes body);

/* Called before a ReadyForQuery outside a transaction.  If it returns true, the second must follow that message. */
extern bool qdb_offer_backend(void);
extern void qdb_vacate(void);

#endif							/* QDB_ROUTER_BACKEND_SHARE_SHARE_H */
