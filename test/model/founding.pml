/*
 * founding.pml
 *		Model of the rules by which listed servers create a cluster (I17).
 *
 * Three names are listed.  Any server that is not a member may try to create the cluster at any
 * time, which covers every choice of a founder.  A request can be lost or delayed.
 * With ALL_LOST, it needs the permission on the last server's disk, which is used up when that server joins.
 * A member that sees enough votes records in the replicated state that its cluster has formed.
 * From then on every member may acknowledge writes, whatever it sees of the votes.
 *
 * Faults:
 *	TWIN			the first name leads to two servers, each with its own disk
 *	LOST			one disk of the first two names is emptied
 *	ALL_LOST		all disks are emptied at once, after a write
 *	DATA			the last server has data
 *
 * Rules that can be removed:
 *	MAJORITY_PROMISES, NO_MEMBER_VETO, NO_DATA_VETO, NO_ROUNDS, NO_FORMING, MAJORITY_VOTES, NO_PERMISSION
 */
#define NAMES		3
#define ROUNDS		3
#ifdef TWIN
#define SERVERS		4
#else
#define SERVERS		3
#endif
#define NAME(s)		((s) % NAMES)

#ifdef DATA
#define HAS_DATA(s)	((s) == 2)
#else
#define HAS_DATA(s)	false
#endif

#ifdef MAJORITY_PROMISES
#define PROMISES	2
#else
#define PROMISES	NAMES
#endif

#if defined(NO_FORMING)
#define COMPLETE(c)	true
#elif defined(MAJORITY_VOTES)
#define COMPLETE(c)	(votes[c] == 3 || votes[c] >= 5)
#else
#define COMPLETE(c)	(votes[c] == 7)
#endif

#ifdef NO_MEMBER_VETO
#define FREE(s)		true
#else
#define FREE(s)		(member[s] == 0)
#endif

#ifdef NO_DATA_VETO
#define KEEPS(s)	false
#else
#define KEEPS(s)	HAS_DATA(s)
#endif

#if defined(NO_PERMISSION) || !defined(ALL_LOST)
#define PERMITTED	true
#else
#define PERMITTED	(permission && member[2] == 0)
#endif

/* A cluster is identified by the round that created it. */
byte promised[SERVERS];
byte member[SERVERS];
byte votes[ROUNDS + 1];			/* one bit for each name */
bool formed[ROUNDS + 1];
byte rounds;
byte created;
byte writable;					/* the cluster that has acknowledged a write */
bool lost;
bool permission = true;

inline ask(s)
{
	if
#ifdef NO_ROUNDS
	:: FREE(s) && (!KEEPS(s) || s == self) ->
#else
	:: FREE(s) && (!KEEPS(s) || s == self) && round > promised[s] ->
#endif
		promised[s] = round;
		yes++
	:: skip
	fi
}

active [SERVERS] proctype server()
{
	byte self = _pid;
	byte round, yes, other;

end:
	do
	:: atomic { member[self] == 0 && rounds < ROUNDS && PERMITTED -> rounds++; round = rounds };
		atomic {
			if
			:: ask(0)
#ifdef TWIN
			:: ask(3)
#endif
			fi
		};
		atomic { ask(1) };
		atomic { ask(2) };
		atomic {
			if
#ifdef NO_ROUNDS
			:: yes >= PROMISES && member[self] == 0 ->
#else
			:: yes >= PROMISES && member[self] == 0 && promised[self] == round ->
#endif
				member[self] = round;
				votes[round] = 1 << NAME(self);
				created++;
#if !defined(TWIN) && !defined(LOST) && !defined(ALL_LOST)
				assert(created == 1)
#endif
			:: else
			fi;
			round = 0;
			yes = 0
		}
	:: atomic {
			member[self] == 0 && !KEEPS(self) && created > 0 ->
			select(other : 0 .. SERVERS - 1);
			if
			:: member[other] != 0 ->
				assert(!HAS_DATA(self));
				member[self] = member[other];
				votes[member[self]] = votes[member[self]] | 1 << NAME(self)
			:: else
			fi;
			other = 0
		}
	:: atomic { member[self] != 0 && COMPLETE(member[self]) -> formed[member[self]] = true }
	:: atomic {
			member[self] != 0 && formed[member[self]] ->
			assert(writable == 0 || writable == member[self]);
			writable = member[self]
		}
#ifdef LOST
	:: atomic { !lost && NAME(self) != 2 -> lost = true; member[self] = 0; promised[self] = 0 }
#endif
	od
}

#ifdef ALL_LOST
active proctype disaster()
{
	byte s;

end:
	atomic {
		writable != 0 ->
		for (s : 0 .. SERVERS - 1) { member[s] = 0; promised[s] = 0 };
		permission = false
	}
}
#endif
