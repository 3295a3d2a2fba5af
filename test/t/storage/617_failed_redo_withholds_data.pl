# A standby on which redo has once failed gives its data neither to clients nor to members until it has been cloned.
# It is not elected either.
use strict;
use warnings;
use QuantaCluster;
use QuantaPages qw(page_cluster make_table settle damage);
use Test::More;

my $c = page_cluster();
make_table($c, 't');
settle($c);

sub mark_of { my ($i) = @_; return $c->node($i)->{data} . '/quantadb/redo_failed' }

# Without n3, commits need n2, so it is not cloned.  Neither is it elected.
$c->stop($_) for 3, 2;
QuantaCluster::append_file(mark_of(2), '');
$c->start(2);
$c->wait_for(sub { $c->state(2) eq 'replica' && $c->write_ok(1) }, 60, 'n2 streams');
like(($c->sql_try(2, $_))[2], qr/55000.*until it has been cloned/, "n2 refuses $_") for 'TABLE t', 'COPY t TO STDOUT';
like(join(' ', $c->http(2, '/replica')), qr/^503 .*could not be applied/s, 'and tells load balancers');
$c->await_routers(2);
$c->becomes(sub { (QuantaCluster::psql($c->conninfo_routed(2) . " options='-c quantadb.route=replica'",
	'SELECT sum(v), pg_is_in_recovery() FROM t'))[1] }, '2000|f', 'the router reads from the primary instead');

damage($c, 1, 't', 1);
$c->sql_try(1, 'SELECT sum(v) FROM t');
$c->becomes(sub { $c->log_of(1) }, qr/could not repair block 1 /, 'n2 supplies no page');
unlike($c->log_of(1), qr/repaired.*block 1 /, 'so the page stays damaged');
$c->start(3);
$c->sql_becomes($_, 'SELECT sum(v) FROM t', 2000, "with a sound member, n$_ gets the data") for 1, 2;
ok(!-e mark_of(2), 'n2 was cloned');
$c->wait_complete;

my $primary = $c->await_primary;
my ($sound, $other) = $c->all_but($primary);
$c->stop($_) for $sound, $other, $primary;
QuantaCluster::append_file(mark_of($_), '') for $primary, $other;
$c->start($_) for $primary, $other;
$c->becomes(sub { $c->log_of($primary) . $c->log_of($other) }, qr/no node can become the primary.*could not be applied/,
	'without a sound member, the cluster waits');
$c->start($sound);
$c->becomes(sub { scalar grep { -e mark_of($_) } $c->all }, 0, 'both are cloned when one returns');
$c->wait_complete;
$c->sql_becomes($_, 'SELECT sum(v) FROM t', 2000, "n$_ serves reads") for $c->all;
done_testing();
