/*-------------------------------------------------------------------------
 *
 * seen.h
 *		What the Kubernetes operator knows about one resource when it decides.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_OPERATOR_SEEN_H
#define QDB_CORE_OPERATOR_SEEN_H

#include <stdbool.h>
#include <stddef.h>

#define QDB_MAX_PODS			32
#define QDB_POD_NAME_SIZE		64
#define QDB_STATUS_TEXT_SIZE	768
#define QDB_SPEC_DIGEST_SIZE	33
#define QDB_CHART_DIGEST_SIZE	9
#define QDB_LABEL_SIZE			64
#define QDB_STATUS_ID_SIZE		40

/* A pod that runs, but has not been ready for this long, is not merely waiting for a failover. */
#define QDB_BROKEN_SECONDS		60

/* A pod is replaced after this time even if its drain is incomplete. */
#define QDB_DRAIN_SECONDS		QDB_BROKEN_SECONDS

/* A change that has taken no step for this long is blocked.  The members' own work may take longer. */
#define QDB_BLOCKED_SECONDS		120
#define QDB_BUSY_SECONDS		900

/* The rules that test/unit/test_operator_faults.c removes; see core/rules.h. */
typedef enum QdbOperatorRule
{
	QDB_OPERATOR_RULE_HOLD,		/* no change while a claim is being deleted */
	QDB_OPERATOR_RULE_AWAKE,	/* and no sleep */
	QDB_OPERATOR_RULE_GUARD,	/* the pods are told that a cluster exists */
	QDB_OPERATOR_RULE_REMEMBER, /* also while none of its members runs */
	QDB_OPERATOR_RULE_ONE_REQUEST,	/* a request gives up only one cluster */
	QDB_OPERATOR_RULE_NEW_SPEC, /* a new spec replaces a failed start or stop */
	QDB_OPERATOR_RULE_REAL_PODS,	/* pods that never ran need not be kept */
	QDB_OPERATOR_RULE_RECORD,	/* the others are recorded before Helm runs */
	QDB_OPERATOR_RULE_DEADLINE, /* no change is in progress for ever */
	QDB_NOPERATOR_RULES
} QdbOperatorRule;

/* What a revision of the Helm release was made from.  It is stored as a label of that revision. */
typedef struct QdbApplied
{
	char		spec[QDB_SPEC_DIGEST_SIZE];
	char		chart[QDB_CHART_DIGEST_SIZE];
	int			replicas;		/* if stopped, the pods that a start needs */
	bool		stopped;
	int			postgres;		/* major version of the spec's image */
	int			upgrade_from;	/* if not 0, the pods get the image with both
								 * versions, and are told to upgrade */
} QdbApplied;

typedef struct QdbWanted
{
	char		spec[QDB_SPEC_DIGEST_SIZE]; /* without the fields that need no
											 * check */
	char		chart[QDB_CHART_DIGEST_SIZE];
	char		replace_cluster[QDB_STATUS_ID_SIZE];
	int			voters;
	int			replicas;
	bool		witness;
	bool		stopped;
	bool		sleeps;
	bool		upgrade_image;
	bool		backup;			/* a request has no outcome yet */
	bool		switchover;		/* likewise */
} QdbWanted;

typedef struct QdbSeenRelease
{
	bool		exists;			/* a revision has succeeded */
	bool		known;			/* we made that one, so "applied" is valid */
	bool		dirty;			/* the objects may differ from it */
	bool		overtaken;		/* by a complete run whose revision is gone */
	bool		last_is_ours;	/* the last revision, whatever its outcome */
	bool		pending;		/* that one has not ended */
	bool		owned;			/* it and the objects belong to the resource */
	bool		doomed;			/* it belongs to a deleted resource */
	bool		completed;		/* the status says that nothing was left to do */
	int			last_replicas;	/* of the last revision, if that is ours */
	QdbApplied	applied;
} QdbSeenRelease;

typedef struct QdbSeenObjects
{
	bool		exists;			/* the StatefulSet with data */
	int			replicas;		/* in its spec */
	int			voters;			/* in the ConfigMap */
	bool		witness;		/* likewise */
	bool		guarded;		/* likewise: no pod creates an empty cluster */
	bool		witness_set;	/* its StatefulSet exists */
	bool		sleeps;
	bool		deleting;		/* any StatefulSet */
	bool		stale;			/* a controller has not seen the last change */
	bool		routers_ready;
	bool		password_lost;	/* the application's Secret lacks it */
	char		why_no_pod[QDB_STATUS_TEXT_SIZE / 2];
	int			claimed_pods;	/* 1 + the highest ordinal that has a claim */
	char		absent_replica[QDB_POD_NAME_SIZE];	/* has a claim, but is not
													 * among the pods */
	char		deleted_claim[QDB_POD_NAME_SIZE * 2];	/* goes with its pod */
	bool		router_scales;	/* has that right; read only in that case */
	char		unbound_claim[QDB_POD_NAME_SIZE * 2];	/* and made from an older
														 * template */
	char		large_claim[QDB_POD_NAME_SIZE * 2]; /* has yet to grow to a size
													 * that was taken back */
	char		small_claim[QDB_POD_NAME_SIZE * 2]; /* asks for less than its
													 * template */
	char		growing_claim[QDB_POD_NAME_SIZE * 2];	/* has less than it asks
														 * for */
} QdbSeenObjects;

typedef enum QdbCheckState
{
	QDB_CHECK_NONE,
	QDB_CHECK_OBSOLETE,			/* made for another spec or chart */
	QDB_CHECK_RUNNING,
	QDB_CHECK_BLOCKED,			/* cannot start, but Kubernetes keeps trying */
	QDB_CHECK_FAILED,
	QDB_CHECK_PASSED
} QdbCheckState;

typedef struct QdbImageCheck
{
	QdbCheckState state;
	int			postgres;		/* the version that passed */
	int			newest;			/* the highest version in the image */
	char		why[QDB_STATUS_TEXT_SIZE];
} QdbImageCheck;

typedef enum QdbPodData
{
	QDB_DATA_UNASKED,			/* nothing suggests that the voters are blank */
	QDB_DATA_UNKNOWN,
	QDB_DATA_BLANK,
	QDB_DATA_PRESENT
} QdbPodData;

typedef struct QdbSeenPod
{
	char		name[QDB_POD_NAME_SIZE];
	int			ordinal;
	bool		witness;
	bool		ready;			/* or its server is, and the pod is outdated */
	bool		sidecar_fails;	/* Kubernetes does not count it as ready */
	bool		running;
	bool		in_quorum;		/* it votes, and is the primary or streams */
	bool		terminating;
	bool		outdated;
	bool		found_no_data;	/* in its last attempt, and has not created an
								 * empty cluster */
	QdbPodData	data;			/* in its directory now */
	bool		drained;		/* by us or by a person */
	bool		vacated;		/* our drain is complete */
	int			unready_seconds;
	bool		notified;		/* of the files of the last run of Helm */
	bool		loaded;			/* has those files; needs a probe */
	bool		upgraded;		/* needs only the new major version */
	char		why[QDB_STATUS_TEXT_SIZE / 2];	/* it is not ready */
} QdbSeenPod;

/* What the members say. */
typedef struct QdbSeenCluster
{
	char		primary[QDB_POD_NAME_SIZE]; /* empty unless it accepts writes */
	char		id[QDB_STATUS_ID_SIZE];	/* likewise */
	char		last_id[QDB_STATUS_ID_SIZE];	/* in the status */
	int			postgres;		/* as last seen, or 0 */
	int			can_lose;
	bool		paused;
	int			voters;			/* with data, including learners */
	int			voter_pods;		/* 1 + the highest ordinal among them */
	bool		witness;
	bool		learners;
	int			in_quorum;		/* members, including the witness */
	char		why_not[QDB_STATUS_TEXT_SIZE / 3];
	char		drained_pod[QDB_POD_NAME_SIZE]; /* in the status: we have tried to
												 * drain it */
	bool		backing_up;		/* read only for a request */

	/* These are read only while an upgrade is applied. */
	bool		upgrading;		/* from its preparation to the switch */
	char		upgrade_error[QDB_STATUS_TEXT_SIZE];
	char		upgrade_wait[QDB_STATUS_TEXT_SIZE / 3];

	/* These need a probe, which runs a query in every ready pod with data. */
	bool		probed;
	bool		restarting;
	char		needs_restart[QDB_STATUS_TEXT_SIZE / 3];
	char		reload_error[QDB_STATUS_TEXT_SIZE / 3];
} QdbSeenCluster;

typedef enum QdbOperatorStep
{
	QDB_STEP_WAIT,
	QDB_STEP_PROBE,				/* and ask again */
	QDB_STEP_GUARD,				/* put qdb_needs_guard() into the ConfigMap */
	QDB_STEP_KEEP_AWAKE,		/* record "applied" as dirty, and then take
								 * the router's right to stop the pods */
	QDB_STEP_CLEAR_PENDING,		/* record "applied" as dirty, and then delete
								 * the pending revision */
	QDB_STEP_CHECK,
	QDB_STEP_DISCARD_CHECK,
	QDB_STEP_DETACH,			/* record it likewise, and then delete a
								 * StatefulSet without its pods */
	QDB_STEP_APPLY,				/* run Helm with the spec, but keep it from
								 * deleting the witness */
	QDB_STEP_REAPPLY,			/* run Helm with the release's own values; or
								 * first detach what differs from them */
	QDB_STEP_ADD_PODS,			/* the same, but its failure prevents no
								 * repair */
	QDB_STEP_OWN,
	QDB_STEP_DELETE_WITNESS,
	QDB_STEP_GROW_CLAIM,
	QDB_STEP_CANCEL_GROWTH,
	QDB_STEP_DRAIN_POD,			/* record it as drained_pod, and then try */
	QDB_STEP_UNDRAIN_POD,		/* and then delete that record */
	QDB_STEP_DELETE_POD,
	QDB_STEP_EVICT_POD,
	QDB_STEP_NOTIFY_POD,
	QDB_STEP_RESTART,			/* quantadb_restart() */
	QDB_STEP_COMPLETE,			/* set the passwords, run ALTER EXTENSION, and
								 * record the completion */
	QDB_STEP_BACKUP,			/* start the requested one, or record its end */
	QDB_STEP_SWITCHOVER,
	QDB_NSTEPS
} QdbOperatorStep;

typedef struct QdbSeen
{
	QdbWanted	wanted;
	QdbSeenRelease release;
	QdbSeenObjects objects;
	QdbImageCheck check;
	QdbImageCheck upgrade_check;
	bool		outgrown;		/* a StatefulSet has other claim templates
								 * than the checked spec */
	int			npods;			/* with data, and the witness */
	QdbSeenPod	pods[QDB_MAX_PODS];
	QdbSeenCluster cluster;
	bool		others_busy;	/* another resource is being changed */
	const char *failed[QDB_NSTEPS]; /* why a step is not to be repeated yet */
	bool		check_interrupted;	/* its failure says nothing about the spec */
	int			waited_seconds; /* since the change took its last step */
} QdbSeen;

#endif							/* QDB_CORE_OPERATOR_SEEN_H */
