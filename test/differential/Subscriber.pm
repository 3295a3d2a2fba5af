# Subscriber.pm
#	A copy of a script's tables on another server, kept by logical replication.
#
# The copies are heap tables whose only constraint is the primary key, since a deferred constraint
# may be violated in the middle of a transaction.  Two tables have REPLICA IDENTITY FULL, and the
# others are identified by their key.
package Subscriber;

use strict;
use warnings;
use DBI;
use Time::HiRes qw(time sleep);

my @tables = qw(t c audit p0 p1 p2 e n mark);
my $patience = 60;

# new(connection to the source, host, port, db, subscriber => its port, tamper)
sub new
{
	my ($class, $source, %args) = @_;
	my $copy = DBI->connect("dbi:Pg:dbname=$args{db};host=$args{host};port=$args{subscriber}", 'postgres', '',
		{ PrintError => 0, PrintWarn => 0, RaiseError => 1, HandleError => sub { die "copy: $_[0]\n" } });
	return bless { %args, source => $source, copy => $copy }, $class;
}

sub on_source
{
	my ($self, $sql) = @_;
	$self->{source}->do($sql) or die "copy: $sql: " . $self->{source}->errstr . "\n";
	return;
}

sub await
{
	my ($self, $condition, $what) = @_;
	my $until = time + $patience;
	until ($self->{copy}->selectrow_array($condition))
	{
		die "copy: $what did not arrive in $patience s\n" if time > $until;
		sleep 0.02;
	}
	return;
}

sub subscribe
{
	my ($self) = @_;
	my $copy = $self->{copy};
	$self->on_source($_) for 'CREATE TABLE w.mark (x int)', 'ALTER TABLE w.audit REPLICA IDENTITY FULL',
	  'ALTER TABLE w.p1 REPLICA IDENTITY FULL', 'DROP PUBLICATION IF EXISTS twin',
	  'CREATE PUBLICATION twin FOR TABLE ' . join(', ', map { "w.$_" } @tables)
	  . ($self->{tamper} ? " WITH (publish = 'insert, delete, truncate')" : '');
	$copy->do('DROP SCHEMA IF EXISTS w CASCADE; CREATE SCHEMA w');
	for my $table (@tables)
	{
		my ($columns) = $self->{source}->selectrow_array(
			"SELECT string_agg(attname || ' ' || format_type(atttypid, atttypmod), ', ' ORDER BY attnum)
			 || coalesce((SELECT ', ' || pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid = 'w.$table'::regclass AND contype = 'p'), '')
			 FROM pg_attribute WHERE attrelid = 'w.$table'::regclass AND attnum > 0");
		$copy->do("CREATE TABLE w.$table ($columns)");
	}
	$copy->do("CREATE SUBSCRIPTION $self->{db} CONNECTION 'host=$self->{host} port=$self->{port} dbname=$self->{db} user=postgres'
		PUBLICATION twin WITH (streaming = on)");
	$self->await(q{SELECT bool_and(srsubstate IN ('s', 'r')) FROM pg_subscription_rel}, 'the first copy');
	return;
}

# Waits until all commits have arrived, and returns a line for each table whose copy differs.
sub differences
{
	my ($self) = @_;
	my @lines;
	$self->on_source('INSERT INTO w.mark VALUES (1)');
	$self->await('SELECT count(*) FROM w.mark', 'the last commit');
	for my $table (@tables)
	{
		my ($source, $copy) = map { scalar $self->{$_}->selectrow_array(
			"SELECT concat(count(*), ' rows ', md5(string_agg(r::text, '|' ORDER BY r::text))) FROM (SELECT whole FROM w.$table whole) s(r)") } qw(source copy);
		push @lines, "copy of $table differs: $copy, its source has $source" if $copy ne $source;
	}
	return @lines;
}

sub leave
{
	my ($self) = @_;
	$self->{copy}->do("DROP SUBSCRIPTION IF EXISTS $self->{db}");
	$self->{copy}->disconnect;
	return;
}

1;
