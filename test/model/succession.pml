/*
 * succession.pml
 *		Model of the rules by which a region takes over from its former cluster (I18).
 *
 * Three data nodes survive, each with some amount of WAL.  quantadb_recover() can be called on any
 * of them at any time, which covers repeated and forwarded calls.  A request or an answer can be
 * lost or delayed, and any node can crash.  The call is not forced.
 *
 * One process stands for a member of the former cluster.  It is offered the notice of the
 * successor, and also notices that it must refuse.
 *
 * Rules that can be removed:
 *	MAJORITY_ANSWERS, CANDIDATES_ANSWER, OLD_ANSWERS, ANY_WAL, NO_RECORD,
 *	ANY_CLUSTER, ANY_ISSUER, ANY_KEY, VOLATILE_NOTICE
 */
#define NODES		3
#ifndef CALLS
#define CALLS		3
#endif
#define ALL			((1 << NODES) - 1)
#define NOBODY		NODES

#ifdef MAJORITY_ANSWERS
#define ENOUGH(set)	(set == 3 || set >= 5)
#else
#define ENOUGH(set)	(set == ALL)
#endif

#ifdef ANY_WAL
#define HAS_MOST(n)	true
#else
#define HAS_MOST(n)	((!(answered[n] & 1) || wal[n] >= wal[0]) && (!(answered[n] & 2) || wal[n] >= wal[1]) && \
					 (!(answered[n] & 4) || wal[n] >= wal[2]))
#endif

#ifdef OLD_ANSWERS
#define COUNTS(n, m)	(answer[n * NODES + m] != 0)
#else
#define COUNTS(n, m)	(answer[n * NODES + m] == survey[n])
#endif

#if defined(ANY_CLUSTER)
#define VALID(this_cluster, is_member, has_key)	(is_member && has_key)
#elif defined(ANY_ISSUER)
#define VALID(this_cluster, is_member, has_key)	(this_cluster && has_key)
#elif defined(ANY_KEY)
#define VALID(this_cluster, is_member, has_key)	(this_cluster && is_member)
#else
#define VALID(this_cluster, is_member, has_key)	(this_cluster && is_member && has_key)
#endif

/* On disk. */
bit wal[NODES];
byte record[NODES] = NOBODY;	/* the founder that this node has decided to follow, or itself */
byte cluster[NODES] = NOBODY;	/* the founder of its cluster; NOBODY: the former cluster */

/* In memory. */
byte survey[NODES];				/* 0: not a candidate */
byte answered[NODES];			/* one bit for each node */

/* In the network: the last survey of the first node that the second has answered. */
byte answer[NODES * NODES];

byte calls;
byte successors;				/* ever created */

/* A member of the former cluster. */
bool stopped;
bool marked;					/* on disk */
bool acknowledged;

#define IN_FORMER(n)	(record[n] == NOBODY && cluster[n] == NOBODY)

inline end_survey(n)
{
	survey[n] = 0;
	answered[n] = 0
}

/* Of two candidates, the one with the higher ID gives up.  The other does not answer. */
inline answer_survey(asker)
{
#ifdef CANDIDATES_ANSWER
	IN_FORMER(n) && asker != n && survey[asker] != 0 ->
#else
	IN_FORMER(n) && asker != n && survey[asker] != 0 && (survey[n] == 0 || asker < n) ->
	end_survey(n);
#endif
	answer[asker * NODES + n] = survey[asker]
}

inline take_answer(m)
{
	survey[n] != 0 && COUNTS(n, m) -> answered[n] = answered[n] | (1 << m)
}

/* Any member of a successor can invite the nodes that it has taken over. */
inline follow(m)
{
	IN_FORMER(n) && cluster[m] != NOBODY -> end_survey(n); record[n] = cluster[m]
}

proctype node(byte n)
{
end:
	do
	:: d_step { IN_FORMER(n) && survey[n] == 0 && calls < CALLS -> calls++; survey[n] = calls; answered[n] = 1 << n }
	:: d_step { answer_survey(0) }
	:: d_step { answer_survey(1) }
	:: d_step { answer_survey(2) }
	:: d_step { take_answer(0) }
	:: d_step { take_answer(1) }
	:: d_step { take_answer(2) }
	:: d_step {
			survey[n] != 0 && ENOUGH(answered[n]) && HAS_MOST(n) ->
			assert(wal[n] >= wal[0] && wal[n] >= wal[1] && wal[n] >= wal[2]);
			successors++;
			assert(successors == 1);
			end_survey(n);
			record[n] = n
		}
	:: d_step { follow(0) }
	:: d_step { follow(1) }
	:: d_step { follow(2) }

	/* The keys, the Raft log and the identity are replaced, also after a crash. */
	:: d_step { record[n] != NOBODY && cluster[n] == NOBODY -> cluster[n] = record[n] }

	/* A crash or a timeout. */
	:: d_step { survey[n] != 0 -> end_survey(n) }
#ifdef NO_RECORD
	:: d_step { record[n] != NOBODY && cluster[n] == NOBODY -> record[n] = NOBODY }
#endif
	od
}

inline take_notice(this_cluster, is_member, has_key)
{
	if
	:: VALID(this_cluster, is_member, has_key) ->
		assert(successors > 0);
		stopped = true;
#ifndef VOLATILE_NOTICE
		marked = true;
#endif
		acknowledged = true
	:: else
	fi
}

proctype former_member()
{
end:
	do
	:: d_step { cluster[0] != NOBODY || cluster[1] != NOBODY || cluster[2] != NOBODY -> take_notice(true, true, true) }

	/* Meant for another cluster; from a removed member; from someone without the member's key. */
	:: d_step { take_notice(false, true, true) }
	:: d_step { take_notice(true, false, true) }
	:: d_step { take_notice(true, true, false) }

	/* A restart. */
	:: d_step { stopped = marked }

	/* A write.  The notice is not offered again once it was acknowledged. */
	:: d_step { !stopped -> assert(!acknowledged) }
	od
}

init
{
	byte n;

	atomic {
		for (n : 0 .. NODES - 1) {
			if
			:: wal[n] = 0
			:: wal[n] = 1
			fi
		}
		for (n : 0 .. NODES - 1) {
			run node(n)
		}
		run former_member()
	}
}
