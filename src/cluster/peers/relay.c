/*-------------------------------------------------------------------------
 *
 * relay.c
 *		Carry a feature's messages between the coordinators; see relay.h.
 *
 * Process: coordinator.
 *
 *-------------------------------------------------------------------------
 */
#include "cluster/peers/relay.h"

void
qdb_relay_from_peer(QdbService *service, QdbRecipient recipient, const QdbPeer *peer, const QdbFrame *frame)
{
	const QdbMember *member = qdb_member_by_id(qdb_co.state, peer->member);
	QdbMessage	message;

	if (member == NULL || member->witness)
		return;
	qdb_read_message(&message, peer->member, QDB_TO_COORDINATOR, frame->payload, frame->length);
	qdb_put_message(service, recipient, &message);
}

void
qdb_send_to_peer(QdbService *service, QdbMessage *message)
{
	(void) qdb_mesh_send(message->member, qdb_service_frame_type(service), message->payload, message->length);
}

void
qdb_relay_to_peers(QdbService *service)
{
	QdbMessage	message;

	while (qdb_take_message(service, QDB_TO_COORDINATOR, &message))
		qdb_send_to_peer(service, &message);
}
