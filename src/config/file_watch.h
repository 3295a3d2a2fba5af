/*-------------------------------------------------------------------------
 *
 * file_watch.h
 *		Reload the configuration when its files change (quantadb.watch_files).
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CONFIG_FILE_WATCH_H
#define QDB_CONFIG_FILE_WATCH_H

extern void qdb_define_file_watch_setting(void);

/*
 * Called in each iteration of the coordinator's loop; never blocks.  Returns
 * the maximum number of milliseconds until the next call.
 */
extern int	qdb_file_watch_tick(void);

#endif							/* QDB_CONFIG_FILE_WATCH_H */
