/*
 * policy.c [SERVICE_ACCOUNT [VOLUME_TYPE]]
 *		For operator.t: applies the operator's parser and policy to the manifest on standard input.
 *		Prints the objects as JSON, or the reason for the refusal.
 *
 * policy.c --values
 *		Prints the JSON on standard input as the operator passes it to Helm.
 */
#include "operator/operator.h"

int
main(int argc, char **argv)
{
	const char *manifest = qdb_read_file("/dev/stdin");
	json_t	   *objects = qdb_build("[]");
	bool		allowed;

	if (argc == 2 && EQUAL(argv[1], "--values"))
	{
		allowed = qdb_write_values(qdb_keep(json_loads(manifest, 0, NULL)), 1);
		qdb_release_kept();
		return !allowed;
	}
	qdb_options.service_accounts = qdb_build("[s*]", argc > 1 ? argv[1] : NULL);
	qdb_options.volume_types = qdb_build("[s*]", argc > 2 ? argv[2] : NULL);
	allowed = manifest != NULL && qdb_parse_manifest(manifest, objects) && qdb_objects_are_allowed(objects, "shop");
	if (allowed)
		json_dumpf(objects, stdout, JSON_COMPACT);
	else
		puts(qdb_error);
	qdb_release_kept();
	return !allowed;
}
