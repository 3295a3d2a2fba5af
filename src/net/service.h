/*-------------------------------------------------------------------------
 *
 * service.h
 *		The queues through which a feature answers the requests of other members.
 *
 * A process that may wait sends its request to the other member's streamer (net/ask.h).  That streamer checks who asks,
 * and queues the request for the feature's worker (wal/serve_ask.c).  The worker queues its answer for the process that
 * the request names in "reply_to".  So no event loop waits for a worker or a disk.
 *
 * A member of release 0.5.0 exchanges the same messages only through the coordinators (cluster/peers/relay.h).
 *
 * A message can be lost, for example if a queue is full.  The asker then repeats its request or gives up.  An answer
 * can also be late, so it must identify its request.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_NET_SERVICE_H
#define QDB_NET_SERVICE_H

#include "base/base.h"

#define QDB_MESSAGE_BYTES	(11 * 1024)
#define QDB_QUEUE_LENGTH	32

/* Each of these processes of a member has a queue. */
typedef enum QdbRecipient
{
	QDB_TO_WORKER,
	QDB_TO_ASKER,				/* only answers that do not come over its own connections */
	QDB_TO_STREAMER,
	QDB_TO_COORDINATOR,
	QDB_NRECIPIENTS
} QdbRecipient;

typedef struct QdbMessage
{
	uint64		member;			/* the sender, or the member that is to receive it */
	QdbRecipient reply_to;
	uint32		length;
	uint8		payload[QDB_MESSAGE_BYTES];
} QdbMessage;

/* In shared memory, under state_lock. */
typedef struct QdbService QdbService;

/* For a feature's shmem_request and shmem_startup.  Requests and answers are frames of this type. */
extern void qdb_request_service_shmem(void);
extern QdbService *qdb_attach_service(const char *name, QdbFrameType type);
extern QdbFrameType qdb_service_frame_type(const QdbService *service);

/* Makes new messages wake this process, which is the worker or the asker.  Otherwise they wake the coordinator. */
extern void qdb_watch_queue(QdbService *service, QdbRecipient recipient);
extern void qdb_unwatch_queue(QdbService *service, QdbRecipient recipient);

/* The payload must be that of a frame of the service's type, which limits its length. */
extern void qdb_read_message(QdbMessage *message, uint64 sender, QdbRecipient reply_to, const uint8 *payload,
							 uint32 length);

extern void qdb_put_message(QdbService *service, QdbRecipient recipient, const QdbMessage *message);
extern bool qdb_take_message(QdbService *service, QdbRecipient recipient, QdbMessage *message);
extern bool qdb_has_messages(const QdbService *service, QdbRecipient recipient);
extern bool qdb_has_request_from(const QdbService *service, uint64 member);

#endif							/* QDB_NET_SERVICE_H */
