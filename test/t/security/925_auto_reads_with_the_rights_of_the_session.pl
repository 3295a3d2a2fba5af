# On a replica, a session with the route auto has the role, the privileges and the row security that it has on the
# primary, however these have changed.
use strict;
use warnings;
use QuantaAuto;
use QuantaCluster;
use QuantaSession qw(query parse execute sync);
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3, conf => "autovacuum = off\nhot_standby_feedback = on");
$c->await_routers(1);
$c->sql(1, <<'SQL');
CREATE ROLE a; CREATE ROLE b; CREATE USER app IN ROLE a, b;
CREATE TABLE t AS SELECT unnest('{a,b,app}'::text[]) AS owner;
GRANT SELECT ON t TO a, b;
ALTER TABLE t ENABLE ROW LEVEL SECURITY;
CREATE POLICY own ON t USING (owner = current_user);
CREATE FUNCTION become(r text) RETURNS text LANGUAGE plpgsql AS $$BEGIN RETURN set_config('role', r, false); END$$;
SQL
my $visible = q{SELECT string_agg(owner, ',' ORDER BY owner) FROM t};
my $marks = 0;

sub sees
{
	my ($s, $expected, $when) = @_;
	local $Test::Builder::Level = $Test::Builder::Level + 1;
	$marks++;
	return like($s->on_replica("m$marks", query("$visible --m$marks")), qr/ D:$expected C:/, "sees $expected $when");
}

sub follow
{
	my ($s, @steps) = @_;
	for my $step (@steps)
	{
		$s->ask($step->[0]);
		sees($s, $step->[1], "after $step->[0]");
	}
	return;
}

my $s = QuantaSession::new('QuantaAuto', $c, 1, user => 'app', options => '-c quantadb.route=auto -c role=a');
sees($s, 'a', 'with the role of its options');
follow($s, [ 'SET ROLE b', 'b' ], [ 'RESET ROLE', 'a' ], [ 'SET ROLE NONE', 'app' ], [ q{SELECT become('b')}, 'b' ],
	[ 'BEGIN; SET ROLE a; ROLLBACK', 'b' ], [ 'BEGIN; SET LOCAL ROLE a; COMMIT', 'b' ],
	[ 'BEGIN; SET ROLE a; COMMIT; SELECT 1 / 0', 'a' ]);
follow(QuantaAuto->new($c, 1), [ 'SELECT', 'a,app,b' ], [ 'SET SESSION AUTHORIZATION app; SET ROLE b', 'b' ],
	[ 'SET SESSION AUTHORIZATION a', 'a' ], [ 'DISCARD ALL', 'a,app,b' ]);

$s->put(parse('p', "$visible --prepared"), sync)->answer;
like($s->on_replica('prepared', execute('p') . sync), qr/D:a C:/, 'a prepared statement is planned for one role');
$s->sql('SET ROLE b');
like($s->on_replica('prepared', execute('p') . sync), qr/D:b C:/, 'and again for the next');
$c->sql(1, 'REVOKE SELECT ON t FROM b');
like($s->put(execute('p'), sync)->answer, qr/E:42501/, 'a revocation applies at once');

done_testing();
