# The streamer passes requests for pages and comparisons to the workers, but only those of a member that stores tables.
# The cluster runs without TLS, so that this test can send such requests.
use strict;
use warnings;
use IO::Socket::INET;
use QuantaCluster;
use QuantaFrame qw(frame read_frame);
use QuantaVerify qw(verify outcome);
use QuantaWitness;
use Test::More;

my %type = (page => 21, compare => 31, refused => 34, hello => 48, files_request => 50);
my $c = QuantaWitness->new_cluster(n => 3, witnesses => 1,
	conf => "quantadb.development_plaintext = on\nquantadb.scrub_rate = 0\n");
my $timeline = $c->sql(1, q{SELECT ('x' || left(pg_walfile_name(pg_current_wal_lsn()), 8))::bit(32)::int});

sub identity
{
	my ($data) = @_;
	my %keys = QuantaCluster::slurp("$data/quantadb/identity") =~ /^(\w+)=(.*)$/mg or die "$data has no identity";
	return %keys;
}

# Connects to n1 with the identity of n2, except for these keys.
sub connect_as
{
	my (%changed) = @_;
	my %id = (identity($c->node(2)->{data}), %changed);
	my $socket = IO::Socket::INET->new(PeerAddr => '127.0.0.1', PeerPort => $c->node(1)->{replication}) or die "$!";
	print {$socket} frame($type{hello}, pack('V C v/a* Q<4', 1, 4, @id{qw(cluster member incarnation boot)}, 0));
	return $socket;
}

# Returns the text of a refusal, or the type and length of another frame.
sub response
{
	my ($socket) = @_;
	my ($type, $payload) = read_frame($socket);
	return $type == $type{refused} ? unpack('x v/a', $payload) : "$type " . length $payload;
}

# For the first block of pg_database.
sub ask_for_page
{
	my ($socket, $position) = @_;
	print {$socket} frame($type{page}, pack('C C Q< V3 C V V Q<', 1, 0, 7, 1664, 0, 1262, 0, 0, $timeline, $position));
	return response($socket);
}

my $first = connect_as();
is(ask_for_page($first, 1), "$type{page} " . (39 + 8192), 'a member gets a page');
is(ask_for_page($first, 0), "$type{page} " . (39 + 24), 'or only its header, if any position will do');
my $later = connect_as();
is(ask_for_page($later, 0), "$type{page} " . (39 + 24), 'it can connect again');
like(response($first), qr/replaced by a newer connection/, 'which ends its earlier connection');
print {$later} frame($type{compare}, 'x');
is(response($later), 'invalid request', 'a connection serves one feature');
my $other = connect_as();
print {$other} frame($type{files_request}, 'x');
is(response($other), 'invalid request', 'and no files');

my %refused = (
	'a witness' => { identity($c->node(3)->{data} . '/quantadb_witness/pg_replslot') },
	'the member itself' => { identity($c->node(1)->{data}) },
	'an unknown member' => { member => 99 },
	'a replaced data directory' => { incarnation => 2 },
	'another cluster' => { cluster => 'other' });
like(ask_for_page(connect_as(%{ $refused{$_} }), 1), qr/not a member .* that stores tables/, "$_ gets no page")
  for sort keys %refused;
like(ask_for_page(connect_as(boot => 0), 1), qr/more recently started instance/, 'nor does an earlier boot');

my $streamer = $c->hang_worker(2, 'streamer');
my $report = verify($c, 1, '--timeout=3');
kill 'CONT', $streamer;
is(outcome($report), '1 incomplete incomplete', 'a member whose streamer hangs is not taken for equal');
like($report->{nodes}[1]{detail}, qr/timed out waiting for the node to answer/, 'the report says why');

# The worker of n2 would wait for an hour.
$c->sql(2, 'SELECT pg_wal_replay_pause()');
$c->sql_becomes(2, 'SELECT pg_get_wal_replay_pause_state()', 'paused', 'n2 stops its replay');
$c->sql(1, 'CREATE TABLE t ()');
like(($c->sql_try(1, q{SET statement_timeout = '3s'; SELECT quantadb_verify(false, 0, '1 hour')}))[2], qr/57014/,
	'a comparison is canceled');
like(verify($c, 1, '--timeout=3')->{nodes}[1]{detail}, qr/timed out waiting for replay/,
	'its request does not hold up the next one');
$c->sql(2, 'SELECT pg_wal_replay_resume()');
is(outcome(verify($c, 2)), '0 equal equal', 'the members are equal');
done_testing();
