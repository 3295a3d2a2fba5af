# The primary has a standby run quantadb.backup_verify_command, and does that itself only if none will.
use strict;
use warnings;
use QuantaCluster;
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3, conf => "quantadb.backup_command = 'true'\n");
my $dir = $c->{dir};

sub configure
{
	my ($i, $setting) = @_;
	$c->sql($i, $_) for "ALTER SYSTEM SET quantadb.$setting", 'SELECT pg_reload_conf()';
	return;
}

# A backend can have reloaded before the coordinator has.  This request takes the coordinator more than one turn.
sub await_coordinator { my ($i) = @_; return $c->sql($i, 'SELECT quantadb_join_token()') }
sub runs { return join ' ', QuantaCluster::slurp("$dir/runs") =~ m{/(n\d) \d+$}mg }
sub last_pid { return (QuantaCluster::slurp("$dir/runs") =~ /(\d+)\n\z/)[0] }

sub results
{
	return join ' ', map { $_ > 0 ? 1 : 0 } ($c->http(1, '/metrics'))[1] =~ /^quantadb_backup_verify_last_\w+ (\S+)/mg;
}

# A command runs until the test gives it an exit status.
sub finish_with
{
	my ($status) = @_;
	my $file = "$dir/status." . last_pid();
	QuantaCluster::append_file("$file.new", $status);
	chmod 0644, "$file.new";
	return rename("$file.new", $file) || die "could not rename: $!";
}

sub back_up
{
	my $before = $c->sql(1, 'SELECT now()');
	$c->sql(1, 'SELECT quantadb_backup()');
	return $c->wait_for(sub { $c->sql(1, "SELECT last_success > '$before' FROM quantadb_backups") eq 't' }, 60,
		'a backup is taken');
}

my $command = "echo \$PWD \$\$ >>$dir/runs; "
  . "until [ -e $dir/status.\$\$ ]; do sleep 0.2; done; exit \$(cat $dir/status.\$\$)";
for my $i (2, 3)
{
	configure($i, "backup_verify_command = '$command'");
	$c->sql_becomes($i, 'SHOW quantadb.backup_verify_command', $command, "n$i can verify");
	await_coordinator($i);
}
$c->sql_becomes(1, q{SELECT count(*) FROM quantadb_nodes WHERE state = 'replica'}, 2, 'the primary sees both standbys');
configure(1, "backup_verify_command = '$command'");
$c->becomes(\&runs, 'n2', 'a standby verifies');
finish_with(7);
$c->becomes(\&results, '0 1', 'the primary reports its failure');
like($c->log_of(1), qr/verification of the backup failed: .*exit code 7 on node "n2"/, 'and names it');

back_up();
$c->becomes(\&runs, 'n2 n3', 'the other standby tries next');

# n2 has failed last, so the primary asks it only when n3 has refused.
my $pid = last_pid();
configure(3, 'backup_verify_interval = 0');
$c->becomes(\&runs, 'n2 n3 n2', 'if that one withdraws, the first takes over');
$c->becomes(sub { QuantaCluster::alive($pid) ? 1 : 0 }, 0, 'and the abandoned command ends');

$c->stop(2);
$c->becomes(\&runs, 'n2 n3 n2 n1', 'the primary verifies if the only willing standby has gone');
finish_with(0);
$c->becomes(\&results, '1 0', 'and reports the success');

configure(3, 'backup_verify_interval = 1');
$c->sql_becomes(3, 'SHOW quantadb.backup_verify_interval', '1s', 'n3 is willing again');
await_coordinator(3);
configure(1, 'backup_verify_interval = 1');
$c->becomes(\&runs, 'n2 n3 n2 n1 n3', 'and is asked the next time');
finish_with(0);
$c->becomes(sub { $c->log_of(1) }, qr/backup was verified in \S+ s on node "n3"/, 'its success counts');

# After a failover or a wake, the primary is always ready before the standbys are.
$c->becomes(\&runs, 'n2 n3 n2 n1 n3 n3', 'the next verification begins');
configure(3, 'backup_verify_interval = 0');
$c->becomes(sub { $c->log_of(1) }, qr/on node "n3".*waiting for a standby/s, 'the primary waits for an absent standby');
$c->start(2);
$c->becomes(\&runs, 'n2 n3 n2 n1 n3 n3 n2', 'which verifies when it is back');
done_testing();
