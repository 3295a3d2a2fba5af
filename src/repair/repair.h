/*-------------------------------------------------------------------------
 *
 * repair.h
 *		Find damaged pages, and replace them with those of another member.
 *
 * A process that fails to read a page reports it (detect.c), and so does the scrub (scrub.c).
 * The worker "quantadb pages" follows each suspect page until it is sound (suspects.c), and
 * answers the requests of other members (source.c, mail.c).  The coordinator starts the worker when
 * there is work (relay.c).  core/repair/page_repair.h explains why a copy
 * has the right version, and stored.c why it can be written.
 *
 * PostgreSQL reports no error for a file that has lost its end; see lengths.h for that.  Nor does it for a page
 * of zeros; see zero.h.
 *
 * The worker reads no catalog and takes no lock on a relation, so it works in every database,
 * even in one that refuses logins.  Another worker tells it which files are needed (catalog.h).
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_REPAIR_REPAIR_H
#define QDB_REPAIR_REPAIR_H

#include "net/service.h"

#include "common/relpath.h"
#include "storage/bufpage.h"

#include "cluster/part.h"
#include "core/repair/page_message.h"
#include "core/repair/page_repair.h"
#include "repair/catalog.h"

#define QDB_PAGE_REPORTS	64
#define QDB_CHECK_BLOCKS	32	/* in one read */

/* After this time, damage counts as unrepaired, and sessions no longer wait for it. */
#define QDB_REPAIR_US		INT64CONST(3000000)

StaticAssertDecl(QDB_PAGE_BYTES == BLCKSZ, "a message holds one page");
StaticAssertDecl(QDB_MAX_MEMBERS <= 32, "a set of peers has one bit for each slot of the mesh");

typedef struct QdbPageMail
{
	uint32		peers;			/* the recipients, or the sender */
	QdbPageMessage message;
	QdbRecipient reply_to;		/* if it was received */
} QdbPageMail;

/* The format of quantadb/scrub. */
typedef struct QdbScrubProgress
{
	int64		ended_unix_us;	/* the last complete pass; 0 if none */
	QdbPageId	next;
	QdbPageId	unrepaired;		/* the first such page, or zeros */
	uint32		in_pass;
	uint32		crc;
} QdbScrubProgress;

/* Protected by qdb_shared->mutex, except for the atomics. */
typedef struct QdbSharedRepair
{
	/* Any process adds reports; the worker takes and settles them. */
	QdbPageId	reports[QDB_PAGE_REPORTS];
	uint64		reported;
	uint64		taken;
	uint64		settled;

	bool		scrub_requested;
	bool		replaying_truncation;	/* startup */

	/* coordinator */
	uint32		peers;			/* the other members that store tables */
	uint64		members[QDB_MAX_MEMBERS];	/* in those slots */
	uint32		reachable;		/* those of them that can be asked */
	bool		has_no_worker_slot;
	bool		scrub_is_due;

	/* worker */
	Latch	   *latch;
	pid_t		pid;
	int			unrepaired;
	QdbScrubProgress progress;
	pg_atomic_uint64 scrubbed;
	pg_atomic_uint64 uncompared;

	/* lengths.h */
	XLogRecPtr	measured_redo;
	int64		next_check_us;
	bool		wants_lengths;
	bool		has_lost_blocks;
	bool		uses_start_check;	/* its result is newer than the file */
	uint32		unexplained;	/* relations with lost blocks that keep sessions out */
	QdbPageId	first_unexplained;
	uint64		accepted_losses;	/* no_copy.c */

	QdbCatalogBatch catalog;
} QdbSharedRepair;

typedef struct QdbStoredPage
{
	QdbPageState state;
	PGAlignedBlock bytes;		/* zeros if none could be read */
	uint32		cached_crc;		/* if the kernel has a sound version */
} QdbStoredPage;

/* Why a page is examined, from the weakest reason to the strongest. */
typedef enum QdbSuspicion
{
	QDB_SUSPECT_SCRUBBED,		/* the file may be the remainder of a crashed transaction */
	QDB_SUSPECT_LOST,			/* this member once had the block */
	QDB_SUSPECT_REPORTED		/* a process has failed to read the relation */
} QdbSuspicion;

/* The first page of each fork, sorted. */
typedef struct QdbForkList
{
	QdbPageId  *forks;
	size_t		count;
	size_t		capacity;
} QdbForkList;

typedef enum QdbReplaceResult
{
	QDB_REPLACE_DONE,
	QDB_REPLACE_CHANGED,
	QDB_REPLACE_BUSY,
	QDB_REPLACE_FAILED			/* see errno */
} QdbReplaceResult;

/* The free space map and the visibility map are correct when they are empty; see also frozen_bits.c. */
static inline bool
qdb_is_map_page(const QdbPageId *page)
{
	return page->relation.fork == FSM_FORKNUM || page->relation.fork == VISIBILITYMAP_FORKNUM;
}

/* ---- queues.c ---- */
extern QdbSharedRepair *qdb_shared_repair;
extern uint64 qdb_report_page(const QdbPageId *page);
extern bool qdb_take_page_report(QdbPageId *page);
extern void qdb_request_scrub(void);

/* ---- mail.c ---- */
extern QdbService *qdb_page_service;
extern uint32 qdb_peer_bit(uint64 member);
extern void qdb_send_page_mail(const QdbPageMail *mail, void (*send) (QdbService *service, QdbMessage *message));
extern void qdb_reply_to_page_mail(const QdbPageMail *mail);
extern bool qdb_take_page_mail(QdbPageMail *mail);

/* ---- stored.c ---- */
extern void qdb_install_truncation_watch(void);
extern bool qdb_truncation_is_running(void);
extern QdbPagePosition qdb_page_position(void);
extern char *qdb_page_path(const QdbPageId *page);
extern char *qdb_describe_page(const QdbPageId *page);
extern bool qdb_keep_page(const char *prefix, const QdbPageId *page, const char *bytes);
extern bool qdb_page_is_unlogged(const QdbPageId *page);
extern bool qdb_page_has_header(const char *bytes);
extern QdbPageState qdb_judge_page(char *bytes, BlockNumber block);
extern ssize_t qdb_read_pages(const QdbPageId *first, int count, bool direct, char **bytes);
extern void qdb_read_stored_page(const QdbPageId *page, QdbStoredPage *stored);
extern void qdb_read_current_page(const QdbPageId *page, QdbStoredPage *current);
extern bool qdb_page_is_unchanged(const QdbPageId *page, const QdbStoredPage *before);
extern QdbReplaceResult qdb_replace_page(const QdbPageId *page, const QdbStoredPage *before, const char *bytes);

/* ---- writers.c ---- */
extern bool qdb_page_has_running_writer(Page page, TransactionId next_xid);
extern bool qdb_vacuum_may_need_page(Page copy, const char *damaged, Oid database, Oid index);

/* ---- suspects.c ---- */
extern void qdb_suspect_page(const QdbPageId *page, QdbSuspicion suspicion);
extern bool qdb_check_pages(QdbPageId *next, QdbSuspicion suspicion);
extern void qdb_take_page_answer(const QdbPageMail *mail);
extern void qdb_watch_undecided(void (*watcher) (const QdbPageId *page));
extern void qdb_suspects_tick(void);
extern bool qdb_has_suspects(void);
extern int	qdb_count_fresh_suspects(void);
extern bool qdb_has_empty_suspect_in(const QdbPageId *first);

/* ---- frozen_bits.c ---- */
extern void qdb_install_frozen_bits(void);

/* ---- source.c ---- */
extern void qdb_answer_page_request(QdbPageMail *mail);

/* ---- relation_files.c ---- */
extern void qdb_list_forks(QdbForkList *list, int elevel);
extern bool qdb_seek_relation_file(QdbPageId *next);

/* ---- progress.c ---- */
extern void qdb_load_scrub_progress(void);
extern void qdb_save_scrub_progress(void);
extern void qdb_remember_unrepaired(const QdbPageId *page);
extern void qdb_set_scrub_progress(const QdbScrubProgress *progress);

/* ---- scrub.c ---- */
extern int	qdb_scrub_pages(void);

/* ---- detect.c ---- */
extern void qdb_install_page_detection(void);

/* ---- overwrite.c ---- */
extern void qdb_install_overwrite_watch(void);

/* ---- relay.c ---- */
extern int	qdb_scrub_interval_s;
extern void qdb_page_relay_tick(void);
extern void qdb_receive_page(QdbPeer *peer, const QdbFrame *frame);

/* ---- worker.c ---- */
extern PGDLLEXPORT void qdb_pages_main(Datum arg);

#endif							/* QDB_REPAIR_REPAIR_H */
