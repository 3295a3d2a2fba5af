# Builds the scripts of extension quantadb; see sql/README.md.
quantadb_install := build/quantadb--$(extension_version).sql
quantadb_update  := build/quantadb--0.5.0--$(extension_version).sql
quantadb_files    = $(foreach pattern,$1,$(sort $(wildcard sql/quantadb/$(pattern).sql)))

DATA_built += $(quantadb_install) $(quantadb_update)

# PGXS defines this goal later, and it must remain the first.
all:

# A directory changes when a file is removed from it.
$(quantadb_install) $(quantadb_update): $(wildcard sql/quantadb/. sql/quantadb/update/*/.)

$(quantadb_install): $(call quantadb_files,*)
	@mkdir -p build && awk 'FNR == 1 && NR > 1 {print ""} 1' $(filter %.sql,$^) >$@

# An empty RS makes awk read paragraphs.
$(quantadb_update): $(call quantadb_files,update/before/* * update/after/*)
	@mkdir -p build && awk -v RS= -v ORS='\n\n' -v mark='-- In the update to $(extension_version).' \
		'FILENAME ~ "/update/" || index($$0, mark) == 1' $(filter %.sql,$^) | \
		sed -E 's/^CREATE (FUNCTION|VIEW) /CREATE OR REPLACE \1 /' >$@
