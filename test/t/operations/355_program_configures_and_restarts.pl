# The commands config and restart of the program quantadb.
use strict;
use warnings;
use QuantaCluster;
use QuantaProgram qw(quantadb);
use QuantaRestart qw(everywhere progress settle);
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3);

sub runs
{
	my ($i, $arguments, $status, $output, $name) = @_;
	local $Test::Builder::Level = $Test::Builder::Level + 1;
	my ($code, $out, $err) = quantadb($c, $i, @$arguments);
	return like("$code $out$err", qr/\A$status .*$output/s, $name);
}

runs(1, ['config'], 0, qr/Nothing is set/, 'an empty configuration');
runs(1, [ 'config', @{ $_->[0] } ], 3, $_->[1], "bad arguments: @{ $_->[0] }") for (
	[ ['edit'], qr/unrecognized action "edit"/ ],
	[ ['set'], qr/missing parameter/ ],
	[ [qw(set work_mem=1MB temp_buffers 9MB)], qr/missing "=" and value after "temp_buffers"/ ],
	[ [qw(reset work_mem=1MB)], qr/unexpected value/ ],
	[ [ 'set', q{search_path='a, b'} ], qr/quotes in .* would become part of the value/ ],
	[ [ 'set', q{app.note = 'it''s'} ], qr/quotes in .* would become part of the value/ ],
	[ [qw(show all)], qr/unexpected argument "all"/ ],
	[ [ 'share-hba', "$c->{dir}/none" ], qr/could not read rules.*No such file/ ],
	[ [qw(share-hba -)], qr/the file is empty/ ]);

runs(2, [ qw(config set log_temp_files=-1), q{app.note=it's a=b} ], 0, qr/log_temp_files on n1: applied.*app.note on n3: applied\n\z/s, 'set');
is(everywhere($c, 'app.note'), join(' ', (q{it's a=b}) x 3), 'the value stays text');
runs(2, [qw(config set work_mem=lots temp_buffers=9MB)], 2, qr/invalid value for parameter "work_mem"/, 'a refusal is passed on');
runs(2, [qw(config reset log_temp_files)], 0, qr/on n3: applied/, 'reset');
runs(1, [ qw(config set), 'work_mem = 6MB', "log_line_prefix=%m [%p] %b \r", 'log_error_verbosity=default' ], 0, qr/on n3: applied/, 'spaces and line ends');
runs(1, [qw(config show --json)], 0, qr/\[\{"name":"app.note",.*"value":"default".*"value":"%m \[%p\] %b ".*\{"name":"work_mem","value":"6MB","version":\d+\}\]\n\z/,
	'are not stored, unless they can be meant');
runs(1, [qw(config set work_mem=DEFAULT --json)], 0, qr/\{"name":"work_mem","nodes":\[\{"node":"n1","status":"applied"\},.*\]\}\n\z/, 'DEFAULT resets');
runs(1, [qw(config reset log_line_prefix log_error_verbosity work_mem)], 0, qr/"work_mem" is not set/, 'so nothing is left to reset');
QuantaCluster::append_file("$c->{dir}/rules", "\xEF\xBB\xBFlocal all all peer\nhost all postgres all trust\nhost all all all reject\n");
runs(2, [ qw(config share-hba), "$c->{dir}/rules" ], 0, qr/pg_hba.conf on n3: applied/, 'share-hba');
runs(3, [qw(config show)], 0, qr/NAME +VALUE\napp.note +it's a=b\npg_hba.conf +host all postgres all trust\npg_hba.conf +host all all all reject\n\z/,
	'show lists only what has taken effect');
runs(3, [qw(config unshare-hba)], 0, qr/pg_hba.conf on n1: applied/, 'unshare-hba');

runs(1, [qw(config set default_transaction_isolation=serializable)], 0, qr/on n2: applied/, 'a default that a standby cannot use');
runs(2, [qw(config reset default_transaction_isolation)], 0, qr/on n2: applied/, 'does not keep the tool from using a standby');

# A typo in one member's files keeps that member from reloading.
sub pending { return $c->sql(1, 'SELECT node, needs, reason FROM quantadb_pending ORDER BY 1, 2') }
my $file = $c->node(3)->{data} . '/node.conf';
my $length = -s $file;
QuantaCluster::append_file($file, "wrok_mem = 1MB\n");
runs(1, [qw(config set work_mem=5MB)], 0, qr/on n2: applied\nwork_mem on n3: not yet applied/, 'a member cannot reload');
$c->becomes(\&pending, 'n3|reload|the configuration files contain errors, see the server log', 'the other members know that');
runs(1, ['status'], 1, qr/n3 +reload +the configuration files.*node n3 could not reload/s, 'status reports it');
settle($c);
runs(1, ['restart'], 2, qr/cannot begin a rolling restart: the configuration files of node "n3"/, 'no restart begins that n3 would not survive');
truncate($file, $length) or die "could not truncate $file: $!";
$c->sql(3, 'SELECT pg_reload_conf()');
$c->becomes(\&pending, '', 'a reload of the corrected file ends that');

runs(1, [qw(restart --follow)], 2, qr/has had no rolling restart/, 'nothing to follow');
runs(1, [qw(restart --pending --cancel)], 3, qr/only one of/, 'conflicting options');
runs(1, [qw(config set shared_buffers=20MB)], 0, qr/on n3: restart required\nRun "quantadb restart --pending"/, 'a pending change is pointed out');
$c->becomes(\&pending, join("\n", map { "n$_|restart|shared_buffers" } $c->all), 'the view lists it for each member');
settle($c);
runs(1, ['status'], '[01]', qr/NODE +NEEDS +REASON\nn1 +restart +shared_buffers\n/, 'and so does status');
my $turn = qr/n\d: the node is restarting\nn\d: the node has restarted\n/;
runs(1, [qw(restart --pending)], 0, qr/Began rolling restart 1\.\n.*$turn.*is now the primary\n.*Rolling restart 1 has completed/s,
	'a restart shows its progress, although its own server restarts');
is(everywhere($c, 'shared_buffers'), '20MB 20MB 20MB', 'and has applied the change');
$c->becomes(\&pending, '', 'nothing is pending');
runs(1, [qw(restart --follow)], 0, qr/Rolling restart 1 has completed/, '--follow begins no other');

# The first standby cannot start with this value.
settle($c);
my $p = $c->await_primary;
$c->sql($_, "ALTER SYSTEM SET unix_socket_directories = '/nonexistent'") for $c->all;
runs($p, [qw(restart --timeout 0.1)], 3, qr/Began rolling restart 2.*timed out.*--follow/s, 'the tool stops waiting');
$c->wait_for(sub { progress($c, $p) =~ /^2\|running\|n(\d)\|.*is unreachable/ && !$c->postmaster($1) }, 60, 'a member fails to start');
runs($p, [qw(restart --timeout 0.5)], 3, qr/Following rolling restart 2.*Waiting, because node "n\d" is unreachable/s, 'a second run follows the first');
runs($p, [qw(restart --cancel)], 0, qr/No further member/, 'cancel');
runs($p, [qw(restart --follow)], 2, qr/rolling restart 2 failed: .*canceled/, 'a failure has its own exit status');
runs($p, ['restart'], 2, qr/cannot begin a rolling restart: node "n\d" is unreachable/, 'no restart begins while the member is down');

done_testing();
