# The program quantadb-backup, and those that it runs.  Included by the top Makefile.
backup_programs = quantadb-backup quantadb-branch quantadb-verify-backup

install: install-backup
uninstall: uninstall-backup

.PHONY: install-backup uninstall-backup
install-backup:
	$(MKDIR_P) '$(DESTDIR)$(bindir)'
	for name in $(backup_programs); do $(INSTALL_SCRIPT) src/backup/$$name.sh '$(DESTDIR)$(bindir)'/$$name || exit; done

uninstall-backup:
	rm -f $(addprefix '$(DESTDIR)$(bindir)'/,$(backup_programs))
