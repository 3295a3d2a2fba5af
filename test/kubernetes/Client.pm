# Client.pm
#	A pod that runs client.sh against a release.
package Client;

use strict;
use warnings;
use JSON::PP ();
use Kube qw(create kubectl wait_for);
use List::Util qw(max);

my $count = 0;

# Options: host and port; and statement and interval, for a client that does not insert rows.
sub start
{
	my ($class, $release, %options) = @_;
	my $number = ++$count;
	my $self = bless { namespace => $release->{namespace}, number => $number, pod => "client-$number" }, $class;
	my $script = do { local (@ARGV, $/) = 'test/kubernetes/client.sh'; <> };
	my $connection = sprintf 'host=%s port=%d user=postgres connect_timeout=2 tcp_user_timeout=5000 keepalives_idle=2 keepalives_interval=1',
	  $options{host} // 'db', $options{port} // 5432;
	create($self->{namespace}, 'Pod', $self->{pod}, spec => {
		restartPolicy => 'Never',
		terminationGracePeriodSeconds => 1,
		securityContext => { runAsNonRoot => JSON::PP::true, runAsUser => 999, seccompProfile => { type => 'RuntimeDefault' } },
		containers => [ {
			name => 'client',
			image => $release->image,
			imagePullPolicy => 'IfNotPresent',
			securityContext => { allowPrivilegeEscalation => JSON::PP::false, capabilities => { drop => ['ALL'] } },
			# Kubernetes would expand dollar signs.
			command => [ 'bash', '-c', $script =~ s/\$/\$\$/gr, 'client.sh', $connection,
				$options{statement} // "INSERT INTO written VALUES ($number, :n) RETURNING n", '' . ($options{interval} // 0.02) ],
			env => [ { name => 'PGPASSWORD', valueFrom => { secretKeyRef => { name => $release->secret, key => 'password' } } } ] } ] });
	$self->await_progress;
	return $self;
}

sub output { my ($self, @options) = @_; return kubectl($self->{namespace}, 'logs', $self->{pod}, @options) }

sub successes
{
	my ($self) = @_;
	return map { /^ok (\d+) (\S+) (\d+)$/ ? { n => $1, time => $2, result => $3 } : () } split /\n/, $self->output;
}

sub failures { my ($self) = @_; return grep { /^failed / } split /\n/, $self->output }

# Waits for the success of a statement that had not been sent at the time of the call.
sub await_progress
{
	my ($self) = @_;
	my ($last) = wait_for("$self->{pod} to start", sub { $self->output('--tail=1') }) =~ /^\w+ (\d+)/;
	wait_for("$self->{pod} to succeed", sub { my $line = $self->output('--tail=1'); ($line =~ /^ok (\d+)/ && $1 > $last + 1) or die "$line\n" });
	return;
}

# The longest time between two successes, which includes the client's own interval.
sub longest_pause
{
	my ($self) = @_;
	my @times = map { $_->{time} } $self->successes;
	return max map { $times[$_] - $times[ $_ - 1 ] } 1 .. $#times;
}

sub stop { my ($self) = @_; return kubectl($self->{namespace}, qw(delete pod --wait=false), $self->{pod}) }

1;
