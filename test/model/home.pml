/*
 * home.pml
 *		Model of a table that is written in its home region and mirrored in two others.
 *
 * Each region appends its messages to a log, which the others apply in order.  A message that cannot
 * be applied yet is held.  WRITES writes meet EVENTS of these: a move of the home, a forced move, a
 * gap in a stream, and the loss of a region.  If that leaves no home, the operator forces a move.
 *
 * An era has at most one writer, and a change is applied to the rows that it was made on.  In the end,
 * nothing is held and all mirrors equal the home.  Only a forced move loses a write, which is then
 * reported unless only the lost region had it.  Rules that can be removed:
 *	NO_STOP				the old home accepts writes after its handover
 *	NO_WRITER_WAIT		it hands over while a transaction is still writing
 *	STALE_TARGET		the target accepts writes although its copy is due
 *	NO_HOLD				without the barrier, a change of a later term is applied at once
 *	NO_SKIP				a change of an earlier term of the era is applied
 *	NO_ERA_REPORT		a change of an earlier era is dropped silently
 *	NO_ERA_ID			two forced moves can choose the same era
 *	NO_ANNOUNCED_COPY	an announcement makes no copy due
 *	NO_COPY_REPORT		a copy replaces rows silently
 *	NO_COPY_WAIT		its snapshot can miss a commit that has been sent, but is not visible yet
 *	NO_COPY_HOLD		changes are dropped while a copy is running
 *	NO_FILTER			changes that the copy included are applied again
 *	OLD_FILTER			its snapshot also filters the changes of the next home
 *	ANY_SOURCE			a copy is taken from a region that is not the home of the mirror's term
 *	KEPT_COPY			a running copy still counts after a gap, or after a term was adopted
 *	NO_GAP_COPY			a gap makes no copy due
 *	NO_GAP_TERM			a resynchronization does not tell the peer's term
 *
 * NO_BARRIER alone holds.  The barrier also orders messages about other tables, which this model lacks.
 */
#ifndef WRITES
#define WRITES	2
#endif
#ifndef EVENTS
#define EVENTS	1
#endif
#define NOBODY	3

/* A term is 64 * era + 16 * the era's ID + moves. */
#define ERA(t)	((t) / 16)

mtype = { change, handover, barrier, announce, open, sent };

typedef Log
{
	byte		length;
	mtype		kind[WRITES + EVENTS + 1];
	byte		sent_in[WRITES + EVENTS + 1];	/* a term */
	byte		what[WRITES + EVENTS + 1]	/* a write, or the home */
};

Log			logs[3];
byte		position[9];		/* 3 * sender + receiver */
byte		term[3];
byte		home[3];
bool		may_write[3];
byte		rows[3];			/* a bit for each write */
bool		due[3];
bool		copying[3];
byte		copied[3];			/* the rows of the running copy */
byte		last_copied[3];		/* the greatest transaction ID in its snapshot */
byte		last_xid[3];		/* that is visible */
mtype		writer[3];			/* 0, open or sent */
byte		writing[3];
byte		xid[WRITES];
byte		made_on[WRITES];

byte		writes;
byte		events;
byte		lost = NOBODY;
bool		forced;
bool		disturbed;			/* by anything but a move */
byte		reported;
byte		had[3];				/* writes that a region has applied, or received too late */
hidden byte value;
hidden byte who;

inline send(r, k, t, w)
{
	logs[r].kind[logs[r].length] = k;
	logs[r].sent_in[logs[r].length] = t;
	logs[r].what[logs[r].length] = w;
	logs[r].length++
}

inline take_term(r, new_term, new_home)
{
	term[r] = new_term;
	home[r] = new_home;
#ifndef OLD_FILTER
	last_copied[r] = 0
#endif
}

inline need_copy(r)
{
	due[r] = true;
#ifndef KEPT_COPY
	copying[r] = false;
	copied[r] = 0
#endif
}

inline adopt(r, t, h)
{
	take_term(r, t, h);
	may_write[r] = false;
#ifndef NO_ANNOUNCED_COPY
	need_copy(r)
#endif
}

#define NEXT	position[3 * from + to]
#define KIND	logs[from].kind[NEXT]
#define TERM	logs[from].sent_in[NEXT]
#define WHAT	logs[from].what[NEXT]

#ifdef NO_HOLD
#define TOO_EARLY	false
#else
#define TOO_EARLY	(TERM > term[to])
#endif
#ifdef NO_COPY_HOLD
#define IN_COPY		false
#else
#define IN_COPY		(TERM == term[to] && copying[to])
#endif
#ifdef NO_FILTER
#define INCLUDED	false
#else
#define INCLUDED	(xid[WHAT] <= last_copied[to])
#endif
#ifdef NO_SKIP
#define PASSED		false
#else
#define PASSED		(TERM < term[to])
#endif
#ifdef STALE_TARGET
#define COMPLETE	true
#else
#define COMPLETE	!due[to]
#endif

/* Adopting a term waits for the local writers. */
#define HELD	(KIND == change && (TOO_EARLY || IN_COPY) || KIND == handover && TERM > term[to] + 1 || \
				 KIND == barrier && TERM > term[to] && !due[to] || KIND == announce && writer[to] != 0)

proctype stream(byte from; byte to)
{
end:
	do
	:: d_step {
			to != lost && NEXT < logs[from].length && !HELD;
			if
			:: KIND == change && ERA(TERM) < ERA(term[to]) ->
				had[to] = had[to] | 1 << WHAT;
#ifndef NO_ERA_REPORT
				reported = reported | 1 << WHAT
#endif
			:: KIND == change && ERA(TERM) >= ERA(term[to]) && !PASSED && !due[to] && !INCLUDED ->
				assert(rows[to] == made_on[WHAT]);
				rows[to] = rows[to] | 1 << WHAT;
				had[to] = had[to] | rows[to]
			:: KIND == handover && TERM == term[to] + 1 ->
				value = TERM;
				who = WHAT;
				take_term(to, value, who);
				may_write[to] = (WHAT == to && COMPLETE);
#ifndef NO_BARRIER
				if
				:: may_write[to] -> send(to, barrier, value, to)
				:: else
				fi
#endif
			:: (KIND == barrier || KIND == announce) && TERM > term[to] ->
				value = TERM;
				who = WHAT;
				adopt(to, value, who)
			:: else
			fi;
			NEXT++
		}
	od
}

#ifdef NO_COPY_WAIT
#define SETTLED		true
#else
#define SETTLED		(writer[home[r]] == 0)
#endif
#ifdef ANY_SOURCE
#define IS_SOURCE	(home[r] != r)
#else
#define IS_SOURCE	(may_write[home[r]] && term[home[r]] == term[r])
#endif

proctype region(byte r)
{
end:
	do
	:: d_step { writer[r] == open -> send(r, change, term[r], writing[r]); writer[r] = sent }
	:: d_step {
			writer[r] == sent;
			rows[r] = rows[r] | 1 << writing[r];
			had[r] = had[r] | rows[r];
			last_xid[r]++;
			writer[r] = 0;
			writing[r] = 0
		}
	:: d_step {
			r != lost && due[r] && !copying[r] && IS_SOURCE && SETTLED;
			copying[r] = true;
			copied[r] = rows[home[r]];
			last_copied[r] = last_xid[home[r]]
		}
	:: d_step {
			r != lost && copying[r];
#ifndef NO_COPY_REPORT
			reported = reported | rows[r] & ~copied[r];
#endif
			rows[r] = copied[r];
			had[r] = had[r] | rows[r];
			copied[r] = 0;
			copying[r] = false;
			due[r] = false
		}
	od
}

inline force(r)
{
#ifdef NO_ERA_ID
	take_term(r, (term[r] / 64 + 1) * 64, r);
#else
	take_term(r, (term[r] / 64 + 1) * 64 + 16 * r, r);
#endif
	may_write[r] = true;
	due[r] = false;
	copying[r] = false;
	copied[r] = 0;
	forced = true;
	disturbed = true;
	send(r, announce, term[r], r)
}

/* Region r continues after the messages of p that it has not applied. */
inline resynchronize(r, p)
{
	position[3 * p + r] = logs[p].length;
	if
#ifndef NO_GAP_TERM
	:: p != lost && term[p] > term[r] -> value = term[p]; who = home[p]; adopt(r, value, who)
#endif
	:: else
	fi;
#ifndef NO_GAP_COPY
	if
	:: !may_write[r] -> need_copy(r)
	:: else
	fi;
#endif
	disturbed = true
}

#ifdef NO_WRITER_WAIT
#define DRAINED		true
#else
#define DRAINED		(writer[a] == 0)
#endif
#define THIRD		(3 - a - b)
#define RIVAL(x)	(may_write[x] && ERA(term[x]) == ERA(term[a]))
#define LEADS(x)	(may_write[x] && (lost == 0 || term[0] <= term[x]) && \
					 (lost == 1 || term[1] <= term[x]) && (lost == 2 || term[2] <= term[x]))

init
{
	byte		a;
	byte		b;

	atomic {
		may_write[0] = true;
		run region(0); run region(1); run region(2);
		run stream(0, 1); run stream(0, 2); run stream(1, 0); run stream(1, 2); run stream(2, 0); run stream(2, 1)
	}
	do
	:: atomic {
			writes < WRITES || events < EVENTS;
			if :: a = 0 :: a = 1 :: a = 2 fi;
			if :: b = (a + 1) % 3 :: b = (a + 2) % 3 fi;
			if
			:: d_step {
					writes < WRITES && may_write[a] && writer[a] == 0;
					assert(!RIVAL(b) && !RIVAL(THIRD));
					writer[a] = open;
					writing[a] = writes;
					xid[writes] = last_xid[a] + 1;
					made_on[writes] = rows[a];
					writes++
				}
			:: d_step {
					events < EVENTS && may_write[a] && b != lost && DRAINED;
					events++;
#ifndef NO_STOP
					may_write[a] = false;
#endif
					take_term(a, term[a] + 1, b);
					send(a, handover, term[a], b)
				}
			:: d_step { events < EVENTS && a != lost && !may_write[a] -> events++; force(a) }
			:: d_step { events < EVENTS && a != lost && writer[a] == 0 -> events++; resynchronize(a, b) }
			:: d_step {
					events < EVENTS && lost == NOBODY && writer[a] == 0;
					events++;
					lost = a;
					may_write[a] = false
				}
			:: else
			fi;
			a = 0;
			b = 0
		}
	:: break
	od;

	/* The others remove a lost region, and resynchronize with each other. */
	atomic {
		lost == NOBODY || writer[0] == 0 && writer[1] == 0 && writer[2] == 0;
		if
		:: lost != NOBODY ->
			a = (lost + 1) % 3;
			b = (lost + 2) % 3;
			resynchronize(a, lost); resynchronize(b, lost); resynchronize(a, b); resynchronize(b, a);
			a = 0;
			b = 0
		:: else
		fi
	}
	atomic {
		timeout;
		if
		:: LEADS(0) || LEADS(1) || LEADS(2)
		:: else ->
			assert(disturbed);
			if :: lost != 0 -> a = 0 :: lost != 1 -> a = 1 :: lost != 2 -> a = 2 fi;
			force(a)
		fi
	}
	atomic {
		timeout;
		a = (LEADS(0) -> 0 : (LEADS(1) -> 1 : 2));
		assert(forced || rows[a] == (1 << writes) - 1);
		for (b : 0 .. 2)
		{
			assert(b == lost || rows[b] == rows[a] && term[b] == term[a] && !due[b] && may_write[b] == (a == b));
			assert(b == lost || (had[b] & ~rows[a] & ~reported) == 0)
		}
		for (b : 0 .. 8)
		{
			assert(b % 3 == lost || b / 3 == b % 3 || position[b] == logs[b / 3].length)
		}
		b = 0
	}
}
