# A failed stat, access or readlink must not pass for a missing file.  Each call must be followed by a look at errno or
# by an error report.  base/datadir/file.h has functions that do this.
use strict;
use warnings;

# In these functions, a failure has only the effect that is named.
my %harmless = map { $_ => 1 } map { /^#/ ? () : split } <DATA>;
my @found;

for my $path (grep { !m{^src/base/datadir/} } glob('src/*.c src/*/*.c src/*/*/*.c src/*/*/*/*.c'))
{
	open(my $file, '<', $path) or die "$path: $!";
	my @lines = (<$file>, ('') x 4);
	my $name = $path =~ s{.*/}{}r;
	my $function = $name;
	for my $i (0 .. $#lines - 4)
	{
		$function = "$name:$1" if $lines[$i] =~ /^(\w+)\(/;
		next unless $lines[$i] =~ /\b(l?stat|access|readlink)\([^)]/;
		next if $harmless{$function};
		next if "@lines[$i .. $i + 4]" =~ /errno|%m|\b(complain|report_error|require|\w*_fail\w*)\(/;
		push @found, "$path:" . ($i + 1) . " ($function)";
	}
}
print @found ? 'not ok' : 'ok', " - layers: no failed call passes for a missing file\n", map { "#   $_\n" } @found;
exit(@found ? 1 : 0);

__DATA__
# The operation is refused, or a later call reports the failure.
self_restart.c:qdb_restart_server http.c:can_admit trial_server.c:check_log_file validate.c:is_library_file
apply.c:do_symlink apply.c:qdb_is_unchanged apply.c:has_staged_file tablespace.c:is_usable init.c:make_identity
origins.c:qdb_raise_for_origins check.c:qdb_find_new_programs switch.c:link_file
databases.c:check_session_libraries certificates.c:qdb_can_sign certificates.c:load_own_certificate
draft.c:differs_from_init_fork fetch.c:prepare_directories inner_tablespaces.c:may_have_changed
# The file is fetched or written again.
clone_patch.c:qdb_clone_borrow list.c:qdb_slot_file_write
certificates.c:note_authority_key certificates.c:take_authority_key
# The position is compared with another member, and the next scrub reads the file again.
suspects.c:qdb_check_pages
# A cleanup is skipped.
former_slots.c:qdb_note_former_slot clone.c:finish_clone ladder.c:qdb_note_trim
# A warning or a log is incomplete.
trial_server.c:load_authentication control.c:qdb_check_server_control
# Something happens sooner or later than it would have.
coordinator.c:hasten_raft_election databases.c:qdb_databases_tick service.c:hasten_shutdown
sql_port.c:restarted_recently
# A process that cannot be examined in /proc is not the server.
process.c:qdb_server_process
# A page is left to the scrub.  These run within a read or a message of the server, and cannot report an error.
zero_evidence.c:is_same_file zero_evidence.c:qdb_identify_segment
