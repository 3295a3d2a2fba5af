# A repair that cannot connect to its sources says why.  Another program has taken the standbys' replication ports.
use strict;
use warnings;
use IO::Socket::INET;
use QuantaCluster;
use QuantaPages qw(page_cluster make_table settle damage);
use Test::More;

my $c = page_cluster();
make_table($c, 't');
settle($c);
my @taken;
for my $i (2, 3)
{
	$c->stop($i);
	push @taken, IO::Socket::INET->new(LocalAddr => '127.0.0.1', LocalPort => $c->node($i)->{replication},
		Listen => 100, ReuseAddr => 1) // die "could not listen: $!";
	$c->start($i);
	$c->sql_becomes(1, q{SELECT count(*) FROM quantadb_nodes WHERE state = 'replica'}, 2, "n$i streams");
	settle($c);
}
my $from = length $c->log_of(1);
damage($c, 1, 't', 2);
$c->sql_try(1, 'SELECT sum(v) FROM t');
$c->becomes(sub { substr($c->log_of(1), $from) }, qr/could not ask .* at its replication port: timed out/,
	'the log names the cause');
done_testing();
