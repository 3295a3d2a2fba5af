/*-------------------------------------------------------------------------
 *
 * service.c
 *		The queues through which a feature answers other members; see service.h.
 *
 *-------------------------------------------------------------------------
 */
#include "net/service.h"

#include "miscadmin.h"
#include "storage/ipc.h"
#include "storage/shmem.h"

typedef struct Queue
{
	Latch	   *watcher;
	int			first;
	int			count;
} Queue;

struct QdbService
{
	QdbFrameType type;
	Queue		queues[QDB_NRECIPIENTS];

	/* These take no memory until they are used, and a queue that is empty begins with its first one again. */
	QdbMessage	messages[QDB_NRECIPIENTS][QDB_QUEUE_LENGTH];
};

StaticAssertDecl(QDB_QUEUE_LENGTH >= QDB_MAX_MEMBERS, "a queue must hold a message of each member");

void
qdb_request_service_shmem(void)
{
	RequestAddinShmemSpace(sizeof(QdbService));
}

QdbService *
qdb_attach_service(const char *name, QdbFrameType type)
{
	bool		found;
	QdbService *service = ShmemInitStruct(name, sizeof(QdbService), &found);

	if (qdb_frame_max_length(type) > QDB_MESSAGE_BYTES)
		elog(FATAL, "frames of type %d do not fit the queues of \"%s\"", type, name);
	if (!found)
	{
		service->type = type;
		memset(service->queues, 0, sizeof(service->queues));
	}
	return service;
}

QdbFrameType
qdb_service_frame_type(const QdbService *service)
{
	return service->type;
}

void
qdb_watch_queue(QdbService *service, QdbRecipient recipient)
{
	LWLockAcquire(qdb_shared->state_lock, LW_EXCLUSIVE);
	service->queues[recipient].watcher = MyLatch;
	LWLockRelease(qdb_shared->state_lock);
}

void
qdb_unwatch_queue(QdbService *service, QdbRecipient recipient)
{
	LWLockAcquire(qdb_shared->state_lock, LW_EXCLUSIVE);
	if (service->queues[recipient].watcher == MyLatch)
		service->queues[recipient].watcher = NULL;
	LWLockRelease(qdb_shared->state_lock);
}

void
qdb_read_message(QdbMessage *message, uint64 sender, QdbRecipient reply_to, const uint8 *payload, uint32 length)
{
	message->member = sender;
	message->reply_to = reply_to;
	message->length = length;
	if (length > 0)
		memcpy(message->payload, payload, length);
}

static void
copy_message(QdbMessage *to, const QdbMessage *from)
{
	memcpy(to, from, offsetof(QdbMessage, payload) + from->length);
}

void
qdb_put_message(QdbService *service, QdbRecipient recipient, const QdbMessage *message)
{
	Queue	   *queue = &service->queues[recipient];
	Latch	   *watcher;

	LWLockAcquire(qdb_shared->state_lock, LW_EXCLUSIVE);
	if (queue->count < QDB_QUEUE_LENGTH)
		copy_message(&service->messages[recipient][(queue->first + queue->count++) % QDB_QUEUE_LENGTH], message);
	watcher = queue->watcher;
	LWLockRelease(qdb_shared->state_lock);
	if (watcher != NULL)
		SetLatch(watcher);
	else if (recipient == QDB_TO_STREAMER)
		qdb_wake_streamer();
	else
		qdb_wake_coordinator();
}

/* This needs no lock, because the recipient is woken after the change. */
bool
qdb_has_messages(const QdbService *service, QdbRecipient recipient)
{
	return service->queues[recipient].count != 0;
}

bool
qdb_take_message(QdbService *service, QdbRecipient recipient, QdbMessage *message)
{
	Queue	   *queue = &service->queues[recipient];
	bool		found;

	if (!qdb_has_messages(service, recipient))
		return false;
	LWLockAcquire(qdb_shared->state_lock, LW_EXCLUSIVE);
	found = queue->count != 0;
	if (found)
	{
		copy_message(message, &service->messages[recipient][queue->first]);
		queue->first = --queue->count == 0 ? 0 : (queue->first + 1) % QDB_QUEUE_LENGTH;
	}
	LWLockRelease(qdb_shared->state_lock);
	return found;
}

bool
qdb_has_request_from(const QdbService *service, uint64 member)
{
	const Queue *queue = &service->queues[QDB_TO_WORKER];
	bool		found = false;

	LWLockAcquire(qdb_shared->state_lock, LW_SHARED);
	for (int i = 0; i < queue->count; i++)
		found |= service->messages[QDB_TO_WORKER][(queue->first + i) % QDB_QUEUE_LENGTH].member == member;
	LWLockRelease(qdb_shared->state_lock);
	return found;
}
