/*-------------------------------------------------------------------------
 *
 * shared.h
 *		Shared memory of the workers and backends.
 *
 * The comment on each part names the process that writes it.  The lock order
 * is state_lock, then mutex, then PostgreSQL's locks (SyncRepLock).  Nothing
 * may block while holding the spinlock.
 *
 *-------------------------------------------------------------------------
 */
#ifndef QDB_BASE_SHARED_H
#define QDB_BASE_SHARED_H

#include "postgres.h"

#include "port/atomics.h"
#include "storage/condition_variable.h"
#include "storage/latch.h"
#include "storage/lwlock.h"
#include "storage/spin.h"

#include "core/state/state.h"
#include "core/wire/transfer.h"
#include "base/datadir/damage.h"
#include "base/hosts.h"
#include "base/datadir/identity.h"
#include "base/mailbox.h"
#include "base/problems.h"
#include "base/stats.h"
#include "core/drain/progress.h"
#include "core/wal/pace.h"
#include "core/wal/slots.h"
#include "core/wal/mark.h"

/* Status of one WAL stream, maintained by the streamer. */
typedef struct QdbStreamStatus
{
	uint64		member;			/* 0: slot unused */
	bool		streaming;
	XLogRecPtr	sent;
	XLogRecPtr	write;
	XLogRecPtr	flush;
	XLogRecPtr	apply;
	int64		reply_us;		/* monotonic */
	int64		apply_lag_us;	/* -1 unknown */
	uint64		bytes_raw;
	uint64		bytes_wire;
	uint64		reconnects;
} QdbStreamStatus;

/* Progress of a clone, rewind or other resynchronization. */
typedef struct QdbProgress
{
	char		step[16];		/* "clone", a rewind step (core/wal/resync.h), or
								 * empty */
	uint64		done;			/* bytes */
	uint64		total;			/* bytes; 0 unknown */
} QdbProgress;

/* Status of one peer, maintained by the coordinator. */
typedef struct QdbPeerStatus
{
	uint64		member;			/* 0: slot unused */
	uint64		boot;			/* the one that was admitted last (I16) */
	bool		connected;
	bool		failing;		/* cannot serve clients */
	bool		reserved;		/* elected only as a last resort, e.g. for damage */
	int64		heard_us;		/* monotonic; 0 never */
	XLogRecPtr	wal_end;
	XLogRecPtr	known_wal_end;	/* see qdb_known_wal_end() */
	char		state[16];		/* as quantadb_nodes shows it */
	char		why_not[QDB_REASON_SIZE];	/* empty: may become primary */
	QdbProgress progress;
	XLogRecPtr	needs;			/* oldest WAL it needs; 0 unknown */
	XLogRecPtr	kept_from;		/* oldest WAL it retains; 0 unknown */
	uint64		upstream;		/* member that it streams from; 0 none */
	int64		flush_lag_us;	/* age of the oldest WAL it lacks; -1 unknown */
	bool		stuck;			/* in the state replica, but stores no WAL */
	bool		lacks_raft_log; /* and waits for it to be restored */
	uint64		promised;
	uint32		level;			/* core/state/level.h; 0 unknown */
	QdbSlotsLost slots_lost;	/* if it became primary */
	QdbPace		pace;
	QdbDrainProgress drain;
} QdbPeerStatus;

/*
 * The source of a clone is a helper process that serves one connection of the
 * streamer.  It performs a checkpoint, builds a manifest, and retains WAL from
 * that checkpoint until it exits.
 */
#define QDB_MAX_SOURCES			4

typedef enum QdbSourceState
{
	QDB_SOURCE_FREE,
	QDB_SOURCE_WANTED,			/* streamer: the helper is starting */
	QDB_SOURCE_READY,			/* helper */
	QDB_SOURCE_FAILED			/* helper; reason says why */
} QdbSourceState;

typedef struct QdbSource
{
	int			state;			/* QdbSourceState */
	uint64		serial;			/* of this use of the slot; streamer */
	bool		stop;			/* streamer: the helper must exit */
	bool		checkpoint;		/* streamer: keep WAL from a checkpoint on */
	uint64		member;			/* streamer: the member being cloned */
	XLogRecPtr	resume;			/* streamer: redo position to resume from, or
								 * 0 */
	pid_t		streamer;		/* requesting process */
	pid_t		pid;			/* helper */
	QdbManifestInfo info;		/* helper */
	char		reason[QDB_REASON_SIZE];	/* helper */
	uint8		code;			/* helper: QdbRefusalCode of the reason */
} QdbSource;

/* Phase of a node that is being cloned. */
typedef enum QdbClonePhase
{
	QDB_CLONE_NONE,
	QDB_CLONE_CONNECTING,
	QDB_CLONE_PREPARING,		/* the source is checkpointing and building
								 * the manifest */
	QDB_CLONE_COPYING,
	QDB_CLONE_STAGED,			/* complete; the coordinator decides when to
								 * apply it */
	QDB_CLONE_FAILED			/* permanently; see reason */
} QdbClonePhase;

typedef struct QdbCloneStatus
{
	int			phase;			/* QdbClonePhase */
	uint64		epoch;			/* in which the source is the primary */
	uint64		source;			/* member id */
	uint64		bytes_done;
	uint64		bytes_total;
	uint32		attempts;
	pid_t		worker;			/* cloning process, or 0 */
	int			sqlstate;		/* of the reason, or 0 */
	char		reason[QDB_REASON_SIZE];	/* why the last attempt ended */
	char		hint[QDB_REASON_SIZE];
	bool		requested;		/* by a user: reuse no local page */
} QdbCloneStatus;

typedef enum QdbNodeState
{
	QDB_NODE_INERT,				/* loaded, but not a member */
	QDB_NODE_FOLLOWER,			/* not streaming from a primary yet */
	QDB_NODE_REPLICA,			/* streaming */
	QDB_NODE_PRIMARY,			/* accepting writes, with a valid lease */
	QDB_NODE_STANDBY,			/* resynchronizing, not eligible */
	QDB_NODE_FENCED,			/* primary with no valid lease, or not yet
								 * accepting writes */
	QDB_NODE_ROUTER				/* a router member, which never streams */
} QdbNodeState;

/* Behavior of the streamer's WAL retention slot. */
typedef enum QdbKeepMode
{
	QDB_KEEP_ALL,				/* not advanced: the members' needs are
								 * unknown */
	QDB_KEEP_MEMBERS,			/* advanced to keep_from */
	QDB_KEEP_NOTHING			/* no slot */
} QdbKeepMode;

/* Outcome of the last rewind that failed before the crash restart. */
typedef struct QdbRewindStatus
{
	uint32		failed;			/* number of failures */
	bool		useless;		/* retrying cannot succeed */
	bool		unreachable;	/* no source was reachable */
	char		reason[QDB_REASON_SIZE];
} QdbRewindStatus;

/* The durable election promise (I2). */
typedef struct QdbSharedPromise
{
	uint64		epoch;

	/*
	 * Set before the receiver is parked.  From then on, WAL of earlier epochs
	 * is neither accepted nor acknowledged, although the promise is not
	 * durable yet.
	 */
	uint64		making;
} QdbSharedPromise;

/*
 * The primary role.  epoch is the epoch granted to this boot of the server,
 * once it is promoted and has flushed the epoch record, else 0.  It is copied
 * to open_epoch when the node starts accepting writes.  The node may write if
 * and only if open_epoch != 0 && open_epoch == promise.epoch && promise.making
 * == promise.epoch.  Strict reads also require now < lease_until.
 */
typedef struct QdbSharedSeat
{
	uint64		epoch;
	uint64		open_epoch;
	bool		fenced;			/* writes and strict reads are refused (no
								 * majority, or switchover) */
	bool		handing_over;	/* switchover: writes do not wait for the
								 * fence to be lifted */

	/*
	 * A RELEASE of this epoch may be in progress, so the primary must not
	 * request a lease, even after its coordinator restarts (I9).
	 */
	uint64		releasing_epoch;
	XLogRecPtr	record_end;		/* of the epoch record */
	TimeLineID	timeline;
	pg_atomic_uint64 followed_until;	/* by a majority; monotonic us */
	pg_atomic_uint64 lease_until;	/* likewise, and no election starts
									 * earlier; maintained only for strict
									 * reads */
	pg_atomic_uint64 awaited_until; /* new sessions wait until then, as this
									 * node may be promoted; 0 if not */
	ConditionVariable decided;	/* signaled when that wait ends */
} QdbSharedSeat;

/* The member that the walreceiver must connect to.  With epoch 0 it waits. */
typedef struct QdbSharedTarget
{
	uint64		epoch;
	uint64		member;
	bool		donor;			/* a peer that supplies WAL during an
								 * election, not the primary */
	char		host[QDB_HOST_SIZE];
	uint16		port;

	/*
	 * This node already has the bytes before begun_upto in the first segment
	 * of begun_timeline, verified against the grant's history, so they need
	 * not be sent.  Written while the receiver is parked.
	 */
	TimeLineID	begun_timeline;
	XLogRecPtr	begun_upto;

	/* From the scan before the target was set. */
	XLogRecPtr	own_end;
	XLogRecPtr	consistent_at;	/* as in QdbEndOfWal */

	XLogRecPtr	quorum;			/* quorum LSN last reported by the primary */
} QdbSharedTarget;

/* State of the WAL logging of user slots (slots/log.c). */
typedef struct QdbSharedSlots
{
	LWLock	   *lock;			/* held while a list is written or replayed */
	uint64		generation;		/* of the stored list; under lock */
	uint64		epoch;			/* in which it was written; under lock */
	uint64		next_member_id; /* when it was written; under lock */
	XLogRecPtr	end;			/* of its WAL record; under lock */
	Latch	   *latch;			/* of the worker; NULL if not running */
	int64		asked_us;		/* a switchover needs the slots as of this
								 * time */
	int64		logged_us;		/* the last asked_us that was answered */
	bool		abandoned;		/* replay makes no more copies; under lock */
} QdbSharedSlots;

/* Standbys for one of which commits wait while there is a single voter (base/standby_wait.h). */
typedef struct QdbStandbyWait
{
	char		names[QDB_COMMAND_MAX_BYTES];	/* quoted and separated by
												 * commas; empty: no wait */
	uint32		fewest_voters;	/* since the wait began */
	bool		dissolving;		/* the standbys are former members */
} QdbStandbyWait;

typedef struct QdbSharedStandbyWait
{
	QdbStandbyWait wait;		/* under state_lock */
	bool		active;			/* wait has names */
	uint32		generation;		/* of wait */
	XLogRecPtr	flush;			/* the most that one of them has reported */
	XLogRecPtr	apply;
} QdbSharedStandbyWait;

/* The slot through which a new member streamed as a standby (base/former_slots.h). */
typedef struct QdbFormerSlot
{
	uint64		member;			/* 0: unused */
	NameData	name;
	pid_t		sender;			/* the walsender that held it */
	int64		until_us;
} QdbFormerSlot;

/* The epoch and member of the walreceiver's connection.  Epoch 0 means parked. */
typedef struct QdbSharedReceiver
{
	uint64		epoch;
	uint64		member;
	uint64		wal_removed_on; /* the member whose last refusal said so, or 0 */
	int64		full_until_us;	/* it lacks disk space, and does not count as
								 * streaming (failover/full_disk.c) */
	int64		flushes;		/* so far, and the time that they took (core/backlog/prefetch.c) */
	int64		flushing_us;
} QdbSharedReceiver;

/* The worker that receives WAL in place of the walreceiver (wal/ahead.h). */
typedef struct QdbSharedAhead
{
	pid_t		pid;			/* 0 unless it may write */
	QdbWalMark	end;			/* of the last record that it has flushed */
	QdbWalMark	flushed;		/* can be within a record; zeros unless it runs */
	QdbWalMark	read_again;		/* walreceiver: where it last sent replay back
								 * to the files */
} QdbSharedAhead;

/*
 * During an election, this node sends its WAL up to "end" to a member that is
 * catching up.  Inactive if epoch is 0.
 */
typedef struct QdbSharedDonation
{
	uint64		epoch;
	uint64		taker;
	TimeLineID	timeline;
	XLogRecPtr	end;
} QdbSharedDonation;

/* The position flushed by a quorum in seat.epoch.  Within an epoch, lsn never decreases. */
typedef struct QdbSharedQuorum
{
	pg_atomic_uint64 lsn;
	pg_atomic_uint64 epoch;
	pg_atomic_uint64 membership;	/* membership version used to compute it */
	pg_atomic_uint64 record_end;	/* of a recent record within lsn (I30) */
	pg_atomic_uint64 sent;		/* members may have WAL up to here that this
								 * node has not flushed (I4) */
	pg_atomic_uint64 released;	/* commits up to here are acknowledged; it can be before lsn (I21, I38, I39) */
	pg_atomic_uint64 complete_learner;	/* has every commit, and commits wait for it; 0: none */
} QdbSharedQuorum;

/* What commits wait for besides the quorum (cluster/replicas/copies.c).  The initial zeros release the least. */
typedef struct QdbSharedCopies
{
	bool		ignores_learners;	/* none has caught up yet (I38); under state_lock */
	pg_atomic_uint64 witness_limit; /* a witness releases no commit beyond it (I39) */
} QdbSharedCopies;

/*
 * Strict reads on a replica.  Backends take tickets, and the coordinator
 * answers all tickets up to "answered".  Epoch 0 means refused.
 */
typedef struct QdbSharedReads
{
	pg_atomic_uint64 ticket;
	uint64		answered;
	uint64		epoch;
	XLogRecPtr	lsn;
	ConditionVariable done;		/* also signaled when the primary gets its
								 * lease */
	pg_atomic_uint64 wanted_us; /* on the primary: time of the last strict
								 * read, or 0 */
} QdbSharedReads;

typedef struct QdbSharedReplay
{
	/* A replica's lag; coordinator. */
	pg_atomic_uint64 lag_bytes;
	pg_atomic_uint64 known_until_us;	/* after that, lag_bytes is too old to count; monotonic */
	pg_atomic_uint64 level_us;	/* when replay was last caught up, monotonic;
								 * 0 unknown */
	pg_atomic_uint64 wanted_us; /* backends: when a commit last wanted
								 * remote_apply, monotonic */
} QdbSharedReplay;

/*
 * The archive has the history files up to timeline, and the WAL of that timeline's history up to lsn.
 * The lsn can decrease when the timeline increases; see base/archived.h.
 */
typedef struct QdbSharedArchive
{
	XLogRecPtr	lsn;
	TimeLineID	timeline;
	XLogRecPtr	gap_from;		/* range permanently missing from the */
	XLogRecPtr	gap_to;			/* archive, until journaled; else 0.
								 * Reversed: archived, and then discarded */
	XLogRecPtr	wanted_end;		/* streamer: voters that are shutting down
								 * wait for WAL up to here; else 0 */
	pid_t		archiver_pid;	/* archiver: of the latest one, which may have
								 * exited */
	bool		running;		/* archiver: the user's command or module */
	uint32		failures;		/* archiver: of that command or module */
	bool		receiver_stays; /* walreceiver: a shutdown does not end it at
								 * once (wal/stay.c) */
} QdbSharedArchive;

/* The slot that retains WAL for members. */
typedef struct QdbSharedRetention
{
	int			mode;			/* QdbKeepMode; coordinator */
	XLogRecPtr	from;			/* wanted; coordinator */
	XLogRecPtr	kept_from;		/* slot position, or 0; streamer */
} QdbSharedRetention;

/* Input for health checks and readiness probes (cluster/election/service.c). */
typedef struct QdbSharedService
{
	char		failure[QDB_REASON_SIZE];	/* why this node cannot serve
											 * clients, or empty */
	bool		caught_up;		/* since its start, or since it lost its stream */
	int64		primary_seen_us;	/* monotonic; 0 never */
	bool		stopping;
} QdbSharedService;

/* Raft status for display. */
typedef struct QdbSharedRaft
{
	int			state;			/* enum raft_state */
	uint64		term;
	uint64		leader;			/* member id, 0 unknown */
	uint64		last_index;
} QdbSharedRaft;

/* Set by each worker at startup.  A latch is NULL while its worker is not running. */
typedef struct QdbSharedWorkers
{
	Latch	   *coordinator_latch;
	Latch	   *streamer_latch;
	Latch	   *http_latch;
	pid_t		coordinator_pid;
	pid_t		streamer_pid;
	pid_t		http_pid;
	int64		coordinator_beat_us;	/* monotonic; updated in each loop
										 * iteration */
	int64		streamer_beat_us;	/* likewise, at least once a second */
	int64		http_beat_us;
} QdbSharedWorkers;

/* The witness that this server runs alongside its databases (witness/witness.h). */
typedef enum QdbGuestPhase
{
	QDB_GUEST_NONE,
	QDB_GUEST_STARTING,
	QDB_GUEST_JOINING,
	QDB_GUEST_MEMBER
} QdbGuestPhase;

/*
 * After an upgrade, a new witness sends this to a keeper of the old version,
 * so the layout must not change.
 */
typedef struct QdbGuestReport
{
	QdbGuestPhase phase;
	bool		router;			/* it is a router member, not a witness */
	int			sqlstate;		/* with reason and hint: why the witness ended */
	char		reason[QDB_REASON_SIZE];
	char		hint[QDB_REASON_SIZE];
} QdbGuestReport;

typedef struct QdbSharedGuest
{
	QdbGuestReport report;
	char		request[QDB_REQUEST_TEXT];	/* join request, consumed by the
											 * keeper */
	int			segment_size;	/* of the cluster to join */
} QdbSharedGuest;

typedef struct QdbShared
{
	/*
	 * Written by the postmaster in shmem_startup.  Constant until a crash
	 * restart, except that the coordinator makes the node a member on init or
	 * join.
	 */
	bool		member;
	bool		adopted;		/* quantadb_init() has started and not failed */
	bool		removed;		/* removed from the cluster, and may join
								 * again; coordinator */
	QdbIdentity identity;

	LWLock	   *state_lock;
	QdbState	state;			/* coordinator; under state_lock */
	QdbPeerStatus peers[QDB_MAX_MEMBERS];	/* coordinator; under state_lock */
	int64		flush_lag_us;	/* of this node; like peers */
	bool		stuck;			/* likewise */
	bool		lacks_raft_log; /* likewise */
	QdbPace		pace;			/* likewise */
	QdbDrainProgress drain;		/* likewise */
	QdbRequest	requests[QDB_MAX_REQUESTS]; /* under state_lock */
	ConditionVariable request_done;

	pg_atomic_uint32 key_generation;	/* incremented when key files are
										 * replaced */

	QdbKnownHost hosts[QDB_MAX_MEMBERS];	/* under state_lock */
	bool		hosts_changed;	/* since they were stored */

	slock_t		mutex;			/* protects all non-atomic fields below */

	QdbSharedPromise promise;	/* coordinator */
	QdbSharedSeat seat;			/* coordinator */
	QdbSharedTarget target;		/* coordinator */
	QdbSharedDonation donation; /* coordinator */
	QdbSharedRetention retention;	/* coordinator and streamer */
	QdbSharedReads strict_reads;	/* backends and coordinator */
	QdbSharedRaft raft;			/* coordinator */
	QdbSharedService service;	/* coordinator */
	QdbSharedReceiver receiver; /* walreceiver, or the worker in its place */
	QdbSharedAhead ahead;		/* that worker */
	QdbSharedQuorum quorum;		/* streamer */
	QdbSharedCopies copies;		/* coordinator */
	QdbSharedStandbyWait standby_wait;	/* walsenders write the positions */
	QdbFormerSlot former_slots[QDB_MAX_MEMBERS];	/* coordinator and streamer */
	QdbSharedReplay replay;		/* startup, coordinator, backends */
	QdbSharedArchive archive;	/* archiver and coordinator */
	QdbSharedGuest guest;		/* keeper, and the backend that starts it */
	QdbSharedWorkers workers;	/* each worker writes its own fields */

	int			node_state;		/* QdbNodeState; coordinator */
	char		why_not[QDB_REASON_SIZE];	/* coordinator */
	char		databases[QDB_REASON_SIZE]; /* why a database is unusable on
											 * this node; quantadb databases */
	XLogRecPtr	wal_end;		/* last scanned or streamed end; coordinator */
	bool		closing;		/* a crash restart is starting, so refuse new
								 * sessions; the initiating process */
	bool		handed_over;	/* shutting down on request after stepping
								 * down as primary; coordinator */

	QdbRewindStatus rewind;		/* resync worker */
	QdbProgress progress;		/* of this node; the resynchronizing process */

	/*
	 * Written by the process that clones this node.  "joining" means that the
	 * cluster has added the node, but it is not a member yet.
	 */
	bool		joining;
	int			join_calls;		/* running quantadb_join() calls that may
								 * replace the data; backends */
	QdbCloneStatus clone;

	QdbStreamStatus streams[QDB_MAX_MEMBERS];	/* streamer */
	QdbSource	sources[QDB_MAX_SOURCES];	/* streamer and helpers */

	QdbProblems problems;		/* under mutex */
	QdbDamage	damage;			/* under mutex */
	uint32		floor_writes;	/* walreceiver or streamer; no lock */
	QdbSlotsLost slots_lost;	/* under mutex: if this node became primary */
	QdbSharedSlots slots;		/* under mutex */
	QdbCounters counters;
} QdbShared;

extern QdbShared *qdb_shared;	/* NULL if the library is not preloaded */

/* Is this a member that stores WAL but no tables?  False while it is joining. */
static inline bool
qdb_is_witness(void)
{
	return qdb_shared->member && qdb_shared->identity.witness;
}

static inline bool
qdb_is_router_member(void)
{
	return qdb_shared->member && qdb_shared->identity.router;
}

/* Does this server, which is not a member itself, run a witness or a router member? */
static inline bool
qdb_hosts_witness(void)
{
	return qdb_shared->guest.report.phase != QDB_GUEST_NONE;
}

extern void qdb_shmem_request(void);	/* shmem_request_hook body */
extern void qdb_shmem_startup(void);	/* shmem_startup_hook body; also runs
										 * in a crash restart */

/* Monotonic microseconds, comparable between the processes of one machine. */
extern int64 qdb_now_us(void);
extern int64 qdb_unix_us(void);

/* Returns the member that this node streams from, or 0.  The caller holds mutex. */
static inline uint64
qdb_streaming_from(void)
{
	return qdb_shared->target.epoch != 0 && qdb_shared->receiver.epoch == qdb_shared->target.epoch ?
		qdb_shared->receiver.member : 0;
}

/* Like GetWalRcvFlushRecPtr(), but includes the part of a record that the worker of wal/ahead.h has flushed. */
extern XLogRecPtr qdb_received_end(TimeLineID *timeline);

/* Such a walreceiver stays connected, but acknowledges nothing. */
extern bool qdb_receiver_lacks_space(int64 now_us);

/* True when this node may write at this moment (I15). */
extern bool qdb_may_write(void);

/* True if strict reads are allowed: qdb_may_write(), a valid lease and a live postmaster. */
extern bool qdb_lease_alive(void);

/* Makes the coordinator acquire the lease for a strict read, and keep it for a while. */
extern void qdb_want_lease(void);

/* True if this node is accepting writes and a majority confirms that it is the primary. */
extern bool qdb_is_followed(void);

/* True on a replica whose lag exceeds a limit of this session, or is unknown.  An unknown lag is -1. */
extern bool qdb_replica_lag_exceeded(int64 *lag_bytes, int64 *lag_us);

/* Safe to call from any process, even if the worker is not running. */
extern void qdb_wake_coordinator(void);
extern void qdb_wake_streamer(void);

/*
 * Flushes the WAL up to "lsn", and waits until a quorum has it in that epoch, regardless of
 * synchronous_commit.  Unlike the wait of a commit, this one raises an error if it is canceled.
 */
extern void qdb_flush_to_quorum(uint64 epoch, XLogRecPtr lsn);

/* Asks the worker that receives ahead of replay to exit.  Returns true once it has. */
extern bool qdb_stop_ahead(void);

/*
 * Publishes resynchronization progress.  step is "" when finished or
 * abandoned.  Any process may call it; peers see the change with the next
 * heartbeat.
 */
extern void qdb_set_progress(const char *step, uint64 done, uint64 total);

/*
 * Returns a member's name for messages: 'node "n2"', or 'member 5' if it is
 * not in the state.  The result is in static memory.  Acquires state_lock.
 */
extern const char *qdb_member_label(uint64 member);

/* A copy of the replicated state, palloc'd in the current context. */
extern QdbState *qdb_copy_state(void);

#endif							/* QDB_BASE_SHARED_H */
