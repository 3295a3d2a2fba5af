# ChaosOverload.pm
#	Load that no failover could cure.
#
# The fault returns its words and a sub that ends it, like those of ChaosFault.
package ChaosOverload;

use strict;
use warnings;
use ChaosFault;
use IPC::Run;
use QuantaCluster;

my $processors = QuantaCluster::run_ok('nproc') + 0;

# For each kind, the number of sessions and the statement that each of them repeats.
my %kinds = (
	processors => [ 4 * $processors, 'SELECT count(*) FROM (SELECT generate_series(1, 1e10::bigint)) s' ],
	connections => [ 60, 'SELECT pg_sleep(3600)' ],
	locks => [ 1, 'BEGIN; LOCK uniq, bank, pg_authid; SELECT pg_sleep(3600); ROLLBACK' ],
	writes => [ 4, q{BEGIN; CREATE TEMPORARY TABLE t AS SELECT repeat('x', 1000) FROM generate_series(1, 20000);
		SELECT pg_logical_emit_message(false, 'load', repeat('x', 4000000)); ROLLBACK} ],
	temporary_files => [ 4, q{SET work_mem = '64kB'; SELECT count(*) FROM (SELECT generate_series(1, 2000000) g ORDER BY 1 DESC) s} ]);

sub overload
{
	my ($c, $kind) = @_;
	my $p = ChaosFault::victim($c, 'primary') or return;
	my ($count, $statement) = @{ $kinds{$kind} };
	my $script = "$c->{dir}/$kind.sql";
	QuantaCluster::append_file($script, ($statement =~ s/;/\\;/gr) . " \\watch 0.01\n") unless -e $script;

	# A backend must notice that its client is gone, even in the middle of a statement.
	my $conninfo = $c->conninfo($p) . q{ options='-c client_connection_check_interval=100'};
	my @sessions = map {
		IPC::Run::start([ "$ENV{PG_BINDIR}/psql", '-Xq', '-d', $conninfo, '-f', $script ], '<', '/dev/null', '>&', '/dev/null')
	} 1 .. $count;
	return ("overload of n$p (primary): $kind", sub { $_->kill_kill(grace => 1) for @sessions });
}

1;
