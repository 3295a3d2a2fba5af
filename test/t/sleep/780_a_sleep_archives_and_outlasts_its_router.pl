# A cluster sleeps once its last commit is archived, in spite of failing logins and of a restart of the router member.
use strict;
use warnings;
use QuantaProtocol qw(read_message startup);
use QuantaSession;
use QuantaSleep;
use Test::More;

my $c = QuantaSleep->new_cluster(n => 1, conf_of => sub {
	return $_[0] == 1 ? "archive_mode = on\narchive_command = 'test ! -e refuse && { ! grep -q last-commit %p || touch has_commit; }'" : '';
});
my ($r, $data) = ($c->{router}, $c->node(1)->{data});
my $session = $c->session;

# A slow wake must not cause a second election.
$c->sql(1, q{SELECT quantadb_set('open_timeout', '60s')});

like(($c->sql_try(1, q{SELECT quantadb_alter_system('quantadb.sleep_after', '0')}))[2], qr/must be set on the router member/,
	'a parameter of the router member cannot be shared');

$session->sql($_) for q{SET work_mem = '17MB'}, 'CREATE TABLE t (x text)';
QuantaSleep::write_file("$data/refuse", '');

# The header of a WAL page can split one of the rows.
$session->sql(q{INSERT INTO t SELECT 'last-' || 'commit' FROM generate_series(1, 2)});
$c->configure_sleep(sleep_after => '300ms');
$c->wait_for(sub { $c->calls('sleep') || $c->sleep_status('why_not') =~ /not archived yet/ }, 60, 'an attempt to sleep');
is($c->calls('sleep'), 0, 'a commit that is not archived keeps the cluster awake');
$c->before(sleep => "[ ! -e $data/has_commit ] || touch $c->{dir}/was_archived");
unlink "$data/refuse";

# After its failures, the archiver would rest for a minute.
$session->sql(q{INSERT INTO t VALUES (NULL); SELECT pg_switch_wal()});
$c->await_sleep;
ok(-e "$c->{dir}/was_archived", 'the commit is in the archive before the stop');

$c->stop($r);
$c->start($r);
$c->becomes(sub { ($c->http($r, '/readiness'))[0] }, 200, 'the router member restarts during the sleep');
is($session->sql('SHOW work_mem'), '17MB', 'a session from before wakes the cluster');
$c->await_sleep;
is($session->sql('BEGIN; SELECT max(x) FROM t'), 'last-commit', 'and lets it sleep again');
$c->becomes(sub { $c->sleep_status('why_not') }, 'a session is in a transaction', 'unless it is in a transaction');
$c->becomes(sub { $session->sql('SELECT event || reason FROM quantadb_journal WHERE event ~ $$^(slept|woke)$$ ORDER BY number DESC LIMIT 1') },
	qr/^wokethe client at [\d.]+ needed it$/, 'the journal names the client');
is($session->sql(q{SELECT string_agg(event, ' ') FROM quantadb_journal
	WHERE event ~ '^(open_epoch|report|seat|gate_open|woke)$' AND epoch = (SELECT max(epoch) FROM quantadb_journal)}),
	'woke', 'and has no election for that wake');

# This client is asked for a password, and never sends one.
QuantaSleep::write_file("$data/pg_hba.conf", "host all stranger all password\n" . QuantaCluster::slurp("$data/pg_hba.conf"));
$session->sql($_) for 'COMMIT; BEGIN', 'SELECT pg_reload_conf()';
my $stranger;
$c->wait_for(sub {
	$stranger = QuantaSession->dial($c, $r)->put(startup(user => 'stranger', database => 'postgres'));
	return (read_message($stranger->{socket}, time + 60))[1] eq pack('N', 3);
}, 60, 'a password is requested');
$session->sql('COMMIT');
like($stranger->answer, qr/FATAL:57P03/, 'a login that stalls is ended');
$c->await_sleep;
is($c->running, 0, 'and the cluster sleeps');
done_testing();
