/*-------------------------------------------------------------------------
 *
 * trial_coordinator.c
 *		Decide when to run a trial start (config/trial.h), and act on its result.
 *
 * A member tries each proposal before it accepts it, and its own files after
 * each reload.  If a proposal fails, a second trial without it shows whether
 * the proposal is the cause.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "utils/guc.h"
#include "utils/memutils.h"

#include "base/datadir/file.h"
#include "config/config.h"
#include "config/steps.h"
#include "config/trial.h"
#include "core/config/trial_output.h"

/* Our three workers, the logical replication launcher, and one to start the router or a rewind. */
#define MIN_WORKERS		5

/* Exists while the files fail, because a crash restart does not make them any better. */
#define FAILED_FILE		QDB_DIR "/config.failed"

typedef enum Subject
{
	NOTHING,
	OWN_FILES,
	WITH_PROPOSAL,
	WITHOUT_PROPOSAL
} Subject;

/* The strings are in TopMemoryContext. */
typedef struct Proposal
{
	uint64		sender;
	char	   *text;			/* NULL if there is none */
	char	   *failure;		/* of its trial */
} Proposal;

static Subject running = NOTHING;
static Proposal current;
static Proposal waiting;
static bool files_are_due = false;
static bool files_fail = false;

void
qdb_try_own_files(void)
{
	files_are_due = qdb_shared->member && !qdb_is_witness();
}

bool
qdb_is_trying_own_files(void)
{
	return files_are_due || running == OWN_FILES;
}

bool
qdb_own_files_fail(void)
{
	return files_fail;
}

static void
forget(Proposal *proposal)
{
	if (proposal->text != NULL)
		pfree(proposal->text);
	if (proposal->failure != NULL)
		pfree(proposal->failure);
	memset(proposal, 0, sizeof(*proposal));
}

/* The sender repeats its question, so one waiting proposal is enough. */
void
qdb_try_proposal(uint64 sender, const char *text)
{
	if (current.text != NULL && current.sender == sender && strcmp(current.text, text) == 0)
		return;
	forget(&waiting);
	waiting.sender = sender;
	waiting.text = MemoryContextStrdup(TopMemoryContext, text);
}

static void
answer(const char *why)
{
	qdb_answer_proposal(current.sender, current.text, why);
	forget(&current);
}

static void
begin(Subject subject, const char *automatic)
{
	running = subject;
	qdb_begin_trial(automatic, subject == OWN_FILES ? 0 : MIN_WORKERS);
}

static void
begin_proposal(void)
{
	char	   *automatic;

	current = waiting;
	memset(&waiting, 0, sizeof(waiting));
	if (!qdb_preview_auto_file(current.text, &automatic))
		answer("could not read file \"" PG_AUTOCONF_FILENAME "\"");
	else if (automatic == NULL)
		answer(NULL);
	else
		begin(WITH_PROPOSAL, automatic);
}

static void
note_own_files(QdbTrialResult result, const char *why)
{
	if (result == QDB_TRIAL_FAILS)
		ereport(LOG,
				(errmsg("[cluster] the configuration files failed a trial start: %s", why),
				 errhint("Correct the files and reload them before you restart this server.")));
	else if (result == QDB_TRIAL_UNKNOWN)
		ereport(LOG, (errmsg("[cluster] could not run a trial start with the configuration files: %s", why)));

	/* Only a trial that succeeds ends a known failure. */
	files_fail = result == QDB_TRIAL_FAILS ||
		(result == QDB_TRIAL_UNKNOWN && qdb_file_presence(FAILED_FILE) != QDB_ABSENT);
	if (files_fail)
		(void) qdb_write_file(FAILED_FILE, "", 0);	/* logs a failure */
	else
		qdb_discard_file(FAILED_FILE);
}

/* A change that sets something gives that entry the version of the text. */
static bool
is_reset(const char *text)
{
	uint64		version = qdb_version_of_config(text).number;
	QdbConfigEntry entry;

	while (qdb_next_entry(&text, &entry))
	{
		if (qdb_is_parameter_entry(&entry) && entry.version == version)
			return false;
	}
	return true;
}

static void
end_trial(QdbTrialResult result, const char *why)
{
	Subject		subject = running;

	running = NOTHING;
	if (subject == OWN_FILES)
		note_own_files(result, why);
	else if (result == QDB_TRIAL_UNKNOWN)
		answer(psprintf("could not run a trial start: %s", why));
	else if (subject == WITH_PROPOSAL && result == QDB_TRIAL_FAILS)
	{
		current.failure = MemoryContextStrdup(TopMemoryContext, why);
		begin(WITHOUT_PROPOSAL, NULL);
	}
	else if (subject == WITHOUT_PROPOSAL && qdb_blames_proposal(current.failure, why, is_reset(current.text)))
		answer(psprintf("the server could not start: %s", current.failure));
	else
		answer(NULL);
}

void
qdb_config_trial_tick(void)
{
	static bool first = true;

	if (first && qdb_file_presence(FAILED_FILE) != QDB_ABSENT)
		qdb_try_own_files();
	first = false;
	if (running != NOTHING)
	{
		char	   *why = NULL;
		QdbTrialResult result = qdb_poll_trial(&why);

		if (result != QDB_TRIAL_RUNNING)
			end_trial(result, why);
	}
	if (running == NOTHING && files_are_due)
	{
		files_are_due = false;
		begin(OWN_FILES, NULL);
	}
	if (running == NOTHING && waiting.text != NULL)
		begin_proposal();
	if (running != NOTHING)
		qdb_note_activity();
}
