# A region swap is refused with a reason if it cannot succeed.  Once begun, it ends without its caller,
# whichever node is killed after whichever step.  It is undone on request, or if the new region fails.
use strict;
use warnings;
use JSON::PP qw(decode_json);
use QuantaClient;
use QuantaRegions;
use QuantaSession qw(query);
use Test::More;
use Time::HiRes qw(sleep time);

# n6 is a witness, which joins later.
my $c = QuantaRegions->new(regions => [ eu => 3, us => 3 ]);
$c->create_first(1);
$c->init(1);
$c->join_copy($_, 1, role => $_ <= 3 ? 'voter' : 'replica') for 2 .. 5;
$c->sql(1, 'CREATE TABLE w (x bigint PRIMARY KEY)');

sub promote { my ($region) = @_; return "SELECT quantadb_promote_region('$region')" }
sub refusal { my ($i, $query) = @_; return ($c->sql_try($i, $query))[2] }
sub journal { my ($i) = @_; return $c->sql($i, q{SELECT string_agg(event || ': ' || reason, E'\n' ORDER BY number) FROM quantadb_journal}) }

sub configure
{
	my ($line, @nodes) = @_;
	my $updates = q{SELECT count(DISTINCT node) FROM quantadb_journal WHERE event = 'update' AND number > };
	my $before = $c->sql(1, 'SELECT max(number) FROM quantadb_journal');
	for my $i (@nodes)
	{
		QuantaCluster::append_file($c->node($i)->{data} . '/node.conf', "$line\n");
		$c->pg_ctl($i, 'reload') or die "could not reload n$i";
	}
	$c->wait_for(sub { $c->sql(1, $updates . $before) == @nodes }, 30, "the cluster knows of $line");
	return;
}

# Waits until no swap is in progress, the region has all votes, and every node streams.  Returns the primary.
sub await_region
{
	my ($region) = @_;
	my $voters = join(',', map { "n$_" } $c->nodes_in($region));
	my $primary;
	$c->wait_for(
		sub {
			$primary = $c->primary or return 0;
			return $c->sql($primary, q{
				SELECT string_agg(name, ',' ORDER BY name) FILTER (WHERE role IN ('voter', 'witness')),
					count(*) FILTER (WHERE state = 'replica'),
					coalesce((SELECT event FROM quantadb_journal WHERE event LIKE 'swap%' AND event <> 'swap_blocked' ORDER BY number DESC LIMIT 1), 'swap_end')
				FROM quantadb_nodes}) eq "$voters|5|swap_end";
		}, 90, "$region has the votes");
	return $primary;
}

# ---- refusals ----
$c->sql_becomes(1, q{SELECT count(*) FROM quantadb_journal WHERE reason = 'region changed'}, 5, 'the regions are known');
$c->sql_becomes(1, q{SELECT count(*) FROM quantadb_nodes WHERE role = 'voter'}, 3, 'eu has three voters');
like(refusal(1, promote('mars')), qr/42704.*region "mars" does not exist.*HINT/s, 'an unknown region is refused');
like(refusal(1, promote(' ')), qr/22023.*invalid region name/s, 'so is an empty name');
like(refusal(1, 'SELECT quantadb_promote_region(NULL)'), qr/ERROR: +22004/, 'and NULL');
like(refusal(1, 'BEGIN; ' . promote('us')), qr/25001/, 'and a call in a transaction block');
like(refusal(1, promote('us')), qr/region "us" is too small: 2 of its members.*"eu" has 3.*HINT: +Add nodes/s, 'a small region is refused');
is($c->sql(1, promote('eu')), 1, "nothing is done for the primary's region");

$c->join_witness(6, 1);
$c->sql_becomes(1, q{SELECT count(*) FROM quantadb_journal WHERE reason = 'region changed'}, 6, 'a witness completes the region');

configure('quantadb.priority = 0', 4, 5);
like(refusal(1, promote('us')), qr/no node of region "us" can become primary.*HINT: .*quantadb.priority/s,
	'priority 0 is refused');
configure('quantadb.priority = 100', 4, 5);

$c->sql(1, 'SELECT quantadb_pause()');
like(refusal(1, promote('us')), qr/the cluster is paused.*HINT: +Call quantadb_resume/s, 'a paused cluster is refused');
$c->sql(1, 'SELECT quantadb_resume()');

$c->signal_children('STOP', 5, 'walreceiver');
$c->sql(1, q{SELECT pg_logical_emit_message(false, 'test', ''), pg_switch_wal()}) for 1 .. 6;
$c->wait_replayed(4, 1);
$c->becomes(sub { $c->sql(1, q{SELECT lag_bytes < 1e6 FROM quantadb_nodes WHERE name = 'n4'}) }, 't', 'n4 keeps up');
like(refusal(1, promote('us')), qr/node "n[45]" of region "us" is \d+ MB behind the primary.*HINT/s, 'a lagging region is refused');
$c->kill_all(5);
$c->sql_becomes(1, q{SELECT connected FROM quantadb_nodes WHERE name = 'n5'}, 'f', 'n5 is down');
like(refusal(1, promote('us')), qr/57P03.*node "n5" of region "us" is unreachable.*HINT/s, 'an unreachable region is refused');
unlike(journal(1), qr/^swap/m, 'no refusal has changed anything');
$c->start(5);
$c->wait_replayed(5, 1);
await_region('eu');

my $token = $c->sql(1, q{SELECT quantadb_api_token('admin')});
sub post { my ($i, $body) = @_; return $c->http($i, '/cluster/promote_region', '-m', 150, '-H', "Authorization: Bearer $token", '-d', $body) }
is(($c->http(1, '/cluster/promote_region', '-d', '{"region": "us"}'))[0], 401, 'HTTP needs a token');
is((post(1, $_))[0], 400, "HTTP refuses $_") for '{}', '{"region": 1}', '{"node": "n4"}';
is((post(1, '{"region": "mars"}'))[0], 404, 'and an unknown region');

my @writers = QuantaClient::start($c, 1, 'w', 0.05);

# ---- a swap that cannot go on ----
# Nodes whose receivers are stopped cannot catch up, although their lag is too small for a refusal.
sub begin_held_swap
{
	my $primary = await_region('eu');
	my $caller = QuantaSession->new($c, $primary);
	my $before = $c->sql($primary, 'SELECT max(number) FROM quantadb_journal');
	$c->signal_children('STOP', $_, 'walreceiver') for 4, 5;
	$c->sql($primary, q{SELECT pg_logical_emit_message(true, 'test', repeat('x', 2000000))});
	$caller->put(query(promote('us')));
	$c->wait_for(sub { $c->sql($primary, "SELECT count(*) FROM quantadb_journal WHERE event = 'swap_blocked' AND number > $before") }, 30,
		'the swap is blocked');
	return ($primary, $caller);
}

# A swap is undone if it is blocked for four times this long.
$c->sql(1, q{SELECT quantadb_set('open_timeout', '15s')});
my ($primary, $caller) = begin_held_swap();
like(journal($primary), qr/^swap_blocked: node "n4" has not caught up/m, 'the journal says what blocks the swap');
like(refusal($primary, q{SELECT quantadb_set_role('n5', 'replica')}), qr/55006.*a swap to region "us" is in progress/s, 'roles cannot be changed meanwhile');
is(refusal($primary, promote('eu')), '', 'promoting the first region cancels the swap');
is($caller->answer, 'T E:55000 Z:I', 'the first caller gets an error');
like($caller->{error}, qr/returning to region eu on request/, 'with the reason');
$c->signal_children('CONT', $_, 'walreceiver') for 4, 5;
is(await_region('eu'), $primary, 'the primary has not changed');

($primary, $caller) = begin_held_swap();
$c->kill_all($_) for 4 .. 6;
$c->sql($primary, q{SELECT quantadb_set('open_timeout', '1s')});
is($caller->answer, 'T E:55000 Z:I', 'the swap fails if the new region does');
like($caller->{error}, qr/returning to region eu: node "n4"/, 'and says why');
$c->becomes(sub { journal($primary) }, qr/swap_end: the swap is undone[^\n]*(?:\n(?!swap_)[^\n]*)*\z/, 'it is undone without that region');
ok($c->write_ok($primary), 'and the first region commits');
$c->sql($primary, q{SELECT quantadb_set('open_timeout', '15s')});
$c->start($_) for 4 .. 6;

# ---- a kill after each step ----
# The Raft leader logs each step.  Returns [node that logged it, node that it is about] for those after the offsets.
sub steps_since
{
	my ($offsets) = @_;
	my @steps;
	for my $i ($c->all)
	{
		my $log = substr(QuantaCluster::slurp($c->node($i)->{log}), $offsets->[$i]);
		push @steps, [ $1, $i, $2 ] while $log =~ /^(\S+ \S+) .*\[cluster\] node "n(\d)": .* for the swap to region/mg;
	}
	return map { [ @$_[ 1, 2 ] ] } sort { $a->[0] cmp $b->[0] } @steps;
}

# Three learners, three votes given, a switchover, and three votes taken.
my $region = 'eu';
for my $step (1 .. 10)
{
	$primary = await_region($region);
	$region = $region eq 'eu' ? 'us' : 'eu';
	my @offsets = (undef, map { -s $c->node($_)->{log} } $c->all);
	$caller = QuantaSession->new($c, $primary)->put(query(promote($region)));
	my $until = time + 90;
	my @steps;
	sleep 0.005 while (@steps = steps_since(\@offsets)) < $step && time < $until;
	die "the swap to $region has made only " . @steps . ' steps: ' . $caller->answer . " $caller->{error}" if @steps < $step;
	my $victim = (@{ $steps[ $step - 1 ] }, $primary)[ $step % 3 ];
	$c->kill_all($victim);
	close $caller->{socket};
	$c->start($victim);
	is($c->region_of(await_region($region)), $region, "the swap to $region ends although n$victim was killed after step $step");
}

# ---- callers that are not routed ----
my ($code, $body) = post(4, '{"region": "us"}');
is($code, 200, 'HTTP starts a swap') or diag($body);
ok(decode_json($body)->{finished}, 'and a node that stays up answers at its end');
$primary = await_region('us');
($code, undef, my $warning) = $c->sql_try($primary, promote('eu'));
# The old primary keeps the session for a few seconds at most.
like($warning, qr/WARNING.*the primary has moved.*HINT.*repeat the call|57P01/s, 'a direct session on the old primary cannot wait for the end');
is(refusal(1, promote('eu')), '', 'a repeated call does');

QuantaClient::stop(@writers);
cmp_ok(scalar($c->acknowledged), '>', 0, 'commits were acknowledged');
is(join(' ', $c->missing_numbers(await_region('eu'), 'w')), '', 'none of them is missing');
done_testing();
