# ChaosVerdict.pm
#	The tests at the end of a run: what the clients of ChaosLoad were told against what is
#	stored, and the members against each other.  $p is the primary.
package ChaosVerdict;

use strict;
use warnings;
use ChaosCheck;
use ChaosLoad;
use ChaosTrace;
use QuantaCluster;
use Test::More;

# Pairs of a subject and its list of anomalies.  $voters is 0 if the voters changed during the run.
sub anomalies
{
	my ($c, $p, $isolation, $voters, @operations) = @_;
	return (
		'unique inserts' => [ ChaosCheck::check_set('insert', [ split(/\n/, $c->sql($p, 'SELECT x FROM uniq')) ],
				ChaosCheck::of_kind('unique', @operations)) ],
		'prepared inserts' => [ ChaosCheck::check_set('prepared insert', [ split(/\n/, $c->sql($p, 'SELECT x FROM prepared')) ],
				ChaosCheck::of_kind('two_phase', @operations)) ],
		'prepared transactions' => [ ChaosCheck::check_prepared(ChaosCheck::of_kind('two_phase', @operations)) ],
		'the bank' => [ ChaosCheck::check_bank(ChaosLoad::ACCOUNTS, ChaosLoad::BALANCE, ChaosCheck::of_kind('audit', @operations)) ],
		'registers' => [ ChaosCheck::check_registers(ChaosCheck::of_kind('register', @operations)) ],
		'lists' => [ ChaosCheck::check_lists({ map { split(/\|/, $_, 2) } split(/\n/, $c->sql($p, 'SELECT k, v FROM lists')) },
				$isolation, grep { $_->{kind} =~ /^lists/ } @operations) ],
		'the sequence' => [ ChaosCheck::check_sequence({ map { split(/\|/, $_, 2) } split(/\n/, $c->sql($p, 'SELECT x, client FROM drawn')) },
				ChaosCheck::of_kind('sequence', @operations)) ],
		'the epochs' => [ ChaosTrace::check($voters, map { ("n$_" => [ read_log($c, $_) ]) } $c->all) ],
		'the journal' => [ ChaosCheck::check_journal(map { [ split(/\|/) ] }
				split(/\n/, $c->sql($p, 'SELECT epoch, event, node FROM quantadb_journal ORDER BY time'))) ]);
}

sub no_anomalies
{
	my (%anomalies) = @_;
	for my $what (sort keys %anomalies)
	{
		my @found = @{ $anomalies{$what} };
		diag($_) for splice(@{ [@found] }, 0, 10);
		is(scalar(@found), 0, "$what: no anomaly");
	}
	return;
}

sub read_log
{
	my ($c, $i) = @_;
	open(my $log, '<', $c->node($i)->{log}) or return;
	my @events = ChaosTrace::read_log("n$i", <$log>);
	close $log;
	return @events;
}

# Tables, WAL and indexes.
sub equal_nodes
{
	my ($c, $p) = @_;
	my $digest = join(' UNION ALL ', map { "SELECT '$_' AS name, count(*), md5(string_agg(t::text, ' ' ORDER BY t::text)) FROM $_ t" }
		  qw(uniq bank lists register prepared drawn)) . ' ORDER BY name';
	my $expected = $c->sql($p, $digest);
	for my $i (grep { $_ != $p } $c->data_nodes)
	{
		$c->wait_replayed($i, $p);
		is($c->sql($i, $digest), $expected, "n$i has the tables of n$p");
		is($c->fingerprint($i), $c->fingerprint($p), '... all that there are');
		is(different_wal($c, $p, $i), '', "n$i has the WAL of n$p");
	}
	is(different_wal($c, $p, $_), '', "the witness n$_ has the WAL of n$p")
	  for split(/\n/, $c->sql($p, q{SELECT substr(name, 2) FROM quantadb_nodes WHERE role = 'witness' ORDER BY 1}));

	# A replica takes the transactions of a dead primary for running until it hears that no older one runs.
	# From 16 on verify_heapam would miss the roots of their updates.
	$c->sql($p, 'CHECKPOINT');
	for my $i ($c->data_nodes)
	{
		$c->wait_replayed($i, $p) if $i != $p;
		my ($code, undef, $err) = $c->sql_try($i,
			"SELECT bt_index_check(c.oid, true) FROM pg_class c JOIN pg_am a ON a.oid = relam JOIN pg_index ON indexrelid = c.oid
			 WHERE indisvalid AND amname = 'btree' AND relkind = 'i' AND relpersistence = 'p'", timeout => 120);
		is($code, 0, "amcheck finds nothing on n$i") or diag($err);
		my $corrupt = $c->sql($i, "SELECT count(*) FROM pg_class c, LATERAL verify_heapam(c.oid) v
			WHERE relkind = 'r' AND relpersistence = 'p' AND relam = (SELECT oid FROM pg_am WHERE amname = 'heap')", timeout => 120);
		is($corrupt, 0, "nor does verify_heapam");
	}
	return;
}

# After a switch record the primary has zeros, and a standby may have anything (src/wal/switched.c).
sub same_records
{
	my ($original, $copy) = @_;
	return 1 if $original eq $copy;
	my ($padding) = reverse($original) =~ /^(\0*)/;
	my $used = length($original) - length($padding);
	return length($copy) == length($original) && substr($copy, 0, $used) eq substr($original, 0, $used);
}

# Names of complete segments that both nodes have with other bytes; '' when none.
sub different_wal
{
	my ($c, $p, $i) = @_;
	my $current = $c->sql($p, 'SELECT pg_walfile_name(pg_current_wal_flush_lsn())');
	my @different;
	for my $path (glob $c->node($p)->{data} . '/pg_wal/' . ('[0-9A-F]' x 24))
	{
		my ($segment) = $path =~ m{/([0-9A-F]{24})$};
		my $other = $c->wal_folder($i) . "/$segment";
		# Later ones are recycled files of no meaning; of earlier timelines the last is partial.
		next if substr($segment, 0, 8) ne substr($current, 0, 8) || $segment ge $current || !-e $other;
		push @different, $segment if !same_records(QuantaCluster::slurp($path), QuantaCluster::slurp($other));
	}
	return join(' ', @different);
}

1;
