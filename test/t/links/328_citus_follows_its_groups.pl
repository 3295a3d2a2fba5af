# The real Citus over links: adding, draining and removing groups, a worker's switchover and its death, and the cost of
# links.  QUANTADB_ROUNDS and QUANTADB_SECONDS make the measurements longer.
use strict;
use warnings;
use QuantaClient;
use QuantaNet;
use QuantaCitus qw(require_citus new_groups add_shard on_primary open_bank start_process stop_processes start_tellers transfers audit);
use List::Util qw(max sum0);
use POSIX ();
use QuantaTiming qw(timing_ok);
use Test::More;
use Time::HiRes qw(time sleep);

require_citus();
my $rounds = $ENV{QUANTADB_ROUNDS} // 1;
my $seconds = $ENV{QUANTADB_SECONDS};
BAIL_OUT('QUANTADB_ROUNDS and QUANTADB_SECONDS must be positive') if grep { !/^[1-9]\d*$/ } $rounds, $seconds // ();

# On a busy machine, the logins alone can take a second, so a short run counts transactions.
my @length = $seconds ? ('-T', $seconds) : ('-t', 50);

my $net = QuantaNet->new(9);
my ($c, $w1, $w2) = new_groups($net, qw(coordinator w1 w2));
my $shards = q{SELECT string_agg(format('%s:%s%s', name, shards, why_not), ' ' ORDER BY name) FROM quantadb_shards};

sub median { my @sorted = sort { $a <=> $b } @_; return ($sorted[ $#sorted / 2 ] + $sorted[ @sorted / 2 ]) / 2 }

add_shard($c, $w1);
open_bank($c);
on_primary($c, $_) for 'CREATE TABLE currencies (code text PRIMARY KEY)', q{SELECT create_reference_table('currencies')};
add_shard($c, $w2);
my @tellers = start_tellers($c, 1, 1 .. 4);
on_primary($c, 'SELECT citus_rebalance_start()');
$c->becomes(sub { on_primary($c, $shards) }, 'coordinator:1 w1:9 w2:9', 'the rebalancer moves shards to a new group');
on_primary($c, 'SELECT citus_rebalance_wait()');
is(on_primary($w2, 'SELECT count(*) FROM accounts'), 1000, 'a worker can query all groups');
is(join('', map { on_primary($_, 'SELECT DISTINCT setting FROM quantadb_differences') } $c, $w1, $w2), '',
	'Citus has changed no setting on a primary alone');

sub await_transfers
{
	my $since = time;
	$c->wait_for(sub { (grep { $_->{began} > $since && $_->{outcome} eq 'done' } transfers($c)) >= 40 }, 60, 'transfers succeed');
	return;
}

await_transfers();
my $calm = time;
for my $group (($w1, $w2) x (2 * $rounds))
{
	$group->promote($group->await_primary % 3 + 1);
	$group->wait_complete;
	await_transfers();
}
stop_processes(@tellers);
my @during = grep { $_->{began} > $calm } transfers($c);
is(join("\n", map { "$_->{state} $_->{error}" } grep { $_->{outcome} ne 'done' } @during), '', 'switchovers of workers cause no error');
note(sprintf('%d transfers during %d switchovers; the slowest took %.0f ms', scalar(@during), 4 * $rounds,
		1000 * max(map { $_->{ended} - $_->{began} } @during)));

# Writes the time of each success to a file.  $connect is called again after a failure.
sub start_probe
{
	my ($file, $sql, $connect) = @_;
	unlink $file;
	return start_process(
		sub {
			for (my $socket; $_[0]->(); sleep 0.005)
			{
				$socket ||= $connect->() or next;
				if ((QuantaClient::query($socket, $sql) // 'lost') eq '') { QuantaCluster::append_file($file, time . "\n") }
				else { $socket = undef }
			}
		});
}

sub times_after { my ($file, $at) = @_; return grep { $_ > $at } QuantaCluster::slurp($file) =~ /^(.*)\n/mg }

# The cluster's own outage is that of a client that tries its members directly, in turn.
on_primary($w1, 'CREATE TABLE own (n int)');
my $account = on_primary($c, "SELECT min(g) FROM generate_series(1, 100) g, pg_dist_shard_placement
	WHERE shardid = get_shard_id_for_distribution_column('accounts', g) AND nodeport = $w1->{port}");
my (@own, @extra);
for (1 .. $rounds)
{
	my @files = map { "$c->{dir}/probe.$_" } qw(own citus);
	my $next = 0;
	my @probes = (
		start_probe($files[0], 'INSERT INTO own VALUES (1)', sub { QuantaClient::connect_to(@{ $w1->node(1 + $next++ % 3) }{qw(host sql)}) }),
		start_probe($files[1], "UPDATE accounts SET balance = balance WHERE id = $account",
			sub { QuantaClient::connect_to(@{ $c->node(1) }{qw(host router)}) }));
	$c->wait_for(sub { !grep { times_after($_, 0) < 20 } @files }, 60, 'the probes write');
	my $p = $w1->await_primary;
	my $killed = $w1->kill_all($p);
	$c->wait_for(sub { !grep { times_after($_, $killed) < 20 } @files }, 60, 'the probes write again');
	stop_processes(@probes);

	# An answer may have been on its way at the kill, so the pause ends with the longest gap.
	my ($own, $citus) = map {
		my @times = ($killed, (times_after($_, $killed))[ 0 .. 2 ]);
		my ($end) = sort { $times[$b] - $times[ $b - 1 ] <=> $times[$a] - $times[ $a - 1 ] } 1 .. 3;
		1000 * ($times[$end] - $killed);
	} @files;
	push @own, $own;
	push @extra, $citus - $own;
	$w1->start($p);
	$w1->wait_complete(120);
}
note(sprintf('kills: own outage %s ms; through Citus %s ms more', map { join(' ', map { sprintf('%.0f', $_) } @$_) } \@own, \@extra));
timing_ok(median(@extra), '<=', 100, 'milliseconds that Citus pauses longer than the worker group');

# Seconds of processor time of all processes in this test's namespace, and of the routers among them.
sub processor_time
{
	my ($all, $routers) = (0, 0);
	for my $process (glob '/proc/[0-9]*')
	{
		my @fields = split(' ', QuantaCluster::slurp("$process/stat") =~ s/^.*\) //sr) or next;
		my $used = sum0(@fields[ 11 .. 14 ]) / POSIX::sysconf(POSIX::_SC_CLK_TCK());
		$all += $used;
		$routers += $used if QuantaCluster::slurp("$process/cmdline") =~ /quantadb (?:router|link)/;
	}
	return ($all, $routers);
}

# Points Citus at the links, or at the workers' primaries.  TLS to the servers is Citus's default.
sub route
{
	my ($way) = @_;
	my $mode = $way eq 'direct with TLS' ? 'require' : 'disable';
	for my $group ($w1, $w2)
	{
		my ($host, $port) = $way eq 'links' ? ('localhost', $group->{port}) : @{ $group->node($group->await_primary) }{qw(host sql)};
		on_primary($c, "SELECT citus_update_node($group->{node_id}, '$host', $port)");
	}
	on_primary($c, $_) for "ALTER SYSTEM SET citus.node_conninfo = 'sslmode=$mode'", 'SELECT pg_reload_conf()';
	$c->wait_for(sub { on_primary($c, q{SELECT current_setting('citus.node_conninfo'), every(metadatasynced) FROM pg_dist_node}) eq "sslmode=$mode|t" },
		60, "Citus uses the way: $way");
	return;
}

for my $group ($c, $w1, $w2)
{
	my $node = $group->node($group->await_primary);
	$group->{node_id} = on_primary($c, "SELECT nodeid FROM pg_dist_node WHERE nodeport = $group->{port}") if $group != $c;
	QuantaCluster::run_ok(@{ $node->{enter} }, qw(openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=test),
		-keyout => "$node->{data}/server.key", -out => "$node->{data}/server.crt");
	on_primary($group, $_) for 'ALTER SYSTEM SET ssl = on', 'SELECT pg_reload_conf()';
}
my %scripts = (
	reads => "\\set a random(1, 1000)\nSELECT balance FROM accounts WHERE id = :a;\n",
	transfers => "\\set a random(1, 500)\n\\set b random(501, 1000)\nBEGIN;\nUPDATE accounts SET balance = balance - 0 WHERE id = :a;\n"
	  . "UPDATE accounts SET balance = balance + 0 WHERE id = :b;\nCOMMIT;\n");
QuantaCluster::append_file("$c->{dir}/$_.sql", $scripts{$_}) for keys %scripts;
my @ways = ('direct with TLS', 'direct', 'links');
my %result;
for my $way ((@ways) x $rounds)
{
	route($way);
	for my $load (sort keys %scripts)
	{
		my @before = processor_time();
		my $out = QuantaCluster::run_ok("$ENV{PG_BINDIR}/pgbench", qw(-n -c 8 -M prepared), @length, '-f', "$c->{dir}/$load.sql",
			$c->conninfo($c->await_primary) . ' sslmode=disable');
		my @after = processor_time();
		my ($count, $tps) = $out =~ /actually processed: (\d+).*^tps = ([\d.]+)/ms or die "pgbench: $out";
		push @{ $result{$load}{$way} }, [ $tps, map { 1e6 * ($after[$_] - $before[$_]) / $count } 0, 1 ];
	}
}
for my $load (sort keys %scripts)
{
	my %tps;
	for my $way (@ways)
	{
		my @medians = map { my $column = $_; median(map { $_->[$column] } @{ $result{$load}{$way} }) } 0 .. 2;
		$tps{$way} = $medians[0];
		note(sprintf('%s, %s: %.0f per second; %.0f us of processor time each, %.0f of them in routers (rounds: %s)',
				$load, $way, @medians, join(' ', map { int($_->[0]) } @{ $result{$load}{$way} })));
	}
	timing_ok($tps{links} / $tps{'direct with TLS'}, '>=', 0.85, "$load through links, relative to direct connections");
}

like(($c->sql_try($c->await_primary, q{SELECT quantadb_remove_shard('w1')}))[2], qr/still has shards/, 'a group with shards is not removed');
on_primary($c, "SELECT citus_drain_node('localhost', $w1->{port})");
on_primary($c, q{SELECT quantadb_remove_shard('w1')});
is(on_primary($c, $shards), 'coordinator:1 w2:17', 'a drained group is removed');
is(on_primary($w1, 'SELECT count(*) FROM quantadb_links') . on_primary($w2, 'SELECT count(*) FROM quantadb_links'), '02', 'with its links');
add_shard($c, $w1);
is(on_primary($w1, 'SELECT count(*) FROM accounts'), 1000, 'and can be added again');
audit($c, $w1, $w2);

done_testing();
