/*-------------------------------------------------------------------------
 *
 * sharing.c
 *		Decide which shared backend gets a request, and what a backend may keep for the next session.
 *
 *-------------------------------------------------------------------------
 */
#include "core/router/sharing.h"

#include <string.h>

#include "core/router/pool.h"
#include "core/router/request.h"

#define BRIEF_US			300

/* The router's timer is no finer.  Requests that are far back in a run expect to wait anyway. */
#define STALL_US			1000
#define STALL_US_PER_JOB	100

#define COLLECT_BACKLOG		4
#define COLLECT_QUIET_US	2000

/* On a busy machine, a brief request takes long whenever its process is preempted.  That rarely happens twice. */
uint8_t
qdb_update_slowness(uint8_t slowness, uint32_t work_us)
{
	if (work_us < BRIEF_US)
		return 0;
	return slowness < QDB_SLOW ? slowness + 1 : QDB_SLOW;
}

/*
 * A backend that stays awake needs half the time for a request.  So runs get half of the cores, whose other half the
 * router and the kernel need, and the rest only if they are full.
 */
QdbPlacement
qdb_place_request(const QdbChoices *choices)
{
	bool		has_run = choices->backlog > 0;
	bool		can_start = choices->has_vacant && choices->is_local;

	if (!choices->is_brief || (choices->has_vacant && !choices->is_local))
		return choices->has_vacant ? QDB_PLACE_ON_LINK : QDB_PLACE_NOWHERE;
	if (can_start && (!has_run || choices->nruns < choices->ncores / 2))
		return QDB_PLACE_IN_NEW_RUN;
	if (has_run && choices->backlog < QDB_RUN_DEPTH)
		return QDB_PLACE_IN_RUN;
	if (!can_start)
		return QDB_PLACE_NOWHERE;
	return choices->nruns < choices->ncores ? QDB_PLACE_IN_NEW_RUN : QDB_PLACE_SOON;
}

bool
qdb_run_is_stalled(uint32_t backlog, int64_t silent_us)
{
	return silent_us >= STALL_US && silent_us >= (int64_t) backlog * STALL_US_PER_JOB;
}

/* A new request would only wait in a run, whereas the next one of a transaction block could begin at once. */
bool
qdb_may_collect_requests(uint32_t backlog, int64_t quiet_us)
{
	return backlog >= COLLECT_BACKLOG && quiet_us >= COLLECT_QUIET_US;
}

/* With a difference of one, the room would go back and forth, at the price of a new process each time. */
bool
qdb_group_must_yield(uint32_t ours, uint32_t theirs, int64_t waited_us)
{
	return waited_us >= QDB_POOL_MIN_IDLE_US && ours > 0 && (theirs == 0 || ours > theirs + 1);
}

QdbPlanEffect
qdb_effect_on_plans(const char *setting)
{
	static const char *const harmless[] = {
		"application_name", "client_min_messages", "default_transaction_deferrable", "default_transaction_isolation",
		"default_transaction_read_only", "idle_in_transaction_session_timeout", "idle_session_timeout", "lock_timeout",
		"statement_timeout", "synchronous_commit", "transaction_deferrable", "transaction_isolation",
		"transaction_read_only", "transaction_timeout"
	};

	for (size_t i = 0; i < sizeof(harmless) / sizeof(harmless[0]); i++)
	{
		if (strcmp(setting, harmless[i]) == 0)
			return QDB_AFFECTS_NO_PLAN;
	}
	if (strcmp(setting, "role") == 0 || strcmp(setting, "is_superuser") == 0 || strcmp(setting, "search_path") == 0)
		return QDB_AFFECTS_NAMES;
	return QDB_AFFECTS_ANY_PLAN;
}

static bool
is_letter(char c)
{
	return ((c | 0x20) >= 'a' && (c | 0x20) <= 'z') || c == '_';
}

/* A call of now() does not count. */
static bool
has_word(const char *text, const char *word)
{
	const size_t wanted = strlen(word);

	while (*text != '\0')
	{
		size_t		length = 0;

		while (is_letter(text[length]))
			length++;
		if (length == wanted && qdb_begins_with(text, word) && (text[length] != '(' || strcmp(word, "now") != 0))
			return true;
		text += length > 0 ? length : 1;
	}
	return false;
}

bool
qdb_mentions_clock(const char *text)
{
	const char *quoted = strpbrk(text, "'$");

	return quoted != NULL && (has_word(quoted, "now") || has_word(quoted, "today") || has_word(quoted, "tomorrow") ||
							  has_word(quoted, "yesterday"));
}

bool
qdb_has_dynamic_records(const char *source)
{
	return has_word(source, "record") && (has_word(source, "execute") || has_word(source, "fetch"));
}
