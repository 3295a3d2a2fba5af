/*-------------------------------------------------------------------------
 *
 * cluster_link.c
 *		Look up links between clusters, and convert their addresses and tokens.
 *
 *-------------------------------------------------------------------------
 */
#include "core/link/cluster_link.h"

#include <stdio.h>
#include <string.h>

#include "core/link/link_commands.h"

const QdbClusterLink *
qdb_link_by_name(const QdbState *state, const char *name)
{
	for (int i = 0; i < QDB_MAX_LINKS; i++)
	{
		if (state->links.links[i].port != 0 && strncmp(state->links.links[i].name, name, QDB_NAME_SIZE) == 0)
			return &state->links.links[i];
	}
	return NULL;
}

const QdbClusterLink *
qdb_link_by_port(const QdbState *state, uint16_t port)
{
	for (int i = 0; port != 0 && i < QDB_MAX_LINKS; i++)
	{
		if (state->links.links[i].port == port)
			return &state->links.links[i];
	}
	return NULL;
}

const QdbLinkToken *
qdb_link_token_by_id(const QdbClusterLinks *links, uint64_t id)
{
	for (int i = 0; id != 0 && i < QDB_MAX_LINK_TOKENS; i++)
	{
		if (links->tokens[i].id == id)
			return &links->tokens[i];
	}
	return NULL;
}

uint16_t
qdb_free_link_port(const QdbState *state)
{
	uint16_t	port = QDB_FIRST_LINK_PORT;

	while (qdb_link_by_port(state, port) != NULL)
		port++;
	return port;
}

void
qdb_link_command(const QdbClusterLink *link, QdbCommand *command)
{
	QdbCmdLinkAdd args = {.port = link->port,.token_id = link->token_id};

	memcpy(args.token_secret, link->token_secret, sizeof(link->token_secret));
	memcpy(args.name, link->name, sizeof(link->name));
	memcpy(args.cluster_id, link->cluster_id, sizeof(link->cluster_id));
	memcpy(args.addresses, link->addresses, sizeof(link->addresses));
	*command = qdb_pack_link_add(&args);
}

void
qdb_format_link_token(const QdbClusterLink *link, char *text)
{
	QdbLinkTokenText token = {.id = link->token_id};

	memcpy(token.secret, link->token_secret, sizeof(token.secret));
	memcpy(token.cluster_id, link->cluster_id, sizeof(token.cluster_id));
	qdb_link_token_format(&token, text);
}

int
qdb_read_link_addresses(const char *text, QdbAddress *addresses, char *why)
{
	for (int n = 0; n < QDB_MAX_LINK_ADDRESSES; n++)
	{
		size_t		length = strcspn(text, ",");
		char		item[QDB_VALUE_SIZE] = "";

		if (length >= sizeof(item))
		{
			snprintf(why, QDB_REASON_SIZE, "The address is too long.");
			return 0;
		}
		memcpy(item, text, length);
		if (!qdb_read_address(item, QDB_DEFAULT_SQL_PORT, &addresses[n], why))
			return 0;
		if (text[length] == '\0')
			return n + 1;
		text += length + 1;
	}
	snprintf(why, QDB_REASON_SIZE, "The list has more than %d addresses.", QDB_MAX_LINK_ADDRESSES);
	return 0;
}

bool
qdb_add_link_address(char *list, const char *host, uint16_t port)
{
	char		address[QDB_ADDRESS_SIZE];
	size_t		used = strlen(list);
	const char *separator = used > 0 ? ", " : "";

	qdb_write_address(host, port, address);
	if (used + strlen(separator) + strlen(address) >= QDB_VALUE_SIZE)
		return false;
	snprintf(list + used, QDB_VALUE_SIZE - used, "%s%s", separator, address);
	return true;
}

void
qdb_list_link_addresses(const QdbState *state, char *list)
{
	int			n = 0;

	memset(list, 0, QDB_VALUE_SIZE);
	for (uint32_t i = 0; i < state->nmembers && n < QDB_MAX_LINK_ADDRESSES; i++)
	{
		const QdbMember *member = &state->members[i];

		if (!member->witness && member->sql_port != 0)
			n += qdb_add_link_address(list, member->host, member->sql_port);
	}
}

/*
 * A member that has learned of a later epoch must not report it, because backends of its own epoch may
 * still be running.  None of them survives until its next grant, which has another boot.
 */
uint64_t
qdb_caller_epoch(const QdbState *state, uint64_t member, uint64_t boot)
{
	const QdbGrant *grant = qdb_current_grant(state);

	return grant != NULL && grant->holder == member && grant->boot == boot ? grant->epoch : 0;
}
