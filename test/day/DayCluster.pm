# DayCluster.pm
#	A cluster whose clients need TLS and a password.  Only the test itself, as "postgres", is trusted.
#
# new() takes the arguments of QuantaWitness, and "authority": the directory of the CA, by default its own.
package DayCluster;

use strict;
use warnings;
use parent 'QuantaWalDamage';

our $HOST_RULES = "host all,replication postgres samenet trust\nhostssl all all samenet scram-sha-256\n";
my @new_certificate = qw(openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 30);

sub new
{
	my ($class, %args) = @_;
	my $self = $class->SUPER::new(%args);
	$self->{authority} = $args{authority} // $self->{dir};
	QuantaCluster::run_ok($self->as_owner, @new_certificate, qw(-subj /CN=ca -keyout), "$self->{dir}/ca.key", '-out', "$self->{dir}/ca.crt")
	  if !$args{authority};
	$self->issue_certificate($_) for $self->all;
	return $self;
}

sub as_owner { return qw(runuser -u postgres --) }

# The key and the certificate share a file, so that they are replaced together.
sub issue_certificate
{
	my ($self, $i) = @_;
	my $file = "$self->{dir}/n$i.pem";
	QuantaCluster::run_ok($self->as_owner, @new_certificate, '-subj', "/CN=n$i", '-addext', 'subjectAltName=IP:' . $self->node($i)->{host},
		'-CA', "$self->{authority}/ca.crt", '-CAkey', "$self->{authority}/ca.key", '-keyout', "$file.new", '-out', "$file.new");
	rename("$file.new", $file) or die "could not rename \"$file.new\": $!";
	return;
}

sub write_settings
{
	my ($self, $i, %args) = @_;
	my $data = $self->node($i)->{data};
	unlink "$data/pg_hba.conf";
	QuantaCluster::append_file("$data/pg_hba.conf", "local all,replication all trust\n$HOST_RULES");
	local $self->{conf} = "$self->{conf}\nssl = on\nssl_cert_file = '$self->{dir}/n$i.pem'\nssl_key_file = '$self->{dir}/n$i.pem'\n";
	return $self->SUPER::write_settings($i, %args);
}

# The options with which a role logs in.  Each role's password is its name.
sub login
{
	my ($self, $role) = @_;
	return "user=$role password=$role sslmode=verify-full sslrootcert=$self->{authority}/ca.crt channel_binding=require";
}

# A connection string for the port "sql" or "router" of these nodes.
sub conninfo_as
{
	my ($self, $role, $port, @nodes) = @_;
	return sprintf('host=%s port=%s dbname=postgres connect_timeout=5 %s', join(',', map { $self->node($_)->{host} } @nodes),
		join(',', map { $self->node($_)->{$port} } @nodes), $self->login($role));
}

# A router member that works counts as a replica.
sub state { my ($self, $i) = @_; return $self->SUPER::state($i) =~ s/^router$/replica/r }

# Returns the output of a statement on the primary, or dies.
sub on_primary { my ($self, @query) = @_; return $self->sql($self->await_primary, @query) }

sub has_text
{
	my ($self, $i, $segment, $text) = @_;
	return index(QuantaCluster::slurp($self->segment_path($i, $segment)), $text) >= 0;
}

sub pause_replay
{
	my ($self, $i) = @_;
	$self->sql($i, 'SELECT pg_wal_replay_pause()');
	return $self->wait_for(sub { $self->sql($i, 'SELECT pg_get_wal_replay_pause_state()') eq 'paused' }, 30,
		"n$i pauses its replay");
}

1;
