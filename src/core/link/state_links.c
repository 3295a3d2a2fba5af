/*-------------------------------------------------------------------------
 *
 * state_links.c
 *		Apply the commands for links between clusters, and encode their part of a snapshot.
 *
 *-------------------------------------------------------------------------
 */
#include "core/state/state_internal.h"

#include <stdio.h>
#include <string.h>

#include "core/link/cluster_link.h"
#include "core/link/link_commands.h"

QdbResult
qdb_apply_link_token_add(QdbState *state, const QdbCommand *command)
{
	static const uint8_t no_key[QDB_SECRET_HASH_SIZE];
	QdbCmdLinkTokenAdd given = qdb_unpack_link_token_add(command);
	const QdbLinkToken *known = qdb_link_token_by_id(&state->links, given.id);
	QdbLinkToken *token = state->links.tokens;
	char		text[QDB_REASON_SIZE];

	if (given.id == 0 || !qdb_is_filled_text(given.creator, QDB_NAME_SIZE) ||
		qdb_same_bytes(given.seal_key, no_key, sizeof(no_key)))
		return QDB_BAD_VALUE;
	if (known != NULL)
		return qdb_same_bytes(known->secret_hash, given.secret_hash, QDB_SECRET_HASH_SIZE) ?
			QDB_UNCHANGED : QDB_BAD_TOKEN;
	while (token->id != 0)
	{
		if (++token == state->links.tokens + QDB_MAX_LINK_TOKENS)
			return QDB_TOO_MANY;
	}
	token->id = given.id;
	token->created_us = command->time_us;
	memcpy(token->secret_hash, given.secret_hash, QDB_SECRET_HASH_SIZE);
	qdb_copy_text(token->creator, sizeof(token->creator), given.creator, sizeof(given.creator));
	if (qdb_same_bytes(state->links.seal_key, no_key, sizeof(no_key)))
		memcpy(state->links.seal_key, given.seal_key, sizeof(no_key));
	snprintf(text, sizeof(text), "link token %016llx created by %s", (unsigned long long) token->id, token->creator);
	qdb_add_journal(state, command, "link", "", text);
	return QDB_OK;
}

QdbResult
qdb_apply_link_token_revoke(QdbState *state, const QdbCommand *command)
{
	uint64_t	id = qdb_unpack_link_token_revoke(command).id;
	const QdbLinkToken *token = qdb_link_token_by_id(&state->links, id);
	char		text[QDB_REASON_SIZE];

	if (token == NULL)
		return QDB_BAD_TOKEN;
	memset(&state->links.tokens[token - state->links.tokens], 0, sizeof(*token));
	snprintf(text, sizeof(text), "link token %016llx revoked", (unsigned long long) id);
	qdb_add_journal(state, command, "link", "", text);
	return QDB_OK;
}

static QdbClusterLink *
find_link(QdbState *state, const char *name)
{
	const QdbClusterLink *link = qdb_link_by_name(state, name);

	return link != NULL ? &state->links.links[link - state->links.links] : NULL;
}

static bool
is_address_list(const char *value)
{
	QdbAddress	addresses[QDB_MAX_LINK_ADDRESSES];
	char		why[QDB_REASON_SIZE];

	return qdb_is_filled_text(value, QDB_VALUE_SIZE) && qdb_read_link_addresses(value, addresses, why) > 0;
}

/* A link keeps its port and its cluster, because open sessions and other programs' settings refer to them. */
QdbResult
qdb_apply_link_add(QdbState *state, const QdbCommand *command)
{
	QdbCmdLinkAdd args = qdb_unpack_link_add(command);
	uint16_t	port = args.port;
	QdbClusterLink *link = find_link(state, args.name);
	bool		exists = link != NULL;
	char		text[QDB_REASON_SIZE];

	if (port == 0)
		port = exists ? link->port : qdb_free_link_port(state);
	if (args.token_id == 0 || !qdb_is_filled_text(args.name, QDB_NAME_SIZE) ||
		!qdb_is_filled_text(args.cluster_id, QDB_CLUSTER_ID_SIZE) || !is_address_list(args.addresses))
		return QDB_BAD_VALUE;
	if (qdb_link_by_port(state, port) != link || (exists && strcmp(link->cluster_id, args.cluster_id) != 0))
		return QDB_BAD_VALUE;
	if (exists && link->token_id == args.token_id && strcmp(link->addresses, args.addresses) == 0 &&
		qdb_same_bytes(link->token_secret, args.token_secret, QDB_SECRET_SIZE))
		return QDB_UNCHANGED;
	for (int i = 0; link == NULL && i < QDB_MAX_LINKS; i++)
	{
		if (state->links.links[i].port == 0)
			link = &state->links.links[i];
	}
	if (link == NULL)
		return QDB_TOO_MANY;
	link->port = port;
	link->revision = state->journal_next;
	link->token_id = args.token_id;
	memcpy(link->token_secret, args.token_secret, QDB_SECRET_SIZE);
	qdb_copy_text(link->name, sizeof(link->name), args.name, sizeof(args.name));
	qdb_copy_text(link->cluster_id, sizeof(link->cluster_id), args.cluster_id, QDB_CLUSTER_ID_SIZE);
	qdb_copy_text(link->addresses, sizeof(link->addresses), args.addresses, sizeof(args.addresses));
	snprintf(text, sizeof(text), "link \"%s\" on port %u %s", link->name, port, exists ? "changed" : "added");
	qdb_add_journal(state, command, "link", "", text);
	return QDB_OK;
}

QdbResult
qdb_apply_link_addresses(QdbState *state, const QdbCommand *command)
{
	QdbCmdLinkAddresses args = qdb_unpack_link_addresses(command);
	QdbClusterLink *link = find_link(state, args.name);

	if (link == NULL || link->revision != args.revision)
		return QDB_STALE;
	if (!is_address_list(args.addresses))
		return QDB_BAD_VALUE;
	if (strcmp(link->addresses, args.addresses) == 0)
		return QDB_UNCHANGED;
	qdb_copy_text(link->addresses, sizeof(link->addresses), args.addresses, sizeof(args.addresses));
	return QDB_OK;
}

QdbResult
qdb_apply_link_drop(QdbState *state, const QdbCommand *command)
{
	QdbCmdLinkDrop args = qdb_unpack_link_drop(command);
	QdbClusterLink *link = find_link(state, args.name);
	char		text[QDB_REASON_SIZE];

	if (link == NULL)
		return QDB_UNCHANGED;
	snprintf(text, sizeof(text), "link \"%s\" on port %u dropped", link->name, link->port);
	memset(link, 0, sizeof(*link));
	qdb_add_journal(state, command, "link", "", text);
	return QDB_OK;
}

void
qdb_walk_links(QdbWalker *w, QdbClusterLinks *links)
{
	for (int i = 0; i < QDB_MAX_LINKS; i++)
	{
		QdbClusterLink *link = &links->links[i];

		qdb_walk_u16(w, &link->port);
		if (link->port == 0)
			continue;
		qdb_walk_text(w, link->name, sizeof(link->name));
		qdb_walk_text(w, link->cluster_id, sizeof(link->cluster_id));
		qdb_walk_u64(w, &link->revision);
		qdb_walk_u64(w, &link->token_id);
		qdb_walk_bytes(w, link->token_secret, sizeof(link->token_secret));
		qdb_walk_text(w, link->addresses, sizeof(link->addresses));
	}
	for (int i = 0; i < QDB_MAX_LINK_TOKENS; i++)
	{
		QdbLinkToken *token = &links->tokens[i];

		qdb_walk_u64(w, &token->id);
		if (token->id == 0)
			continue;
		qdb_walk_bytes(w, token->secret_hash, sizeof(token->secret_hash));
		qdb_walk_i64(w, &token->created_us);
		qdb_walk_text(w, token->creator, sizeof(token->creator));
	}
	qdb_walk_bytes(w, links->seal_key, sizeof(links->seal_key));
}
