# The entrypoint of the image notices a volume that would stay unused, and discards the tablespaces of an
# interrupted initialization.  It refuses the data of another version, and does not replace a lost cluster with an
# empty one.  These parts need no container engine.
use strict;
use warnings;
use File::Path qw(make_path);
use File::Temp qw(tempdir);
use FindBin;
use QuantaCluster;
use Test::More;

my $dir = tempdir(CLEANUP => 1);
my $home = '/var/lib/postgresql';
my $anonymous = '/var/lib/docker/volumes/' . 'a1' x 32 . '/_data';
my $named = '/var/lib/docker/volumes/db/_data';

sub call
{
	my ($data, @command) = @_;
	return QuantaCluster::run_ok('env', "PGDATA=$data", "PATH=$ENV{PG_BINDIR}:$ENV{PATH}", qw(bash -euo pipefail -c), '. "$0"; "$@"',
		"$FindBin::RealBin/../../../packaging/container/data_directory.sh", @command) =~ s/\n\z//r;
}

for my $case (
	[ '18 with the mount of 17', "$home/data", "$home/18/docker", $home => $anonymous, "$home/data" => $named ],
	[ '17 with the mount of 18', $home, "$home/data", $home => $named, "$home/data" => $anonymous ],
	[ 'a whole disk, and PGDATA elsewhere', "$home/data", '/pgdata', "$home/data" => '/' ],
	[ '18 with its mount', '', "$home/18/docker", $home => $named ],
	[ '17 with its mount', '', "$home/data", "$home/data" => $named ],
	[ '17 with the layout of 18', '', "$home/17/docker", $home => $named, "$home/data" => $anonymous ],
	[ '18 with PGDATA in the mount of 17', '', "$home/data/pgdata", $home => $anonymous, "$home/data" => $named ],
	[ 'another volume holds PGDATA', '', '/my data/db', "$home/data" => $named, '/my\040data' => '/srv/db' ],
	[ 'no volume', '', "$home/data", "$home/data" => $anonymous ])
{
	my ($name, $unused, $data, %mounts) = @$case;
	unlink "$dir/mountinfo";
	QuantaCluster::append_file("$dir/mountinfo", join '', "1 0 0:1 / / rw - overlay overlay rw\n",
		map { "2 1 8:1 $mounts{$_} $_ rw,relatime - ext4 /dev/sda1 rw\n" } sort keys %mounts);
	is(call($data, 'find_unused_volume', "$dir/mountinfo"), $unused, "$name: " . ($unused ? 'the volume is unused' : 'accepted'));
}

my $major = QuantaCluster::server_version();
for my $contents ("$dir/data", "$dir/data/quantadb.incomplete/data")
{
	make_path("$dir/data/quantadb.incomplete", "$contents/pg_tblspc", "$dir/space/PG_${major}_1/5", "$dir/space/PG_9_1");
	symlink("$dir/space", "$contents/pg_tblspc/16384") or die "could not create a link: $!";
	call("$dir/data", 'discard_contents');
	is(join(' ', glob "$dir/space/*"), "$dir/space/PG_9_1", 'only the tablespace of the discarded directory is removed');
}

# Returns the exit status and the messages.
sub open_with
{
	my (%files) = @_;
	my $data = tempdir(DIR => $dir);
	for my $name (keys %files)
	{
		make_path("$data/$name" =~ s{/[^/]*$}{}r);
		QuantaCluster::append_file("$data/$name", "$files{$name}\n");
	}
	my $script = 'for part in environment data_directory version; do . "$0/$part.sh"; done; (set -e; choose_version) 2>&1; echo "status $?"';
	return QuantaCluster::run_ok('env', "PGDATA=$data", "PATH=$ENV{PG_BINDIR}:$ENV{PATH}", qw(bash -u -c), $script,
		"$FindBin::RealBin/../../../packaging/container");
}

my $guest = 'quantadb_witness/pg_replslot';
my $progress = 'quantadb/pgsql_tmp_upgrade/progress';
like(open_with(), qr/^status 0$/, 'an empty directory is accepted');
like(open_with(PG_VERSION => $major, $progress => 'step=1'), qr/^status 0$/, 'so is an upgrade that has only staged its files');
like(open_with(PG_VERSION => 14), qr/data of PostgreSQL 14, but this image has PostgreSQL $major.*status 1/s, 'another version is refused');
like(open_with(PG_VERSION => $major, "$guest/PG_VERSION" => 99), qr/data of PostgreSQL 99.*status 1/s, 'also in a witness');
like(open_with(PG_VERSION => 14, "$guest/PG_VERSION" => $major), qr/Only the witness.*status 1/s, 'or in its host');
like(open_with($progress => "step=$_"), qr/was interrupted.*status 1/s, "files that are being exchanged are refused in step $_") for 2, 3;

# The restore exits with the given status.  The steps that would write the data directory only print their names.
sub fill_with
{
	my ($line, $backup, $status, $permitted) = @_;
	my $data = tempdir(DIR => $dir);
	chmod 0755, $dir, $data;
	QuantaCluster::append_file("$data/postgresql.conf", "$line\n");
	my $script = <<~'END';
		for part in environment configuration initialize; do . "$0/$part.sh"; done
		for step in begin_contents install_staged_contents write_configuration finish_contents; do eval "$step() { :; }"; done
		prepare_restored_data() { :; }
		run_initdb() { echo initdb; }
		return_to_blank_directory() { echo blank; }
		with_user_name() { return "$STATUS"; }
		setting() { postgres -C "$1"; }
		staged=$PGDATA
		(set -e; ! has_initial_content || echo 'asks the others'; create_filled_directory "$1") 2>/dev/null
		echo "status $?"
		END
	return QuantaCluster::run_ok('env', "PGDATA=$data", "PATH=$ENV{PG_BINDIR}:$ENV{PATH}", "QUANTADB_BACKUP=$backup", "STATUS=$status",
		qw(POSTGRES_DB=postgres POSTGRES_PASSWORD=a bash -u -c), $script,
		"$FindBin::RealBin/../../../packaging/container", $permitted // 'true') =~ s/\n(?!\z)/, /gr;
}

my $guard = 'quantadb_operator.existed';
is(fill_with($_, 'off', 0), "initdb, status 0\n", "a new cluster is created empty with \"$_\"") for '', "$guard = 'off'";
is(fill_with('', 'on', 3), "asks the others, initdb, status 0\n", 'also if it has no backup yet');
is(fill_with("$guard = 'on'", 'off', 0), "asks the others, status 66\n", 'a cluster that has existed is not');
is(fill_with("$guard = 'on'", 'on', $_), "asks the others, status 66\n", "nor after a restore with status $_") for 1, 3;
is(fill_with("$guard = 'on'", 'on', 0), "asks the others, status 0\n", 'but it is restored');
is(fill_with('', 'on', 0, 'false'), "asks the others, status 0\n", 'a restore needs no permission');
is(fill_with('', 'on', 3, 'false'), "asks the others, blank, status 0\n", 'but a new database does');

# Runs commands with the parts of the entrypoint, and returns their output and messages.
sub with_parts
{
	my ($commands) = @_;
	my $script = <<~"END";
		exec 2>&1
		for part in environment configuration data_directory initialize peers; do . "\$0/\$part.sh"; done
		runtime=$dir POSTGRES_USER=postgres
		($commands) || echo failed
		END
	return QuantaCluster::run_ok('env', "PGDATA=$dir/empty", "PATH=$ENV{PG_BINDIR}:$ENV{PATH}", qw(bash -u -c), $script,
		"$FindBin::RealBin/../../../packaging/container");
}

my $initdb = 'with_user_name() { echo "$@"; }; print_configuration() { :; }; staged=$runtime; run_initdb';
like(with_parts("user_options=(); $initdb"), qr/ --data-checksums /, 'initdb enables checksums');
unlike(with_parts("user_options=(-c quantadb.require_checksums=off); $initdb"), qr/checksums|failed/,
	'unless they are refused');

make_path("$dir/empty");
is(with_parts('check_file_system; check_file_system'), '', 'an emptied volume is accepted');
like(with_parts('echo "ext2/ext3 1234" >$runtime/file_system; check_file_system'), qr/another file system.*failed/s,
	'but not an empty directory in the place of the volume');

my $replicas = 'setting() { echo 1; }; optional_setting() { echo "${1##*.}"; }; getent() { [ "$2" = "$exists" ]; }';
is(with_parts("$replicas; exists=none list_replicas; exists=possible_replicas list_replicas"),
	"replicas:1\nreplicas:1\npossible_replicas:1\n", 'a possible replica is asked only if its name resolves');
done_testing();
