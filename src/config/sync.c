/*-------------------------------------------------------------------------
 *
 * sync.c
 *		Keep this member's files at the version of the cluster's configuration.
 *
 * A member that is behind fetches the text from the others.  It cannot become
 * primary until it has installed it.  It takes part in an election only after
 * it has applied all earlier Raft entries, so it knows which version it needs.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <signal.h>

#include "miscadmin.h"

#include "config/config.h"
#include "config/steps.h"
#include "core/rules.h"

#define FETCH_US		(200 * 1000)
#define RETRY_US		(1000 * 1000)

static QdbConfigVersion installed;
static QdbConfigVersion failed; /* the last attempt to install it */
static char installed_cluster[QDB_CLUSTER_ID_SIZE];
static bool installed_is_read = false;
static bool awaits_reload = false;
static bool reload_failed = false;
static char lag[QDB_REASON_SIZE];
static int64 next_attempt_us = 0;

const char *
qdb_config_lag(void)
{
	return QDB_KEEPS(QDB_RULE_CONFIG_INSTALLED, true) ? lag : "";
}

/* After a syntax error or an unknown name, PostgreSQL applies nothing and leaves PgReloadTime alone. */
void
qdb_note_reload(bool files_are_valid)
{
	reload_failed = !files_are_valid;
	awaits_reload = false;
	qdb_try_own_files();
}

bool
qdb_reload_has_failed(void)
{
	return reload_failed || qdb_own_files_fail();
}

/* Has it tried to reload what it has installed, and is the outcome known? */
static bool
has_reloaded(void)
{
	return !awaits_reload && !qdb_is_trying_own_files();
}

bool
qdb_config_is_in_effect(uint64 number)
{
	return installed_is_read && lag[0] == '\0' && qdb_co.state->operations.config.number >= number &&
		has_reloaded() && !qdb_reload_has_failed();
}

static void
note_installed(const char *text)
{
	QdbConfigEntry header;

	installed = qdb_version_of_config(text);

	/* The text has no checksum.  Unless a stored version confirms it, its number must not outrank the cluster's. */
	installed_cluster[0] = '\0';
	if (qdb_find_entry(text, QDB_HEADER_ENTRY, &header) && qdb_load_config(&installed) != NULL)
		strlcpy(installed_cluster, header.value, sizeof(installed_cluster));
	installed_is_read = true;
}

static void
request_reload(void)
{
	if (qdb_is_witness())
		return;
	awaits_reload = true;
	if (kill(PostmasterPid, SIGHUP) != 0)
		ereport(LOG, (errmsg("[cluster] could not signal the server to reload its configuration: %m")));
}

static void
install(const char *text)
{
	const char *why = qdb_install_config(text);
	char		reason[QDB_REASON_SIZE];

	/* A crash restart reads no files, so the signal must precede the mark. */
	if (why == NULL)
	{
		request_reload();
		why = qdb_mark_config_installed(text);
	}
	failed = qdb_version_of_config(why != NULL ? text : "");
	if (why == NULL)
	{
		note_installed(text);
		ereport(LOG, (errmsg("[cluster] installed version %llu of the cluster's configuration", (unsigned long long) installed.number)));
		qdb_prune_configs(&installed);
		lag[0] = '\0';
		return;
	}
	snprintf(reason, sizeof(reason), "could not install the cluster's configuration: %s", why);
	if (strcmp(reason, lag) != 0)
		ereport(LOG, (errmsg("[cluster] could not install the cluster's configuration: %s", why)));
	strlcpy(lag, reason, sizeof(lag));
	next_attempt_us = qdb_co.now_us + RETRY_US;
}

static void
fetch(const QdbConfigVersion *wanted)
{
	strlcpy(lag, "the node has not yet received the cluster's configuration", sizeof(lag));
	next_attempt_us = qdb_co.now_us + FETCH_US;
	for (uint32 i = 0; i < qdb_co.state->nmembers; i++)
	{
		const QdbMember *member = &qdb_co.state->members[i];

		if (member->id != qdb_co.self.member && !member->router)
			qdb_send_config_message(member->id, QDB_CONFIG_FETCH, wanted, NULL);
	}
}

/* After a recovery, the primary's configuration becomes the new cluster's. */
static void
publish_own(void)
{
	const char *own = qdb_read_installed_config();
	char	   *text = palloc(QDB_CONFIG_MAX_BYTES);
	QdbConfigVersion version;
	QdbCommand	command;

	next_attempt_us = qdb_co.now_us + RETRY_US;
	if (own == NULL || !qdb_edit_config(qdb_co.state, own, NULL, NULL, text) || !qdb_save_config(text))
		return;
	version = qdb_version_of_config(text);
	qdb_make_config_command(&version, &command);
	strlcpy(command.node, qdb_co.self.name, sizeof(command.node));
	strlcpy(command.text, "kept the configuration of the recovered node", sizeof(command.text));
	(void) qdb_propose(&command, NULL, 0, 0);
}

void
qdb_config_sync_tick(void)
{
	static QdbConfigVersion attempted;
	const QdbConfigVersion *wanted = &qdb_co.state->operations.config;
	const char *text;

	qdb_config_trial_tick();
	if (!installed_is_read)
		note_installed(qdb_installed_config());
	if (!qdb_same_config(wanted, &attempted))
		next_attempt_us = 0;
	attempted = *wanted;

	/*
	 * While Raft replays its log after a start, the state is older than the
	 * files.
	 */
	if (qdb_is_router_member() || !qdb_config_is_known(wanted) || qdb_same_config(wanted, &installed) ||
		(installed.number > wanted->number && strcmp(installed_cluster, qdb_co.state->cluster_id) == 0))
	{
		lag[0] = '\0';
		if (wanted->number > 0 && !qdb_config_is_known(wanted) && qdb_co.now_us >= next_attempt_us && qdb_may_write())
			publish_own();
		return;
	}
	if (qdb_co.now_us < next_attempt_us)
		return;
	text = qdb_load_config(wanted);
	if (text != NULL)
		install(text);
	else
		fetch(wanted);
}

void
qdb_answer_proposal(uint64 sender, const char *text, const char *why)
{
	QdbConfigVersion version = qdb_version_of_config(text);

	if (why == NULL && !qdb_save_config(text))
		why = "could not store the configuration in the data directory";
	qdb_send_config_message(sender, why == NULL ? QDB_CONFIG_ACCEPTED : QDB_CONFIG_REFUSED, &version, why);
}

static void
check_proposal(uint64 sender, const QdbConfigVersion *version, const char *text)
{
	const char *why;

	if (!qdb_shared->member)
	{
		qdb_send_config_message(sender, QDB_CONFIG_ABSTAINED, version, NULL);
		return;
	}
	why = qdb_is_witness() ? NULL : qdb_why_config_fails(text, NULL);
	if (why != NULL || qdb_is_witness())
		qdb_answer_proposal(sender, text, why);
	else
		qdb_try_proposal(sender, text);
}

/* A value that the member has overridden at its start counts only for the change that sets it. */
static bool
is_pending(uint64 number)
{
	const char *text = qdb_installed_config();
	QdbConfigEntry entry;

	while (qdb_next_entry(&text, &entry))
	{
		if (entry.version == number && qdb_is_parameter_entry(&entry) && qdb_config_lists(qdb_pending_parameters(), entry.name))
			return true;
	}
	return qdb_needs_restart();
}

static void
handle_message(uint64 sender, QdbConfigMessageKind kind, const QdbConfigVersion *version, const char *text)
{
	if (kind == QDB_CONFIG_CHECK || kind == QDB_CONFIG_TEXT)
	{
		QdbConfigVersion actual = qdb_version_of_config(text);

		if (!qdb_same_config(&actual, version))
			return;
	}
	switch (kind)
	{
		case QDB_CONFIG_CHECK:
			check_proposal(sender, version, text);
			break;
		case QDB_CONFIG_POLL:
			/* A poll can arrive with the commit, before the next tick. */
			if (!qdb_shared->member || qdb_same_config(version, &failed) ||
				(qdb_same_config(version, &installed) && has_reloaded() && qdb_reload_has_failed()))
				qdb_send_config_message(sender, QDB_CONFIG_ABSTAINED, version, NULL);
			else if (installed.number >= version->number && qdb_config_is_in_effect(version->number))
				qdb_send_config_message(sender, is_pending(version->number) ? QDB_CONFIG_NEEDS_RESTART : QDB_CONFIG_APPLIED, version, NULL);
			break;
		case QDB_CONFIG_FETCH:
			if ((text = qdb_load_config(version)) != NULL)
				qdb_send_config_message(sender, QDB_CONFIG_TEXT, version, text);
			break;
		case QDB_CONFIG_TEXT:
			if (lag[0] != '\0' && qdb_same_config(version, &qdb_co.state->operations.config) &&
				qdb_load_config(version) == NULL && qdb_save_config(text))
				next_attempt_us = 0;
			break;
		default:
			qdb_note_config_answer(sender, kind, version, text);
			break;
	}
}

void
qdb_send_config_message(uint64 member, QdbConfigMessageKind kind, const QdbConfigVersion *version, const char *text)
{
	const char *body = text != NULL ? text : "";
	QdbConfigMessage message = {.kind = kind,.version = *version,.text = (const uint8 *) body,.length = strlen(body)};
	uint32		length = QDB_CONFIG_MESSAGE_BYTES;
	uint8	   *buf = palloc(length);

	if (member == qdb_co.self.member)
		handle_message(member, kind, version, body);
	else if (qdb_config_message_encode(&message, buf, &length))
		(void) qdb_mesh_send(member, QDB_FRAME_CLUSTER_CONFIG, buf, length);
	pfree(buf);
}

void
qdb_receive_config_message(QdbPeer *peer, const QdbFrame *frame)
{
	QdbConfigMessage message;

	if (qdb_config_message_decode(frame->payload, frame->length, &message))
		handle_message(peer->member, message.kind, &message.version,
					   message.length > 0 ? pnstrdup((const char *) message.text, message.length) : "");
}
