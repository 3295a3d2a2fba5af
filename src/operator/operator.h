/*-------------------------------------------------------------------------
 *
 * operator.h
 *		The Kubernetes operator, a program of its own.
 *
 * It visits one resource at a time: observe.c and members.c look, core/operator/next_step.c
 * decides, steps.c acts, and status.c reports.  See docs/deploy/operator.md.
 *
 * Strings from qdb_format() and values passed through qdb_keep() last until the visit
 * ends.  Every value that these functions return is of that kind, or part of one.  A
 * function that fails returns false or NULL, and leaves the reason in qdb_error.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_OPERATOR_H
#define QDB_OPERATOR_H

#include <curl/curl.h>

#include "operator/support.h"

#define QDB_GROUP			"operator.quantadb"
#define QDB_API_VERSION		QDB_GROUP "/v1alpha1"
#define QDB_KIND			"QuantaDB"
#define QDB_PROGRAM			"quantadb-operator"

/* Labels of a Helm revision. */
#define QDB_APPLIED_LABEL	QDB_GROUP "/applied"
#define QDB_DIRTY_LABEL		QDB_GROUP "/dirty"
#define QDB_OBJECTS_LABEL	QDB_GROUP "/objects"
#define QDB_TEMPLATES_LABEL QDB_GROUP "/templates"

/* On a claim: the size that the operator has last asked for. */
#define QDB_SIZE_ANNOTATION QDB_GROUP "/size"

/* On the ConfigMap: the replicas that had a claim but no pod, and for which blank voters wait. */
#define QDB_ABSENT_ANNOTATION "quantadb/absent-replicas"

/* With this parameter, packaging/container/initialize.sh exits with this status instead of running initdb. */
#define QDB_GUARD_PARAMETER "quantadb_operator.existed"
#define QDB_NO_DATA_STATUS	66

/* Each run of Helm gives this parameter a new value, which shows when a server has its files. */
#define QDB_MARK_PARAMETER	"quantadb_operator.configuration"
#define QDB_MARK_ANNOTATION QDB_GROUP "/configuration"

#define QDB_QUERY_SECONDS	10
#define QDB_CONTAINER		"postgres"
#define QDB_CHART			"/usr/local/share/quantadb/chart"

/* What is remembered about a resource between visits.  All of it may be lost. */
typedef struct QdbMemory
{
	struct QdbMemory *next;
	char		uid[40];
	bool		listed;
	int			generation;
	time_t		visit_at;
	time_t		look_at;		/* until then, a visit only asks the primary */
	char		primary_address[48];
	char		token[65];		/* for the members' status pages, or empty */
	time_t		backups_at;
	time_t		tunnel_until;	/* the pods' HTTP port cannot be reached */
	time_t		waiting_since;	/* without a step, or 0 */
	bool		check_interrupted;
	unsigned	helm_turn;		/* when it last ran Helm */
	struct
	{
		char	   *why;
		time_t		until;
		int			delay;
	}			failures[QDB_NSTEPS];
} QdbMemory;

typedef struct QdbVisit
{
	json_t	   *resource;
	json_t	   *spec;
	const char *namespace;
	const char *name;			/* of the resource and of the release */
	const char *selector;		/* of the release's objects */
	const char *mark;			/* QDB_MARK_PARAMETER in the ConfigMap */
	QdbMemory  *memory;
	QdbSeen		seen;

	/* The objects behind "seen". */
	json_t	   *revision;		/* the last one that succeeded, or NULL */
	json_t	   *last_revision;
	json_t	   *sets;
	json_t	   *claims;
	json_t	   *pods[QDB_MAX_PODS];
	json_t	   *witness_set;
	json_t	   *outgrown_set;
	json_t	   *edited_set;		/* has a pod template that is not Helm's */
	const char *templates;		/* for QDB_TEMPLATES_LABEL */
	json_t	   *map;			/* with the servers' configuration, or NULL */
	json_t	   *router_role;	/* for seen.objects.router_scales */
	int			nobjects;		/* of the kinds that a cluster needs to work */
	const char *claim_size;		/* for seen.objects.small_claim */
	const char *lower_size;		/* for seen.objects.large_claim */
	const char *router_image;	/* or NULL */
	const char *primary_address;
	json_t	   *cluster_status; /* of a member that knows the primary */
	json_t	   *backups;		/* for seen.cluster.backing_up */
	json_t	   *problems;		/* as the status has them, or NULL */
	bool		reports_problems;	/* a member of 0.4.0 does not */
	double		last_backup;	/* Unix times, or 0 */
	double		last_verified;
} QdbVisit;

/* ---- kube.c ---- */

extern long qdb_http_status;	/* of the last request, or 0 */

extern bool qdb_connect_kube(void);
extern void qdb_prepare_request(CURL *curl, const char *path);
extern const char *qdb_authorization(void);
extern const char *qdb_escape(const char *text);

/* NULL if the operator does not manage that kind.  "name" may be NULL, for the collection. */
extern const char *qdb_path(const char *kind, const char *namespace, const char *name);
extern const char *qdb_release_kind(size_t i);	/* NULL after the last one */

extern json_t *qdb_request(const char *method, const char *path, const json_t *body);
extern json_t *qdb_list(const char *kind, const char *namespace, const char *selector);
extern json_t *qdb_list_metadata(const char *kind, const char *namespace, const char *selector);
extern bool qdb_patch(const char *kind, json_t *object, const json_t *patch);
extern bool qdb_delete(const char *kind, json_t *object, const char *propagation);
extern json_t *qdb_owner(const QdbVisit *visit);	/* as ownerReferences */
extern char *qdb_read_log(json_t *pod); /* the last lines of the server container */
extern const char *qdb_ask_member(const char *address, const char *route, const char *token);

/* ---- exec.c ---- */

/* Runs a command, which ends with NULL, in the pod's server container.  Returns its output. */
extern const char *qdb_exec(json_t *pod, int seconds, const char *const *command);

/* ---- manifest.c ---- */

/* Appends the objects of a YAML stream to the array. */
extern bool qdb_parse_manifest(const char *text, json_t *objects);
extern bool qdb_write_values(const json_t *values, int file);

/* ---- policy.c ---- */

extern bool qdb_objects_are_allowed(json_t *objects, const char *namespace);

/* ---- helm.c ---- */

extern bool qdb_digest_chart(void);
extern json_t *qdb_upgrade_image(const QdbVisit *visit);	/* or NULL */
extern json_t *qdb_render(const QdbVisit *visit);
extern json_t *qdb_render_again(const QdbVisit *visit, const QdbApplied *applied);
extern bool qdb_apply_spec(const QdbVisit *visit, const QdbApplied *applied);
extern bool qdb_reapply(const QdbVisit *visit, const QdbApplied *applied);

/* ---- check.c ---- */

extern bool qdb_begin_check(const QdbVisit *visit);
extern bool qdb_observe_check(QdbVisit *visit);
extern bool qdb_discard_check(const QdbVisit *visit);

/* ---- claims.c ---- */

extern bool qdb_claims_can_follow(const QdbVisit *visit, json_t *rendered_set);
extern json_t *qdb_claim_sizes(json_t *set);
extern bool qdb_has_claim_sizes(json_t *set, json_t *sizes);
extern bool qdb_add_unlabeled_claims(QdbVisit *visit, json_t *set);
extern bool qdb_observe_absent_replicas(QdbVisit *visit);
extern void qdb_observe_claims(QdbVisit *visit);
extern bool qdb_grow_claim(const QdbVisit *visit, const char *name, const char *size, bool dry_run);
extern bool qdb_cancel_growth(const QdbVisit *visit);

/* ---- configmap.c ---- */

/* Returns false if this is another ConfigMap of the release. */
extern bool qdb_read_configmap(QdbVisit *visit, json_t *map);
extern bool qdb_set_guard(const QdbVisit *visit);
extern bool qdb_limit_voters(const QdbVisit *visit, int pods);

/* ---- observe.c ---- */

extern bool qdb_observe(QdbVisit *visit);

/* ---- members.c ---- */

extern void qdb_observe_members(QdbVisit *visit);
extern int	qdb_find_pod(const QdbVisit *visit, const char *name);	/* or -1 */
extern json_t *qdb_ask_pod(const QdbVisit *visit, int pod, const char *route);
extern const char *qdb_query(const QdbVisit *visit, int pod, int seconds, const char *sql, const char *what);
extern bool qdb_primary_is_unchanged(const QdbVisit *visit);
extern bool qdb_probe_members(QdbVisit *visit);
extern bool qdb_restart_members(const QdbVisit *visit);
extern bool qdb_update_extension(const QdbVisit *visit);

/* ---- causes.c ---- */

extern void qdb_observe_causes(QdbVisit *visit);

/* ---- drain.c ---- */

extern void qdb_observe_drains(QdbVisit *visit);
extern bool qdb_drain_pod(const QdbVisit *visit, int pod);
extern bool qdb_undrain_pod(const QdbVisit *visit);

/* ---- requests.c ---- */

extern void qdb_observe_requests(QdbVisit *visit);
extern bool qdb_follow_backup_request(const QdbVisit *visit);
extern bool qdb_follow_switchover_request(const QdbVisit *visit);

/* ---- steps.c ---- */

extern bool qdb_take_step(const QdbVisit *visit, const QdbNextStep *next);

/* ---- status.c ---- */

/* The critical problems and warnings in a member's answer, or NULL if there are none. */
extern json_t *qdb_read_problems(json_t *answer);

/* Ignores the causes, whose numbers change all the time. */
extern bool qdb_same_problems(json_t *a, json_t *b);

extern bool qdb_is_progressing(json_t *resource);
extern bool qdb_is_blocked(json_t *resource);	/* with its current spec */

extern void qdb_record_event(const QdbVisit *visit, bool warning, const char *reason, const char *message);

/* Writes one field of the status at once, and updates visit->resource.  A JSON null deletes it. */
extern bool qdb_record(const QdbVisit *visit, const char *field, json_t *value);

/* Writes only what has changed, and updates visit->resource. */
extern bool qdb_report(const QdbVisit *visit, const QdbNextStep *next);

#endif							/* QDB_OPERATOR_H */
