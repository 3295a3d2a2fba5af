/*-------------------------------------------------------------------------
 *
 * witness.c
 *		Prepare a witness for a major upgrade.
 *
 * A witness has no catalogs to convert.  This creates an empty server of the new
 * version with the cluster's system identifier.  The witness switches to it by
 * itself (witness/upgrade.c), so the command can run before or after the decision,
 * and does not wait for it.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres_fe.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "access/xlog_internal.h"

#include "bin/upgrade/internal.h"

#define ROUTER_IDENTITY	"format=4\n"
#define OBSOLETE		QDB_SCRATCH "/obsolete"

/* The running witness may remove a segment at any time. */
static uint64_t
find_segment_size(void)
{
	QdbNames	names = qdb_list_directory("pg_wal");
	struct stat status;

	for (size_t i = 0; i < names.count; i++)
	{
		const char *name = names.items[i];

		if (IsXLogFileName(name) && stat(qdb_format("pg_wal/%s", name), &status) == 0)
			return status.st_size;
	}
	qdb_upgrade_fail("Run this command again when the witness is streaming.", "the witness has no WAL");
}

static void
inspect_witness(const char *identity)
{
	const char *line = strstr(identity, "\nsystem=");
	unsigned long long identifier = 0;

	if (line == NULL || sscanf(line, "\nsystem=%llu", &identifier) != 1)
		qdb_upgrade_fail(NULL, "file \"%s/quantadb/identity\" is damaged", qdb_local.directory);
	qdb_local.system_identifier = qdb_format("%llu", identifier);
	qdb_local.segment_size = find_segment_size();
	qdb_local.superuser = "postgres";
	qdb_local.scratch_settings = "";
	qdb_local.config_file = qdb_format("%s/" QDB_WITNESS_HOME "/postgresql.conf", qdb_local.witness_host);
	qdb_local.hba_file = qdb_format("%s/" QDB_WITNESS_HOME "/pg_hba.conf", qdb_local.witness_host);
	qdb_local.ident_file = "/dev/null";
}

/* A witness has no databases, and its host writes its configuration. */
static void
remove_unused_files(void)
{
	QdbNames	names = qdb_list_directory(QDB_SCRATCH_NEW);
	struct stat status;

	for (size_t i = 0; i < names.count; i++)
	{
		const char *path = qdb_format(QDB_SCRATCH_NEW "/%s", names.items[i]);

		if (stat(path, &status) != 0)
			qdb_fail_on_file("stat", path);
		if (!S_ISDIR(status.st_mode) && strcmp(names.items[i], "PG_VERSION") != 0)
			qdb_remove_tree(path);
	}
	qdb_remove_tree(QDB_SCRATCH_NEW "/base");
	qdb_make_directory(QDB_SCRATCH_NEW "/base");
	qdb_remove_tree(QDB_SCRATCH_NEW "/pg_wal/00000001.history");
	qdb_remove_tree(QDB_SCRATCH_NEW "/pg_wal/archive_status/00000001.history.done");
}

/* The witness may take the directory at any time, so it appears complete and durable. */
static void
publish_server(void)
{
	const char *bindir = qdb_format("%s\n", qdb_local.new_bindir);
	int			fd = open(".", O_RDONLY | O_CLOEXEC);

	if (rename(QDB_WITNESS_PREPARED, OBSOLETE) != 0 && errno != ENOENT)
		qdb_fail_on_file("rename", QDB_WITNESS_PREPARED);
	qdb_write_whole_file(QDB_SCRATCH "/bindir", bindir, strlen(bindir));
	if (fd < 0 || syncfs(fd) != 0)
		qdb_fail_on_file("synchronize the file system of", qdb_local.directory);
	close(fd);
	if (rename(QDB_SCRATCH "/bindir", qdb_format(QDB_WITNESS_BINDIR "%d", qdb_local.target)) != 0)
		qdb_fail_on_file("rename", QDB_SCRATCH "/bindir");
	qdb_sync_path("quantadb");
	if (rename(QDB_SCRATCH_NEW, QDB_WITNESS_PREPARED) != 0)
		qdb_fail_on_file("rename", QDB_SCRATCH_NEW);
	qdb_sync_path(QDB_UPGRADE_DIR);
}

static void
remove_work_files(void)
{
	QdbNames	names = qdb_list_directory(QDB_UPGRADE_DIR);

	qdb_stop_scratch_servers();
	for (size_t i = 0; i < names.count; i++)
	{
		const char *path = qdb_format(QDB_UPGRADE_DIR "/%s", names.items[i]);

		if (strcmp(path, QDB_WITNESS_PREPARED) != 0 && strcmp(path, QDB_WITNESS_DECIDED) != 0)
			qdb_remove_tree(path);
	}
}

QdbExit
qdb_upgrade_witness(void)
{
	const char *identity = qdb_load_text("quantadb/identity");
	bool		check = qdb_cli_option("check") != NULL;

	if (strncmp(identity, ROUTER_IDENTITY, strlen(ROUTER_IDENTITY)) == 0)
	{
		qdb_cli_say("This node is a router member, which works with any version of PostgreSQL.");
		return QDB_EXIT_OK;
	}
	if (qdb_exists(QDB_WITNESS_DECIDED))
	{
		qdb_cli_say("The upgrade is decided. This witness switches to PostgreSQL %d as soon as its host runs.", qdb_local.target);
		return QDB_EXIT_OK;
	}
	qdb_local.major = atoi(qdb_load_text("PG_VERSION"));
	if (qdb_local.major >= qdb_local.target)
	{
		qdb_cli_say("This witness already runs PostgreSQL %d.", qdb_local.major);
		return QDB_EXIT_OK;
	}
	qdb_check_new_programs();
	inspect_witness(identity);
	qdb_make_directory(QDB_UPGRADE_DIR);
	remove_work_files();
	qdb_prepare_new_cluster();
	qdb_begin_timeline(1, "");
	qdb_check_new_configuration();
	remove_unused_files();
	if (!check)
		publish_server();
	remove_work_files();
	if (check)
		qdb_cli_say("The rehearsal succeeded.");
	else
		qdb_cli_say("This witness switches to PostgreSQL %d as soon as the data nodes have decided on the upgrade.", qdb_local.target);
	return QDB_EXIT_OK;
}
