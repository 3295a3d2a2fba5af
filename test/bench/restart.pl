# What clients of the routers lose in a rolling restart of three members: the standbys are restarted, the
# primary is switched over, and then it is restarted too.  Each member's router serves pgbench, whose
# transactions insert a row and notify, and a listener.  No client reconnects or retries.
#
# QUANTADB_BENCH_RUNS is the number of rolling restarts (default 3).
use strict;
use warnings;
use File::Basename qw(dirname);
use IPC::Run;
use List::Util qw(sum0);
use QuantaCluster;
use QuantaRounds qw(setting);
use Test::More;

plan skip_all => 'psycopg2 is not installed'
  if !eval { QuantaCluster::run_ok('/usr/bin/python3', '-c', 'import psycopg2'); 1 };

my $rounds = setting(RUNS => 3, 1);
my $clients = 4;
my $c = QuantaCluster->new_cluster(n => 3, quick => 1);
my %run;

sub launch
{
	my ($name, @command) = @_;
	$run{$name} = IPC::Run::start([ qw(setpriv --pdeathsig KILL), @command ], '>&', "$c->{dir}/$name.out");
	return;
}

sub output { my ($name) = @_; return QuantaCluster::slurp("$c->{dir}/$name.out") }
sub is_running { my ($name) = @_; $run{$name}->reap_nb; return $run{$name}->pumpable }
sub on_primary { my ($sql) = @_; return $c->sql($c->await_primary, $sql) }

# Waits until each pgbench has either committed more transactions or lost all of its connections.
sub await_progress
{
	my $last = on_primary('SELECT coalesce(max(id), 0) FROM events');
	for my $i ($c->all)
	{
		$c->wait_for(sub { !is_running("pgbench$i") || on_primary("SELECT count(*) FROM events WHERE router = $i AND id > $last") >= 20 },
			60, "pgbench commits through n$i");
	}
	return;
}

sub start_clients
{
	on_primary('CREATE TABLE events (id bigserial PRIMARY KEY, router int NOT NULL)');
	QuantaCluster::append_file("$c->{dir}/script",
		"BEGIN;\nINSERT INTO events (router) VALUES (:router) RETURNING id \\gset\nSELECT pg_notify('events', :id);\nCOMMIT;\n");
	$c->await_routers;
	for my $i ($c->all)
	{
		launch("listener$i", '/usr/bin/python3', dirname(__FILE__) . '/../drivers/listener.py', $c->conninfo_routed($i));
		$c->wait_for(sub { output("listener$i") =~ /^listening$/m }, 30, "the listener on n$i is ready");
	}
	launch("pgbench$_", "$ENV{PG_BINDIR}/pgbench", qw(-n -T 100000 -M prepared -c), $clients, "-Drouter=$_",
		'-f', "$c->{dir}/script", $c->conninfo_routed($_)) for $c->all;
	return await_progress();
}

sub restart
{
	my ($i) = @_;
	$c->pg_ctl($i, qw(-w -m fast -l), $c->node($i)->{log}, 'restart') or die "could not restart n$i";
	$c->wait_complete;
	return await_progress();
}

sub restart_all
{
	my $primary = $c->await_primary;
	my @standbys = $c->all_but($primary);
	restart($_) for @standbys;
	$c->promote($standbys[0]);
	$c->wait_complete;
	await_progress();
	return restart($primary);
}

sub stop_clients
{
	$run{$_}->signal('ALRM') for grep { is_running($_) } map { "pgbench$_" } $c->all;
	$c->wait_for(sub { !grep { is_running("pgbench$_") } $c->all }, 60, 'pgbench exits');
	on_primary(q{NOTIFY events, 'end'});
	$c->wait_for(sub { !grep { is_running("listener$_") } $c->all }, 60, 'the listeners exit');
	return;
}

start_clients();
restart_all() for 1 .. $rounds;
stop_clients();

my @events = split(/\n/, on_primary('SELECT id FROM events ORDER BY id'));
my (%lost, $failed);
for my $i ($c->all)
{
	my $report = output("pgbench$i");
	my %aborted = map { $_ => 1 } $report =~ /client (\d+) (?:script \d+ )?aborted/g;
	my ($processed) = $report =~ /actually processed: (\d+)/ or die "pgbench on n$i failed: $report";
	$lost{pgbench} += keys %aborted;
	$failed += sum0($report =~ /failed transactions: (\d+)/);
	is(on_primary("SELECT count(*) FROM events WHERE router = $i"), $processed, "pgbench on n$i has one row for each transaction")
	  unless %aborted;

	my $connected = $run{"listener$i"}->finish;
	$lost{listener} += $connected ? 0 : 1;
	is_deeply([ sort { $a <=> $b } output("listener$i") =~ /^(\d+)$/mg ], \@events, "the listener on n$i got each notification once")
	  if $connected;
}
printf "%d rolling restarts, %d transactions: %d of %d pgbench connections lost, %d of %d listeners lost, %d transactions failed\n",
  $rounds, scalar(@events), $lost{pgbench}, $clients * $c->{n}, $lost{listener}, $c->{n}, $failed;
is($lost{pgbench} + $lost{listener}, 0, 'no connection was lost');
done_testing();
