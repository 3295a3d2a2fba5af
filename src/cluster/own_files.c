/*-------------------------------------------------------------------------
 *
 * own_files.c
 *		Damage to this node's Raft files, promise, identity and keys (I31), and to pg_control.
 *
 * Process: coordinator.
 *
 *-------------------------------------------------------------------------
 */
#include "postgres.h"

#include "base/datadir/control_file.h"
#include "base/datadir/damage.h"
#include "cluster/peers/peers.h"
#include "core/election/raft_loss.h"

#define SCRUB_US		INT64CONST(5000000)
#define PROPOSE_US		INT64CONST(1000000)
#define LOSS_EVENT		"raft_log_lost"

/* The note that ends an abstention (raft/loss.c).  Its text is unique, and empty if there is no abstention. */
static QdbCommand note;
static bool note_is_sent = false;
static int64 next_propose_us = 0;

bool
qdb_lacks_raft_log(uint64 member)
{
	const QdbPeer *peer = qdb_mesh_peer(member);

	if (member == qdb_co.self.member)
		return qdb_co.raft != NULL && qdb_raft_abstains(qdb_co.raft);
	return peer != NULL && (peer->fitness & QDB_FITNESS_LACKS_RAFT_LOG) != 0;
}

static void
begin_abstention(void)
{
	uint64		nonce;

	if (!pg_strong_random(&nonce, sizeof(nonce)))
		ereport(ERROR, (errmsg("[raft] could not generate a random number")));
	memset(&note, 0, sizeof(note));
	note.type = QDB_CMD_NOTE;
	strlcpy(note.value, LOSS_EVENT, sizeof(note.value));
	strlcpy(note.node, qdb_co.self.name, sizeof(note.node));
	snprintf(note.text, sizeof(note.text), "restoring the Raft log from the other members (request %016llx)",
			 (unsigned long long) nonce);
	qdb_damage_found(QDB_DAMAGE_FILE, QDB_RAFT_DIR);
	ereport(LOG,
			(errmsg("[raft] the Raft files of this node lack state that it had acknowledged"),
			 errdetail("The node abstains from Raft elections until the other voters have restored its log."),
			 errhint("Start the other voters. If they are lost, call quantadb_recover() on the best remaining node.")));
}

static bool
note_is_applied(void)
{
	for (int i = 0; i < QDB_MAX_JOURNAL; i++)
	{
		if (strcmp(qdb_co.state->journal[i].reason, note.text) == 0)
			return true;
	}
	return false;
}

/* A committed note is repeated only in case it leaves the journal before this node has caught up. */
static void
note_done(uint64 unused, uint64 unused2, bool known, QdbResult result)
{
	note_is_sent = false;
	next_propose_us = qdb_co.now_us + (known ? 30 : 1) * PROPOSE_US;
}

static void
watch_abstention(void)
{
	if (!qdb_raft_abstains(qdb_co.raft))
	{
		if (note.text[0] != '\0')
			qdb_damage_repaired(QDB_DAMAGE_FILE, QDB_RAFT_DIR);
		note.text[0] = '\0';
		next_propose_us = 0;
	}
	else if (note.text[0] == '\0')
		begin_abstention();
	else if (note_is_applied())
		qdb_raft_end_abstention(qdb_co.raft);
	else if (!note_is_sent && qdb_co.now_us >= next_propose_us)
		note_is_sent = qdb_propose(&note, note_done, 0, 0);
}

void
qdb_own_files_tick(void)
{
	static int64 next_scrub_us = 0;
	const char *name;

	watch_abstention();
	if (qdb_co.now_us < next_scrub_us)
		return;
	next_scrub_us = qdb_co.now_us + SCRUB_US;
	name = qdb_raft_scrub(qdb_co.raft);
	if (qdb_raft_failed(qdb_co.raft))
		return;
	if (name != NULL && !qdb_raft_abstains(qdb_co.raft))
	{
		char		path[MAXPGPATH];

		snprintf(path, sizeof(path), QDB_RAFT_DIR "/%s", name);
		qdb_damage_found(QDB_DAMAGE_FILE, path);
		qdb_damage_repaired(QDB_DAMAGE_FILE, path);
	}
	qdb_promise_scrub(qdb_shared->promise.epoch);
	qdb_identity_scrub(&qdb_co.self);
	qdb_keys_scrub();
	qdb_scrub_control_file();
}
