# The cluster recovers after the clocks of one or all servers were wrong for a while, and a server whose clock
# is wrong can join.
use strict;
use warnings;
use QuantaCluster;
use Test::More;

my $c = QuantaCluster->new(n => 3);
my $library = "$c->{dir}/wrong_clock.so";
QuantaCluster::run_ok('cc', '-shared', '-fPIC', '-O1', '-o', $library, 'test/lib/c/wrong_clock.c');
chmod 0755, $library;

# After its next start, the node's clock is this many days ahead.
sub set_clock
{
	my ($i, $days) = @_;
	$c->node($i)->{env} = [ "LD_PRELOAD=$library", 'QDB_CLOCK_AHEAD=' . int($days * 86400) ];
}

# By the clock of n3, all certificates have expired.
$c->create_first(1);
$c->init(1);
set_clock(2, -3);
set_clock(3, 400);
$c->join_copy($_) for 2, 3;
$c->wait_complete;
pass('servers whose clocks are three days behind and a year ahead join, and stream');

for my $days (40, 0)
{
	$c->stop($_) for 3, 2, 1;
	set_clock($_, $days) for $c->all;
	$c->start($_) for $c->all;
	$c->wait_complete;
	ok($c->write_ok($c->await_primary), "all clocks are $days days ahead: a cluster that takes writes");
}
done_testing();
