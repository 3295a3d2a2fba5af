/*-------------------------------------------------------------------------
 *
 * rules.h
 *		The rules that keep the invariants, by name.
 *
 * The simulator (test/sim) takes one of them out at a time and must then find
 * a violation; that shows that the rule is needed and that the simulator
 * looks.  The server is built without the switches: there a rule is just its
 * condition.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_RULES_H
#define QDB_CORE_RULES_H

#include <stdbool.h>

typedef enum QdbRule
{
	QDB_RULE_LAST_EPOCH,		/* I6: reports compare the epoch of the last
								 * byte first */
	QDB_RULE_MAXIMUM,			/* I6: nobody is seated below another report */
	QDB_RULE_REPORT_MAJORITY,	/* I6: a majority has reported */
	QDB_RULE_FLOOR,				/* I29: a damaged voter reports what it had */
	QDB_RULE_LOST_FLOOR,		/* I29: without its floor, a voter's report
								 * proves nothing */
	QDB_RULE_KNOWN_COMMIT,		/* I30: no node is elected below a commit that
								 * a member has heard of */
	QDB_RULE_NAMED_BOOT,		/* I1: the seat belongs to one boot */
	QDB_RULE_OWN_START,			/* a promotion that ended early can be gone on
								 * from */
	QDB_RULE_NO_BARE_DONATION,	/* but its timeline is not donated */
	QDB_RULE_GATE,				/* I8: the epoch record is on a quorum first */
	QDB_RULE_BOTH_NUMBERS,		/* I13: an open change needs both majorities */
	QDB_RULE_ONE_CHANGE,		/* I13: one change at a time */
	QDB_RULE_ACK_NAMES,			/* I5: an ack of another epoch or connection */
	QDB_RULE_NEVER_BACK,		/* I5: the quorum LSN and its membership */
	QDB_RULE_OWN_FLUSH,			/* I4: nothing counts past the primary's own
								 * flush */
	QDB_RULE_OWN_NUMBERS,		/* I13: no counting by a later epoch's state */
	QDB_RULE_TAKE_WAL,			/* I2: only under the promised epoch */
	QDB_RULE_PROMOTING,			/* I3: a superseded promotion is ended first */
	QDB_RULE_LEASE_WAIT,		/* I9: no report while a grant lives */
	QDB_RULE_LEASE_RESTART,		/* I9: also for grants that were forgotten */
	QDB_RULE_LEASE_DRIFT,		/* I9: two clocks do not run alike */
	QDB_RULE_LEASES_OVER,		/* I9: the wait after a sleep is skipped only
								 * if no lease was valid */
	QDB_RULE_RECORD_ONCE,		/* I9: and only by the first coordinator */
	QDB_RULE_RECORD_NEXT_BOOT,	/* I9: of the next boot */
	QDB_RULE_WITNESS_NO_PRIMARY,	/* I7: who has no tables is never primary */
	QDB_RULE_WITNESS_BEGIN,		/* I5: it begins anew where all voters have
								 * WAL */
	QDB_RULE_LEARNER_WAIT,		/* I38: the wait outlasts the learner's stream */
	QDB_RULE_ROUTER_NO_VOTE,	/* I11: a router member never becomes a voter */
	QDB_RULE_REPLACE_NO_VOTE,	/* I16: a replacement does not inherit a vote */
	QDB_RULE_ONE_REPLACEMENT,	/* I13: one voter is replaced at a time */
	QDB_RULE_GIVE_BEFORE_TAKE,	/* I13: no vote is taken until all listed
								 * servers have one */
	QDB_RULE_SWAP_OLD_MAJORITY, /* I13: a region keeps its majority until the
								 * primary has left it */
	QDB_RULE_SWAP_LIVE_MAJORITY,	/* I13: a swap leaves a majority that runs */
	QDB_RULE_SWAP_GIVES_VOTES,	/* I13: only the swap gives votes meanwhile */
	QDB_RULE_SWAP_OVER_LIST,	/* I13: quantadb.voters does not undo a swap */
	QDB_RULE_RAFT_MARK,			/* I31: a log that ends before its mark has
								 * lost entries */
	QDB_RULE_RAFT_PROMISE,		/* I31: so has one that is behind the promise */
	QDB_RULE_RAFT_TERM,			/* I31: the later copy of the term counts */
	QDB_RULE_RAFT_NO_VOTE,		/* I31: no vote for less than was lost */
	QDB_RULE_RAFT_NO_CANDIDATE, /* I31: no candidacy before the repair */
	QDB_RULE_RAFT_NO_ACK,		/* I31: a node that has forgotten its term
								 * does not help to commit */
	QDB_RULE_DURABLE_CHANGE,	/* liveness: the leader syncs a change of
								 * Raft's configuration before it sends it */
	QDB_RULE_CLONE_UNOPENED,	/* liveness: a voter may be cloned from a
								 * primary that is not open yet */
	QDB_RULE_CLONE_NEEDED,		/* liveness: a voter's clone does not wait for
								 * a quorum that needs this voter */
	QDB_RULE_CLONE_WAIT,		/* liveness: no new election while the voter
								 * that is needed is being cloned */
	QDB_RULE_RECEIVE_AHEAD,		/* I33: a voter streams before it has replayed
								 * its WAL */
	QDB_RULE_EARLY_SCAN,		/* I33: and before it is consistent */
	QDB_RULE_FASTEST,			/* liveness: who has replayed most is elected */
	QDB_RULE_SPARE_DRAINED,		/* liveness: a drained node is not elected if
								 * another can be */
	QDB_RULE_DRAINED_LAST,		/* liveness: but it is if no other can */
	QDB_RULE_REPLACE_FENCED,	/* liveness: a primary that stays fenced is
								 * replaced, although the leader hears it */
	QDB_RULE_TWICE_UNOPENED,	/* liveness: a winner that twice found no
								 * quorum stands back, even after a restart */
	QDB_RULE_CA_KEY,			/* liveness: every majority of the voters has
								 * the CA's key */
	QDB_RULE_EVERY_PROMISE,		/* I17: every listed server has promised, not
								 * just a majority */
	QDB_RULE_MEMBER_VETO,		/* I17: a member makes no promise */
	QDB_RULE_DATA_VETO,			/* I17: a server with data is not overwritten */
	QDB_RULE_PERMISSION,		/* I17: no empty cluster without a permission */
	QDB_RULE_LAST_ROUND,		/* I17: no creation under a superseded round */
	QDB_RULE_FORMING,			/* I17: no writes while the cluster is forming */
	QDB_RULE_EVERY_VOTER,		/* I17: it is forming until every listed
								 * server votes, not just a majority */
	QDB_RULE_EVERY_SURVIVOR,	/* I18: every data node of the region has
								 * answered, not just a majority */
	QDB_RULE_ONE_CANDIDATE,		/* I18: a candidate that answers gives up */
	QDB_RULE_THIS_SURVEY,		/* I18: answers to earlier surveys are ignored */
	QDB_RULE_MOST_WAL,			/* I18: the founder has the most WAL */
	QDB_RULE_NOTICE_CLUSTER,	/* I18: a notice names the cluster it ends */
	QDB_RULE_NOTICE_ISSUER,		/* I18: a removed member cannot issue one */
	QDB_RULE_NOTICE_KEY,		/* I18: the sender has the issuer's key */
	QDB_RULE_NOTICE_TIMELINES,	/* I1: a node whose timelines the successor
								 * may reuse does not follow it */
	QDB_RULE_CONFIG_MAJORITY,	/* I20: a majority has stored a configuration
								 * before it is committed */
	QDB_RULE_CONFIG_INSTALLED,	/* I20: no promotion before it is installed */
	QDB_RULE_ONE_TURN,			/* I20: one member has the turn at a time */
	QDB_RULE_ALL_WORKING,		/* I20: no member stops while another is known
								 * to be down */
	QDB_RULE_NEW_START,			/* I20: only a new postmaster finishes a turn */
	QDB_RULE_KEPT_TURN,			/* I20: a cancellation does not take the turn
								 * away */
	QDB_RULE_PRIMARY_NO_TURN,	/* I20: the primary never has the turn */
	QDB_RULE_EXCLUSION,			/* I24: only the listed pairs overlap */
	QDB_RULE_SETTLED,			/* I24: the leader has applied its whole log */
	QDB_NCORE_RULES
} QdbRule;

/* The rules of core/multimaster/row_version.c, which test/unit/test_row_version.c removes. */
typedef enum QdbMergeRule
{
	QDB_MERGE_CLOCK_ABOVE,		/* a write's clock exceeds all that it has
								 * seen */
	QDB_MERGE_GREATEST_WINS,	/* the greatest write wins, not the last to
								 * arrive */
	QDB_MERGE_REGION_BREAKS_TIE,	/* equal clocks are ordered by region */
	QDB_MERGE_KEEP_DELETED,		/* a deleted row keeps its version */
	QDB_MERGE_VECTOR,			/* the vector tells concurrent writes from
								 * later ones */
	QDB_MERGE_REGION_TOTALS,	/* each region's increments are merged
								 * separately */
	QDB_NMERGE_RULES
} QdbMergeRule;

/* Its further rules for a table in which deletes win. */
typedef enum QdbDeleteRule
{
	QDB_DELETE_WINS = QDB_NMERGE_RULES, /* a row loses against a delete that
										 * it has not seen */
	QDB_DELETE_ALL_KEPT,		/* a merge keeps the deletes of the loser too */
	QDB_DELETE_BOTH_LOSE,		/* two rows lose if each has missed a delete */
	QDB_DELETE_BOTH_REPORTED,	/* both are reported then */
	QDB_DELETE_NAMED_WINNER,	/* the greatest entry need not be the winner */
	QDB_NROW_VERSION_RULES
} QdbDeleteRule;

/* The rules of core/link/callers.c (I19), which test/unit/test_callers.c removes. */
typedef enum QdbCallerRule
{
	QDB_CALLER_RULE_PRIMARY,	/* only a primary prepares and rolls back */
	QDB_CALLER_RULE_REFUSE_OLDER,	/* an older epoch does neither */
	QDB_CALLER_RULE_RECORD_FIRST,	/* an epoch is recorded before it acts */
	QDB_CALLER_RULE_NEVER_BACK, /* a late proposal does not lower it */
	QDB_NCALLER_RULES
} QdbCallerRule;

#ifdef QDB_RULE_SWITCHES
extern bool qdb_rule_off[];
#define QDB_KEEPS(rule, condition)	(!qdb_rule_off[rule] && (condition))
#else
#define QDB_KEEPS(rule, condition)	(condition)
#endif

#endif							/* QDB_CORE_RULES_H */
