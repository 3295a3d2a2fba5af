# Deleted keys are purged in the background, held changes have a limit, and region numbers can be used again.
use strict;
use warnings;
use QuantaPeers;
use Test::More;

QuantaPeers::skip_unless_supported();
my $p = QuantaPeers->new(regions => [qw(eu us ap)],
	conf => "quantadb.compare_interval = 2s\nquantadb.compare_rate = 0\nquantadb.max_held_size = 20kB\n");
$p->sql_all('CREATE EXTENSION quantadb_multimaster; CREATE TABLE t (k serial PRIMARY KEY, v int)');
$p->add_peers(qw(eu us));
my $share = "SELECT quantadb_share('t', 'latest')";
$p->sql($_, $share) for qw(eu us);

# ---- deleted keys ----

my $deleted = "SELECT count(*) FROM quantadb_mm.versions WHERE NOT live AND key <> ''";
$p->sql('us', 'INSERT INTO t (v) SELECT generate_series(1, 9)');
$p->sql('us', 'DELETE FROM t WHERE v <= 5');
$p->converge;
is($p->sql('eu', 'SELECT quantadb_mm.purge_due(86400)'), 0, 'recent deletes are kept');
$p->sql('eu', $_) for 'ALTER SYSTEM SET quantadb.keep_deleted_keys = 1', 'SELECT pg_reload_conf()';
$p->sql_becomes('eu', $deleted, 0, 'older ones are purged in the background');
is($p->sql('us', 'DELETE FROM quantadb_mm.purge_state;' . ' SELECT quantadb_mm.purge_due(0, 3);' x 3), "3\n2\n0",
	'each step continues where the last one ended');

# ---- held changes ----

$p->sql('us', 'ALTER TABLE t ADD CONSTRAINT positive CHECK (v > 0)');
$p->sql('eu', "INSERT INTO t (v) VALUES (0);\n" . "INSERT INTO t (v) SELECT generate_series(1, 20);\n" x 20);
$p->sql_becomes('us', 'SELECT state, why_not FROM quantadb_peers', qr/^holding\|.*max_held_size/, 'a hold fills up');
$p->sql_becomes('us', 'SELECT apply_error_count > 0 FROM pg_stat_subscription_stats', 't', 'the apply worker stops');
cmp_ok($p->sql('us', 'SELECT held_changes FROM quantadb_peers'), '<=', 121, 'and holds no more');
$p->sql('us', 'ALTER TABLE t DROP CONSTRAINT positive');
$p->converge;
is($p->sql($_, 'SELECT count(*), sum(v) FROM t'), '405|4230', "$_ has all changes in the end") for qw(eu us);

# ---- region numbers ----

my $number = 'SELECT region_number FROM quantadb_sequences';
my $old = $p->sql('us', $number);
$p->refused('eu', "SELECT quantadb_free_region_number('$_')", qr/55006/, "the number of $_ is in use") for qw(eu us);
$p->refused('eu', "SELECT quantadb_free_region_number('moon')", qr/42704.*eu, us/s, 'an unknown region has none');
$p->sql('us', "SELECT quantadb_remove_peer('eu')");
$p->sql('eu', "SELECT quantadb_remove_peer('us');
	INSERT INTO quantadb_mm.numbers SELECT n, 'gone ' || n FROM generate_series(0, 15) n ON CONFLICT DO NOTHING");
$p->sql('eu', "SELECT quantadb_free_region_number('us')");
$p->add_peers(qw(ap eu));
$p->sql('ap', $share);
is($p->sql('ap', $number), $old, 'a seventeenth region gets the freed number');
$p->sql('ap', 'INSERT INTO t (v) SELECT generate_series(1, 20)');
$p->converge;
is($p->sql('eu', 'SELECT count(*), (SELECT count(*) FROM quantadb_conflicts) FROM t'), '425|0',
	'and continues beyond the rows of its predecessor');
done_testing();
