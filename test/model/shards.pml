/*
 * shards.pml
 *		Model of a two-phase commit between two clusters that both fail over (I19).
 *
 * The calling cluster has two epochs.  The primary of the first keeps running after it is deposed,
 * but can no longer commit on a quorum.  Each primary runs one transaction, and Citus's recovery:
 * it lists the worker's prepared transactions, commits those for which it has a decision, rolls
 * back the others, and deletes the decisions of transactions that are not listed.
 *
 * The worker can fail over once.  That ends the commands in progress, and leaves a former primary
 * with an outdated list.  Any command can be lost, or delayed between its check and its effect.
 * Transaction names are unique, and I7 is assumed for both clusters.  EARLY_COMMIT stands for any
 * way of acting on a decision that is not on a quorum.
 *
 * Rules that can be removed:
 *	OLD_ROLLBACKS, OLD_PREPARES, VOLATILE_EPOCH, NO_WAIT, CHECK_BEFORE_LOCK, SILENT_LIST,
 *	REPLICA_LISTS, DEPOSED_LISTS, EARLY_COMMIT
 */
#define NONE		0
#define PREPARED	1
#define COMMITTED	2
#define ABORTED		3

/* The calling cluster.  Transaction t belongs to the primary of epoch t, and has bit t in a set. */
byte		epoch = 1;
byte		running;
byte		acknowledged;		/* the decision to commit has been on a quorum */
byte		decisions[3];		/* as the primary of each epoch sees them */

/* The worker. */
byte		part[3];
byte		recorded;			/* the greatest epoch of the caller */
byte		locks;				/* held by commands of epoch 1 */
byte		failovers;
byte		outdated_list;
bool		has_listed;			/* for epoch 2 */

#define BIT(t)		(1 << (t))
#define LIST		(((part[1] == PREPARED) << 1) | ((part[2] == PREPARED) << 2))

inline lock()
{
	if
	:: atomic { e == 1 -> locks++ }
	:: else
	fi
}

inline unlock()
{
	locks = locks - (e == 1)
}

/* Sets "admitted".  The caller must unlock. */
inline admit()
{
#ifndef CHECK_BEFORE_LOCK
	lock();
#endif
	atomic {
		server = failovers;
		recorded = (recorded < e -> e : recorded);
		admitted = recorded == e
	};
#ifdef CHECK_BEFORE_LOCK
	lock();
#endif
#ifndef NO_WAIT
	e == 1 || locks == 0;
#endif
}

inline finish(t, outcome)
{
	if
	:: part[t] == PREPARED ->
		assert((outcome == COMMITTED) == ((acknowledged & BIT(t)) != 0));
		part[t] = outcome
	:: else
	fi
}

inline roll_back(t)
{
	admit();
#ifdef OLD_ROLLBACKS
	admitted = true;
#endif
	atomic {
		if
		:: admitted && server == failovers -> finish(t, ABORTED)
		:: true
		fi;
		unlock();
		admitted = false;
		server = 0
	}
}

proctype transaction(byte e)
{
	bool		admitted;
	byte		server;

	atomic { epoch >= e -> running = running | BIT(e) };
	admit();
#ifdef OLD_PREPARES
	admitted = true;
#endif
	atomic {
		if
		:: admitted && server == failovers ->
			/* Nothing would resolve it, and its rows would stay locked. */
			assert(e == 2 || !has_listed);
			part[e] = PREPARED
		:: true
		fi;
		unlock();
		admitted = false;
		server = 0
	};
	if
	:: atomic {
			part[e] == PREPARED && epoch == e ->
			acknowledged = acknowledged | BIT(e);
			decisions[e] = decisions[e] | BIT(e)
		};
		if
		:: atomic { finish(e, COMMITTED) }
		:: true
		fi
#ifdef EARLY_COMMIT
	:: atomic { part[e] == PREPARED -> finish(e, COMMITTED) }
#endif
	:: true -> roll_back(e)
	fi;
	running = running & ~BIT(e)
}

inline list(into)
{
	if
	:: atomic { into = LIST; has_listed = has_listed || e == 2 }
#ifdef REPLICA_LISTS
	:: into = 0
#endif
#ifdef DEPOSED_LISTS
	:: failovers > 0 -> into = outdated_list
#endif
	fi
}

/* A deposed primary may list here, which covers callers other than Citus.  Its successor runs two rounds. */
proctype recovery(byte e)
{
	bool		admitted;
	byte		server, before, busy, decided, after, t, rounds;

	do
	:: epoch >= e && rounds < e ->
#ifndef SILENT_LIST
		if
		:: e == 2 && rounds == 0 -> admit()
		:: else
		fi;
#endif
		list(before);
		atomic { busy = running & BIT(e); before = before & ~busy };
		decided = decisions[e] & ~busy;
		atomic { list(after); busy = 0; t = 1 };
		do
		:: atomic { t <= 2 && decided & before & after & BIT(t) -> finish(t, COMMITTED); t++ }
		:: atomic { t <= 2 && decided & ~after & BIT(t) -> decisions[e] = (epoch == e -> decisions[e] & ~BIT(t) : decisions[e]); t++ }
		:: t <= 2 && ~decided & before & BIT(t) -> roll_back(t); t++
		:: atomic { t <= 2 && !((decided & ~after | before & (after | ~decided)) & BIT(t)) -> t++ }
		:: atomic { t > 2 -> admitted = false; server = 0; before = 0; decided = 0; after = 0; t = 0; rounds++; break }
		od
	:: rounds == e -> break
	od
}

active proctype caller_fails_over()
{
	atomic { decisions[2] = decisions[1]; epoch = 2 }
}

active proctype worker_fails_over()
{
	atomic {
		failovers = 1;
#ifdef DEPOSED_LISTS
		outdated_list = LIST;
#endif
#ifdef VOLATILE_EPOCH
		recorded = 0;
#endif
	}
}

init
{
	atomic { run transaction(1); run transaction(2); run recovery(1); run recovery(2) }
}
