/*
 * read_lease.pml
 *		Model of strict reads on replicas that reuse an answer of the primary (I14).
 *
 * A read must show every commit that was acknowledged, or shown by another strict read, before it began.  The quorum
 * LSN may advance without any replica of the model, because other voters can form the majority.  Messages take any
 * time.  A lease expires on its replica first, since that counts from before the question.  protocol.pml shows that
 * a primary gives no answer after the election of the next one.
 *
 * There can be one or two REPLICAS.  Rules that can be removed:
 *	NO_HOLD			the quorum LSN advances regardless of the leases
 *	ONLY_COMMITS	commits wait for the leases, but answers to other replicas do not
 *	LATE_END		a replica gives up its lease only after it has sent an acknowledgment
 *	FROM_ANSWER		it counts the lease from the arrival of the answer
 *	EARLY_OPENING	the next primary does not wait for the leases of its predecessor
 */
#ifndef REPLICAS
#define REPLICAS	1
#endif
#define WRITES		2

mtype = { none, sent, answered };

/* The primary. */
byte		counted;			/* what a majority has */
byte		quorum;
bool		granted[REPLICAS];
byte		heard[REPLICAS];
bool		deposed;

/* The replicas. */
byte		received[REPLICAS];
byte		acknowledged[REPLICAS];
mtype		question[REPLICAS] = none;
bool		is_recent[REPLICAS];	/* the question is younger than a lease */
byte		answer[REPLICAS];
bool		has_lease[REPLICAS];	/* the answer has one */
bool		is_valid[REPLICAS];

byte		known;				/* to clients */

#ifdef ONLY_COMMITS
#define ANSWER		counted
#else
#define ANSWER		quorum
#endif

#ifdef NO_HOLD
#define HOLDS(r)	false
#else
#define HOLDS(r)	(granted[r] && heard[r] <= quorum)
#endif

#ifdef FROM_ANSWER
#define IN_TIME		true
#else
#define IN_TIME		is_recent[R]
#endif

#ifdef EARLY_OPENING
#define MAY_OPEN	true
#else
#define MAY_OPEN	(!granted[0] && !granted[REPLICAS - 1])
#endif

#define R			_pid

/* A replica replays at least the answer, and showing no more than that is the worst case. */
active [REPLICAS] proctype replica()
{
	byte		owed;
	byte		position;		/* of the last answer */

end:
	do
	:: atomic { is_valid[R] && acknowledged[R] <= position -> assert(position >= known) }
	:: atomic { question[R] == none -> owed = known; question[R] = sent; is_recent[R] = true }
	:: atomic { question[R] == sent && !deposed ->
		answer[R] = ANSWER; question[R] = answered;
		if
		:: has_lease[R] = true; granted[R] = true
		:: skip
		fi }
	:: atomic { question[R] == answered ->
		position = answer[R]; is_valid[R] = has_lease[R] && IN_TIME;
		assert(position >= owed);
		known = (position > known -> position : known);
		question[R] = none; answer[R] = 0; has_lease[R] = false; is_recent[R] = false; owed = 0 }

	/* WAL and its acknowledgments. */
	:: atomic { received[R] < WRITES -> received[R]++ }
	:: atomic { acknowledged[R] < received[R] -> acknowledged[R] = received[R] }
#ifdef LATE_END
	:: atomic { heard[R] < received[R] -> heard[R]++ }
#else
	:: atomic { heard[R] < acknowledged[R] -> heard[R]++ }
#endif

	/* Time passes.  A question that the primary has not got yet may still be recent. */
	:: atomic { is_valid[R] -> is_valid[R] = false }
	:: atomic { is_recent[R] -> is_recent[R] = false }
	:: atomic { granted[R] && !is_valid[R] && !(has_lease[R] && is_recent[R]) -> granted[R] = false }
	od
}

active proctype primary()
{
end:
	do
	:: atomic { !deposed && counted < WRITES -> counted++ }
	:: atomic { !deposed && quorum < counted && !HOLDS(0) && !HOLDS(REPLICAS - 1) ->
		quorum = counted; known = (quorum > known -> quorum : known) }
	:: atomic { !deposed -> deposed = true }

	/* The next primary acknowledges a commit. */
	:: atomic { deposed && MAY_OPEN -> known = WRITES + 1 }
	od
}
