# pg_recvlogical and an external subscriber follow the primary under load, through a switchover to a cloned
# node, two killed primaries and a rewind.  They receive every acknowledged row in commit order, and no row that
# the cluster lacks.
use strict;
use warnings;
use QuantaClient;
use QuantaCluster;
use QuantaConsumer;
use Test::More;

my $outside = 4;
my $c = QuantaCluster->new(n => 4, conf => "wal_level = logical\n");
$c->{n} = 2;
$c->create_first(1);
$c->init(1);
$c->join_copy(2, 1);
$c->{n} = 3;					# the consumers already list the third node
$c->create_first($outside);
$c->sql($_, 'CREATE TABLE t (x bigint PRIMARY KEY)') for 1, $outside;
$c->sql(1, 'CREATE PUBLICATION p FOR TABLE t');
$c->sql(1, q{SELECT pg_create_logical_replication_slot('cdc', 'test_decoding')});
QuantaConsumer::consume($c, 'cdc', 'skip-empty-xacts=1');
QuantaConsumer::subscribe($c, $outside);
my @writers = QuantaClient::start($c, 2, 't', 0.01);
END { my $code = $?; QuantaClient::stop(@writers) if @writers; $? = $code }

sub consumers_go_on
{
	my ($what) = @_;
	my $from = $c->sql($outside, 'SELECT count(*) FROM t');
	my $read = () = QuantaConsumer::numbers($c, 'cdc');
	$c->wait_for(sub { $c->sql($outside, 'SELECT count(*) FROM t') > $from + 20 }, 60, "the subscriber gets rows: $what");
	$c->wait_for(sub { my $now = () = QuantaConsumer::numbers($c, 'cdc'); $now > $read + 20 }, 60, "pg_recvlogical gets rows: $what");
	pass("both go on: $what");
	return;
}

consumers_go_on('at first');
$c->join_fresh(3, 1);
$c->wait_complete;
my $slots = q{SELECT string_agg(slot_name || ' ' || wal_status, ', ' ORDER BY slot_name) FROM pg_replication_slots WHERE slot_type = 'logical'};
$c->sql_becomes($_, $slots, 'cdc reserved, s reserved', "n$_ has both slots") for 1 .. 3;
$c->promote(3);
$c->wait_for(sub { $c->state(3) eq 'primary' }, 60, 'n3 is primary');
consumers_go_on('a cloned node is the primary');
for my $time (1, 2)
{
	my $killed = $c->await_primary;
	# Commits that no other node has, so that this one has to rewind.
	$time == 1 ? $c->diverge($killed, 'INSERT INTO t SELECT g FROM generate_series(1000000001, 1000000100) g') : $c->kill_all($killed);
	$c->await_primary;
	consumers_go_on("killed primary $time");
	$c->start($killed);
	$c->wait_complete;
}
QuantaClient::stop(splice @writers);

my $p = $c->await_primary;
# The last commit of a stopped writer may still be waiting for its quorum.
$c->wait_for(sub { $c->sql($p, q{SELECT count(*) FROM pg_stat_activity WHERE query LIKE 'INSERT INTO t VALUES%'}) eq '0' },
	60, 'the sessions of the writers have ended');
is(join(' ', $c->missing_numbers($p, 't')), '', 'the cluster has all acknowledged rows');
my $all = 'SELECT count(*), sum(x) FROM t';
$c->sql_becomes($outside, $all, $c->sql($p, $all), 'the subscriber has the rows of the cluster, and no others');
my %there = map { $_ => 1 } split(/\n/, $c->sql($p, 'SELECT x FROM t'));
$c->wait_for(sub { my @now = QuantaConsumer::numbers($c, 'cdc'); @now >= keys %there }, 60, 'pg_recvlogical has as many');
my @came = QuantaConsumer::numbers($c, 'cdc');
is(join(' ', grep { !$there{$_} } @came), '', 'pg_recvlogical got no row that the cluster does not have');
is(scalar(@came), scalar(keys %there), 'and all that it has');
for my $w (0, 1)
{
	my @own = grep { $_ % 2 == $w } @came;
	is(scalar(grep { $own[$_] < $own[$_ - 1] } 1 .. $#own), 0, "in the order in which client $w has committed");
}
done_testing();
