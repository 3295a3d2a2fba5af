# Builds the scripts of extension quantadb_multimaster; see README.md in this directory.
multimaster_version := $(shell sed -n "s/^default_version = '\(.*\)'/\1/p" sql/multimaster/*.control)
multimaster_install := build/quantadb_multimaster--$(multimaster_version).sql
multimaster_update  := build/quantadb_multimaster--0.5.0--$(multimaster_version).sql
multimaster_files    = $(foreach pattern,$1,$(sort $(wildcard sql/multimaster/$(pattern).sql)))
multimaster_join     = awk 'FNR == 1 && NR > 1 {print ""} 1' $(filter %.sql,$^)

DATA       += $(wildcard sql/multimaster/*.control sql/multimaster/released/*.sql)
DATA_built += $(multimaster_install) $(multimaster_update)

# PGXS defines this goal later, and it must remain the first.
all:

# A directory changes when a file is removed from it.
$(multimaster_install) $(multimaster_update): $(wildcard sql/multimaster/. sql/multimaster/update/*/.)

$(multimaster_install): $(call multimaster_files,*)
	@mkdir -p build && $(multimaster_join) >$@

$(multimaster_update): $(call multimaster_files,update/before/* [1-8]* update/after/* 9*)
	@mkdir -p build && $(multimaster_join) | sed -E 's/^CREATE (FUNCTION|VIEW) /CREATE OR REPLACE \1 /' >$@
