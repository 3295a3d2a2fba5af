# A damaged timeline history file is repaired from the node's checked copy or from the grants.
# It neither shortens a report nor reaches another node.
use strict;
use warnings;
use QuantaCluster;
use Test::More;

my $c = QuantaCluster->new(n => 3, conf => "autovacuum = off\n");
$c->create_first(1);
$c->init(1);
$c->sql(1, 'CREATE TABLE t (x int)');

sub timeline { return $c->sql($c->await_primary, 'SELECT timeline FROM quantadb_status()') }
sub path_of { my ($i, $timeline) = @_; return sprintf('%s/%08X.history', $c->wal_folder($i), $timeline) }
sub history { my @of = @_; return QuantaCluster::slurp(path_of(@of)) }
sub copy_of { my ($i) = @_; return $c->wal_folder($i) . '/../quantadb/history' }

my %damage = (
	'an earlier switch point' => sub { s{/(\w+)(\t.*\n)\z}{sprintf('/%X%s', hex($1) - 64, $2)}e },
	'a wrong ancestor' => sub { s{/(\w+)}{sprintf('/%X', hex($1) - 8)}e },
	'a syntax error' => sub { s{/}{?} },
	'a lost line' => sub { s{\n.*\n\z}{} },
	'a missing file' => sub { undef $_ });

# Returns the text that PostgreSQL wrote.
sub damage
{
	my ($i, $timeline, $how) = @_;
	my ($path, $good) = (path_of($i, $timeline), history($i, $timeline));
	local $_ = $good;
	$damage{$how}->();
	die "$how changes nothing" if ($_ // '') eq $good;
	QuantaCluster::append_file("$path.new", $_) if defined;
	(defined $_ ? rename("$path.new", $path) : unlink($path)) or die "$path: $!";
	return $good;
}

for (1, 2) { $c->stop(1); $c->start(1); $c->await_primary }
my $rows = 0;
for my $source ('copy', 'grants')
{
	for my $how ($source eq 'copy' ? ('a syntax error', 'a missing file') : sort keys %damage)
	{
		my $timeline = timeline();
		$c->sql(1, 'INSERT INTO t VALUES (1)');
		$c->stop(1);
		unlink copy_of(1) or die $! if $source eq 'grants';
		my $good = damage(1, $timeline, $how);
		$c->start(1);
		like(history(1, timeline()), qr/\A\Q$good\E\n$timeline\t.*\n\z/, "$how is repaired from the $source before a promotion");
		is($c->sql(1, 'SELECT count(*) FROM t'), ++$rows, 'no row is lost');
	}
}

my $timeline = timeline();
my $good = damage(1, $timeline, 'a wrong ancestor');
$c->join_fresh(2, 1);
is(history(2, $timeline), $good, 'a clone gets the right history');
$c->join_witness(3, 1);
$c->sql_becomes(1, 'SELECT can_lose FROM quantadb_status()', 1, 'a witness joins');

my $older = history(1, $timeline - 1);
for my $i ($c->all)
{
	damage($i, $timeline - 1, 'a missing file');
	damage($i, $timeline, 'a lost line');
}
for my $i ($c->all)
{
	$c->becomes(sub { history($i, $timeline - 1) . history($i, $timeline) }, $older . $good, "running node n$i repairs its files");
}

# Only the witness's report can save this commit.
$c->kill_all(2);
$c->sql(1, 'INSERT INTO t VALUES (1)');
$c->stop(3, 'immediate');
$c->kill_all(1);
unlink copy_of(3) or die $!;
damage(3, $timeline, 'an earlier switch point');
$c->start($_) for 2, 3;
is($c->sql($c->await_primary, 'SELECT count(*) FROM t'), ++$rows, 'a voter with a damaged history reports all its WAL');
is(history(3, $timeline), $good, 'and has repaired the file');
done_testing();
