# psycopg with a pool, JDBC, and pgbench behind PgBouncer write through the router of a witness during a
# switchover and a failover.  No client loses its connection, and each has as many rows as it counted.
use strict;
use warnings;
use File::Basename qw(dirname);
use IPC::Run;
use QuantaCluster;
use Test::More;

my $jar = '/usr/share/java/postgresql.jar';
for my $needed ($jar, qw(/usr/bin/java /usr/sbin/pgbouncer /usr/lib/python3/dist-packages/psycopg_pool))
{
	plan skip_all => "$needed is not installed" unless -e $needed;
}
my $c = QuantaCluster->new(n => 3, conf => "quantadb.router_timeout = 2min\n" . ($ENV{QUANTADB_ROUTER_SETTINGS} // ''));
$c->create_first;
$c->init(1);
$c->join_copy(2);
$c->join_witness(3);
$c->await_routers;

sub await_whole
{
	return $c->wait_for(sub { $c->state(1) =~ /^(primary|replica)$/ && $c->state(2) =~ /^(primary|replica)$/
		&& $c->sql($c->primary, 'SELECT can_lose FROM quantadb_status()') eq '1' }, 60, 'one loss is survived');
}

await_whole();
$c->sql(1, 'CREATE TABLE t (who text, x int, UNIQUE (who, x))');
my ($dir, $port, $drivers) = ($c->{dir}, $c->node(3)->{router}, dirname(__FILE__) . '/../../drivers');
my ($front) = QuantaCluster::free_ports(1);
QuantaCluster::append_file("$dir/pgbouncer.ini", "[databases]\npostgres = host=127.0.0.1 port=$port user=postgres\n[pgbouncer]\n"
	  . "listen_addr = 127.0.0.1\nlisten_port = $front\nunix_socket_dir =\nauth_type = any\npool_mode = transaction\n");
QuantaCluster::append_file("$dir/script", "BEGIN;\nSELECT 1;\nINSERT INTO t VALUES ('pgbench');\nSELECT 2;\nCOMMIT;\n");
my $bounced = "host=127.0.0.1 port=$front user=postgres dbname=postgres";
my (%run, %said);

sub launch
{
	my ($name, @command) = @_;
	return $run{$name} = IPC::Run::start([ qw(setpriv --pdeathsig KILL), @command ], '>&', \$said{$name});
}

launch('pgbouncer', '/usr/sbin/pgbouncer', '-q', "$dir/pgbouncer.ini");
$c->wait_for(sub { (QuantaCluster::psql($bounced, 'SELECT'))[0] == 0 }, 30, 'PgBouncer');
launch('pgbench', "$ENV{PG_BINDIR}/pgbench", qw(-n -T 1000 -M extended --max-tries=10 -f), "$dir/script", $bounced);
launch('psycopg', '/usr/bin/python3', "$drivers/pool.py", $c->conninfo_routed(3), "$dir/stop");
launch('JDBC', '/usr/bin/java', '-cp', $jar, "$drivers/Batches.java", "jdbc:postgresql://127.0.0.1:$port/postgres?user=postgres", "$dir/stop");
my @clients = qw(pgbench psycopg JDBC);

sub rows_of { my ($who) = @_; return $c->sql($c->await_primary, "SELECT count(*) FROM t WHERE who = '$who'") }

sub await_writes
{
	for my $who (@clients)
	{
		my $before = rows_of($who);
		$c->wait_for(sub { $run{$who}->pump_nb; $said{$who} =~ /error|Exception|Traceback/ || rows_of($who) > $before + 30 }, 60, "$who writes");
	}
	return;
}

await_writes();
$c->promote(2);
await_writes();
await_whole();
$c->kill_all(2);
await_writes();
QuantaCluster::append_file("$dir/stop", '');
$run{pgbench}->signal('ALRM');
for my $who (@clients)
{
	ok($run{$who}->finish, "$who has met no error") or diag($said{$who});
	is(rows_of($who), ($said{$who} =~ /(?:^|processed: )(\d+)$/m)[0], 'and has the rows that it counted');
}
$run{pgbouncer}->kill_kill;
done_testing();
