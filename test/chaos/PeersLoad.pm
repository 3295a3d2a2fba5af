# PeersLoad.pm
#	Clients in every region that write the same keys of the tables in peers.sql.
#
# Most writes go to a small window of keys that moves with time.  A key that the window has left is
# not written again, so later writes cannot cover up what a fault did to it.  Keys with an even
# number are never inserted again, which lets PeersCheck.pm follow their deletes.
#
# The clients stop a fixed number of commits after those that the test has waited for.  On a slow
# machine they would otherwise write faster than the peers apply, for as long as the test waits.
package PeersLoad;

use strict;
use warnings;
use List::Util qw(sum0);
use POSIX ();
use QuantaClient;
use QuantaCluster;
use Time::HiRes qw(time sleep);

my $clients_per_region = 2;
my $keys_per_second = 6;
my $window = 8;
my $hot_keys = 4;
my $lead = 2;					# how far clients may run ahead, as a multiple of the commits waited for
my $ack_format = "%15d\n";

# Each action as often as it is listed.
my @actions = (qw(insert undo cancel), (qw(upsert delete edit order)) x 2, (qw(update touch count)) x 3);

# Creates and shares the tables, with enough keys for a run of about $seconds.  Only the first
# region has rows, so the others get them by the initial copy.
sub new
{
	my ($class, $p, $seed, $seconds) = @_;
	my ($first) = $p->regions;
	my $self = bless { p => $p, seed => $seed, keys => int($keys_per_second * $seconds), dir => $p->cluster($first)->{dir},
		began => time, clients => 0, pids => [] }, $class;
	my $last = $hot_keys + $self->{keys} + $window;
	$p->sql_all(QuantaCluster::slurp(__FILE__ =~ s/PeersLoad[.]pm$/peers.sql/r));
	$p->sql($first, qq{
		INSERT INTO items SELECT k, 0, NULL, repeat(md5(k::text), 1 + 300 * (k % 4 / 2)) FROM generate_series(0, $last) k WHERE k % 4 <> 1;
		INSERT INTO pages SELECT k, 0, NULL, 'first', 100 FROM generate_series(-1, $last) k;
		INSERT INTO ledger SELECT 'items', k, w, 'put', NULL, md5(note) FROM items;
		INSERT INTO ledger SELECT 'pages', k, w, 'put', NULL, md5(note), views FROM pages});
	$p->sql_all(q{
		SELECT quantadb_share('items', 'latest');
		SELECT quantadb_share('pages', 'latest', counters => '{views}');
		SELECT quantadb_share('orders', 'owned', by => 'region')});
	$p->converge;
	return $self;
}

# A write's ID is ten times the number of its transaction, plus its position in there.
sub transaction_of { my ($id) = @_; return int($id / 10) }
sub first_transaction { my ($self) = @_; return ++$self->{clients} * 100_000_000 }

sub random_step
{
	my ($self, $id) = @_;
	my $action = $actions[ rand @actions ];
	my $moving = $hot_keys + int((time - $self->{began}) * $keys_per_second) % $self->{keys} + int rand $window;
	my $key = rand() < 0.1 ? int rand $hot_keys : $moving;
	$key |= 1 if $action =~ /^(?:insert|upsert)$/;
	my $n = $action =~ /^(?:count|edit)$/ ? (-3, 1, 1, 7)[ rand 4 ] : rand() < 0.2 ? 300 : 1;
	return "work($id, '$action', $key, $n)";
}

# A transaction on keys that no client uses, which therefore waits for no lock.
sub private_transaction
{
	my ($self) = @_;
	my $id = 10 * $self->first_transaction;
	return "SELECT work($id, 'upsert', -1, 1), work($id + 1, 'count', -1, 5), work($id + 2, 'order', -1, 1)";
}

# Lets the clients of every region commit $count more transactions.
sub allow_commits
{
	my ($self, $count) = @_;
	for my $region ($self->{p}->regions)
	{
		my $file = "$self->{dir}/allowed.$region";
		QuantaCluster::append_file("$file.new", $self->commits($region) + $count);
		rename("$file.new", $file) or die "could not rename \"$file.new\": $!";
	}
	return;
}

sub may_commit
{
	my ($self, $region) = @_;
	return $self->commits($region) < (QuantaCluster::slurp("$self->{dir}/allowed.$region") || 0);
}

sub run_client
{
	my ($self, $region, $transaction) = @_;
	my $c = $self->{p}->cluster($region);
	my @nodes = map { $c->node($_) } $c->all;
	my ($socket, $stopping);
	local $SIG{TERM} = sub { $stopping = 1 };
	srand($self->{seed} + $self->{clients});
	while (!$stopping)
	{
		sleep 0.05 until $stopping || $self->may_commit($region);
		last if $stopping;
		sleep rand 0.04;
		$socket ||= QuantaClient::connect_to($nodes[0]{host}, $nodes[0]{sql});
		if ($socket)
		{
			$transaction++;
			my @steps = map { $self->random_step(10 * $transaction + $_) } 1 .. (1, 1, 2, 4)[ rand 4 ];
			my $state = QuantaClient::query($socket, 'SELECT ' . join(', ', @steps));
			if (defined $state && $state eq '')
			{
				QuantaCluster::append_file("$self->{dir}/committed.$region", sprintf($ack_format, $transaction));
				next;
			}
			QuantaCluster::append_file("$self->{dir}/errors", "$transaction " . ($state // 'unknown') . "\n");
			next if ($state // '') =~ /^(?:23505|40P01)$/;
		}
		undef $socket;
		push @nodes, shift @nodes;
	}
	return;
}

sub start
{
	my ($self) = @_;
	for my $region (($self->{p}->regions) x $clients_per_region)
	{
		my $transaction = $self->first_transaction;
		my $pid = fork() // die "could not fork: $!";
		if ($pid == 0)
		{
			my $done = eval { $self->run_client($region, $transaction); 1 };
			print STDERR $@ if !$done;
			POSIX::_exit($done ? 0 : 1);
		}
		push @{ $self->{pids} }, $pid;
	}
	return;
}

# A client that is interrupted leaves its transaction running, so this waits for the sessions too.
sub stop
{
	my ($self) = @_;
	my $p = $self->{p};
	kill 'TERM', @{ $self->{pids} };
	for my $pid (splice @{ $self->{pids} })
	{
		waitpid($pid, 0);
		die "a client ended with status $?" if $?;
	}
	my $sessions = q{SELECT count(*) FROM pg_stat_activity WHERE backend_type = 'client backend' AND application_name = '' AND usename = 'postgres'};
	for my $region ($p->regions)
	{
		$p->cluster($region)->wait_for(sub { $p->sql($region, $sessions) == 0 }, 60, "the clients of $region have disconnected");
	}
	return;
}

sub commits
{
	my ($self, @regions) = @_;
	return sum0(map { -s "$self->{dir}/committed.$_" || 0 } @regions) / length sprintf($ack_format, 0);
}

# Waits until every region has acknowledged $count more transactions.  The clients then go on for a
# while, so that the next fault meets them at work.
sub await_commits
{
	my ($self, $count) = @_;
	my $p = $self->{p};
	my %goal = map { $_ => $self->commits($_) + $count } $p->regions;
	$self->allow_commits((1 + $lead) * $count);
	for my $region ($p->regions)
	{
		$p->cluster($region)->wait_for(sub { $self->commits($region) >= $goal{$region} }, 60 + $count / 5, "$region accepts writes");
	}
	$self->allow_commits($lead * $count);
	return;
}

# What the clients were told, by transaction: '' for a commit, a SQLSTATE, or 'unknown'.
sub outcomes
{
	my ($self) = @_;
	my @committed = map { split ' ', QuantaCluster::slurp("$self->{dir}/committed.$_") } $self->{p}->regions;
	return { (map { $_ => '' } @committed), split ' ', QuantaCluster::slurp("$self->{dir}/errors") };
}

1;
