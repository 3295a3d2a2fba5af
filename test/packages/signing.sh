#!/usr/bin/env bash
#
# signing.sh
#	Tests how scripts/repo.sh indexes and signs, with empty packages and a private apt.  Prints TAP lines.
#
# shellcheck disable=SC2317,SC2329 # the checks are called through check()
set -uo pipefail
cd "$(dirname "$0")/../.." || exit 1
T=$(mktemp -d) || exit 1
export GNUPGHOME=$T/gnupg REPO="$T/the repo" SUITES=
trap 'gpgconf --kill gpg-agent; rm -rf "$T"' EXIT
failed=0

check() {	# function, description
	local status
	(set -eE; trap 'echo "failed: $BASH_COMMAND"' ERR; "$1") >"$T/log" 2>&1
	status=$?
	if [ $status = 0 ]; then
		echo "ok - repo: $2"
	else
		echo "not ok - repo: $2"
		sed 's/^/#   /' "$T/log"
		failed=1
	fi
}

fails_with() {	# pattern, command...
	if "${@:2}" >"$T/out" 2>&1; then return 1; fi
	cat "$T/out"
	grep -qE -- "$1" "$T/out"
}

add_package() {	# suite, version
	install -d "$T/package/DEBIAN"
	mkdir -p "$REPO/pool/$1"
	printf 'Package: sample\nVersion: %s\nArchitecture: %s\nMaintainer: none\nDescription: none\n' \
		"$2" "$(dpkg --print-architecture)" >"$T/package/DEBIAN/control"
	dpkg-deb --build "$T/package" "$REPO/pool/$1"
}

private_apt() {	# program, arguments...
	(cd "$T/apt" && APT_CONFIG=$T/apt/conf "$@")
}

update() {	# suite, keyring
	rm -rf "$T/apt"
	mkdir -p "$T"/apt/{etc/apt/{apt.conf,preferences,sources.list}.d,var/lib/apt/lists/partial,var/cache/apt}
	printf 'Dir "%s";\nDir::State::status "/dev/null";\nAPT::Sandbox::User "%s";\n' "$T/apt" "$(id -un)" >"$T/apt/conf"
	cp "$2" "$T/apt/key.gpg"
	echo "deb [signed-by=$T/apt/key.gpg] file:${REPO// /%20} $1 main" >"$T/apt/etc/apt/sources.list"
	private_apt apt-get --error-on=any update
}

versions() { private_apt apt-cache madison sample | awk '{ print $3 }' | xargs; }

key_in_file() {
	gpg --armor --export-secret-keys first >"$T/first.asc"
	GNUPGHOME=$T/unused KEY=$T/first.asc scripts/repo.sh
	[ ! -e "$T/unused" ]
	update bookworm "$REPO/quantadb.gpg"
	[ "$(versions)" = '2 1' ]
	private_apt apt-get download sample
	update trixie "$REPO/quantadb.gpg"
	[ "$(versions)" = 3 ]
}

key_in_keyring() {
	gpg --export first >"$T/first.gpg"
	KEY=second scripts/repo.sh
	update bookworm "$REPO/quantadb.gpg"
	fails_with 'not signed' update bookworm "$T/first.gpg"
}

changed_package() {
	KEY=first scripts/repo.sh
	update trixie "$REPO/quantadb.gpg"
	echo >>"$(find "$REPO/pool/trixie" -name '*.deb')"
	fails_with 'Hash Sum mismatch|unexpected size' private_apt apt-get download sample
}

bad_input() {
	local before
	before=$(find "$REPO" -type f -exec cksum {} +)
	gpg --export first >"$T/public"
	gpg --export-secret-keys >"$T/both"
	fails_with 'specify the signing key' env KEY= scripts/repo.sh
	fails_with 'could not read a key' env KEY=README.md scripts/repo.sh
	for key in "$T/public" "$T/both" "$T/missing"; do
		fails_with 'exactly one secret key' env KEY="$key" scripts/repo.sh
	done
	fails_with 'not the code name' env KEY=first SUITES=12 scripts/repo.sh
	fails_with 'has no packages' env KEY=first REPO="$T/empty" scripts/repo.sh
	[ "$(find "$REPO" -type f -exec cksum {} +)" = "$before" ]
}

set_up() {
	mkdir -m 700 "$GNUPGHOME"
	for name in first second; do gpg --batch --passphrase '' --quick-generate-key "$name" ed25519; done
	add_package bookworm 1
	add_package bookworm 2
	add_package trixie 3
}

check set_up 'keys and packages can be created'
check key_in_file 'with a key in a file, apt accepts each release and sees all its versions'
check key_in_keyring 'after signing with another key, apt rejects the first'
check changed_package 'apt rejects a package that has been changed'
check bad_input 'a missing, public or ambiguous key is refused, and changes nothing'
exit $failed
