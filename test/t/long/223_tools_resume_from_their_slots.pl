# wal2json through pg_recvlogical, pgoutput through JDBC, and Barman read from their slots across a switchover
# and a failover that discards a commit.  Barman's backup then restores every row.
use strict;
use warnings;
use File::Basename qw(dirname);
use IPC::Run;
use JSON::PP;
use List::Util qw(uniq);
use QuantaCluster;
use QuantaConsumer;
use Test::More;

my $jar = '/usr/share/java/postgresql.jar';
for my $needed ($jar, '/usr/bin/java', '/usr/bin/barman', "$ENV{PG_BINDIR}/../lib/wal2json.so")
{
	plan skip_all => "$needed is not installed" unless -e $needed;
}
my $lists_plugins = QuantaCluster::slurp("$ENV{PG_BINDIR}/postgres") =~ /output_plugin_libraries/;
my $c = QuantaCluster->new(n => 4, conf => "wal_level = logical\n" . ($lists_plugins ? "output_plugin_libraries = 'pgoutput, wal2json'\n" : ''));
my $dir = $c->{dir};
$c->{n} = 3;
$c->create_first(1);
$c->init(1);
$c->join_copy($_, 1) for 2, 3;
$c->wait_complete;
$c->sql(1, q{CREATE TABLE t (x int PRIMARY KEY) USING quantadb; CREATE PUBLICATION p FOR TABLE t;
	SELECT pg_create_logical_replication_slot('json', 'wal2json');
	SELECT pg_create_logical_replication_slot('jdbc', 'pgoutput')});

QuantaConsumer::consume($c, 'json', 'format-version=2');

my $url = 'jdbc:postgresql://' . join(',', map { '127.0.0.1:' . $c->node($_)->{sql} } $c->all)
  . '/postgres?user=postgres&targetServerType=primary&hostRecheckSeconds=0&replication=database&preferQueryMode=simple&assumeMinServerVersion=15';
my $java = IPC::Run::start([ qw(setpriv --pdeathsig KILL /usr/bin/java -cp), $jar, dirname(__FILE__) . '/../../drivers/Changes.java', $url, 'jdbc' ],
	'>', "$dir/jdbc", '2>', "$dir/jdbc.err");

my $all = $c->conninfo_rw;
QuantaCluster::append_file("$dir/barman.conf", "[barman]\nbarman_home = $dir/barman\nbarman_user = postgres\nlog_file = $dir/barman.log
[shop]\nconninfo = $all\nbackup_method = postgres\nstreaming_archiver = on\nslot_name = barman\nimmediate_checkpoint = true
path_prefix = $ENV{PG_BINDIR}\n");
mkdir "$dir/barman";
my @barman = ('/usr/bin/barman', '-c', "$dir/barman.conf");

sub await_archived
{
	my ($p) = @_;
	my $segment = $c->sql($p, 'SELECT pg_walfile_name(pg_switch_wal())');
	return $c->wait_for(sub { QuantaCluster::run_ok(@barman, 'archive-wal', 'shop'); my @there = glob("$dir/barman/shop/wals/*/$segment*"); grep { -e } @there },
		60, "barman has $segment");
}

QuantaCluster::run_ok(@barman, qw(receive-wal --create-slot shop));
QuantaConsumer::repeat($c, 'barman', @barman, qw(receive-wal shop));
$c->wait_for(sub { $c->sql(1, q{SELECT active FROM pg_replication_slots WHERE slot_name = 'barman'}) eq 't' }, 60, 'barman streams');
await_archived(1);
QuantaCluster::run_ok(@barman, qw(backup shop));

my @written;

sub insert
{
	my ($p, $when, @numbers) = @_;
	$c->sql($p, join('', map { "INSERT INTO t VALUES ($_);" } @numbers));
	push @written, @numbers;
	$c->becomes(sub { join(' ', uniq map { decode_json($_)->{columns}[0]{value} // () } split(/\n/, QuantaCluster::slurp("$dir/json"))) },
		"@written", "$when: wal2json has each row, in order");
	return $c->becomes(sub { join(' ', split(/\n/, QuantaCluster::slurp("$dir/jdbc"))) }, "@written", 'JDBC too, and none twice');
}

insert(1, 'at first', 1 .. 10);
$c->sql(2, 'SELECT quantadb_promote()');
insert(2, 'after a switchover', 11 .. 20);
$c->wait_complete;
my $p = $c->diverge(2, 'INSERT INTO t VALUES (-1)');
insert($p, 'after a failover', 21 .. 30, 0);
$java->kill_kill;

await_archived($p);
QuantaCluster::run_ok(@barman, qw(recover --target-tli latest shop latest), $c->node(4)->{data});
$c->write_settings(4);
$c->start(4);
$c->sql_becomes(4, 'SELECT count(*), min(x) FROM t', '31|0', 'a restore by barman has every row, and not the one that was taken back');
done_testing();
