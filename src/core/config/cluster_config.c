/*-------------------------------------------------------------------------
 *
 * cluster_config.c
 *		Read and edit the cluster's configuration, and record its version.
 *
 *-------------------------------------------------------------------------
 */
#include "core/config/cluster_config.h"

#include <stdio.h>
#include <string.h>

#include "core/state/state_internal.h"
#include "core/wire/walk.h"

#define LETTERS		"abcdefghijklmnopqrstuvwxyz_"
#define DIGITS		"0123456789"

static bool
read_field(const char **cursor, char end, char *field, size_t size)
{
	size_t		length = strcspn(*cursor, end == '\t' ? "\t\n" : "\n");

	if (length >= size || (*cursor)[length] != end)
		return false;
	memcpy(field, *cursor, length);
	field[length] = '\0';
	*cursor += length + 1;
	return true;
}

bool
qdb_next_entry(const char **cursor, QdbConfigEntry *entry)
{
	const char *next = *cursor;
	char		version[24];

	if (!read_field(&next, '\t', entry->name, sizeof(entry->name)) || !read_field(&next, '\t', version, sizeof(version)) ||
		!read_field(&next, '\n', entry->value, sizeof(entry->value)))
		return false;
	entry->version = 0;
	for (size_t i = 0; i < strspn(version, DIGITS); i++)
		entry->version = 10 * entry->version + (uint64_t) (version[i] - '0');
	*cursor = next;
	return true;
}

bool
qdb_find_entry(const char *text, const char *name, QdbConfigEntry *entry)
{
	while (qdb_next_entry(&text, entry))
	{
		if (strcmp(entry->name, name) == 0)
			return true;
	}
	return false;
}

bool
qdb_is_parameter_entry(const QdbConfigEntry *entry)
{
	return qdb_is_parameter_name(entry->name);
}

static size_t
identifier_length(const char *text)
{
	return strspn(text, LETTERS) > 0 ? strspn(text, LETTERS DIGITS) : 0;
}

bool
qdb_is_parameter_name(const char *name)
{
	size_t		length = identifier_length(name);

	if (length > 0 && name[length] == '.' && identifier_length(name + length + 1) > 0)
		length += 1 + identifier_length(name + length + 1);
	return length > 0 && length < QDB_CONFIG_NAME_SIZE && name[length] == '\0';
}

bool
qdb_has_entry(const char *text, const QdbConfigEntry *entry)
{
	QdbConfigEntry found;

	return qdb_find_entry(text, entry->name, &found) && found.version == entry->version && strcmp(found.value, entry->value) == 0;
}

static void
put_entry(QdbWriter *w, const char *name, uint64_t version, const char *value)
{
	char		number[24];

	snprintf(number, sizeof(number), "\t%llu\t", (unsigned long long) version);
	do
	{
		size_t		length = strcspn(value, "\n");

		w->failed |= length >= QDB_ENTRY_VALUE_SIZE;
		qdb_put_bytes(w, name, strlen(name));
		qdb_put_bytes(w, number, strlen(number));
		qdb_put_bytes(w, value, length);
		qdb_put_u8(w, '\n');
		value += length + (value[length] == '\n');
	} while (*value != '\0');
}

bool
qdb_edit_config(const QdbState *state, const char *base, const char *name, const char *value, char *text)
{
	QdbWriter	w = {.buf = (uint8_t *) text,.size = QDB_CONFIG_MAX_BYTES};
	uint64_t	version = state->operations.config.number + 1;
	QdbConfigEntry entry;

	put_entry(&w, QDB_HEADER_ENTRY, version, state->cluster_id);
	while (qdb_next_entry(&base, &entry))
	{
		if (strcmp(entry.name, QDB_HEADER_ENTRY) != 0 && (name == NULL || strcmp(entry.name, name) != 0))
			put_entry(&w, entry.name, entry.version, entry.value);
	}
	if (name != NULL && value != NULL)
		put_entry(&w, name, version, value);
	qdb_put_u8(&w, 0);
	return !w.failed;
}

bool
qdb_config_is_known(const QdbConfigVersion *version)
{
	static const uint8_t zeros[QDB_CONFIG_DIGEST_SIZE];

	return memcmp(version->digest, zeros, sizeof(zeros)) != 0;
}

bool
qdb_same_config(const QdbConfigVersion *a, const QdbConfigVersion *b)
{
	return a->number == b->number && memcmp(a->digest, b->digest, sizeof(a->digest)) == 0;
}

void
qdb_make_config_command(const QdbConfigVersion *version, QdbCommand *command)
{
	memset(command, 0, sizeof(*command));
	command->type = QDB_CMD_CONFIG;
	command->number = version->number;
	memcpy(command->token.secret_hash, version->digest, sizeof(version->digest));
}

QdbConfigVersion
qdb_config_of_command(const QdbCommand *command)
{
	QdbConfigVersion version = {.number = command->number};

	memcpy(version.digest, command->token.secret_hash, sizeof(version.digest));
	return version;
}

/* Of two changes that were made from the same version, the second is refused. */
QdbResult
qdb_apply_config(QdbState *state, const QdbCommand *command)
{
	QdbConfigVersion version = qdb_config_of_command(command);

	if (!qdb_config_is_known(&version))
		return QDB_BAD_VALUE;
	if (qdb_same_config(&version, &state->operations.config))
		return QDB_UNCHANGED;
	if (version.number != state->operations.config.number + 1)
		return QDB_STALE;
	state->operations.config = version;
	qdb_add_journal(state, command, "configure", command->node, "");
	return QDB_OK;
}

static void
walk_message(QdbWalker *w, void *fields)
{
	QdbConfigMessage *message = fields;

	qdb_walk_u8(w, &message->kind);
	qdb_walk_config_version(w, &message->version);
	qdb_walk_rest(w, &message->text, &message->length);
	w->bad |= message->kind < QDB_CONFIG_CHECK || message->kind > QDB_CONFIG_TEXT || message->length >= QDB_CONFIG_MAX_BYTES;
}

bool
qdb_config_message_encode(const QdbConfigMessage *message, uint8_t *buf, uint32_t *len)
{
	return qdb_encode(walk_message, message, buf, len);
}

bool
qdb_config_message_decode(const uint8_t *buf, uint32_t len, QdbConfigMessage *message)
{
	return qdb_decode(walk_message, buf, len, message, sizeof(*message));
}
