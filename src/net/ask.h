/*-------------------------------------------------------------------------
 *
 * ask.h
 *		Ask another member at its replication port, from a process that may wait.
 *
 * Clones, rewinds and the repair of WAL keep their own channel, because the streamer answers them in order.  The
 * requests to a feature (net/service.h) go to many members at once, over connections that are opened when needed.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_NET_ASK_H
#define QDB_NET_ASK_H

#include "core/wire/transfer.h"
#include "net/channel.h"
#include "net/service.h"

extern QdbFilesHello qdb_files_hello(const QdbIdentity *self, QdbFilesPurpose purpose, uint64 epoch);

/* Begins to connect to a member, and queues the greeting unless it is NULL.  The channel can have failed already. */
extern QdbChannel *qdb_call_member(uint64 member, const char *host, int port, const QdbFilesHello *hello);

/* Returns NULL, or why no frame has come.  Gives up when no byte has arrived for silence_us.  Checks for interrupts. */
extern const char *qdb_await_frame(QdbChannel *channel, QdbFrame *frame, int64 silence_us, uint32 wait_event);

/* ---- Requests to a feature.  A process asks only one, and a member has one such process for each. ---- */

/* Does not wait.  request->member can be this member.  A connection that is known to have failed is opened again. */
extern void qdb_send_request(QdbService *service, QdbMessage *request);

/* Returns false if no further answer has arrived.  Only then may the caller wait. */
extern bool qdb_receive_answer(QdbService *service, QdbMessage *answer);

/* Like qdb_nap(), but also returns when a connection needs qdb_receive_answer(). */
extern void qdb_wait_for_answers(int timeout_ms);

/* Why will the last request to this member get no answer?  NULL if it still can. */
extern const char *qdb_why_no_answer(uint64 member);

extern void qdb_close_request_connections(void);

#endif							/* QDB_NET_ASK_H */
