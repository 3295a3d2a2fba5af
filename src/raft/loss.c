/*-------------------------------------------------------------------------
 *
 * loss.c
 *		The conduct of a node whose Raft log has lost entries (I31).
 *
 * If the node knows where its log ended, it votes as if the log still ended there,
 * and does not stand.  That lasts until its log is as up to date again.
 *
 * If it does not, it may also have forgotten terms and votes.  It then gives no vote,
 * and acknowledges only entries that are committed already (io.c).  That lasts until it
 * applies a command that it proposed after the loss.  A majority committed that command
 * without it, so the log before it has every earlier commit, and no candidate or leader
 * that the node has forgotten can still get a majority.
 *
 *-------------------------------------------------------------------------
 */
#include <stdlib.h>

#include "core/rules.h"
#include "core/wire/frame.h"
#include "raft/inner.h"
#include "raft/wire.h"

/* A message type beside libraft's.  Releases before 0.5.0 drop it. */
#define REMINDER_TYPE	100
#define REMINDER_SIZE	26

bool
qdb_raft_abstains(const QdbRaft *r)
{
	return r->io.storage->lost.term != 0;
}

void
qdb_raft_end_abstention(QdbRaft *r)
{
	QdbRaftEnd	none = {0, 0};

	(void) qdb_io_storage_ok(&r->io, qdb_storage_sync(r->io.storage) && qdb_storage_set_lost(r->io.storage, none));
}

bool
qdb_raft_may_stand(const QdbRaftStorage *s)
{
	return !QDB_KEEPS(QDB_RULE_RAFT_NO_CANDIDATE, s->lost.term != 0);
}

bool
qdb_raft_must_ignore(const QdbRaftStorage *s, const struct raft_message *m)
{
	if (m->type == RAFT_REQUEST_VOTE)
	{
		QdbRaftEnd	candidate = {m->request_vote.last_log_term, m->request_vote.last_log_index};

		return QDB_KEEPS(QDB_RULE_RAFT_NO_VOTE, !qdb_raft_end_reaches(candidate, s->lost));
	}
	return m->type == RAFT_TIMEOUT_NOW && !qdb_raft_may_stand(s);
}

bool
qdb_raft_apply_log(QdbRaftStorage *s, uint64_t index, QdbState *state)
{
	uint8_t    *buf = malloc(QDB_COMMAND_MAX_BYTES);
	bool		ok = buf != NULL;

	if (index < s->first)
		index = s->first;
	for (; ok && index < s->first + s->n; index++)
	{
		const QdbLogEntry *entry = &s->entries[index - s->first];
		QdbCommand	command;

		if (entry->type != RAFT_COMMAND)
			continue;
		ok = entry->len <= QDB_COMMAND_MAX_BYTES && qdb_storage_read(s, index, buf) &&
			qdb_command_decode(buf, entry->len, &command);
		if (ok)
			(void) qdb_state_apply(state, &command);
	}
	free(buf);
	return ok;
}

/*
 * This finds a directory that went back in time together with its mark.  A node promises only
 * epochs that it has applied, except when it joins; then its log does not name it yet.
 */
bool
qdb_raft_check_promise(QdbRaftStorage *s, uint64_t promised)
{
	QdbRaftSnapshot snap;
	QdbState   *state;
	bool		behind;

	if (!QDB_KEEPS(QDB_RULE_RAFT_PROMISE, promised != 0 && s->lost.term == 0))
		return true;
	state = malloc(sizeof(QdbState));
	if (state == NULL || !qdb_storage_get_snapshot(s, &snap))
	{
		free(state);
		return false;
	}
	qdb_state_init(state);
	behind = (snap.index == 0 || qdb_state_decode(snap.data, snap.data_len, state)) &&
		qdb_raft_apply_log(s, snap.index + 1, state) &&
		state->epoch < promised && qdb_member_by_id(state, s->id) != NULL;
	free(snap.conf);
	free(snap.data);
	free(state);
	return !behind || qdb_storage_set_lost(s, QDB_RAFT_UNKNOWN_END);
}

const char *
qdb_raft_scrub(QdbRaft *r)
{
	QdbRaftStorage *s = r->io.storage;
	const char *name;

	if (r->io.failed || !qdb_io_storage_ok(&r->io, qdb_storage_scrub(s)))
		return NULL;
	name = s->rewritten;
	s->rewritten = NULL;
	if (name != NULL)
		s->copied = false;
	return name;
}

void
qdb_raft_send_reminder(QdbRaft *r, uint64_t member, uint64_t match)
{
	const QdbRaftStorage *s = r->io.storage;
	uint64_t	term = qdb_storage_term_of(s, match);
	uint8_t		buf[REMINDER_SIZE];
	QdbWriter	w = {buf, sizeof(buf), 0, false};

	qdb_put_u8(&w, QDB_RAFT_WIRE_FORMAT);
	qdb_put_u8(&w, REMINDER_TYPE);
	qdb_put_u64(&w, s->term);
	/* The snapshot's term is an upper bound for a compacted entry. */
	qdb_put_u64(&w, term != 0 ? term : s->snap_term);
	qdb_put_u64(&w, match);
	r->callbacks.send(r->callbacks.arg, member, buf, sizeof(buf));
}

/* If a whole disk went back in time, nothing on it shows that. */
bool
qdb_raft_receive_reminder(QdbRaft *r, const uint8_t *data, uint32_t len)
{
	QdbRaftStorage *s = r->io.storage;
	QdbReader	reader = {data, len, 0, false};
	QdbRaftEnd	had;
	uint64_t	term;

	if (len != REMINDER_SIZE || qdb_get_u8(&reader) != QDB_RAFT_WIRE_FORMAT || qdb_get_u8(&reader) != REMINDER_TYPE)
		return false;
	term = qdb_get_u64(&reader);
	had.term = qdb_get_u64(&reader);
	had.index = qdb_get_u64(&reader);
	if (term == s->term && had.term <= term && raft_state(&r->raft) == RAFT_FOLLOWER && s->lost.term == 0 &&
		qdb_storage_last_index(s) < had.index && !qdb_raft_end_reaches(qdb_storage_end(s), had))
		(void) qdb_io_storage_ok(&r->io, qdb_storage_set_lost(s, had));
	return true;
}
