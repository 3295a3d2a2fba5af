# "quantadb upgrade" takes three nodes to PostgreSQL 18 while pgbench writes through their routers.  No
# client notices more than a pause, no table is copied, and failover and the archive work afterward.
use strict;
use warnings;
use IPC::Run;
use QuantaCluster;
use QuantaUpgrade qw(old_bindir new_bindir begin_upgrade end_upgrade upgrade start_node);
use Test::More;

my $new = new_bindir();
my $old = old_bindir();
my $c = QuantaCluster->new(n => 4);
my $dir = $c->{dir};
$c->{conf} = "archive_mode = on\narchive_command = 'cp %p $dir/archive/%f.tmp && mv $dir/archive/%f.tmp $dir/archive/%f'\n";
mkdir "$dir/$_" or die "$_: $!" for qw(archive space);
$c->{n} = 3;
$c->create_first(1, initdb => ['--wal-segsize=1']);
$c->init(1);
$c->join_copy($_) for 2, 3;
$c->wait_complete;
$c->promote(2);
$c->wait_complete;

# One node has its WAL elsewhere.
$c->stop(3);
my $wal = $c->node(3)->{data} . '/pg_wal';
rename($wal, "$dir/wal3") && symlink("$dir/wal3", $wal) or die "could not move pg_wal: $!";
$c->start(3);
$c->wait_complete;

$c->sql(2, "CREATE TABLESPACE space LOCATION '$dir/space'");
$c->sql(2, q{CREATE DATABASE "dbname=it's" TABLESPACE space});
my $other = q{ dbname='dbname=it\'s'};
is((QuantaCluster::psql($c->conninfo(2) . $other, 'CREATE TABLE t AS SELECT generate_series(1, 1000) x'))[0], 0, 'a second database');
$c->sql(2, q{
	CREATE EXTENSION amcheck;
	CREATE TABLE h (id serial PRIMARY KEY, v text) TABLESPACE space;
	CREATE TABLE q (id serial PRIMARY KEY, v text) USING quantadb;
	CREATE UNLOGGED TABLE u (id int PRIMARY KEY);
	CREATE TABLE acked (client int, n int);
	CREATE TABLE acked_q (client int, n int) USING quantadb;
	INSERT INTO h (v) SELECT string_agg(md5(g || '.' || k), '') FROM generate_series(1, 300) g, generate_series(1, g) k GROUP BY g;
	INSERT INTO q (v) SELECT v FROM h;
	UPDATE q SET v = v || 'u' WHERE id % 3 = 0; DELETE FROM q WHERE id % 7 = 0;
	CREATE MATERIALIZED VIEW m AS SELECT id FROM h;
	INSERT INTO u VALUES (1);
	SELECT lo_from_bytea(4711, 'large')});
$c->sql(2, 'CREATE TABLE big AS SELECT g, repeat(\'x\', 1000) FROM generate_series(1, ' . 7 * 128 * ($ENV{QUANTADB_UPGRADE_MB} // 1) . ') g', timeout => 900);
$c->sql_try(2, 'CREATE UNIQUE INDEX CONCURRENTLY invalid ON h ((id % 2))');
$c->sql(2, $_) for 'VACUUM FULL pg_class', 'VACUUM FULL pg_largeobject', 'VACUUM h';
my $rows = q{SELECT (SELECT md5(string_agg(h::text, ',' ORDER BY id)) FROM h WHERE id <= 300),
	(SELECT md5(string_agg(q::text, ',' ORDER BY id)) FROM q WHERE id <= 300), (SELECT count(*) FROM m), (SELECT count(*) FROM big), lo_get(4711)};
my $before = $c->sql(2, $rows);
my $members = 'SELECT (SELECT cluster FROM quantadb_status()), string_agg(name || role, \',\' ORDER BY name) FROM quantadb_nodes';
my $identity = $c->sql(2, $members);
$c->wait_replayed($_, 2, 600) for 1, 3;

sub inodes
{
	return join ' ', map { (stat($c->node($_)->{data} . '/' . $c->sql($_, q{SELECT pg_relation_filepath('h')})))[1] } $c->all;
}
my $inodes = inodes();

# Each client numbers its transactions, and ends when it sees a row in the table "finished".
$c->sql(2, 'CREATE TABLE finished (x int)');
QuantaCluster::append_file("$dir/script", <<'END');
\set n :n + 1
WITH a AS (INSERT INTO acked VALUES (:base + :client_id::int, :n)) INSERT INTO acked_q VALUES (:base + :client_id::int, :n);
SELECT count(*) AS finished FROM finished \gset
\if :finished > 0
\shell echo :base :client_id :n >> $QUANTADB_ACKED; exit 1
\endif
\sleep 20 ms
END
$c->await_routers;
my @load = map {
	my $said = '';
	local $ENV{QUANTADB_ACKED} = "$dir/counts";
	[   IPC::Run::start([ "$old/pgbench", qw(-n -c 2 -T 3000 -D n=0 -D), 'base=' . 10 * $_, '-M', (qw(simple extended prepared))[ $_ - 1 ],
				'-f', "$dir/script", $c->conninfo_routed($_) ], '<', \undef, '>&', \$said),
		\$said ]
} $c->all;
$c->wait_for(sub { $c->sql(2, 'SELECT count(DISTINCT client) FROM acked') == 6 }, 60, 'all clients write');

my @runs = map { begin_upgrade($c, $_) } $c->all;
for my $i ($c->all)
{
	my ($status, $said) = end_upgrade($runs[ $i - 1 ]);
	is($status, 0, "the program succeeds on n$i") or BAIL_OUT($said);
	note($said);
}
$c->wait_complete;
my $p = $c->await_primary;
is($c->sql($_, 'SHOW server_version_num') =~ s/....$//r, 18, "n$_ runs PostgreSQL 18") for $c->all;
is($c->sql($p, 'SELECT DISTINCT phase, target FROM quantadb_upgrade'), 'done|18', 'the view says so');
is($c->sql($p, $members), $identity, 'it is the same cluster');
is(inodes(), $inodes, 'each node has kept the files of its tables');
is(join(' ', glob("$dir/n?/quantadb/pgsql_tmp* $dir/n?/pg_wal/pgsql_tmp* $dir/n?/pg_tblspc/*/pgsql_tmp* $dir/n?/pg_tblspc/*/PG_1[5-7]*")),
	'', 'nothing of the old version is left');
my ($pause) = $c->sql($p, q{SELECT reason FROM quantadb_journal WHERE event = 'gate_open' ORDER BY time DESC LIMIT 1}) =~ /(\d+) ms/;

$c->sql($p, 'INSERT INTO finished VALUES (1)');
for my $client (@load)
{
	$client->[0]->finish;
	is(join("\n", grep { /error|abort|fatal/i && !/meta-command|could not launch shell|Run was aborted/ } split /\n/, ${ $client->[1] }), '', 'pgbench saw no error');
}
my $counts = join "\n", sort map { my ($base, $id, $n) = split; ($base + $id) . "|$n|$n|$n" } split /\n/, QuantaCluster::slurp("$dir/counts");
is($counts =~ tr/\n//, 5, 'all six clients kept their connections');
$c->sql($p, q{INSERT INTO h (v) VALUES ('new'); INSERT INTO q (v) VALUES ('new'); INSERT INTO u VALUES (1)});
pass('sequences continue, and the unlogged table is empty');
QuantaCluster::use_servers($new);
for my $i ($c->all)
{
	$c->wait_replayed($i, $p) if $i != $p;
	is($c->sql($i, "SELECT client, count(*), count(DISTINCT n), max(n) FROM $_ GROUP BY 1 ORDER BY 1"), $counts, "n$i has each row of $_ once")
	  for qw(acked acked_q);
	is($c->sql($i, $rows), $before, "n$i has the old data");
	is((QuantaCluster::psql($c->conninfo($i) . $other, 'SELECT count(*) FROM t'))[1], 1000, "n$i has the second database");
	is($c->sql($i, q{SELECT count(*) FROM (SELECT bt_index_check('h_pkey', true), bt_index_check('q_pkey')) i, verify_heapam('h', check_toast => true)}),
		0, "amcheck finds nothing on n$i");
}
like((upgrade($c, $p))[1], qr/already runs PostgreSQL 18/, 'the command can be repeated');

my $restored = $c->node(4);
QuantaCluster::run_long("$new/pg_basebackup", '-d', $c->conninfo($p), '-D', $restored->{data}, qw(-X none -c fast -N),
	map { ('-T', readlink($_) . "=$dir/space4") } glob($c->node($p)->{data} . '/pg_tblspc/*'));
$c->kill_all($p);
$c->wait_for(sub { my $q = $c->primary; $q && $c->write_ok($q) }, 60, 'a failover');
start_node($c, $p);
$c->wait_complete;
$p = $c->await_primary;
$c->sql($p, q{INSERT INTO q (v) VALUES ('after the failover')});
my $segment = $c->sql($p, 'SELECT pg_walfile_name(pg_switch_wal() - 1)');
$c->wait_for(sub { -e "$dir/archive/$segment" }, 60, 'the segment is archived');
is($c->sql($p, 'SELECT failed_count FROM pg_stat_archiver'), 0, 'the archive takes the WAL of the new version');
is(join(' ', grep { QuantaCluster::slurp($_) !~ /^\d/m } glob("$dir/archive/*.history")), '', 'but no history that an old backup would follow');

$c->{conf} = "restore_command = 'cp $dir/archive/%f %p'\n";
$c->write_settings(4);
QuantaCluster::append_file("$restored->{data}/recovery.signal", '');
start_node($c, 4);
$c->sql_becomes(4, q{SELECT count(*) FROM q WHERE v = 'after the failover'}, 1, 'a new backup is restored through the failover');
is($c->sql(4, $rows), $before, 'with the old data');
note("writes were unavailable for $pause ms");
done_testing();
