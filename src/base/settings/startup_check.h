/*-------------------------------------------------------------------------
 *
 * startup_check.h
 *		Refuse to start if a quantadb.* parameter has an invalid value.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BASE_SETTINGS_STARTUP_CHECK_H
#define QDB_BASE_SETTINGS_STARTUP_CHECK_H

/* Call the first before defining the parameters, and the second afterward. */
extern void qdb_keep_typed_settings(void);
extern void qdb_check_typed_settings(void);

#endif							/* QDB_BASE_SETTINGS_STARTUP_CHECK_H */
