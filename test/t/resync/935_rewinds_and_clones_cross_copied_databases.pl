# A rewind or clone does not replay the copy of a database directory if its source has changed since.  If the source
# is unchanged, as most templates are, neither is disturbed.
use strict;
use warnings;
use QuantaDatabases;
use QuantaVerify qw(await_members verify outcome);
use Test::More;

my $c = QuantaDatabases->with_tablespace;
my $refusal = qr/cannot replay the copy of a database/;
$c->create_shop(1, $_) for qw(live moved template);

# The primary diverges, and returns when its successor has run $work.  Returns that node and its log.
sub rewind_across
{
	my ($work) = @_;
	my $old = $c->catch_up;
	$c->checkpoint($old);
	my $new = $c->QuantaCluster::diverge($old, 'CREATE TABLE lost AS SELECT generate_series(1, 1000)');
	$work->($new);
	$c->forget_log($old);
	$c->start($old);
	$c->await_log($old, qr/applying \d+ steps.*Stream connected/s);
	$c->catch_up;
	return ($old, $c->log_of($old));
}

# A standby is cloned, and the primary runs $work while it copies, which would take minutes.
sub clone_across
{
	my ($work) = @_;
	my $primary = $c->catch_up;
	my ($i) = $c->all_but($primary);
	$c->limit_clones(512, $i);
	$c->reclone($i);
	$c->wait_for(sub { $c->sql($i, "SELECT resync_done > 0 FROM quantadb_nodes WHERE name = 'n$i'") eq 't' }, 60,
		"n$i is copying");
	$work->($primary);
	$c->limit_clones(0, $i);
	$c->await_log($i, qr/applying \d+ steps.*Stream connected/s);
	$c->catch_up;
	return ($i, $c->log_of($i));
}

sub copy_template
{
	my ($primary, $name) = @_;
	$c->change($primary, 'template', "CREATE TABLE unread_$name AS SELECT 1");
	$c->sql($primary, $_) for "CREATE DATABASE $name TEMPLATE template STRATEGY FILE_COPY",
	  "CREATE DATABASE brief TEMPLATE $name STRATEGY FILE_COPY", 'DROP DATABASE brief';

	# The read logs an image for its hint bits, and the insertion changes the source of a copy that is gone.
	$c->in_database($primary, 'template', "TABLE unread_$name");
	return $c->change($primary, $name, 'INSERT INTO orders VALUES (0)');
}

my ($i, $log) = rewind_across(sub { copy_template($_[0], 'first') });
is($c->orders($i, 'first'), 1001, 'a rewind replays the copy of an unchanged template');
unlike($log, qr/Cloning/, 'without a clone');

($i, $log) = rewind_across(sub { $c->sql($_[0], 'ALTER DATABASE moved SET TABLESPACE space') });
is($c->orders($i, 'moved'), 1000, 'a database that has moved survives a rewind');
like($log, qr/Rewind failed: $refusal.*Cloning/s, 'which becomes a clone');

($i, $log) = rewind_across(sub { $c->sql($_[0], $_) for 'CREATE DATABASE second TEMPLATE first STRATEGY FILE_COPY',
		'DROP DATABASE first' });
is($c->orders($i, 'second'), 1001, 'so does the copy of a template that has been dropped');

($i, $log) = clone_across(sub { copy_template($_[0], 'third') });
is($c->orders($i, 'third'), 1001, 'a clone replays the copy of an unchanged template');
unlike($log, qr/interrupted: /, 'without starting over');

($i, $log) = clone_across(
	sub {
		$c->sql($_[0], 'CREATE DATABASE archive TEMPLATE live STRATEGY FILE_COPY');
		$c->empty_shop($_[0], 'live');
		$c->sql($_[0], 'CHECKPOINT');
	});
is($c->orders($i, qw(archive live)), '1000 0', 'a copy whose template changes survives a clone');
like($log, qr/Clone was interrupted: $refusal.*Cloning/s, 'which starts over');

($i, $log) = clone_across(sub { $c->sql($_[0], 'ALTER DATABASE moved SET TABLESPACE pg_default') });
is($c->orders($i, 'moved'), 1000, 'so does a database that moves');

await_members($c);
is(outcome(verify($c, $i)), '0 equal equal equal', 'the members are equal');
unlike($c->repairs, qr/damage/, 'no member has reported damage');
done_testing();
