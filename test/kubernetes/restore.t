# The chart's restore values stay in the pods' variables, but apply only once.  pgBackRest is an imitation.
use strict;
use warnings;
use File::Path qw(make_path);
use File::Temp qw(tempdir);
use IPC::Run qw(run);
use JSON::PP qw(encode_json);
use Test::More;

my $script = 'src/backup/quantadb-backup.sh';
my $scratch = tempdir(CLEANUP => 1);
my $time = '2026-03-01 12:00:00+00';

sub put
{
	my ($path, $text) = @_;
	run(['cat'], \$text, '>', $path) and chmod 0755, $path or die "could not write $path\n";
	return;
}

# The last argument is the command, or the path of repo-ls.  A restore fails, and names its repository.
put("$scratch/pgbackrest", <<~'END');
	#!/bin/bash
	repository=${2#*=}
	case $* in
	*" info") cat "$repository/info" ;;
	*" repo-ls "*/*) echo '{}' ;;
	*" repo-ls "*) ls "$repository/${!#}" 2>/dev/null | jq -Rn '[{(inputs): {}}] | add // {}' ;;
	*) echo "restores ${repository##*/store/}" >&2; exit 1 ;;
	esac
	END
put("$scratch/$_", "#!/bin/sh\necho 'postgres (PostgreSQL) 17.0'\n") for qw(postgres pg_controldata);

sub id { my ($number) = @_; return "0000000$number-0000-4000-8000-000000000000" }

# Stores a cluster with one backup, which has ended on that day of 2026.
sub store
{
	my ($name, $number, $day, $request) = @_;
	my $directory = "$scratch/store/$name/" . id($number);
	my $stop = 1_767_225_600 + 86_400 * $day;
	my $segment = sprintf '%08X%016X', $number, $day;
	make_path($directory);
	put("$directory/info", encode_json([ {
		status => { code => 0 },
		db => [ { id => 1, version => '17', 'system-id' => 1 } ],
		archive => [ { id => '17-1', database => { id => 1 }, min => $segment, max => $segment } ],
		backup => [ {
			label => 'F', type => 'full', database => { id => 1 }, timestamp => { start => $stop, stop => $stop },
			archive => { start => $segment, stop => $segment }, lsn => { stop => '0/1' }, info => { size => 1 },
			$request ? (annotation => { restore_request => $request }) : () } ] } ]));
	return;
}

sub restored
{
	my ($name, $from, $until) = @_;
	run([ 'env', "PATH=$scratch:$ENV{PATH}", "TMPDIR=$scratch", qw(QUANTADB_BACKUP=on QUANTADB_BACKUP_ENV=/dev/null),
			"QUANTADB_BACKUP_PATH=$scratch/store", "QUANTADB_CLUSTER_NAME=$name", "QUANTADB_RESTORE_FROM=$from",
			"QUANTADB_RESTORE_TIME=$until", 'bash', $script, 'restore', "$scratch/data" ], '>&', \my $output);
	return $output =~ m{^restores (\w+)/0+(\d)-}m ? "$1 $2" : $output;
}

store('db', 1, 10, '@');
is(restored('copy', 'db', $time), 'db 1', "a new clone gets the original's data");
store('copy', 2, 70, "db\@$time");
is(restored('copy', 'db', $time), 'copy 2', 'and later its own');
is(restored('copy', 'db', ''), 'db 1', 'unless the values have changed');
store('copy', 2, 70);
is(restored('copy', 'db', $time), 'copy 2', 'also from a backup that does not record the values');

store('db', 3, 70, "\@$time");
is(restored('db', '', $time), 'db 3', 'a cluster that has gone back in time under its own name does so only once');
store('db', 3, 70);
like(restored('db', '', $time), qr/^db 1$/, 'but does so if the values are new');

done_testing();
