/*-------------------------------------------------------------------------
 *
 * configs.c
 *		Keep the members' configurations in shared memory.
 *
 * They are guarded by state_lock.  Each differs from the primary in a few names, which are
 * computed when a configuration or the primary has changed, not for each health check.
 *
 *-------------------------------------------------------------------------
 */
#include "base/configs.h"

#include "storage/ipc.h"
#include "storage/shmem.h"

typedef struct Configs
{
	uint64		generation;
	uint64		members[QDB_MAX_MEMBERS];	/* 0: unused */
	char		texts[QDB_MAX_MEMBERS][QDB_CONFIG_MAX_BYTES + 1];
} Configs;

static Configs *configs = NULL;

void
qdb_configs_shmem_request(void)
{
	RequestAddinShmemSpace(add_size(sizeof(Configs), qdb_logins_size()));
}

void
qdb_configs_shmem_startup(void)
{
	bool		found;

	configs = ShmemInitStruct("quantadb configurations", sizeof(Configs), &found);
	if (!found)
		memset(configs, 0, offsetof(Configs, texts));
	qdb_logins_startup();
}

static int
place_of(uint64 member)
{
	for (int i = 0; i < QDB_MAX_MEMBERS && member != 0; i++)
	{
		if (configs->members[i] == member)
			return i;
	}
	return -1;
}

void
qdb_store_config(uint64 member, const char *config, Size length)
{
	int			place;

	LWLockAcquire(qdb_shared->state_lock, LW_EXCLUSIVE);
	place = place_of(member);
	for (int i = 0; i < QDB_MAX_MEMBERS && place < 0; i++)
	{
		if (configs->members[i] == 0)
			place = i;
	}
	for (int i = 0; i < QDB_MAX_MEMBERS && place < 0; i++)
	{
		if (qdb_member_by_id(&qdb_shared->state, configs->members[i]) == NULL)
			place = i;
	}
	if (place >= 0 && length <= QDB_CONFIG_MAX_BYTES)
	{
		configs->members[place] = member;
		memcpy(configs->texts[place], config, length);
		configs->texts[place][length] = '\0';
		configs->generation++;
	}
	LWLockRelease(qdb_shared->state_lock);
}

char *
qdb_copy_config(uint64 member)
{
	char	   *copy;
	int			place;

	LWLockAcquire(qdb_shared->state_lock, LW_SHARED);
	place = place_of(member);
	copy = pstrdup(place >= 0 ? configs->texts[place] : "");
	LWLockRelease(qdb_shared->state_lock);
	return copy;
}

int
qdb_member_differences(uint64 member, char names[QDB_REASON_SIZE])
{
	static struct
	{
		uint64		generation;
		uint64		reference;
		int			count;
		char		names[QDB_REASON_SIZE];
	}			known[QDB_MAX_MEMBERS];
	const QdbGrant *grant;
	uint64		reference;
	uint64		generation;
	int			place;

	LWLockAcquire(qdb_shared->state_lock, LW_SHARED);
	grant = qdb_current_grant(&qdb_shared->state);
	reference = grant != NULL ? grant->holder : qdb_shared->identity.member;
	generation = configs->generation;
	place = place_of(member);
	LWLockRelease(qdb_shared->state_lock);

	names[0] = '\0';
	if (place < 0)
		return 0;
	if (known[place].generation != generation || known[place].reference != reference)
	{
		char	   *ours = qdb_copy_config(reference);
		char	   *theirs = qdb_copy_config(member);

		known[place].count = qdb_config_differences(ours, theirs, known[place].names, QDB_REASON_SIZE);
		known[place].generation = generation;
		known[place].reference = reference;
		pfree(ours);
		pfree(theirs);
	}
	strlcpy(names, known[place].names, QDB_REASON_SIZE);
	return known[place].count;
}
