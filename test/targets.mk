# The targets that test, lint and measure; see test/README.md.  Included by the top Makefile.
.PHONY: unit layers lint test test-all test-rest test-timing test-stress test-versions test-kubernetes test-replay test-day \
	 test-citus check-long check-assert check-sanitize chaos bench bench-versions indent model sim fuzz

unit:
	@bash test/unit/run.sh

layers: all
	bash test/scripts/check_layers.sh

# For test 311: the library with switches for the merge rules.  It is never installed.
build/merge_rules/quantadb.so: src/core/multimaster/row_version.c test/lib/c/merge_rule_switch.c quantadb.so
	@mkdir -p $(@D)
	$(CC) $(filter-out -MMD -MP,$(CFLAGS)) $(CPPFLAGS) -DQDB_RULE_SWITCHES -shared -o $@ $(filter %.c,$^) \
		$(filter-out src/core/multimaster/row_version.o,$(OBJS)) $(LDFLAGS) $(LDFLAGS_SL) $(SHLIB_LINK)

# For the tests that use QuantaReduced: the library without its optional features, from the same objects.
build/reduced/omitted.c: always
	@$(call write_omitted,$(optional))
build/reduced/omitted.o: build/server
build/reduced/quantadb.so: build/reduced/omitted.o quantadb.so
	$(CC) $(CFLAGS) -shared -o $@ $< $(call objects_without,$(optional)) $(LDFLAGS) $(LDFLAGS_SL) $(SHLIB_LINK)

# See test/lib/c/walgen/walgen.h.  The linker takes from the archive only the objects that the module needs.
build/walgen/walgen.so: $(wildcard test/lib/c/walgen/*) quantadb.so
	@rm -rf $(@D) && mkdir -p $(@D)
	$(CC) -r -O1 -fPIC -std=gnu2x -Wall $(CPPFLAGS) -o $(@D)/walgen.o $(filter %.c,$^)
	$(AR) rcT $(@D)/objects.a $(OBJS)
	$(CC) $(CFLAGS) -shared -Wl,-Bsymbolic -o $@ $(@D)/walgen.o $(@D)/objects.a \
		$$(nm $(@D)/walgen.o | sed -n 's/.* __wrap_/-Wl,--wrap=/p')

lint:
	@bash test/scripts/lint.sh

test:
	@$(with_make) bash test/scripts/run_tests.sh quick

test-all test-rest test-timing test-citus:
	@$(with_make) bash test/scripts/run_tests.sh $(@:test-%=%)

test-stress:
	@$(with_make) bash test/scripts/stress.sh

test-versions:
	@bash test/scripts/test_versions.sh $(VERSIONS)

test-kubernetes:
	@bash test/kubernetes/run.sh

test-replay:
	@$(with_make) QUANTADB_PERMUTATIONS=$(or $(PERMUTATIONS),1) QUANTADB_ROUNDS=$(or $(ROUNDS),10) QUANTADB_SEED=$(or $(SEED),1) \
		ONLY="$(or $(ONLY),370 371)" bash test/scripts/run_tests.sh long

test-day:
	@DEBIAN_LEVEL=applications QUANTADB_MINUTES=$(or $(MINUTES),30) QUANTADB_SEED=$(or $(SEED),1) \
		QUANTADB_NO_SKIP=1 bash test/scripts/in_debian.sh trixie make test ONLY=560

check-long:
	@status=0; [ -n "$(ONLY)" ] || SCENARIO=all bash test/scripts/chaos.sh || status=1; \
		bash test/scripts/run_tests.sh long || status=1; \
		[ -n "$(ONLY)" ] || bash test/scripts/check_server.sh sanitize || status=1; \
		exit $$status

check-assert:
	@bash test/scripts/check_server.sh assert

check-sanitize:
	@bash test/scripts/check_server.sh sanitize

chaos:
	@$(with_make) bash test/scripts/chaos.sh

bench:
	@$(with_make) bash test/scripts/bench.sh

bench-versions:
	@bash test/scripts/bench_versions.sh

fuzz:
	@FUZZ_SECONDS=$(SECONDS) FUZZ_RUNS=$(RUNS) FUZZ_TARGETS="$(or $(ONLY),$(TARGETS))" bash test/fuzz/run.sh fuzz

indent:
	@bash test/scripts/indent.sh

sim:
	@$(with_make) SEEDS="$(SEEDS)" SEED="$(SEED)" FIRST="$(FIRST)" RULE="$(RULE)" RULES="$(RULES)" ONLY="$(ONLY)" bash test/sim/run.sh

model:
	@bash test/scripts/model.sh

help::
	@echo "make test        unit, regression, layers, simulator, and a cluster test for each guarantee in the README"
	@echo "                 ONLY=020: run only the matching tests; also applies to the tests and benchmarks below"
	@echo "make test-all    one case of every kind of test, linters, the models, PostgreSQL 18"
	@echo "make test-rest   what make test-all adds to make test"
	@echo "make test-timing the tests that assert a time or a rate, one at a time; needs an idle machine"
	@echo "make test-stress make test under CPU load, with nodes paused at random"
	@echo "make test-versions  make test and the version-sensitive tests on PostgreSQL 15 to 19 (as root; VERSIONS='16 19')"
	@echo "make test-citus  the tests that need Citus; fails if the server does not have it"
	@echo "make test-kubernetes  the Helm chart under writes, on a confined node (as root) or with CONTEXT=... IMAGE=..."
	@echo "make test-replay the isolation specs with a change of primary after each step, and random transactions (SEED=n)"
	@echo "make test-day    all features together, with faults and an operator, on Debian 13 (as root; MINUTES=30 SEED=1)"
	@echo "make check-long  chaos with random seeds, large sizes, further cases, other Debian releases, sanitizers"
	@echo "make check-assert, check-sanitize  suites on a server with assertions, also with ASan and UBSan"
	@echo "make chaos       SCENARIO=mix MINUTES=1: inject faults under load and check the results"
	@echo "make unit        src/core and the Raft node alone (ONLY=steps)"
	@echo "make layers      check includes between layers, exported symbols, and links in the docs"
	@echo "make lint        linters and line widths for all files that are not exempt (ONLY=FILE)"
	@echo "make installcheck  SQL regression tests (not as root)"
	@echo "make bench       all benchmarks in short form, about an hour on an idle machine; fails on a regression"
	@echo "                 ONLY=commits or LENGTH=full: the full form, as in the manual; AGAINST=0.4.0: also compare with that commit"
	@echo "make bench-versions  failovers and commits compared with those on PostgreSQL 17 and 18 (as root)"
	@echo "make sim SEEDS=n   n schedules of the deterministic simulator (SEED=k: one, with its trace)"
	@echo "make model       check test/model/protocol.pml and its mutations"
	@echo "make fuzz SECONDS=60  run each decoder under libFuzzer for that time (RUNS=n: for n executions; ONLY='raft join')"
	@echo "make indent      format src/ as PostgreSQL does"
