# QuantaSleep.pm
#	A cluster whose last node is a router member that stops and starts the others.
#
# The commands are scripts that log each call.  A test can put shell code in front of either (before),
# or in front of its action on the node $n (before_each).
package QuantaSleep;

use strict;
use warnings;
use parent 'QuantaCluster';
use QuantaSession;

sub write_file
{
	my ($path, $text) = @_;
	unlink "$path.new";
	QuantaCluster::append_file("$path.new", $text);
	chmod 0644, "$path.new";
	rename("$path.new", $path) or die "$path: $!";
	return;
}

sub new_cluster
{
	my ($class, %args) = @_;
	my $voters = $args{n} // 3;

	# Autovacuum would prolong some wakes.
	my $self = $class->new(%args, n => $voters + 1, conf => "autovacuum = off\n" . ($args{conf} // ''));
	$self->{router} = $self->{n}--;
	$self->create_first(1);
	$self->init(1);
	$self->join_copy($_) for 2 .. $voters;
	$self->wait_complete if $voters > 1;
	$self->join_router($self->{router});
	$self->write_commands;
	return $self;
}

sub join_router
{
	my ($self, $i) = @_;
	my $p = $self->await_primary;
	$self->create_first($i);
	$self->sql($i, 'CREATE EXTENSION quantadb');
	my ($code, undef, $err) = $self->ask_join($i, $p, keep => 1, token => $self->sql($p, q{SELECT quantadb_join_token('router')}));
	die "quantadb_join on n$i: $err" if $code != 0;
	$self->await_routers($i);
	return;
}

# Each script acts on all servers at once, and fails unless all of them end up in the wanted state.
sub write_commands
{
	my ($self) = @_;
	my ($dir, $ctl) = ($self->{dir}, "$ENV{PG_BINDIR}/pg_ctl");
	my %action = (sleep => "$ctl -s -D $dir/\$n -t 120 stop", wake => "$ctl -s -D $dir/\$n -t 120 -l $dir/\$n.log start");
	my %test = (sleep => '!', wake => '');
	my $names = join ' ', map { "n$_" } $self->all;
	for my $kind (qw(sleep wake))
	{
		$self->before($kind, '');
		$self->before_each($kind, '');
		write_file("$dir/$kind.sh", <<~"END");
			echo $kind >>$dir/calls
			. $dir/before_$kind
			for n in $names; do
				{ . $dir/each_$kind; $test{$kind} [ -e $dir/\$n/postmaster.pid ] || $action{$kind}; } &
				pids="\$pids \$!"
			done
			for pid in \$pids; do wait \$pid || status=1; done
			exit \$status
			END
	}
	return $self->configure_sleep(sleep_command => "sh $dir/sleep.sh", wake_command => "sh $dir/wake.sh", router_timeout => '5min');
}

sub before { my ($self, $kind, $code) = @_; return write_file("$self->{dir}/before_$kind", "$code\n") }
sub before_each { my ($self, $kind, $code) = @_; return write_file("$self->{dir}/each_$kind", "$code\n") }
sub calls { my ($self, $kind) = @_; return scalar grep { $_ eq $kind } split /\n/, QuantaCluster::slurp("$self->{dir}/calls") }

sub configure_sleep
{
	my ($self, %settings) = @_;
	$self->sql($self->{router}, "ALTER SYSTEM SET quantadb.$_ = '$settings{$_}'") for sort keys %settings;
	$self->sql($self->{router}, 'SELECT pg_reload_conf()');
	return;
}

# For a node that is down.
sub configure_file
{
	my ($self, $i, $line) = @_;
	return QuantaCluster::append_file($self->node($i)->{data} . '/postgresql.auto.conf', "$line\n");
}

sub session { my ($self) = @_; return QuantaSession->new($self, $self->{router}) }
sub sleep_status { my ($self, $key) = @_; return ($self->status($self->{router}) // {})->{sleep}{$key} // '' }
sub running { my ($self) = @_; return scalar grep { $self->postmaster($_) } $self->all }

sub metric
{
	my ($self, $name) = @_;
	return (($self->http($self->{router}, '/metrics'))[1] // '') =~ /^quantadb_$name (\S+)$/m ? $1 : '';
}

sub problems
{
	my ($self) = @_;
	return join ' ', (($self->http($self->{router}, '/metrics'))[1] // '') =~ /^quantadb_problem\{.*?\bname="(\w+)"/mg;
}

sub await_sleep
{
	my ($self) = @_;
	return $self->wait_for(sub { $self->sleep_status('state') eq 'asleep' or die $self->sleep_status('why_not'), "\n" }, 60, 'the cluster sleeps');
}

# The number of segments in a node's pg_wal.
sub segments
{
	my ($self, $i) = @_;
	return scalar grep { m{/[0-9A-F]{24}$} } glob($self->wal_folder($i) . '/*');
}

1;
