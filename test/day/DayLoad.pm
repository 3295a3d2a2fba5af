# DayLoad.pm
#	The clients and consumers of a DaySite, and the tests of what they were told.
#
# Besides the kinds of ChaosLoad and the applications of QuantaFrameworks, there are three kinds of client:
#	auto	reads and writes with the route auto; see DayAuto
#	event	inserts into a multi-master table and counts that in a shared counter, in one transaction
#	idler	is mostly idle, so that the pool releases its backend, and reads its own session's state
package DayLoad;

use strict;
use warnings;
use ChaosCheck;
use ChaosLoad;
use ChaosVerdict;
use DayAuto;
use DaySite;
use List::Util qw(sum0);
use POSIX qw(WNOHANG);
use QuantaAuto;
use QuantaCluster;
use QuantaFrameworks;
use Test::More;

my @published = qw(uniq bank lists prepared drawn accounts orders items);
my $events = 'CREATE TABLE events (x bigint PRIMARY KEY)';
my $totals = 'CREATE TABLE totals (k int PRIMARY KEY, last bigint, n bigint NOT NULL)';
my $share = q{SELECT quantadb_share('events', 'latest'), quantadb_share('totals', 'latest', counters => '{n}')};

# The connection broke, or the router could not learn the outcome.
my $in_doubt = qr/none|08\w{3}|57P0[12]|QD00[12]/;

$ChaosLoad::kinds{event} = { step => \&step_event };
$ChaosLoad::kinds{idler} = { step => \&step_idler };

sub step_event
{
	my ($client) = @_;
	my $x = $client->{id} * 10_000_000 + $client->{sequence} + 1;
	return ChaosLoad::transaction($client, 'BEGIN',
		sub { ChaosLoad::query($client, $_) for "INSERT INTO events VALUES ($x)", "UPDATE totals SET n = n + 1, last = $x"; () }, $x);
}

sub step_idler
{
	my ($client) = @_;
	return ChaosLoad::transaction($client, 'BEGIN', sub { ChaosLoad::query($client, 'EXECUTE own')->[0][0] }, "app $client->{id}");
}

# ---- set-up ----

# Creates the tables and the consumers, and starts the clients.
sub new
{
	my ($class, $site, $seed) = @_;
	my $self = bless { site => $site, seed => $seed, clients => {} }, $class;
	my ($shop, $router) = ($site->shop, $site->shop->node(DaySite::ROUTER));
	for my $c ($shop, $site->peer)
	{
		$c->on_primary($_) for q{CREATE ROLE app LOGIN PASSWORD 'app' IN ROLE pg_read_all_data, pg_write_all_data},
		  'CREATE EXTENSION quantadb_multimaster', q{CREATE ROLE peer LOGIN REPLICATION PASSWORD 'peer' IN ROLE quantadb_peer}, $events, $totals;
	}
	$shop->on_primary($_) for 'CREATE EXTENSION amcheck', 'INSERT INTO totals VALUES (1, 0, 0)',
	  map { $_->{setup} ? $_->{setup}->() : () } @ChaosLoad::kinds{ sort keys %ChaosLoad::kinds };
	$shop->on_primary("SELECT quantadb_add_peer('asia', '" . $site->peer->conninfo_as(peer => sql => 1) . "')");
	$site->peer->on_primary("SELECT quantadb_add_peer('eu', '" . $shop->conninfo_as(peer => sql => $shop->data_nodes) . "')");
	$_->on_primary($share) for $shop, $site->peer;
	$shop->on_primary(q{SELECT quantadb_wait_for_peers('2 min')}, timeout => 180);

	$self->{applications} = QuantaFrameworks->start($shop, workers => 1, env => {
			PGHOST => $router->{host}, PGPORT => $router->{router}, PGUSER => 'app', PGPASSWORD => 'app', PGDATABASE => 'postgres',
			PGSSLMODE => 'verify-full', PGSSLROOTCERT => "$shop->{dir}/ca.crt", PGCONNECT_TIMEOUT => 5, WORKER_PAUSE => 0.7 });
	$self->subscribe;
	$self->start_clients;
	return $self;
}

sub subscribe
{
	my ($self) = @_;
	my ($shop, $subscriber) = ($self->{site}->shop, $self->{site}->subscriber);
	$shop->on_primary(q{CREATE ROLE copier LOGIN REPLICATION PASSWORD 'copier' IN ROLE pg_read_all_data});
	$shop->on_primary('CREATE PUBLICATION copied FOR TABLE events, ' . join(', ', @published));
	$subscriber->sql(1, "$events;\n" . QuantaCluster::run_ok("$ENV{PG_BINDIR}/pg_dump", qw(--schema-only --no-owner --no-publications),
			(map { ('-t', $_) } @published), '-d', $shop->conninfo($shop->await_primary)));
	$subscriber->sql(1, "CREATE SUBSCRIPTION copied CONNECTION '" . $self->publisher . "' PUBLICATION copied");
	return $shop->wait_for(sub { $subscriber->sql(1, q{SELECT bool_and(srsubstate = 'r') FROM pg_subscription_rel}) eq 't' }, 120, 'the tables are copied');
}

sub publisher
{
	my ($self) = @_;
	my $shop = $self->{site}->shop;
	return $shop->conninfo_as(copier => sql => $shop->data_nodes) . ' target_session_attrs=read-write';
}

sub start_client
{
	my ($self, $kind, $conninfo, %more) = @_;
	my $id = 1 + keys %{ $self->{clients} };
	push @{ $more{session} }, "SET day.owner = $id", q{PREPARE own AS SELECT current_user || ' ' || current_setting('day.owner')} if $kind eq 'idler';
	$self->{clients}{$id} = ChaosLoad::start($self->{site}->shop->{dir}, id => $id, kind => $kind, conninfo => $conninfo =~ s/ /;/gr,
		seed => $self->{seed}, pause => 0.4, pause_after_refusal => 0.5, timeout => 75, lifetime => 240 + 10 * $id, keep_prepared => 0, %more);
	return $id;
}

sub start_clients
{
	my ($self) = @_;
	my $shop = $self->{site}->shop;
	my $direct = $shop->conninfo_as(app => sql => $shop->data_nodes) . ' target_session_attrs=read-write';
	my $routed = $shop->conninfo_as(app => router => $shop->data_nodes);
	my $pooled = $shop->conninfo_as(app => router => DaySite::ROUTER);
	my @strict = (session => ["SET quantadb.read_consistency = 'strict'"]);
	$self->start_client($_, $direct) for qw(unique bank lists);
	$self->start_client(two_phase => $direct) if $shop->on_primary('SHOW max_prepared_transactions') > 0;
	$self->start_client($_, $routed) for qw(unique event);
	$self->start_client($_, $pooled, linger => 0.2) for qw(bank lists sequence);
	$self->start_client(register => $pooled, @strict);
	$self->start_client(idler => $pooled, pause => 1 + $_) for 1 .. 8;
	# The metrics omit sessions that a router has kept through a restart of its server.
	$self->start_client(idler => $pooled, pause => 4, lifetime => 10);
	$self->start_client(event => $self->{site}->peer->conninfo_as(app => sql => 1));
	$self->start_client(audit => "$routed options=-cquantadb.route=replica", node => 'a replica', lifetime => 60);
	for my $i ($shop->data_nodes)
	{
		my $own = $shop->conninfo_as(app => sql => $i);
		$self->start_client(lists_read => $own, node => "n$i", pause => 1);
		$self->start_client(register => $own, node => "n$i", pause => 1, @strict);
	}
	return;
}

# The connections are short-lived, so that they leave earlier routers.
sub start_auto_clients
{
	my ($self) = @_;
	my $site = $self->{site};
	my $start = sub {
		my ($kind, $level, $nodes, %more) = @_;
		push @{ $self->{auto_clients} }, $self->start_client(
			$kind => $site->shop->conninfo_as(app => router => @$nodes) . ' options=-cquantadb.route=auto',
			session => [ $level eq 'default' ? () : "SET quantadb.read_consistency = '$level'" ],
			shop => $site->shop, level => $level, lifetime => 60, %more);
	};
	my ($eu, $us) = map { [ $site->nodes_in($_) ] } qw(eu us);
	$start->(auto => session => $us) for 1, 2;
	$start->(auto => default => $eu);
	$start->(auto => $_ => [DaySite::ROUTER]) for qw(session default);
	$start->(register => strict => $eu);
	$start->(audit => default => $eu, node => 'the route auto', pause => 1);
	return;
}

# ---- during the run ----

# A new version of the applications.
sub redeploy
{
	my ($self) = @_;
	$self->{applications}->stop;
	return $self->{applications}->start_workers(1);
}

# Waits until a row from each multi-master region has reached the other one and the subscriber.
sub await_consumers
{
	my ($self) = @_;
	my $site = $self->{site};
	my @rows = map { --$self->{last_probe} } 1, 2;
	my %writer = ($rows[0] => $site->shop, $rows[1] => $site->peer);
	for my $x (@rows)
	{
		my $insert = "WITH new AS (INSERT INTO events VALUES ($x) ON CONFLICT DO NOTHING RETURNING x) UPDATE totals SET n = n + 1 FROM new";
		$site->shop->wait_for(sub { $writer{$x}->on_primary($insert, timeout => 30); 1 }, 60, 'both regions accept writes');
	}
	my $count = "SELECT count(*) FROM events WHERE x IN ($rows[0], $rows[1])";
	$site->shop->wait_for(sub { $site->subscriber->sql(1, $count) == 2 }, 120, 'the subscriber has the rows of both regions');
	return $site->shop->wait_for(sub { $site->peer->sql(1, $count) == 2 }, 120, 'the peer has the rows of both regions');
}

sub history_of { my ($self, $id) = @_; return sprintf('%s/history.%03d', $self->{site}->shop->{dir}, $id) }

# Waits until each of these clients has had another success.
sub await_success
{
	my ($self, @ids) = @_;
	my %before = map { $_ => -s $_ || 0 } map { $self->history_of($_) } @ids;
	for my $file (sort keys %before)
	{
		$self->{site}->shop->wait_for(sub { substr(QuantaCluster::slurp($file), $before{$file}) =~ /\tok\t/ }, 120,
			"the client of $file succeeds");
	}
	return;
}

sub await_auto_clients { my ($self) = @_; return $self->await_success(@{ $self->{auto_clients} }) }

sub await_clients
{
	my ($self) = @_;
	$self->await_success(keys %{ $self->{clients} });
	return $self->{applications}->await_progress;
}

# Waits until replicas have answered further reads for the routers of each region, and for the one with the pool.
sub await_replica_reads
{
	my ($self) = @_;
	my $site = $self->{site};
	for my $nodes ([DaySite::ROUTER], map { [ $site->nodes_in($_) ] } qw(eu us))
	{
		my $count = sub { sum0 map { QuantaAuto->counts($site->shop, $_)->{replica_read} } @$nodes };
		my $before = $count->();
		$site->shop->wait_for(sub { $count->() >= $before + 5 }, 90, "the routers of nodes @$nodes read on replicas");
	}
	return;
}

# What the clients with the route auto have been told since then, apart from successes.
sub auto_errors_since
{
	my ($self, $time) = @_;
	return map { "client $_->{client}: $_->{result}" } grep { $_->{begin} > $time && $_->{end} && $_->{status} ne 'ok' }
	  ChaosCheck::read_history(map { $self->history_of($_) } @{ $self->{auto_clients} });
}

# The numbers in table uniq whose commit has been acknowledged so far.
sub acknowledged
{
	my ($self) = @_;
	return map { QuantaCluster::slurp($self->history_of($_)) =~ /^unique\t\d+\t\d+\tok\t\S+\t(\d+)\n/mg } keys %{ $self->{clients} };
}

# ---- the end ----

sub stop
{
	my ($self) = @_;
	my @clients = values %{ $self->{clients} };
	kill 'TERM', @clients;
	$self->{applications}->stop;
	$self->{site}->shop->wait_for(sub { !(@clients = grep { waitpid($_, WNOHANG) == 0 } @clients) }, 60, 'the clients end');
	my $shop = $self->{site}->shop;
	$shop->on_primary(ChaosLoad::finish_prepared($_)) for split(/\n/, $shop->on_primary('SELECT gid FROM pg_prepared_xacts'));
	$self->await_consumers;
	return $shop->on_primary(q{SELECT quantadb_wait_for_peers('2 min')}, timeout => 180);
}

sub digest
{
	return join(' UNION ALL ', map { "SELECT '$_' AS name, count(*), md5(string_agg(t::text, ' ' ORDER BY t::text)) FROM $_ t" } @_) . ' ORDER BY name';
}

# Errors that no fault explains: internal errors, corruption, a refused password, and lost session state.
sub unexplained_errors
{
	my (@operations) = @_;
	return map { "client $_->{client}: $_->{result}" } grep { $_->{status} ne 'ok' && $_->{result} =~ /^(?:XX|28|26|42|23)\w+ / } @operations;
}

# The comparison with the peer stores its progress, so the members' tables would keep changing.
sub stop_comparing
{
	my ($shop) = @_;
	$shop->on_primary(q{SELECT quantadb_alter_system('quantadb.compare_rate', '0')});
	my $now = $shop->on_primary('SELECT now()');
	my $earlier_workers = "SELECT count(*) FROM pg_stat_activity WHERE backend_type = 'quantadb peer worker' AND backend_start < '$now'";
	return $shop->wait_for(sub { $shop->on_primary($earlier_workers) == 0 }, 60, 'the comparison ends');
}

sub check
{
	my ($self) = @_;
	my ($shop, $peer, $subscriber) = map { $_->[1] } $self->{site}->clusters;
	my $p = $shop->await_primary;
	my @operations = ChaosCheck::read_history(map { $self->history_of($_) } keys %{ $self->{clients} });
	my %count;
	$count{ $_->{status} }++ for @operations;
	$count{ $_->{outcome} eq 'ok' ? 'ok' : $_->{outcome} =~ $in_doubt ? 'unknown' : 'fail' }++ for $self->{applications}->transactions;
	note(sprintf('transactions: %d acknowledged, %d failed, %d unknown', map { $count{$_} // 0 } qw(ok fail unknown)));
	my $answers = DayAuto::committed_answers($shop, $p);
	ChaosVerdict::no_anomalies(
		ChaosVerdict::anomalies($shop, $p, 'SERIALIZABLE', 0, @operations),
		'the applications' => [ $self->{applications}->anomalies($in_doubt) ],
		'the route auto' => [ DayAuto::anomalies($answers, ChaosCheck::of_kind('auto', @operations)) ],
		'the errors' => [ unexplained_errors(@operations) ],
		'the idle sessions' => [ map { "$_->{words} saw the state of $_->{result}" }
			  grep { $_->{status} eq 'ok' && $_->{result} ne $_->{words} } ChaosCheck::of_kind('idler', @operations) ],
		'multi-master inserts' => [ ChaosCheck::check_set('event', [ split(/\n/, $shop->sql($p, 'SELECT x FROM events WHERE x > 0')) ],
				ChaosCheck::of_kind('event', @operations)) ]);
	is($shop->sql($p, 'SELECT n FROM totals'), $shop->sql($p, 'SELECT count(*) FROM events'), 'the shared counter has every increment once');
	is($peer->sql(1, digest(qw(events totals))), $shop->sql($p, digest(qw(events totals))), 'the peer has the same rows');
	is($subscriber->sql(1, digest('events', @published)), $shop->sql($p, digest('events', @published)), 'and so has the subscriber');
	stop_comparing($shop);
	return ChaosVerdict::equal_nodes($shop, $p);
}

1;
