# quantadb.role_change_command is told the current role, in order, and cannot harm its server.
use strict;
use warnings;
use QuantaCluster;
use Test::More;

my $c = QuantaCluster->new(n => 3);
my $dir = $c->{dir};
my $name = q{$(>x);'*"};

# A call that hangs ignores SIGTERM.  The next call notes whether it is still there.
QuantaCluster::append_file("$dir/hook", <<'END');
cd "$(dirname "$0")" || exit
if [ -e "hung.$4" ] && kill -0 "$(cat "hung.$4")"; then echo overlap >>"calls.$4"; fi
if [ "$2" = primary ] && [ -e "hang.$4" ]; then
	trap '' TERM
	echo $$ >"new.$4" && mv "new.$4" "hung.$4"
	exec yes flood
fi
if [ -e "fail.$4" ]; then echo 'a secret' >&2; exit 7; fi
rm -f "hung.$4"
echo "$#|$1|$2|$3|$4" >>"calls.$4"
END
chmod 0644, "$dir/hook";

sub touch { my ($file) = @_; return QuantaCluster::append_file("$dir/$file", '') }
sub calls { my ($i) = @_; return QuantaCluster::slurp("$dir/calls.n$i") // '' }
sub log_of { my ($i) = @_; return QuantaCluster::slurp($c->node($i)->{log}) }

sub is_told
{
	my ($i, $role, $what) = @_;
	local $Test::Builder::Level = $Test::Builder::Level + 1;
	return $c->becomes(sub { (split /\n/, calls($i))[-1] }, "4|on_role_change|$role|$name|n$i", $what);
}

sub configure
{
	my ($i, $setting, $value) = @_;
	$c->sql($i, $_) for "ALTER SYSTEM SET quantadb.role_change_$setting = '$value'", 'SELECT pg_reload_conf()';
	return;
}

sub problem_becomes
{
	my ($i, $cause, $what) = @_;
	local $Test::Builder::Level = $Test::Builder::Level + 1;
	return $c->sql_becomes(2, "SELECT cause FROM quantadb_problems WHERE name = 'role_command_failed' AND node = 'n$i'",
		$cause, $what);
}

$c->{conf} = "quantadb.role_change_command = 'sh $dir/hook'\nquantadb.role_change_timeout = 1h";
$c->create_first(1);
$c->sql(1, 'CREATE EXTENSION quantadb');
is(calls(1), '', 'a server outside a cluster calls nothing');
$c->sql(1, "SELECT quantadb_init(\$name\$$name\$name\$)");
$c->wait_for(sub { $c->write_ok(1) }, 30, 'n1 takes writes');
$c->be_patient(1);
$c->join_copy($_) for 2, 3;
$c->wait_complete;
is_told(1, 'primary', 'the names arrive as they are');
is_told($_, 'replica', "n$_ is told at its start") for 2, 3;

subtest 'the setting is local' => sub {
	$c->sql(1, 'CREATE ROLE admin IN ROLE quantadb_admin');
	like(($c->sql_try(1, $_->[0]))[2], $_->[1], $_->[0])
	  for [ q{SELECT quantadb_alter_system('QuantaDB.role_change_command', 'true')}, qr/for the whole cluster/ ],
	  [ q{SELECT quantadb_set('quantadb.role_change_command', 'true')}, qr/unrecognized/ ],
	  [ q{SET ROLE admin; ALTER SYSTEM SET quantadb.role_change_command = 'true'}, qr/42501/ ],
	  [ q{SET quantadb.role_change_command = 'true'}, qr/55P02/ ];
	my $token = $c->sql(1, q{SELECT quantadb_api_token('admin')});
	is(($c->http(1, '/cluster/settings', '-X', 'PATCH', '-H', "Authorization: Bearer $token",
			'-d', '{"quantadb.role_change_command": "true"}'))[0], 400, 'HTTP');
};

subtest 'a call that hangs and floods' => sub {
	touch('hang.n2');
	$c->promote(2);
	$c->wait_for(sub { -e "$dir/hung.n2" }, 30, 'the call hangs');
	ok($c->write_ok(2), 'the new primary accepts writes meanwhile');
	$c->wait_complete;
	is_told(1, 'replica', 'the old one is told after its step-down');

	# Its supervisor outlives the crash restart.
	unlink "$dir/hang.n2";
	kill 'KILL', $c->sql(2, q{SELECT pid FROM pg_stat_activity WHERE backend_type = 'checkpointer'});
	$c->wait_for(sub { !-e "$dir/hung.n2" }, 60, 'the next call');
	$c->wait_complete;
	is_told($_, $_ == $c->await_primary ? 'primary' : 'replica', "after a crash, n$_ knows its role") for $c->all;
	unlike(calls(2), qr/overlap/, 'the next call has waited for the end of the first');
	unlike(log_of(2), qr/flood/, 'the log has none of the output');
};

subtest 'failures' => sub {
	touch('fail.n3');
	configure(3, command => "sh  $dir/hook");
	problem_becomes(3, qr/failed on node n3: .*exit code 7$/, 'an exit code is a problem');
	like(log_of(3), qr/WARNING: .*_command failed.*\n.*output ends with: a secret/, 'its output is logged');
	unlink "$dir/fail.n3";
	problem_becomes(3, '', 'the call is repeated until it succeeds');

	configure(1, command => "$dir/none");
	problem_becomes(1, qr/command not found/, 'a missing program');
	configure(1, timeout => '100ms');
	configure(1, command => 'sleep 1000; :');
	problem_becomes(1, qr/did not finish within/, 'the time limit');
	configure(1, command => '');
	problem_becomes(1, '', 'no command, no problem');
};

subtest 'the end of a member' => sub {
	configure(1, timeout => '1h');
	configure(1, command => "touch $dir/begun; trap \"\" TERM; sleep 1000; :");
	$c->wait_for(sub { -e "$dir/begun" }, 30, 'a call hangs');
	$c->stop(1);
	ok(!$c->postmaster(1), 'a shutdown does not wait for it');
	$c->start(1);
	$c->wait_complete;
	$c->promote(2);
	$c->wait_complete;
	$c->sql(2, q{SELECT quantadb_remove('n3')});
	$c->becomes(sub { calls(3) }, qr/[|]none[|].*[|]n3\n\z/, 'a removed node is told');
};

done_testing();
