/*-------------------------------------------------------------------------
 *
 * route.c
 *		Encode and decode the control messages (notes) between a router and a backend.
 *
 *-------------------------------------------------------------------------
 */
#include "core/router/route.h"

#include <string.h>

#include "core/wire/walk.h"

static void
walk_sized(QdbWalker *w, QdbBytes *bytes)
{
	uint32_t	length = qdb_walk_count(w, &bytes->length, QDB_NOTE_MAX_BYTES);

	if (!w->writing)
		bytes->data = qdb_get_bytes(&w->reader, length);
	else if (length > 0)
		qdb_put_bytes(&w->writer, bytes->data, length);
}

static void
walk_link(QdbWalker *w, QdbLinkName *link)
{
	qdb_walk_u64(w, &link->id);
	qdb_walk_bytes(w, link->key, sizeof(link->key));
}

static void
walk_ticket(QdbWalker *w, QdbTicket *ticket)
{
	qdb_walk_u8(w, &ticket->method);
	qdb_walk_u8(w, &ticket->certified);
	qdb_walk_bytes(w, ticket->credential, sizeof(ticket->credential));
	qdb_walk_text(w, ticket->identity, sizeof(ticket->identity));
}

static void
walk_commit(QdbWalker *w, QdbCommitEnd *end)
{
	qdb_walk_u32(w, &end->timeline);
	qdb_walk_u64(w, &end->lsn);
}

/* Some fields at the end of a note are omitted if they are zero.  "present" is used only when writing. */
static bool
has_tail(const QdbWalker *w, bool present)
{
	return w->writing ? present : w->reader.pos < w->reader.size;
}

static void
walk_hello(QdbWalker *w, QdbRouteHello *hello)
{
	bool		always = true;

	qdb_walk_u64(w, &hello->member);
	qdb_walk_u64(w, &hello->incarnation);
	qdb_walk_text(w, hello->name, sizeof(hello->name));
	qdb_walk_u64(w, &hello->epoch);
	walk_link(w, &hello->link);
	qdb_walk_text(w, hello->host, sizeof(hello->host));
	qdb_walk_text(w, hello->port, sizeof(hello->port));
	walk_sized(w, &hello->server_certificate);
	walk_sized(w, &hello->client_certificate);
	walk_sized(w, &hello->parameters);
	qdb_walk_bool(w, &hello->resumes);
	qdb_walk_bool(w, &hello->ends_tls);
	walk_ticket(w, &hello->ticket);
	qdb_walk_u64(w, &hello->former);
	walk_link(w, &hello->doubt.link);
	qdb_walk_u64(w, &hello->doubt.request_number);
	qdb_walk_u64(w, &hello->doubt.since);
	walk_commit(w, &hello->committed);
	qdb_walk_bool(w, &always);
	w->bad |= !always;
	walk_sized(w, &hello->client_chain);
	qdb_walk_u32(w, &hello->client_pid);
	walk_commit(w, &hello->seen);
	if (!has_tail(w, hello->caller.cluster_id[0] != '\0'))
		return;
	qdb_walk_text(w, hello->caller.cluster_id, sizeof(hello->caller.cluster_id));
	qdb_walk_u64(w, &hello->caller.epoch);
	w->bad |= hello->caller.cluster_id[0] == '\0';
}

static void
walk_holds(QdbWalker *w, uint16_t *pins, bool *resend)
{
	uint8_t		low = (uint8_t) *pins;
	uint8_t		high = (uint8_t) (*pins >> 8);

	qdb_walk_u8(w, &low);
	qdb_walk_bool(w, resend);
	if (has_tail(w, high != 0))
	{
		qdb_walk_u8(w, &high);
		w->bad |= high == 0;
	}
	if (!w->writing)
		*pins = (uint16_t) (high << 8 | low);
}

/* The last four fields count toward the length of the values, and are omitted if the kind is none. */
static void
walk_transcript(QdbWalker *w, QdbTranscriptNote *transcript)
{
	const uint32_t trailer = 1 + sizeof(transcript->epoch) + sizeof(transcript->xid) + 1;
	uint32_t	length = transcript->values.length + (transcript->kind != QDB_REPLAY_NONE ? trailer : 0);
	uint32_t	rest;

	walk_sized(w, &transcript->summary);
	qdb_walk_u64(w, &transcript->start);
	length = qdb_walk_count(w, &length, QDB_NOTE_MAX_BYTES);
	rest = length % QDB_GENERATED_SIZE;
	if (!w->writing)
	{
		transcript->values.length = length - rest;
		transcript->values.data = qdb_get_bytes(&w->reader, length - rest);
	}
	else if (length > rest)
		qdb_put_bytes(&w->writer, transcript->values.data, transcript->values.length);
	w->bad |= transcript->values.length % QDB_GENERATED_SIZE != 0;
	if (rest == 0)
		return;
	qdb_walk_u8(w, &transcript->kind);
	qdb_walk_u64(w, &transcript->epoch);
	qdb_walk_u32(w, &transcript->xid);
	qdb_walk_bool(w, &transcript->error_unlocks);
	w->bad |= rest != trailer || transcript->kind == QDB_REPLAY_NONE || transcript->kind > QDB_REPLAY_WRITES;
}

static void
walk_announcement(QdbWalker *w, QdbAnnouncement *announcement)
{
	qdb_walk_u64(w, &announcement->router);
	qdb_walk_u64(w, &announcement->epoch);
	qdb_walk_u32(w, &announcement->nreads);
	qdb_walk_u32(w, &announcement->nwrites);
	qdb_walk_u8(w, &announcement->own);
	qdb_walk_u32(w, &announcement->ninterrupted);
	qdb_walk_u64(w, &announcement->own_sent);
	w->bad |= announcement->own > QDB_REPLAY_WRITES;
}

static void
walk_parting(QdbWalker *w, QdbParting *parting)
{
	qdb_walk_bool(w, &parting->stays);
	qdb_walk_bool(w, &parting->unfit);
	qdb_walk_bool(w, &parting->lags);
	qdb_walk_u32(w, &parting->session_user);
	qdb_walk_u32(w, &parting->role);
	qdb_walk_u32(w, &parting->idle_timeout_ms);
	qdb_walk_text(w, parting->application_name, sizeof(parting->application_name));
	qdb_walk_u64(w, &parting->epoch);
	qdb_walk_u32(w, &parting->last_sequence);
	walk_sized(w, &parting->sequences);
	qdb_walk_bool(w, &parting->superuser);
	qdb_walk_i64(w, &parting->time);
}

static void
walk_reading(QdbWalker *w, QdbReading *reading)
{
	walk_commit(w, &reading->position);
	qdb_walk_bool(w, &reading->confirmed);
	qdb_walk_i64(w, &reading->start);
	qdb_walk_u8(w, &reading->access);
	qdb_walk_bool(w, &reading->has_queried);
	walk_sized(w, &reading->relations);
	if (has_tail(w, reading->locals.length > 0 || reading->portal.length > 0))
	{
		walk_sized(w, &reading->locals);
		walk_sized(w, &reading->portal);
		w->bad |= reading->locals.length == 0 && reading->portal.length == 0;
	}
	w->bad |= reading->access > QDB_ACCESS_READ_WRITE || reading->relations.length % sizeof(uint32_t) != 0;
}

static void
walk_turn(QdbWalker *w, QdbTurn *turn)
{
	qdb_walk_u8(w, &turn->kind);
	qdb_walk_bool(w, &turn->lacks_statements);
	walk_commit(w, &turn->floor);
	qdb_walk_bool(w, &turn->drops_statements);
	walk_sized(w, &turn->settings);
	qdb_walk_u8(w, &turn->status);
	walk_reading(w, &turn->reading);
	w->bad |= turn->kind > QDB_TURN_WAIT;
}

static void
walk_progress(QdbWalker *w, QdbReaderProgress *progress)
{
	walk_commit(w, &progress->position);
	walk_sized(w, &progress->relations);
	walk_sized(w, &progress->query);
	w->bad |= progress->relations.length % sizeof(uint32_t) != 0;
}

static void
walk_stand_in(QdbWalker *w, QdbStandIn *stand_in)
{
	qdb_walk_u8(w, &stand_in->purpose);
	qdb_walk_u8(w, &stand_in->status);
	qdb_walk_bool(w, &stand_in->is_alone);
	qdb_walk_bool(w, &stand_in->is_unrepeatable);
	qdb_walk_bool(w, &stand_in->is_running);
	qdb_walk_i64(w, &stand_in->running_us);
	walk_progress(w, &stand_in->progress);
	walk_reading(w, &stand_in->reading);
	w->bad |= stand_in->purpose > QDB_STAND_IN_CHECK || stand_in->running_us < 0;
}

static void
walk_recall(QdbWalker *w, QdbRecall *recall)
{
	qdb_walk_u8(w, &recall->event);
	qdb_walk_u8(w, &recall->checks);
	walk_commit(w, &recall->position);
	qdb_walk_bool(w, &recall->rest_can_wait);
	w->bad |= recall->event > QDB_RECALL_RELOADED || recall->checks > QDB_CHECKS_ALL;
}

static void
walk_string(QdbWalker *w, QdbBytes *bytes)
{
	walk_sized(w, bytes);
	w->bad |= bytes->length > 0 && (bytes->data == NULL || bytes->data[bytes->length - 1] != '\0');
}

static void
walk_switch(QdbWalker *w, QdbSwitch *change)
{
	qdb_walk_u8(w, &change->kind);
	w->bad |= change->kind > QDB_SWITCH_BACK;
	if (change->kind == QDB_SWITCH_BACK)
		return;
	qdb_walk_u64(w, &change->lease);
	qdb_walk_u32(w, &change->client_pid);
	walk_string(w, &change->host);
	walk_string(w, &change->port);
	w->bad |= change->host.length == 0 || change->port.length == 0;
	if (change->kind == QDB_SWITCH_LOGIN)
		return;
	walk_string(w, &change->application_name);
	qdb_walk_u8(w, &change->run);
	qdb_walk_u16(w, &change->job);
	qdb_walk_bool(w, &change->lacks_statements);
	qdb_walk_bool(w, &change->resend);
	qdb_walk_bool(w, &change->checks_client);
	qdb_walk_bool(w, &change->has_moved);
	walk_commit(w, &change->committed);
	walk_commit(w, &change->seen);
	walk_sized(w, &change->settings);
	qdb_walk_u64(w, &change->epoch);
	qdb_walk_u32(w, &change->last_sequence);
	walk_sized(w, &change->sequences);
}

static void
walk_vacancy(QdbWalker *w, QdbVacancy *vacancy)
{
	qdb_walk_u64(w, &vacancy->profile);
	qdb_walk_u32(w, &vacancy->work_us);
	qdb_walk_u32(w, &vacancy->idle_timeout_ms);
	qdb_walk_bool(w, &vacancy->retires);
	qdb_walk_bool(w, &vacancy->can_log_in);
}

/* An empty string precedes it. */
static void
walk_signature(QdbWalker *w, QdbBytes *bytes)
{
	char		empty[] = "";

	qdb_walk_text(w, empty, sizeof(empty));
	walk_sized(w, bytes);
	w->bad |= bytes->data == NULL || bytes->length < 2 ||
		bytes->length != 2 + 4 * (uint32_t) (bytes->data[0] << 8 | bytes->data[1]) + QDB_RESULT_HASH_SIZE;
}

static void
walk_note(QdbWalker *w, void *fields)
{
	QdbNote    *note = fields;

	qdb_walk_u8(w, &note->kind);
	switch (note->kind)
	{
		case QDB_NOTE_HELLO:
			walk_hello(w, &note->hello);
			break;
		case QDB_NOTE_RESTORE:
			qdb_walk_u8(w, &note->restore.status);
			qdb_walk_bool(w, &note->restore.report);
			qdb_walk_u32(w, &note->restore.nshapeless);
			walk_sized(w, &note->restore.settings);
			if (!has_tail(w, note->restore.nreplayed > 0 || note->restore.resends))
				break;
			qdb_walk_u32(w, &note->restore.nreplayed);
			if (has_tail(w, note->restore.resends))
			{
				qdb_walk_bool(w, &note->restore.resends);
				w->bad |= !note->restore.resends;
			}
			w->bad |= note->restore.nreplayed == 0 && !note->restore.resends;
			break;
		case QDB_NOTE_TICKET:
			walk_ticket(w, &note->ticket);
			break;
		case QDB_NOTE_WELCOME:
			qdb_walk_u64(w, &note->welcome.position);
			qdb_walk_u8(w, &note->welcome.outcome);
			walk_sized(w, &note->welcome.answer);
			w->bad |= note->welcome.outcome > QDB_OUTCOME_UNKNOWN;
			break;
		case QDB_NOTE_SETTINGS:
			walk_sized(w, &note->settings);
			break;
		case QDB_NOTE_HOLDS:
			walk_holds(w, &note->holds.pins, &note->holds.resend);
			break;
		case QDB_NOTE_STATEMENT:
			qdb_walk_text(w, note->statement.name, sizeof(note->statement.name));
			walk_sized(w, &note->statement.text);
			break;
		case QDB_NOTE_COMMITTED:
			walk_commit(w, &note->committed);
			break;
		case QDB_NOTE_LEAVE:
			qdb_walk_bool(w, &note->leave.began);
			qdb_walk_bool(w, &note->leave.has_receipt);
			break;
		case QDB_NOTE_SIGNATURE:
			walk_signature(w, &note->signature);
			break;
		case QDB_NOTE_SUPPLY:
		case QDB_NOTE_SHARING:
			break;
		case QDB_NOTE_SHAPE:
			walk_sized(w, &note->shape);
			break;
		case QDB_NOTE_WANT:
			qdb_walk_text(w, note->wanted, sizeof(note->wanted));
			break;
		case QDB_NOTE_UNREAD:
			walk_sized(w, &note->unread.messages);
			qdb_walk_bool(w, &note->unread.last);
			break;
		case QDB_NOTE_CHECKS_CLIENT:
			qdb_walk_bool(w, &note->checks_client);
			break;
		case QDB_NOTE_SEEN:
			walk_commit(w, &note->seen);
			break;
		case QDB_NOTE_TRANSCRIPT:
			walk_transcript(w, &note->transcript);
			break;
		case QDB_NOTE_ANNOUNCE:
			walk_announcement(w, &note->announcement);
			break;
		case QDB_NOTE_REPLAYED:
			qdb_walk_bool(w, &note->replayed);
			break;
		case QDB_NOTE_CARRY:
			qdb_walk_u64(w, &note->carry.epoch);
			qdb_walk_u8(w, &note->carry.pins);
			walk_sized(w, &note->carry.channels);
			walk_sized(w, &note->carry.locks);
			break;
		case QDB_NOTE_DATABASE:
			qdb_walk_u32(w, &note->database);
			break;
		case QDB_NOTE_PARTING:
			walk_parting(w, &note->parting);
			break;
		case QDB_NOTE_POSITION:
			walk_commit(w, &note->position);
			break;
		case QDB_NOTE_READING:
			walk_reading(w, &note->reading);
			break;
		case QDB_NOTE_TURN:
			walk_turn(w, &note->turn);
			break;
		case QDB_NOTE_PROGRESS:
			walk_progress(w, &note->progress);
			break;
		case QDB_NOTE_STAND_IN:
			walk_stand_in(w, &note->stand_in);
			break;
		case QDB_NOTE_RECALL:
			walk_recall(w, &note->recall);
			break;
		case QDB_NOTE_VACANCY:
			walk_vacancy(w, &note->vacancy);
			break;
		case QDB_NOTE_SWITCH:
			walk_switch(w, &note->change);
			break;
		case QDB_NOTE_LEASE:
			qdb_walk_u64(w, &note->lease);
			break;
		default:
			w->bad = true;
	}
}

bool
qdb_note_encode(const QdbNote *note, uint8_t *buf, uint32_t *len)
{
	return qdb_encode(walk_note, note, buf, len);
}

bool
qdb_note_decode(const uint8_t *buf, uint32_t len, QdbNote *note)
{
	return qdb_decode(walk_note, buf, len, note, sizeof(*note));
}

const char *
qdb_take_string(QdbBytes *bytes)
{
	const uint8_t *start = bytes->data;
	const uint8_t *zero = bytes->length > 0 ? memchr(start, '\0', bytes->length) : NULL;

	if (zero == NULL)
		return NULL;
	bytes->data = zero + 1;
	bytes->length -= (uint32_t) (zero + 1 - start);
	return (const char *) start;
}

const char *
qdb_error_field(QdbBytes body, char code)
{
	const char *field;

	while ((field = qdb_take_string(&body)) != NULL && field[0] != '\0')
	{
		if (field[0] == code)
			return field + 1;
	}
	return "";
}

bool
qdb_error_is_fatal(QdbBytes body)
{
	const char *severity = qdb_error_field(body, 'V');

	return strcmp(severity, "FATAL") == 0 || strcmp(severity, "PANIC") == 0;
}

const char *
qdb_pin_text(uint16_t pins)
{
	return (pins & QDB_PIN_LOCK) ? "an advisory lock" :
		(pins & QDB_PIN_TEMPORARY) ? "temporary objects" :
		(pins & QDB_PIN_CURSOR) ? "a cursor WITH HOLD" :
		(pins & QDB_PIN_LISTEN) ? "an active LISTEN" :
		(pins & QDB_PIN_LIBRARY) ? "loaded a library with LOAD" :
		(pins & QDB_PIN_UNLOGGED) ? "used an unlogged table or sequence" :
		(pins & QDB_PIN_SEED) ? "set a random seed" :
		(pins & QDB_PIN_EXTENSION) ? "called a function that can keep state in the server's memory" :
		(pins & QDB_PIN_SLOT) ? "a temporary replication slot" :
		(pins & QDB_PIN_ORIGIN) ? "a replication origin" :
		(pins & QDB_PIN_BACKUP) ? "a backup in progress" :
		"more prepared statements or settings than the router can store";
}
