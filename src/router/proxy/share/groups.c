/*-------------------------------------------------------------------------
 *
 * groups.c
 *		Sort the sessions into groups that can share backends.
 *
 * The key of a group covers all that a switch does not change.  It is a cryptographic hash, because clients choose some
 * of that.  The primary's groups outlast it, so their sessions need no move after a failover.
 *
 *-------------------------------------------------------------------------
 */
#include "router/proxy/share/share.h"

#include <openssl/evp.h>

#include "utils/hsearch.h"

dlist_head	qdb_busy_groups = DLIST_STATIC_INIT(qdb_busy_groups);

static HTAB *groups = NULL;
static uint64 narrivals = 0;

static void
add_certificate(QdbBuffer *facts, const X509 *certificate)
{
	uint8		digest[EVP_MAX_MD_SIZE] = {0};

	if (certificate != NULL && !X509_digest(certificate, EVP_sha256(), digest, NULL))
		elog(ERROR, "could not compute the hash of a certificate");
	qdb_buffer_add(facts, digest, QDB_KEY_BYTES);
}

/* Consumes the facts. */
static void
compute_key(const QdbSession *session, QdbBuffer *facts, uint8 *key)
{
	static EVP_MD *sha256 = NULL;
	const SSL  *tls = session->client.ssl;

	add_certificate(facts, tls != NULL ? SSL_get_certificate(tls) : NULL);
	add_certificate(facts, tls != NULL ? SSL_get0_peer_certificate(tls) : NULL);
	if ((sha256 == NULL && (sha256 = EVP_MD_fetch(NULL, "SHA256", NULL)) == NULL) ||
		!EVP_Digest(facts->data, facts->length, key, NULL, sha256, NULL))
		elog(ERROR, "could not compute the key of a group of sessions");
	qdb_buffer_clear(facts);
}

void
qdb_compute_login_key(const QdbSession *session, uint8 *key)
{
	const uint64 server[] = {session->link.member, session->link.epoch};
	QdbBuffer	facts = {0};

	qdb_buffer_add(&facts, server, sizeof(server));
	qdb_buffer_add(&facts, session->parameters.data, session->parameters.length);
	compute_key(session, &facts, key);
}

/* Omits the value of application_name, and notes where that is. */
static void
add_parameters(QdbSession *session, QdbBuffer *facts)
{
	QdbBytes	rest = qdb_buffer_bytes(&session->parameters);
	const char *name;
	const char *value;

	while ((name = qdb_take_string(&rest)) != NULL && (value = qdb_take_string(&rest)) != NULL)
	{
		if (pg_strcasecmp(name, "application_name") == 0)
		{
			session->share.application_name = (QdbBytes) {(const uint8 *) value, strlen(value) + 1};
			value = "";
		}
		qdb_buffer_add(facts, name, strlen(name) + 1);
		qdb_buffer_add(facts, value, strlen(value) + 1);
	}
}

static void
compute_group_key(QdbSession *session, uint8 *key)
{
	const QdbTicket *ticket = &session->state.ticket;
	const uint64 numbers[] = {
		session->read_only ? session->link.member : 0, session->state.database, session->share.vacancy.profile,
		ticket->method, ticket->certified
	};
	QdbBuffer	facts = {0};

	qdb_buffer_add(&facts, numbers, sizeof(numbers));
	qdb_buffer_add(&facts, ticket->credential, sizeof(ticket->credential));
	qdb_buffer_add(&facts, ticket->identity, strlen(ticket->identity) + 1);
	add_parameters(session, &facts);
	compute_key(session, &facts, key);
}

void
qdb_join_group(QdbSession *session)
{
	HASHCTL		layout = {.keysize = QDB_KEY_BYTES,.entrysize = sizeof(QdbGroup)};
	uint8		key[QDB_KEY_BYTES];
	QdbGroup   *group;
	bool		found;

	qdb_leave_group(session);
	compute_group_key(session, key);
	if (groups == NULL)
		groups = hash_create("quantadb router groups", 16, &layout, HASH_ELEM | HASH_BLOBS);
	group = hash_search(groups, key, HASH_ENTER, &found);
	if (!found)
	{
		*group = (QdbGroup) {.replica = session->read_only ? qdb_server_of(session->link.member) : NULL};
		memcpy(group->key, key, sizeof(key));
		dlist_init(&group->vacant);
		dlist_init(&group->runs);
		dlist_init(&group->fresh);
		dlist_init(&group->overdue);
	}
	group->has_limits |= session->login.has_limits;
	group->nsessions++;
	if (group->replica != NULL)
		group->replica->nsharers++;
	session->share.group = group;
}

/* A busy group is freed when it leaves that list. */
void
qdb_free_group_if_unused(QdbGroup *group)
{
	if (group->nsessions == 0 && group->nbackends == 0 && !group->is_busy)
		(void) hash_search(groups, group->key, HASH_REMOVE, NULL);
}

static void
set_holder(QdbShare *share, bool holds)
{
	int			change = holds - share->is_holder;

	share->is_holder = holds;
	share->group->nholders += change;
	if (share->group->replica != NULL)
		share->group->replica->nsharers -= change;
}

void
qdb_count_holder(QdbSession *session)
{
	if (session->share.group != NULL)
		set_holder(&session->share, session->link.stage != QDB_LINK_NONE);
}

void
qdb_leave_group(QdbSession *session)
{
	QdbGroup   *group = session->share.group;

	if (group == NULL)
		return;
	qdb_set_wait(session, QDB_WAIT_NONE);
	set_holder(&session->share, false);
	session->share.group = NULL;
	group->nsessions--;
	if (group->replica != NULL)
		group->replica->nsharers--;
	qdb_free_group_if_unused(group);
}

/* Only a request that comes back from a run is not the latest, and it belongs near the head. */
static void
insert_in_order(dlist_head *list, QdbShare *share)
{
	dlist_node *before;

	if (!dlist_is_empty(list) && dlist_tail_element(QdbShare, node, list)->arrival > share->arrival)
	{
		before = dlist_head_node(list);
		while (dlist_container(QdbShare, node, before)->arrival < share->arrival)
			before = dlist_next_node(list, before);
		dlist_insert_before(before, &share->node);
	}
	else
		dlist_push_tail(list, &share->node);
}

void
qdb_set_wait(QdbSession *session, QdbWait wait)
{
	QdbShare   *share = &session->share;
	QdbGroup   *group = share->group;
	QdbWait		former = share->wait;

	if (former == QDB_WAIT_FRESH || former == QDB_WAIT_OVERDUE)
		dlist_delete(&share->node);
	share->wait = wait;
	if (wait != QDB_WAIT_FRESH && wait != QDB_WAIT_OVERDUE)
		return;
	if (former == QDB_WAIT_NONE)
		share->arrival = ++narrivals;
	insert_in_order(wait == QDB_WAIT_FRESH ? &group->fresh : &group->overdue, share);
	if (!group->is_busy)
		dlist_push_tail(&qdb_busy_groups, &group->busy);
	group->is_busy = true;
}
