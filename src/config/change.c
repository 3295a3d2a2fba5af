/*-------------------------------------------------------------------------
 *
 * change.c
 *		Change the cluster's configuration on behalf of a backend.
 *
 * The backend has stored the new text.  Every reachable member checks and stores
 * it, then its version is committed, and then each member reports that it has
 * reloaded.  Questions are repeated, since a connection may lose them.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "lib/stringinfo.h"

#include "config/config.h"
#include "cluster/peers/peers.h"
#include "config/steps.h"
#include "core/rules.h"

#define CHECK_AGAIN_US		(1000 * 1000)
#define POLL_AGAIN_US		(20 * 1000)
#define PHASE_US			(15 * 1000 * 1000)

typedef enum Phase
{
	IDLE,
	CHECKING,
	COMMITTING,
	INSTALLING
} Phase;

typedef struct Change
{
	Phase		phase;
	int			slot;
	QdbCommand	command;
	QdbConfigVersion version;
	int64		deadline_us;
	int64		next_question_us;
	uint32		nanswers;
	uint64		members[QDB_MAX_MEMBERS];
	QdbConfigMessageKind answers[QDB_MAX_MEMBERS];
} Change;

static Change current;

static void
begin_phase(Phase phase)
{
	current.phase = phase;
	current.deadline_us = qdb_co.now_us + PHASE_US;
	current.next_question_us = 0;
	current.nanswers = 0;
}

static void
fail(int sqlstate, const char *message, const char *hint)
{
	current.phase = IDLE;
	qdb_refuse_request(current.slot, sqlstate, message, hint);
}

/* Returns 0 if the member has not answered in this phase. */
static int
answer_of(uint64 member)
{
	for (uint32 i = 0; i < current.nanswers; i++)
	{
		if (current.members[i] == member)
			return current.answers[i];
	}
	return 0;
}

void
qdb_note_config_answer(uint64 member, QdbConfigMessageKind kind, const QdbConfigVersion *version, const char *text)
{
	bool		expected = kind == QDB_CONFIG_ACCEPTED || kind == QDB_CONFIG_REFUSED ? current.phase == CHECKING :
	current.phase == INSTALLING || (current.phase == CHECKING && kind == QDB_CONFIG_ABSTAINED);

	if (!expected || !qdb_same_config(version, &current.version) || answer_of(member) != 0 ||
		current.nanswers == QDB_MAX_MEMBERS)
		return;
	if (kind == QDB_CONFIG_REFUSED)
	{
		fail(ERRCODE_INVALID_PARAMETER_VALUE, psprintf("%s refused the change: %s", qdb_member_label(member), text),
			 "Nothing was changed on any member.");
		return;
	}
	current.members[current.nanswers] = member;
	current.answers[current.nanswers++] = kind;
}

static bool
is_awaited(const QdbMember *member)
{
	const QdbPeer *peer = qdb_mesh_peer(member->id);

	if (member->router || answer_of(member->id) != 0 || (current.phase == INSTALLING && member->witness))
		return false;
	return member->id == qdb_co.self.member || qdb_peer_connected(peer);
}

/* Returns a member whose answer is missing, or NULL. */
static const QdbMember *
ask_members(void)
{
	bool		checking = current.phase == CHECKING;
	bool		due = qdb_co.now_us >= current.next_question_us;
	const char *text = checking && due ? qdb_load_config(&current.version) : NULL;
	const QdbMember *missing = NULL;

	if (due)
		current.next_question_us = qdb_co.now_us + (checking ? CHECK_AGAIN_US : POLL_AGAIN_US);

	for (uint32 i = 0; i < qdb_co.state->nmembers && current.phase != IDLE; i++)
	{
		const QdbMember *member = &qdb_co.state->members[i];

		if (due && is_awaited(member))
			qdb_send_config_message(member->id, checking ? QDB_CONFIG_CHECK : QDB_CONFIG_POLL, &current.version, text);
		if (is_awaited(member))
			missing = member;
	}
	return missing;
}

static void
fail_as_concurrent(void)
{
	fail(ERRCODE_OBJECT_IN_USE, "the configuration was changed concurrently", "Repeat the call.");
}

static void
commit_done(uint64 repeated, uint64 unused, bool known, QdbResult result)
{
	if (current.phase != COMMITTING)
		return;
	if (known && (result == QDB_OK || result == QDB_UNCHANGED))
		begin_phase(INSTALLING);
	else if (known && !repeated && result == QDB_STALE)
		fail_as_concurrent();
	else if (known && !repeated)
		fail(ERRCODE_OBJECT_NOT_IN_PREREQUISITE_STATE, qdb_result_text(result),
			 qdb_is_operation_conflict(result) ? qdb_conflict_hint(result) : NULL);
	else if (known || qdb_co.now_us > current.deadline_us || !qdb_propose(&current.command, commit_done, true, 0))
		fail(ERRCODE_T_R_STATEMENT_COMPLETION_UNKNOWN, "timed out waiting for the Raft leader, the outcome is unknown",
			 "Check the view quantadb_configuration, and repeat the call if it did not take effect.");
}

static void
commit(void)
{
	uint64		stored[QDB_MAX_MEMBERS] = {0};
	size_t		n = 0;

	for (uint32 i = 0; i < current.nanswers; i++)
	{
		if (current.answers[i] == QDB_CONFIG_ACCEPTED)
			stored[n++] = current.members[i];
	}
	begin_phase(COMMITTING);
	if (QDB_KEEPS(QDB_RULE_CONFIG_MAJORITY, !qdb_is_majority(qdb_co.state, stored, n)))
		fail(ERRCODE_CANNOT_CONNECT_NOW, "a majority of the voters is not reachable", "Nothing was changed on any member.");
	else if (!qdb_propose(&current.command, commit_done, false, 0))
		fail(ERRCODE_CONFIGURATION_LIMIT_EXCEEDED, "too many cluster commands are in progress", "Try again later.");
}

/* The answer lists each member that has answered as "ID:KIND ". */
static void
finish(void)
{
	StringInfoData text;

	initStringInfo(&text);
	for (uint32 i = 0; i < current.nanswers; i++)
		appendStringInfo(&text, "%llu:%d ", (unsigned long long) current.members[i], current.answers[i]);
	current.phase = IDLE;
	qdb_publish_state();
	qdb_answer_request(current.slot, current.version.number, text.data);
}

void
qdb_config_change_tick(void)
{
	const QdbMember *missing;

	if (current.phase == CHECKING && qdb_co.state->operations.config.number >= current.version.number)
		fail_as_concurrent();
	if (current.phase != CHECKING && current.phase != INSTALLING)
		return;
	qdb_note_activity();
	missing = ask_members();
	if (current.phase == IDLE || (missing != NULL && qdb_co.now_us < current.deadline_us))
		return;
	if (current.phase == INSTALLING)
		finish();
	else if (missing == NULL)
		commit();
	else
		fail(ERRCODE_CANNOT_CONNECT_NOW, psprintf("node \"%s\" is connected but did not check the change in time", missing->name),
			 "Nothing was changed on any member.");
}

void
qdb_start_config_change(int slot, const QdbRequest *request)
{
	if (qdb_refuse_overlap(slot, QDB_OP_CONFIG))
		return;
	if (current.phase != IDLE)
		qdb_refuse_request(slot, ERRCODE_OBJECT_IN_USE, "another change of the configuration is in progress", "Repeat the call.");
	else if (!qdb_get_request_command(request, &current.command))
		qdb_refuse_request(slot, ERRCODE_INVALID_PARAMETER_VALUE, "malformed command", NULL);
	else
	{
		current.slot = slot;
		current.version = qdb_config_of_command(&current.command);
		begin_phase(CHECKING);
	}
}
