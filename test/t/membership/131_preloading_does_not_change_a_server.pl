# Loading the library does not change the settings, the archive or the standbys of a server that is not a
# member.  A standby without the library keeps following the server after it becomes a member, and across a
# change of primary.
use strict;
use warnings;
use QuantaCluster;
use Test::More;

my $bindir = $ENV{PG_BINDIR} || '/usr/lib/postgresql/15/bin';
my $c;
$c = QuantaCluster->new(n => 3, conf_of => sub { "archive_mode = on\narchive_command = 'cp %p $c->{dir}/archive.$_[0]/%f'\n" });
QuantaCluster::run_ok(@{$c->node(1)->{enter}}, 'mkdir', map { "$c->{dir}/archive.$_" } $c->all);

sub archives
{
	my ($i, $name) = @_;
	my $file = $c->sql($i, 'SELECT pg_walfile_name(pg_current_wal_lsn())');
	$c->sql($i, 'CREATE TABLE IF NOT EXISTS a (x int); INSERT INTO a VALUES (1); SELECT pg_switch_wal()');
	$c->becomes(sub { -e "$c->{dir}/archive.$i/$file" ? 1 : 0 }, 1, $name);
}

# ---- with and without the library ----

$c->create_first(1);
$c->create_first(2, no_preload => 1);
my $settings = "SELECT name || ' = ' || coalesce(setting, '') || ' by ' || source FROM pg_settings WHERE name !~ '^quantadb\\.'"
  . " AND name !~ '^shared_memory_size'"	# a report, which counts the library's part
  . " AND name NOT IN ('port', 'data_directory', 'config_file', 'hba_file', 'ident_file', 'hosts_file', 'shared_preload_libraries') ORDER BY name";
my ($with, $without) = map { my $text = $c->sql($_, $settings); $text =~ s/archive\.\d/archive/; $text } 1, 2;
cmp_ok(scalar(split(/\n/, $with)), '>', 300, 'all settings are compared');
is($with, $without, 'and are the same');
archives(1, 'archive_command archives');
$c->sql(1, "ALTER SYSTEM SET archive_library = 'basic'");
$c->sql(1, 'SELECT pg_reload_conf()');
$c->sql_becomes(1, 'SHOW archive_library', 'basic', 'archive_library takes effect with a reload');
$c->sql(1, 'ALTER SYSTEM RESET archive_library');
$c->sql(1, 'SELECT pg_reload_conf()');
$c->sql_becomes(1, 'SHOW archive_library', '', 'and goes with one');

# ---- a standby without the library ----

my $node = $c->node(3);
QuantaCluster::run_ok(@{$node->{enter}}, "$bindir/pg_basebackup", '-h', $c->{dir}, '-p', $c->node(1)->{sql}, '-U', 'postgres', '-D', $node->{data}, '-R', '-c', 'fast');
$c->write_settings(3, no_preload => 1);
$c->start(3);
sub follows
{
	my ($name) = @_;
	$c->sql(1, "INSERT INTO a VALUES (2)");
	$c->becomes(sub { ($c->sql_try(3, 'SELECT count(*) FROM a'))[1] }, $c->sql(1, 'SELECT count(*) FROM a'), $name);
}
follows('a plain standby with default settings follows a server that has the library');

# ---- the server becomes a member ----

$c->init(1);
follows('and the first member of a cluster');
is($c->sql(1, 'SHOW archive_library'), 'quantadb', 'a member archives for the cluster');
archives(1, 'with the same archive_command');
QuantaCluster::append_file("$node->{data}/node.conf", "max_wal_senders = 32\n");
$c->stop(3);
$c->start(3);
for my $epoch (2, 3)
{
	$c->stop(1);
	$c->start(1);
	$c->wait_for(sub { $c->write_ok(1) }, 60, 'n1 takes writes again');
	follows("and through epoch $epoch");
}
is($c->sql(1, 'SHOW max_wal_senders'), '32', 'a member has what any other has');
archives(1, 'and archives after a restart');

# ---- a copy of a member ----

unlike(QuantaCluster::slurp($c->node(1)->{data} . '/postgresql.auto.conf'), qr/synchronous_standby_names/,
	'has nothing that its commits would wait for without the library');
done_testing();
