/*-------------------------------------------------------------------------
 *
 * support.h
 *		The operator's options, and the helpers that all its files use.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_OPERATOR_SUPPORT_H
#define QDB_OPERATOR_SUPPORT_H

#include <jansson.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "core/operator/next_step.h"

#define QDB_PRINTF(n)		__attribute__((format(printf, n, n + 1)))
#define lengthof(array)		(sizeof(array) / sizeof((array)[0]))

/* A member of nested objects, or NULL; as text, or ""; as a number, or 0. */
#define AT(value, ...)		qdb_at(value, __VA_ARGS__, (const char *) NULL)
#define TEXT(value, ...)	qdb_text(AT(value, __VA_ARGS__))
#define NUMBER(value, ...)	((int) json_integer_value(AT(value, __VA_ARGS__)))
#define NAME(object)		TEXT(object, "metadata", "name")
#define LABEL(object, key)	TEXT(object, "metadata", "labels", key)
#define COMPONENT(object)	LABEL(object, "app.kubernetes.io/component")
#define POD_COMPONENT(set)	COMPONENT(AT(set, "spec", "template"))
#define EQUAL(a, b)			(strcmp(a, b) == 0)
#define COPY(array, text)	qdb_copy(array, sizeof(array), text)

/* Loops over an array, which may be NULL. */
#define EACH(item, array) \
	for (json_t *item##_all = (array), *item = item##_all; item != NULL; item = NULL) \
		for (size_t item##_index = 0; (item = json_array_get(item##_all, item##_index)) != NULL; item##_index++)

typedef struct QdbOptions
{
	const char *chart;			/* directory */
	char		chart_digest[QDB_CHART_DIGEST_SIZE];
	json_t	   *namespaces;		/* empty: all */
	json_t	   *service_accounts;	/* that pods may use */
	json_t	   *volume_types;	/* in addition to the harmless ones */
} QdbOptions;

extern QdbOptions qdb_options;
extern char qdb_error[QDB_STATUS_TEXT_SIZE];
extern bool qdb_interrupted;	/* Helm or the API server gave no verdict */

extern bool qdb_fail(const char *format,...) QDB_PRINTF(1);
extern void qdb_log(const char *format,...) QDB_PRINTF(1);
extern void *qdb_allocated(void *pointer);
extern char *qdb_format(const char *format,...) QDB_PRINTF(1);
extern json_t *qdb_keep(json_t *value);
extern json_t *qdb_build(const char *format,...);	/* as json_pack() */
extern void qdb_release_kept(void);
extern char *qdb_read_file(const char *path);

/* Copies as much as fits, as one line of valid UTF-8. */
extern void qdb_copy(char *to, size_t size, const char *from);

extern json_t *qdb_at(json_t *value,...);
extern const char *qdb_text(const json_t *value);
extern json_t *qdb_child(json_t *object, const char *key);	/* creates it */
extern json_t *qdb_find(json_t *array, const char *key, const char *text);
extern json_t *qdb_find_named(json_t *objects, const char *name);
extern bool qdb_lists(json_t *array, const char *text);
extern void qdb_digest(const json_t *value, char *hex, size_t size);
extern time_t qdb_parse_time(const char *text); /* 0 if invalid */
extern const char *qdb_format_time(time_t when);
extern time_t qdb_clock(void);	/* monotonic */

#endif							/* QDB_OPERATOR_SUPPORT_H */
