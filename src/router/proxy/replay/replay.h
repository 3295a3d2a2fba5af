/*-------------------------------------------------------------------------
 *
 * replay.h
 *		The transcripts of open transactions.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_ROUTER_PROXY_REPLAY_REPLAY_H
#define QDB_ROUTER_PROXY_REPLAY_REPLAY_H

#include "router/proxy/link/link.h"

/* ---- transcript.c ---- */
extern void qdb_take_transcript_note(QdbSession *session, const QdbTranscriptNote *note, QdbBytes body);
extern void qdb_extend_transcript(QdbSession *session);
extern void qdb_interrupt_transcript(QdbSession *session, QdbLoss loss);
extern void qdb_drop_transcript(QdbSession *session);
extern void qdb_send_transcript(QdbSession *session);
extern void qdb_finish_replay(QdbSession *session, bool succeeded);

/* ---- announce.c ---- */
extern void qdb_count_open_transactions(void);
extern bool qdb_has_counted_for(uint64 epoch);
extern void qdb_announce_transactions(QdbSession *session);

#endif							/* QDB_ROUTER_PROXY_REPLAY_REPLAY_H */
