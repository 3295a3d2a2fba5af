/*
 * declared_migration.pml
 *		Model of a declared migration of one table that three regions write.
 *
 * The model follows one write, which any region can make at any time.  Region 0 is the home of the
 * schema.  BEGIN fences the peers, drains all regions, and appends an entry to the log.  The table is
 * then rebuilt from the home's rows, and only the home writes it until the entry of END.  The log
 * has up to ENTRIES entries.  Each of these events can be allowed to happen once:
 *	LOSS=r			region r is lost, and the others remove it
 *	RESTORE=r		region r returns to a backup from before the other events
 *	GAP				two regions lose their slots
 *	SPLIT=r			region r removes peers that still run
 *	FORCE			the home is forced to move although it runs; that is always allowed if it does not
 *
 * The write stays in a region that is not lost, or is reported, unless a loss or a restore takes
 * its only copy, or its author after that has added a stray.  A stray records that a region may have
 * written without an entry.  No reader sees an emptied table.  Regions that accept writes agree once
 * their messages have arrived.  One event other than a split makes no region refuse an entry.
 *
 * Rules that can be removed:
 *	NO_FENCE			a fence refuses nothing
 *	NO_DRAIN			BEGIN does not wait for the changes in transit
 *	OTHER_PEERS			it does not need all regions to have the same peers
 *	LATE_STRAYS			it reads a region's strays at its commit, and not when it sets the fence
 *	NO_SLOT_WAIT		a new slot does not wait for an open BEGIN
 *	OLD_ROWS			a row of an earlier time is applied
 *	NO_HOLD				a row of a later time is ignored
 *	EARLY_LIFT			the fence of a removed home ends before the logs have been compared
 *	EARLY_BEGIN			BEGIN fences a region that may yet add a stray for an earlier fence
 *	NO_STRAY			a fence that ends without its entry adds no stray
 *	NO_RESTORED_STRAY	a restored region that removes a peer adds none
 *	NO_LIST				an entry is applied in a region that it does not list
 *	NO_EMPTYING			a region keeps its rows when it fetches an entry
 *	DUE_COPY_IGNORED	or when an entry arrives while a copy is due
 *	EMPTY_READS			an emptied table can be read
 *	EMPTY_SOURCE		it can be the source of a copy
 *	EMPTY_LOG			an entry is fetched from a region that is emptied itself
 *	NO_SECOND_EXCHANGE	what only some regions have of a removed or restored one stays there
 *	EARLY_END			a new home ends a migration without repeating BEGIN
 *	EARLY_WRITE			it writes rows before that
 *	DEPOSED_ENTRY		a streamed entry of a deposed home is applied
 */
#ifndef ENTRIES
#define ENTRIES	3
#endif

#if defined(LOSS) + defined(RESTORE) + defined(GAP) + defined(FORCE) > 1 || defined(SPLIT)
#define MAY_REFUSE	true
#else
#define MAY_REFUSE	false
#endif
#ifndef SPLIT
#define SPLIT	3
#endif

mtype = { lost, refused, idle, fenced, drained };

/* Entry 0 is the start of the log.  The sets are masks of regions. */
typedef Entry
{
	bool		begins;
	byte		number;
	byte		previous;
	byte		origin;
	bool		era;
	bool		has;			/* the rebuilt table has the write */
	byte		listed;
	byte		transit			/* the regions that it is being streamed to */
}

typedef Region
{
	mtype		out;			/* lost, refused or 0 */
	bool		has;
	byte		last;
	bool		era;			/* it knows of the forced move */
	byte		peers = 7;		/* with itself */
	byte		fences;			/* a mask of the entries that will end them */
	byte		tokens;			/* the fences that it has set in others */
	byte		orphans;		/* the fences that no entry or abort may ever end */
	bool		blind;			/* it was restored, and can lack the fence of a removed peer */
	byte		strays;
	bool		emptied;
	bool		hollow;			/* what "emptied" is meant to know */
	bool		copy_due;
	bool		restored;
	byte		awaits			/* writes wait for an exchange with these */
}

Entry		log[ENTRIES + 1];
Region		region[3];
byte		entries;
byte		counted[3 * (ENTRIES + 1)];		/* how many strays each entry lists for each region */

/* A pair is indexed by the third region. */
bool		broken[3];
bool		exchange_due[3];

mtype		step = idle;		/* of the open BEGIN */
byte		opener, token, members, seen[3];
bool		moved;
byte		new_home;

bool		written, owed, reported, by_home;
byte		author, since, transit;

bool		had_loss, had_gap, had_restore, has_backup, backup_has;
byte		backup_last, backup_fences;
hidden byte	i;

#define BIT(r)			(1 << (r))
#define PAIR(a, b)		(3 - (a) - (b))
#define R(r)			region[r]
#define UP(r)			(R(r).out == 0)
#define KNOWS(a, b)		(R(a).peers & BIT(b))
#define LINKED(a, b)	(!broken[PAIR(a, b)] && UP(a) && UP(b))
#define POSITION(r)		log[R(r).last].number
#define MIGRATES(r)		log[R(r).last].begins
#define HOME(r)			(R(r).era -> new_home : 0)
#define OPENS(r)		(step != idle && opener == r)
#define SETTLED(r)		(UP(r) && !R(r).emptied && !R(r).copy_due && !R(r).awaits && !R(r).blind && !OPENS(r))
#define IS_HOME(r)		(HOME(r) == r && (R(r).era || !R(r).restored))
#define HAS_BEGUN(r)	(log[R(r).last].origin == r && log[R(r).last].era == R(r).era)
#define KEEPS(r)		(R(r).out != lost && R(r).has)
#define KEPT			(KEEPS(0) || KEEPS(1) || KEEPS(2))
#define TOKEN			BIT(token)
#define BROKEN			(broken[0] || broken[1] || broken[2])
#define MEMBER(r)		(members & BIT(r))

#ifdef NO_FENCE
#define FENCED(r)		false
#else
#define FENCED(r)		R(r).fences
#endif
#ifdef EARLY_WRITE
#define MAY_WRITE(r)	true
#else
#define MAY_WRITE(r)	HAS_BEGUN(r)
#endif
#ifdef EARLY_END
#define MAY_END(r)		true
#else
#define MAY_END(r)		HAS_BEGUN(r)
#endif
#ifdef OTHER_PEERS
#define SAME_PEERS(r)	true
#else
#define SAME_PEERS(r)	(R(r).peers == members)
#endif
#ifdef NO_DRAIN
#define ARRIVED			true
#else
#define ARRIVED			!(MEMBER(author) && (transit & members))
#endif
#ifdef NO_SLOT_WAIT
#define WAITS(a, b)		false
#else
#define WAITS(a, b)		(OPENS(a) || OPENS(b))
#endif
#ifdef EMPTY_SOURCE
#define IS_SOURCE(r)	true
#else
#define IS_SOURCE(r)	!R(r).emptied
#endif
#ifdef EMPTY_LOG
#define OFFERS(b, a)	(POSITION(b) > POSITION(a))
#else
#define OFFERS(b, a)	(POSITION(b) > POSITION(a) && !R(b).emptied)
#endif
#ifdef EARLY_LIFT
#define COMPARED(a, b)	true
#else
#define COMPARED(a, b)	(!KNOWS(a, b) || (R(b).out != lost && !OFFERS(b, a)))
#endif
#ifdef DEPOSED_ENTRY
#define CURRENT(r, e)	true
#else
#define CURRENT(r, e)	(log[e].era == R(r).era)
#endif
#ifdef EARLY_BEGIN
#define IS_CLEAR(a, b)	true
#else
#define IS_CLEAR(a, b)	(!(R(b).fences & ~R(a).tokens) && !R(b).orphans && !R(b).blind)
#endif
#ifdef EMPTY_READS
#define READS(r)		UP(r)
#else
#define READS(r)		(UP(r) && !R(r).emptied)
#endif

#define MISLEADS(r)		(READS(r) && R(r).hollow)
#define CAUGHT_UP(r)	(!MEMBER(r) || (UP(r) && SAME_PEERS(r) && POSITION(r) == POSITION(opener) && \
						 R(r).era == R(opener).era && !R(r).emptied && !R(r).copy_due && !R(r).awaits))
#define QUIET(a, b)		(!MEMBER(a) || !MEMBER(b) || (LINKED(a, b) && !exchange_due[PAIR(a, b)]))
#define ANSWERS(a, b)	(!KNOWS(a, b) || (LINKED(a, b) && IS_CLEAR(a, b)))

/* A write of a third region can have reached only one of two, but not one from before their last entry. */
#define AGREE(a, b)		(R(a).has == R(b).has || !SETTLED(a) || !SETTLED(b) || !LINKED(a, b) || MIGRATES(a) || \
						 R(a).last != R(b).last || transit || exchange_due[PAIR(a, b)] || \
						 (since >= POSITION(a) && (author == PAIR(a, b) || R(author).restored)))

inline check()
{
	assert(!owed || reported || KEPT);
	assert(AGREE(0, 1) && AGREE(0, 2) && AGREE(1, 2));
	assert(!MISLEADS(0) && !MISLEADS(1) && !MISLEADS(2));
	assert(MAY_REFUSE || (R(0).out != refused && R(1).out != refused && R(2).out != refused))
}

inline cut(a, b)
{
	broken[PAIR(a, b)] = true;
	exchange_due[PAIR(a, b)] = false;
	transit = transit & ~(author == a -> BIT(b) : (author == b -> BIT(a) : 0));
	for (i : 1 .. ENTRIES)
	{
		log[i].transit = log[i].transit & ~(log[i].origin == a -> BIT(b) : (log[i].origin == b -> BIT(a) : 0))
	};
	skip
}

inline close()
{
	step = idle;
	opener = 0;
	token = 0;
	members = 0;
	seen[0] = 0;
	seen[1] = 0;
	seen[2] = 0
}

/* The fences of an open BEGIN remain. */
inline fail(a, b, c)
{
	cut(a, b);
	cut(a, c);
	if
	:: OPENS(a) -> close()
	:: else
	fi;
	owed = owed && !(author == a && R(a).strays)
}

#define AUDIENCE(a, b, c)	((LINKED(a, b) -> BIT(b) : 0) | (LINKED(a, c) -> BIT(c) : 0))

inline append(a, b, c, e, is_begin)
{
	log[e].begins = is_begin;
	log[e].number = POSITION(a) + 1;
	log[e].previous = R(a).last;
	log[e].origin = a;
	log[e].era = R(a).era;
	log[e].has = is_begin && R(a).has;
	log[e].transit = AUDIENCE(a, b, c);
	R(a).last = e
}

inline exchange_again(a, b, c)
{
#ifndef NO_SECOND_EXCHANGE
	exchange_due[PAIR(a, b)] = !broken[PAIR(a, b)];
	exchange_due[PAIR(a, c)] = !broken[PAIR(a, c)];
#endif
	skip
}

#ifdef NO_LIST
#define LISTS(e, r)		true
#else
#define LISTS(e, r)		(log[e].listed & BIT(r))
#endif

inline apply(a, e, empties)
{
	log[e].transit = log[e].transit & ~BIT(a);
	if
	:: log[e].previous != R(a).last ||
	   (log[e].begins && !R(a).emptied && !(LISTS(e, a) && R(a).strays <= counted[3 * e + a])) ->
		R(a).out = refused
	:: else ->
		R(a).last = e;
		R(a).fences = R(a).fences & ~BIT(e);
		R(a).orphans = R(a).orphans & ~BIT(e);
		if
		:: empties || R(a).emptied ->
			R(a).has = false;
			R(a).emptied = true;
			R(a).hollow = true;
			R(a).copy_due = false;
			R(a).awaits = R(a).peers & ~BIT(a)
		:: else ->
			R(a).copy_due = false;
			R(a).has = (log[e].begins -> log[e].has : R(a).has)
		fi
	fi
}

#ifdef DUE_COPY_IGNORED
#define STREAM_EMPTIES(a)	false
#else
#define STREAM_EMPTIES(a)	R(a).copy_due
#endif
#ifdef NO_EMPTYING
#define FETCH_EMPTIES		false
#else
#define FETCH_EMPTIES		true
#endif

/* The entries and the rows of a home share one queue.  An entry waits for its predecessor. */
#define IS_NEXT(a, e)	((log[e].transit & BIT(a)) && log[e].number <= POSITION(a) + 1 && CURRENT(a, e) && \
						 !(by_home && (transit & BIT(a)) && author == log[e].origin && since < log[e].number))

#ifdef NO_HOLD
#define HELD(a)			(by_home && since > POSITION(a))
#else
#define HELD(a)			(since > POSITION(a))
#endif
#ifdef OLD_ROWS
#define IS_TIMELY(a)	(since <= POSITION(a))
#else
#define IS_TIMELY(a)	(since == POSITION(a))
#endif

hidden byte	wanted;

/* What region a does about one of the others. */
inline with_peer(a, b, c)
{
	if
	/* A region that has removed its peer can add it again, and then fetches too. */
	:: d_step {
		UP(a) && UP(b) && !OPENS(a) && OFFERS(b, a) && (KNOWS(a, b) || a == SPLIT) &&
		(BROKEN || had_gap || had_restore || moved) ->
		wanted = R(b).last;
		do
		:: log[wanted].number > POSITION(a) + 1 -> wanted = log[wanted].previous
		:: else -> break
		od;
		apply(a, wanted, FETCH_EMPTIES);
		check()
	}

	/* It learns of the forced move. */
	:: d_step {
		LINKED(a, b) && !OPENS(a) && R(b).era && !R(a).era ->
		R(a).era = true;
		R(a).copy_due = MIGRATES(a) && !R(a).emptied
	}

	/* It copies a home table from the home.  An emptied home copies from any peer. */
	:: d_step {
		LINKED(a, b) && MIGRATES(a) && POSITION(a) == POSITION(b) && R(a).era == R(b).era && IS_SOURCE(b) &&
		((IS_HOME(b) && (R(a).emptied || R(a).copy_due)) || (IS_HOME(a) && R(a).emptied)) ->
		reported = reported || (R(a).has && !R(b).has);
		R(a).has = R(b).has;
		R(a).hollow = R(b).hollow;
		R(a).emptied = false;
		R(a).copy_due = false;
		check()
	}

	/* The two exchange and merge their copies, which is void for a home table. */
	:: d_step {
		LINKED(a, b) && (exchange_due[c] || (R(a).awaits & BIT(b))) && POSITION(a) == POSITION(b) &&
		MIGRATES(a) == MIGRATES(b) && (MIGRATES(a) || IS_SOURCE(b)) ->
		exchange_due[c] = false;
		if
		:: !MIGRATES(a) ->
			R(a).has = R(a).has || R(b).has;
			R(b).has = R(a).has;
			R(a).hollow = R(a).hollow && R(b).hollow;
			R(a).emptied = false
		:: else
		fi;
		if
		:: R(a).awaits == BIT(b) && R(a).restored -> exchange_again(a, c, c)
		:: else
		fi;
		R(a).awaits = R(a).awaits & ~BIT(b);
		check()
	}

	/* They get new slots. */
	:: d_step {
		a < b && broken[c] && UP(a) && UP(b) && KNOWS(a, b) && KNOWS(b, a) && !WAITS(a, b) ->
		broken[c] = false;
		exchange_due[c] = true;
		R(a).copy_due = R(a).copy_due || (MIGRATES(a) && HOME(a) == b && !R(a).emptied);
		R(b).copy_due = R(b).copy_due || (MIGRATES(b) && HOME(b) == a && !R(b).emptied);
		R(a).orphans = R(a).orphans | (R(b).restored -> R(a).fences & R(b).tokens : 0);
		R(b).orphans = R(b).orphans | (R(a).restored -> R(b).fences & R(a).tokens : 0)
	}

	/* It removes the peer. */
	:: d_step {
		UP(a) && !OPENS(a) && KNOWS(a, b) && (R(b).out || a == SPLIT || (b == SPLIT && !KNOWS(b, a))) ->
		cut(a, b);
		R(a).peers = R(a).peers & ~BIT(b);
		R(a).orphans = R(a).orphans | (R(a).fences & R(b).tokens);
#ifdef NO_RESTORED_STRAY
		R(a).strays = R(a).strays + (KNOWS(a, c) -> 0 : 1);
#else
		R(a).blind = R(a).blind || (R(a).restored && R(a).awaits);
#endif
		R(a).awaits = R(a).awaits & ~BIT(b);
		exchange_again(a, c, c);
		check()
	}
#ifdef GAP
	:: d_step {
		a < b && !had_gap && LINKED(a, b) ->
		had_gap = true;
		cut(a, b)
	}
#endif
	fi
}

inline alone(a, b, c)
{
	if
	:: d_step {
		!written && SETTLED(a) && !FENCED(a) && (!MIGRATES(a) || (IS_HOME(a) && MAY_WRITE(a))) ->
		written = true;
		owed = true;
		author = a;
		since = POSITION(a);
		by_home = MIGRATES(a);
		transit = AUDIENCE(a, b, c);
		R(a).has = true
	}

	/* The write arrives.  One of a deposed home is reported. */
	:: d_step {
		UP(a) && (transit & BIT(a)) && !HELD(a) && !(OPENS(a) && step == drained) ->
		transit = transit & ~BIT(a);
		if
		:: by_home && HOME(a) != author -> reported = true
		:: else -> R(a).has = R(a).has || (IS_TIMELY(a) && !R(a).emptied)
		fi;
		check()
	}

	/* An entry arrives. */
	:: d_step {
		UP(a) && !OPENS(a) && (IS_NEXT(a, 1) || IS_NEXT(a, 2) || IS_NEXT(a, ENTRIES - 1) || IS_NEXT(a, ENTRIES)) ->
		wanted = 1;
		do
		:: !IS_NEXT(a, wanted) -> wanted++
		:: else -> break
		od;
		i = R(a).last;
		do
		:: log[i].number > log[wanted].number -> i = log[i].previous
		:: else -> break
		od;
		if
		:: i == wanted -> log[wanted].transit = log[wanted].transit & ~BIT(a)
		:: else -> apply(a, wanted, STREAM_EMPTIES(a))
		fi;
		check()
	}

	/* BEGIN sets the fences, drains, and commits or aborts. */
	:: d_step {
		step == idle && entries < ENTRIES && SETTLED(a) && IS_HOME(a) && !R(a).fences &&
		!(MIGRATES(a) && HAS_BEGUN(a)) && ANSWERS(a, b) && ANSWERS(a, c) ->
		step = fenced;
		opener = a;
		entries++;
		token = entries;
		members = R(a).peers;
		for (i : 0 .. 2)
		{
			seen[i] = R(i).strays;
			R(i).fences = R(i).fences | (MEMBER(i) && i != a -> TOKEN : 0)
		};
		R(a).tokens = R(a).tokens | TOKEN
	}
	:: d_step {
		OPENS(a) && step == fenced && ARRIVED && CAUGHT_UP(0) && CAUGHT_UP(1) && CAUGHT_UP(2) &&
		QUIET(0, 1) && QUIET(0, 2) && QUIET(1, 2) ->
		step = drained
	}
	:: d_step {
		OPENS(a) && step == drained ->
		append(a, b, c, token, true);
		log[token].listed = members;
		for (i : 0 .. 2)
		{
#ifdef LATE_STRAYS
			seen[i] = R(i).strays;
#endif
			counted[3 * token + i] = seen[i]
		};
		close();
		check()
	}
	:: d_step {
		OPENS(a) ->
		for (i : 0 .. 2)
		{
			R(i).fences = R(i).fences & ~TOKEN;
			R(i).orphans = R(i).orphans & ~TOKEN
		};
		R(a).tokens = R(a).tokens & ~TOKEN;
		backup_fences = backup_fences & ~TOKEN;
		entries = entries - (token == entries);
		close()
	}

	/* END */
	:: d_step {
		entries < ENTRIES && SETTLED(a) && IS_HOME(a) && MIGRATES(a) && MAY_END(a) ->
		entries++;
		append(a, b, c, entries, false);
		check()
	}

	/* It has compared its log with those of all peers, and lifts the fences that nobody else will. */
	:: d_step {
		UP(a) && (R(a).orphans || R(a).blind) && COMPARED(a, b) && COMPARED(a, c) ->
#ifdef NO_STRAY
		R(a).strays = R(a).strays + R(a).blind;
#else
		R(a).strays++;
#endif
		R(a).fences = R(a).fences & ~R(a).orphans;
		R(a).orphans = 0;
		R(a).blind = false;
		check()
	}

	/* The home is forced to move here. */
	:: d_step {
#ifndef FORCE
		(R(0).out || R(0).restored) &&
#endif
		!moved && UP(a) && (a != 0 || R(0).restored) ->
		moved = true;
		new_home = a;
		R(a).era = true;
		R(a).copy_due = false
	}
#ifdef LOSS
	:: d_step {
		a == LOSS && !had_loss ->
		had_loss = true;
		fail(a, b, c);
		R(a).out = lost;
		owed = owed && KEPT
	}
#endif
#ifdef RESTORE
	:: d_step {
		a == RESTORE && !has_backup && !had_restore && !had_gap && !moved && !BROKEN ->
		has_backup = true;
		backup_has = R(a).has;
		backup_last = R(a).last;
		backup_fences = R(a).fences
	}
	:: d_step {
		a == RESTORE && has_backup && UP(a) && !R(a).era ->
		had_restore = true;
		fail(a, b, c);
		R(a).has = backup_has;
		R(a).last = backup_last;
		R(a).fences = backup_fences;
		R(a).orphans = 0;
		R(a).peers = 7;
		R(a).strays = 0;
		R(a).emptied = false;
		R(a).hollow = false;
		R(a).copy_due = false;
		R(a).restored = true;
		R(a).awaits = 7 & ~BIT(a);
		has_backup = false;
		backup_has = false;
		backup_last = 0;
		backup_fences = 0;
		owed = owed && KEPT
	}
#endif
	:: with_peer(a, b, c)
	:: with_peer(a, c, b)
	fi
}

active proctype regions()
{
end:
	do
	:: alone(0, 1, 2)
	:: alone(1, 0, 2)
	:: alone(2, 0, 1)
	od
}
