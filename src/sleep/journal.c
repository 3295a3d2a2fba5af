/*-------------------------------------------------------------------------
 *
 * journal.c
 *		Record sleeps and wakes in the journal (core/sleep/history.h).
 *
 * Process: coordinator.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "core/sleep/history.h"
#include "sleep/sleep.h"

#define RETRY_US		INT64CONST(1000000)

/* After this time, the primary no longer expects the router member to record the wake. */
#define UNRECORDED_US	INT64CONST(30000000)

static bool under_way = false;
static int64 retry_us = 0;

static void
note_done(uint64 a, uint64 b, bool known, QdbResult result)
{
	under_way = false;
	retry_us = known && result == QDB_OK ? 0 : qdb_now_us() + RETRY_US;
}

bool
qdb_sleep_event_is_under_way(void)
{
	return under_way;
}

bool
qdb_note_sleep_event(const char *event, const char *reason)
{
	QdbCommand	command = {.type = QDB_CMD_NOTE};

	if (under_way || qdb_co.now_us < retry_us)
		return false;
	strlcpy(command.value, event, sizeof(command.value));
	strlcpy(command.node, qdb_co.self.name, sizeof(command.node));
	strlcpy(command.text, reason, sizeof(command.text));
	under_way = true;
	if (!qdb_propose(&command, note_done, 0, 0))
		under_way = false;
	return true;
}

/* A sleep that stayed open in the journal would make a later restart of all servers look like a wake. */
void
qdb_sleep_journal_tick(void)
{
	static int64 since_us = 0;
	const char *last = qdb_last_sleep_event(qdb_co.state);

	if (since_us == 0 || last[0] == '\0' || strcmp(last, QDB_WOKE_EVENT) == 0 || qdb_is_sealed() ||
		qdb_shared->node_state != QDB_NODE_PRIMARY)
		since_us = qdb_co.now_us;
	else if (qdb_co.now_us - since_us > UNRECORDED_US)
		(void) qdb_note_sleep_event(QDB_WOKE_EVENT, "the servers are running, without the router member");
}
