/*
 * recovery.pml
 *		Model of what recovery relies on in a member's files (I26 to I28, I33).
 *
 * protocol.pml has WAL but no tables, so it cannot tell a trim from a rewind.  This model has one page, the
 * control file, and WAL records that are numbered from 1.  Each process is a separate scenario.  Rules that
 * can be removed:
 *	STALE_RECOVERY_POINT	a crashed primary recovers with the control file as it is
 *	OWN_REDO_POINT			a new primary logs page images by its own restartpoint
 *	WHOLE_SEGMENT			a standby that reconnects receives its segment from the start
 *	ONLY_CONTINUATION		it keeps the unverified beginning of a record that crosses segments
 *	UNLOCKED_WRITE			it writes WAL ahead of replay without holding the control file's lock
 *	EARLY_END				its promotion ends recovery wherever replay has stopped
 */
#define L	5					/* records */

/* I26.  A primary crashes, may go on as a standby and crash again, and then meets a switch point. */
proctype trim()
{
	byte		wal = 1;		/* the end-of-recovery record */
	byte		min_recovery = 1;	/* 0: unset, so all WAL is replayed */
	byte		page;			/* the last record that the page on disk has */
	byte		replayed;
	byte		fork;
	bool		advances = true;	/* writing a page advances min_recovery */

	do
	:: wal < L -> wal++
	:: page = wal
	:: page = wal; min_recovery = 0	/* a checkpoint ends */
	:: break
	od;
#ifndef STALE_RECOVERY_POINT
	min_recovery = wal;
#endif
	do
	:: replayed < wal -> replayed++
	:: min_recovery == 0 -> advances = false	/* postgres.md 100 */
	:: min_recovery == 0 && replayed == wal -> min_recovery = wal
	:: min_recovery != 0 && replayed == wal && wal < L -> wal++
	:: page < replayed ->
		page = replayed;
		min_recovery = (advances && min_recovery != 0 && min_recovery < replayed -> replayed : min_recovery)
	:: replayed = 0; advances = true	/* another crash */
	:: min_recovery != 0 && replayed >= min_recovery -> break
	od;
	select(fork : 1 .. L);

	/* The node is rewound if it has replayed past the switch point, and otherwise keeps its page. */
	assert(replayed > fork || page <= fork)
}

/* I27.  Two standbys make restartpoints at any time.  One is promoted, and a power failure tears the other's page. */
proctype images()
{
	byte		wal, page_lsn, last_image;
	byte		checkpoint;		/* redo point of the last checkpoint record */
	byte		writer;			/* redo point by which the primary logs images */
	byte		winner, other;	/* restartpoints */
	bool		promoted;

	do
	:: wal < L ->
		wal++;
		last_image = (page_lsn <= writer -> wal : last_image);
		page_lsn = wal
	:: writer = wal				/* a checkpoint begins */
	:: checkpoint < writer -> checkpoint = writer	/* and ends */
	:: winner = checkpoint
	:: other = checkpoint
	:: !promoted ->
		promoted = true;
#ifdef OWN_REDO_POINT
		writer = winner
#else
		writer = checkpoint
#endif
	:: assert(page_lsn <= other || last_image > other)
	od
}

/* I28.  A record that a standby already has is damaged on the primary, or a power failure tears the next one. */
proctype stream()
{
	byte		received, position, damaged;
	bool		torn;			/* the beginning of the next record */

	do
	:: position < L ->
		position++;
		assert(position != damaged && !torn);
		received = (position > received -> position : received)
	:: damaged == 0 -> damaged = received
#ifdef WHOLE_SEGMENT
	:: position = 0
#else
	:: position = received
#endif
	:: torn = true;
		position = received;
#ifndef ONLY_CONTINUATION
		torn = false
#endif
	od
}

/* I33.  Replay reads the files while a worker appends to them.  The power can fail, or someone promotes the node. */
proctype ahead()
{
	byte		written, flushed, acknowledged;
	byte		seen;			/* the end of WAL when replay last read */
	byte		replayed, min_recovery;
	bool		locked;

	do
	:: written < L ->
#ifndef UNLOCKED_WRITE
		locked = true;
#endif
		written++
	:: flushed = written; locked = false
	:: acknowledged = flushed
	:: seen = written
	:: replayed < seen -> replayed++
	:: !locked -> min_recovery = replayed
	:: assert(min_recovery <= flushed)
#ifdef EARLY_END
	:: replayed == seen -> break
#else
	:: replayed == seen && !locked && flushed <= replayed -> break
#endif
	od;
	assert(acknowledged <= replayed)
}

init
{
	if
	:: run trim()
	:: run images()
	:: run stream()
	:: run ahead()
	fi
}
