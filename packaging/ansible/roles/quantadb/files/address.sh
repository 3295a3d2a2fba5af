#!/bin/bash
#
# address.sh MAJOR PEER,... ADDRESS=VALUE PARAMETER=VALUE...
#	Installs the files for keepalived that QuantaDB's package has, sets their parameters, and reloads a
#	running keepalived.  Prints a line that begins with "changed: " for each change.
#
set -euo pipefail
export PATH=/usr/sbin:/usr/bin:/sbin:/bin
from=/usr/share/postgresql/$1/quantadb/keepalived to=/etc/keepalived
die() { echo "$*" >&2; exit 1; }

[ -d "$from" ] || die 'quantadb_address needs QuantaDB 0.5.0 or later.'
peers=
for host in ${2//,/ }; do
	peer=$(getent ahostsv4 "$host" | sed -n '1s/ .*//p') || die "$host has no IPv4 address."
	peers+=,$peer
done
interface=$(ip -4 route show match "${3#*=}" scope link | sed -nE '$s/.* dev ([^ ]+).*/\1/p')

work=$(mktemp -d)
trap 'rm -r "$work"' EXIT
install -m 644 "$from"/*.conf "$work"
install -m 755 "$from"/*.pl "$work"
for parameter in "INTERFACE=$interface" "PEERS=${peers#,}" "${@:3}"; do
	name=${parameter%%=*}
	if [[ ! $parameter =~ ^[A-Z_]+=[A-Za-z0-9_.,-]*$ ]] || ! grep -q "^[$]$name=" "$work/keepalived.conf"; then
		die "\"$parameter\" is not a parameter of keepalived.conf with a valid value."
	fi
	sed -i "s/^[$]$name=.*/\$$parameter/" "$work/keepalived.conf"
done
! grep -qx '[$]INTERFACE=' "$work/keepalived.conf" || die "${3#*=} is not in a subnet of this machine."

for file in "$work"/*; do
	! cmp -s "$file" "$to/${file##*/}" || continue
	touch "$to/.reload"	# outlasts an interrupted run
	cp -p "$file" "$to/.new"
	mv "$to/.new" "$to/${file##*/}"
	echo "changed: wrote $to/${file##*/}"
done
keepalived --config-test
if [ -e "$to/.reload" ]; then
	! systemctl -q is-active keepalived || systemctl reload keepalived
	rm "$to/.reload"
fi
