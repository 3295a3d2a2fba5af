#!/usr/bin/env bash
#
# plain_ansible.sh DIRECTORY
#	A short form of ansible.sh on the machines of plain_machine.sh.  Ansible has the example's settings, and
#	logs in over SSH as a user whose sudo asks for a password.  The clients have a network of their own.
#	Prints TAP lines.  Needs new network and mount namespaces.
#
# The software is installed already, so apt gets empty packages, and a script takes the place of systemctl.
#
# shellcheck disable=SC2016 # expanded on the machines
set -euo pipefail
base=/ directory=$1
nodes=(1 2 3)
export PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin LC_ALL=C.UTF-8
unset TMPDIR "${!QUANTADB_@}" "${!ANSIBLE_@}" http_proxy https_proxy HTTPS_PROXY

# shellcheck source=test/packages/machines.sh
. "$(dirname "$0")/machines.sh"
# shellcheck source=test/packages/controller.sh
. "$(dirname "$0")/controller.sh"
controller=1

# The role takes the second version for an upgrade, although the software stays the same.
create_repository() {
	local package=$directory/package repository=$directory/store/repo number
	install -d "$package/DEBIAN" "$repository"
	for number in "$version" "$version+1"; do
		printf '%s\n' "Package: postgresql-$major-quantadb" "Version: $number" 'Architecture: all' \
			'Maintainer: test' 'Description: empty' >"$package/DEBIAN/control"
		dpkg-deb --build "$package" "$repository" >&2
	done
	(cd "$repository" && apt-ftparchive packages . >Packages)
}

prepare() {	# node
	boot "$1"
	ip link add "c$1" type veth peer name eth1 netns "n$1"
	ip link set "c$1" master clients up
	ip -n "n$1" address add "10.1.0.$((10 + $1))/24" dev eth1
	ip -n "n$1" link set eth1 up
	on "$1" bash -es "$major" <<-'END'
		for path in /var/log /var/lib/{dpkg,apt} /var/cache/apt /etc/apt /etc/sudoers.d /home; do
			mount -t tmpfs -o mode=755 tmpfs $path
		done
		install -d -m 1775 -g postgres /var/log/postgresql
		mkdir -p /var/log/apt /var/lib/dpkg/{info,updates} /var/{lib/apt/lists,cache/apt/archives}/partial
		mkdir /etc/apt/{apt.conf,preferences,sources.list}.d
		echo 'deb [trusted=yes] file:/srv/store/repo ./' >/etc/apt/sources.list
		for name in curl jq openssl ssl-cert keepalived iproute2 perl; do
			printf '%s\n' "Package: $name" 'Status: install ok installed' 'Version: 1' 'Architecture: all' \
				'Maintainer: test' 'Description: empty' ''
			touch /var/lib/dpkg/info/$name.list
		done >/var/lib/dpkg/status
		rm -rf /etc/keepalived/*.conf /etc/quantadb /etc/dpkg/dpkg.cfg.d
		pg_ctlcluster "$1" main start
	END
	on "$1" install -D /dev/stdin /run/sbin/systemctl <<-'END'
		#!/bin/sh
		case $* in
		*is-active*) [ -e /run/keepalived.pid ] ;;
		*is-enabled*) echo enabled ;;
		show*) echo LoadState=loaded; echo "ActiveState=$([ -e /run/keepalived.pid ] || echo in)active" ;;
		start*) setsid -f keepalived --dont-fork --log-console </dev/null >/var/log/keepalived.log 2>&1 ;;
		reload*) kill -HUP "$(cat /run/keepalived.pid)" ;;
		*) exit 1 ;;
		esac
	END
	on "$1" sh -es <<-END
		mount -t overlay -o lowerdir=/run/sbin:/usr/sbin overlay /usr/sbin
		useradd -m -s /bin/sh -p '$(openssl passwd -6 hush-sudo)' $login
		echo '$login ALL=(ALL) ALL' >/etc/sudoers.d/test
		install -d -o $login /home/$login/.ssh
		echo '$(cat "$directory/key.pub")' >/home/$login/.ssh/authorized_keys
		mkdir -p /etc/dropbear
		dropbear -R -s -p 10.0.0.$1:22
	END
}

prepare_controller() {
	on 1 install -o "$login" -m 600 /dev/stdin "/home/$login/.ssh/id_ed25519" <"$directory/key"
	copy_example
	block 'openssl req' | control sh -e
	control tee sudo.txt <<<hush-sudo >/dev/null
	set_variables <<-END
		{"vault_secret": "hush-hush-hush-hush-hush", "vault_app_password": "hush", "quantadb_version": "$version",
		 "quantadb_postgresql": $major, "quantadb_repository": "", "quantadb_backup": {},
		 "quantadb_address": "10.1.0.100", "quantadb_client_networks": ["10.1.0.0/24"],
		 "quantadb_address_parameters": {"HEARTBEAT": 2, "FAILED_CHECKS": 10},
		 "quantadb_settings": {"quantadb.heartbeat_interval": "300ms"}}
	END
	playbook_options+=(--become-password-file sudo.txt)
}

holders() { for n in "${nodes[@]}"; do ip -n "n$n" -brief address show to 10.1.0.100; done | wc -l; }

create() {
	refuses 'db1 has no address of its own in the subnet of quantadb_address' -e quantadb_address=10.2.0.100
	passed 'an address outside the subnets is refused'
	control sed -i 's/^  vars:$/&\n    quantadb_create_cluster: true/' inventory.yml
	refuses 'add -e quantadb_create_cluster=true'
	passed 'a permission in the inventory creates no cluster'
	# shellcheck disable=SC2119 # no further options
	creates_cluster
	await 'app|shop' on 2 env PGPASSWORD=hush psql -XAt -h 10.1.0.100 -p 9432 -U app shop \
		-c 'SELECT user, current_catalog'
	passed 'a run over SSH with sudo creates the user and the database'
	expect on ask 2 'SHOW data_checksums'
	expect db2 on 1 bash -c 'sed "s/^/Authorization: Bearer /" /etc/quantadb/monitor_token |
		curl -sfk --noproxy "*" -H @- https://10.0.0.2:8432/cluster/status | jq -r .node'
	passed 'the cluster has checksums, and accepts the monitor token'
	expect 1 holders
	passed 'one machine holds the address on the network of the clients'
}

# The order of the inventory would take this primary first.
upgrade() {
	local n other
	[ "$(status 2 primary)" = db1 ] || on 2 runuser -u postgres -- quantadb switchover db1 >&2
	for n in "${nodes[@]}"; do
		[ -n "$(ip -n "n$n" -brief address show to 10.1.0.100)" ] || other=$n
	done
	ip link set "c$other" nomaster
	await 2 holders
	fails "Several machines hold 10.1.0.100: (db., )?db$other" -e "quantadb_version=$version+1"
	passed 'a run fails if a second machine holds the address'
	expect 'db2 db3 db1' upgrade_order
	passed 'an upgrade takes the primary last'
}

version=$(sed -nE "s/^default_version = '(.*)'/\1/p" quantadb.control)
begin_machines
ip link add clients up type bridge
create_repository
ssh-keygen -q -t ed25519 -N '' -f "$directory/key"
for n in "${nodes[@]}"; do prepare "$n"; done
prepare_controller
create
upgrade
