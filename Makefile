# QuantaDB: see README.md.  "make help" lists the targets.
EXTENSION    = quantadb
MODULE_big   = quantadb
OBJS         = $(patsubst %.c,%.o,$(sort $(filter-out src/bin/% src/operator/%,$(wildcard src/*.c src/*/*.c src/*/*/*.c src/*/*/*/*.c))))
DATA         = $(wildcard sql/quantadb/released/*.sql)
extension_version = $(shell sed -n "s/^default_version = '\(.*\)'/\1/p" quantadb.control)

# "su" keeps the PATH of a user, which has no runuser.
export PATH := $(PATH):/usr/sbin:/sbin

ifndef PG_CONFIG
PG_CONFIG   := $(shell scripts/pg_config.sh)
endif
PKG_CONFIG  ?= pkg-config

# scripts/deps.sh has the same list, with the package names.
modules      = 'libmicrohttpd >= 0.9.71' gnutls 'libcurl >= 7.66' 'openssl >= 3' liblz4 libzstd

# Inlining across the server needs clang and LLVM and gains nothing here.
override with_llvm = no

# libpq's directory is searched last, because it can have the pg_config.h of another major version.
PG_CPPFLAGS  = -Isrc $(RAFT_CFLAGS) $(module_cflags) -idirafter $(includedir) -DQDB_DASHBOARD_FILE='"src/http/dashboard.html"'
# The language is C23.  Debian 12 builds its packages with GCC 12, which knows it only as 2x.
PG_CFLAGS    = -std=gnu2x -Wall -Wextra $(if $(filter 1,$(WERROR)),-Werror) -Wno-unused-parameter -Wno-sign-compare \
	-Wno-missing-field-initializers -Wno-declaration-after-statement -fno-semantic-interposition -MMD -MP
SHLIB_LINK   = $(RAFT_LIBS) $(module_ldflags) -lssl -lcrypto -llz4 -lzstd -lrt -ldl $(libpq) \
	-Wl,--version-script=src/exports.map

REGRESS      = basic
REGRESS_OPTS = --inputdir=test --temp-instance=tmp_regress --temp-config=test/quantadb.conf
EXTRA_CLEAN  = $(OBJS:.o=.d) build/server build/libraries build/bin build/fuzz build/unit build/sim build/model tmp_regress

# What the user specified, saved before build/deps.mk sets two of these variables.
raft_given  := $(strip $(RAFT_SOURCE) $(RAFT_CFLAGS) $(RAFT_LIBS))
raft_env    := RAFT_SOURCE='$(RAFT_SOURCE)' RAFT_CFLAGS='$(RAFT_CFLAGS)' RAFT_LIBS='$(RAFT_LIBS)'
run_deps     = $(raft_env) CC='$(CC)' PG_CONFIG='$(PG_CONFIG)' scripts/deps.sh
postgres_h  := $(wildcard $(shell $(PG_CONFIG) --includedir-server 2>/dev/null)/postgres.h)

# "make -n" runs recipes that mention $(MAKE), and those for included files.  It must install nothing.
dry_run     := $(findstring n,$(firstword -$(MAKEFLAGS)))
with_make    = $(if $(dry_run),,+)MAKE="$(MAKE)"

# build/deps.mk records that the dependencies were found, and where libraft is.  Goals that
# need no compiler, or that check the dependencies themselves, do not read it.
no_deps = clean distclean maintainer-clean uninstall help lint check-assert check-sanitize demo-stop deps deb repo rpm dist image operator operator-image docs indent model bench bench-versions chaos test-versions test-kubernetes test-day \
	test test-all test-rest test-timing test-stress test-citus check-long
ifneq ($(filter-out $(no_deps),$(or $(MAKECMDGOALS),all)),)
include $(if $(dry_run),$(wildcard build/deps.mk),build/deps.mk)
raft_archive   := $(filter %.a,$(filter-out -%,$(RAFT_LIBS)))
# A module that is missing is reported by scripts/deps.sh.
module_cflags  := $(shell $(PKG_CONFIG) --cflags $(modules) 2>/dev/null)
module_ldflags := $(shell $(PKG_CONFIG) --libs-only-L $(modules) 2>/dev/null)
endif
export PG_CONFIG

-include sql/quantadb/scripts.mk
-include sql/multimaster/scripts.mk

# A change of WITHOUT compiles one small file and links again; see src/omitted.c.
optional     = multimaster shards sleep tableam
ifneq ($(filter-out $(optional),$(WITHOUT)),)
$(error cannot build without "$(filter-out $(optional),$(WITHOUT))"; WITHOUT takes a list, separated by spaces, of: $(optional))
endif
all_objects := $(OBJS)
objects_without = $(filter-out $(filter-out %/settings.o,$(filter $(1:%=src/%/%),$(all_objects))),$(all_objects))
OBJS        := $(call objects_without,$(WITHOUT)) build/omitted.o
EXTRA_CLEAN += $(all_objects) $(all_objects:.o=.d) build/omitted.c build/reduced
write_omitted = mkdir -p $(@D) && now="$$(bash scripts/omitted.sh $(sort $1))" && \
	{ [ "$$now" = "$$(cat $@ 2>/dev/null)" ] || printf '%s\n' "$$now" >$@; }

PGXS := $(shell $(PG_CONFIG) --pgxs 2>/dev/null)
ifneq ($(PGXS),)
include $(PGXS)
# PGXS tracks no headers: the compiler lists those of each file beside its object.
-include $(OBJS:.o=.d)
# Objects compiled for one server or libraft are never linked for another.
$(OBJS): build/server
build/server: always
	@mkdir -p build && now="$$($(PG_CONFIG) --version) $(strip $(RAFT_CFLAGS) $(RAFT_LIBS))" && \
		{ [ "$$now" = "$$(cat $@ 2>/dev/null)" ] || echo "$$now" >$@; }
build/omitted.c: always
	@$(call write_omitted,$(WITHOUT))
quantadb.so: src/exports.map $(raft_archive)
src/core/wire/frame.o: override CPPFLAGS += -DQDB_SERVER_CRC32C
src/http/dashboard.o: src/http/dashboard.html docs/runbook.md
src/http/node.o src/http/patroni.o src/base/monitor/report.o: quantadb.control
src/http/node.o src/http/patroni.o src/base/monitor/report.o: override CPPFLAGS += -DQDB_VERSION='"$(extension_version)"'
-include src/net/libraries.mk
-include src/bin/program.mk
-include src/backup/program.mk
-include packaging/files.mk
else
all:
endif

# If everything is installed, pkg-config is all it takes.  Other cases go to scripts/deps.sh.
all_installed = [ -z '$(raft_given)' ] && [ ! -f $@ ] && [ -n '$(postgres_h)' ] && \
	command -v $(firstword $(CC)) >/dev/null && ! curl-config --ssl-backends 2>/dev/null | grep -q ^GnuTLS && \
	$(PKG_CONFIG) --exists $(modules) icu-uc krb5-gssapi 'raft >= 0.22' 2>/dev/null

build/deps.mk: $(wildcard scripts/deps.sh)
	@if [ -n "$(dry_run)" ]; then :; elif $(all_installed); then \
		mkdir -p build && printf 'RAFT_CFLAGS = %s\nRAFT_LIBS = %s\n' \
			"$$($(PKG_CONFIG) --cflags raft)" "$$($(PKG_CONFIG) --libs raft)" >$@; \
	else \
		$(run_deps); \
	fi

# Check again, once, if libraft was specified or something that was found is not there now.
ifndef MAKE_RESTARTS
ifneq ($(raft_given)$(if $(postgres_h),,headers)$(filter-out $(wildcard $(raft_archive)),$(raft_archive)),)
build/deps.mk: always
endif
endif

.PHONY: always deps demo demo-shards demo-serverless demo-stop deb repo rpm dist image operator-image docs help

deps:
	@$(run_deps)

demo:
	@$(with_make) bash scripts/demo.sh start

demo-shards:
	@$(with_make) bash scripts/demo.sh shards

demo-serverless:
	@$(with_make) bash scripts/demo.sh serverless

demo-stop:
	@bash scripts/demo.sh stop

deb:
	@bash scripts/deb.sh

repo:
	@bash scripts/repo.sh

rpm:
	@bash scripts/rpm.sh

dist:
	@bash scripts/dist.sh

image:
	@bash scripts/image.sh

operator-image:
	@bash scripts/operator_image.sh

docs:
	@bash scripts/docs.sh

help::
	@echo "make             build; on Debian, install missing packages first (WERROR=1: fail on warnings)"
	@echo "                 libraft: RAFT_SOURCE=directory, or RAFT_CFLAGS=... RAFT_LIBS=..."
	@echo "                 WITHOUT='$(optional)': leave out any of these, also in make install"
	@echo "make deps        check the dependencies; on Debian, install those that are missing"
	@echo "make install     install into the server that PG_CONFIG names"
	@echo "make demo        three nodes on this machine, the primary killed under load"
	@echo "make demo-shards three groups of three nodes with Citus, which you must have installed"
	@echo "make demo-serverless  three nodes that stop when idle, and a session that wakes them"
	@echo "make demo-stop   stop and remove them"
	@echo "make deb         Debian packages for the PostgreSQL versions of this release, in build/deb"
	@echo "make repo        a signed apt repository for Debian 12 and 13; KEY=secret-key.asc REPO=build/repo SUITES=trixie"
	@echo "make rpm         the RPM package for the server that PG_CONFIG names, in build/rpm"
	@echo "make image       the container image; PG_MAJOR=18 UPGRADE_TO= IMAGE=quantadb:18 BASE=... ENGINE=docker"
	@echo "make operator-image  the image of the Kubernetes operator; IMAGE=... HELM=... BASE=... ENGINE=docker"
	@echo "make dist        the archive for PGXN, in build"
	@echo "make docs        the manual as a searchable site, in build/site"

-include src/operator/program.mk
-include test/targets.mk
