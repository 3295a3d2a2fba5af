# QuantaPeerWriters.pm
#	A client in each region that keeps writing two shared tables, and a check that none of its commits is lost.
#
#	$p->sql_all(QuantaPeerWriters::tables('app'));
#	my $writers = QuantaPeerWriters->start($p, 'app');
#	$writers->advance;
#	$writers->finish;
#
# Each transaction inserts a row into "events", and increments the counter in "totals".  The clients connect to the
# first member of their region.
package QuantaPeerWriters;

use strict;
use warnings;
use DBI;
use List::Util qw(any);
use POSIX ();
use Test::More;
use Time::HiRes qw(sleep);

# A restart, a fence or a restore explains these.  DBD::Pg reports some lost connections as 22000.
my $expected_state = qr/^(?:08...|57P0.|22000|25006|40001|55000)$/;

# The commands that create and share the tables.
sub tables
{
	my ($schema) = @_;
	return <<"SQL";
CREATE TABLE $schema.events (region text, n int, id bigserial, PRIMARY KEY (region, n));
CREATE TABLE $schema.totals (k int PRIMARY KEY, n bigint NOT NULL);
INSERT INTO $schema.totals VALUES (1, 0);
SELECT quantadb_share('$schema.events', 'latest'), quantadb_share('$schema.totals', 'latest', counters => '{n}');
SQL
}

sub start
{
	my ($class, $p, $schema) = @_;
	my $self = bless { p => $p, schema => $schema, parent => $$ }, $class;
	for my $region ($p->regions)
	{
		QuantaCluster::append_file($self->file($region), '');
		my $pid = fork // die "could not fork: $!";
		POSIX::_exit(eval { $self->write_rows($region); 1 } ? 0 : 1) if !$pid;
		$self->{pids}{$region} = $pid;
	}
	return $self;
}

# It has a line for each transaction: its number, and "ok" or the error.
sub file { my ($self, $region) = @_; return $self->{p}->cluster($region)->{dir} . '/writes' }
sub outcomes { my ($self, $region) = @_; return QuantaCluster::slurp($self->file($region)) =~ /^(.*)\n/mg }
sub commits { my ($self, $region) = @_; return map { /^(\d+) ok$/ } $self->outcomes($region) }

sub write_rows
{
	my ($self, $region) = @_;
	my $source = 'dbi:Pg:' . $self->{p}->cluster($region)->conninfo(1);
	my ($session, $n);
	while (getppid() == $self->{parent} && !-e $self->file($region) . '.stop')
	{
		sleep 0.2;
		$session ||= DBI->connect($source, '', '', { PrintError => 0, PrintWarn => 0 }) or next;
		$n++;
		my $committed = $session->do("INSERT INTO $self->{schema}.events (region, n) VALUES ('$region', $n);
			UPDATE $self->{schema}.totals SET n = n + 1");
		my $outcome = $committed ? 'ok' : $session->state . ' ' . $session->errstr =~ s/\n/ /gr;
		QuantaCluster::append_file($self->file($region), "$n $outcome\n");
		undef $session if !$committed && !$session->ping;
	}
	return;
}

# Waits until every region has committed a transaction that began after this call.
sub advance
{
	my ($self) = @_;
	my %ended = map { $_ => scalar(() = $self->outcomes($_)) } $self->{p}->regions;
	for my $region (sort keys %ended)
	{
		$self->{p}->cluster($region)->wait_for(sub { any { $_ > $ended{$region} + 1 } $self->commits($region) },
			180, "the client in $region commits");
	}
	return;
}

# Stops the clients, and tests what the regions have stored.
sub finish
{
	my ($self) = @_;
	my ($p, $schema) = @$self{qw(p schema)};
	$self->advance;
	QuantaCluster::append_file($self->file($_) . '.stop', '') for $p->regions;
	waitpid($_, 0) for values %{ $self->{pids} };
	$p->converge;
	for my $region ($p->regions)
	{
		my @commits = $self->commits($region);
		my @errors = grep { !/^\d+ ok$/ && (split)[1] !~ $expected_state } $self->outcomes($region);
		is_deeply(\@errors, [], "the client in $region had no unexpected error");
		my $numbers = join(',', @commits);
		$p->all_are("SELECT count(*) FROM $schema.events WHERE region = '$region' AND n IN ($numbers)",
			scalar(@commits), 'and all regions have its ' . @commits . ' commits');
	}
	$p->all_are("SELECT n - (SELECT count(*) FROM $schema.events) FROM $schema.totals", 0, 'each was counted once');
	return;
}

1;
