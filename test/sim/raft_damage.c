/*-------------------------------------------------------------------------
 *
 * raft_damage.c
 *		One voter's Raft files are damaged (I31).
 *
 * A minority is cut off while the others commit entries.  Then those stop, and only
 * the damaged one returns at first.  With the minority it would be a majority that
 * knows nothing of these entries.  In half of the schedules the minority has the
 * former Raft leader, whose clock has stood still, so that it still leads.
 *
 *-------------------------------------------------------------------------
 */
#include "sim.h"

#include <raft.h>

#include "base/datadir/control_file.h"
#include "base/datadir/damage.h"
#include "cluster/election/election.h"
#include "net/keys.h"

#define MAX_ENTRIES		4096

typedef enum Damage
{
	SHORT_LOG,
	OLD_LOG,
	BAD_SNAPSHOT,
	BAD_META,
	OLD_LOG_AND_META,
	BAD_MARK,
	OLD_LOG_ALONE_LEFT,
	NO_DIRECTORY,
	OLD_DIRECTORY,
	NDAMAGES
}			Damage;

static uint32 journal[MAX_ENTRIES]; /* checksums by number; 0: not applied yet */
static SimRaftDisk earlier;		/* the victim's, before the cut */
static uint64 earlier_epoch;

/* The minority comes first, then the victim. */
static SimNode *order[SIM_MAX_NODES];

void
qdb_damage_found(QdbDamageKind kind, const char *what)
{
	sim_trace(sim.current, "damage found: %s", what);
}

void
qdb_damage_repaired(QdbDamageKind kind, const char *what)
{
	sim_trace(sim.current, "damage repaired: %s", what);
}

/* The trace takes the place of the journal. */
void
qdb_journal_damage(void)
{
}

/* Test 615 damages these files; the simulator never does. */
void
qdb_promise_scrub(uint64 epoch)
{
}

void
qdb_identity_scrub(const QdbIdentity *identity)
{
}

void
qdb_keys_scrub(void)
{
}

void
qdb_give_up_authority_key(void)
{
}

void
qdb_scrub_control_file(void)
{
}

void
sim_check_journal(const QdbState *state)
{
	const QdbJournalEntry *entry = &state->journal[(state->journal_next - 2) % QDB_MAX_JOURNAL];
	uint32		sum;

	if (sim.profile.family != SIM_RAFT_DAMAGE || entry->number >= MAX_ENTRIES)
		return;
	sum = qdb_crc32c((uint32) entry->time_us, entry->reason, strlen(entry->reason)) | 1;
	if (journal[entry->number] != 0 && journal[entry->number] != sum)
		sim_violation("I31", "the committed journal entry %" PRIu64 " was replaced", entry->number);
	journal[entry->number] = sum;
}

bool
sim_raft_logs_are_whole(char *why, size_t size)
{
	for (int i = 0; i < sim.nnodes; i++)
	{
		if (sim.nodes[i]->disk.raft.lost.term == 0)
			continue;
		snprintf(why, size, "the Raft log of %s is not restored", sim.nodes[i]->host);
		return false;
	}
	return true;
}

static uint8 *
copy_bytes(const uint8 *bytes, size_t n)
{
	return bytes != NULL ? memcpy(malloc(n + 1), bytes, n) : NULL;
}

static void
copy_disk(SimRaftDisk * to, const SimRaftDisk * from)
{
	sim_raft_disk_clear(to);
	*to = *from;
	to->entries = NULL;
	to->n = to->cap = 0;
	for (size_t i = 0; i < from->n; i++)
		sim_raft_disk_add(to, from->entries[i].term, from->entries[i].type, from->entries[i].data,
						  from->entries[i].len);
	to->snap_conf = copy_bytes(from->snap_conf, from->snap_conf_len);
	to->snap_data = copy_bytes(from->snap_data, from->snap_data_len);
}

static void
damage_files(SimNode * node, Damage how)
{
	SimRaftDisk *disk = &node->disk.raft;
	SimRaftDisk was = *disk;

	/* Otherwise nothing on the node shows the loss. */
	if (how == OLD_DIRECTORY && node->disk.promised <= earlier_epoch)
		how = OLD_LOG_AND_META;
	sim_trace(node, "Raft files are damaged in way %d", how);
	if (how == OLD_LOG || how == OLD_LOG_AND_META || how == OLD_LOG_ALONE_LEFT || how == OLD_DIRECTORY)
		copy_disk(disk, &earlier);
	else if (how == BAD_SNAPSHOT || how == NO_DIRECTORY)
		sim_raft_disk_begin(disk, was.id);
	else if (how == SHORT_LOG)
	{
		size_t		covered = disk->snap_index + 1 - disk->first;

		sim_raft_disk_cut(disk, covered + sim_below(disk->n - covered + 1));
	}
	if (how == OLD_DIRECTORY)
		return;
	disk->log_damaged = how == BAD_SNAPSHOT || how == NO_DIRECTORY;
	disk->meta_damaged = how == BAD_META || how == OLD_LOG_ALONE_LEFT || how == NO_DIRECTORY;
	disk->has_mark = how != BAD_MARK && how != OLD_LOG_ALONE_LEFT && how != NO_DIRECTORY;
	disk->mark = was.mark;
	if (!disk->has_mark)
		memset(&disk->mark, 0, sizeof(disk->mark));
	if (how != OLD_LOG_AND_META)
	{
		disk->term = disk->meta_damaged ? 0 : was.term;
		disk->vote = disk->meta_damaged ? 0 : was.vote;
	}
}

static void
restart(SimNode * node, uint64 unused, uint64 unused2)
{
	sim_server_kill(node, true);
	node->held_down = false;
	sim_server_start(node);
}

static void
strike(SimNode * victim, uint64 unused, uint64 unused2)
{
	if (sim.healed)
		return;
	/* In some schedules the others keep running, and their leader remembers the victim's log. */
	for (int i = sim.nnodes / 2 + 1; i < sim.nnodes && sim.seed % 5 != 0; i++)
	{
		sim_server_kill(order[i], true);
		order[i]->held_down = true;
		sim_at(2 * SIM_SECOND + sim_below(SIM_SECOND), restart, order[i], 0, 0);
	}
	sim_server_kill(victim, true);
	damage_files(victim, (Damage) sim_below(NDAMAGES));
	memset(sim.cut, 0, sizeof(sim.cut));
	sim_set_clock(order[0], 1.0, 0);
	sim_process_wake(order[0], 0);
	sim_server_start(victim);
	if (sim_chance(30))
		sim_at(sim_below(4 * SIM_SECOND), restart, victim, 0, 0);
}

static void
remember_files(const SimNode * victim)
{
	QdbCommand	command;

	copy_disk(&earlier, &victim->disk.raft);
	earlier_epoch = victim->image->state()->epoch;
	for (size_t i = 0; i < earlier.n; i++)
	{
		if (earlier.entries[i].type == RAFT_COMMAND &&
			qdb_command_decode(earlier.entries[i].data, earlier.entries[i].len, &command) &&
			command.type == QDB_CMD_OPEN_EPOCH)
			earlier_epoch = Max(earlier_epoch, command.epoch);
	}
}

static void
cut_minority(SimNode * unused, uint64 a, uint64 b)
{
	int			first = (int) sim_below(sim.nnodes);
	int			minority = sim.nnodes / 2;
	bool		stale_leader = sim_chance(50);
	char		why[256];

	if (sim.healed)
		return;
	for (int i = 0; i < sim.nnodes && stale_leader; i++)
		if (sim.nodes[i]->shared->raft.state == RAFT_LEADER)
			first = i;
	for (int i = 0; i < sim.nnodes; i++)
		order[i] = sim.nodes[(first + i) % sim.nnodes];
	if (!sim_check_healed(why, sizeof(why)) || !order[minority]->coordinator.alive ||
		!order[minority]->coordinator.started)
	{
		sim_at(20 * SIM_MS, cut_minority, NULL, 0, 0);
		return;
	}
	remember_files(order[minority]);
	for (int net = 0; net < SIM_NNETS; net++)
		for (int i = 0; i < minority; i++)
			for (int k = minority; k < sim.nnodes; k++)
			{
				sim_cut(net, order[i]->index, order[k]->index, sim.profile.length_us);
				sim_cut(net, order[k]->index, order[i]->index, sim.profile.length_us);
			}
	if (stale_leader)
	{
		order[0]->clock_sane = false;
		sim_set_clock(order[0], 0.02, 0);
	}
	if (sim_chance(40))
		sim_server_cycle(order[minority + sim_below(2)]);
	sim_at(SIM_SECOND + sim_below(1500 * SIM_MS), strike, order[minority], 0, 0);
}

static void
propose_note(SimNode * unused, uint64 number, uint64 b)
{
	QdbCommand	command = {.type = QDB_CMD_NOTE,.value = "test"};

	if (sim.healed)
		return;
	snprintf(command.text, sizeof(command.text), "note %" PRIu64, number);
	(void) sim_request(sim.nodes[sim_below(sim.nnodes)], &command);
	sim_at(sim_below(300 * SIM_MS), propose_note, NULL, number + 1, 0);
}

void
sim_raft_damage_begin(void)
{
	if (sim.profile.family != SIM_RAFT_DAMAGE)
		return;
	memset(journal, 0, sizeof(journal));
	sim_at(500 * SIM_MS + sim_below(SIM_SECOND), cut_minority, NULL, 0, 0);
	sim_at(500 * SIM_MS, propose_note, NULL, 1, 0);
}
