/*-------------------------------------------------------------------------
 *
 * zero_read.c
 *		Judge the pages of zeros that a process has just read.
 *
 * The process can be in a critical section, and hold locks on other pages.  It therefore only sleeps, for a limited
 * time, and what it waits for needs no lock of this server.
 *
 * Process: any that reads relations, except startup, which reads such pages by design.
 *
 *-------------------------------------------------------------------------
 */
#include "repair/zero.h"

#include <sys/stat.h>

#include "access/xlog.h"
#include "access/xlogrecovery.h"
#include "common/hashfn.h"
#include "miscadmin.h"
#include "storage/proc.h"
#include "storage/shmem.h"

#include "replay/replay.h"
#include "server/reads.h"

#define STALL_US		(QDB_ZERO_SILENCE_US + 1000000)
#define MIN_POLL_US		100
#define MAX_POLL_US		5000
#define CLOCK_TICK_NS	10000000	/* of the times of files */

QdbSharedZero *qdb_shared_zero = NULL;

static bool
make_key(int fd, off_t offset, QdbZeroKey *key)
{
	struct stat file;
	int64		now_ns = qdb_unix_us() * 1000;

	if (fstat(fd, &file) != 0)
		return false;
	*key = (QdbZeroKey) {file.st_dev, file.st_ino, offset / BLCKSZ / QDB_ZERO_GROUP,
	file.st_ctim.tv_sec * INT64CONST(1000000000) + file.st_ctim.tv_nsec};

	/* The next write could leave the time as it is, so such a key must never match. */
	if (key->changed_ns <= now_ns && now_ns - key->changed_ns < CLOCK_TICK_NS)
		key->changed_ns = -now_ns;
	return true;
}

static QdbZeroMemory *
memory_of(const QdbZeroKey *key)
{
	return &qdb_shared_zero->memory[(murmurhash32((uint32) key->inode) + key->group) % QDB_ZERO_MEMORY];
}

static uint8
recall(const QdbZeroKey *key)
{
	const QdbZeroMemory *memory = memory_of(key);
	uint8		accepted;

	SpinLockAcquire(&qdb_shared_zero->mutex);
	accepted = memcmp(&memory->key, key, sizeof(*key)) == 0 ? memory->accepted : 0;
	SpinLockRelease(&qdb_shared_zero->mutex);
	return accepted;
}

static void
remember(const QdbZeroKey *key, const QdbZeroQuestion *question, uint8 lost)
{
	QdbZeroMemory *memory = memory_of(key);

	SpinLockAcquire(&qdb_shared_zero->mutex);
	if (memcmp(&memory->key, key, sizeof(*key)) != 0)
		*memory = (QdbZeroMemory) {*key, 0, question->about};
	memory->accepted = (memory->accepted | question->about.pages) & ~lost;
	memory->unsettled.pages = (memory->unsettled.pages | question->about.pages) & ~question->settled;
	qdb_shared_zero->has_unsettled |= memory->unsettled.pages != 0;
	SpinLockRelease(&qdb_shared_zero->mutex);
}

/* Posts the question when it is this process's turn.  Returns true when the wait is over. */
static bool
poll_question(QdbZeroQuestion *own)
{
	QdbSharedZero *shared = qdb_shared_zero;
	QdbZeroQuestion *posted = &shared->question;
	int64		now = qdb_now_us();
	bool		is_over;

	SpinLockAcquire(&shared->mutex);
	if (posted->began_us != 0 && now - posted->began_us > STALL_US)
	{
		shared->is_stalled = !posted->is_answered;
		posted->began_us = 0;
	}
	if (posted->serial == own->serial && posted->is_answered)
	{
		*own = *posted;
		posted->began_us = 0;
	}
	else if (posted->began_us == 0 && !shared->is_stalled)
	{
		own->serial = ++shared->last_serial;
		own->began_us = now;
		*posted = *own;
	}
	is_over = own->is_answered || shared->is_stalled;
	SpinLockRelease(&shared->mutex);
	return is_over;
}

/* A wait on the latch would swallow a wakeup that is meant for the caller. */
static void
ask(QdbZeroQuestion *question)
{
	for (long us = MIN_POLL_US; !poll_question(question); us = Min(us + us / 4, MAX_POLL_US))
	{
		if (question->serial != 0)
			qdb_wake_coordinator();
		pg_usleep(us);
	}
}

/* A page is written only after its WAL has been flushed, and so is a file truncated. */
static XLogRecPtr
own_position(void)
{
	return RecoveryInProgress() ? GetXLogReplayRecPtr(NULL) : GetFlushRecPtr(NULL);
}

static bool
is_lost(const QdbOpenSegment *segment, BlockNumber block, const QdbZeroAnswers *answers)
{
	QdbZeroEvidence evidence = {
		qdb_block_is_all_visible(segment, block),
		answers->old_copies != 0 ? qdb_neighbor_lsn(segment, block) : InvalidXLogRecPtr
	};

	return qdb_zero_page_is_lost(answers, &evidence);
}

/* Replay itself has added these.  A question about them would also keep it waiting for the reader's buffer. */
static uint8
pages_awaiting_replay(const QdbPageId *first)
{
	RelFileLocator locator = {first->relation.tablespace, first->relation.database, first->relation.relation};
	uint8		pages = 0;

	for (int i = 0; i < QDB_ZERO_GROUP; i++)
		pages |= qdb_block_awaits_replay(locator, first->block + i) << i;
	return pages;
}

/* Returns those of the pages that are lost.  The others of their group are judged too, for the next read. */
static uint8
judge_group(int fd, off_t offset, uint8 pages)
{
	QdbZeroQuestion question = {0};
	QdbZeroPages *about = &question.about;
	QdbOpenSegment segment;
	QdbZeroKey	key;
	uint8		added;
	uint8		lost = 0;

	if (!make_key(fd, offset, &key) || (pages & ~recall(&key)) == 0 || !qdb_identify_segment(fd, &segment))
		return 0;
	*about = (QdbZeroPages) {segment.first, own_position(), pages};
	about->first.block += key.group * QDB_ZERO_GROUP;
	added = pages_awaiting_replay(&about->first);
	if ((about->pages &= ~added) == 0)
		return 0;
	for (int i = 0; i < QDB_ZERO_GROUP; i++)
	{
		if (!qdb_has_page(pages | added, i) && qdb_block_is_blank(&segment, about->first.block + i))
			about->pages |= 1 << i;
	}
	ask(&question);
	for (int i = 0; i < QDB_ZERO_GROUP; i++)
	{
		QdbPageId	page = {about->first.relation, about->first.block + i};

		if (!qdb_has_page(about->pages, i) || !is_lost(&segment, page.block, &question.answers[i]))
			continue;
		lost |= 1 << i;

		/* If a function catches the error, there is no message for detect.c. */
		if (qdb_has_page(pages, i) && qdb_block_is_blank(&segment, page.block))
			(void) qdb_report_page(&page);
	}
	remember(&key, &question, lost);
	return lost & pages;
}

static void
check_pages(int fd, off_t offset, char *bytes, int count)
{
	if (qdb_shared_zero == NULL || qdb_shared_repair->peers == 0 || !qdb_shared->member || MyProc == NULL ||
		AmStartupProcess())
		return;

	/* "first" is where a group begins, counted from the first page that was read. */
	for (int first = -(int) (offset / BLCKSZ % QDB_ZERO_GROUP); first < count; first += QDB_ZERO_GROUP)
	{
		uint8		blank = 0;
		uint8		lost;

		for (int i = Max(first, 0); i < Min(first + QDB_ZERO_GROUP, count); i++)
			blank |= PageIsNew(bytes + i * BLCKSZ) << (i - first);
		lost = blank != 0 ? judge_group(fd, offset + (off_t) first * BLCKSZ, blank) : 0;

		/* No setting but zero_damaged_pages admits a page that has no header and is not all zeros. */
		for (int i = 0; i < QDB_ZERO_GROUP; i++)
		{
			if (qdb_has_page(lost, i))
				((PageHeader) (bytes + (first + i) * BLCKSZ))->pd_flags = PG_UINT16_MAX;
		}
	}
}

void
qdb_install_zero_check(void)
{
	qdb_wrap_page_reads(check_pages);
}

void
qdb_attach_zero_check(void)
{
	bool		found;

	qdb_shared_zero = ShmemInitStruct("quantadb zero pages", sizeof(QdbSharedZero), &found);
	if (found)
		return;
	memset(qdb_shared_zero, 0, sizeof(QdbSharedZero));
	SpinLockInit(&qdb_shared_zero->mutex);

	/* An answer to an earlier boot must not match. */
	qdb_shared_zero->last_serial = qdb_unix_us();
}
