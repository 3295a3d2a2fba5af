# Measures the pause of clients whose router's machine disappears: with the address that keepalived moves
# (docs/deploy/address.md), and with a list of hosts and the client's own timeouts.  Needs root and keepalived.
#
# Both kinds of client meet the same fault.  The list begins with the lost machine, and the clients of the address
# have no timeouts.  Each kind has a client that writes, one that waits for a long statement, and an idle one that
# watches its socket.  The pause lasts from the fault until a commit on a new connection.  The lost machine is a
# replica or the primary, QUANTADB_BENCH_RUNS times each (default 5).
use strict;
use warnings;
use QuantaNet;
use QuantaAddress;
use QuantaRounds qw(median setting target);
use DBI;
use List::Util qw(max);
use POSIX ();
use Test::More;
use Time::HiRes qw(time sleep);

my $runs = setting(RUNS => 5, 2);
my $net = QuantaNet->new(3);
my $address = QuantaAddress->new($net, quick => 1);
my $c = $address->{cluster};
$c->sql(1, 'CREATE TABLE t (id bigserial PRIMARY KEY)');

my $insert = 'INSERT INTO t DEFAULT VALUES RETURNING id';
my $acknowledged = "$c->{dir}/acknowledged";

sub write_row
{
	my ($db) = @_;
	my ($id) = $db->selectrow_array($insert) or return 0;
	QuantaCluster::append_file($acknowledged, "$id\n");
	return 1;
}

# Each returns when the connection is lost.
my %activities = (
	writing => sub { sleep 0.02 while write_row(@_) },
	waiting => sub { $_[0]->do('SELECT pg_sleep(600)') },
	idle => sub { vec(my $socket = '', $_[0]{pg_socket}, 1) = 1; select($socket, undef, undef, undef) });

sub client
{
	my ($conninfo, $activity, $file) = @_;
	my $connect = sub { DBI->connect("dbi:Pg:$conninfo", 'postgres', '', { PrintError => 0, PrintWarn => 0 }) };
	my $first = $connect->() or die "could not connect: $DBI::errstr";
	QuantaCluster::append_file("$file.ready", "\n");
	$activities{$activity}->($first);
	my $db;
	sleep 0.01 until ($db = $connect->()) && write_row($db);
	QuantaCluster::append_file($file, time . "\n");
	return;
}

my $round = 0;

# Returns the pauses in ms, by side and activity.
sub lose_holder
{
	my ($role) = @_;
	my ($lost) = $address->holders;
	my ($primary) = $role eq 'primary' ? $lost : $c->all_but($lost);
	$c->promote($primary) if $c->await_primary != $primary;
	$c->wait_complete;
	$address->await_state($_, 'BACKUP') for $c->all_but($lost);
	my %hosts = (
		address => QuantaAddress::HOST,
		list => join(',', map { $net->host($_) } $lost, $c->all_but($lost))
		  . ' connect_timeout=2 tcp_user_timeout=1000 keepalives_idle=1 keepalives_interval=1');
	my (%files, @pids);
	$round++;
	for my $side (keys %hosts)
	{
		for my $activity (keys %activities)
		{
			my $file = $files{"$side $activity"} = "$c->{dir}/$round.$side.$activity";
			push @pids, fork() // die "fork: $!";
			next if $pids[-1];
			eval { client('dbname=postgres port=' . QuantaAddress::PORT . " host=$hosts{$side}", $activity, $file); 1 }
			  or warn $@;
			POSIX::_exit(0);
		}
	}
	$c->wait_for(sub { !grep { !-s "$_.ready" } values %files }, 30, 'the clients are connected');

	# The fault must not be in step with heartbeats or keepalives.
	sleep 1 + rand 1;
	my $began = time;
	$net->unplug($lost);
	$c->wait_for(sub { !grep { !-s } values %files }, 30, 'every client has committed again');
	waitpid($_, 0) for @pids;
	$net->plug($lost);
	$c->wait_complete(120);
	$c->sql($c->await_primary, "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE wait_event = 'PgSleep'");
	return { map { $_ => int(1000 * (QuantaCluster::slurp($files{$_}) - $began)) } keys %files };
}

my %results;
for (1 .. $runs) { push @{ $results{$_} }, lose_holder($_) for qw(replica primary) }

for my $role (qw(replica primary))
{
	my %slowest;
	for my $side (qw(address list))
	{
		my @clients = map { "$side $_" } sort keys %activities;
		for my $client (@clients)
		{
			my @ms = map { $_->{$client} } @{ $results{$role} };
			printf "%-7s lost, %-16s median %4d ms (%s)\n", $role, "$client:", median(@ms), "@ms";
		}
		$slowest{$side} = [ map { max(@$_{@clients}) } @{ $results{$role} } ];
	}
	printf "%-7s lost, slowest client: median %d ms with the address, %d ms with a list of hosts\n", $role,
	  map { median(@{ $slowest{$_} }) } qw(address list);
	target("ms until the slowest client of the address commits, $role lost", '<=', 1500, @{ $slowest{address} });
}

my %stored = map { $_ => 1 } split /\n/, $c->sql($c->await_primary, 'SELECT id FROM t');
my @ids = split /\n/, QuantaCluster::slurp($acknowledged);
is(scalar(grep { !$stored{$_} } @ids), 0, 'all ' . @ids . ' acknowledged rows are stored');
done_testing();
