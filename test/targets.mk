# The targets that test, lint and measure; see test/README.md.  Included by the top Makefile.
.PHONY: unit layers lint test test-versions check-long check-assert check-sanitize chaos bench bench-versions indent model sim fuzz

unit:
	@bash test/unit/run.sh

layers: all
	bash test/scripts/check_layers.sh

lint:
	@bash test/scripts/lint.sh

test:
	@MAKE="$(MAKE)" bash test/scripts/run_tests.sh

test-versions:
	@bash test/scripts/test_versions.sh

check-long:
	@chaos=0; [ -n "$(ONLY)" ] || MAKE="$(MAKE)" SCENARIO=all bash test/scripts/chaos.sh || chaos=1; \
		MAKE="$(MAKE)" bash test/scripts/run_tests.sh long && exit $$chaos

check-assert:
	@bash test/scripts/check_server.sh assert

check-sanitize:
	@bash test/scripts/check_server.sh sanitize

chaos:
	@MAKE="$(MAKE)" bash test/scripts/chaos.sh

bench:
	@MAKE="$(MAKE)" bash test/scripts/bench.sh

bench-versions:
	@bash test/scripts/bench_versions.sh

fuzz:
	@FUZZ_SECONDS=$(SECONDS) FUZZ_RUNS=$(RUNS) FUZZ_TARGETS="$(or $(ONLY),$(TARGETS))" bash test/fuzz/run.sh fuzz

indent:
	@bash test/scripts/indent.sh

sim:
	@MAKE="$(MAKE)" SEEDS="$(SEEDS)" SEED="$(SEED)" FIRST="$(FIRST)" RULE="$(RULE)" RULES="$(RULES)" ONLY="$(ONLY)" bash test/sim/run.sh

model:
	@bash test/scripts/model.sh

help::
	@echo "make test        everything: unit, layers, regress, clusters"
	@echo "                 ONLY=020: only the tests of this name; so for every target below that tests or measures"
	@echo "make test-versions  some of it on PostgreSQL 17 and 18, in Debian folders below build (as root)"
	@echo "make check-long  all scenarios of chaos, the same and the tests that take long"
	@echo "make check-assert, check-sanitize  suites on a server with assertions, also with ASan and UBSan"
	@echo "make chaos       SCENARIO=mix MINUTES=1: faults under load, then a verdict"
	@echo "make unit        src/core and the Raft node alone (ONLY=steps)"
	@echo "make layers      who includes whom, which symbols leave, whether links lead somewhere"
	@echo "make lint        cppcheck, shellcheck and perlcritic of all but older files (ONLY=FILE)"
	@echo "make installcheck  SQL regression tests (not as root)"
	@echo "make bench       failovers, streams, TLS, rewinds, clones, memory and the access method"
	@echo "make bench-versions  failovers and commits beside those of PostgreSQL 17 and 18 (as root)"
	@echo "make sim SEEDS=n   n schedules of the deterministic simulator (SEED=k: one, with its trace)"
	@echo "make model       check docs/protocol.pml and its mutations"
	@echo "make fuzz SECONDS=60  each decoder under libFuzzer for so long (RUNS=n: for n executions; ONLY='raft join')"
	@echo "make indent      format src/ as PostgreSQL does"
