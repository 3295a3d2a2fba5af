/*-------------------------------------------------------------------------
 *
 * hba.c
 *		Admit a moved session according to the pg_hba.conf rules that this server has loaded.
 *
 * A client cannot be asked for a password in the middle of its session.  So the matching rule is
 * changed to "trust", in this process only, and the session's ticket is checked against the original
 * method.
 *
 * The rule can be looked up only once the catalogs are available, and PostgreSQL has no hook between
 * that point and authentication.  It does emit a debug message there, which reaches emit_log_hook
 * (postgres.md 91).  If that message is not emitted, the server asks for the password and the move
 * fails.
 *
 *-------------------------------------------------------------------------
 */
#include "router/backend/login/login.h"

#include "access/xact.h"
#include "server/hooks.h"
#include "server/settings.h"
#include "utils/memutils.h"

static emit_log_hook_type next_log;
static int	configured_level;
static UserAuth required_method = uaImplicitReject;

/* These methods exchange no messages with the client. */
static bool
needs_no_exchange(UserAuth method)
{
	return method == uaTrust || method == uaCert || method == uaReject || method == uaImplicitReject;
}

static void
waive_exchange(Port *port)
{
	MemoryContext context = MemoryContextSwitchTo(TopMemoryContext);

	hba_getauthmethod(port);
	required_method = port->hba->auth_method;
	if (!needs_no_exchange(required_method))
		port->hba->auth_method = uaTrust;
	MemoryContextSwitchTo(context);
}

static void
on_message(ErrorData *message)
{
	if (message->elevel <= DEBUG1 && message->elevel < configured_level)
		message->output_to_server = false;
	else if (next_log)
		next_log(message);
	if (!IsTransactionState())
		return;
	qdb_replace_log_hook(next_log);
	qdb_log_level = configured_level;
	waive_exchange(MyProcPort);
}

/* Called while the startup packet is being processed. */
void
qdb_skip_password(void)
{
	qdb_wrap_log(QDB_LAYER_ROUTED_SESSION, on_message, &next_log);
	configured_level = qdb_log_level;
	qdb_log_level = DEBUG5;
}

/* Called after PostgreSQL has authenticated the client. */
bool
qdb_rule_accepts(UserAuth method)
{
	return required_method == uaTrust || required_method == uaCert || required_method == method;
}

/* A shared backend compares the rules of other addresses with its own. */
void
qdb_restore_rule(Port *port)
{
	port->hba->auth_method = required_method;
}
