#!/usr/bin/env bash
#
# deps.sh cluster|applications|test|long|peers|deb|server|debootstrap
#	Installs the Debian packages that a group of tests needs, in addition to those of the build.
#
#	cluster	what every cluster test needs; enough for make test
#	applications	also Django, SQLAlchemy and Rails
#	test	also the linters, the model checker, a browser, proxies and drivers
#	long	also what make check-long needs
#	peers	the systems that make bench ONLY=peers compares with QuantaDB
#	deb		what builds and tests the Debian package
#	server	what builds PostgreSQL itself (check_server.sh)
#	debootstrap	what installs another release of Debian (in_debian.sh)
#
set -euo pipefail
cd "$(dirname "$0")/../.."

packages=(git curl jq perl procps util-linux util-linux-extra mount libipc-run-perl libdbd-pg-perl iproute2 iptables openssl pgbackrest)
packages+=(python3-jsonschema python3-yaml)
applications=(python3-django python3-sqlalchemy python3-psycopg2 ruby-activerecord ruby-railties ruby-pg)

# Debian has no server for the S3 protocol.  Without one, t/008 backs up to a directory.
add_object_store() {
	if [ ! -x build/seaweedfs/bin/weed ] && command -v micromamba >/dev/null; then
		micromamba create -q -y -p "$PWD/build/seaweedfs" -c conda-forge seaweedfs
	fi
}

# Microsoft publishes its emulator of Azure Storage only on npm.  Without it, t/452 is skipped.
add_azure_store() {
	if [ ! -d build/azurite/node_modules/azurite ] && command -v npm >/dev/null; then
		npm install --prefix build/azurite --ignore-scripts --no-audit --no-fund azurite@3.35.0
	fi
}

add_test_tools() {
	local clang checker
	add_object_store
	command -v apt-cache >/dev/null || return 0
	scripts/apt.sh lists
	packages+=(haproxy prometheus strace chromium chromium-driver pgbouncer spin cppcheck shellcheck libperl-critic-perl
		pyflakes3 ansible-lint python3-psycopg python3-psycopg-pool default-jre-headless libpostgresql-jdbc-java
		"${applications[@]}" fscrypt e2fsprogs libyaml-libyaml-perl zsh groff-base mkdocs mkdocs-material
		patroni python3-etcd etcd-server libjansson-dev libyaml-dev gpg gpg-agent apt-utils keepalived)
	# Unlike openssh-server, dropbear-bin sets up no service and no user.
	packages+=(ansible-core python3-apt openssh-client openssh-sftp-server dropbear-bin sudo ssl-cert)
	# Its certutil makes Chromium trust a CA.
	packages+=(libnss3-tools)
	# These have the version in their name, or come with the server from 17 on.
	clang=$(apt-cache depends clang | sed -nE 's/^ *Depends: clang-([0-9]+)$/\1/p')
	packages+=("clang-$clang" "libclang-rt-$clang-dev")
	[ -z "$(apt-cache madison pg-bsd-indent 2>/dev/null)" ] || packages+=(pg-bsd-indent)
	# The package for any other version would install another server.
	checker=$("$(scripts/pg_config.sh)" --bindir 2>/dev/null |
		sed -nE 's|^/usr/lib/postgresql/([0-9]+)/bin$|postgresql-\1-plpgsql-check|p') || checker=
	[ -z "$checker" ] || [ -z "$(apt-cache madison "$checker" 2>/dev/null)" ] || packages+=("$checker")
}


case ${1:-} in
cluster) ;;
applications) packages+=("${applications[@]}") ;;
test) add_test_tools ;;
long)
	add_test_tools
	add_azure_store
	# Debian has output plugins only for the release's own server.
	mapfile -t plugins < <(apt-cache pkgnames postgresql- | grep -E -- '^postgresql-[0-9]+-wal2json$')
	packages+=(valgrind barman mmdebstrap xfsprogs "${plugins[@]}")
	;;
peers)
	# The name of the monitor's package has the server's version, so the server comes first.
	scripts/deps.sh
	major=$("$(scripts/pg_config.sh)" --version | sed -E 's/^PostgreSQL ([0-9]+).*/\1/')
	packages+=(patroni python3-etcd etcd-server pg-auto-failover-cli "postgresql-$major-auto-failover")
	;;
deb) packages+=(build-essential debhelper fakeroot postgresql-server-dev-all) ;;
server) packages+=(zlib1g-dev tar bison flex) ;;
debootstrap) packages+=(debootstrap) ;;
*) echo "usage: deps.sh cluster|applications|test|long|peers|deb|server|debootstrap" >&2; exit 2 ;;
esac
exec scripts/deps.sh "${packages[@]}"
