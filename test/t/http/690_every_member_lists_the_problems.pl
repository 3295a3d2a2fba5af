# A problem of one member appears on the others, in SQL, HTTP, the metrics and the program, and leaves again.
use strict;
use warnings;
use JSON::PP;
use QuantaCluster;
use QuantaProgram qw(quantadb);
use QuantaProtocol qw(open_socket startup);
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3, conf => "archive_mode = on\narchive_command = 'test ! -e ../archive_down'\n");
$c->sql(1, $_) for 'CREATE TABLE t (x int)', 'CREATE ROLE watcher LOGIN IN ROLE pg_monitor';

sub row_becomes
{
	my ($i, $name, $want, $what) = @_;
	local $Test::Builder::Level = $Test::Builder::Level + 1;
	return $c->sql_becomes($i, "SELECT node, severity, cause FROM quantadb_problems WHERE name = '$name'", $want, $what);
}

sub configure
{
	my ($i, $setting, $value) = @_;
	$c->sql($i, $_) for defined $value ? "ALTER SYSTEM SET $setting = '$value'" : "ALTER SYSTEM RESET $setting", 'SELECT pg_reload_conf()';
	return;
}

sub finish_segment { return $c->sql(1, 'INSERT INTO t VALUES (1); SELECT pg_switch_wal()') }

my $serious = q{SELECT string_agg(name, ' ') FROM quantadb_problems WHERE severity <> 'notice' AND name <> 'disk_filling'};
$c->sql_becomes($_, $serious, '', "n$_ finds nothing wrong") for $c->all;

subtest 'archiving fails on the primary' => sub {
	QuantaCluster::append_file("$c->{dir}/archive_down", '');
	finish_segment();
	my %problem = (node => 'n1', name => 'archive_failing', severity => 'warning', cause => 'WAL archiving is failing on node n1',
		runbook => 'docs/runbook.md#quantadbarchivefailing');
	row_becomes(3, 'archive_failing', "n1|warning|$problem{cause}", 'a standby has the row');
	my $answer = decode_json(($c->http(3, '/cluster/problems'))[1]);
	is_deeply([ grep { $_->{name} eq 'archive_failing' } @{ $answer->{problems} } ], [ \%problem ], 'and so does HTTP');
	is($answer->{health}, 'degraded', 'with the verdict');
	like(($c->http(3, '/metrics'))[1], qr/^quantadb_problem\{name="archive_failing",node="n1",severity="warning",runbook="\Q$problem{runbook}\E"\} 1$/m,
		'and the metrics');
	my ($code, $out) = quantadb($c, 3, qw(status --json));
	is_deeply([ $code, grep { $_->{name} eq 'archive_failing' } @{ decode_json($out)->{problem_list} } ], [ 1, \%problem ], 'and the program');
	unlink "$c->{dir}/archive_down" or die "could not remove archive_down: $!";
	finish_segment();
	row_becomes(3, 'archive_failing', '', 'the problem leaves');
};

subtest 'a feature adds a problem, whose details need a login' => sub {
	configure(1, 'quantadb.backup_command', 'exit 77');
	row_becomes(2, 'backup_failing', qr/^\|warning\|the last backup has failed: .*77/, 'SQL has the details');
	like(($c->http(2, '/cluster/problems'))[1], qr/"the last backup has failed"/, 'HTTP does not');
	configure(1, 'quantadb.backup_command');
	row_becomes(2, 'backup_failing', '', 'the problem leaves');
};

subtest 'replay is behind' => sub {
	$c->sql(2, 'SELECT pg_wal_replay_pause()');
	finish_segment() for 1 .. 18;
	row_becomes(3, 'replay_lag', qr/^n2\|warning\|replay on node n2 is \d+ s and \d+ MB behind$/, 'the other standby knows');
	$c->sql(2, 'SELECT pg_wal_replay_resume()');
	row_becomes(3, 'replay_lag', '', 'the problem leaves');
};

subtest 'the connection slots are taken' => sub {
	my @sessions;
	for (1 .. 47)
	{
		my $socket = open_socket(@{ $c->node(2) }{qw(host sql)}) or die "could not connect: $!";
		syswrite($socket, startup(database => 'postgres'));
		push @sessions, $socket;
	}
	row_becomes(1, 'connection_slots', qr/^n2\|warning\|node n2 has 4[7-9] connections, .* at 47$/, 'the primary knows');
	my @watcher = (qw(status -U watcher -h), $c->node(2)->{host});
	$c->becomes(sub { join ' ', quantadb($c, 0, @watcher, '-p', $c->node(2)->{sql}) }, qr/^3 .*connection slots/s, 'that member refuses the program');
	$watcher[-1] .= ',' . $c->node(3)->{host};
	like(join(' ', quantadb($c, 0, @watcher, '-p', join(',', map { $c->node($_)->{sql} } 2, 3))),
		qr/^1 .*as seen from n3.*^connection_slots +warning +docs/ms, 'which then asks the next host');
	close $_ for @sessions;
	row_becomes(1, 'connection_slots', '', 'the problem leaves');
};

subtest 'no commit completes' => sub {
	$c->sql(1, 'SELECT quantadb_pause()');
	configure(1, 'quantadb.stall_timeout', '2s');
	$c->signal_receivers('STOP', 1);
	$c->sql(1, 'SET synchronous_commit = local; INSERT INTO t VALUES (1)');
	row_becomes(2, 'commits_stalled', qr/^n1\|critical\|primary n1: commits cannot complete/, 'a standby has the reason');
	like(join(' ', quantadb($c, 2, 'status')), qr/^2 Cluster test is unavailable/, 'the cluster is unavailable');
	$c->signal_receivers('CONT', 1);
	configure(1, 'quantadb.stall_timeout');
	row_becomes(2, 'commits_stalled', '', 'the problem leaves');
};

$c->sql(1, 'SELECT quantadb_resume()');
$c->sql_becomes($_, $serious, '', "n$_ finds nothing wrong at the end") for $c->all;
done_testing();
