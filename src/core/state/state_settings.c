/*-------------------------------------------------------------------------
 *
 * state_settings.c
 *		Cluster-wide settings: names, bounds, and how values are written.
 *
 * A duration is digits and an optional unit (ms, s, min, h); without a unit it
 * counts milliseconds, as in postgresql.conf.
 *
 *-------------------------------------------------------------------------
 */
#include "core/state/state_internal.h"

#include <stdio.h>
#include <string.h>

#include "core/state/level.h"

#define FIELD(field)		offsetof(QdbClusterSettings, field)

/* All of a setting: what is not in its row here nothing else asks for.  In the order of the view. */
const QdbSettingInfo qdb_cluster_settings[QDB_NSETTINGS] = {
	{"lease_duration", QDB_SETTING_TIME, QDB_LEVEL_FIRST, FIELD(lease_ms), 400, 50, 60000,
	"Time for which voters promise not to elect a new primary; strict reads depend on it."},
	{"failover_timeout", QDB_SETTING_TIME, QDB_LEVEL_FIRST, FIELD(failover_ms), 500, 100, 600000,
	"Time without a heartbeat from the primary after which a failover can start."},
	{"open_timeout", QDB_SETTING_TIME, QDB_LEVEL_FIRST, FIELD(open_ms), 5000, 500, 3600000,
	"Time for a new primary to start accepting writes before another node is elected."},
	{"min_failover_interval", QDB_SETTING_TIME, QDB_LEVEL_FIRST, FIELD(min_failover_ms), 0, 0, 86400000,
	"Minimum time between two failovers caused only by missed heartbeats."},
	{"webhooks", QDB_SETTING_URLS, QDB_LEVEL_FIRST, FIELD(webhooks), 0, 0, 0,
	"URLs that are notified of cluster events; shown without their paths, which may be secret."},
	{"webhook_secret", QDB_SETTING_SECRET, QDB_LEVEL_FIRST, FIELD(webhook_secret), 0, 0, 0,
	"Key used to sign webhook requests."},
	{"durability", QDB_SETTING_DURABILITY, QDB_LEVEL_FIRST, FIELD(async), false, 0, 0,
	"Whether a commit waits for a majority of voters (quorum) or only for the primary (async)."},
	{"max_lag_on_failover", QDB_SETTING_SIZE, QDB_LEVEL_FIRST, FIELD(max_lag_bytes), 1024 * 1024, 0, 0,
	"Maximum amount of WAL that an automatic failover may lose if durability is async."},
	{"auto_failover", QDB_SETTING_SWITCH, QDB_LEVEL_FIRST, FIELD(auto_failover), true, 0, 0,
	"Whether the cluster automatically replaces a failed primary."},
};

const QdbSettingInfo *
qdb_find_cluster_setting(const char *name)
{
	for (int i = 0; i < QDB_NSETTINGS; i++)
		if (strncmp(name, qdb_cluster_settings[i].name, QDB_NAME_SIZE) == 0)
			return &qdb_cluster_settings[i];
	return NULL;
}

void
qdb_default_settings(QdbClusterSettings *settings)
{
	for (int i = 0; i < QDB_NSETTINGS; i++)
	{
		const QdbSettingInfo *info = &qdb_cluster_settings[i];
		void	   *field = (char *) settings + info->offset;

		if (info->kind == QDB_SETTING_TIME)
			*(uint32_t *) field = (uint32_t) info->initial;
		else if (info->kind == QDB_SETTING_SIZE)
			*(uint64_t *) field = info->initial;
		else if (info->kind == QDB_SETTING_SWITCH || info->kind == QDB_SETTING_DURABILITY)
			*(bool *) field = info->initial != 0;
		else
			*(char *) field = '\0';
	}
}

bool
qdb_is_async(const QdbState *state)
{
	return state->settings.async || (state->change_open && state->settings.async_before);
}

/* Reads a number of at most 32 bits.  Returns the unit that follows it, or NULL. */
static const char *
parse_amount(const char *p, uint64_t *n)
{
	if (*p < '0' || *p > '9')
		return NULL;
	for (*n = 0; *p >= '0' && *p <= '9'; p++)
	{
		*n = *n * 10 + (uint64_t) (*p - '0');
		if (*n > UINT32_MAX)
			return NULL;
	}
	return p + strspn(p, " ");
}

static bool
parse_duration(const char *text, uint32_t *ms)
{
	static const struct
	{
		const char *unit;
		uint64_t	ms;
	}			units[] = {{"", 1}, {"ms", 1}, {"s", 1000}, {"min", 60000}, {"h", 3600000}};
	uint64_t	n;
	const char *p = parse_amount(text, &n);

	for (size_t i = 0; p != NULL && i < sizeof(units) / sizeof(units[0]); i++)
		if (strcmp(p, units[i].unit) == 0)
		{
			n *= units[i].ms;	/* at most 2^32 * 3600000 */
			*ms = (uint32_t) n;
			return n <= UINT32_MAX;
		}
	return false;
}

static bool
parse_switch(const char *text, bool *value)
{
	static const char *const on[] = {"on", "true", "yes", "1"};
	static const char *const off[] = {"off", "false", "no", "0"};

	for (int i = 0; i < 4; i++)
		if (strcmp(text, on[i]) == 0 || strcmp(text, off[i]) == 0)
		{
			*value = strcmp(text, on[i]) == 0;
			return true;
		}
	return false;
}

/* Digits and an optional unit, as in postgresql.conf; without one, bytes. */
static bool
parse_size(const char *text, uint64_t *bytes)
{
	static const struct
	{
		const char *unit;
		int			shift;
	}			units[] = {{"", 0}, {"B", 0}, {"kB", 10}, {"MB", 20}, {"GB", 30}, {"TB", 40}};
	uint64_t	n;
	const char *p = parse_amount(text, &n);

	for (size_t i = 0; p != NULL && i < sizeof(units) / sizeof(units[0]); i++)
		if (strcmp(p, units[i].unit) == 0)
		{
			*bytes = n << units[i].shift;
			return units[i].shift < 40 || n < 1024 * 1024;
		}
	return false;
}

/* Write the value into *settings; false if it is not valid.  Text that is hidden is only looked at. */
static bool
set_value(QdbClusterSettings *settings, const QdbSettingInfo *info, const char *value)
{
	void	   *field = (char *) settings + info->offset;
	char		list[QDB_VALUE_SIZE];
	uint32_t	ms;

	switch (info->kind)
	{
		case QDB_SETTING_TIME:
			if (!parse_duration(value, &ms) || ms < info->least || ms > info->greatest)
				return false;
			*(uint32_t *) field = ms;
			return true;
		case QDB_SETTING_SIZE:
			return parse_size(value, field);
		case QDB_SETTING_SWITCH:
			return parse_switch(value, field);
		case QDB_SETTING_DURABILITY:
			*(bool *) field = strcmp(value, "async") == 0;
			return *(bool *) field || strcmp(value, "quorum") == 0;
		case QDB_SETTING_URLS:
			return qdb_parse_webhooks(value, list);
		case QDB_SETTING_SECRET:
			return strlen(value) < QDB_WEBHOOK_SECRET_SIZE;
	}
	return false;
}

bool
qdb_check_setting(const char *name, const char *value, char *why, size_t size)
{
	const QdbSettingInfo *info = qdb_find_cluster_setting(name);
	QdbClusterSettings settings = {0};

	if (info == NULL)
	{
		snprintf(why, size, "unrecognized cluster setting \"%.64s\"", name);
		return false;
	}
	if (set_value(&settings, info, value))
		return true;
	switch (info->kind)
	{
		case QDB_SETTING_TIME:
			snprintf(why, size, "%s must be a duration from %u to %u ms, such as 800ms or 1s", name, info->least, info->greatest);
			break;
		case QDB_SETTING_SIZE:
			snprintf(why, size, "%s must be a size below 1048576 TB, such as 16MB", name);
			break;
		case QDB_SETTING_SWITCH:
			snprintf(why, size, "%s must be on or off", name);
			break;
		case QDB_SETTING_DURABILITY:
			snprintf(why, size, "%s must be quorum or async", name);
			break;
		case QDB_SETTING_URLS:
			snprintf(why, size, "%s must be at most %d distinct http:// or https:// URLs, separated by spaces",
					 name, QDB_MAX_WEBHOOKS);
			break;
		case QDB_SETTING_SECRET:
			snprintf(why, size, "%s must be at most %d bytes long", name, QDB_WEBHOOK_SECRET_SIZE - 1);
			break;
	}
	return false;
}

/* Text that is kept and never shown; both may be emptied. */
static QdbResult
apply_hidden(QdbState *state, const QdbCommand *command)
{
	QdbClusterSettings *settings = &state->settings;
	bool		secret = strcmp(command->node, "webhook_secret") == 0;
	const char *old = secret ? settings->webhook_secret : settings->webhooks;
	char		text[QDB_REASON_SIZE];

	if (memchr(command->value, '\0', QDB_VALUE_SIZE) == NULL ||
		(secret && strlen(command->value) >= QDB_WEBHOOK_SECRET_SIZE))
		return QDB_BAD_VALUE;
	if (strcmp(old, command->value) == 0)
		return QDB_UNCHANGED;
	if (secret)
		qdb_copy_text(settings->webhook_secret, sizeof(settings->webhook_secret),
					  command->value, sizeof(command->value));
	else if (!qdb_set_webhooks(state, command->value))
		return QDB_BAD_VALUE;
	snprintf(text, sizeof(text), "%s was %s", command->node,
			 command->value[0] == '\0' ? "emptied" : "set");
	qdb_add_journal(state, command, "set", "", text);
	return QDB_OK;
}

QdbResult
qdb_apply_setting(QdbState *state, const QdbCommand *command)
{
	const QdbSettingInfo *info = qdb_find_cluster_setting(command->node);
	const QdbClusterSettings *old = &state->settings;
	QdbClusterSettings settings;
	char		text[QDB_REASON_SIZE];

	if (info != NULL && (info->kind == QDB_SETTING_URLS || info->kind == QDB_SETTING_SECRET))
		return apply_hidden(state, command);

	/*
	 * With the bytes between its fields: what is equal afterwards has not
	 * changed.
	 */
	memcpy(&settings, old, sizeof(settings));
	if (info == NULL || !qdb_is_filled_text(command->value, QDB_VALUE_SIZE) ||
		!set_value(&settings, info, command->value))
		return QDB_BAD_VALUE;
	if (memcmp(&settings, old, sizeof(settings)) == 0)
		return QDB_UNCHANGED;

	/* What commits wait for changes under a number of its own (I13). */
	if (settings.async != old->async)
	{
		if (state->change_open || state->epoch_open)
			return QDB_CHANGE_OPEN;
		qdb_open_change(state);
		settings.async_before = state->settings.async_before;
	}
	state->settings = settings;
	snprintf(text, sizeof(text), "%s = %.64s", command->node, command->value);
	qdb_add_journal(state, command, "set", "", text);
	return QDB_OK;
}
