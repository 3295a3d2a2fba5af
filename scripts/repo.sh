#!/usr/bin/env bash
#
# repo.sh
#	Builds the Debian packages, and adds them to a signed apt repository in a directory.
#
#	KEY		a file with a secret OpenPGP key, or the name of a key in your GnuPG keyring
#	REPO	the directory (build/repo); packages of other versions stay in it
#	SUITES	the Debian releases to build for (bookworm trixie); if empty, the repository is only signed again
#
# Each release is built in its own root file system, which needs root or sudo.  The key is used outside it.
#
set -euo pipefail
cd "$(dirname "$0")/.."
die() { echo "repo: $*" >&2; exit 1; }
as_root() { if [ "$(id -u)" = 0 ]; then "$@"; else sudo "$@"; fi; }

key=${KEY:-}
repo=${REPO:-build/repo}
read -r -a suites <<<"${SUITES-bookworm trixie}"
roots=$(realpath -m "${DEBIAN_ROOTS:-build/debian}")
umask 022

# A key from a file must not enter the user's keyring.
import_key() {
	export GNUPGHOME=$work/gnupg
	mkdir -m 700 "$GNUPGHOME"
	gpg --quiet --import "$key" || die "could not read a key from \"$key\""
}

secret_keys() {	# names...; prints fingerprints
	gpg --list-secret-keys --with-colons -- "$@" | awk -F : '$1 == "sec" { primary = 1 } $1 == "fpr" && primary { print $10; primary = 0 }'
}

sign() { gpg --quiet --yes --local-user "$fingerprint" --digest-algo SHA512 "$@"; }

build_packages() {	# suite
	as_root env DEBIAN_LEVEL=deb DEBIAN_ROOTS="$roots" ${DEBIAN_MIRROR:+"DEBIAN_MIRROR=$DEBIAN_MIRROR"} \
		test/scripts/in_debian.sh "$1" make -s deb
	mkdir -p "$repo/pool/$1"
	cp "$roots/$1"/src/build/deb/*.deb "$repo/pool/$1"
}

# The index is replaced only when its signatures exist.
index_suite() {	# suite
	local index=$work/$1 field=APT::FTPArchive::Release architectures architecture
	architectures=$(find "$repo/pool/$1" -name '*.deb' -exec dpkg-deb -f {} Architecture \; | sort -u | xargs)
	[ -n "$architectures" ] || die "\"$repo/pool/$1\" has no packages"
	for architecture in $architectures; do
		mkdir -p "$index/main/binary-$architecture"
		(cd "$repo" && apt-ftparchive --arch "$architecture" packages "pool/$1") >"$index/main/binary-$architecture/Packages"
	done
	apt-ftparchive -o "$field::Origin=QuantaDB" -o "$field::Label=QuantaDB" -o "$field::Components=main" \
		-o "$field::Codename=$1" -o "$field::Architectures=$architectures" \
		release "$index" >"$work/Release"
	sign --clearsign --output "$index/InRelease" "$work/Release"
	mkdir -p "$repo/dists"
	rm -rf "${repo:?}/dists/$1"
	mv "$index" "$repo/dists/$1"
}

clean_up() {
	[ ! -d "$work/gnupg" ] || gpgconf --kill gpg-agent
	rm -rf "$work"
}

[ -n "$key" ] || die "specify the signing key with KEY=FILE or KEY=FINGERPRINT; \"gpg --quick-generate-key\" creates one"
for suite in "${suites[@]}"; do
	[[ $suite =~ ^[a-z]+$ ]] || die "\"$suite\" is not the code name of a Debian release, such as trixie"
done
{ command -v gpg-agent && command -v gpg && command -v apt-ftparchive; } >/dev/null || scripts/deps.sh gpg gpg-agent apt-utils
work=$(mktemp -d)
trap clean_up EXIT

names=("$key")
if [ -f "$key" ]; then
	import_key
	names=()
fi
fingerprint=$(secret_keys "${names[@]}") || true
[ "$(wc -w <<<"$fingerprint")" = 1 ] ||
	die "\"$key\" must have exactly one secret key; \"gpg --export-secret-keys FINGERPRINT\" exports one"
sign --clearsign --output /dev/null </dev/null || die "could not sign with key $fingerprint"

for suite in "${suites[@]}"; do build_packages "$suite"; done
[ -d "$repo/pool" ] || die "\"$repo\" has no packages; name the releases to build for in SUITES"
for pool in "$repo"/pool/*/; do index_suite "$(basename "$pool")"; done
gpg --export "$fingerprint" >"$repo/quantadb.gpg"
echo "built: $repo, signed with key $fingerprint"
