/*-------------------------------------------------------------------------
 *
 * last_known_state.c
 *		The last known cluster state, shown while no current one is available.
 *
 * The coordinator writes it, and any process that reports the cluster status
 * reads it.
 *
 *-------------------------------------------------------------------------
 */
#include "base/datadir/datadir.h"

#include "base/datadir/file.h"

#define KNOWN_FILE		QDB_DIR "/known"
#define STORE_US		INT64CONST(5000000)

/* The hashes of the API tokens stay, because monitoring has to work on a member that restarts without a majority. */
static void
drop_secrets(QdbState *state)
{
	memset(state->tokens, 0, sizeof(state->tokens));
	memset(&state->links, 0, sizeof(state->links));
	memset(state->settings.webhooks, 0, sizeof(state->settings.webhooks));
	memset(state->settings.webhook_secret, 0, sizeof(state->settings.webhook_secret));
	/* When this copy is shown, the primary is unknown. */
	state->seat_released = true;
}

void
qdb_store_known(const QdbState *state)
{
	static int64 next_us = 0;
	static uint64 stored = 0;	/* journal number */
	static uint64 membership = 0;
	int64		now = qdb_now_us();
	QdbState   *known;
	uint8	   *buf;
	size_t		length = QDB_STATE_MAX_BYTES;

	if (state->nmembers == 0 || state->journal_next == stored)
		return;

	/*
	 * Store a membership change immediately, since the cluster may be shut
	 * down next.
	 */
	if (now < next_us && state->membership == membership)
		return;
	next_us = now + STORE_US;
	membership = state->membership;
	known = palloc(sizeof(QdbState));
	buf = palloc(length);
	*known = *state;
	drop_secrets(known);
	/* No fsync: the file is for display, and the coordinator must not wait. */
	if (qdb_state_encode(known, buf, &length) && qdb_replace_file(KNOWN_FILE, buf, length))
		stored = state->journal_next;
	pfree(buf);
	pfree(known);
}

void
qdb_show_known(QdbState *state)
{
	uint8	   *buf;
	QdbState   *known;
	ssize_t		length;

	if (!qdb_shared->member || qdb_shared->removed || state->nmembers != 0)
		return;
	buf = palloc(QDB_STATE_MAX_BYTES);
	known = palloc(sizeof(QdbState));
	length = qdb_read_file(KNOWN_FILE, buf, QDB_STATE_MAX_BYTES);
	if (length > 0 && qdb_state_decode(buf, length, known) &&
		strcmp(known->cluster_id, qdb_shared->identity.cluster_id) == 0)
		*state = *known;
	pfree(known);
	pfree(buf);
}
