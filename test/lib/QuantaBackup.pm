# QuantaBackup.pm
#	Runs quantadb-backup for the nodes of a QuantaCluster.
#
#	my $backups = QuantaBackup->new($c);		# before the first server is created
#	$backups->take(1);
#	like($backups->run([ 'restore', $directory ]), qr/^0 /);
package QuantaBackup;

use strict;
use warnings;
use FindBin;
use IPC::Run;
use QuantaCluster;
use Test::More;

# The runners copy it above the directory of a benchmark, and above test/t/SUBJECT.
sub program { return (grep { -x } map { "$FindBin::RealBin/$_/quantadb-backup" } '..', '../../..')[0] }

# A release of pgBackRest knows only the versions of PostgreSQL that existed then.
sub skip_unless_supported
{
	my $c = QuantaCluster->new(n => 1);
	my $node = $c->node(1);
	$c->create_first(1, no_preload => 1);
	$c->stop(1);
	my $works = eval {
		QuantaCluster::run_ok(@{ $node->{enter} }, qw(pgbackrest --config=/dev/null --stanza=s --no-online --log-level-file=off),
			"--pg1-path=$node->{data}", "--repo1-path=$c->{dir}/repo", "--lock-path=$c->{dir}", 'stanza-create');
		1;
	};
	return if $works;
	die $@ if $@ !~ /ERROR: \[046\]/;
	return plan(skip_all => 'this pgBackRest does not support this version of PostgreSQL');
}

# Takes more variables.  Without them, the store is a directory.  Backups and segment switches happen only on request,
# and standbys do not test the store.
sub new
{
	my ($class, $c, %more) = @_;
	my $self = bless { cluster => $c, env => { PATH => "$ENV{PG_BINDIR}:$ENV{PATH}", TMPDIR => $c->{dir},
			QUANTADB_CLUSTER_NAME => 'shop', QUANTADB_BACKUP_PATH => "$c->{dir}/store",
			QUANTADB_BACKUP_CHECK => 'off', %more } }, $class;
	QuantaCluster::run_ok(@{ $c->node(1)->{enter} }, 'mkdir', "$c->{dir}/store");
	my ($settings) = $self->run(['settings'], QUANTADB_BACKUP_INTERVAL => 0, QUANTADB_ARCHIVE_TIMEOUT => 0) =~ /^0 (.*)/s
	  or die 'could not print the settings';
	$c->{conf} .= $settings;
	push @{ $c->node($_)->{env} }, $self->assignments for $c->all;
	return $self;
}

sub assignments
{
	my ($self, %more) = @_;
	my %all = (%{ $self->{env} }, %more);
	return map { "$_=$all{$_}" } sort keys %all;
}

# Returns the exit status, a space, and the output.
sub run
{
	my ($self, $arguments, %more) = @_;
	my $run = IPC::Run::start([ @{ $self->{cluster}->node(1)->{enter} }, 'env', $self->assignments(%more), program(), @$arguments ],
		'<', \undef, '>', \my $said, '2>&1', IPC::Run::timeout(900));
	$run->finish;
	return ($run->full_result(0) >> 8) . " $said";
}

sub take
{
	my ($self, $primary, $timeout) = @_;
	my $c = $self->{cluster};
	my $before = $c->sql($primary, 'SELECT now()');
	$c->sql($primary, 'SELECT quantadb_backup()');
	$c->wait_for(sub { $c->sql($primary, "SELECT last_success > '$before' FROM quantadb_backups") eq 't' }, $timeout // 300, 'a backup is taken');
	return;
}

# Returns the name of the segment that this completes.
sub archive
{
	my ($self, $primary) = @_;
	my $c = $self->{cluster};
	$c->sql($primary, q{SELECT pg_logical_emit_message(true, 'test', '')});
	my $segment = $c->sql($primary, 'SELECT pg_walfile_name(pg_switch_wal() - 1)');
	$c->wait_for(sub { $c->sql($primary, "SELECT last_archived_wal >= '$segment' FROM pg_stat_archiver") eq 't' }, 300, 'the WAL is archived');
	return $segment;
}

# The value of QUANTADB_RESTORE_FROM for the cluster of node $i.
sub source
{
	my ($self, $i) = @_;
	return 'shop/' . $self->{cluster}->status($i)->{cluster_id};
}

# Restores the cluster of node $from into the directory of node $i, as a standby.
sub seed
{
	my ($self, $i, $from, %more) = @_;
	my $data = $self->{cluster}->node($i)->{data};
	return $self->run([ qw(restore --standby), $data ], QUANTADB_RESTORE_FROM => $self->source($from),
		PGBACKREST_TABLESPACE_MAP_ALL => "$data.spaces", %more);
}

# Joins a running server that has the extension.  Takes the arguments of QuantaCluster's ask_join.
sub join_standby
{
	my ($self, $i, $from, %args) = @_;
	my $c = $self->{cluster};
	$c->wait_for(sub { $c->state($i) }, 60, "n$i accepts connections");
	my (undef, undef, $error) = $c->ask_join($i, $from, keep => 1, %args);
	die "quantadb_join on n$i: $error" if $error =~ /ERROR: +(?!57P)/;
	$c->wait_for(sub { $c->state($i) eq 'replica' }, 600, "n$i streams");
	return $c->wait_replayed($i, $from);
}

1;
