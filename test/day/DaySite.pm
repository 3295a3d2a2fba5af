# DaySite.pm
#	The servers of a site that uses all features together, each in a network namespace of its own.
#
#	shop		a cluster: n1 and n2 in region eu, n3 and n4 in the standby region us, the witness n5,
#				and the router member n6.  It archives its WAL, and takes and verifies backups.
#	peer		the multi-master region asia, with one member
#	subscriber	a server that is no member of anything, and subscribes to the shop's tables
#
# Limits and intervals are much smaller than the defaults, so that an hour reaches them many times.
package DaySite;

use strict;
use warnings;
use ChaosDisk;
use DayCluster;
use File::Basename qw(dirname);
use QuantaBacklog qw(slow_replay_env);
use QuantaBackup;
use QuantaCluster;
use QuantaPeers;

use constant { WITNESS => 5, ROUTER => 6, PEER_HOST => 7, SUBSCRIBER_HOST => 8, MAX_WAL_MB => 96, RETENTION_MB => 320 };

my %region_of = (1 => 'eu', 2 => 'eu', 3 => 'us', 4 => 'us');
my $chaos = dirname(__FILE__) . '/../chaos';
# PostgreSQL fails one of its own assertions when it recovers prepared transactions (postgres.md 86).
my $prepared = QuantaCluster::run_ok("$ENV{PG_BINDIR}/pg_config", '--configure') =~ /--enable-cassert/ ? 0 : 20;
my $settings = <<"END";
wal_level = logical
max_worker_processes = 16
max_prepared_transactions = $prepared
max_connections = 80
max_files_per_process = 256
wal_retrieve_retry_interval = 1s
wal_keep_size = 64MB
min_wal_size = 32MB
max_wal_size = @{[ MAX_WAL_MB ]}MB
checkpoint_timeout = 1min
hot_standby_feedback = on
log_min_messages = warning
quantadb.wal_retention_limit = @{[ RETENTION_MB ]}MB
quantadb.lost_wal_limit = 32MB
quantadb.certificate_lifetime = 15min
quantadb.router_timeout = 1min
END
my $schedule = <<'END';
archive_timeout = 30s
quantadb.backup_interval = 4min
quantadb.backup_verify_interval = 10min
END
my $pool = "quantadb.router_pool_size = 8\nquantadb.router_release_after = 3s\n";
# A pass over the WAL must begin before wal_keep_size has been written.
my $scrub = "quantadb.scrub_rate = 64MB\nquantadb.scrub_interval = 3min\n";

sub environment
{
	my ($c, $node) = @_;
	my $slow_replay = slow_replay_env($c);
	return map { s/^LD_PRELOAD=/$slow_replay:/r } ChaosDisk::environment($c, $node, $chaos);
}

sub settings_of
{
	my ($self, $i) = @_;
	return ($region_of{$i} ? "quantadb.region = '$region_of{$i}'\n" : '') . ($i == ROUTER ? $pool : '') . $scrub;
}

# Creates the servers.  With $postgres, the members of both clusters run that program of an earlier release.
sub new
{
	my ($class, $postgres) = @_;
	my $net = QuantaNet->new(SUBSCRIBER_HOST);
	my $self = bless { net => $net }, $class;
	my $shop = $self->{shop} = DayCluster->new(n => ROUTER, witnesses => 2, net => $net, conf => $settings,
		conf_of => sub { $self->settings_of(@_) }, env => \&environment);
	@$shop{qw(net chaos corrects_clocks)} = ($net, $chaos, 1);
	$self->{backups} = QuantaBackup->new($shop, QUANTADB_VERIFY_INTERVAL => '10min', QUANTADB_BACKUP_FULL_DAYS => 0);
	$shop->{conf} .= $schedule;
	$self->{peer} = $self->single_server(PEER_HOST);
	$self->{subscriber} = $self->single_server(SUBSCRIBER_HOST);
	$_->{limits_resends} = 1 for $shop, $self->{peer};
	$_->{postgres} = $postgres for $self->{peer}->node(1), map { $shop->node($_) } $shop->all;

	QuantaPeers::form_cluster($self->{peer}, 'asia');
	$self->{subscriber}->create_first(1, no_preload => 1);
	$shop->create_first(1);
	$shop->sql(1, 'CREATE EXTENSION quantadb');
	QuantaPeers::init_cluster($shop, 'shop');
	$shop->join_copy(2, 1);
	$shop->join_witness(WITNESS, 1);
	$shop->join_copy($_, 1, role => 'replica') for 3, 4;
	$self->join_blank(ROUTER, 'router');
	$self->settle;
	ChaosDisk::begin($shop);
	return $self;
}

sub single_server
{
	my ($self, $host) = @_;
	return DayCluster->new(n => 1, conf => $settings, authority => $self->shop->{dir},
		net => bless({ net => $self->{net}, site => [$host] }, 'QuantaPeers::Site'));
}

sub shop { return $_[0]{shop} }
sub peer { return $_[0]{peer} }
sub subscriber { return $_[0]{subscriber} }
sub backups { return $_[0]{backups} }
sub net { return $_[0]{net} }
sub region_of { my (undef, $i) = @_; return $region_of{$i} }
sub nodes_in { my (undef, $region) = @_; my @nodes = sort grep { $region_of{$_} eq $region } keys %region_of; return @nodes }

# Pairs of a name and a cluster.
sub clusters { my ($self) = @_; return map { [ $_, $self->{$_} ] } qw(shop peer subscriber) }

# A new server joins the shop as node $i, and replaces the member of that name if there is one.
sub join_blank
{
	my ($self, $i, $role) = @_;
	my $shop = $self->shop;
	my $p = $shop->await_primary;
	$shop->create_first($i);
	$shop->sql($i, 'CREATE EXTENSION quantadb');
	my ($code, undef, $error) = $shop->ask_join($i, $p, keep => $shop->is_witness($i), token => $shop->sql($p, "SELECT quantadb_join_token('$role')"));
	die "quantadb_join on n$i: $error" if $code != 0 && $error =~ /ERROR: +(?!57P)/;
	return;
}

# What a service manager does.
sub start_stopped_servers
{
	my ($self) = @_;
	for my $c (map { $_->[1] } $self->clusters)
	{
		for my $i (grep { !$c->postmaster($_) && -e $c->node($_)->{data} . '/node.conf' } $c->all)
		{
			my $node = $c->node($i);
			$c->pg_ctl($i, '-w', '-t', '90', '-l', $node->{log}, ($node->{postgres} ? ('-p', $node->{postgres}) : ()), 'start');
		}
	}
	return;
}

# Dies with the reason unless there is one primary, which sees all members working.  The pattern is for
# can_lose, the number of voters, and whether a member lacks one of the primary's limits.
sub assert_settled
{
	my ($self, $votes) = @_;
	my $shop = $self->shop;
	my @primaries = grep { $shop->state($_) eq 'primary' } $shop->data_nodes;
	die scalar(@primaries) . " primaries\n" if @primaries != 1;
	my $p = $primaries[0];
	my $members = $shop->sql($p, q{SELECT string_agg(name || ' ' || state, ', ' ORDER BY name) FROM quantadb_nodes}, timeout => 20);
	die "n$p sees $members\n" if (() = $members =~ /\b(?:primary|replica|router)\b/g) != ROUTER;
	my $seen = $shop->sql($p, q{SELECT (SELECT can_lose FROM quantadb_status()),
		count(*) FILTER (WHERE role IN ('voter', 'witness')), count(*) FILTER (WHERE why_not ~ 'required value') > 0
		FROM quantadb_nodes});
	die "n$p has can_lose, voters and missing limits $seen\n" if $seen !~ $votes;
	my @others = grep { $shop->state($_) ne 'replica' } $shop->all_but($p);
	die "n$others[0] does not stream\n" if @others;
	return $p;
}

# Returns the primary.
sub await_settled
{
	my ($self, $votes) = @_;
	my $p;
	$self->shop->wait_for(sub { $self->start_stopped_servers; $p = $self->assert_settled($votes) }, 120,
		'the cluster settles');
	return $p;
}

sub settle { my ($self) = @_; return $self->await_settled(qr/^1\|3\|/) }

# The same after an interrupted action, which may have left a further voter.  If it has raised a limit, a crash may
# have applied that on the primary first.  Then can_lose is 0 until the operator restarts the others.
sub await_service { my ($self) = @_; return $self->await_settled(qr/^[12]\||\|t$/) }

1;
