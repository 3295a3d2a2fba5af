#!/usr/bin/env bash
#
# operator_image.sh [--context DIRECTORY]
#	Builds the operator's image: make operator-image.  See docs/deploy/operator.md for the variables.
#	With --context, only replaces that directory with the files that the build needs.
#
set -euo pipefail
cd "$(dirname "$0")/.."
die() { echo "make operator-image $*" >&2; exit 1; }

helm=$(command -v "${HELM:-helm}") || die "needs Helm 4 for Linux; put it on the PATH, or name it with HELM"
context=build/operator-image
[ "${1:-}" != --context ] || context=$2
rm -rf "$context"
mkdir -p "$context/src/core"
cp -R src/operator "$context/src/"
cp -R src/core/operator src/core/rules.h "$context/src/core/"
cp -R packaging/helm/quantadb "$context/chart"
cp packaging/operator/Containerfile "$context/"
cp "$helm" "$context/helm"
chmod -R u+w,a+rX "$context"
[ $# = 0 ] || exit 0

engine=${ENGINE:-$(command -v docker || command -v podman)} || die "needs docker or podman"
exec "$engine" build --file "$context/Containerfile" --tag "${IMAGE:-quantadb-operator:latest}" \
	${BASE:+--build-arg "BASE=$BASE"} "$context"
