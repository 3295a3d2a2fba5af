/*-------------------------------------------------------------------------
 *
 * test_storage.c
 *		The files of a Raft node, when a process dies and then the machine.
 *
 * What a new process reads may be in the memory of the machine only.  The calls that write
 * and sync are wrapped (run_raft.sh), so that it is known what is on the disk: ranges of a
 * file that were synced after they were written, and names whose folder was.
 *
 *-------------------------------------------------------------------------
 */
#include <errno.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "core/wire/text_checksum.h"
#include "raft/storage.h"

#define MAX_FILE	(64 * 1024)
#define MAX_DISK	32
#define MAX_DIRTY	32

extern ssize_t __real_pwrite(int fd, const void *buf, size_t n, off_t offset);
extern int	__real_renameat(int from_fd, const char *from, int to_fd, const char *to);
extern ssize_t __wrap_pwrite(int fd, const void *buf, size_t n, off_t offset);
extern int	__wrap_fsync(int fd);
extern int	__wrap_fdatasync(int fd);
extern int	__wrap_renameat(int from_fd, const char *from, int to_fd, const char *to);

typedef struct Disk
{
	ino_t		inode;			/* 0: unused */
	uint8_t		memory[MAX_FILE];
	uint8_t		bytes[MAX_FILE];
	size_t		size;
	size_t		ndirty;			/* written, not synced */
	off_t		begin[MAX_DIRTY];
	off_t		end[MAX_DIRTY];
} Disk;

/* A name that may still be the older file's on the disk. */
static struct
{
	char		name[64];		/* empty: none */
	bool		existed;
	Disk		old;
}			renamed;

/* How a sync ends that does not work: as if its process was killed, or with EIO and clean pages. */
typedef enum Fault
{
	NONE,
	KILLED,
	FAILED
} Fault;

static Fault fault;
static int	working_syncs;		/* before it */

static bool untracked;			/* the test damages files itself */
static Disk disks[MAX_DISK];
static char dir[512];
static int	ntests;
static int	nfailed;

static void
check(bool ok, const char *name)
{
	printf("%s %d - %s\n", ok ? "ok" : "not ok", ++ntests, name);
	nfailed += !ok;
}

static Disk *
find_disk(ino_t inode)
{
	for (int i = 0; i < MAX_DISK; i++)
		if (disks[i].inode == inode)
			return &disks[i];
	return NULL;
}

static Disk *
disk_of(int fd)
{
	struct stat st;
	Disk	   *disk;

	if (fstat(fd, &st) != 0)
		abort();
	disk = find_disk(st.st_ino);
	if (disk == NULL)
		disk = find_disk(0);
	if (disk == NULL)
		abort();
	disk->inode = st.st_ino;
	return disk;
}

ssize_t
__wrap_pwrite(int fd, const void *buf, size_t n, off_t offset)
{
	Disk	   *disk;

	if (untracked)
		return __real_pwrite(fd, buf, n, offset);
	disk = disk_of(fd);
	if (disk->ndirty == MAX_DIRTY || offset + (off_t) n > MAX_FILE)
		abort();
	memcpy(disk->memory + offset, buf, n);
	disk->begin[disk->ndirty] = offset;
	disk->end[disk->ndirty++] = offset + (off_t) n;
	return __real_pwrite(fd, buf, n, offset);
}

int
__wrap_fsync(int fd)
{
	struct stat st;
	Disk	   *disk;

	if (fstat(fd, &st) != 0)
		abort();
	disk = untracked || S_ISDIR(st.st_mode) ? NULL : disk_of(fd);
	if (fault != NONE && working_syncs-- == 0)
	{
		if (fault == FAILED && disk != NULL)
			disk->ndirty = 0;
		fault = NONE;
		errno = EIO;
		return -1;
	}
	if (disk == NULL)
	{
		renamed.name[0] = '\0';
		return 0;
	}
	for (size_t i = 0; i < disk->ndirty; i++)
		memcpy(disk->bytes + disk->begin[i], disk->memory + disk->begin[i], (size_t) (disk->end[i] - disk->begin[i]));
	disk->ndirty = 0;
	disk->size = (size_t) st.st_size;
	return 0;
}

int
__wrap_fdatasync(int fd)
{
	return __wrap_fsync(fd);
}

/* The older file's inode may be used again at once. */
int
__wrap_renameat(int from_fd, const char *from, int to_fd, const char *to)
{
	struct stat st;
	Disk	   *old = fstatat(to_fd, to, &st, 0) == 0 ? find_disk(st.st_ino) : NULL;

	if (untracked)
		return __real_renameat(from_fd, from, to_fd, to);
	if (renamed.name[0] != '\0')
		abort();
	renamed.existed = old != NULL;
	if (old != NULL)
	{
		renamed.old = *old;
		memset(old, 0, sizeof(*old));
	}
	snprintf(renamed.name, sizeof(renamed.name), "%s", to);
	return __real_renameat(from_fd, from, to_fd, to);
}

/* The file becomes what the disk has of it. */
static void
put_back(const char *name, const Disk *disk)
{
	char		path[1024];
	FILE	   *file;

	snprintf(path, sizeof(path), "%s/%s", dir, name);
	file = fopen(path, "w");
	if (file == NULL || fwrite(disk->bytes, 1, disk->size, file) != disk->size || fclose(file) != 0)
		abort();
}

static void
lose_power(void)
{
	static const char *const names[] = {"raft.log", "raft.meta", "raft.mark"};

	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++)
	{
		char		path[1024];
		struct stat st;

		snprintf(path, sizeof(path), "%s/%s", dir, names[i]);
		if (strcmp(renamed.name, names[i]) == 0 && renamed.existed)
			put_back(names[i], &renamed.old);
		else if (stat(path, &st) == 0 && find_disk(st.st_ino) != NULL)
			put_back(names[i], find_disk(st.st_ino));
	}
	renamed.name[0] = '\0';
	memset(disks, 0, sizeof(disks));
}

static QdbRaftStorage *
begin(const char *top, const char *name)
{
	char		why[256];

	snprintf(dir, sizeof(dir), "%s/%s", top, name);
	memset(disks, 0, sizeof(disks));
	memset(&renamed, 0, sizeof(renamed));
	if (!qdb_storage_create(dir, 1, 2, (const uint8_t *) "first", 5, why, sizeof(why)))
		abort();
	return qdb_storage_open(dir, 1, why, sizeof(why));
}

static QdbRaftStorage *
open_again(void)
{
	char		why[256];

	return qdb_storage_open(dir, 1, why, sizeof(why));
}

/* An entry that a new process has read, and may acknowledge, outlives the machine. */
static void
test_entry(const char *top, Fault how, const char *name)
{
	QdbRaftStorage *s = begin(top, name);
	char		read[8] = "";

	check(qdb_storage_append(s, 1, 2, "second", 7) && qdb_storage_sync(s) &&
		  qdb_storage_append(s, 1, 2, "third", 6), name);
	fault = how;
	working_syncs = 0;
	check(!qdb_storage_sync(s), "a sync does not end well");
	qdb_storage_close(s);
	s = open_again();
	check(s != NULL && qdb_storage_last_index(s) == 3, "the next process has the entry all the same");
	qdb_storage_close(s);
	lose_power();
	s = open_again();
	check(s != NULL && qdb_storage_last_index(s) == 3 && qdb_storage_read(s, 3, read) &&
		  strcmp(read, "third") == 0, "and still has it when the machine has died");
	qdb_storage_close(s);
}

/* The same for a vote: its file is on the disk, under its old name. */
static void
test_vote(const char *top)
{
	QdbRaftStorage *s = begin(top, "vote");

	qdb_storage_set_term(s, 7);
	qdb_storage_set_vote(s, 2);
	fault = KILLED;
	working_syncs = 1;
	check(!qdb_storage_sync_meta(s), "a vote, and the sync of the folder does not end");
	qdb_storage_close(s);
	s = open_again();
	check(s != NULL && s->term == 7 && s->vote == 2, "the next process has voted");
	qdb_storage_close(s);
	lose_power();
	s = open_again();
	check(s != NULL && s->term == 7 && s->vote == 2, "and still has when the machine has died");
	qdb_storage_close(s);
}

/* ---- damage (I31) ---- */

#define NFILES		7
#define NORIGINALS	4

static const char *const files[NFILES] = {
	"raft.log", "raft.snap", "raft.meta", "raft.mark", "raft.lost", "raft.log.copy", "raft.snap.copy"
};

typedef struct Contents
{
	long		size;			/* -1: missing */
	uint8_t		bytes[512];
} Contents;

static Contents older[NFILES];
static Contents newest[NFILES];

static void
save_files(Contents *all)
{
	for (int i = 0; i < NFILES; i++)
	{
		char		path[1024];
		FILE	   *file;

		snprintf(path, sizeof(path), "%s/%s", dir, files[i]);
		file = fopen(path, "r");
		memset(&all[i], 0, sizeof(all[i]));
		all[i].size = file != NULL ? (long) fread(all[i].bytes, 1, sizeof(all[i].bytes), file) : -1;
		if (file != NULL)
			fclose(file);
	}
}

static void
put_file(int i, const Contents *contents)
{
	static Disk disk;
	char		path[1024];

	snprintf(path, sizeof(path), "%s/%s", dir, files[i]);
	unlink(path);
	if (contents->size < 0)
		return;
	disk.size = (size_t) contents->size;
	memcpy(disk.bytes, contents->bytes, disk.size);
	put_back(files[i], &disk);
}

/* At each offset a wrong bit, the end lost, and the end zeroed; then no file, and the older one. */
static bool
damage(int i, long number, Contents *result)
{
	long		at = number / 3;

	*result = newest[i];
	if (at == result->size)
	{
		*result = older[i];
		if (number % 3 == 0)
			result->size = -1;
		return number % 3 < 2;
	}
	if (number % 3 == 0)
		result->bytes[at] ^= (uint8_t) (1 << at % 8);
	else if (number % 3 == 1)
		result->size = at;
	else
		memset(result->bytes + at, 0, (size_t) (result->size - at));
	return true;
}

/* A new term and vote, three entries, and a snapshot of all but the last. */
static bool
live_one_term(QdbRaftStorage *s)
{
	QdbRaftSnapshot snap = {qdb_storage_last_index(s) + 2, s->term + 1, 1, (uint8_t *) "c", 1, (uint8_t *) "d", 1};
	bool		ok = true;

	qdb_storage_set_term(s, snap.term);
	qdb_storage_set_vote(s, snap.term);
	for (int i = 0; ok && i < 3; i++)
		ok = qdb_storage_append(s, s->term, 1, "entry", 6) && qdb_storage_sync(s) &&
			(i != 1 || qdb_storage_put_snapshot(s, &snap, 1));
	return ok;
}

/* Either the log is whole, or the node knows exactly what it lacks. */
static bool
opens_truthfully(bool may_lose)
{
	QdbRaftStorage *s = open_again();
	char		read[8] = "";
	bool		ok;

	if (s == NULL)
		return false;
	if (s->lost.term != 0)
		ok = may_lose && s->lost.term == 3 && s->lost.index == 7;
	else
		ok = qdb_storage_last_index(s) == 7 && qdb_storage_read(s, 7, read) && strcmp(read, "entry") == 0;
	ok = ok && s->term == 3 && s->vote == 3;
	qdb_storage_close(s);
	return ok;
}

static void
test_damage(const char *top, bool copies)
{
	QdbRaftStorage *s = begin(top, copies ? "copies" : "damage");
	Contents	bad;
	Contents	now[NFILES];
	bool		ok = live_one_term(s);

	save_files(older);
	ok = ok && live_one_term(s) && qdb_storage_copy(s, copies);
	save_files(newest);
	for (int i = 0; i < NORIGINALS; i++)
		for (long n = 0; ok && damage(i, n, &bad); n++)
		{
			put_file(i, &bad);
			ok = qdb_storage_scrub(s);
			save_files(now);
			ok = ok && memcmp(now, newest, sizeof(now)) == 0;
		}
	check(ok, "a running node undoes every single damage");
	qdb_storage_close(s);
	for (int i = 0; i < NORIGINALS; i++)
	{
		for (long n = 0; ok && damage(i, n, &bad); n++)
		{
			for (int k = 0; k < NFILES; k++)
				put_file(k, k == i ? &bad : &newest[k]);
			for (int start = 0; start < 2; start++)
				ok = ok && opens_truthfully(i < 2 && !copies);
			if (!ok)
				printf("# damage %ld to %s\n", n, files[i]);
		}
		check(ok, copies ? "with copies, a start loses nothing" : "two starts know what was lost");
	}
}

static void
test_rewrite(const char *top)
{
	QdbRaftStorage *s = begin(top, "rewrite");
	bool		ok = live_one_term(s) && qdb_storage_append(s, 2, 1, "more", 5) && qdb_storage_sync(s);
	char		read[8] = "";

	ok = ok && pwrite(s->log_fd, "X", 1, (off_t) s->entries[4 - s->first].offset) == 1 && qdb_storage_truncate(s, 5);
	qdb_storage_close(s);
	s = open_again();
	check(ok && s->lost.term == 0 && qdb_storage_read(s, 4, read) && strcmp(read, "entry") == 0,
		  "rewriting the log does not give damaged bytes a new checksum");
	qdb_storage_close(s);
}

/* Otherwise a power cut on all nodes could leave them waiting for each other. */
static void
test_crash_is_no_loss(const char *top)
{
	QdbRaftSnapshot conflicting = {4, 2, 1, (uint8_t *) "c", 1, (uint8_t *) "d", 1};
	bool		completed = false;
	bool		ok = true;
	int			n;

	for (n = 0; !completed; n++)
	{
		char		name[32];
		QdbRaftStorage *s;

		snprintf(name, sizeof(name), "crash%d", n);
		s = begin(top, name);
		fault = KILLED;
		working_syncs = n;
		completed = live_one_term(s) && qdb_storage_truncate(s, 4);
		qdb_storage_set_term(s, 3);
		completed = completed && qdb_storage_append(s, 3, 1, "x", 2) && qdb_storage_put_snapshot(s, &conflicting, 0);
		fault = NONE;
		qdb_storage_close(s);
		lose_power();
		s = open_again();
		ok = ok && s->lost.term == 0 && s->rewritten == NULL;
		qdb_storage_close(s);
	}
	check(ok && n > 20, "a power cut at any sync is not taken for damage");
}

static void
test_text_checksum(void)
{
	char		text[64] = "lsn=1234\n";
	size_t		bits = 8 * strlen(text);
	bool		ok = qdb_text_is_intact(text) && !qdb_text_is_intact("lsn=12") && !qdb_text_is_intact("");

	qdb_append_checksum(text, sizeof(text));
	for (size_t i = 0; i < bits; i++)
	{
		text[i / 8] ^= (char) (1 << i % 8);
		ok = ok && !qdb_text_is_intact(text);
		text[i / 8] ^= (char) (1 << i % 8);
	}
	check(ok && qdb_text_is_intact(text), "the checksum of a text file is optional, and shows every wrong bit");
}

int
main(int argc, char **argv)
{
	if (argc < 2)
		return 2;
	test_entry(argv[1], KILLED, "killed");
	test_entry(argv[1], FAILED, "failed");
	test_vote(argv[1]);
	test_crash_is_no_loss(argv[1]);
	untracked = true;
	test_damage(argv[1], false);
	test_damage(argv[1], true);
	test_rewrite(argv[1]);
	test_text_checksum();
	printf("1..%d\n", ntests);
	return nfailed != 0;
}
