/*-------------------------------------------------------------------------
 *
 * file.h
 *		Reading and writing of small files.
 *
 * Unless noted otherwise, a function that fails sets errno and reports nothing.
 * To replace a file under QDB_DIR durably, use qdb_write_file().
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BASE_FILE_H
#define QDB_BASE_FILE_H

#include "postgres.h"

#include <dirent.h>
#include <sys/stat.h>

typedef enum QdbPresence
{
	QDB_ABSENT,
	QDB_PRESENT,
	QDB_PRESENCE_UNKNOWN		/* the file system failed; see errno */
} QdbPresence;

/* The first follows a symbolic link, and the second does not. */
extern QdbPresence qdb_file_presence(const char *path);
extern QdbPresence qdb_name_presence(const char *path);

/* The same, but these raise an error if the answer is unknown.  In the postmaster, that is FATAL. */
extern bool qdb_file_exists(const char *path);
extern bool qdb_name_exists(const char *path);

/* Reads up to size bytes, without waiting for a pipe.  Returns their number, or -1. */
extern ssize_t qdb_read_file(const char *path, void *buf, size_t size);

/* Returns the number of bytes read.  errno is 0 unless a failure ended the read before the end of the file. */
extern size_t qdb_read_range(int fd, void *buf, size_t length, off_t offset);

/* Returns the palloc'd contents followed by a zero byte, or NULL.  length can be NULL. */
extern char *qdb_read_whole_file(const char *path, size_t *length);

/*
 * Reads the "key=value" fields of a state file as sscanf() does, and returns their number.  Returns -1 if the file
 * could not be read.  If checked is set, a file that qdb_text_is_intact() rejects has no fields.
 */
extern int	qdb_scan_file(const char *path, bool checked, const char *format,...) __attribute__((format(scanf, 3, 4)));

/* Creates an empty file unless one exists.  Not durable. */
extern bool qdb_create_file(const char *path);

/*
 * Writes a file in place, and removes it if that fails.  sync makes the contents
 * durable, but not the name.  A mode of -1 stands for that of the data directory's files.
 */
extern bool qdb_put_file(const char *path, const void *data, size_t length, bool sync, int mode);

/* Replaces a file atomically, by way of "path.tmp".  Not durable. */
extern bool qdb_replace_file(const char *path, const void *data, size_t length);

/* Removes a file if it exists, and logs a failure.  Not durable. */
extern void qdb_discard_file(const char *path);

/* Closes all descriptors from "first" upward. */
extern void qdb_close_from(int first);

#endif							/* QDB_BASE_FILE_H */
