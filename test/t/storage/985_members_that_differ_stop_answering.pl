# The members compare themselves, and one that differs stops answering.  The evidence decides which one that is, every
# copy of the page is saved, and an operator can inspect the member and lift its mark.
use strict;
use warnings;
use QuantaCluster;
use QuantaPages qw(metric);
use QuantaVerify qw(await_members verify outcome findings write_out file_of read_at write_at is_avoided);
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3, conf => "autovacuum = off\nquantadb.scrub_rate = 1GB\n");
await_members($c);
$c->sql(1, 'CREATE TABLE t AS SELECT generate_series(1, 2) id, 100 balance');
$c->sql(1, 'CREATE TABLE v AS SELECT generate_series(1, 2) id');
$c->sql(1, 'VACUUM FREEZE v');
$c->sql(1, q{SELECT lo_from_bytea(985, 'a'); CREATE TABLE owned (); ALTER EXTENSION plpgsql ADD TABLE owned});
write_out($c, 1);
my %file = map { $_ => file_of($c, $_, 't') } $c->all;
my $map = file_of($c, 3, 'v') . '_vm';
my ($old, $old_map) = map { read_at($_, 0, 8192) } $file{1}, $map;
my $xid = $c->sql(1, 'UPDATE t SET balance = 0 WHERE id = 1 RETURNING xmin');
$c->sql(1, 'DELETE FROM v WHERE id = 1');
write_out($c, 1);
my ($new, $new_map) = map { read_at($_, 0, 8192) } $file{1}, $map;

sub mark_file { my ($i) = @_; return $c->node($i)->{data} . '/quantadb/differs' }
sub answer { my ($i, $query) = @_; my ($code, $out, $err) = $c->sql_try($i, $query); return $code ? $err : $out }

sub lift_marks
{
	my (@nodes) = @_;
	for my $i (@nodes)
	{
		unlink mark_file($i) or die "n$i has no mark: $!";
		$c->sql_becomes($i, is_avoided($i), 'f', "n$i loses its mark with the file");
	}
	return;
}

sub has_saved
{
	my ($i, $page) = @_;
	return grep { QuantaCluster::slurp($_) eq $page } glob($c->node($i)->{data} . '/quantadb/damaged/disputed/*');
}

write_at($file{2}, 0, $old);
write_at($map, 0, $old_map);
$c->sql(1, 'SELECT quantadb_scrub()');
$c->wait_for(sub { metric($c, 1, 'last_comparison_timestamp_seconds') > 0 }, 120, 'a comparison follows the scrub');
is(join(' ', grep { -e mark_file($_) } $c->all), '2 3', 'it finds a lost write, and a wrong bit in a visibility map');
like(answer(2, $_), qr/while it is marked/, "n2 refuses $_")
  for 'TABLE t', 'COPY t TO STDOUT', 'TABLE owned', 'SELECT lo_get(985)', 'TABLE pg_largeobject';
is(($c->http(2, $_))[0], 503, "and fails $_") for '/replica', '/readiness';
is(answer(2, 'SET quantadb.read_if_marked = on; SELECT count(*) FROM t'), 2, 'a superuser can inspect it');
ok(has_saved(2, $old), 'its page is saved');
write_at($file{2}, 0, $new);
write_at($map, 0, $new_map);

QuantaCluster::append_file(mark_file(1), '');
$c->sql_becomes(1, is_avoided(1), 't', 'an operator marks the last member');
like(answer(1, 'TABLE t'), qr/while it is marked/, 'which refuses queries although no other can take over');
lift_marks(1, 2, 3);
is(answer(1, 'INSERT INTO v VALUES (3) RETURNING id'), 3, 'until its mark is removed');
is(answer(2, 'SELECT count(*) FROM t'), 2, 'n2 answers again');

write_at($file{$_}, 0, $old) for 2, 3;
is(outcome(verify($c, 1)), '2 undecided undecided* undecided*', 'standbys that are wrong together are marked');
write_at($file{$_}, 0, $new) for 2, 3;
is(outcome(verify($c, 1)), '0 equal equal equal', 'until they are equal');

write_at($file{1}, 0, $old);
$c->sql(1, 'SELECT quantadb_pause()');
is(outcome(verify($c, 1)), '2 differs* equal equal', 'an older LSN shows that the primary has lost a write');
like(answer(1, $_), qr/while it is marked/, "it refuses $_")
  for 'TABLE t', 'UPDATE t SET id = 3', 'VACUUM t', q{BEGIN; SELECT lo_put(985, 0, 'b'); ROLLBACK};
is(($c->http(1, '/primary'))[0], 503, 'and fails its health check');
ok(has_saved(1, $old) && has_saved(2, $new) && has_saved(3, $new), 'all copies are saved');
$c->sql(1, 'SELECT quantadb_resume()');
$c->wait_for(sub { ($c->primary || 1) > 1 }, 60, 'n1 hands over');
my $primary = $c->await_primary;
is($c->sql($primary, 'SELECT min(balance) FROM t'), 0, 'the new primary has the write');

# Nothing but the start of a member makes the primary look.
my ($other) = grep { $_ != $primary } 2, 3;
await_members($c);
write_out($c, $primary);
$c->stop($other);
my $statuses = $c->node($other)->{data} . '/pg_xact/0000';
write_at($statuses, $xid >> 2, read_at($statuses, $xid >> 2, 1) ^ chr(3 << 2 * ($xid % 4)));
$c->start($other);
$c->wait_for(sub { -e mark_file($other) }, 120, "n$other is marked");
like(QuantaCluster::slurp(mark_file($other)), qr/pg_xact/, 'a wrong commit status is found after a start');
done_testing();
