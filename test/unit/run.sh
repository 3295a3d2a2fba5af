#!/usr/bin/env bash
#
# run.sh
#	Builds the unit tests with sanitizers and runs them: each test_NAME.c of this folder.
#
#	ONLY='raft quorum'	the programs of these names, and of the others the tests that have
#						such a word in their name
#
set -euo pipefail
cd "$(dirname "$0")/../.."
[ -f build/deps.mk ] && RAFT_CFLAGS=${RAFT_CFLAGS:-$(sed -n 's/^RAFT_CFLAGS = //p' build/deps.mk)}
[ -f build/deps.mk ] && RAFT_LIBS=${RAFT_LIBS:-$(sed -n 's/^RAFT_LIBS = //p' build/deps.mk)}
pg_config=$(scripts/pg_config.sh)
out=$PWD/build/unit
flags=(-g -O1 -Wall -Wextra -Werror -Wno-unused-parameter -Wno-sign-compare -Wno-missing-field-initializers
	-fsanitize=address -fsanitize=undefined -fno-sanitize-recover=all "-I$PWD/src")
status=0
ran=0

# What all of them test or use, built once.
build_core() {
	rm -rf "$out"
	mkdir -p "$out/core"
	(cd "$out/core" && ${CC:-cc} -std=c2x "${flags[@]}" -c ../../../src/core/*/*.c && ar rcs ../core.a ./*.o)
}

build() {	# name, more sources and flags, --, libraries
	local name=$1 sources=()
	shift
	while [ $# -gt 0 ] && [ "$1" != -- ]; do
		sources+=("$1")
		shift
	done
	${CC:-cc} -std=gnu2x "${flags[@]}" -o "$out/test_$name" "test/unit/test_$name.c" \
		"${sources[@]}" "$out/core.a" "${@:2}"
}

build_test() {
	case $1 in
	wal) build wal src/wal/compress.c src/wal/messages.c -- -llz4 -lzstd ;;
	body)	# PostgreSQL's JSON parser as programs that are no servers get it, by the names in its library
		${CC:-cc} -std=gnu2x -g -O1 -fsanitize=address,undefined -fno-sanitize-recover=all \
			-Isrc -DFRONTEND -DUSE_PRIVATE_ENCODING_FUNCS \
			-I"$("$pg_config" --includedir-server)" -c src/http/body.c -o "$out/body.o"
		build body "$out/body.o" -- -L"$("$pg_config" --pkglibdir)" -lpgcommon -lpgport
		;;
	callers) build callers -DQDB_RULE_SWITCHES src/core/link/callers.c ;;
	commands) build commands -isystem "$("$pg_config" --includedir-server)" src/base/statement/commands.c ;;
	founding) build founding -DQDB_RULE_SWITCHES src/core/bootstrap/founding.c ;;
	operator_faults) build operator_faults -DQDB_RULE_SWITCHES src/core/operator/{next_step,safeguards}.c ;;
	overlap) build overlap -DQDB_RULE_SWITCHES src/core/state/overlap.c ;;
	repair) build repair -DQDB_RULE_SWITCHES src/core/{bootstrap/voter_plan,election/replace}.c ;;
	restart) build restart -DQDB_RULE_SWITCHES src/core/config/restart.c ;;
	row_version) build row_version -DQDB_RULE_SWITCHES src/core/multimaster/row_version.c ;;
	slot_list)
		build slot_list -isystem "$("$pg_config" --includedir-server)" src/slots/list_codec.c \
			-- -L"$("$pg_config" --pkglibdir)" -lpgcommon -lpgport
		;;
	succession) build succession -DQDB_RULE_SWITCHES src/core/region/succession.c ;;
	raft)
		# shellcheck disable=SC2086
		build raft ${RAFT_CFLAGS:-} src/raft/*.c -Wl,--wrap=clock_gettime -- ${RAFT_LIBS:--lraft}
		;;
	storage)	# with the calls that write and sync wrapped
		build storage src/raft/storage*.c src/raft/disk.c \
			-Wl,--wrap=pwrite,--wrap=fsync,--wrap=fdatasync,--wrap=renameat
		;;
	*) build "$1" ;;
	esac
}

run_test() {	# name, words of tests
	local arguments=() leaks=1
	build_test "$1"
	ran=$((ran + 1))
	case $1 in
	body) leaks=0 ;;	# the server's parser frees nothing
	slot_list) leaks=0 ;;	# the decoder leaves that to a memory context
	raft | storage)	# write files
		rm -rf "$out/data"
		mkdir "$out/data"
		arguments=("$out/data")
		;;
	esac
	ONLY=$2 ASAN_OPTIONS=detect_leaks=$leaks "$out/test_$1" "${arguments[@]}" || status=1
}

build_core
for file in test/unit/test_*.c; do
	name=$(basename "$file" .c)
	name=${name#test_}
	if [ -z "${ONLY:-}" ] || [[ " $ONLY " == *" $name "* ]]; then
		run_test "$name" ''
	elif grep -qE "(TEST\(|\{\")[a-z0-9_]*(${ONLY// /|})" "$file"; then
		run_test "$name" "$ONLY"
	fi
done
if [ "$ran" = 0 ]; then
	echo "not ok - no unit test is called \"$ONLY\"; there are $(cd test/unit && echo test_*.c)"
	exit 1
fi
exit $status
