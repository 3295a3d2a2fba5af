# The programs quantadb-backup and quantadb-branch.  Included by the top Makefile.
install: install-backup
uninstall: uninstall-backup

.PHONY: install-backup uninstall-backup
install-backup:
	$(MKDIR_P) '$(DESTDIR)$(bindir)'
	$(INSTALL_SCRIPT) src/backup/quantadb-backup.sh '$(DESTDIR)$(bindir)/quantadb-backup'
	$(INSTALL_SCRIPT) src/backup/quantadb-branch.sh '$(DESTDIR)$(bindir)/quantadb-branch'

uninstall-backup:
	rm -f '$(DESTDIR)$(bindir)/quantadb-backup' '$(DESTDIR)$(bindir)/quantadb-branch'
