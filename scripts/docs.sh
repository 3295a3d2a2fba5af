#!/usr/bin/env bash
#
# docs.sh
#	Builds the manual as a site in build/site: make docs.  Any warning is an error.
#
set -euo pipefail
cd "$(dirname "$0")/.."
# shellcheck source=/dev/null
. scripts/common.sh

mkdir -p build
if ! have_apt; then
	have mkdocs || die "install mkdocs 1.4 or later and mkdocs-material"
elif [ "$(dpkg-query -W -f '${Status}\n' mkdocs mkdocs-material 2>/dev/null | grep -c ' installed$')" != 2 ]; then
	scripts/apt.sh lists
	scripts/apt.sh install mkdocs mkdocs-material
fi

PYTHONDONTWRITEBYTECODE=1 mkdocs build
echo "built: build/site/index.html"
echo "The search needs a web server, such as: python3 -m http.server --bind 127.0.0.1 --directory build/site"
