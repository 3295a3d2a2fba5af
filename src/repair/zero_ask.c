/*-------------------------------------------------------------------------
 *
 * zero_ask.c
 *		Ask the other members about pages of zeros.
 *
 * The requests are those of a repair, but for any position, and an answer has only the page's header.  The coordinator
 * asks over its own connections, because the reader cannot open one, and parallel queries can have taken all slots.
 *
 * Process: coordinator.
 *
 *-------------------------------------------------------------------------
 */
#include "repair/zero.h"

#include "cluster/peers/relay.h"

/* Tells these requests from those of the worker, whose serials are times. */
#define SERIAL_MARK		(UINT64CONST(1) << 62)

#define REPEAT_US		10000
#define REVIEW_PAUSE_US INT64CONST(1000000)
#define CONNECT_US		INT64CONST(5000000) /* a standby admits sessions before that */

typedef struct Inquiry
{
	QdbZeroQuestion question;
	int64		repeat_us;
} Inquiry;

static Inquiry awaited;			/* by a reader */
static Inquiry review;			/* of pages that were accepted without a current answer */
static int	reviewed = 0;		/* its place in the memory */
static int64 next_review_us = 0;
static QdbZeroMembers members;
static TimeLineID timeline = 0;

static bool
is_open(const Inquiry *inquiry)
{
	return inquiry->question.began_us != 0 && !inquiry->question.is_answered;
}

/* A member gets a new chance when it connects, and all do after an election. */
static void
update_members(void)
{
	static uint32 was_reachable = 0;
	uint32		reachable = qdb_shared_repair->reachable;
	QdbPagePosition own = qdb_page_position();
	bool		is_connecting = !own.is_primary && qdb_co.now_us - qdb_co.started_us < CONNECT_US;

	if (own.timeline != 0 && own.timeline != timeline)
		members.silent = 0;
	members.silent &= ~(reachable & ~was_reachable);
	members.expected = is_connecting ? qdb_shared_repair->peers : reachable;
	was_reachable = reachable;
	timeline = own.timeline;
}

static void
send_requests(Inquiry *inquiry, uint8 pages)
{
	static QdbPageMail mail = {.message = {QDB_PAGE_REQUEST,.position = QDB_ANY_POSITION}};
	const QdbZeroQuestion *question = &inquiry->question;
	int64		now = qdb_now_us();

	if (now < inquiry->repeat_us || timeline == 0)
		return;
	inquiry->repeat_us = now + REPEAT_US + (now - question->began_us) / 4;
	mail.peers = qdb_shared_repair->reachable;
	mail.message.serial = question->serial | SERIAL_MARK;
	mail.message.timeline = timeline;
	mail.message.page = question->about.first;
	for (int i = 0; i < QDB_ZERO_GROUP; i++, mail.message.page.block++)
	{
		if (qdb_has_page(pages, i))
			qdb_send_page_mail(&mail, qdb_send_to_peer);
	}
}

/* Returns true if this has closed the question. */
static bool
advance(Inquiry *inquiry, QdbZeroMembers *asked)
{
	QdbZeroQuestion *question = &inquiry->question;
	int64		waited_us = qdb_now_us() - question->began_us;
	uint8		open = 0;

	if (!is_open(inquiry))
		return false;
	question->settled = 0;
	for (int i = 0; i < QDB_ZERO_GROUP; i++)
	{
		if (!qdb_has_page(question->about.pages, i))
			continue;
		open |= qdb_awaits_zero_answer(&question->answers[i], asked, waited_us) << i;
		question->settled |= qdb_zero_page_is_settled(&question->answers[i], asked->expected) << i;
	}
	send_requests(inquiry, open);
	question->is_answered = open == 0;
	return question->is_answered;
}

static void
serve_reader(void)
{
	QdbSharedZero *shared = qdb_shared_zero;

	SpinLockAcquire(&shared->mutex);
	shared->is_stalled = false;
	if (shared->question.serial != awaited.question.serial)
		awaited = (Inquiry) {shared->question};
	SpinLockRelease(&shared->mutex);
	if (!advance(&awaited, &members))
		return;
	SpinLockAcquire(&shared->mutex);
	if (shared->question.serial == awaited.question.serial && shared->question.began_us != 0)
		shared->question = awaited.question;
	SpinLockRelease(&shared->mutex);
}

static void
begin_review(void)
{
	QdbSharedZero *shared = qdb_shared_zero;

	SpinLockAcquire(&shared->mutex);
	shared->has_unsettled = false;
	SpinLockRelease(&shared->mutex);
	for (int i = 0; i < QDB_ZERO_MEMORY; i++)
	{
		reviewed = (reviewed + 1) % QDB_ZERO_MEMORY;
		if (shared->memory[reviewed].unsettled.pages == 0)
			continue;
		review = (Inquiry) {{.began_us = qdb_now_us()}};
		SpinLockAcquire(&shared->mutex);
		shared->has_unsettled = true;
		review.question.serial = ++shared->last_serial;
		review.question.about = shared->memory[reviewed].unsettled;
		SpinLockRelease(&shared->mutex);
		return;
	}
}

/* The repair checks a report again, and also removes the zeros from their buffer. */
static void
end_review(void)
{
	const QdbZeroQuestion *question = &review.question;
	QdbZeroMemory *memory = &qdb_shared_zero->memory[reviewed];
	QdbPageId	page = question->about.first;
	uint8		lost = 0;

	for (int i = 0; i < QDB_ZERO_GROUP; i++, page.block++)
	{
		if (!question->answers[i].has_copy)
			continue;
		lost |= 1 << i;
		(void) qdb_report_page(&page);
	}
	SpinLockAcquire(&qdb_shared_zero->mutex);
	if (qdb_page_id_compare(&memory->unsettled.first, &question->about.first) == 0 &&
		memory->unsettled.position == question->about.position)
	{
		memory->accepted &= ~lost;
		memory->unsettled.pages &= ~question->settled;
	}
	SpinLockRelease(&qdb_shared_zero->mutex);
	if (question->settled != question->about.pages)
		next_review_us = qdb_now_us() + REVIEW_PAUSE_US;
	else
		qdb_wake_coordinator();
}

/* A review also waits for silent members, and so finds out when they answer again. */
static void
continue_review(void)
{
	QdbZeroMembers asked = {.expected = members.expected,.behind = members.expected};

	if (!is_open(&review) && !is_open(&awaited) && qdb_shared_zero->has_unsettled && timeline != 0 &&
		qdb_shared_repair->reachable != 0 && qdb_now_us() >= next_review_us)
		begin_review();
	if (advance(&review, &asked))
		end_review();
}

void
qdb_zero_questions_tick(void)
{
	if (!qdb_shared_zero->has_unsettled && !qdb_shared_zero->is_stalled && qdb_shared_zero->question.began_us == 0)
		return;
	update_members();
	serve_reader();
	continue_review();
}

/* Returns false if the message is meant for the worker. */
bool
qdb_take_zero_answer(const QdbPageMail *mail)
{
	const QdbPageMessage *answer = &mail->message;
	uint64		serial = answer->serial & ~SERIAL_MARK;
	QdbZeroQuestion *question = serial == review.question.serial ? &review.question : &awaited.question;
	uint32		i = answer->page.block - question->about.first.block;
	PGAlignedBlock page;

	if (answer->kind == QDB_PAGE_REQUEST || serial == answer->serial)
		return false;
	if (answer->kind != QDB_PAGE_NOT_YET)
		members.silent &= ~mail->peers;
	if (serial != question->serial || i >= QDB_ZERO_GROUP)
		return true;
	if (answer->position >= question->about.position)
		members.behind &= ~mail->peers;
	memcpy(page.data, answer->bytes, QDB_PAGE_HEADER_BYTES);
	qdb_add_zero_answer(&question->answers[i], question->about.position, mail->peers, answer, PageGetLSN(page.data),
						qdb_now_us() - question->began_us);
	qdb_wake_coordinator();
	return true;
}
