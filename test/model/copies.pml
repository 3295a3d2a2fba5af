/*
 * copies.pml
 *		Model of the second copy of a commit whose quorum does not imply one (I38, I39).
 *
 * A primary and another data node.  That node is a learner or, with WITNESS, a voter beside a witness.  Positions
 * stand for WAL, and the primary stays the same; protocol.pml covers elections.  After the loss of the primary's disk,
 * the other data node must be able to get every acknowledged commit.
 * Rules that can be removed:
 *	VOLATILE_WAIT	a restart of the primary ends the wait for the learner
 *	EARLY_END		that wait ends when the learner gets its vote, which can still be withdrawn
 *	EARLY_REMOVAL	the witness removes WAL that the other data node lacks
 *	UNKNOWN_HAS_ALL	a witness that has restarted assumes that the other data node lacks nothing
 *	ANY_WITNESS		a witness releases commits although its WAL begins after that of the other data node ends
 *	NO_LIMIT		a witness releases commits however far the other data node is behind
 */
#define LAST		5
#define WINDOW		2
#define UNKNOWN		255

byte		written;			/* on the primary */
byte		released;
byte		has;				/* the other data node */

#ifdef WITNESS
byte		kept_from;			/* the witness has the WAL between these two */
byte		kept_to;
byte		primary_view;		/* of has, from a heartbeat */
byte		witness_view;
byte		copied;				/* an earlier primary_view, on the primary's disk */

#ifdef UNKNOWN_HAS_ALL
#define NEEDED		(witness_view == UNKNOWN -> kept_to : witness_view)
#else
#define NEEDED		(witness_view == UNKNOWN -> 0 : witness_view)
#endif
#ifdef EARLY_REMOVAL
#define MAY_REMOVE	true
#else
#define MAY_REMOVE	(kept_from < NEEDED)
#endif

#define ASSUMED		(primary_view == UNKNOWN -> (copied > kept_from -> copied : kept_from) : primary_view)
#ifdef ANY_WITNESS
#define CONNECTS	true
#else
#define CONNECTS	(kept_from <= ASSUMED)
#endif
#ifdef NO_LIMIT
#define IN_WINDOW	true
#else
#define IN_WINDOW	(released < ASSUMED + WINDOW)
#endif

/*
 * A witness that starts over can lack what the data node needs.  The primary then has heard of that node, or the
 * witness has copied as much as its limit allows, which is more than the window.  Only the first case is modeled.
 */
bool		has_gap;

active proctype cluster()
{
end:
	do
	:: atomic { written < LAST -> written++ }
	:: atomic { has < written -> has++ }
	:: atomic { kept_to < written -> kept_to++ }
	:: primary_view = has
	:: atomic { primary_view != UNKNOWN -> copied = primary_view }
	:: witness_view = has
	:: witness_view = UNKNOWN
	:: atomic { !has_gap -> primary_view = UNKNOWN }
	:: atomic { kept_from < kept_to && MAY_REMOVE -> kept_from++ }
	:: atomic {
			released <= has && kept_to < written && primary_view != UNKNOWN ->
			kept_from = written; kept_to = written; has_gap = true
		}
	:: atomic { released < has || (released < kept_to && CONNECTS && IN_WINDOW) -> released++ }
	:: assert(released <= has || (kept_from <= has && released <= kept_to && released <= has + WINDOW))
	od
}

#else
bool		waits;
bool		stored;
bool		promised;			/* ghost: the wait has begun */
bool		votes;
bool		change_open;

#ifdef EARLY_END
#define WAIT_ENDS	votes
#else
#define WAIT_ENDS	(votes && !change_open)
#endif

active proctype cluster()
{
end:
	do
	:: atomic { written < LAST -> written++ }
	:: atomic { has < written -> has++ }
	:: atomic {
			!votes && has == written ->
#ifndef VOLATILE_WAIT
			stored = true;
#endif
			waits = true; promised = true
		}
	:: atomic { WAIT_ENDS -> waits = false; stored = false }
	:: waits = stored
	:: atomic { !votes -> votes = true; change_open = true }
	:: atomic { votes && change_open -> votes = false; change_open = false }
	:: atomic { votes && change_open && released <= has -> change_open = false }
	:: atomic {
			released < written && (released < has || (!votes && !waits)) ->
			released++;
			assert(released <= has || !promised)
		}
	od
}
#endif
