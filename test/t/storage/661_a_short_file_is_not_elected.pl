# With two data nodes and a witness, the cluster waits for the only good copy.  A primary with a short file would
# truncate that copy in a rewind, and its background workers would overwrite the lost rows.
use strict;
use warnings;
use QuantaPages qw(await_lengths file_of read_page);
use QuantaWalDamage;
use Test::More;

my $c = QuantaWalDamage->new_cluster(n => 3, witnesses => 1);

# Since PostgreSQL 16, each COPY leaves pages of zeros.  Without rows, they prove no loss.
$c->sql(1, 'BEGIN; CREATE TABLE big (k int);' . q{COPY big FROM PROGRAM 'seq 20000';} x 3 . 'COMMIT');
$c->sql(1, 'CHECKPOINT');
$c->wait_replayed(2, 1);
$c->sql(2, 'CHECKPOINT');
await_lengths($c, 1, 2);
my $file = file_of($c, 2, 'big');
my ($block) = ((grep { read_page($file, $_) eq "\0" x 8192 } 0 .. (-s $file) / 8192 - 1), 1);

$c->stop(2);
$c->sql(1, q{INSERT INTO t VALUES ('on the witness')});
$c->stop_streamer(1);
$c->sql(1, 'CHECKPOINT');
$c->kill_all(1);
truncate($file, 8192 * $block) or die "truncate: $!";
$c->pg_ctl(2, '-W', '-l', $c->node(2)->{log}, 'start') or die 'could not start n2';
my $own_state = sub { (grep { $_->{name} eq 'n2' } @{ $c->status(2)->{nodes} })[0] };
$c->becomes(sub { my $node = $own_state->(); ($node->{eligible} ? 'eligible' : 'ineligible') . ": $node->{why_not}" },
	qr/^ineligible: block $block of relation .* is missing/, 'the member with the short file cannot be elected');
$c->wait_for(sub { $c->log_of(2) =~ /reporting WAL position/ }, 60, 'it takes part in an election');

$c->start(1);
is($c->await_primary, 1, 'the sound member is elected when it returns');
my $count;
$c->wait_for(sub { (undef, $count) = $c->sql_try(2, 'SELECT count(*) FROM big'); $count ne '' }, 60, 'n2 answers');
is($count, 60000, 'the first answer of the other one is right');
is($c->sql(1, 'SELECT count(*) FROM big'), 60000, 'and the primary has all rows');
done_testing();
