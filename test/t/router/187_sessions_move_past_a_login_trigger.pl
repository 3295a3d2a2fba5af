# A login trigger runs in each backend of a routed session, but does not change the state of a moved session.
use strict;
use warnings;
use QuantaCluster;
use QuantaSession qw(message parse sync);
use Test::More;

plan skip_all => 'this is about PostgreSQL 17 and later' if QuantaCluster::server_version() < 17;
my $c = QuantaCluster->new_cluster(n => 3, conf => 'quantadb.router_timeout = 2min');
$c->await_routers;
$c->sql(1, q{CREATE ROLE clerk; CREATE SEQUENCE logins; CREATE SEQUENCE orders;
	CREATE FUNCTION greet() RETURNS event_trigger LANGUAGE plpgsql AS $$ BEGIN
	IF current_setting('application_name') = 'till' THEN
		SET search_path = shop; SET ROLE clerk; EXECUTE 'PREPARE seven AS SELECT 7';
	ELSIF current_setting('application_name') = 'office' THEN
		PERFORM nextval('logins'), pg_advisory_lock_shared(1); LISTEN news; CREATE TEMP TABLE desk (); EXECUTE 'PREPARE seven AS SELECT 7';
	END IF; END $$;
	CREATE EVENT TRIGGER greet ON login EXECUTE FUNCTION greet()});
my ($keeps, $resets) = map { QuantaSession->new($c, 3, application_name => 'till') } 1, 2;
$resets->sql('RESET search_path; RESET ROLE');
$resets->put(message('C', "Sseven\0") . parse('seven', 'SELECT 8') . sync)->answer;
my $tidy = QuantaSession->new($c, 3, application_name => 'office');
$tidy->sql($_) for 'DISCARD ALL', q{PREPARE seven AS SELECT 'own'}, q{SELECT nextval('orders')};

my $state = q{SELECT current_setting('quantadb.node_name'), current_user, current_setting('search_path') = 'shop'};
for my $i (2, 1)
{
	$c->sql($i, 'SELECT quantadb_promote()', timeout => 60);
	$c->wait_complete;
	is($keeps->sql($state), "n$i|clerk|t", "on n$i a session has what the trigger had set");
	is($resets->sql($state), "n$i|postgres|f", 'but not what it has reset since');
	is($keeps->sql('EXECUTE seven'), 7, 'and the prepared statement of the trigger');
	is($resets->sql('EXECUTE seven'), 8, 'unless a Close has made room for its own');
	is($tidy->ask('SELECT lastval()'), 'T E:55000 Z:I', 'lastval() is not the value that the trigger has drawn');
	is($tidy->sql(q{SELECT to_regclass('desk') IS NULL, (SELECT count(*) FROM pg_listening_channels()),
		(SELECT count(*) FROM pg_locks WHERE locktype = 'advisory')}) . ' ' . $tidy->sql('EXECUTE seven'), 't|0|0 own',
		'what the session has discarded does not come back');
}
done_testing();
