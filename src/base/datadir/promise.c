/*-------------------------------------------------------------------------
 *
 * promise.c
 *		What this node stores about the current epoch: its promise (I2), and its number of rewinds.
 *
 *-------------------------------------------------------------------------
 */
#include "base/base.h"

#include <fcntl.h>

#include "base/datadir/damage.h"
#include "base/datadir/durable_internal.h"
#include "base/datadir/file.h"
#include "base/datadir/secret_files.h"

#define REWINDS_PATH	QDB_DIR "/rewinds"
#define PROMISE_PATH	QDB_DIR "/promise"

/* There, every release removes it when the node joins. */
#define PROMISE_COPY	QDB_RAFT_DIR "/promise.copy"

/* Returns -1 if this copy of the promise is missing, damaged or unreadable. */
static int64
read_promise(const char *path)
{
	char		buf[MAX_FILE];
	int64		epoch;

	if (qdb_try_read_checked(path, buf, sizeof(buf)) <= 0 || sscanf(buf, "format=1\nepoch=%ld\n", &epoch) != 1)
		return -1;
	return epoch;
}

/* A promise counts only when both copies are durable, so either one is enough. */
static int64
best_promise(void)
{
	int64		first = read_promise(PROMISE_PATH);
	int64		second = read_promise(PROMISE_COPY);

	return Max(first, second);
}

/* Overwriting takes one sync instead of four, and an election waits for it. */
static bool
write_promise_copy(uint64 epoch)
{
	char		text[64];
	int			n = snprintf(text, sizeof(text), "format=1\nepoch=%020llu\n", (unsigned long long) epoch);
	int			fd = read_promise(PROMISE_COPY) < 0 ? -1 : open(PROMISE_COPY, O_WRONLY | PG_BINARY);

	n += snprintf(text + n, sizeof(text) - n, "crc=%08x\n", (unsigned int) qdb_crc32c(0, text, n));
	return (fd >= 0 && qdb_write_and_close(fd, text, n)) || !qdb_name_exists(QDB_RAFT_DIR) ||
		qdb_write_file(PROMISE_COPY, text, n);
}

static bool
write_promise(uint64 epoch)
{
	char		text[64];

	snprintf(text, sizeof(text), "format=1\nepoch=" UINT64_FORMAT "\n", epoch);
	return qdb_write_checked(PROMISE_PATH, text) && write_promise_copy(epoch);
}

/* A member has one since it joined: without it, it would acknowledge what it must not (I2). */
void
qdb_promise_require(void)
{
	qdb_promise_scrub(qdb_promise_load());
}

uint64
qdb_promise_load(void)
{
	char		buf[MAX_FILE];
	int64		epoch = best_promise();

	if (epoch < 0 && !qdb_shared->removed)
	{
		const char *how = qdb_read_checked(PROMISE_PATH, buf, sizeof(buf)) == 0 ? "missing" : "damaged";

		ereport(FATAL,
				(errcode(ERRCODE_DATA_CORRUPTED),
				 errmsg("[cluster] file \"%s\" is %s", PROMISE_PATH, how),
				 errdetail("Its copy \"%s\" is not usable either.", PROMISE_COPY),
				 errhint("This node cannot vote safely without the record of its last election. "
						 "Empty the directory \"%s\" and join the cluster again.", QDB_DIR)));
	}
	return Max(epoch, 0);
}

/* Failures are logged, and the next call tries again. */
void
qdb_promise_scrub(uint64 epoch)
{
	if (read_promise(PROMISE_PATH) >= (int64) epoch)
	{
		if (read_promise(PROMISE_COPY) < (int64) epoch)
			(void) write_promise_copy(epoch);
	}
	else if (write_promise(epoch))
	{
		qdb_damage_found(QDB_DAMAGE_FILE, PROMISE_PATH);
		qdb_damage_repaired(QDB_DAMAGE_FILE, PROMISE_PATH);
	}
}

/* A member's caller has also compared the epoch with the promise in shared memory. */
bool
qdb_promise_store(uint64 epoch)
{
	if ((int64) epoch < best_promise()) /* I2 */
	{
		ereport(LOG,
				(errmsg("[cluster] refusing to lower the recorded election epoch to " UINT64_FORMAT, epoch)));
		return false;
	}
	return write_promise(epoch);
}

bool
qdb_promise_reset(void)
{
	return write_promise(0);
}

uint32
qdb_rewinds_load(uint64 epoch)
{
	char		buf[MAX_FILE];
	uint64		of = 0;
	uint32		n = 0;

	/* A damaged one bounds nothing, and forbids nothing either. */
	if (qdb_try_read_checked(REWINDS_PATH, buf, sizeof(buf)) <= 0 ||
		sscanf(buf, "format=1\nepoch=%lu\nrewinds=%u\n", &of, &n) != 2 || of != epoch)
		return 0;
	return n;
}

bool
qdb_rewinds_store(uint64 epoch, uint32 n)
{
	char		text[64];

	snprintf(text, sizeof(text), "format=1\nepoch=" UINT64_FORMAT "\nrewinds=%u\n", epoch, n);
	return qdb_write_checked(REWINDS_PATH, text);
}
