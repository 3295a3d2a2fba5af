/*-------------------------------------------------------------------------
 *
 * capacity.c
 *		Find out how much memory the router's process can get.
 *
 *-------------------------------------------------------------------------
 */
#include "router/proxy/session/session.h"

#include <sys/resource.h>
#include <unistd.h>

static int64 machine_bytes = PG_INT64_MAX;	/* lowered to the limit of our cgroup */
static int64 initial_size = 0;
static int64 initial_data = 0;

/* The limit of each ancestor applies too.  In a container, only the root of the path may exist. */
static void
apply_cgroup(const char *mount, const char *group, const char *name)
{
	char		directory[MAXPGPATH];
	char	   *slash;

	snprintf(directory, sizeof(directory), "%s/", group);
	while ((slash = strrchr(directory, '/')) != NULL)
	{
		char		path[2 * MAXPGPATH];
		long long	limit;
		FILE	   *file;

		*slash = '\0';
		snprintf(path, sizeof(path), "%s%s/%s", mount, directory, name);
		if ((file = fopen(path, "re")) == NULL)
			continue;
		if (fscanf(file, "%lld", &limit) == 1)
			machine_bytes = Min(machine_bytes, limit);
		fclose(file);
	}
}

static void
apply_cgroups(void)
{
	FILE	   *file = fopen("/proc/self/cgroup", "re");
	char		line[MAXPGPATH];

	if (file == NULL)
		return;
	while (fgets(line, sizeof(line), file) != NULL)
	{
		const char *version1 = strstr(line, ":memory:");

		line[strcspn(line, "\n")] = '\0';
		if (strncmp(line, "0::", 3) == 0)
			apply_cgroup("/sys/fs/cgroup", line + 3, "memory.max");
		else if (version1 != NULL)
			apply_cgroup("/sys/fs/cgroup/memory", version1 + strlen(":memory:"), "memory.limit_in_bytes");
	}
	fclose(file);
}

void
qdb_measure_capacity(void)
{
	int64		page = sysconf(_SC_PAGESIZE);
	int64		pages = sysconf(_SC_PHYS_PAGES);
	FILE	   *file = fopen("/proc/self/statm", "re");
	long long	size;
	long long	data;

	if (file != NULL && fscanf(file, "%lld %*d %*d %*d %*d %lld", &size, &data) == 2)
	{
		initial_size = size * page;
		initial_data = data * page;
	}
	if (file != NULL)
		fclose(file);
	if (pages > 0)
		machine_bytes = pages * page;
	apply_cgroups();
}

static int64
room_under(int resource, int64 used)
{
	struct rlimit limit;

	if (getrlimit(resource, &limit) != 0 || limit.rlim_cur == RLIM_INFINITY || (int64) limit.rlim_cur < 0)
		return PG_INT64_MAX;
	return Max((int64) limit.rlim_cur - used, 0);
}

/* The resource limits can change at any time.  Only what they allow beyond the initial size of the process counts. */
QdbBudget
qdb_current_budget(void)
{
	int64		address_space = room_under(RLIMIT_AS, initial_size);
	int64		data = room_under(RLIMIT_DATA, initial_data);

	return qdb_plan_budget(qdb_router_max_memory_mb * INT64CONST(1048576), machine_bytes, Min(address_space, data));
}
