# The libraries that src/net/libraries.c loads.  Included by the top Makefile.

# This empty library is not installed.  It names them for the code, for debian/rules and for the Containerfile.
build/libraries/needed.so: build/server
	@mkdir -p $(@D)
	$(CC) -shared -o $@ $(LDFLAGS) $(module_ldflags) -Wl,--no-as-needed -lmicrohttpd -lgnutls -lcurl

build/libraries/sonames.h: build/libraries/needed.so
	$$($(CC) -print-prog-name=objdump) -p $< >$@.txt
	sed -nE 's/^ *NEEDED +(lib([a-z]+).*)/#define QDB_SONAME_\2 "\1"/p' $@.txt >$@

src/net/libraries.o: build/libraries/sonames.h
src/net/libraries.o: override CPPFLAGS += -include build/libraries/sonames.h
