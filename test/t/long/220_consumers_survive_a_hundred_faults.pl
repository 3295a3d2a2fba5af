# A subscriber, pg_recvlogical and pg_receivewal follow a cluster under pgbench through random kills,
# switchovers, rewinds and clones.  They receive every acknowledged row of heap and quantadb tables in commit
# order, and no row that the cluster lacks.  Options: QUANTADB_FAULTS (default 100) and QUANTADB_SEED.
use strict;
use warnings;
use File::Path qw(remove_tree);
use QuantaBench qw(pgbench);
use QuantaClient;
use QuantaCluster;
use QuantaConsumer;
use Test::More;

my $seed = $ENV{QUANTADB_SEED} || time;
my $outside = 4;
my $c = QuantaCluster->new(n => 4, conf => "wal_level = logical\n");
$c->{n} = 3;
$c->create_first;
$c->init(1);
$c->join_copy($_) for 2, 3;
$c->wait_complete;
$c->create_first($outside, no_preload => 1);

# The subscriber's t and history have no keys, so a row that is applied twice shows up as a duplicate.
my @tables = qw(t pgbench_accounts pgbench_tellers pgbench_branches pgbench_history);
pgbench($c, 1, '-i', '-q');
pgbench($c, $outside, '-i', '-I', 'tp');
$c->sql(1, "ALTER TABLE pgbench_$_ SET ACCESS METHOD quantadb") for qw(accounts tellers);
$c->sql($_, 'CREATE TABLE t (x bigint) PARTITION BY HASH (x);
	CREATE TABLE t0 PARTITION OF t FOR VALUES WITH (MODULUS 2, REMAINDER 0);
	CREATE TABLE t1 PARTITION OF t FOR VALUES WITH (MODULUS 2, REMAINDER 1)' . ($_ == 1 ? ' USING quantadb' : '')) for 1, $outside;
$c->sql($outside, 'ALTER TABLE t ADD arrived bigserial');
$c->sql(1, 'CREATE PUBLICATION p FOR TABLE ' . join(', ', @tables));
$c->sql(1, q{SELECT pg_create_logical_replication_slot('cdc', 'test_decoding'), pg_create_physical_replication_slot('backup', true)});
QuantaConsumer::subscribe($c, $outside);
$c->sql_becomes($outside, q{SELECT bool_and(srsubstate = 'r') FROM pg_subscription_rel}, 't', 'the subscriber has its first copy');
QuantaConsumer::consume($c, 'cdc', 'skip-empty-xacts=1');
mkdir "$c->{dir}/wal";
QuantaConsumer::repeat($c, 'backup', 'pg_receivewal', '-d', $c->conninfo_rw(2), '-S', 'backup', '-D', "$c->{dir}/wal", '-n', '--synchronous');
my $pgbench = QuantaConsumer::repeat($c, 'pgbench', 'pgbench', '-n', '-c', 2, '-R', 100, '-T', 3600, $c->conninfo_rw(2));
my @writers = QuantaClient::start($c, 2, 't', 0.005);
END { my $code = $?; QuantaClient::stop(@writers) if @writers; $? = $code }

sub pick { my (@all) = @_; return $all[ rand @all ] }

# Each function takes the primary and another node as arguments.
my %faults = (
	'kill of the primary' => sub { $c->kill_all($_[0]); $c->await_primary },
	'kill of a replica' => sub { $c->kill_all($_[1]) },
	switchover => sub { $c->sql($_[1], 'SELECT quantadb_promote()') },
	rewind => sub { $c->diverge($_[0], 'INSERT INTO t SELECT -g - 100 * txid_current() FROM generate_series(1, 100) g') },
	clone => sub {
		my ($p, $i) = @_;
		$c->kill_all($i);
		$c->sql($p, "SELECT quantadb_remove('n$i')");
		remove_tree($c->node($i)->{data});
		$c->join_fresh($i, $p);
	});

sub await_copies
{
	my $usable = q{SELECT count(*) FROM pg_replication_slots WHERE slot_name IN ('s', 'cdc', 'backup') AND wal_status <> 'lost'};
	return $c->wait_for(sub { !grep { $c->sql($_, $usable) != 3 } $c->all }, 10, 'each member has the three slots');
}

note("seed $seed");
srand $seed;
my @drawn = map { pick(sort keys %faults) } 1 .. $ENV{QUANTADB_FAULTS} || 100;
my %done;
await_copies();
for my $n (1 .. @drawn)
{
	my $fault = $drawn[ $n - 1 ];
	my $p = $c->await_primary;
	note("$n: $fault, n$p is primary");
	$faults{$fault}->($p, pick($c->all_but($p)));
	$c->start($_) for grep { !$c->postmaster($_) } $c->all;
	$c->wait_complete;
	await_copies();
	$done{$fault}++;
}
note(join(', ', map { "$_: $done{$_}" } sort keys %done));
QuantaClient::stop(splice @writers);
QuantaConsumer::stop($pgbench);

my $p = $c->await_primary;
$c->wait_for(sub { $c->sql($p, q{SELECT count(*) FROM pg_stat_activity WHERE backend_type = 'client backend'}) == 1 }, 30, 'the load has ended');
$c->sql($p, 'INSERT INTO t VALUES (0)');
my $end = $c->sql($p, 'SELECT pg_current_wal_flush_lsn()');
$c->sql_becomes($p, "SELECT string_agg(slot_name, ' ' ORDER BY slot_name) FROM pg_replication_slots
	WHERE active AND coalesce(confirmed_flush_lsn, restart_lsn) >= '$end' AND slot_name NOT LIKE 'quantadb%'", 'backup cdc s', 'all three consumers reach the end');

cmp_ok(scalar($c->acknowledged), '>', @drawn, scalar($c->acknowledged) . ' rows were acknowledged');
is(join(' ', $c->missing_numbers($p, 't')), '', 'the cluster has them all');
for my $table (grep { $_ ne 't' } @tables)
{
	my $digest = "SELECT count(*), md5(string_agg(r::text, ' ' ORDER BY r::text)) FROM $table r";
	is($c->sql($outside, $digest), $c->sql($p, $digest), "the subscriber's $table is the cluster's");
}
my $rows = $c->sql($p, 'SELECT x FROM t ORDER BY x');
my @applied = split /\n/, $c->sql($outside, 'SELECT x FROM t ORDER BY arrived');
my @decoded = QuantaConsumer::numbers($c, 'cdc');
ok(join("\n", sort { $a <=> $b } @applied) eq $rows, 'the subscriber has each row of the cluster once, and no other');
ok("@decoded" eq "@applied", 'pg_recvlogical got the same rows in the same order');
my %acknowledged = map { $_->[0] => 1 } $c->acknowledged;
for my $w (0, 1)
{
	my @own = grep { $acknowledged{$_} && $_ % 2 == $w } @applied;
	is(scalar(grep { $own[$_] < $own[ $_ - 1 ] } 1 .. $#own), 0, "which is the one in which client $w has committed");
}
my $lines = () = QuantaCluster::slurp("$c->{dir}/cdc") =~ /: INSERT: x\[/g;
note(sprintf('%d transactions of pgbench; pg_recvlogical, started anew each time, got %d rows again',
	$c->sql($p, 'SELECT count(*) FROM pgbench_history'), $lines - @decoded));
done_testing();
