/*-------------------------------------------------------------------------
 *
 * bootstrap.c
 *		Keep this server's state in the declarative bootstrap.
 *
 *-------------------------------------------------------------------------
 */
#include "base/bootstrap.h"

#include "miscadmin.h"
#include "storage/ipc.h"
#include "storage/shmem.h"
#include "utils/guc.h"

#include "base/datadir/file.h"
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
	LWLock	   *lock;			/* protects the rest; held while the file is
								 * written */
	uint64		start;			/* constant */
	pg_atomic_flag has_worker;
	Stored		stored;
	bool		busy;			/* it is creating or joining a cluster */
	QdbDirectory contents;
	char		why[QDB_REASON_SIZE];
} Bootstrap;

static Bootstrap *bootstrap = NULL;

bool		qdb_am_bootstrap_worker = false;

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
	bootstrap->stored = *stored;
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

static void
apply_host(const char *host)
{
	if (host[0] != '\0' && !qdb_advertise_host_configured && strcmp(host, qdb_advertise_host) != 0)
		SetConfigOption("quantadb.advertise_host", host, PGC_POSTMASTER, PGC_S_OVERRIDE);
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

	bootstrap = ShmemInitStruct(TRANCHE, sizeof(Bootstrap), &found);
	if (found)
		return;
	memset(bootstrap, 0, sizeof(*bootstrap));
	bootstrap->lock = &GetNamedLWLockTranche(TRANCHE)->lock;
	pg_atomic_init_flag(&bootstrap->has_worker);
	if (!pg_strong_random(&bootstrap->start, sizeof(bootstrap->start)))
		ereport(FATAL, (errmsg("[cluster] could not generate a random number")));
	load(&bootstrap->stored);
	apply_host(bootstrap->stored.host);
}

bool
qdb_awaits_cluster(void)
{
	return qdb_listed_voters()->n > 0 && qdb_host_addresses == NULL && !qdb_hosts_witness() &&
		(!qdb_shared->member || qdb_shared->removed);
}

/*
 * No lock is needed: "entered" is set before the server becomes a member, and
 * reading it late only delays the first write.
 */
bool
qdb_is_bootstrapping(void)
{
	if (qdb_shared == NULL || qdb_am_bootstrap_worker)
		return false;
	if (!qdb_shared->member)
		return qdb_awaits_cluster();
	pg_read_barrier();
	return bootstrap->stored.entered && !qdb_shared->removed;
}

const char *
qdb_why_bootstrapping(void)
{
	static char why[QDB_REASON_SIZE];

	if (qdb_shared->joining)
		return "this server is still copying the cluster's data";
	LWLockAcquire(bootstrap->lock, LW_SHARED);
	strlcpy(why, bootstrap->why, sizeof(why));
	LWLockRelease(bootstrap->lock);
	return why[0] != '\0' ? why : "this server is starting";
}

bool
qdb_set_bootstrap_reason(const char *why)
{
	bool		changed;

	LWLockAcquire(bootstrap->lock, LW_EXCLUSIVE);
	changed = strncmp(bootstrap->why, why, sizeof(bootstrap->why) - 1) != 0;
	strlcpy(bootstrap->why, why, sizeof(bootstrap->why));
	LWLockRelease(bootstrap->lock);
	return changed;
}

void
qdb_publish_directory(const QdbDirectory *contents)
{
	LWLockAcquire(bootstrap->lock, LW_EXCLUSIVE);
	bootstrap->contents = *contents;
	LWLockRelease(bootstrap->lock);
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
	LWLockAcquire(bootstrap->lock, LW_SHARED);
	describe(self);
	LWLockRelease(bootstrap->lock);
}

void
qdb_promise_round(const QdbDirectory *founder, const QdbRound *round)
{
	QdbDirectory self;

	LWLockAcquire(bootstrap->lock, LW_EXCLUSIVE);
	describe(&self);
	if (qdb_may_promise(&self, founder, round))
	{
		Stored		stored = bootstrap->stored;

		stored.promised = *round;
		stored.entered = false;
		(void) store(&stored);
	}
	LWLockRelease(bootstrap->lock);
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

	LWLockAcquire(bootstrap->lock, LW_EXCLUSIVE);
	describe(&self);
	allowed = qdb_may_found(voters, &self, answers, round);
	if (allowed)
		enter_round(round);
	LWLockRelease(bootstrap->lock);
	return allowed;
}

void
qdb_begin_listed_join(const QdbRound *round)
{
	LWLockAcquire(bootstrap->lock, LW_EXCLUSIVE);
	enter_round(round);
	LWLockRelease(bootstrap->lock);
}

void
qdb_abandon_round(void)
{
	LWLockAcquire(bootstrap->lock, LW_EXCLUSIVE);
	bootstrap->busy = false;
	LWLockRelease(bootstrap->lock);
}

/* If the file cannot be written, the next start finds out from the state again. */
bool
qdb_check_forming(const QdbState *state)
{
	Stored		stored;

	if (!bootstrap->stored.entered)
		return false;
	LWLockAcquire(bootstrap->lock, LW_EXCLUSIVE);
	stored = bootstrap->stored;
	stored.entered = qdb_is_forming(&stored.promised, state);
	if (!stored.entered)
	{
		(void) store(&stored);
		bootstrap->stored.entered = false;
		ereport(LOG, (errmsg("[cluster] the new cluster has formed and accepts writes")));
	}
	LWLockRelease(bootstrap->lock);
	return stored.entered;
}

void
qdb_store_listed_host(const char *host)
{
	Stored		stored;

	LWLockAcquire(bootstrap->lock, LW_EXCLUSIVE);
	stored = bootstrap->stored;
	strlcpy(stored.host, host, sizeof(stored.host));
	must_store(&stored);
	LWLockRelease(bootstrap->lock);
	apply_host(host);
}

void
qdb_apply_listed_host(void)
{
	char		host[QDB_HOST_SIZE];

	LWLockAcquire(bootstrap->lock, LW_SHARED);
	strlcpy(host, bootstrap->stored.host, sizeof(host));
	LWLockRelease(bootstrap->lock);
	apply_host(host);
}

/* Without a worker, what it found in the data directory can become outdated. */
static void
worker_exits(int code, Datum arg)
{
	LWLockReleaseAll();
	LWLockAcquire(bootstrap->lock, LW_EXCLUSIVE);
	memset(&bootstrap->contents, 0, sizeof(bootstrap->contents));
	LWLockRelease(bootstrap->lock);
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
