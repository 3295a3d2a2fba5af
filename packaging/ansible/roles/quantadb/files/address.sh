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

# Prints the routes without a gateway that lead to an address, the most specific first.
routes() { ip -4 route show match "$1" scope link | sort -s -t / -k 2,2nr; }

address=${3#*=} peers=$2
interface=$(routes "$address" | sed -nE '1s/.* dev ([^ ]+).*/\1/p')
for parameter in "${@:4}"; do
	case $parameter in
	INTERFACE=*) interface=${parameter#*=} ;;
	PEERS=*) peers=${parameter#*=} ;;
	esac
done
[ -n "$interface" ] || die "$address is not in a subnet of this machine."

# keepalived sends its heartbeats only through this interface, and a machine that gets none claims the address.
for peer in ${peers//,/ }; do
	[[ $(routes "$peer") == *" dev $interface "* ]] ||
		die "The peer $peer is not in a subnet of $interface, which is the interface for $address."
done
[ -d "$from" ] || die 'quantadb_address needs QuantaDB 0.5.0 or later.'

work=$(mktemp -d)
trap 'rm -r "$work"' EXIT
install -m 644 "$from"/*.conf "$work"
install -m 755 "$from"/*.pl "$work"
for parameter in "INTERFACE=$interface" "PEERS=$peers" "${@:3}"; do
	name=${parameter%%=*}
	if [[ ! $parameter =~ ^[A-Z_]+=[A-Za-z0-9_.,-]*$ ]] || ! grep -q "^[$]$name=" "$work/keepalived.conf"; then
		die "\"$parameter\" is not a parameter of keepalived.conf with a valid value."
	fi
	sed -i "s/^[$]$name=.*/\$$parameter/" "$work/keepalived.conf"
done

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
