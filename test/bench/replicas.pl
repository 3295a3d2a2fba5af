# How fast open sessions reach new replicas, and how reads scale if each replica has a tenth of a core.
use strict;
use warnings;
use List::Util qw(min max);
use QuantaBench qw(median);
use QuantaCgroup;
use QuantaCluster;
use QuantaRounds qw(target);
use QuantaSession;
use Test::More;
use Time::HiRes qw(time sleep);

my $c = QuantaCluster->new(n => 13, conf => "max_connections = 80\nmax_wal_senders = 32");
$c->create_first;
$c->init(1);
$c->join_copy($_, 1) for 2, 3;
$c->await_routers(1);
$c->sql(1, 'CREATE TABLE t AS SELECT generate_series(1, 20000) x');
my $route = '-c quantadb.route=replica';

sub grow
{
	my @sessions = map { QuantaSession->new($c, 1, options => $route) } 1 .. 120;
	$sessions[$_]->sql("SET app.me = $_") for 0 .. $#sessions;
	$c->sql(1, 'ALTER SYSTEM SET quantadb.router_rebalance = off; SELECT pg_reload_conf()');
	$c->join_copy($_, 1, role => 'replica') for 4 .. 13;
	$c->sql(1, 'ALTER SYSTEM RESET quantadb.router_rebalance; SELECT pg_reload_conf()');
	my ($began, $errors, @counts) = (time, 0);
	while (time < $began + 300 && !(@counts && max(@counts) - min(@counts) <= 1))
	{
		my %on;
		sleep 0.5;
		$sessions[$_]->ask(q{SELECT current_setting('quantadb.node_name'), current_setting('app.me')}) =~ /D:n(\d+)\|$_ / ? $on{$1}++ : $errors++
		  for 0 .. $#sessions;
		@counts = map { $on{$_} // 0 } 2 .. 13;
	}
	printf "replicas, 120 sessions after growing from 2 to 12: %d to %d on each after %d s, %d moves, %d errors\n",
	  min(@counts), max(@counts), time - $began, $c->sql(1, 'SELECT rebalanced FROM quantadb_router'), $errors;
	cmp_ok(max(@counts) - min(@counts), '<=', 1, 'the sessions are spread evenly');
	return is($errors, 0, 'no session had an error');
}

sub reads_per_second
{
	my ($conninfo, $clients) = @_;
	my $said = QuantaCluster::run_ok("$ENV{PG_BINDIR}/pgbench", qw(-n -t 30 -c), $clients, '-f', "$c->{dir}/read.sql", "$conninfo options='$route'");
	return ($said =~ /tps = ([\d.]+)/)[0] // die "pgbench reported no rate: $said";
}

# The single replica is reached without the router.
sub scale
{
	$c->stop($_) for 10 .. 13;
	QuantaCluster::append_file("$c->{dir}/read.sql", "SELECT sum(x) FROM t;\n");
	return Test::More->builder->skip('the scaling of reads: cgroups cannot limit CPU time here')
	  if grep { !QuantaCgroup::limit_cpu($c, $_, 0.1) } 2 .. 9;
	my @rounds = map { [ reads_per_second($c->conninfo($_), 3), reads_per_second($c->conninfo_routed(1), 24) ] } 2 .. 6;
	QuantaCgroup::remove_all();
	printf "replicas, a tenth of a core each: %d reads/s on one, %d on 8\n",
	  median(map { $_->[0] } @rounds), median(map { $_->[1] } @rounds);
	return target('reads per second on eight replicas, over one', '>=', 2.5, map { $_->[1] / $_->[0] } @rounds);
}

grow();
scale();
done_testing();
