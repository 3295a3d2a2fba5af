# WorkLoad.pm
#	A process that runs the jobs of WorkGenerator on a cluster under random faults, for the chaos test and the day.
#
# It repeats each step until the cluster acknowledges it, and then gives it to the oracle.  It compares the tables of a
# job with the oracle's before it drops them.
package WorkLoad;

use strict;
use warnings;
use POSIX qw(WNOHANG);
use QuantaCluster;
use QuantaRandom;
use Test::More;
use Time::HiRes qw(sleep time);
use WorkClient;
use WorkGenerator;
use WorkOracle;

use constant { KEPT_JOBS => 40, PATIENCE => 600 };

# Errors that no fault explains: wrong data, missing objects or files, corruption, and internal errors.
my $unexplained = qr/^(?:0A|2[23B]|3[DF]|42|XX)\w+ |^58P01 /;
my $failed_disk = qr/^XX000 checkpoint request failed/;

# As on a stock server, a crash just after a move has committed leaves the old files.  The step can remove them.
my $interrupted_move = qr/^0A000 cannot assign new default tablespace/;

my $digest = q{SELECT relname || ' ' || query_to_xml(format('SELECT count(*), sum(hashtext(t::text)) FROM %s t',
	oid::regclass), false, true, '') FROM pg_class WHERE relkind IN ('r', 'm') AND relpersistence = 'p'};

# Calls a sub with the number of the attempt until it returns.
sub persist
{
	my ($self, $what, $attempt) = @_;
	my $until = time + PATIENCE;
	my ($attempts, @result) = (0);
	until (eval { @result = $attempt->(++$attempts); 1 })
	{
		die "$what: $@" if $@ =~ $unexplained && $@ !~ /$failed_disk|$interrupted_move/ || time > $until;
		$self->{failed_attempts}++;
		$self->{client}->close_idle_sessions;
		sleep 0.3;
	}
	return @result;
}

sub run_step
{
	my ($self, $step) = @_;
	my $client = $self->{client};
	$self->persist("step $step->{name}", sub {
			my ($attempts) = @_;
			return $client->run($step, $attempts) if $attempts > 1 || !($step->{open} || $step->{behind});
			my $open = $client->begin($step);
			sleep $self->{random}->below(1000) / 1000;
			$client->unblock($open);
			return $client->complete($open);
		});
	return $self->{oracle}->run($step);
}

sub contents
{
	my ($client, $job) = @_;
	return join "\n", sort($client->rows(undef, "$digest AND relnamespace = '$job->{name}'::regnamespace")),
	  map { sort $client->rows($_, "$digest AND relnamespace = 'public'::regnamespace") }
	  $client->databases("datname ~ '^$job->{name}(_|\$)'");
}

sub drop_job
{
	my ($self, $job) = @_;
	my ($found) = $self->persist("job $job->{name}", sub { contents($self->{client}, $job) });
	my $expected = contents($self->{oracle}->client, $job);
	die "job $job->{name} has\n$found\ninstead of\n$expected\n" if $found ne $expected;
	$self->run_step($_) for @{ $job->{cleanup} };
	return;
}

# Returns a summary once the file "work.stop" exists.  A signal would end the wait for an answer.
sub work
{
	my ($self, $generator) = @_;
	my (@kinds, @kept, $jobs);
	while (!-e "$self->{cluster}{dir}/work.stop")
	{
		@kinds = $generator->kinds if !@kinds;
		my $job = $generator->job(splice(@kinds, $self->{random}->below(scalar @kinds), 1));
		$self->run_step($_) for @{ $job->{steps} };
		push @kept, $job;
		$self->run_step($_) for @kept > KEPT_JOBS / 2 ? @{ $kept[ -1 - KEPT_JOBS / 2 ]{later} } : ();
		$self->drop_job(shift @kept) if @kept > KEPT_JOBS;
		$jobs++;
		sleep 0.5;
	}
	return "$jobs jobs of ordinary work, $self->{failed_attempts} failed attempts";
}

# Takes the cluster, the seed, and the abilities of WorkGenerator.
sub start
{
	my ($class, $c, $seed, %abilities) = @_;
	my $client = WorkClient->new($c, sub { $c->primary || die "there is no primary\n" });
	my $self = bless { cluster => $c, client => $client, random => QuantaRandom->new("$seed load"),
		oracle => WorkOracle->new($client, 'max_prepared_transactions = 10'), failed_attempts => 0 }, $class;
	$client->{timeout} = 60;
	my $generator = WorkGenerator->new($seed, megabytes => 8, %abilities);
	$self->{pid} = fork() // die "fork: $!";
	return $self if $self->{pid};
	my $summary = eval { $self->work($generator) };
	QuantaCluster::append_file("$c->{dir}/work", $summary // $@);
	return POSIX::_exit($summary ? 0 : 1);
}

# The current job is completed, so the cluster must work.
sub stop
{
	my ($self) = @_;
	my $c = $self->{cluster};
	QuantaCluster::append_file("$c->{dir}/work.stop", '');
	$c->wait_for(sub { waitpid($self->{pid}, WNOHANG) != 0 }, PATIENCE, 'the ordinary work ends');
	my $succeeded = $? == 0;
	ok($succeeded, 'the ordinary work has the results of a stock server, and no unexplained error');
	return ($succeeded ? \&note : \&diag)->(QuantaCluster::slurp("$c->{dir}/work"));
}

sub check
{
	my ($self) = @_;
	my ($c, $oracle) = @$self{qw(cluster oracle)};
	my $p = $c->await_primary;
	for my $i ((grep { $_ != $p } $c->data_nodes), $p)
	{
		$c->wait_replayed($i, $p) if $i != $p;
		is($oracle->difference($c, $i), '', "n$i has the dump of a stock server");
		is($oracle->corruption($c, $i), '', 'and amcheck finds nothing in the ordinary work');
	}
	return;
}

1;
