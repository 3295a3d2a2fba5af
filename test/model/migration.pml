/*
 * migration.pml
 *		Model of the commits of a primary that is adopted, and whose cluster is dissolved (I21).
 *
 * The primary begins with a synchronous standby and may crash at any step.  The operator runs one
 * statement at a time, only after the previous membership change has closed, and may change direction.
 * protocol.pml covers the quorum during such a change.  Every acknowledged commit must be on a standby.
 * Rules that can be removed:
 *	LATE_LIST		the cluster is created before the list of standbys is stored
 *	VOLATILE_LIST	the list is not on disk
 *	WITNESS_COUNTS	a witness without a vote confirms commits
 *	SEPARATE_COUNT	the quorum and the wait are computed from different sets of voters
 *	UNCHECKED_LEAVE	a standby leaves although the primary has no list
 *	LATE_SETTING	the primary leaves before it sets synchronous_standby_names
 */
#define MAX_VOTERS	3

bool		member;				/* the primary belongs to a cluster */
bool		setting = true;		/* synchronous_standby_names, which a member ignores */
byte		voters;
bool		change_open;		/* until the streamer has counted with the new voters (I13) */
bool		list;				/* commits wait for a standby while there is a single voter */
byte		fewest;				/* the least number of voters since then */
bool		stored_list;
byte		stored_fewest;

/* The commit that is waiting. */
bool		on_standby;
bool		on_witness;
bool		has_quorum;

/* The statement that the operator is running. */
mtype = { none, adopt, standby_leaves, primary_leaves };
mtype		statement = none;

#define READY		(statement == none && !change_open)

#ifdef WITNESS_COUNTS
#define CONFIRMED	(on_standby || on_witness)
#else
#define CONFIRMED	on_standby
#endif

#ifdef SEPARATE_COUNT
#define QUORUM		has_quorum
#else
#define QUORUM		(voters == 1 || on_standby)
#endif

#ifdef UNCHECKED_LEAVE
#define MAY_LEAVE	true
#else
#define MAY_LEAVE	list
#endif

inline store(present, number)
{
	list = present;
	fewest = number;
#ifndef VOLATILE_LIST
	stored_list = present;
	stored_fewest = number
#endif
}

inline acknowledge()
{
	assert(on_standby);
	on_standby = false;
	on_witness = false;
	has_quorum = false
}

active proctype primary()
{
end:
	do
	:: on_standby = true
	:: on_witness = true
	:: atomic { member -> has_quorum = (voters == 1 || on_standby) }
	:: atomic { !member && (!setting || on_standby) -> acknowledge() }

	/* The streamer: core/wal/standby_wait.c, then the release. */
	:: atomic {
			member ->
			change_open = false;
			if
			:: list && voters > fewest -> store(false, 0)
			:: list && voters <= fewest -> fewest = voters
			:: else
			fi;
			if
			:: QUORUM && (!list || voters > 1 || CONFIRMED) -> acknowledge()
			:: else
			fi
		}

	/* A crash. */
	:: atomic { list = stored_list; fewest = stored_fewest; has_quorum = false; statement = none }
	od
}

active proctype operator()
{
end:
	do
	:: atomic {
			READY && !member ->
#ifndef LATE_LIST
			store(true, 1);
#endif
			statement = adopt
		}
	:: atomic { statement == adopt && !member -> member = true; voters = 1 }
	:: atomic {
			statement == adopt && member ->
#ifdef LATE_LIST
			store(true, 1);
#endif
			statement = none
		}

	/* The documentation says to delete the old setting. */
	:: atomic { READY && member -> setting = false }
	:: atomic { READY && member && voters < MAX_VOTERS -> voters++; change_open = true }

	/* quantadb_dissolve() */
	:: atomic { READY && member && voters > 1 -> store(true, voters) }
	:: atomic { READY && member && voters > 1 && MAY_LEAVE -> statement = standby_leaves }
	:: atomic { statement == standby_leaves -> voters--; change_open = true; statement = none }
	:: atomic {
			READY && member && voters == 1 ->
#ifndef LATE_SETTING
			setting = setting || list;
#endif
			statement = primary_leaves
		}
	:: atomic { statement == primary_leaves && member -> member = false }
	:: atomic { statement == primary_leaves && !member -> setting = true; statement = none }
	od
}
