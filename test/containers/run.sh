#!/usr/bin/env bash
#
# run.sh
#	Builds the image on a confined Docker engine, and runs checks.sh there: make test ONLY=image.
#
set -euo pipefail
cd "$(dirname "$0")/../.."
node=test/containers/node.sh
reason=$($node supported docker) || { echo "1..0 # SKIP the confined engine $reason"; exit 0; }
trap '$node down' EXIT
$node up docker
$node image
$node run bash test/containers/checks.sh
