# QuantaBootstrap.pm
#	A QuantaCluster whose servers have quantadb.voters, and are not joined by SQL calls.
package QuantaBootstrap;

use strict;
use warnings;
use FindBin;
use IPC::Run;
use Test::More;
use parent 'QuantaCluster';

# voters: the numbers of the listed nodes, such as [1, 2, '3/witness'].  The first of them gets the permission to
# create the cluster when it starts for the first time, unless "unpermitted" is set.
sub new
{
	my ($class, %args) = @_;
	my $self = $class->SUPER::new(%args);
	my $list = join(', ', map { s/^(\d+)/$self->entry($1)/er } @{ $args{voters} });
	$self->set_secret($self->secret . "\n");
	$self->{to_permit}{ $args{voters}[0] } = !$args{unpermitted};
	$self->{conf_of} = sub {
		my ($i) = @_;
		return '' if $self->{unlisted};
		return "quantadb.cluster_name = 'shop'\nquantadb.voters = '$list'\n"
		  . "quantadb.secret_file = '$self->{dir}/secret'\n" . ($self->node($i)->{extra} // '') . "\n";
	};
	return $self;
}

sub permit
{
	my ($self, $i) = @_;
	my $data = $self->node($i)->{data};
	QuantaCluster::run_ok(@{ $self->node($i)->{enter} }, qw(sh -c),
		'mkdir -p "$0" && touch "$0/create_cluster.signal"', $data);
	return;
}

sub start
{
	my ($self, $i) = @_;
	$self->permit($i) if delete $self->{to_permit}{$i};
	return $self->SUPER::start($i);
}

sub secret { return '0123456789abcdef0123456789abcdef' }

# On loopback, the name differs from the default of quantadb.advertise_host, so a server has to discover it.
sub entry
{
	my ($self, $i) = @_;
	my $node = $self->node($i);
	return ($node->{host} eq '127.0.0.1' ? 'localhost' : $node->{host}) . ":$node->{http}";
}

sub set_secret
{
	my ($self, $text, $path) = @_;
	$path //= "$self->{dir}/secret";
	QuantaCluster::append_file("$path.new", $text);
	chmod 0644, "$path.new";
	rename "$path.new", $path or die "$path: $!";
	return;
}

# Replaces the additional settings of node $i, and reloads them if it runs.
sub configure
{
	my ($self, $i, $settings) = @_;
	$self->node($i)->{extra} = $settings;
	return unless -d $self->node($i)->{data};
	$self->write_settings($i);
	$self->pg_ctl($i, 'reload') if -e $self->node($i)->{data} . '/postmaster.pid';
	return;
}

# Creates a server that has run $sql before it got the settings.  By default that creates a table
# "own" with the node's number.
sub create_with_data
{
	my ($self, $i, $sql) = @_;
	{
		local $self->{unlisted} = 1;
		$self->create_first($i);
	}
	$self->sql($i, $sql // "CREATE TABLE own AS SELECT $i i");
	$self->stop($i);
	$self->write_settings($i);
	$self->start($i);
	return;
}

# Creates a server, and gives it the settings while it runs.
sub starts_blank
{
	my ($self, $i) = @_;
	{
		local $self->{unlisted} = 1;
		$self->create_first($i);
	}
	$self->configure($i, '');
	return;
}

# Runs the image's entrypoint for node $i with its paths moved, without a container.  Takes more variables, and
# returns the harness of IPC::Run.  Call it again with the same node to start the container again.
sub start_container
{
	my ($self, $i, %variables) = @_;
	my $node = $self->node($i);
	my $root = "$self->{dir}/root$i";
	QuantaCluster::run_ok(qw(mkdir -p), "$root/bin", "$root/tmp", "$root/etc/quantadb/conf.d");
	for my $file (glob "$FindBin::RealBin/../../../packaging/container/*.sh")
	{
		my $copy = "$root/bin/" . $file =~ s{.*/}{}r =~ s/^wait-for-storage[.]sh$/quantadb-wait-for-storage/r;
		next if -e $copy;
		QuantaCluster::append_file($copy,
			QuantaCluster::slurp($file) =~ s{(/tmp\b|/etc/quantadb|/var/run/postgresql)}{$root$1}gr);
		chmod 0700, $copy;
	}
	$self->configure_container($i);
	$self->permit($i) if delete $self->{to_permit}{$i};
	QuantaCluster::run_ok(qw(chown -R postgres:), $root) if $> == 0;
	%variables = (PGDATA => $node->{data}, POSTGRES_HOST_AUTH_METHOD => 'trust', POSTGRES_INITDB_ARGS => '--locale=C',
		%variables, PATH => "$root/bin:" . ($variables{PATH} // "$ENV{PG_BINDIR}:$ENV{PATH}"));
	my @command = ('env', (map { "$_=$variables{$_}" } sort keys %variables), "$root/bin/entrypoint.sh", 'postgres');
	return IPC::Run::start([ @{ $node->{enter} }, @command ], '<', \undef, '>>', $node->{log}, '2>&1');
}

# Writes the settings of node $i into its container's conf.d.
sub configure_container
{
	my ($self, $i) = @_;
	my $etc = "$self->{dir}/root$i/etc/quantadb";
	{
		local $self->node($i)->{data} = $etc;
		local $self->{conf} = "quantadb.router_replica_port = 0\n";
		$self->write_settings($i);
	}
	rename "$etc/node.conf", "$etc/conf.d/node.conf" or die "could not rename $etc/node.conf: $!";
	return;
}

# A test that why_not of node $i comes to match the pattern.
sub await_reason
{
	my ($self, $i, $pattern, $name) = @_;
	local $Test::Builder::Level = $Test::Builder::Level + 1;
	return $self->becomes(sub { $self->status($i)->{why_not} }, $pattern, $name);
}

# Waits until these nodes are ready and the primary among them accepts writes, and returns its number.
sub await_cluster
{
	my ($self, @nodes) = @_;
	my $primary;
	for my $i (@nodes)
	{
		$self->wait_for(sub { ($self->http($i, '/readiness'))[0] == 200 }, 60, "n$i is ready");
	}
	my $accepts_writes = sub {
		($primary) = grep { $self->state($_) eq 'primary' } @nodes;
		return $primary && $self->write_ok($primary) && (@nodes == 1 || $self->status($primary)->{can_lose} > 0);
	};
	$self->wait_for($accepts_writes, 60, 'the cluster accepts writes');
	$self->be_patient($primary);

	# Until now, a short stall could cause a failover.
	$self->wait_for($accepts_writes, 60, 'the cluster accepts writes with the longer timeouts');
	return $primary;
}

1;
