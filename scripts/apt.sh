#!/usr/bin/env bash
#
# apt.sh lists | install PACKAGE...
#	Install Debian packages without disturbing a PostgreSQL server.
#
# "lists" downloads the package lists if there are none.  "install" updates them only after
# an attempt has failed, which is how outdated lists show.
#
# A plain "apt-get install" can stop a server in several ways:
#	- apt upgrades all packages of one source together, so the headers bring a new server.
#	  That is turned off, and the headers of the installed release are preferred.
#	- A dependency can still force the upgrade.  The installation is simulated first, and
#	  refused if it would replace a server that is running.
#	- A conflict can remove the server.  Nothing is ever removed.
#	- Package scripts (of the server, postgresql-common or libc6) start and stop the service.
#	  They find service_guard.sh in place of the programs that do so.
#	- needrestart restarts services whose libraries were upgraded.  It is suspended.
#
set -euo pipefail
cd "$(dirname "$0")/.."
# shellcheck source=/dev/null
. scripts/common.sh

options=(-q -y --no-install-recommends --no-remove -o APT::Get::Upgrade-By-Source-Package=false
	-o DPkg::Lock::Timeout=600 -o DPkg::Options::=--force-confold)

as_root() { if [ "$(id -u)" = 0 ]; then "$@"; else sudo "$@"; fi; }

require_root() {
	[ "$(id -u)" = 0 ] || { have sudo && sudo true; } || die "installing packages requires root or sudo"
}

# A machine that has just booted may be updating them itself, and apt-get does not wait for that.
update_lists() {
	local pause
	say "updating the package lists"
	require_root
	for pause in 5 10 15 20 25; do
		as_root apt-get -q update && return
		sleep $pause
	done
	as_root apt-get -q update
}

# Add the version of the installed server to its headers' package, if the archive still has it.
pin_headers() {	# packages
	local package version
	for package in "$@"; do
		if [[ $package == postgresql-server-dev-[0-9]* ]] &&
			version=$(dpkg-query -W -f '${Version}' "postgresql-${package##*-}" 2>/dev/null) &&
			[[ $(apt-cache madison "$package" | tr -d ' ') == *"|$version|"* ]]; then
			package+="=$version"
		fi
		echo "$package"
	done
}

# Print the ID of a process that runs the server of this package.
#
# In a container even root may be unable to read another user's /proc/PID/exe.  The command
# line is used then, and a postmaster that was started without a full path counts as a match.
server_pid() {	# package
	local binary
	binary=$(dpkg-query -L "$1" | grep '/bin/postgres$') || die "could not find the server program of $1"
	# shellcheck disable=SC2016 # expanded by the inner shell
	as_root bash -c '
		for process in /proc/[0-9]*; do
			{ IFS= read -r -d "" program <"$process/cmdline"; } 2>/dev/null || continue
			[[ $program == *postgres* || $program == *postmaster ]] || continue
			if exe=$(readlink "$process/exe"); then
				program=$exe
			elif ! grep -qs . "$process/cmdline"; then
				continue	# it has just exited
			fi
			case ${program% (deleted)} in
			"$1" | "${1%/*}/postmaster") ;;
			/* | postgres:*) continue ;;
			esac
			echo "${process#/proc/}"
			break
		done' bash "$binary"
}

check_plan() {	# output of the simulation, packages
	local server pid
	while read -r server; do
		pid=$(server_pid "$server") || exit 1
		[ -z "$pid" ] || die "cannot install ${*:2}: apt would upgrade $server, which is running (PID $pid)
      Upgrade $server yourself when a restart is acceptable, or stop it, and then run make again.
      You can also build a package on another machine with \"make deb\"."
		say "$server is not running and has to be upgraded too; it will not be started"
	done < <(sed -nE 's/^Inst (postgresql-[0-9.]+)(:[a-z0-9]+)? \[.*/\1/p' <<<"$1")
	if grep -qE '^Inst postgresql-[0-9]+ \(' <<<"$1"; then
		say "the server's package creates a cluster \"main\", which is not started now but will be at boot"
	fi
}

try_install() {	# packages
	local packages plan
	mapfile -t packages < <(pin_headers "$@")
	plan=$(LC_ALL=C apt-get "${options[@]}" -s install "${packages[@]}") || { echo "$plan" >&2; return 1; }
	check_plan "$plan" "$@"
	as_root env DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1 apt-get "${options[@]}" \
		-o "DPkg::Path=$guard:/usr/sbin:/usr/bin:/sbin:/bin" install "${packages[@]}"
}

install_packages() {
	local program
	say "installing $*"
	say "no PostgreSQL server will be started, stopped or restarted"
	require_root
	guard=$(mktemp -d "$PWD/build/guard.XXXXXX")
	trap 'rm -rf "$guard"' EXIT
	for program in invoke-rc.d deb-systemd-invoke; do
		install -m 755 scripts/service_guard.sh "$guard/$program"
	done
	chmod 755 "$guard"
	# A colon in the path, or NFS with root_squash, would silently disable the guard.
	as_root env PATH="$guard" /bin/sh -c 'command -v invoke-rc.d' >/dev/null ||
		die "root cannot run programs from \"$guard\"; move the source tree to a local directory"
	try_install "$@" || { update_lists && try_install "$@"; }
}

case ${1:-} in
lists)
	# shellcheck disable=SC2016 # a field of apt-get
	[ -n "$(apt-get indextargets --format '$(FILENAME)' 'Created-By: Packages')" ] || update_lists
	;;
install) install_packages "${@:2}" ;;
*) die "usage: apt.sh lists | install PACKAGE..." ;;
esac
