/*-------------------------------------------------------------------------
 *
 * report.c
 *		/report: this member's part of a bug report.
 *
 *-------------------------------------------------------------------------
 */
#include "http/http.h"

#include "base/monitor/kept_report.h"

/* Metrics are numbers, and their labels are the names of members, regions, problems and links. */
static void
put_metrics(const QdbHttpRequest *request, QdbReportText *out, const QdbStatus *status)
{
	QdbHttpAnswer metrics = {0};
	char	   *rest;

	initStringInfo(&metrics.body);
	qdb_get_metrics(request, &metrics, status);
	qdb_report_section(out, "Metrics");
	rest = metrics.body.data;
	for (const char *line; (line = strsep(&rest, "\n")) != NULL;)
	{
		if (line[0] != '#' && line[0] != '\0')
			qdb_report_line(out, "%s", line);
	}
}

void
qdb_get_report(const QdbHttpRequest *request, QdbHttpAnswer *answer, const QdbStatus *status)
{
	char		who[QDB_REASON_SIZE] = "";
	QdbReportText out;

	if (!qdb_authorize(request, answer, who, sizeof(who)))
		return;
	out = qdb_make_report(status);
	put_metrics(request, &out, status);
	answer->status = 200;
	answer->content_type = "text/plain";
	appendBinaryStringInfo(&answer->body, out.data, out.length);
}
