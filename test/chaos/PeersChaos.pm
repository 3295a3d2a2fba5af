# PeersChaos.pm
#	Three regions, 80 ms apart and with wrong clocks, write the same keys while faults are injected.
#
# A round cuts lines between regions, injects a fault into one region meanwhile, and repairs both.
# The seed determines the faults and the clients' transactions, but not their timing.  A fault lasts
# for a number of commits in every region, so a slow machine tests as much as a fast one.
package PeersChaos;

use strict;
use warnings;
use List::Util qw(min shuffle sum0);
use PeersCheck;
use PeersLoad;
use QuantaCluster;
use QuantaPeers;
use Test::More;
use Time::HiRes qw(time);

my @regions = qw(eu us asia);
my %first_offset = (eu => 0, us => 3600, asia => -2);
my @offsets = (-3600, -2, 0, 2, 3600);

# The timeouts end connections whose other side has vanished without a reset.
my $settings = <<'END';
deadlock_timeout = 100ms
wal_sender_timeout = 10s
wal_receiver_timeout = 10s
END

sub clock_env
{
	my ($c, $seconds) = @_;
	my $library = $c->preload_library('wrong_clock');
	chmod 0755, $library or die "could not change the mode of \"$library\": $!";
	return ("LD_PRELOAD=$library", "QDB_CLOCK_AHEAD=$seconds");
}

# seed; members, as for QuantaPeers; seconds, the expected duration; env, more NAME=VALUE for all servers;
# load, a class to use instead of PeersLoad.
sub new
{
	my ($class, %args) = @_;
	my $self = bless { commits => 40, faults => {} }, $class;
	$self->{p} = QuantaPeers->new_peers(regions => \@regions, members => $args{members}, net => 1, conf => $settings,
		env => sub { my ($c, undef, $region) = @_; (clock_env($c, $first_offset{$region}), @{ $args{env} // [] }) });
	$self->{load} = ($args{load} // 'PeersLoad')->new($self->{p}, $args{seed}, $args{seconds});
	$self->{began} = time;
	srand $args{seed};
	return $self;
}

sub tell_of
{
	my ($self, $text) = @_;
	note(sprintf('%5.1f s, %d commits: %s', time - $self->{began}, $self->{load}->commits(@regions), $text));
	return;
}

sub let_write { my ($self) = @_; return $self->{load}->await_commits($self->{commits}) }

# A server comes back with another clock, so a region's time also jumps backward.
sub restart
{
	my ($c, $i) = @_;
	my $seconds = $offsets[ rand @offsets ];
	s/^QDB_CLOCK_AHEAD=\K.*/$seconds/ for @{ $c->node($i)->{env} };
	$c->start($i);
	return;
}

# ---- faults within a region: each is given the region's name, its cluster and its primary ----

sub kill_primary
{
	my ($self, $region, $c, $primary) = @_;
	$c->kill_all($primary);
	$self->let_write if $c->{n} > 1;
	restart($c, $primary);
	return;
}

sub kill_region
{
	my ($self, $region, $c) = @_;
	$c->kill_all($_) for $c->all;
	restart($c, $_) for $c->all;
	return;
}

# The primary dies with commits that no other member has.  No peer may ever see them, and the next
# primary writes the same keys again.
sub rewind
{
	my ($self, $region, $c, $primary) = @_;
	my $new = $c->diverge($primary, $self->{load}->private_transaction);
	my $last = $c->sql($new, 'SELECT max(number) FROM quantadb_journal');
	$c->sql($new, $self->{load}->private_transaction);
	restart($c, $primary);
	my $done = "SELECT count(*) FROM quantadb_journal WHERE number > $last AND node = 'n$primary' AND event = 'rewind_done'";
	$c->wait_for(sub { $self->{p}->sql($region, $done) > 0 }, 90, "n$primary of $region has been rewound");
	return;
}

# The peers still reach the old primary, and have to leave it for the new one.
sub partition_primary
{
	my ($self, $region, $c, $primary) = @_;
	$self->{p}->isolate_member($region, $primary);
	$c->wait_for(sub { grep { $c->state($_) eq 'primary' } $c->all_but($primary) }, 60, "$region has another primary");
	return;
}

# A target whose replay stalls cancels all its queries, so the request goes to the primary.  That
# ends the session if the target takes more than a second to accept writes.
sub switchover
{
	my ($self, $region, $c, $primary) = @_;
	my ($target) = shuffle($c->all_but($primary));
	my ($failed, undef, $error) = $c->ask($primary, "SELECT quantadb_promote('n$target')", timeout => 120);
	die "could not switch over to n$target of $region: $error" if $failed && $error !~ /^FATAL:  57P01/;
	$c->wait_for(sub { $c->state($target) eq 'primary' }, 60, "n$target is the primary of $region");
	return;
}

# An apply worker stops in the middle of a transaction.
sub end_replication
{
	my ($self, $region, $c, $primary) = @_;
	$c->sql($primary, q{SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE backend_type ~ 'logical replication.* worker'});
	return;
}

my %faults = (kill_primary => \&kill_primary, kill_region => \&kill_region, rewind => \&rewind,
	partition_primary => \&partition_primary, switchover => \&switchover, end_replication => \&end_replication);

# ---- rounds ----

# $lines is "whole"; "cut", which cuts one line, so that changes overtake each other by way of the
# third region; or "isolate", which cuts both lines of a region.  $fault and $region are optional.
sub round
{
	my ($self, $lines, $fault, $region) = @_;
	my $p = $self->{p};
	my ($one, $other) = shuffle(@regions);
	if ($lines ne 'whole')
	{
		$self->tell_of($lines eq 'cut' ? "cut $one from $other" : "isolate $one");
		$lines eq 'cut' ? $p->cut($one, $other) : $p->isolate($one);
		$self->{faults}{$lines}++;
	}
	$self->let_write;
	if ($fault)
	{
		my $primary = $p->primary($region);
		$self->tell_of("$fault in $region, whose primary is n$primary");
		$faults{$fault}->($self, $region, $p->cluster($region), $primary);
		$self->{faults}{$fault}++;
		$self->let_write;
	}
	$p->heal;
	$p->cluster($region)->wait_complete(120) if $fault;
	$self->let_write;
	return;
}

# Without the occasional wait, the regions could stay apart for most of a long run.
sub random_round
{
	my ($self) = @_;
	local $self->{commits} = (20, 50, 200)[ rand 3 ];
	$self->round((qw(whole cut isolate))[ rand 3 ], (sort keys %faults)[ rand keys %faults ], $regions[ rand @regions ]);
	$self->catch_up if rand() < 0.5;
	return;
}

# Every region receives what the others have committed.  The clients go on until their allowance is used up.
sub catch_up
{
	my ($self) = @_;
	$self->{p}->converge(300);
	$self->tell_of('all regions have caught up');
	return;
}

# Runs $rounds under load, waits for convergence, and returns what PeersCheck gathers.
sub under_load
{
	my ($self, $rounds) = @_;
	$self->{load}->start;
	$self->let_write;
	$rounds->();
	$self->{load}->stop;
	$self->catch_up;
	return PeersCheck::gather($self->{p}, $self->{load});
}

# One test for each check, and one that the run has given the checks something to find.
sub judge
{
	my ($self, $seen) = @_;
	local $Test::Builder::Level = $Test::Builder::Level + 1;
	for my $verdict (PeersCheck::verdicts($seen))
	{
		my ($name, @violations) = @$verdict;
		is(scalar(@violations), 0, $name) or diag(join("\n", @violations[ 0 .. min(9, $#violations) ]));
	}
	my %outcomes;
	$outcomes{ $_ || 'committed' }++ for values %{ $seen->{outcomes} };
	my $lost = () = PeersCheck::lost_rows($seen);
	my $deletes = () = PeersCheck::keys_with_lost_deletes($seen);
	note('faults: ', join(', ', map { "$self->{faults}{$_} $_" } sort keys %{ $self->{faults} }));
	note('transactions: ', join(', ', map { "$outcomes{$_} $_" } sort keys %outcomes));
	note(sum0(map { scalar keys %$_ } values %{ $seen->{writes} }), " writes, $lost lost rows, $deletes keys with a lost delete, ",
		scalar(@{ $seen->{conflicts}{ $regions[0] } }), ' conflicts');
	cmp_ok($lost, '>', 0, 'the regions did overwrite each other');
	return;
}

sub teardown
{
	my ($self) = @_;
	$self->{p}->teardown;
	return;
}

1;
