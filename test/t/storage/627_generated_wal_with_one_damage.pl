# The code that scans, trims and stages WAL runs on generated pg_wal directories, each with one damage.  Its report
# is true or refused, it destroys no acknowledged byte, and it never refuses intact WAL.  This test takes a seeded
# sample of the damages; test 628 takes all.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::Bin/../../lib";
use Test::More;
use QuantaCluster;
use QuantaWalgen;

my $walgen = QuantaWalgen->new(seed => 1);

for my $layout (0 .. 8)
{
	my (@generated, @dumped);
	for ($walgen->write_layout($layout))
	{
		my ($timeline, $end, @starts) = @$_;
		push @generated, @starts;
		push @dumped, QuantaCluster::run_ok("$ENV{PG_BINDIR}/pg_waldump", '-p', "$walgen->{scratch}/pg_wal",
			'-t', $timeline, '-s', $starts[0], '-e', $end) =~ /, lsn: (\S+), prev/g;
	}
	is_deeply(\@dumped, \@generated, 'pg_waldump reads the ' . @generated . " records of layout $layout");
}

$walgen->no_violations('intact WAL and torn tails are accepted', $walgen->run(layouts => [ 45 .. 89 ], quota => 0));

my @cases = $walgen->run(layouts => [ 0 .. 44 ], quota => 0.5);
for my $operation (qw(report report_without_floor start trim promotion rewind))
{
	$walgen->no_violations("$operation is correct or refused", grep { $_->{operation} eq $operation } @cases);
}

# Here a damaged page before the switch point can make PostgreSQL's reader refuse an epoch record that is valid.
$walgen->no_violations('no damage hides an epoch record',
	$walgen->run(layouts => [35], operation => 'report', quota => 'infinity'));

for (
	[ 'floor', 'report', 'the report is false', 'a node without a floor' ],
	[ 'sync', 'report', 'reported WAL is not durable', 'a report without fsync' ],
	[ 'sync', 'trim', 'diverged WAL remains', 'a trim without fsync' ],
	[ 'errors', 'rewind', 'diverged WAL remains', 'a failed call that is taken for "absent"' ],
	[ 'restart', 'trim', 'recovery was not restarted', 'a trim without a restart of recovery' ],
	[ 'switch point', 'trim', 'acknowledged WAL was destroyed', 'a trim that begins 8 bytes early' ],
	[ 'working disk', 'trim', 'intact WAL was refused: the disk keeps failing', 'a lasting EIO in a trim' ])
{
	my ($rule, $operation, $expected, $name) = @$_;
	my $detected;
	for my $layout (grep { $_ % 5 == 3 } 0 .. 44)	# those with diverged WAL
	{
		$detected ||= grep { index($_->{violation}, $expected) == 0 } $walgen->run(layouts => [$layout],
			operation => $operation, without => $rule, quota => $rule =~ /floor|errors/ ? 1 : 0);
	}
	ok($detected, "$name is detected");
}

done_testing();
