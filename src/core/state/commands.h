/*-------------------------------------------------------------------------
 *
 * commands.h
 *		The commands that Raft replicates.
 *
 * Each entry is COMMAND(name, apply function, required cluster level),
 * preceded by the fields of QdbCommand that it uses, or by the header that has
 * its type (typed_command.h).  The file is included with different definitions
 * of COMMAND: state.h builds the enum, state.c the dispatch, and level.c the
 * table of levels.  The order is part of the on-disk format, so add a new
 * command at the end, with the QDB_LEVEL of its release.
 *
 */

/* member, grant, text = cluster name, value = cluster id, system_identifier */
COMMAND(INIT, qdb_apply_init, 1)
/* a journal entry: event in value, node and text */
COMMAND(NOTE, qdb_apply_note, 1)
/* epoch = current epoch + 1; flag: caused only by missed heartbeats */
COMMAND(OPEN_EPOCH, qdb_apply_open_epoch, 1)
/* epoch, report */
COMMAND(REPORT, qdb_apply_report, 1)
/* grant (of the open epoch) */
COMMAND(SEAT, qdb_apply_seat, 1)
/* grant.{epoch,holder,incarnation,boot} */
COMMAND(GATE_OPEN, qdb_apply_holder_step, 1)
/* same fields, and those of facts.h: the primary steps down */
COMMAND(RELEASE, qdb_apply_holder_step, 1)
/* member (id = next_member_id), token */
COMMAND(MEMBER_ADD, qdb_apply_member_add, 1)
/* member: address, priority */
COMMAND(MEMBER_UPDATE, qdb_apply_member_update, 1)
/* member.id, member.role, membership; flag: alone */
COMMAND(MEMBER_ROLE, qdb_apply_member_role, 1)
/* member.id, membership */
COMMAND(MEMBER_REMOVE, qdb_apply_member_remove, 1)
/* membership */
COMMAND(MEMBERSHIP_CLOSE, qdb_apply_membership_close, 1)
/* node = name, value; each setting has its own level */
COMMAND(SETTING, qdb_apply_setting, 1)
/* token */
COMMAND(TOKEN_ADD, qdb_apply_token_add, 1)
/* api_token */
COMMAND(API_TOKEN_ADD, qdb_apply_api_token_add, 1)
/*
 * member: id, incarnation, key_hash, and the key in use as previous_key_hash,
 * which is zero to retire the old key
 */
COMMAND(MEMBER_KEY, qdb_apply_member_key, 1)
/* all members generate new keys */
COMMAND(ROTATE_KEYS, qdb_apply_rotate_keys, 1)
/* api_token.id */
COMMAND(API_TOKEN_REVOKE, qdb_apply_api_token_revoke, 1)
/* member.id, text */
COMMAND(MEMBER_LOST, qdb_apply_presence, 1)
/* member.id, text */
COMMAND(MEMBER_BACK, qdb_apply_presence, 1)
/* value = URL, number */
COMMAND(WEBHOOK_TOLD, qdb_apply_webhook_told, 1)
/*
 * epoch = current epoch, member.id = target, flag = force; target 0 cancels, with the reason in text; a drained
 * primary's is in facts.h
 */
COMMAND(MOVE, qdb_apply_move, 1)
/* epoch, member.id = receiver of the WAL, grant.holder = sender */
COMMAND(DONATE, qdb_apply_donate, 1)

/* level.h; the apply function checks the level */
COMMAND(LEVEL, qdb_apply_level, 1)
/* token.id */
COMMAND(TOKEN_REVOKE, qdb_apply_token_revoke, 2)
/* as MEMBER_ADD; membership, and qdb_replaced_member() of core/election/membership.h */
COMMAND(MEMBER_REPLACE, qdb_apply_member_replace, 3)
/* core/backup/backup.h */
COMMAND(BACKUP, qdb_apply_backup, 3)
/* core/election/membership.h */
COMMAND(MEMBER_REGION, qdb_apply_member_region, 3)
/* core/region/state_swap.h; its steps are MEMBER_ROLE and MOVE with number = swap.number, and epoch */
COMMAND(SWAP, qdb_apply_swap, 3)
/* number = swap.number, epoch, membership */
COMMAND(SWAP_END, qdb_apply_swap_end, 3)
/* membership under which every listed server is a voter */
COMMAND(FORMED, qdb_apply_formed, 3)
/* these seven: core/link/link_commands.h */
COMMAND(LINK_TOKEN_ADD, qdb_apply_link_token_add, 3)
COMMAND(LINK_TOKEN_REVOKE, qdb_apply_link_token_revoke, 3)
COMMAND(LINK_ADD, qdb_apply_link_add, 3)
COMMAND(LINK_ADDRESSES, qdb_apply_link_addresses, 3)
COMMAND(LINK_DROP, qdb_apply_link_drop, 3)
COMMAND(CALLER_EPOCH, qdb_apply_caller_epoch, 3)
COMMAND(CALLER_FORGET, qdb_apply_caller_forget, 3)
/* a QdbConfigVersion; see qdb_make_config_command() and qdb_config_of_command() */
COMMAND(CONFIG, qdb_apply_config, 3)
/* core/config/restart.h */
COMMAND(RESTART, qdb_apply_restart, 3)
/* these five: core/upgrade/upgrade.h */
COMMAND(UPGRADE_READY, qdb_apply_upgrade_ready, 3)
COMMAND(UPGRADE_START, qdb_apply_upgrade_start, 3)
COMMAND(UPGRADE_FREEZE, qdb_apply_upgrade_freeze, 3)
COMMAND(UPGRADE_STAGED, qdb_apply_upgrade_staged, 3)
COMMAND(UPGRADE_ABORT, qdb_apply_upgrade_abort, 3)
/* overlap.h */
COMMAND(OPERATION, qdb_apply_operation, 4)
/* member.id; flag: drain it, else end its drain */
COMMAND(DRAIN, qdb_apply_drain, 6)
/* member.id; membership of the open change that gave it the vote */
COMMAND(WITHDRAW_VOTE, qdb_apply_withdraw_vote, 7)
