/*-------------------------------------------------------------------------
 *
 * link_commands.h
 *		The commands for links between clusters, their tokens and their callers.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_LINK_LINK_COMMANDS_H
#define QDB_CORE_LINK_LINK_COMMANDS_H

#include "core/state/typed_command.h"

#define QDB_LINK_TOKEN_ADD_FIELDS(FIELD) \
	FIELD(id, api_token.id) \
	FIELD(secret_hash, api_token.secret_hash) \
	FIELD(creator, api_token.creator) \
	FIELD(seal_key, token.secret_hash) /* used if the cluster has none yet */
QDB_TYPED_COMMAND(QdbCmdLinkTokenAdd, QDB_CMD_LINK_TOKEN_ADD, QDB_LINK_TOKEN_ADD_FIELDS,
				  qdb_pack_link_token_add, qdb_unpack_link_token_add);

#define QDB_LINK_TOKEN_REVOKE_FIELDS(FIELD) \
	FIELD(id, api_token.id)
QDB_TYPED_COMMAND(QdbCmdLinkTokenRevoke, QDB_CMD_LINK_TOKEN_REVOKE, QDB_LINK_TOKEN_REVOKE_FIELDS,
				  qdb_pack_link_token_revoke, qdb_unpack_link_token_revoke);

/* qdb_link_command() builds this from a QdbClusterLink. */
#define QDB_LINK_ADD_FIELDS(FIELD) \
	FIELD(name, node) \
	FIELD(port, member.sql_port) \
	FIELD(cluster_id, member.host) \
	FIELD(token_id, token.id) \
	FIELD(token_secret, token.secret_hash) /* the first QDB_SECRET_SIZE bytes */ \
	FIELD(addresses, value)
QDB_TYPED_COMMAND(QdbCmdLinkAdd, QDB_CMD_LINK_ADD, QDB_LINK_ADD_FIELDS, qdb_pack_link_add, qdb_unpack_link_add);

#define QDB_LINK_ADDRESSES_FIELDS(FIELD) \
	FIELD(name, node) \
	FIELD(revision, number) \
	FIELD(addresses, value)
QDB_TYPED_COMMAND(QdbCmdLinkAddresses, QDB_CMD_LINK_ADDRESSES, QDB_LINK_ADDRESSES_FIELDS,
				  qdb_pack_link_addresses, qdb_unpack_link_addresses);

#define QDB_LINK_DROP_FIELDS(FIELD) \
	FIELD(name, node)
QDB_TYPED_COMMAND(QdbCmdLinkDrop, QDB_CMD_LINK_DROP, QDB_LINK_DROP_FIELDS, qdb_pack_link_drop, qdb_unpack_link_drop);

#define QDB_CALLER_EPOCH_FIELDS(FIELD) \
	FIELD(cluster_id, value) \
	FIELD(epoch, number)
QDB_TYPED_COMMAND(QdbCmdCallerEpoch, QDB_CMD_CALLER_EPOCH, QDB_CALLER_EPOCH_FIELDS,
				  qdb_pack_caller_epoch, qdb_unpack_caller_epoch);

#define QDB_CALLER_FORGET_FIELDS(FIELD) \
	FIELD(cluster_id, value)
QDB_TYPED_COMMAND(QdbCmdCallerForget, QDB_CMD_CALLER_FORGET, QDB_CALLER_FORGET_FIELDS,
				  qdb_pack_caller_forget, qdb_unpack_caller_forget);

#endif							/* QDB_CORE_LINK_LINK_COMMANDS_H */
