# quantadb_alter_system() changes a parameter on every member or on none.  A member that was away, or
# that joins later, cannot become primary before it has the change.
use strict;
use warnings;
use QuantaCluster;
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3);

sub alter
{
	my ($i, $name, $value) = @_;
	return $c->sql_try($i, "SELECT * FROM quantadb_alter_system('$name', " . (defined $value ? "\$v\$$value\$v\$" : 'NULL') . ') ORDER BY 1');
}
sub everywhere { my ($name) = @_; return join(' ', map { $c->sql($_, "SHOW $name") } $c->all) }
sub why_not { my ($i, $of) = @_; return $c->sql($i, "SELECT why_not FROM quantadb_nodes WHERE name = 'n$of'") }

is((alter(1, 'work_mem', '32MB'))[1], "n1|applied\nn2|applied\nn3|applied", 'the call reports each member');
is(everywhere('work_mem'), '32MB 32MB 32MB', 'the value is in effect when the call returns');
is((alter(2, 'DateStyle', 'German'))[0], 0, 'a standby can make the call');
is(everywhere('DateStyle'), join(' ', ('German, DMY') x 3), 'names are case-insensitive');

my $hostile = qq{it's \\ # \t \\n ' port = 1};
alter(1, 'app.note', $hostile);
is(everywhere('app.note'), join(' ', ($hostile) x 3), 'a value stays text');
is($c->sql(3, q{SELECT string_agg(name || version, ' ' ORDER BY version) FROM quantadb_configuration}),
	'work_mem1 datestyle2 app.note3', 'the view lists the parameters');
is($c->sql(1, q{SELECT reason FROM quantadb_journal WHERE event = 'configure' ORDER BY number DESC LIMIT 1}),
	'set app.note', 'the journal has the name and not the value');

$c->sql(2, "ALTER SYSTEM SET work_mem = '7MB'");
$c->sql(2, "ALTER SYSTEM SET temp_buffers = '9MB'");
alter(1, 'datestyle', undef);
is(everywhere('DateStyle'), join(' ', ('ISO, MDY') x 3), 'NULL resets a parameter');
is(everywhere('work_mem'), '32MB 7MB 32MB', "a member's own later value stays");
alter(1, 'work_mem', '32MB');
is(everywhere('work_mem') . everywhere('temp_buffers'), '32MB 32MB 32MB8MB 9MB 8MB', 'until that parameter is set again');
like((alter(1, 'temp_buffers', undef))[2], qr/NOTICE.*is not set for the whole cluster/, 'resetting an unset parameter says so');

for (
	[ 'work_mem', 'lots', qr/22023: invalid value/ ],
	[ 'work_men', '1MB', qr/42704: unrecognized/ ],
	[ 'include', 'other.conf', qr/42704: unrecognized/ ],
	[ 'quantadb.lease_duration', '1s', qr/42704: unrecognized/ ],
	[ 'a b', '1', qr/42602: invalid configuration parameter name/ ],
	[ 'app.note', "a\nb", qr/22023: .*newline/ ],
	[ 'app.note', "a\r", qr/22023: .*carriage return/ ],
	[ 'search_path', "'app', 'public'", qr/22023: the single quotes/ ],
	[ 'search_path', "app, 'public'", qr/22023: the single quotes/ ],
	[ 'app.note', 'x' x 5000, qr/54000: .*too large/ ],
	[ 'block_size', '8192', qr/55P02: .*cannot be changed/ ],
	[ 'fsync', 'off', qr/55P02: cannot change/ ],
	[ 'port', '1', qr/55P02: .*for the whole cluster/ ],
	[ 'wal_level', 'minimal', qr/cannot start with/ ],
	[ 'max_wal_size', '16MB', qr/could not start: "max_wal_size" must be at least twice/ ],
	[ 'min_wal_size', '31', qr/could not start: "min_wal_size" must be at least twice/ ],
	[ 'max_connections', '3', qr/could not start: .*must be less than "?max_connections"? \(3\)/ ],
	[ 'superuser_reserved_connections', '50', qr/could not start: .*\(50\).* must be less than "?max_connections/ ],
	[ 'max_worker_processes', '2', qr/could not start: "max_worker_processes" would be 2/ ],
	[ 'session_preload_libraries', 'no_such', qr/58P01: library "no_such" is not install/ ],
	[ 'shared_preload_libraries', 'plpgsql', qr/must include quantadb/ ],
	[ 'shared_preload_libraries', undef, qr/55P02: cannot reset/ ])
{
	like((alter(1, @$_[ 0, 1 ]))[2], $_->[2], "$_->[0] is refused");
}
like(($c->sql_try(1, "BEGIN; SELECT quantadb_alter_system('work_mem', '1MB')"))[2], qr/25001/, 'no call in a transaction block');
$c->sql(1, 'CREATE ROLE app; GRANT EXECUTE ON FUNCTION quantadb_alter_system TO app');
like(($c->sql_try(1, "SET ROLE app; SELECT quantadb_alter_system('work_mem', '1MB')"))[2], qr/42501: must be superuser/, 'only for superusers');

# A relative path is resolved in each member's data directory.
my $plpgsql = $c->sql(1, "SELECT setting FROM pg_config WHERE name = 'PKGLIBDIR'") . '/plpgsql.so';
sub provide { symlink($plpgsql, $c->node($_)->{data} . '/quantadb/extra.so') or die "symlink: $!" for @_; return }
provide(1, 2);
like((alter(1, 'session_preload_libraries', 'quantadb/extra'))[2], qr/node "n3" refused the change: library "quantadb\/extra" is not install/,
	'one member can refuse a change');
is(everywhere('session_preload_libraries'), '  ', 'and then no member has it');

$c->stop(3);
is((alter(1, 'session_preload_libraries', 'quantadb/extra'))[1], "n1|applied\nn2|applied\nn3|not yet applied", 'a change does not need every member');
alter(1, 'work_mem', '48MB');
$c->start(3);
$c->wait_for(sub { why_not(1, 3) =~ /could not install the cluster's configuration: library/ }, 60, 'n3 cannot install the change');
like(($c->sql_try(1, "SELECT quantadb_promote('n3')"))[2], qr/could not install/, 'a member that lacks a change cannot become primary');
is((alter(1, 'work_mem', '64MB'))[1], "n1|applied\nn2|applied\nn3|not yet applied", 'and does not block further changes');
provide(3);
$c->sql_becomes(3, 'SHOW work_mem', '64MB', 'it catches up once it can');
$c->wait_complete;

# The only member that may take over was away during the change.
$c->sql(2, 'ALTER SYSTEM SET quantadb.priority = 0');
$c->stop(3);
alter(1, 'work_mem', '80MB');
$c->sql_becomes(1, "SELECT priority FROM quantadb_nodes WHERE name = 'n2'", '0', 'n2 cannot become primary');
$c->kill_all(1);
$c->wait_for(sub { $c->sql(2, "SELECT state FROM quantadb_nodes WHERE name = 'n1'") eq 'unknown' }, 60, 'n2 is alone');
like((alter(2, 'work_mem', '96MB'))[2], qr/majority of the voters is not reachable/, 'a minority changes nothing');
$c->start(3);
is($c->await_primary, 3, 'the member that was away takes over');
like(QuantaCluster::slurp($c->node(3)->{log}), qr/installed version 9 of.*Promoting to PRIMARY/s, 'after it has installed the change');
is($c->sql(3, 'SHOW work_mem'), '80MB', 'with the current value');

is((alter(3, 'shared_buffers', '20MB'))[1], "n1|not yet applied\nn2|restart required\nn3|restart required", 'a pending restart is reported');
alter(3, 'session_preload_libraries', undef);
$c->sql(3, "SELECT quantadb_remove('n1')");
QuantaCluster::run_ok('rm', '-r', $c->node(1)->{data});
$c->join_fresh(1, 3);
$c->sql_becomes(1, 'SHOW work_mem', '80MB', 'a new member gets the configuration');
is(scalar(() = glob($c->node(2)->{data} . '/quantadb/config-*')), 1, 'old and refused versions are removed');

# A member judges a change together with the rest of its own files.
$c->wait_complete;
is((alter(3, 'max_connections', '70'))[0], 0, 'a higher limit is pending');
is((alter(3, 'superuser_reserved_connections', '60'))[0], 0, 'and allows more reserved connections');
like((alter(3, 'max_connections', undef))[2], qr/could not start: .*max_connections"? \(50\)/, 'a reset is checked too');
$c->sql(2, "ALTER SYSTEM SET min_wal_size = '2MB'");
is((alter(3, 'work_mem', '81MB'))[0], 0, "a mistake in a member's files blocks no other change");

done_testing();
