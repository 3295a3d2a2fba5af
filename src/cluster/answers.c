/*-------------------------------------------------------------------------
 *
 * answers.c
 *		Reply to the requests in the shared-memory mailbox (requests.c).
 *
 */
#include "postgres.h"

#include "cluster/internal.h"

void
qdb_finish_request(int slot, bool ok, QdbResult result, int sqlstate, uint64 answer,
				   const char *message, const char *hint)
{
	QdbRequest *request = &qdb_shared->requests[slot];

	LWLockAcquire(qdb_shared->state_lock, LW_EXCLUSIVE);
	if (request->state == QDB_REQUEST_ABANDONED)
		request->state = QDB_REQUEST_FREE;
	else if (request->state == QDB_REQUEST_TAKEN)
	{
		request->ok = ok;
		request->result = result;
		request->sqlstate = sqlstate;
		request->answer = answer;
		strlcpy(request->message, message != NULL ? message : "", sizeof(request->message));
		strlcpy(request->hint, hint != NULL ? hint : "", sizeof(request->hint));
		request->state = QDB_REQUEST_DONE;
	}
	LWLockRelease(qdb_shared->state_lock);
	ConditionVariableBroadcast(&qdb_shared->request_done);
}

void
qdb_refuse_request(int slot, int sqlstate, const char *message, const char *hint)
{
	qdb_finish_request(slot, false, QDB_MALFORMED, sqlstate, 0, message, hint);
}

void
qdb_answer_request(int slot, uint64 answer, const char *text)
{
	qdb_finish_request(slot, true, QDB_OK, 0, answer, text, NULL);
}
