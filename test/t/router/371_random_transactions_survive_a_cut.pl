# Random concurrent transactions run through routers while the primary changes.  Their answers and the stored rows
# equal those of a server without QuantaDB on which the lost transactions are rolled back at that moment.
#
#	QUANTADB_SEED	chooses the transactions
#	QUANTADB_ROUNDS	repeats the three cuts this many times
use strict;
use warnings;
use QuantaCase;
use QuantaCluster;
use QuantaHistory;
use QuantaRandom;
use QuantaSite;
use QuantaWorkload;
use Test::More;

use constant { PROMPT => 0, LATE => 1 };

my $seed = $ENV{QUANTADB_SEED} // 1;
my $histories_per_theme = 2;
my ($cluster, $reference) = (QuantaSite->new_cluster, QuantaSite->new_reference);
$_->admin->sql(QuantaWorkload::FUNCTIONS) for $cluster, $reference;
$_->admin->sql(QuantaWorkload::LOGIN_TRIGGER) for QuantaCluster::server_version() >= 17 ? ($cluster, $reference) : ();

sub start_histories
{
	my ($label, $routers) = @_;
	my $count = 0;
	$cluster->heal;
	my @histories = map { QuantaHistory->new($cluster, theme => $_, routers => $routers, random => QuantaRandom->new("$seed $label " . ++$count)) }
	  (QuantaWorkload::theme_names()) x $histories_per_theme;
	$_->before_cut for @histories;
	return @histories;
}

sub compare
{
	my ($label, @histories) = @_;
	my $differing = 0;
	for my $history (@histories)
	{
		my ($got, $expected) = ($history->after_cut, $history->reference($reference));
		next if $got eq $expected;
		$differing++;
		diag("$history->{theme}, with the cut (+) and without (-):\n", QuantaCase::difference($got, $expected));
	}
	my ($open, $survivors) = (scalar(map { @{ $_->{open} } } @histories), scalar(map { $_->survivors } @histories));
	note("$label: " . @histories . " histories, $differing differ; $survivors of $open open transactions survive");
	return is($differing, 0, "$label: answers and stored rows are those of one server");
}

# One router has all sessions, so the new primary knows of every open transaction before any statement arrives.
sub cut
{
	my ($how, $round) = @_;
	my @histories = start_histories("$how $round", [ (PROMPT) x 3 ]);
	$cluster->cut($how);
	$_->during_cut for @histories;
	$_->ping(PROMPT) for @histories;
	compare("$how $round", @histories);
	return @histories;
}

# The holders' router is stopped until the rivals have overtaken them.
sub cut_with_late_router
{
	my ($round) = @_;
	my @histories = start_histories("late router $round", [ LATE, PROMPT, PROMPT ]);
	$cluster->signal_router(LATE, 'STOP');
	$cluster->cut('kill');
	$_->during_cut for @histories;
	$_->ping(PROMPT) for @histories;
	$_->{case}->settle for grep { !$_->{case}->is_waiting(QuantaHistory::HOLDER) } @histories;
	$cluster->signal_router(LATE, 'CONT');
	$_->ping(LATE) for @histories;
	return compare("late router $round", @histories);
}

my @histories;
for my $round (1 .. $ENV{QUANTADB_ROUNDS} // 1)
{
	push @histories, map { cut($_, $round) } qw(switchover kill);
	cut_with_late_router($round);
}

sub half_survive
{
	my ($what, @chosen) = @_;
	my $survivors = grep { $_->holder_survived } @chosen;
	return cmp_ok($survivors, '>=', @chosen / 2, "$what: $survivors of " . @chosen . ' transactions that have written survive');
}

# In these themes, rivals do not change what a transaction has read, and it releases no lock before it ends.
my @writers = grep { $_->{holder_wrote} } @histories;
for my $theme ('updates', 'ledger', 'generated values', 'row locks', 'advisory locks', 'table locks')
{
	half_survive($theme, grep { $_->{theme} eq $theme } @writers);
}
half_survive('with a statement waiting', grep { $_->{has_waiter} } @writers);
half_survive('all themes', @writers);
done_testing();
