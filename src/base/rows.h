/*-------------------------------------------------------------------------
 *
 * rows.h
 *		The result rows of SQL functions, as lists of typed values.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BASE_ROWS_H
#define QDB_BASE_ROWS_H

#include "postgres.h"

#include "funcapi.h"
#include "utils/builtins.h"
#include "utils/timestamp.h"

#define QDB_MAX_COLUMNS		24

#define qdb_timestamp_of_unix(unix_us)	((unix_us) - (POSTGRES_EPOCH_JDATE - UNIX_EPOCH_JDATE) * USECS_PER_DAY)

typedef enum QdbValueType
{
	QDB_VALUE_TEXT,				/* UTF-8; null if NULL or empty */
	QDB_VALUE_STRING,			/* UTF-8; null if NULL */
	QDB_VALUE_LOCAL,			/* in the database's encoding; null if NULL */
	QDB_VALUE_INT4,
	QDB_VALUE_INT8,
	QDB_VALUE_KNOWN,			/* bigint; null if negative */
	QDB_VALUE_BOOL,
	QDB_VALUE_LSN,				/* null if invalid */
	QDB_VALUE_TIME,				/* microseconds of Unix time */
	QDB_VALUE_DATUM				/* of any other type */
} QdbValueType;

typedef struct QdbValue
{
	QdbValueType type;
	int64		number;
	const char *text;
	Datum		datum;
	bool		isnull;
	const char *key;			/* in JSON (base/views.h) */
} QdbValue;

#define QDB_TEXT(t)		((QdbValue) {QDB_VALUE_TEXT, .text = (t)})
#define QDB_NAME(member)	QDB_TEXT((member) != NULL ? (member)->name : NULL)
#define QDB_STRING(t)	((QdbValue) {QDB_VALUE_STRING, .text = (t)})
#define QDB_LOCAL(t)	((QdbValue) {QDB_VALUE_LOCAL, .text = (t)})
#define QDB_INT4(n)		((QdbValue) {QDB_VALUE_INT4, (n)})
#define QDB_INT8(n)		((QdbValue) {QDB_VALUE_INT8, (n)})
#define QDB_KNOWN(n)	((QdbValue) {QDB_VALUE_KNOWN, (n)})
#define QDB_MS(us)		QDB_KNOWN((us) < 0 ? -1 : (us) / 1000)
#define QDB_BOOL(b)		((QdbValue) {QDB_VALUE_BOOL, (b)})
#define QDB_LSN(lsn)	((QdbValue) {QDB_VALUE_LSN, (lsn)})
#define QDB_TIME(us)	((QdbValue) {QDB_VALUE_TIME, (us)})
#define QDB_DATUM(d)	((QdbValue) {QDB_VALUE_DATUM, .datum = (d)})
#define QDB_NULL_IF(condition, value)	((condition) ? (QdbValue) {QDB_VALUE_DATUM, .isnull = true} : (value))

/*
 * QDB_PUT_ROW adds a row to the set that InitMaterializedSRF() began, and QDB_FORM_ROW makes the
 * result of a function that returns one row.  Columns are only ever appended, so a function of
 * an older release gets the first ones.
 */
#define QDB_VALUES(...)	(QdbValue[]) {__VA_ARGS__}, sizeof((QdbValue[]) {__VA_ARGS__}) / sizeof(QdbValue)
#define QDB_PUT_ROW(fcinfo, ...)	qdb_put_row(fcinfo, QDB_VALUES(__VA_ARGS__))
#define QDB_FORM_ROW(fcinfo, ...)	qdb_form_row(fcinfo, QDB_VALUES(__VA_ARGS__))

extern void qdb_put_row(FunctionCallInfo fcinfo, const QdbValue *values, int n);
extern Datum qdb_form_row(FunctionCallInfo fcinfo, const QdbValue *values, int n);

/* A text of the state as a value of this database; never an error. */
extern Datum qdb_text_datum(const char *utf8);

#endif							/* QDB_BASE_ROWS_H */
