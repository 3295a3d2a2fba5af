#!/bin/bash
#
# settle.sh ADDRESS TIMEOUT
#	Waits until this machine or another holds the address for clients, and this one would have claimed it or
#	given it up if it were going to.  Prints "elsewhere" if another machine has answered for it.
#	Running out of time is no error, because the caller counts the holders.
#
set -euo pipefail
export PATH=/usr/sbin:/usr/bin:/sbin:/bin
address=$1 end=$((SECONDS + ($2 < 120 ? $2 : 120)))

# keepalived claims the address after its first check and up to four missed heartbeats.
heartbeat=$(sed -n 's/^[$]HEARTBEAT=//p' /etc/keepalived/keepalived.conf)
calm=$(perl -e 'print int(4 * shift) + 3' "$heartbeat")

# The datagram only makes the kernel ask by ARP, which no firewall for IP drops.
is_held_elsewhere() {
	echo 2>/dev/null >"/dev/udp/$address/9" && [ -n "$(ip neighbour show to "$address" nud reachable)" ]
}

before=unknown
while [ $SECONDS -lt $end ]; do
	held=$(ip -brief address show to "$address")
	[ "$held" = "$before" ] || before=$held since=$SECONDS
	if { [ -n "$held" ] || is_held_elsewhere; } && [ $((SECONDS - since)) -ge "$calm" ]; then
		[ -n "$held" ] || echo elsewhere
		break
	fi
	sleep 0.5
done
