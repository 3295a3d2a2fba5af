# One node.  A command or a configuration that does not work refuses or aborts the upgrade, and a command
# that fails only after the decision does not stop it.  The rehearsal shows what needs attention afterward.
# A failing archive and a changed collation also prevent the upgrade.
use strict;
use warnings;
use QuantaCluster;
use QuantaUpgrade qw(old_bindir new_bindir upgrade);
use Test::More;

new_bindir();
my $old_programs = old_bindir();
my $c = QuantaCluster->new(n => 1);
my $dir = $c->{dir};
my $data = $c->node(1)->{data};
$c->{conf} = qq{quantadb.backup_command = 'echo \$(cat PG_VERSION) \$PGSTANZA >>$dir/backups'\nquantadb.backup_interval = 1d\n};
$c->{conf} .= "archive_mode = on\narchive_command = 'test ! -e $dir/away && cp %p $dir/archived.%f'\n";
$c->node(1)->{env} = ['PGSTANZA=shop'];
$c->create_first(1, initdb => ['--wal-segsize=1']);
$c->init(1);
$c->sql(1, 'CREATE TABLE t (x int)');
$c->sql_becomes(1, 'SELECT last_success IS NOT NULL FROM quantadb_backups', 't', 'the old version is backed up');

my $stop = "'$old_programs/pg_ctl' -D '$data' -t 600 stop";
my $start = "'$old_programs/pg_ctl' -D '$data' -t 600 -l '$dir/n1.log' start";

sub with_commands
{
	my ($stopper, $starter, @options) = @_;
	return join ' ', upgrade($c, 1, [ '--stop-command', $stopper, '--start-command', $starter, @options ], "PATH=$dir:$ENV{PATH}");
}

# ---- mistakes that show without running the commands ----
QuantaCluster::append_file("$dir/sudo", "#!/bin/sh\necho 'sudo: a password is required'; exit 1\n");
chmod 0755, "$dir/sudo";
like(with_commands("$dir/missing", 'true', '--check'), qr/^2 .*not found.*cannot run --stop-command/s, '--check finds a missing program');
like(with_commands($stop, 'true "', '--check'), qr/^2 .*cannot run --start-command/s, 'a syntax error');
like(with_commands($stop, 'A=1 sudo systemctl start pg-%v && true', '--check'),
	qr/^2 .*password is required.*cannot run --start-command "A=1 sudo systemctl start pg-18/s, 'and a refusal of sudo');

# ---- failures in the pause ----
# The program skips its rehearsal if the cluster is already frozen.
my $attempt = 1;

QuantaCluster::append_file("$dir/away", '');
$c->sql(1, "SELECT quantadb_upgrade_ready($attempt, 18, 900000)");
$c->sql_try(1, "SELECT quantadb_upgrade_start($attempt)");
$c->sql_becomes(1, 'SELECT phase, reason FROM quantadb_upgrade',
	'aborted|the primary could not archive its last WAL', 'a failure of the archiver aborts the upgrade');
like(join(' ', upgrade($c, 1, [qw(--check --max-pause 1)])),
	qr/^2 .*segment \w+ has not been archived/s, 'and then the rehearsal refuses it');
unlink "$dir/away" or die "could not remove the mark: $!";

sub aborted
{
	my ($stopper, $starter, $pattern, $name, @options) = @_;
	$attempt++;
	$c->sql(1, "SELECT quantadb_upgrade_ready($attempt, 18, 900000)");
	$c->sql_try(1, "SELECT quantadb_upgrade_start($attempt)");
	$c->sql_becomes(1, 'SELECT phase, pg_is_in_recovery() FROM quantadb_upgrade', 'frozen|t', 'the cluster is frozen');
	like(with_commands($stopper, $starter, @options), qr/^2 .*$pattern/s, $name);
	$c->wait_for(sub { $c->write_ok(1) }, 60, 'the old version accepts writes');
	return;
}
if ($ENV{QUANTADB_UPGRADE_ALL_COMMANDS})
{
	aborted('true', "$start # %v", qr/did not stop the server.*is aborted/s, 'a stop command that does nothing aborts the upgrade');
	aborted('sleep 3000', $start, qr/killed after 10 s.*stop command failed.*is aborted/s, 'so does one that hangs', '--max-pause', 1);
}
aborted($stop, 'false %v', qr/did not start the server.*is aborted.*started with pg_ctl/s, 'a start command that fails aborts the upgrade');
aborted($stop, "$start && echo ssl = on >>'$data/node.conf' # %v", qr/server\.crt.*does not accept the configuration.*is aborted/s,
	'so does a late change with which no server starts');
$c->write_settings(1);

# ---- failures after the decision ----
my $has_locale = -e '/usr/share/i18n/locales/li_NL';
if ($has_locale)
{
	my $locales = "$data/quantadb/locales";
	mkdir $locales or die "$locales: $!";
	QuantaCluster::run_ok(qw(localedef -i li_NL -f ISO-8859-1), "$locales/li_NL.ISO-8859-1");
	QuantaCluster::append_file("$locales/ready", '');
	$c->sql(1, q{CREATE DATABASE shop LOCALE 'li_NL.ISO-8859-1' ENCODING LATIN1 TEMPLATE template0 COLLATION_VERSION '0.1'});
}
$c->sql(1, q{CREATE EXTENSION amcheck VERSION '1.1';
	CREATE COLLATION "it's" (provider = icu, locale = 'en', version = '0.2'); CREATE TABLE names (name text COLLATE "it's");
	CREATE COLLATION unused (provider = icu, locale = 'en', version = '0.3')});

my $refusal = join ' ', upgrade($c, 1);
like($refusal, qr/^2 .*a collation in use differs/s, 'a changed collation prevents the upgrade');
like($refusal, qr/collation "it's" of database "postgres" has version 0\.2, but PostgreSQL 18 provides version \d/,
	'it names a collation that changes');
unlike($refusal, qr/unused/, 'but only if that is in use');
SKIP:
{
	skip 'no sources of locales', 1 if !$has_locale;
	like($refusal, qr/default collation of database "shop" has version 0\.1, but/,
		'it can use a locale that the member has built');
}
$c->sql(1, 'DROP TABLE names');
$c->sql(1, 'ALTER DATABASE shop REFRESH COLLATION VERSION') if $has_locale;

my $said = with_commands("mkdir '$dir/once' && $stop", "$start # %v");
like($said, qr/^1 .*is decided.*the stop command failed.*This node runs PostgreSQL 18.*started with pg_ctl/s, 'pg_ctl replaces commands that fail later');
my ($rehearsal) = $said =~ /(.*)The rehearsal succeeded/s;
like($rehearsal, qr/pg_upgrade: .*extensions that should be updated.*ALTER EXTENSION "?amcheck"? UPDATE/s, 'the rehearsal shows the notices of pg_upgrade');
ok(-s "$data/quantadb/pg_upgrade_output.d/update_extensions.sql", 'and keeps its reports');
$c->wait_for(sub { $c->write_ok(1) }, 60, 'the new version accepts writes');
$c->becomes(sub { (split /\n/, QuantaCluster::slurp("$dir/backups"))[-1] },
	'18 shop', 'a backup is due at once, and has the environment of the old server');
my $end = $c->sql(1, q{SELECT substr(pg_walfile_name(end_lsn - 1), 9), end_timeline FROM quantadb_get_upgrade()});
ok(-e sprintf('%s/archived.%08X%s', $dir, reverse split /\|/, $end), 'the last WAL of the old version is archived');
done_testing();
