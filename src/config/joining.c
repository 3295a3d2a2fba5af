/*-------------------------------------------------------------------------
 *
 * joining.c
 *		Keep the cluster's data from a server that would protect it less than the primary does.
 *
 * A joining server keeps its own pg_hba.conf, and by default initdb trusts every local user.  Its data directory can be
 * on the empty mount point of an encrypted volume.  The primary describes itself to each new member (exchange.c), so
 * both are checked before any data is copied.  A witness admits no clients, but stores rows in its WAL.
 *
 * Process: quantadb resync.
 *
 *-------------------------------------------------------------------------
 */
#include "config/config.h"

#include <signal.h>
#include <sys/stat.h>

#include "miscadmin.h"
#include "utils/guc.h"
#include "utils/timestamp.h"

#include "base/status.h"
#include "failover/failover.h"
#include "server/wait_event.h"

#define AWAIT_US		(20 * INT64CONST(1000000))
#define POLL_MS			20
#define WITNESS_LEVEL	7		/* from here on, a primary also describes itself to a witness */

/* Returns NULL for a primary of a release that sends none. */
static const char *
await_config(uint64 primary)
{
	int64		deadline = qdb_now_us() + AWAIT_US;

	for (;;)
	{
		char	   *config = qdb_copy_config(primary);
		uint32		level = qdb_peer_status(primary).level;

		if (config[0] != '\0')
			return config;
		if (qdb_now_us() > deadline)
			ereport(ERROR, (errmsg("timed out waiting for the primary's configuration")));
		if (qdb_is_witness() && level != 0 && level < WITNESS_LEVEL)
			return NULL;
		pfree(config);
		qdb_nap(POLL_MS, qdb_wait_event(QDB_WAIT_RESYNC));
	}
}

/* The restart at the end of a clone does not read the file, so a rule that was deleted would stay in force. */
static void
reload_if_edited(void)
{
	struct stat st;

	if (stat(HbaFileName, &st) == 0 &&
		time_t_to_timestamptz(st.st_ctim.tv_sec) + st.st_ctim.tv_nsec / 1000 > PgReloadTime &&
		kill(PostmasterPid, SIGHUP) != 0)
		ereport(ERROR, (errmsg("could not signal the server to reload its configuration: %m")));
}

static const char *
why_rules_are_lax(const char *theirs, const char **hint)
{
	QdbConfigItem rule;

	if (qdb_config_lists(qdb_ignore_differences, "pg_hba.conf"))
		return NULL;
	reload_if_edited();
	if (!qdb_config_find_extra_trust(qdb_describe_own_rules(), theirs, &rule))
		return NULL;
	*hint = "Copy the primary's pg_hba.conf to this server, reload, and join again with a new token. "
		"If the rule is intended, add pg_hba.conf to \"quantadb.ignore_differences\".";
	return psprintf("this server's pg_hba.conf has the rule \"%.120s\", which the primary lacks, "
					"and which would admit clients without a password", rule.value);
}

static const char *
why_storage_is_exposed(const char *theirs, const char **hint)
{
	if (!qdb_config_is(theirs, QDB_CONFIG_ENCRYPTED, "on") || qdb_data_is_encrypted() ||
		qdb_config_lists(qdb_ignore_differences, "encryption"))
		return NULL;
	*hint = "Open and mount the encrypted volume, and create the server there. If this storage is encrypted in "
		"another way, or need not be, add encryption to \"quantadb.ignore_differences\".";
	return "the primary's data directory is encrypted, but this server's is not";
}

const char *
qdb_why_not_join(uint64 primary, const char **hint)
{
	const char *theirs = await_config(primary);
	const char *why;

	if (theirs == NULL)
		return NULL;
	why = why_storage_is_exposed(theirs, hint);
	return why != NULL || qdb_is_witness() ? why : why_rules_are_lax(theirs, hint);
}
