/*-------------------------------------------------------------------------
 *
 * founding.h
 *		Decide which server creates the cluster, and which servers join it.
 *
 * Every server that has quantadb.voters and is not a member asks all listed
 * servers to describe themselves, and passes the answers to qdb_plan_bootstrap().
 * The following rules ensure that a cluster is never created twice (I17).
 *
 * - A server creates the cluster only if every listed server, including itself,
 *   has durably promised it so in the same numbered round.  No answer is never
 *   taken for a promise.
 * - A server promises only if it is not a member, has the same list, has not
 *   promised a later round, and has no data that the founder would overwrite.
 * - The new cluster is "forming", and acknowledges no writes of clients, until
 *   every listed server is a voter in it.  A member that sees this records it
 *   in the replicated state, because the list can change before the others do.
 *
 * Blank servers cannot tell a first start from the loss of all disks.  So they
 * create a cluster only if one of them has a permission, which is a file in its
 * data directory and is therefore lost with the data.
 *
 * The promises prevent a second creation unless a disk is lost or one name leads
 * to two servers.  Forming covers those cases: a data directory belongs to
 * one cluster, so a single name that keeps its disk is enough to hold one of two
 * clusters back.  A promise does not restrict which cluster a server joins,
 * because a round that never completes would then block the cluster forever.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_BOOTSTRAP_FOUNDING_H
#define QDB_CORE_BOOTSTRAP_FOUNDING_H

#include "core/bootstrap/voter_list.h"

/* Ends the reason for waiting if a cluster loses its majority while it is forming. */
#define QDB_FORMING_REMEDY \
	"if a voter has lost its data, run quantadb_recover() on the member with the most WAL " \
	"and empty the other data directories"

/* The permission to create a cluster without data. */
#define QDB_CREATE_SIGNAL_FILE	"create_cluster.signal"

/* quantadb.found */
typedef enum QdbFoundPolicy
{
	QDB_FOUND_AUTO,				/* from one server's data, or with a permission */
	QDB_FOUND_COPY,				/* also if all are copies of one cluster */
	QDB_FOUND_NEVER
} QdbFoundPolicy;

/* What a data directory contains.  The numbers are sent between servers. */
typedef enum QdbDirectoryKind
{
	QDB_DIRECTORY_UNKNOWN = 0,	/* no valid answer */
	QDB_DIRECTORY_BLANK = 1,	/* only what initdb created */
	QDB_DIRECTORY_DATA = 2,		/* user data, and not a member */
	QDB_DIRECTORY_COPY = 3,		/* a copy of a member's directory */
	QDB_DIRECTORY_MEMBER = 4,	/* a member, or about to become one */
	QDB_DIRECTORY_REMOVED = 5	/* a member that was removed */
} QdbDirectoryKind;

/* One attempt to create the cluster. */
typedef struct QdbRound
{
	uint64_t	number;			/* 0: none */
	uint64_t	founder;		/* random, chosen for this attempt */
} QdbRound;

/* What a server says about itself. */
typedef struct QdbDirectory
{
	uint8_t		kind;			/* QdbDirectoryKind */
	uint8_t		policy;			/* QdbFoundPolicy */
	uint64_t	start;			/* random, identifies the running server */
	uint64_t	list;			/* qdb_voters_digest() */

	/*
	 * The address that it advertises.  The host is empty until it knows.  An
	 * answer counts only for the entry with this address, because an outdated
	 * DNS record can lead to another server.
	 */
	QdbAddress	address;
	bool		address_configured; /* by quantadb.advertise_host */

	/* The last promise.  A member has one until it sees QdbState.formed. */
	QdbRound	promised;

	/*
	 * For a copy or a removed member, its former cluster; for a member, its
	 * cluster.  Data has one only if it is a standby that was restored from
	 * that cluster's backups.
	 */
	char		cluster_id[QDB_CLUSTER_ID_SIZE];

	/* Of the data; for a member, of its cluster.  0 if it has none yet. */
	uint64_t	system_identifier;

	/* For a copy, the timeline that owns the last byte of its WAL, and that position. */
	uint32_t	timeline;
	uint64_t	end_lsn;

	/* A member that can admit others now. */
	bool		admits;

	/* A blank server that has QDB_CREATE_SIGNAL_FILE. */
	bool		permits;

	/* For a member, the cluster from whose copies its cluster was created, or empty. */
	char		parent_id[QDB_CLUSTER_ID_SIZE];
} QdbDirectory;

typedef enum QdbBootstrapStep
{
	QDB_BOOTSTRAP_WAIT,			/* for the reason in why */
	QDB_BOOTSTRAP_FOUND,		/* collect promises for round, then create the
								 * cluster */
	QDB_BOOTSTRAP_JOIN			/* join through the entry in "through" */
} QdbBootstrapStep;

typedef struct QdbBootstrapPlan
{
	QdbBootstrapStep step;
	int			own_entry;		/* this server's position in the list, or -1 */
	int			through;
	int			silent;			/* WAIT: the entry whose answer is awaited, or -1 */
	uint8_t		role;			/* JOIN: QDB_ROLE_VOTER or QDB_ROLE_WITNESS if
								 * listed, else QDB_ROLE_REPLICA */

	/*
	 * FOUND: the round to propose; the caller sets its founder.  JOIN: the
	 * round of a forming cluster, and number 0 otherwise; the caller durably
	 * replaces its promise with it before it joins.
	 */
	QdbRound	round;

	/*
	 * No listed server has data, and this one is to create the cluster.  The
	 * step is FOUND if there is a permission, and otherwise WAIT.
	 */
	bool		all_blank;
	char		why[QDB_REASON_SIZE];
} QdbBootstrapPlan;

/*
 * answers has one element for each entry of the list.  If self has no address
 * yet and the plan has an own_entry, the caller adopts that entry's address.
 */
extern void qdb_plan_bootstrap(const QdbVoters *voters, const QdbDirectory *self,
							   const QdbDirectory *answers, QdbBootstrapPlan *plan);

/*
 * May this server promise the round to that founder, which can be the server
 * itself?  If so, the caller stores the round durably before it answers.  The
 * host of a witness counts as blank, because its data is kept.
 */
extern bool qdb_may_promise(const QdbDirectory *self, const QdbDirectory *founder, const QdbRound *round);

/*
 * May this server create the cluster?  answers are the listed servers' answers
 * to the request for a promise.  If so, the server must count as a member before
 * it answers another request.
 */
extern bool qdb_may_found(const QdbVoters *voters, const QdbDirectory *self,
						  const QdbDirectory *answers, const QdbRound *round);

/* Must a member that has stored this round still refuse writes? */
extern bool qdb_is_forming(const QdbRound *round, const QdbState *state);

/*
 * May a member with this list propose QDB_CMD_FORMED?  Sets *missing to an entry
 * that is not a voter yet, or to -1.
 */
extern bool qdb_may_end_forming(const QdbVoters *voters, const QdbState *state, int *missing);

#endif							/* QDB_CORE_BOOTSTRAP_FOUNDING_H */
