# Pooled clients that never retry insert numbered rows through the primary's router.  The queue in shared memory is
# overwritten, and the primary crashes.  No row may be lost, doubled or have another client's setting.
#
# QUANTADB_CLIENTS	number of clients (default 60)
# QUANTADB_CRASHES	number of crashes (default 2)
use strict;
use warnings;
use QuantaCluster;
use QuantaSession qw(query parse execute sync);
use Test::More;

my $nclients = $ENV{QUANTADB_CLIENTS} // 60;
QuantaCluster::run_ok('prlimit', "--pid=$$", '--nofile=' . ($nclients + 1000) . ':');
my $c = QuantaCluster->new_cluster(
	n => 3,
	conf =>
	  "quantadb.router_pool_size = 8\nquantadb.router_timeout = 2min\nquantadb.router_max_connections = 10000\nmax_connections = 100"
);
$c->await_routers;
$c->sql(1, q{CREATE TABLE t (client int, n int, setting text DEFAULT current_setting('app.client'))});
my $stray_write = $c->preload_library('stray_write');

sub log_in
{
	my ($client) = @_;
	my $session = $client->{session} = QuantaSession->new($c, 1);
	$session->sql("SET app.client = $client->{id}");
	$session->put(parse('add', 'INSERT INTO t (client, n) VALUES ($1, $2)'),
		parse('me', q{SELECT current_setting('app.client')}), sync)->answer;
	return $client;
}

my @clients = map { log_in({ id => $_, n => 0 }) } 1 .. $nclients;
my ($router) = $c->routers(1);
my @wrong;
my @rolled_back;

# A pipeline keeps the runs busy while this process does something else.  One client in ten writes in it.  A request
# that is interrupted after its first row cannot be sent again, and the router then ends a session that has sent further
# ones.
sub batch
{
	my ($during) = @_;
	my $reads = 1 + int(1200 / $nclients);
	my $turn = $clients[0]{batches}++;
	$_->{session} // log_in($_) for @clients;
	for my $client (@clients)
	{
		$client->{writes} = ($client->{id} + $turn) % 10 == 0;
		$client->{session}
		  ->put((execute('me'), sync) x $reads, $client->{writes} ? (execute('add', @$client{qw(id n)}), sync) : ());
	}
	$during->() if $during;
	for my $client (@clients)
	{
		for my $expected (("2 D:$client->{id} C:SELECT 1 Z:I") x $reads, $client->{writes} ? '2 C:INSERT 0 1 Z:I' : ())
		{
			my $answer = $client->{session}->answer;
			if ($answer eq $expected) { $client->{n} += $answer =~ /INSERT/ }
			elsif ($during && $answer =~ /(?:E|FATAL):(?:40001|QD003) (Z:I|closed)$/)
			{
				push @rolled_back, $answer;
				next if $1 ne 'closed';
				delete $client->{session};
				last;
			}
			else { push @wrong, "client $client->{id}: $answer " . ($client->{session}{error} // '') }
			BAIL_OUT($wrong[-1]) if $answer =~ /(?:closed|silent)$/;
		}
	}
	return;
}

sub rows_are_right
{
	my ($name) = @_;
	my $expected = join(' ', map { "$_->{id}:$_->{n}:$_->{n}" } grep { $_->{n} } @clients);
	my $got = $c->sql(
		$c->await_primary, q{SELECT string_agg(line, ' ' ORDER BY client) FROM (SELECT client,
		concat_ws(':', client, count(*), count(DISTINCT n) FILTER (WHERE setting = client::text)) AS line
			FROM t GROUP BY 1) s}
	);
	return is_deeply([ splice(@wrong), $got ], [$expected], $name);
}

sub damaged_runs { return scalar(() = $c->log_of(1) =~ /queue of a shared backend has been overwritten/g) }

my $admin = do { local $c->node(1)->{router} = $c->node(1)->{sql}; QuantaSession->new($c, 1) };
batch();
$c->wait_for(
	sub {
		batch(sub { $admin->ask("LOAD '$stray_write'") for 1 .. 3 }); damaged_runs() >= 3
	},
	60,
	'runs have been overwritten'
);
rows_are_right('an overwritten queue misleads no client');

for my $crash (1 .. $ENV{QUANTADB_CRASHES} // 2)
{
	my $primary = $c->await_primary;
	my $victim = $c->sql($primary, q{SELECT pid FROM pg_stat_activity WHERE backend_type = 'background writer'});
	batch(sub { kill 'KILL', $victim });
	$c->wait_for(sub { !QuantaCluster::alive($victim) }, 30, 'the crash');
	batch(sub { });
	$c->wait_complete;
	batch();
	rows_are_right("crash $crash of the primary, n$primary, loses and doubles no row");
	$c->promote(1) if $crash % 2 == 0 && $c->await_primary != 1;
	$c->wait_complete;
}
note(@rolled_back . ' requests were reported as rolled back: ' . join(', ', @rolled_back));
is(join(' ', $c->routers(1)), $router, 'the router has survived');

my $primary = $c->await_primary;
$c->wait_replayed($_, $primary) for $c->all_but($primary);
my @readers =
  map { QuantaSession->new($c, 1, options => '-c quantadb.route=replica -c quantadb.read_consistency=strict') } 1 .. 20;
$readers[$_]->sql("SET app.client = $_") for 0 .. $#readers;
my @seen = map {
	[
		split(
			/\|/, $_->sql(q{SELECT current_setting('app.client'), pg_is_in_recovery(), pg_backend_pid() FROM t LIMIT 1})
		)
	]
} (@readers) x 3;
is(join(' ', map { "$_->[0]$_->[1]" } @seen), join(' ', map { "${_}t" } (0 .. $#readers) x 3),
	'sessions on replicas keep their settings');
my %backends = map { $_->[2] => 1 } @seen;
cmp_ok(scalar keys %backends, '<', 20, 'and share backends');
done_testing();
