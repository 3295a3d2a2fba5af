/*-------------------------------------------------------------------------
 *
 * archive.c
 *		What may go into the cluster's WAL archive; see archive.h.
 *
 *-------------------------------------------------------------------------
 */
#include "core/wal/archive.h"

#include <string.h>

#include "core/election/failover.h"
#include "core/election/steps.h"

#define HEX_DIGITS		"0123456789ABCDEF"
#define LOG_SIZE		UINT64_C(0x100000000)

/* Eight digits; false: others. */
static bool
parse_hex(const char *text, uint64_t *value)
{
	*value = 0;
	if (strspn(text, HEX_DIGITS) < 8)
		return false;
	for (int i = 0; i < 8; i++)
		*value = *value * 16 + (uint64_t) (strchr(HEX_DIGITS, text[i]) - HEX_DIGITS);
	return true;
}

bool
qdb_archive_file_parse(const char *name, uint64_t segment_size, QdbArchiveFile *file)
{
	uint64_t	timeline;
	uint64_t	log;
	uint64_t	number;
	const char *rest = name + 24;

	memset(file, 0, sizeof(*file));
	if (!parse_hex(name, &timeline) || timeline == 0)
		return false;
	file->timeline = (uint32_t) timeline;
	if (strcmp(name + 8, ".history") == 0)
	{
		file->kind = QDB_ARCHIVE_HISTORY;
		return true;
	}
	if (!parse_hex(name + 8, &log) || !parse_hex(name + 16, &number) ||
		number >= LOG_SIZE / segment_size)
		return false;
	file->begin = log * LOG_SIZE + number * segment_size;
	file->end = file->begin + segment_size;
	if (*rest == '\0')
		file->kind = QDB_ARCHIVE_SEGMENT;
	else if (strcmp(rest, ".partial") == 0)
		file->kind = QDB_ARCHIVE_PARTIAL;
	else if (*rest == '.' && strspn(rest + 1, HEX_DIGITS) == 8 && strcmp(rest + 9, ".backup") == 0)
		file->kind = QDB_ARCHIVE_LABEL;
	else
		return false;
	return true;
}

bool
qdb_archive_asks_history(const QdbState *state, const QdbArchiveFile *file)
{
	return state->ngrants == QDB_MAX_GRANTS && file->timeline < state->grants[0].timeline;
}

/* Only a forced promotion can fork before the quorum LSN. */
bool
qdb_archive_has_successor(const QdbState *state, uint64_t epoch, uint64_t quorum_lsn)
{
	for (uint32_t i = 0; i < state->ngrants; i++)
	{
		const QdbGrant *grant = &state->grants[i];

		if (grant->epoch > epoch && (grant->opened || grant->fork < quorum_lsn))
			return true;
	}
	return false;
}

bool
qdb_archives_for_upgrade(const QdbState *state, uint64_t epoch)
{
	return state->upgrade.phase == QDB_UPGRADE_DRAINING && state->upgrade.epoch == epoch;
}

const QdbGrant *
qdb_archiving_grant(const QdbState *state, const QdbArchiveView *view)
{
	const QdbGrant *grant = qdb_current_grant(state);

	if (view->stopping && !qdb_archive_has_successor(state, view->open_epoch, view->quorum_lsn))
		grant = qdb_grant_of_epoch(state, view->open_epoch);
	return view->open_epoch != 0 && grant != NULL && grant->epoch == view->open_epoch ? grant : NULL;
}

uint64_t
qdb_last_quorum_lsn(const QdbState *state, const uint64_t *ids, size_t nstaying, size_t n,
					uint64_t quorum_lsn, uint64_t segment_size)
{
	if (qdb_is_majority(state, ids, nstaying) || !qdb_is_majority(state, ids, n))
		return 0;
	return (quorum_lsn + segment_size - 1) / segment_size * segment_size;
}

/* Has the primary of a timeline that was abandoned since had a partial segment of this name, with other bytes? */
static bool
has_rival(const QdbState *state, const QdbGrant *grant, const QdbArchiveFile *file)
{
	for (uint32_t i = 0; i < state->ngrants; i++)
	{
		const QdbGrant *other = &state->grants[i];
		uint64_t	limit;

		if (other->opened && other->parent_timeline == file->timeline && other->fork > file->begin &&
			other->fork < file->end && !qdb_history_limit(state, grant, other->timeline, &limit))
			return true;
	}
	return false;
}

QdbArchiveVerdict
qdb_judge_archive(const QdbState *state, const QdbArchiveView *view, const QdbArchiveFile *file)
{
	const QdbGrant *grant = qdb_archiving_grant(state, view);
	uint64_t	limit;

	if (grant == NULL)
		return QDB_ARCHIVE_WAIT;
	if (qdb_archive_asks_history(state, file))
		limit = file->history_end;
	/* From before there was a cluster. */
	else if (file->timeline < state->grants[0].timeline)
		return QDB_ARCHIVE_NOW;
	else if (!qdb_history_limit(state, grant, file->timeline, &limit))
		limit = 0;
	if (limit == 0)
		return QDB_ARCHIVE_NEVER;
	switch (file->kind)
	{
		case QDB_ARCHIVE_SEGMENT:
			if (file->end > limit || file->end <= view->archived)
				return QDB_ARCHIVE_NEVER;
			/* What is before the fork was counted with the epoch record. */
			if (file->timeline == grant->timeline &&
				(view->quorum_epoch != grant->epoch || file->end > view->quorum_lsn))
				return QDB_ARCHIVE_WAIT;
			return QDB_ARCHIVE_NOW;
		case QDB_ARCHIVE_PARTIAL:

			/*
			 * Recovery does not read it, and a clash would stop all archiving.  One that an earlier promotion of
			 * this node has left behind may have been archived by another primary, with other bytes.
			 */
			if (file->timeline != grant->parent_timeline || has_rival(state, grant, file))
				return QDB_ARCHIVE_NEVER;
			return file->begin < limit && limit < file->end ? QDB_ARCHIVE_NOW : QDB_ARCHIVE_NEVER;
		case QDB_ARCHIVE_HISTORY:
		case QDB_ARCHIVE_LABEL:
			break;
	}
	return QDB_ARCHIVE_NOW;
}

bool
qdb_archive_is_gap(const QdbState *state, uint32_t timeline, uint32_t number)
{
	const QdbGrant *grant = qdb_grant_of_timeline(state, timeline);
	const QdbGrant *other = qdb_grant_of_timeline(state, number);

	return grant != NULL && number > grant->parent_timeline && number < timeline &&
		(other == NULL || !other->opened);
}

bool
qdb_archive_is_abandoned(const QdbState *state, uint32_t timeline, uint32_t number)
{
	const QdbGrant *grant = qdb_grant_of_timeline(state, timeline);

	return grant != NULL && number > grant->parent_timeline && number < timeline &&
		!qdb_archive_is_gap(state, timeline, number);
}

/* Both histories are followed back until they meet, or until the grants say no more. */
uint64_t
qdb_archived_in_history(const QdbState *state, uint64_t lsn, uint32_t timeline)
{
	uint32_t	newest = state->ngrants > 0 ? state->grants[state->ngrants - 1].timeline : 0;

	/* The state has not caught up with the member that reported this. */
	if (timeline > newest)
		return lsn;
	while (timeline != newest)
	{
		uint32_t   *later = timeline > newest ? &timeline : &newest;
		const QdbGrant *grant = qdb_grant_of_timeline(state, *later);

		if (grant == NULL || grant->parent_timeline == 0 || grant->parent_timeline >= *later)
			break;
		if (grant->fork < lsn)
			lsn = grant->fork;
		*later = grant->parent_timeline;
	}
	return lsn;
}
