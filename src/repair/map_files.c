/*-------------------------------------------------------------------------
 *
 * map_files.c
 *		Remove a partial last page from free space maps and visibility maps.
 *
 * The server ignores such a page, and maps need no repair from another member.  But clones would copy it, and
 * pg_checksums rejects the file.
 *
 * Process: postmaster, while no other process can extend the files.
 *
 *-------------------------------------------------------------------------
 */
#include "repair/lengths.h"

#include <sys/stat.h>
#include <unistd.h>

static void
cut_partial_page(const char *path)
{
	struct stat file;

	if (stat(path, &file) != 0)
		ereport(LOG, (errcode_for_file_access(), errmsg("[storage] could not stat file \"%s\": %m", path)));
	else if (file.st_size % BLCKSZ == 0)
		return;
	else if (truncate(path, file.st_size - file.st_size % BLCKSZ) != 0)
		ereport(LOG, (errcode_for_file_access(), errmsg("[storage] could not truncate file \"%s\": %m", path)));
	else
		ereport(LOG, (errmsg("[storage] removed a partial page from the end of file \"%s\"", path)));
}

void
qdb_cut_partial_map_pages(void)
{
	QdbForkList list;

	qdb_list_forks(&list, LOG);
	for (size_t i = 0; i < list.count; i++)
	{
		if (qdb_is_map_page(&list.forks[i]))
			cut_partial_page(qdb_page_path(&list.forks[i]));
	}
}
