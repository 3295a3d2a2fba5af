/*-------------------------------------------------------------------------
 *
 * offer.c
 *		Offer the notice of succession to the members of the former cluster.
 *
 * Every data node that came from the former cluster does so under its own name,
 * until each former member has taken the notice.  The offers therefore outlast
 * the founder.  The connections are polled at each tick.
 *
 * Process: coordinator.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "region/steps.h"
#include "cluster/peers/peers.h"

#define RETRY_US		(500 * 1000)
#define REFUSED_US		(10 * 1000 * 1000)
#define CONNECT_US		(2 * 1000 * 1000)
#define ANSWER_US		(10 * 1000 * 1000)

typedef struct Offer
{
	QdbChannel *channel;		/* NULL: waiting for next_us */
	int64		next_us;
	bool		invites;		/* QDB_OFFER_FOLLOW */
	bool		sent;
	bool		refused;		/* this has been logged */
} Offer;

/* In the order of QdbSuccession.pending. */
static Offer offers[QDB_MAX_MEMBERS];
static EVP_PKEY *former_key = NULL;

static void
close_offer(Offer *offer, int64 pause_us)
{
	if (offer->channel != NULL)
		qdb_channel_close(offer->channel);
	offer->channel = NULL;
	offer->sent = false;
	offer->next_us = qdb_co.now_us + pause_us;
}

/* Another server of the former cluster may have taken over the address. */
static bool
is_intended(const QdbPeerCert *cert, const QdbFormerMember *node)
{
	if (cert == NULL)
		return qdb_plaintext();
	return qdb_company_certificates() ? qdb_certificate_names(cert->cert, node->name) : cert->name.member == node->id;
}

static bool
add_certificates(QdbNotice *notice, const QdbMember *member, const QdbPeerCert *cert)
{
	X509	   *ca = qdb_load_certificate(QDB_CA_CERT);
	bool		ok = ca != NULL && qdb_certificate_to_pem(ca, notice->ca, sizeof(notice->ca)) > 0 &&
	qdb_sign_joiner(member, X509_get0_pubkey(cert->cert), notice->cert, sizeof(notice->cert)) > 0;

	if (!ok)
		ereport(LOG, (errmsg("[cluster] could not issue a certificate for node \"%s\": %s", member->name, qdb_keys_error())));
	X509_free(ca);
	return ok;
}

static bool
send_notice(const QdbSuccession *succession, const QdbFormerMember *node, const Offer *offer)
{
	const QdbPeerCert *cert = qdb_channel_peer(offer->channel);
	const QdbMember *member = qdb_member_by_id(qdb_co.state, node->id);
	QdbSuccessionMessage message = {.kind = QDB_SUCCESSION_NOTICE,.notice = succession->notice};
	bool		needs_certificate = offer->invites && member != NULL && qdb_uses_own_ca() && is_intended(cert, node);
	bool		has_other_key = needs_certificate && !qdb_is_member_key(member, cert->key_hash);

	/* A node whose key the successor does not know must stop, and join again. */
	qdb_list_successor_members(&message.notice, qdb_co.state, has_other_key ? node->id : 0);
	message.notice.cert[0] = message.notice.ca[0] = '\0';
	if (needs_certificate && !has_other_key && !add_certificates(&message.notice, member, cert))
		return false;
	return qdb_send_succession(offer->channel, &message);
}

/* Returns true if the node has taken the notice. */
static bool
take_verdict(const QdbSuccession *succession, const QdbFormerMember *node, Offer *offer, const QdbFrame *frame)
{
	QdbSuccessionMessage message;
	bool		valid = frame->type == QDB_FRAME_SUCCESSION &&
	qdb_succession_message_decode(frame->payload, frame->length, &message) && message.kind == QDB_SUCCESSION_VERDICT;
	QdbNoticeVerdict verdict = valid && is_intended(qdb_channel_peer(offer->channel), node) ? message.verdict : QDB_NOTICE_WAIT;
	const char *refusal = qdb_notice_refusal(verdict);

	close_offer(offer, refusal != NULL ? REFUSED_US : RETRY_US);
	if (refusal != NULL && !offer->refused)
		ereport(WARNING,
				(errmsg("[cluster] node \"%s\" of the former cluster rejected the notice of succession: %s", node->name, refusal),
				 errhint("The former cluster may still accept writes. Stop its servers.")));
	offer->refused = refusal != NULL;
	if (verdict == QDB_NOTICE_STOP)
	{
		ereport(LOG, (errmsg("[cluster] node \"%s\" of the former cluster has stopped taking part in it", node->name)));
		qdb_note_event(QDB_SUPERSEDED_EVENT, node->name,
					   psprintf("the node has permanently stopped taking part in the former cluster %s", succession->notice.former_id));
	}
	return verdict == QDB_NOTICE_STOP || verdict == QDB_NOTICE_FOLLOW;
}

static void
connect_to(const QdbSuccession *succession, const QdbFormerMember *node, Offer *offer)
{
	if (qdb_uses_own_ca() && former_key == NULL && (former_key = qdb_load_key(QDB_FORMER_KEY)) == NULL)
	{
		ereport(LOG, (errmsg("[cluster] could not offer the notice of succession to node \"%s\": %s", node->name, qdb_keys_error())));
		offer->next_us = qdb_co.now_us + REFUSED_US;
		return;
	}
	offer->channel = qdb_channel_join(node->host, node->raft_port, former_key, succession->former_ca_hash);
}

/* Returns true when the offer is over. */
static bool
drive_offer(const QdbSuccession *succession, const QdbFormerMember *node, Offer *offer)
{
	QdbFrame	frame;

	if (offer->channel == NULL)
	{
		QdbOffer	kind;

		if (qdb_co.now_us < offer->next_us)
			return false;
		offer->next_us = qdb_co.now_us + RETRY_US;
		kind = qdb_choose_offer(qdb_co.state, node, qdb_peer_connected(qdb_mesh_peer(node->id)));
		offer->invites = kind == QDB_OFFER_FOLLOW;
		if (kind == QDB_OFFER_STOP || (offer->invites && qdb_can_sign()))
			connect_to(succession, node, offer);
		return kind == QDB_OFFER_NONE;
	}
	qdb_channel_drive(offer->channel);
	if (qdb_channel_receive(offer->channel, &frame))
		return take_verdict(succession, node, offer, &frame);
	if (qdb_channel_state(offer->channel) == QDB_CHANNEL_UP && !offer->sent)
	{
		offer->sent = send_notice(succession, node, offer);
		if (!offer->sent)
			close_offer(offer, RETRY_US);
	}
	else if (qdb_channel_state(offer->channel) == QDB_CHANNEL_FAILED ||
			 qdb_co.now_us - qdb_channel_created_us(offer->channel) > (offer->sent ? ANSWER_US : CONNECT_US))
		close_offer(offer, RETRY_US);
	return false;
}

void
qdb_offer_tick(void)
{
	QdbSuccession *succession = qdb_own_succession();
	uint32		before;

	if (succession == NULL || strcmp(qdb_co.state->cluster_id, succession->notice.cluster_id) != 0)
		return;
	before = succession->npending;
	for (int i = (int) before - 1; i >= 0; i--)
	{
		if (!drive_offer(succession, &succession->pending[i], &offers[i]))
			continue;
		succession->npending--;
		succession->pending[i] = succession->pending[succession->npending];
		offers[i] = offers[succession->npending];
	}
	if (succession->npending == 0)
	{
		EVP_PKEY_free(former_key);
		former_key = NULL;
		qdb_end_succession();
	}
	else if (succession->npending != before)
		(void) qdb_store_succession();	/* otherwise offers are repeated */
}
