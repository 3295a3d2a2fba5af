/*-------------------------------------------------------------------------
 *
 * health.c
 *		Signs of gray failures on this node, and what follows from them.
 *
 * WAL: somebody is inside a write or sync of WAL and the flush position does not
 * move.  Disk: free space under data and WAL.  Postmaster: a connection to it that
 * is closed at once must be closed by it, too, which takes an accept and a fork
 * and leaves no trace but a line with log_connections.
 *
 * What the signs mean is decided in core/election/health.c.  A sick voter says so in why_not,
 * and no seat goes there; a sick holder gives its seat up (handover.c).  Nothing
 * here waits: this process must go on where the disk or the postmaster does not.
 *
 * The symptoms of symptoms.h can affect all members alike, and may leave some clients
 * working.  They are therefore only reservations, and such a node is still the last resort.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include <fcntl.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "access/xlog.h"
#include "access/xlogrecovery.h"
#include "postmaster/postmaster.h"
#include "replication/walreceiver.h"
#include "storage/pmsignal.h"
#include "utils/wait_event.h"

#include "base/datadir/datadir.h"
#include "base/monitor/vitals.h"
#include "cluster/election/symptoms.h"
#include "cluster/peers/peers.h"
#include "net/connect.h"

#define LOOK_US				(100 * 1000)
#define DISK_US				(1000 * 1000)
#define INSERTION_US		(2000 * 1000)
#define ASK_MIN_US			(250 * 1000)
#define ASK_MAX_US			(5000 * 1000)

static QdbHealth health;
static QdbSigns signs;
static QdbSignLimits limits;
static char sickness_text[QDB_REASON_SIZE];
static char paused_text[QDB_REASON_SIZE];
static char symptom_text[QDB_REASON_SIZE];
static QdbSymptom symptoms[QDB_NTROUBLES];

/* The question to the postmaster. */
static int	asked_fd = -1;
static int64 asked_us = 0;		/* since when it owes an answer; 0: it does
								 * not */
static int64 next_ask_us = 0;

static const uint32 wal_writes[] = {
	WAIT_EVENT_WAL_SYNC, WAIT_EVENT_WAL_WRITE, WAIT_EVENT_WAL_INIT_SYNC, WAIT_EVENT_WAL_INIT_WRITE
};

/* A process that hangs while it inserts a record stops all flushes.  Short waits for insertions are mere load. */
static bool
is_insertion_stuck(uint64 flush)
{
	static const uint32 insertion = PG_WAIT_LWLOCK | LWTRANCHE_WAL_INSERT;
	static int64 moved_us = 0;
	static uint64 last_flush = 0;

	if (flush != last_flush || !qdb_any_process_waits(&insertion, 1))
		moved_us = qdb_co.now_us;
	last_flush = flush;
	return qdb_co.now_us - moved_us > INSERTION_US;
}

/* ---- the postmaster ---- */

/* Its first Unix socket, or where it listens for TCP; -1: no address. */
static int
begin_connect(void)
{
	struct sockaddr_storage address = {0};
	struct sockaddr_un *local = (struct sockaddr_un *) &address;
	const char *folder = Unix_socket_directories;
	size_t		length = folder != NULL ? strcspn(folder, ", ") : 0;
	int			error;
	int			fd;

	if (length > 0 && folder[0] != '"' && length + 24 < sizeof(local->sun_path))
	{
		address.ss_family = AF_UNIX;
		snprintf(local->sun_path, sizeof(local->sun_path), "%.*s/.s.PGSQL.%d", (int) length, folder, PostPortNumber);
	}
	else
	{
		address.ss_family = AF_INET;
		((struct sockaddr_in *) &address)->sin_addr.s_addr = htonl(INADDR_LOOPBACK);
		qdb_set_port(&address, PostPortNumber);
	}
	fd = qdb_begin_connect(&address, NULL, &error);

	/* EAGAIN: so many wait already that the kernel takes no more. */
	if (fd < 0 || error == 0 || error == EINPROGRESS || error == EAGAIN)
		return fd;
	close(fd);
	return -1;
}

static void
end_question(int64 interval)
{
	if (asked_fd >= 0)
		close(asked_fd);
	asked_fd = -1;
	asked_us = 0;
	signs.cannot_fork = false;
	next_ask_us = qdb_co.now_us + interval;
}

static void
ask_postmaster(void)
{
	int64		interval = Min(Max(limits.stall_us / 4, ASK_MIN_US), ASK_MAX_US);
	char		byte;
	ssize_t		n;

	if (limits.stall_us == 0)
	{
		end_question(0);
		return;
	}
	if (asked_fd < 0)
	{
		if (qdb_co.now_us < next_ask_us)
			return;
		asked_fd = begin_connect();
		if (asked_fd < 0)
		{
			/* Nowhere to ask: no answer proves nothing. */
			end_question(interval);
			return;
		}
		if (asked_us == 0)
			asked_us = qdb_co.now_us;
		(void) shutdown(asked_fd, SHUT_WR);
		return;
	}
	n = recv(asked_fd, &byte, 1, MSG_DONTWAIT);
	if (n > 0)
	{
		/* Only the report of a failed fork() is sent to a silent client. */
		signs.cannot_fork = true;
		close(asked_fd);
		asked_fd = -1;
		next_ask_us = qdb_co.now_us + ASK_MIN_US;
	}
	else if (n == 0 || errno == ECONNRESET || errno == ECONNREFUSED)
		end_question(interval);
	else if (errno != EAGAIN && errno != EWOULDBLOCK && errno != EINTR)
	{
		/* It was not connected: once more, the question stands. */
		close(asked_fd);
		asked_fd = -1;
		next_ask_us = qdb_co.now_us + LOOK_US;
	}
	else
		(void) shutdown(asked_fd, SHUT_WR);
}

/*
 * The postmaster can miss that this standby takes sessions (postgres.md 85).  It starts the streamer when it
 * knows, and ignores the signal from then on.
 */
static void
remind_postmaster(void)
{
	if (qdb_shared->workers.streamer_pid == 0 && HotStandbyActive())
		SendPostmasterSignal(PMSIGNAL_BEGIN_HOT_STANDBY);
}

/* ---- what follows ---- */

static void
look(void)
{
	static int64 next_disk_us = 0;
	bool		in_recovery = RecoveryInProgress();
	uint64		free_bytes;

	limits.stall_us = qdb_stall_timeout_ms * INT64CONST(1000);
	limits.free_bytes = (uint64) qdb_min_free_space_mb << 20;
	ask_postmaster();
	if (in_recovery)
		remind_postmaster();
	signs.now_us = qdb_co.now_us;
	signs.flush = in_recovery ? GetWalRcvFlushRecPtr(NULL, NULL) : GetFlushRecPtr(NULL);
	signs.writing = is_insertion_stuck(signs.flush) || qdb_any_process_waits(wal_writes, lengthof(wal_writes));
	signs.asked_us = asked_us;

	memset(symptoms, 0, sizeof(symptoms));
	qdb_look_at_volumes(&symptoms[QDB_TROUBLE_STORAGE]);
	qdb_look_at_logins(&symptoms[QDB_TROUBLE_LOGINS]);
	qdb_look_at_links(&symptoms[QDB_TROUBLE_PACKET_LOSS]);
	qdb_look_at_receiver();
	free_bytes = qdb_look_at_room(&signs);
	if (qdb_co.now_us >= next_disk_us)
	{
		next_disk_us = qdb_co.now_us + DISK_US;
		qdb_keep_spare(free_bytes);
	}
	SpinLockAcquire(&qdb_shared->mutex);
	strlcpy(paused_text, qdb_vitals->paused_boot == qdb_shared->identity.boot ? qdb_vitals->paused_why : "",
			sizeof(paused_text));
	SpinLockRelease(&qdb_shared->mutex);
}

static void
announce(const char *why)
{
	if (why[0] == '\0' && (sickness_text[0] != '\0' || symptom_text[0] != '\0'))
		return;
	if (why[0] == '\0')
		ereport(LOG, (errmsg("[cluster] this node is healthy again")));
	else
		ereport(LOG, (errmsg("[cluster] this node is unhealthy: %s", why)));
	qdb_note_event(why[0] == '\0' ? "well" : "sick", qdb_co.self.name,
				   why[0] == '\0' ? "the node passes its health checks again" : why);
}

static bool
has_lasted(const QdbSymptom *symptom, int64 limit_us)
{
	return limit_us > 0 && symptom->lasted_us >= limit_us;
}

/* This takes half the time, so that a fault of all members shows on the standbys before the primary acts on it. */
static void
update_reservation(void)
{
	static int64 seen_us = 0;
	bool		had_symptom = symptom_text[0] != '\0';

	for (int trouble = 0; trouble < QDB_NTROUBLES && seen_us != qdb_co.now_us; trouble++)
	{
		if (!has_lasted(&symptoms[trouble], limits.stall_us / 2))
			continue;
		seen_us = qdb_co.now_us;
		strlcpy(symptom_text, symptoms[trouble].why, sizeof(symptom_text));
	}
	if (qdb_co.now_us - seen_us >= limits.stall_us / 2)
		symptom_text[0] = '\0';
	if (had_symptom != (symptom_text[0] != '\0'))
		announce(symptom_text);
}

static const char *
why_clients_fail(void)
{
	if (qdb_health_fails_clients(&health, &signs, &limits))
		return sickness_text;
	for (int trouble = 0; trouble < QDB_NTROUBLES; trouble++)
	{
		if (symptoms[trouble].fails_clients && has_lasted(&symptoms[trouble], limits.stall_us))
			return symptoms[trouble].why;
	}
	return qdb_sql_port_failure();
}

/* A full disk has no back-off: the successor has measured its own, and waiting ends in a crash. */
static void
act_as_primary(void)
{
	QdbLeaderView view;

	if (health.sickness == QDB_SICK_WAL)
		qdb_consider_step_down(QDB_TROUBLE_WAL, sickness_text, true);
	else if (health.sickness == QDB_SICK_POSTMASTER)
		qdb_consider_step_down(QDB_TROUBLE_POSTMASTER, sickness_text, false);
	else if (health.sickness == QDB_SICK_DISK)
	{
		qdb_build_view(&view);
		if (qdb_health_gives_up(qdb_co.state, &view, pg_atomic_read_u64(&qdb_shared->quorum.lsn) >= signs.flush))
			qdb_give_seat_up(sickness_text, false);
	}
	qdb_look_at_commits(&symptoms[QDB_TROUBLE_COMMITS]);
	for (int trouble = 0; trouble < QDB_NTROUBLES; trouble++)
	{
		if (symptoms[trouble].justifies_failover && has_lasted(&symptoms[trouble], limits.stall_us))
			qdb_consider_step_down(trouble, symptoms[trouble].why, symptoms[trouble].hangs);
	}
}

bool
qdb_postmaster_hangs(void)
{
	return health.sickness == QDB_SICK_POSTMASTER && asked_us != 0;
}

const char *
qdb_sickness(void)
{
	return sickness_text[0] != '\0' ? sickness_text : paused_text;
}

const char *
qdb_reservation(void)
{
	if (symptom_text[0] != '\0')
		return symptom_text;
	if (qdb_unrepaired_damage()[0] != '\0')
		return qdb_unrepaired_damage();
	return qdb_sql_port_doubt()[0] != '\0' ? qdb_sql_port_doubt() : qdb_unusable_database();
}

void
qdb_health_turn(void)
{
	static int64 next_us = 0;
	QdbSickness before = health.sickness;

	qdb_probe_tick();
	if (qdb_co.now_us < next_us)
		return;
	next_us = qdb_co.now_us + LOOK_US;
	qdb_damage_tick();
	qdb_databases_tick();
	qdb_sql_port_tick();
	look();
	(void) qdb_health_look(&health, &signs, &limits);
	qdb_health_text(&health, &signs, &limits, sickness_text, sizeof(sickness_text));
	qdb_service_tick(why_clients_fail());
	if (health.sickness != before)
		announce(sickness_text);
	update_reservation();
	if (qdb_watch_tenure())
		act_as_primary();
}
