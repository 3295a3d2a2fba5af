# The ways out that docs/deploy/migrate.md describes: the primary is lost for good during an adoption, and
# the operator gives up a dissolution.
use strict;
use warnings;
use QuantaCluster;
use QuantaMigration qw(plain_servers run_step slots_of steps_of);
use Test::More;

subtest 'the primary is lost' => sub {
	my $c = plain_servers(3, 'n2');
	my @joins = steps_of($c, 1, q{SELECT standby, statement FROM quantadb_adopt('test')});
	$c->be_patient(1);
	run_step($c, $joins[0], 'replica');
	$c->stop(2);
	$c->sql(1, 'INSERT INTO w VALUES (1)');
	$c->kill_all(1);

	# The call is refused until n3 has noticed the loss.
	$c->wait_for(sub { ($c->sql_try(3, q{SELECT quantadb_recover('test')}))[2] !~ /ERROR/ }, 60, 'n3 recovers');
	$c->await_primary;
	is($c->sql(3, 'SELECT count(*) FROM w'), 1, 'the standby that has joined recovers the commit that only it confirmed');
	ok($c->write_ok(3), 'and accepts writes');
	$c->teardown;
};

subtest 'a dissolution is given up' => sub {
	my $c = plain_servers(3, 'ANY 1 (*)');
	my @joins = steps_of($c, 1, q{SELECT standby, statement FROM quantadb_adopt('test')});
	$c->be_patient(1);
	run_step($c, $_, 'replica') for @joins;
	$c->wait_complete;
	my @steps = steps_of($c, 1, q{SELECT node, statement FROM quantadb_dissolve('user=replicator')});
	run_step($c, $_, 'inert') for @steps[ 0, 1 ];
	$c->becomes(sub { slots_of($c, 1) }, 'n2:true n3:true', 'the standbys have left');
	is($c->sql(1, q{SELECT statement FROM quantadb_dissolve('user=replicator')}), 'SELECT quantadb_leave();', 'a repeated call shows the remaining step');
	is($c->sql(1, 'SHOW quantadb.awaited_standbys'), '"n2", "n3"', 'and remembers them');
	for my $i (2, 3)
	{
		my $token = $c->sql(1, 'SELECT quantadb_join_token()');
		run_step($c, [ $i, "SELECT quantadb_join('127.0.0.1:" . $c->node(1)->{http} . "', '$token')" ], 'replica');
	}
	$c->wait_complete;
	$c->sql_becomes(1, 'SHOW quantadb.awaited_standbys', '', 'when they have joined again, the wait ends');
	$c->becomes(sub { slots_of($c, 1) }, '', 'and their slots are dropped');
	$c->kill_all(1);
	ok($c->write_ok($c->await_primary), 'the cluster fails over');
};

done_testing();
