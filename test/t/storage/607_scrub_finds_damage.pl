# The scrub finds damage that no query has met, including what PostgreSQL's own check accepts.
use strict;
use warnings;
use QuantaCluster;
use QuantaPages qw(page_cluster make_table settle file_of overwrite damage metric scrub count_logged
  stop_and_check);
use Test::More;

my $c = page_cluster();
$c->sql(1, "CREATE TABLESPACE other LOCATION ''");
make_table($c, @$_) for ['t'], [ 'far', 'TABLESPACE other' ];
$c->sql(1, $_) for 'CREATE INDEX ON far USING hash (k)', 'CREATE UNLOGGED TABLE unlogged AS SELECT 1';
settle($c);
my $contents = $c->fingerprint(3);

for my $i (1, 2)
{
	damage($c, $i, 'far', $i);
	overwrite(file_of($c, $i, 't'), 8192 * $i, "\0" x 8192);
	overwrite(file_of($c, $i, 't') . '_fsm', 100, 'damage');
	overwrite($c->node($i)->{data} . '/base/4/1255', 8192 * $i, 'damage' x 100);
	cmp_ok($c->sql($i, 'SELECT sum(v) FROM t'), '<', 2000, "a page of zeros hides rows on n$i");
}
scrub($c, 1, 2);
for my $i (1, 2)
{
	is(count_logged($c, $i, qr/damage repaired/), 4, "n$i repairs the four pages");
	is($c->fingerprint($i), $contents, 'and has all rows');
	cmp_ok(metric($c, $i, $_), '>', 2000, "the metric $_") for qw(scrubbed_pages_total last_scrub_timestamp_seconds);
}

sub set_rate
{
	my ($rate) = @_;
	$c->sql(2, $_) for "ALTER SYSTEM SET quantadb.scrub_rate = '$rate'", 'SELECT pg_reload_conf()';
	return $c->wait_for(sub { $c->sql(2, 'SHOW quantadb.scrub_rate') eq $rate }, 30, 'the new rate');
}

my $whole = metric($c, 2, 'scrubbed_pages_total');
set_rate('0');
like(($c->ask(2, 'SELECT quantadb_scrub()'))[2], qr/scrubbing is disabled/, 'a rate of 0 disables the scrub');
set_rate('800kB');
my $began = time;
$c->sql(2, 'SELECT quantadb_scrub()');
$c->wait_for(sub { metric($c, 2, 'scrubbed_pages_total') > $whole + 100 }, 60, 'a part of a pass');
cmp_ok(metric($c, 2, 'scrubbed_pages_total') - $whole, '<=', 32 + 100 * (time + 1 - $began), 'the rate is limited');
is(stop_and_check($c, 2), 0, 'pg_checksums accepts the files');
$c->start(2);
$c->wait_complete;
set_rate('1GB');
$c->becomes(sub { count_logged($c, 2, qr/finished a scrub of all pages/) }, 2, 'the pass ends after a restart');
cmp_ok(metric($c, 2, 'scrubbed_pages_total'), '<', $whole - 90, 'without starting over');

truncate(file_of($c, 3, 't'), 2 * 8192) or die "truncate: $!";
$c->sql(3, 'SELECT quantadb_scrub()');
$c->becomes(sub { $c->log_of(3) }, qr/block 2 of .* missing or too short/, 'a truncated file is found');
$c->becomes(sub { $c->fingerprint(3) }, $contents, 'and the member is cloned');

done_testing();
