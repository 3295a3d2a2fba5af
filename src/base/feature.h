/*-------------------------------------------------------------------------
 *
 * feature.h
 *		The interface through which the engine calls the features.
 *
 * The engine includes no header of a feature.  A feature defines one QdbFeature,
 * in its file feature.c, and has one line in QDB_FEATURES.  Its SQL functions
 * need no entry, because the server finds them by name.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BASE_FEATURE_H
#define QDB_BASE_FEATURE_H

#include "lib/stringinfo.h"

#include "core/state/state.h"

struct Port;
struct QdbProblemList;
struct QdbReportText;
struct QdbStatus;

typedef bool (*QdbXidTest) (TransactionId xid, bool is_multi, void *arg);

/* Each member can be NULL. */
typedef struct QdbFeature
{
	/* In the postmaster, in this order. */
	void		(*define_settings) (void);
	void		(*install) (void);	/* hooks and background workers */
	void		(*shmem_request) (void);
	void		(*shmem_startup) (void);	/* also in a crash restart */

	/* In the postmaster, possibly without shared memory: a rewind or clone is about to be applied. */
	void		(*before_resync) (void);

	/* Replaces install and the functions for shared memory in a server that pg_upgrade has started. */
	void		(*install_for_pg_upgrade) (void);

	/* In the postmaster, after define_settings.  Returns true in a trial start, which installs nothing. */
	bool		(*prepare_trial) (void);

	/* Called once, before install.  Unless they return NULL, sessions call these tables at their events. */
	const struct QdbSessionCallbacks *(*session_callbacks) (void);
	const struct QdbDistributed *(*distributed) (void);

	/* In a backend, when a client has logged in, including a replication client. */
	void		(*after_login) (const struct Port *port);

	/* The WAL records of a table access method (base/epoch_record.h). */
	const struct QdbTableRecords *table_records;

	/* In the coordinator (cluster/part.h). */
	const struct QdbCoordinatorPart *coordinator;

	/* In the streamer: where other members' requests go.  shmem_startup sets the variable (net/service.h). */
	struct QdbService *const *service;

	/* In the HTTP worker (http/http.h).  The last route has no path. */
	const struct QdbHttpRoute *routes;
	void		(*put_metrics) (StringInfo out, const struct QdbStatus *status);
	void		(*put_status) (StringInfo body);	/* keys of /cluster/status */

	/* In any process: adds redacted sections to this member's part of a bug report (core/report/text.h). */
	void		(*put_report) (struct QdbReportText *out, const struct QdbStatus *status);

	/* In the HTTP worker: does this token show that its holder can get a join token?  It can then read the status. */
	bool		(*knows_joiner) (const QdbTokenText *token);

	/*
	 * These add to the list of problems (core/problems/list.h).  The coordinator calls the first every second, for what
	 * only this node knows; it must not block.  The process that is asked calls the second, for what all members know.
	 */
	void		(*own_problems) (struct QdbProblemList *list);
	void		(*cluster_problems) (struct QdbProblemList *list, const struct QdbStatus *status);

	/* In any process; see the functions below. */
	bool		(*switchover_is_unsafe) (uint64 target, char why[QDB_REASON_SIZE]);
	int			(*member_differences) (uint64 member, char names[QDB_REASON_SIZE]);

	/* In any process; see unlogged/unlogged.h. */
	uint64		(*unlogged_generation) (void);

	/* In the resync worker of a server that joins, before it copies data.  It can wait.  Returns NULL or a refusal. */
	const char *(*why_not_join) (uint64 primary, const char **hint);

	/* In any process of a member; see base/datadir/damage.h.  Returns NULL or a static text. */
	const char *(*why_tables_are_wrong) (void);

	/* In any process, while QDB_DAMAGE_TABLE is unrepaired; see base/datadir/marked.h.  The same. */
	const char *(*why_mark_refuses) (bool writes);

	/* Do two valid copies of a page differ in their rows?  Unless is_dated_alike, an index page can differ too. */
	bool		(*pages_differ) (const char *a, const char *b, uint32 block, bool is_dated_alike);

	/* Is this a page of the feature, with a row that a matching transaction has changed? */
	bool		(*page_has_writer) (char *page, QdbXidTest matches, void *arg);
} QdbFeature;

/* At each point, the engine calls them in this order. */
#define QDB_FEATURES(F) \
	F(backlog) \
	F(backup) \
	F(bootstrap) \
	F(callback) \
	F(compare) \
	F(config) \
	F(drain) \
	F(history) \
	F(link) \
	F(multimaster) \
	F(region) \
	F(repair) \
	F(replay) \
	F(shards) \
	F(sleep) \
	F(statistics) \
	F(tableam) \
	F(unlogged) \
	F(upgrade) \
	F(warm)

#define QDB_DECLARE_FEATURE(name)	extern const QdbFeature qdb_##name##_feature;
QDB_FEATURES(QDB_DECLARE_FEATURE)

/* Defined in features.c.  The last element is NULL. */
extern const QdbFeature *const qdb_features[];

/* The names of those that this build lacks (omitted.c), or "none". */
extern const char qdb_omitted_features[];

#define qdb_foreach_feature(feature) \
	for (const QdbFeature *const *feature##_at = qdb_features, *feature; \
		 (feature = *feature##_at) != NULL; feature##_at++)

/* Calls that member of each feature that has it. */
#define qdb_call_features(member, ...) \
	do { \
		qdb_foreach_feature(feature) \
			if (feature->member != NULL) \
				feature->member(__VA_ARGS__); \
	} while (0)

/* Likewise, but only as long as "result" is NULL or false. */
#define qdb_ask_features(result, member, ...) \
	do { \
		qdb_foreach_feature(feature) \
			if (feature->member != NULL && !(result)) \
				(result) = feature->member(__VA_ARGS__); \
	} while (0)

/* On the primary: would an unforced switchover to this member cause damage that waiting or a repair can avoid? */
static inline bool
qdb_switchover_is_unsafe(uint64 target, char why[QDB_REASON_SIZE])
{
	bool		unsafe = false;

	qdb_ask_features(unsafe, switchover_is_unsafe, target, why);
	return unsafe;
}

/* Counts and names the settings in which a member differs from the primary, or without one from this node. */
static inline int
qdb_member_differences(uint64 member, char names[QDB_REASON_SIZE])
{
	names[0] = '\0';
	qdb_foreach_feature(feature)
	{
		if (feature->member_differences != NULL)
			return feature->member_differences(member, names);
	}
	return 0;
}

#endif							/* QDB_BASE_FEATURE_H */
