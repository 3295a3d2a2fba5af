# Sessions move between this release and the previous one, through the routers of both.
use strict;
use warnings;
use QuantaAuto;
use QuantaCluster;
use QuantaSession qw(query parse execute sync);
use Test::More;

my $previous = ($ENV{QUANTADB_RELEASES} // '') . '/0.5.0/bin/postgres';
plan(skip_all => 'release 0.5.0 needs the history of this checkout') if !-e $previous;

my $c = QuantaCluster->new_cluster(n => 3, postgres => $previous, conf => "autovacuum = off\n"
	  . "quantadb.router_timeout = 2min\nquantadb.router_replay_window = 1min\nquantadb.switchover_grace = 50ms");
$c->sql(1, 'CREATE TABLE t (x int)');
$c->node($_)->{postgres} = $c->{postgres} for 1, 3;
delete $c->{postgres};
$c->stop(2);
$c->start(2);
$c->wait_complete;
$c->await_routers;

my %routers = (this => 2, previous => 3);
my $rows = 0;

# The primary has the previous release, whose commands would not wait for a block on a replica.
my ($reader, $locker) = (QuantaAuto->new($c, $routers{this}), QuantaSession->new($c, $routers{this}));
$reader->on_replica('warm', query('TABLE t --warm'));
$reader->sql('BEGIN; TABLE t');
like($locker->ask('BEGIN; LOCK t NOWAIT'), qr/E:55P03/, 'so a block runs on the primary');
$_->sql('ROLLBACK') for $reader, $locker;
undef $_ for $reader, $locker;

sub begin_work
{
	my ($router) = @_;
	my %s = map { ($_ => QuantaSession->new($c, $router)) } qw(idle open long);
	$s{auto} = QuantaAuto->new($c, $router);
	$s{idle}->sql('PREPARE p (int) AS SELECT $1');
	$s{idle}->put(parse('named', 'SELECT 2'), parse('', 'SELECT 3'), sync)->answer;
	$s{open}->sql('BEGIN');
	$s{open}->put(parse('add', 'INSERT INTO t VALUES (1)'), execute('add'), sync)->answer;

	# The shape of a utility command includes its text.
	$s{long}->put(parse('long', 'SHOW port --' . 'x' x 600_000), sync)->answer eq '1 Z:I' or die 'could not prepare';
	return \%s;
}

for my $move ([ 2, 'this' ], [ 1, 'the previous' ])
{
	my ($target, $release) = @$move;
	my %work = map { ($_ => begin_work($routers{$_})) } keys %routers;
	$c->promote($target);
	$c->wait_complete;
	for my $router (sort keys %routers)
	{
		my $s = $work{$router};
		my $case = "to $release release, with the router of $router release";
		is($s->{open}->ask('COMMIT'), 'C:COMMIT Z:I', "$case: a transaction is replayed");
		$rows++;
		is($s->{idle}->put(execute('p', 1), execute('named'), execute(''), sync)->answer,
			'2 D:1 C:SELECT 1 2 D:2 C:SELECT 1 2 D:3 C:SELECT 1 Z:I', "$case: statements are restored");
		is($s->{long}->ask('SELECT 1'), 'FATAL:08006 closed', "$case: one without a shape ends its session");
		is($s->{auto}->sql('SELECT count(*) FROM t'), $rows, "$case: the route auto sees the commit");
	}
}
done_testing();
