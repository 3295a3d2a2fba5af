/*
 * source.c
 *		The primary from which a rewind fetches.  It has the true WAL, and no relations.
 */
#include "walgen.h"

#include "resync/rewind.h"

QdbFetch *
__wrap_qdb_fetch_open(uint64 source, const char *host, int port, const QdbFilesHello *hello,
					  QdbFilesWelcome *welcome, char *why, bool *retry)
{
	welcome->system_identifier = GetSystemIdentifier();
	welcome->timeline = wal->grant->timeline;
	welcome->flush = wal->timelines[welcome->timeline].end;
	welcome->wal_segment_size = wal_segment_size;
	welcome->block_size = BLCKSZ;
	welcome->segment_blocks = RELSEG_SIZE;
	return palloc(1);
}

bool
__wrap_qdb_fetch_position(QdbFetch *fetch, QdbSourcePosition *position)
{
	position->epoch = wal->grant->epoch;
	position->timeline = wal->grant->timeline;
	position->flush = position->quorum = wal->timelines[position->timeline].end;
	return true;
}

bool
__wrap_qdb_fetch_control(QdbFetch *fetch, ControlFileData *control)
{
	*control = node->control;
	return true;
}

bool
__wrap_qdb_fetch_history(QdbFetch *fetch, TimeLineID timeline, char **text)
{
	*text = pstrdup(wal->timelines[timeline].history != NULL ? wal->timelines[timeline].history : QDB_PLACEHOLDER);
	return true;
}

bool
__wrap_qdb_fetch_wal(QdbFetch *fetch, TimeLineID timeline, XLogRecPtr start, XLogRecPtr end,
					 QdbFetchTake take, void *arg)
{
	while (start < end)
	{
		uint32		length = Min(end - start, SEGMENT - start % SEGMENT);
		uint8	   *data = palloc(length);
		QdbTransferRequest request = {.timeline = timeline,.lsn = start,.length = length};
		QdbTransferAnswer answer = {.status = QDB_TRANSFER_OK,.data = data,.length = length};

		memcpy(data, wal->timelines[wal->grant->timeline].bytes + (start - wal->base), length);
		if (damage.kind == SOURCE_BIT && damage.at - start < length)
			data[damage.at - start] ^= 1 << damage.bit;
		if (!take(fetch, &request, &answer, arg))
			return false;
		start += length;
	}
	return true;
}

RETURNS(bool, qdb_fetch_finish, true)
RETURNS(bool, qdb_fetch_fail, false)
RETURNS(bool, qdb_fetch_met_damage, false)
RETURNS(QdbRefusalCode, qdb_fetch_refusal, QDB_REFUSED_NO_CODE)
RETURNS(const char *, qdb_fetch_error, "the source's answer was rejected")
IGNORED(qdb_fetch_report)
IGNORED(qdb_fetch_close)

void
__wrap_qdb_rewind_files(const QdbRewind *rewind)
{
	node->scanned_from = rewind->fork;
	node->scanned_to = rewind->own_end;
}

/* A rewind calls this when its plan is committed. */
void
__wrap_qdb_end_sessions(void)
{
	node->done = true;
	end_process();
}
