/*-------------------------------------------------------------------------
 *
 * cluster_link.h
 *		Links between clusters.
 *
 * A cluster link is a loopback port on every member that leads to the primary of another cluster.  The
 * calling cluster stores the link, and the other cluster stores the token that the link presents.  See
 * src/router/README.md.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_LINK_CLUSTER_LINK_H
#define QDB_CORE_LINK_CLUSTER_LINK_H

#include "core/state/input.h"
#include "core/wire/walk.h"

#define QDB_FIRST_LINK_PORT		9501
#define QDB_DEFAULT_SQL_PORT	5432
#define QDB_MAX_LINK_ADDRESSES	16

/* These return NULL if there is none. */
extern const QdbClusterLink *qdb_link_by_name(const QdbState *state, const char *name);
extern const QdbClusterLink *qdb_link_by_port(const QdbState *state, uint16_t port);
extern const QdbLinkToken *qdb_link_token_by_id(const QdbClusterLinks *links, uint64_t id);

/* The lowest port from QDB_FIRST_LINK_PORT on that no link uses. */
extern uint16_t qdb_free_link_port(const QdbState *state);

/*
 * Builds the LINK_ADD command that creates the link, or replaces its token and addresses.  If the port is 0,
 * it is chosen when the command is applied, so that concurrent calls get different ones.
 */
extern void qdb_link_command(const QdbClusterLink *link, QdbCommand *command);

/* Writes the link's token into a buffer of QDB_TOKEN_TEXT_SIZE bytes. */
extern void qdb_format_link_token(const QdbClusterLink *link, char *text);

/*
 * Parses a comma-separated list into at most QDB_MAX_LINK_ADDRESSES entries.  Returns their number,
 * or 0 with a reason as in core/state/input.h.
 */
extern int	qdb_read_link_addresses(const char *text, QdbAddress *addresses, char *why);

/* Appends to a list of QDB_VALUE_SIZE bytes.  Returns false if the address does not fit. */
extern bool qdb_add_link_address(char *list, const char *host, uint16_t port);

/* Lists as many of the members with a PostgreSQL port as fit. */
extern void qdb_list_link_addresses(const QdbState *state, char *list);

/* The epoch that a member's links report to other clusters: that of its own grant, or 0. */
extern uint64_t qdb_caller_epoch(const QdbState *state, uint64_t member, uint64_t boot);

extern void qdb_walk_links(QdbWalker *w, QdbClusterLinks *links);

#endif							/* QDB_CORE_LINK_CLUSTER_LINK_H */
