/*-------------------------------------------------------------------------
 *
 * operator_loop.h
 *		Runs the operator in the model of operator_world.h, as src/operator/main.c does.
 *
 *-------------------------------------------------------------------------
 */
#define PATIENCE	3000		/* ticks */

static const Spec usual = {.voters = 3,.replicas = 3,.postgres = 17,.limit = 5,.size = 1};
static QdbSeen seen;
static QdbNextStep next;

static void
decide(void)
{
	next = qdb_next_operator_step(&seen);
	if (next.step != QDB_STEP_PROBE)
		return;
	seen.cluster.probed = true;
	next = qdb_next_operator_step(&seen);
}

static bool
decides(QdbOperatorStep step, const char *reason)
{
	decide();
	if (next.step == step && strcmp(next.reason, reason) == 0)
		return true;
	printf("# step %d, %s: %s\n", next.step, next.reason, next.message);
	return false;
}

static void
recall_and_decide(void)
{
	int			since = world.memory.waiting_since;

	for (int step = 0; step < QDB_NSTEPS; step++)
		seen.failed[step] = world.now < world.memory.until[step] ? "failed" : NULL;
	seen.waited_seconds = world.blocked ? QDB_BUSY_SECONDS : since != 0 ? world.now - since : 0;
	decide();
}

static void
take_step(void)
{
	int		   *delay = &world.memory.delay[next.step];

	if (act(&seen, &next))
	{
		*delay = 0;
		return;
	}
	*delay = *delay == 0 ? 4 : *delay > 150 ? 300 : *delay * 2;
	world.memory.until[next.step] = world.now + *delay;
	recall_and_decide();
	next.step = QDB_STEP_WAIT;
}

/* After a kill, the world goes on for a while without an operator. */
static void
visit(void)
{
	observe(&seen);
	recall_and_decide();
	world.noticed |= next.step == QDB_STEP_WAIT;
	take_step();
	if (!world.killed)
		write_status(&seen, &next);
	if (next.step != QDB_STEP_WAIT || next.outlook != QDB_OUTLOOK_PROGRESSING)
		world.memory.waiting_since = 0;
	else if (world.memory.waiting_since == 0)
		world.memory.waiting_since = world.now;
	if (world.killed)
		memset(&world.memory, 0, sizeof(world.memory));
	do
		tick();
	while (world.killed && chance(85));
}

static void
run_until_idle(void)
{
	int			quiet = 0;

	for (int i = 0; i < PATIENCE && quiet < 10; i++)
	{
		visit();
		quiet = next.step == QDB_STEP_WAIT && next.outlook != QDB_OUTLOOK_PROGRESSING ? quiet + 1 : 0;
	}
	observe(&seen);
}

static void
begin(Spec spec, uint64_t seed)
{
	memset(&world, 0, sizeof(world));
	world.random = seed;
	world.restart_at = world.completed = -1;
	world.spec = spec;
}

static void
install(Spec spec, uint64_t seed)
{
	begin(spec, seed);
	run_until_idle();
	world.writes = world.stops = world.cuts = world.switchovers = 0;
}

/* Compares the model with the spec, without asking the operator. */
static void
require_spec_in_effect(void)
{
	const Spec *spec = &world.spec;

	for (int i = 0; i < NPODS; i++)
	{
		const Pod  *pod = &world.pods[i];

		REQUIRE(pod->exists == (!spec->stopped && (i == WITNESS ? spec->witness : i < spec->replicas)));
		if (spec->stopped || !pod->exists)
			continue;
		REQUIRE(pod->ready && pod->votes == (i == WITNESS || i < spec->voters));
		REQUIRE(pod->template.oldest == spec->postgres && pod->template.patch == spec->patch);
		REQUIRE(pod->template.chart == world.chart && !world.drained[i] && world.drained_pod == 0);
		REQUIRE(i == WITNESS || (pod->limit == spec->limit && pod->config.work_mem == spec->work_mem));
		REQUIRE(i == WITNESS || SAME(pod->config, world.map));
		REQUIRE(i == WITNESS || pod->capacity >= spec->size);
	}
	REQUIRE(spec->stopped || (world.postgres == spec->postgres && world.extension == spec->patch));
	REQUIRE(spec->stopped || (count_votes(false) == spec->voters + spec->witness && next.outlook == QDB_OUTLOOK_READY));
	REQUIRE(!world.pending.exists && !world.checking && world.deployed.owned);
}

static bool
promises_hold(const char *what, int number)
{
	if (world.broken != NULL)
		printf("# %s, %d: violated %s; last decision: %s\n", what, number, world.broken, next.message);
	return world.broken == NULL;
}

static void
edit_at_random(Spec *spec)
{
	if (chance(30))
	{
		spec->voters = 1 + chance(70) + chance(70) + chance(40) + chance(40);
		spec->witness = spec->voters % 2 == 0;
	}
	if (chance(30) || spec->replicas < spec->voters)
		spec->replicas = spec->voters + chance(30) + chance(30);
	spec->limit += chance(10) - chance(10) * (spec->limit > 1);
	spec->work_mem += chance(20);
	spec->patch += chance(20);
	spec->size += chance(20);
	spec->stopped = chance(15);
	spec->invalid = chance(15);
}
