# In whatever order the members are shut down, the archive has every commit afterwards.  It never gets WAL
# that no quorum has, and the primary warns if commits stay unarchived.
use strict;
use warnings;
use QuantaCluster;
use Test::More;

my $c = QuantaCluster->new(n => 4);
$c->{n} = 3;
my ($archive, $base, $script) = map { "$c->{dir}/$_" } qw(archive base archive.sh);
sub as_owner { my (@command) = @_; return QuantaCluster::run_ok(@{ $c->node(1)->{enter} }, @command) }
as_owner('mkdir', $archive);
QuantaCluster::append_file($script, <<"END");
test -e $archive/broken && exit 1
test -e $archive/\$2 && exec cmp \$1 $archive/\$2
cp \$1 $archive/.\$\$ && mv $archive/.\$\$ $archive/\$2
END
chmod 0644, $script;
$c->{conf} = "archive_mode = on\narchive_command = 'sh $script %p %f'\n";
$c->create_first(1, initdb => ['--wal-segsize=1']);
$c->init(1);

# After quantadb_init(), PostgreSQL takes up to ten seconds to start the archiver again.
$c->stop(1);
$c->start(1);
$c->await_primary;
$c->wait_for(sub { scalar(() = glob "$archive/*.history") }, 60, 'the archiver works');
my $early_warnings = warnings();
my $first = $c->sql(1, 'CREATE TABLE t (x int); SELECT pg_walfile_name(pg_current_wal_insert_lsn())');
$c->stop(1);
ok(-e "$archive/$first", 'the only voter archives its last segment');
$c->start(1);
$c->await_primary;
$c->join_copy($_) for 2, 3;
$c->wait_complete;
as_owner("$ENV{PG_BINDIR}/pg_basebackup", '-h', '127.0.0.1', '-p', $c->node(1)->{sql}, qw(-U postgres -X none -c fast -N --no-manifest -D), $base);

# Recovers a copy of the base backup to the end of the archive, and returns its rows.
sub restored
{
	my $data = $c->node(4)->{data};
	as_owner('rm', '-rf', $data);
	as_owner('cp', '-a', $base, $data);
	QuantaCluster::append_file("$data/recovery.signal", '');
	$c->write_settings(4);
	QuantaCluster::append_file("$data/node.conf", "archive_mode = off\nrestore_command = 'cp $archive/%f %p'\n");
	$c->start(4);
	$c->wait_for(sub { $c->sql(4, 'SELECT pg_is_in_recovery()') eq 'f' }, 60, 'recovery ends');
	my $rows = $c->sql(4, q{SELECT string_agg(x::text, ' ' ORDER BY x) FROM t});
	$c->stop(4, 'immediate');
	return $rows;
}

# Commits a row in a new segment, and returns the primary and the name of that segment.
sub insert
{
	my ($x) = @_;
	$c->wait_complete(120);
	my $p = $c->await_primary;
	$c->sql($p, 'SELECT pg_switch_wal()');
	$c->sql($p, "INSERT INTO t VALUES ($x)");
	$c->wait_replayed($_, $p) for $c->all_but($p);
	return ($p, $c->sql($p, 'SELECT pg_walfile_name(pg_current_wal_flush_lsn())'));
}

sub warnings
{
	return join ' ', map { QuantaCluster::slurp($c->node($_)->{log}) =~ /WARNING: .* may not be archived\n.*DETAIL: +(.*)/g } $c->all;
}

insert(1);
my $inserted = "SELECT n_tup_ins FROM pg_stat_user_tables WHERE relname = 't'";
$c->sql_becomes(1, $inserted, '1', 'the row is counted');
$c->stop($_) for 2, 3;
$c->sql_becomes(1, "SELECT count(*) FROM quantadb_nodes WHERE state = 'unknown'", '2', 'the primary is alone');
$c->stop(1);
is(restored(), '1', 'the replicas stop first');

# With only one other voter, the shutdown checkpoint is not discarded.
$c->start($_) for 1, 2;
$c->await_primary;
is($c->sql(1, $inserted), '1', 'the last primary keeps its statistics');
$c->start(3);

my ($p, $segment) = insert(2);
kill 'INT', map { $c->postmaster($_) } $c->all;
$c->wait_for(sub { !grep { $c->postmaster($_) } $c->all }, 120, 'all members stop');
is(restored(), '1 2', 'all members stop at once');

# A replica that has not received the zeros after a switch archives the same bytes all the same.
for my $i ($c->all_but($p))
{
	open(my $file, '+<', $c->node($i)->{data} . "/pg_wal/$segment") or die "$segment: $!";
	seek($file, -8, 2);
	print {$file} 'recycled';
	close($file);
	$c->start($i);
}
$c->await_primary;
$c->start($p);
($p) = insert(3);
$c->stop($p);
my $next = $c->await_primary;
$c->wait_for(sub { $c->sql($next, "SELECT count(*) FROM pg_stat_activity WHERE backend_type = 'archiver'") && $c->write_ok($next) }, 60, 'the election is over');
$c->wait_replayed($_, $next) for grep { $_ != $p } $c->all_but($next);
$c->stop($_) for $c->all_but($p);
is(restored(), '1 2 3', 'another primary continues the archive, and stops first');
is(warnings(), $early_warnings, 'no primary has warned');

$c->start($_) for $c->all;
($p, $segment) = insert(4);
$c->kill_all($_) for $c->all_but($p);
$c->sql($p, 'SELECT pg_switch_wal()');
$c->stop($p);
ok(!-e "$archive/$segment", 'a segment whose end no quorum has is not archived');
like(warnings(), qr/has not received the end/, 'and the primary warns');

$c->start($_) for $c->all;
($p) = insert(5);
as_owner('touch', "$archive/broken");
my ($dead) = $c->all_but($p);
$c->kill_all($dead);
$c->stop($p);
like(warnings(), qr/The archiver has failed/, 'a primary without a successor stops and warns if archiving fails');
done_testing();
