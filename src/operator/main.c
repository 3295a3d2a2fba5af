/*-------------------------------------------------------------------------
 *
 * main.c
 *		The operator's options, and its loop over the resources.
 *
 * There is one thread, and no watch.  Each round lists the resources, and visits those that
 * have changed or are due.  Helm takes seconds, so only one resource runs it in a round.
 *
 *-------------------------------------------------------------------------
 */
#include "operator/operator.h"

#include <getopt.h>
#include <malloc.h>
#include <signal.h>

#define ROUND_SECONDS	2
#define STATUS_SECONDS	4		/* between visits, unless a change is in
								 * progress */
#define REST_SECONDS	30		/* between looks at the objects of an idle
								 * cluster */
#define FIRST_DELAY		4
#define LAST_DELAY		300

typedef struct Round
{
	json_t	   *resources;
	bool		ran_helm;
	bool		hurry;			/* a step was taken or postponed */
} Round;

static QdbMemory *memories = NULL;
static sigset_t stop_signals;

static void
exit_if_asked(int seconds)
{
	if (sigtimedwait(&stop_signals, NULL, &(struct timespec) {.tv_sec = seconds}) > 0)
		exit(0);
}

/* ---- what is remembered ---- */

static void
forget_failure(QdbMemory *memory, QdbOperatorStep step)
{
	free(memory->failures[step].why);
	memset(&memory->failures[step], 0, sizeof(memory->failures[step]));
}

static void
remember_failure(QdbMemory *memory, QdbOperatorStep step, const char *why, int least_delay)
{
	int			delay = memory->failures[step].delay * 2;

	delay = delay < least_delay ? least_delay : delay > LAST_DELAY ? LAST_DELAY : delay;
	forget_failure(memory, step);
	memory->failures[step].why = qdb_allocated(strdup(why));
	memory->failures[step].delay = delay;
	memory->failures[step].until = qdb_clock() + delay;
}

static QdbMemory *
recall(json_t *resource)
{
	QdbMemory  *memory = memories;

	while (memory != NULL && !EQUAL(memory->uid, TEXT(resource, "metadata", "uid")))
		memory = memory->next;
	if (memory == NULL)
	{
		memory = qdb_allocated(calloc(1, sizeof(QdbMemory)));
		COPY(memory->uid, TEXT(resource, "metadata", "uid"));
		memory->next = memories;
		memories = memory;
	}
	if (memory->generation != NUMBER(resource, "metadata", "generation"))
	{
		memory->generation = NUMBER(resource, "metadata", "generation");
		memory->visit_at = memory->look_at = memory->waiting_since = 0;
		for (int step = 0; step < QDB_NSTEPS; step++)
			forget_failure(memory, step);
	}
	memory->listed = true;
	return memory;
}

static void
forget_unlisted(void)
{
	for (QdbMemory **link = &memories; *link != NULL;)
	{
		QdbMemory  *memory = *link;

		if (memory->listed)
		{
			memory->listed = false;
			link = &memory->next;
			continue;
		}
		*link = memory->next;
		for (int step = 0; step < QDB_NSTEPS; step++)
			forget_failure(memory, step);
		free(memory);
	}
}

/* ---- a visit ---- */

static QdbNextStep
decide(QdbVisit *visit)
{
	time_t		since = visit->memory->waiting_since;

	/* A blocked change stays so until it takes a step, even if its obstacle comes and goes. */
	visit->seen.waited_seconds = qdb_is_blocked(visit->resource) ? QDB_BUSY_SECONDS :
		since != 0 ? (int) (qdb_clock() - since) : 0;
	visit->seen.check_interrupted = visit->memory->check_interrupted;
	for (int step = 0; step < QDB_NSTEPS; step++)
		visit->seen.failed[step] =
			qdb_clock() < visit->memory->failures[step].until ? visit->memory->failures[step].why : NULL;
	return qdb_next_operator_step(&visit->seen);
}

/* The list is as old as the round. */
static bool
is_current(const QdbVisit *visit)
{
	json_t	   *now = qdb_request("GET", qdb_path(QDB_KIND, visit->namespace, visit->name), NULL);

	return EQUAL(TEXT(now, "metadata", "uid"), visit->memory->uid) &&
		AT(now, "metadata", "deletionTimestamp") == NULL &&
		NUMBER(now, "metadata", "generation") == visit->memory->generation;
}

static void
take_step(QdbVisit *visit, QdbNextStep *next)
{
	QdbOperatorStep step = next->step;

	qdb_log("%s/%s: step begins: %s", visit->namespace, visit->name,
			step == QDB_STEP_BACKUP ? "following the requested backup" : next->message);
	qdb_interrupted = false;
	if (qdb_take_step(visit, next))
	{
		qdb_log("%s/%s: step is done", visit->namespace, visit->name);
		forget_failure(visit->memory, step);

		/* A restart that leaves a parameter pending must not be repeated at once. */
		if (step == QDB_STEP_RESTART)
			remember_failure(visit->memory, step,
							 qdb_format("a rolling restart did not apply %s; see the views quantadb_restarts and quantadb_pending",
										visit->seen.cluster.needs_restart), LAST_DELAY);
		return;
	}
	qdb_log("%s/%s: step failed: %s", visit->namespace, visit->name, qdb_error);
	remember_failure(visit->memory, step, qdb_error, FIRST_DELAY);
	if (step == QDB_STEP_CHECK)
		visit->memory->check_interrupted = qdb_interrupted;
	*next = decide(visit);

	/* Another step, such as a repair, is left to the next visit. */
	next->step = QDB_STEP_WAIT;
}

/* Returns false if the step has to wait for another round. */
static bool
advance(QdbVisit *visit, QdbNextStep *next, Round *round)
{
	static unsigned helm_runs = 0;
	bool		needs_helm;

	*next = decide(visit);
	if (next->step == QDB_STEP_PROBE)
	{
		if (qdb_probe_members(visit))
			forget_failure(visit->memory, QDB_STEP_PROBE);
		else
			remember_failure(visit->memory, QDB_STEP_PROBE, qdb_error, FIRST_DELAY);
		*next = decide(visit);
	}
	if (next->step == QDB_STEP_WAIT)
		return true;
	needs_helm = next->step == QDB_STEP_CHECK || next->step == QDB_STEP_APPLY || next->step == QDB_STEP_REAPPLY ||
		next->step == QDB_STEP_ADD_PODS;
	round->hurry = true;
	if ((needs_helm && round->ran_helm) || !is_current(visit))
		return false;
	if (needs_helm)
	{
		round->ran_helm = true;
		visit->memory->helm_turn = ++helm_runs;
	}
	take_step(visit, next);
	return true;
}

static void
schedule(const QdbVisit *visit, const QdbNextStep *next)
{
	QdbMemory  *memory = visit->memory;
	time_t		now = qdb_clock();

	if (next->step != QDB_STEP_WAIT || next->outlook != QDB_OUTLOOK_PROGRESSING)
		memory->waiting_since = 0;
	else if (memory->waiting_since == 0)
		memory->waiting_since = now;
	if (next->outlook == QDB_OUTLOOK_PROGRESSING)
		memory->visit_at = next->step == QDB_STEP_WAIT ? now + ROUND_SECONDS : 0;
	else if (visit->seen.npods == 0 && next->outlook != QDB_OUTLOOK_STALLED)
		memory->visit_at = now + REST_SECONDS;
	else if (next->outlook == QDB_OUTLOOK_READY && visit->primary_address != NULL)
	{
		COPY(memory->primary_address, visit->primary_address);
		memory->look_at = now + REST_SECONDS;
	}
}

static void
visit_resource(json_t *resource, Round *round)
{
	QdbVisit	visit = {.resource = resource,.spec = qdb_child(resource, "spec"),.name = NAME(resource),
	.namespace = TEXT(resource, "metadata", "namespace"),.memory = recall(resource)};
	QdbNextStep next;

	if (qdb_clock() < visit.memory->visit_at || AT(resource, "metadata", "deletionTimestamp") != NULL)
		return;
	visit.memory->visit_at = qdb_clock() + STATUS_SECONDS;
	if (qdb_clock() < visit.memory->look_at && qdb_primary_is_unchanged(&visit))
		return;
	visit.memory->look_at = 0;
	EACH(other, round->resources)
	{
		visit.seen.others_busy |= other != resource && qdb_is_progressing(other);
	}
	if (!qdb_observe(&visit))
		qdb_log("%s/%s: could not read the objects: %s", visit.namespace, visit.name, qdb_error);
	else if (!advance(&visit, &next, round))
		visit.memory->visit_at = 0;
	else if (!qdb_report(&visit, &next))
		qdb_log("%s/%s: could not write the status: %s", visit.namespace, visit.name, qdb_error);
	else
		schedule(&visit, &next);
}

/* ---- a round ---- */

/* A namespace that cannot be read must not keep us from the others. */
static bool
add_resources(json_t *resources, const char *namespace)
{
	json_t	   *listed = qdb_list(QDB_KIND, namespace, "");

	if (listed == NULL)
		qdb_log("could not list the resources in %s: %s%s", namespace != NULL ? namespace : "all namespaces", qdb_error,
				qdb_http_status == 404 ? "; is the definition installed?" : "");
	json_array_extend(resources, listed);
	return listed != NULL;
}

static int
compare_turns(const void *a, const void *b)
{
	unsigned	first = recall(*(json_t *const *) a)->helm_turn;
	unsigned	second = recall(*(json_t *const *) b)->helm_turn;

	return (first > second) - (first < second);
}

/* Returns true if the next round should begin at once. */
static bool
run_round(void)
{
	Round		round = {.resources = qdb_allocated(json_array())};
	bool		complete = json_array_size(qdb_options.namespaces) > 0 || add_resources(round.resources, NULL);
	json_t	  **order;
	size_t		count;

	EACH(namespace, qdb_options.namespaces)
	{
		complete &= add_resources(round.resources, qdb_text(namespace));
	}
	count = json_array_size(round.resources);
	order = qdb_allocated(calloc(count + 1, sizeof(json_t *)));
	for (size_t i = 0; i < count; i++)
		order[i] = json_array_get(round.resources, i);
	qsort(order, count, sizeof(json_t *), compare_turns);
	for (size_t i = 0; i < count; i++)
	{
		exit_if_asked(0);
		visit_resource(order[i], &round);
		qdb_release_kept();
	}
	if (complete)
		forget_unlisted();
	free(order);
	json_decref(round.resources);
	qdb_release_kept();
	malloc_trim(0);
	return round.hurry;
}

static void
usage(int status)
{
	fputs(QDB_PROGRAM " manages the resources of kind " QDB_KIND ".  It runs in a pod, and needs Helm 4.\n\n"
		  "Usage:\n  " QDB_PROGRAM " [OPTION]...\n\n"
		  "Options:\n"
		  "  --namespace=NAME              manage this namespace; can be repeated\n"
		  "  --all-namespaces              manage all namespaces instead\n"
		  "  --allow-service-account=NAME  let pods use this service account; can be repeated\n"
		  "  --allow-volume-type=TYPE      let pods have volumes of this type; can be repeated\n"
		  "  --chart=DIRECTORY             the database's chart (default: " QDB_CHART ")\n"
		  "  --help                        show this help\n", status == 0 ? stdout : stderr);
	exit(status);
}

static void
read_options(int argc, char **argv)
{
	static const struct option options[] = {
		{"namespace", required_argument, NULL, 'n'},
		{"all-namespaces", no_argument, NULL, 'A'},
		{"allow-service-account", required_argument, NULL, 's'},
		{"allow-volume-type", required_argument, NULL, 'v'},
		{"chart", required_argument, NULL, 'c'},
		{"help", no_argument, NULL, 'h'},
		{NULL}
	};
	bool		all = false;
	int			option;

	qdb_options = (QdbOptions) {QDB_CHART, "", json_array(), json_array(), json_array()};
	while ((option = getopt_long(argc, argv, "", options, NULL)) != -1)
	{
		json_t	   *list = option == 'n' ? qdb_options.namespaces : option == 's' ? qdb_options.service_accounts :
			option == 'v' ? qdb_options.volume_types : NULL;

		if (list != NULL && optarg[0] != '\0')
		{
			if (!qdb_lists(list, optarg))
				json_array_append_new(list, json_string(optarg));
		}
		else if (option == 'A')
			all = true;
		else if (option == 'c')
			qdb_options.chart = optarg;
		else
			usage(option == 'h' ? 0 : 2);
	}
	if (optind < argc || all == (json_array_size(qdb_options.namespaces) > 0))
		usage(2);
}

static void *
allocate(size_t size)
{
	return qdb_allocated(malloc(size));
}

int
main(int argc, char **argv)
{
	json_set_alloc_funcs(allocate, free);
	read_options(argc, argv);

	/* A step that has begun is finished first. */
	sigemptyset(&stop_signals);
	sigaddset(&stop_signals, SIGTERM);
	sigaddset(&stop_signals, SIGINT);
	sigprocmask(SIG_BLOCK, &stop_signals, NULL);
	signal(SIGPIPE, SIG_IGN);
	if (!qdb_connect_kube() || !qdb_digest_chart())
	{
		qdb_log("%s", qdb_error);
		return 1;
	}
	qdb_log("started, with chart %s", qdb_options.chart_digest);
	for (;;)
		exit_if_asked(run_round() ? 0 : ROUND_SECONDS);
}
