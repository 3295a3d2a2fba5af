# The primary runs quantadb.backup_command on schedule and on request, survives its failures, and
# leaves none of its processes behind.  Every member knows the last result.
use strict;
use warnings;
use QuantaCluster;
use Test::More;

my $c = QuantaCluster->new(n => 3);
my $dir = $c->{dir};
$c->{conf} = "quantadb.backup_command = 'echo \$PWD >>$dir/runs; . $dir/command'\nquantadb.backup_interval = 1d\n"
  . "quantadb.backup_verify_command = 'echo \$PWD >>$dir/verifications; test ! -e $dir/damaged'\n";

# One process ignores SIGTERM, and another leaves the process group.
my $hang = "(trap '' TERM; exec sleep 1000) & a=\$!; setsid sleep 1000 & echo \$\$ \$a \$! >$dir/pids; wait";

sub set_command
{
	my ($text) = @_;
	QuantaCluster::append_file("$dir/next", "$text\n");
	chmod 0644, "$dir/next";
	rename("$dir/next", "$dir/command") or die "could not rename: $!";
	return;
}

sub runs { return join ' ', QuantaCluster::slurp("$dir/runs") =~ m{/(n\d)$}mg }
sub events { my ($i) = @_; return $c->sql($i, q{SELECT string_agg(event, ' ' ORDER BY number) FROM quantadb_journal WHERE event ~ '^backup'}) }
sub configure { my ($i, $setting) = @_; $c->sql($i, $_) for "ALTER SYSTEM $setting", 'SELECT pg_reload_conf()'; return }

sub start_hanging
{
	my ($i, $request) = @_;
	my @pids;
	unlink "$dir/pids";
	set_command($hang);
	$request ? $request->() : $c->sql($i, 'SELECT quantadb_backup()');
	$c->wait_for(sub { (@pids = split ' ', QuantaCluster::slurp("$dir/pids")) == 3 }, 30, 'the command runs');
	set_command('true');
	return @pids;
}

sub all_end { my ($name, @pids) = @_; return $c->becomes(sub { scalar grep { QuantaCluster::alive($_) } @pids }, '0', $name) }

set_command('true');
$c->create_first(1);
$c->init(1);
$c->join_copy($_) for 2, 3;
$c->wait_complete;
$c->sql_becomes($_, 'SELECT last_success_node, failures, running FROM quantadb_backups', 'n1|0|f', "n$_ knows of the first backup") for $c->all;
is(runs(), 'n1', 'which was taken once');
my $time = $c->sql(1, 'SELECT floor(extract(epoch FROM last_success)) FROM quantadb_backups');
like(($c->http($_, '/metrics'))[1], qr/^quantadb_backup_last_success_timestamp_seconds $time\b/m, "n$_ has the metric") for $c->all;
like(($c->sql_try(2, 'SELECT quantadb_backup()'))[2], qr/25006/, 'a standby refuses a request');

sub verification { my ($i) = @_; return join ' ', map { $_ > 0 ? 1 : 0 } ($c->http($i, '/metrics'))[1] =~ /^quantadb_backup_verify_last_\w+ (\S+)/mg }
$c->becomes(sub { verification(1) }, '1 0', 'the first backup is verified');
like(QuantaCluster::slurp("$dir/verifications"), qr{/n\d\n\z}, "in a member's data directory");
is(scalar(() = $c->log_of(1) =~ /backup was verified/g), 1, 'once');
QuantaCluster::append_file("$dir/damaged", '');
configure(1, q{SET quantadb.backup_verify_interval = '1s'});
$c->becomes(sub { verification(1) }, '1 1', 'a failed verification is reported');
unlink "$dir/damaged" or die "could not remove the mark: $!";
$c->becomes(sub { verification(1) }, '1 0', 'until one succeeds');
configure(1, 'RESET quantadb.backup_verify_interval');

my $epoch = $c->sql(1, 'SELECT max(epoch) FROM quantadb_journal');
for my $case ([ 'exit 7', qr/exit code 7/ ], [ 'kill -KILL $$', qr/signal 9/ ], [ 'kill -QUIT 0', qr/signal 3/ ], [ '/no/such/program', qr/not found/ ])
{
	set_command("ulimit -c 0; $case->[0]");
	$c->sql(1, 'SELECT quantadb_backup()');
	$c->sql_becomes(2, 'SELECT error FROM quantadb_backups', $case->[1], "the failure of \"$case->[0]\" is reported");
}
like(($c->http(2, '/metrics'))[1], qr/^quantadb_backup_failures (?:[4-9]|\d\d)/m, 'the failures are counted');
is(events(1), 'backup backup_failed', 'and have one journal entry');
set_command('true');
$c->sql(1, 'SELECT quantadb_backup()');
$c->sql_becomes(1, 'SELECT failures, error, running FROM quantadb_backups', '0||f', 'a success ends the series');

my @pids = start_hanging(1);
is($c->sql(1, 'SELECT running FROM quantadb_backups'), 't', 'a backup is running');
ok($c->write_ok(1), 'and does not hold up the cluster');
configure(1, q{SET quantadb.backup_timeout = '1s'});
all_end('a timeout ends all its processes', @pids);

# The timeout must be gone before the next command hangs.  Until then it can also stop a retry, which
# continues the series of failures.
configure(1, 'SET quantadb.backup_timeout = 0');
$c->sql_becomes(1, 'SHOW quantadb.backup_timeout', '0', 'the timeout is off');
$c->becomes(sub { events(1) }, 'backup backup_failed backup backup_failed backup', 'the backup is retried without a request');
like($c->sql(1, q{SELECT reason FROM quantadb_journal WHERE event = 'backup_failed'}), qr/backup_timeout/, 'the journal names the timeout');
is($c->sql(1, 'SELECT max(epoch) FROM quantadb_journal'), $epoch, 'no failure has caused an election');

# A backup is due on n2 and n3, but not on n1.
configure($_, q{SET quantadb.backup_interval = '1s'}) for 2, 3;
@pids = start_hanging(1);
unlike(runs(), qr/n[23]/, 'standbys take no backups');
set_command("LC_ALL=C $ENV{PG_BINDIR}/pg_controldata . >>$dir/control");
$c->kill_all(1);
all_end('the processes of a backup end with a killed primary', @pids);
my $p = $c->await_primary;
$c->becomes(\&runs, qr/n$p n$p n$p$/, 'the new primary takes backups at its interval');
is((QuantaCluster::slurp("$dir/control") =~ /checkpoint's TimeLineID: *(\d+)/)[0], $c->sql($p, 'SELECT timeline_id FROM pg_control_checkpoint()'),
	'and none before the control file has its timeline');
for my $i (2, 3)
{
	configure($i, 'RESET quantadb.backup_interval');
	$c->sql_becomes($i, 'SHOW quantadb.backup_interval', '1d', "n$i has a long interval again");
}
$c->start(1);
$c->wait_complete;
$c->sql_becomes($p, 'SELECT last_success_node, running FROM quantadb_backups', "n$p|f", 'and has recorded them');

@pids = start_hanging($p);
my ($runs, $recorded) = (runs(), $c->sql($p, 'SELECT last_success, failures FROM quantadb_backups'));
$c->promote(1);
all_end('a switchover ends a backup', @pids);
$c->wait_complete;

@pids = start_hanging(1);
$c->stop($_) for 2, 3;
all_end('so does the loss of the majority', @pids);
$c->stop(1);
$c->start($_) for $c->all;
$c->wait_complete;
is($c->sql($_, 'SELECT last_success, failures FROM quantadb_backups'), $recorded, "n$_ remembers the last backup after a restart of all nodes") for $c->all;
is(runs(), "$runs n1", 'and no new primary has taken a backup early');

# This file is how quantadb-backup asks for a backup that closes a gap in the archive.
$p = $c->await_primary;
@pids = start_hanging($p, sub { QuantaCluster::append_file($c->node($p)->{data} . '/quantadb/backup_needed', '') });
$c->sql_becomes($p, q{SELECT count(*) > 0 FROM quantadb_journal WHERE event = 'backup_needed'}, 't', 'a gap is noted');
$c->stop($p);
all_end('a shutdown ends a backup', @pids);
my $next = $c->await_primary;
my ($before) = split /\|/, $recorded;
$c->sql_becomes($next, "SELECT last_success > '$before', running FROM quantadb_backups", 't|f',
	'the next primary repeats a backup that the archive needs');
done_testing();
