/*
 * region_swap.pml
 *		Model of the steps that move the votes and the primary to another region (I13).
 *
 * Nodes 0 to 2 are the voters of the old region, and nodes 3 to 5 the replicas of the new one.  Sets
 * of nodes are bit masks.  Raft is assumed, so each step is atomic and depends only on the state;
 * protocol.pml has the elections in detail.  A blocked swap may time out at any moment, and the
 * operator may cancel it at any moment.
 *
 * Faults:
 *	STOPS			so many nodes stop, and may return
 *	the new region stops for good, before a primary has been elected in it
 *	LISTED			quantadb.voters names the old region
 *
 * With COMMIT, one commit is acknowledged at some moment, and every later primary must have it.
 *
 * Rules that can be removed:
 *	NO_OLD_MAJORITY, NO_LIVE_MAJORITY, NO_RAFT_WAIT, NO_UNDO, LEARNERS_VOTE, LIST_APPLIES
 */
#ifndef STOPS
#define STOPS		2
#endif
#define OLD			7
#define NEW			56
#define ALL			63

#define BIT(n)		(1 << (n))
#define IN(n, s)	(((s) >> (n)) & 1)
#define COUNT(s)	(IN(0, s) + IN(1, s) + IN(2, s) + IN(3, s) + IN(4, s) + IN(5, s))
#define MAJORITY(s, of)	(2 * COUNT((s) & (of)) > COUNT(of))

byte voters = OLD;
byte previous = OLD;			/* differs while a change is open */
byte raft = OLD;				/* the voters of Raft's configuration */
byte learners;
byte up = ALL;
byte primary;
byte copies;					/* who has the acknowledged commit */

byte goal = NEW;
bool swapping = true;
bool undoing;
bool arrived;					/* a primary was elected in the new region */
bool region_lost;
byte stops;

#define OTHER		(ALL & ~goal)
#define QUORUM(s)	(MAJORITY(s, voters) && MAJORITY(s, previous))
#define DECIDES		MAJORITY(up, raft)
#define SERVES		(DECIDES && IN(primary, up) && QUORUM(up))
#define AT_GOAL		IN(primary, goal)

#define CLOSED		(voters == previous)
#ifdef NO_RAFT_WAIT
#define FOLLOWED	true
#else
#define FOLLOWED	(raft == voters)
#endif
#ifdef NO_OLD_MAJORITY
#define OTHER_KEEPS(s)	true
#else
#define OTHER_KEEPS(s)	MAJORITY(OTHER & up, s)
#endif
#ifdef NO_LIVE_MAJORITY
#define LIVE(s)		true
#else
#define LIVE(s)		MAJORITY(up, s)
#endif

#define SETTLED		(swapping && SERVES && CLOSED)

/* The swap can still be undone, and a node of the goal is missing. */
#define HELD		(!undoing && MAJORITY(OTHER, voters) && (goal & up) != goal)
#define FREE		(SETTLED && FOLLOWED && !HELD)
#define WITH(n)		(voters | BIT(n))
#define WITHOUT(n)	(voters & ~BIT(n))

#define MAY_GIVE(n)	(FREE && IN(n, goal & learners & up) && (AT_GOAL || OTHER_KEEPS(WITH(n)) || (voters & goal) == 0))
#define MAY_TAKE(n)	(FREE && IN(n, OTHER & voters) && n != primary && LIVE(WITHOUT(n)) && \
					 (AT_GOAL && (!IN(n, up) || (goal & learners & up) == 0) || !IN(n, up) && OTHER_KEEPS(WITHOUT(n))))
#define MAY_DROP(n)	(SETTLED && IN(n, voters & ~raft & ~up) && MAJORITY(up, WITHOUT(n)))

inline change(to)
{
	previous = voters;
	voters = to;
	assert(MAJORITY(up, voters))
}

inline elect(n)
{
	assert(copies == 0 || IN(n, copies));
	primary = n;
	arrived = arrived || IN(n, NEW)
}

inline reverse()
{
	goal = OTHER;
	undoing = true
}

active [6] proctype node()
{
	byte n = _pid;

end:
	do
	/* the steps of the swap */
	:: d_step { SETTLED && IN(n, goal & ~voters & ~learners) -> learners = learners | BIT(n) }
	:: d_step { SETTLED && IN(n, OTHER & learners) -> learners = learners & ~BIT(n) }
	:: d_step { MAY_GIVE(n) -> learners = learners & ~BIT(n); change(WITH(n)) }
	:: d_step { MAY_TAKE(n) || MAY_DROP(n) -> change(WITHOUT(n)) }
	:: d_step {
			FREE && !AT_GOAL && IN(n, goal & voters & up) ->
			if
			:: IN(primary, copies) -> copies = copies | BIT(n)
			:: else
			fi;
			elect(n)
		}

	/* the rest of the cluster */
	:: d_step {
#ifndef LEARNERS_VOTE
			!swapping &&
#endif
			SERVES && CLOSED && IN(n, learners & up) -> learners = learners & ~BIT(n); change(WITH(n))
		}
	:: d_step { DECIDES && IN(n, voters & ~raft & up) -> raft = raft | BIT(n) }
	:: d_step { DECIDES && IN(n, raft & ~voters) -> raft = raft & ~BIT(n) }
	:: d_step {
			DECIDES && !IN(primary, up) && IN(n, voters & up) &&
			(IN(n, copies) || QUORUM(up & ~copies)) && QUORUM(up) -> elect(n)
		}
	:: d_step { IN(primary, copies & up) && IN(n, up & ~copies) -> copies = copies | BIT(n) }
#ifdef LISTED
	:: d_step {
#ifndef LIST_APPLIES
			!swapping && goal == OLD &&
#endif
			SERVES && IN(n, OLD & ~voters & ~learners) -> assert(goal == OLD); learners = learners | BIT(n)
		}
#endif

	/* faults */
	:: d_step { stops < STOPS && IN(n, up) -> stops++; up = up & ~BIT(n) }
	:: d_step { !IN(n, up) && !(region_lost && IN(n, NEW)) -> up = up | BIT(n) }
	od
}

active proctype cluster()
{
	do
#ifdef COMMIT
	:: d_step { SERVES && copies == 0 && QUORUM(up & OLD) -> copies = up & OLD | BIT(primary) }
	:: d_step { SERVES && copies == 0 && QUORUM(up & NEW) -> copies = up & NEW | BIT(primary) }
#endif
	:: d_step { SERVES && voters != previous && (copies == 0 || MAJORITY(copies, voters)) -> previous = voters }
	:: d_step { FREE && AT_GOAL && (voters & OTHER) == 0 && (voters | learners) == goal -> swapping = false }
#ifndef NO_UNDO
	:: d_step { SETTLED && !undoing -> reverse() }
#endif
	:: d_step { !arrived && !region_lost -> region_lost = true; up = up & OLD }

	/* When nothing more happens, one region has all votes and the primary. */
	:: timeout ->
		assert(!swapping && SERVES && voters == goal && raft == goal && AT_GOAL);
		break
	od
}
