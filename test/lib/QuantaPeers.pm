# QuantaPeers.pm
#	Several clusters as the regions of a multi-master setup.
#
#	QuantaPeers::skip_unless_supported();
#	my $p = QuantaPeers->new_peers(regions => [qw(eu us)]);
#	$p->sql_all("CREATE TABLE t (k int PRIMARY KEY, v text); SELECT quantadb_share('t', 'latest')");
#	$p->cut('eu', 'us'); $p->sql('eu', "INSERT INTO t VALUES (1, 'a')"); $p->heal;
#	$p->converge;
#	$p->all_are('SELECT v FROM t', 'a', 'the row is in every region');
#
# Each region is a QuantaCluster whose cluster name is the region's name.  Region "eu" connects to
# its peers as the superuser "peer_eu".
package QuantaPeers;

use strict;
use warnings;
use File::Path qw(remove_tree);
use IPC::Run;
use List::Util qw(sum);
use QuantaCluster;
use Test::More;

my $settings = <<'END';
wal_level = logical
wal_retrieve_retry_interval = 100ms
max_worker_processes = 16
max_logical_replication_workers = 8
END

sub skip_unless_supported
{
	plan(skip_all => 'multi-master replication needs PostgreSQL 16 or later') if QuantaCluster::server_version() < 16;
	return;
}

# The server of an earlier release, if the runner has built it in that directory for this version of PostgreSQL.
sub released_server
{
	my ($directory) = @_;
	my $postgres = "$directory/bin/postgres";
	return if !-e $postgres;
	return if (QuantaCluster::run_ok($postgres, '--version') =~ /(\d+)/)[0] != QuantaCluster::server_version();
	return $postgres;
}

# ---- construction ----

# Starts the clusters, without creating the extension quantadb_multimaster.
#	regions		their names; eu and us by default
#	members		the size of each cluster, 1 by default, or a hash of sizes by region
#	conf		more settings for all servers
#	env			a sub that is given a cluster, a node and the region, and returns NAME=VALUE for the server
#	postgres	the program of all servers, until upgrade_member()
#	unprivileged	add_peers() leaves the peers' roles only the rights that the manual asks for
#	quick		the default failover timeouts, as for QuantaCluster
#	net			each server gets a network namespace; the test must begin with "use QuantaNet"
#	round_trip	with "net": milliseconds between regions, 80 by default
sub new
{
	my ($class, %args) = @_;
	my @regions = @{ $args{regions} || [qw(eu us)] };
	my %members = map { $_ => (ref $args{members} ? $args{members}{$_} : $args{members}) || 1 } @regions;
	my $self = bless { regions => \@regions, cut => [], unprivileged => $args{unprivileged} }, $class;
	$self->{net} = QuantaNet->new(sum(values %members)) if $args{net};
	my $hosts = 0;
	for my $region (@regions)
	{
		my $site = $self->{site}{$region} = [ map { ++$hosts } 1 .. $members{$region} ];
		my $c = $self->{cluster}{$region} = QuantaCluster->new(
			n => $members{$region}, conf => $settings . ($args{conf} // ''), quick => $args{quick},
			postgres => $args{postgres}, env => $args{env} && sub { $args{env}->(@_, $region) },
			net => $self->{net} && bless({ net => $self->{net}, site => $site }, 'QuantaPeers::Site'));
		note("region $region is in $c->{dir}");
		form_cluster($c, $region);
		$c->sql(1, "CREATE ROLE peer_$_ LOGIN SUPERUSER") for $self->others($region);
	}
	$self->set_round_trip($args{round_trip} // 80) if $self->{net};
	return $self;
}

sub init_cluster
{
	my ($c, $name) = @_;
	$c->sql(1, "SELECT quantadb_init('$name')");
	$c->wait_for(sub { $c->state(1) eq 'primary' && $c->write_ok(1) }, 30, "$name accepts writes");
	$c->be_patient(1) if !$c->{quick};
	return;
}

sub form_cluster
{
	my ($c, $name) = @_;
	$c->create_first(1);
	$c->sql(1, 'CREATE EXTENSION quantadb');
	init_cluster($c, $name);
	$c->join_copy($_, 1) for $c->all_but(1);
	$c->wait_for(sub { $c->state(2) eq 'replica' }, 60, 'n2 streams without a vote') if $c->{n} == 2;
	$c->wait_complete if $c->{n} > 2;
	return;
}

# The same, with the extension, and every region a peer of every other.
sub new_peers
{
	my ($class, %args) = @_;
	my $self = $class->new(%args);
	$self->sql_all('CREATE EXTENSION quantadb_multimaster');
	$self->add_peers;
	return $self;
}

sub add_peer
{
	my ($self, $region, $peer) = @_;
	return $self->sql($region, "SELECT quantadb_add_peer('$peer', '" . $self->peer_conninfo($region, $peer) . "')");
}

# Makes these regions, or all, peers of each other.
sub add_peers
{
	my ($self, @regions) = @_;
	@regions = $self->regions if !@regions;
	for my $region ($self->{unprivileged} ? @regions : ())
	{
		$self->sql($region, "ALTER ROLE peer_$_ NOSUPERUSER REPLICATION; GRANT quantadb_peer TO peer_$_")
		  for $self->others($region);
	}
	for my $region (@regions)
	{
		$self->add_peer($region, $_) for grep { $_ ne $region } @regions;
	}
	return;
}

# How $region connects to $peer.
sub peer_conninfo
{
	my ($self, $region, $peer) = @_;
	my $c = $self->cluster($peer);
	my @nodes = map { $c->node($_) } $c->all;
	return sprintf('host=%s port=%s user=peer_%s dbname=postgres',
		join(',', map { $_->{host} } @nodes), join(',', map { $_->{sql} } @nodes), $region);
}

# Restarts a member with the library under test.  The first member of its region must be the primary.
sub upgrade_member
{
	my ($self, $region, $i) = @_;
	my $c = $self->cluster($region);
	$c->stop($i);
	$c->node($i)->{postgres} = "$ENV{PG_BINDIR}/postgres";
	$c->start($i);
	$c->wait_for(sub { $c->state($_) eq 'replica' }, 120, "n$_ of $region streams") for $c->all_but(1);
	$c->wait_for(sub { $c->write_ok(1) }, 120, "$region accepts writes");
	return;
}

sub regions { my ($self) = @_; return @{ $self->{regions} } }
sub others { my ($self, $region) = @_; return grep { $_ ne $region } $self->regions }
sub cluster { my ($self, $region) = @_; return $self->{cluster}{$region} || die "there is no region \"$region\"" }

# ---- SQL ----

# The number of the region's primary; waits for one.
sub primary
{
	my ($self, $region) = @_;
	my $c = $self->cluster($region);
	return $c->{n} == 1 ? 1 : $c->await_primary;
}

# Returns the output, or dies.
sub sql
{
	my ($self, $region, $query, %args) = @_;
	my ($code, $out, $err) = $self->cluster($region)->ask($self->primary($region), $query, %args);
	die "$region: $query: $err" if $code != 0;
	return $out;
}

# (exit code, stdout, stderr with SQLSTATEs)
sub sql_try
{
	my ($self, $region, $query, %args) = @_;
	return $self->cluster($region)->sql_try($self->primary($region), $query, %args);
}

# The outputs, in the order of the regions.
sub sql_all
{
	my ($self, $query, %args) = @_;
	return map { $self->sql($_, $query, %args) } $self->regions;
}

# Runs each further argument as one query in a declared migration.
sub migrate
{
	my ($self, $region, $schema, @queries) = @_;
	$self->sql($region, $_, timeout => 300)
	  for "SELECT quantadb_begin_migration('$schema')", @queries, "SELECT quantadb_end_migration('$schema')";
	return;
}

# A test that the query returns $want in every region.
sub all_are
{
	my ($self, $query, $want, $name) = @_;
	local $Test::Builder::Level = $Test::Builder::Level + 1;
	return is_deeply({ map { $_ => $self->sql($_, $query) } $self->regions }, { map { $_ => $want } $self->regions }, $name);
}

# A test that the query fails with a message like $want.
sub refused
{
	my ($self, $region, $query, $want, $name) = @_;
	local $Test::Builder::Level = $Test::Builder::Level + 1;
	my ($code, undef, $err) = $self->sql_try($region, $query);
	return like($code != 0 ? $err : 'the query succeeded', $want, $name);
}

# The sorted lines of pg_dump for one schema, without those that differ by design: the ranges of sequences.
sub dump_schema
{
	my ($self, $region, $schema) = @_;
	my $conninfo = $self->cluster($region)->conninfo($self->primary($region));
	IPC::Run::run([ "$ENV{PG_BINDIR}/pg_dump", '--inserts', '--schema', $schema, '-d', $conninfo ], '>', \my $dump)
	  or die "pg_dump failed in $region";
	return [ sort grep { !/^(--|\\(un)?restrict|SELECT pg_catalog.setval|\s+(START WITH|(NO )?(MIN|MAX)VALUE)\b)/ } split /\n/, $dump ];
}

sub sql_becomes
{
	my ($self, $region, $query, $want, $name) = @_;
	local $Test::Builder::Level = $Test::Builder::Level + 1;
	return $self->cluster($region)->becomes(sub { $self->sql($region, $query) }, $want, $name);
}

# Waits until every region has applied all changes, including initial copies and the reports of
# conflicts.
sub converge
{
	my ($self, $seconds) = @_;
	$seconds ||= 120;
	$self->sql($self->{regions}[0], "SELECT quantadb_wait_for_peers(timeout => '$seconds s')", timeout => $seconds + 60);
	return;
}

sub resync
{
	my ($self, $region, $peer) = @_;
	return $self->sql($region, "SELECT quantadb_resync_peer('$peer')", timeout => 300);
}

# ---- backups of a region that has one member ----

sub back_up
{
	my ($self, $region) = @_;
	my $c = $self->cluster($region);
	QuantaCluster::run_ok("$ENV{PG_BINDIR}/pg_basebackup", '-d', $c->conninfo(1), '-D', "$c->{dir}/backup",
		'-c', 'fast', '--no-sync');
	return;
}

sub restore
{
	my ($self, $region) = @_;
	my $c = $self->cluster($region);
	my $data = $c->node(1)->{data};
	$c->stop(1);
	remove_tree($data);
	rename("$c->{dir}/backup", $data) or die "could not move the backup: $!";
	QuantaCluster::append_file("$data/recovery.signal", '');
	QuantaCluster::append_file("$data/postgresql.conf", "restore_command = 'false'\n");
	$c->start(1);
	$c->wait_for(sub { ($c->sql_try(1, 'SELECT pg_is_in_recovery()'))[1] eq 'f' }, 60, 'the recovery has ended');
	init_cluster($c, $region);
	return;
}

# ---- the lines between regions ----

# Nothing passes between two regions until heal().  With "net", packets are dropped silently.
# On loopback, the regions' sessions are terminated and their logins refused.
sub cut
{
	my ($self, $one, $other) = @_;
	if ($self->{net})
	{
		for my $i (@{ $self->{site}{$one} })
		{
			$self->{net}->cut($i, $_) for @{ $self->{site}{$other} };
		}
		return;
	}
	$self->stop_changes($one, $other);
	$self->stop_changes($other, $one);
	return;
}

# On loopback only: $to cannot connect to $from until heal(), and so receives no changes from there.
sub stop_changes
{
	my ($self, $from, $to) = @_;
	my $terminate = "SELECT count(pg_terminate_backend(pid)) FROM pg_stat_activity WHERE usename = 'peer_$to'";
	$self->sql($from, "ALTER ROLE peer_$to NOLOGIN");
	$self->cluster($from)->wait_for(sub { $self->sql($from, $terminate) == 0 }, 30, "$to has no session in $from");
	push @{ $self->{cut} }, [ $from, $to ];
	return;
}

# Cuts all lines of a region.
sub isolate
{
	my ($self, $region) = @_;
	$self->cut($region, $_) for $self->others($region);
	return;
}

# With "net" only: cuts a member off from the rest of its region.  Other regions still reach it.
sub isolate_member
{
	my ($self, $region, $i) = @_;
	my $site = $self->{site}{$region};
	$self->{net}->cut($site->[ $i - 1 ], $site->[ $_ - 1 ]) for $self->cluster($region)->all_but($i);
	return;
}

# Ends all cuts.
sub heal
{
	my ($self) = @_;
	$self->{net}->heal if $self->{net};
	$self->sql($_->[0], "ALTER ROLE peer_$_->[1] LOGIN") for splice @{ $self->{cut} };
	return;
}

# With "net" only: sets the round-trip time between regions, in milliseconds.
sub set_round_trip
{
	my ($self, $ms) = @_;
	if (my $stop = delete $self->{stop_relay}) { $stop->() }
	return if !$ms;
	my $relay = $self->cluster($self->{regions}[0])->{dir} . '/relay';
	QuantaCluster::run_ok('cc', '-O2', '-o', $relay, __FILE__ =~ s{lib/QuantaPeers[.]pm$}{chaos/relay.c}r) if !-e $relay;
	$self->{stop_relay} = $self->{net}->relay($relay, seed => 1, delay => int($ms / 2), sites => [ values %{ $self->{site} } ]);
	return;
}

# Ends the servers and the network, so that a test can build another setup.
sub teardown
{
	my ($self) = @_;
	$self->cluster($_)->teardown for $self->regions;
	my $net = delete $self->{net} or return;
	$self->set_round_trip(0);
	my @holders = @{ $net->{holder} }[ 1 .. $net->{n} ];
	QuantaNet::run(qw(ip link delete), "qdb$_") for 0 .. $net->{n};
	kill 'KILL', @holders;
	waitpid($_, 0) for @holders;
	return;
}

# A region's part of the network, numbered from 1 as QuantaCluster expects.
sub QuantaPeers::Site::host { my ($self, $i) = @_; return $self->{net}->host($self->{site}[ $i - 1 ]) }
sub QuantaPeers::Site::enter { my ($self, $i) = @_; return $self->{net}->enter($self->{site}[ $i - 1 ]) }

1;
