/*-------------------------------------------------------------------------
 *
 * fetch.c
 *		Files, blocks and WAL of the primary; see fetch.h.
 *
 * A fixed number of requests is under way at any time, so that neither the
 * distance between the nodes nor many small files cost a round trip each, and no
 * queue grows.  The socket is driven only while something is waited for.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "base/datadir/history_copy.h"
#include "base/epoch_record.h"
#include "core/state/input.h"
#include "resync/fetch.h"
#include "miscadmin.h"
#include "postmaster/interrupt.h"
#include "utils/guc.h"
#include "server/wait_event.h"

#define UNDER_WAY			32
#define CONNECT_US			INT64CONST(10000000)
#define SILENCE_US			INT64CONST(60000000)	/* without a byte */
#define PREPARE_US			INT64CONST(3600000000)	/* a checkpoint of a large
													 * server */

typedef struct UnderWay
{
	QdbTransferRequest request;
	QdbFetchTake take;
	void	   *arg;
} UnderWay;

struct QdbFetch
{
	QdbChannel *channel;
	UnderWay	queue[UNDER_WAY];
	uint32		head;			/* next to be asked */
	uint32		tail;			/* next to be answered */
	uint64		bytes;
	QdbFetchReport report;		/* NULL: nobody asks */
	void	   *report_arg;
	bool		damaged;
	bool		refused;		/* why is the source's answer to a request */
	QdbRefusalCode code;		/* of that answer */
	bool		urgent;			/* writes wait for it, so it has no rate limit */
	int64		prepare_us;		/* how long a manifest may take */
	int64		free_us;		/* throttled until then */
	char		why[QDB_REASON_SIZE];
};

bool
qdb_fetch_fail(QdbFetch *fetch, const char *fmt,...)
{
	va_list		args;

	if (fetch->why[0] != '\0')
		return false;			/* the first one is the cause */
	va_start(args, fmt);
	vsnprintf(fetch->why, sizeof(fetch->why), fmt, args);
	va_end(args);
	return false;
}

const char *
qdb_fetch_error(const QdbFetch *fetch)
{
	return fetch->why;
}

void
qdb_fetch_note_damage(QdbFetch *fetch)
{
	fetch->damaged = true;
}

QdbRefusalCode
qdb_fetch_refusal(const QdbFetch *fetch)
{
	return fetch->refused ? fetch->code : QDB_REFUSED_NO_CODE;
}

bool
qdb_fetch_met_damage(const QdbFetch *fetch)
{
	return fetch->damaged || qdb_fetch_refusal(fetch) == QDB_REFUSED_DATA_DAMAGED;
}

static bool
take_refusal(QdbFetch *fetch, const QdbTransferAnswer *answer)
{
	char		text[QDB_REASON_SIZE];

	if (fetch->why[0] != '\0')
		return false;
	snprintf(text, sizeof(text), "%.*s", (int) Min(answer->length, sizeof(text)), (const char *) answer->data);
	fetch->refused = true;
	fetch->code = qdb_refusal_code((uint8) answer->mask, text);
	return qdb_fetch_fail(fetch, "source node reported: %s", text);
}

void
qdb_fetch_report(QdbFetch *fetch, QdbFetchReport report, void *arg)
{
	fetch->report = report;
	fetch->report_arg = arg;
	report(fetch->bytes, arg);
}

void
qdb_fetch_limit_prepare(QdbFetch *fetch, int64 us)
{
	fetch->prepare_us = us;
}

void
qdb_fetch_close(QdbFetch *fetch)
{
	if (fetch == NULL)
		return;
	qdb_channel_close(fetch->channel);
	pfree(fetch);
}

static bool
read_greeting(QdbFetch *fetch, const QdbFrame *frame, QdbFilesWelcome *welcome, bool *retry)
{
	QdbStreamRefusal refusal;

	if (frame->type == QDB_FRAME_FILES_WELCOME &&
		qdb_files_welcome_decode(frame->payload, frame->length, welcome))
		return true;
	if (frame->type != QDB_FRAME_STREAM_REFUSED)
		return qdb_fetch_fail(fetch, "unexpected response to the handshake");
	if (!qdb_refusal_decode(frame->payload, frame->length, &refusal))
		return qdb_fetch_fail(fetch, "invalid error response");
	*retry = refusal.retry;
	return qdb_fetch_fail(fetch, "%s", refusal.text);
}

QdbFetch *
qdb_fetch_open(uint64 source, const char *host, int port, const QdbFilesHello *hello,
			   QdbFilesWelcome *welcome, char *why, bool *retry)
{
	QdbFetch   *fetch = palloc0(sizeof(QdbFetch));
	char		address[QDB_ADDRESS_SIZE];
	const char *failure;
	QdbFrame	frame;

	*retry = true;
	fetch->prepare_us = PREPARE_US;
	fetch->urgent = hello->purpose == QDB_FILES_UPGRADE;
	qdb_write_address(host, (uint16) port, address);
	fetch->channel = qdb_call_member(source, host, port, hello);
	failure = qdb_await_frame(fetch->channel, &frame, CONNECT_US, qdb_wait_event(QDB_WAIT_RESYNC));
	if (failure != NULL)
		(void) qdb_fetch_fail(fetch, "could not connect to %s: %s", address, failure);
	else if (read_greeting(fetch, &frame, welcome, retry))
		return fetch;
	strlcpy(why, fetch->why, QDB_REASON_SIZE);
	qdb_fetch_close(fetch);
	return NULL;
}

/* What a lower rate has put off does not hold for a higher one. */
static void
take_settings(QdbFetch *fetch)
{
	int			rate_kb = qdb_clone_rate_kb;

	if (!ConfigReloadPending)
		return;
	ConfigReloadPending = false;
	ProcessConfigFile(PGC_SIGHUP);
	if (qdb_clone_rate_kb != rate_kb)
		fetch->free_us = 0;
}

/* Here too, not only at the source: the setting is for the node it is set on. */
static void
throttle(QdbFetch *fetch, uint32 bytes)
{
	int64		now = qdb_now_us();

	take_settings(fetch);
	if (qdb_clone_rate_kb <= 0 || fetch->urgent)
		return;
	fetch->free_us = Max(fetch->free_us, now - 100000) + bytes * INT64CONST(1000000) / (qdb_clone_rate_kb * INT64CONST(1024));
	while ((now = qdb_now_us()) < fetch->free_us)
	{
		qdb_nap((fetch->free_us - now) / 1000 + 1, qdb_wait_event(QDB_WAIT_RESYNC));
		take_settings(fetch);
	}
}

static bool
take_answer(QdbFetch *fetch)
{
	UnderWay   *way = &fetch->queue[fetch->tail % UNDER_WAY];
	QdbTransferAnswer answer;
	QdbFrame	frame;
	int64		silence_us = way->request.kind == QDB_TRANSFER_MANIFEST ? fetch->prepare_us : SILENCE_US;
	const char *failure = qdb_await_frame(fetch->channel, &frame, silence_us, qdb_wait_event(QDB_WAIT_RESYNC));

	if (failure != NULL)
		return qdb_fetch_fail(fetch, "connection failed: %s", failure);
	fetch->tail++;
	if (frame.type == QDB_FRAME_STREAM_REFUSED)
	{
		QdbFilesWelcome welcome;
		bool		retry;

		return read_greeting(fetch, &frame, &welcome, &retry) && qdb_fetch_fail(fetch, "unexpected response from the source node");
	}
	if (frame.type != QDB_FRAME_FILES_DATA || !qdb_transfer_answer_decode(frame.payload, frame.length, &answer))
		return qdb_fetch_fail(fetch, "invalid response from the source node");
	if (answer.number != fetch->tail - 1)
		return qdb_fetch_fail(fetch, "a response from the source node is missing");
	if (answer.status == QDB_TRANSFER_FAILED)
		return take_refusal(fetch, &answer);
	fetch->bytes += answer.length;
	if (fetch->report != NULL)
		fetch->report(fetch->bytes, fetch->report_arg);
	throttle(fetch, answer.length);
	return way->take(fetch, &way->request, &answer, way->arg);
}

bool
qdb_fetch_ask(QdbFetch *fetch, const QdbTransferRequest *request, QdbFetchTake take, void *arg)
{
	uint8		buf[QDB_FILES_REQUEST_MAX];
	uint32		len = sizeof(buf);
	UnderWay   *way;

	while (fetch->head - fetch->tail >= UNDER_WAY)
	{
		if (!take_answer(fetch))
			return false;
	}
	if (!qdb_transfer_request_encode(request, buf, &len) ||
		!qdb_channel_send(fetch->channel, QDB_FRAME_FILES_REQUEST, buf, len))
		return qdb_fetch_fail(fetch, "could not send a request: %s", qdb_channel_error(fetch->channel));
	way = &fetch->queue[fetch->head++ % UNDER_WAY];
	way->request = *request;
	way->take = take;
	way->arg = arg;
	return true;
}

bool
qdb_fetch_excuse_refusal(QdbFetch *fetch)
{
	if (fetch->head == fetch->tail && fetch->refused)
	{
		fetch->why[0] = '\0';
		fetch->refused = false;
	}
	return fetch->why[0] == '\0';
}

bool
qdb_fetch_finish(QdbFetch *fetch)
{
	while (fetch->head != fetch->tail)
	{
		if (!take_answer(fetch))
			return false;
	}
	return fetch->why[0] == '\0';
}

typedef struct OneAnswer
{
	void	   *buf;
	size_t		size;
	size_t		length;
	bool		gone;
} OneAnswer;

static bool
take_one(QdbFetch *fetch, const QdbTransferRequest *request, const QdbTransferAnswer *answer, void *arg)
{
	OneAnswer  *one = arg;

	one->gone = answer->status == QDB_TRANSFER_GONE;
	if (answer->length > one->size)
		return qdb_fetch_fail(fetch, "response from the source node is too long");
	if (answer->length > 0)
		memcpy(one->buf, answer->data, answer->length);
	one->length = answer->length;
	return true;
}

bool
qdb_fetch_one(QdbFetch *fetch, const QdbTransferRequest *request, void *buf, size_t size,
			  size_t *length, bool *gone)
{
	OneAnswer	one = {.buf = buf,.size = size};

	if (!qdb_fetch_finish(fetch) || !qdb_fetch_ask(fetch, request, take_one, &one) ||
		!qdb_fetch_finish(fetch))
		return false;
	*length = one.length;
	if (gone != NULL)
		*gone = one.gone;
	else if (one.gone)
		return qdb_fetch_fail(fetch, "the requested data does not exist on the source node");
	return true;
}

bool
qdb_fetch_prepare(QdbFetch *fetch, bool checkpoint, XLogRecPtr resume, QdbManifestInfo *info)
{
	QdbTransferRequest request = {.kind = QDB_TRANSFER_MANIFEST,.flag = checkpoint,.lsn = resume};
	uint8		buf[128];
	size_t		length;

	if (!qdb_fetch_one(fetch, &request, buf, sizeof(buf), &length, NULL))
		return false;
	return qdb_manifest_info_decode(buf, length, info) || qdb_fetch_fail(fetch, "invalid response from the source node");
}

bool
qdb_fetch_position(QdbFetch *fetch, QdbSourcePosition *position)
{
	QdbTransferRequest request = {.kind = QDB_TRANSFER_POSITION};
	uint8		buf[64];
	size_t		length;

	if (!qdb_fetch_one(fetch, &request, buf, sizeof(buf), &length, NULL))
		return false;
	return qdb_source_position_decode(buf, length, position) || qdb_fetch_fail(fetch, "invalid response from the source node");
}

bool
qdb_fetch_control(QdbFetch *fetch, ControlFileData *control)
{
	QdbTransferRequest request = {.kind = QDB_TRANSFER_CONTROL};
	size_t		length;

	if (!qdb_fetch_one(fetch, &request, control, sizeof(*control), &length, NULL))
		return false;
	return length == sizeof(*control) || qdb_fetch_fail(fetch, "the source node's control file has an unexpected size");
}

bool
qdb_fetch_history(QdbFetch *fetch, TimeLineID timeline, char **text)
{
	QdbTransferRequest request = {.kind = QDB_TRANSFER_HISTORY,.timeline = timeline};
	size_t		length = QDB_TRANSFER_CHUNK;
	bool		gone = false;

	/* Only a short answer ends the file. */
	*text = palloc(1);
	while (length == QDB_TRANSFER_CHUNK)
	{
		*text = repalloc(*text, request.offset + QDB_TRANSFER_CHUNK + 1);
		if (!qdb_fetch_one(fetch, &request, *text + request.offset, QDB_TRANSFER_CHUNK, &length,
						   request.offset == 0 ? &gone : NULL))
			return false;
		request.offset += length;
	}
	(*text)[request.offset] = '\0';
	if (gone)
		strlcpy(*text, QDB_PLACEHOLDER, QDB_TRANSFER_CHUNK);
	if (!qdb_accepts_history(timeline, *text, gone ? strlen(*text) : request.offset))
		return qdb_fetch_fail(fetch, "the source node's history file of timeline %u is damaged", timeline);
	return true;
}

/* What has come of the manifest and is not taken yet. */
typedef struct ManifestInput
{
	uint8		buf[QDB_MANIFEST_ENTRY_MAX + QDB_TRANSFER_CHUNK];
	uint32		used;
	bool		ended;
	QdbEntryTake take;
	void	   *arg;
} ManifestInput;

static bool
take_manifest(QdbFetch *fetch, const QdbTransferRequest *request, const QdbTransferAnswer *answer, void *arg)
{
	ManifestInput *input = arg;
	uint32		pos = 0;

	if (answer->length != request->length || input->used + answer->length > sizeof(input->buf))
		return qdb_fetch_fail(fetch, "file list from the source node is truncated");
	memcpy(input->buf + input->used, answer->data, answer->length);
	input->used += answer->length;
	while (!input->ended)
	{
		QdbManifestEntry entry;
		uint32		used = 0;
		int			rc = qdb_manifest_entry_decode(input->buf + pos, input->used - pos, &entry, &used);

		if (rc == 0)
			break;
		if (rc < 0)
			return qdb_fetch_fail(fetch, "invalid file list from the source node");
		pos += used;
		input->ended = entry.kind == QDB_ENTRY_END;
		if (!input->take(fetch, &entry, input->arg))
			return false;
	}
	input->used -= pos;
	memmove(input->buf, input->buf + pos, input->used);
	/* The rest of an entry is never longer than one can be. */
	return input->used < QDB_MANIFEST_ENTRY_MAX || qdb_fetch_fail(fetch, "invalid file list from the source node");
}

bool
qdb_fetch_manifest(QdbFetch *fetch, const QdbManifestInfo *info, QdbEntryTake take, void *arg)
{
	ManifestInput *input = palloc(sizeof(ManifestInput));
	QdbTransferRequest request = {.kind = QDB_TRANSFER_READ_MANIFEST};
	bool		ok = true;

	input->used = 0;
	input->ended = false;
	input->take = take;
	input->arg = arg;
	while (ok && request.offset < info->length)
	{
		request.length = Min(info->length - request.offset, QDB_TRANSFER_CHUNK);
		ok = qdb_fetch_ask(fetch, &request, take_manifest, input);
		request.offset += request.length;
	}
	ok = ok && qdb_fetch_finish(fetch);
	if (ok && (!input->ended || input->used > 0))
		ok = qdb_fetch_fail(fetch, "file list from the source node is incomplete");
	pfree(input);
	return ok;
}

bool
qdb_fetch_wal(QdbFetch *fetch, TimeLineID timeline, XLogRecPtr start, XLogRecPtr end,
			  QdbFetchTake take, void *arg)
{
	QdbTransferRequest request = {.kind = QDB_TRANSFER_WAL,.timeline = timeline};

	while (start < end)
	{
		/* A piece ends where a chunk does, so that none spans two segments. */
		XLogRecPtr	next = Min(end, start - start % QDB_TRANSFER_CHUNK + QDB_TRANSFER_CHUNK);

		request.lsn = start;
		request.length = next - start;
		if (!qdb_fetch_ask(fetch, &request, take, arg))
			return false;
		start = next;
	}
	return true;
}
