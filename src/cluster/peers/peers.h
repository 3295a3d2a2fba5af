/*-------------------------------------------------------------------------
 *
 * peers.h
 *		Communication with the other members: heartbeats, addresses, certificates and versions.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CLUSTER_PEERS_H
#define QDB_CLUSTER_PEERS_H

#include "cluster/internal.h"

/* ---- heartbeat.c ---- */
extern void qdb_heartbeat_turn(void);
extern void qdb_receive_heartbeat(QdbPeer *peer, const QdbFrame *frame);
extern void qdb_publish_peers(void);
extern void qdb_wanted_limits(int32 *wanted);

/* ---- level.c ---- */
typedef enum QdbLevelAnswer
{
	QDB_LEVEL_READY,			/* the state has it */
	QDB_LEVEL_COMES,			/* ask again in a moment */
	QDB_LEVEL_LACKS				/* a member does not know it */
} QdbLevelAnswer;

/* May what needs this level be proposed?  The leader raises the cluster's level for it. */
extern QdbLevelAnswer qdb_ask_level(uint32 level);

/* Each turn: raises it where nothing asks for it. */
extern void qdb_level_tick(void);

/* What a heartbeat says of the sender's version. */
extern void qdb_note_level(QdbPeer *peer, const QdbHeartbeat *beat);

/* It came back with an older version than the cluster's state needs: it takes no part. */
extern bool qdb_peer_is_old(const QdbPeer *peer);

/* ---- certificates.c ---- */
/* Authority, key and certificate of a new cluster's first member.  False with why. */
extern bool qdb_make_certificates(uint8 *key_hash, char *why, size_t why_size);

/* Renews what is due, before any connection; then with each turn. */
extern void qdb_certificates_begin(void);
extern void qdb_certificates_turn(void);
extern void qdb_certificates_reload(void);
extern void qdb_receive_certificate_frame(QdbPeer *peer, const QdbFrame *frame);

/* Has this node the authority's key?  Also true where none is needed. */
extern bool qdb_can_sign(void);

/* The certificate of a member that was let in; PEM length, 0: failed. */
extern int	qdb_sign_joiner(const QdbMember *member, EVP_PKEY *public_key, char *pem, size_t size);

/* ---- address.c ---- */
extern void qdb_address_tick(void);

/* ---- seek.c ---- */
extern void qdb_seek_tick(void);

/* Why this node is not in the replicated state: who is not found, and where. */
extern const char *qdb_not_found(void);

/* ---- config.c ---- */

extern void qdb_config_tick(void);
extern void qdb_receive_config(QdbPeer *peer, const QdbFrame *frame);

#endif							/* QDB_CLUSTER_PEERS_H */
