/*-------------------------------------------------------------------------
 *
 * source.c
 *		Answer another member's request for a page.
 *
 * Process: quantadb pages.
 *
 *-------------------------------------------------------------------------
 */
#include "repair/repair.h"

#include "access/xlog.h"
#include "utils/memutils.h"

#define SEQUENCE_MAGIC	0x1717

/* Until the next checkpoint, nextval() advances such a page without WAL, so a standby would repeat values. */
static bool
is_active_sequence(Page page, const QdbPagePosition *own)
{
	return own->is_primary && PageGetLSN(page) > own->redo && PageGetSpecialSize(page) == MAXALIGN(sizeof(uint32)) &&
		*(uint32 *) PageGetSpecialPointer(page) == SEQUENCE_MAGIC;
}

/*
 * Nothing reads an init fork before a promotion, and no scrub can list a file that is gone.  So the question of
 * another member's scrub is the only hint.  Once is enough, or two members that lack it would keep asking each other.
 */
static void
miss_init_fork(const QdbPageId *page)
{
	static List *missed = NIL;
	MemoryContext caller;
	ListCell   *cell;
	QdbPageId	first = {page->relation, 0};

	foreach(cell, missed)
	{
		if (qdb_page_id_compare(lfirst(cell), &first) == 0)
			return;
	}
	caller = MemoryContextSwitchTo(TopMemoryContext);
	missed = lappend(missed, memcpy(palloc(sizeof(first)), &first, sizeof(first)));
	MemoryContextSwitchTo(caller);
	qdb_suspect_page(&first, QDB_SUSPECT_REPORTED);
}

static QdbPageMessageKind
fill_answer(QdbPageMessage *message)
{
	QdbPagePosition before = qdb_page_position();
	QdbPagePosition after;
	QdbStoredPage current;

	if (qdb_shared->damage.unrepaired[QDB_DAMAGE_TABLE][0] != '\0' || qdb_why_tables_are_wrong() != NULL)
		return QDB_PAGE_UNUSABLE;

	/* During a truncation, a file has pages that the WAL has already removed. */
	if (!qdb_can_serve_page(&before, message->timeline, message->position) || qdb_truncation_is_running())
		return QDB_PAGE_NOT_YET;
	qdb_read_current_page(&message->page, &current);
	after = qdb_page_position();
	if (after.timeline != before.timeline)
		return QDB_PAGE_NOT_YET;
	if (qdb_page_is_damaged(current.state))
	{
		qdb_suspect_page(&message->page, QDB_SUSPECT_SCRUBBED);
		return QDB_PAGE_UNUSABLE;
	}
	if (current.state == QDB_STORED_NO_FILE && message->page.relation.fork == INIT_FORKNUM)
		miss_init_fork(&message->page);

	/* For a repair, the other member has to replay up to here. */
	if (after.is_primary && message->position != QDB_ANY_POSITION)
		XLogFlush(after.begun);
	message->position = message->position == QDB_ANY_POSITION ? before.complete : after.begun;
	if (current.state == QDB_STORED_MISSING && message->page.block == 0)
		return QDB_PAGE_EMPTY_FILE;
	if (current.state != QDB_STORED_SOUND)
		return current.state == QDB_STORED_ZERO ? QDB_PAGE_ZERO : QDB_PAGE_EMPTY;
	if (!qdb_page_has_header(current.bytes.data) || is_active_sequence(current.bytes.data, &before))
		return QDB_PAGE_UNUSABLE;
	memcpy(message->bytes, current.bytes.data, BLCKSZ);
	return QDB_PAGE_COPY;
}

void
qdb_answer_page_request(QdbPageMail *mail)
{
	bool		wants_header = mail->message.position == QDB_ANY_POSITION;

	mail->message.kind = fill_answer(&mail->message);
	if (wants_header && mail->message.kind == QDB_PAGE_COPY)
		mail->message.kind = QDB_PAGE_HEADER;
	qdb_reply_to_page_mail(mail);
}
