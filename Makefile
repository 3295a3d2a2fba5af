# QuantaDB: see README.md.  "make help" lists the targets.
EXTENSION    = quantadb
MODULE_big   = quantadb
DATA         = $(wildcard sql/quantadb--*.sql)
OBJS         = $(patsubst %.c,%.o,$(sort $(wildcard src/*.c src/*/*.c)))

# "su" keeps the PATH of a user, which has no runuser.
export PATH := $(PATH):/usr/sbin:/sbin

ifndef PG_CONFIG
PG_CONFIG   := $(shell scripts/pg_config.sh)
endif

# Inlining across the server needs clang and LLVM and gains nothing here.
override with_llvm = no

PG_CPPFLAGS  = -Isrc $(RAFT_CFLAGS) -DQDB_DASHBOARD_FILE='"src/http/dashboard.html"'
PG_CFLAGS    = -std=gnu11 -Wall -Wextra -Werror -Wno-unused-parameter -Wno-sign-compare \
	-Wno-missing-field-initializers -Wno-declaration-after-statement -fno-semantic-interposition -MMD -MP
SHLIB_LINK   = $(RAFT_LIBS) -lmicrohttpd -lgnutls -lcurl -lssl -lcrypto -llz4 -lzstd -Wl,--version-script=src/exports.map

REGRESS      = basic
REGRESS_OPTS = --inputdir=test --temp-instance=tmp_regress --temp-config=test/quantadb.conf
EXTRA_CLEAN  = $(OBJS:.o=.d) build/server build/fuzz build/unit build/sim build/model tmp_regress

# Without libraft nothing builds: its place is found, or made, before all else.
# Goals that need no compiler do without.
no_deps = clean distclean maintainer-clean uninstall help lint check-assert check-sanitize demo-stop deb dist indent model bench bench-versions chaos test-versions \
	test test-all test-rest test-timing test-stress check-long
ifneq ($(filter-out $(no_deps),$(or $(MAKECMDGOALS),all)),)
include build/deps.mk
endif
export RAFT_CFLAGS RAFT_LIBS PG_CONFIG

PGXS := $(shell $(PG_CONFIG) --pgxs 2>/dev/null)
ifneq ($(PGXS),)
include $(PGXS)
# PGXS tracks no headers: the compiler lists those of each file beside its object.
-include $(OBJS:.o=.d)
# What was compiled for one server is never linked for another.
$(OBJS): build/server
build/server: always
	@mkdir -p build && $(PG_CONFIG) --version | cmp -s - $@ || $(PG_CONFIG) --version >$@
quantadb.so: src/exports.map
src/http/dashboard.o: src/http/dashboard.html
src/http/patroni.o: quantadb.control
src/http/patroni.o: override CPPFLAGS += -DQDB_VERSION='"$(shell sed -n "s/^default_version = '\(.*\)'/\1/p" quantadb.control)"'
else
all:
endif

build/deps.mk: scripts/deps.sh
	@scripts/deps.sh

.PHONY: always deps demo demo-stop deb dist help

deps:
	@scripts/deps.sh

demo:
	@MAKE="$(MAKE)" bash scripts/demo.sh start

demo-stop:
	@bash scripts/demo.sh stop

deb:
	@bash scripts/deb.sh

dist:
	@bash scripts/dist.sh

help::
	@echo "make             build (fetches and builds what is missing first)"
	@echo "make deps        install the Debian packages that building needs, which make does too"
	@echo "make install     install into the server that PG_CONFIG names"
	@echo "make demo        three nodes on this machine, the primary killed under load"
	@echo "make demo-stop   stop and remove them"
	@echo "make deb         Debian packages for the PostgreSQL versions of this release, in build/deb"
	@echo "make dist        the archive for PGXN, in build"

-include test/targets.mk
