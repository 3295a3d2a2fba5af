/*-------------------------------------------------------------------------
 *
 * exchange.c
 *		Exchange configurations with the other members, and record differences in the journal.
 *
 * A member sends its configuration when that has changed, and to each new connection or boot.
 * A witness has no databases to configure.  It is told only whether storage is encrypted, for its join (joining.c).
 *
 * Process: coordinator.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "access/xlog.h"
#include "common/hashfn.h"
#include "utils/memutils.h"
#include "utils/timestamp.h"

#include "config/config.h"
#include "config/steps.h"

#define TICK_US			(100 * 1000)
#define SETTLE_US		(2 * 1000 * 1000)	/* time to reload several members */

static char *own = NULL;
static uint64 own_version = 0;

/* Replay can come to need a higher limit without a reload.  That shows in why_not first. */
static bool
lacks_limits(void)
{
	static char seen[QDB_REASON_SIZE];
	static bool lacks = false;
	char		why[QDB_REASON_SIZE];

	if (strcmp(seen, qdb_co.why_not) != 0)
		lacks = RecoveryInProgress() && !qdb_effects.limits_demanded(why);
	strlcpy(seen, qdb_co.why_not, sizeof(seen));
	return lacks;
}

static void
refresh_own(void)
{
	static TimestampTz reloaded = 0;
	static bool failed = false;
	static bool lacked = false;
	bool		lacks = lacks_limits();
	char	   *now;

	if (!qdb_find_inner_tablespaces() && own != NULL && reloaded == PgReloadTime && failed == qdb_reload_has_failed() &&
		lacked == lacks)
		return;
	lacked = lacks;
	reloaded = PgReloadTime;
	failed = qdb_reload_has_failed();
	now = qdb_describe_own_config(failed);
	if (own != NULL)
		pfree(own);
	own = MemoryContextStrdup(TopMemoryContext, now);
	own_version++;
	qdb_store_config(qdb_co.self.member, own, strlen(own));
}

static void
send_own(QdbPeer *peer, bool is_witness)
{
	QdbConfigSent now = {own_version, peer->boot, qdb_channel_created_us(peer->out)};
	const char *text = own;

	if (memcmp(&now, &peer->config_sent, sizeof(now)) == 0)
		return;
	if (is_witness)
		text = qdb_config_is(own, QDB_CONFIG_ENCRYPTED, "on") ? QDB_CONFIG_ENCRYPTED "\t-\ton\n" :
			QDB_CONFIG_ENCRYPTED "\t-\toff\n";
	if (qdb_mesh_send(peer->member, QDB_FRAME_CONFIG, text, strlen(text)))
		peer->config_sent = now;
}

static void
note_differences(QdbPeer *peer, const QdbMember *member)
{
	char		names[QDB_REASON_SIZE];
	uint32		digest = qdb_count_differences(member->id, names) == 0 ? 0 :
		hash_bytes((unsigned char *) names, strlen(names));

	if (digest != peer->differences)
		peer->differences_due_us = qdb_co.now_us + SETTLE_US;
	peer->differences = digest;
	if (digest == 0 || peer->differences_due_us == 0 || qdb_co.now_us < peer->differences_due_us)
		return;
	peer->differences_due_us = 0;
	qdb_note_event("differs", member->name, psprintf("configuration differs from the primary in %s", names));
}

void
qdb_config_tick(void)
{
	static int64 next_us = 0;

	if (qdb_co.now_us < next_us || qdb_is_witness())
		return;
	next_us = qdb_co.now_us + TICK_US;
	refresh_own();
	for (uint32 i = 0; i < qdb_co.state->nmembers; i++)
	{
		const QdbMember *member = &qdb_co.state->members[i];
		QdbPeer    *peer = qdb_mesh_peer(member->id);

		if (peer == NULL || peer->level == 0 || !peer->out_up)
			continue;
		send_own(peer, member->witness);
		if (!member->witness && !RecoveryInProgress() && qdb_may_write())
			note_differences(peer, member);
	}
}

void
qdb_receive_config(QdbPeer *peer, const QdbFrame *frame)
{
	qdb_store_config(peer->member, (const char *) frame->payload, frame->length);
}
