/*
 * visit.c apply | reapply | check
 *		For operator.t: takes one step for the resource "op", whose UID is "own".
 *		"apply" and "reapply" run the helm on PATH, and print "done" or the reason for the failure.
 *		"check" reads a list of pods from standard input, and prints whether the spec has passed.
 *
 * Link with --wrap=qdb_list.
 */
#include "operator/operator.h"

json_t *
__wrap_qdb_list(const char *kind, const char *namespace, const char *selector)
{
	return qdb_keep(json_loadf(stdin, 0, NULL));
}

int
main(int argc, char **argv)
{
	QdbVisit	visit = {.namespace = "shop", .name = "op", .seen.wanted = {.spec = "spec", .chart = "chart"}};
	QdbApplied	applied = {.replicas = 3};

	if (argc != 2)
		return 2;
	qdb_options.chart = "chart";
	visit.resource = qdb_build("{s{ss} s{}}", "metadata", "uid", "own", "spec");
	visit.spec = AT(visit.resource, "spec");
	if (EQUAL(argv[1], "check"))
		puts(qdb_observe_check(&visit) && visit.seen.check.state == QDB_CHECK_PASSED ? "passed" : "not passed");
	else if (EQUAL(argv[1], "apply"))
		puts(qdb_apply_spec(&visit, &applied) ? "done" : qdb_error);
	else
		puts(qdb_reapply(&visit, &applied) ? "done" : qdb_error);
	qdb_release_kept();
	return 0;
}
