/*-------------------------------------------------------------------------
 *
 * disk.h
 *		What disk.c and the files storage*.c share.
 *
 * For these files only; storage.h is the interface.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_RAFT_DISK_H
#define QDB_RAFT_DISK_H

#include "raft/storage.h"
#include "core/wire/frame.h"


#define LOG_NAME		"raft.log"
#define META_NAME		"raft.meta"
#define SNAP_NAME		"raft.snap"
#define MARK_NAME		"raft.mark"
#define LOST_NAME		"raft.lost"
#define COPY_SUFFIX		".copy"

/* The server's umask takes the group's part away, unless initdb gave it access. */
#define QDB_RAFT_FILE_MODE	0640
#define QDB_RAFT_DIR_MODE	0750

#define LOG_MAGIC		0x4c424451	/* "QDBL" */
#define BATCH_MAGIC		0x42424451	/* "QDBB" */
#define META_MAGIC		0x4d424451	/* "QDBM" */
#define SNAP_MAGIC		0x53424451	/* "QDBS" */
#define MARK_MAGIC		0x4b424451	/* "QDBK" */

#define LOG_HEADER		28		/* magic, format, id, first, crc */
#define MAX_FILE		(256 * 1024 * 1024)
#define BATCH_HEADER	28		/* magic, length, count, first, crc, header
								 * crc */
#define ENTRY_HEADER	13		/* term, type, length */
#define META_SIZE		36		/* magic, format, id, term, vote, crc */
#define MARK_SIZE		52		/* the same, with the last term and index */
#define SNAP_HEADER		48		/* magic, format, id, index, term, conf index,
								 * conf length, data length */

/* Sets failed and why, if they are not set yet; returns false. */
extern bool qdb_raft_storage_fail(QdbRaftStorage *s, const char *format,...)
			__attribute__((format(printf, 2, 3)));

/* All len bytes, or false with errno. */
extern bool qdb_raft_write_at(int fd, const uint8_t *buf, size_t len, uint64_t offset);
extern bool qdb_raft_read_at(int fd, uint8_t *buf, size_t len, uint64_t offset);

/* The whole file, malloc'd; NULL with errno (ENOENT: there is none). */
extern uint8_t *qdb_raft_read_file(int dir_fd, const char *name, size_t *len);

/* Durable on return; false with errno, and then the old file is there. */
extern bool qdb_raft_replace_file(int dir_fd, const char *name, const uint8_t *buf, size_t len);
extern bool qdb_raft_write_meta(int dir_fd, uint64_t id, uint64_t term, uint64_t vote);

extern void qdb_raft_put_meta(uint8_t *buf, uint64_t id, uint64_t term, uint64_t vote);
extern void qdb_raft_put_log_header(uint8_t *buf, uint64_t id, uint64_t first);

/* buf has BATCH_HEADER bytes and then the len bytes of count entries. */
extern void qdb_raft_put_batch_header(uint8_t *buf, uint32_t len, uint32_t count, uint64_t first);
extern void qdb_raft_put_entry(uint8_t *buf, uint64_t term, uint8_t type, const void *data, uint32_t len);

/* Room for so many entries more in memory. */
extern bool qdb_raft_reserve_entries(QdbRaftStorage *s, size_t more);

/* These return false with failed and why. */

/* Fills s from the files, and changes none of them. */
extern bool qdb_raft_load(QdbRaftStorage *s, QdbRaftFound *found);

/* Like qdb_raft_read_file.  *buf is NULL if the file is missing (ENOENT) or the disk cannot return it. */
extern bool qdb_raft_fetch_file(QdbRaftStorage *s, const char *name, uint8_t **buf, size_t *len);
extern bool qdb_raft_open_log(QdbRaftStorage *s);

/* Records term, vote and this end of the log, all of which must be durable. */
extern bool qdb_raft_write_mark(QdbRaftStorage *s, QdbRaftEnd end);

/* conf and data point into the image.  False if it is not consistent. */
extern bool qdb_raft_parse_snapshot(const uint8_t *image, size_t size, QdbRaftSnapshot *snap);

#endif							/* QDB_RAFT_DISK_H */
