/*-------------------------------------------------------------------------
 *
 * reasons.c
 *		Publish why a session is pinned, or why its transaction cannot be replayed or was lost.
 *
 * A backend whose replay fails exits.  It leaves the reason in a ring, where the session's next backend finds it.
 *
 *-------------------------------------------------------------------------
 */
#include "router/backend/session/session.h"

#include "miscadmin.h"
#include "storage/proc.h"
#include "storage/spin.h"

#define TEXT_SIZE	128

/* Indexed like PGPROCs. */
typedef struct Entry
{
	slock_t		mutex;
	char		reasons[QDB_NUM_REASONS][TEXT_SIZE];

	/* An entry of the ring, which has nothing to do with that process. */
	uint64		failed_link;
	char		failure[TEXT_SIZE];
} Entry;

typedef struct Reasons
{
	pg_atomic_uint32 nfailures;
	Entry		entries[FLEXIBLE_ARRAY_MEMBER];
} Reasons;

static Reasons *shared = NULL;

void
qdb_reasons_shmem(bool starts)
{
	Size		size = offsetof(Reasons, entries) + MaxBackends * sizeof(Entry);
	bool		is_new;

	shared = qdb_use_shmem("quantadb reasons of routed sessions", size, starts, &is_new);
	if (!is_new)
		return;
	pg_atomic_init_u32(&shared->nfailures, 0);
	for (int i = 0; i < MaxBackends; i++)
		SpinLockInit(&shared->entries[i].mutex);
}

/* The reader may be in a database with another encoding. */
static void
copy_ascii(char *to, const char *text)
{
	strlcpy(to, text, TEXT_SIZE);
	for (; *to != '\0'; to++)
		*to = IS_HIGHBIT_SET(*to) ? '?' : *to;
}

/* NULL withdraws the reason. */
void
qdb_publish_reason(QdbReasonKind kind, const char *text)
{
	Entry	   *own = &shared->entries[MyProc - ProcGlobal->allProcs];

	if (text == NULL && own->reasons[kind][0] == '\0')
		return;
	SpinLockAcquire(&own->mutex);
	copy_ascii(own->reasons[kind], text != NULL ? text : "");
	SpinLockRelease(&own->mutex);
}

void
qdb_leave_replay_failure(const char *why)
{
	Entry	   *entry = &shared->entries[pg_atomic_fetch_add_u32(&shared->nfailures, 1) % MaxBackends];

	SpinLockAcquire(&entry->mutex);
	entry->failed_link = qdb_route_hello->link.id;
	copy_ascii(entry->failure, why);
	SpinLockRelease(&entry->mutex);
}

/* Called if the session has arrived without its transaction. */
void
qdb_explain_lost_transaction(void)
{
	char		why[TEXT_SIZE] = "No replay was attempted, because the router had no complete record.";

	for (Entry *entry = shared->entries; qdb_route_hello->former != 0 && entry < shared->entries + MaxBackends; entry++)
	{
		SpinLockAcquire(&entry->mutex);
		if (entry->failed_link == qdb_route_hello->former)
			memcpy(why, entry->failure, TEXT_SIZE);
		SpinLockRelease(&entry->mutex);
	}
	qdb_publish_reason(QDB_REASON_LOST, why);
}

char *
qdb_read_reason(int backend, QdbReasonKind kind)
{
	Entry	   *entry = &shared->entries[backend];
	char	   *text = palloc(TEXT_SIZE);

	SpinLockAcquire(&entry->mutex);
	memcpy(text, entry->reasons[kind], TEXT_SIZE);
	SpinLockRelease(&entry->mutex);
	return text;
}

/* Returns one sentence for each pin. */
char *
qdb_describe_pins(int backend, uint16 pins)
{
	const char *library = qdb_read_reason(backend, QDB_REASON_LIBRARY);
	StringInfoData text;

	initStringInfo(&text);
	for (uint16 pin = 1; pin != 0; pin <<= 1)
	{
		const char *space = text.len > 0 ? " " : "";

		if ((pins & pin) == 0)
			continue;
		if (pin == QDB_PIN_EXTERNAL_EFFECT)
			appendStringInfo(&text, "%sThe transaction may have had external effects.", space);
		else if (pin == QDB_PIN_EXTENSION && library[0] != '\0')
			appendStringInfo(&text, "%sThe session has used the library \"%s\", which may keep state.", space, library);
		else
			appendStringInfo(&text, "%sThe session has %s.", space, qdb_pin_text(pin));
	}
	return text.len > 0 ? text.data : qdb_read_reason(backend, QDB_REASON_STAYS);
}
