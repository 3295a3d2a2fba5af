# A standby that crashes after CREATE DATABASE ... STRATEGY FILE_COPY or ALTER DATABASE ... SET TABLESPACE keeps the
# rows of that database, and needs no repair.
use strict;
use warnings;
use QuantaDatabases;
use QuantaVerify qw(await_members verify outcome);
use Test::More;

my $c = QuantaDatabases->with_tablespace;
$c->create_shop(1, $_) for qw(live moved returned);
$c->checkpoint(1);

sub crash
{
	my ($i) = @_;
	$c->kill_all($i);
	$c->start($i);
	return $c->catch_up;
}

$c->sql(1, 'CREATE DATABASE archive TEMPLATE live STRATEGY FILE_COPY');
$c->empty_shop(1, 'live');
$c->catch_up;
crash(2);
is($c->orders(2, qw(archive live)), '1000 0', 'a copy does not get the later changes of its template');

$c->sql(1, 'ALTER DATABASE moved SET TABLESPACE space');
$c->sql(1, 'ALTER DATABASE returned SET TABLESPACE space');
$c->change(1, 'returned', 'INSERT INTO orders VALUES (0)');
$c->sql(1, 'ALTER DATABASE returned SET TABLESPACE pg_default');
$c->sql(1, 'CREATE TABLE flushed ()');
$c->catch_up;
crash($_) for 2, 3;
is($c->orders($_, qw(moved returned)), '1000 1001', "n$_ keeps the databases that have moved") for 2, 3;

# The checkpointer of n2 stops in the restartpoint that follows the copy.
$c->stop(2);
$c->start_with_killer(2, 'rename', 'replorigin_checkpoint', stop => 1);
$c->catch_up;
$c->checkpoint(1);
$c->arm_killer;
$c->sql(1, 'ALTER DATABASE moved SET TABLESPACE pg_default');
$c->change(1, 'moved', 'INSERT INTO orders VALUES (0)');
$c->sql_becomes(2, q{SELECT lower(wait_event) FROM pg_stat_activity WHERE backend_type = 'startup'}, 'checkpointdone',
	'replay waits for the restartpoint');
crash(2);
is($c->orders(2, 'moved'), 1001, 'a crash before the restartpoint repeats the copy from an unchanged source');

await_members($c);
is(outcome(verify($c, 1)), '0 equal equal equal', 'the members are equal');
is($c->repairs, '', 'no member has reported damage or was cloned');
done_testing();
