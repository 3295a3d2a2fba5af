# shellcheck shell=bash
#
# common.sh
#	Functions shared by the scripts that find, install and build dependencies.
#
say() { printf 'deps: %s\n' "$*"; }
die() { say "$*" >&2; exit 1; }
have() { command -v "$1" >/dev/null; }
have_apt() { have apt-get && have dpkg-query; }
