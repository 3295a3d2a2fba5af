# QuantaBroken.pm
#	A cluster whose nodes can fail in part.  Faults of the network need a QuantaNet.
package QuantaBroken;

use strict;
use warnings;
use parent 'QuantaCluster';
use Test::More;

sub new
{
	my ($class, %args) = @_;
	my $env = sub {
		my ($c, $node) = @_;
		my $library = $c->preload_library('bad_volume');
		chmod(0755, $library) or die "chmod: $!";
		return ("LD_PRELOAD=$library", "QDB_BAD_VOLUME=$node->{data}.fault");
	};
	return $class->SUPER::new(%args, env => $env,
		conf => "quantadb.stall_timeout = 4s\nquantadb.http_tls = off\n" . ($args{conf} // ''));
}

# See test/lib/c/bad_volume.c.  Without a fault, the volume works again.
sub break_volume
{
	my ($self, $i, $fault) = @_;
	my $link = $self->node($i)->{data} . '.fault';
	unlink $link;
	symlink($fault, $link) or die "symlink: $!" if $fault;
	return;
}

# The reason of the node's last entry of that kind, as another node knows it.
sub last_reason
{
	my ($self, $event, $i) = @_;
	my @entries = grep { $_->{event} eq $event && $_->{node} eq "n$i" } @{ $self->journal(($self->all_but($i))[0]) };
	return @entries ? $entries[-1]{reason} : '';
}

# Checks that node $old steps down for that reason, and returns its successor.
sub steps_down
{
	my ($self, $old, $reason, $name) = @_;
	local $Test::Builder::Level = $Test::Builder::Level + 1;
	$self->becomes(sub { $self->last_reason('release', $old) }, $reason, $name) or die 'no step-down';
	my $new;
	$self->wait_for(sub { ($new) = grep { ($self->http($_, '/primary'))[0] == 200 } $self->all_but($old) }, 60, 'a successor');
	return $new;
}

sub await_eligible
{
	my ($self) = @_;
	$self->wait_complete(120);
	my $p = $self->await_primary;
	$self->wait_for(sub { $self->sql($p, q{SELECT bool_and(coalesce(why_not, '') = '') FROM quantadb_nodes}) eq 't' }, 60, 'all are healthy');
	return $p;
}

1;
