/*-------------------------------------------------------------------------
 *
 * suspects.c
 *		Follow each suspect page until it is repaired or cleared.
 *
 * A suspect is "fresh" at first.  If it is damaged and cannot be repaired in time, it becomes
 * "unrepaired", and is tried again at longer intervals.
 *
 * Process: quantadb pages.
 *
 *-------------------------------------------------------------------------
 */
#include "repair/lengths.h"

#include <sys/stat.h>

#include "access/transam.h"
#include "access/xlog.h"
#include "miscadmin.h"
#include "port/pg_bitutils.h"
#include "storage/checksum.h"
#include "utils/memutils.h"

#include "base/datadir/damage.h"
#include "base/datadir/file.h"
#include "net/ask.h"

#define MAX_SUSPECTS	2048
#define MAX_ACTIVE		8		/* so that the answers fit the queues */
#define MAX_FAILED_WRITES	3
#define SECOND_COPY_US	(QDB_REPAIR_US / 6)
#define MIN_RETRY_US	10000
#define MAX_RETRY_US	INT64CONST(5000000)

typedef struct Suspect
{
	QdbPageId	page;
	QdbSuspicion suspicion;
	QdbFileUse	use;
	bool		was_measured;
	bool		was_missed;		/* a process has found no file */
	bool		is_announced;	/* as damage */
	bool		is_kept;
	uint32		kept_crc;
	uint32		blamed;			/* the members whose old copy has been reported */
	int			failed_writes;
	char		unrepaired[QDB_REASON_SIZE];	/* the reason; empty if fresh */
	int64		began_us;		/* 0 while it waits for its turn */
	int64		retry_us;
	bool		has_news;
	Oid			relation;		/* if the catalog has named it */
	bool		is_busy;		/* sessions must pause, or they keep it pinned */

	/* The current attempt. */
	uint64		serial;
	QdbStoredPage stored;
	TransactionId next_xid;
	QdbPageCase facts;
	uint32		unusable;		/* a bit for each member that has said so */
	uint32		sources;		/* and for each that has sent a copy */
	uint32		holders;		/* of the version in "copy" */
	int64		first_copy_us;
	PGAlignedBlock copy;		/* zeros if there is none */
} Suspect;

static List *suspects = NIL;
static bool has_overflowed = false;
static void (*on_undecided) (const QdbPageId *page) = NULL;

/* The watcher learns of each suspect that is dropped without a verdict. */
void
qdb_watch_undecided(void (*watcher) (const QdbPageId *page))
{
	on_undecided = watcher;
}

static void
leave_undecided(const QdbPageId *page)
{
	if (on_undecided != NULL)
		on_undecided(page);
}

static bool
is_fresh(const Suspect *suspect)
{
	return suspect->unrepaired[0] == '\0';
}

/* Returns false if the page needs no repair, or is about to be overwritten. */
static bool
begin_attempt(Suspect *suspect)
{
	static uint64 last_serial = 0;
	uint64		now = qdb_unix_us();
	QdbPageState state;
	QdbPagePosition own;

	qdb_read_stored_page(&suspect->page, &suspect->stored);
	state = suspect->stored.state;
	if (state == QDB_STORED_SOUND || (qdb_is_map_page(&suspect->page) && !qdb_page_is_damaged(state)))
		return false;
	own = qdb_page_position();
	suspect->serial = last_serial = Max(last_serial + 1, now);
	suspect->next_xid = ReadNextTransactionId();
	suspect->facts = (QdbPageCase) {state, qdb_page_has_header(suspect->stored.bytes.data), own.timeline, own.begun};
	if (suspect->facts.had_contents && PageGetLSN(suspect->stored.bytes.data) <= own.begun)
		suspect->facts.own_lsn = PageGetLSN(suspect->stored.bytes.data);
	suspect->unusable = suspect->sources = suspect->holders = 0;
	memset(&suspect->copy, 0, BLCKSZ);
	return qdb_page_is_unchanged(&suspect->page, &suspect->stored);
}

void
qdb_suspect_page(const QdbPageId *page, QdbSuspicion suspicion)
{
	Suspect		suspect = {*page, suspicion, QDB_FILE_UNASKED, suspicion == QDB_SUSPECT_LOST};
	MemoryContext caller;
	ListCell   *cell;

	foreach(cell, suspects)
	{
		Suspect    *known = lfirst(cell);

		if (qdb_page_id_compare(&known->page, page) == 0)
		{
			known->suspicion = Max(known->suspicion, suspicion);
			known->was_measured |= suspect.was_measured;
			return;
		}
	}
	if (list_length(suspects) == MAX_SUSPECTS)
	{
		has_overflowed = true;
		leave_undecided(page);
	}
	else if (begin_attempt(&suspect))
	{
		suspect.was_missed = suspicion == QDB_SUSPECT_REPORTED && suspect.stored.state == QDB_STORED_NO_FILE;
		caller = MemoryContextSwitchTo(TopMemoryContext);
		suspects = lappend(suspects, memcpy(palloc(sizeof(suspect)), &suspect, sizeof(suspect)));
		MemoryContextSwitchTo(caller);
	}
}

/* Checks some pages and advances *next.  Returns false at the end of the fork. */
bool
qdb_check_pages(QdbPageId *next, QdbSuspicion suspicion)
{
	int			count = Min(QDB_CHECK_BLOCKS, RELSEG_SIZE - next->block % RELSEG_SIZE);
	QdbPageState states[QDB_CHECK_BLOCKS];
	char	   *bytes;
	ssize_t		n = qdb_read_pages(next, count, suspicion == QDB_SUSPECT_SCRUBBED, &bytes);
	struct stat file;

	/* After a failed read, each page is tried separately. */
	int64		length = n >= 0 || stat(qdb_page_path(next), &file) != 0 ? n :
		file.st_size - (int64) (next->block % RELSEG_SIZE) * BLCKSZ;
	int			present = (int) Min(count, length / BLCKSZ);

	for (int i = 0; i < present; i++)
		states[i] = n < 0 ? QDB_STORED_UNREADABLE : qdb_judge_page(bytes + i * BLCKSZ, next->block + i);
	for (int i = 0; i < present; i++, next->block++)
	{
		if (states[i] != QDB_STORED_SOUND)
			qdb_suspect_page(next, suspicion);
	}

	/* The fork may be longer on the other members. */
	if (present < count)
		qdb_suspect_page(next, suspicion);
	return present == count;
}

/* A missing page can belong to a database that is being dropped, whose members discard their buffers unwritten. */
static void
blame(Suspect *suspect, uint32 peers)
{
	if (!qdb_page_is_damaged(suspect->facts.state))
		return;
	for (int i = 0; i < QDB_MAX_MEMBERS; i++)
	{
		if ((peers & ~suspect->blamed & (1U << i)) != 0)
			qdb_damage_found(QDB_DAMAGE_TABLE,
							 psprintf("%s has an outdated version of %s",
									  qdb_member_label(qdb_shared_repair->members[i]),
									  qdb_describe_page(&suspect->page)));
	}
	suspect->blamed |= peers;
}

static bool
only_lsn_is_damaged(const Suspect *suspect)
{
	PGAlignedBlock page = suspect->stored.bytes;

	PageSetLSN(page.data, suspect->facts.copy_lsn);
	return qdb_judge_page(page.data, suspect->page.block) == QDB_STORED_SOUND;
}

static void
hold_copy(Suspect *suspect, const QdbPageMail *mail)
{
	QdbPageCase *facts = &suspect->facts;

	memcpy(suspect->copy.data, mail->message.bytes, BLCKSZ);
	((PageHeader) &suspect->copy)->pd_checksum = pg_checksum_page(suspect->copy.data, suspect->page.block);
	suspect->holders = mail->peers;
	facts->has_copy = true;
	facts->copy_lsn = PageGetLSN(suspect->copy.data);
	facts->answered_at = Max(facts->answered_at, mail->message.position);
	if (facts->had_contents && only_lsn_is_damaged(suspect))
		facts->own_lsn = facts->copy_lsn;
}

static void
take_copy(Suspect *suspect, const QdbPageMail *mail)
{
	PGAlignedBlock page;

	memcpy(page.data, mail->message.bytes, BLCKSZ);
	suspect->sources |= mail->peers;
	switch (qdb_rank_copy(&suspect->facts, PageGetLSN(page.data)))
	{
		case QDB_COPY_FIRST:
			suspect->first_copy_us = qdb_now_us();
			hold_copy(suspect, mail);
			break;
		case QDB_COPY_NEWER:
			blame(suspect, suspect->holders & ~mail->peers);
			hold_copy(suspect, mail);
			break;
		case QDB_COPY_SAME:
			suspect->holders |= mail->peers;
			break;
		case QDB_COPY_OLDER:
			blame(suspect, mail->peers);
			break;
		case QDB_COPY_UNRELATED:
			break;
	}
	suspect->facts.is_confirmed = pg_popcount32(suspect->holders) > 1;
}

void
qdb_take_page_answer(const QdbPageMail *mail)
{
	const QdbPageMessage *answer = &mail->message;
	ListCell   *cell;

	foreach(cell, suspects)
	{
		Suspect    *suspect = lfirst(cell);
		QdbPageCase *facts = &suspect->facts;

		if (answer->serial != suspect->serial || qdb_page_id_compare(&answer->page, &suspect->page) != 0 ||
			answer->kind == QDB_PAGE_NOT_YET)
			continue;
		suspect->has_news = true;
		if (!facts->has_copy)
			facts->answered_at = Max(facts->answered_at, answer->position);
		facts->may_continue |= answer->kind == QDB_PAGE_ZERO;
		facts->needs_file |= answer->kind == QDB_PAGE_EMPTY_FILE && suspect->was_missed;
		if (answer->kind == QDB_PAGE_UNUSABLE)
			suspect->unusable |= mail->peers;
		else if (answer->kind != QDB_PAGE_COPY)
			facts->empty |= mail->peers;
		else
			take_copy(suspect, mail);
	}
}

static void
announce(Suspect *suspect)
{
	if (!suspect->is_announced)
		qdb_damage_found(QDB_DAMAGE_PAGE, qdb_describe_page(&suspect->page));
	suspect->is_announced = true;
}

/* Notes why a page has to wait.  Like the following functions, returns whether it remains a suspect. */
static bool
postpone(Suspect *suspect, const char *why, bool can_end_soon)
{
	if (is_fresh(suspect) && can_end_soon && qdb_now_us() - suspect->began_us < QDB_REPAIR_US)
		return true;
	if (!qdb_page_is_damaged(suspect->facts.state) && !suspect->is_announced &&
		(!suspect->facts.has_copy || suspect->facts.use == QDB_FILE_UNASKED))
	{
		pg_atomic_fetch_add_u64(&qdb_shared_repair->uncompared, 1);
		leave_undecided(&suspect->page);
		return false;
	}
	announce(suspect);
	if (strcmp(suspect->unrepaired, why) != 0)
		ereport(WARNING, (errmsg("[storage] could not repair %s yet: %s", qdb_describe_page(&suspect->page), why)));
	strlcpy(suspect->unrepaired, why, sizeof(suspect->unrepaired));
	return true;
}

static bool
ask(Suspect *suspect, const QdbPagePosition *own, bool is_due)
{
	const QdbPageCase *facts = &suspect->facts;
	QdbPageMail mail = {
		qdb_shared_repair->reachable,
		{QDB_PAGE_REQUEST, suspect->serial, suspect->page, facts->timeline, facts->found_at}
	};

	if (is_due && mail.peers != 0)
	{
		/* The standbys have to replay up to here. */
		if (own->is_primary)
			XLogFlush(facts->found_at);
		qdb_send_page_mail(&mail, qdb_send_request);
	}

	/* That wait is short, and ends by itself. */
	if (facts->awaits_second)
	{
		suspect->has_news = true;
		return true;
	}
	return postpone(suspect, qdb_copy_is_outdated(facts) ? "the only copy is older than the damaged page" :
					"no reachable member has a good, current copy",
					(mail.peers & ~(suspect->unusable | facts->empty)) != 0);
}

/* Returns false if the damaged page may have something that its replacement lacks, and could not be saved. */
static bool
keep_damaged_page(Suspect *suspect)
{
	const char *bytes = suspect->stored.bytes.data;
	uint32		crc = qdb_crc32c(0, bytes, BLCKSZ);
	bool		is_spare = qdb_is_map_page(&suspect->page) ||
		(qdb_copy_is_vouched_for(&suspect->facts) && suspect->facts.copy_lsn >= suspect->facts.own_lsn);

	if (suspect->stored.state != QDB_STORED_INVALID || (suspect->is_kept && suspect->kept_crc == crc))
		return true;
	suspect->kept_crc = crc;
	suspect->is_kept = qdb_keep_page(is_spare ? QDB_SPARE_PREFIX : "page", &suspect->page, bytes) || is_spare;
	return suspect->is_kept;
}

static bool
write_page(Suspect *suspect)
{
	if (!keep_damaged_page(suspect))
		return postpone(suspect, "it could not be saved in " QDB_DAMAGED_DIR, false);

	/* Hint bits can reflect commits up to here.  On a standby, this raises the minimum recovery point (I26). */
	if (suspect->facts.answered_at != InvalidXLogRecPtr)
		XLogFlush(suspect->facts.answered_at);
	switch (qdb_replace_page(&suspect->page, &suspect->stored, suspect->copy.data))
	{
		case QDB_REPLACE_CHANGED:
			return begin_attempt(suspect);
		case QDB_REPLACE_BUSY:
			suspect->is_busy = true;
			return postpone(suspect, "the page is in use", true);
		case QDB_REPLACE_FAILED:
			if (errno == EIO && ++suspect->failed_writes == MAX_FAILED_WRITES)
			{
				qdb_request_clone_for_damage(psprintf("%s cannot be written", qdb_describe_page(&suspect->page)));
				errno = EIO;
			}
			return postpone(suspect, psprintf("could not write the page: %m"), false) && begin_attempt(suspect);
		case QDB_REPLACE_DONE:
			break;
	}
	announce(suspect);
	return false;
}

static bool
create_file(Suspect *suspect)
{
	char	   *path = qdb_page_path(&suspect->page);

	if (!qdb_create_file(path))
		return postpone(suspect, psprintf("could not create the file: %m"), false);
	announce(suspect);
	return false;
}

static bool
awaits_second_copy(const Suspect *suspect)
{
	return suspect->facts.has_copy && qdb_now_us() - suspect->first_copy_us < SECOND_COPY_US &&
		(qdb_shared_repair->reachable & ~(suspect->sources | suspect->unusable | suspect->facts.empty)) != 0;
}

static bool
ask_catalog(Suspect *suspect)
{
	qdb_ask_about_file(suspect->serial, &suspect->page.relation);
	suspect->has_news = true;
	return true;
}

/* The wait for the catalog does not count against the time for the repair. */
static void
take_catalog_answer(const QdbFileQuestion *answer)
{
	ListCell   *cell;

	foreach(cell, suspects)
	{
		Suspect    *suspect = lfirst(cell);

		if (suspect->serial != answer->serial)
			continue;
		suspect->use = answer->use;
		suspect->relation = answer->relation;
		suspect->began_us = suspect->retry_us = 0;
	}
}

/* A process that has read a page of zeros needs its file. */
static QdbFileUse
use_of(const Suspect *suspect)
{
	return suspect->suspicion == QDB_SUSPECT_REPORTED && suspect->facts.state == QDB_STORED_ZERO ?
		QDB_FILE_NEEDED : suspect->use;
}

static bool
advance(Suspect *suspect, bool is_due)
{
	/* In this order, so that an unchanged page is unchanged up to that position. */
	QdbPagePosition own = qdb_page_position();

	if (!qdb_page_is_unchanged(&suspect->page, &suspect->stored))
		return begin_attempt(suspect);
	if (qdb_is_map_page(&suspect->page))
		return write_page(suspect);
	suspect->facts.awaits_second = awaits_second_copy(suspect);
	suspect->facts.zeros_were_read =
		suspect->suspicion == QDB_SUSPECT_REPORTED && suspect->facts.state == QDB_STORED_ZERO;
	suspect->facts.keeps_sessions_out = suspect->suspicion == QDB_SUSPECT_LOST && qdb_shared_repair->unexplained != 0;
	suspect->facts.use = use_of(suspect);
	suspect->facts.was_measured = suspect->was_measured;
	suspect->facts.is_alone = qdb_shared_repair->reachable == 0;
	switch (qdb_next_repair_step(&suspect->facts, &own, qdb_shared_repair->peers))
	{
		case QDB_REPAIR_AWAIT_PRIMARY:
			return postpone(suspect, "this node is not following a primary", true);
		case QDB_REPAIR_START_OVER:
			return postpone(suspect, "the copy has a different version", true) && begin_attempt(suspect);
		case QDB_REPAIR_ASK:
			return ask(suspect, &own, is_due);
		case QDB_REPAIR_ASK_CATALOG:
			return ask_catalog(suspect);
		case QDB_REPAIR_AWAIT_REPLAY:

			/* A later round would get an answer from an even later position. */
			if (suspect->facts.keeps_sessions_out && !suspect->facts.has_copy)
				return true;
			return postpone(suspect, "replay has not reached the position of the copy", true);
		case QDB_REPAIR_WRITE_COPY:
			if (own.is_primary && qdb_page_has_running_writer(suspect->copy.data, suspect->next_xid))
				return postpone(suspect, "a transaction that changed the page is still running", true);
			if (own.is_primary &&
				qdb_vacuum_may_need_page(suspect->copy.data, suspect->stored.bytes.data,
										 suspect->page.relation.database, suspect->relation))
				return suspect->use == QDB_FILE_UNASKED ? ask_catalog(suspect) :
					postpone(suspect, "a VACUUM that may depend on the page is still running", true);
			return write_page(suspect);
		case QDB_REPAIR_WRITE_ZEROS:
			return write_page(suspect);
		case QDB_REPAIR_CLONE:

			/* A relation that is being dropped or truncated looks the same for a moment. */
			if (is_fresh(suspect) && qdb_now_us() - suspect->began_us < QDB_REPAIR_US / 2)
				return begin_attempt(suspect);
			(void) postpone(suspect, "its file is missing or too short", false);
			if (suspect->page.relation.fork == MAIN_FORKNUM && qdb_shared->damage.clone_reason[0] == '\0')
				qdb_confirm_lost_block(&suspect->page);
			qdb_request_clone_for_damage(psprintf("%s is missing", qdb_describe_page(&suspect->page)));
			return true;
		case QDB_REPAIR_NEXT_BLOCK:
			suspect->page.block++;
			suspect->began_us = suspect->retry_us = 0;
			return begin_attempt(suspect);
		case QDB_REPAIR_CREATE_FILE:
			return create_file(suspect);
		case QDB_REPAIR_GIVE_UP:
			leave_undecided(&suspect->page);
			break;
		case QDB_REPAIR_DISMISS:
			break;
	}
	return false;
}

static void
publish(void)
{
	const char *why = NULL;
	bool		is_awaited = false;
	int			unrepaired = 0;
	ListCell   *cell;

	foreach(cell, suspects)
	{
		const Suspect *suspect = lfirst(cell);

		if (is_fresh(suspect) || suspect->is_busy)
			is_awaited |= suspect->suspicion == QDB_SUSPECT_REPORTED;
		if (!is_fresh(suspect) && unrepaired++ == 0)
		{
			why = psprintf("%s is damaged: %s", qdb_describe_page(&suspect->page), suspect->unrepaired);
			qdb_remember_unrepaired(&suspect->page);
		}
	}
	if (suspects == NIL)
		qdb_remember_unrepaired(NULL);
	if (unrepaired != 0 || qdb_shared_repair->unrepaired != 0)
		qdb_set_unrepaired(QDB_DAMAGE_PAGE, why != NULL ? why : qdb_why_file_is_short());
	SpinLockAcquire(&qdb_shared->mutex);
	qdb_shared_repair->unrepaired = unrepaired;
	if (!is_awaited)
		qdb_shared_repair->settled = qdb_shared_repair->taken;
	SpinLockRelease(&qdb_shared->mutex);
}

void
qdb_suspects_tick(void)
{
	int			repairing = 0;
	int			comparing = 0;
	int			retrying = 0;
	ListCell   *cell;

	foreach(cell, suspects)
	{
		Suspect    *suspect = lfirst(cell);
		int64		now = qdb_now_us();
		bool		is_due = now >= suspect->retry_us;
		int		   *active = qdb_page_is_damaged(suspect->facts.state) ? &repairing : &comparing;

		if (is_fresh(suspect) ? ++*active > MAX_ACTIVE : is_due && ++retrying > MAX_ACTIVE)
			continue;
		if (!is_due && !suspect->has_news && !suspect->is_busy)
			continue;
		if (suspect->began_us == 0)
			suspect->began_us = now;
		if (is_due)
			suspect->retry_us = now + Min(MIN_RETRY_US + (now - suspect->began_us) / 4, MAX_RETRY_US);
		suspect->has_news = suspect->is_busy = false;
		if (advance(suspect, is_due))
			continue;
		if (suspect->is_announced)
			qdb_damage_repaired(QDB_DAMAGE_PAGE, qdb_describe_page(&suspect->page));
		suspects = foreach_delete_current(suspects, cell);
		pfree(suspect);
		SetLatch(MyLatch);
	}
	qdb_catalog_tick(take_catalog_answer);
	publish();
	if (has_overflowed && suspects == NIL)
	{
		has_overflowed = false;
		qdb_request_scrub();
	}
}

bool
qdb_has_suspects(void)
{
	return suspects != NIL;
}

int
qdb_count_fresh_suspects(void)
{
	int			count = 0;
	ListCell   *cell;

	foreach(cell, suspects)
		count += is_fresh(lfirst(cell));
	return count;
}

/* Could a query take a suspect in this fork for a page without rows? */
bool
qdb_has_empty_suspect_in(const QdbPageId *first)
{
	ListCell   *cell;

	foreach(cell, suspects)
	{
		const Suspect *suspect = lfirst(cell);
		QdbPageId	fork = {suspect->page.relation, first->block};

		if (!qdb_page_is_damaged(suspect->facts.state) && qdb_page_id_compare(&fork, first) == 0)
			return true;
	}
	return false;
}
