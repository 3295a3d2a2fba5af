/*-------------------------------------------------------------------------
 *
 * state_lookup.c
 *		Helpers for the replicated state: look up members, grants and reports,
 *		add journal entries, and describe result codes.
 *
 */
#include "core/state/state_internal.h"

#include <string.h>

#include "core/state/facts.h"

void
qdb_copy_text(char *target, size_t target_size, const char *source, size_t source_size)
{
	size_t		len = 0;

	while (len < source_size && len < target_size - 1 && source[len] != '\0')
		len++;
	memmove(target, source, len);
	memset(target + len, 0, target_size - len);
}

bool
qdb_is_filled_text(const char *text, size_t size)
{
	return text[0] != '\0' && memchr(text, '\0', size) != NULL;
}

int
qdb_member_index(const QdbState *state, uint64_t id)
{
	for (uint32_t i = 0; i < state->nmembers; i++)
		if (state->members[i].id == id)
			return (int) i;
	return -1;
}

const QdbMember *
qdb_member_by_id(const QdbState *state, uint64_t id)
{
	int			i = qdb_member_index(state, id);

	return i < 0 ? NULL : &state->members[i];
}

bool
qdb_member_was_removed(const QdbState *state, uint64_t id)
{
	return id != 0 && id < state->next_member_id && qdb_member_by_id(state, id) == NULL;
}

const QdbMember *
qdb_member_by_name(const QdbState *state, const char *name)
{
	for (uint32_t i = 0; i < state->nmembers; i++)
		if (strncmp(state->members[i].name, name, QDB_NAME_SIZE) == 0)
			return &state->members[i];
	return NULL;
}

const QdbGrant *
qdb_grant_of_epoch(const QdbState *state, uint64_t epoch)
{
	for (uint32_t i = state->ngrants; i > 0; i--)
		if (state->grants[i - 1].epoch == epoch)
			return &state->grants[i - 1];
	return NULL;
}

const QdbGrant *
qdb_grant_of_timeline(const QdbState *state, uint32_t timeline)
{
	for (uint32_t i = state->ngrants; i > 0; i--)
		if (state->grants[i - 1].timeline == timeline)
			return &state->grants[i - 1];
	return NULL;
}

const QdbGrant *
qdb_current_grant(const QdbState *state)
{
	return state->epoch_open ? NULL : qdb_grant_of_epoch(state, state->epoch);
}

const QdbReport *
qdb_report_of(const QdbState *state, uint64_t member)
{
	for (uint32_t i = 0; i < state->nreports; i++)
		if (state->reports[i].member == member)
			return &state->reports[i];
	return NULL;
}

void
qdb_add_journal(QdbState *state, const QdbCommand *command, const char *event,
				const char *node, const char *default_reason)
{
	QdbJournalEntry *entry = &state->journal[(state->journal_next - 1) % QDB_MAX_JOURNAL];
	bool		has_reason = command->type != QDB_CMD_INIT && command->text[0] != '\0';

	entry->number = state->journal_next++;
	entry->time_us = command->time_us;
	entry->epoch = state->epoch;
	qdb_copy_text(entry->event, sizeof(entry->event), event, QDB_VALUE_SIZE);
	qdb_copy_text(entry->node, sizeof(entry->node), node, QDB_NAME_SIZE);
	if (has_reason)
		qdb_copy_text(entry->reason, sizeof(entry->reason), command->text, sizeof(command->text));
	else
		qdb_copy_text(entry->reason, sizeof(entry->reason), default_reason, QDB_REASON_SIZE);
	if (state->njournal < QDB_MAX_JOURNAL)
		state->njournal++;
	if (state->level >= QDB_FACTS_LEVEL)
		qdb_add_facts(&state->facts, entry, command);
	else
		qdb_read_facts_of_journal(state);
}

const char *
qdb_name_of(const QdbState *state, uint64_t id)
{
	const QdbMember *member = qdb_member_by_id(state, id);

	if (member == NULL && state->has_removed && state->removed.id == id)
		member = &state->removed;
	return member == NULL ? "" : member->name;
}

bool
qdb_is_lost(const QdbState *state, uint64_t member)
{
	for (int i = 0; i < QDB_MAX_MEMBERS; i++)
	{
		if (state->lost[i] == member)
			return true;
	}
	return false;
}

const char *
qdb_result_text(QdbResult result)
{
	static const char *const texts[] = {
		[QDB_OK] = "done",
		[QDB_UNCHANGED] = "nothing to change",
		[QDB_STALE] = "the request was superseded by an election, a restart, or a membership change",
		[QDB_NOT_INITIALIZED] = "the cluster is not initialized",
		[QDB_ALREADY_INITIALIZED] = "the cluster is already initialized",
		[QDB_NO_MAJORITY] = "the node does not have the most WAL among a majority of voters",
		[QDB_NO_MEMBER] = "the member does not exist",
		[QDB_DUPLICATE_NAME] = "a member with this name already exists",
		[QDB_TOO_MANY] = "the maximum number of members or tokens has been reached",
		[QDB_BAD_TOKEN] = "the token is unknown, already used, or expired",
		[QDB_CHANGE_OPEN] = "another membership change or a failover is in progress",
		[QDB_LAST_VOTER] = "the node is the last voter",
		[QDB_HOLDS_SEAT] = "the node is the primary",
		[QDB_NOT_VOTER] = "the node is not a voter",
		[QDB_PRIORITY_ZERO] = "the node has priority 0 or is a witness",
		[QDB_PAUSED] = "the cluster is paused, so only the most recent primary can be promoted",
		[QDB_MOVE_OPEN] = "the promotion of another node is in progress",
		[QDB_BAD_VALUE] = "the value is not valid",
		[QDB_UPGRADING] = "a major upgrade is in progress",
		[QDB_RESTARTING] = "a rolling restart is in progress",
		[QDB_SWAPPING] = "a region swap is in progress",
		[QDB_RECLONING] = "a reclone is in progress",
		[QDB_ADOPTING] = "an adoption is in progress",
		[QDB_DISSOLVING] = "a dissolution is in progress",
		[QDB_DRAINED] = "the node is drained",
		[QDB_MALFORMED] = "malformed command",
		[QDB_OLD_MEMBERS] = "a member runs an older version of quantadb that does not support this "
		"operation, or has not reported its version yet",
	};

	if ((unsigned) result >= sizeof(texts) / sizeof(texts[0]))
		return "unrecognized result code";
	return texts[result];
}
