# Two replicas read without a pause while the primary changes.  No strict read misses a commit that was acknowledged
# before it, or that another strict read has shown.
use strict;
use warnings;
use List::Util qw(max);
use QuantaAsyncSession;
use QuantaCluster;
use QuantaSession qw(query);
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3, conf => "quantadb.read_timeout = 80s\nautovacuum = off\n");
$c->await_routers(3);
$c->sql(1, 'CREATE TABLE t AS SELECT 0 AS x');

sub session
{
	my ($i, $port, @parameters) = @_;
	return QuantaAsyncSession->new(@{ $c->node($i) }{ 'host', $port }, database => 'postgres', @parameters);
}

my $writer = session(3, 'router');
my ($commits, $known) = (0, 0);
my (%readers, @missed);

sub read_everywhere
{
	for my $i (sort keys %readers)
	{
		my $x = $readers{$i}->sql('TABLE t');
		push @missed, "n$i shows $x after $known" if $x < $known;
		$known = max($known, $x);
	}
	return;
}

# The reads continue while the commit is in progress.  $event happens at its beginning.
sub commit_among_reads
{
	my ($event) = @_;
	my $answer;
	read_everywhere() for 1 .. 3;
	$writer->put(query('UPDATE t SET x = x + 1'));
	$event->() if $event;
	read_everywhere() until defined($answer = $writer->poll(0));
	die "the write has failed: $answer" if $answer ne 'C:UPDATE 1 Z:I';
	$known = max($known, ++$commits);
	return read_everywhere();
}

sub begin_reading
{
	my (@nodes) = @_;
	%readers = map { ($_ => session($_, 'sql', 'quantadb.read_consistency' => 'strict')) } @nodes;
	commit_among_reads() for 1 .. 20;
	return;
}

sub check_reads
{
	my ($what) = @_;
	commit_among_reads() for 1 .. 20;
	is(join(', ', splice(@missed)), '', "no strict read is stale in a $what");
	return is($known, $commits, 'and none shows more than was committed');
}

begin_reading(2, 3);
my $admin = session(2, 'sql');
my $promoted;
commit_among_reads(sub { $admin->put(query('SELECT quantadb_promote()')) });
commit_among_reads() until defined($promoted = $admin->poll(0));
like($promoted, qr/C:SELECT 1 Z:I$/, 'n2 is promoted');
check_reads('switchover');

$c->wait_complete;
begin_reading(1, 3);
commit_among_reads(sub { $c->kill_all(2) });
check_reads('failover');
done_testing();
