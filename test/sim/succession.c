/*-------------------------------------------------------------------------
 *
 * succession.c
 *		Stand-ins for the recovery of a region.
 *
 * A schedule has one cluster.  test/unit/test_succession.c simulates the
 * succession of one cluster by another.
 *
 *-------------------------------------------------------------------------
 */
#include "sim.h"

#include "cluster/membership/membership.h"

void
qdb_succession_tick(void)
{
}

void
qdb_resume_succession(void)
{
}

void
qdb_receive_succession(QdbPeer *peer, const QdbFrame *frame)
{
}

void
qdb_receive_notice(QdbStranger *stranger, const QdbFrame *frame)
{
}

bool
qdb_superseded_load(const QdbIdentity *identity, QdbSuperseded *superseded)
{
	return false;
}

bool
qdb_superseded_store(const QdbIdentity *identity, const QdbSuperseded *superseded)
{
	return false;
}
