/*-------------------------------------------------------------------------
 *
 * split.h
 *		Sessions with the route auto, which have a backend on the primary and can have one on a replica.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_ROUTER_PROXY_SPLIT_SPLIT_H
#define QDB_ROUTER_PROXY_SPLIT_SPLIT_H

#include "router/proxy/pool/pool.h"

/* ---- turns.c ---- */

extern void qdb_begin_split(QdbSession *session);
extern void qdb_end_split(QdbSession *session);

/* The session is away afterward, unless no replica is available. */
extern void qdb_use_replica(QdbSession *session);
extern void qdb_use_primary(QdbSession *session);

/* Must not be called during a request.  The session uses the primary afterward. */
extern void qdb_close_replica(QdbSession *session);
extern void qdb_watch_spare(QdbSession *session);

/* Called before a request is sent on an established link. */
extern void qdb_give_turn(QdbSession *session);
extern void qdb_take_position_note(const QdbSession *session, QdbCommitEnd position);
extern void qdb_take_reading_note(QdbSession *session, const QdbReading *reading, QdbBytes body);

/* What a new backend on a replica must find there. */
extern QdbCommitEnd qdb_position_for_replica(const QdbSession *session);

/* ---- stand_in.c ---- */

/* Called after anything that may have changed what the session has on a replica. */
extern void qdb_update_stand_in(QdbSession *session);

/* Called before the backend on the primary gets its turn. */
extern void qdb_complete_stand_in(QdbSession *session);

extern bool qdb_take_progress_note(QdbSession *session, const QdbMessage *message);
extern QdbResponseVerdict qdb_check_response(QdbSession *session);
extern void qdb_take_recall_note(QdbSession *session, const QdbRecall *recall);
extern bool qdb_hear_stand_in(QdbSession *session);
extern void qdb_drop_late_progress(QdbSession *session);

/* ---- offers.c ---- */

/* Chooses the link for the request with which the client's input begins. */
extern void qdb_choose_link(QdbSession *session);
extern void qdb_note_declined(QdbSession *session);

/* Called at ReadyForQuery, while the session still has the status from before the request. */
extern void qdb_count_split_request(QdbSession *session, char status);

#endif							/* QDB_ROUTER_PROXY_SPLIT_SPLIT_H */
