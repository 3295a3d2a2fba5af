# MigrationsCheck.pm
#	What must hold after each round of MigrationsChaos.pm, judged from what the clients were told.
package MigrationsCheck;

use strict;
use warnings;
use HomesCheck;
use List::Util qw(uniq);
use MigrationsLoad;
use Test::More;

# A region that replays missed commands commits each on its own, so a table or a column can be missing meanwhile.
my $allowed = qr/^(?:ok$|void$|unknown$|40001|40P01|55P03|55000|25006|57P0.|42P01|42703)/;
my $kinds = 'SELECT relation::text, kind, counters, delete_wins FROM quantadb_shared_tables ORDER BY 1';

sub new
{
	my ($class, $p, $load) = @_;
	return bless { p => $p, load => $load, kinds => $p->sql(($p->regions)[0], $kinds), seen => {} }, $class;
}

# How often each write is in the histories that a query returns.
sub count_writes
{
	my ($self, $query, @regions) = @_;
	my %count;
	$count{$_}++ for map { $self->{p}->sql($_, $query) =~ /(\d+)/g } @regions;
	return \%count;
}

# Only the clients' own conflicts, and the rounds that are allowed to, may have displaced a write.
sub check_writes
{
	my ($self, $may_lose) = @_;
	my @regions = $self->{p}->regions;
	my $stored = $self->count_writes(join(' UNION ALL ', map { "SELECT history FROM app.$_" } MigrationsLoad::tables()),
		$regions[0]);
	my $conflicts = "SELECT lost_row -> 'history' FROM quantadb_conflicts";
	$self->{displaced}{$_} = 1 for keys %{ $self->count_writes("$conflicts WHERE table_name ~ 'drafts'", @regions) };

	# A region that is set up again gets no earlier reports about home tables, so the operator keeps them.
	my $reported = $self->{reported} = { %{ $self->{reported} // {} }, %{ $self->count_writes($conflicts, @regions) } };
	my (@lost, @displaced, @phantoms);
	for ($self->{load}->outcomes(@regions))
	{
		my ($w, $outcome) = @$_;
		my $found = $stored->{$w} || $reported->{$w};
		push @lost, $w if $outcome eq 'ok' && !$found;
		push @displaced, $w if $reported->{$w} && !$stored->{$w} && !$self->{displaced}{$w}++;
		push @phantoms, "$w: $outcome" if $outcome !~ /^(?:ok|unknown)$/ && $found;
	}
	HomesCheck::none('every acknowledged write is present, overwritten or reported', @lost);
	HomesCheck::none('no write has been displaced', @displaced) if !$may_lose;
	HomesCheck::none('no refused write is there', @phantoms);
	HomesCheck::none('no deleted row is back', grep { $stored->{$_} > 1 } sort keys %$stored);
	return;
}

# Returns the conflicts that are new since the last call, apart from those that the clients cause.
sub new_reports
{
	my ($self) = @_;
	return grep { !$self->{seen}{$_}++ } map { split /\n/ } $self->{p}->sql_all(q{
		SELECT table_name, key, lost_region, lost_row, won_region, won_row FROM quantadb_conflicts
		WHERE table_name !~ 'drafts' OR won_row IS NULL OR won_row -> 'history' @> (lost_row -> 'history')});
}

# The clients must be paused, and the regions must have caught up.  The copies after a forced move report all rows
# that differ, even if they are only outdated.
sub judge
{
	my ($self, $forced, $may_lose) = @_;
	my $p = $self->{p};
	my ($first, @others) = $p->regions;
	$self->check_writes($may_lose);
	my @reports = $self->new_reports;
	if ($forced) { note(scalar(@reports), ' rows are reported as lost') }
	else { HomesCheck::none('nothing was lost, and nothing is reported', @reports) }
	$p->all_are("SELECT sum(views) - (SELECT count(*) FROM app.events WHERE what = 'view') FROM app.pages", 0,
		'each view was counted once');
	$p->all_are($kinds, $self->{kinds}, 'each name has kept its kind and options');
	my $dump = $p->dump_schema($first, 'app');
	is_deeply($p->dump_schema($_, 'app'), $dump, "$_ has the definitions and rows of $first") for @others;
	return;
}

sub judge_clients
{
	my ($self) = @_;
	my @outcomes = map { $_->[1] } $self->{load}->outcomes($self->{p}->regions);
	my %counts;
	$counts{s/ .*//r}++ for @outcomes;
	note(join(', ', map { "$counts{$_} $_" } sort keys %counts));
	HomesCheck::none('clients see only the documented errors', uniq(grep { !/$allowed/ } @outcomes));
	return;
}

1;
