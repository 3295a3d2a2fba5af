/*-------------------------------------------------------------------------
 *
 * helm.c
 *		Turn a spec into the chart's values, and run Helm.
 *
 * Helm gets the values as JSON on its standard input.  Its command line has only the names
 * of the resource and of the namespace, numbers and digests, and no shell reads it.
 *
 *-------------------------------------------------------------------------
 */
#include "operator/operator.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>

/* A hook of the chart can wait for pods to stop.  Helm gives up before it is killed. */
#define HELM_TIMEOUT	"--timeout=2m"
#define KILL_SECONDS	180
#define TIMED_OUT		(-2)

#define HEADING			"UPGRADE FAILED: "
#define UPGRADE_PARAMETER	"quantadb.upgrade_to"

static json_t *chart_files;

static int
add_chart_file(const char *path, const struct stat *status, int type)
{
	const char *text = type == FTW_F ? qdb_read_file(path) : "";

	return text == NULL ||
		json_object_set_new(chart_files, path + strlen(qdb_options.chart), json_string_nocheck(text)) != 0;
}

bool
qdb_digest_chart(void)
{
	chart_files = qdb_build("{}");
	if (ftw(qdb_options.chart, add_chart_file, 8) != 0 || AT(chart_files, "/Chart.yaml") == NULL)
		return qdb_fail("could not read a chart in \"%s\"", qdb_options.chart);
	qdb_digest(chart_files, qdb_options.chart_digest, sizeof(qdb_options.chart_digest));
	return true;
}

/* Returns the status as waitpid() does, TIMED_OUT, or -1.  "files" become the descriptors 0, 1 and 2. */
static int
run_program(json_t *arguments, const int files[3])
{
	const char **argv = qdb_allocated(calloc(json_array_size(arguments) + 1, sizeof(char *)));
	int			status = -1;
	bool		killed = false;
	pid_t		pid;

	EACH(argument, arguments)
	{
		argv[argument_index] = qdb_text(argument);
	}
	pid = fork();
	if (pid == 0)
	{
		sigset_t	none;

		sigemptyset(&none);
		sigprocmask(SIG_SETMASK, &none, NULL);
		for (int i = 0; i < 3; i++)
			dup2(files[i], i);
		execvp(argv[0], (char *const *) argv);
		dprintf(STDERR_FILENO, "could not run %s: %s\n", argv[0], strerror(errno));
		_exit(127);
	}
	free(argv);
	for (time_t end = qdb_clock() + KILL_SECONDS; pid > 0 && waitpid(pid, &status, WNOHANG) == 0; usleep(50000))
	{
		if (qdb_clock() > end)
			killed = kill(pid, SIGKILL) == 0;
	}
	return killed && status != 0 ? TIMED_OUT : status;
}

static const char *
read_back(int file)
{
	return qdb_read_file(qdb_format("/proc/self/fd/%d", file));
}

static const char *
judge_run(int status, const int files[3])
{
	const char *messages;
	const char *error;

	if (status == 0)
		return read_back(files[STDOUT_FILENO]);
	qdb_interrupted |= status < 0 || WIFSIGNALED(status);
	if (status == TIMED_OUT)
		qdb_fail("Helm timed out after %d seconds; the operator may lack CPU, or the API server may be slow", KILL_SECONDS);
	else if (status < 0)
		qdb_fail("could not start Helm: %s", strerror(errno));
	else if (WIFSIGNALED(status))
		qdb_fail("Helm was terminated by signal %d", WTERMSIG(status));
	else if ((messages = read_back(files[STDERR_FILENO])) != NULL)
	{
		/* Warnings come first, and have a time, which would change the status at each attempt. */
		error = strstr(messages, "Error: ");
		error = error != NULL ? error + strlen("Error: ") : messages;

		/* To Helm, every change is an upgrade. */
		qdb_fail("%s", strncmp(error, HEADING, strlen(HEADING)) == 0 ? error + strlen(HEADING) : error);
	}
	return NULL;
}

/* Appends the release's namespace and name to the arguments, and the chart if there are values. */
static const char *
helm(const QdbVisit *visit, json_t *arguments, const json_t *values)
{
	const char *output = NULL;
	int			files[3];

	json_array_insert_new(arguments, 0, json_string("helm"));
	if (values != NULL)
		json_array_append_new(arguments, json_string("--values=-"));
	json_array_extend(arguments, qdb_build("[s+ s s]", "--namespace=", visit->namespace, "--", visit->name));
	if (values != NULL)
		json_array_append_new(arguments, json_string(qdb_options.chart));
	for (int i = 0; i < 3; i++)
		files[i] = memfd_create("helm", MFD_CLOEXEC);
	if (files[0] < 0 || files[1] < 0 || files[2] < 0 ||
		(values != NULL && !qdb_write_values(values, files[0])) || lseek(files[0], 0, SEEK_SET) != 0)
		qdb_fail("could not create the files for Helm: %s", strerror(errno));
	else
		output = judge_run(run_program(arguments, files), files);
	for (int i = 0; i < 3; i++)
	{
		if (files[i] >= 0)
			close(files[i]);
	}
	return output;
}

static json_t *
helm_json(const QdbVisit *visit, json_t *arguments, const json_t *values)
{
	const char *output;
	json_error_t error;
	json_t	   *result;

	json_array_append_new(arguments, json_string("--output=json"));
	if ((output = helm(visit, arguments, values)) == NULL)
		return NULL;
	if ((result = json_loads(output, JSON_ALLOW_NUL, &error)) == NULL)
		qdb_fail("could not parse the output of Helm: %s", error.text);
	return qdb_keep(result);
}

/* An upgrade would delete the objects of whatever else has that name. */
static bool
is_our_chart(const QdbVisit *visit)
{
	json_t	   *metadata;

	if (visit->last_revision == NULL || visit->seen.release.known)
		return true;
	if ((metadata = helm_json(visit, qdb_build("[ss]", "get", "metadata"), NULL)) == NULL)
		return false;
	return EQUAL(TEXT(metadata, "chart"), "quantadb") ||
		qdb_fail("Helm release \"%s\" exists, and has the chart \"%s\"; %s", visit->name, TEXT(metadata, "chart"),
				 qdb_existing_cluster(&visit->seen)[0] != '\0' ? "to get the cluster back, uninstall that release" :
				 "choose another name for this resource");
}

json_t *
qdb_upgrade_image(const QdbVisit *visit)
{
	json_t	   *image = qdb_keep(json_deep_copy(AT(visit->spec, "image")));

	if (AT(visit->spec, "upgradeImage") == NULL)
		return NULL;
	json_object_del(image, "tag");
	json_object_del(image, "digest");
	json_object_update(image, AT(visit->spec, "upgradeImage"));
	return image;
}

/*
 * Any run can change a Secret, so each has a new mark.  The kubelet updates the volumes of a
 * pod together, and a server that shows the mark therefore has the files of that run.
 */
static json_t *
own_values(const QdbVisit *visit, const QdbApplied *applied)
{
	struct timeval now;

	gettimeofday(&now, NULL);
	return qdb_build("{si ss s{ss ss}}", "replicas", applied->stopped ? 0 : applied->replicas,
					 "updateStrategy", "OnDelete",
					 "parameters", QDB_GUARD_PARAMETER, qdb_needs_guard(&visit->seen) ? "on" : "off",
					 QDB_MARK_PARAMETER,
					 qdb_format("%lld.%06ld", (long long) now.tv_sec, (long) now.tv_usec));
}

static json_t *
spec_values(const QdbVisit *visit, const QdbApplied *applied)
{
	json_t	   *values = qdb_keep(json_deep_copy(visit->spec));
	json_t	   *parameters = qdb_child(values, "parameters");

	json_object_del(values, "requests");
	json_object_del(values, "stopped");
	json_object_del(values, "upgradeImage");
	json_object_del(values, "replaceLostCluster");
	json_object_update_recursive(values, own_values(visit, applied));
	if (applied->upgrade_from != 0)
	{
		json_object_set(values, "image", qdb_upgrade_image(visit));
		json_object_set_new(parameters, UPGRADE_PARAMETER, json_integer(applied->postgres));
	}

	/* A session ends with its router's pod. */
	if (visit->seen.wanted.upgrade_image && visit->router_image != NULL && TEXT(values, "router", "image")[0] == '\0')
		json_object_set_new(qdb_child(values, "router"), "image", json_string(visit->router_image));
	return values;
}

/* The router of serverless mode, and "kubectl scale", set fields that Helm has to take back. */
static json_t *
upgrade_arguments(const char *values_option)
{
	return qdb_build("[sssssss]", "upgrade", "--install", values_option, "--server-side=true", "--force-conflicts",
					 "--history-max=5", HELM_TIMEOUT);
}

/* Returns the objects of the release, if the chart and the policy accept the values.  Adds the reused ones. */
static json_t *
render(const QdbVisit *visit, const char *values_option, json_t *values)
{
	json_t	   *arguments = upgrade_arguments(values_option);
	json_t	   *objects = qdb_build("[]");
	json_t	   *with_hooks;
	json_t	   *release;

	json_array_append_new(arguments, json_string("--dry-run=server"));
	if (!is_our_chart(visit) || (release = helm_json(visit, arguments, values)) == NULL ||
		!qdb_parse_manifest(TEXT(release, "manifest"), objects))
		return NULL;
	json_object_update(values, AT(release, "config"));
	with_hooks = qdb_keep(json_copy(objects));
	EACH(hook, AT(release, "hooks"))
	{
		if (!qdb_parse_manifest(TEXT(hook, "manifest"), with_hooks))
			return NULL;
	}
	return qdb_objects_are_allowed(with_hooks, visit->namespace) ? objects : NULL;
}

json_t *
qdb_render(const QdbVisit *visit)
{
	const QdbSeen *seen = &visit->seen;
	QdbApplied	applied = {.replicas = seen->wanted.replicas};
	const char *name;
	json_t	   *value;

	json_object_foreach(AT(visit->spec, "parameters"), name, value)
	{
		if (strcasecmp(name, UPGRADE_PARAMETER) == 0 || strcasecmp(name, QDB_MARK_PARAMETER) == 0 ||
			strcasecmp(name, QDB_GUARD_PARAMETER) == 0)
		{
			qdb_fail("parameter %s cannot be set, because the operator controls it", name);
			return NULL;
		}
	}
	if (applied.replicas < seen->objects.voters)
		applied.replicas = seen->objects.voters;
	return render(visit, "--reset-values", spec_values(visit, &applied));
}

/* A check does not replace the policy here: the values, the chart or the operator's options can differ by now. */
static bool
upgrade(const QdbVisit *visit, const QdbApplied *applied, const char *values_option, json_t *values)
{
	/* Helm must not read the stored values again, because only those of the dry run are judged. */
	json_t	   *arguments = upgrade_arguments("--reset-values");
	char		label[QDB_LABEL_SIZE];

	qdb_format_applied(applied, atoi(LABEL(visit->last_revision, "version")) + 1, label);
	json_array_append_new(arguments,
						  json_sprintf("--labels=" QDB_APPLIED_LABEL "=%s," QDB_DIRTY_LABEL "=false", label));
	return render(visit, values_option, values) != NULL && helm(visit, arguments, values) != NULL;
}

bool
qdb_apply_spec(const QdbVisit *visit, const QdbApplied *applied)
{
	return upgrade(visit, applied, "--reset-values", spec_values(visit, applied));
}

json_t *
qdb_render_again(const QdbVisit *visit, const QdbApplied *applied)
{
	return render(visit, "--reset-then-reuse-values", own_values(visit, applied));
}

bool
qdb_reapply(const QdbVisit *visit, const QdbApplied *applied)
{
	return upgrade(visit, applied, "--reset-then-reuse-values", own_values(visit, applied));
}
