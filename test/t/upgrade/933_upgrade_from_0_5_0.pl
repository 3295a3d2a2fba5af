# A cluster of release 0.5.0 is upgraded one member at a time under load: once from cluster version 2 with the primary
# last, and once from version 6 with the primary first.  Members of both releases elect, stream and rejoin together,
# a member can go back, and the data and every interface of that release remain.
use strict;
use warnings;
use QuantaCluster;
use QuantaProgram qw(quantadb);
use QuantaRelease;
use QuantaSession qw(parse execute sync);
use Test::More;

my $old = QuantaRelease->new($ENV{QUANTADB_RELEASES}, '0.5.0');

sub restart_with
{
	my ($c, $i, $postgres) = @_;
	$c->stop($i);
	$c->node($i)->{postgres} = $postgres;
	$c->start($i);
	$c->wait_for(sub { $c->state($i) =~ /^(?:replica|primary)$/ }, 90, "n$i is back");
	return $c->wait_complete;
}

# The routers of both releases route their sessions to a primary of either release.
sub sessions_move
{
	my ($c, $order) = @_;
	$c->promote(1);
	$c->wait_complete;
	$c->await_routers;
	my @sessions = map { QuantaSession->new($c, $_) } 1, 2;
	for my $s (@sessions)
	{
		$s->sql(q{SET work_mem = '7MB'; PREPARE a AS SELECT $1 + 1});
		$s->put(parse('b', q{SELECT current_setting($1)}), sync)->answer;
	}

	# A router of 0.5.0 on the old primary learns too late of a successor that takes a second to accept writes.
	my $writer = QuantaSession->new($c, $c->node(1)->{postgres} ? 3 : 1);
	$writer->sql('BEGIN; UPDATE dense SET t = t WHERE x = 1');
	for my $target (2, 1)
	{
		$c->promote($target);
		$c->wait_complete;
		is($_->put(execute('a', 1), execute('b', 'work_mem'), sync)->answer, '2 D:2 C:SELECT 1 2 D:7MB C:SELECT 1 Z:I',
			"$order: a session moves to n$target") for @sessions;
		is($writer->ask('COMMIT'), 'C:COMMIT Z:I', "$order: a write is replayed") if $target == 2;
	}
	return;
}

sub upgrade
{
	my ($order, $version, @members) = @_;
	my $c = $old->new_cluster(n => 3);
	QuantaRelease::share_parameter($c) if $version > 2;
	$old->fill($c);
	$c->sql(1, 'CREATE TABLE load (x int PRIMARY KEY)');
	$c->sql(1, $_) for $version == 6 ? (q{SELECT quantadb_drain('n3')}, q{SELECT quantadb_undrain('n3')}) : ();
	$c->wait_complete;
	is(QuantaRelease::cluster_version($c, 1), $version, "$order: the cluster has version $version");
	$old->note_interface($c) if $version == 2;

	$c->start_writers(2, 'load');
	for my $i (@members)
	{
		restart_with($c, $i, undef);
		last if $i == $members[-1];
		if ($i == $members[0])
		{
			$c->becomes(sub { QuantaRelease::cluster_version($c, 3) }, 6,
				"$order: with one member upgraded, it has version 6");

			# A write that reaches the new primary before the router does would prevent the replay.
			$c->signal_writers('STOP');
			sessions_move($c, $order);
			$c->signal_writers('CONT');
		}

		# The majority runs the old release at first and the new one later.  Elections must work in both cases.
		my $killed = $c->primary;
		$c->kill_all($killed);
		$c->await_primary;
		$c->start($killed);
		$c->wait_complete;
		ok($c->write_ok($c->primary), "$order: with n$i upgraded, a dead primary is replaced and returns");
		next if $i == $members[0];

		restart_with($c, $i, $old->postgres);
		$old->check_contents($c, $i);
		restart_with($c, $i, undef);
	}
	my $p = $c->primary;
	$c->stop_writers;
	is(join(' ', $c->missing_numbers($p, 'load')), '', "$order: no acknowledged row is missing");
	is(QuantaRelease::cluster_version($c, $p), 6, "$order: the way back is still open");
	$old->check_contents($c, $p);
	$old->check_updates($c, $p);
	return $c;
}

my $c = upgrade('the primary last', 2, 2, 3, 1);
$c->promote(1) if $c->primary != 1;
$c->wait_for(sub { $c->state(1) eq 'primary' && $c->write_ok(1) }, 60, 'n1 is primary');
$c->wait_complete;
$old->check_interface($c, 'the new library offers all that the release did, before the extension is updated');
like((quantadb($c, 1, 'history'))[2], qr/ALTER EXTENSION quantadb UPDATE/, 'the history needs the update');
$old->update_extension($c, 1);
is($c->sql(1, 'SELECT count(*) = max(number) FROM quantadb_history'), 't', 'and then has no gap');
$c->becomes(sub { QuantaRelease::cluster_version($c, $_) }, 7, "the update raises the cluster version on n$_")
  for $c->all;
$old->check_interface($c, 'and afterwards');
$c->teardown;

upgrade('the primary first', 6, 1, 2, 3);
done_testing();
