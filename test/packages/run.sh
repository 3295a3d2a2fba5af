#!/usr/bin/env bash
#
# run.sh [SUITE...]
#	Installs QuantaDB on a bare Debian in each way that the manual offers, and runs a cluster of three
#	such machines under systemd.  Needs root, version 2 of cgroups and a mirror (DEBIAN_MIRROR).
#
# WAYS selects among apt, upgrade, clone, dist, backups, ansible and adoption.  clone and dist install
# the last commit, backups follows the manual's pages about them, and the last two run the Ansible role.
# Only the preparation of a machine has the network, so it downloads the packages that apt installs later.
# With REUSE=1, the packages and machines of an earlier run are not built again.
#
set -euo pipefail
cd "$(dirname "$0")/../.."
[ "$(id -u)" = 0 ] || { echo "packages: must be run as root" >&2; exit 1; }
[ $# -gt 0 ] || set -- bookworm trixie
ways=${WAYS:-apt upgrade clone dist backups ansible adoption}
state=$PWD/build/packages
roots=$(realpath -m "${DEBIAN_ROOTS:-build/debian}")
mirror=${DEBIAN_MIRROR:-http://deb.debian.org/debian}
unset PG_CONFIG MAKEFLAGS MFLAGS MAKELEVEL TMPDIR
export DEBIAN_FRONTEND=noninteractive LC_ALL=C.UTF-8
umask 022

# Packages apply their sysctl files, and the kernel is that of the host.
prepare() {	# root; the commands are on standard input
	printf '#!/bin/sh\nexit 101\n' | install -m 755 /dev/stdin "$1/usr/sbin/policy-rc.d"
	# shellcheck disable=SC2016 # expanded inside
	unshare --mount --pid --fork --kill-child bash -ec '
		mount -t proc proc "$1/proc"
		mount -o bind,ro "$1/proc/sys" "$1/proc/sys"
		mount --rbind /dev "$1/dev"
		exec chroot "$1" sh -ec "$2"' prepare "$1" "$(cat)" >&2 </dev/null
	rm "$1/usr/sbin/policy-rc.d"
}

create_key() {
	local -x GNUPGHOME
	GNUPGHOME=$(mktemp -d)
	gpg --batch --passphrase '' --quick-generate-key 'QuantaDB test' ed25519
	gpg --export-secret-keys >"$state/key"
	gpgconf --kill gpg-agent
	rm -rf "$GNUPGHOME"
}

build_repository() {	# suite
	local old=$roots/$1/src/build/0.5.0
	[[ -n ${REUSE:-} && -d $state/repo/pool/$1 ]] || make -s repo KEY="$state/key" REPO="$state/repo" SUITES="$1"
	[[ $ways =~ upgrade|ansible ]] || return 0
	if ! compgen -G "$old/build/deb/*.deb" >/dev/null; then
		mkdir -p "$old/build"
		git archive d12b2811 | tar -x -C "$old"
		cp -r "$old"/../deps* "$old/build"
		DEBIAN_LEVEL=deb test/scripts/in_debian.sh "$1" \
			env DEB_CFLAGS_APPEND=-O0 DEB_CPPFLAGS_STRIP=-D_FORTIFY_SOURCE=2 make -s -C build/0.5.0 deb
	fi
	cp "$old"/build/deb/postgresql-*-quantadb_*.deb "$state/repo/pool/$1"
	make -s repo KEY="$state/key" REPO="$state/repo" SUITES=
}

create_bare() {	# suite
	local new=$state/$1.part conf
	rm -rf "$new"
	unshare --mount debootstrap --variant=minbase "$1" "$new" "$mirror" /usr/share/debootstrap/scripts/sid
	for conf in /etc/apt/apt.conf.d/*proxy*; do
		[ ! -e "$conf" ] || cp "$conf" "$new/etc/apt/apt.conf.d/"
	done
	printf 'APT::Install-Recommends "false";\nAPT::Sandbox::User "root";\n' >"$new/etc/apt/apt.conf.d/99quantadb"
	echo force-unsafe-io >"$new/etc/dpkg/dpkg.cfg.d/unsafe-io"
	prepare "$new" <<-'END'
		apt-get -q update
		apt-get -qy install systemd-sysv
		apt-cache depends postgresql | sed -nE 's/^ *Depends: postgresql-([0-9]+)$/\1/p' >/srv/major
	END
	mv "$new" "$state/$1"
}

add_repository() {	# root, suite
	cp -r "$state/repo" "$1/srv/repo"
	prepare "$1" <<-END
		install -D -m 644 /srv/repo/quantadb.gpg /etc/apt/keyrings/quantadb.gpg
		echo 'deb [signed-by=/etc/apt/keyrings/quantadb.gpg] file:/srv/repo $2 main' >/etc/apt/sources.list.d/quantadb.list
		apt-get -q --error-on=any update
		apt-get -qy upgrade
		apt-get -qy --download-only install postgresql-\$(cat /srv/major)-quantadb curl jq pgbackrest
	END
}

# The role runs "apt-get update", so a directory takes the place of the mirror.  The machines get only sshd
# and sudo.
add_ansible() {	# root, suite
	local controller=$1.controller
	prepare "$1" <<<"useradd -m -s /bin/bash -p '*' deployer"
	cp -a "$1" "$controller"
	prepare "$controller" <<-'END'
		apt-get -q --error-on=any update
		apt-get -qy install ansible-core openssh-client openssl etcd-server postgresql-client
		systemctl disable etcd
		runuser -u deployer -- ssh-keygen -q -t ed25519 -N '' -f /home/deployer/.ssh/id_ed25519
	END
	install -D -m 644 "$controller/home/deployer/.ssh/id_ed25519.pub" "$1/home/deployer/.ssh/authorized_keys"
	add_repository "$1" "$2"
	prepare "$1" <<-'END'
		apt-get -qy install openssh-server sudo
		echo 'deployer ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/test
		echo 'UsePAM no' >/etc/ssh/sshd_config.d/test.conf
		apt-get -qy --download-only install python3-apt keepalived iproute2 perl locales patroni python3-etcd \
			"postgresql-$(cat /srv/major)-cron"
		mkdir /srv/debian
		mv /var/cache/apt/archives/*.deb /srv/debian
		rm /etc/apt/sources.list.d/quantadb.list /etc/apt/keyrings/quantadb.gpg
		echo 'deb [trusted=yes] file:/srv/debian ./' >/etc/apt/sources.list
	END
	(cd "$1/srv/debian" && apt-ftparchive packages . >Packages)
	prepare "$1" <<<'apt-get -q update'
}

install_source() {	# root, commands that leave the source in the current directory
	prepare "$1" <<-END
		apt-get -qy install make git unzip
		cd /srv
		$2
		make -j$(nproc) COPT=-g0
		make install
		install -D -m 644 "\$(pg_config --sharedir)/quantadb/systemd/quantadb.conf" \\
			/etc/systemd/system/postgresql@.service.d/quantadb.conf
	END
}

try_way() {	# suite, way
	local machines=$state/$1.machines kind=$2
	local root=$machines/$1-$2
	rm -rf "$machines"
	mkdir "$machines"
	if [[ $2 =~ ansible|adoption ]]; then
		root=$state/$1-ansible
		[[ -n ${REUSE:-} && -e $root/srv/debian/Packages ]] ||
			{ rm -rf "$root"{,.controller}; cp -a "$state/$1" "$root"; add_ansible "$root" "$1"; }
	else
		cp -a "$state/$1" "$root"
	fi
	case $2 in
	apt | upgrade | backups) add_repository "$root" "$1" ;;
	ansible | adoption) cp -r "$state/repo" "$root/srv" ;;
	clone)
		git clone -q --bare --no-hardlinks . "$root/srv/origin.git"
		install_source "$root" 'git clone -q file:///srv/origin.git quantadb && cd quantadb'
		kind=source
		;;
	dist)
		cp "$(scripts/dist.sh | sed 's/^built: //')" "$root/srv/source.zip"
		install_source "$root" 'unzip -q source.zip && cd quantadb-*'
		kind=source
		;;
	*) echo "packages: unrecognized way \"$2\"" >&2; exit 2 ;;
	esac
	if [[ $2 =~ backups|ansible|adoption ]]; then
		unshare --net --mount bash "test/packages/$2.sh" "$root" "$machines"
	else
		unshare --net --mount bash test/packages/cluster.sh "$root" "$machines" "$kind"
	fi
	rm -rf "$machines"
}

scripts/deps.sh debootstrap gpg gpg-agent apt-utils iproute2 procps jq >&2
mkdir -p "$state"
[ -s "$state/key" ] || create_key >&2
for suite in "$@"; do
	[[ ! $ways =~ apt|upgrade|backups|ansible|adoption ]] || build_repository "$suite" >&2
	[ -d "$state/$suite" ] || create_bare "$suite" >&2
	for way in $ways; do try_way "$suite" "$way"; done
done
