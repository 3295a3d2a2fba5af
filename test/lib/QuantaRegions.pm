# QuantaRegions.pm
#	A QuantaCluster whose nodes are in several regions.
#
#	my $c = QuantaRegions->new_cluster(regions => [ eu => 3, us => 2 ]);
#
# The nodes are numbered in that order.  Those of the first region are voters, with n1 as the
# primary; the others are replicas without a vote.
#
# With networks => 1 each node has its own network, and the test must begin with "use QuantaNet".
# The line between regions can then be slowed down and cut:
#
#	$c->slow_line(80);  $c->cut_line('us');  $c->heal_line;
package QuantaRegions;

use strict;
use warnings;
use parent 'QuantaCluster';
use List::Util qw(pairs);

# Directories and ports only.  Takes the arguments of QuantaCluster->new, except n and net.
sub new
{
	my ($class, %args) = @_;
	my @region_of = (undef, map { ($_->key) x $_->value } pairs @{ $args{regions} });
	my $net = $args{networks} ? QuantaNet->new($#region_of) : undef;
	my $conf_of = sub {
		my ($i) = @_;
		return "quantadb.region = '$region_of[$i]'\n" . ($args{conf_of} ? $args{conf_of}->($i) : '');
	};
	my $self = $class->SUPER::new(%args, n => $#region_of, net => $net, conf_of => $conf_of);
	@$self{qw(region_of net)} = (\@region_of, $net);
	return $self;
}

# A running cluster in which every member streams and knows the region of each member.  With
# running => N, only the first N nodes are created; raise $c->{n} to add the others.
sub new_cluster
{
	my ($class, %args) = @_;
	my $self = $class->new(%args);
	my $first = $self->region_of(1);
	$self->{n} = $args{running} if $args{running};
	$self->create_first(1, initdb => $args{initdb});
	$self->init(1);
	$self->join_copy($_, 1, role => $self->region_of($_) eq $first ? 'voter' : 'replica') for 2 .. $self->{n};
	$self->wait_voters($first);
	$self->wait_regions_known;
	return $self;
}

sub region_of { return $_[0]{region_of}[ $_[1] ] }
sub nodes_in { my ($self, $region) = @_; return grep { $self->region_of($_) eq $region } $self->all }
sub nodes_outside { my ($self, $region) = @_; return grep { $self->region_of($_) ne $region } $self->all }
sub net { return $_[0]{net} || die 'the cluster was created without networks' }

# Waits until the voters are exactly the nodes of $region, one of them is the primary, and all other
# nodes stream.  Returns the primary.
sub wait_voters
{
	my ($self, $region, $timeout) = @_;
	my @voters = $self->nodes_in($region);
	my $names = join(',', sort map { "n$_" } @voters);
	my $can_lose = int($#voters / 2);
	my $query = q{
		SELECT s.state, string_agg(n.name, ',' ORDER BY n.name), s.can_lose FROM quantadb_status() s, quantadb_nodes n
		WHERE n.role = 'voter' AND coalesce(n.why_not, '') NOT LIKE '%learner%' GROUP BY 1, 3};
	my $primary;
	$self->wait_for(
		sub {
			$primary = $self->primary or return 0;
			for my $i ($self->all)
			{
				my $state = $i == $primary ? 'primary' : 'replica';
				return 0 if $self->sql($i, $query, timeout => 10, connect => 3) ne "$state|$names|$can_lose";
			}
			return 1;
		},
		$timeout || 90,
		"the nodes of $region are the voters");
	return $primary;
}

sub wait_regions_known
{
	my ($self) = @_;
	my $expected = join(',', sort map { "n$_=" . $self->region_of($_) } $self->all);
	for my $i ($self->all)
	{
		$self->wait_for(sub { join(',', sort split /\n/, $self->sql($i, "SELECT name || '=' || region FROM quantadb_nodes")) eq $expected },
			60, "n$i knows the region of each member");
	}
	return;
}

# ---- the line between regions ----

# From now on a round trip between regions takes $ms.  Other arguments are those of QuantaNet's relay.
sub slow_line
{
	my ($self, $ms, %args) = @_;
	my $relay = "$self->{dir}/relay";
	my $source = __FILE__ =~ s{lib/QuantaRegions\.pm$}{chaos/relay.c}r;
	my %site;
	QuantaCluster::run_ok('cc', '-O2', '-o', $relay, $source) unless -e $relay;
	push @{ $site{ $self->region_of($_) } }, $_ for 1 .. $self->net->{n};
	$self->fast_line;
	$self->{end_relay} = $self->net->relay($relay, seed => 1, %args, delay => int($ms / 2), sites => [ values %site ]);
	return;
}

# Removes the delay.
sub fast_line
{
	my ($self) = @_;
	my $end = delete $self->{end_relay};
	$end->() if $end;
	return;
}

# Drops all packets between $region and the other regions.  The test still reaches every node.
sub cut_line
{
	my ($self, $region) = @_;
	my $net = $self->net;
	my $outside = join(',', map { $net->host($_) } $self->nodes_outside($region));
	for my $i ($self->nodes_in($region))
	{
		$net->inside($i, 'iptables', '-A', 'INPUT', '-s', $outside, '-j', 'DROP');
		$net->inside($i, 'iptables', '-A', 'OUTPUT', '-d', $outside, '-j', 'DROP');
	}
	return;
}

# Undoes cut_line, and any other cut.  The delay stays.
sub heal_line { my ($self) = @_; return $self->net->heal }

1;
