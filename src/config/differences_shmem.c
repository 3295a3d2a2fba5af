/*-------------------------------------------------------------------------
 *
 * differences_shmem.c
 *		Keep the members' configurations in shared memory.
 *
 * They are protected by state_lock.  The names in which a member differs from
 * the primary are recomputed when a configuration or the primary changes, not
 * for each health check.
 *
 *-------------------------------------------------------------------------
 */
#include "config/config.h"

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
index_of(uint64 member)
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
	int			slot;

	LWLockAcquire(qdb_shared->state_lock, LW_EXCLUSIVE);
	slot = index_of(member);
	for (int i = 0; i < QDB_MAX_MEMBERS && slot < 0; i++)
	{
		if (configs->members[i] == 0)
			slot = i;
	}
	for (int i = 0; i < QDB_MAX_MEMBERS && slot < 0; i++)
	{
		if (qdb_member_by_id(&qdb_shared->state, configs->members[i]) == NULL)
			slot = i;
	}
	if (slot >= 0 && length <= QDB_CONFIG_MAX_BYTES)
	{
		configs->members[slot] = member;
		memcpy(configs->texts[slot], config, length);
		configs->texts[slot][length] = '\0';
		configs->generation++;
	}
	LWLockRelease(qdb_shared->state_lock);
}

char *
qdb_copy_config(uint64 member)
{
	char	   *copy;
	int			slot;

	LWLockAcquire(qdb_shared->state_lock, LW_SHARED);
	slot = index_of(member);
	copy = pstrdup(slot >= 0 ? configs->texts[slot] : "");
	LWLockRelease(qdb_shared->state_lock);
	return copy;
}

int
qdb_count_differences(uint64 member, char names[QDB_REASON_SIZE])
{
	static struct
	{
		uint64		generation;
		uint64		reference;
		int			count;
		char		names[QDB_REASON_SIZE];
	}			cache[QDB_MAX_MEMBERS];
	const QdbGrant *grant;
	uint64		reference;
	uint64		generation;
	int			slot;

	LWLockAcquire(qdb_shared->state_lock, LW_SHARED);
	grant = qdb_current_grant(&qdb_shared->state);
	reference = grant != NULL ? grant->holder : qdb_shared->identity.member;
	generation = configs->generation;
	slot = index_of(member);
	LWLockRelease(qdb_shared->state_lock);

	names[0] = '\0';
	if (slot < 0)
		return 0;
	if (cache[slot].generation != generation || cache[slot].reference != reference)
	{
		char	   *ours = qdb_copy_config(reference);
		char	   *theirs = qdb_copy_config(member);

		cache[slot].count = qdb_config_differences(ours, theirs, cache[slot].names, QDB_REASON_SIZE);
		cache[slot].generation = generation;
		cache[slot].reference = reference;
		pfree(ours);
		pfree(theirs);
	}
	strlcpy(names, cache[slot].names, QDB_REASON_SIZE);
	return cache[slot].count;
}
