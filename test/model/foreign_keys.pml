/*
 * foreign_keys.pml
 *		Model of a foreign key from a table that three regions write to a table with a home.
 *
 * There is one parent row and one child row, in which the greatest version wins.  Each region has a
 * queue of child changes and an ordered queue, which the others apply independently.  There are
 * WRITES writes of the child, INSERTS inserts of the parent, DELETES deletes of it with a cascade,
 * ABORTS aborts of those without a reason, and MOVES moves of the home.  A delete fences the peers,
 * waits until all regions have applied what was committed by then, and commits.
 *
 * No region ever has an orphan.  In the end, nothing is held, no fence remains, and all copies are
 * equal.  Rules that can be removed:
 *	NO_FENCE			a fence refuses nothing
 *	UNCHANGED_KEY		it allows an update that keeps the foreign key
 *	NO_WRITER_WAIT		it is stored while a transaction is still writing the child
 *	NO_CHILD_CHECK		a child is applied without its parent
 *	NO_PARENT_CHECK		a delete of the parent is applied although it has a child
 *	NO_WAIT				the delete commits as soon as the peers are fenced
 *	HOME_WAIT			it waits only until the home has applied the changes
 *	EARLY_MARKS			it waits only for what was committed before the fences
 *	NO_ABORT			it does not abort when the home's apply worker waits for it
 *	EARLY_UNFENCE		the fence is removed ahead of the delete
 *	ANY_UNFENCE			an unfence also removes the fences of other transactions
 *	ONE_UNFENCE			an abort sends one unfence, which a late fence can follow
 *	NO_PREFIX			a held delete is not retried together with the messages behind it
 *	EARLY_MOVE			the home moves before every region has applied its deletes
 */
#ifndef WRITES
#define WRITES	1
#endif
#ifndef INSERTS
#define INSERTS	0
#endif
#ifndef DELETES
#define DELETES	1
#endif
#ifndef ABORTS
#define ABORTS	0
#endif
#ifndef MOVES
#define MOVES	0
#endif
#define SLOTS	(WRITES + INSERTS + 3 * DELETES + MOVES)

mtype = { absent, refers, other, insert, delete, handover, unfence, fencing, waiting };

typedef Queue
{
	byte		length;
	mtype		kind[SLOTS];
	byte		value[SLOTS]	/* a version, a term, or the bit of a transaction */
};

/* Queue r has the child changes of region r, and queue 3 + r is its ordered one. */
Queue		queues[6];
byte		position[18];		/* 3 * queue + receiver */
bool		parent[3];
mtype		child[3];
byte		version[3];
byte		fences[3];			/* a bit for each transaction */
bool		unchecked[3];		/* a writer has passed the check of the fences */
byte		term[3];
byte		home;				/* may write once it has the latest term */
byte		latest;
byte		writes = WRITES;
byte		inserts = INSERTS;
byte		deletes = DELETES;
byte		aborts = ABORTS;
byte		moves = MOVES;

mtype		phase;				/* of the delete: 0, fencing or waiting */
byte		deleter = 1;		/* the bit of the running or next one */
byte		requests[3];		/* fences on their way */
byte		marks[6];
byte		aborted[3];			/* by the region in which they ran */
byte		unfencing[3];		/* unfences on their way, by receiver */

inline send(q, k, v)
{
	queues[q].kind[queues[q].length] = k;
	queues[q].value[queues[q].length] = v;
	queues[q].length++
}

/* A clock exceeds all that its region has seen, and the region breaks a tie. */
inline write_child(r, state, ahead)
{
	child[r] = state;
	version[r] = (version[r] / 3 + ahead) * 3 + r;
	send(r, state, version[r])
}

inline send_unfence(r, bits)
{
	send(3 + r, unfence, bits);
	unfencing[(r + 1) % 3] = unfencing[(r + 1) % 3] | bits;
	unfencing[(r + 2) % 3] = unfencing[(r + 2) % 3] | bits
}

inline set_marks()
{
	marks[0] = queues[0].length; marks[1] = queues[1].length; marks[2] = queues[2].length;
	marks[3] = queues[3].length; marks[4] = queues[4].length; marks[5] = queues[5].length
}

inline end_delete()
{
	phase = 0;
	deleter = 2 * deleter;
	marks[0] = 0; marks[1] = 0; marks[2] = 0; marks[3] = 0; marks[4] = 0; marks[5] = 0
}

inline abort()
{
	send_unfence(home, deleter);
	aborted[home] = aborted[home] | deleter;
	end_delete()
}

#define NEXT(q)		position[3 * (q) + to]
#define PENDING(q)	(NEXT(q) < queues[q].length)
#define KIND(q)		queues[q].kind[NEXT(q)]
#define VALUE(q)	queues[q].value[NEXT(q)]
#define ORDERED		(3 + from)

/* The running delete has locked the parent, and the child if that refers to it. */
#define LOCKED(r, needs_parent)	(phase != 0 && r == home && (child[r] == refers || needs_parent))
#define NEEDS_PARENT			(KIND(from) == refers && VALUE(from) > version[to])

#ifdef NO_CHILD_CHECK
#define HAS_PARENT	true
#else
#define HAS_PARENT	parent[to]
#endif
#ifdef NO_PARENT_CHECK
#define CHILDLESS	true
#else
#define CHILDLESS	(child[to] != refers)
#endif
#define IN_TERM		(VALUE(ORDERED) <= term[to])

/* A retry applies a held delete together with its unfences and the insert behind them. */
#define BEHIND(n)	queues[ORDERED].kind[NEXT(ORDERED) + n]
#ifdef NO_PREFIX
#define INSERTED_AGAIN	false
#else
#define INSERTED_AGAIN	(NEXT(ORDERED) + 2 < queues[ORDERED].length && (BEHIND(2) == insert || \
						 NEXT(ORDERED) + 3 < queues[ORDERED].length && BEHIND(2) == unfence && BEHIND(3) == insert))
#endif

inline apply_ordered()
{
	if
	:: KIND(ORDERED) == insert -> parent[to] = true
	:: KIND(ORDERED) == delete -> parent[to] = false
	:: KIND(ORDERED) == handover -> term[to]++
	:: KIND(ORDERED) == unfence ->
#ifdef ANY_UNFENCE
		fences[to] = 0;
#endif
		fences[to] = fences[to] & ~VALUE(ORDERED);
		unfencing[to] = unfencing[to] & ~VALUE(ORDERED)
	fi;
	NEXT(ORDERED)++
}

proctype stream(byte from; byte to)
{
end:
	do
	:: d_step {
			PENDING(from) && !LOCKED(to, NEEDS_PARENT) && (!NEEDS_PARENT || HAS_PARENT);
			if
			:: VALUE(from) > version[to] -> child[to] = KIND(from); version[to] = VALUE(from)
			:: else
			fi;
			NEXT(from)++;
			assert(parent[to] || child[to] != refers)
		}
#ifndef NO_ABORT
	:: d_step { PENDING(from) && LOCKED(to, NEEDS_PARENT) -> abort() }
#endif
	:: d_step {
			PENDING(ORDERED) && (KIND(ORDERED) == unfence || IN_TERM) &&
				(KIND(ORDERED) != delete || CHILDLESS || INSERTED_AGAIN);
			apply_ordered();
			do
			:: !parent[to] && !CHILDLESS -> apply_ordered()
			:: else -> break
			od;
			assert(parent[to] || child[to] != refers)
		}
	:: d_step {
			requests[to] != 0 && from == (to + 1) % 3;
			fences[to] = fences[to] | requests[to];
			requests[to] = 0;
#ifdef NO_WRITER_WAIT
			unchecked[to] = true
#endif
		}
#ifndef ONE_UNFENCE
	:: d_step {
			(fences[to] & aborted[from] & ~unfencing[to]) != 0;
			send(ORDERED, unfence, fences[to] & aborted[from]);
			unfencing[to] = unfencing[to] | fences[to] & aborted[from]
		}
#endif
	od
}

#define REACHED(q, r)	((q) % 3 == r || position[3 * (q) + r] >= marks[q])
#define APPLIED_IN(r)	(REACHED(0, r) && REACHED(1, r) && REACHED(2, r) && \
						 REACHED(3, r) && REACHED(4, r) && REACHED(5, r))
#if defined(NO_WAIT)
#define APPLIED		true
#elif defined(HOME_WAIT)
#define APPLIED		APPLIED_IN(home)
#else
#define APPLIED		(APPLIED_IN(0) && APPLIED_IN(1) && APPLIED_IN(2))
#endif

proctype deletion()
{
end:
	do
	:: d_step {
			phase == fencing && ((requests[0] | requests[1] | requests[2]) & deleter) == 0;
			phase = waiting;
#ifndef EARLY_MARKS
			set_marks()
#endif
		}
	:: d_step {
			phase == waiting && APPLIED;
			if
			:: child[home] == refers -> write_child(home, absent, 1)
			:: else
			fi;
			parent[home] = false;
#ifdef EARLY_UNFENCE
			send_unfence(home, deleter);
#endif
			send(3 + home, delete, latest);
			send_unfence(home, deleter);
			end_delete()
		}
	od
}

#if defined(NO_FENCE)
#define FENCED		false
#elif defined(UNCHANGED_KEY)
#define FENCED		(fences[r] != 0 && child[r] != refers)
#else
#define FENCED		(fences[r] != 0 && !unchecked[r])
#endif
#ifdef EARLY_MOVE
#define DELETES_APPLIED	true
#else
#define DELETES_APPLIED	(((fences[0] | fences[1] | fences[2]) & ~(aborted[0] | aborted[1] | aborted[2])) == 0)
#endif
#define AT_HOME		(term[home] == latest && phase == 0)

init
{
	byte		r;
	byte		n;

	atomic {
		if :: n = absent :: n = refers fi;
		for (r : 0 .. 2)
		{
			parent[r] = true;
			child[r] = n
		}
		r = 0;
		n = 0;
		run deletion();
		run stream(0, 1); run stream(0, 2); run stream(1, 0); run stream(1, 2); run stream(2, 0); run stream(2, 1)
	}
	do
	:: atomic {
			writes > 0;
			writes--;
			if :: r = 0 :: r = 1 :: r = 2 fi;
			if :: n = 1 :: n = 2 fi;
			if
			:: d_step { parent[r] && !FENCED && !LOCKED(r, true) -> write_child(r, refers, n); unchecked[r] = false }
			:: d_step { !LOCKED(r, false) && child[r] == refers -> write_child(r, other, n) }
			:: d_step { !LOCKED(r, false) && child[r] != absent -> write_child(r, absent, n) }
			:: else -> writes++
			fi;
			r = 0;
			n = 0
		}
	:: d_step {
			inserts > 0 && AT_HOME && !parent[home];
			inserts--;
			parent[home] = true;
			send(3 + home, insert, latest)
		}
	:: d_step {
			deletes > 0 && AT_HOME && parent[home];
			deletes--;
			phase = fencing;
			requests[(home + 1) % 3] = requests[(home + 1) % 3] | deleter;
			requests[(home + 2) % 3] = requests[(home + 2) % 3] | deleter;
#ifdef EARLY_MARKS
			set_marks()
#endif
		}
	:: d_step { aborts > 0 && phase != 0 -> aborts--; abort() }
	:: d_step {
			moves > 0 && AT_HOME && DELETES_APPLIED;
			moves--;
			send(3 + home, handover, latest);
			latest++;
			term[home] = latest;
			home = (home + 1) % 3
		}
	:: break
	od;
	atomic {
		timeout;
		assert(phase == 0);
		for (r : 0 .. 2)
		{
			assert(fences[r] == 0 && parent[r] == parent[0] && child[r] == child[0] && version[r] == version[0])
		}
		for (n : 0 .. 17)
		{
			assert(n / 3 % 3 == n % 3 || position[n] == queues[n / 3].length)
		}
		n = 0
	}
}
