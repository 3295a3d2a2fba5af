#!/usr/bin/env bash
#
# run_tests.sh quick|rest|all|timing|versions|citus|long
#	Installs what every test needs, Perl included, and starts the runner, test/runner/run.pl.
#
set -euo pipefail
cd "$(dirname "$0")/../.."
test/scripts/deps.sh cluster
exec perl -Itest/runner test/runner/run.pl "$@"
