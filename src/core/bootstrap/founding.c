/*-------------------------------------------------------------------------
 *
 * founding.c
 *		Decide which server creates the cluster, and which servers join it.
 *
 * See founding.h for the rules, and test/model/founding.pml for their model.
 *
 *-------------------------------------------------------------------------
 */
#include "core/bootstrap/founding.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "core/rules.h"
#include "core/state/state_internal.h"

/* The input and the result of one decision. */
typedef struct Survey
{
	const QdbVoters *voters;
	const QdbDirectory *self;
	const QdbDirectory *answers;
	QdbBootstrapPlan *plan;
} Survey;

typedef struct EntryName
{
	char		text[QDB_ADDRESS_SIZE];
} EntryName;

static EntryName
name_of(const Survey *survey, int entry)
{
	const QdbAddress *address = &survey->voters->entries[entry].address;
	EntryName	name = {""};

	qdb_write_address(address->host, address->port, name.text);
	return name;
}

/* Sets the reason for waiting.  Returns false, so that a check can end with it. */
static bool __attribute__((format(printf, 2, 3)))
wait_because(const Survey *survey, const char *format,...)
{
	va_list		args;

	survey->plan->step = QDB_BOOTSTRAP_WAIT;
	va_start(args, format);
	vsnprintf(survey->plan->why, sizeof(survey->plan->why), format, args);
	va_end(args);
	return false;
}

static bool
wait_for_answer(const Survey *survey, int entry, const char *remark)
{
	survey->plan->silent = entry;
	return wait_because(survey, "waiting for %s to answer%s", name_of(survey, entry).text, remark);
}

static bool
same_address(const QdbAddress *a, const QdbAddress *b)
{
	return a->port == b->port && qdb_same_word(a->host, b->host);
}

static bool
same_round(const QdbRound *a, const QdbRound *b)
{
	return a->number == b->number && a->founder == b->founder;
}

/* Does copy a have less WAL than copy b?  This is the order of I6. */
static bool
is_behind(const QdbDirectory *a, const QdbDirectory *b)
{
	return a->timeline != b->timeline ? a->timeline < b->timeline : a->end_lsn < b->end_lsn;
}

/* Find this server's entry.  Returns false if it cannot be known whether there is one. */
static bool
find_own_entry(const Survey *survey)
{
	const QdbDirectory *self = survey->self;
	int			met = -1;
	int			silent = -1;

	for (int i = 0; i < (int) survey->voters->n; i++)
	{
		if (survey->answers[i].kind == QDB_DIRECTORY_UNKNOWN)
			silent = silent < 0 ? i : silent;
		else if (survey->answers[i].start == self->start && met >= 0)
			return wait_because(survey, "the entries %s and %s in quantadb.voters both lead to this server",
								name_of(survey, met).text, name_of(survey, i).text);
		else if (survey->answers[i].start == self->start)
			met = i;
	}
	if (self->address_configured)
	{
		survey->plan->own_entry = qdb_find_listed(survey->voters, self->address.host, self->address.port);
		if (met >= 0 && met != survey->plan->own_entry)
			return wait_because(survey, "the entry %s in quantadb.voters leads to this server, but quantadb.advertise_host is \"%s\"",
								name_of(survey, met).text, self->address.host);
		return true;
	}
	survey->plan->own_entry = met;
	if (met < 0 && silent >= 0)
		return wait_for_answer(survey, silent,
							   "; it could be this server, unless quantadb.advertise_host says otherwise");
	return true;
}

/* May the data of this server be replaced by that of the member's cluster? */
static bool
may_be_replaced(const Survey *survey, int member)
{
	const QdbDirectory *self = survey->self;

	if (survey->plan->role == QDB_ROLE_WITNESS || self->kind == QDB_DIRECTORY_BLANK)
		return true;
	if (self->kind == QDB_DIRECTORY_DATA && self->cluster_id[0] != '\0')
		return strcmp(self->cluster_id, survey->answers[member].cluster_id) == 0 ||
			wait_because(survey, "this server was restored from a backup of another cluster than that of %s; "
						 "empty this server's data directory to let it join", name_of(survey, member).text);
	if (self->kind == QDB_DIRECTORY_DATA)
		return !QDB_KEEPS(QDB_RULE_DATA_VETO, true) ||
			wait_because(survey, "this server has data of its own, and %s is already a member of a cluster; "
						 "empty this server's data directory to let it join", name_of(survey, member).text);
	for (uint32_t i = 0; i < survey->voters->n; i++)
	{
		const QdbDirectory *other = &survey->answers[i];

		if (other->kind == QDB_DIRECTORY_MEMBER && self->cluster_id[0] != '\0' &&
			(strcmp(self->cluster_id, other->cluster_id) == 0 || strcmp(self->cluster_id, other->parent_id) == 0))
			return true;
	}
	return wait_because(survey, "this server has the data of another cluster than %s; "
						"empty this server's data directory to let it join", name_of(survey, member).text);
}

/*
 * Is a server with tables among the members?  A witness alone can neither admit servers nor be recovered.  It may
 * have commits that no backup has, and only its disk shows that a cluster exists (I17), so a user must give it up.
 */
static bool
check_data_member(const Survey *survey, int member)
{
	int			silent = -1;

	for (int i = 0; i < (int) survey->voters->n; i++)
	{
		const QdbDirectory *other = &survey->answers[i];

		if (other->kind == QDB_DIRECTORY_MEMBER && (other->admits || !survey->voters->entries[i].witness))
			return true;
		if (other->kind == QDB_DIRECTORY_UNKNOWN && !survey->voters->entries[i].witness)
			silent = i;
	}
	if (silent >= 0)
		return wait_for_answer(survey, silent, "");
	return wait_because(survey, "only the witness %s is still a member; if the data nodes are lost for good, "
						"stop its host and delete quantadb_witness there, or its volume", name_of(survey, member).text);
}

/* "member" is an entry that answered as a member. */
static bool
plan_join(const Survey *survey, int member)
{
	QdbBootstrapPlan *plan = survey->plan;
	int			named = -1;
	int			through = -1;

	for (int i = 0; i < (int) survey->voters->n; i++)
	{
		const QdbDirectory *other = &survey->answers[i];

		if (other->kind != QDB_DIRECTORY_MEMBER || other->cluster_id[0] == '\0')
			continue;
		if (named >= 0 && strcmp(other->cluster_id, survey->answers[named].cluster_id) != 0)
			return wait_because(survey, "%s and %s are members of different clusters",
								name_of(survey, named).text, name_of(survey, i).text);
		named = i;
		if (other->admits && through < 0)
			through = i;
	}
	if (named < 0)
		return wait_because(survey, "waiting for %s to become a member", name_of(survey, member).text);
	if (!check_data_member(survey, named) || !may_be_replaced(survey, named))
		return false;
	if (through < 0 && survey->answers[named].promised.number != 0)
		return wait_because(survey, "the new cluster of %s has no majority; " QDB_FORMING_REMEDY, name_of(survey, named).text);
	if (through < 0)
		return wait_because(survey, "the cluster of %s has no majority; if the other voters have lost their data, "
							"run quantadb_recover() on the member with the most WAL", name_of(survey, named).text);

	/* The cluster may have formed already.  The state that this server receives then says so. */
	plan->round = survey->answers[through].promised;
	if (plan->round.number != 0 && plan->own_entry < 0)
		return wait_because(survey, "waiting for the servers in quantadb.voters to join the new cluster");
	plan->step = QDB_BOOTSTRAP_JOIN;
	plan->through = through;
	return true;
}

/* Has every entry answered, as itself and with the same list? */
static bool
check_complete(const Survey *survey)
{
	for (int i = 0; i < (int) survey->voters->n; i++)
	{
		const QdbDirectory *other = &survey->answers[i];

		if (other->kind == QDB_DIRECTORY_UNKNOWN)
		{
			if (!QDB_KEEPS(QDB_RULE_EVERY_PROMISE, true))
				continue;
			return wait_for_answer(survey, i, "");
		}
		if (other->list != survey->self->list)
			return wait_because(survey, "quantadb.voters differs on %s", name_of(survey, i).text);
		if (other->address.host[0] == '\0')
			return wait_because(survey, "waiting for %s to find its entry in quantadb.voters", name_of(survey, i).text);
		if (!same_address(&other->address, &survey->voters->entries[i].address))
			return wait_because(survey, "%s leads to a server that advertises \"%s\"",
								name_of(survey, i).text, other->address.host);
		if (other->kind == QDB_DIRECTORY_REMOVED)
			return wait_because(survey, "%s was removed from a cluster of which no member answers", name_of(survey, i).text);
		if (other->policy == QDB_FOUND_NEVER)
			return wait_because(survey, "no listed server is a member, and quantadb.found is \"never\" on %s",
								name_of(survey, i).text);
	}
	return true;
}

/* Among equals the first in alphabetical order is chosen, so the order of the list does not matter. */
static bool
is_better_founder(const Survey *survey, int entry, int best)
{
	const QdbDirectory *a = &survey->answers[entry];
	const QdbDirectory *b = &survey->answers[best];
	const QdbAddress *own = &survey->voters->entries[entry].address;
	const QdbAddress *other = &survey->voters->entries[best].address;
	int			order = strcmp(own->host, other->host);

	if (a->kind != b->kind)
		return b->kind == QDB_DIRECTORY_BLANK;
	if (a->kind == QDB_DIRECTORY_COPY && (is_behind(a, b) || is_behind(b, a)))
		return is_behind(b, a);
	return order != 0 ? order < 0 : own->port < other->port;
}

/* Can the cluster be created from the founder's data although the other entry has what it has? */
static bool
check_pair(const Survey *survey, int founder, int entry)
{
	const QdbDirectory *first = &survey->answers[founder];
	const QdbDirectory *other = &survey->answers[entry];

	if (first->kind == QDB_DIRECTORY_COPY && other->kind == QDB_DIRECTORY_COPY &&
		strcmp(first->cluster_id, other->cluster_id) == 0)
		return other->policy == QDB_FOUND_COPY ||
			wait_because(survey, "%s has a copy of a member's data; set quantadb.found to \"copy\" on all servers "
						 "to create a cluster from the copies", name_of(survey, entry).text);

	/* The missing copy could be the only one with the last commits. */
	if (first->kind == QDB_DIRECTORY_COPY && other->kind == QDB_DIRECTORY_BLANK)
		return wait_because(survey, "%s has a copy of a member's data, but %s is empty; "
							"run quantadb_recover() on the copy with the most WAL",
							name_of(survey, founder).text, name_of(survey, entry).text);
	if (entry != founder && other->kind != QDB_DIRECTORY_BLANK && QDB_KEEPS(QDB_RULE_DATA_VETO, true))
		return wait_because(survey, "both %s and %s have data; empty the data directory of one of them",
							name_of(survey, founder).text, name_of(survey, entry).text);
	return true;
}

static bool
can_hold_data(const Survey *survey, int entry)
{
	return !survey->voters->entries[entry].witness && survey->answers[entry].kind != QDB_DIRECTORY_UNKNOWN;
}

/* The host of a witness counts as blank for ever, so a permission there could outlive the cluster. */
static bool
is_permitted(const Survey *survey)
{
	for (int i = 0; i < (int) survey->voters->n; i++)
	{
		if (can_hold_data(survey, i) && survey->answers[i].permits)
			return true;
	}
	return false;
}

static bool
plan_founding(const Survey *survey)
{
	QdbBootstrapPlan *plan = survey->plan;
	int			n = (int) survey->voters->n;
	int			founder = -1;
	bool		blank;
	bool		chosen;

	if (!check_complete(survey))
		return false;
	for (int i = 0; i < n; i++)
	{
		if (can_hold_data(survey, i) && (founder < 0 || is_better_founder(survey, i, founder)))
			founder = i;
	}
	if (founder < 0)
		return wait_because(survey, "waiting for the servers in quantadb.voters to answer");
	for (int i = 0; i < n; i++)
	{
		if (can_hold_data(survey, i) && !check_pair(survey, founder, i))
			return false;
	}
	blank = survey->answers[founder].kind == QDB_DIRECTORY_BLANK;
	chosen = founder == plan->own_entry && survey->answers[founder].start == survey->self->start;
	plan->all_blank = blank && chosen;
	if (QDB_KEEPS(QDB_RULE_PERMISSION, blank && !is_permitted(survey)))
		return wait_because(survey, "all listed servers are blank; if the cluster has existed, bring back its data; "
							"to create an empty cluster, create the file " QDB_CREATE_SIGNAL_FILE
							" in the data directory of one voter (in a container, run quantadb-create-cluster)");
	if (!chosen)
		return wait_because(survey, "waiting for %s to create the cluster", name_of(survey, founder).text);
	for (int i = 0; i < n; i++)
	{
		if (survey->answers[i].kind != QDB_DIRECTORY_UNKNOWN && survey->answers[i].promised.number > plan->round.number)
			plan->round.number = survey->answers[i].promised.number;
	}
	plan->round.number++;
	plan->step = QDB_BOOTSTRAP_FOUND;
	return true;
}

void
qdb_plan_bootstrap(const QdbVoters *voters, const QdbDirectory *self,
				   const QdbDirectory *answers, QdbBootstrapPlan *plan)
{
	Survey		survey = {voters, self, answers, plan};

	memset(plan, 0, sizeof(*plan));
	plan->own_entry = plan->through = plan->silent = -1;
	if (!find_own_entry(&survey))
	{
		plan->own_entry = -1;
		return;
	}
	plan->role = plan->own_entry < 0 ? QDB_ROLE_REPLICA :
		voters->entries[plan->own_entry].witness ? QDB_ROLE_WITNESS : QDB_ROLE_VOTER;
	for (int i = 0; i < (int) voters->n; i++)
	{
		if (answers[i].kind == QDB_DIRECTORY_MEMBER)
		{
			(void) plan_join(&survey, i);
			return;
		}
	}
	(void) plan_founding(&survey);
}

/* Would a cluster created from the founder's data lose nothing that this server has? */
static bool
yields_to(const QdbDirectory *self, const QdbDirectory *founder)
{
	switch (self->kind)
	{
		case QDB_DIRECTORY_BLANK:
			return true;
		case QDB_DIRECTORY_DATA:
			return self->start == founder->start || !QDB_KEEPS(QDB_RULE_DATA_VETO, true);
		case QDB_DIRECTORY_COPY:
			return self->policy == QDB_FOUND_COPY && founder->kind == QDB_DIRECTORY_COPY &&
				strcmp(self->cluster_id, founder->cluster_id) == 0 && !is_behind(founder, self);
		case QDB_DIRECTORY_MEMBER:
			return !QDB_KEEPS(QDB_RULE_MEMBER_VETO, true);
		default:
			return false;
	}
}

bool
qdb_may_promise(const QdbDirectory *self, const QdbDirectory *founder, const QdbRound *round)
{
	return round->number != 0 && self->policy != QDB_FOUND_NEVER && self->list == founder->list &&
		!QDB_KEEPS(QDB_RULE_LAST_ROUND, round->number <= self->promised.number && !same_round(round, &self->promised)) &&
		yields_to(self, founder);
}

bool
qdb_may_found(const QdbVoters *voters, const QdbDirectory *self,
			  const QdbDirectory *answers, const QdbRound *round)
{
	uint32_t	promises = 0;

	for (uint32_t i = 0; i < voters->n; i++)
		promises += answers[i].kind != QDB_DIRECTORY_UNKNOWN && same_round(&answers[i].promised, round) &&
			same_address(&answers[i].address, &voters->entries[i].address);
	if (round->number == 0 || QDB_KEEPS(QDB_RULE_LAST_ROUND, !same_round(&self->promised, round)))
		return false;
	return QDB_KEEPS(QDB_RULE_EVERY_PROMISE, true) ? promises == voters->n : 2 * promises > voters->n;
}

static bool
is_voter(const QdbState *state, const QdbAddress *address)
{
	for (uint32_t i = 0; i < state->nmembers; i++)
	{
		const QdbMember *member = &state->members[i];

		if (member->role == QDB_ROLE_VOTER && member->http_port == address->port &&
			qdb_same_word(member->host, address->host))
			return true;
	}
	return false;
}

bool
qdb_is_forming(const QdbRound *round, const QdbState *state)
{
	return QDB_KEEPS(QDB_RULE_FORMING, round->number != 0 && !state->formed);
}

bool
qdb_may_end_forming(const QdbVoters *voters, const QdbState *state, int *missing)
{
	uint32_t	nmissing = 0;

	*missing = -1;
	for (uint32_t i = 0; i < voters->n; i++)
	{
		if (!is_voter(state, &voters->entries[i].address) && nmissing++ == 0)
			*missing = (int) i;
	}
	return !state->change_open &&
		(nmissing == 0 || (!QDB_KEEPS(QDB_RULE_EVERY_VOTER, true) && 2 * nmissing < voters->n));
}

QdbResult
qdb_apply_formed(QdbState *state, const QdbCommand *command)
{
	if (state->formed)
		return QDB_UNCHANGED;
	if (command->membership != state->membership)
		return QDB_STALE;
	if (state->change_open)
		return QDB_CHANGE_OPEN;
	state->formed = true;
	return QDB_OK;
}
