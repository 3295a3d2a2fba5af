#!/usr/bin/env bash
#
# run.sh
#	Builds the images for 17 and 18 on a confined Docker engine, and runs checks.sh there:
#	make test ONLY=image.
#
set -euo pipefail
cd "$(dirname "$0")/../.."
node=test/containers/node.sh
reason=$($node supported docker) || { echo "1..0 # SKIP the confined engine $reason"; exit 0; }
trap '$node down' EXIT
SUITE=forky PG_MAJOR=18 $node prepare docker
$node up docker
$node image quantadb:17
SUITE=forky PG_MAJOR=18 $node image quantadb:18
$node run bash test/containers/checks.sh
