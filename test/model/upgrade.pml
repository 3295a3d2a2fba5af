/*
 * upgrade.pml
 *		Model of a major upgrade: the freeze, the decision and the switch (I22).
 *
 * Three data nodes.  Raft is assumed, so each command is atomic, and an election is one step;
 * protocol.pml has elections in detail.  WAL is a number of commits.  The new version cannot read the
 * old WAL, so a node that switches has only what is in its table files.
 *
 * With WITNESS, the third node is a witness.  It stages nothing, and hands its WAL over to a candidate
 * that has less.  At any time after the decision, it discards its WAL and continues as a new server.
 *
 * Faults: an abort at any moment, the failure of the primary at any moment, and CRASHES restarts of
 * old servers.  A restart replays WAL again, which takes the table files back for a while.  Any step
 * may never happen, which covers a program that is killed.
 *
 * Rules that can be removed:
 *	NO_FREEZE, EARLY_STAGE, MAJORITY_DECIDES, LATE_ABORT, EARLY_SWITCH, STALE_FLUSH, OLD_ELECTED
 * and with WITNESS:
 *	EARLY_DISCARD, NO_DISCARD, SECOND_DISCARD
 */
#ifndef CRASHES
#define CRASHES		2
#endif
#define N			3
#define COMMITS		2
#define NOBODY		N
#define W			(N - 1)

#ifdef WITNESS
#define HAS_DATA(n)	(n != W)
#define DATA_NODES	(N - 1)
#else
#define HAS_DATA(n)	true
#define DATA_NODES	N
#endif

mtype = {idle, draining, frozen, decided, aborted};

mtype phase = idle;
byte primary = 0;
byte wal[N];
byte tables[N];					/* commits in the table files */
bool flushed[N];				/* in the current start of the server */
bool staged[N];
bool is_new[N];
byte acknowledged;
byte end;						/* of the frozen WAL */
byte crashes;
bool new_was_primary;
byte diverged;					/* end of the witness's WAL on an abandoned timeline */
bool kept_old_wal;

#define A			((n + 1) % N)
#define B			((n + 2) % N)
#define STAGED		(staged[0] + staged[1] + staged[2])

#ifdef NO_FREEZE
#define MAY_ELECT	true
#else
#define MAY_ELECT	(phase != frozen)
#endif

#ifdef OLD_ELECTED
#define ADMITTED(n)	(phase == decided || !is_new[n])
#else
#define ADMITTED(n)	(is_new[n] == (phase == decided))
#endif

#ifdef EARLY_STAGE
#define AT_END(n)	true
#else
#define AT_END(n)	(wal[n] == end)
#endif

#ifdef MAJORITY_DECIDES
#define ENOUGH		2
#else
#define ENOUGH		DATA_NODES
#endif

#ifdef LATE_ABORT
#define MAY_ABORT	(phase == draining || phase == frozen || phase == decided)
#else
#define MAY_ABORT	(phase == draining || phase == frozen)
#endif

#ifdef EARLY_SWITCH
#define MAY_SWITCH(n)	staged[n]
#else
#define MAY_SWITCH(n)	(phase == decided)
#endif

#if defined(EARLY_DISCARD)
#define MAY_DISCARD	(!is_new[W] && (phase == frozen || phase == decided))
#elif defined(SECOND_DISCARD)
#define MAY_DISCARD	(phase == decided)
#else
#define MAY_DISCARD	(!is_new[W] && phase == decided)
#endif

#define FOLLOWS(n)	(primary != NOBODY && is_new[n] == is_new[primary])
#define VOTES(m)	(is_new[m] == is_new[n] && wal[m] <= wal[n])

active [N] proctype node()
{
	byte n = _pid;

	do
	:: d_step { primary == n && wal[n] < COMMITS -> wal[n]++ }
	:: d_step { FOLLOWS(n) && wal[n] < wal[primary] -> wal[n]++ }
	:: d_step { FOLLOWS(n) && n != primary && wal[n] == wal[primary] -> acknowledged = wal[n] }
	:: d_step { primary == n -> primary = NOBODY }
	:: d_step {
		primary == NOBODY && HAS_DATA(n) && MAY_ELECT && ADMITTED(n) && (VOTES(A) || VOTES(B)) ->
		assert(wal[n] >= acknowledged);
		assert(is_new[n] || !new_was_primary);
		primary = n;
		new_was_primary = is_new[n];
		diverged = (!HAS_DATA(W) && !is_new[n] && wal[W] > wal[n] -> wal[W] : diverged);
		wal[A] = (is_new[A] == is_new[n] && wal[A] > wal[n] -> wal[n] : wal[A]);
		wal[B] = (is_new[B] == is_new[n] && wal[B] > wal[n] -> wal[n] : wal[B])
	}
	:: d_step { phase == idle && primary == n -> phase = draining }

	/* The primary waits for all nodes first, but safety does not depend on that. */
	:: d_step { phase == draining && primary == n -> phase = frozen; end = wal[n]; primary = NOBODY }
	:: d_step {
		(phase == frozen || phase == decided) && HAS_DATA(n) && !is_new[n] && AT_END(n) ->
		tables[n] = wal[n];
		flushed[n] = true
	}
	:: d_step {
		phase == frozen && flushed[n] && !staged[n] ->
		staged[n] = true;
		phase = (STAGED >= ENOUGH -> decided : frozen)
	}
	:: d_step { MAY_ABORT -> phase = aborted }
	:: d_step {
		!is_new[n] && crashes < CRASHES ->
		crashes++;
		tables[n] = 0;
		primary = (primary == n -> NOBODY : primary);
#ifndef STALE_FLUSH
		flushed[n] = false
#endif
	}
	:: d_step {
		!is_new[n] && MAY_SWITCH(n) && flushed[n] ->
		assert(primary != n && tables[n] == end);
		is_new[n] = true;
		wal[n] = tables[n]
	}
#ifdef WITNESS

	/* WAL is sent while it is being flushed, so the witness can have what the primary loses. */
	:: d_step { primary == n && !is_new[n] && wal[n] > acknowledged -> wal[n]--; primary = NOBODY }
	:: d_step {
		primary == NOBODY && MAY_ELECT && ADMITTED(n) && is_new[n] == is_new[W] && wal[n] < wal[W] ->
		assert(!kept_old_wal);
		wal[n] = wal[W]
	}
	:: d_step {
		n == W && MAY_DISCARD ->
		is_new[W] = true;
#ifdef NO_DISCARD
		kept_old_wal = diverged > end;
		wal[W] = (kept_old_wal -> diverged : wal[W])
#else
		wal[W] = 0
#endif
	}
#endif

	/* All old or all new: after an abort no node has switched, and after the decision each one can. */
	:: assert((phase != aborted || !is_new[n]) && (phase != decided || staged[n] || !HAS_DATA(n)))
	od
}
