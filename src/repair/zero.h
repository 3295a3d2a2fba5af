/*-------------------------------------------------------------------------
 *
 * zero.h
 *		Make the read of a page of zeros fail if the page has lost its contents.
 *
 * The reader (zero_read.c) puts a question into shared memory, and waits while the coordinator asks the other members
 * (zero_ask.c).  core/repair/zero_page.h decides.  A page that is lost gets an invalid header in memory, so that it is
 * reported and repaired like any other damaged page.
 *
 * Accepted pages are remembered until their file is next written, because that write may be of their first contents.
 * If no current member has confirmed them, the coordinator goes on asking while no reader waits.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_REPAIR_ZERO_H
#define QDB_REPAIR_ZERO_H

#include "repair/repair.h"

#include "core/repair/zero_page.h"

/* One question is about the zero pages in an aligned group of blocks.  The answers must fit a member's queues. */
#define QDB_ZERO_GROUP		8
#define QDB_ZERO_MEMORY		4096

StaticAssertDecl(RELSEG_SIZE % QDB_ZERO_GROUP == 0, "a group lies in one file");

/* Some pages of a group.  A set of pages has a bit for each block of the group. */
typedef struct QdbZeroPages
{
	QdbPageId	first;			/* of the group */
	XLogRecPtr	position;		/* the file should have had every change up to here */
	uint8		pages;
} QdbZeroPages;

typedef struct QdbZeroQuestion
{
	uint64		serial;
	int64		began_us;		/* 0 if there is no question */
	QdbZeroPages about;
	bool		is_answered;
	uint8		settled;
	QdbZeroAnswers answers[QDB_ZERO_GROUP];
} QdbZeroQuestion;

/* A group in one state of its file. */
typedef struct QdbZeroKey
{
	uint64		device;
	uint64		inode;
	uint64		group;
	int64		changed_ns;
} QdbZeroKey;

typedef struct QdbZeroMemory
{
	QdbZeroKey	key;
	uint8		accepted;
	QdbZeroPages unsettled;
} QdbZeroMemory;

typedef struct QdbSharedZero
{
	slock_t		mutex;
	bool		is_stalled;		/* the coordinator has let a reader wait, and has not run since */
	bool		has_unsettled;
	uint64		last_serial;
	QdbZeroQuestion question;
	QdbZeroMemory memory[QDB_ZERO_MEMORY];
} QdbSharedZero;

/* A segment of a main fork that the server has open. */
typedef struct QdbOpenSegment
{
	int			fd;
	QdbPageId	first;
	char		path[MAXPGPATH];	/* of the fork's first segment */
} QdbOpenSegment;

static inline bool
qdb_has_page(uint8 pages, int i)
{
	return (pages & (1 << i)) != 0;
}

/* ---- zero_read.c ---- */
extern QdbSharedZero *qdb_shared_zero;
extern void qdb_install_zero_check(void);
extern void qdb_attach_zero_check(void);

/* ---- zero_evidence.c: these are safe in a critical section ---- */
extern bool qdb_identify_segment(int fd, QdbOpenSegment *segment);
extern bool qdb_block_is_blank(const QdbOpenSegment *segment, BlockNumber block);
extern bool qdb_block_is_all_visible(const QdbOpenSegment *segment, BlockNumber block);
extern XLogRecPtr qdb_neighbor_lsn(const QdbOpenSegment *segment, BlockNumber block);

/* ---- zero_ask.c ---- */
extern void qdb_zero_questions_tick(void);
extern bool qdb_take_zero_answer(const QdbPageMail *mail);

#endif							/* QDB_REPAIR_ZERO_H */
