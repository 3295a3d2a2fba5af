# A clone from the primary does not copy damage that no checksum covers, if a standby has the data.
use strict;
use warnings;
use QuantaResync;
use Test::More;

# n3 prefers the primary, which is in its region.
my $c = QuantaResync->with_tables({ conf_of => sub { 'quantadb.region = ' . ($_[0] == 2 ? 'far' : 'near') . "\n" } }, 't');
$c->{path}{shared} = $c->sql(1, q{SELECT pg_relation_filepath('pg_shdescription')});
my $map = 'base/1/pg_filenode.map';
my $xid = $c->settled_commit(1);
$c->sql(1, 'CREATE TABLE locked AS SELECT 1 x');
$c->sql(1, 'BEGIN; SELECT FROM locked FOR SHARE; SAVEPOINT s; DELETE FROM locked; COMMIT');
my $members = 'pg_multixact/members/' . (QuantaCluster::server_version() >= 19 ? '0' x 15 : '0000');
$c->checkpoint(1);

# The primary must not find its damage first.  A slow scrub keeps the worker that would from exiting.
$c->sql(1, $_) for q{ALTER SYSTEM SET quantadb.scrub_rate = '8kB'}, 'SELECT pg_reload_conf()';
$c->sql_becomes(1, 'SHOW quantadb.scrub_rate', '8kB', 'the scrub is slow');
$c->sql(1, 'SELECT quantadb_scrub()');
my $worker;
$c->wait_for(sub {
		($worker) = grep { QuantaCluster::slurp("/proc/$_/cmdline") =~ /quantadb pages/ } QuantaCluster::children_of($c->postmaster(1));
		return $worker && kill('STOP', $worker);
	}, 30, 'the worker is stopped');

sub contents { my ($i, $name) = @_; return QuantaCluster::slurp($c->file($i, $name)) }

sub replace
{
	my ($i, $name, $bytes) = @_;
	open(my $file, '>', $c->file($i, $name)) or die "$name: $!";
	print $file $bytes;
	return close $file;
}

# "damage" changes the primary's file, and starts the clone.
sub is_not_copied
{
	my ($what, $name, $message, $damage) = @_;
	my $good = contents(1, $name);
	$damage->($c->file(1, $name));
	$c->await_log(3, qr/Clone is complete/);
	replace(1, $name, $good);
	like($c->returns_intact(3, $what), $message, "$what: the log names the source");
	# The rows of t have been compared.  Its bytes can differ between members, and the last page of pg_xact changes.
	my $settled = $name =~ /^pg_xact/ ? 8192 : length($good) + 1;
	return $name eq 't'
	  || ok(-e $c->file(3, $name) && substr(contents(3, $name), 0, $settled) eq substr($good, 0, $settled),
		"$what: n3 has the intact file");
}

is_not_copied('a zeroed page', 't', qr/Cloning [^\n]* from node "n1"/,
	sub { $c->overwrite(1, 't', 8192, "\0" x 8192); $c->reclone(3) });
is_not_copied('a short file', 't', qr/is damaged on node "n1": block 10 is missing/,
	sub { truncate($_[0], 10 * 8192) or die "truncate: $!"; $c->reclone(3) });
is_not_copied('a file that the clone lacks too', 't', qr/is damaged on node "n1": block 0 is missing/,
	sub { unlink($_[0], $c->file(3, 't')) == 2 or die "unlink: $!"; $c->reclone(3) });

# Shared catalogs are copied last.
is_not_copied('a file that is cut after it was listed', 'shared', qr/is damaged on node "n1": block 0 is missing/, sub {
		my ($path) = @_;
		$c->limit_clones(256, 3);
		$c->reclone(3);
		$c->wait_for(sub { $c->sql(1, q{SELECT resync_done FROM quantadb_nodes WHERE name = 'n3'}) }, 60, 'n3 is copying');
		truncate($path, 0) or die "truncate: $!";
		$c->limit_clones(0, 3);
	});
is_not_copied('a damaged relation map', $map, qr/file "$map" is damaged on node "n1"/,
	sub { $c->overwrite(1, $map, 12, '?'); $c->reclone(3) });
is_not_copied('a missing relation map', $map, qr/file "$map" is damaged on node "n1"/,
	sub { unlink $_[0] or die "unlink: $!"; $c->reclone(3) });
$c->checkpoint(1);
is_not_copied('a lost commit', 'pg_xact/0000', qr/the status of transaction $xid is damaged on node "n1"\n/,
	sub { $c->flip_commit(1, $xid); $c->reclone(3) });

$c->checkpoint(1);
is_not_copied('lost multixacts', $members, qr/file "$members" is damaged on node "n1"\n/,
	sub { $c->overwrite(1, $members, 0, "\0" x 4096); $c->reclone(3) });

$c->checkpoint(1);
$c->flip_commit(1, $xid);
$c->overwrite(3, 'pg_xact/0000', 0, "\0" x 8192);
$c->reclone(3);
like($c->clone_fails(3), qr/transaction $xid is damaged on node "n1" or on node "n2"/,
	'without a third opinion, neither member is used');
kill 'CONT', $worker;
done_testing();
