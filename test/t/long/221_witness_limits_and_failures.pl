# A witness retains no more WAL than its limit, and reports a node that can no longer catch up from it.  A
# witness can be replaced, strict reads and asynchronous commits work with one, and five voters with two
# witnesses survive the loss of two.
use strict;
use warnings;
use File::Path qw(remove_tree);
use QuantaWitness;
use Test::More;

my $w = 3;
my $c = QuantaWitness->new_cluster(n => 3, witnesses => 1, conf => "max_wal_size = 64MB\nmin_wal_size = 32MB\n",
	conf_of => sub { $_[0] == $w ? "quantadb.wal_retention_limit = 64MB\n" : '' });
my $rows = 0;

sub writable
{
	my $p;
	$c->wait_for(sub { ($p = $c->primary) && $c->write_ok($p) }, 60, 'a primary takes writes');
	return $p;
}

sub insert { my ($i) = @_; $c->sql($i, 'INSERT INTO k VALUES (' . ++$rows . ')'); return }
sub count { my ($i) = @_; return $c->sql($i, q{SET quantadb.read_consistency = 'strict'; SELECT count(*) FROM k}) }

$c->sql(1, 'CREATE TABLE k (x int)');
insert(1);
is(count(2), $rows, 'a strict read on the replica');
like($c->sql(1, "SELECT r::text FROM quantadb_rehearse('n$w') r"), qr/is a witness/, 'the rehearsal does not choose the witness');
like(($c->http($w, '/metrics'))[1], qr/^quantadb_epoch [1-9]/m, 'the witness has metrics');
like(($c->http($w, '/', '-H', 'Accept: text/html'))[1], qr/<title>/, 'and the dashboard');

# ---- a connected data node falls behind the WAL that the witness retains, which only async durability allows ----
my $why_not = q{SELECT why_not FROM quantadb_nodes WHERE name = 'n2'};
my $first = $c->wal_folder($w) . '/' . $c->sql(1, 'SELECT pg_walfile_name(pg_current_wal_flush_lsn())');
$c->sql(1, q{SELECT quantadb_set('durability', 'async')});
$c->signal_children('STOP', 2, 'walreceiver');
sub next_segment { insert(1); $c->sql(1, 'SELECT pg_switch_wal(); CHECKPOINT'); return }
next_segment() for 1 .. 16;
$c->sql_becomes(1, $why_not, "lacks WAL that the witness n$w no longer keeps", 'why_not says that the witness cannot help');
is($c->sql(1, 'SELECT can_lose FROM quantadb_status()'), 0, 'no loss is survived');
$c->sql_becomes(1, q{SELECT count(*) FROM quantadb_journal WHERE node = 'n2' AND reason LIKE '%witness n3 no longer keeps%'}, '1', 'the journal says it once');
$c->kill_all(2);
$c->sql_becomes(1, $why_not, qr/^is not connected, and lacks WAL/, 'why_not goes on saying it');
for (1 .. 12)
{
	next_segment();
	$c->wait_for(sub { (grep { $_->{name} eq "n$w" } @{ $c->status($w)->{nodes} })[0]{wal_kept_bytes} <= 65 * 2**20 }, 30, 'the witness lets WAL go');
}
ok(!-e $first, 'the witness has removed what n2 lacks');
ok($c->wait_for(sub { $c->wal_mb($w) <= 64 }, 30, 'the limit holds'), 'its files are within the limit');
$c->sql(1, q{SELECT quantadb_set('durability', 'quorum')});
$c->sql_becomes(1, q{SELECT count(*) FROM quantadb_problems WHERE cause ~ 'n2 is too far behind'}, 1,
	'quorum commits wait');
is(count(1), $rows, 'a strict read on the lease of the witness');

$c->kill_all(1);
$c->start(2);
$c->wait_for(sub { grep { $c->log_of($_) =~ /no node can become the primary.*n2: it lacks WAL/ } 2, $w }, 60, 'n2 is not elected');
isnt($c->state_now(2), 'primary', 'n2 does not take over without the commits');
$c->start(1);
$c->wait_complete;
is(count(2), $rows, 'it catches up when the other data node is back');
is($c->sql(2, q{SELECT count(*) FROM quantadb_journal WHERE node = 'n2' AND event LIKE 'clone%'}), 0, 'without a clone');

# ---- each kind of node loses its disk ----
my $p = writable();
for my $i ($w, 3 - $p)
{
	$c->kill_all($i);
	remove_tree($c->node($i)->{data});
	insert($p);
	$c->sql($p, "SELECT quantadb_remove('n$i')");
	$i == $w ? $c->join_witness($i, $p) : $c->join_fresh($i, $p);
	$c->wait_complete;
}
is($c->sql($p, qq{SELECT count(*) FROM quantadb_journal WHERE reason = 'copying data from n$w'}), 0, 'nobody is cloned from the witness');
$c->kill_all($p);
is(count(writable()), $rows, 'the two new members go on alone');
$c->start($p);
$c->wait_complete;

# ---- asynchronous commits ----
$p = writable();
$c->sql($p, q{SELECT quantadb_set('durability', 'async')});
insert($p);
$c->wait_complete;
$c->wait_replayed(3 - $p, $p);
$c->kill_all($p);
is(count(writable()), $rows, 'a failover with durability async');
$c->teardown;

# ---- five voters ----
$c = QuantaWitness->new_cluster(n => 5, witnesses => 2);
$rows = 0;
$c->sql(1, 'CREATE TABLE k (x int)');
$c->kill_all($_) for 4, 5;
insert(writable());
$c->start($_) for 4, 5;
$c->wait_complete;
$p = writable();
my ($heir, $other) = grep { $_ != $p } $c->data_nodes;
$c->kill_all($_) for $heir, $other;
insert(writable());
$c->kill_all($p);
$c->start($heir);
is(count(writable()), $rows, 'of five voters one data node and two witnesses have every commit');
is($c->sql($heir, 'SELECT can_lose FROM quantadb_status()'), 0, 'and can lose nothing');
done_testing();
