# PeersCheck.pm
#	Checks the regions' tables and conflicts against the ledgers and against what clients were told.
#
# It uses nothing of the replication's own bookkeeping.  Each write has recorded the write that it
# replaced.  A write is lost if it is not the final one of its key and no write replaced it.
package PeersCheck;

use strict;
use warnings;
use List::Util qw(any uniq);
use PeersLoad;

my @tables = qw(items pages orders);

# A transaction that fails with one of these has not committed.
my $rolled_back = qr/^(?:23505|40001|40P01|25006)$/;
my $undecided = qr/^(?:unknown|40003|57P0[123])$/;

sub fetch
{
	my ($ask, $query, @columns) = @_;
	my @rows;
	for my $line (split /\n/, $ask->($query))
	{
		my %row;
		@row{@columns} = split /[|]/, $line, -1;
		push @rows, \%row;
	}
	return @rows;
}

# The shared tables of one server, by key.
sub read_rows
{
	my ($ask) = @_;
	return { map { $_->{key} => $_ } fetch($ask, q{
		SELECT 'items ' || k, w, md5(note), NULL::bigint, md5(t::text) FROM items t UNION ALL
		SELECT 'pages ' || k, w, md5(note), views, md5(t::text) FROM pages t UNION ALL
		SELECT concat_ws(' ', 'orders', region, k), w, md5(note), NULL, md5(t::text) FROM orders t}, qw(key w digest views whole)) };
}

# Everything that the checks need.  The regions must be idle and have converged.
sub gather
{
	my ($p, $load) = @_;
	my %seen = (outcomes => $load->outcomes, regions => [ $p->regions ], ledger => []);
	for my $region ($p->regions)
	{
		my $c = $p->cluster($region);
		my $primary = $p->primary($region);
		my $ask = sub { $c->sql($primary, $_[0], timeout => 600) };
		$seen{rows}{$region} = read_rows($ask);
		for my $i ($c->all_but($primary))
		{
			$c->wait_replayed($i, $primary);
			$seen{rows}{"$region n$i"} = read_rows(sub { $c->sql($i, $_[0]) });
		}
		push @{ $seen{ledger} }, fetch($ask, qq{
			SELECT concat_ws(' ', tbl, CASE tbl WHEN 'orders' THEN '$region' END, k), w, action, replaced, digest, amount, '$region' FROM ledger},
			qw(key w action replaced digest amount region));
		$seen{conflicts}{$region} = [ fetch($ask, q{
			SELECT concat_ws(' ', table_name::regclass, key ->> 'region', key ->> 'k'),
				lost_region, lost_row ->> 'w', md5(lost_row ->> 'note'), won_region, won_row ->> 'w', md5(won_row ->> 'note')
			FROM quantadb_conflicts}, qw(key lost_region lost_w lost_digest won_region won_w won_digest)) ];
		$seen{compare}{$region} = [ map { split /\n/, $ask->("SELECT '$_', peer, key FROM quantadb_compare('$_')") } @tables ];
	}
	index_writes(\%seen);
	return \%seen;
}

sub index_writes
{
	my ($seen) = @_;
	for my $write (grep { $_->{action} =~ /^(?:put|delete)$/ } @{ $seen->{ledger} })
	{
		$seen->{writes}{ $write->{key} }{ $write->{w} } = $write;
		$seen->{replaced}{ $write->{key} }{ $write->{replaced} } = $write if $write->{replaced} ne '';
	}
	$seen->{final} = $seen->{rows}{ $seen->{regions}[0] };
	return;
}

sub check_outcomes
{
	my ($seen) = @_;
	my %committed = map { PeersLoad::transaction_of($_->{w}) => 1 } @{ $seen->{ledger} };
	my @found;
	for my $transaction (sort keys %{ $seen->{outcomes} })
	{
		my $state = $seen->{outcomes}{$transaction};
		if ($state eq '') { push @found, "transaction $transaction was acknowledged, but is in no ledger" if !$committed{$transaction} }
		elsif ($state =~ $rolled_back) { push @found, "transaction $transaction failed with $state, but is in a ledger" if $committed{$transaction} }
		elsif ($state !~ $undecided) { push @found, "transaction $transaction failed with the unexpected SQLSTATE $state" }
	}
	return @found;
}

sub check_copies
{
	my ($seen) = @_;
	my $copies = $seen->{rows};
	my @found;
	for my $key (sort(uniq(map { keys %$_ } values %$copies)))
	{
		my %row = map { $_ => $copies->{$_}{$key} // { whole => '', w => 'none', views => '' } } keys %$copies;
		next if uniq(map { $_->{whole} } values %row) == 1;
		push @found, "$key differs: " . join(', ', map { "$_ has write $row{$_}{w} $row{$_}{views}" } sort keys %row);
	}
	return @found;
}

sub check_compare
{
	my ($seen) = @_;
	my @found;
	for my $region (@{ $seen->{regions} })
	{
		push @found, map { "quantadb_compare() in $region returns $_" } @{ $seen->{compare}{$region} };
	}
	return @found;
}

sub check_counters
{
	my ($seen) = @_;
	my (%sum, @found);
	$sum{ $_->{key} } += $_->{amount} for grep { $_->{amount} ne '' } @{ $seen->{ledger} };
	for my $region (@{ $seen->{regions} })
	{
		for my $key (sort keys %sum)
		{
			my $views = ($seen->{rows}{$region}{$key} // {})->{views} // 'missing';
			push @found, "the counter of $key in $region is $views, but its increments add up to $sum{$key}" if $views ne $sum{$key};
		}
	}
	return @found;
}

sub check_final_rows
{
	my ($seen) = @_;
	my @found;
	for my $key (sort(uniq(keys %{ $seen->{final} }, keys %{ $seen->{writes} })))
	{
		my ($row, $writes, $replaced) = ($seen->{final}{$key}, $seen->{writes}{$key} // {}, $seen->{replaced}{$key} // {});
		push @found, map { "write $_ of $key was seen, but did not commit" } grep { !$writes->{$_} } sort keys %$replaced;
		if (!$row) { push @found, "$key is missing, but was never deleted" if !any { $_->{action} eq 'delete' } values %$writes }
		elsif (!$writes->{ $row->{w} }) { push @found, "$key has write $row->{w}, which did not commit" }
		elsif ($row->{digest} ne $writes->{ $row->{w} }{digest}) { push @found, "$key has write $row->{w} with the value of another write" }
		elsif (my $later = $replaced->{ $row->{w} }) { push @found, "$key has write $row->{w}, which write $later->{w} had replaced" }
	}
	return @found;
}

sub lost_rows
{
	my ($seen) = @_;
	return grep {
		$_->{action} eq 'put' && !$seen->{replaced}{ $_->{key} }{ $_->{w} } && ($seen->{final}{ $_->{key} } // { w => '' })->{w} ne $_->{w}
	} @{ $seen->{ledger} };
}

# An insert cannot tell which delete it replaced, so this finds lost deletes only on keys that were
# never inserted again.  Deletes of one key count as one, because they do not conflict with each other.
sub keys_with_lost_deletes
{
	my ($seen) = @_;
	return grep {
		my @writes = values %{ $seen->{writes}{$_} // {} };
		(any { $_->{action} eq 'delete' } @writes) && !any { $_->{replaced} eq '' && $_->{w} != 0 } @writes;
	} sort keys %{ $seen->{final} };
}

sub check_lost_writes
{
	my ($seen) = @_;
	my @rows = lost_rows($seen);
	my @keys = keys_with_lost_deletes($seen);
	my @found;
	for my $region (@{ $seen->{regions} })
	{
		my %reported = map { ("$_->{key}/$_->{lost_w}" => 1) } @{ $seen->{conflicts}{$region} };
		push @found, map { "write $_->{w} of $_->{key} from $_->{region} is lost, but is no conflict in $region" }
		  grep { !$reported{"$_->{key}/$_->{w}"} } @rows;
		push @found, map { "a delete of $_ is lost, but is no conflict in $region" } grep { !$reported{"$_/"} } @keys;
	}
	return @found;
}

# Whether write $later replaced write $earlier, directly or through other writes.
sub descends
{
	my ($writes, $later, $earlier) = @_;
	while (my $write = $writes->{$later})
	{
		$later = $write->{replaced};
		return 1 if $later eq $earlier;
	}
	return 0;
}

sub is_committed
{
	my ($writes, $region, $w, $digest) = @_;
	return any { $_->{action} eq 'delete' && $_->{region} eq $region } values %$writes if $w eq '';
	return $writes->{$w} && $writes->{$w}{region} eq $region && $writes->{$w}{digest} eq $digest;
}

# Reporting every write as a conflict would pass check_lost_writes().
sub check_conflicts
{
	my ($seen) = @_;
	my (%done, @found);
	for my $conflict (map { @{ $seen->{conflicts}{$_} } } @{ $seen->{regions} })
	{
		next if $done{ join '|', @$conflict{ sort keys %$conflict } }++;
		my ($key, $lost, $won) = @$conflict{qw(key lost_w won_w)};
		my $writes = $seen->{writes}{$key} // {};
		my $what = "the conflict on $key between write \"$lost\" of $conflict->{lost_region} and write \"$won\" of $conflict->{won_region}";
		push @found, "$what names a write that did not commit like that"
		  if any { !is_committed($writes, @$conflict{ "${_}_region", "${_}_w", "${_}_digest" }) } qw(lost won);
		push @found, "$what is none: the writes were not concurrent"
		  if $conflict->{lost_region} eq $conflict->{won_region}
		  || ($lost ne '' && $won ne '' && (descends($writes, $won, $lost) || descends($writes, $lost, $won)));
	}
	return @found;
}

# A list of [what must hold, its violations].
sub verdicts
{
	my ($seen) = @_;
	return (
		[ 'acknowledged transactions committed, and failed ones did not', check_outcomes($seen) ],
		[ 'all copies are identical', check_copies($seen) ],
		[ 'quantadb_compare() finds no difference', check_compare($seen) ],
		[ 'each counter equals its committed increments', check_counters($seen) ],
		[ 'each row is a committed write that no other write replaced', check_final_rows($seen) ],
		[ 'every lost write is a conflict in every region', check_lost_writes($seen) ],
		[ 'every conflict is between two committed, concurrent writes', check_conflicts($seen) ]);
}

1;
