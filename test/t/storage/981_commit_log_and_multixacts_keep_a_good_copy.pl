# A member that has lost a file of pg_xact is cloned.  Verify and rewinds compare multixacts.  A rewind keeps what the
# primary lacks, unless WAL explains that.
use strict;
use warnings;
use File::Copy qw(copy);
use File::Find qw(find);
use QuantaResync;
use QuantaVerify qw(await_members verify outcome findings);
use Test::More;

my $c = QuantaResync->new(n => 3, conf => "autovacuum = off\nquantadb.scrub_rate = 0\n",
	conf_of => sub { $_[0] == 3 ? "quantadb.priority = 1\n" : '' });

# No member ever has the file 0001, and 0002 is nearly full.
$c->create_first(1, initdb => ['--wal-segsize=1']);
$c->stop(1);
QuantaCluster::run_ok("$ENV{PG_BINDIR}/pg_resetwal", '-x', 3 * 1048576 - 500, '-D', $c->node(1)->{data});
QuantaCluster::append_file($c->file(1, 'pg_xact/0002'), "\0" x (32 * 8192));
$c->start(1);
$c->init(1);
$c->join_copy($_) for 2, 3;
await_members($c);
my $xid = $c->sql(1, 'SELECT pg_current_xact_id()');
$c->sql(1, $_) for 'CREATE TABLE t AS SELECT generate_series(1, 1000) x', q{
	DO $$ BEGIN FOR i IN 1..1000 LOOP
		SET LOCAL synchronous_commit = off;
		PERFORM FROM t WHERE ctid = format('(%s,%s)', i % 4, i / 4 % 226 + 1)::tid FOR SHARE;
		BEGIN
			UPDATE t SET x = -x WHERE ctid = format('(%s,%s)', i % 4, i / 4 % 226 + 1)::tid;
		EXCEPTION WHEN division_by_zero THEN NULL;
		END;
		COMMIT;
	END LOOP; END $$}, 'VACUUM FREEZE',
  map { "CREATE TABLE $_ AS SELECT generate_series(1, 1000) x" } qw(long grown dropped emptied);
$c->{path}{$_} = $c->sql(1, "SELECT pg_relation_filepath('$_')") for qw(t long);
my $members = 'pg_multixact/members/' . (QuantaCluster::server_version() >= 19 ? '0' x 15 : '0000');
my $old = 'pg_xact/0002';
$c->checkpoint(1);

sub contents { my ($i, $name) = @_; return QuantaCluster::slurp($c->file($i, $name)) }

$c->stop(3);
$c->start(3);
await_members($c);
unlike($c->log_of(3), qr/damage found/, 'a gap that the member has always had is no damage');
unlink $c->file(3, $old) or die "unlink: $!";
like(join(' ', $c->sql_try(3, "SELECT pg_xact_status('$xid')")), qr/open file "$old"/, 'a query misses a file');
$c->becomes(sub { $c->log_of(3) }, qr/file "$old" is missing.*Clone is complete.*Stream connected/s, 'which is cloned');
await_members($c);
$c->checkpoint(1);
for my $case ([ $old, 'is missing or too short' ], [ $members, 'is too short.*recovery is halted' ])
{
	my ($name, $finding) = @$case;
	$c->stop(3);
	$c->forget_log(3);
	truncate($c->file(3, $name), 8192) or die "truncate: $!";
	$c->pg_ctl(3, '-W', '-l', $c->node(3)->{log}, 'start') or die 'could not start n3';
	$c->becomes(sub { $c->log_of(3) }, qr/file "$name" $finding.*Clone is complete.*Stream connected/s,
		"a start finds that $name is short");
	await_members($c);
	$c->checkpoint(1);
}

my $good = $c->overwrite(3, $members, 0, "\0" x 4096);
is(findings(verify($c, 1)), 'n3 differs pg_multixact/members 0-0', 'verify finds lost multixacts');
$c->overwrite(3, $members, 0, $good);
is(outcome(verify($c, 1)), '0 equal equal equal', 'and accepts intact ones');

# n1 gets a file and pages that n2 lacks.  Had n2 lost them, it could notice that before the rewind.
my $commits = contents(1, $old);
is($c->diverge(1, 'INSERT INTO grown SELECT generate_series(1, 2000); CREATE TABLE unsent AS TABLE long', 'CHECKPOINT'),
	2, 'n2 takes over');
$c->sql(2, $_) for 'DROP TABLE dropped', 'DELETE FROM emptied', 'VACUUM emptied';
copy($c->file(1, 't'), $c->file(1, 'base/5/99999')) or die "copy: $!";
QuantaCluster::append_file($c->file(1, 'long'), substr(contents(1, 't'), 0, 8192));
my $long = contents(1, 'long');
rename($c->file(2, $old), "$c->{dir}/commits") or die "rename: $!";
$c->forget_log(1);
$c->start(1);
$c->await_log(1, qr/Rewind is staged.*Stream connected/s);
rename("$c->{dir}/commits", $c->file(2, $old)) or die "rename: $!";
ok(-e $c->file(1, $old) && contents(1, $old) eq $commits, 'a rewind leaves a file of pg_xact that the primary lacks');
my %kept;
find(sub { $kept{ $File::Find::name =~ s{.*/rewind-[^/]+/}{}r } = QuantaCluster::slurp($_) if -f },
	$c->file(1, 'quantadb/damaged'));
is_deeply([ sort keys %kept ], [ $c->{path}{long}, 'base/5/99999' ], 'it keeps the files that WAL does not explain');
ok(($kept{ $c->{path}{long} } // '') eq $long, 'as they were');
$c->sql_becomes(2, q{SELECT count(*) FROM quantadb_journal WHERE reason LIKE '%kept 2 files%'}, 1, 'and says so');

await_members($c);
$c->promote(1);
await_members($c);
$c->checkpoint(1);
is($c->diverge(1, 'DELETE FROM grown', 'CHECKPOINT'), 2, 'n2 takes over again');
$c->overwrite(2, $members, 0, "\0" x 4096);
$c->forget_log(1);
$c->start(1);
$c->becomes(sub { $c->log_of(1) }, qr/Rewind failed: file "$members" is damaged.*Clone is complete.*Stream connected/s,
	"a rewind does not take the primary's damaged multixacts");
ok(substr(contents(1, $members), 0, 4096) eq $good, 'and the clone has the intact ones');
done_testing();
