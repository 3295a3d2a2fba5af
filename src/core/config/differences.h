/*-------------------------------------------------------------------------
 *
 * differences.h
 *		Parse and compare the text form of members' configurations.
 *
 * Each line has a name, a tab, "R" if a restart is pending or else "-", a tab
 * and the value.  Lines named QDB_CONFIG_RULE are the rules of pg_hba.conf, in
 * order.  QDB_CONFIG_RELOAD says why the last reload failed, and
 * QDB_CONFIG_RESTART lists the parameters that wait for a restart.
 * QDB_CONFIG_SHARED_RULES says that the host rules are the cluster's, and
 * QDB_CONFIG_ENCRYPTED that the data directory is encrypted.  Names that
 * begin with "#" are not compared.
 *
 */
#ifndef QDB_CORE_CONFIG_DIFFERENCES_H
#define QDB_CORE_CONFIG_DIFFERENCES_H

#include <stdbool.h>
#include <stddef.h>

#define QDB_CONFIG_MAX_BYTES	(64 * 1024)
#define QDB_CONFIG_NAME_SIZE	128
#define QDB_CONFIG_VALUE_SIZE	512
#define QDB_CONFIG_RULE			"#"
#define QDB_CONFIG_RELOAD		"#reload"
#define QDB_CONFIG_RESTART		"#restart"
#define QDB_CONFIG_SHARED_RULES	"#shared_rules"
#define QDB_CONFIG_ENCRYPTED	"#encrypted"

typedef struct QdbConfigItem
{
	char		name[QDB_CONFIG_NAME_SIZE];
	bool		pending_restart;
	char		value[QDB_CONFIG_VALUE_SIZE];
} QdbConfigItem;

/* Reads a line and advances the cursor.  False at the end, or at a malformed line. */
extern bool qdb_config_next(const char **cursor, QdbConfigItem *item);
extern bool qdb_config_find(const char *config, const char *name, QdbConfigItem *item);
extern bool qdb_config_is(const char *config, const char *name, const char *value);

/* Is the name in a list that is separated by commas or spaces?  An entry may end in "*". */
extern bool qdb_config_lists(const char *list, const char *name);

/* Does the other configuration have a different value?  A setting that it lacks does not count. */
extern bool qdb_config_differs(const QdbConfigItem *item, const char *other);

/* The number of settings that differ; names gets as many as fit, as in "a, b and 3 more". */
extern int	qdb_config_differences(const char *config, const char *other, char *names, size_t size);

/* Does the primary archive WAL while the target would not? */
extern bool qdb_config_stops_archiving(const char *primary, const char *target);

/* Finds a rule that admits clients without authentication, and that the primary's configuration lacks. */
extern bool qdb_config_find_extra_trust(const char *config, const char *primary, QdbConfigItem *rule);

#endif							/* QDB_CORE_CONFIG_DIFFERENCES_H */
