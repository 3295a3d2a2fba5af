# Django, SQLAlchemy and ActiveRecord save rows in transactions, without retries, while the primary is
# killed.  Their open transactions continue on the next primary, with the generated values that they saw.
use strict;
use warnings;
use QuantaFrameworks;
use Test::More;

plan skip_all => 'Django, SQLAlchemy or ActiveRecord is not installed' unless QuantaFrameworks::are_installed();

sub listed { return join("\n", map { "$_->{label}: $_->{outcome} $_->{detail}" } @_) }

# Django discards an error of ROLLBACK TO SAVEPOINT, and refuses the next query itself.
sub is_rollback { my ($error) = @_; return $error->{outcome} =~ /40001/ || $error->{detail} =~ /end of the 'atomic' block/ }

my $c = QuantaFrameworks::new_cluster(conf => "quantadb.router_timeout = 2min\nquantadb.router_replay_window = 1min");
my $load = QuantaFrameworks->start($c, workers => 2, replay => 'on');
$load->kill_in_transactions;
is(listed($load->errors), '', 'no worker sees an error when its open transaction loses the primary');
is($load->counted('replayed'), 6, 'each transaction was replayed');

# A kill in the middle of a response prevents a replay.
$load->kill_at_random for 1 .. 2;
$load->stop;
is(listed(grep { !is_rollback($_) } $load->errors), '', 'a kill at any moment causes at most a serialization failure');
is(join("\n", $load->anomalies), '', 'each acknowledged order is stored once, with the values that its worker saw, and no other');

$load = QuantaFrameworks->start($c, workers => 1, replay => 'off');
$load->kill_in_transactions;
$load->stop;
is_deeply([ map { "$_->{framework} $_->{outcome}" } $load->errors ], [ map { "$_ 40001" } QuantaFrameworks::frameworks() ],
	'without replay, each worker gets one serialization failure');
is($load->counted('replayed'), 0, 'and nothing is replayed');
is(join("\n", $load->anomalies), '', 'the failed transactions left no rows');
done_testing();
