/*-------------------------------------------------------------------------
 *
 * pg.c
 *		What the images find in place of PostgreSQL: its functions, as far as
 *		the coordinator calls them, over the simulated node whose process runs.
 *
 *-------------------------------------------------------------------------
 */
#include "sim.h"

#include <time.h>

#include "access/xlog.h"
#include "access/xlogrecovery.h"
#include "lib/stringinfo.h"
#include "miscadmin.h"
#include "postmaster/bgworker.h"
#include "postmaster/bgwriter.h"
#include "postmaster/interrupt.h"
#include "postmaster/pgarch.h"
#include "replication/walreceiver.h"
#include "storage/fd.h"
#include "storage/ipc.h"
#include "storage/pmsignal.h"
#include "storage/shmem.h"
#include "utils/guc.h"
#include "utils/memutils.h"
#include "utils/resowner.h"
#include "utils/timestamp.h"
#include "utils/wait_event.h"

#include "server/process.h"
#include "server/receiver.h"
#include "server/wait_event.h"

#undef printf
#undef fprintf
#undef vprintf
#undef vfprintf
#undef snprintf
#undef vsnprintf
#undef strerror

#define TEXT_SIZE	1024		/* longer texts are cut */

/* ---- settings and variables ---- */

char	   *qdb_advertise_host;
char	   *qdb_listen_addresses;
int			qdb_raft_port;
int			qdb_replication_port;
int			qdb_http_port;
int			qdb_router_port;
int			qdb_heartbeat_ms;
int			qdb_switchover_grace_ms;
int			qdb_stall_timeout_ms;
int			qdb_priority;
char	   *qdb_upstream;
const char *const qdb_limit_names[QDB_NLIMITS];
int64		qdb_max_lag_bytes = -1;
int64		qdb_max_lag_us = -1;
int			PostPortNumber;
int			MyProcPid = 1;
pid_t		PostmasterPid = 1;
TimestampTz PgStartTime;
TimestampTz PgReloadTime;
struct Latch *MyLatch;
MemoryContext CurrentMemoryContext;
MemoryContext TopMemoryContext;
volatile sig_atomic_t ConfigReloadPending = false;
volatile sig_atomic_t InterruptPending = false;
volatile sig_atomic_t postmaster_possibly_dead = true;
LWLockPadded *MainLWLockArray;
int			XLogArchiveMode = ARCHIVE_MODE_OFF;

static struct Latch latch;
struct Latch sim_streamer_latch;
static LWLockPadded locks[NUM_INDIVIDUAL_LWLOCKS + 2];
static bool error_raised;
static char error_text[512];

/* ---- text ---- */

char *
pg_strerror(int errnum)
{
	return strerror(errnum);
}

int
pg_snprintf(char *str, size_t count, const char *fmt,...)
{
	va_list		args;
	int			n;

	va_start(args, fmt);
	n = vsnprintf(str, count, fmt, args);
	va_end(args);
	return n;
}

int
pg_vsnprintf(char *str, size_t count, const char *fmt, va_list args)
{
	return vsnprintf(str, count, fmt, args);
}

int
pg_printf(const char *fmt,...)
{
	va_list		args;
	int			n;

	va_start(args, fmt);
	n = vprintf(fmt, args);
	va_end(args);
	return n;
}

int
pg_fprintf(FILE *stream, const char *fmt,...)
{
	va_list		args;
	int			n;

	va_start(args, fmt);
	n = vfprintf(stream, fmt, args);
	va_end(args);
	return n;
}

size_t
strlcpy(char *dst, const char *src, size_t size)
{
	size_t		n = strlen(src);

	if (size > 0)
	{
		size_t		copy = n < size ? n : size - 1;

		memcpy(dst, src, copy);
		dst[copy] = '\0';
	}
	return n;
}

/* ---- errors and the log ---- */

bool
errstart(int elevel, const char *domain)
{
	error_raised = elevel >= ERROR;
	error_text[0] = '\0';
	return error_raised || (sim.trace && elevel >= DEBUG1);
}

bool
errstart_cold(int elevel, const char *domain)
{
	return errstart(elevel, domain);
}

static void
add_text(const char *fmt, va_list args)
{
	size_t		used = strlen(error_text);

	vsnprintf(error_text + used, sizeof(error_text) - used, fmt, args);
}

int
errmsg(const char *fmt,...)
{
	va_list		args;

	va_start(args, fmt);
	add_text(fmt, args);
	va_end(args);
	return 0;
}

int
errmsg_internal(const char *fmt,...)
{
	va_list		args;

	va_start(args, fmt);
	add_text(fmt, args);
	va_end(args);
	return 0;
}

int
errdetail(const char *fmt,...)
{
	va_list		args;

	va_start(args, fmt);
	strlcpy(error_text + strlen(error_text), " / ", 4);
	add_text(fmt, args);
	va_end(args);
	return 0;
}

int
errhint(const char *fmt,...)
{
	return 0;
}

int
errcode(int code)
{
	return 0;
}

int
errcode_for_file_access(void)
{
	return 0;
}

void
errfinish(const char *filename, int lineno, const char *funcname)
{
	sim_trace(sim.current, "%s", error_text);
	if (error_raised)
		sim_process_exit(false);
}

/* ---- memory, locks, latches ---- */

extern void *sim_malloc(size_t size);
extern void sim_free(void *p);

void *
palloc(Size size)
{
	return sim_malloc(size);
}

void *
palloc0(Size size)
{
	return memset(palloc(size), 0, size);
}

char *
pnstrdup(const char *text, Size length)
{
	return memcpy(palloc0(length + 1), text, strnlen(text, length));
}

char *
pstrdup(const char *text)
{
	return pnstrdup(text, strlen(text));
}

char *
MemoryContextStrdup(MemoryContext context, const char *text)
{
	return pstrdup(text);
}

char *
psprintf(const char *fmt,...)
{
	char		text[TEXT_SIZE];
	va_list		args;

	va_start(args, fmt);
	vsnprintf(text, sizeof(text), fmt, args);
	va_end(args);
	return pstrdup(text);
}

void
initStringInfo(StringInfo text)
{
	*text = (StringInfoData) {.data = palloc0(TEXT_SIZE),.maxlen = TEXT_SIZE};
}

void
appendStringInfo(StringInfo text, const char *fmt,...)
{
	va_list		args;

	va_start(args, fmt);
	vsnprintf(text->data + text->len, text->maxlen - text->len, fmt, args);
	va_end(args);
	text->len = strlen(text->data);
}

void
pfree(void *p)
{
	sim_free(p);
}

void
MemoryContextReset(MemoryContext context)
{
}

MemoryContext
AllocSetContextCreateInternal(MemoryContext parent, const char *name, Size min, Size init, Size max)
{
	return NULL;
}

void
CreateAuxProcessResourceOwner(void)
{
}

bool
LWLockAcquire(LWLock *lock, LWLockMode mode)
{
	return true;
}

void
LWLockRelease(LWLock *lock)
{
}

int
s_lock(volatile slock_t *lock, const char *file, int line, const char *func)
{
	abort();					/* one thread: somebody has not let go */
}

void
ConditionVariableInit(ConditionVariable *cv)
{
}

void
ConditionVariableBroadcast(ConditionVariable *cv)
{
}

void
RequestAddinShmemSpace(Size size)
{
}

void
RequestNamedLWLockTranche(const char *name, int n)
{
}

LWLockPadded *
GetNamedLWLockTranche(const char *name)
{
	return &locks[NUM_INDIVIDUAL_LWLOCKS];
}

void *
ShmemInitStruct(const char *name, Size size, bool *found)
{
	MainLWLockArray = locks;
	*found = false;
	return sim.current->shared;
}

void
SetLatch(Latch *l)
{
	/* The streamer is a process: it may be there before the coordinator goes on. */
	if (l == &sim_streamer_latch && sim.current != NULL && sim.current->server_up && sim_chance(50))
		sim_streamer_turn(sim.current);
	else if (sim.current != NULL)
		sim_process_wake(sim.current, 0);
}

/* A checkpoint that is requested takes no time. */
XLogRecPtr
qdb_completed_redo(void)
{
	return sim_lsn(sim.current->disk.log.flushed);
}

void
RequestCheckpoint(int flags)
{
}

void
ResetLatch(Latch *l)
{
}

/* The sockets are the simulator's: what arrives wakes the process. */
struct WaitEventSet
{
	int			unused;
};

static WaitEventSet wait_event_set;

WaitEventSet *
CreateWaitEventSet(QdbWaitSetOwner owner, int n)
{
	return &wait_event_set;
}

void
FreeWaitEventSet(WaitEventSet *set)
{
}

int
AddWaitEventToSet(WaitEventSet *set, uint32 events, pgsocket fd, Latch *l, void *data)
{
	return 0;
}

uint32
qdb_wait_event(QdbWaitEvent event)
{
	return 0;
}

int
WaitEventSetWait(WaitEventSet *set, long timeout, WaitEvent *events, int nevents, uint32 info)
{
	/* A busy machine runs it a little late. */
	sim_process_wait(timeout * SIM_MS + (timeout > 0 ? sim_below(25 * SIM_MS) : 0));
	return 0;
}

void
pg_usleep(long us)
{
	sim_process_wait(us);
}

/* ---- the process ---- */

void
proc_exit(int code)
{
	if (sim.current->at_exit != NULL)
		sim.current->at_exit(code, 0);
	sim_process_exit(false);
}

void
before_shmem_exit(void (*function) (int, Datum), Datum arg)
{
	if (sim.current->at_exit != NULL)
		abort();
	sim.current->at_exit = function;
}

void
ProcessInterrupts(void)
{
}

void
ProcessConfigFile(GucContext context)
{
	sim.current->config.reload_pending = false;
	PgReloadTime = sim.current->config.reloaded_unix_us = GetCurrentTimestamp();
}

TimestampTz
GetCurrentTimestamp(void)
{
	return sim_node_unix(sim.current);
}

bool
pg_strong_random(void *buf, size_t len)
{
	for (size_t i = 0; i < len; i++)
		((uint8 *) buf)[i] = (uint8) sim_random();
	return true;
}

bool
PostmasterIsAliveInternal(void)
{
	return sim.current->server_up;
}

void
qdb_worker_begin(Latch **latch_slot, pid_t *pid_slot)
{
	*latch_slot = &latch;
	*pid_slot = MyProcPid;
}

bool
qdb_worker_shutdown_requested(void)
{
	return sim.current->shutdown;
}

struct BackgroundWorkerHandle
{
	int			unused;
};

bool
qdb_start_worker(QdbWorker *worker)
{
	static BackgroundWorkerHandle started;

	worker->handle = &started;
	sim_resync_start(sim.current, DatumGetInt32(worker->arg));
	return true;
}

bool
qdb_worker_is_running(QdbWorker *worker)
{
	if (!sim.current->resync.running)
		worker->handle = NULL;
	return worker->handle != NULL;
}

/* ---- WAL positions ---- */

bool
RecoveryInProgress(void)
{
	return sim.current->in_recovery;
}

void
PgArchWakeup(void)
{
}

bool
HotStandbyActive(void)
{
	return sim.current->in_recovery && sim.current->applied >= sim.current->disk.min_recovery;
}

XLogRecPtr
GetFlushRecPtr(TimeLineID *timeline)
{
	if (timeline != NULL)
		*timeline = sim.current->timeline;
	return sim_lsn(sim.current->disk.log.flushed);
}

XLogRecPtr
GetXLogReplayRecPtr(TimeLineID *timeline)
{
	if (timeline != NULL)
		*timeline = sim_replay_timeline(sim.current);
	return sim_lsn(sim.current->applied);
}

void
qdb_wake_receiver(void)
{
}

XLogRecPtr
GetWalRcvFlushRecPtr(XLogRecPtr *start, TimeLineID *receive_timeline)
{
	uint32		n = sim.current->receiver.flushed;

	if (receive_timeline != NULL)
		*receive_timeline = n > 0 ? sim.current->disk.log.rec[n - 1].timeline : 1;
	return sim_lsn(n);
}

int
sim_clock_gettime(clockid_t id, struct timespec *ts);

int
sim_clock_gettime(clockid_t id, struct timespec *ts)
{
	int64		us = id == CLOCK_REALTIME ? sim_node_unix(sim.current) : sim_node_time(sim.current);

	ts->tv_sec = us / 1000000;
	ts->tv_nsec = us % 1000000 * 1000;
	return 0;
}

/* ---- parts of QuantaDB that have no place here ---- */

#include "base/datadir/control_file.h"
#include "cluster/election/election.h"
#include "cluster/membership/membership.h"
#include "cluster/peers/peers.h"
#include "cluster/replicas/replicas.h"
#include "sleep/sleep.h"

void
qdb_certificates_begin(void)
{
}

void
qdb_certificates_reload(void)
{
}

void
qdb_certificates_turn(void)
{
}

void
qdb_receive_certificate_frame(QdbPeer *peer, const QdbFrame *frame)
{
}

const char *
qdb_judge_certificate(const QdbState *state, const QdbPeerCert *cert, const char *cluster_id,
					  uint64 member, uint64 incarnation, const char *name)
{
	return NULL;
}

/* Without certificates, and nobody moves. */
void
qdb_tls_expect(const QdbMember *member)
{
}

void
qdb_seek_tick(void)
{
}

const char *
qdb_why_not_in_state(void)
{
	return "it is not in the replicated state yet";
}

void
qdb_start_init(int slot, const QdbRequest *request)
{
}

void
qdb_start_join(int slot, const QdbRequest *request)
{
}

void
qdb_join_turn(void)
{
}

QdbChannel *
qdb_join_channel(void)
{
	return NULL;
}

bool
qdb_caller_has_answer(int pid, int64 answered_us)
{
	return true;
}

bool
qdb_join_pending(void)
{
	return false;
}

void
qdb_stranger_turn(QdbStranger *stranger)
{
}

void
qdb_receive_join(QdbStranger *stranger, const QdbFrame *frame)
{
}

/* There are no names to look up: net.c finds a member by its number. */
void
qdb_hosts_load(void)
{
}

void
qdb_hosts_tick(void)
{
}

void
qdb_router_state_tick(void)
{
}

void
qdb_hung_workers_tick(void)
{
}

void
qdb_problems_tick(void)
{
}

void
qdb_note_peer_time(const QdbPeer *peer, uint64 unix_us)
{
}

/* The declarative bootstrap has its own simulator, test/founding. */
void
qdb_apply_listed_host(void)
{
}

void
qdb_copy_tick(void)
{
}

int
qdb_file_watch_tick(void)
{
	return INT_MAX;
}

/* There are no routed sessions for a shutdown to wait for. */
bool
qdb_shutdown_grace_ended(void)
{
	return true;
}

void
qdb_end_shutdown_grace(void)
{
}

void
qdb_notice_recovery(void)
{
}

void
qdb_address_tick(void)
{
}

void
qdb_store_known(const QdbState *state)
{
}

void
qdb_note_host(const char *host, const struct sockaddr_storage *address, bool reached)
{
}

void
qdb_address_failed(const char *host)
{
}

/* Records have no middle here. */
XLogRecPtr
qdb_insert_end(void)
{
	return InvalidXLogRecPtr;
}

void
XLogSetAsyncXactLSN(XLogRecPtr asyncXactLSN)
{
}

void
qdb_start_token(int slot, const QdbRequest *request)
{
}

void
qdb_observe(QdbHistogram *histogram, int64 us)
{
}

void
qdb_init_counters(QdbCounters *counters)
{
}

const char *
qdb_node_state_text(int node_state)
{
	if (node_state == QDB_NODE_FENCED)
		return "fenced";
	return node_state == QDB_NODE_REPLICA ? "replica" : node_state == QDB_NODE_PRIMARY ? "primary" : "";
}

uint64
qdb_cluster_hash(const char *cluster_id)
{
	return 1;
}

extern bool sim_is_sick(void);

/* What health.c would see, at once. */
bool
sim_is_sick(void)
{
	return sim.current->sick || sim.current->disk.full;
}

/* Simulated servers have no control file. */
bool
qdb_last_shutdown_was_clean(void)
{
	return false;
}

bool
qdb_postmaster_hangs(void)
{
	return sim.current->postmaster_hangs;
}

void
qdb_retention_turn(void)
{
}

int			qdb_wal_retention_limit_mb = 4096;
int			wal_segment_size = 16 * 1024 * 1024;

void
qdb_set_progress(const char *step, uint64 done, uint64 total)
{
	strlcpy(sim.current->shared->progress.step, step, sizeof(sim.current->shared->progress.step));
}

void
qdb_outlast_receiver(void)
{
}

void
qdb_early_streamer_tick(void)
{
}

XLogRecPtr
qdb_own_redo(void)
{
	return sim_lsn(sim.current->disk.redo);
}

bool
qdb_server_is_stopping(void)
{
	return sim.current->shutdown;
}

bool
qdb_is_sealed(void)
{
	return sim.current->sealed;
}

void
qdb_worker_end(void)
{
	sim_process_exit(false);
}

/* ---- identity and promise ---- */

bool
qdb_identity_load(QdbIdentity *identity)
{
	*identity = sim.current->disk.identity;
	return sim.current->disk.member;
}

void
qdb_identity_store(const QdbIdentity *identity)
{
	if (strcmp(identity->cluster_id, sim.current->disk.identity.cluster_id) != 0)
	{
		fsync_fname(QDB_DIR, true);
		sim_check_new_cluster(sim.current, identity->cluster_id);
	}
	sim.current->disk.identity = *identity;
}

bool
qdb_pending_load(QdbIdentity *identity)
{
	return false;
}

bool
qdb_pending_store(const QdbIdentity *identity)
{
	return false;
}

bool
qdb_pending_remove(void)
{
	return true;
}

void
qdb_own_limits(int32 *limits)
{
	memset(limits, 0, QDB_NLIMITS * sizeof(int32));
}

bool
qdb_limits_suffice(const int32 *limits, const int32 *wanted, char *why)
{
	why[0] = '\0';
	return true;
}

bool
qdb_removed_load(const QdbIdentity *identity)
{
	return sim.current->disk.removed == identity->incarnation;
}

bool
qdb_removed_store(const QdbIdentity *identity)
{
	sim.current->disk.removed = identity->incarnation;
	return true;
}

/* No file here is lost alone. */
void
qdb_promise_require(void)
{
}

uint64
qdb_promise_load(void)
{
	return sim.current->disk.promised;
}

uint32
qdb_rewinds_load(uint64 epoch)
{
	const SimDisk *disk = &sim.current->disk;

	return disk->rewinds_epoch == epoch ? disk->rewinds : 0;
}
