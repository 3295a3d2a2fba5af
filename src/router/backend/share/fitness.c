/*-------------------------------------------------------------------------
 *
 * fitness.c
 *		Decide whether this backend can serve another session.
 *
 * A switch repeats none of the checks of a login.  So the backend takes no further session once anything has changed
 * that those checks read.  The next session then gets a new backend, which makes them all.
 *
 *-------------------------------------------------------------------------
 */
#include "router/backend/share/share.h"

#include "access/xlog.h"
#include "catalog/namespace.h"
#include "catalog/pg_authid.h"
#include "common/hashfn.h"
#include "postmaster/interrupt.h"
#include "postmaster/postmaster.h"
#include "utils/inval.h"
#include "utils/memutils.h"
#include "utils/syscache.h"
#include "utils/timestamp.h"

#include "server/executor.h"
#include "server/lookups.h"
#include "server/session/placeholders.h"
#include "server/session/state.h"

static bool has_other_catalogs = false;
static TimestampTz reload_time;
static TimestampTz expiry = DT_NOEND;	/* of the password */

/* As of the first profile. */
static bool has_profile = false;
static bool was_in_recovery;
static bool was_read_only;

static void
note_change(Datum arg, QdbCacheId cache, uint32 hash)
{
	has_other_catalogs |= hash != QDB_FORCED_LOOKUP_HASH;
}

static void
look_up_expiry(const Port *port)
{
	UserAuth	method = port->hba->auth_method;
	HeapTuple	row = SearchSysCache1(AUTHNAME, CStringGetDatum(port->user_name));
	Datum		until;
	bool		null;

	if (!HeapTupleIsValid(row))
		return;
	until = SysCacheGetAttr(AUTHNAME, row, Anum_pg_authid_rolvaliduntil, &null);
	if (!null && (method == uaSCRAM || method == uaMD5 || method == uaPassword))
		expiry = DatumGetTimestampTz(until);
	ReleaseSysCache(row);
}

bool
qdb_password_expires(void)
{
	return expiry != DT_NOEND;
}

/* PostgreSQL would free the rules of pg_hba.conf with the postmaster's memory, and address.c needs them. */
void
qdb_watch_fitness(void)
{
	static const QdbCacheId caches[] = {AUTHOID, AUTHMEMROLEMEM, DATABASEOID, PARAMETERACLOID};

	for (int i = 0; i < lengthof(caches); i++)
		CacheRegisterSyscacheCallback(caches[i], note_change, (Datum) 0);
	look_up_expiry(MyProcPort);
	reload_time = PgReloadTime;
	PostmasterContext = NULL;
}

bool
qdb_is_outdated(void)
{
	return has_other_catalogs || reload_time != PgReloadTime || ConfigReloadPending ||
		(has_profile && (was_in_recovery != RecoveryInProgress() || was_read_only != qdb_forced_read_only)) ||
		(qdb_password_expires() && GetCurrentTimestamp() > expiry) || qdb_settings_are_cluttered();
}

/* The schema for temporary objects stays even if the transaction that has used it is rolled back later. */
bool
qdb_is_clean(void)
{
	Oid			schema;
	Oid			toast;

	GetTempNamespaceState(&schema, &toast);
	return !qdb_is_tainted && !OidIsValid(schema);
}

/* A switch sends no ParameterStatus, so the client must have been told the same defaults. */
static uint64
hash_reported_defaults(uint64 hash)
{
	int			n;
	struct config_generic **all = qdb_list_settings(&n);

	for (int i = 0; i < n; i++)
	{
		const char *value;

		if ((all[i]->flags & GUC_REPORT) != 0 && all[i]->context != PGC_INTERNAL &&
			strcmp(all[i]->name, "application_name") != 0 && (value = qdb_default_text(all[i], false)) != NULL)
			hash = hash_bytes_extended((const uint8 *) value, strlen(value) + 1, hash);
	}
	return hash;
}

static uint64
compute_profile(void)
{
	const uint32 facts[] = {
		qdb_server_version() / 10000, RecoveryInProgress(), qdb_forced_read_only, qdb_login_is_superuser,
		qdb_default_role()
	};

	return hash_reported_defaults(hash_bytes_extended((const uint8 *) facts, sizeof(facts),
													  qdb_hash_defaults(qdb_reported_settings())));
}

/* Only what makes a backend outdated can change it. */
uint64
qdb_profile(void)
{
	static uint64 profile;

	if (!has_profile)
	{
		was_in_recovery = RecoveryInProgress();
		was_read_only = qdb_forced_read_only;
	}
	if (!has_profile || qdb_is_outdated())
		profile = compute_profile();
	has_profile = true;
	return profile;
}
