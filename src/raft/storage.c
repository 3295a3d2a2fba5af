/*-------------------------------------------------------------------------
 *
 * storage.c
 *		Log, metadata and snapshot files of a Raft node.
 *
 * Snapshots come before the shortening of the log that they allow, so a crash
 * between the two leaves a log that is too long, never one that is too short.
 *
 *-------------------------------------------------------------------------
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "raft/disk.h"

bool
qdb_storage_create(const char *dir, uint64_t id, uint8_t type,
				   const uint8_t *entry, uint32_t len,
				   char *why, size_t why_size)
{
	uint8_t    *buf;
	size_t		size = LOG_HEADER;
	bool		ok;
	int			dir_fd;

	if (id == 0 || len > QDB_RAFT_MAX_ENTRY)
	{
		snprintf(why, why_size, "invalid member ID or first Raft log entry");
		return false;
	}
	if (mkdir(dir, QDB_RAFT_DIR_MODE) != 0 && errno != EEXIST)
	{
		snprintf(why, why_size, "could not create directory \"%s\": %s", dir, strerror(errno));
		return false;
	}
	dir_fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (dir_fd < 0)
	{
		snprintf(why, why_size, "could not open directory \"%s\": %s", dir, strerror(errno));
		return false;
	}
	if (faccessat(dir_fd, LOG_NAME, F_OK, 0) == 0)
	{
		snprintf(why, why_size, "directory \"%s\" already contains a Raft log", dir);
		close(dir_fd);
		return false;
	}
	buf = malloc(LOG_HEADER + BATCH_HEADER + ENTRY_HEADER + (size_t) len);
	if (buf == NULL)
	{
		snprintf(why, why_size, "out of memory");
		close(dir_fd);
		return false;
	}
	qdb_raft_put_log_header(buf, id, 1);
	if (entry != NULL)
	{
		qdb_raft_put_entry(buf + LOG_HEADER + BATCH_HEADER, 1, type, entry, len);
		qdb_raft_put_batch_header(buf + LOG_HEADER, ENTRY_HEADER + len, 1, 1);
		size += BATCH_HEADER + ENTRY_HEADER + (size_t) len;
	}

	/* The log comes last: what has one is complete. */
	ok = qdb_raft_write_meta(dir_fd, id, entry != NULL ? 1 : 0, 0) &&
		qdb_raft_replace_file(dir_fd, LOG_NAME, buf, size);
	if (!ok)
		snprintf(why, why_size, "could not write Raft files in \"%s\": %s", dir, strerror(errno));
	free(buf);
	close(dir_fd);
	return ok;
}

bool
qdb_raft_open_log(QdbRaftStorage *s)
{
	if (s->log_fd >= 0)
		close(s->log_fd);
	s->log_fd = openat(s->dir_fd, LOG_NAME, O_RDWR | O_CLOEXEC);
	return s->log_fd >= 0 ||
		qdb_raft_storage_fail(s, "could not open Raft log \"%s/%s\": %s", s->dir, LOG_NAME, strerror(errno));
}

/* Comes before the log is shortened, so that a crash in between does not look like a loss. */
static bool
lower_mark(QdbRaftStorage *s, QdbRaftEnd end)
{
	return qdb_raft_end_reaches(end, s->marked) || qdb_raft_write_mark(s, end);
}

/* The whole log is durable. */
static bool
raise_mark(QdbRaftStorage *s)
{
	QdbRaftEnd	none = {0, 0};

	s->copied = false;
	return qdb_raft_write_mark(s, qdb_storage_end(s)) &&
		(s->lost.term == 0 || !qdb_raft_end_reaches(s->marked, s->lost) || qdb_storage_set_lost(s, none));
}

/*
 * rewrite_log
 *		Replaces the log by one that begins at index first.
 */
static bool
rewrite_log(QdbRaftStorage *s, uint64_t first)
{
	size_t		skip = (size_t) (first - s->first) < s->n ? (size_t) (first - s->first) : s->n;
	size_t		n = s->n - skip;
	size_t		len = 0;
	size_t		pos = LOG_HEADER + BATCH_HEADER;
	uint8_t    *buf;
	size_t		i;

	for (i = skip; i < s->n; i++)
		len += ENTRY_HEADER + s->entries[i].len;
	buf = malloc(pos + len);
	if (buf == NULL)
		return qdb_raft_storage_fail(s, "out of memory for the Raft log");
	for (i = 0; i < n; i++)
	{
		QdbLogEntry *e = &s->entries[skip + i];

		qdb_raft_put_entry(buf + pos, e->term, e->type, s->log_image + e->offset, e->len);
		e->offset = pos + ENTRY_HEADER;
		pos += ENTRY_HEADER + e->len;
	}
	qdb_raft_put_log_header(buf, s->id, first);
	if (n > 0)
		qdb_raft_put_batch_header(buf + LOG_HEADER, (uint32_t) len, (uint32_t) n, first);
	else
		pos = LOG_HEADER;
	if (!qdb_raft_replace_file(s->dir_fd, LOG_NAME, buf, pos))
	{
		free(buf);
		return qdb_raft_storage_fail(s, "could not rewrite Raft log: %s", strerror(errno));
	}
	free(s->log_image);
	s->log_image = buf;
	s->copied = false;
	if (n > 0)
		memmove(s->entries, s->entries + skip, n * sizeof(QdbLogEntry));
	s->n = n;
	s->first = first;
	s->log_end = pos;
	s->torn = false;
	return qdb_raft_open_log(s);
}

bool
qdb_storage_get_snapshot(QdbRaftStorage *s, QdbRaftSnapshot *snap)
{
	uint8_t    *conf;
	uint8_t    *data;

	memset(snap, 0, sizeof(*snap));
	if (s->snap_image == NULL)
		return true;
	if (!qdb_raft_parse_snapshot(s->snap_image, s->snap_size, snap))
		return qdb_raft_storage_fail(s, "Raft snapshot is not consistent");
	conf = malloc((size_t) snap->conf_len + 1);
	data = malloc((size_t) snap->data_len + 1);
	if (conf == NULL || data == NULL)
	{
		free(conf);
		free(data);
		return qdb_raft_storage_fail(s, "out of memory for a Raft snapshot");
	}
	memcpy(conf, snap->conf, snap->conf_len);
	memcpy(data, snap->data, snap->data_len);
	snap->conf = conf;
	snap->data = data;
	return true;
}

void
qdb_storage_close(QdbRaftStorage *s)
{
	if (s->log_fd >= 0)
		close(s->log_fd);
	if (s->dir_fd >= 0)
		close(s->dir_fd);
	free(s->entries);
	free(s->batch);
	free(s->log_image);
	free(s->snap_image);
	free(s);
}

void
qdb_storage_set_term(QdbRaftStorage *s, uint64_t term)
{
	s->term = term;
	s->vote = 0;
	s->meta_dirty = true;
}

void
qdb_storage_set_vote(QdbRaftStorage *s, uint64_t vote)
{
	s->vote = vote;
	s->meta_dirty = true;
}

bool
qdb_storage_append(QdbRaftStorage *s, uint64_t term, uint8_t type,
				   const void *data, uint32_t len)
{
	size_t		used = s->npending > 0 ? s->batch_used : BATCH_HEADER;
	size_t		need = used + ENTRY_HEADER + len;
	QdbLogEntry *e;

	if (s->failed || !qdb_raft_reserve_entries(s, 1))
		return false;
	if (len > QDB_RAFT_MAX_ENTRY)
		return qdb_raft_storage_fail(s, "Raft log entry of %u bytes is too long", len);
	if (need > s->batch_cap)
	{
		uint8_t    *batch = realloc(s->batch, need * 2);

		if (batch == NULL)
			return qdb_raft_storage_fail(s, "out of memory for the Raft log");
		s->batch = batch;
		s->batch_cap = need * 2;
	}
	qdb_raft_put_entry(s->batch + used, term, type, data, len);
	e = &s->entries[s->n++];
	e->term = term;
	e->type = type;
	e->len = len;
	e->offset = used + ENTRY_HEADER;
	s->batch_used = need;
	s->npending++;
	return true;
}

bool
qdb_storage_sync_meta(QdbRaftStorage *s)
{
	if (s->failed)
		return false;
	if (!s->meta_dirty)
		return true;
	if (!qdb_raft_write_meta(s->dir_fd, s->id, s->term, s->vote))
		return qdb_raft_storage_fail(s, "could not write Raft metadata: %s", strerror(errno));
	s->meta_dirty = false;
	return qdb_raft_write_mark(s, s->marked);
}

bool
qdb_storage_sync(QdbRaftStorage *s)
{
	uint8_t    *image;
	size_t		i;

	/* The term first: opening takes a log that is ahead of it for damage. */
	if (!qdb_storage_sync_meta(s))
		return false;
	if (s->npending == 0)
		return true;
	qdb_raft_put_batch_header(s->batch, (uint32_t) (s->batch_used - BATCH_HEADER),
							  (uint32_t) s->npending, s->first + s->n - s->npending);
	image = realloc(s->log_image, s->log_end + s->batch_used);
	if (image == NULL)
		return qdb_raft_storage_fail(s, "out of memory for the Raft log");
	s->log_image = image;
	memcpy(image + s->log_end, s->batch, s->batch_used);
	if (!qdb_raft_write_at(s->log_fd, s->batch, s->batch_used, s->log_end) ||
		fdatasync(s->log_fd) != 0)
		return qdb_raft_storage_fail(s, "could not write Raft log: %s", strerror(errno));
	for (i = s->n - s->npending; i < s->n; i++)
		s->entries[i].offset += s->log_end;
	s->log_end += s->batch_used;
	s->npending = 0;
	return raise_mark(s);
}

/*
 * Entries share batches, so a cut inside one rewrites the log; conflicts are
 * rare and the log is short.
 */
bool
qdb_storage_truncate(QdbRaftStorage *s, uint64_t index)
{
	if (s->failed)
		return false;
	if (index >= s->first + s->n)
		return true;
	if (!qdb_storage_sync(s))
		return false;
	s->n = index <= s->first ? 0 : (size_t) (index - s->first);
	return lower_mark(s, qdb_storage_end(s)) && rewrite_log(s, s->first);
}

bool
qdb_storage_put_snapshot(QdbRaftStorage *s, const QdbRaftSnapshot *snap, unsigned trailing)
{
	size_t		size = SNAP_HEADER + (size_t) snap->conf_len + snap->data_len + 4;
	uint8_t    *buf;
	QdbWriter	w = {NULL, size, 0, false};
	QdbRaftEnd	end = {snap->term, snap->index};

	if (!qdb_storage_sync(s) || (trailing == 0 && !lower_mark(s, end)))
		return false;
	w.buf = buf = malloc(size);
	if (buf == NULL)
		return qdb_raft_storage_fail(s, "out of memory for a Raft snapshot");
	qdb_put_u32(&w, SNAP_MAGIC);
	qdb_put_u32(&w, QDB_RAFT_SNAP_FORMAT);
	qdb_put_u64(&w, s->id);
	qdb_put_u64(&w, snap->index);
	qdb_put_u64(&w, snap->term);
	qdb_put_u64(&w, snap->conf_index);
	qdb_put_u32(&w, snap->conf_len);
	qdb_put_u32(&w, snap->data_len);
	qdb_put_bytes(&w, snap->conf, snap->conf_len);
	qdb_put_bytes(&w, snap->data, snap->data_len);
	qdb_put_u32(&w, qdb_crc32c(0, buf, size - 4));
	free(s->snap_image);
	s->snap_image = buf;
	s->snap_size = size;
	s->copied = false;
	if (w.failed || !qdb_raft_replace_file(s->dir_fd, SNAP_NAME, buf, size))
		return qdb_raft_storage_fail(s, "could not write Raft snapshot: %s", strerror(errno));
	s->snap_index = snap->index;
	s->snap_term = snap->term;
	if (trailing == 0)
	{
		s->n = 0;
		return rewrite_log(s, snap->index + 1) && raise_mark(s);
	}
	if (snap->index <= trailing || snap->index - trailing < s->first)
		return true;
	return rewrite_log(s, snap->index - trailing + 1);
}

uint64_t
qdb_storage_last_index(const QdbRaftStorage *s)
{
	return s->first + s->n - 1;
}

uint64_t
qdb_storage_term_of(const QdbRaftStorage *s, uint64_t index)
{
	if (index >= s->first && index - s->first < s->n)
		return s->entries[index - s->first].term;
	return index != 0 && index == s->snap_index ? s->snap_term : 0;
}

bool
qdb_storage_read(QdbRaftStorage *s, uint64_t index, void *buf)
{
	const QdbLogEntry *e = &s->entries[index - s->first];
	bool		pending = index - s->first >= s->n - s->npending;

	memcpy(buf, (pending ? s->batch : s->log_image) + e->offset, e->len);
	return true;
}
