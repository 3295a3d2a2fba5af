/*-------------------------------------------------------------------------
 *
 * succession.c
 *		Choose the founder of a successor, and judge notices of succession.
 *
 * Two founders are impossible without any promise on disk.  Each would need
 * the other's answer to its own survey.  But a node that answers ends its own
 * survey, and a founder never answers again, so each survey would have to have
 * begun after the other.
 *
 *-------------------------------------------------------------------------
 */
#include "core/region/succession.h"

#include <string.h>

#include "core/rules.h"

bool
qdb_begin_region_survey(QdbRegionSurvey *survey, const QdbState *state, uint64_t self,
						const char *region, bool force, uint64_t number)
{
	memset(survey, 0, sizeof(*survey));
	survey->self = self;
	survey->force = force;
	for (uint32_t i = 0; i < state->nmembers && region[0] != '\0'; i++)
	{
		const QdbMember *member = &state->members[i];

		if (member->witness || strcmp(member->region, region) != 0)
			continue;
		survey->nodes[survey->n++].member = member->id;
		if (member->id == self)
			survey->number = number;
	}
	return survey->number != 0;
}

void
qdb_note_survivor(QdbRegionSurvey *survey, uint64_t number, const QdbSurvivor *answer)
{
	if (survey->number == 0 || QDB_KEEPS(QDB_RULE_THIS_SURVEY, number != survey->number))
		return;
	for (uint32_t i = 0; i < survey->n; i++)
	{
		if (survey->nodes[i].member != answer->member)
			continue;
		survey->nodes[i] = *answer;
		survey->nodes[i].answered = true;
	}
}

/* Of two candidates, the one with the lower ID goes on. */
bool
qdb_yield_to_survey(QdbRegionSurvey *own, uint64_t asker)
{
	if (!QDB_KEEPS(QDB_RULE_ONE_CANDIDATE, own->number != 0))
		return true;
	if (own->self < asker)
		return false;
	own->number = 0;
	return true;
}

static bool
has_more_wal(const QdbSurvivor *a, const QdbSurvivor *b)
{
	return QDB_KEEPS(QDB_RULE_MOST_WAL, a->epoch != b->epoch ? a->epoch > b->epoch : a->end_lsn > b->end_lsn);
}

/* The candidate wins a tie, so that a forwarded call is not forwarded again. */
static bool
is_better(const QdbSurvivor *a, const QdbSurvivor *b, uint64_t self)
{
	if (b == NULL || has_more_wal(a, b))
		return true;
	if (has_more_wal(b, a))
		return false;
	return a->priority != b->priority ? a->priority > b->priority : a->member == self;
}

static QdbSurveyResult
about(const QdbSurvivor *node, QdbSurveyResult result, uint64_t *member)
{
	*member = node->member;
	return result;
}

QdbSurveyResult
qdb_judge_survey(const QdbRegionSurvey *survey, bool timed_out, uint64_t *member)
{
	const QdbSurvivor *missing = NULL;
	const QdbSurvivor *best = NULL;
	const QdbSurvivor *eligible = NULL;
	uint32_t	answers = 0;

	*member = 0;
	if (survey->number == 0)
		return QDB_SURVEY_WAIT;
	for (uint32_t i = 0; i < survey->n; i++)
	{
		const QdbSurvivor *node = &survey->nodes[i];

		if (!node->answered)
		{
			missing = missing != NULL ? missing : node;
			continue;
		}
		if (node->has_majority)
			return about(node, QDB_SURVEY_MAJORITY, member);
		answers++;
		if (is_better(node, best, survey->self))
			best = node;
		if (node->priority > 0 && is_better(node, eligible, survey->self))
			eligible = node;
	}
	if (missing != NULL && (2 * answers <= survey->n || QDB_KEEPS(QDB_RULE_EVERY_SURVIVOR, true)))
	{
		if (!timed_out)
			return QDB_SURVEY_WAIT;
		if (!survey->force || best == NULL)
			return about(missing, QDB_SURVEY_MISSING, member);
	}
	if (eligible == NULL || (eligible != best && !survey->force))
		return about(best, QDB_SURVEY_PRIORITY_ZERO, member);
	return about(eligible, eligible->member == survey->self ? QDB_SURVEY_FOUND : QDB_SURVEY_FORWARD, member);
}

bool
qdb_is_member_key(const QdbMember *member, const uint8_t *key_hash)
{
	static const uint8_t none[QDB_KEY_HASH_SIZE] = {0};

	return key_hash != NULL && memcmp(key_hash, none, sizeof(none)) != 0 &&
		(memcmp(key_hash, member->key_hash, sizeof(none)) == 0 ||
		 memcmp(key_hash, member->previous_key_hash, sizeof(none)) == 0);
}

bool
qdb_timelines_overlap(const QdbState *former, const QdbNotice *notice)
{
	return QDB_KEEPS(QDB_RULE_NOTICE_TIMELINES, former->greatest_timeline > notice->last_skipped);
}

/* Witnesses and router members often run on less trusted hosts, and cannot end a cluster. */
static bool
may_notify(const QdbMember *member)
{
	return member != NULL && !member->witness;
}

QdbNoticeVerdict
qdb_judge_notice(const QdbState *state, uint64_t own_incarnation, const QdbNotice *notice, const QdbNoticeSender *sender)
{
	const QdbMember *issuer = qdb_member_by_id(state, notice->issuer);

	if (QDB_KEEPS(QDB_RULE_NOTICE_CLUSTER, strcmp(notice->former_id, state->cluster_id) != 0) ||
		strcmp(notice->cluster_id, notice->former_id) == 0)
		return QDB_NOTICE_OTHER_CLUSTER;
	if (QDB_KEEPS(QDB_RULE_NOTICE_ISSUER, !may_notify(issuer) || issuer->incarnation != notice->incarnation))
		return QDB_NOTICE_NO_MEMBER;
	if (sender->relay != 0 && !may_notify(qdb_member_by_id(state, sender->relay)))
		return QDB_NOTICE_NO_MEMBER;
	if (sender->relay == 0 &&
		QDB_KEEPS(QDB_RULE_NOTICE_KEY, !sender->named && (issuer == NULL || !qdb_is_member_key(issuer, sender->key_hash))))
		return QDB_NOTICE_WRONG_KEY;
	for (uint32_t i = 0; i < notice->nmembers && !qdb_timelines_overlap(state, notice); i++)
	{
		if (notice->members[i] == own_incarnation)
			return sender->relay != 0 ? QDB_NOTICE_WAIT : QDB_NOTICE_FOLLOW;
	}
	return QDB_NOTICE_STOP;
}

const char *
qdb_notice_refusal(QdbNoticeVerdict verdict)
{
	switch (verdict)
	{
		case QDB_NOTICE_OTHER_CLUSTER:
			return "the notice is meant for a different cluster";
		case QDB_NOTICE_NO_MEMBER:
			return "the sender was removed from the cluster, or is not a data node";
		case QDB_NOTICE_WRONG_KEY:
			return "the sender does not have the key or certificate of the member that it names";
		default:
			return NULL;
	}
}

void
qdb_list_former_members(QdbSuccession *succession, const QdbState *former, const QdbMember *self)
{
	succession->notice.issuer = self->id;
	succession->notice.incarnation = self->incarnation;
	succession->npending = 0;
	for (uint32_t i = 0; i < former->nmembers && may_notify(self); i++)
	{
		const QdbMember *member = &former->members[i];
		QdbFormerMember *node;

		if (member->id == self->id)
			continue;
		node = &succession->pending[succession->npending++];
		node->id = member->id;
		node->incarnation = member->incarnation;
		node->raft_port = member->raft_port;
		memcpy(node->name, member->name, sizeof(node->name));
		memcpy(node->host, member->host, sizeof(node->host));
	}
}

/* A stopped node closes its port, so the other issuers learn of it from the replicated state. */
static bool
has_stopped(const QdbState *state, const QdbFormerMember *node)
{
	for (int i = 0; i < QDB_MAX_MEMBERS; i++)
	{
		if (strcmp(state->facts.stopped[i], node->name) == 0)
			return true;
	}
	return false;
}

QdbOffer
qdb_choose_offer(const QdbState *state, const QdbFormerMember *node, bool connected)
{
	const QdbMember *same = qdb_member_by_id(state, node->id);

	if (has_stopped(state, node))
		return QDB_OFFER_NONE;
	if (same != NULL && same->incarnation == node->incarnation)
		return connected ? QDB_OFFER_NONE : QDB_OFFER_FOLLOW;

	/*
	 * A new member with the same name is not enough: the old one may still
	 * run.
	 */
	for (uint32_t i = 0; i < state->nmembers; i++)
	{
		if (state->members[i].raft_port == node->raft_port && strcmp(state->members[i].host, node->host) == 0)
			return QDB_OFFER_NONE;
	}
	return QDB_OFFER_STOP;
}

void
qdb_list_successor_members(QdbNotice *notice, const QdbState *state, uint64_t except)
{
	notice->nmembers = 0;
	for (uint32_t i = 0; i < state->nmembers; i++)
	{
		if (state->members[i].id != except)
			notice->members[notice->nmembers++] = state->members[i].incarnation;
	}
}
