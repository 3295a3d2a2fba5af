# A voter that can read less WAL than it has acknowledged repairs it from a witness during the election.
use strict;
use warnings;
use QuantaWalDamage;
use Test::More;

my $c = QuantaWalDamage->new_cluster(n => 3, witnesses => 1);
my @segments = map { $c->write_segment(1, $_) } qw(flipped missing last);
$c->wait_flushed($_, 1) for 2, 3;
$c->wait_replayed(2, 1);

# Replay evicts pages, so n2 is not consistent before it has passed the damage.
$c->sql(1, 'CREATE TABLE filler AS SELECT repeat($$x$$, 1000) FROM generate_series(1, 20000)');
$c->wait_replayed(2, 1);
$c->stop(2);
$c->kill_all(1);
$c->flip(2, $segments[0], 'flipped');
unlink($c->segment_path(2, $segments[1])) or die "unlink: $!";
$c->pg_ctl(2, '-W', '-l', $c->node(2)->{log}, 'start');
is($c->await_primary, 2, 'the damaged voter takes over');
is($c->marks(2), 'flipped missing last', 'with all commits');
like($c->log_of(2), qr/restored WAL .* from node "n3"/, 'which it has restored from the witness');

done_testing();
