/*-------------------------------------------------------------------------
 *
 * support.c
 *		Errors, memory that lasts for one visit, JSON, digests and times.
 *
 *-------------------------------------------------------------------------
 */
#include "operator/support.h"

#include <errno.h>
#include <openssl/sha.h>
#include <stdarg.h>

#define TIME_FORMAT		"%Y-%m-%dT%H:%M:%SZ"

typedef struct Kept
{
	struct Kept *next;
	json_t	   *value;
	char	   *text;
} Kept;

QdbOptions	qdb_options;
char		qdb_error[QDB_STATUS_TEXT_SIZE];
bool		qdb_interrupted;
static Kept *kept = NULL;

void *
qdb_allocated(void *pointer)
{
	if (pointer == NULL)
	{
		fputs("out of memory\n", stderr);
		exit(1);
	}
	return pointer;
}

static void
keep(json_t *value, char *text)
{
	Kept	   *entry = qdb_allocated(malloc(sizeof(Kept)));

	*entry = (Kept) {kept, value, text};
	kept = entry;
}

json_t *
qdb_keep(json_t *value)
{
	keep(value, NULL);
	return value;
}

void
qdb_release_kept(void)
{
	while (kept != NULL)
	{
		Kept	   *entry = kept;

		kept = entry->next;
		json_decref(entry->value);
		free(entry->text);
		free(entry);
	}
}

__attribute__((format(printf, 1, 0)))
static char *
format_list(const char *format, va_list arguments)
{
	char	   *text;

	if (vasprintf(&text, format, arguments) < 0)
		text = NULL;
	keep(NULL, qdb_allocated(text));
	return text;
}

char *
qdb_format(const char *format,...)
{
	va_list		arguments;
	char	   *text;

	va_start(arguments, format);
	text = format_list(format, arguments);
	va_end(arguments);
	return text;
}

bool
qdb_fail(const char *format,...)
{
	va_list		arguments;

	va_start(arguments, format);
	COPY(qdb_error, format_list(format, arguments));
	va_end(arguments);
	return false;
}

void
qdb_log(const char *format,...)
{
	va_list		arguments;
	char		line[QDB_STATUS_TEXT_SIZE * 2];

	va_start(arguments, format);
	COPY(line, format_list(format, arguments));
	va_end(arguments);
	fprintf(stderr, "%s %s\n", qdb_format_time(time(NULL)), line);
}

json_t *
qdb_build(const char *format,...)
{
	va_list		arguments;
	json_error_t error;
	json_t	   *value;

	va_start(arguments, format);
	value = json_vpack_ex(&error, 0, format, arguments);
	va_end(arguments);
	if (value == NULL)
	{
		qdb_log("could not build JSON \"%s\": %s", format, error.text);
		exit(1);
	}
	return qdb_keep(value);
}

char *
qdb_read_file(const char *path)
{
	FILE	   *file = fopen(path, "re");
	char	   *text = NULL;
	size_t		size = 0;
	FILE	   *copy;
	char		block[4096];
	size_t		n;
	bool		failed;

	if (file == NULL)
	{
		qdb_fail("could not open file \"%s\": %s", path, strerror(errno));
		return NULL;
	}
	copy = qdb_allocated(open_memstream(&text, &size));
	while ((n = fread(block, 1, sizeof(block), file)) > 0)
		fwrite(block, 1, n, copy);
	failed = ferror(file) != 0;
	fclose(file);
	failed |= fclose(copy) != 0;
	keep(NULL, text);
	if (failed)
		qdb_fail("could not read file \"%s\"", path);
	return failed ? NULL : text;
}

/* Returns 0 if no valid character begins here. */
static size_t
character_length(const char *text)
{
	unsigned char first = (unsigned char) text[0];
	size_t		length = first < 0x80 ? 1 : first < 0xE0 ? 2 : first < 0xF0 ? 3 : 4;
	json_t	   *valid;

	if (length == 1)
		return 1;
	valid = json_stringn(text, strnlen(text, length));
	length = json_string_length(valid);
	json_decref(valid);
	return length;
}

void
qdb_copy(char *to, size_t size, const char *from)
{
	size_t		used = 0;

	while (*from != '\0')
	{
		size_t		length = character_length(from);

		if (used + (length > 0 ? length : 1) >= size)
			break;
		if (length == 0)
			to[used++] = '?';
		else if ((unsigned char) *from > ' ')
		{
			memcpy(to + used, from, length);
			used += length;
		}
		else if (used > 0 && to[used - 1] != ' ')
			to[used++] = ' ';
		from += length > 0 ? length : 1;
	}
	to[used - (used > 0 && to[used - 1] == ' ')] = '\0';
}

json_t *
qdb_at(json_t *value,...)
{
	va_list		keys;
	const char *key;

	va_start(keys, value);
	while ((key = va_arg(keys, const char *)) != NULL)
		value = json_object_get(value, key);
	va_end(keys);
	return json_is_null(value) ? NULL : value;
}

const char *
qdb_text(const json_t *value)
{
	return json_is_string(value) ? json_string_value(value) : "";
}

/* A member of another type is left for the chart to refuse.  Jansson ignores changes to it. */
json_t *
qdb_child(json_t *object, const char *key)
{
	if (AT(object, key) == NULL)
		json_object_set_new(object, key, json_object());
	return AT(object, key);
}

json_t *
qdb_find(json_t *array, const char *key, const char *text)
{
	EACH(item, array)
	{
		if (EQUAL(TEXT(item, key), text))
			return item;
	}
	return NULL;
}

json_t *
qdb_find_named(json_t *objects, const char *name)
{
	EACH(object, objects)
	{
		if (EQUAL(NAME(object), name))
			return object;
	}
	return NULL;
}

bool
qdb_lists(json_t *array, const char *text)
{
	EACH(item, array)
	{
		if (EQUAL(qdb_text(item), text))
			return true;
	}
	return false;
}

void
qdb_digest(const json_t *value, char *hex, size_t size)
{
	char	   *text = qdb_allocated(json_dumps(value, JSON_COMPACT | JSON_SORT_KEYS));
	unsigned char digest[SHA256_DIGEST_LENGTH];

	SHA256((const unsigned char *) text, strlen(text), digest);
	free(text);
	for (size_t i = 0; 2 * i + 2 < size && i < sizeof(digest); i++)
		snprintf(hex + 2 * i, 3, "%02x", digest[i]);
}

time_t
qdb_parse_time(const char *text)
{
	struct tm	fields = {0};

	return strptime(text, TIME_FORMAT, &fields) != NULL ? timegm(&fields) : 0;
}

const char *
qdb_format_time(time_t when)
{
	struct tm	fields;
	char		text[32] = "";

	if (gmtime_r(&when, &fields) != NULL)
		strftime(text, sizeof(text), TIME_FORMAT, &fields);
	return qdb_format("%s", text);
}

time_t
qdb_clock(void)
{
	struct timespec now;

	clock_gettime(CLOCK_MONOTONIC, &now);
	return now.tv_sec;
}
