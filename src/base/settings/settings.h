/*-------------------------------------------------------------------------
 *
 * settings.h
 *		Parameters of a node, and the PostgreSQL settings that a member
 *		overrides.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BASE_SETTINGS_SETTINGS_H
#define QDB_BASE_SETTINGS_SETTINGS_H

#include "postgres.h"

#include "core/state/state.h"

extern char *qdb_node_name;
extern char *qdb_listen_addresses;
extern char *qdb_advertise_host;	/* never NULL or empty after startup */
extern int	qdb_raft_port;
extern int	qdb_replication_port;
extern int	qdb_http_port;
extern const char *qdb_host_addresses;	/* on a witness, the host server's
										 * listen_addresses */
extern char *qdb_link_address;
extern int	qdb_router_port;	/* 0: no router */
extern int	qdb_router_replica_port;	/* 0 if there is none */
extern int	qdb_router_auto_port;	/* likewise */
extern int	qdb_router_linger_ms;
extern int	qdb_router_max_connections;
extern int	qdb_router_max_memory_mb;	/* 0 for the default */
extern int	qdb_router_pool_logins;
extern int	qdb_router_pool_size;	/* 0 if there is no limit */
extern int	qdb_router_release_after_ms;	/* 0 if disabled */
extern bool qdb_router_rebalance;
extern int	qdb_router_timeout_ms;
extern bool qdb_router_resend;	/* per session */
extern int	qdb_router_resend_limit_ms; /* -1 if there is no limit */
extern int	qdb_router_ready_links;
extern bool qdb_router_replay;	/* per session */
extern int	qdb_router_replay_window_ms;
extern char *qdb_router_safe_libraries;

typedef enum QdbRoute
{
	QDB_ROUTE_PRIMARY,
	QDB_ROUTE_REPLICA,
	QDB_ROUTE_AUTO
} QdbRoute;

extern int	qdb_route;			/* QdbRoute, per session */

/*
 * True if default_transaction_read_only is on because the session started on a
 * node that was not accepting writes, and not because the session set it.
 */
extern bool qdb_forced_read_only;

extern int	qdb_switchover_grace_ms;
extern int	qdb_heartbeat_ms;
extern int	qdb_replication_buffer_kb;
extern int	qdb_replication_compression;	/* QdbCodec of wal/compress.h */
extern bool qdb_send_unflushed;
extern int	qdb_priority;
extern char *qdb_tls_cert_file; /* empty: the cluster's own certificates */
extern char *qdb_tls_key_file;
extern char *qdb_tls_ca_file;
extern char *qdb_key_passphrase_command;
extern int	qdb_certificate_lifetime_s;
extern bool qdb_http_tls;
extern char *qdb_monitor_token_file;
extern bool qdb_development_plaintext;
extern int	qdb_read_consistency;	/* QdbReadConsistency, per session */
extern char *qdb_min_lsn;
extern void (*qdb_before_read_setting) (void);	/* these or a lag limit change */
extern int	qdb_read_timeout_ms;	/* 0: none */
extern int64 qdb_max_lag_bytes; /* of max_replica_lag and max_read_lag; -1 off */
extern int64 qdb_max_lag_us;
extern bool qdb_read_if_fenced; /* per session */
extern bool qdb_check_collations;	/* likewise */
extern bool qdb_keep_slots_after_loss;

/*
 * Set only in the server that quantadb-backup recovers: "original", or the
 * directory for all tablespaces.
 */
extern char *qdb_restore_tablespaces;

extern char *qdb_peers;			/* additional member addresses, or "" */
extern char *qdb_region;		/* "" if none is set */
extern char *qdb_upstream;		/* member to stream from; "" for the primary */
extern int	qdb_clone_rate_kb;	/* per second; 0: unlimited */
extern bool qdb_require_checksums;
extern int	qdb_scrub_rate;		/* kB per second; 0 disables scrubbing */
extern int	qdb_lost_wal_limit_mb;	/* of WAL kept below quantadb/lost */
extern int	qdb_wal_retention_limit_mb; /* of WAL kept for members */
extern int	qdb_stall_timeout_ms;	/* 0 disables the timeout */
extern int	qdb_min_free_space_mb;	/* 0 disables the check */
extern int	qdb_debug_apply_stop;	/* crash point while applying staged
									 * files, or -1 */

typedef enum QdbReadConsistency
{
	QDB_READ_EVENTUAL,
	QDB_READ_SESSION,
	QDB_READ_STRICT
} QdbReadConsistency;

extern void qdb_define_settings(void);

/* ---- startup_check.c ---- */

/* Call the first before defining the parameters, and the second afterward. */
extern void qdb_keep_typed_settings(void);
extern void qdb_check_typed_settings(void);

/* ---- owned.c ---- */

/*
 * Called in a member's postmaster (postgres.md 30).  FATAL if a setting rules
 * out membership.
 */
extern void qdb_own_settings(void);

/* Called in each process of a running server that quantadb_init() adopts. */
extern void qdb_own_reloadable_settings(void);

/* Restores the settings that need no restart.  Returns false if none was overridden. */
extern bool qdb_restore_settings(void);

/* No ordinary walsender can satisfy this, so commits wait until this library releases them. */
#define QDB_SYNC_STANDBY_NAMES	"ANY 1000 (quantadb)"
extern bool qdb_is_owned_setting(const char *name);

/* ---- sync_guard.c ---- */

/* Called in the postmaster, before it forks. */
extern void qdb_guard_settings(void);

/* Returns NULL if commits are acknowledged only after a quorum has them. */
extern const char *qdb_why_commits_do_not_wait(void);

/* Is the setting given on the command line, which overrides all files? */
extern bool qdb_is_on_command_line(const char *name);

/* ---- limits.c ---- */
#define QDB_NLIMITS			5

extern const char *const qdb_limit_names[QDB_NLIMITS];
extern void qdb_own_limits(int32 *limits);

/*
 * Minimum number of walsenders and slots on a member, so that each member can
 * replay the WAL of any other.
 */
#define QDB_MEMBER_SENDERS	32

/* The limits that this server will have as a member. */
extern void qdb_member_limits(int32 *limits);

/*
 * Returns false if a limit is too low, and names the first such in why
 * (QDB_REASON_SIZE bytes).
 */
extern bool qdb_limits_suffice(const int32 *limits, const int32 *wanted, char *why);

/* ---- cluster_setting.c ---- */

#define QDB_SETTINGS_HINT	"The view quantadb_settings lists the cluster settings and their values."

/*
 * Builds the command that sets name to value.  Both are parsed as in
 * postgresql.conf: names and keywords in any case, surrounding white space,
 * fractions and all units.  On failure, returns false with the reason in why
 * (size bytes) and a hint in *hint.
 */
extern bool qdb_read_cluster_setting(const char *name, const char *value, QdbCommand *command,
									 char *why, size_t size, const char **hint);

#endif							/* QDB_BASE_SETTINGS_SETTINGS_H */
