/*-------------------------------------------------------------------------
 *
 * kinds.h
 *		The kinds of problems, in the order in which they are listed.
 *
 * A row has a constant, the name that users see, the severity, and the anchor of a section in docs/runbook.md.  The
 * names are an interface.  The table at the top of the runbook describes each of them.
 *
 * A warning whose section is named for an alert must be selected by that alert.  QuantadbProblem selects the others.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_CORE_PROBLEMS_KINDS_H
#define QDB_CORE_PROBLEMS_KINDS_H

#define QDB_PROBLEM_KINDS(K) \
	K(WAKE_FAILED, "wake_failed", CRITICAL, "quantadbwakefailed") \
	K(COORDINATOR_STUCK, "coordinator_stuck", CRITICAL, "gray-failures") \
	K(NO_MAJORITY, "no_majority", CRITICAL, "quantadbnoprimary") \
	K(NO_PRIMARY, "no_primary", CRITICAL, "quantadbnoprimary") \
	K(COMMITS_STALLED, "commits_stalled", CRITICAL, "commits-do-not-complete") \
	K(XIDS_EXHAUSTED, "xids_exhausted", CRITICAL, "quantadbwraparound") \
	K(WRITES_REFUSED, "writes_refused", CRITICAL, "the-primary-refuses-writes") \
	K(UNREACHABLE, "member_unreachable", WARNING, "quantadbmemberlost") \
	K(PARTITION, "network_partition", WARNING, "the-network-is-unreliable") \
	K(NOT_STREAMING, "not_streaming", WARNING, "a-node-comes-back") \
	K(RESYNCHRONIZING, "resynchronizing", WARNING, "a-node-comes-back") \
	K(UNHEALTHY, "member_unhealthy", WARNING, "gray-failures") \
	K(WORKER_STUCK, "worker_stuck", WARNING, "a-worker-is-not-responding") \
	K(DAMAGED, "damage_unrepaired", WARNING, "quantadbdamageunrepaired") \
	K(NOT_ELIGIBLE, "not_eligible", WARNING, "a-node-is-not-eligible") \
	K(NOT_LISTENING, "not_listening", WARNING, "clients-cannot-connect-to-a-node") \
	K(RELOAD_FAILED, "reload_failed", WARNING, "a-reload-has-failed") \
	K(ROLE_COMMAND_FAILED, "role_command_failed", WARNING, "the-role-change-command-fails") \
	K(WAKE_INCOMPLETE, "wake_incomplete", WARNING, "a-sleep-or-wake-is-incomplete") \
	K(SLEEP_FAILED, "sleep_failed", WARNING, "a-sleep-or-wake-is-incomplete") \
	K(PAUSED, "failover_paused", WARNING, "quantadbpaused") \
	K(DRAIN_FORGOTTEN, "drained_too_long", WARNING, "a-node-is-drained") \
	K(NO_SPARE, "no_spare_node", WARNING, "quantadbnosparenode") \
	K(REPEATED_FENCING, "repeated_fencing", WARNING, "quantadbflapping") \
	K(REPLICATION_LAG, "replication_lag", WARNING, "quantadbreplicationlag") \
	K(REPLAY_LAG, "replay_lag", WARNING, "quantadbreplaylag") \
	K(SLOW_FAILOVER, "slow_failover", WARNING, "quantadbslowfailover") \
	K(REGION_BEHIND, "region_behind", WARNING, "quantadbregionbehind") \
	K(XID_WRAPAROUND, "xid_wraparound", WARNING, "quantadbwraparound") \
	K(MULTIXACT_WRAPAROUND, "multixact_wraparound", WARNING, "quantadbwraparound") \
	K(DISK_FILLING, "disk_filling", WARNING, "quantadbdiskfilling") \
	K(CONNECTION_SLOTS, "connection_slots", WARNING, "quantadbconnectionslots") \
	K(WORKER_SLOTS, "worker_slots", WARNING, "no-background-worker-slot-is-free") \
	K(ARCHIVE_FAILING, "archive_failing", WARNING, "quantadbarchivefailing") \
	K(ARCHIVE_BEHIND, "archive_behind", WARNING, "quantadbarchivefailing") \
	K(ARCHIVE_GAP, "archive_gap", WARNING, "archiving-is-behind") \
	K(SLOT_LOST, "slot_lost", WARNING, "quantadbslotlost") \
	K(SLOT_KEEPS_WAL, "slot_keeps_wal", WARNING, "quantadbslotkeepswal") \
	K(CERTIFICATE_EXPIRED, "certificate_expired", WARNING, "quantadbcertificateexpired") \
	K(CERTIFICATE_EXPIRING, "certificate_expiring", WARNING, "quantadbcertificateexpiring") \
	K(ROUTER_DOWN, "router_down", WARNING, "the-router-is-not-listening") \
	K(LINK_DOWN, "link_down", WARNING, "quantadblinkdown") \
	K(WEBHOOK_BACKLOG, "webhook_backlog", WARNING, "quantadbwebhookbacklog") \
	K(MEMBERS_DIFFER, "members_differ", WARNING, "quantadbmembersdiffer") \
	K(BACKUP_FAILING, "backup_failing", WARNING, "quantadbbackupfailing") \
	K(BACKUP_OVERDUE, "backup_overdue", WARNING, "quantadbbackupoverdue") \
	K(BACKUP_NOT_RESTORABLE, "backup_not_restorable", WARNING, "quantadbbackupnotrestorable") \
	K(BACKUP_UNVERIFIED, "backup_unverified", WARNING, "quantadbbackupunverified") \
	K(BACKUP_STORE_UNUSABLE, "backup_store_unusable", WARNING, "a-standby-cannot-use-the-backup-store") \
	K(PEER_DISCONNECTED, "peer_disconnected", WARNING, "quantadbpeerdisconnected") \
	K(CHANGES_HELD, "changes_held", WARNING, "quantadbchangesheld") \
	K(REGIONS_DIFFER, "regions_differ", WARNING, "quantadbregionsdiffer") \
	K(TABLE_UNSHARED, "table_no_longer_shared", WARNING, "quantadbtablenolongershared") \
	K(SHARED_READ_ONLY, "shared_tables_read_only", WARNING, "quantadbsharedtablesreadonly") \
	K(SEQUENCE_LOW, "sequence_runs_out", WARNING, "quantadbsequencerunsout") \
	K(SHARD_UNHEALTHY, "shard_unhealthy", WARNING, "quantadbshardunhealthy") \
	K(NO_CHECKSUMS, "no_checksums", NOTICE, "a-node-has-no-data-checksums") \
	K(RECENT_ELECTION, "recent_election", NOTICE, "quantadbfailover") \
	K(DRAINED, "member_drained", NOTICE, "a-node-is-drained") \
	K(FREQUENT_ELECTIONS, "frequent_elections", NOTICE, "quantadbflapping") \
	K(INTERRUPTED, "member_interrupted", NOTICE, "a-node-was-interrupted") \
	K(DAMAGE_FOUND, "damage_found", NOTICE, "quantadbdamagefound") \
	K(COMMITS_SLOW, "commits_slow", NOTICE, "quantadbcommitsslow") \
	K(WRITERS_SLOWED, "writers_slowed", NOTICE, "quantadbslowfailover") \
	K(STANDBY_SLOW, "standby_slow", NOTICE, "quantadbreplicationlag") \
	K(DISK_SLOW, "disk_slow", NOTICE, "gray-failures") \
	K(NETWORK_SLOW, "network_slow", NOTICE, "the-network-is-unreliable") \
	K(CLOCK_UNSTEADY, "clock_unsteady", NOTICE, "a-clock-is-unsteady")

#endif							/* QDB_CORE_PROBLEMS_KINDS_H */
