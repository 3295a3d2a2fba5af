# The errors that Django, SQLAlchemy and ActiveRecord see when the primary is killed while they save rows
# in transactions, without retries.  QuantaFrameworks.pm describes the workload.
#
# QUANTADB_BENCH_RUNS kills (default 40) with replay, and a tenth as many without, on two data nodes and a
# witness.  QUANTADB_BENCH_WORKERS is the number of workers for each framework (default 3).
use strict;
use warnings;
use QuantaFrameworks;
use QuantaRounds qw(setting target);
use Test::More;
use Time::HiRes qw(time);

plan skip_all => 'Django, SQLAlchemy or ActiveRecord is not installed' if !QuantaFrameworks::are_installed();

my $kills = setting(RUNS => 40, 10);
my $workers = $ENV{QUANTADB_BENCH_WORKERS} || 3;

# Returns the errors for each interrupted transaction.
sub report
{
	my ($title, @transactions) = @_;
	my $interrupted = grep { $_->{interrupted} } @transactions;
	my $errors = grep { $_->{outcome} ne 'ok' } @transactions;
	printf "  %-12s %6d transactions, %4d interrupted, %4d errors (%.1f %% of the interrupted)\n",
	  $title, scalar(@transactions), $interrupted, $errors, 100 * $errors / ($interrupted || 1);
	return $errors / ($interrupted || 1);
}

sub measure
{
	my ($c, $replay, $count) = @_;
	my $load = QuantaFrameworks->start($c, workers => $workers, replay => $replay);
	my $began = time;
	my $reasons = sub { map { QuantaCluster::slurp($c->node($_)->{log}) =~ /DETAIL: +(.*) It was request/g } 1, 2 };
	my %failed;
	$failed{$_}-- for $reasons->();
	$load->kill_at_random for 1 .. $count;
	$load->stop;
	printf "replay %s, %d kills in %d s: %d transactions replayed, %d replays failed\n",
	  $replay, $count, time - $began, map { $load->counted($_) } qw(replayed replay_failed);
	$failed{$_}++ for $reasons->();
	print "  $failed{$_}: $_\n" for grep { $failed{$_} } sort keys %failed;
	my @transactions = $load->transactions;
	for my $framework (QuantaFrameworks::frameworks())
	{
		report($framework, grep { $_->{framework} eq $framework } @transactions);
	}
	my $share = report('all', @transactions);
	target('errors for each interrupted transaction, with replay', '<=', 0.15, $share) if $replay eq 'on';
	my %errors;
	push @{ $errors{ $_->{outcome} } }, $_ for $load->errors;
	printf "  %d with SQLSTATE %s, such as: %.200s\n", scalar(@{ $errors{$_} }), $_, $errors{$_}[0]{detail} for sort keys %errors;
	is(join("\n", $load->anomalies), '', 'each acknowledged order is stored once, with the values that its worker saw, and no other');
	return;
}

my $c = QuantaFrameworks::new_cluster(quick => 1);
measure($c, 'on', $kills);
measure($c, 'off', int(($kills + 9) / 10));
done_testing();
