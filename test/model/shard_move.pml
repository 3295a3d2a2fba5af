/*
 * shard_move.pml
 *		Model of a shard move of Citus that meets a transaction in doubt (I19).
 *
 * A transaction writes to a shard under a lock on its coordinator, and commits in two phases.  A
 * failover of the coordinator releases that lock, but not the part on the shard's group.  The move
 * takes the same lock, fixes what the target receives, and drops the source.  No committed write may
 * be missing on the target.  Rules that can be removed:
 *	NO_SOURCE_WAIT		the source does not wait for the transactions that have written to the shard
 *	PREPARED_IGNORED	it waits only for those that still have a session
 *	EARLY_SNAPSHOT		the copy uses a snapshot from before the wait
 */
mtype = { none, written, prepared, committed, aborted, writer, mover };

mtype		lock = none;		/* on the coordinator */
mtype		part = none;		/* on the source */
bool		decided;			/* the decision to commit is on a quorum */
bool		deposed;			/* the transaction's coordinator was replaced */
bool		moved;
bool		on_target;

#if defined(NO_SOURCE_WAIT)
#define WRITERS_DONE	true
#elif defined(PREPARED_IGNORED)
#define WRITERS_DONE	(part != written)
#else
#define WRITERS_DONE	(part != written && part != prepared)
#endif

active proctype transaction()
{
end:
	do
	:: atomic { part == none && lock == none && !moved -> lock = writer; part = written }
	:: atomic { part == written -> part = prepared }
	:: atomic { part == prepared && !deposed -> decided = true }
	:: atomic { part == prepared && decided -> part = committed }
	:: atomic { (part == written || part == prepared) && !decided -> part = aborted }
	:: atomic { lock == writer && (part == committed || part == aborted) -> lock = none }
	:: atomic { lock == writer -> lock = none; deposed = true }
	od
}

active proctype move()
{
	atomic { lock == none -> lock = mover };
#ifdef EARLY_SNAPSHOT
	on_target = (part == committed);
	WRITERS_DONE;
#else
	WRITERS_DONE;
	on_target = (part == committed);
#endif
	atomic { moved = true; lock = none; assert(on_target || !decided) }
}
