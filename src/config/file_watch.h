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
 * the maximum number of milliseconds until the next call.  Sets *tls_changed
 * if the server's TLS files may have changed and no reload will follow.
 */
extern int	qdb_file_watch_tick(bool *tls_changed);

#endif							/* QDB_CONFIG_FILE_WATCH_H */
