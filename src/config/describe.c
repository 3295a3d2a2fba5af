/*-------------------------------------------------------------------------
 *
 * describe.c
 *		Describe this member's configuration for comparison with other members.
 *
 * This runs in the coordinator, which has no session, so the values are the
 * server-wide ones.
 *
 *-------------------------------------------------------------------------
 */
#include "config/config.h"

#include "base/feature.h"
#include "common/hashfn.h"
#include "core/shards/shard_check.h"
#include "failover/failover.h"
#include "lib/stringinfo.h"
#include "mb/pg_wchar.h"
#include "server/hba.h"
#include "server/settings.h"

char	   *qdb_ignore_differences = NULL;

/* Fields kept of a rule: type, databases, users, address, optional mask, and method. */
#define RULE_FIELDS		6

/* Names, addresses, paths, uses of memory, and limits that a member raises automatically. */
static const char expected_to_differ[] =
"bonjour* cluster_name effective_cache_size event_source io_max_concurrency krb_server_keyfile listen_addresses "
"log_directory log_filename max_replication_slots max_wal_senders port ssl_ca_file ssl_cert_file ssl_crl_* ssl_dh_params_file "
"ssl_key_file ssl_passphrase_command syslog_ident transaction_deferrable transaction_isolation "
"transaction_read_only unix_socket_* wal_buffers quantadb.advertise_host quantadb.http_port "
"quantadb.ignore_differences quantadb.key_passphrase_command quantadb.listen_addresses quantadb.node_name "
"quantadb.link_address quantadb.peers quantadb.priority quantadb.raft_port quantadb.replication_port quantadb.router_port "
"quantadb.router_auto_port quantadb.router_replica_port "
"quantadb.join_as quantadb.region quantadb.secret_file quantadb.stop_if_blank quantadb.tls_* quantadb.upstream "
"quantadb.monitor_token_file quantadb.role_change_* quantadb.scrub_* quantadb.warm_interval";

static bool
is_compared(const struct config_generic *setting)
{
	/* core/shards/shard_check.c needs these of every member. */
	if (strcmp(setting->name, QDB_CITUS_VERSION) == 0 || strcmp(setting->name, QDB_CITUS_CONNINFO) == 0)
		return true;
	/* A major upgrade needs data checksums on all nodes or on none. */
	if ((setting->flags & (GUC_NO_SHOW_ALL | GUC_CUSTOM_PLACEHOLDER)) != 0 ||
		(setting->context == PGC_INTERNAL && strcmp(setting->name, "data_checksums") != 0) ||
		setting->group == FILE_LOCATIONS || strlen(setting->name) >= QDB_CONFIG_NAME_SIZE)
		return false;
	if (setting->group == RESOURCES_MEM && strcmp(setting->name, "max_prepared_transactions") != 0)
		return false;
	return !qdb_is_owned_setting(setting->name) && !qdb_config_lists(expected_to_differ, setting->name) &&
		!qdb_config_lists(qdb_ignore_differences, setting->name);
}

static uint32
digest_of(const char *text)
{
	return hash_bytes((const unsigned char *) text, (int) strlen(text));
}

/* A long value is truncated and followed by a digest of the full value. */
static void
put_item(StringInfo config, const char *name, bool pending_restart, const char *value)
{
	int			length = pg_encoding_verifymbstr(PG_UTF8, value, Min(strlen(value), QDB_CONFIG_VALUE_SIZE - 16));

	appendStringInfo(config, "%s\t%c\t", name, pending_restart ? 'R' : '-');
	for (int i = 0; i < length; i++)
		appendStringInfoChar(config, value[i] == '\n' ? ' ' : value[i]);
	if (value[length] != '\0')
		appendStringInfo(config, "... %08x", digest_of(value));
	appendStringInfoChar(config, '\n');
}

typedef struct AuthFile
{
	StringInfoData all;			/* without comments and spacing */
	StringInfoData rules;		/* as lines of the configuration */
	int			nlines;
	bool		complete;		/* rules has all that logins.c needs */
} AuthFile;

/* Options can hold passwords, so they go only into the digest. */
static void
take_line(const TokenizedAuthLine *line, void *arg)
{
	AuthFile   *file = arg;
	StringInfoData rule;

	initStringInfo(&rule);
	for (int f = 0; f < list_length(line->fields); f++)
	{
		const List *tokens = list_nth(line->fields, f);

		for (int t = 0; t < list_length(tokens); t++)
		{
			const AuthToken *token = list_nth(tokens, t);

			appendStringInfo(&file->all, "%s%s", t > 0 ? "," : " ", token->string);
			if (f < RULE_FIELDS && (f < 3 || strchr(token->string, '=') == NULL))
				appendStringInfo(&rule, "%s%s", t > 0 ? "," : f > 0 ? " " : "",
								 strpbrk(token->string, " ,") != NULL || token->string[0] == '\0' ? "/" : token->string);
		}
	}
	appendStringInfoChar(&file->all, '\n');
	file->nlines++;
	file->complete &= line->err_msg == NULL && list_length(line->fields) >= 4 && rule.len < QDB_CONFIG_VALUE_SIZE - 16;
	put_item(&file->rules, QDB_CONFIG_RULE, false, rule.data);
}

static AuthFile
read_auth_file(const char *path)
{
	AuthFile	file = {.complete = true};

	initStringInfo(&file.all);
	initStringInfo(&file.rules);
	qdb_visit_auth_file(path, take_line, &file);
	return file;
}

static AuthFile
put_auth_file(StringInfo config, const char *name, const char *path)
{
	AuthFile	file = read_auth_file(path);

	if (!qdb_config_lists(qdb_ignore_differences, name))
		put_item(config, name, false, psprintf("%d lines, digest %08x", file.nlines, digest_of(file.all.data)));
	return file;
}

char *
qdb_describe_own_rules(void)
{
	StringInfoData config;

	initStringInfo(&config);
	appendStringInfoString(&config, put_auth_file(&config, "pg_hba.conf", HbaFileName).rules.data);
	return config.data;
}

/* Includes the parameters that are not compared, such as shared_buffers. */
static void
put_pending(StringInfo config, bool reload_failed)
{
	const char *names = qdb_pending_parameters();

	if (reload_failed)
		put_item(config, QDB_CONFIG_RELOAD, false, "the configuration files contain errors, see the server log");
	if (names[0] != '\0')
		put_item(config, QDB_CONFIG_RESTART, false, names);
}

char *
qdb_describe_own_config(bool reload_failed)
{
	StringInfoData config;
	int			n;
	struct config_generic **settings = qdb_list_settings(&n);
	AuthFile	hba;

	initStringInfo(&config);
	put_pending(&config, reload_failed);
	hba = put_auth_file(&config, "pg_hba.conf", HbaFileName);
	if (qdb_rules_of_config(qdb_installed_config()) != NULL)
		put_item(&config, QDB_CONFIG_SHARED_RULES, false, "on");
	if (qdb_data_is_encrypted())
		put_item(&config, QDB_CONFIG_ENCRYPTED, false, "on");
	(void) put_auth_file(&config, "pg_ident.conf", IdentFileName);
	if (!qdb_config_lists(qdb_ignore_differences, QDB_INNER_TABLESPACES))
		put_item(&config, QDB_INNER_TABLESPACES, false, qdb_inner_tablespaces());
	if (!qdb_config_lists(qdb_ignore_differences, "omitted_features"))
		put_item(&config, "omitted_features", false, qdb_omitted_features);
	for (int i = 0; i < n && config.len < QDB_CONFIG_MAX_BYTES - (int) sizeof(QdbConfigItem) - 4; i++)
	{
		const char *value = is_compared(settings[i]) ? qdb_setting_text(settings[i], NULL) : NULL;

		if (value != NULL)
			put_item(&config, settings[i]->name, qdb_awaits_new_value(settings[i]), value);
	}
	if (hba.complete && config.len + hba.rules.len <= QDB_CONFIG_MAX_BYTES)
		appendStringInfoString(&config, hba.rules.data);
	return config.data;
}
