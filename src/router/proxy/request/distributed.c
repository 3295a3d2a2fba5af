/*-------------------------------------------------------------------------
 *
 * distributed.c
 *		Recognize a request that Citus may have committed on a worker without a receipt.
 *
 * The backend relies on this for each statement that satisfies qdb_may_commit_remotely()
 * (shards/distributed.c).  A statement whose text is unknown here therefore counts as one.
 *
 *-------------------------------------------------------------------------
 */
#include "router/proxy/request/request.h"

bool
qdb_may_have_committed_remotely(const QdbSession *session)
{
	QdbBytes	rest = qdb_buffer_bytes(&session->relay.text);
	QdbMessage	message;
	const char *parsed = NULL;	/* statement of the last Parse */
	const char *bound = NULL;	/* portal of the last Bind */
	bool		looked_up = false;

	if ((session->state.pins & QDB_PIN_DISTRIBUTED) == 0)
		return false;
	if (session->request.too_long)
		return true;
	for (; qdb_peek_message(rest, &message) && message.whole; rest.data += message.size, rest.length -= message.size)
	{
		QdbBytes	body = message.body;
		const char *name = qdb_take_string(&body);
		const char *text;

		switch (message.type)
		{
			case QDB_MSG_EXECUTE:
				if (name == NULL || bound == NULL || strcmp(name, bound) != 0)
					return true;
				continue;
			case QDB_MSG_BIND:
				bound = name;
				name = qdb_take_string(&body);
				if (name != NULL && parsed != NULL && strcmp(name, parsed) == 0)
					continue;
				looked_up = true;
				break;
			case QDB_MSG_PARSE:
				/* It may have replaced a statement that was bound before. */
				if (looked_up && session->request.has_results)
					return true;
				parsed = name;
				break;
			case QDB_MSG_QUERY:
				break;
			default:
				continue;
		}
		text = qdb_request_text(&session->statements, &message);
		if (text == NULL || qdb_may_commit_remotely(text, session->state.status))
			return true;
	}
	return false;
}
