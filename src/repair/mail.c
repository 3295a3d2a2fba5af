/*-------------------------------------------------------------------------
 *
 * mail.c
 *		Send and receive the messages about pages (net/service.h).
 *
 * A request that is lost is repeated.  A set of members has a bit for each slot of the mesh.
 *
 *-------------------------------------------------------------------------
 */
#include "repair/repair.h"

#include "port/pg_bitutils.h"

#include "net/ask.h"

QdbService *qdb_page_service = NULL;

/* Returns 0 unless this is another member that stores tables. */
uint32
qdb_peer_bit(uint64 member)
{
	for (int i = 0; i < QDB_MAX_MEMBERS; i++)
	{
		if ((qdb_shared_repair->peers & (1U << i)) != 0 && qdb_shared_repair->members[i] == member)
			return 1U << i;
	}
	return 0;
}

/* A message that no member would accept, such as one without a timeline, counts as lost. */
static bool
encode(const QdbPageMail *mail, QdbMessage *message)
{
	message->length = sizeof(message->payload);
	return qdb_page_message_encode(&mail->message, message->payload, &message->length);
}

void
qdb_send_page_mail(const QdbPageMail *mail, void (*send) (QdbService *service, QdbMessage *message))
{
	QdbMessage	message;

	if (!encode(mail, &message))
		return;
	for (int i = 0; i < QDB_MAX_MEMBERS; i++)
	{
		message.member = qdb_shared_repair->members[i];
		if ((mail->peers & qdb_shared_repair->reachable & (1U << i)) != 0)
			send(qdb_page_service, &message);
	}
}

/* The mail is one that was received, and now holds the answer. */
void
qdb_reply_to_page_mail(const QdbPageMail *mail)
{
	QdbMessage	answer = {qdb_shared_repair->members[pg_rightmost_one_pos32(mail->peers)]};

	if (encode(mail, &answer))
		qdb_put_message(qdb_page_service, mail->reply_to, &answer);
}

/* In the worker, which both asks and answers. */
bool
qdb_take_page_mail(QdbPageMail *mail)
{
	QdbMessage	message;

	while (qdb_receive_answer(qdb_page_service, &message) ||
		   qdb_take_message(qdb_page_service, QDB_TO_WORKER, &message))
	{
		mail->peers = qdb_peer_bit(message.member);
		mail->reply_to = message.reply_to;
		if (mail->peers != 0 && qdb_page_message_decode(message.payload, message.length, &mail->message))
			return true;
	}
	return false;
}
