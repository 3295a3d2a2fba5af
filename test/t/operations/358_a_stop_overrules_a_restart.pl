# A server that is told to stop stays down, even if the coordinator's signals for a restart are still pending.
use strict;
use warnings;
use QuantaCluster;
use QuantaRestart qw(settle);
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3);
settle($c);
my $primary = $c->await_primary;
my %postmasters = map { $_ => $c->postmaster($_) } $c->all_but($primary);

kill 'STOP', values %postmasters;
$c->sql($primary, 'SELECT quantadb_restart()');
my $node;
$c->wait_for(sub { ($node) = grep { $c->log_of($_) =~ /restarting this node for a rolling restart/ } keys %postmasters },
	60, 'a member requests its restart');

# A postmaster writes this before it signals its children.  The coordinator then takes it for a smart shutdown.
my $lock_file = $c->node($node)->{data} . '/postmaster.pid';
my $contents = QuantaCluster::slurp($lock_file) =~ s/^ready   $/stopping/mr;
open(my $file, '+<', $lock_file) or die "could not open \"$lock_file\": $!";
print {$file} $contents;
close $file or die "could not write \"$lock_file\": $!";
$c->wait_for(sub { $c->log_of($node) =~ /converting smart shutdown/ }, 60, 'the coordinator sends a second signal');

kill 'INT', $postmasters{$node};
kill 'CONT', values %postmasters;
$c->wait_for(sub { !QuantaCluster::alive($postmasters{$node}) || $c->log_of($node) =~ /starting the server again/ },
	60, 'the shutdown ends');
ok(!QuantaCluster::alive($postmasters{$node}), 'the server stays down');
$c->sql_becomes($primary, 'SELECT state, node FROM quantadb_restarts', "running|n$node", 'and keeps the turn');

done_testing();
