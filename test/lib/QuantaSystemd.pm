# QuantaSystemd.pm
#	A QuantaCluster of Debian clusters under a real systemd, with the shipped drop-in.
#
# All nodes share one systemd (boot_systemd.sh).  The test must begin with "use QuantaNet".
package QuantaSystemd;

use strict;
use warnings;
use parent 'QuantaCluster';
use IPC::Run;
use POSIX ();
use Test::More;

sub new
{
	my ($class, %args) = @_;
	my $version = QuantaCluster::server_version();
	plan skip_all => 'needs systemd, version 2 of cgroups and Debian\'s server'
	  if !-x '/lib/systemd/systemd' || !-x '/usr/bin/pg_createcluster' || QuantaCluster::slurp('/proc/mounts') !~ / cgroup2 rw/
	  || join(' ', (stat "/usr/lib/postgresql/$version/lib")[ 0, 1 ]) ne join(' ', (stat "$ENV{PG_BINDIR}/../lib")[ 0, 1 ]);
	my $self = $class->SUPER::new(%args);
	$self->{version} = $version;
	# As if the packages for two versions were installed.
	$self->install_drop_in('postgresql@', "10-quantadb-$_") for $version, $version + 1;
	$self->boot;
	$self->create($_) for $self->all;
	return $self;
}

sub install_drop_in
{
	my ($self, $unit, $name) = @_;
	QuantaCluster::run_ok(qw(install -D -m 644 packaging/systemd/quantadb.conf), "$self->{dir}/units/$unit.service.d/$name.conf");
	return;
}

sub boot
{
	my ($self) = @_;
	$self->{boot} = fork() // die "fork: $!";
	if ($self->{boot} == 0) { exec('bash', 'test/lib/boot_systemd.sh', $self->{dir}) or POSIX::_exit(127) }
	$self->wait_for(sub { ($self->{systemd}) = QuantaCluster::slurp("$self->{dir}/pid") =~ /^(\d+)\n/ }, 60, 'systemd runs');
	$self->wait_for(sub { $self->status_of('systemctl is-active multi-user.target') == 0 }, 60, 'systemd has booted');
	return;
}

sub power_off
{
	my ($self) = @_;
	return if !$self->{systemd};
	kill 'KILL', delete $self->{systemd};
	waitpid($self->{boot}, 0);
	return;
}

sub enter { my ($self) = @_; return ('nsenter', '-t', $self->{systemd}, qw(-m -p -u -i --)) }

# Runs a shell command as root beside systemd.  The output goes to a file, because a server would keep a pipe open.
sub status_of
{
	my ($self, $command) = @_;
	system($self->enter, qw(timeout 600 sh -c), "exec </dev/null >$self->{dir}/output 2>&1; $command");
	return $? >> 8;
}

sub run
{
	my ($self, $command) = @_;
	my $status = $self->status_of($command);
	my $output = QuantaCluster::slurp("$self->{dir}/output");
	die "$command: status $status: $output" if $status != 0;
	return $output =~ s/\n\z//r;
}

sub unit { my ($self, $i) = @_; return "postgresql\@$self->{version}-n$i" }
sub etc { my ($self, $i) = @_; return "$self->{dir}/etc/$self->{version}/n$i" }
sub systemctl { my ($self, $verb, $i) = @_; return $self->status_of("systemctl $verb " . $self->unit($i)) }
sub property { my ($self, $i, $name) = @_; return $self->run("systemctl show --value -p $name " . $self->unit($i)) }

sub configure
{
	my ($self, $i, $name, $text) = @_;
	my $path = $self->etc($i) . "/conf.d/$name.conf";
	unlink $path;
	return if !defined $text;
	QuantaCluster::append_file("$path.new", $text);
	QuantaCluster::run_ok('chown', 'postgres:', "$path.new");
	rename("$path.new", $path) or die "$path: $!";
	return;
}

sub create
{
	my ($self, $i) = @_;
	my $node = $self->node($i);
	$self->run("umask 022; pg_createcluster $self->{version} n$i -d $node->{data} -p $node->{sql} -l $node->{log} -e UTF8 --locale C -- -A trust -N -k");
	$self->configure($i, 'quantadb', join '', "shared_preload_libraries = 'quantadb'\nquantadb.node_name = 'n$i'\n",
		"quantadb.heartbeat_interval = 300ms\nquantadb.router_linger = 10min\nlisten_addresses = '127.0.0.1'\nssl = off\nshared_buffers = 16MB\n",
		map { "quantadb.${_}_port = $node->{$_}\n" } qw(raft replication http router));
	return;
}

sub start { my ($self, $i) = @_; return $self->run('systemctl start ' . $self->unit($i)) }

# Only whether there is one: its process ID is of another namespace.
sub postmaster { my ($self, $i) = @_; return -e $self->node($i)->{data} . '/postmaster.pid' ? 1 : 0 }
sub teardown { my ($self) = @_; return $self->power_off }

1;
