# HomesCheck.pm
#	What must hold after a run of HomesChaos.pm, judged from the regions' ledgers and by PostgreSQL itself.
package HomesCheck;

use strict;
use warnings;
use List::Util qw(any min uniq);
use QuantaCluster;
use Test::More;

# Besides the documented errors, there are deadlocks and the clients' own lock timeout.
my $any_client = qr/^(?:$|unknown$|40001|40P01|55P03: canceling statement due to lock timeout|25006|57P0.|08...)/;
my $not_here = qr/its home is region "\w+"|unless all regions can be reached|until this region has caught up/;
my $resynchronizing = qr/region "\w+" does not receive the changes of region "\w+"/;
my %allowed = (
	sample => $any_client,
	move => qr/$any_client|^55P03|^55000: .*(?:has not caught up|is not the home of|while a migration)/,
	write => qr/$any_client|^2350[35]|^55000: .*(?:$not_here|$resynchronizing)/);
my $after_force = qr/^55000: .* has been copied from its home/;

sub none
{
	my ($name, @violations) = @_;
	local $Test::Builder::Level = $Test::Builder::Level + 1;
	return is(scalar(@violations), 0, $name) || diag(join("\n", @violations[ 0 .. min(9, $#violations) ]));
}

sub rows { return map { [ split /\|/, $_, -1 ] } map { split /\n/ } @_ }

sub check_clients
{
	my ($p, $load, $forced) = @_;
	my %committed = map { $_->[0] => 1 } rows($p->sql_all('SELECT number FROM transactions'));
	my (%counts, @unexpected, @anomalies, @wrong);
	for ($load->outcomes)
	{
		my ($what, $outcome) = @$_;
		my $kind = $what =~ /^\d/ ? 'write' : $what;
		$counts{ "$kind " . ($outcome =~ s/:.*//r || 'ok') }++;
		if ($outcome =~ /^P0004/) { push @anomalies, $outcome }
		elsif ($outcome !~ $allowed{$kind} && !($forced && $outcome =~ $after_force))
		{
			push @unexpected, "$kind: $outcome";
		}
		next if $kind ne 'write' || $outcome =~ /^(?:unknown|57P0.|08...)/;
		push @wrong, "transaction $what: \"$outcome\"" if $outcome eq '' xor $committed{$what};
	}
	note(join(', ', map { "$counts{$_} $_" } sort keys %counts));
	none('clients see only the documented errors', uniq(@unexpected));
	none('no sample has an orphan, or a session that was deleted', uniq(@anomalies));
	none('exactly the acknowledged transactions have committed', @wrong);
	return;
}

# The balance of a write is the number of rows that it made, less those that were replaced or are still there.
sub balances
{
	my ($p, $ledger) = @_;
	my ($first) = $p->regions;
	my %writes;
	for (@$ledger)
	{
		my ($table, $id, $replaced, $w) = @$_;
		$writes{$table}{$w}{made}++ if $w;
		$writes{$table}{$replaced}{replaced}++ if $replaced;
		$writes{$table}{$_}{id} = $id for grep { $_ } $w, $replaced;
	}
	my $final = join(' UNION ALL ', map { "SELECT '$_', w FROM app.$_" } sort keys %writes);
	$writes{ $_->[0] }{ $_->[1] }{final}++ for rows($p->sql($first, $final));
	return \%writes;
}

sub check_writes
{
	my ($p, $forced) = @_;
	my ($first) = $p->regions;
	my @ledger = rows($p->sql_all('SELECT tab, id, replaced, w FROM ledger'));
	my $writes = balances($p, \@ledger);
	my %is_home = map { $_->[0] => 1 }
	  rows($p->sql($first, "SELECT relation FROM quantadb_shared_tables WHERE kind = 'home'"));
	my (%reported, %disputed, @lost, @unreported, @revived);
	for (rows($p->sql_all(q{SELECT table_name, coalesce(key ->> 'id', key ->> 'w'),
		lost_row ->> 'w' FROM quantadb_conflicts})))
	{
		$disputed{"$_->[0] $_->[1]"} = $reported{ $_->[2] } = 1;
	}
	for my $table (sort keys %$writes)
	{
		for my $w (sort keys %{ $writes->{$table} })
		{
			my ($made, $replaced, $final, $id) = map { $_ || 0 } @{ $writes->{$table}{$w} }{qw(made replaced final id)};
			my $story = "$table $id: write $w was made $made times, replaced $replaced, and found $final";
			my $missing = $made - $replaced - $final;
			if ($is_home{"app.$table"})
			{
				my $known = $reported{$w} || $disputed{ "app.$table " . ($table eq 'tags' ? $w : $id) };
				push @lost, $story
				  if $missing && !($forced && ($missing > 0 && $table ne 'tags' ? $reported{$w} : $known));
				next;
			}
			push @unreported, $story if $missing > 0 && !$reported{$w};
			push @revived, $story if $final && $missing < 0;
		}
	}
	note(scalar(@ledger), ' writes, ', scalar(keys %disputed), ' rows with conflicts');
	none('every write to a home table is there, or was replaced once' . ($forced ? ', or is reported' : ''), @lost);
	none('every lost write to another table is reported', @unreported);
	none('no row is there that was replaced', @revived);

	my (%drawn, %logged_out);
	$drawn{ ($_->[0] =~ s/^events\K.*//r) . " $_->[1]" }++
	  for grep { !$_->[2] && $_->[0] !~ /^(?:products|tags)$/ } @ledger;
	none('no id is drawn twice', grep { $drawn{$_} > 1 } sort keys %drawn);
	$logged_out{ $_->[1] } = 1 for grep { $_->[0] eq 'sessions' && !$_->[3] } @ledger;
	none('no deleted session is there',
	  grep { $logged_out{$_} } map { $_->[0] } rows($p->sql_all('SELECT id FROM app.sessions')));
	return;
}

sub check_copies
{
	my ($p) = @_;
	my ($first, @others) = $p->regions;
	my %dumps = map { $_ => $p->dump_schema($_, 'app') } $p->regions;
	is_deeply($dumps{$_}, $dumps{$first}, "$_ has the definitions and rows of $first") for @others;
	my $kinds = 'SELECT table_name, kind, delete_wins, home FROM quantadb_shared_tables ORDER BY 1';
	$p->all_are($kinds, $p->sql($first, $kinds), 'all regions agree on kinds and homes');
	my $left = 'SELECT (SELECT count(*) FROM quantadb_mm.held), (SELECT count(*) FROM quantadb_mm.fences)';
	$p->sql_becomes($_, $left, '0|0', "$_ holds no change, and has no fence") for $p->regions;
	return;
}

# A restore validates every constraint.  The triggers would need functions from outside the schema.
sub check_constraints
{
	my ($p, $region) = @_;
	my $c = $p->cluster($region);
	my $conninfo = $c->conninfo($p->primary($region));
	my ($dump, $list) = map { "$c->{dir}/app.$_" } qw(dump list);
	QuantaCluster::run_ok("$ENV{PG_BINDIR}/pg_dump", '-Fc', '--schema=app', '-f', $dump, '-d', $conninfo);
	my @items = grep { !/ (?:TRIGGER|PUBLICATION) / } split /^/,
	  QuantaCluster::run_ok("$ENV{PG_BINDIR}/pg_restore", '-l', $dump);
	QuantaCluster::append_file($list, join('', @items));
	$p->sql($region, 'CREATE DATABASE plain TEMPLATE template0 STRATEGY file_copy', timeout => 300);
	my $restored = eval { QuantaCluster::run_ok("$ENV{PG_BINDIR}/pg_restore", '-1', '-L', $list,
		'-d', "$conninfo dbname=plain", $dump); 1 };
	ok($restored && (any { / FK CONSTRAINT / } @items), "every constraint holds in $region") or diag($@);
	$p->sql($region, 'DROP DATABASE plain', timeout => 300);
	unlink($dump, $list);
  SKIP:
	{
		skip('amcheck is not installed', 1)
		  if !$p->sql($region, "SELECT count(*) FROM pg_available_extensions WHERE name = 'amcheck'");
		my ($code, undef, $error) = $p->sql_try($region, q{CREATE EXTENSION IF NOT EXISTS amcheck;
			SELECT bt_index_check(oid, true) FROM pg_class WHERE relnamespace = 'app'::regnamespace AND relkind = 'i'});
		is($code, 0, "the indexes of $region match its rows") or diag($error);
	}
	return;
}

sub judge
{
	my ($p, $load, $forced) = @_;
	check_clients($p, $load, $forced);
	check_writes($p, $forced);
	check_copies($p);
	check_constraints($p, $_) for $p->regions;
	return;
}

1;
