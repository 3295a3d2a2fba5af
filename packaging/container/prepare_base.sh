#!/usr/bin/env bash
#
# prepare_base.sh
#	Run by the Containerfile.  Adds the packages, user, locale and directories that the base lacks.
#
set -euo pipefail
cd "$(dirname "$0")"

install_packages() {
	local package missing=()
	while read -r package; do
		[ "$(dpkg-query -W -f '${db:Status-Status}' "$package" 2>/dev/null)" = installed ] || missing+=("$package")
	done < <(cat packages libraries)
	[[ -z ${UPGRADE_TO:-} || -x /usr/lib/postgresql/$UPGRADE_TO/bin/postgres ]] || missing+=("postgresql-$UPGRADE_TO")
	[ ${#missing[@]} != 0 ] || return 0
	apt-get -q update
	DEBIAN_FRONTEND=noninteractive apt-get -q -y --no-install-recommends install "${missing[@]}"
	apt-get clean
	rm -rf /var/lib/apt/lists/*
}

# Volumes of the official image belong to 999:999.  Debian may have given that ID to a system group.
renumber_postgres() {
	local old_uid old_gid
	old_uid=$(id -u postgres) old_gid=$(id -g postgres)
	[ "$old_uid:$old_gid" != 999:999 ] || return 0
	groupmod --non-unique --gid 999 postgres
	usermod --non-unique --uid 999 postgres
	find /etc /run /var -xdev -uid "$old_uid" -exec chown -h 999 {} +
	find /etc /run /var -xdev -gid "$old_gid" -exec chgrp -h 999 {} +
}

[ -x "/usr/lib/postgresql/$PG_MAJOR/bin/postgres" ] || { echo "the base image does not have PostgreSQL $PG_MAJOR" >&2; exit 1; }
install_packages
renumber_postgres
[[ $(locale -a) == *en_US.utf8* ]] || localedef -i en_US -f UTF-8 en_US.UTF-8

# A new volume inherits the owner and mode of its mount point, and any user must be able to write there.
install -d -o 999 -g 999 -m 1777 /var/lib/postgresql /etc/quantadb/secrets
install -d /docker-entrypoint-initdb.d /etc/quantadb/conf.d /etc/quantadb/hba
for program in entrypoint health scale secret backup wait-for-storage create-cluster monitor-token; do
	ln -s "../lib/quantadb/$program.sh" "/usr/local/bin/quantadb-$program"
done
