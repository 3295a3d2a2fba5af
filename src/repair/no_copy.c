/*-------------------------------------------------------------------------
 *
 * no_copy.c
 *		Deal with lost blocks that no member has.
 *
 * A member with a short file waits for a copy, and is not elected (I32).  There is none if it is the only data node,
 * or if all data nodes lack the same blocks.  It then puts invalid pages in their place, and resumes its work.  So
 * only the queries that need those blocks fail, and no new row takes the place of a lost one.
 *
 * Process: quantadb pages.
 *
 *-------------------------------------------------------------------------
 */
#include "repair/lengths.h"

#include <fcntl.h>
#include <unistd.h>

#include "storage/fd.h"

#include "base/datadir/damage.h"
#include "net/ask.h"
#include "server/buffer_table.h"

/* The digest that each slot of the mesh has last sent, or 0. */
static uint64 losses_of[QDB_MAX_MEMBERS];

static uint64
digest_losses(const QdbLengths *lengths)
{
	uint64		count = 0;
	uint32		crc = 0;

	for (uint32 i = 0; i < lengths->count; i++)
	{
		QdbPageId	first = qdb_block_of(&lengths->entries[i], lengths->entries[i].lost_from);
		uint32		key[] = {first.relation.tablespace, first.relation.database, first.relation.relation, first.block};

		if (!lengths->entries[i].is_unexplained)
			continue;
		crc = qdb_crc32c(crc, key, sizeof(key));
		count++;
	}
	return count << 32 | crc;
}

void
qdb_take_losses(QdbPageMail *mail)
{
	for (int i = 0; i < QDB_MAX_MEMBERS; i++)
	{
		if ((mail->peers & (1U << i)) != 0)
			losses_of[i] = mail->message.serial;
	}

	/* This member has resumed its work, but the other one has missed its last message. */
	if (mail->message.position == 0 && mail->message.serial == qdb_shared_repair->accepted_losses)
	{
		mail->message.position = 1;
		qdb_reply_to_page_mail(mail);
	}
}

bool
qdb_all_lack_same_blocks(const QdbLengths *lengths)
{
	uint64		digest = digest_losses(lengths);
	uint32		peers = qdb_shared_repair->peers;
	QdbPageMail mail = {peers, {QDB_PAGE_LOSSES, digest, qdb_shared_repair->first_unexplained, 1}};

	if (digest == 0 || peers == 0)
		return false;
	qdb_send_page_mail(&mail, qdb_send_request);
	for (int i = 0; i < QDB_MAX_MEMBERS; i++)
	{
		if ((peers & (1U << i)) != 0 && losses_of[i] != digest)
			return false;
	}
	qdb_shared_repair->accepted_losses = digest;
	return true;
}

/* The flags make the page invalid even without checksums.  The rest of the header says that it had contents. */
static void
make_invalid_page(Page page)
{
	PageInit(page, BLCKSZ, 0);
	((PageHeader) page)->pd_flags = PG_UINT16_MAX;
	strcpy(PageGetContents(page), "This block was lost when its file became shorter.");
}

static bool
is_cached(const QdbPageId *page)
{
	RelFileLocator locator = {page->relation.tablespace, page->relation.database, page->relation.relation};
	Buffer		buffer = qdb_pin_if_cached(locator, MAIN_FORKNUM, page->block);

	if (buffer != InvalidBuffer)
		ReleaseBuffer(buffer);
	return buffer != InvalidBuffer;
}

/* Sessions are kept out, so a page without a buffer needs none of the care, or the sync, of qdb_replace_page(). */
static bool
write_invalid_page(int fd, const QdbPageId *page, const QdbStoredPage *before)
{
	PGAlignedBlock invalid;

	make_invalid_page(invalid.data);
	errno = EBUSY;
	if (is_cached(page))
		return qdb_replace_page(page, before, invalid.data) == QDB_REPLACE_DONE;
	errno = ENOSPC;
	return pg_pwrite(fd, invalid.data, BLCKSZ, (off_t) (page->block % RELSEG_SIZE) * BLCKSZ) == BLCKSZ;
}

/* Advances *page to "upto" or to the end of its segment, and counts the blocks that were gone. */
static bool
fill_segment(QdbPageId *page, BlockNumber upto, uint32 *count)
{
	char	   *path = qdb_page_path(page);
	int			fd = BasicOpenFile(path, O_WRONLY | O_CREAT | PG_BINARY);
	bool		ok = fd >= 0;

	upto = Min(upto, (page->block / RELSEG_SIZE + 1) * (uint64) RELSEG_SIZE);
	for (; ok && page->block < upto; page->block++)
	{
		QdbStoredPage current;

		qdb_read_current_page(page, &current);
		if (current.state != QDB_STORED_ZERO && current.state != QDB_STORED_MISSING)
			continue;
		ok = write_invalid_page(fd, page, &current);
		(*count)++;
	}
	if (!ok)
		ereport(LOG, (errcode_for_file_access(), errmsg("[storage] could not write file \"%s\": %m", path)));
	else if (pg_fsync(fd) != 0)
		ereport(data_sync_elevel(ERROR), (errcode_for_file_access(), errmsg("could not fsync file \"%s\": %m", path)));
	if (fd >= 0)
		close(fd);
	return ok;
}

bool
qdb_invalidate_lost_blocks(const QdbLength *length)
{
	QdbPageId	first = qdb_block_of(length, length->lost_from);
	QdbPageId	page = first;
	char	   *directory = qdb_page_path(&first);
	uint32		count = 0;

	/* Without the directory, every use of the relation fails anyway. */
	get_parent_directory(directory);
	if (access(directory, F_OK) != 0 && errno == ENOENT)
		count = length->lost_upto - length->lost_from;
	else
	{
		while (page.block < length->lost_upto)
		{
			if (!fill_segment(&page, length->lost_upto, &count))
				return false;
		}
		fsync_fname(directory, true);
	}
	if (count != 0)
		qdb_damage_found(QDB_DAMAGE_PAGE, psprintf("no member has %s; queries that need one of %u lost blocks will fail",
												   qdb_describe_page(&first), count));
	return true;
}
