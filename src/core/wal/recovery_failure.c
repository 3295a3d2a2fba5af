/*-------------------------------------------------------------------------
 *
 * recovery_failure.c
 *		Decide whether a clone can cure a failure of recovery.
 *
 *-------------------------------------------------------------------------
 */
#include "core/wal/recovery_failure.h"

#include <string.h>

#define FIRST_DELAY_US	INT64_C(30000000)
#define MAX_DOUBLINGS	6

/* PostgreSQL reports these problems of the configuration with the same codes as damage. */
static const char *const about_settings[] = {
	"wal_level", "hot_standby", "resource manager with ID", "too many", "could not find free replication state",
	"out of memory", "could not load library", NULL
};

bool
qdb_failure_is_damage(const char *sqlstate, const char *message)
{
	for (int i = 0; about_settings[i] != NULL; i++)
	{
		if (strstr(message, about_settings[i]) != NULL)
			return false;
	}

	/* Most checks of redo have no code of their own, and so are internal errors. */
	return strncmp(sqlstate, "XX", 2) == 0 || strcmp(sqlstate, "58030") == 0 || strcmp(sqlstate, "58P01") == 0 ||
		strcmp(sqlstate, "42809") == 0;
}

int64_t
qdb_failure_delay_us(int failures)
{
	return failures <= 0 ? 0 : FIRST_DELAY_US << (failures > MAX_DOUBLINGS ? MAX_DOUBLINGS : failures - 1);
}
