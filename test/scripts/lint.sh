#!/usr/bin/env bash
#
# lint.sh
#	Runs the linters on new files: cppcheck for C, shellcheck for shell, perlcritic for Perl,
#	pyflakes for Python, ansible-lint for the role, and the compiler's warnings for Java and Ruby.  Also
#	limits the width of C, Perl, shell and SQL, and refuses "PERFORM a(), b()".  plpgsql_check needs a
#	server, so a cluster test runs it.
#
#	ONLY='src/wal/stream.c'	these files, whether they are exempt or not
#
# test/scripts/lint-exempt lists files whose warnings predate this check.  Never add to it, and
# remove a file from it once you have fixed its warnings.  Prints TAP-like lines.
#
set -uo pipefail
cd "$(dirname "$0")/../.." || exit 1
failed=0

result() {	# name, complaints
	if [ -z "$2" ]; then
		echo "ok - lint: $1"
	else
		echo "not ok - lint: $1"
		printf '%s\n' "$2" | sed 's/^/#   /'
		failed=1
	fi
}

chosen() {	# find's arguments
	if [ -n "${ONLY:-}" ]; then
		# shellcheck disable=SC2086
		find $ONLY -type f "$@"
	else
		find src sql test scripts packaging .ci -type f "$@" | grep -vxFf test/scripts/lint-exempt
	fi | sort
}

mapfile -t c < <(chosen -name '*.c')
mapfile -t headers < <(chosen -name '*.h')
mapfile -t shell < <(chosen \( -name '*.sh' -o -name '*.bash' -o -path '.ci/*' \))
mapfile -t perl < <(chosen \( -name '*.pl' -o -name '*.pm' -o -name '*.t' \))
mapfile -t sql < <(chosen -name '*.sql' ! -path '*/released/*')
mapfile -t python < <(chosen -name '*.py')
mapfile -t ruby < <(chosen -name '*.rb')
mapfile -t ansible < <(chosen -path '*packaging/ansible/*' -name '*.yml')
mapfile -t java < <(chosen -name '*.java')

# Define the server's macros here, because parsing its headers would take too long.  cppcheck does not
# know that ereport(ERROR) never returns, so a NULL check before it means nothing.
macros=(-DPG_VERSION_NUM=150018 '-DUINT64_FORMAT="%lu"' '-DINT64_FORMAT="%ld"'
	'-DLSN_FORMAT_ARGS(lsn)=(unsigned)((lsn)>>32),(unsigned)(lsn)'
	'-DXL_ROUTINE(...)=(&(XLogReaderRoutine){__VA_ARGS__})')
[ ${#c[@]} = 0 ] || result "cppcheck of ${#c[@]} files" \
	"$(cppcheck --quiet -j2 --enable=warning,portability --inline-suppr --suppress=missingInclude \
		--suppress=nullPointerRedundantCheck --suppress=normalCheckLevelMaxBranches \
		--suppress='nullPointerOutOfMemory:test/*' --std=c11 -Isrc \
		--template='{file}:{line}: {message} [{id}]' "${macros[@]}" "${c[@]}" 2>&1)"
limited=("${c[@]}" "${headers[@]}" "${perl[@]}" "${shell[@]}" "${sql[@]}")
[ ${#limited[@]} = 0 ] || result "width of ${#limited[@]} files" \
	"$(perl test/scripts/long_lines.pl "${limited[@]}" 2>&1)"
[ ${#sql[@]} = 0 ] || result "PERFORM in ${#sql[@]} files" "$(perl test/scripts/chained_calls.pl "${sql[@]}" 2>&1)"
[ ${#shell[@]} = 0 ] || result "shellcheck of ${#shell[@]} files" "$(shellcheck -f gcc "${shell[@]}" 2>&1)"
[ ${#perl[@]} = 0 ] || result "perlcritic of ${#perl[@]} files" \
	"$(perlcritic --gentle --quiet --verbose '%f:%l: %m\n' "${perl[@]}" 2>&1)"
[ ${#python[@]} = 0 ] || result "pyflakes of ${#python[@]} files" "$(pyflakes3 "${python[@]}" 2>&1)"
[ ${#ruby[@]} = 0 ] || result "ruby -wc of ${#ruby[@]} files" \
	"$(for file in "${ruby[@]}"; do ruby -wc "$file" 2>&1 >/dev/null; done)"
[ ${#ansible[@]} = 0 ] || result "ansible-lint of the role" \
	"$(said=$(cd packaging/ansible && LC_ALL=C.UTF-8 \
		ansible-lint --offline --strict --nocolor -p site.yml 2>&1 </dev/null) || echo "${said:-failed}")"
[ ${#java[@]} = 0 ] || result "javac of ${#java[@]} files" \
	"$(said=$(java -m jdk.compiler/com.sun.tools.javac.Main -Xlint:all,-path,-classfile -Werror -cp /usr/share/java/postgresql.jar \
		-d build/java "${java[@]}" 2>&1) || echo "$said")"
result "all exempt files exist" \
	"$(while read -r file; do [ -f "$file" ] || echo "test/scripts/lint-exempt: file $file does not exist"; done <test/scripts/lint-exempt)"
exit $failed
