/*-------------------------------------------------------------------------
 *
 * operator_world.h
 *		A model of Kubernetes, Helm and a cluster, for the tests of the operator.
 *
 * The operator sees it through observe(), and changes it through act(), one write at
 * a time, so that it can be killed between any two.  Everything else happens in tick(),
 * after random delays.  The model checks the promises whenever a pod is stopped.
 *
 *-------------------------------------------------------------------------
 */
#define WITNESS		9			/* its index among the pods */
#define NPODS		10
#define REQUIRE(x)	do { if (!(x) && world.broken == NULL) world.broken = #x; } while (0)

typedef struct Spec
{
	int			voters;
	int			replicas;
	bool		witness;
	bool		stopped;
	int			postgres;
	int			patch;			/* of the image */
	bool		upgrade_image;
	int			limit;			/* max_connections */
	int			work_mem;
	int			size;
	bool		invalid;		/* the check finds it */
	bool		too_large;		/* only a real pod shows it */
	bool		password;		/* replaces a lost Secret */
	bool		sleeps;
	int			replace;		/* the cluster that it gives up */
} Spec;

/* Everything in a pod's template, and everything in its configuration files. */
typedef struct Template
{
	int			oldest,
				newest,
				patch,
				limit,
				too_large,
				chart;
} Template;

typedef struct Config
{
	int			voters,
				witness,
				limit,
				work_mem,
				upgrade_to,
				run;			/* of Helm, which can also change a Secret */
} Config;

typedef struct Pod
{
	bool		exists,
				terminating,
				ready,
				votes,
				must_restart;
	bool		data,			/* on its volume */
				claim_deleted,
				guarded,
				found_no_data;
	int			unready_seconds;
	int			limit;			/* in effect */
	int			claim,
				capacity;
	Template	template;
	Config		config;
	Config		notified;
} Pod;

typedef struct Set
{
	bool		exists,
				deleting,
				stale;
	int			replicas,
				size;
	Template	template;
} Set;

typedef struct Revision
{
	bool		exists,
				dirty,
				owned;
	int			number;
	QdbApplied	applied;
	Spec		values;
	bool		failed;
} Revision;

static struct
{
	uint64_t	random;
	Spec		spec;
	int			chart;
	Revision	deployed;
	Revision	pending;		/* or failed */
	Config		map;
	int			map_voters;		/* the key that the chart checks */
	bool		guarded;
	bool		map_lost;
	bool		secret_lost;
	int			quota;			/* for the Services of pods, or 0 */
	int			fail_chance;	/* of a run of Helm after its writes */
	bool		has_witness_set;
	bool		has_router;
	bool		router_scales;
	bool		idle;			/* the router wants to stop the pods */
	bool		noticed;		/* the operator has seen all deleted claims */
	bool		backup;
	int			cluster;		/* its ID, which counts from 1 */
	bool		must_keep;		/* it has been Ready, and was not given up */
	Set			set;
	Set			witness_set;
	Pod			pods[NPODS];
	int			primary;
	int			postgres;		/* of the data */
	int			upgrading;		/* ticks until the switch */
	int			restart_at;		/* the member whose turn it is, or -1 */
	int			extension;		/* the patch for which it was updated */
	bool		checking;
	int			check_age;
	Spec		checked;
	int			checked_chart;
	int			completed;
	int			seen_postgres;	/* in the status */
	int			seen_cluster;	/* likewise */
	bool		blocked;		/* likewise */
	char		drained_pod;	/* likewise: its name, or 0 */
	bool		drained[NPODS]; /* the members, which outlast their pods */
	int			clients[NPODS]; /* ticks until a drain is complete */
	int			cuts;			/* stops of ready pods with data and clients */
	int			now;
	struct
	{
		int			waiting_since;
		int			until[QDB_NSTEPS];
		int			delay[QDB_NSTEPS];
	}			memory;			/* of the operator */
	int			writes;
	int			kill_at;		/* the write that is not made */
	int			kill_chance;	/* else in percent */
	bool		killed;
	int			stops;			/* of ready pods */
	int			switchovers;
	const char *broken;			/* promise */
}			world;

static bool
chance(int percent)
{
	world.random = world.random * 6364136223846793005u + 1442695040888963407u;
	return (int) ((world.random >> 33) % 100) < percent;
}

#define SAME(a, b)	(memcmp(&(a), &(b), sizeof(a)) == 0)

static void
digest_spec(const Spec *spec, char *digest)
{
	snprintf(digest, QDB_SPEC_DIGEST_SIZE, "%x%d%x%x%d%x%x%x%d%d%d%d",
			 spec->voters & 15, spec->witness, spec->postgres & 31,
			 spec->patch & 15, spec->upgrade_image, spec->limit & 15, spec->work_mem & 15, spec->size & 15,
			 spec->invalid, spec->too_large, spec->password, spec->sleeps);
}

static Set *
set_of(int pod)
{
	return pod == WITNESS ? &world.witness_set : &world.set;
}

static int
count_votes(bool only_ready)
{
	int			n = 0;

	for (int i = 0; i < NPODS; i++)
		n += world.pods[i].votes && (world.pods[i].ready || !only_ready);
	return n;
}

static bool
has_majority(void)
{
	return count_votes(true) * 2 > count_votes(false);
}

static bool
serves(void)
{
	return has_majority() && world.pods[world.primary].ready && world.upgrading == 0;
}

/* ---- the cluster and Kubernetes ---- */

static void
take_down(int i)
{
	Pod		   *pod = &world.pods[i];
	bool		had_majority = has_majority();

	world.stops += pod->ready;
	pod->ready = false;
	pod->unready_seconds = 0;
	if (world.set.exists && world.set.replicas == 0)
		return;
	REQUIRE(!had_majority || has_majority() || count_votes(false) < 3);
	REQUIRE(world.upgrading == 0);
	for (int other = 0; other < WITNESS && i == world.primary && had_majority; other++)
	{
		if (!world.pods[other].ready || !world.pods[other].votes)
			continue;
		world.primary = other;
		world.switchovers++;
	}
}

/* These pods with data are about to be stopped. */
static void
require_copy_to_survive(int first, int last)
{
	bool		before = false;
	bool		after = false;

	for (int i = 0; i < WITNESS; i++)
	{
		const Pod  *pod = &world.pods[i];
		bool		lasts = pod->data && (!pod->claim_deleted || (pod->exists && !pod->terminating));

		before |= lasts;
		after |= lasts && !(pod->claim_deleted && first <= i && i <= last);
	}
	REQUIRE(!before || after);
}

static bool
is_vacated(int i)
{
	return world.drained[i] && world.clients[i] == 0;
}

static void
terminate(int i)
{
	world.cuts += world.pods[i].ready && i != WITNESS && !is_vacated(i);
	take_down(i);
	world.pods[i].terminating = true;
}

static void
run_controller(int i)
{
	Pod		   *pod = &world.pods[i];
	const Set  *set = set_of(i);
	bool		wanted = set->exists && (i == WITNESS ? 0 : i) < set->replicas;

	if (pod->claim_deleted && !pod->exists)
		*pod = (Pod) {.votes = pod->votes};
	if (pod->terminating && chance(50))
		pod->exists = pod->terminating = false;
	else if (pod->exists && !pod->terminating && set->exists && !wanted)
	{
		REQUIRE(!pod->votes || world.set.replicas == 0);
		terminate(i);

		/* The volume of a removed pod stays, but its data becomes useless. */
		pod->data &= world.set.replicas == 0;
	}
	else if (!pod->exists && wanted && !set->deleting && !world.map_lost && chance(70))
	{
		*pod = (Pod) {.exists = true,.votes = pod->votes,.claim = pod->claim,.capacity = pod->capacity,
		.template = set->template,.config = world.map,.limit = pod->limit,.data = pod->data,.guarded = world.guarded};
		if (pod->claim == 0)
			pod->claim = pod->capacity = set->size;
		if (pod->limit < world.map.limit)
			pod->limit = world.map.limit;
		if (world.postgres == 0)
			world.postgres = set->template.oldest;
		REQUIRE(set->template.oldest <= world.postgres && world.postgres <= set->template.newest);
	}
}

/* As the image does: copy a member, or else let the first of the blank voters create the cluster. */
static void
find_data(Pod *pod)
{
	bool		all_blank = pod == &world.pods[0];

	for (int i = 0; i < WITNESS; i++)
	{
		const Pod  *other = &world.pods[i];

		pod->data |= other->data && other->exists && !other->terminating;
		all_blank &= other->exists ? !other->data : i >= pod->config.voters;
	}
	if (!all_blank)
		return;
	pod->found_no_data = pod->guarded && !world.backup;
	if (pod->found_no_data)
		return;
	REQUIRE(world.backup || !world.must_keep);
	world.cluster++;
	world.primary = 0;
	world.restart_at = -1;
	for (int i = 0; i < NPODS; i++)
		world.pods[i].votes = world.pods[i].data = world.drained[i] = false;
	pod->data = true;
}

static void
run_pod(int i)
{
	Pod		   *pod = &world.pods[i];

	if (chance(30))
		pod->capacity = pod->claim;
	if (!pod->exists || pod->terminating)
		return;
	if (!world.map_lost && chance(SAME(pod->notified, world.map) ? 50 : 3))
	{
		pod->config = world.map;
		pod->guarded = world.guarded;
	}
	if (i != WITNESS && !pod->data && !pod->template.too_large)
		find_data(pod);
	if (!pod->ready && !pod->template.too_large && (pod->data || i == WITNESS) && chance(40))
		pod->ready = true;
	pod->found_no_data &= !pod->ready;
	pod->unready_seconds = pod->ready ? 0 : pod->unready_seconds + 1;
}

static bool
is_listed(const Config *config, int i)
{
	return i == WITNESS ? config->witness : i < config->voters;
}

/* As in core/bootstrap/voter_plan.h: one step toward the list that a majority has. */
static void
move_votes(void)
{
	const Config *list = &world.pods[world.primary].config;
	int			agree = 0;
	int			waiting = 0;

	for (int i = 0; i < NPODS; i++)
	{
		const Pod  *pod = &world.pods[i];

		agree += pod->votes && pod->ready && pod->config.voters == list->voters && pod->config.witness == list->witness;
		waiting += is_listed(list, i) && (!pod->votes || !pod->ready);
	}
	for (int i = 0; i < NPODS && (count_votes(false) == 0 || agree * 2 > count_votes(false)); i++)
	{
		Pod		   *pod = &world.pods[i];

		if (pod->votes == is_listed(list, i) || (pod->votes ? waiting > 0 : !pod->ready))
			continue;
		if (pod->votes && 2 * (count_votes(true) - pod->ready) <= count_votes(false) - 1)
			continue;
		pod->votes = !pod->votes;
		if (i == world.primary && !pod->votes)
			world.primary = 0;
		return;
	}
}

static bool
may_begin_upgrade(void)
{
	bool		all = serves() && world.restart_at < 0;

	for (int i = 0; i < NPODS; i++)
	{
		const Pod  *pod = &world.pods[i];

		if (pod->exists || pod->votes)
			all &= pod->ready && pod->template.newest > world.postgres && pod->config.upgrade_to > world.postgres;
	}
	return all;
}

static void
run_restart(void)
{
	Pod		   *pod = &world.pods[world.restart_at];

	if (pod->must_restart && pod->ready && count_votes(true) == count_votes(false))
	{
		take_down(world.restart_at);
		pod->limit = pod->config.limit;
		pod->must_restart = false;
	}
	else if (!pod->exists || (!pod->must_restart && pod->ready))
		world.restart_at--;
}

static void
run_router(void)
{
	if (!world.has_router || !world.router_scales || !world.set.exists)
		return;
	if (world.set.replicas == 0 && chance(10))
		world.set.replicas = world.deployed.applied.replicas;
	else if (world.idle && world.noticed && serves() && !world.pending.exists && !world.deployed.dirty &&
			 !world.pods[WITNESS].exists && chance(10))
	{
		require_copy_to_survive(0, WITNESS);
		world.set.replicas = 0;
	}
}

static void
run_drains(void)
{
	for (int i = 0; i < WITNESS && serves(); i++)
	{
		if (world.drained[world.primary] && world.pods[i].ready && world.pods[i].votes && !world.drained[i])
		{
			world.primary = i;
			world.switchovers++;
		}
		world.clients[i] -= world.clients[i] > 0 && i != world.primary;
	}
}

static void
tick(void)
{
	world.now++;
	run_drains();
	run_router();
	for (Set *set = &world.set; set != NULL; set = set == &world.set ? &world.witness_set : NULL)
	{
		if (set->deleting && chance(50))
			set->exists = set->deleting = false;
		set->stale &= chance(40);
	}
	for (int i = 0; i < NPODS; i++)
	{
		run_controller(i);
		run_pod(i);
	}
	for (int i = 0; i < WITNESS && has_majority() && !world.pods[world.primary].ready; i++)
	{
		if (world.pods[i].ready && world.pods[i].votes)
			world.primary = i;
	}
	if (world.upgrading == 0 && world.pods[world.primary].ready && chance(50))
		move_votes();
	if (world.restart_at >= 0)
		run_restart();
	if (world.upgrading > 0 && --world.upgrading == 0)
		world.postgres++;
	else if (world.upgrading == 0 && may_begin_upgrade() && chance(30))
		world.upgrading = 5;
	world.check_age++;
}

/* ---- what the operator sees ---- */

static void
observe_pod(QdbSeen *seen, int i)
{
	const Pod  *pod = &world.pods[i];
	const Set  *set = set_of(i);
	QdbSeenPod *to = &seen->pods[seen->npods++];

	*to = (QdbSeenPod) {.ordinal = i % WITNESS,.witness = i == WITNESS,.ready = pod->ready,
		.running = !pod->template.too_large && !pod->found_no_data,.found_no_data = pod->found_no_data,
		.terminating = pod->terminating,.unready_seconds = pod->unready_seconds,
		.outdated = set->exists && !set->stale && !SAME(pod->template, set->template),
		.notified = pod->notified.run == world.map.run,.loaded = pod->config.run == world.map.run,
	.upgraded = pod->ready && pod->config.upgrade_to == world.postgres};
	to->name[0] = (char) ('0' + i);
	to->in_quorum = serves() && pod->votes && pod->ready;
	to->drained = serves() && world.drained[i];
	to->vacated = to->drained && to->outdated && world.drained_pod == to->name[0] && is_vacated(i);
	to->ready &= !world.drained[i] || i == world.primary;
	if (set->exists && pod->claim < set->size)
		seen->objects.small_claim[0] = to->name[0];
	else if (pod->capacity < pod->claim)
		seen->objects.growing_claim[0] = to->name[0];
	if (pod->ready && i != WITNESS && pod->limit != pod->config.limit)
		strcpy(seen->cluster.needs_restart, "max_connections");
}

static void
observe_cluster(QdbSeenCluster *cluster)
{
	cluster->upgrading = world.upgrading > 0 && world.deployed.applied.upgrade_from != 0;
	cluster->drained_pod[0] = world.drained_pod;
	cluster->restarting = world.restart_at >= 0;
	cluster->postgres = serves() ? world.postgres : world.seen_postgres;
	if (world.seen_cluster != 0)
		snprintf(cluster->last_id, sizeof(cluster->last_id), "%d", world.seen_cluster);
	if (!serves())
		return;
	cluster->in_quorum = count_votes(true);
	snprintf(cluster->id, sizeof(cluster->id), "%d", world.cluster);
	cluster->primary[0] = (char) ('0' + world.primary);
	cluster->can_lose = count_votes(true) - (count_votes(false) / 2 + 1);
	cluster->witness = world.pods[WITNESS].votes;
	for (int i = 0; i < WITNESS; i++)
	{
		cluster->voters += world.pods[i].votes;
		cluster->voter_pods = world.pods[i].votes ? i + 1 : cluster->voter_pods;
	}
}

static void
observe_check(QdbSeen *seen)
{
	char		checked[QDB_SPEC_DIGEST_SIZE];

	digest_spec(&world.checked, checked);
	if (strcmp(checked, seen->wanted.spec) != 0 || world.checked_chart != world.chart)
	{
		seen->check.state = QDB_CHECK_OBSOLETE;
		return;
	}
	seen->check.state = world.check_age < 3 ? QDB_CHECK_RUNNING :
		world.spec.invalid ? QDB_CHECK_FAILED : QDB_CHECK_PASSED;
	seen->check.postgres = seen->check.newest = world.spec.postgres;
	seen->upgrade_check = (QdbImageCheck) {seen->check.state, 17, 18};
	seen->outgrown = world.set.exists && world.set.size != world.spec.size;
}

static void
observe_claims(QdbSeenObjects *objects)
{
	for (int i = 0; i < NPODS; i++)
	{
		if (world.pods[i].claim != 0 && i != WITNESS)
			objects->claimed_pods = i + 1;
		if (world.pods[i].claim_deleted)
			objects->deleted_claim[0] = (char) ('0' + i);
	}
}

static void
observe(QdbSeen *seen)
{
	const Spec *spec = &world.spec;
	const Revision *last = world.pending.exists ? &world.pending : &world.deployed;

	memset(seen, 0, sizeof(*seen));
	seen->wanted = (QdbWanted) {.chart = {(char) ('a' + world.chart)},.voters = spec->voters,.replicas = spec->replicas,
	.witness = spec->witness,.stopped = spec->stopped,.upgrade_image = spec->upgrade_image,.sleeps = spec->sleeps};
	if (spec->replace != 0)
		snprintf(seen->wanted.replace_cluster, sizeof(seen->wanted.replace_cluster), "%d", spec->replace);
	digest_spec(spec, seen->wanted.spec);
	seen->release = (QdbSeenRelease) {.exists = world.deployed.exists,.known = world.deployed.exists,
		.dirty = world.deployed.dirty || world.pending.exists || !last->exists || world.map_lost || world.secret_lost,
		.last_is_ours = last->exists,.last_replicas = last->applied.replicas,
		.pending = world.pending.exists && !world.pending.failed,
	.owned = last->owned,.completed = world.completed == world.deployed.number,.applied = world.deployed.applied};
	seen->objects = (QdbSeenObjects) {.exists = world.set.exists,.replicas = world.set.exists ? world.set.replicas : 0,
		.voters = world.map_lost ? 0 : world.map_voters,.witness = !world.map_lost && world.map.witness,
		.guarded = !world.map_lost && world.guarded,.deleting = world.set.deleting,
		.witness_set = world.has_witness_set,.sleeps = world.has_router,.router_scales = world.router_scales,
	.stale = world.set.stale || world.witness_set.stale,.routers_ready = true};
	for (int i = 0; i < NPODS; i++)
	{
		if (world.pods[i].exists)
			observe_pod(seen, i);
	}
	observe_claims(&seen->objects);
	observe_cluster(&seen->cluster);
	if (world.checking)
		observe_check(seen);
}

/* ---- what the operator does ---- */

/* Returns false if the operator has been killed. */
static bool
may_write(void)
{
	world.killed |= ++world.writes == world.kill_at || chance(world.kill_chance);
	return !world.killed;
}

static bool
renders(const Spec *values)
{
	return !world.secret_lost || values->password;
}

static void
write_sets(const Spec *values, const QdbApplied *applied)
{
	int			replicas = applied->stopped ? 0 : applied->replicas;
	int			newest = values->postgres;
	Template	template = {applied->upgrade_from != 0 ? applied->upgrade_from : newest, newest, values->patch,
	values->limit, values->too_large, world.chart};

	if (!may_write())
		return;
	require_copy_to_survive(replicas, WITNESS);
	world.set = (Set) {true, false, true, replicas, values->size, template};
	world.has_router = values->sleeps;
	world.router_scales = values->sleeps && replicas > 0;
	if (may_write() && values->witness)
	{
		world.witness_set = (Set) {true, false, true, replicas > 0, 1, template};
		world.has_witness_set = true;
	}
}

/* Helm writes Secrets, ConfigMaps, Services and StatefulSets in this order.  Returns false if it fails. */
static bool
run_helm(Spec values, const QdbApplied *applied, bool guarded)
{
	if (!renders(&values))
		return false;
	REQUIRE(!values.invalid);
	REQUIRE(applied->replicas >= values.voters && (world.map_lost || applied->replicas >= world.map_voters));
	REQUIRE(!world.set.exists || world.set.size == values.size);
	for (int i = applied->replicas; i < WITNESS; i++)
		REQUIRE(!world.pods[i].votes || world.pods[i].claim == 0);
	if (may_write())
		world.pending = (Revision) {true, false, false, world.deployed.number + 1, *applied, values};
	if (may_write())
	{
		world.map = (Config) {values.voters, values.witness, values.limit, values.work_mem,
		applied->upgrade_from != 0 ? values.postgres : 0, world.map.run + 1};
		world.map_voters = values.voters;
		world.guarded = guarded;
		world.map_lost = world.secret_lost = false;
	}
	if (world.quota != 0 && (applied->stopped ? values.voters : applied->replicas) > world.quota && may_write())
	{
		world.pending.failed = true;
		return false;
	}
	write_sets(&values, applied);
	if (world.fail_chance > 0 && chance(world.fail_chance) && may_write())
	{
		world.pending.failed = true;
		return false;
	}
	if (may_write())
	{
		world.deployed = world.pending;
		world.pending.exists = false;
	}
	return true;
}

static bool
mark_dirty(const QdbApplied *applied)
{
	if (may_write() && world.deployed.exists)
	{
		world.deployed.dirty = true;
		world.deployed.applied = *applied;
	}
	return may_write();
}

static void
write_once(const QdbSeen *seen, const QdbNextStep *next)
{
	int			i = next->pod < seen->npods ? seen->pods[next->pod].name[0] - '0' : 0;

	if (next->step == QDB_STEP_CHECK || next->step == QDB_STEP_DISCARD_CHECK)
	{
		world.checking = next->step == QDB_STEP_CHECK;
		world.checked = world.spec;
		world.checked_chart = world.chart;
		world.check_age = 0;
	}
	else if (next->step == QDB_STEP_DELETE_WITNESS)
		world.witness_set.replicas = world.has_witness_set = false;
	else if (next->step == QDB_STEP_GUARD)
		world.guarded = qdb_needs_guard(seen);
	else if (next->step == QDB_STEP_OWN)
		(world.pending.exists ? &world.pending : &world.deployed)->owned = true;
	else if (next->step == QDB_STEP_GROW_CLAIM)
		world.pods[seen->objects.small_claim[0] - '0'].claim = world.set.size;
	else if (next->step == QDB_STEP_DELETE_POD || next->step == QDB_STEP_EVICT_POD)
	{
		REQUIRE(!world.spec.invalid);
		REQUIRE(world.pods[i].found_no_data || !SAME(world.pods[i].template, set_of(i)->template));
		require_copy_to_survive(i, i);
		terminate(i);
	}
	else if (next->step == QDB_STEP_DRAIN_POD)
	{
		REQUIRE(world.drained_pod == 0);
		world.drained_pod = (char) ('0' + i);
		world.drained[i] = (!world.pods[i].votes || seen->cluster.voters > 1) && may_write();
		world.clients[i] = 5;
	}
	else if (next->step == QDB_STEP_UNDRAIN_POD)
	{
		world.drained[world.drained_pod - '0'] = false;
		if (may_write())
			world.drained_pod = 0;
	}
	else if (next->step == QDB_STEP_NOTIFY_POD)
		world.pods[i].notified = world.map;
	else if (next->step == QDB_STEP_COMPLETE)
		world.extension = world.pods[world.primary].template.patch;
	else if (next->step == QDB_STEP_RESTART)
	{
		REQUIRE(world.restart_at < 0);
		world.restart_at = WITNESS - 1;
		for (int pod = 0; pod < WITNESS; pod++)
			world.pods[pod].must_restart = world.pods[pod].exists;
	}
}

static bool
change_release(const QdbSeen *seen, const QdbNextStep *next)
{
	Spec		values = next->step == QDB_STEP_APPLY ? world.spec : world.deployed.values;
	QdbApplied	installed = seen->release.applied;

	installed.replicas = next->record_pods;
	if (next->record_pods != 0 && !mark_dirty(&installed))
		return true;
	if (seen->objects.voters > next->applied.replicas && may_write())
		world.map_voters = next->applied.replicas;
	if (world.killed)
		return true;
	if (next->step == QDB_STEP_APPLY || !seen->release.dirty || !world.set.exists || world.set.size == values.size)
		return run_helm(values, &next->applied, qdb_needs_guard(seen));
	world.set.deleting = renders(&values) && may_write();
	return renders(&values);
}

/* Returns false if the step has failed. */
static bool
act(const QdbSeen *seen, const QdbNextStep *next)
{
	world.killed = false;
	if (next->step == QDB_STEP_APPLY || next->step == QDB_STEP_REAPPLY || next->step == QDB_STEP_ADD_PODS)
		return change_release(seen, next);
	if (next->step == QDB_STEP_CHECK && !renders(&world.spec))
		return false;
	if (next->step == QDB_STEP_CLEAR_PENDING)
		world.pending.exists = !mark_dirty(&next->applied);
	else if (next->step == QDB_STEP_DETACH)
		world.set.deleting = mark_dirty(&next->applied);
	else if (next->step == QDB_STEP_KEEP_AWAKE)
		world.router_scales = !mark_dirty(&next->applied);
	else if (next->step != QDB_STEP_WAIT && may_write())
		write_once(seen, next);
	return true;
}

static void
write_status(const QdbSeen *seen, const QdbNextStep *next)
{
	if (next->step != QDB_STEP_WAIT && !may_write())
		return;
	world.seen_postgres = seen->cluster.postgres;
	if (seen->cluster.id[0] != '\0')
		world.seen_cluster = world.cluster;
	world.blocked = strcmp(next->reason, "Blocked") == 0;
	world.must_keep |= next->outlook == QDB_OUTLOOK_READY && world.spec.replace != world.seen_cluster;
	if (next->step == QDB_STEP_COMPLETE)
		world.completed = world.deployed.number;
	else if (next->step == QDB_STEP_APPLY || next->step == QDB_STEP_EVICT_POD || next->step == QDB_STEP_DELETE_POD)
		world.completed = -1;
}
