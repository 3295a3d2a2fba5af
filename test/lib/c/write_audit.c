/*
 * write_audit.c
 *		write_audit UID: prints the name of each regular file of that owner that was open for writing.
 *
 * It watches the mounts of the caller's mount namespace, so it sees only the processes of one test,
 * and it also sees files that are removed at once.  The first line is "ready", or "unsupported" if the
 * kernel does not offer fanotify.
 */
#define _GNU_SOURCE
#include <err.h>
#include <fcntl.h>
#include <limits.h>
#include <mntent.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/fanotify.h>
#include <sys/stat.h>
#include <unistd.h>

static void
report(int fd, uid_t owner)
{
	char		link[64];
	char		path[PATH_MAX];
	struct stat status;
	ssize_t		length;

	snprintf(link, sizeof(link), "/proc/self/fd/%d", fd);
	if (fstat(fd, &status) != 0 || (length = readlink(link, path, sizeof(path))) < 0)
		err(1, "could not identify a file");
	if (S_ISREG(status.st_mode) && status.st_uid == owner)
		printf("%.*s\n", (int) length, path);
	close(fd);
}

int
main(int argc, char **argv)
{
	int			group = fanotify_init(FAN_CLASS_NOTIF | FAN_UNLIMITED_QUEUE, O_RDONLY | O_NONBLOCK);
	FILE	   *mounts = setmntent("/proc/self/mounts", "r");
	const struct mntent *mount;

	setvbuf(stdout, NULL, _IOLBF, 0);
	if (argc != 2 || mounts == NULL)
		errx(1, "usage: write_audit UID");
	if (group < 0)
		return puts("unsupported") < 0;

	/* This fails for hidden mounts and some pseudo file systems.  The test verifies those that matter. */
	while ((mount = getmntent(mounts)) != NULL)
		(void) fanotify_mark(group, FAN_MARK_ADD | FAN_MARK_MOUNT, FAN_CLOSE_WRITE, AT_FDCWD, mount->mnt_dir);
	puts("ready");
	for (;;)
	{
		struct fanotify_event_metadata event;

		if (read(group, &event, sizeof(event)) != sizeof(event))
			err(1, "could not read an event");
		report(event.fd, (uid_t) atol(argv[1]));
	}
}
