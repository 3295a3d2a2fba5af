#!/usr/bin/env bash
#
# run.sh
#	Tests the Helm chart on Kubernetes, under writes: make test-kubernetes.
#
#	ONLY			names of cases in Cases.pm, "operator" for those in Operator.pm, or "figures" for the three that measure times
#	CONTEXT, IMAGE	a context in your kubeconfig, and an image (REPOSITORY:TAG) that its nodes can pull
#	QUANTADB_TIMING	if set, a time that misses its target is a failure
#	PATIENCE		how many seconds to wait for each condition (300)
#	BUSY			if set, a new cluster tolerates stalls of 15 s, for a machine that is overloaded
#
# With CONTEXT, the test creates and deletes namespaces named quantadb-test-*, and changes nothing
# else.  Without it, the test ignores your kubeconfig, starts test/containers/node.sh, and builds
# the image there.
#
set -euo pipefail
cd "$(dirname "$0")/../.."
node=test/containers/node.sh
die() { echo "test-kubernetes: $*" >&2; exit 2; }

scripts/deps.sh perl libipc-run-perl openssl
perl -Itest/kubernetes test/kubernetes/run.pl --check
if [ -n "${CONTEXT:-}" ]; then
	[ -n "${IMAGE:-}" ] || die "CONTEXT requires IMAGE"
	for program in kubectl helm; do
		command -v $program >/dev/null || die "$program is not installed"
	done
	kubectl --context="$CONTEXT" version >/dev/null || die "could not connect with context \"$CONTEXT\""
else
	[ -z "${IMAGE:-}" ] || die "IMAGE requires CONTEXT"
	reason=$($node supported kubernetes) || { echo "1..0 # SKIP the confined node $reason; name a cluster with CONTEXT and IMAGE"; exit 0; }
	trap '$node down' EXIT
	NODE_VOLUMES=${NODE_VOLUMES:-120} $node up kubernetes
	$node image
	[[ ${ONLY:-operator} != *operator* ]] || $node operator
	if [[ " ${ONLY:-operator} " =~ \ operator(_new_operator)?\  ]]; then
		mkdir -p build/operator-0.5.0
		git archive d12b2811 packaging scripts src/operator src/core/operator | tar -x -C build/operator-0.5.0
		$node operator quantadb-operator-0.5.0 build/operator-0.5.0
	fi
	if [[ " ${ONLY:-operator} " =~ \ operator(_upgrade)?\  ]]; then
		UPGRADE_TO=18 $node prepare
		UPGRADE_TO=18 $node image quantadb-17-18
		UPGRADE_TO=18 ONLY_MAJOR=18 $node image quantadb-18
	fi
fi
perl -Itest/kubernetes test/kubernetes/run.pl
