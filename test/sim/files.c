/*-------------------------------------------------------------------------
 *
 * files.c
 *		The small files in a node's state directory, and the names of its Raft
 *		directories.
 *
 * A file is replaced at once, as qdb_write_file() does it.  The process can die
 * before and after each change.
 *
 *-------------------------------------------------------------------------
 */
#include "sim.h"

#include <sys/stat.h>

#include "common/file_perm.h"
#include "storage/fd.h"

#include "base/datadir/file.h"
#include "cluster/internal.h"

#define THE_FD		3

int			pg_dir_create_mode = 0700;

/* No process waits while it has a file open. */
static const SimFile *opened;

static SimFile **
find_link(SimNode * node, const char *path)
{
	SimFile   **link = &node->disk.files;

	while (*link != NULL && strcmp((*link)->path, path) != 0)
		link = &(*link)->next;
	return link;
}

const char *
sim_file_text(SimNode * node, const char *path)
{
	const SimFile *file = *find_link(node, path);

	return file != NULL ? file->data : "";
}

bool
sim_file_remove(SimNode * node, const char *path)
{
	SimFile   **link = find_link(node, path);
	SimFile    *file = *link;

	if (file == NULL)
		return false;
	*link = file->next;
	free(file);
	return true;
}

void
sim_file_put(SimNode * node, const char *path, const void *data, size_t length)
{
	SimFile    *file = calloc(1, sizeof(SimFile) + length + 1);

	if (file == NULL)
		abort();
	strlcpy(file->path, path, sizeof(file->path));
	memcpy(file->data, data, length);
	file->length = length;
	(void) sim_file_remove(node, path);
	file->next = node->disk.files;
	node->disk.files = file;
}

void
sim_disk_clear(SimNode * node)
{
	while (node->disk.files != NULL)
		(void) sim_file_remove(node, node->disk.files->path);
	sim_raft_disk_clear(&node->disk.raft);
	sim_raft_disk_clear(&node->disk.raft_new);
	sim_raft_disk_clear(&node->disk.raft_old);
}

SimRaftDisk *
sim_raft_disk_at(const char *path)
{
	SimDisk    *disk = &sim.current->disk;

	if (strcmp(path, QDB_RAFT_DIR) == 0)
		return &disk->raft;
	if (strcmp(path, QDB_RAFT_DIR ".new") == 0)
		return &disk->raft_new;
	return strcmp(path, QDB_RAFT_DIR ".old") == 0 ? &disk->raft_old : NULL;
}

/* ---- what the coordinator calls ---- */

void
fsync_fname(const char *path, bool isdir)
{
	sim_file_step(sim.current);
	sim_process_wait(200 + sim.current->fsync_us);
}

bool
qdb_write_file(const char *path, const void *data, size_t len)
{
	if (sim.current->disk.full)
		return false;
	fsync_fname(path, false);
	sim_file_put(sim.current, path, data, len);
	fsync_fname(QDB_DIR, true);
	return true;
}

bool
qdb_replace_file(const char *path, const void *data, size_t length)
{
	if (sim.current->disk.full)
		return false;
	sim_file_put(sim.current, path, data, length);
	return true;
}

static int
found(bool exists)
{
	if (!exists)
		errno = ENOENT;
	return exists ? 0 : -1;
}

int
sim_access(const char *path)
{
	const SimRaftDisk *directory = sim_raft_disk_at(path);

	return found(directory != NULL ? directory->id != 0 : *find_link(sim.current, path) != NULL);
}

int
sim_open(const char *path)
{
	opened = *find_link(sim.current, path);
	return found(opened != NULL) == 0 ? THE_FD : -1;
}

ssize_t
sim_read(void *buf, size_t size)
{
	size = Min(size, opened->length);
	memcpy(buf, opened->data, size);
	return size;
}

int
sim_close(int fd)
{
	opened = NULL;
	return 0;
}

int
sim_unlink(const char *path)
{
	return found(sim_file_remove(sim.current, path));
}

ssize_t
qdb_read_file(const char *path, void *buf, size_t size)
{
	return sim_open(path) < 0 ? -1 : sim_read(buf, size);
}

void
qdb_discard_file(const char *path)
{
	(void) sim_unlink(path);
}

QdbPresence
qdb_file_presence(const char *path)
{
	return sim_access(path) == 0 ? QDB_PRESENT : QDB_ABSENT;
}

/* A Raft directory exists once it has a log. */
int
sim_mkdir(const char *path)
{
	errno = ENOSPC;
	return sim.current->disk.full ? -1 : 0;
}

bool
rmtree(const char *path, bool rmtopdir)
{
	sim_raft_disk_clear(sim_raft_disk_at(path));
	return true;
}

/* In half of the schedules, the file system cannot exchange two names. */
int
sim_rename(const char *from, const char *to, bool exchange)
{
	SimRaftDisk *source = sim_raft_disk_at(from);
	SimRaftDisk *target = sim_raft_disk_at(to);
	SimRaftDisk before = *target;

	errno = exchange ? EINVAL : ENOTEMPTY;
	if (exchange ? sim.seed % 2 == 0 : target->id != 0)
		return -1;
	if (source->id == 0)
		return found(false);
	*target = *source;
	*source = before;
	return 0;
}
