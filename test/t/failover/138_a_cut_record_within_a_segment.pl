# The primary dies in the middle of a WAL record, and the part that the standbys have ends within a segment.
# One standby has not read that part when it is removed to make way for the new primary's WAL, and still finds
# the new timeline.  With QUANTADB_CUT_FIRST, the record is the first of its segment.
use strict;
use warnings;
use QuantaBench qw(children_named);
use QuantaCluster;
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3,
	conf_of => sub { "autovacuum = off\nwal_buffers = '64kB'\nwal_writer_delay = '5ms'\n" . ($_[0] == 3 ? "quantadb.priority = 0\n" : '') },
	env => sub { $_[1]{name} eq 'n1' ? ('LD_PRELOAD=' . $_[0]->preload_library('cut_record'), "QDB_KILL_ARMED=$_[0]{dir}/armed") : () });
$c->sql(1, 'CREATE TABLE t (id int)');
my $first = $ENV{QUANTADB_CUT_FIRST};
my $begin;
my ($out, $err) = ('', '');
sub has { return $c->sql($_[0], "SELECT pg_last_wal_receive_lsn() - '$begin'::pg_lsn") }
sub process { return (children_named($c, $_[0], qr/$_[1]/))[0] // die "n$_[0] has no $_[1]" }

# The session stops one megabyte into the record (cut_record.c).  No other record must come between
# the switch and this one: the session reads the catalogs, and so prunes them, before the switch.
$c->stop_background_wal(1);
$c->arm_killer;
my $emit = q{SELECT pg_logical_emit_message(false, 'x', repeat('x', %d))};
my $long = IPC::Run::start([ "$ENV{PG_BINDIR}/psql", '-XAtq', '-d', $c->conninfo(1),
		map { ('-c', $_) } sprintf($emit, 1), q{SELECT 'begins at ' || pg_current_wal_insert_lsn() FROM pg_switch_wal()},
		$first ? () : 'INSERT INTO t VALUES (0)', sprintf($emit, 12_000_000) ],
	'<', \undef, '>', \$out, '2>', \$err);
$c->wait_for(sub { $long->pump_nb; ($begin) = $out =~ /^begins at (\S+)\n/m }, 60, 'a new segment');
$c->wait_for(sub { !-e "$c->{dir}/armed" && has(2) > 500_000 && has(3) > 500_000 }, 60, 'both have the beginning of the record');
ok($c->sql(2, "SELECT pg_last_wal_replay_lsn() < '$begin'") eq 't', 'the record is the first of its segment') if $first;
cmp_ok(has($_), '<', 12_000_000, "n$_ has a part of it") for 2, 3;
my $startup = process(3, 'startup');
kill 'STOP', $startup;
$c->kill_all(1);
eval { $long->finish };
my $ready = $first ? qr/discarding "/ : qr/following node "n2" in epoch 2/;
$c->wait_for(sub { QuantaCluster::slurp($c->node(3)->{log}) =~ $ready }, 60, 'n3 has no WAL past the fork');
kill 'CONT', $startup;
$c->wait_for(sub { $c->write_ok(2) }, 30, 'n2 opens');
like(QuantaCluster::slurp($c->node(3)->{log}), $first ? qr/WAL ends at \w+\/\w+000000 / : qr/removed diverged WAL from "/, 'n3 had to cut the record off');
$c->sql(2, 'INSERT INTO t VALUES (1)');
$c->wait_replayed(3, 2);
is($c->sql(3, 'SELECT count(*) FROM t'), $c->sql(2, 'SELECT count(*) FROM t'), 'n3 has what the new primary writes');
done_testing();
