# QuantaUpgrade.pm
#	Runs "quantadb upgrade" on the nodes of a QuantaCluster.
#
# For a test that uses this module, the runner provides PostgreSQL 18 with the extension.  The test is
# skipped if that is not possible.
package QuantaUpgrade;

use strict;
use warnings;
use feature 'state';
use Exporter qw(import);
use POSIX ();
use QuantaCluster;
use Test::More;

our @EXPORT_OK = qw(old_bindir new_bindir new_version begin_upgrade output_of await_output end_upgrade upgrade kill_upgrade data_version start_node);

my $old_bindir = $ENV{QUANTADB_OLD_BINDIR} || $ENV{PG_BINDIR};
my $runs = 0;

sub old_bindir { return $old_bindir }

# Skips the test if there is no version to upgrade to.
sub new_bindir
{
	plan skip_all => 'needs micromamba to install PostgreSQL 18' if !$ENV{QUANTADB_NEW_BINDIR};
	QuantaCluster::use_servers($old_bindir);
	plan skip_all => 'needs an older version of PostgreSQL' if QuantaCluster::server_version() >= new_version();
	return $ENV{QUANTADB_NEW_BINDIR};
}

sub new_version { return state $version = (QuantaCluster::run_ok("$ENV{QUANTADB_NEW_BINDIR}/postgres", '--version') =~ / (\d+)/)[0] }

# Starts the program in a process group of its own, below a shell that test/lib/c/killer.c may kill.
sub begin_upgrade
{
	my ($c, $i, $options, @env) = @_;
	my $node = $c->node($i);
	my $run = { cluster => $c, file => "$c->{dir}/upgrade." . ++$runs . ".n$i" };
	$run->{pid} = fork() // die "fork: $!";
	return $run if $run->{pid};
	setpgrp(0, 0);
	open(STDIN, '<', '/dev/null') or POSIX::_exit(127);
	open(STDOUT, '>', $run->{file}) or POSIX::_exit(127);
	open(STDERR, '>&', \*STDOUT) or POSIX::_exit(127);
	exec('sh', '-c', '"$@"; exit $?', 'sh', 'env', @env, "$old_bindir/quantadb", 'upgrade', '--to', new_version(), '--new-bindir', $ENV{QUANTADB_NEW_BINDIR},
		'--max-pause', 900, '-h', $node->{host}, '-p', $node->{sql}, '-U', 'postgres', @{ $options // [] })
	  or POSIX::_exit(127);
}

sub output_of { my ($run) = @_; return QuantaCluster::slurp($run->{file}) }

sub await_output
{
	my ($run, $pattern) = @_;
	$run->{cluster}->wait_for(sub { !QuantaCluster::alive($run->{pid}) || output_of($run) =~ $pattern }, 300, "the program says $pattern");
	die "the program ended without saying $pattern:\n" . output_of($run) if output_of($run) !~ $pattern;
	return;
}

# Returns the exit status, or -1 after a signal, and the output.
sub end_upgrade
{
	my ($run) = @_;
	eval { $run->{cluster}->wait_for(sub { !QuantaCluster::alive($run->{pid}) }, 300, 'the program ends'); 1 } or die $@ . output_of($run);
	waitpid($run->{pid}, 0);
	return ($? & 127 ? -1 : $? >> 8, output_of($run));
}

sub upgrade { my (@arguments) = @_; return end_upgrade(begin_upgrade(@arguments)) }

sub kill_upgrade
{
	my ($run) = @_;
	my @children = QuantaCluster::children_of($run->{pid});
	kill 'KILL', -$run->{pid};
	$run->{cluster}->wait_for(sub { !grep { QuantaCluster::alive($_) } @children }, 30, 'the program is dead');
	return end_upgrade($run);
}

sub data_version { my ($c, $i) = @_; return QuantaCluster::slurp($c->node($i)->{data} . '/PG_VERSION') =~ s/\s+$//r }

# Starts the server that the node's data directory needs.
sub start_node
{
	my ($c, $i) = @_;
	local $c->node($i)->{postgres} = (data_version($c, $i) == new_version() ? $ENV{QUANTADB_NEW_BINDIR} : $old_bindir) . '/postgres';
	$c->start($i);
	return;
}

1;
