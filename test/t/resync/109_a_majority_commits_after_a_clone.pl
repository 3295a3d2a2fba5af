# One voter is lost, and another one needs a clone before it can acknowledge anything.  Writes resume
# without an operator, whether the primary stays or is replaced, and also if that voter is a witness.
use strict;
use warnings;
use QuantaAsyncSession;
use QuantaSession qw(query);
use QuantaWitness;
use Test::More;

my $conf = "wal_keep_size = 16MB\nquantadb.wal_retention_limit = 64MB\nwal_level = logical\n";

sub resumes
{
	my ($c, $away, $lost, $what) = @_;
	my $p = $c->primary;
	$c->kill_all($away);
	$c->outrun($p, $away);
	$c->sql($p, "INSERT INTO t VALUES ('$what')");
	$c->kill_all($lost);
	$c->start($away);
	$c->wait_for(sub { $p = $c->primary; $p && $c->write_ok($p) }, 90, "writes resume: $what");
	is($c->sql($p, "SELECT count(*) FROM t WHERE v = '$what'"), '1', "$what: writes resume, and no commit is lost");
	return $p;
}

{
	my $c = QuantaWitness->new_cluster(n => 3, conf => $conf);
	$c->sql(1, 'CREATE TABLE t (v text)');
	$c->sql(1, "SELECT quantadb_set('open_timeout', '3s')");

	# Subscriptions occupy the background workers that the source of a clone would use.
	my $publisher = QuantaCluster->new(n => 1, conf => "wal_level = logical\n");
	$publisher->create_first(1, no_preload => 1);
	$publisher->sql(1, 'CREATE PUBLICATION p');
	$c->sql(1, "CREATE SUBSCRIPTION s$_ CONNECTION '" . $publisher->conninfo(1) . "' PUBLICATION p") for 1 .. 4;
	$c->sql_becomes(1, 'SELECT count(pid) FROM pg_stat_subscription', '4', 'all background workers are in use');
	is(resumes($c, 3, 2, 'the primary stays'), 1, 'on the same primary');
	$c->sql(1, "DROP SUBSCRIPTION s$_") for 1 .. 4;
	$c->start(2);
	$c->wait_complete(120);

	# The clone takes longer than open_timeout.
	$c->sql(3, "ALTER SYSTEM SET quantadb.clone_rate = '4MB'");
	is(resumes($c, 3, 1, 'the primary is lost'), 2, 'on the voter that had every commit');
	$c->teardown;
}

{
	my $c = QuantaWitness->new_cluster(n => 3, witnesses => 1, conf => $conf);
	$c->sql(1, 'CREATE TABLE t (v text)');
	resumes($c, 3, 2, 'the witness');

	# The witness has also copied the WAL that n2 lacks from before its own checkpoint.
	$c->sql(1, "INSERT INTO t VALUES ('on the witness')");
	$c->kill_all(1);
	$c->start(2);
	$c->wait_for(sub { $c->write_ok(2) }, 90, 'n2 takes over');
	is($c->sql(2, "SELECT count(*) FROM t WHERE v = 'on the witness'"), '1', 'what the new witness acknowledged survives the primary');
	$c->teardown;
}

# The other data node is down.  The witness keeps all WAL that it lacks, and commits stop before the retention limit
# (I39).  Only with asynchronous durability do they go on, and then the journal warns.
{
	my $c = QuantaWitness->new_cluster(n => 3, witnesses => 1, conf => $conf);
	my $switch = q{SELECT pg_logical_emit_message(false, 'test', ''), pg_switch_wal()};
	my $journal = sub { return join "\n", map {"$_->{event} $_->{node}"} @{ $c->journal($_[0]) } };
	$c->sql(1, 'CREATE TABLE t (v text)');
	$c->kill_all(2);
	$c->sql(1, "INSERT INTO t VALUES ('within the limit')");
	$c->sql(1, $switch) for 1 .. 6;
	my $session = QuantaAsyncSession->new(@{ $c->node(1) }{qw(host sql)});
	$session->put(query("INSERT INTO t VALUES ('beyond the limit')"));
	$c->sql_becomes(1, q{SELECT cause FROM quantadb_problems WHERE name = 'commits_stalled'},
		qr/node n2 is too far behind to catch up from a witness; start that node/, 'the problem says why commits wait');
	$c->sql(1, 'CHECKPOINT');
	is($c->sql(1, 'SELECT v FROM t'), 'within the limit', 'reads go on, and the commit waits');
	$c->kill_all(1);
	$c->start(2);
	$c->wait_for(sub { $c->state(2) eq 'primary' }, 90, 'n2 takes over');
	is($c->sql(2, "SELECT count(*) FROM t WHERE v = 'within the limit'"), 1, 'the witness has kept what n2 lacked');

	$c->sql(2, q{SELECT quantadb_set('durability', 'async')});
	$c->outrun(2, 1);
	ok($c->write_ok(2), 'asynchronous commits go on beyond the limit');
	$c->becomes(sub { $journal->(2) }, qr/^wal_released n1$/m, 'the journal says that n1 cannot take over');
	$c->sql(2, q{SELECT quantadb_set('durability', 'quorum')});
	$c->sql_becomes(2, q{SELECT count(*) FROM quantadb_problems WHERE cause ~ 'n1 is too far behind'}, 1,
		'others do not');
	$c->sql(2, q{SELECT quantadb_remove('n1')});
	ok($c->write_ok(2), 'until that node is removed');
}
done_testing();
