/*-------------------------------------------------------------------------
 *
 * storage_load.c
 *		Reading the Raft files at the start.
 *
 * The log is synced batch by batch: a crash can tear the last one only, and
 * that one was never acknowledged.  Whether a log ends in such a batch or has
 * lost acknowledged ones cannot be told from the log; the mark decides (I31).
 * Everything from the first invalid byte on is left out, so there is no hole.
 *
 *-------------------------------------------------------------------------
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "raft/disk.h"

#define READ_ATTEMPTS	3
#define COMMON_HEADER	16		/* magic, format, id */

bool
qdb_raft_fetch_file(QdbRaftStorage *s, const char *name, uint8_t **buf, size_t *len)
{
	for (int attempt = 0; attempt < READ_ATTEMPTS; attempt++)
	{
		*buf = qdb_raft_read_file(s->dir_fd, name, len);
		if (*buf != NULL)
			return true;
		*len = 0;
		if (errno == ENOENT)
			return true;
	}
	return errno == EIO || errno == EBADMSG || errno == EFBIG ||
		qdb_raft_storage_fail(s, "could not read file \"%s/%s\": %s", s->dir, name, strerror(errno));
}

/*
 * Do the first "size" bytes end with their checksum?  If so, reads the common header, and fails the
 * storage if the file is not this member's or has another version.
 */
static bool
check_header(QdbRaftStorage *s, const char *name, QdbReader *r, size_t size, uint32_t magic, uint32_t format)
{
	QdbReader	crc = *r;
	uint32_t	found_format;
	uint64_t	id;

	if (size < COMMON_HEADER + 4 || r->size < size)
		return false;
	crc.pos = size - 4;
	if (qdb_get_u32(&crc) != qdb_crc32c(0, r->buf, size - 4) || qdb_get_u32(r) != magic)
		return false;
	found_format = qdb_get_u32(r);
	id = qdb_get_u64(r);
	if (found_format != format)
		return qdb_raft_storage_fail(s, "file \"%s\" has format version %u, but this release supports version %u",
									 name, found_format, format);
	return id == s->id ||
		qdb_raft_storage_fail(s, "file \"%s\" belongs to member %llu, not %llu",
							  name, (unsigned long long) id, (unsigned long long) s->id);
}

typedef enum FileState
{
	FILE_MISSING,
	FILE_DAMAGED,
	FILE_VALID
} FileState;

/* The metadata is a mark without an end. */
static FileState
load_mark(QdbRaftStorage *s, const char *name, QdbRaftMark *mark)
{
	bool		is_meta = strcmp(name, META_NAME) == 0;
	QdbReader	r = {0};
	uint8_t    *buf;
	bool		valid;

	if (!qdb_raft_fetch_file(s, name, &buf, &r.size) || buf == NULL)
		return errno == ENOENT ? FILE_MISSING : FILE_DAMAGED;
	r.buf = buf;
	valid = is_meta ? check_header(s, name, &r, META_SIZE, META_MAGIC, QDB_RAFT_META_FORMAT) :
		check_header(s, name, &r, MARK_SIZE, MARK_MAGIC, QDB_RAFT_MARK_FORMAT);
	mark->term = qdb_get_u64(&r);
	mark->vote = qdb_get_u64(&r);
	mark->end.term = is_meta ? 0 : qdb_get_u64(&r);
	mark->end.index = is_meta ? 0 : qdb_get_u64(&r);
	free(buf);
	if (valid && mark->term <= QDB_RAFT_MAX_NUMBER)
		return FILE_VALID;
	memset(mark, 0, sizeof(*mark));
	return FILE_DAMAGED;
}

typedef struct BatchHeader
{
	uint32_t	len;
	uint32_t	count;
	uint64_t	first;
	uint32_t	crc;
} BatchHeader;

static bool
get_batch_header(const uint8_t *buf, size_t len, BatchHeader *h)
{
	QdbReader	r = {buf, len, 0, false};
	uint32_t	magic = qdb_get_u32(&r);

	h->len = qdb_get_u32(&r);
	h->count = qdb_get_u32(&r);
	h->first = qdb_get_u64(&r);
	h->crc = qdb_get_u32(&r);
	return qdb_get_u32(&r) == qdb_crc32c(0, buf, len < BATCH_HEADER - 4 ? len : BATCH_HEADER - 4) &&
		!r.failed && magic == BATCH_MAGIC;
}

/* Is there a whole batch header anywhere in here? */
static bool
find_batch(const uint8_t *buf, size_t len)
{
	BatchHeader h;
	size_t		i;

	for (i = 0; i + BATCH_HEADER <= len; i++)
		if (buf[i] == (BATCH_MAGIC & 0xff) && get_batch_header(buf + i, len - i, &h))
			return true;
	return false;
}

/* Entries of a batch whose CRC is right; file_offset is that of buf. */
static bool
load_batch(QdbRaftStorage *s, const BatchHeader *h, const uint8_t *buf, uint64_t file_offset)
{
	QdbReader	r = {buf, h->len, 0, false};
	uint32_t	i;

	if (h->first != s->first + s->n || h->count > h->len / ENTRY_HEADER ||
		!qdb_raft_reserve_entries(s, h->count))
		return false;
	for (i = 0; i < h->count; i++)
	{
		QdbLogEntry *e = &s->entries[s->n];

		e->term = qdb_get_u64(&r);
		e->type = qdb_get_u8(&r);
		e->len = qdb_get_u32(&r);
		e->offset = file_offset + r.pos;
		if (e->len > QDB_RAFT_MAX_ENTRY || qdb_get_bytes(&r, e->len) == NULL ||
			e->term == 0 || e->term > QDB_RAFT_MAX_NUMBER || e->type < 1 || e->type > 3 ||
			(s->n > 0 && e->term < s->entries[s->n - 1].term))
			return false;
		s->n++;
	}
	return qdb_reader_done(&r);
}

/*
 * scan_log
 *		Reads all batches of the log in buf.  log_end is where the good part
 *		ends.  False if what follows cannot be a torn batch.
 */
static bool
scan_log(QdbRaftStorage *s, const uint8_t *buf, size_t len)
{
	s->last_batch = s->log_end = LOG_HEADER;
	while (s->log_end < len)
	{
		BatchHeader h;
		size_t		pos = (size_t) s->log_end;
		size_t		left = len - pos;
		size_t		n = s->n;

		/* a torn header is followed by nothing that was written later */
		if (!get_batch_header(buf + pos, left, &h))
			return !find_batch(buf + pos + 1, left - 1);
		left -= BATCH_HEADER;
		if (h.len > left || h.crc != qdb_crc32c(0, buf + pos + BATCH_HEADER, h.len))
			return h.len >= left;
		if (!load_batch(s, &h, buf + pos + BATCH_HEADER, pos + BATCH_HEADER))
		{
			s->n = n;
			return false;
		}
		s->last_batch = pos;
		s->log_end += BATCH_HEADER + h.len;
	}
	return true;
}

bool
qdb_raft_parse_snapshot(const uint8_t *image, size_t size, QdbRaftSnapshot *snap)
{
	QdbReader	r = {image, size - 4, COMMON_HEADER, false};

	snap->index = qdb_get_u64(&r);
	snap->term = qdb_get_u64(&r);
	snap->conf_index = qdb_get_u64(&r);
	snap->conf_len = qdb_get_u32(&r);
	snap->data_len = qdb_get_u32(&r);
	snap->conf = (uint8_t *) qdb_get_bytes(&r, snap->conf_len);
	snap->data = (uint8_t *) qdb_get_bytes(&r, snap->data_len);
	return qdb_reader_done(&r) && snap->index <= QDB_RAFT_MAX_NUMBER &&
		snap->term != 0 && snap->term <= QDB_RAFT_MAX_NUMBER &&
		snap->conf_index != 0 && snap->conf_index <= snap->index;
}

/* False if it is damaged. */
static bool
load_snapshot(QdbRaftStorage *s, const char *name)
{
	QdbRaftSnapshot snap;
	QdbReader	r = {0};

	free(s->snap_image);
	s->snap_index = s->snap_term = 0;
	if (!qdb_raft_fetch_file(s, name, &s->snap_image, &r.size) || s->snap_image == NULL)
		return errno == ENOENT;
	r.buf = s->snap_image;
	if (!check_header(s, name, &r, r.size, SNAP_MAGIC, QDB_RAFT_SNAP_FORMAT) ||
		!qdb_raft_parse_snapshot(r.buf, r.size, &snap))
	{
		free(s->snap_image);
		s->snap_image = NULL;
		return false;
	}
	s->snap_size = r.size;
	s->snap_index = snap.index;
	s->snap_term = snap.term;
	return true;
}

/* Continues with the snapshot alone. */
static void
empty_log(QdbRaftStorage *s)
{
	free(s->log_image);
	s->log_image = malloc(LOG_HEADER);
	s->n = 0;
	s->first = s->snap_index + 1;
	s->last_batch = s->log_end = LOG_HEADER;
	if (s->log_image == NULL)
		qdb_raft_storage_fail(s, "out of memory for the Raft log");
	else
		qdb_raft_put_log_header(s->log_image, s->id, s->first);
}

/* False if it is damaged, or does not meet the snapshot. */
static bool
load_log(QdbRaftStorage *s, const char *name)
{
	QdbReader	r = {0};
	bool		intact;

	free(s->log_image);
	s->n = 0;
	s->torn = false;
	if (!qdb_raft_fetch_file(s, name, &s->log_image, &r.size))
		return false;
	r.buf = s->log_image;
	s->first = check_header(s, name, &r, LOG_HEADER, LOG_MAGIC, QDB_RAFT_LOG_FORMAT) ? qdb_get_u64(&r) : 0;
	if (s->first == 0 || s->first > s->snap_index + 1)
	{
		empty_log(s);
		return false;
	}
	intact = scan_log(s, r.buf, r.size);
	s->torn = s->log_end < r.size;
	if (s->first == s->snap_index + 1 && s->n > 0 && s->entries[0].term < s->snap_term)
	{
		empty_log(s);
		return false;
	}

	/* A snapshot from the leader can be followed by a crash before the log is emptied. */
	if (qdb_storage_last_index(s) < s->snap_index || qdb_storage_term_of(s, s->snap_index) != s->snap_term)
		empty_log(s);
	return intact;
}

/* Returns the name of a damaged file, or NULL. */
static const char *
load_entries(QdbRaftStorage *s, bool copies)
{
	bool		has_snapshot = load_snapshot(s, copies ? SNAP_NAME COPY_SUFFIX : SNAP_NAME);
	bool		has_log = load_log(s, copies ? LOG_NAME COPY_SUFFIX : LOG_NAME);

	return !has_snapshot ? SNAP_NAME : !has_log ? LOG_NAME : NULL;
}

bool
qdb_raft_load(QdbRaftStorage *s, QdbRaftFound *found)
{
	QdbRaftMark lost = {0};
	QdbRaftMark result;
	FileState	mark;
	FileState	lost_state = load_mark(s, LOST_NAME, &lost);

	memset(found, 0, sizeof(*found));
	mark = load_mark(s, MARK_NAME, &found->mark);
	found->has_mark = mark == FILE_VALID;
	found->has_meta = load_mark(s, META_NAME, &found->files) == FILE_VALID;
	found->lost = lost_state == FILE_DAMAGED && !found->has_mark ? QDB_RAFT_UNKNOWN_END : lost.end;
	s->rewritten = load_entries(s, false);

	/* The log and the mark are never written at the same time, so no crash tears both. */
	found->damaged = s->rewritten != NULL || (s->torn && mark == FILE_DAMAGED);
	found->files.end = qdb_storage_end(s);
	if (!s->failed && qdb_judge_raft_files(found).end.term != 0)
	{
		(void) load_entries(s, true);
		if (qdb_raft_end_reaches(found->files.end, qdb_storage_end(s)))
			(void) load_entries(s, false);
		found->files.end = qdb_storage_end(s);
		if (s->rewritten == NULL)
			s->rewritten = LOG_NAME;
	}
	result = qdb_judge_raft_files(found);
	s->term = result.term;
	s->vote = result.vote;
	s->lost = result.end;
	if (!found->has_meta || s->term != found->files.term || s->vote != found->files.vote)
		s->rewritten = META_NAME;
	else if (mark == FILE_DAMAGED)
		s->rewritten = MARK_NAME;
	return !s->failed;
}
