# WorkCoverage.pm
#	Which of the server's kinds of WAL record and which of its commands the work has produced, and when.
package WorkCoverage;

use strict;
use warnings;
use File::Basename qw(dirname);
use List::Util qw(any uniq);
use QuantaCluster;
use Test::More;

our @moments = ('open', 'just after', 'after a checkpoint');

# What no work can produce, with the reason.
my %impossible = (
	'XLOG/NOOP' => 'PostgreSQL writes none',
	'XLOG/FPW_CHANGE' => 'a member keeps full_page_writes on',
	'Heap/HOT_UPDATE+INIT' => 'the old version is on the same page',
	map({ ("$_/ASSIGN_LSN" => 'only wal_level = minimal writes it') } qw(Gist XLOG)),
	map({ $_ => 'no statement has this tag' } '???', 'ALTER ACCESS METHOD', 'ALTER CAST', 'ALTER CONSTRAINT',
		'ALTER TRANSFORM', 'CLOSE', 'COPY FROM', 'CREATE CONSTRAINT', 'CREATE ROUTINE', 'DISCARD', 'DROP CONSTRAINT',
		'LOGIN'));

# What the changes of state write themselves.
my @from_changes = qw(XLOG/CHECKPOINT_SHUTDOWN XLOG/END_OF_RECOVERY XLOG/PARAMETER_CHANGE XLOG/OVERWRITE_CONTRECORD
  quantadb/EPOCH);

# What needs an ability of WorkGenerator, or a setting.
my %needs = (
	logical => [qw(Heap/TRUNCATE Heap2/NEW_CID Heap2/REWRITE Transaction/INVALIDATION)],
	timestamps => [qw(CommitTs/ZEROPAGE CommitTs/TRUNCATE)],
	prepared => [ map("Transaction/$_", qw(PREPARE COMMIT_PREPARED ABORT_PREPARED)), 'PREPARE TRANSACTION',
		'COMMIT PREPARED', 'ROLLBACK PREPARED' ],
	transactions => [qw(CLOG/ZEROPAGE CLOG/TRUNCATE CommitTs/ZEROPAGE CommitTs/TRUNCATE MultiXact/TRUNCATE_ID
		XLOG/NEXTOID)],
	observer => ['SECURITY LABEL'],
	wal_level_replica => ['XLOG/LOGICAL_DECODING_STATUS_CHANGE']);

# Compiles observer.c, and returns the library's path.
sub build_observer
{
	my ($directory) = @_;
	my $headers = QuantaCluster::run_ok("$ENV{PG_BINDIR}/pg_config", '--includedir-server') =~ s/\n//r;
	QuantaCluster::run_ok(qw(cc -shared -fPIC -D_GNU_SOURCE), "-I$headers", '-o', "$directory/observer.so",
		dirname(__FILE__) . '/observer.c');
	chmod(0755, "$directory/observer.so") or die "could not change the mode of observer.so: $!";
	return "$directory/observer.so";
}

# Takes the WorkClients of the cluster and of the oracle, whose sessions load the observer.
sub new
{
	my ($class, $member, $oracle, $observer) = @_;
	my $session = $member->log_in('postgres');
	$member->request($session, 'CREATE EXTENSION pg_walinspect');
	my @all = map {
		$member->request($session, "CREATE FUNCTION pg_temp.$_() RETURNS text LANGUAGE c AS '$observer'");
		uniq split /\n/, ($member->request($session, "SELECT pg_temp.$_()") =~ / D:(.*) C:/s)[0];
	} qw(list_records list_commands);
	my %excused = (%impossible, map { $_ => 1 } @from_changes);
	my @wanted = grep { !$excused{$_} } @all;
	return bless { member => $member, oracle => $oracle, wanted => \@wanted, rows => [] }, $class;
}

# A record in front of this position is flushed.
sub position
{
	my ($self) = @_;
	return ($self->{member}->rows('postgres', q{SET LOCAL synchronous_commit = local;
		SELECT pg_logical_emit_message(true, 'flush', '')}))[0];
}

# Runs a sub, and adds the records and commands that it produces to a set.
sub observe
{
	my ($self, $set, $work) = @_;
	my $start = $self->position;
	$self->{oracle}{commands} = $set;
	$work->();
	my $end = $self->position;
	$set->{$_} = 1 for $self->{member}->rows('postgres', qq{SELECT "resource_manager/record_type"
		FROM pg_get_wal_stats('$start', '$end', true) WHERE count > 0});
	$self->{oracle}{commands} = {};
	return;
}

sub lacking
{
	my ($self, $set, $abilities) = @_;
	my %excused = map { $_ => 1 } map { @{ $needs{$_} } } grep { !$abilities->{$_} } keys %needs;
	return grep { !$set->{$_} && !$excused{$_} } @{ $self->{wanted} };
}

# Notes what has met a change of state.  Takes a set, with the abilities of its work, for each moment.
sub meet
{
	my ($self, $change, %at) = @_;
	my @counts;
	for my $moment (@moments)
	{
		my ($set, $abilities) = @{ $at{$moment} };
		my @met = grep { $set->{$_} } @{ $self->{wanted} };
		push @counts, sprintf('%3d, %3d', scalar(grep { m{/} } @met), scalar(grep { !m{/} } @met));
		$self->{met}{$moment}{$_} = 1 for @met;
		is(join(', ', $self->lacking($set, $abilities)), '', "$change: every kind of record and command, $moment")
		  if $moment ne 'open';
	}
	push @{ $self->{rows} }, [ $change, @counts ];
	return;
}

sub report
{
	my ($self, $abilities) = @_;
	my @wanted = @{ $self->{wanted} };
	my @never = grep { my $name = $_; !any { $_->{$name} } values %{ $self->{met} } } @wanted;
	note(sprintf('of %d kinds of record and %d commands, these met each change:',
			scalar(grep { m{/} } @wanted), scalar(grep { !m{/} } @wanted)));
	note(sprintf('%-28s %-12s %-12s %s', @$_)) for [ 'change', @moments ], @{ $self->{rows} };
	note('never in an open transaction or command: ', join ', ', $self->lacking($self->{met}{open}, $abilities));
	note('not with these settings: ', join(', ', @never) || 'nothing');
	return;
}

1;
