# A major version upgrade: the last member leaves, pg_upgrade migrates its data, and the new server creates a
# cluster that others join.  The old server is the oldest version that is installed with the library.  If only
# one version is installed, pg_upgrade runs from that version to itself.
use strict;
use warnings;
use QuantaCluster;
use Test::More;

my $new = $ENV{PG_BINDIR};
my ($number) = $new =~ m{/(\d+)/bin$};
my ($old) = sort { $a <=> $b } grep { -e "/usr/lib/postgresql/$_/lib/quantadb.so" && $_ <= ($number || 0) }
  map { m{/(\d+)$} } glob('/usr/lib/postgresql/[0-9]*');
$old = $old ? "/usr/lib/postgresql/$old/bin" : $new;
diag("from $old to $new");

QuantaCluster::use_servers($old);
my $c = QuantaCluster->new;
$c->create_first(1);
$c->init(1);
$c->sql(1, "CREATE TABLE h (id int PRIMARY KEY, v text);
	CREATE TABLE q (id serial PRIMARY KEY, v text) USING quantadb;
	INSERT INTO h SELECT g, repeat('h', g % 100) FROM generate_series(1, 3000) g;
	INSERT INTO q (v) SELECT repeat('q', g % 3000) FROM generate_series(1, 3000) g;
	UPDATE q SET v = v || 'u' WHERE id % 3 = 0; DELETE FROM q WHERE id % 7 = 0");
my $rows = "SELECT (SELECT md5(string_agg(h::text, ',' ORDER BY id)) FROM h), (SELECT md5(string_agg(q::text, ',' ORDER BY id)) FROM q)";
my $before = $c->sql(1, $rows);
$c->stop(1);

QuantaCluster::use_servers($new);
my $to = QuantaCluster->new(n => 2);
$to->create_first(1);
$to->stop(1);

sub upgrade
{
	my ($data, @options) = @_;
	my ($from, $into) = ($c->node(1), $to->node(1));
	my $said = eval {
		QuantaCluster::run_long(@{$into->{enter}}, 'sh', '-c', 'cd "$0" && exec "$@"', $to->{dir}, "$new/pg_upgrade", '-U', 'postgres',
			'-b', $old, '-B', $new, '-d', $data, '-D', $into->{data}, '-p', $from->{sql}, '-P', $into->{sql}, @options);
	};
	my $logs = join('', map { QuantaCluster::slurp($_) } glob("$into->{data}/pg_upgrade_output.d/*/log/pg_upgrade_server.log"));
	QuantaCluster::run_ok('rm', '-rf', "$into->{data}/pg_upgrade_output.d");
	return ($said || $@, $logs);
}

sub cluster_state
{
	my ($data) = @_;
	return QuantaCluster::run_ok("$old/pg_controldata", $data) =~ /cluster state: *(.*)/ ? $1 : '';
}

my $data = $c->node(1)->{data};
my ($said, $log) = upgrade($data, '--check');
unlike($said, qr/compatible/, 'pg_upgrade is refused a member');
like($log, qr/HINT: .*quantadb_leave\(\)/, 'and its log says what to do');
is(cluster_state($data), 'shut down', 'the member is as it was');
QuantaCluster::run_ok('cp', '-a', $data, "$data.copy");
($said, $log) = upgrade("$data.copy", '--check');
like($log, qr/HINT: .*pg_promote\(\)/, 'so it is with a copy of the folder');

QuantaCluster::use_servers($old);
$c->start(1);
$c->wait_for(sub { $c->write_ok(1) }, 60, 'n1 is the primary again');
$c->sql(1, 'SELECT quantadb_leave()');
$c->wait_for(sub { $c->state(1) eq 'inert' && $c->write_ok(1) }, 60, 'n1 is an ordinary server');
ok($c->stop(1), 'it stops');

QuantaCluster::use_servers($new);
($said) = upgrade($data);
like($said, qr/Upgrade Complete/, 'pg_upgrade takes it');

$to->start(1);
is($to->sql(1, $rows), $before, 'all rows are there, in tables of both kinds');
$to->init(1);
$to->join_fresh(2);
$to->wait_replayed(2, 1);
is($to->sql(2, $rows), $before, 'also on a server that has joined the new cluster');
$to->sql(1, "INSERT INTO q (v) VALUES ('new')");
cmp_ok($to->sql(1, q{SELECT id FROM q WHERE v = 'new'}), '>', 3000, 'sequences go on');
done_testing();
