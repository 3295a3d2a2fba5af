# QuantaAuto.pm
#	A QuantaSession with the route auto, which can tell where a statement has run.
#
# On a stalled machine, the router leaves any read to the primary.  So a test that needs a replica waits for one.
package QuantaAuto;

use strict;
use warnings;
use parent 'QuantaSession';

sub new
{
	my ($class, $c, $i, @settings) = @_;
	return $class->SUPER::new($c, $i, options => join(' ', map { "-c quantadb.$_" } 'route=auto', @settings));
}

# Connects to quantadb.router_auto_port of node $i, without an option.
sub on_port
{
	my ($class, $c, $i, $port) = @_;
	local $c->node($i)->{router} = $port;
	return $class->SUPER::new($c, $i);
}

# The transactions of node $i's router, by kind.
sub counts
{
	my ($class, $c, $i) = @_;
	return { ($c->http($i, '/metrics'))[1] =~ /^quantadb_router_auto_transactions_total\{kind="(\w+)"\} (\d+)$/mg };
}

# Returns the answer that a replica has given to these requests, the last of which ends with $mark.
sub on_replica
{
	my ($self, $mark, @requests) = @_;
	my ($c) = @{ $self->{through} };
	my $ran = "SELECT count(*) FROM pg_stat_activity WHERE pid <> pg_backend_pid() AND query LIKE '%$mark'";
	my $answer;
	$c->wait_for(
		sub {
			$self->ask('ROLLBACK') if $answer && $answer !~ /Z:I$/;
			$self->sql('SHOW port') if $answer;    # replaces the mark of the last attempt
			$answer = $self->put($_)->answer for @requests;
			die "the session has ended: $answer $self->{error}" if $answer !~ /Z:.$/;
			return $c->sql($c->await_primary, $ran) == 0;
		},
		90, "a replica answers $mark");
	return $answer;
}

1;
