# A cluster runs in fscrypt directories through a clone, a failover and a rewind.  Nothing is written
# outside them, the disk image reveals no row and no key, and a member waits for storage that is locked
# or not mounted.  n1 and n2 are data nodes, and n3 is a witness.
use strict;
use warnings;
use QuantaNet;					# for a mount namespace, whose end also releases the loop device
use FindBin;
use IPC::Run;
use QuantaWitness;
use Test::More;

sub run { return QuantaCluster::run_ok(@_) }
sub slurp { return QuantaCluster::slurp($_[0]) }

my $refusal = '';
plan(skip_all => 'fscrypt is not installed') if !grep { -x "$_/fscrypt" } split(/:/, $ENV{PATH});
plan(skip_all => 'the kernel has no loop devices') if !-e '/dev/loop-control';

my $c = QuantaWitness->new(n => 3, witnesses => 1);
my ($image, $disk, $script) = map { "$c->{dir}/$_" } qw(image disk wait-for-storage);
my @as_server = qw(runuser -u postgres --);
my $main = $$;
my $audit;

END
{
	if ($c && $$ == $main)
	{
		local $? = 0;
		$audit->kill_kill if $audit;
		$c->teardown;
		system('umount', '--lazy', '--quiet', $disk) if -d $disk;
	}
}

# These keep fscrypt away from /etc/fscrypt.conf and /.fscrypt.
local @ENV{qw(FSCRYPT_CONF FSCRYPT_ROOT_MNT)} = ("$c->{dir}/fscrypt.conf", $disk);

sub fscrypt
{
	my @arguments = @_;
	return run('sh', '-c', 'echo "a passphrase" | fscrypt "$@" --quiet', 'sh', @arguments);
}

sub mount_disk { return run('mount', '-o', 'loop', $image, $disk) }
sub make_directory { return run(qw(install -d -o postgres -g postgres -m 700), @_) }

run('install', '-m', '755', "$FindBin::RealBin/../../../packaging/container/wait-for-storage.sh", $script);
make_directory($disk);
run(qw(mkfs.ext4 -q -b 4096 -O encrypt), $image, '512M');
IPC::Run::run([ 'mount', '-o', 'loop', $image, $disk ], '>&', \$refusal) or plan(skip_all => "cannot mount ext4 on a loop device: $refusal");
plan(skip_all => 'the kernel has no ext4 encryption') if !-e '/sys/fs/ext4/features/encryption';
fscrypt('setup', '--time=1ms');

# Each directory has its own key, so a file cannot be renamed from one into another.
my @encrypted = qw(n1 n2 n3 wal space);
for my $name (@encrypted, 'unused')
{
	make_directory("$disk/$name");
	fscrypt('encrypt', "$disk/$name", '--source=custom_passphrase', "--name=$name");
}
make_directory("$disk/plain");
$c->node($_)->{data} = "$disk/n$_/data" for 1, 2;
$c->node(3)->{data} = "$disk/n3";
my $data = $c->node(1)->{data};

run('cc', '-Wall', '-o', "$c->{dir}/write_audit", "$FindBin::RealBin/../../lib/c/write_audit.c");
$audit = IPC::Run::start([ "$c->{dir}/write_audit", scalar getpwnam('postgres') ], '>', "$c->{dir}/written");
$c->wait_for(sub { slurp("$c->{dir}/written") =~ /\n/ }, 30, 'the audit starts');

# ---- the life of a cluster ----

# The statement does not contain the marker, because the server log is not encrypted here.
sub insert { my ($word) = @_; return "INSERT INTO t SELECT 'marker-' || '$word' FROM generate_series(1, 100)" }
sub has_marker { my ($word, @paths) = @_; return IPC::Run::run([ qw(grep -RqsF), "marker-$word", @paths ]) }
sub events { my ($event) = @_; return $c->sql($c->await_primary, "SELECT count(*) FROM quantadb_journal WHERE node = 'n1' AND event = '$event'") }

$c->create_first(1, initdb => [ '--wal-segsize=1', "--waldir=$disk/wal/pg_wal" ]);
$c->init(1);
$c->sql(1, $_) for "CREATE TABLESPACE space LOCATION '$disk/space'", 'CREATE TABLE t (v text)', insert('cloned'),
  'CREATE TABLE in_space TABLESPACE space AS TABLE t';
{
	local $c->node(2)->{data} = "$c->{dir}/unencrypted";
	$c->create_first(2, initdb => ['--wal-segsize=1']);
	$c->sql(2, 'CREATE EXTENSION quantadb');
	like(($c->ask_join(2, 1))[2], qr/ERROR:.*directory is encrypted, but/s, 'a server on plain storage cannot join');
	my $token = $c->sql(1, q{SELECT quantadb_join_token('witness')});
	like(($c->ask_join(2, 1, token => $token))[2], qr/ERROR:.*directory is encrypted, but/s,
		'nor host a witness');
	$c->stop(2);
	ok(!has_marker('cloned', $c->node(2)->{data}), 'and has received no row');
}
$c->create_first($_, initdb => ['--wal-segsize=1']) for 2, 3;
$c->join_fresh(2);
$c->join_witness(3);
$c->wait_complete;

# A voter fetches the CA's key some time after it got its vote.
$c->wait_for(sub { -e "$disk/n2/data/quantadb/pgsql_tmp_keys/ca.key"
	  && -e "$disk/n3/quantadb_witness/pg_replslot/quantadb/pgsql_tmp_keys/ca.key" }, 30,
	'all voters have the key of the CA');
$c->sql(1, insert('streamed'));
$c->wait_replayed(2, 1);
$c->becomes(sub { has_marker('streamed', $c->wal_folder(3)) }, 1, 'the WAL of the witness contains rows');

$c->diverge(1, insert('lost'), 'CHECKPOINT');
$c->sql(2, insert('rewound'));
$c->start(1);
$c->becomes(sub { events('rewind_done') }, 1, 'the old primary is rewound');
$c->wait_complete;
ok(has_marker('lost', "$data/quantadb/lost"), 'and has saved its diverged WAL');

my $location = q{SELECT pg_tablespace_location(oid) FROM pg_tablespace WHERE spcname = 'exposed'};
make_directory("$disk/exposed");
$c->sql(2, "CREATE TABLESPACE exposed LOCATION '$disk/exposed'");
$c->wait_replayed(1, 2);
like($c->sql(1, $location), qr/^\Q$data\E/, 'a replica avoids a location that is not encrypted');

$c->stop(1);
$c->sql(2, insert('recloned'));
$c->remove_old_wal(2);
$c->start(1);
$c->becomes(sub { events('clone_done') }, 1, 'it is cloned after the WAL that it needs was removed');
$c->wait_complete;
like($c->sql(1, $location), qr/^\Q$data\E/, 'the clone avoids that location too');
$c->sql(2, 'DROP TABLESPACE exposed');
$c->wait_replayed(1, 2);
my $rows = $c->fingerprint(2);
is($c->fingerprint(1), $rows, 'and then has the same tables as the primary');

my @keys = map { slurp($_) =~ /PRIVATE KEY-----\n(.{64})\n/ }
  map { ("$_/quantadb/pgsql_tmp_keys/ca.key", "$_/quantadb/pgsql_tmp_keys/node.pem") }
  $data, $c->node(2)->{data}, "$disk/n3/quantadb_witness/pg_replslot";
is(scalar @keys, 6, 'each member has its own key and that of the CA');
$c->sql(2, "COPY (SELECT 'control-' || 'row') TO '$disk/plain/control'");
$c->stop($_) or die "n$_ does not stop" for 1, 2, 3;
$c->wait_for(sub { !grep { $c->routers($_) } $c->all }, 60, 'the routers have exited');

# ---- what was written where ----

SKIP:
{
	skip('the kernel has no fanotify', 3) if slurp("$c->{dir}/written") =~ /^unsupported/;

	# Events arrive in order, so these also show that all earlier ones were reported.
	my @controls = map { run(@as_server, 'sh', '-c', 'f=$(mktemp -p "$0") && rm "$f" && printf %s "$f"', $_) } qw(/tmp /var/tmp /dev/shm), $c->{dir};
	$c->wait_for(sub { index(slurp("$c->{dir}/written"), $controls[-1]) >= 0 }, 30, 'the audit is complete');
	my %written = map { (s/ \(deleted\)$//r => 1) } grep { m{^/} } split(/\n/, slurp("$c->{dir}/written"));
	is(scalar(grep { delete $written{$_} } @controls, "$disk/plain/control"), 5, 'the audit sees files that are written elsewhere, even if they are removed');
	is_deeply([ grep { my $part = $_; !grep { index($_, $part) >= 0 } keys %written }
			qw(/quantadb/lost/ _keys/ _raft/ /quantadb_witness/) ],
		[], 'it has seen saved WAL, keys, the Raft log and the witness');
	my $inside = join('|', @encrypted);
	delete @written{ grep { m{^\Q$c->{dir}\E/unencrypted/} } keys %written };
	my $of_postgresql = qr{^\Q$c->{dir}\E/(?:n\d\.log|\.s\.PGSQL\.\d+\.lock)$|^/dev/shm/PostgreSQL\.\d+$};
	is_deeply([ sort grep { !m{^\Q$disk\E/(?:$inside)/} && !/$of_postgresql/ } keys %written ], [],
		q{only PostgreSQL's logs, socket locks and shared memory are outside the encrypted directories});
}
$audit->kill_kill;
undef $audit;
unlike(join('', map { slurp($c->node($_)->{log}) } $c->all), qr/marker-[a-z]|PRIVATE KEY/, 'the logs contain no row and no key');

# This also discards the keys, as a reboot does.  Freed blocks keep their contents.
$c->wait_for(sub { run('umount', $disk); 1 }, 30, 'no process uses the disk');
my $control = 'control-row';
is(run('sh', '-c', 'tr -s "\0" "\n" <"$0" | grep -aoF "$@" | sort -u', $image, map { ('-e', $_) } $control, 'marker-', 'PRIVATE KEY', @keys),
	"$control\n", 'a search of the disk image finds the unencrypted row, but no other row and no key');

# ---- waiting for storage ----

my ($waiter, $said);

sub start_waiting
{
	my @arguments = @_;
	$said = '';
	$waiter = IPC::Run::start([ qw(setpriv --reuid postgres --regid postgres --clear-groups env -C /), @arguments ], '<', \undef, '>&', \$said);
	return;
}

sub still_runs { $waiter->pump_nb; return $waiter->pumpable }

sub waits
{
	my ($pattern, $name) = @_;
	return $c->becomes(sub { still_runs() ? $said : 'has exited' }, qr/waiting: $pattern[^\n]*\n\z/, $name);
}

sub exit_status
{
	$c->wait_for(sub { !still_runs() }, 30, 'the script exits');
	$waiter->finish;
	return $waiter->full_result(0) / 256;
}

sub waits_until_stopped
{
	my ($arguments, $pattern, $name) = @_;
	start_waiting(@$arguments);
	waits($pattern, $name);
	$waiter->signal('TERM');
	return is(exit_status(), 1, 'and SIGTERM ends the wait with a failure');
}

sub passes
{
	my ($arguments, $name) = @_;
	start_waiting(@$arguments);
	return is(exit_status() . $said, '0', $name);
}

sub locked { my ($name) = @_; return qr{directory "\Q$disk/$name\E" is encrypted and locked} }

# The mount point is empty now, as that of a LUKS volume that has not been opened.
passes([ $script, $data ], 'without a requirement, a missing data directory is a new one');
waits_until_stopped([ 'QUANTADB_REQUIRE_STORAGE=encrypted', $script, $data ], qr/.* is not on encrypted storage/, 'an empty mount point is not encrypted');
waits_until_stopped([ $script, '--require=mounted', '/no/such/volume' ], qr/.* is on the root file system/, 'the root file system does not count as mounted');
start_waiting($script, @$_), is(exit_status(), 2, "invalid arguments are rejected: @$_") for [ '--require=encrpyted', 'x' ], [ 'x', '--require=mounted' ], [];

start_waiting($script, "--require=$disk", $data);
waits(qr/nothing is mounted on "\Q$disk\E"/, 'the script waits for a required mount point');
ok(!(() = glob "$disk/* $disk/.[!.]*"), 'which has stayed empty');
mount_disk();
for my $step ([ n1 => 'the parent of the data directory' ], [ wal => 'the parent of pg_wal' ], [ space => 'a tablespace' ])
{
	waits(locked($step->[0]), "then while $step->[1] is locked");
	fscrypt('unlock', "$disk/$step->[0]");
}
is(exit_status(), 0, 'and succeeds when all are unlocked');
passes([ $script, "--require=$_", $data ], "the directory is now $_") for qw(encrypted mounted);
waits_until_stopped([ $script, "$disk/n3" ], locked('n3'), 'a data directory that is itself locked is not taken for empty');
waits_until_stopped([ $script, "$disk/unused/data" ], locked('unused'), 'nor is a locked directory without files');
run('install', '-d', '-o', 'root', '-m', '755', "$disk/n2");
waits_until_stopped([ $script, "$disk/n2/data" ], locked('n2'), 'nor a locked one in which the user cannot write');
make_directory("$disk/n2");

# Volumes for WAL and tablespaces that are not mounted need no requirement.
for my $case ([ wal => qr/the target of link .*pg_wal" does not exist/ ], [ 'wal/pg_wal' => qr/directory .*pg_wal" is empty/ ])
{
	run('mount', '-t', 'tmpfs', 'tmpfs', "$disk/$case->[0]");
	waits_until_stopped([ $script, $data ], $case->[1], "the script waits if $case->[0] is an empty mount point");
	run('umount', "$disk/$case->[0]");
}
my ($tablespace) = map { readlink } glob "$data/pg_tblspc/*";
run('mount', '-t', 'tmpfs', 'tmpfs', $tablespace);
waits_until_stopped([ $script, $data ], qr/directory .*pg_tblspc.* is empty/, 'or if a tablespace is');
waits_until_stopped([ $script, '--require=encrypted', $data ], qr/directory "\Q$tablespace\E" is not on encrypted/, 'a requirement applies to tablespaces');
run('umount', $tablespace);

# Not every kernel has dm-crypt, so this imitates what /sys shows for a logical volume on two devices.
my $device = '/sys/dev/block/' . run('mountpoint', '-d', $disk) =~ s/\n//r;
run('mount', '-t', 'tmpfs', 'tmpfs', '/sys/dev/block');
run('install', '-d', map { "$device/$_" } qw(. dm slaves slaves/a slaves/a/dm slaves/b slaves/b/dm));
run('sh', '-c', 'umask 022; cd "$0"; echo LVM-x >dm/uuid; echo CRYPT-LUKS2-x >slaves/a/dm/uuid; echo CRYPT-INTEGRITY-x >slaves/b/dm/uuid', $device);
start_waiting($script, '--require=encrypted', "$disk/plain");
waits(qr/.* is not on encrypted storage/, 'a volume that is only partly on LUKS is not encrypted');
run('sed', '-i', 's/INTEGRITY/LUKS2/', "$device/slaves/b/dm/uuid");
is(exit_status(), 0, 'one that is entirely on LUKS is');
run('umount', '/sys/dev/block');

# ---- a server that is started without the script ----

sub server_waits
{
	my ($name, $test) = @_;
	return $c->becomes(sub { slurp($c->node(1)->{log}) }, qr/waiting: ${\ locked($name)}\n[^\n]*HINT[^\n]*\n\z/, $test);
}

sub start_n1 { return $c->pg_ctl(1, '-W', '-l', $c->node(1)->{log}, 'start') || die 'pg_ctl failed' }

fscrypt('lock', "$disk/$_") for qw(wal space);
start_n1();
server_waits('wal', 'the server itself waits for a locked pg_wal');
ok($c->stop(1), 'and can be stopped meanwhile');
start_n1();
fscrypt('unlock', "$disk/wal");
server_waits('space', 'it also waits for a locked tablespace');
fscrypt('unlock', "$disk/$_") for qw(space n2 n3);
$c->start($_) for 2, 3;
$c->wait_complete;
is($c->fingerprint($_), $rows, "after unlocking, n$_ has all its data") for 1, 2;
is(events('clone_done'), 1, 'without another clone');

$c->teardown;
$c->becomes(sub { system('umount', '--quiet', $disk); run('losetup', '-j', $image) }, '', 'the loop device is released');
done_testing();
