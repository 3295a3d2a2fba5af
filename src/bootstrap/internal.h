/*-------------------------------------------------------------------------
 *
 * internal.h
 *		What the files of the bootstrap share.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BOOTSTRAP_INTERNAL_H
#define QDB_BOOTSTRAP_INTERNAL_H

#include "base/bootstrap.h"
#include "core/bootstrap/bootstrap_message.h"
#include "http/http.h"
#include "net/pass.h"

/* ---- settings.c ---- */

#define QDB_JOIN_AS_NONE	(-1)

/* quantadb.stop_if_blank */
typedef enum QdbStopIfBlank
{
	QDB_STOP_OFF,
	QDB_STOP_IF_PERMITTED,
	QDB_STOP_ALWAYS
} QdbStopIfBlank;

extern char *qdb_cluster_name;
extern char *qdb_secret_file;
extern int	qdb_found;			/* QdbFoundPolicy */
extern int	qdb_join_as;		/* a QdbRole, or QDB_JOIN_AS_NONE */
extern int	qdb_stop_if_blank;	/* QdbStopIfBlank */
extern bool qdb_stop_to_seed;
extern int	qdb_forget_after_s; /* 0: never */

/* Was quantadb.advertise_host set by the user? */
extern bool qdb_advertise_host_configured;

/* Must be called after the addresses and ports are defined, and before their defaults are computed. */
extern void qdb_define_bootstrap_settings(void);

/* ---- state.c ---- */

extern void qdb_bootstrap_shmem_request(void);
extern void qdb_bootstrap_shmem_startup(void);

/* The worker publishes what it found in the data directory. */
extern void qdb_publish_directory(const QdbDirectory *contents);

/* Describe this server.  The caller fills in "admits". */
extern void qdb_describe_self(QdbDirectory *self);

/* Promise the round if that is allowed.  qdb_describe_self() shows the result. */
extern void qdb_promise_round(const QdbDirectory *founder, const QdbRound *round);

/*
 * Begin to create the cluster, if qdb_may_found() allows it, or to join one.
 * The round's number is 0 for a cluster that has formed.  The server then
 * answers as a member until qdb_abandon_round().
 */
extern bool qdb_begin_founding(const QdbVoters *voters, const QdbDirectory *answers, const QdbRound *round);
extern void qdb_begin_listed_join(const QdbRound *round);
extern void qdb_abandon_round(void);

/*
 * Called by the coordinator of a member.  Ends the forming phase if the state
 * says so, and returns true while it lasts.
 */
extern bool qdb_check_forming(const QdbState *state);

/* Store the host of this server's entry as the default of quantadb.advertise_host. */
extern void qdb_store_listed_host(const char *host);

/* Called by the worker when it starts.  Returns false if there is one already. */
extern bool qdb_become_bootstrap_worker(void);
extern bool qdb_bootstrap_worker_exists(void);

/* ---- repair.c ---- */

/* Members of QdbCoordinatorPart. */
extern void qdb_repair_tick(void);
extern bool qdb_vote_is_unlisted(const QdbMember *learner);
extern bool qdb_role_is_unlisted(const QdbMember *member, int role, char *why, char *hint);

/* ---- secret.c ---- */

#define QDB_MAX_SECRETS		2

/* A server signs its requests with the first key, and accepts any of them. */
typedef struct QdbBootstrapKeys
{
	int			n;
	uint8		keys[QDB_MAX_SECRETS][QDB_MAC_SIZE];
} QdbBootstrapKeys;

/* Read the file.  On failure, returns false and fills why (QDB_REASON_SIZE bytes). */
extern bool qdb_read_bootstrap_keys(QdbBootstrapKeys *keys, char *why);

/*
 * Store the HMAC of a message after its length bytes.  request_mac is NULL for
 * a request.
 */
extern void qdb_sign_bootstrap_message(const uint8 *key, const uint8 *request_mac, uint8 *message, size_t length);

/* A token that lets a server read /cluster/status before it asks for a join token.  It does not let it join. */
extern void qdb_derive_status_token(const uint8 *key, QdbTokenText *token);
extern bool qdb_is_status_token(const QdbTokenText *token);

/* Check a message whose length includes the HMAC. */
extern bool qdb_verify_bootstrap_message(const uint8 *key, const uint8 *request_mac, const uint8 *message, size_t length);

/* Derive the token that an ADMIT request stands for, except for its ca_hash. */
extern void qdb_derive_join_token(const uint8 *key, const QdbBootstrapRequest *request, QdbTokenText *token);

/* ---- client.c, whose functions must be called in a transaction ---- */

/* The last answers of the listed servers, by position in the list. */
typedef struct QdbSurvey
{
	QdbVoters	voters;
	uint8		key[QDB_MAC_SIZE];
	QdbDirectory self;

	/* The kind is QDB_DIRECTORY_UNKNOWN if there was no valid answer. */
	QdbDirectory directories[QDB_MAX_LISTED];
	QdbBootstrapAnswer answers[QDB_MAX_LISTED];
	const char *failures[QDB_MAX_LISTED];	/* why there was none, or NULL */
} QdbSurvey;

/* Ask all servers to describe themselves.  voters, key and self must be set. */
extern void qdb_ask_descriptions(QdbSurvey *survey);

/* After that, ask them to promise the round.  This replaces the answers. */
extern void qdb_ask_promises(QdbSurvey *survey, const QdbRound *round);

/* After that, obtain a join token from one of them, or throw an error. */
extern void qdb_ask_admission(const QdbSurvey *survey, int entry, QdbRole role, QdbTokenText *token);

/* http.c */
extern const QdbHttpRoute qdb_bootstrap_routes[];

#endif							/* QDB_BOOTSTRAP_INTERNAL_H */
