# Tables are vacuumed although every wake is short, and the router member's certificate is renewed during a sleep.
use strict;
use warnings;
use QuantaSleep;
use Test::More;

my $c = QuantaSleep->new_cluster(n => 1, conf => "autovacuum = on\nautovacuum_naptime = 10s");
my $r = $c->{router};
my $session = $c->session;
$c->configure_sleep(sleep_after => '1s');
$c->await_sleep;
$session->sql('CREATE TABLE t AS SELECT generate_series(1, 1000) AS x');

# Ten of these wakes add up to autovacuum_naptime.
my $vacuums = 0;
for (my $wakes = 0; $wakes < 25 && !$vacuums; $wakes++)
{
	$c->await_sleep;
	$vacuums = $session->sql(q{UPDATE t SET x = x + 1; SELECT autovacuum_count FROM pg_stat_user_tables WHERE relname = 't'});
}
cmp_ok($vacuums, '>', 0, 'autovacuum has run');

$c->configure_sleep(sleep_after => '1h', certificate_lifetime => '30s');
$c->configure_file(1, "autovacuum = off\nquantadb.certificate_lifetime = 30s");
$session->sql('SELECT pg_reload_conf()');
$c->wait_for(sub { $session->sql('SHOW quantadb.certificate_lifetime') eq '30s' }, 60, 'the reload');
my $rotation = $session->sql('SELECT max(number) FROM quantadb_journal');
$session->sql('SELECT quantadb_rotate_certificates()');
$c->becomes(sub { $session->sql("SELECT count(*) >= 2 FROM quantadb_journal WHERE number > $rotation AND event = 'certificate' AND node = 'n$r'") },
	't', 'the router member has a certificate for 30 seconds');
$c->configure_sleep(sleep_after => '1s');
$c->await_sleep;
$c->stop($r);
my $file = $c->node($r)->{data} . '/quantadb_witness/pg_replslot/quantadb/pgsql_tmp_keys/node.pem';
my $certificate = QuantaCluster::slurp($file);
$c->configure_file($r, "quantadb.sleep_after = '1h'");
$c->start($r);
$c->wait_for(sub { $c->log_of($r) =~ /because the certificate of the router member had to be renewed/ }, 120, 'a wake');
$c->becomes(sub { QuantaCluster::slurp($file) eq $certificate ? 'old' : 'new' }, 'new', 'the cluster is woken, and renews it');
done_testing();
