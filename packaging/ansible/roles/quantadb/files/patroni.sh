# shellcheck shell=bash disable=SC2154 # see common.sh
#
# patroni.sh
#	Finds, asks and stops the Patroni of this machine.
#
patroni_pids() { grep -slx patroni /proc/[0-9]*/comm | cut -d/ -f3 | sort -n || true; }
patroni_pid() { patroni_pids | sed -n 1p; }
has_patroni() { [ -n "$(patroni_pid)" ]; }

# Prints the service whose main process this is, or nothing.
unit_of() {	# process ID
	local unit
	unit=$(grep -soP '[^/]+\.service$' "/proc/$1/cgroup" | sed -n 1p) || return 0
	[ "$(systemctl show --value -p MainPID "$unit" 2>/dev/null)" != "$1" ] || echo "$unit"
}

# Runs Python with Patroni's interpreter, environment and configuration, which is "config".
in_patroni() (	# statements, arguments...
	local pid words entry file
	pid=$(patroni_pid)
	mapfile -d '' words <"/proc/$pid/cmdline"
	while IFS= read -r -d '' entry; do
		[[ $entry != @(PATRONI|PYTHON)*=* ]] || export "${entry?}"
	done <"/proc/$pid/environ"
	file=${words[-1]}
	[ "${file##*/}" != patroni ] || file=
	cd "/proc/$pid/cwd" || exit
	"${words[0]}" -c "
import sys
from patroni.config import Config
from patroni.dcs import get_dcs
config = Config(sys.argv[1], validator=None)
$1" "$file" "${@:2}"
)

patronictl() {
	in_patroni 'from patroni.ctl import ctl
ctl((["-c", sys.argv[1]] if sys.argv[1] else []) + sys.argv[2:])' "$@"
}

is_paused() { grep -qx 'pause: true' <<<"$(patronictl show-config)"; }

# Patroni's pg_hba.conf need not admit the user postgres without a password.
borrow_login() {
	local password host
	! ask SELECT >/dev/null 2>&1 && has_patroni || return 0
	password=$(in_patroni 'print(config["postgresql"]["authentication"]["superuser"].get("password") or "")')
	for host in '' localhost "$(pid_line 6)"; do
		! PGPASSWORD=$password PGHOST=$host ask SELECT >/dev/null 2>&1 ||
			{ export PGPASSWORD=$password PGHOST=$host; return; }
	done
}

patroni_drop_in() { echo "/etc/systemd/system/$(cat "$original/patroni").d/quantadb.conf"; }

# Even a paused Patroni can restart or demote a member, so it must not start again by accident.
stop_patroni() {
	local pid unit
	pid=$(patroni_pid)
	[ -n "$pid" ] || return 0
	is_paused || die 'Patroni is not paused, and would stop the server.'
	unit=$(unit_of "$pid")
	if [ -z "$unit" ]; then
		kill "$pid"
		wait_until 60 test ! -e "/proc/$pid/cwd"
		echo 'warning: Patroni was not a service of systemd. Make sure that nothing starts it again.'
	else
		echo "$unit" >"$original/patroni"
		install -d "$(dirname "$(patroni_drop_in)")"
		printf '%s\n' '# Written by Ansible.  Patroni must not run on a member of QuantaDB.' '[Unit]' \
			"ConditionPathExists=!$original/patroni" '[Service]' KillMode=process >"$(patroni_drop_in)"
		systemctl -q disable "$unit"
		systemctl daemon-reload
		systemctl stop "$unit"
	fi
	echo 'changed: stopped Patroni'
}

permit_patroni() {
	[ -e "$original/patroni" ] || return 0
	rm -f "$(patroni_drop_in)"
	systemctl daemon-reload
}

start_patroni() {
	[ -e "$original/patroni" ] || return 0
	permit_patroni
	systemctl -q enable --now "$(cat "$original/patroni")"
}
