/*
 * auto.pml
 *		Model of sessions with the route auto, which read on replicas and on the primary (I34).
 *
 * Each session has one of the two levels, and sends any number of requests, each to the primary or to any replica.
 * Transactions commit with or without a quorum, and a replica can show a commit before the primary does.  A response
 * must show all that a session of the same router had been shown when the request began.  At the level strict, it must
 * also show each commit that was acknowledged with a quorum.  No exclusive lock on a table may be committed between
 * two statements of a block that has read the table.  A session must end if a failover discards its commit, or what it
 * has read on a replica.
 *
 * BLOCKS adds blocks and exclusive locks, FAILOVER one failover, and STATE settings and functions.  There can be one or
 * two SESSIONS, ROUTERS and REPLICAS.  Rules that can be removed:
 *	STREAMED			the client gets rows before the response has been accepted
 *	NO_LIST				a replica answers a request whose result depends on the server
 *	OLD_SETTINGS		a replica is not sent new settings
 *	NO_FLOOR			a replica does not wait for the router's position
 *	QUORUM_ONLY			the primary's position leaves out commits without a quorum
 *	NO_STAND_IN			it leaves out a commit that is visible, but has not published its position yet
 *	NO_LOCK_POSITION	it leaves out the session's own exclusive lock
 *	NO_QUESTION			a strict read does not ask the primary for its position
 *	NO_CONFIRMATION		a strict read does not wait until a quorum has what it shows
 *	NO_RAISE			a read on a replica does not raise the router's position
 *	NO_STRICT_RAISE		a strict one does not
 *	NO_WAIT				the primary does not wait for the commits that a replica has shown
 *	CANCELLED_WAIT		a wait that was cancelled or has timed out counts as done
 *	LOST_WAIT			so does one whose link was lost
 *	NO_HISTORY			the next primary does not check what the session has read
 *	NO_PRIMARY			a session reads on a replica before the next primary has checked that
 *	ANY_TIMELINE		a replica ignores the timeline of the router's position
 *	LATER_TIMELINE		it vouches for a read on a timeline that the router does not know yet
 *	NO_RELOCK			the primary does not take the locks of a block
 *	NO_LOCK_LOG			it does not check the log of exclusive locks
 *	LATER_LOCKS			it ignores a lock at the block's own position
 *	SHORT_LOG			it trusts a log that does not reach back to that position
 *	UNORDERED_LOG		the positions in the log can decrease
 *	DECLINED_POSITION	a response that is not accepted changes the block's position
 *	ANY_PRIMARY			a block is handed over to the next primary
 */
#ifndef WRITES
#define WRITES		1
#endif
#ifndef SESSIONS
#define SESSIONS	2
#endif
#ifndef ROUTERS
#define ROUTERS		1
#endif
#ifndef REPLICAS
#define REPLICAS	2
#endif

/* A position is an LSN, which counts records, plus NEXT on the second timeline. */
#define NEXT			16
#define LSN(p)			((p) % NEXT)
#define TIMELINE(p)		((p) / NEXT)
#define IN_HISTORY(p)	((p) >= NEXT || (p) <= switch_point)
#define FOLLOWING(p)	(LSN(p) < switch_point -> (p) + 1 : NEXT + LSN(p) + 1)
#define MAX(a, b)		((a) > (b) -> (a) : (b))

/* A snapshot has a bit for each commit, and these. */
#define LOCKED			64			/* replay holds the table's lock */
#define WRONG			128			/* the primary would have given another result */
#define INCLUDES(a, b)	(((b) & ~(a)) == 0)

#define NOWHERE			REPLICAS

mtype = { idle, locking, inserted, visible, done, offered, answered, sent, ended, none, opening, away, home };

/* The primary. */
byte		wal[2 * WRITES + 2];	/* the snapshot of a replica at each LSN */
byte		wal_end;
byte		switch_point = NEXT - 1;
byte		quorum;
byte		unconfirmed;
byte		committing;
byte		shows;
mtype		writer_stage[WRITES] = idle;
bool		has_exclusive_lock;

/* Its log of exclusive locks has room for one. */
byte		logged;
byte		logged_lsn;
bool		logged_table;

byte		replayed[REPLICAS];
byte		replica_shows[REPLICAS];

/* The routers.  The timeline of a router's position stands for the latest epoch that it knows. */
byte		position[ROUTERS];
byte		shown[ROUTERS];

/* The sessions. */
mtype		stage[SESSIONS] = idle;
byte		link[SESSIONS];			/* the timeline of its backend on a primary */
byte		committed[SESSIONS];

/* Only the first session has blocks. */
mtype		block = none;
byte		block_position;
byte		block_replica = NOWHERE;	/* where it has the table's lock */
bool		has_shared_lock;		/* on the primary */

/* What clients know, as sets of commits. */
byte		acknowledged;			/* with a quorum */
byte		known[ROUTERS];
byte		own[SESSIONS];			/* what the session has committed, or read on a replica */
byte		discarded;
byte		exclusive;				/* these have locked the table */
byte		block_saw;

#define ROUTER(s)	((s) % ROUTERS)

inline append(snapshot)
{
	wal[LSN(wal_end) + 1] = snapshot;
	wal_end++
}

inline report_position(s)
{
	shown[ROUTER(s)] = (TIMELINE(position[ROUTER(s)]) == TIMELINE(wal_end) -> shown[ROUTER(s)] : 0);
	position[ROUTER(s)] = MAX(position[ROUTER(s)], quorum);
#ifndef QUORUM_ONLY
	position[ROUTER(s)] = MAX(position[ROUTER(s)], unconfirmed);
#endif
#ifndef NO_STAND_IN
	position[ROUTER(s)] = ((committing & shows) != 0 -> wal_end : position[ROUTER(s)])
#endif
}

/* ---- transactions that write ---- */

#define ME			(1 << _pid)
#define MAY_BEGIN	(writer_stage[_pid] == idle && (_pid == 0 || writer_stage[_pid - 1] != idle))

/* COMMIT PREPARED takes the same steps.  A backend that still waits for a lock has not come this far. */
inline insert_commit(released)
{
	append((wal[LSN(wal_end)] | ME) & ~released);
	lsn = wal_end; committing = committing | ME; writer_stage[_pid] = inserted;
	if
	:: waits = true
	:: waits = false
	fi
}

/* Any idle session can turn out to have sent the command.  Otherwise it came through a direct connection. */
#define MAY_HAVE_SENT(s)	(stage[s] == idle && link[s] == TIMELINE(wal_end) && (s > 0 || block == none))

/* A later read of the table must wait for the lock, and so show the commit. */
inline answer_lock(s)
{
	MAY_HAVE_SENT(s) ->
	report_position(s);
#ifndef NO_LOCK_POSITION
	position[ROUTER(s)] = lsn;
#endif
	known[ROUTER(s)] = known[ROUTER(s)] | ME
}

inline answer_commit(s)
{
	MAY_HAVE_SENT(s) ->
	report_position(s);
	known[ROUTER(s)] = known[ROUTER(s)] | ME;
#ifdef FAILOVER
	own[s] = own[s] | ME; committed[s] = MAX(committed[s], lsn)
#endif
}

active [WRITES] proctype writer()
{
	byte		lsn;
	bool		waits;

end:
	do
	:: atomic { MAY_BEGIN -> insert_commit(0) }
#ifdef BLOCKS
	:: atomic { MAY_BEGIN && !has_exclusive_lock && !has_shared_lock ->
		has_exclusive_lock = true; exclusive = exclusive | ME;
		append(wal[LSN(wal_end)] | LOCKED); lsn = wal_end; writer_stage[_pid] = locking;
		if
		:: answer_lock(SESSIONS - 1)
		:: skip
		fi }

	/* It locks another table. */
	:: atomic { MAY_BEGIN && WRITES > 1 -> append(wal[LSN(wal_end)]); lsn = wal_end; writer_stage[_pid] = locking }
	:: atomic { writer_stage[_pid] == locking ->
		logged++; logged_table = (exclusive & ME) != 0;
#ifdef UNORDERED_LOG
		logged_lsn = lsn;
#else
		logged_lsn = MAX(logged_lsn, lsn);
#endif
		insert_commit((logged_table -> LOCKED : 0)) }
#endif
	:: atomic { writer_stage[_pid] == inserted && (!waits || quorum >= lsn) ->
		shows = shows | ME; writer_stage[_pid] = visible }
	:: atomic { writer_stage[_pid] == visible ->
		unconfirmed = (lsn > quorum -> MAX(unconfirmed, lsn) : unconfirmed);
		committing = committing & ~ME;
		has_exclusive_lock = has_exclusive_lock && (exclusive & ME) == 0;
		acknowledged = acknowledged | (waits -> ME : 0);
		if
		:: answer_commit(0)
		:: answer_commit(SESSIONS - 1)
		:: skip
		fi;
		lsn = 0; waits = false; writer_stage[_pid] = done }
	od
}

/* ---- sessions ---- */

#define S			(_pid - WRITES)
#define R			ROUTER(S)
#define BLOCK_IS(b)	(S == 0 && block == b)
#define HAS_LINK	(link[S] == TIMELINE(wal_end))

/* A backend that has waited for a position keeps its session when its replica follows the next timeline. */
#ifdef ANY_TIMELINE
#define HAS_REACHED(r, p)	(LSN(replayed[r]) >= LSN(p))
#else
#define HAS_REACHED(r, p)	(LSN(replayed[r]) >= LSN(p) && replayed[r] >= (p) && (replayed[r] < NEXT || IN_HISTORY(p)))
#endif

#ifdef NO_FLOOR
#define HAS_FLOOR(r)	true
#else
#define HAS_FLOOR(r)	HAS_REACHED(r, wanted)
#endif

#ifdef NO_QUESTION
#define HAS_ANSWER(r)	true
#else
#define HAS_ANSWER(r)	HAS_REACHED(r, answer)
#endif

#ifdef NO_CONFIRMATION
#define IS_CONFIRMED	true
#else
#define IS_CONFIRMED	(IN_HISTORY(reading) && reading <= quorum)
#endif

#if defined(ANY_TIMELINE) || defined(LATER_TIMELINE)
#define KNOWS_TIMELINE	true
#else
#define KNOWS_TIMELINE	(TIMELINE(reading) == TIMELINE(wanted))
#endif

#if defined(NO_RAISE)
#define RAISES			false
#elif defined(NO_STRICT_RAISE)
#define RAISES			(!strict)
#else
#define RAISES			true
#endif

#ifdef NO_WAIT
#define HIDES_COMMIT	false
#else
#define HIDES_COMMIT	(TIMELINE(wanted) == TIMELINE(wal_end) && (wal[LSN(wanted)] & committing) != 0)
#endif

#ifdef NO_HISTORY
#define HAS_HISTORY		IN_HISTORY(committed[S])
#else
#define HAS_HISTORY		(IN_HISTORY(committed[S]) && IN_HISTORY(seen))
#endif

#ifdef NO_PRIMARY
#define HAS_PRIMARY		true
#else
#define HAS_PRIMARY		(link[S] == TIMELINE(position[R]))
#endif

#ifdef LATER_LOCKS
#define LOG_IS_OLDER	(logged_lsn <= block_position)
#else
#define LOG_IS_OLDER	(logged_lsn < block_position)
#endif

#if defined(NO_LOCK_LOG)
#define WAS_LOCKED		false
#elif defined(SHORT_LOG)
#define WAS_LOCKED		(!LOG_IS_OLDER && logged_table)
#else
#define WAS_LOCKED		(!LOG_IS_OLDER && (logged_table || logged > 1))
#endif

inline begin_request()
{
	owed = known[R] | (strict -> acknowledged : 0)
}

inline forget_response()
{
	wanted = 0; answer = 0; snapshot = 0; reading = 0; vouched = false
}

inline end_block()
{
	block = none; block_position = 0; block_replica = NOWHERE; has_shared_lock = false; block_saw = 0
}

/* The client gets a response. */
inline respond(result)
{
	assert(INCLUDES(result, (owed & ~discarded) | own[S]) && (result & WRONG) == 0);
	assert(!(BLOCK_IS(away) || BLOCK_IS(home)) || (result & exclusive) == block_saw);
	known[R] = known[R] | result; owed = 0; stage[S] = idle
}

/* The router sends a position only if it has not sent the same one before. */
inline send_to_primary()
{
	wanted = (told == shown[R] -> 0 : shown[R]); told = shown[R]; stage[S] = sent
}

/* The position includes a record that is being replayed, such as a lock that waits for this block. */
inline read_on(r)
{
	stage[S] == offered && HAS_FLOOR(r) && HAS_ANSWER(r) && (replica_shows[r] & LOCKED) == 0 &&
	(!BLOCK_IS(away) || block_replica == r) ->
	snapshot = replica_shows[r]; reading = replayed[r];
#ifdef BLOCKS
	block_replica = (BLOCK_IS(opening) -> r : block_replica);
	if
	:: IN_HISTORY(reading) && reading < wal_end -> reading = FOLLOWING(reading)
	:: skip
	fi;
#endif
	vouched = KNOWS_TIMELINE; wanted = 0; answer = 0;
#ifdef STATE
	if
	:: snapshot = snapshot | (replica_setting != setting -> WRONG : 0)
	:: snapshot = snapshot | WRONG;		/* it uses something that is not on the list */
#ifndef NO_LIST
		vouched = false
#endif
	fi;
#endif
#ifdef STREAMED
	known[R] = known[R] | snapshot;
#endif
	stage[S] = answered
}

active [SESSIONS] proctype session()
{
	bool		strict;
	byte		owed;
	byte		wanted;				/* the position of the TURN note */
	byte		told;				/* the last one that went to the primary */
	byte		answer;				/* of the primary, to a strict read */
	byte		snapshot;
	byte		reading;			/* the position of the READING note */
	byte		seen;
	bool		vouched;
	bool		setting;
	bool		replica_setting;
	bool		has_new_setting;

	if
	:: strict = true
	:: skip
	fi;
end:
	do
	/* On a replica. */
	:: atomic { stage[S] == idle && !BLOCK_IS(home) && (HAS_PRIMARY || BLOCK_IS(away)) ->
		begin_request(); wanted = position[R]; answer = (strict -> quorum : 0); stage[S] = offered;
#if defined(STATE) && !defined(OLD_SETTINGS)
		replica_setting = (has_new_setting -> setting : replica_setting); has_new_setting = false;
#endif
#ifdef BLOCKS
		if
		:: BLOCK_IS(none) -> block = opening
		:: skip
		fi
#endif
	   }
	:: atomic { read_on(0) }
	:: atomic { read_on(REPLICAS - 1) }
	:: atomic { stage[S] == answered && vouched && (!strict || IS_CONFIRMED) ->
		respond(snapshot);
		if
		:: TIMELINE(reading) == TIMELINE(position[R]) ->
			shown[R] = MAX(shown[R], reading); position[R] = (RAISES -> MAX(position[R], reading) : position[R])
		:: else
		fi;
		if
		:: BLOCK_IS(opening) || BLOCK_IS(away) ->
			block = away; block_position = reading; block_saw = snapshot & exclusive
		:: else
		fi;
#ifdef FAILOVER
		own[S] = own[S] | snapshot; seen = (strict -> seen : reading);
#endif
		forget_response() }

	/* The replica declines, lags or fails, and the primary gets the request. */
	:: atomic { stage[S] == offered || stage[S] == answered ->
		forget_response(); send_to_primary();
		if
		:: BLOCK_IS(opening) -> end_block()
#ifdef DECLINED_POSITION
		:: BLOCK_IS(away) -> block_position = replayed[0]
#endif
		:: else
		fi }

	/* On the primary. */
	:: atomic { stage[S] == idle -> begin_request(); send_to_primary() }
	:: atomic { stage[S] == sent && HAS_LINK && !HIDES_COMMIT && !has_exclusive_lock && !BLOCK_IS(away) ->
		respond(shows); report_position(S); wanted = 0;
		has_shared_lock = has_shared_lock || BLOCK_IS(home);
#ifdef STATE
		if
		:: setting = !setting; has_new_setting = true
		:: skip
		fi
#endif
	   }

	/* A cancel request or statement_timeout ends the wait. */
	:: atomic { stage[S] == sent && HAS_LINK && HIDES_COMMIT && !BLOCK_IS(away) ->
#ifndef CANCELLED_WAIT
		told = 0;
#endif
		report_position(S); wanted = 0; owed = 0; stage[S] = idle }

	/* The link is lost.  The replay of a block is the subject of replay.pml, so here the block fails. */
	:: atomic { stage[S] == sent || (stage[S] == idle && !HAS_LINK) ->
#ifndef ANY_PRIMARY
		if
		:: S == 0 -> end_block()
		:: else
		fi;
#endif
#ifndef LOST_WAIT
		told = 0;
#endif
		if
		:: HAS_HISTORY ->
			link[S] = TIMELINE(wal_end); report_position(S);
			if
			:: stage[S] == sent -> send_to_primary()
			:: else
			fi
		:: else -> forget_response(); owed = 0; stage[S] = ended
		fi }

#ifdef BLOCKS
	/* The handover.  A block that fails with 40001 shows nothing more. */
	:: atomic { stage[S] == sent && BLOCK_IS(away) && HAS_LINK && !HIDES_COMMIT && !has_exclusive_lock ->
		if
		:: WAS_LOCKED -> end_block(); wanted = 0; owed = 0; stage[S] = idle
		:: else -> block = home; block_position = 0; block_replica = NOWHERE;
#ifndef NO_RELOCK
			has_shared_lock = true
#endif
		fi }
	:: atomic { stage[S] == idle && (BLOCK_IS(away) || BLOCK_IS(home)) -> end_block() }
#endif
	od
}

/* ---- the cluster ---- */

/* The record of a lock ends a block that has the table on this replica.  Until then, replay waits. */
inline replay(r)
{
	IN_HISTORY(replayed[r]) && replayed[r] < wal_end ->
	replayed[r] = FOLLOWING(replayed[r]); replica_shows[r] = wal[LSN(replayed[r])];
	block_replica = (block_replica == r && (replica_shows[r] & LOCKED) != 0 -> NOWHERE : block_replica)
}

/* The replicas need not be voters.  One that has replayed discarded WAL stays on the first timeline. */
active proctype cluster()
{
	byte		i;

end:
	do
	:: atomic { quorum < wal_end -> quorum++ }
	:: atomic { replay(0) }
	:: atomic { replay(REPLICAS - 1) }
#ifdef FAILOVER
	:: atomic { wal_end < NEXT ->
		switch_point = quorum;
		do
		:: switch_point < wal_end -> switch_point++
		:: break
		od;
		shows = wal[switch_point] & ~LOCKED; discarded = (wal[wal_end] | exclusive) & ~LOCKED & ~shows;
		for (i : switch_point + 1 .. wal_end) { wal[i] = 0 }
		for (i : 0 .. WRITES - 1) { writer_stage[i] = (writer_stage[i] == idle -> idle : done) }
		wal_end = NEXT + switch_point; append(shows); quorum = wal_end;
		i = 0; unconfirmed = 0; committing = 0; logged = 0; logged_lsn = 0; logged_table = false;
		has_exclusive_lock = false; has_shared_lock = false }
#endif
	od
}
