/*-------------------------------------------------------------------------
 *
 * serve.h
 *		Files, blocks and WAL for nodes that resynchronise: the part of the
 *		streamer (serve.c) and its helper process (source.c).
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_WAL_SERVE_H
#define QDB_WAL_SERVE_H

#include "wal/streamer.h"

/* A first frame that asks for files; may refuse. */
extern void qdb_serve_hello(QdbStream *stream, const QdbFrame *frame);
extern void qdb_serve_request(QdbStream *stream, const QdbFrame *frame);

/* Answers at most one chunk; true: there is more to do at once. */
extern bool qdb_serve_turn(QdbStream *stream, int64 now);

/* Frees what the connection holds. */
extern void qdb_serve_end(QdbStream *stream);

/* ---- serve_ask.c ---- */
/* Returns NULL if the peer is that other member, and stores WAL or also tables. */
extern const char *qdb_judge_asker(const QdbStream *stream, const char *cluster_id, uint64 id, uint64 incarnation,
								   bool needs_tables);

/* Any frame of a connection that has an asker; may refuse. */
extern void qdb_pass_request(QdbStream *stream, const QdbFrame *frame);
extern void qdb_pass_answers(struct QdbService *service);

/* Where the helper of a source writes. */
#define QDB_SOURCE_MANIFEST		QDB_DIR "/serve.%d.manifest"
#define QDB_SOURCE_NAMES		QDB_DIR "/serve.%d.names"

/* ---- manifest.c ---- */
/* Writes both, and counts what is in them; raises errors. */
extern void qdb_make_manifest(int slot, QdbManifestInfo *info);

#endif							/* QDB_WAL_SERVE_H */
