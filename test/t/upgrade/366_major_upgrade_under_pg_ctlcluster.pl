# The manual's steps for Debian: two data nodes and a witness under pg_ctlcluster, with their configuration
# in /etc/postgresql.  The test has its own mounts, in which both versions are where Debian puts them.
use strict;
use warnings;
use QuantaNet;
use IPC::Run;
use QuantaSession;
use QuantaUpgrade qw(old_bindir new_bindir);
use QuantaWitness;
use Test::More;

my $new = new_bindir();
my $old = QuantaCluster::server_version();
plan skip_all => 'needs Debian\'s server' if !-x '/usr/bin/pg_createcluster' || old_bindir() !~ m{./usr/lib/postgresql/15/bin$};
QuantaCluster::run_ok(qw(mount -t tmpfs -o mode=0755 tmpfs), $_) for qw(/usr/lib/postgresql /etc/postgresql /run/postgresql);
QuantaCluster::run_ok(qw(chown postgres: /etc/postgresql /run/postgresql));
QuantaCluster::run_ok(qw(mount --bind -o X-mount.mkdir), old_bindir() . '/..', "/usr/lib/postgresql/$old");
symlink("$new/..", '/usr/lib/postgresql/18') or die "could not create a link: $!";

my $c = QuantaWitness->new(n => 3, witnesses => 1);
local $ENV{PGCTLTIMEOUT} = 180;
my $ctl = 'pg_ctlcluster --skip-systemctl-redirect';
my $script = "$c->{dir}/start-18";
my ($text) = QuantaCluster::slurp('docs/upgrade/major.md') =~ /^```sh\n(#!.*?)^```/ms or die 'the manual has no script';
QuantaCluster::append_file($script, $text =~ s/^pg_ctlcluster/$ctl/mr);
QuantaCluster::append_file("$script.broken", $text =~ s/^pg_ctlcluster/false/mr);
chmod 0755, $script, "$script.broken";

# Runs the commands concurrently, and returns the status and the output of each.  A server would keep a pipe open.
sub as_postgres
{
	my (@commands) = @_;
	my @runs = map { IPC::Run::start([ qw(runuser -u postgres -- sh -c), "$commands[$_] >$c->{dir}/output.$_ 2>&1" ], '<', \undef) } 0 .. $#commands;
	$_->finish for @runs;
	return map { ($runs[$_]->full_result(0) >> 8) . ' ' . QuantaCluster::slurp("$c->{dir}/output.$_") } 0 .. $#commands;
}

sub upgrade_command { my ($i) = @_; return "/usr/lib/postgresql/$old/bin/quantadb upgrade --to 18 --max-pause 900 -h 127.0.0.1 -p " . $c->node($i)->{sql} }

for my $i ($c->all)
{
	my $node = $c->node($i);
	as_postgres("pg_createcluster $old n$i -d $node->{data} -p $node->{sql} -l $node->{log} -e UTF8 --locale C -- -A trust -N -k");
	QuantaCluster::append_file("/etc/postgresql/$old/n$i/conf.d/quantadb.conf", join '', "shared_preload_libraries = 'quantadb'\n",
		"quantadb.node_name = 'n$i'\nquantadb.heartbeat_interval = 300ms\nlisten_addresses = '127.0.0.1'\nssl = off\nshared_buffers = 16MB\n",
		map { "quantadb.${_}_port = $node->{$_}\n" } qw(raft replication http router));
	QuantaCluster::run_ok(qw(chown -R postgres: /etc/postgresql));
	like((as_postgres("$ctl $old n$i start"))[0], qr/^0 /, "n$i starts");
}
$c->init(1);
$c->join_fresh(2, 1);
$c->join_witness(3, 1);
$c->wait_complete;
$c->await_routers(1);
my $session = QuantaSession->new($c, 1);
$session->sql('CREATE TABLE t AS SELECT 1 AS x');
$c->wait_replayed(2, 1);

like((as_postgres(upgrade_command(1)))[0], qr/^2 .*managed by systemd or pg_ctlcluster.*--stop-command/s, 'without the two commands, the upgrade is refused');
like((as_postgres(upgrade_command(3)))[0], qr/^0 This witness switches/, 'a witness needs none');

# The start command of n2 cannot be tried, and fails after it has moved the configuration.
my @start = ("$script n1 %v", "$script.broken n2");
my @said = as_postgres(map { upgrade_command($_) . " --stop-command '$ctl $old n$_ stop' --start-command '$start[$_ - 1]'" } 1, 2);
like($said[0], qr/^0 .*Trying the commands.*This node runs PostgreSQL 18/s, 'a data node is upgraded');
like($said[1], qr/^1 .*cannot be tried.*This node runs PostgreSQL 18.*started with pg_ctl/s, 'so is one whose start command fails');
$c->wait_complete;
is($session->sql(q{SELECT current_setting('server_version_num')::int / 10000, x FROM t}), '18|1', 'a session continues with the new version');
is(join(', ', (as_postgres('pg_lsclusters -h'))[0] =~ /(\d+ n\d) +\d+ online/g), "$old n3, 18 n1, 18 n2", 'Debian knows which version each server has');

my $p = $c->await_primary;
like((as_postgres("$ctl 18 n$p restart"))[0], qr/^0 /, 'and can restart the primary');
$c->wait_complete;
done_testing();
