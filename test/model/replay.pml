/*
 * replay.pml
 *		Model of the replay of an open transaction on the next primary (I23).
 *
 * A client's transaction locks a row, draws an ID, and stores it with a value that a trigger has read.  Its
 * response shows none of this.  Rivals take the same lock and draw IDs, and another session changes the
 * value.  The transaction's backend can exit without the router learning of it, and the primary can step
 * down or fail twice, losing the WAL after its last commit.  If the transaction commits, one server that only paused must
 * have been able to do the same.  Rules that can be removed:
 *	LATE_REPLAY		a replay is accepted after a rival has passed the gate
 *	EARLY_CHECK		the gate is checked only before the replay takes its locks
 *	ANY_EPOCH		a transaction that has missed a primary is replayed
 *	ABORT_IGNORED	a transaction that was aborted on the old primary is replayed
 *	EARLY_UNLOCK	a primary that steps down aborts the transaction while it still answers others
 *	NO_DIGEST		only the responses are compared
 *	NO_ADVANCE		an ID is reused although the sequence has lost it
 */
#define EPOCHS	3

mtype = { none, client, rival, open, lost, replaying, replayed, committed, failed };

/* The primary. */
byte		epoch = 1;
bool		passed;				/* a writer has passed the gate in this epoch */
mtype		lock = none;
bool		value;
byte		sequence;
byte		durable_sequence;	/* as of the last commit */
bool		fenced;				/* it commits nothing more, but still answers */
bool		abort_logged;
bool		abort_is_durable;

/* The transaction, as its transcript describes it. */
mtype		state = none;
byte		its_epoch;
byte		id;
bool		stored;
bool		stored_again;

/* What one server would not allow. */
bool		overtaken;
bool		id_given_twice;

#define HOLDS_LOCK	(state == open || state == lost || state == replaying || state == replayed)

inline commit()
{
	durable_sequence = (fenced -> durable_sequence : sequence);
	abort_is_durable = abort_is_durable || (abort_logged && !fenced)
}

#ifdef LATE_REPLAY
#define GATE_AT_START	true
#else
#define GATE_AT_START	(!passed)
#endif

#if defined(LATE_REPLAY) || defined(EARLY_CHECK)
#define GATE_AT_END		true
#else
#define GATE_AT_END		(!passed)
#endif

#ifdef ANY_EPOCH
#define ADJOINS			true
#else
#define ADJOINS			(its_epoch + 1 >= epoch)
#endif

#ifdef ABORT_IGNORED
#define LASTED			true
#else
#define LASTED			(!abort_is_durable)
#endif

#ifdef NO_DIGEST
#define SAME_ROWS		true
#else
#define SAME_ROWS		(stored_again == stored)
#endif

active proctype transaction()
{
end:
	do
	:: atomic { state == none && lock == none && !fenced ->
		passed = true; lock = client; sequence++; id = sequence; stored = value; stored_again = value; its_epoch = epoch; state = open }
	:: atomic { state == open && !fenced -> lock = none; abort_logged = true; state = lost }
	:: atomic { state == open && fenced ->
#ifdef EARLY_UNLOCK
		lock = none;
#endif
		state = lost }
	:: atomic { state == lost && !fenced && GATE_AT_START -> state = replaying }
	:: atomic { state == replaying && lock == none ->
		lock = client; stored_again = value; state = replayed;
#ifndef NO_ADVANCE
		sequence = (sequence < id -> id : sequence)
#endif
	   }
	:: atomic { state == replayed ->
		if
		:: GATE_AT_END && ADJOINS && LASTED && SAME_ROWS -> its_epoch = epoch; abort_logged = false; state = open
		:: else -> lock = none; state = failed
		fi }
	:: atomic { state == open && !fenced ->
		passed = true; commit(); lock = none; state = committed;
		assert(!overtaken && stored_again == stored && !id_given_twice && sequence >= id) }
	od
}

/*
 * The gate delays a rival only for a limited time, so the model lets it pass at any moment.  It leaves out a rival
 * that commits nothing after an unnoticed abort, which protocol.md states as a limit.
 */
active proctype rivals()
{
	byte		turns = 2;

end:
	do
	:: atomic { turns > 0 && lock == none && !(fenced && abort_logged) -> turns--; passed = true; overtaken = overtaken || HOLDS_LOCK; commit() }
	:: atomic { turns > 0 && !fenced -> turns--; passed = true; sequence++; id_given_twice = id_given_twice || sequence == id; commit() }
	:: atomic { turns > 0 && !fenced -> turns--; passed = true; value = !value; commit() }
	od
}

active proctype failover()
{
end:
	do
	:: atomic { epoch < EPOCHS && state != replaying && state != replayed -> fenced = true }
	:: atomic { epoch < EPOCHS ->
		epoch++; fenced = false; passed = false; lock = none; sequence = durable_sequence; abort_logged = false;
		state = (HOLDS_LOCK -> lost : state) }
	od
}
