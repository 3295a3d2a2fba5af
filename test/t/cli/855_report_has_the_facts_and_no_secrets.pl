# quantadb report collects from all members, also from a witness and without a majority, names those that are down,
# and reads the files of a stopped server.  Secrets and rows are planted, and no archive has any of them.
use strict;
use warnings;
use QuantaCluster;
use QuantaProgram qw(quantadb);
use QuantaWitness;
use Test::More;

my $c = QuantaWitness->new_cluster(n => 3, witnesses => 1, conf => <<'CONF');
archive_command = 'true PLANTED_archive'
ssl_passphrase_command = 'echo PLANTED_ssl'
quantadb.key_passphrase_command = 'echo PLANTED_passphrase_of_keys'
quantadb.misspelled = 'PLANTED_typo'
app.key = 'PLANTED_placeholder'
session_preload_libraries = 'auto_explain'
auto_explain.log_min_duration = 987654321
work_mem = 4321kB
CONF

my @secrets = ('PLANTED', '987654321', 'PRIVATE KEY');
my $archives = 0;

# Returns the exit status with the output, and the unpacked files by name.
sub report
{
	my ($i, @options) = @_;
	my $path = "$c->{dir}/report" . ++$archives;
	my ($code, $out, $err) = quantadb($c, $i, 'report', "$path.tar", '--timeout=120', @options);
	return ("$code $out$err", {}) if !-e "$path.tar";
	mkdir $path or die "$path: $!";
	QuantaCluster::run_ok('tar', '-xf', "$path.tar", '-C', $path);
	my $bytes = QuantaCluster::slurp("$path.tar");
	is(join("\n", map { $bytes =~ /^(.*\Q$_\E.*)/mgi } @secrets), '', "archive $archives has no secret");
	return ("$code $out$err", { map { m{([^/]+)\.txt$} => QuantaCluster::slurp($_) } glob "$path/quantadb-report/*" });
}

sub names { my ($files) = @_; return join ' ', sort keys %$files }

sub await_log
{
	my ($pattern) = @_;
	return $c->wait_for(sub { grep { $c->log_of($_) =~ $pattern } $c->all }, 60, "a member logs $pattern");
}

sub plant_secrets
{
	my $http = $c->node(1)->{host} . ':' . $c->node(1)->{http};
	my @tokens = map { $c->sql(1, "SELECT quantadb_$_") } "api_token('admin')", 'join_token()', 'link_token()';
	push @secrets, map { (split /\./)[2] } @tokens;
	push @secrets, QuantaCluster::slurp($c->node(1)->{data} . '/quantadb/pgsql_tmp_keys/node.pem')
	  =~ /KEY-----\n(.{30})/;
	$c->sql(1, $_) for q{CREATE ROLE watcher LOGIN PASSWORD 'PLANTED_password' IN ROLE pg_monitor},
	  q{CREATE ROLE operator LOGIN IN ROLE quantadb_admin},
	  q{CREATE TABLE t (k text PRIMARY KEY); INSERT INTO t VALUES ('PLANTED_row')},
	  q{DO $$BEGIN RAISE LOG '[failover] PLANTED_by_a_user'; END$$},
	  q{SELECT quantadb_set('webhook_secret', 'PLANTED_webhook_secret')},
	  qq{SELECT quantadb_set('webhooks', 'http://$http/PLANTED_path')},
	  q{SELECT quantadb_alter_system('log_line_prefix', 'PLANTED_prefix ')},
	  q{SELECT quantadb_alter_system('quantadb.backup_command', 'echo [cluster] PLANTED_output >&2; exit 7')};
	$c->sql_try(1, $_) for q{INSERT INTO t VALUES ('PLANTED_row')}, q{SELECT 'PLANTED_statement'::int},
	  q{SELECT quantadb_alter_system('work_mem', 'PLANTED_value')}, q{SELECT quantadb_promote('PLANTED_argument')},
	  qq{SELECT quantadb_add_link('other', '$http', 'PLANTED_link')};
	$c->http(1, '/cluster/promote', '-H', "Authorization: Bearer $tokens[0]", '-d', '{"node": "PLANTED_request"}');
	await_log($_) for qr/Key \(k\)=\(PLANTED_row\)/, qr/asked to promote PLANTED_request/, qr/PLANTED_output/,
	  qr/could not deliver event/;
	$c->wait_for(sub { grep { $_->{event} eq 'backup_failed' } @{ $c->journal(1) } }, 60, 'the backup has failed');
	$c->wait_for(sub { $c->log_of(1) =~ /\[router\] Listening/ }, 60, 'the router listens');
	return $tokens[0];
}

my $token = plant_secrets();

subtest 'a running cluster' => sub {
	my ($outcome, $files) = report(1, qw(-U operator));
	like($outcome, qr/\A0 n1: included\nn2: included\nn3: included\nWrote /, 'all members are included');
	is(names($files), 'node-n1 node-n2 node-n3 summary', 'each has a file');
	is((stat "$c->{dir}/report1.tar")[2] & oct('777'), oct('600'), 'only the owner can read the archive');
	like($files->{"node-n$_"}, qr/^quantadb: \d.*^postgresql: \d.*^node: n$_ .*^quantadb_\w+/ms,
		"n$_ has versions and metrics") for 1 .. 3;
	like($files->{"node-n$_"}, qr/Z n$_ \[\d+\] LOG: \[replication\] Stream connected to primary$/m, "n$_ has its log")
	  for 2, 3;
	like($files->{'node-n1'}, $_, "n1 has $_")
	  for qr/^work_mem = 4321  # configuration file$/m,
	  qr/^archive_command = \[removed\]/m, qr/^app.key = \[removed\]/m,
	  qr/^webhooks = \[removed\]/m, qr/^failover_timeout = \d+ms/m, qr/^n3 witness /m,
	  qr/ backup_failed node=n1: backup command failed: .* 7$/m, qr/ control node=\w*: \[removed\]$/m,
	  qr/LOG: \[http\] %s asked to %s$/m, qr/LOG: \[router\] Listening on port \d+$/m;
};

subtest 'refusals' => sub {
	my ($outcome, $files) = report(1, qw(-U watcher));
	like($outcome . names($files), qr/\A2 .*permission denied.*quantadb_admin\.\n\z/s, 'pg_monitor gets no report');
	like(($c->sql_try(1, 'SET ROLE watcher; SELECT quantadb_report()'))[2], qr/permission denied/, 'nor in SQL');
	is(($c->http(1, '/report'))[0], 401, 'HTTP needs a token');
	like(join(' ', $c->http(1, '/report', '-H', "Authorization: Bearer $token")), qr/\A200 ## Server/, 'of an admin');
	my $existing = "$c->{dir}/existing";
	QuantaCluster::append_file($existing, 'mine');
	like(join(' ', quantadb($c, 1, 'report', $existing)), qr/\A2 .*could not write file/s, 'an existing file');
	is(QuantaCluster::slurp($existing), 'mine', 'is kept');
	like(join(' ', quantadb($c, 1, 'report', "$c->{dir}/none/report.tar", '-U', 'watcher')),
		qr/\A2 .*could not write file/s, 'the file is tried first');
	like((quantadb($c, 1, qw(report - --timeout=120)))[1], qr/\Aquantadb-report\/.*\0{1024}\z/s,
		'standard output gets only the archive');
	like((report(1, '-D', $c->{dir}))[0], qr/\A3 .*PG_VERSION/, 'a directory that is no data directory');
};

subtest 'a member that is frozen or dead' => sub {
	$c->freeze(2);
	my ($outcome, $files) = report(1, '--timeout=1');
	$c->thaw(2);
	like($outcome, qr/\A1 n1: included\nn2: missing, because could not reach/, 'a frozen member is named');
	like($files->{summary}, qr/^n2: missing/m, 'also in the archive');

	# Without the vote of n2, the last subtest has two members that are no majority.
	$c->wait_complete;
	$c->sql(1, q{SELECT quantadb_set_role('n2', 'replica')});
	my $data = $c->node(2)->{data};
	$c->wait_for(sub { QuantaCluster::slurp("$data/quantadb/report") =~ /^n2 replica .*Stream connected/ms },
		60, 'n2 saves');
	$c->kill_all(2);
	$c->sql_becomes(1, q{SELECT count(*) FROM quantadb_problems WHERE name = 'member_unreachable'}, 1, 'n2 is missed');
	($outcome, $files) = report(1, '-D', $data);
	like($outcome, qr/\A1 n1: included\nn2: missing.*\nn3: included\ndata directory: included/,
		'a dead member is named');
	like($files->{'node-n1'}, qr/^warning member_unreachable: node n2 is unreachable$/m, 'the problem is listed');
	like($files->{'data-directory'},
		qr/^pg_control: in archive recovery.*^node: n2 .*^work_mem = 4321 .*Stream connected/ms,
		'its files have its state and log');
};

subtest 'a stopped cluster' => sub {
	$c->stop($_) for 3, 1;
	like((report(1))[0], qr/\A3 .*--pgdata/s, 'without a server, the command needs a data directory');
	my ($outcome, $files) = report(3, '-D', $c->node(3)->{data});
	like($outcome, qr/\A1 running members: missing.*^data directory: included/ms, 'which is enough');
	like($files->{'data-directory'}, qr/^node: n3 .*Stream connected/ms, 'also for a witness');
};

subtest 'a restart without a majority' => sub {
	QuantaCluster::append_file($c->node(3)->{data} . '/node.conf', "quantadb.node_name = '-a *b'\n");
	$c->start($_) for 2, 3;
	$c->wait_for(sub { (($c->http(3, '/cluster/problems'))[1] // '') =~ /no_majority/ && $c->state(2) ne '' },
		60, 'both answer');
	my ($outcome, $files) = report(2);
	like($outcome, qr/\A1 n1: missing.*\nn2: included\nn3: included/, 'the running members are included');
	like($files->{'node-n3'}, qr/^critical no_majority.*Stream connected/ms, 'with their messages from before');
	is(names((report(3))[1]), 'node0--a__b summary', "a witness's host reports on itself, in a file with a safe name");
};

done_testing();
