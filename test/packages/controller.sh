# shellcheck shell=bash disable=SC2154
#
# controller.sh
#	What the tests of the Ansible role share.  They set controller, the node on which Ansible runs.
#
# Ansible keeps the example's settings, and its defaults otherwise: a terminal for scripts, and sudo.
# Every secret contains "hush".
#
login=deployer
output=$directory/output
playbook_options=(-e @vars.json -vv --diff)

control() { on "$controller" runuser -u $login -- env -C /srv/ansible "$@"; }
playbook() { control ansible-playbook "${book:-site.yml}" "${playbook_options[@]}" "$@" </dev/null; }

block() {	# text that only one code block of the role's pages contains
	awk -v wanted="$1" '
		/^ *```/ { if (inside && index(code, wanted)) { printf "%s", code; found++ } inside = !inside; code = ""; next }
		inside { code = code $0 "\n" }
		END { exit found != 1 }' docs/deploy/ansible*.md
}

copy_example() {
	tar -c --exclude=__pycache__ -C packaging ansible | on "$controller" tar -x -C /srv
	on "$controller" chown -R $login /srv/ansible
	control tee "/home/$login/.ssh/config" <<<'StrictHostKeyChecking accept-new' >/dev/null
	echo '{}' >"$directory/vars.json"
}

succeeds() {	# options of ansible-playbook...
	playbook "$@" >"$output" 2>&1 || { tail -n 40 "$output" >&2; die "the playbook fails with: $*"; }
	! grep hush "$output" || die 'the output has a secret'
}

fails() {	# pattern, options of ansible-playbook...
	! playbook "${@:2}" >"$output" 2>&1 || die "the playbook succeeds with: ${*:2}"
	grep -qE -- "$1" "$output" || { tail -n 40 "$output" >&2; die "the playbook does not report \"$1\""; }
	! grep hush "$output" || die 'the output has a secret'
}

changes_nothing() { ! grep ' changed=[1-9]' "$output" || die 'the run has changed something'; }
refuses() { fails "$@"; changes_nothing; }
expect() { [ "$("${@:2}")" = "$1" ] || die "expected \"$1\" from: ${*:2}"; }
status() { on "$1" curl -s "localhost:8432/${3:-cluster/status}" | jq -r ".$2"; }

set_variables() {	# JSON is on standard input
	local all
	all=$(jq -s add "$directory/vars.json" -)
	tee "$directory/vars.json" <<<"$all" | control tee vars.json >/dev/null
}

# Tolerate a machine that stalls for two seconds, from the moment at which the cluster exists.
relax() {
	# The installation has a time limit of its own.
	await 1 grep -c 'Write the settings, and' "$output"
	await '|' ask 2 "SELECT quantadb_set('failover_timeout', '6s'), quantadb_set('lease_duration', '4s')"
}

creates_cluster() {	# options of ansible-playbook...
	local relaxing
	: >"$output"
	relax &
	relaxing=$!
	(succeeds -e quantadb_create_cluster=true "$@") || { kill $relaxing; exit 1; }
	wait $relaxing
}

# The machines that the last run has restarted for an upgrade.
upgrade_order() { grep -oP '^TASK .*Restart and wait for \K\w+' "$output" | xargs; }

# ---- for machines with systemd ----

boot_controller() {
	base=$base.controller boot 9
	copy_example
	control tee quantadb.gpg <"$base/srv/repo/quantadb.gpg" >/dev/null
	block 'openssl req' | control sh -e
}

discard_machine() {	# node
	kill -KILL "$(cat "$directory/n$1/pid")"
	await gone sh -c "[ -e '$directory/n$1/pid' ] || echo gone"
	ip link delete "n$1"
	ip netns delete "n$1"
	rm -rf "$directory/n$1"
}

# A new machine has another Ethernet address, and Ansible waits only 10 s for a connection.
await_ssh() { await SSH- on 9 timeout 5 bash -c "head -c 4 </dev/tcp/10.0.0.$1/22"; }
