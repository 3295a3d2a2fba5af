# A member refuses a change with which the real server does not start, and reports files of its own
# with which it would not.  A reset returns to the member's default.
use strict;
use warnings;
use QuantaCluster;
use Test::More;

my $c = QuantaCluster->new(n => 1);
$c->create_first(1);
$c->init(1);
my $data = $c->node(1)->{data};

sub alter
{
	my ($name, $value) = @_;
	my ($code, $out, $err) = $c->sql_try(1, "SELECT status FROM quantadb_alter_system('$name', " . (defined $value ? "\$v\$$value\$v\$" : 'NULL') . ')');
	return $code == 0 ? $out : $err;
}
sub pending { return $c->sql(1, q{SELECT string_agg(needs || ': ' || reason, '; ' ORDER BY needs) FROM quantadb_pending}) }
sub reload { $c->sql(1, $_) for (map { "ALTER SYSTEM $_" } @_), 'SELECT pg_reload_conf()'; return }
sub restart { $c->stop(1); $c->start(1); $c->await_primary; return }

for my $when ('after quantadb_init()', 'after a restart')
{
	restart() if $when =~ /restart/;
	alter('wal_keep_size', '0');
	is($c->sql(1, 'SHOW wal_keep_size'), '0', "wal_keep_size can be set $when");
	alter('wal_keep_size', undef);
	is($c->sql(1, 'SHOW wal_keep_size'), '1GB', "and a reset returns to the member's default");
}

# The default paths of these files are relative to the data directory.
QuantaCluster::run_ok(qw(openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -subj /CN=localhost -days 2),
	'-keyout', "$data/server.key", '-out', "$data/server.crt");
$c->give_to_owner(1);
reload('SET ssl = on');
is(alter('ssl_min_protocol_version', 'TLSv1.3'), 'applied', 'a valid TLS setting is applied');
is(alter('logging_collector', 'on'), 'restart required', 'and so is a log directory that does not exist yet');
ok(!-e "$data/log", 'which the trial does not create');

my $curve = QuantaCluster::server_version() >= 18 ? 'ssl_groups' : 'ssl_ecdh_curve';
for (
	[ 'ssl_dh_params_file', 'server.crt', qr/could not load DH parameters/ ],
	[ 'ssl_dh_params_file', 'missing.pem', qr/could not open DH parameters/ ],
	[ $curve, 'prime256', qr/prime256|could not set group names/ ],
	[ 'ssl_ciphers', 'none_such', qr/could not set the .*cipher list/ ],
	[ 'ssl_max_protocol_version', 'TLSv1.2', qr/could not set SSL protocol version range/ ],
	[ 'shared_buffers', '8000GB', qr/shared memory exceed/ ],
	[ 'max_locks_per_transaction', '2000000000', qr/shared memory/ ],
	[ 'log_directory', '/nonexistent/log', qr/could not open log file/ ],
	[ 'log_filename', 'sub/%a.log', qr/could not open log file/ ],
	[ 'shared_preload_libraries', "quantadb, $data/PG_VERSION", qr/could not load library/ ])
{
	like(alter(@$_[ 0, 1 ]), qr/22023: .*node "n1" refused the change: the server could not start: .*$_->[2]/s, "$_->[0] = $_->[1] is refused");
}
is(alter('shared_memory_type', 'sysv'), 'restart required', 'a value is accepted');
like(alter('huge_pages', 'on'), qr/could not start: huge pages not supported/, 'and one that conflicts with it is not');
alter($_, undef) for qw(shared_memory_type logging_collector);
$c->becomes(\&pending, '', 'the refused changes have left nothing behind');
ok(-s "$data/postmaster.pid", "the trials have left the member's lock file alone");

# PostgreSQL only logs these at a reload.
my $broken = 'reload: the configuration files contain errors, see the server log';
for (
	[ 'postgresql.conf', "ssl_dh_params_file = 'missing.pem'" ],
	[ 'postgresql.conf', 'work_mem = lots' ],
	[ 'pg_hba.conf', 'host all all nowhere/99 trust' ],
	[ 'pg_ident.conf', 'incomplete' ])
{
	my $length = -s "$data/$_->[0]";
	QuantaCluster::append_file("$data/$_->[0]", "$_->[1]\n");
	reload();
	$c->becomes(\&pending, $broken, "\"$_->[1]\" in $_->[0] is pending");
	truncate("$data/$_->[0]", $length) or die "could not truncate $_->[0]: $!";
	reload();
	$c->becomes(\&pending, '', 'until it is corrected');
}
like(QuantaCluster::slurp($c->node(1)->{log}), qr/failed a trial start: invalid value for parameter "work_mem"/, 'the log has the reason');

rename("$data/server.key", "$data/away.key") or die "could not rename the key: $!";
$c->becomes(\&pending, $broken, 'a missing TLS key is reported without a reload');
rename("$data/away.key", "$data/server.key") or die "could not rename the key: $!";
$c->becomes(\&pending, '', 'and so is its return');

rename("$data/server.key", "$data/away.key") or die "could not rename the key: $!";
is(alter('work_mem', '5MB'), 'not yet applied', 'a mistake in the files blocks no other change, but is reported');
like(alter('max_wal_size', '16MB'), qr/could not start: .*max_wal_size/, 'and does not excuse another one');
kill 'KILL', $c->sql(1, q{SELECT pid FROM pg_stat_activity WHERE backend_type = 'checkpointer'});
$c->wait_for(sub { QuantaCluster::slurp($c->node(1)->{log}) =~ /reinitializing.*failed a trial start/s }, 60, 'the files are tried again');
$c->await_primary;
$c->becomes(\&pending, $broken, 'a crash restart does not hide it');
rename("$data/away.key", "$data/server.key") or die "could not rename the key: $!";
is(alter('work_mem', undef), 'applied', 'the next reload ends that');

# A member overrides archive_library, so PostgreSQL does not notice a change.
reload("SET archive_mode = on");
restart();
QuantaCluster::append_file("$data/postgresql.conf", "archive_library = 'basic_archive'\n");
reload();
$c->becomes(\&pending, 'restart: archive_library', 'another archive module is pending');

done_testing();
