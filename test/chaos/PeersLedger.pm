# PeersLedger.pm
#	The final checks of a run of PeersCommands.pm, against the ledgers of peers_schema.sql.
#
# The ledgers are moved out of the regions, which may be restored or rebuilt.  Most checks are those
# of PeersCheck.pm.
package PeersLedger;

use strict;
use warnings;
use List::Util qw(any min);
use PeersCheck;
use Test::More;

sub fetch
{
	my ($run, $region, @args) = @_;
	return PeersCheck::fetch(sub { $run->sql($region, $_[0]) }, @args);
}

# Moves a region's ledger into the run's, and returns its entries.
sub collect
{
	my ($run, $region) = @_;
	my @entries = fetch($run, $region, "SELECT *, '$region' FROM chaos.ledger; TRUNCATE chaos.ledger",
		qw(key w action replaced digest amount region));
	push @{ $run->{ledger} }, @entries;
	return @entries;
}

sub rows
{
	my ($run) = @_;
	my %rows;
	for my $region ($run->{p}->regions)
	{
		$rows{$region} = { map { $_->{key} => $_ } fetch($run, $region, 'SELECT * FROM chaos.rows()', qw(key w digest views whole)) };
	}
	return \%rows;
}

sub differences
{
	my ($run) = @_;
	my $rows = rows($run);
	my @keys = map { /^(.*) differs:/ } PeersCheck::check_copies({ rows => $rows });
	my @lines;
	for my $key (@keys[ 0 .. min(4, $#keys) ])
	{
		push @lines, map { "$key in $_: " . (($rows->{$_}{$key} // {})->{whole} // 'missing') } sort keys %$rows;
	}
	return @lines;
}

sub gather
{
	my ($run) = @_;
	my %seen = (regions => [ $run->{p}->regions ], ledger => $run->{ledger}, rows => rows($run));
	for my $region ($run->{p}->regions)
	{
		collect($run, $region);
		$seen{conflicts}{$region} = [ fetch($run, $region, q{
			SELECT chaos.key(substring(table_name::text FROM '\w+$'), key), lost_region, lost_row ->> 'w', md5(lost_row ->> 'note'), won_row ->> 'w'
			FROM quantadb_conflicts}, qw(key lost_region lost_w lost_digest won_w)) ];
	}
	PeersCheck::index_writes(\%seen);

	# When a table is shared again, an outdated row can win.  The newer one is then a lost write.
	$seen{shared_again} = $run->{shared_again} // {};
	for my $row (grep { $seen{shared_again}{ $_->{key} } } values %{ $seen{final} })
	{
		my $replaced = $seen{replaced}{ $row->{key} } // {};
		delete $replaced->{ $row->{w} } if $replaced->{ $row->{w} } && $replaced->{ $row->{w} }{action} eq 'put';
	}
	return \%seen;
}

# A row that was inserted only once, and deleted, can exist only if the delete has lost.
sub check_lost_deletes
{
	my ($seen) = @_;
	my @found;
	for my $key (sort keys %{ $seen->{final} })
	{
		my @writes = values %{ $seen->{writes}{$key} // {} };
		next if !(any { $_->{action} eq 'delete' } @writes) || (grep { $_->{action} eq 'put' && $_->{replaced} eq '' } @writes) > 1;
		push @found, map { "a delete of $key is lost, but is no conflict in $_" }
		  grep { !any { $_->{key} eq $key && $_->{lost_w} eq '' } @{ $seen->{conflicts}{$_} } } @{ $seen->{regions} };
	}
	return @found;
}

# Purges and restores add conflicts with old deletes, so only those between two rows are examined.
# Sharing again adds some that name the region that had a row, and not the one that wrote it.
sub check_conflicts
{
	my ($seen) = @_;
	my @found;
	for my $conflict (grep { $_->{lost_w} ne '' && $_->{won_w} ne '' } map { @$_ } values %{ $seen->{conflicts} })
	{
		my ($key, $lost, $won) = @$conflict{qw(key lost_w won_w)};
		my $writes = $seen->{writes}{$key} // {};
		next if $seen->{shared_again}{$key} && $writes->{$lost};
		push @found, "the lost write $lost of $key did not commit like that in $conflict->{lost_region}"
		  if !PeersCheck::is_committed($writes, @$conflict{qw(lost_region lost_w lost_digest)});
		push @found, "write $lost of $key has lost against write $won, which had replaced it" if PeersCheck::descends($writes, $won, $lost);
	}
	return @found;
}

# The background comparison must have seen every table once more since the regions became idle.
sub judge_regions
{
	my ($run) = @_;
	my $p = $run->{p};
	$run->sql($_, q{ALTER SYSTEM SET quantadb.compare_interval = '1s'}) for $p->regions;
	$run->sql($_, 'SELECT pg_reload_conf()') for $p->regions;
	my %idle_since = map { $_ => $run->sql($_, 'SELECT now()') } $p->regions;
	$p->all_are('SELECT count(*) FROM app.lines l WHERE NOT EXISTS (SELECT FROM app.orders o WHERE (o.region, o.k) = (l.region, l.parent))',
		0, 'the foreign key holds');
	for my $region ($p->regions)
	{
		$p->cluster($region)->wait_for(
			sub { $run->sql($region, "SELECT every(coalesce(compared_at > '$idle_since{$region}', false)) FROM quantadb_peers") eq 't' },
			120, "$region has compared its tables");
		$p->sql_becomes($region, 'SELECT DISTINCT state, held_changes, differing_rows FROM quantadb_peers', 'streaming|0|0',
			"$region streams, holds nothing and reports no difference");
	}
	return;
}

# No step of a run makes the copies differ for good.
sub check_alarms
{
	my ($run) = @_;
	return map { "$_ reports differing rows" } grep { $run->sql($_, 'SELECT count(*) FROM quantadb_peers WHERE differing_rows > 0') } $run->{p}->regions;
}

sub judge
{
	my ($run) = @_;
	$run->settle;
	my $seen = gather($run);
	for my $verdict (
		[ 'all copies are identical', PeersCheck::check_copies($seen) ],
		[ 'the background comparison has raised no alarm', check_alarms($run) ],
		[ 'each counter equals its committed increments', PeersCheck::check_counters($seen) ],
		[ 'each row is a committed write that no other write replaced', PeersCheck::check_final_rows($seen) ],
		[ 'every lost write is a conflict in every region', PeersCheck::check_lost_writes($seen), check_lost_deletes($seen) ],
		[ 'every conflict reports a committed write that was not replaced', check_conflicts($seen) ])
	{
		my ($name, @violations) = @$verdict;
		is(scalar(@violations), 0, $name) or diag(join("\n", @violations[ 0 .. min(9, $#violations) ]));
	}
	my $lost = () = PeersCheck::lost_rows($seen);
	note(join(', ', (map { "$run->{counts}{$_} $_" } sort keys %{ $run->{counts} }), "$lost lost rows"));
	cmp_ok($lost, '>', 0, 'the regions did overwrite each other');
	judge_regions($run);
	return;
}

1;
