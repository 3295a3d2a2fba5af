#!/usr/bin/env bash
#
# official.sh essential|customize ROOT
#	The hooks of mmdebstrap that make ROOT resemble the official image for PostgreSQL $PG_MAJOR.  Its only
#	source for apt is an archive in ROOT, with the packages in $ARCHIVE.  See node.sh.
#
set -euo pipefail
root=$2

# The user exists before the packages would create it with another ID.
essential() {
	echo 'postgres:x:999:999::/var/lib/postgresql:/bin/bash' >>"$root/etc/passwd"
	echo 'postgres:x:999:' >>"$root/etc/group"
	[ ! -e "$root/etc/shadow" ] || echo 'postgres:!:20000::::::' >>"$root/etc/shadow"
	[ ! -e "$root/etc/gshadow" ] || echo 'postgres:!::' >>"$root/etc/gshadow"
	mkdir -p "$root/etc/postgresql-common"
	echo 'create_main_cluster = false' >"$root/etc/postgresql-common/createcluster.conf"
}

make_archive() {
	local directory=$root/var/local/archive packages
	read -r -a packages <<<"${ARCHIVE//$'\n'/ }"
	mkdir -p "$directory/partial"
	APT_CONFIG=$MMDEBSTRAP_APT_CONFIG apt-get -q -y --download-only -o Dir::Cache::Archives="$directory" install "${packages[@]}"
	(cd "$directory" && dpkg-scanpackages . >Packages)
	rm -f "$root"/etc/apt/sources.list.d/*
	echo 'deb [trusted=yes] file:/var/local/archive ./' >"$root/etc/apt/sources.list"
}

customize() {
	chroot "$root" localedef -i en_US -f UTF-8 en_US.UTF-8
	echo "listen_addresses = '*'" >>"$root/usr/share/postgresql/$PG_MAJOR/postgresql.conf.sample"
	install -d -o 999 -g 999 -m 3777 "$root/run/postgresql"
	install -d -o 999 -g 999 -m 1777 "$root/var/lib/postgresql"
	[ "$PG_MAJOR" -ge 18 ] || install -d -o 999 -g 999 -m 1777 "$root/var/lib/postgresql/data"
	mkdir "$root/docker-entrypoint-initdb.d"
	ln -s /usr/bin/false "$root/usr/local/bin/docker-entrypoint.sh"
	printf '#!/bin/sh\nexit 101\n' | install /dev/stdin "$root/usr/sbin/policy-rc.d"
	make_archive
}

case $1 in
essential) essential ;;
customize) customize ;;
esac
