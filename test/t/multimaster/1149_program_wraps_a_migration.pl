# quantadb migrate ends a migration only after a command that has succeeded, and says what state it leaves.
use strict;
use warnings;
use IPC::Run;
use QuantaCluster;
use QuantaPeers;
use Test::More;

QuantaPeers::skip_unless_supported();
my $p = QuantaPeers->new_peers(regions => [qw(eu us)]);
my $c = $p->cluster('eu');
$p->sql_all('CREATE SCHEMA app CREATE TABLE t (k int PRIMARY KEY)');
$p->sql_all(q{SELECT quantadb_share_schema('app', home => 'eu', ddl => true)});
$p->converge;

my @psql = ("$ENV{PG_BINDIR}/psql", qw(-X -q -v ON_ERROR_STOP=1 -d), $c->conninfo(1));
my $ways_on = qr/is still open\. The other regions stay read-only.*again, or .*"quantadb migrate app --end"/s;

sub start
{
	my ($region, @arguments) = @_;
	my %run = (input => '', output => '');
	$run{process} = IPC::Run::start(
		[ "$ENV{PG_BINDIR}/quantadb", 'migrate', '-d', $p->cluster($region)->conninfo(1), 'app', @arguments ],
		'<', \$run{input}, '>&', \$run{output}, IPC::Run::timeout(180));
	return \%run;
}

# The exit status, the output, and the state of the migration.
sub finish
{
	my ($run) = @_;
	$run->{process}->finish;
	return join ' ', $run->{process}->full_result >> 8, $run->{output},
	  $p->sql('eu', q{SELECT CASE WHEN migrating_since IS NULL THEN '(closed)' ELSE '(open)' END
		FROM quantadb_shared_schemas});
}

sub migrate { my (@arguments) = @_; return finish(start('eu', @arguments)) }

# The command succeeds when its standard input ends.
sub start_waiting
{
	my $run = start('eu', '--', 'sh', '-c', 'echo started; exec cat');
	$run->{process}->pump until $run->{output} =~ /started/;
	return $run;
}

like(migrate(@$_), qr/\A3 .*either a command.*\(closed\)\z/s, "arguments: @$_") for [], [qw(--end -- true)];
like(finish(start('us', qw(-- echo started))), qr/\A2 (?!.*started).*error: .*\(closed\)\z/s,
	'only the home can migrate');
like(migrate(qw(-- ./missing)), qr/\A127 .*could not execute.*\(closed\)\z/s, 'a missing command leaves nothing open');

like(migrate('--', @psql, '-c', 'ALTER TABLE app.t ADD v text', '-c', 'SELECT 1 / 0'),
	qr/\A1 .*exited with status 1.*$ways_on.*\(open\)\z/s, 'a command that fails leaves the migration open');
isnt(($p->sql_try('us', 'INSERT INTO app.t VALUES (1)'))[0], 0, 'the other region cannot write');
like(migrate(qw(-- /)), qr/\A126 .*$ways_on.*\(open\)\z/s, 'a run that starts nothing does not end it');
like(migrate('--', @psql, '-c', q{INSERT INTO app.t VALUES (1, '$HOME; *')}), qr/\A0 .*NOTICE.*\(closed\)\z/s,
	'the next run continues it, and ends it');
$p->converge;
$p->sql('us', q{INSERT INTO app.t VALUES (2, 'us')});
$p->converge;
$p->all_are(q{SELECT string_agg(v, ' ' ORDER BY k) FROM app.t}, '$HOME; * us', 'both regions have written');

my $run = start_waiting();
like(migrate(qw(--timeout=0.1 --end)), qr/\A2 .*another run.*\(open\)\z/s, 'a second run cannot end the migration');
$run->{process}->signal('TERM');
$run->{process}->pump until $run->{output} =~ /--end/;
like(finish($run), qr/\A143 .*terminated by signal 15.*$ways_on.*\(open\)\z/s, 'a signal goes to the command');
like(migrate('--end'), qr/\A0 .*\(closed\)\z/s, '--end ends the migration');

$run = start_waiting();
is($p->sql('eu', q{SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity WHERE application_name = 'quantadb'
	AND pid IN (SELECT pid FROM pg_locks WHERE locktype = 'advisory')}), 't', 'a run loses its connection');
like(finish($run), qr/\A0 .*Connecting to the primary again.*\(closed\)\z/s, 'and ends the migration over a new one');
done_testing();
