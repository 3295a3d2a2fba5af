# The primary dies in the middle of a record, of which the others have a part that ends within
# a segment.  One of them has not read it when it is cut off for the new primary's WAL, and still
# finds the new timeline.  With QUANTADB_CUT_FIRST the record is the first of its segment.
use strict;
use warnings;
use QuantaBench qw(children_named);
use QuantaCluster;
use Test::More;
use Time::HiRes qw(sleep);

my $c = QuantaCluster->new_cluster(n => 3,
	conf_of => sub { "wal_buffers = '64kB'\nwal_writer_delay = '5ms'\n" . ($_[0] == 3 ? "quantadb.priority = 0\n" : '') },
	env => sub { $_[1]{name} eq 'n1' ? $_[0]->killer_env('pwrite', '+1048576', stop => 1) : () });
$c->sql(1, 'CREATE TABLE t (id int)');
my $first = $ENV{QUANTADB_CUT_FIRST};
my ($begin, $long);
my ($out, $err) = ('', '');
sub has { return $c->sql($_[0], "SELECT pg_last_wal_receive_lsn() - '$begin'::pg_lsn") }
sub process { return (children_named($c, $_[0], qr/$_[1]/))[0] // die "n$_[0] has no $_[1]" }

# The record runs to its second megabyte, and from there in small steps, until one ends where the WAL writer
# can flush.  On a busy machine a step may be long enough for all, or the background writer's record comes first.
for (1 .. 20)
{
	$begin = $c->sql(1, 'SELECT pg_switch_wal(); SELECT pg_current_wal_insert_lsn()');
	$begin =~ s/.*\n//s;
	$c->sql(1, 'INSERT INTO t VALUES (0)') unless $first;
	$c->arm_killer;
	$long = IPC::Run::start([ "$ENV{PG_BINDIR}/psql", '-X', '-q', '-d', $c->conninfo(1),
			'-c', q{SELECT pg_logical_emit_message(false, 'x', repeat('x', 12000000))} ],
		'<', \undef, '>', \$out, '2>', \$err);
	$c->wait_for(sub { !-e "$c->{dir}/armed" }, 60, 'the record is under way');
	my ($backend, $writer) = map { process(1, $_) } 'SELECT', 'walwriter';
	$c->wait_for(
		sub {
			kill 'CONT', $backend, $writer;
			sleep 0.0003;
			kill 'STOP', $backend;
			return has(2) > 500_000 && has(3) > 500_000;
		},
		60,
		'both have the beginning of the record');
	last if has(2) < 12_000_000 && has(3) < 12_000_000 && (!$first || $c->sql(2, "SELECT pg_last_wal_replay_lsn() < '$begin'") eq 't');
	kill 'CONT', $backend;
	$long->finish;
}
cmp_ok(has($_), '<', 12_000_000, "n$_ has a part of it") for 2, 3;
my $startup = process(3, 'startup');
kill 'STOP', $startup;
$c->kill_all(1);
eval { $long->finish };
my $ready = $first ? qr/discarding "/ : qr/following node "n2" in epoch 2/;
$c->wait_for(sub { QuantaCluster::slurp($c->node(3)->{log}) =~ $ready }, 60, 'n3 has no WAL past the fork');
kill 'CONT', $startup;
$c->wait_for(sub { $c->write_ok(2) }, 30, 'n2 opens');
like(QuantaCluster::slurp($c->node(3)->{log}), $first ? qr/WAL ends at \w+\/\w+000000 / : qr/trimmed "/, 'n3 had to cut the record off');
$c->sql(2, 'INSERT INTO t VALUES (1)');
$c->wait_replayed(3, 2);
is($c->sql(3, 'SELECT count(*) FROM t'), $c->sql(2, 'SELECT count(*) FROM t'), 'n3 has what the new primary writes');
done_testing();
