#!/usr/bin/env bash
#
# web_apps.sh
#	Provides Gitea, Redmine and MediaWiki for tests 770 to 772, and prints their directory.
#
# Debian's packages of Redmine and MediaWiki are only unpacked, because installing them would set up a
# database and a web server.  Their interpreters and libraries are installed.  Debian has no Gitea, so that
# is conda-forge's.  The test of an application that is not available is skipped.
#
# The directory is outside the checkout, which the servers' user may be unable to read, and is kept.
#
set -euo pipefail
cd "$(dirname "$0")/../.."
prefix=${QUANTADB_SERVERS:-/var/tmp/quantadb-servers-$(id -u)}/web_apps
umask 022
mkdir -p "$prefix"

unpack() {	# the application, further packages
	local root=$prefix/$1 file
	[ ! -d "$root" ] || return 0
	rm -rf "$root.part"
	mkdir "$root.part"
	(cd "$root.part" && apt-get -q download "$@")
	for file in "$root.part"/*.deb; do
		dpkg-deb -x "$file" "$root.part"
		rm "$file"
	done
	# Links between the package's own directories are absolute.
	find "$root.part" -type l -lname "/*/$1*" | while read -r file; do
		ln -sfn "$root$(readlink "$file")" "$file"
	done
	mv "$root.part" "$root"
}

# Not every release of Debian has both.
is_packaged() { [[ $(apt-cache madison "$1") == *Packages* ]]; }

if command -v apt-cache >/dev/null; then
	scripts/apt.sh lists
	if is_packaged redmine; then
		mapfile -t libraries < <(LC_ALL=C apt-cache depends redmine | sed -nE 's/^ *Depends: (ruby-.*)/\1/p')
		scripts/deps.sh ruby ruby-pg ruby-webrick "${libraries[@]}"
		unpack redmine
	fi
	if is_packaged mediawiki; then
		scripts/deps.sh php-cli php-pgsql php-intl php-mbstring php-xml
		unpack mediawiki mediawiki-classes
	fi
fi >&2
if [ ! -x "$prefix/gitea/bin/gitea" ] && command -v micromamba >/dev/null; then
	# Its only dependency is git, which all tests need.
	micromamba create -q -y --no-deps -p "$prefix/gitea" -c conda-forge gitea >&2
fi
echo "$prefix"
