/*-------------------------------------------------------------------------
 *
 * configuration.c
 *		A server's configuration in place of the files of src/config, and the checks
 *		of the cluster's configuration (I20).
 *
 * There are two parameters, and one of them needs a restart.  The postmaster
 * reads its file when it starts and at SIGHUP, but not in a crash restart.
 *
 *-------------------------------------------------------------------------
 */
#include "sim.h"

#include <inttypes.h>

#include "config/config.h"
#include "config/trial.h"
#include "core/election/quorum.h"

#define AUTO_FILE		"postgresql.auto.conf"
#define INSTALLED_FILE	"config.installed"
#define PREFIX			"config-"
#define RELOADED		"work_mem"
#define RESTARTED		"shared_buffers"
#define INVALID			"invalid"	/* no server starts with this value */

static uint64 committed;		/* the newest version */
static uint64 committed_restarted;	/* the version that last set RESTARTED */
static uint64 at_grant[SIM_MAX_EPOCHS];

/* ---- texts ---- */

QdbConfigVersion
qdb_version_of_config(const char *text)
{
	QdbConfigVersion version = {0};
	QdbConfigEntry header;
	uint64		hash = 1;

	if (!qdb_find_entry(text, QDB_HEADER_ENTRY, &header))
		return version;
	version.number = header.version;
	for (; *text != '\0'; text++)
		hash = hash * 1000003 + (uint8) *text;
	memcpy(version.digest, &hash, sizeof(hash));
	return version;
}

/* Not in static memory: a process can wait while it holds the path. */
static const char *
path_of(const QdbConfigVersion *version, char *path)
{
	uint64		hash;

	memcpy(&hash, version->digest, sizeof(hash));
	snprintf(path, SIM_PATH_SIZE, PREFIX "%" PRIu64 "-%" PRIu64, version->number, hash);
	return path;
}

/* Empty if the node does not have it. */
static const char *
stored_text(SimNode * node, const QdbConfigVersion *version)
{
	char		path[SIM_PATH_SIZE];

	return sim_file_text(node, path_of(version, path));
}

static uint64
version_of_entry(const char *text, const char *name)
{
	QdbConfigEntry entry;

	return qdb_find_entry(text, name, &entry) ? entry.version : 0;
}

static uint64
configured(SimNode * node, const char *name)
{
	return version_of_entry(sim_file_text(node, AUTO_FILE), name);
}

bool
qdb_save_config(const char *text)
{
	QdbConfigVersion version = qdb_version_of_config(text);
	char		path[SIM_PATH_SIZE];

	return qdb_write_file(path_of(&version, path), text, strlen(text));
}

char *
qdb_load_config(const QdbConfigVersion *version)
{
	const char *text = stored_text(sim.current, version);

	return text[0] != '\0' ? pstrdup(text) : NULL;
}

void
qdb_prune_configs(const QdbConfigVersion *current)
{
	char		kept[SIM_PATH_SIZE];

	(void) path_of(current, kept);
	for (const SimFile *file = sim.current->disk.files, *next; file != NULL; file = next)
	{
		next = file->next;
		if (strncmp(file->path, PREFIX, strlen(PREFIX)) == 0 && strcmp(file->path, kept) != 0 &&
			strtoull(file->path + strlen(PREFIX), NULL, 10) <= current->number)
			(void) sim_file_remove(sim.current, file->path);
	}
}

/* ---- the server's files ---- */

char *
qdb_installed_config(void)
{
	return pstrdup(sim_file_text(sim.current, INSTALLED_FILE));
}

char *
qdb_read_installed_config(void)
{
	return qdb_installed_config();
}

char *
qdb_install_config(const char *text)
{
	if (sim.now_us < sim.current->config.locked_until_us)
		return pstrdup("ALTER SYSTEM is running");
	return qdb_write_file(AUTO_FILE, text, strlen(text)) ? NULL : pstrdup("could not write " AUTO_FILE);
}

char *
qdb_mark_config_installed(const char *text)
{
	return qdb_write_file(INSTALLED_FILE, text, strlen(text)) ? NULL : pstrdup("could not write " INSTALLED_FILE);
}

char *
qdb_why_config_fails(const char *text, const char *installed)
{
	return NULL;
}

bool
qdb_preview_auto_file(const char *text, char **contents)
{
	*contents = pstrdup(text);
	return true;
}

void
qdb_begin_trial(const char *automatic, int workers)
{
	SimConfig  *config = &sim.current->config;

	config->trial_fails = strstr(automatic != NULL ? automatic : sim_file_text(sim.current, AUTO_FILE), INVALID) != NULL;
	config->trial_ends_us = sim.now_us + sim_below(100 * SIM_MS);
}

QdbTrialResult
qdb_poll_trial(char **why)
{
	if (sim.now_us < sim.current->config.trial_ends_us)
		return QDB_TRIAL_RUNNING;
	if (!sim.current->disk.full && !sim.current->config.trial_fails)
		return QDB_TRIAL_STARTS;
	*why = pstrdup(sim.current->disk.full ? "no space left on device" : "invalid value");
	return sim.current->disk.full ? QDB_TRIAL_UNKNOWN : QDB_TRIAL_FAILS;
}

/* ---- the postmaster ---- */

void
sim_start_postmaster(SimNode * node)
{
	node->postmaster++;
	node->started_unix_us = node->config.reloaded_unix_us = sim_node_unix(node);
	node->config.loaded = configured(node, QDB_HEADER_ENTRY);
	node->config.started_with = configured(node, RESTARTED);
	node->config.reload_pending = false;
	node->config.signals = 0;
}

static void
reload(SimNode * node, uint64 postmaster, uint64 unused)
{
	if (node->postmaster != postmaster)
		return;
	node->config.signals--;
	node->config.loaded = configured(node, QDB_HEADER_ENTRY);
	node->config.reload_pending = true;
	sim_process_wake(node, 50);
}

void
sim_signal_reload(SimNode * node)
{
	node->config.signals++;

	/* A time service can step the clock back at any moment. */
	if (sim.profile.clocks && !sim.healed && sim_chance(5))
		node->unix_offset -= SIM_SECOND;
	sim_at(100 + sim_below(20 * SIM_MS), reload, node, node->postmaster, 0);
}

bool
qdb_needs_restart(void)
{
	return configured(sim.current, RESTARTED) != sim.current->config.started_with;
}

char *
qdb_pending_parameters(void)
{
	return pstrdup(qdb_needs_restart() ? RESTARTED : "");
}

/* ---- a session ---- */

/* As change_config in src/api. */
void
sim_change_config(SimNode * node)
{
	static char text[QDB_CONFIG_MAX_BYTES];
	const QdbState *state = &node->shared->state;
	const char *base = stored_text(node, &state->operations.config);
	QdbCommand	command;
	QdbConfigVersion version;
	char		path[SIM_PATH_SIZE];
	char		value[32] = INVALID;

	if (sim_chance(85))
		snprintf(value, sizeof(value), "%d", (int) sim_below(1000000));
	if ((state->operations.config.number > 0 && base[0] == '\0') ||
		!qdb_edit_config(state, base, sim_chance(50) ? RELOADED : RESTARTED, value, text))
		return;
	version = qdb_version_of_config(text);
	sim_trace(node, "is asked for version %" PRIu64 " of the configuration, with value %s", version.number, value);
	sim_file_put(node, path_of(&version, path), text, strlen(text));
	qdb_make_config_command(&version, &command);
	(void) sim_request_command(node, QDB_REQ_CONFIG, &command);
}

/* ---- checks ---- */

void
sim_forget_configs(void)
{
	committed = committed_restarted = 0;
	memset(at_grant, 0, sizeof(at_grant));
}

uint64
sim_config_for_restart(void)
{
	return committed_restarted;
}

static void
check_commit(const QdbState *state)
{
	const QdbConfigVersion *version = &state->operations.config;
	const char *text = "";
	uint64		ids[SIM_MAX_NODES];
	size_t		n = 0;

	for (int i = 0; i < sim.nnodes; i++)
	{
		if (stored_text(sim.nodes[i], version)[0] == '\0')
			continue;
		text = stored_text(sim.nodes[i], version);
		ids[n++] = sim.nodes[i]->disk.identity.member;
	}

	/* The voters can change between the check of a proposal and its commit. */
	if (n == 0 || (!sim.profile.members && sim.profile.spares == 0 && !qdb_is_majority(state, ids, n)))
		sim_violation("I20", "version %" PRIu64 " of the configuration is committed, and %zu nodes have it", version->number, n);
	if (strstr(text, INVALID) != NULL)
		sim_violation("I20", "no server can start with version %" PRIu64 " of the configuration", version->number);
	committed = version->number;
	committed_restarted = version_of_entry(text, RESTARTED);
}

void
sim_check_config(const QdbCommand *command, const QdbState *state)
{
	if (command->type == QDB_CMD_CONFIG && state->operations.config.number > committed)
		check_commit(state);
	if (command->type == QDB_CMD_SEAT && qdb_config_is_known(&state->operations.config))
		at_grant[state->epoch % SIM_MAX_EPOCHS] = state->operations.config.number;
}

void
sim_check_config_of_primary(SimNode * node, uint64 epoch)
{
	if (configured(node, QDB_HEADER_ENTRY) < at_grant[epoch % SIM_MAX_EPOCHS])
		sim_violation("I20", "%s opens epoch %" PRIu64 " without version %" PRIu64 " of the configuration",
					  node->host, epoch, at_grant[epoch % SIM_MAX_EPOCHS]);
}

/* After a crash restart, the coordinator takes what is installed to be in effect. */
void
sim_check_reloaded(SimNode * node)
{
	uint64		installed = version_of_entry(sim_file_text(node, INSTALLED_FILE), QDB_HEADER_ENTRY);

	if (node->config.loaded < installed && node->config.signals == 0 && !node->disk.identity.witness)
		sim_violation("I20", "%s has installed version %" PRIu64 " of the configuration, and its postmaster never loads it", node->host, installed);
}

bool
sim_has_config(SimNode * node, const QdbState *state, char *why, size_t size)
{
	const QdbConfigVersion *wanted = &state->operations.config;
	QdbConfigVersion installed = qdb_version_of_config(sim_file_text(node, INSTALLED_FILE));

	snprintf(why, size, "%s has installed version %" PRIu64 " of the configuration and loaded %" PRIu64 ", and the cluster has %" PRIu64,
			 node->host, installed.number, node->config.loaded, wanted->number);
	return wanted->number == 0 ||
		(qdb_same_config(&installed, wanted) && (node->config.loaded == wanted->number || node->disk.identity.witness));
}
