#!/usr/bin/env bash
#
# chart.sh
#	Runs the *.t files here with the helm on PATH, or with one that micromamba installs under build.
#
set -euo pipefail
cd "$(dirname "$0")/../.."
PATH=$PATH:$PWD/build/helm/bin
if ! command -v helm >/dev/null; then
	command -v micromamba >/dev/null || { echo '1..0 # SKIP needs helm, or micromamba to install it'; exit 0; }
	micromamba create -q -y -p "$PWD/build/helm" -c conda-forge kubernetes-helm
fi
perl test/kubernetes/chart.t
perl test/kubernetes/quoting.t
perl test/kubernetes/lookup.t
perl test/kubernetes/steps.t
perl test/kubernetes/restore.t
exec perl test/kubernetes/operator.t
