# Managed.pm
#	A Release that an operator in the same namespace manages, as the resource "db".
package Managed;

use strict;
use warnings;
use parent 'Release';
use JSON::PP qw(encode_json);
use Kube qw(attempt helm kubectl_command wait_for);
use Test::More;
use Time::HiRes qw(time);

sub start_operator
{
	my ($self) = @_;
	helm($self->{namespace}, { image => { repository => $self->{operator_image} // 'localhost/quantadb-operator', tag => 'latest' } },
		qw(upgrade --install operator), $self->{operator_chart} // 'packaging/helm/operator', qw(--wait --timeout=10m));
	$self->{killing} = 0;
	return;
}

# Helm installs a definition, but never changes one.
sub define_resource { my ($self, $chart) = @_; return $self->ctl(qw(apply --server-side --force-conflicts --filename), "$chart/crds") }

sub delete_operator { my ($self) = @_; return helm($self->{namespace}, undef, qw(uninstall operator --cascade=foreground --wait)) }
sub operator_log { my ($self) = @_; return $self->ctl(qw(logs deployment/operator)) }

# Puts killer.sh around the operator, or takes it away.
sub kill_at_each_step
{
	my ($self, $on) = @_;
	return if $self->{killing} == $on;
	my $script = do { local (@ARGV, $/) = 'test/kubernetes/killer.sh'; <> };
	# Kubernetes would expand dollar signs.
	my $command = $on ? [ qw(catatonit -- bash -c), $script =~ s/\$/\$\$/gr, 'killer.sh' ] : undef;
	$self->ctl(qw(patch deployment/operator --patch),
		encode_json({ spec => { template => { spec => { containers => [ { name => 'operator', command => $command } ] } } } }));
	$self->ctl(qw(rollout status deployment/operator --timeout=10m));
	$self->{killing} = $on;
	return;
}

sub resource
{
	my ($self, $name, %changes) = @_;
	my %spec = (%{ $self->{values} }, %changes);
	delete @spec{ grep { !defined $spec{$_} } keys %spec };
	return { apiVersion => 'operator.quantadb/v1alpha1', kind => 'QuantaDB', metadata => { name => $name }, spec => \%spec };
}

# Returns undef, with the reason in $@, if the API server refuses the object.
sub apply
{
	my ($self, $object) = @_;
	return attempt(kubectl_command($self->{namespace}, qw(apply --filename=-)), JSON::PP->new->utf8->encode($object));
}

sub propose { my ($self, %changes) = @_; return $self->apply($self->resource('db', %changes)) // die $@ }
sub status { my ($self) = @_; return $self->object('quantadb/db')->{status} }

# Waits for one of these reasons of the condition Ready, for the current spec.  Returns its message.
sub await_reason
{
	my ($self, $reasons, $name) = @_;
	return wait_for("the reason $reasons", sub {
		my $resource = $self->object('quantadb/' . ($name // 'db'));
		my ($ready) = grep { $_->{type} eq 'Ready' } @{ $resource->{status}{conditions} // [] };
		return $ready->{message} if $ready && $ready->{observedGeneration} == $resource->{metadata}{generation} && $ready->{reason} =~ /^(?:$reasons)$/;
		sleep 2;
		die $ready ? "it is $ready->{reason}: $ready->{message}\n" : "there is no condition\n";
	});
}

sub await_condition
{
	my ($self, $type, $reason) = @_;
	return wait_for("$type to have the reason $reason", sub { sleep 2; grep { "$_->{type} $_->{reason}" eq "$type $reason" } @{ $self->status->{conditions} } });
}

sub await_ready
{
	my ($self) = @_;
	my $seconds = 2 * ($ENV{PATIENCE} || 300);
	return if defined attempt(kubectl_command($self->{namespace}, qw(wait --for=condition=Ready quantadb/db), "--timeout=${seconds}s"));
	die 'the resource did not become ready: ', $self->ctl(qw(get quantadb/db --output=wide --no-headers)), "\n";
}

# What the caller checks afterward must be true as soon as the resource is ready.
sub upgrade
{
	my ($self, %changes) = @_;
	$self->set(%changes);
	$self->propose;
	$self->await_ready;
	return;
}

sub install
{
	my ($self) = @_;
	$self->start_operator;
	my $start = time;
	$self->upgrade(
		app => { database => 'shop' },
		parameters => { %{ $self->{values}{parameters} // {} }, map { ("quantadb.${_}_command" => 'true') } qw(backup backup_verify) });
	$self->be_patient if $ENV{BUSY};
	$self->sql($self->primary, 'CREATE TABLE written (client int, n int)');
	return time - $start;
}

sub pod_ids { my ($self, $component) = @_; return { map { $_->{metadata}{name} => $_->{metadata}{uid} } $self->pods($component) } }

# The pods of before that have been replaced or removed since.
sub replaced_since
{
	my ($self, $before) = @_;
	my $now = $self->pod_ids;
	return join ' ', sort grep { $before->{$_} ne ($now->{$_} // '') } keys %$before;
}

# Runs the action under writes, while the operator is killed at every step.  Checks which pods it cost.
sub change
{
	my ($self, $what, $replaced, $action) = @_;
	my ($before, $start) = ($self->pod_ids, time);
	my $kills = sub { return scalar(() = $self->operator_log =~ /^killed: /mg) };
	$self->kill_at_each_step(1);
	my $earlier = $kills->();
	$self->under_writes($action, interval => 0.2);
	cmp_ok($kills->() - $earlier, '>=', 3, "$what: the operator was killed at its steps");
	is($self->replaced_since($before), $replaced, "$what: " . ($replaced ? "only $replaced had to stop" : 'no pod had to stop'));
	note sprintf '%s took %d s, with %d kills', $what, time - $start, $kills->() - $earlier;
	return;
}

sub setting
{
	my ($self, $name) = @_;
	return join ' ', map { $self->sql($_, "SHOW $name") } $self->names('server');
}

1;
