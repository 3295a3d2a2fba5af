#!/usr/bin/env bash
#
# stress.sh
#	Runs make test on a deliberately slow machine: with a busy loop on each processor, and
#	with nodes that are stopped at random for two seconds (test/lib/QuantaStall.pm).
#
set -euo pipefail
cd "$(dirname "$0")/../.."

loops=()
trap 'kill "${loops[@]}"' EXIT
for _ in $(seq "$(nproc)"); do
	# In a session of its own, since the kernel may share the processors among sessions.
	setsid setpriv --pdeathsig KILL sh -c 'while :; do :; done' &
	loops+=($!)
done
QUANTADB_STALL=1 bash test/scripts/run_tests.sh quick
