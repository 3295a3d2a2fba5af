# With two data nodes and a witness, a standby whose relation map is damaged can be elected.  The former primary has
# the only intact copy, which its rewind must keep.
use strict;
use warnings;
use QuantaWalDamage;
use Test::More;

my $c = QuantaWalDamage->new_cluster(n => 3, witnesses => 1);
my $rows = $c->sql(1, 'SELECT count(*) FROM t');

for my $way ('missing', 'short')
{
	$c->wait_complete(120);
	my $p = $c->await_primary;
	my $standby = 3 - $p;
	my $map = $c->node($standby)->{data} . '/base/5/pg_filenode.map';
	$c->sql($p, "INSERT INTO t VALUES ('$way')");
	$c->stop($standby);
	$c->stop_streamer($p);
	$c->sql($p, 'CHECKPOINT');
	$c->kill_all($p);
	($way eq 'missing' ? unlink $map : truncate($map, 100)) or die "$map: $!";

	my @offsets = map { length $c->log_of($_) } $p, $standby;
	$c->start($standby);
	$c->wait_for(sub { substr($c->log_of($standby), $offsets[1]) =~ /is accepting writes/ }, 60, "n$standby is elected");
	like(($c->sql_try($standby, 'SELECT 1'))[2], qr/pg_filenode\.map/, "$way: logins fail on the new primary");
	$c->start($p);
	$c->becomes(sub { substr($c->log_of($p), $offsets[0]) }, qr/Rewind keeps file "base\/5\/pg_filenode\.map"/, 'the rewind keeps the map');
	$rows++;
	for my $i ($p, $standby)
	{
		$c->wait_for(sub { ($c->sql_try($i, 'SELECT 1'))[0] == 0 }, 120, "logins work on n$i");
		$c->becomes(sub { ($c->sql_try($i, 'SELECT count(*) FROM t'))[1] }, $rows, "n$i has all rows");
	}
}
done_testing();
