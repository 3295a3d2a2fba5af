/*-------------------------------------------------------------------------
 *
 * repair_fetch.c
 *		Fetch a valid copy of WAL records from any other member.
 *
 * The copy is held in memory until whole records have passed the check.  Replay needs as much for a large record.
 *
 * Process: "quantadb wal check".
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "base/status.h"
#include "net/ask.h"
#include "server/wait_event.h"
#include "wal/messages.h"
#include "wal/repair.h"

#define ANSWER_TIMEOUT_US	INT64CONST(5000000)
#define COPY_BYTES			(1024 * 1024)	/* fetched past the damage, which may go on */

/* Stays open while the member's copies are valid. */
static QdbChannel *channel = NULL;
static uint64 connected_to = 0;

static void
disconnect(void)
{
	if (channel != NULL)
		qdb_channel_close(channel);
	channel = NULL;
	connected_to = 0;
}

static void
connect_to(const QdbMember *member)
{
	if (connected_to == member->id)
		return;
	disconnect();
	channel = qdb_call_member(member->id, member->host, member->replication_port, NULL);
	connected_to = member->id;
}

static bool
ask(TimeLineID timeline, XLogRecPtr start, uint32 length, QdbFrame *answer)
{
	QdbCopyRequest request = {
		.member = qdb_shared->identity.member,.incarnation = qdb_shared->identity.incarnation,
		.timeline = timeline,.start = start,.length = length
	};
	uint8		buf[QDB_HELLO_MAX_BYTES];
	uint32		len = sizeof(buf);

	strlcpy(request.cluster_id, qdb_shared->identity.cluster_id, sizeof(request.cluster_id));
	if (!qdb_copy_request_encode(&request, buf, &len) || !qdb_channel_send(channel, QDB_FRAME_COPY_REQUEST, buf, len))
		return false;
	return qdb_await_frame(channel, answer, ANSWER_TIMEOUT_US, qdb_wait_event(QDB_WAIT_RECEIVE)) == NULL &&
		answer->type == QDB_FRAME_COPY && answer->length <= length;
}

/* Appends to the copy.  The rest of a switched segment is zeros, whatever the member has there (switched.c). */
static bool
take_piece(QdbWalCheck *check, const QdbFrame *piece, QdbWalCopy *copy)
{
	XLogRecPtr	start = check->position;
	char	   *bytes = copy->bytes + (start - copy->start);
	bool		valid = qdb_wal_check(check, piece->payload, piece->length);

	memcpy(bytes, piece->payload, piece->length);
	if (check->unused_from > qdb_segment_start(start))
	{
		size_t		used = Max(check->unused_from, start) - start;

		memset(bytes + used, 0, piece->length - used);
	}
	return valid;
}

static QdbRepairOutcome
fetch_records(QdbWalCheck check, const QdbHistory *history, XLogRecPtr limit, QdbWalCopy *copy)
{
	XLogRecPtr	wanted = Min(check.position + COPY_BYTES, qdb_segment_end(check.position - 1));
	Size		size = 2 * COPY_BYTES;
	bool		answered = true;

	qdb_wal_check_retry(&check);
	copy->start = check.end;
	copy->bytes = palloc(size);

	/* A timeline's first segment can only be created if the copy reaches the switch point. */
	while (check.position < limit && check.end < Max(wanted, qdb_file_timeline_at(history, check.end - 1)->begin))
	{
		uint32		length = qdb_next_piece(&check, history, limit);
		QdbFrame	piece;

		if (check.position + length - copy->start > size)
			copy->bytes = repalloc_huge(copy->bytes, size *= 2);
		answered = ask(check.timeline, check.position, length, &piece);
		if (!answered || !take_piece(&check, &piece, copy) || piece.length < length)
			break;
	}
	if (!answered)
		disconnect();
	copy->end = check.end;
	if (copy->end > copy->start)
		return QDB_REPAIR_SOUND;
	pfree(copy->bytes);

	/* A record that this node has not flushed completely can be verified later. */
	return answered && (check.error != NULL || check.position < limit) ? QDB_REPAIR_NO_COPY : QDB_REPAIR_FAILED;
}

QdbRepairOutcome
qdb_fetch_wal_copy(const QdbWalCheck *damaged, const QdbHistory *history, XLogRecPtr limit, QdbWalCopy *copy)
{
	static uint32 next = 0;		/* the member that helped last is asked first */
	QdbState   *state = qdb_copy_state();
	QdbRepairOutcome outcome = QDB_REPAIR_NO_COPY;

	for (uint32 i = 0; i < state->nmembers; i++, next++)
	{
		const QdbMember *member = &state->members[next % state->nmembers];
		QdbRepairOutcome result = QDB_REPAIR_FAILED;

		if (member->id == qdb_shared->identity.member || member->router)
			continue;
		copy->member = member->id;

		/* A connection to an unreachable member would probably time out. */
		if (qdb_peer_status(member->id).connected)
		{
			connect_to(member);
			result = fetch_records(*damaged, history, limit, copy);
		}
		if (result != QDB_REPAIR_NO_COPY)
			outcome = result;
		if (result == QDB_REPAIR_SOUND)
			break;
	}
	pfree(state);
	return outcome;
}
