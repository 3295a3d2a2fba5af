/*
 * stand_in.pml
 *		Model of how the primary learns of a block on a replica (I34).
 *
 * One session reads a table on a replica, in blocks that end there or continue on the primary.  Its router and its
 * backend on the primary exchange notes, which arrive in order after any delay.  Commands lock the table exclusively,
 * and then commit or abort.  The replica can replay that before the lock is released.  A drain waits for open blocks.
 * auto.pml has the positions, and what happens if a router does not answer.
 *
 * While the client has a block that has read the table, no command may get the lock and no drain may end.  A command
 * may be refused the lock only for a block that the client has, or for a request in progress.  No block may begin
 * after a drain has ended, or with a table that has changed since its replica read it.
 *
 * Rules that can be removed:
 *	NO_RECALL		a command does not wait for the router's answer
 *	NO_DRAIN_RECALL	a drain does not
 *	EMPTY_ANSWER	that answer does not name the open block
 *	NO_WAIT			the backend does not wait for the lock of a transaction that is ending
 *	NO_CHECK		a recalled router relays a response without asking
 *	UNCHECKED_END	it does so if the response ends a block
 *	NO_LOG			the check ignores the log of exclusive locks
 *	CHECK_IN_DRAIN	it lets a block begin after a drain has blocked new transactions
 *	EARLY_GRANT		the recall ends while the command is still running
 *	NO_POSITION		it ends without the position of the command's lock
 *	LATE_EXPOSURE	a backend looks for commands before it marks itself as exposed
 */
#define COMMANDS	2

mtype = { follow, answer, check, request, recall, passed, refused, ready, idle, reading, held, sent };

chan		up = [4] of { mtype, bool, byte };		/* whether there is a block, and its position */
chan		down = [4] of { mtype, bool, byte };	/* whether responses need a check, and a position */

/* The primary.  Each command writes a record for its lock and one for its end, so replay has the lock at odd positions. */
byte		wal_end;
byte		announced;
byte		lock_position;
byte		logged;					/* the record of the last lock that was committed */
byte		visible;
bool		has_exclusive_lock;
bool		is_ending;				/* its holder has written its last record */
bool		draining;
bool		blocks_new;
bool		drained;
bool		exposed = true;
bool		wanted;
bool		stands;					/* the backend is in a block, and has the table's lock */

byte		replayed;

/* The router, and what its client knows. */
mtype		stage = idle;
bool		has_block;
bool		is_home;
bool		opens;					/* the response leaves a block */

/* A block has ended on its replica before the check of its last response. */
#define IS_OPEN		(has_block && (stage != held || opens))

#ifdef NO_LOG
#define CHANGED(p)	false
#else
#define CHANGED(p)	(logged != 0 && logged >= (p))
#endif

#ifdef CHECK_IN_DRAIN
#define MAY_BEGIN	true
#else
#define MAY_BEGIN	(!blocks_new)
#endif

#ifdef EARLY_GRANT
#define IS_RECALLED	draining
#else
#define IS_RECALLED	(announced > 0 || draining)
#endif

#ifdef NO_POSITION
#define POSITION	visible
#else
#define POSITION	(lock_position > visible -> lock_position : visible)
#endif

active proctype commands()
{
	byte		n;

end:
	do
	:: atomic { n < COMMANDS -> n++; announced++ }
		wanted = exposed;
#ifndef NO_RECALL
		!exposed;
#endif
		if
		:: atomic { stands -> assert(has_block || stage != idle) }; announced--		/* NOWAIT or lock_timeout */
		:: atomic { !stands && !has_exclusive_lock -> assert(!IS_OPEN); has_exclusive_lock = true; wal_end++ }
			atomic { lock_position = wal_end; announced-- }
			atomic {
				if
				:: logged = wal_end; visible = wal_end + 1
				:: skip
				fi;
				wal_end++; is_ending = true }
		fi
	od
}

active proctype holder()
{
end:
	do
	:: atomic { is_ending -> is_ending = false; has_exclusive_lock = false }
	od
}

active proctype drain()
{
	draining = true;
	wanted = exposed;
	blocks_new = true;
#ifndef NO_DRAIN_RECALL
	atomic { !exposed && !stands -> assert(!IS_OPEN); drained = true }
#else
	atomic { !stands -> assert(!IS_OPEN) }
#endif
}

/* Nothing is atomic here, because commands run between these steps. */
inline reply(kind)
{
#ifdef LATE_EXPOSURE
	checks = IS_RECALLED; exposed = !checks;
#else
	exposed = true; checks = IS_RECALLED; exposed = !checks;
#endif
	atomic { down ! kind, checks, POSITION; checks = false }
}

#define CAN_LOCK	(stands || (!has_exclusive_lock && !CHANGED(position)))

active proctype backend()
{
	mtype		kind;
	bool		block;
	bool		checks;
	byte		position;

end:
	do
	:: atomic { wanted && exposed && nfull(down) -> wanted = false; down ! recall, true, 0 }
	:: up ? kind, block, position ->
#ifndef NO_WAIT
		kind == check || !block || !exposed || !is_ending;
#endif
		if
		:: atomic { kind == follow || kind == answer ->
			stands = block && CAN_LOCK; exposed = exposed && kind == follow }
		:: atomic { kind == check && (!block || (CAN_LOCK && (stands || MAY_BEGIN))) -> stands = block }
			reply(passed)
		:: atomic { kind == check && block && !(CAN_LOCK && (stands || MAY_BEGIN)) -> down ! refused, true, 0 }
		:: atomic { kind == request ->
			assert(!block || CAN_LOCK); stands = block; exposed = false }
			if
			:: block -> down ! ready, true, 0
			:: else -> reply(ready)
			fi
		fi;
		atomic { kind = 0; block = false; position = 0 }
	od
}

inline relay()
{
	assert(!opens || (!drained && (logged == 0 || logged < response_position)));
	has_block = opens; block_position = (opens -> response_position : 0); opens = false; response_position = 0;
	stage = idle
}

/* The request goes to the primary, where a block continues or ends. */
inline leave_replica()
{
	up ! request, has_block, block_position; is_home = has_block; has_stand_in = false; opens = false;
	response_position = 0; stage = sent
}

#if defined(NO_CHECK)
#define NEEDS_CHECK	false
#elif defined(UNCHECKED_END)
#define NEEDS_CHECK	(checks && opens)
#else
#define NEEDS_CHECK	(checks && (opens || has_stand_in))
#endif

active proctype router()
{
	bool		checks;
	bool		has_stand_in;
	byte		floor;
	byte		response_position;
	byte		block_position;
	byte		position;

end:
	do
	/* The replica begins a block and reads the table, or ends the block. */
	:: atomic { stage == idle && !has_block && replayed >= floor && replayed % 2 == 0 ->
		opens = true; response_position = replayed; stage = reading }
	:: atomic { stage == idle && has_block && !is_home -> stage = reading }
	:: atomic { stage == reading && NEEDS_CHECK ->
		up ! check, opens, response_position; has_stand_in = opens; stage = held }
	:: atomic { stage == reading && !NEEDS_CHECK && nfull(up) ->
		relay();
		if
		:: has_stand_in -> up ! follow, has_block, block_position; has_stand_in = has_block
		:: else
		fi }

	/* The replica reports a block that has lasted. */
	:: atomic { stage == idle && has_block && !is_home && !has_stand_in && len(up) < 2 ->
		up ! follow, true, block_position; has_stand_in = true }

	:: atomic { (stage == idle || stage == reading) && !is_home -> leave_replica() }
	:: atomic { stage == idle && is_home -> has_block = false; block_position = 0; leave_replica() }

	/* A request on the primary ends the exposure by itself, and so does a check. */
	:: atomic { down ? recall, checks, _ ->
		if
		:: stage != sent && stage != held && !is_home ->
#ifdef EMPTY_ANSWER
			up ! answer, false, 0
#else
			up ! answer, has_block, block_position; has_stand_in = has_block
#endif
		:: else
		fi }
	:: atomic { down ? passed, checks, position -> floor = (position > floor -> position : floor); position = 0; relay() }
	:: atomic { down ? refused, checks, _ -> leave_replica() }
	:: atomic { down ? ready, checks, position ->
		floor = (position > floor -> position : floor); position = 0; stage = idle }
	:: atomic { replayed < wal_end -> replayed++ }
	od
}
