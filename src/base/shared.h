/*-------------------------------------------------------------------------
 *
 * shared.h
 *		Shared memory: what the workers and backends know of each other.
 *
 * Each part says who writes it.  Lock order: state_lock, then mutex, then anything of
 * PostgreSQL's (SyncRepLock).  Nothing blocks under the spinlock.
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

#include "core/state.h"
#include "core/transfer.h"
#include "base/hosts.h"
#include "base/identity.h"
#include "base/mailbox.h"
#include "base/problems.h"
#include "base/stats.h"
#include "core/slots.h"

/* One stream as the streamer sees it. */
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

/* A clone, rewind or other resynchronisation of a node. */
typedef struct QdbProgress
{
	char		step[16];		/* "clone", or of a rewind (core/resync.h);
								 * empty: none */
	uint64		done;			/* bytes */
	uint64		total;			/* bytes; 0 unknown */
} QdbProgress;

/* One peer as the coordinator sees it. */
typedef struct QdbPeerStatus
{
	uint64		member;			/* 0: slot unused */
	bool		connected;
	bool		failing;		/* clients cannot work there */
	int64		heard_us;		/* monotonic; 0 never */
	XLogRecPtr	wal_end;
	char		state[16];		/* as quantadb_nodes shows it */
	char		why_not[QDB_REASON_SIZE];	/* empty: may become primary */
	QdbProgress progress;
	XLogRecPtr	needs;			/* WAL from here on; 0 unknown */
	XLogRecPtr	kept_from;		/* it keeps WAL from here on; 0 unknown */
	uint64		upstream;		/* member that it streams from; 0 none */
	uint64		promised;
	uint32		level;			/* core/level.h; 0 unknown */
	QdbSlotsLost slots_lost;	/* if it became primary */
} QdbPeerStatus;

/*
 * A source of a clone: the helper process that makes a checkpoint and a manifest for
 * one connection of the streamer, and keeps WAL from the checkpoint on for as
 * long as it lives.
 */
#define QDB_MAX_SOURCES			4

typedef enum QdbSourceState
{
	QDB_SOURCE_FREE,
	QDB_SOURCE_WANTED,			/* streamer: asked for; the helper starts */
	QDB_SOURCE_READY,			/* helper */
	QDB_SOURCE_FAILED			/* helper; reason says why */
} QdbSourceState;

typedef struct QdbSource
{
	int			state;			/* QdbSourceState */
	uint64		serial;			/* of this use of the slot; streamer */
	bool		stop;			/* streamer: the helper shall end */
	bool		checkpoint;		/* streamer: keep WAL from a checkpoint on */
	uint64		member;			/* streamer: for whom */
	XLogRecPtr	resume;			/* streamer: redo to take up again from, or 0 */
	pid_t		streamer;		/* process that asked */
	pid_t		pid;			/* helper */
	QdbManifestInfo info;		/* helper */
	char		reason[QDB_REASON_SIZE];	/* helper */
} QdbSource;

/* How far a node has come that gets its data anew. */
typedef enum QdbClonePhase
{
	QDB_CLONE_NONE,
	QDB_CLONE_CONNECTING,
	QDB_CLONE_PREPARING,		/* the source makes a checkpoint and its
								 * manifest */
	QDB_CLONE_COPYING,
	QDB_CLONE_STAGED,			/* all is there; the coordinator decides when
								 * it counts */
	QDB_CLONE_FAILED			/* for good; reason says why */
} QdbClonePhase;

typedef struct QdbCloneStatus
{
	int			phase;			/* QdbClonePhase */
	uint64		epoch;			/* of the source's seat */
	uint64		source;			/* member id */
	uint64		bytes_done;
	uint64		bytes_total;
	uint32		attempts;
	pid_t		worker;			/* that clones; 0 none */
	int			sqlstate;		/* of a failure */
	char		reason[QDB_REASON_SIZE];	/* why the last attempt ended */
	char		hint[QDB_REASON_SIZE];
} QdbCloneStatus;

typedef enum QdbNodeState
{
	QDB_NODE_INERT,				/* loaded, no member */
	QDB_NODE_FOLLOWER,			/* no primary to stream from yet */
	QDB_NODE_REPLICA,			/* streaming */
	QDB_NODE_PRIMARY,			/* seat, open, lease alive */
	QDB_NODE_STANDBY,			/* resynchronising, not eligible */
	QDB_NODE_FENCED				/* seat without a live lease, or not open yet */
} QdbNodeState;

/* What the slot of the streamer does. */
typedef enum QdbKeepMode
{
	QDB_KEEP_ALL,				/* it stays where it is: nothing is known yet */
	QDB_KEEP_MEMBERS,			/* it moves up to keep_from */
	QDB_KEEP_NOTHING			/* there is none */
} QdbKeepMode;

/* How the last rewind ended that did not lead to the crash cycle. */
typedef struct QdbRewindStatus
{
	uint32		failed;			/* how many have */
	bool		useless;		/* it never will work */
	bool		unreachable;	/* there was nobody to get data from */
	char		reason[QDB_REASON_SIZE];
} QdbRewindStatus;

/* The promise as it is durable (I2). */
typedef struct QdbSharedPromise
{
	uint64		epoch;

	/*
	 * Set before the receiver is parked: from then on no WAL of an epoch
	 * below it is taken or acknowledged, though it is not durable yet.
	 */
	uint64		making;
} QdbSharedPromise;

/*
 * The seat.  epoch is the one whose grant this very boot holds (promoted, epoch record
 * flushed), else 0; open_epoch is set from it once its gate is open.  The node may write
 * iff open_epoch != 0 && open_epoch == promise.epoch && promise.making == promise.epoch,
 * and strict reads additionally need now < lease_until.
 */
typedef struct QdbSharedSeat
{
	uint64		epoch;
	uint64		open_epoch;
	bool		fenced;			/* writes and strict reads refused (no
								 * majority follows, handing over) */
	bool		handing_over;	/* so no write waits for the fence to go */

	/*
	 * A RELEASE of this epoch may be under way: the holder asks for no lease,
	 * also after a restart of its coordinator (I9).
	 */
	uint64		releasing_epoch;
	XLogRecPtr	record_end;		/* of the epoch record */
	TimeLineID	timeline;
	pg_atomic_uint64 followed_until;	/* by a majority; monotonic us */
	pg_atomic_uint64 lease_until;	/* the same, and nobody opens an epoch
									 * before; only while strict reads want it */
	pg_atomic_uint64 awaited_until; /* new sessions wait so long, since the
									 * seat may come here; 0: they do not */
	ConditionVariable decided;	/* that wait is over */
} QdbSharedSeat;

/* Where the walreceiver shall connect; epoch 0: nowhere, it waits. */
typedef struct QdbSharedTarget
{
	uint64		epoch;
	uint64		member;
	bool		donor;			/* not the seat's holder: it hands WAL over
								 * while the epoch is open */
	char		host[QDB_HOST_SIZE];
	uint16		port;

	/*
	 * This node's file of begun_timeline's first segment has all bytes before
	 * begun_upto, matched with the grant's history: they need not be sent.
	 * Written while the receiver is parked.
	 */
	TimeLineID	begun_timeline;
	XLogRecPtr	begun_upto;

	XLogRecPtr	quorum;			/* as the holder that this node follows has
								 * said last */
} QdbSharedTarget;

/* How the list of the users' slots is written (slots/log.c). */
typedef struct QdbSharedSlots
{
	LWLock	   *lock;			/* held while a list is written or replayed */
	uint64		generation;		/* of the stored list; under lock */
	uint64		epoch;			/* in which it was written; under lock */
	XLogRecPtr	end;			/* of its WAL record; under lock */
	Latch	   *latch;			/* of the worker; NULL: it does not run */
	int64		asked_us;		/* a handover wants the slots of this moment */
	int64		logged_us;		/* the last asked_us that was answered */
} QdbSharedSlots;

/* The connection of the walreceiver: under this epoch, 0 parked, to that member. */
typedef struct QdbSharedReceiver
{
	uint64		epoch;
	uint64		member;
	char		refusal[QDB_REASON_SIZE];	/* last STREAM_REFUSED */
	uint64		refused_by;		/* the member that sent it */
} QdbSharedReceiver;

/*
 * This node hands its WAL up to end to one member, under the promise of an open epoch;
 * epoch 0: it does not.
 */
typedef struct QdbSharedDonation
{
	uint64		epoch;
	uint64		taker;
	TimeLineID	timeline;
	XLogRecPtr	end;
} QdbSharedDonation;

/* What a quorum has, under seat.epoch; lsn never goes back within one. */
typedef struct QdbSharedQuorum
{
	pg_atomic_uint64 lsn;
	pg_atomic_uint64 epoch;
	pg_atomic_uint64 membership;	/* number of the membership it was counted
									 * under */
	pg_atomic_uint64 sent;		/* members may have WAL up to here that this
								 * node has not flushed (I4) */
} QdbSharedQuorum;

/*
 * Strict reads on a replica: backends draw tickets, the coordinator answers all up to
 * answered.  epoch 0: refused.
 */
typedef struct QdbSharedReads
{
	pg_atomic_uint64 ticket;
	uint64		answered;
	uint64		epoch;
	XLogRecPtr	lsn;
	ConditionVariable done;		/* also when the holder gets its lease */
	pg_atomic_uint64 wanted_us; /* on the holder: the last one; 0 none */
} QdbSharedReads;

typedef struct QdbSharedReplay
{
	/* A replica's lag; coordinator. */
	pg_atomic_uint64 lag_bytes;
	pg_atomic_uint64 level_us;	/* when it last showed all there was,
								 * monotonic; 0 unknown */
	pg_atomic_uint64 wanted_us; /* backends: when a commit last wanted
								 * remote_apply, monotonic */
} QdbSharedReplay;

/* The archive has all WAL up to lsn, and the histories up to timeline; never back. */
typedef struct QdbSharedArchive
{
	XLogRecPtr	lsn;
	TimeLineID	timeline;
	XLogRecPtr	gap_from;		/* WAL that it lacks for good, until the */
	XLogRecPtr	gap_to;			/* journal has that; else 0 */
} QdbSharedArchive;

/* The slot that keeps WAL for members. */
typedef struct QdbSharedRetention
{
	int			mode;			/* QdbKeepMode; coordinator */
	XLogRecPtr	from;			/* wanted; coordinator */
	XLogRecPtr	kept_from;		/* where the slot is, 0 none; streamer */
} QdbSharedRetention;

/* What health checks and readiness probes go by (cluster/election/service.c). */
typedef struct QdbSharedService
{
	char		failure[QDB_REASON_SIZE];	/* why clients cannot work here;
											 * empty if they can */
	bool		caught_up;		/* at some time since the server started */
	int64		primary_seen_us;	/* monotonic; 0 never */
	bool		stopping;
} QdbSharedService;

/* Raft as users see it. */
typedef struct QdbSharedRaft
{
	int			state;			/* enum raft_state */
	uint64		term;
	uint64		leader;			/* member id, 0 unknown */
	uint64		last_index;
} QdbSharedRaft;

/* Set by each worker at its start; a latch is NULL while its worker does not run. */
typedef struct QdbSharedWorkers
{
	Latch	   *coordinator_latch;
	Latch	   *streamer_latch;
	Latch	   *http_latch;
	pid_t		coordinator_pid;
	pid_t		streamer_pid;
	pid_t		http_pid;
	int64		coordinator_beat_us;	/* monotonic, each turn of its loop */
} QdbSharedWorkers;

/* The witness that this server runs beside its databases (witness/witness.h). */
typedef enum QdbGuestPhase
{
	QDB_GUEST_NONE,
	QDB_GUEST_STARTING,
	QDB_GUEST_JOINING,
	QDB_GUEST_MEMBER
} QdbGuestPhase;

/* A guest that starts after an upgrade sends this to a keeper from before it: fields stay as they are. */
typedef struct QdbGuestReport
{
	QdbGuestPhase phase;
	int			sqlstate;		/* these three: why there is none any more */
	char		reason[QDB_REASON_SIZE];
	char		hint[QDB_REASON_SIZE];
} QdbGuestReport;

typedef struct QdbSharedGuest
{
	QdbGuestReport report;
	char		request[QDB_REQUEST_TEXT];	/* to join; the keeper takes it */
	int			segment_size;	/* of the cluster to join */
} QdbSharedGuest;

typedef struct QdbShared
{
	/*
	 * Written by the postmaster in shmem_startup; constant until a crash
	 * cycle, except that a join or init (coordinator) makes the node a
	 * member.
	 */
	bool		member;
	bool		adopted;		/* quantadb_init() has begun, and not failed */
	bool		removed;		/* a member that was removed: it takes no part
								 * and may join again; coordinator */
	QdbIdentity identity;

	LWLock	   *state_lock;
	QdbState	state;			/* coordinator; under state_lock */
	QdbPeerStatus peers[QDB_MAX_MEMBERS];	/* coordinator; under state_lock */
	QdbRequest	requests[QDB_MAX_REQUESTS]; /* under state_lock */
	ConditionVariable request_done;

	pg_atomic_uint32 key_generation;	/* raised when key files were replaced */

	QdbKnownHost hosts[QDB_MAX_MEMBERS];	/* under state_lock */
	bool		hosts_changed;	/* since they were stored */

	slock_t		mutex;			/* of all parts below but for what is atomic */

	QdbSharedPromise promise;	/* coordinator */
	QdbSharedSeat seat;			/* coordinator */
	QdbSharedTarget target;		/* coordinator */
	QdbSharedDonation donation; /* coordinator */
	QdbSharedRetention retention;	/* coordinator and streamer */
	QdbSharedReads strict_reads;	/* backends and coordinator */
	QdbSharedRaft raft;			/* coordinator */
	QdbSharedService service;	/* coordinator */
	QdbSharedReceiver receiver; /* walreceiver */
	QdbSharedQuorum quorum;		/* streamer */
	QdbSharedReplay replay;		/* startup, coordinator, backends */
	QdbSharedArchive archive;	/* archiver and coordinator */
	QdbSharedGuest guest;		/* keeper, and the backend that starts it */
	QdbSharedWorkers workers;	/* each worker its own */

	int			node_state;		/* QdbNodeState; coordinator */
	char		why_not[QDB_REASON_SIZE];	/* coordinator */
	char		databases[QDB_REASON_SIZE]; /* why clients could not use one
											 * of them here; quantadb
											 * databases */
	XLogRecPtr	wal_end;		/* last scanned or streamed end; coordinator */
	bool		closing;		/* a crash cycle begins, no new sessions; the
								 * process that begins it */
	bool		handed_over;	/* coordinator: the server ends as it was
								 * asked to, the seat is given away */

	QdbRewindStatus rewind;		/* resync worker */
	QdbProgress progress;		/* of this node; the process that
								 * resynchronises it */

	/*
	 * This node is being cloned, by the process that writes it.  joining: it
	 * has been added to a cluster and is no member yet.
	 */
	bool		joining;
	int			join_calls;		/* of quantadb_join() that may replace the
								 * data; backends */
	QdbCloneStatus clone;

	QdbStreamStatus streams[QDB_MAX_MEMBERS];	/* streamer */
	QdbSource	sources[QDB_MAX_SOURCES];	/* streamer and helpers */

	QdbProblems problems;		/* under mutex */
	QdbSlotsLost slots_lost;	/* under mutex: if this node became primary */
	QdbSharedSlots slots;		/* under mutex */
	QdbCounters counters;
} QdbShared;

extern QdbShared *qdb_shared;	/* NULL without the preload */

/* A member that has the WAL and no tables; not yet while it joins. */
static inline bool
qdb_is_witness(void)
{
	return qdb_shared->member && qdb_shared->identity.witness;
}

/* No member itself, this server runs one that is a witness. */
static inline bool
qdb_hosts_witness(void)
{
	return qdb_shared->guest.report.phase != QDB_GUEST_NONE;
}

extern void qdb_shmem_request(void);	/* shmem_request_hook body */
extern void qdb_shmem_startup(void);	/* shmem_startup_hook body; also runs
										 * in a crash cycle */

/* Monotonic microseconds, comparable between the processes of one machine. */
extern int64 qdb_now_us(void);
extern int64 qdb_unix_us(void);

/* The member whose WAL comes in now, 0 none; the caller holds mutex. */
static inline uint64
qdb_streaming_from(void)
{
	return qdb_shared->target.epoch != 0 && qdb_shared->receiver.epoch == qdb_shared->target.epoch ?
		qdb_shared->receiver.member : 0;
}

/* True when this node may write at this moment (I15). */
extern bool qdb_may_write(void);

/* True when strict reads may be answered: qdb_may_write, lease and postmaster alive. */
extern bool qdb_lease_alive(void);

/* A strict read needs it: the coordinator asks for it, and keeps it for a while. */
extern void qdb_want_lease(void);

/* It is the open primary, and a majority says that it follows. */
extern bool qdb_is_followed(void);

/* True on a replica that is further behind than quantadb.max_replica_lag allows. */
extern bool qdb_replica_lag_exceeded(int64 *lag_bytes, int64 *lag_us);

/* How far the archive is complete: takes note of it, if it is news. */
extern void qdb_note_archived(XLogRecPtr lsn, TimeLineID timeline);
extern void qdb_read_archived(XLogRecPtr *lsn, TimeLineID *timeline);

/* Wakes; safe from any process and when the worker does not run. */
extern void qdb_wake_coordinator(void);
extern void qdb_wake_streamer(void);

/*
 * Says how far this node has come; step "" when it is done or given up.  From
 * any process; peers see it with the next heartbeat.
 */
extern void qdb_set_progress(const char *step, uint64 done, uint64 total);

/*
 * How messages name a member: 'node "n2"', or 'member 5' where the state does not
 * know it (any more).  Static memory of this process; takes state_lock.
 */
extern const char *qdb_member_label(uint64 member);

/* A copy of the replicated state, palloc'd in the current context. */
extern QdbState *qdb_copy_state(void);

#endif							/* QDB_BASE_SHARED_H */
