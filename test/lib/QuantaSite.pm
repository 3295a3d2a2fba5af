# QuantaSite.pm
#	Where a QuantaCase runs: a cluster whose primary can be replaced, or PostgreSQL without QuantaDB.
package QuantaSite;

use strict;
use warnings;
use QuantaAsyncSession;
use QuantaCluster;

# Autovacuum would take locks and change plans at any time.
my $common = q{
max_connections = 400
max_prepared_transactions = 20
shared_buffers = 64MB
autovacuum = off
};

sub new_cluster
{
	my ($class) = @_;
	my $c = QuantaCluster->new_cluster(n => 3, conf => $common . q{
quantadb.router_timeout = 5min
quantadb.router_replay_window = 60s
quantadb.switchover_grace = 100ms
});
	$c->await_routers;
	return bless { c => $c, primary => 1, routers => [ 2, 3 ] }, $class;
}

sub new_reference
{
	my ($class) = @_;
	my $c = QuantaCluster->new(n => 1, conf => "${common}fsync = off");
	$c->create_first(1, no_preload => 1);
	return bless { c => $c, primary => 1 }, $class;
}

# Connects through the router of the first (0) or second (1) standby, or directly if there is none.
sub session
{
	my ($self, $router, %parameters) = @_;
	return $self->direct_session(%parameters) unless $self->{routers};
	return QuantaAsyncSession->new(@{ $self->{c}->node($self->{routers}[$router]) }{qw(host router)}, %parameters);
}

sub direct_session
{
	my ($self, %parameters) = @_;
	$self->{primary} ||= $self->{c}->await_primary;
	return QuantaAsyncSession->new(@{ $self->{c}->node($self->{primary}) }{qw(host sql)}, %parameters);
}

# The connection for set-up and inspection.  After a cut, it must not be used until a routed session has been
# answered: the primary may otherwise let it overtake the replays, which then fail.
sub admin
{
	my ($self, $database) = @_;
	$database //= 'postgres';
	return $self->{admin}{$database} ||= $self->direct_session(database => $database);
}

# Replaces the primary by a 'switchover' or a 'kill'.
sub cut
{
	my ($self, $how) = @_;
	# A crash may forget sequence values that no commit has followed, also on a single server.
	$self->admin->sql(q{SELECT pg_logical_emit_message(true, 'cut', '')});
	delete $self->{admin};
	my $old = delete $self->{primary};
	if ($how eq 'kill') { $self->{c}->kill_all($self->{killed} = $old) }
	else { $self->{c}->promote($self->{routers}[1]) }
	return;
}

sub signal_router
{
	my ($self, $router, $signal) = @_;
	kill($signal, $self->{c}->routers($self->{routers}[$router])) or die "could not signal the router: $!";
	return;
}

# Makes the cluster ready for the next cut.
sub heal
{
	my ($self) = @_;
	my $c = $self->{c};
	$c->start(delete $self->{killed}) if $self->{killed};
	$c->wait_complete;
	$c->await_routers;
	$self->{primary} = $c->await_primary;
	$self->{routers} = [ $c->all_but($self->{primary}) ];
	return;
}

1;
