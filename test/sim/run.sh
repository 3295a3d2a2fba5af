#!/usr/bin/env bash
#
# run.sh [quick|rest|full]
#	Builds the simulator and runs SEEDS schedules from seed FIRST on, or the one
#	of SEED with its trace (RULE=n: with that rule taken out); RULES=n: each rule
#	taken out alone, for at most n schedules.  ONLY=name: schedules of that scenario, or with
#	RULES that rule.
#	quick: the seeds of make test.  rest: what make test-all adds; more seeds of the named scenarios,
#	and each rule taken out that is not rare.  full: what make check-long adds; many more seeds, some
#	of them under the sanitizers, and every rule.
#
set -euo pipefail
cd "$(dirname "$0")/../.."
: "${RAFT_CFLAGS:=$(sed -n 's/^RAFT_CFLAGS = //p' build/deps.mk)}"
: "${RAFT_LIBS:=$(sed -n 's/^RAFT_LIBS = //p' build/deps.mk)}"
export RAFT_CFLAGS RAFT_LIBS
make=${MAKE:-make}
unset MAKEFLAGS MFLAGS MAKELEVEL
status=0

# Two tiers may run at the same time.
build() { flock build/sim.lock "$make" -s -j2 -f test/sim/Makefile OUT="$1" FLAGS="$2"; }

# A schedule uses one core: two processes share the seeds.
both() {	# folder, first, seeds, more arguments
	local dir=$1 first=$2 half=$(($3 / 2)) rest=$(($3 - $3 / 2)) other
	shift 3
	"$dir/sim" "$dir/image.so" "first=$first" "$half" "$@" &
	other=$!
	"$dir/sim" "$dir/image.so" "first=$((first + half))" "$rest" "$@" || status=1
	wait $other || status=1
}

rules() {	# schedules, more arguments
	local other
	build/sim/sim build/sim/image.so rules "$@" part=0 parts=2 &
	other=$!
	build/sim/sim build/sim/image.so rules "$@" part=1 parts=2 || status=1
	wait $other || status=1
}

build build/sim -O2
if [ -n "${SEED:-}" ]; then
	exec build/sim/sim build/sim/image.so "seed=$SEED" ${ONLY:+"only=$ONLY"} ${RULE:+"rule=$RULE"}
elif [ "${1:-}" = quick ]; then
	both build/sim 1 2000
	both build/sim 1 40 only=router_member
	both build/sim 1 12 only=slept_lease
	both build/sim 1 10 only=replaced
	both build/sim 1 40 only=listed
	both build/sim 1 20 only=raft_damage
	both build/sim 1 40 only=regions
	both build/sim 1 60 only=operations
	both build/sim 1 20 only=recovery
elif [ "${1:-}" = rest ]; then
	both build/sim 41 60 only=router_member
	both build/sim 13 30 only=slept_lease
	both build/sim 1 12 only=late_primary
	both build/sim 1 40 only=stopped_candidate
	both build/sim 1 60 only=damaged_wal
	both build/sim 1 40 only=lost_floor
	both build/sim 1 40 only=reverted_wal
	both build/sim 1 40 only=early_crash
	both build/sim 1 20 only=bare_timeline
	both build/sim 1 40 only=slow_replay
	both build/sim 1 24 only=drained
	both build/sim 1 8 only=bridge
	both build/sim 1 6 only=chain
	both build/sim 11 30 only=replaced
	both build/sim 41 60 only=listed
	both build/sim 21 80 only=raft_damage
	both build/sim 41 160 only=regions
	both build/sim 61 60 only=operations
	both build/sim 21 40 only=recovery
	rules 20000 common
elif [ "${1:-}" = full ]; then
	both build/sim 2001 18000
	both build/sim 101 300 only=router_member
	both build/sim 43 300 only=slept_lease
	both build/sim 13 200 only=late_primary
	both build/sim 41 300 only=stopped_candidate
	both build/sim 61 600 only=damaged_wal
	both build/sim 41 300 only=lost_floor
	both build/sim 41 300 only=reverted_wal
	both build/sim 41 300 only=early_crash
	both build/sim 21 300 only=bare_timeline
	both build/sim 41 300 only=slow_replay
	both build/sim 25 300 only=drained
	both build/sim 13 100 only=bridge
	both build/sim 13 100 only=chain
	both build/sim 41 60 only=replaced
	both build/sim 101 300 only=listed
	both build/sim 101 1000 only=raft_damage
	both build/sim 201 800 only=regions
	both build/sim 121 1080 only=operations
	both build/sim 61 540 only=recovery
	rules 20000
	build build/sim/asan "-O1 -fsanitize=address,undefined -fno-sanitize-recover=all"
	ASAN_OPTIONS=detect_leaks=0:detect_stack_use_after_return=0 both build/sim/asan 1000001 200
elif [ -n "${RULES:-}" ]; then
	rules "$RULES" ${ONLY:+"only=$ONLY"}
else
	both build/sim "${FIRST:-1}" "${SEEDS:-10000}" ${ONLY:+"only=$ONLY"}
fi
exit $status
