/*-------------------------------------------------------------------------
 *
 * problem_report.h
 *		This member's report of its problems.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CLUSTER_PROBLEM_REPORT_H
#define QDB_CLUSTER_PROBLEM_REPORT_H

#include "cluster/peers/mesh.h"

/* Call this in every turn of a member. */
extern void qdb_problems_tick(void);

/* Do this peer's heartbeats have unix_us?  It then takes the frames that 0.5.0 has added. */
extern bool qdb_peer_tells_time(const QdbPeer *sender);

/* Call this for every heartbeat.  unix_us is 0 if the sender is too old to take reports. */
extern void qdb_note_peer_time(const QdbPeer *peer, uint64 unix_us);

extern void qdb_receive_problems(QdbPeer *peer, const QdbFrame *frame);

#endif							/* QDB_CLUSTER_PROBLEM_REPORT_H */
