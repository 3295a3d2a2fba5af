/* config_check.h - what is wrong in the configuration, in settings of this library */
#ifndef QDB_BASE_CONFIG_CHECK_H
#define QDB_BASE_CONFIG_CHECK_H

/* Before the settings are defined, and after: a wrong value ends the start. */
extern void qdb_keep_typed_settings(void);
extern void qdb_check_typed_settings(void);

#endif							/* QDB_BASE_CONFIG_CHECK_H */
