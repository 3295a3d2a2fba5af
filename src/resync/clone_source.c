/*-------------------------------------------------------------------------
 *
 * clone_source.c
 *		Whom a clone asks.
 *
 * Always the holder of the seat: it forgets this node's acks, names the flush position
 * that the new data has to reach, and says what a quorum has (I11).  The data comes from a
 * replica where one is fit, to spare the holder, and from the holder where none is, or
 * where a clone from it has failed.  A source in this node's region is preferred to either.
 * A replica with known damage is used only if the holder has turned out to be damaged too.
 *
 * Which replica is only a question of load: what may be taken from it, it says itself
 * (wal/store.c), and what was taken counts only when its WAL has reached that flush
 * position.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "resync/clone.h"

#define LISTEN_US		INT64CONST(3000000) /* for all members to be heard */
#define MAX_BEHIND		((uint64) 128 * 1024 * 1024)	/* bytes of WAL */

static bool
contains(const uint64 *members, uint32 count, uint64 member)
{
	for (uint32 i = 0; i < count; i++)
	{
		if (members[i] == member)
			return true;
	}
	return false;
}

/* Streams, and is not far behind; under state_lock. */
static bool
is_fit(const QdbPeerStatus *peer, XLogRecPtr most)
{
	return peer->connected && strcmp(peer->state, "replica") == 0 && peer->progress.step[0] == '\0' &&
		peer->wal_end != InvalidXLogRecPtr && peer->wal_end + MAX_BEHIND >= most;
}

/* The setting decides, because the replicated state may not have this node's region yet. */
static bool
is_near(const QdbMember *member)
{
	return qdb_region[0] == '\0' || (member != NULL && strcmp(member->region, qdb_region) == 0);
}

/* Those without a vote first: no commit waits for them.  Then whom a failover would miss least. */
static bool
is_better(const QdbMember *a, const QdbMember *b)
{
	if (b != NULL && is_near(a) != is_near(b))
		return is_near(a);
	if (b == NULL || (a->role == QDB_ROLE_REPLICA) != (b->role == QDB_ROLE_REPLICA))
		return b == NULL || a->role == QDB_ROLE_REPLICA;
	return a->priority != b->priority ? a->priority < b->priority : a->id > b->id;
}

/*
 * NULL: none but the holder.  *unheard: a member that may be better has not been heard of, as
 * when this process has just begun to listen.
 */
static const QdbMember *
choose_replica(const QdbClone *clone, const QdbState *state, uint64 holder, bool *unheard)
{
	const QdbMember *best = NULL;
	XLogRecPtr	most = InvalidXLogRecPtr;
	uint32		heard = 0;

	LWLockAcquire(qdb_shared->state_lock, LW_SHARED);
	for (int i = 0; i < QDB_MAX_MEMBERS; i++)
		most = Max(most, qdb_shared->peers[i].wal_end);
	for (int i = 0; i < QDB_MAX_MEMBERS; i++)
	{
		const QdbPeerStatus *peer = &qdb_shared->peers[i];
		const QdbMember *member = peer->member != 0 ? qdb_member_by_id(state, peer->member) : NULL;

		if (member == NULL || member->id == clone->self.member)
			continue;
		heard += peer->state[0] != '\0' || member->router ? 1 : 0;
		if (member->id != holder && !member->witness && !contains(clone->spurned, clone->nspurned, member->id) &&
			is_fit(peer, most) && (!peer->reserved || clone->holder_damaged) && is_better(member, best))
			best = member;
	}
	LWLockRelease(qdb_shared->state_lock);
	*unheard = heard + 1 < state->nmembers;
	return best;
}

static void
take_address(QdbCloneAddress *address, const QdbMember *member)
{
	address->member = member->id;
	address->port = member->replication_port;
	strlcpy(address->host, member->host, sizeof(address->host));
}

bool
qdb_clone_find_source(QdbClone *clone)
{
	QdbState   *state = qdb_copy_state();
	const QdbGrant *grant = qdb_current_grant(state);
	const QdbMember *holder = grant != NULL ? qdb_member_by_id(state, grant->holder) : NULL;
	bool		found = holder != NULL && qdb_clone_may_start(state, clone->self.member);

	if (found)
	{
		const QdbMember *replica;
		bool		unheard = false;

		if (clone->epoch != grant->epoch)
		{
			clone->nspurned = clone->ndoubted = 0;
			clone->holder_damaged = false;
		}
		clone->epoch = grant->epoch;
		/* A replica serves no files before the primary is open. */
		replica = grant->opened ? choose_replica(clone, state, holder->id, &unheard) : NULL;
		if (!is_near(replica) && is_near(holder) && !clone->holder_damaged)
			replica = NULL;
		if ((replica == NULL || !is_near(replica)) && unheard && qdb_now_us() - clone->begun_us < LISTEN_US)
		{
			pfree(state);
			return false;
		}
		take_address(&clone->holder, holder);
		take_address(&clone->source, replica != NULL ? replica : holder);
		SpinLockAcquire(&qdb_shared->mutex);
		qdb_shared->clone.source = clone->source.member;
		qdb_shared->clone.epoch = grant->epoch;
		SpinLockRelease(&qdb_shared->mutex);
	}
	pfree(state);
	return found;
}

static QdbFetch *
open_fetch(const QdbClone *clone, const QdbCloneAddress *address, QdbFilesWelcome *welcome, char *why, bool *retry)
{
	QdbFilesHello hello = qdb_files_hello(&clone->self, QDB_FILES_CLONE, clone->epoch);

	return qdb_fetch_open(address->member, address->host, address->port, &hello, welcome, why, retry);
}

/* The replica serves the holder's timeline, or nothing is taken from it. */
static bool
open_replica(QdbClone *clone, char *why)
{
	QdbFilesWelcome welcome;
	bool		retry;

	clone->fetch = open_fetch(clone, &clone->source, &welcome, why, &retry);
	if (clone->fetch == NULL)
		return false;
	if (welcome.epoch != clone->welcome.epoch || welcome.timeline != clone->welcome.timeline ||
		welcome.system_identifier != clone->welcome.system_identifier)
		return qdb_fetch_fail(clone->fetch, "the source node's epoch, timeline or system identifier differs from the primary's");
	return true;
}

bool
qdb_clone_connect(QdbClone *clone, char *why)
{
	bool		retry;

	qdb_clone_set_phase(QDB_CLONE_CONNECTING, "", "", 0);
	clone->primary = open_fetch(clone, &clone->holder, &clone->welcome, why, &retry);
	if (clone->primary == NULL)
	{
		clone->fatal = !retry;
		return false;
	}
	clone->fetch = clone->primary;
	return clone->source.member == clone->holder.member || open_replica(clone, why);
}

bool
qdb_clone_has_doubted(const QdbClone *clone, uint64 member)
{
	return contains(clone->doubted, clone->ndoubted, member);
}

static void
doubt(QdbClone *clone, uint64 member)
{
	if (!qdb_clone_has_doubted(clone, member) && clone->ndoubted < lengthof(clone->doubted))
		clone->doubted[clone->ndoubted++] = member;
}

bool
qdb_clone_fail_file(QdbClone *clone, const char *path)
{
	qdb_fetch_note_damage(clone->fetch);
	return qdb_fetch_fail(clone->fetch, "file \"%s\" is damaged on %s", path, qdb_member_label(clone->source.member));
}

/* The first welcome stays valid: this node has acknowledged nothing since, or its plan is not committed (I11). */
bool
qdb_clone_reconnect_primary(QdbClone *clone)
{
	QdbFilesWelcome welcome;
	char		why[QDB_REASON_SIZE];
	bool		retry;
	QdbFetch   *fetch = open_fetch(clone, &clone->holder, &welcome, why, &retry);

	if (fetch == NULL)
		return qdb_fetch_fail(clone->primary, "%s", why);
	clone->holder_damaged |= qdb_fetch_met_damage(clone->primary);
	qdb_fetch_close(clone->primary);
	clone->primary = fetch;
	clone->pages.primary = clone->holder_damaged ? NULL : fetch;
	return true;
}

void
qdb_clone_blame(QdbClone *clone, char *why)
{
	bool		holder_failed = qdb_fetch_error(clone->primary)[0] != '\0';
	const QdbFetch *failed = clone->fetch != NULL && qdb_fetch_error(clone->fetch)[0] != '\0' ? clone->fetch :
		holder_failed ? clone->primary : NULL;

	if (failed != NULL)
	{
		strlcpy(why, qdb_fetch_error(failed), QDB_REASON_SIZE);
		clone->met_damage = qdb_fetch_met_damage(failed);
	}
	if (!holder_failed && clone->fetch != clone->primary && clone->nspurned < lengthof(clone->spurned))
		clone->spurned[clone->nspurned++] = clone->source.member;
	if (clone->fetch != NULL && qdb_fetch_met_damage(clone->fetch) && !clone->undecided)
		doubt(clone, clone->source.member);
	if (!qdb_fetch_met_damage(clone->primary))
		return;

	/* The primary is the last choice, so the replicas get another chance. */
	if (clone->fetch == clone->primary)
	{
		clone->exhausted = clone->holder_damaged;
		clone->nspurned = 0;
	}
	clone->holder_damaged = true;
}

void
qdb_clone_disconnect(QdbClone *clone)
{
	if (clone->fetch != clone->primary)
		qdb_fetch_close(clone->fetch);
	qdb_fetch_close(clone->primary);
	clone->fetch = clone->primary = NULL;
}
