/*-------------------------------------------------------------------------
 *
 * notice.c
 *		Take a notice of succession as a member of the former cluster.
 *
 * The sender connects like a server that wants to join, but with the key that
 * it had as a member.  The TLS handshake proves that it has this key now, so a
 * recorded notice is useless.  The key is compared with the state that this
 * node's whole Raft log gives, because without a majority a node that has
 * restarted does not apply its log.
 *
 * Process: coordinator.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "region/steps.h"

#define LOG_US		(60 * INT64CONST(1000000))

static bool follows = false;

bool
qdb_send_succession(QdbChannel *channel, const QdbSuccessionMessage *message)
{
	static uint8 buf[QDB_SUCCESSION_MAX_BYTES];
	uint32		length = sizeof(buf);

	return qdb_succession_message_encode(message, buf, &length) &&
		qdb_channel_send(channel, QDB_FRAME_SUCCESSION, buf, length);
}

bool
qdb_has_taken_notice(void)
{
	return follows || qdb_removal_learned();
}

/* The mesh cannot be stopped while it delivers the notice. */
void
qdb_notice_tick(void)
{
	if (follows)
		qdb_move_to_successor();
}

/* For members that the successor does not know of, or cannot reach. */
static void
relay(const QdbSuccessionMessage *message)
{
	for (int i = 0; i < QDB_MAX_MEMBERS; i++)
	{
		const QdbPeer *peer = qdb_mesh_slot(i);

		if (peer->member != 0 && peer->out_up)
			(void) qdb_send_succession(peer->out, message);
	}
}

static bool
stop(const QdbState *state, const QdbSuccessionMessage *message)
{
	const QdbNotice *notice = &message->notice;
	QdbSuperseded superseded = {.overlap = qdb_timelines_overlap(state, notice)};
	bool		durable;

	strlcpy(superseded.successor, notice->cluster_id, sizeof(superseded.successor));
	durable = qdb_learn_succession(&superseded, qdb_member_by_id(state, notice->issuer)->name);
	relay(message);
	return durable;
}

static bool
follow(const QdbState *state, const QdbNotice *notice)
{
	QdbSuccession *succession = palloc0(sizeof(QdbSuccession));
	char		why[QDB_REASON_SIZE] = "the notice has no certificate for this node's key";

	succession->notice = *notice;
	follows = qdb_take_successor_certificates(notice, false) && qdb_begin_succession(succession, state, why);
	if (follows)
		ereport(LOG, (errmsg("[cluster] moving to the new cluster %s on the notice of node \"%s\"",
							 notice->cluster_id, qdb_member_by_id(state, notice->issuer)->name)));
	else
		ereport(LOG, (errmsg("[cluster] could not move to the new cluster %s: %s", notice->cluster_id, why)));
	return follows;
}

static void
log_refusal(const QdbNotice *notice, QdbNoticeVerdict verdict)
{
	static int64 next_us[QDB_NOTICE_NVERDICTS];

	if (qdb_co.now_us < next_us[verdict])
		return;
	next_us[verdict] = qdb_co.now_us + LOG_US;
	ereport(LOG, (errmsg("[cluster] rejected a notice that cluster %s has superseded cluster %s: %s",
						 notice->cluster_id, notice->former_id, qdb_notice_refusal(verdict))));
}

/* A notice that could not be stored is answered with QDB_NOTICE_WAIT, and is offered again. */
static QdbNoticeVerdict
take_notice(const QdbState *state, const QdbSuccessionMessage *message, const QdbNoticeSender *sender)
{
	QdbNoticeVerdict verdict = qdb_judge_notice(state, qdb_co.self.incarnation, &message->notice, sender);

	if (verdict == QDB_NOTICE_STOP)
		return stop(state, message) ? verdict : QDB_NOTICE_WAIT;
	if (verdict == QDB_NOTICE_FOLLOW)
		return follow(state, &message->notice) ? verdict : QDB_NOTICE_WAIT;
	if (verdict != QDB_NOTICE_WAIT)
		log_refusal(&message->notice, verdict);
	return verdict;
}

void
qdb_take_relayed_notice(const QdbPeer *peer, const QdbSuccessionMessage *message)
{
	const QdbState *state = qdb_foreseen_state();
	QdbNoticeSender sender = {.relay = peer->member};

	if (state != NULL)
		(void) take_notice(state, message, &sender);
}

void
qdb_receive_notice(QdbStranger *stranger, const QdbFrame *frame)
{
	const QdbPeerCert *cert = qdb_channel_peer(stranger->channel);
	QdbSuccessionMessage *message = palloc(sizeof(QdbSuccessionMessage));
	QdbNoticeSender sender = {.named = qdb_plaintext()};
	const QdbState *state;
	const QdbMember *issuer;

	stranger->dismissed = true;
	if (!qdb_shared->member || qdb_has_taken_notice() ||
		!qdb_succession_message_decode(frame->payload, frame->length, message) || message->kind != QDB_SUCCESSION_NOTICE)
		return;
	state = qdb_foreseen_state();
	if (state == NULL)
		return;
	issuer = qdb_member_by_id(state, message->notice.issuer);
	if (cert != NULL && !qdb_company_certificates())
		sender.key_hash = cert->key_hash;
	else if (cert != NULL && issuer != NULL)
		sender.named = qdb_judge_certificate(state, cert, state->cluster_id, issuer->id, issuer->incarnation, issuer->name) == NULL;
	message->verdict = take_notice(state, message, &sender);
	message->kind = QDB_SUCCESSION_VERDICT;
	(void) qdb_send_succession(stranger->channel, message);
}
