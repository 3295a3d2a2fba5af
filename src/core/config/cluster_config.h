/*-------------------------------------------------------------------------
 *
 * cluster_config.h
 *		The parameters and pg_hba.conf rules that all members share.
 *
 * The replicated state has only a version number and a digest.  The text is in a
 * file on each member, and a majority of the voters has stored it before its
 * version is proposed, so every majority can supply it.
 *
 * Each line of the text has a name, a tab, the version that last set it, a tab
 * and a value.  The first line has the text's own version and the cluster's ID.
 * A value of several lines, which only the rules have, repeats its name.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_CONFIG_CLUSTER_CONFIG_H
#define QDB_CORE_CONFIG_CLUSTER_CONFIG_H

#include "core/config/differences.h"
#include "core/state/state.h"

#define QDB_ENTRY_VALUE_SIZE	4096
#define QDB_HEADER_ENTRY		"@"
#define QDB_HBA_ENTRY			"#"

typedef struct QdbConfigEntry
{
	char		name[QDB_CONFIG_NAME_SIZE];
	uint64_t	version;
	char		value[QDB_ENTRY_VALUE_SIZE];
} QdbConfigEntry;

/* Reads a line and advances the cursor.  False at the end, or at a malformed line. */
extern bool qdb_next_entry(const char **cursor, QdbConfigEntry *entry);
extern bool qdb_find_entry(const char *text, const char *name, QdbConfigEntry *entry);

/* False for the header and the rules. */
extern bool qdb_is_parameter_entry(const QdbConfigEntry *entry);

/* Would a configuration file accept this name?  Upper case is not allowed. */
extern bool qdb_is_parameter_name(const char *name);

/* Does the text have this entry, with the same version and value? */
extern bool qdb_has_entry(const char *text, const QdbConfigEntry *entry);

/*
 * Writes the version that follows "base" into "text", which has room for
 * QDB_CONFIG_MAX_BYTES.  A NULL value removes the name, and a NULL name changes
 * only the header.  False if the text or one of its lines is too long.
 */
extern bool qdb_edit_config(const QdbState *state, const char *base, const char *name, const char *value, char *text);

extern bool qdb_config_is_known(const QdbConfigVersion *version);
extern bool qdb_same_config(const QdbConfigVersion *a, const QdbConfigVersion *b);
extern void qdb_make_config_command(const QdbConfigVersion *version, QdbCommand *command);
extern QdbConfigVersion qdb_config_of_command(const QdbCommand *command);

typedef enum QdbConfigMessageKind
{
	QDB_CONFIG_CHECK = 1,		/* text: check and store this proposal */
	QDB_CONFIG_ACCEPTED,
	QDB_CONFIG_REFUSED,			/* text: why */
	QDB_CONFIG_ABSTAINED,		/* the sender is joining, or cannot install */
	QDB_CONFIG_POLL,			/* answered once the version is in effect */
	QDB_CONFIG_APPLIED,
	QDB_CONFIG_NEEDS_RESTART,	/* like APPLIED */
	QDB_CONFIG_FETCH,
	QDB_CONFIG_TEXT				/* text: the answer to FETCH */
} QdbConfigMessageKind;

/* The payload of QDB_FRAME_CLUSTER_CONFIG.  The text is not terminated. */
typedef struct QdbConfigMessage
{
	uint8_t		kind;
	QdbConfigVersion version;
	const uint8_t *text;
	uint32_t	length;
} QdbConfigMessage;

#define QDB_CONFIG_MESSAGE_BYTES	(QDB_CONFIG_MAX_BYTES + 64)

extern bool qdb_config_message_encode(const QdbConfigMessage *message, uint8_t *buf, uint32_t *len);
extern bool qdb_config_message_decode(const uint8_t *buf, uint32_t len, QdbConfigMessage *message);

#endif							/* QDB_CORE_CONFIG_CLUSTER_CONFIG_H */
