/*-------------------------------------------------------------------------
 *
 * log_mask.c
 *		Keep tokens and the webhooks' secret out of the server log.
 *
 * Whatever logs a statement or its parameters passes through emit_log_hook, so the fields of the message are masked
 * there.  A client that gets the same message gets it masked too.
 *
 * The line STATEMENT is no field: PostgreSQL takes it from debug_query_string, which current_query() also returns.  It
 * is therefore suppressed, and an error has a masked copy in its detail instead.
 *
 * Process: all.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "mb/pg_wchar.h"
#include "tcop/tcopprot.h"
#include "utils/guc.h"

#include "base/monitor/log_mask.h"
#include "core/report/mask.h"
#include "server/hooks.h"

static emit_log_hook_type next_log = NULL;

static void
mask_statement(ErrorData *edata)
{
	const char *detail = edata->detail_log != NULL ? edata->detail_log : edata->detail;
	size_t		size = strlen(debug_query_string) + 1;
	char	   *copy = palloc_extended(size, MCXT_ALLOC_NO_OOM | MCXT_ALLOC_HUGE);

	if (copy == NULL)
	{
		edata->hide_stmt = true;
		return;
	}
	edata->hide_stmt = qdb_mask_secrets(memcpy(copy, debug_query_string, size));

	/* The parser can quote a part of a token that lacks the prefix. */
	if (edata->hide_stmt && edata->message != NULL && (edata->cursorpos > 0 || edata->internalpos > 0))
		qdb_mask_quotation(edata->message);
	if (edata->hide_stmt && edata->elevel >= Max(ERROR, log_min_error_statement))
		edata->detail_log = psprintf("%s%sThe statement was: %.*s", detail != NULL ? detail : "",
									 detail != NULL ? "\n" : "", pg_mbcliplen(copy, size - 1, BLCKSZ), copy);
	pfree(copy);
}

/* Parameters are in the detail of a logged statement, and in the context of an error. */
static void
mask_webhooks(ErrorData *edata, const char *statement)
{
	if (edata->detail != NULL && qdb_sets_webhooks(statement, edata->detail))
		qdb_mask_parameters(edata->detail);
	if (edata->context != NULL && qdb_sets_webhooks(statement, edata->context))
		qdb_mask_parameters(edata->context);
	if (edata->message != NULL && (edata->cursorpos > 0 || edata->internalpos > 0) &&
		qdb_sets_webhooks(statement, NULL))
		qdb_mask_quotation(edata->message);
}

static void
mask_message(ErrorData *edata)
{
	char	   *fields[] = {
		edata->message, edata->detail, edata->detail_log, edata->hint, edata->context, edata->internalquery
	};
	bool		is_suspect = debug_query_string != NULL && qdb_may_have_secrets(debug_query_string);

	if (is_suspect)
		mask_webhooks(edata, debug_query_string);
	for (int i = 0; i < lengthof(fields); i++)
	{
		if (fields[i] != NULL && qdb_may_have_secrets(fields[i]))
			(void) qdb_mask_secrets(fields[i]);
	}
	if (is_suspect && !edata->hide_stmt)
		mask_statement(edata);
	if (next_log != NULL)
		next_log(edata);
}

void
qdb_install_log_mask(void)
{
	qdb_wrap_log(QDB_LAYER_SECRETS, mask_message, &next_log);
}
