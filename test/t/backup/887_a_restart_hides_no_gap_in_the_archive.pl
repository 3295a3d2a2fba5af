# All members restart, and another one becomes the primary.  It reports a gap in the archive if there is one, and only
# then.  A backup closes the gap.
use strict;
use warnings;
use QuantaArchive;
use Test::More;

# With this max_wal_size, no standby has room for WAL that is not archived.
my $c = QuantaArchive->new(
	"wal_keep_size = 0\nquantadb.wal_retention_limit = 64MB\nmin_wal_size = 2MB\nmax_wal_size = 1000TB\n");

# Writes until these nodes have removed the segment after the current one.
sub move_on
{
	my ($primary, @nodes) = @_;
	$c->add_row($primary, 'x');
	my $segment = $c->sql($primary, q{SELECT pg_walfile_name(pg_logical_emit_message(true, 'test', ''))});
	return $c->wait_for(
		sub {
			$c->add_row($primary, 'x') for 1 .. 10;
			$c->sql($primary, 'CHECKPOINT');
			$c->wait_replayed($_, $primary) for @nodes;
			$c->sql($_, 'CHECKPOINT') for @nodes;
			return !grep { -e $c->wal_folder($_) . "/$segment" } @nodes;
		},
		120, 'the standbys remove the segment');
}

# The first of the nodes that start again is the only one that can be elected.
sub restart
{
	my ($primary, $next, @others) = @_;
	for my $i ($c->all)
	{
		$c->sql($i, $_) for 'ALTER SYSTEM SET quantadb.priority = ' . ($i == $next ? 1 : 0), 'SELECT pg_reload_conf()';
	}
	my $query = q{SELECT string_agg(name, ' ') FROM quantadb_nodes WHERE priority > 0};
	$c->wait_for(sub { $c->sql($primary, $query) eq "n$next" }, 60, 'the priorities are known');
	$c->freeze($_) for $c->all;
	$c->kill_all($_) for $c->all;
	unlink "$c->{dir}/away";
	$c->start($_) for @others, $next;
	$c->wait_for(sub { $c->write_ok($next) }, 60, "n$next accepts writes");
	$c->add_row($next, 'x');
	return $c->await_archiver($next);
}

# n1 has a note from its time as the primary, which n2 has outdated.  n2 does not come back in time to say so.
$c->promote(2);
$c->wait_complete;
move_on(2, 1);
$c->await_archiver(2);
restart(2, 1, 3);
ok($c->log_of(1) !~ /missing from the archive/, 'a complete archive has no gap');

# n3 has never been the primary.
$c->start(2);
$c->wait_for(sub { $c->state(3) eq 'replica' }, 120, 'n3 streams');
$c->add_row(1, 'x');
$c->await_archiver(1);
$c->take_away;
move_on(1, 2, 3);
restart(1, 3, 2);
ok($c->log_of(3) =~ /missing from the archive/, 'a gap is noticed without the previous primary');
$c->becomes(sub { $c->last_backup }, 'n3', 'and a backup follows');
done_testing();
