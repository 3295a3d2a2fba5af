# The files for other programs: Prometheus, Grafana, systemd and keepalived.  Included by the top Makefile.
# They go into the server's own directory, from which the user copies them.
install: install-files
uninstall: uninstall-files

keepalived_files = keepalived.conf quantadb.conf quantadb-check.pl quantadb-reset.pl

.PHONY: install-files uninstall-files
install-files:
	$(MKDIR_P) '$(DESTDIR)$(datadir)/quantadb/monitoring' '$(DESTDIR)$(datadir)/quantadb/systemd'
	$(INSTALL_DATA) packaging/monitoring/alerts.yml packaging/monitoring/grafana.json \
		'$(DESTDIR)$(datadir)/quantadb/monitoring/'
	$(INSTALL_DATA) packaging/systemd/quantadb.conf '$(DESTDIR)$(datadir)/quantadb/systemd/'
	$(MKDIR_P) '$(DESTDIR)$(datadir)/quantadb/keepalived'
	$(INSTALL_DATA) $(addprefix packaging/keepalived/,$(keepalived_files)) '$(DESTDIR)$(datadir)/quantadb/keepalived/'

uninstall-files:
	rm -f '$(DESTDIR)$(datadir)/quantadb/monitoring/alerts.yml' \
		'$(DESTDIR)$(datadir)/quantadb/monitoring/grafana.json' '$(DESTDIR)$(datadir)/quantadb/systemd/quantadb.conf'
	rm -f $(foreach name,$(keepalived_files),'$(DESTDIR)$(datadir)/quantadb/keepalived/$(name)')

# Debian and PGDG keep the server's programs off the PATH.  A package has its own links, and a file
# that the user has put there stays.
LINKDIR ?= $(if $(filter /usr/lib/postgresql/% /usr/pgsql-%,$(bindir)),/usr/local/bin)
linked_programs = $(if $(DESTDIR),,$(if $(LINKDIR),quantadb quantadb-backup))

install: install-links check-minor-release
uninstall: uninstall-links

.PHONY: install-links uninstall-links check-minor-release
install-links:
	@for name in $(linked_programs); do link='$(LINKDIR)'/$$name; \
		if [ -e "$$link" ] && [ ! -L "$$link" ]; then \
			echo "warning: $$link is not a link; remove it, so that it does not hide $(bindir)/$$name" >&2; \
		elif ! { $(MKDIR_P) '$(LINKDIR)' && ln -sfn '$(bindir)'/$$name "$$link"; }; then \
			echo "warning: could not create $$link; add $(bindir) to your PATH" >&2; \
		fi; \
	done

uninstall-links:
	@for name in $(linked_programs); do link='$(LINKDIR)'/$$name; \
		[ "$$(readlink "$$link")" != '$(bindir)'/$$name ] || rm -f "$$link"; \
	done

# The headers of a minor release can call functions that the earlier ones lack.
check-minor-release:
	@server=$$('$(bindir)/postgres' --version 2>/dev/null | sed -nE 's/^[^0-9]*[0-9]+[.]([0-9]+).*/\1/p'); \
	[ -n '$(DESTDIR)' ] || [ -z "$$server" ] || [ "$$server" -ge $$(($(VERSION_NUM) % 100)) ] || \
		echo "warning: built for PostgreSQL $(VERSION), but the server is $(MAJORVERSION).$$server;" \
			"upgrade it before its next start, because it may be unable to load the library" >&2
