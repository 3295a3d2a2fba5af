/*-------------------------------------------------------------------------
 *
 * blank.c
 *		Keep a host without tables from passing for the cluster's primary.
 *
 * A client that lists all machines of a cluster would choose the host, because it is not in recovery, and could create
 * its tables there.  Sessions of such a host are therefore read-only by default.  Any explicit value of
 * default_transaction_read_only wins, and a host that has tables is somebody's database, so it is left alone.
 *
 * Process: backends of the host.
 *
 *-------------------------------------------------------------------------
 */
#include "witness/witness.h"

#include "access/transam.h"
#include "access/xact.h"
#include "access/xlog.h"
#include "catalog/pg_authid.h"
#include "miscadmin.h"
#include "base/datadir/tablespaces.h"
#include "server/hooks.h"
#include "server/settings.h"
#include "storage/fd.h"
#include "utils/guc.h"

#define SETTING		"default_transaction_read_only"

static ClientAuthentication_hook_type next_login = NULL;
static ProcessUtility_hook_type next_utility = NULL;
static bool is_blank_host = false;	/* at this session's login */

/* Files show the relations of all databases.  quantadb-backup has the same test. */
static bool
has_user_relation(const char *path, int depth)
{
	QdbListing	dir = {path, QDB_RETURN_FAILURE,.may_be_absent = true};
	bool		found = false;

	while (!found && qdb_next_name(&dir))
	{
		if (depth == 0)
			found = strtoul(dir.name, NULL, 10) >= FirstNormalObjectId;
		else if (dir.name[0] != '.')
			found = has_user_relation(dir.path, depth - 1);
	}

	/* A directory that cannot be read may have tables. */
	return qdb_end_listing(&dir) ? found : errno != ENOTDIR;
}

static void
log_in(Port *port, int status)
{
	if (next_login != NULL)
		next_login(port, status);
	is_blank_host = status == STATUS_OK && !IsBinaryUpgrade && qdb_shared != NULL && qdb_hosts_witness() &&
		!has_user_relation("base", 1) && !has_user_relation(QDB_TABLESPACE_LINKS, 3);
	if (is_blank_host)
		(void) set_config_option_ext(SETTING, "on", PGC_USERSET, PGC_S_DYNAMIC_DEFAULT, BOOTSTRAP_SUPERUSERID,
									 GUC_ACTION_SET, true, 0, false);
}

static bool
maintains_extension(const Node *statement)
{
	if (IsA(statement, CreateExtensionStmt))
		return strcmp(((const CreateExtensionStmt *) statement)->extname, "quantadb") == 0;
	return IsA(statement, AlterExtensionStmt) &&
		strcmp(((const AlterExtensionStmt *) statement)->extname, "quantadb") == 0;
}

static void
explain_refusal(void *arg)
{
	if (geterrcode() != ERRCODE_READ_ONLY_SQL_TRANSACTION)
		return;
	errdetail("This server only hosts a witness or router member, and its own databases are not part of the cluster.");
	errhint("Connect to the cluster's primary. To change this server itself, set \"%s\" to off.", SETTING);
}

static void
run_utility(PlannedStmt *statement, const char *text, bool read_only_tree, ProcessUtilityContext context,
			ParamListInfo params, QueryEnvironment *environment, DestReceiver *dest, QueryCompletion *completion)
{
	ErrorContextCallback context_entry = {.previous = error_context_stack,.callback = explain_refusal};
	bool		read_only = XactReadOnly;
	bool		exempt = false;

	if (is_blank_host && qdb_find_setting(SETTING)->source == PGC_S_DYNAMIC_DEFAULT)
	{
		exempt = maintains_extension(statement->utilityStmt) && !RecoveryInProgress();
		error_context_stack = &context_entry;
	}

	/* After an error, the next transaction or the end of the subtransaction restores this. */
	if (exempt)
		XactReadOnly = false;
	next_utility(statement, text, read_only_tree, context, params, environment, dest, completion);
	if (exempt)
		XactReadOnly = read_only;
	error_context_stack = context_entry.previous;
}

void
qdb_protect_blank_host(void)
{
	qdb_wrap_login(QDB_LAYER_GUEST, log_in, &next_login);
	qdb_wrap_utility(QDB_LAYER_GUEST, run_utility, &next_utility);
}
