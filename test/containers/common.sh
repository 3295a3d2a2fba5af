# shellcheck shell=bash disable=SC2034,SC2154 # variables shared with the tests
#
# common.sh
#	What the tests of the image share.  They set "major", for the names of their results, and "work".
#
status=0

is() {	# name, found, expected
	if [ "$2" = "$3" ]; then
		echo "ok - image $major: $1"
	else
		printf 'not ok - image %s: %s\n#   found: %s\n#   expected: %s\n' "$major" "$1" "$2" "$3"
		status=1
	fi
}

await() {	# command
	local end=$((SECONDS + 600))
	until "$@" >/dev/null 2>&1; do
		[ $SECONDS -lt $end ] || { echo "not ok - image: timed out waiting for $*"; show_logs; exit 1; }
		sleep "${poll_seconds:-0.5}"
	done
}

show_logs() {
	local name
	for name in $(docker ps --all --format '{{.Names}}'); do docker logs --tail 40 "$name" 2>&1 | sed "s/^/# $name: /"; done
}

has_logged() { [[ $(docker logs "$1" 2>&1) == *"$2"* ]]; }

compose() { docker compose --progress quiet --file packaging/container/compose.yaml --file "$work/override.yaml" "$@"; }

permit_cluster() { compose run --rm -T db1 quantadb-create-cluster </dev/null; }

compose_up() {	# options and services
	compose up --wait --wait-timeout 600 "$@" || { echo "not ok - image: docker compose up --wait $*"; show_logs; exit 1; }
}
