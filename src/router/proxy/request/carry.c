/*-------------------------------------------------------------------------
 *
 * carry.c
 *		Keep a session's LISTEN channels and advisory locks between two primaries.
 *
 * The backend sends them in a CARRY note when it leaves in a switchover.  The note is valid for one
 * attempt to restore the session.  Without it, the pins end the session as after a failover.
 *
 *-------------------------------------------------------------------------
 */
#include "router/proxy/request/request.h"

#include "core/router/carry.h"

void
qdb_take_carry_note(QdbSession *session, uint16 pins, QdbBytes body)
{
	qdb_drop_carry(session);
	qdb_buffer_add(&session->carry.note, body.data, body.length);
	session->carry.pins = pins & QDB_CARRIED_PINS;
	session->carry.since_us = qdb_router_now_us;
}

void
qdb_drop_carry(QdbSession *session)
{
	qdb_buffer_clear(&session->carry.note);
	session->carry.pins = 0;
}

/* Must be called just before RESTORE is sent. */
void
qdb_send_carry(QdbSession *session)
{
	if (session->carry.pins == 0)
		return;
	qdb_buffer_add_message(&session->link.socket.out, QDB_NOTE, session->carry.note.data, session->carry.note.length);
	qdb_drop_carry(session);
}
