# Django, SQLAlchemy and ActiveRecord save rows in transactions, without retries.  A switchover causes no error.
# If the primary is killed, a transaction that has written fails with 40001, and stores nothing.
use strict;
use warnings;
use QuantaFrameworks;
use Test::More;

plan skip_all => 'Django, SQLAlchemy or ActiveRecord is not installed' unless QuantaFrameworks::are_installed();

sub listed { return join("\n", map { "$_->{label}: $_->{outcome} $_->{detail}" } @_) }

# Django discards an error of ROLLBACK TO SAVEPOINT, and refuses the next query itself.
sub is_rollback { my ($error) = @_; return $error->{outcome} =~ /40001/ || $error->{detail} =~ /end of the 'atomic' block/ }

my $c = QuantaFrameworks::new_cluster(conf => "quantadb.router_timeout = 2min\nquantadb.switchover_grace = 5s");
my $load = QuantaFrameworks->start($c, workers => 1, replay => 'on');
$c->promote(3 - $c->await_primary);
$c->wait_complete;
$load->await_progress;
is(listed($load->errors), '', 'no worker sees an error in a switchover');

$load->kill_in_transactions;
is_deeply([ map { "$_->{framework} $_->{outcome}" } $load->errors ], [ map { "$_ 40001" } QuantaFrameworks::frameworks() ],
	'each worker gets one serialization failure when its open transaction loses the primary');

$load->kill_at_random for 1 .. 2;
$load->stop;
is(listed(grep { !is_rollback($_) } $load->errors), '', 'a kill at any moment causes at most a serialization failure');
is(join("\n", $load->anomalies), '', 'each acknowledged order is stored once, with the values that its worker saw, and no other');
done_testing();
