/*-------------------------------------------------------------------------
 *
 * upgrade_files.h
 *		What the server and the program quantadb exchange in a major upgrade.
 *
 * The program includes this file, so it has no includes.  Paths are relative
 * to the data directory.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_UPGRADE_UPGRADE_FILES_H
#define QDB_CORE_UPGRADE_UPGRADE_FILES_H

/* Base backups omit files with this prefix, at any depth. */
#define QDB_UPGRADE_NAME		"pgsql_tmp_upgrade"
#define QDB_UPGRADE_DIR			"quantadb/" QDB_UPGRADE_NAME

/* How far the program has come.  It exists from staging until the new version has a primary. */
#define QDB_UPGRADE_PROGRESS	QDB_UPGRADE_DIR "/progress"

/* The new catalogs, which the last primary builds and the others fetch. */
#define QDB_UPGRADE_PACKAGE		QDB_UPGRADE_DIR "/package"

/*
 * "ATTEMPT BOOT": in that start of the server, the table files had all of the
 * old WAL.  The next start replays WAL again, which makes the file obsolete.
 */
#define QDB_UPGRADE_FLUSHED		QDB_UPGRADE_DIR "/flushed"

/*
 * The empty server that a witness continues with (witness/upgrade.c), before and after the cluster
 * has decided on its version.  These paths are relative to the witness's own data directory.
 */
#define QDB_WITNESS_PREPARED	QDB_UPGRADE_DIR "/prepared"
#define QDB_WITNESS_DECIDED		QDB_UPGRADE_DIR "/decided"

/* Followed by a major version; contains the directory of that version's programs. */
#define QDB_WITNESS_BINDIR		"quantadb/bindir."

/* The router's receipts from the end of the old WAL, before and after the switch. */
#define QDB_UPGRADE_RECEIPTS	QDB_UPGRADE_DIR "/receipts"
#define QDB_OLD_RECEIPTS		"quantadb.receipts"

/*
 * Begins a comment in a timeline history file, which then has a timeline of an
 * earlier major version and its end.  Each promotion copies the comments.
 */
#define QDB_OLD_TIMELINE		"# before upgrade: "

/* In the environment of a scratch copy: where its recovery has to end, or "" in a rehearsal. */
#define QDB_UPGRADE_END_VARIABLE	"QUANTADB_UPGRADE_END"

/* In a container image with two versions: the newer one, and the file that /upgrade shows. */
#define QDB_UPGRADE_IMAGE_VARIABLE	"QUANTADB_NEW_MAJOR"
#define QDB_UPGRADE_STATE_VARIABLE	"QUANTADB_UPGRADE_STATE"

/* Appended to the name of that file.  A server that cannot join for its version writes the cluster's version there. */
#define QDB_CLUSTER_MAJOR_SUFFIX	".cluster_major"

/*
 * Set if the entrypoint of that image runs the program.  The program creates this
 * file before it stops the old server, and leaves it to the entrypoint to start the new one.
 */
#define QDB_UPGRADE_STOPPED_VARIABLE	"QUANTADB_UPGRADE_STOPPED"

#endif							/* QDB_CORE_UPGRADE_UPGRADE_FILES_H */
