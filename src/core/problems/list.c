/*-------------------------------------------------------------------------
 *
 * list.c
 *		Keep a list of problems in order, and encode it.
 *
 *-------------------------------------------------------------------------
 */
#include "core/problems/list.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "core/wire/walk.h"

#define ROW(constant, name, severity, runbook)	{name, QDB_SEVERITY_##severity, runbook},

static const struct
{
	const char *name;
	QdbSeverity severity;
	const char *runbook;
}			kinds[] = {QDB_PROBLEM_KINDS(ROW)};

static bool
precedes(const QdbProblem *a, const QdbProblem *b)
{
	if (a->severity != b->severity)
		return a->severity < b->severity;
	return a->kind != b->kind ? a->kind < b->kind : a->member < b->member;
}

void
qdb_insert_problem(QdbProblemList *list, const QdbProblem *problem)
{
	int			place = 0;

	for (int i = 0; i < list->n; i++)
	{
		if (list->items[i].member == problem->member && strcmp(list->items[i].name, problem->name) == 0)
			return;
		place += !precedes(problem, &list->items[i]);
	}
	if (place == QDB_MAX_PROBLEMS)
		return;
	if (list->n < QDB_MAX_PROBLEMS)
		list->n++;
	memmove(&list->items[place + 1], &list->items[place], (list->n - 1 - place) * sizeof(QdbProblem));
	list->items[place] = *problem;
}

void
qdb_add_problem(QdbProblemList *list, QdbProblemKind kind, uint64_t member, const char *detail, const char *format,...)
{
	QdbProblem	problem = {.kind = kind,.severity = kinds[kind].severity,.member = member};
	va_list		arguments;

	snprintf(problem.name, sizeof(problem.name), "%s", kinds[kind].name);
	snprintf(problem.runbook, sizeof(problem.runbook), "%s", kinds[kind].runbook);
	snprintf(problem.detail, sizeof(problem.detail), "%s", detail != NULL ? detail : "");
	va_start(arguments, format);
	vsnprintf(problem.summary, sizeof(problem.summary), format, arguments);
	va_end(arguments);
	qdb_insert_problem(list, &problem);
}

bool
qdb_has_problem(const QdbProblemList *list, QdbProblemKind kind, uint64_t member)
{
	for (int i = 0; i < list->n; i++)
	{
		if (list->items[i].kind == (int) kind && list->items[i].member == member)
			return true;
	}
	return false;
}

void
qdb_append_name(char names[QDB_REASON_SIZE], const char *name)
{
	size_t		used = strlen(names);

	if (used + strlen(", ") + strlen(name) < QDB_REASON_SIZE)
		snprintf(names + used, QDB_REASON_SIZE - used, "%s%s", used > 0 ? ", " : "", name);
}

void
qdb_keep_notices(QdbProblemList *list, const QdbProblemList *previous, int64_t now_us)
{
	for (int i = 0; i < list->n; i++)
		list->items[i].seen_us = now_us;
	for (int i = 0; i < previous->n; i++)
	{
		if (previous->items[i].severity == QDB_SEVERITY_NOTICE && now_us - previous->items[i].seen_us < QDB_NOTICE_US)
			qdb_insert_problem(list, &previous->items[i]);
	}
}

const char *
qdb_severity_text(int severity)
{
	return severity == QDB_SEVERITY_CRITICAL ? "critical" : severity == QDB_SEVERITY_WARNING ? "warning" : "notice";
}

const char *
qdb_health_verdict(const QdbProblemList *list)
{
	if (list->n == 0 || list->items[0].severity == QDB_SEVERITY_NOTICE)
		return "healthy";
	return list->items[0].severity == QDB_SEVERITY_WARNING ? "degraded" : "unavailable";
}

static void
walk_problem(QdbWalker *w, void *fields)
{
	QdbProblem *problem = fields;
	const uint8_t *unknown = NULL;
	uint32_t	length = 0;

	qdb_walk_text(w, problem->name, sizeof(problem->name));
	qdb_walk_u8(w, &problem->severity);
	qdb_walk_text(w, problem->runbook, sizeof(problem->runbook));
	qdb_walk_u64(w, &problem->member);
	qdb_walk_text(w, problem->summary, sizeof(problem->summary));
	qdb_walk_text(w, problem->detail, sizeof(problem->detail));
	qdb_walk_rest(w, &unknown, &length);
	w->bad |= problem->severity >= QDB_NSEVERITIES;
}

void
qdb_encode_problems(const QdbProblemList *list, QdbProblemReport *report)
{
	QdbWriter	writer = {.buf = report->bytes,.size = sizeof(report->bytes)};

	report->length = 0;
	for (int i = 0; i < list->n; i++)
	{
		uint8_t		bytes[2 * sizeof(QdbProblem)];
		uint32_t	length = sizeof(bytes);

		if (!qdb_encode(walk_problem, &list->items[i], bytes, &length))
			continue;
		qdb_put_u16(&writer, (uint16_t) length);
		qdb_put_bytes(&writer, bytes, length);
		if (writer.failed)
			return;
		report->length = (uint32_t) writer.used;
	}
}

bool
qdb_next_problem(const QdbProblemReport *report, uint32_t *offset, QdbProblem *problem)
{
	QdbReader	reader = {.buf = report->bytes,.size = report->length,.pos = *offset};
	uint16_t	length = qdb_get_u16(&reader);
	const uint8_t *bytes = qdb_get_bytes(&reader, length);

	if (reader.failed || !qdb_decode(walk_problem, bytes, length, problem, sizeof(*problem)))
		return false;
	while (problem->kind < QDB_NPROBLEM_KINDS && strcmp(kinds[problem->kind].name, problem->name) != 0)
		problem->kind++;
	*offset = (uint32_t) reader.pos;
	return true;
}
