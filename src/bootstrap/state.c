/*-------------------------------------------------------------------------
 *
 * state.c
 *		Keep this server's state in the declarative bootstrap.
 *
 * The bootstrap worker (worker.c) acts for this server, and the HTTP worker
 * (http.c) answers the workers of other servers.  The functions here serialize
 * the two, so that a server never promises a round while it is becoming a member
 * (I17).  The promise and the server's entry in the list are stored in the file
 * quantadb/bootstrap.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "miscadmin.h"
#include "storage/ipc.h"
#include "storage/shmem.h"

#include "base/datadir/file.h"
#include "bootstrap/internal.h"
#include "core/wire/walk.h"

#define TRANCHE			"quantadb bootstrap"
#define STATE_FILE		QDB_DIR "/bootstrap"
#define STATE_FORMAT	1
#define STATE_MAX_BYTES	256

/* The contents of STATE_FILE, which ends with their CRC. */
typedef struct Stored
{
	char		host[QDB_HOST_SIZE];	/* of this server's entry, or empty */
	QdbRound	promised;
	bool		entered;		/* it creates or joins the cluster of that
								 * round, which has not formed yet */
} Stored;

typedef struct Bootstrap
{
	QdbBootstrapStatus status;	/* its lock is held while the file is written */
	uint64		start;			/* constant */
	pg_atomic_flag has_worker;
	Stored		stored;
	bool		busy;			/* it is creating or joining a cluster */
	QdbDirectory contents;
} Bootstrap;

static Bootstrap *bootstrap = NULL;

static void
walk_stored(QdbWalker *w, void *fields)
{
	Stored	   *stored = fields;

	qdb_walk_format(w, STATE_FORMAT);
	qdb_walk_text(w, stored->host, sizeof(stored->host));
	qdb_walk_u64(w, &stored->promised.number);
	qdb_walk_u64(w, &stored->promised.founder);
	qdb_walk_bool(w, &stored->entered);
}

/* The caller holds the lock, or is the only process. */
static void
publish(const Stored *stored)
{
	bootstrap->stored = *stored;
	bootstrap->status.forming = stored->entered;
	strlcpy(bootstrap->status.host, qdb_advertise_host_configured ? "" : stored->host, QDB_HOST_SIZE);
}

/* The caller holds the lock.  On failure, logs the error and changes nothing. */
static bool
store(const Stored *stored)
{
	uint8		buf[STATE_MAX_BYTES];
	uint32		length = sizeof(buf) - sizeof(uint32);
	uint32		crc;

	if (!qdb_encode(walk_stored, stored, buf, &length))
		elog(ERROR, "could not encode file \"%s\"", STATE_FILE);
	crc = qdb_crc32c(0, buf, length);
	memcpy(buf + length, &crc, sizeof(crc));
	if (!qdb_write_file(STATE_FILE, buf, length + sizeof(crc)))
		return false;
	publish(stored);
	return true;
}

static void
must_store(const Stored *stored)
{
	if (!store(stored))
		ereport(ERROR,
				(errcode(ERRCODE_IO_ERROR),
				 errmsg("could not write file \"%s\"", STATE_FILE)));
}

static void
load(Stored *stored)
{
	uint8		buf[STATE_MAX_BYTES];
	ssize_t		length = qdb_read_file(STATE_FILE, buf, sizeof(buf));
	uint32		crc = 0;

	if (length < 0 && errno == ENOENT)
		return;
	if (length < 0)
		ereport(FATAL,
				(errcode_for_file_access(),
				 errmsg("[cluster] could not read file \"%s\": %m", STATE_FILE)));
	length -= sizeof(crc);
	if (length > 0)
		memcpy(&crc, buf + length, sizeof(crc));
	if (length <= 0 || crc != qdb_crc32c(0, buf, length) || !qdb_decode(walk_stored, buf, length, stored, sizeof(*stored)))
		ereport(FATAL,
				(errcode(ERRCODE_DATA_CORRUPTED),
				 errmsg("[cluster] file \"%s\" is damaged, or was written by a later version of QuantaDB", STATE_FILE),
				 errhint("If the cluster has formed, you can remove the file after setting quantadb.advertise_host.")));
}

void
qdb_bootstrap_shmem_request(void)
{
	RequestAddinShmemSpace(sizeof(Bootstrap));
	RequestNamedLWLockTranche(TRANCHE, 1);
}

void
qdb_bootstrap_shmem_startup(void)
{
	bool		found;
	Stored		stored = {0};

	bootstrap = ShmemInitStruct(TRANCHE, sizeof(Bootstrap), &found);
	qdb_bootstrap_status = &bootstrap->status;
	if (found)
		return;
	memset(bootstrap, 0, sizeof(*bootstrap));
	bootstrap->status.lock = &GetNamedLWLockTranche(TRANCHE)->lock;
	pg_atomic_init_flag(&bootstrap->has_worker);
	if (!pg_strong_random(&bootstrap->start, sizeof(bootstrap->start)))
		ereport(FATAL, (errmsg("[cluster] could not generate a random number")));
	load(&stored);
	publish(&stored);
	qdb_apply_host(bootstrap->status.host);
}

void
qdb_publish_directory(const QdbDirectory *contents)
{
	LWLockAcquire(bootstrap->status.lock, LW_EXCLUSIVE);
	bootstrap->contents = *contents;
	LWLockRelease(bootstrap->status.lock);
}

/* The caller holds the lock. */
static void
describe(QdbDirectory *self)
{
	const Stored *stored = &bootstrap->stored;
	bool		member = qdb_shared->member && !qdb_shared->removed;

	memset(self, 0, sizeof(*self));
	if (member || qdb_shared->joining || qdb_shared->join_calls > 0 || qdb_hosts_witness() || bootstrap->busy)
		self->kind = QDB_DIRECTORY_MEMBER;
	else if (qdb_shared->removed)
		self->kind = QDB_DIRECTORY_REMOVED;
	else if (qdb_awaits_cluster())
		*self = bootstrap->contents;
	if (member || self->kind == QDB_DIRECTORY_REMOVED)
	{
		pg_read_barrier();
		strlcpy(self->cluster_id, qdb_shared->identity.cluster_id, sizeof(self->cluster_id));
		self->system_identifier = qdb_shared->identity.system_identifier;
		strlcpy(self->parent_id, qdb_parent_cluster_id(), sizeof(self->parent_id));
	}
	if (self->kind != QDB_DIRECTORY_MEMBER || (member && stored->entered))
		self->promised = stored->promised;
	self->policy = (uint8) qdb_found;
	self->start = bootstrap->start;
	self->list = qdb_voters_digest(qdb_listed_voters());
	self->address_configured = qdb_advertise_host_configured;
	self->address.port = (uint16) qdb_http_port;
	strlcpy(self->address.host, qdb_advertise_host_configured ? qdb_advertise_host : stored->host, sizeof(self->address.host));
}

void
qdb_describe_self(QdbDirectory *self)
{
	LWLockAcquire(bootstrap->status.lock, LW_SHARED);
	describe(self);
	LWLockRelease(bootstrap->status.lock);
}

void
qdb_promise_round(const QdbDirectory *founder, const QdbRound *round)
{
	QdbDirectory self;

	LWLockAcquire(bootstrap->status.lock, LW_EXCLUSIVE);
	describe(&self);
	if (qdb_may_promise(&self, founder, round))
	{
		Stored		stored = bootstrap->stored;

		stored.promised = *round;
		stored.entered = false;
		(void) store(&stored);
	}
	LWLockRelease(bootstrap->status.lock);
}

/* The caller holds the lock. */
static void
enter_round(const QdbRound *round)
{
	Stored		stored = bootstrap->stored;

	stored.entered = round->number != 0;
	if (stored.entered)
		stored.promised = *round;
	if (stored.entered || bootstrap->stored.entered)
		must_store(&stored);
	bootstrap->busy = true;
}

bool
qdb_begin_founding(const QdbVoters *voters, const QdbDirectory *answers, const QdbRound *round)
{
	QdbDirectory self;
	bool		allowed;

	LWLockAcquire(bootstrap->status.lock, LW_EXCLUSIVE);
	describe(&self);
	allowed = qdb_may_found(voters, &self, answers, round);
	if (allowed)
		enter_round(round);
	LWLockRelease(bootstrap->status.lock);
	return allowed;
}

void
qdb_begin_listed_join(const QdbRound *round)
{
	LWLockAcquire(bootstrap->status.lock, LW_EXCLUSIVE);
	enter_round(round);
	LWLockRelease(bootstrap->status.lock);
}

void
qdb_abandon_round(void)
{
	LWLockAcquire(bootstrap->status.lock, LW_EXCLUSIVE);
	bootstrap->busy = false;
	LWLockRelease(bootstrap->status.lock);
}

/* If the file cannot be written, the next start finds out from the state again. */
bool
qdb_check_forming(const QdbState *state)
{
	Stored		stored;

	if (!bootstrap->stored.entered)
		return false;
	LWLockAcquire(bootstrap->status.lock, LW_EXCLUSIVE);
	stored = bootstrap->stored;
	stored.entered = qdb_is_forming(&stored.promised, state);
	if (!stored.entered)
	{
		(void) store(&stored);
		publish(&stored);
		ereport(LOG, (errmsg("[cluster] the new cluster has formed and accepts writes")));
	}
	LWLockRelease(bootstrap->status.lock);
	return stored.entered;
}

void
qdb_store_listed_host(const char *host)
{
	Stored		stored;

	LWLockAcquire(bootstrap->status.lock, LW_EXCLUSIVE);
	stored = bootstrap->stored;
	strlcpy(stored.host, host, sizeof(stored.host));
	must_store(&stored);
	LWLockRelease(bootstrap->status.lock);
	qdb_apply_listed_host();
}

/* Without a worker, what it found in the data directory can become outdated. */
static void
worker_exits(int code, Datum arg)
{
	LWLockReleaseAll();
	LWLockAcquire(bootstrap->status.lock, LW_EXCLUSIVE);
	memset(&bootstrap->contents, 0, sizeof(bootstrap->contents));
	LWLockRelease(bootstrap->status.lock);
	pg_atomic_clear_flag(&bootstrap->has_worker);
}

bool
qdb_become_bootstrap_worker(void)
{
	if (!pg_atomic_test_set_flag(&bootstrap->has_worker))
		return false;
	before_shmem_exit(worker_exits, (Datum) 0);
	qdb_am_bootstrap_worker = true;
	return true;
}

bool
qdb_bootstrap_worker_exists(void)
{
	return !pg_atomic_unlocked_test_flag(&bootstrap->has_worker);
}
