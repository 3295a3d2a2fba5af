/*-------------------------------------------------------------------------
 *
 * caller.c
 *		Limit the trust in a router that belongs to another cluster.
 *
 * A member's router is trusted to say how a client logged in and with which privileges it set its
 * parameters.  The router of a cluster link is not, or a link token would be as good as a superuser's
 * password.  Tickets, settings and the shapes of statements therefore carry an HMAC whose key only this cluster knows.
 *
 *-------------------------------------------------------------------------
 */
#include "router/backend/session/session.h"

#include "miscadmin.h"

#include "base/router/shmem.h"
#include "core/link/cluster_link.h"
#include "net/pass.h"
#include "storage/ipc.h"

#define COPY_ATTEMPTS	1000

uint64		qdb_caller_token = 0;

static uint8 seal_key[QDB_MAC_SIZE];

bool
qdb_knows_link_tokens(void)
{
	return qdb_shared->node_state == QDB_NODE_PRIMARY || qdb_shared->node_state == QDB_NODE_REPLICA;
}

/* If the coordinator has not published a state that decides, we exit, and the router tries again. */
bool
qdb_accept_link_token(uint64 id, const char *cluster_id, uint8 *key)
{
	QdbRouterState *view = palloc(sizeof(*view));
	const QdbLinkToken *token;
	int			attempts = 0;

	while (!qdb_copy_router_state(view))
	{
		if (++attempts == COPY_ATTEMPTS)
			proc_exit(0);
		pg_usleep(1000);
	}
	token = qdb_link_token_by_id(&view->state.links, id);
	if (token == NULL && !qdb_knows_link_tokens())
		proc_exit(0);
	if (token != NULL && strcmp(view->state.cluster_id, cluster_id) == 0)
	{
		qdb_caller_token = id;
		memcpy(key, token->secret_hash, QDB_MAC_SIZE);
		memcpy(seal_key, view->state.links.seal_key, QDB_MAC_SIZE);
	}
	pfree(view);
	return qdb_caller_token != 0;
}

void
qdb_check_link_token(void)
{
	bool		valid;

	LWLockAcquire(qdb_shared->state_lock, LW_SHARED);
	valid = qdb_link_token_by_id(&qdb_shared->state.links, qdb_caller_token) != NULL;
	LWLockRelease(qdb_shared->state_lock);
	if (!valid && !qdb_knows_link_tokens())
		ereport(FATAL, (errcode(ERRCODE_CANNOT_CONNECT_NOW), errmsg("cannot verify the link token because this node is starting up")));
	if (!valid)
		ereport(FATAL, (errcode(ERRCODE_CANNOT_CONNECT_NOW), errmsg("the link token has been revoked")));
}

/* The seal covers the user and the database, so that it cannot be moved to another login. */
static void
compute_seal(const char *purpose, const void *data, size_t length, uint8 *seal)
{
	StringInfoData input;

	initStringInfo(&input);
	appendStringInfo(&input, "%s%c%s%c%s%c", purpose, 0, MyProcPort->user_name, 0, MyProcPort->database_name, 0);
	appendBinaryStringInfo(&input, data, length);
	qdb_mac(seal_key, input.data, input.len, seal);
	pfree(input.data);
}

void
qdb_seal_ticket(QdbTicket *ticket)
{
	char	   *purpose;

	if (qdb_caller_token == 0)
		return;
	purpose = psprintf("ticket %d %d %s", ticket->method, ticket->certified, ticket->identity);
	compute_seal(purpose, ticket->credential, sizeof(ticket->credential), ticket->credential);
	pfree(purpose);
}

void
qdb_append_seal(const char *purpose, StringInfo packed)
{
	uint8		seal[QDB_MAC_SIZE];

	if (qdb_caller_token == 0)
		return;
	compute_seal(purpose, packed->data, packed->len, seal);
	appendBinaryStringInfo(packed, (char *) seal, sizeof(seal));
}

bool
qdb_remove_seal(const char *purpose, QdbBytes *packed)
{
	uint8		seal[QDB_MAC_SIZE];

	if (qdb_caller_token == 0 || packed->length == 0)
		return true;
	if (packed->length < sizeof(seal))
		return false;
	packed->length -= sizeof(seal);
	compute_seal(purpose, packed->data, packed->length, seal);
	return qdb_same_bytes(seal, packed->data + packed->length, sizeof(seal));
}
