/*-------------------------------------------------------------------------
 *
 * listener.h
 *		Where strangers wait: connections that were accepted and have not
 *		shown who they are.
 *
 * Everything that costs something before a peer is known is bounded here: how
 * many wait, how many of one address, how long, and how many are taken a turn.
 * When all places are taken the one that has waited longest has to go, not the
 * newcomer: an attacker who opens thousands of connections pushes out its own.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_NET_LISTENER_H
#define QDB_NET_LISTENER_H

#include <sys/socket.h>

#include "net/channel.h"

typedef struct QdbListener QdbListener;

typedef enum QdbListenerKind
{
	QDB_LISTENER_MEMBERS,		/* TLS with a member's certificate */
	QDB_LISTENER_UNAUTHENTICATED,	/* also such that want to join */
	QDB_LISTENER_RAW			/* sockets that have sent something */
} QdbListenerKind;

/*
 * Listens on the addresses that are there; the others are tried again.  why (QDB_REASON_SIZE
 * bytes) names the first that is missing, "" none; NULL: it listens nowhere.
 */
extern QdbListener *qdb_listener_open(const char *addresses, int port, QdbListenerKind kind, char *why);

/*
 * The door of one of this node's ports, for the worker that serves it: logs, and notes what is
 * wrong (base/problems.h).  NULL: it does not listen; call again with each turn.
 */
extern QdbListener *qdb_open_port(QdbPart port);
extern void qdb_listener_close(QdbListener *door);

/* The addresses that it listens on, for people. */
extern void qdb_listener_describe(const QdbListener *door, char *text, size_t size);

/* Readable when there is something to do for qdb_listener_tick. */
extern int	qdb_listener_fd(const QdbListener *door);

/* Accepts, goes on with handshakes, drops what is late. */
extern void qdb_listener_tick(QdbListener *door);

/*
 * The next connection that is through; NULL: none.  It may hold frames already that
 * came with the end of the handshake: receive before waiting.
 */
extern QdbChannel *qdb_listener_take(QdbListener *door);

/* RAW: the next socket with its first byte still to be read; -1: none. */
extern int	qdb_listener_take_socket(QdbListener *door, struct sockaddr_storage *address, socklen_t *length);

/* Do two addresses belong to one client, for the limits?  A host has a whole IPv6 /64. */
extern bool qdb_same_client(const struct sockaddr_storage *a, const struct sockaddr_storage *b);

#endif							/* QDB_NET_LISTENER_H */
