# The program quantadb: arguments, documentation, completion, status, pause and switchover.
use strict;
use warnings;
use FindBin;
use IPC::Run;
use JSON::PP;
use QuantaCluster;
use QuantaProgram qw(quantadb);
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3);
my $program = "$ENV{PG_BINDIR}/quantadb";

sub runs
{
	my ($i, $arguments, $status, $output, $name) = @_;
	local $Test::Builder::Level = $Test::Builder::Level + 1;
	my ($code, $out, $err) = quantadb($c, $i, @$arguments);
	return like("$code $out$err", qr/\A$status .*$output/s, $name);
}

sub status_becomes
{
	my ($i, $status, $output, $name) = @_;
	local $Test::Builder::Level = $Test::Builder::Level + 1;
	return $c->becomes(sub { join ' ', quantadb($c, $i, 'status') }, qr/\A$status .*$output/s, $name);
}

subtest 'arguments' => sub {
	runs(0, ['--version'], 0, qr/\(QuantaDB\) \d+\.\d+\.\d+$/, 'version');
	runs(1, [], 3, qr/no command specified.*--help/s, 'no command');
	runs(0, [$_], 0, qr/Commands:/, $_) for 'help', '-?';
	runs(0, $_, 0, qr/quantadb status: .*--watch/s, "@$_") for [qw(help status)], [qw(status -?)];
	runs(0, [qw(status -x)], 3, qr/invalid option/, 'unknown option');
	runs(1, ['stats'], 3, qr/unrecognized command "stats"/, 'unknown command');
	runs(1, [qw(pause --json)], 3, qr/unrecognized option.*--json/, 'option of another command');
	runs(1, [qw(pause now)], 3, qr/too many arguments/, 'extra argument');
	runs(1, ['switchover'], 3, qr/too few arguments.*NODE/, 'missing argument');
	runs(1, [ 'status', "--interval=$_" ], 3, qr/invalid value for --interval/, "interval '$_'") for '', 0, 'nan', '2x', '1e9';
	runs(1, [qw(status -d template1)], 3, qr/not installed in this database.*--dbname/s, 'database without the extension');
	runs(1, [ qw(status --json -h), "$c->{dir}/none" ], 3, qr/\{"health":"unknown"\}\n.*connection to server/s, 'no server');
	runs(0, [ 'status', '-d', $c->conninfo(2) =~ s/dbname=\S+//r ], '[01]', qr/as seen from n2/, 'connection string');

	my $errors = "$c->{dir}/errors";
	runs(0, [ qw(upgrade --to 16 --error-file), $errors ], 3, qr/error: cannot upgrade.*hint: /s, 'an error file');
	like(QuantaCluster::slurp($errors), qr/\Acannot upgrade to version "16"\.\nThis version [^\n]*\.\n\z/,
		'has the error and the hint as sentences');
	runs(0, [ qw(upgrade --to 18 --error-file), "$errors/none" ], 3, qr/could not create file/, 'an unusable one');
};

subtest 'documentation and completion' => sub {
	my ($share, $man) = split /\n/, QuantaCluster::run_ok("$ENV{PG_BINDIR}/pg_config", qw(--sharedir --mandir));
	my $page = QuantaCluster::slurp("$man/man1/quantadb.1") =~ s/\\-/-/gr;
	my $manual = QuantaCluster::slurp("$FindBin::RealBin/../../../docs/reference/cli.md");
	my @commands = (quantadb($c, 0, '--help'))[1] =~ /^  ([a-z]+)  /mg;
	cmp_ok(scalar @commands, '>=', 4, '--help lists the commands');
	for my $command (@commands)
	{
		my @options = (quantadb($c, 0, $command, '--help'))[1] =~ /^  (?:-., |    )(--[a-z-]+)/mg;
		is(join(' ', grep { index($page, $_) < 0 } ".SS $command", @options), '', "the manual page describes $command");
		is(join(' ', grep { index($manual, $_) < 0 } "quantadb $command", @options), '', "cli.md describes $command");
	}
	is(QuantaCluster::run_ok('sh', '-c', 'groff -man -ww -z "$0" 2>&1', "$man/man1/quantadb.1"), '', 'groff has no warnings');

	my $bash = sub {
		return QuantaCluster::run_ok('bash', '-c', '. "$0"; COMP_WORDS=("$@"); COMP_CWORD=$(($# - 1));
			_quantadb "$1" "${COMP_WORDS[-1]}" "${COMP_WORDS[-2]}"; echo -n "${COMPREPLY[*]}"',
			"$share/quantadb/quantadb.bash", $program, @_);
	};
	is($bash->(qw(-h db1 sw)), 'switchover', 'bash completes a command');
	is($bash->(qw(status --j)), '--json', 'and its option');
	is($bash->(qw(config s)), 'show set share-hba', 'and its actions');
	is($bash->(qw(pause --j)), '', 'but not that of another command');
	is($bash->(qw(-h sw)) . $bash->(qw(--host sw)), '', 'or the value of an option');

	# Completion needs a terminal.  The line is completed, and then printed instead of run.
	my $zsh = sub {
		return QuantaCluster::run_ok('env', "PATH=$ENV{PG_BINDIR}:$ENV{PATH}", 'TERM=dumb', 'zsh', '-fc', q{
			zmodload zsh/zpty; zpty shell zsh -fi
			zpty -w shell "fpath+=($0); autoload compinit; compinit -uD; quantadb() { if [[ \$* = *--help ]] { command quantadb \$@ } else { print GOT\$? \$@ END\$? } }"
			zpty -w shell "quantadb $1"$'\t'
			zpty -r shell line '*END[0-9]*'; print -r -- $line; zpty -d shell}, "$share/quantadb", @_);
	};
	like($zsh->('-h db1 sw'), qr/GOT\d+ -h db1 switchover END/, 'zsh completes a command');
	like($zsh->('status --j'), qr/GOT\d+ status --json END/, 'and its option');
	like($zsh->('config un'), qr/GOT\d+ config unshare-hba END/, 'and its action');
};

subtest 'status' => sub {
	status_becomes(1, 0, qr/test is healthy, as seen from n1.*^n1 +voter +primary.*^n3 +voter +replica/ms, 'a healthy cluster');
	$c->sql(1, q{SELECT pg_create_physical_replication_slot('consumer', true)});
	runs(1, ['status'], 0, qr/^SLOT .*^consumer +physical +no/ms, 'slots');
	my ($code, $out) = quantadb($c, 1, qw(status --json));
	my $json = decode_json($out);
	is_deeply([ $code, $out =~ tr/\n//, @$json{qw(health primary can_lose problems)}, $json->{slots}[0]{name}, map { $_->{name} } @{ $json->{nodes} } ],
		[ 0, 1, 'healthy', 'n1', 1, [], 'consumer', qw(n1 n2 n3) ], 'JSON on one line');
	$c->sql(1, q{SELECT pg_drop_replication_slot('consumer')});

	$c->sql(2, $_) for q{ALTER SYSTEM SET timezone = 'Asia/Tokyo'}, 'SELECT pg_reload_conf()';
	status_becomes(1, 1, qr/^TimeZone +n2 +Asia\/Tokyo.*^members differ in TimeZone/msi, 'a difference degrades the cluster');
	$c->sql(2, $_) for 'ALTER SYSTEM RESET timezone', 'SELECT pg_reload_conf()';
	status_becomes(1, 0, qr/healthy/, 'until it is removed');
};

subtest 'nodes that are not meant to become the primary' => sub {
	$c->sql(3, $_) for 'ALTER SYSTEM SET quantadb.priority = 0', 'SELECT pg_reload_conf()';
	status_becomes(3, 0, qr/is healthy.*priority is 0/s, 'a priority of 0 is not a problem');
	$c->sql(3, $_) for 'ALTER SYSTEM RESET quantadb.priority', 'SELECT pg_reload_conf()';
	$c->sql(1, q{SELECT quantadb_set_role('n3', 'replica')});
	status_becomes(3, 1, qr/not a voter(?!.*^node n3:)/ms, 'nor is the role of a replica');
	$c->sql(1, q{SELECT quantadb_set_role('n3', 'voter')});
	$c->wait_complete;
	$c->sql_becomes(1, q{SELECT eligible FROM quantadb_nodes WHERE name = 'n3'}, 't', 'its priority is back');
	status_becomes(1, 0, qr/healthy/, 'n3 votes again');
};

subtest 'privileges' => sub {
	$c->sql(1, 'CREATE ROLE nobody LOGIN; CREATE ROLE watcher LOGIN IN ROLE pg_monitor');
	runs(1, [qw(status -U nobody)], 3, qr/permission denied/, 'without privileges, the health is unknown');
	runs(1, [qw(status -U watcher)], 0, qr/healthy/, 'pg_monitor can see the status');
	runs(1, [qw(pause -U watcher)], 2, qr/permission denied/, 'but cannot pause');
	$c->sql(1, 'CREATE DATABASE other');
	QuantaCluster::psql($c->conninfo(1) . ' dbname=other', 'CREATE SCHEMA "H A"; CREATE EXTENSION quantadb SCHEMA "H A"');
	runs(1, [qw(status -d other)], 0, qr/healthy/, 'the extension can be in any schema');
};

subtest 'pause and switchover' => sub {
	runs(2, ['pause'], 0, qr/is paused/, 'pause');
	status_becomes(1, 1, qr/^automatic failover is paused/m, 'shows in the status');
	runs(1, [qw(switchover n2)], 2, qr/error: could not promote.*paused/s, 'a refusal is passed on');
	runs(1, ['resume'], 0, qr/is enabled/, 'resume');
	runs(1, [ 'switchover', q{n2'); --} ], 2, qr/n2'\); --.*members are n1, n2, n3/s, 'an unknown node is refused');
	runs(1, [qw(switchover N2)], 0, qr/n2 is now the primary, in epoch 2/, 'a switchover through the primary');
	is($c->state_now(2), 'primary', 'has taken effect');
	runs(2, [qw(switchover n2 --timeout=2min)], 0, qr/already the primary/, 'and can be repeated');
	$c->wait_complete;
};

subtest 'failures' => sub {
	my ($out, $err) = ('', '');
	my $watch = IPC::Run::start([ $program, qw(status --json --interval 0.2 -d), $c->conninfo(2) ], '<', \undef, '>', \$out, '2>', \$err);
	my $sees = sub { my ($pattern) = @_; $c->becomes(sub { $watch->pump_nb; $out }, $pattern, "--watch shows $pattern"); $out = '' };
	$sees->(qr/"healthy"/);
	$c->sql(2, q{SELECT quantadb_remove('n3')});
	$c->stop(3);
	status_becomes(2, 1, qr/one more voter can stop writes/, 'two voters are degraded');

	# With two voters, the old primary cannot stay to answer.
	runs(2, [qw(switchover n1)], 0, qr/Waiting for the new primary.*n1 is now the primary/s, 'a switchover outlives its connection');
	$sees->(qr/"primary":"n1"/);
	$c->kill_all(1);
	status_becomes(2, 2, qr/is unavailable.*^node n2 cannot reach a primary .*^node n1 is unreachable/ms, 'no primary');
	$c->stop(2, 'immediate');
	$sees->(qr/"health":"unknown"/);
	$watch->kill_kill;
};

done_testing();
