#!/usr/bin/env bash
#
# quantadb-scale STATEFULSET PODS
#	Sets the number of pods of a StatefulSet in this pod's namespace.  The Helm chart uses it as
#	quantadb.sleep_command and quantadb.wake_command.  It does not wait for the pods.
#
set -euo pipefail
[[ $# == 2 && $1 =~ ^[a-z][-a-z0-9]*$ && $2 =~ ^[0-9]+$ ]] || { echo "usage: quantadb-scale STATEFULSET PODS" >&2; exit 2; }
account=/var/run/secrets/kubernetes.io/serviceaccount
namespace=$(<$account/namespace)
token=$(<$account/token)
host=$KUBERNETES_SERVICE_HOST
[[ $host != *:* ]] || host=[$host]

# The token must not appear in a command line.
if ! answer=$(curl --silent --show-error --fail-with-body --noproxy '*' --max-time 30 --cacert $account/ca.crt \
	--request PATCH --header @- --header 'Content-Type: application/merge-patch+json' --data "{\"spec\": {\"replicas\": $2}}" \
	"https://$host:$KUBERNETES_SERVICE_PORT/apis/apps/v1/namespaces/$namespace/statefulsets/$1/scale?fieldManager=quantadb" \
	<<<"Authorization: Bearer $token"); then
	echo "quantadb-scale: could not scale StatefulSet \"$1\" to $2 pods: $answer" >&2
	exit 1
fi
