# The files for other programs: Prometheus, Grafana and systemd.  Included by the top Makefile.
# They go into the server's own directory, from which the user copies them.
install: install-files
uninstall: uninstall-files

.PHONY: install-files uninstall-files
install-files:
	$(MKDIR_P) '$(DESTDIR)$(datadir)/quantadb/monitoring' '$(DESTDIR)$(datadir)/quantadb/systemd'
	$(INSTALL_DATA) packaging/monitoring/alerts.yml packaging/monitoring/grafana.json \
		'$(DESTDIR)$(datadir)/quantadb/monitoring/'
	$(INSTALL_DATA) packaging/systemd/quantadb.conf '$(DESTDIR)$(datadir)/quantadb/systemd/'

uninstall-files:
	rm -f '$(DESTDIR)$(datadir)/quantadb/monitoring/alerts.yml' \
		'$(DESTDIR)$(datadir)/quantadb/monitoring/grafana.json' '$(DESTDIR)$(datadir)/quantadb/systemd/quantadb.conf'
