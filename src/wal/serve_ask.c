/*-------------------------------------------------------------------------
 *
 * serve_ask.c
 *		Pass the requests of other members to a feature's worker, and its answers back (net/service.h).
 *
 * Every member does this, in any role and epoch.  A member has one connection for each feature.
 *
 * Process: streamer.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "base/feature.h"
#include "base/status.h"
#include "net/service.h"
#include "wal/serve.h"

const char *
qdb_judge_asker(const QdbStream *stream, const char *cluster_id, uint64 id, uint64 incarnation, bool needs_tables)
{
	const QdbState *state = &qdb_shared->state;
	const QdbMember *member;
	const char *why = needs_tables ? "the node is not a member of this cluster that stores tables" :
		"the node is not a member of this cluster that stores WAL";

	LWLockAcquire(qdb_shared->state_lock, LW_SHARED);
	member = qdb_member_by_id(state, id);
	if (member != NULL && member->incarnation == incarnation && id != qdb_shared->identity.member &&
		!(needs_tables ? member->witness : member->router) && strcmp(cluster_id, state->cluster_id) == 0)
		why = qdb_judge_certificate(state, qdb_channel_peer(stream->channel), state->cluster_id,
									member->id, member->incarnation, member->name);
	LWLockRelease(qdb_shared->state_lock);
	return why;
}

static QdbService *
find_service(uint8 type)
{
	qdb_foreach_feature(feature)
	{
		if (feature->service != NULL && qdb_service_frame_type(*feature->service) == type)
			return *feature->service;
	}
	return NULL;
}

static QdbStream *
find_asker(const QdbService *service, uint64 member)
{
	for (int i = 0; i < qdb_nstreams; i++)
	{
		if (qdb_streams[i].service == service && qdb_streams[i].asker.member == member && !qdb_streams[i].closing)
			return &qdb_streams[i];
	}
	return NULL;
}

/* Each request is judged, because the member can have been removed or replaced since the previous one. */
void
qdb_pass_request(QdbStream *stream, const QdbFrame *frame)
{
	const QdbFilesHello *asker = &stream->asker;
	const char *why = qdb_judge_asker(stream, asker->cluster_id, asker->member, asker->incarnation, true);
	QdbService *service = find_service(frame->type);
	QdbStream  *older;
	QdbMessage	request;

	/* I16 */
	if (why == NULL && asker->boot < qdb_peer_status(asker->member).boot)
		why = "a more recently started instance of this node has already connected";
	if (service == NULL || (stream->service != NULL && stream->service != service))
		why = "invalid request";
	if (why != NULL)
	{
		qdb_stream_refuse(stream, true, "%s", why);
		return;
	}
	if (stream->service == NULL && (older = find_asker(service, asker->member)) != NULL)
		qdb_stream_refuse(older, true, "replaced by a newer connection");
	stream->service = service;
	qdb_read_message(&request, asker->member, QDB_TO_STREAMER, frame->payload, frame->length);
	qdb_put_message(service, QDB_TO_WORKER, &request);
}

/* An answer is dropped if its asker has left, or does not read. */
void
qdb_pass_answers(QdbService *service)
{
	QdbMessage	answer;

	while (qdb_take_message(service, QDB_TO_STREAMER, &answer))
	{
		const QdbStream *stream = find_asker(service, answer.member);

		if (stream != NULL)
			(void) qdb_channel_send(stream->channel, qdb_service_frame_type(service), answer.payload, answer.length);
	}
}
