/*
 * operations.pml
 *		Model of the cluster's configuration and of a rolling restart (I20).
 *
 * Raft is assumed to be correct: a command takes effect in one step, but any time after it was
 * sent, and each member applies the log late.  The two halves are checked separately.
 *
 * Without RESTART, three members change the configuration twice.  Any of them can be away, lose
 * heartbeats, or be chosen by a leader that has an outdated heartbeat.  A new primary must have
 * installed every change that was committed before its grant, and each majority must be able to
 * supply the committed text.  Rules that can be removed:
 *	EARLY_PROMOTION, MINORITY_STORES
 *
 * With RESTART, two standbys restart while the operator cancels and begins again.  A member can
 * believe that another one works long after it has stopped.  Rules that can be removed:
 *	SHARED_TURN, EARLY_DONE, CANCEL_FREES_TURN
 */
#ifndef RESTART

#define N			3
#define VERSIONS	2

byte		committed;
byte		granted = N;		/* the member that may become primary */
byte		version_at_grant;
byte		holders[VERSIONS + 1];	/* who has stored each text, as a set */
byte		applied[N];			/* the version in a member's copy of the state */
byte		installed[N];
bool		knows_grant[N];
bool		seems_ready[N];		/* according to its last heartbeat that arrived */

#define COUNT(set)	(((set) & 1) + (((set) >> 1) & 1) + (((set) >> 2) & 1))
#define HAS(v, m)	((holders[v] >> (m)) & 1)

#ifdef MINORITY_STORES
#define ENOUGH		1
#else
#define ENOUGH		2
#endif

#ifdef EARLY_PROMOTION
#define CAUGHT_UP	true
#else
#define CAUGHT_UP	(installed[_pid] >= applied[_pid])
#endif

active [N] proctype member()
{
end:
	do
	:: atomic { committed < VERSIONS -> holders[committed + 1] = holders[committed + 1] | (1 << _pid) }
	:: atomic {
			committed < VERSIONS && COUNT(holders[committed + 1]) >= ENOUGH ->
			committed++;
			assert(COUNT(holders[committed]) > N / 2)
		}
	:: atomic { applied[_pid] < committed -> applied[_pid]++ }
	:: atomic { applied[_pid] > 0 -> holders[applied[_pid]] = holders[applied[_pid]] | (1 << _pid) }
	:: atomic { applied[_pid] > installed[_pid] && HAS(applied[_pid], _pid) -> installed[_pid] = applied[_pid] }
	:: seems_ready[_pid] = (installed[_pid] >= applied[_pid])

	/* A restart replays the log from an old snapshot, but keeps the files. */
	:: atomic { applied[_pid] = 0; knows_grant[_pid] = false }
	:: atomic { granted == N && seems_ready[_pid] -> granted = _pid; version_at_grant = committed }
	:: atomic { granted == _pid && applied[_pid] >= version_at_grant -> knows_grant[_pid] = true }
	:: atomic { knows_grant[_pid] && CAUGHT_UP -> assert(installed[_pid] >= version_at_grant) }
	od
}

#else

#define N			2
#define NOBODY		N
#define RESTARTS	2

byte		number;
bool		running;
byte		turn = NOBODY;
byte		turn_boot;			/* the postmaster that took the turn */
bool		awaited[N];
byte		boot[N];
bool		down[N];

/* A report that a member is done, sent earlier and not yet in effect. */
byte		done_number[N];
byte		done_boot[N];

#ifdef SHARED_TURN
#define TURN_IS_FREE	true
#else
#define TURN_IS_FREE	(turn == NOBODY)
#endif

#ifdef EARLY_DONE
#define MAY_FINISH		true
#else
#define MAY_FINISH		(turn != _pid || turn_boot != done_boot[_pid])
#endif

active [N] proctype standby()
{
end:
	do
	:: atomic {
			running && awaited[_pid] && !down[_pid] && turn != _pid && TURN_IS_FREE ->
			turn = _pid;
			turn_boot = boot[_pid];
			down[_pid] = true;
			assert(!down[1 - _pid])
		}
	:: atomic { down[_pid] -> down[_pid] = false; boot[_pid]++ }

	/* It has restarted, or has no pending change and skips its restart. */
	:: atomic { running && !down[_pid] -> done_number[_pid] = number; done_boot[_pid] = boot[_pid] }
	:: atomic {
			running && done_number[_pid] == number && MAY_FINISH ->
			awaited[_pid] = false;
			turn = (turn == _pid -> NOBODY : turn)
		}
	:: atomic { !running && turn == _pid && !down[_pid] -> turn = NOBODY }
	od
}

active proctype operator()
{
end:
	do
	:: atomic {
			!running && number < RESTARTS && turn == NOBODY ->
			number++;
			running = true;
			awaited[0] = true;
			awaited[1] = true
		}
	:: atomic {
			running ->
			running = false;
#ifdef CANCEL_FREES_TURN
			turn = NOBODY
#endif
		}
	od
}

#endif
