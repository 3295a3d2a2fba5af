# HomesLoad.pm
#	Clients in every region that write all tables of homes.sql, and move their homes.
#
# They are paced like those of PeersLoad.pm, and do not know where a home is.  Before each transaction,
# a client looks for orphans in its region.
package HomesLoad;

use strict;
use warnings;
use parent 'PeersLoad';
use Fcntl qw(:flock);
use QuantaClient;
use QuantaCluster;
use QuantaProtocol qw(message read_message);
use Time::HiRes qw(time sleep);

my $patience = 30;				# seconds that a client waits for an answer
my $ack_format = "%15d\n";		# as PeersLoad::commits() expects

# Each action as often as it is listed.
my @actions = (qw(leave tag untag withdraw replace cancel log logout),
	(qw(register swap_logins swap_codes stock login save add reparent)) x 2, (qw(refer touch)) x 4);

sub new
{
	my ($class, $p, $seed) = @_;
	my ($first) = $p->regions;
	my $self = bless { p => $p, seed => $seed, dir => $p->cluster($first)->{dir}, clients => 0, pids => [] }, $class;
	my $count = 0;
	$p->sql_all(QuantaCluster::slurp(__FILE__ =~ s/HomesLoad[.]pm$/homes.sql/r));
	$p->sql($_, "SELECT setval('writes', " . ++$count . '000000000)') for $p->regions;
	$p->sql($first, q{SELECT work(a, n) FROM generate_series(1, 5) n,
	  unnest('{stock,register,tag,login,add}'::text[]) a});
	$p->sql_all("SELECT quantadb_share('app.sessions', 'latest', delete_wins => true)");
	$p->sql_all("SELECT quantadb_share_schema('app', home => '$first', ddl => true)", timeout => 300);
	$p->converge(300);
	return $self;
}

# A transaction that only inserts, and therefore waits for no row.
sub private_transaction { return "SELECT work('login', 0), work('log', 0)" }

# Clients start no move while the returned handle is open.  Without $wait, it is a client's permission for one.
sub lock_moves
{
	my ($self, $wait) = @_;
	open(my $lock, '>>', "$self->{dir}/moves") or die "could not open \"$self->{dir}/moves\": $!";
	return flock($lock, $wait ? LOCK_EX : LOCK_SH | LOCK_NB) ? $lock : undef;
}

# Returns '' after a commit, "SQLSTATE: message" after an error, or undef if the connection is gone.
sub query
{
	my ($socket, $sql) = @_;
	my ($error, $until) = ('', time + $patience);
	return if !syswrite($socket, message('Q', "$sql\0"));
	while (my ($type, $body) = read_message($socket, $until))
	{
		return $error if $type eq 'Z';
		next if $type ne 'E';
		my %field = map { /^(.)(.*)/s } split /\0/, $body;
		$error = "$field{C}: $field{M}" =~ tr/\n/ /r;
	}
	return;
}

sub record
{
	my ($self, $what, $outcome) = @_;
	QuantaCluster::append_file("$self->{dir}/outcomes", "$what " . ($outcome // 'unknown') . "\n");
	return $outcome;
}

# Returns false if the client should try another server.
sub take_turn
{
	my ($self, $region, $socket, $number) = @_;
	my $outcome = query($socket, 'SELECT sample()') // return 0;
	$self->record('sample', $outcome);
	if (rand() < 0.02 and my $lock = $self->lock_moves)
	{
		my $table = (qw(accounts products))[ rand 2 ];
		$self->record('move', query($socket, "SELECT quantadb_move_home('app.$table', timeout => '2 s')")) // return 0;
	}
	my @steps = map { sprintf("work('%s', %d)", $actions[ rand @actions ], rand 1000) } 1 .. (1, 1, 1, 3)[ rand 4 ];
	$outcome = query($socket, "INSERT INTO transactions VALUES ($number); SELECT " . join(', ', @steps));
	$self->record($number, $outcome) // return 0;
	QuantaCluster::append_file("$self->{dir}/committed.$region", sprintf($ack_format, $number)) if $outcome eq '';
	return $outcome !~ /^(?:25006|57...|08...)/;
}

# The lock timeout keeps a client going while the other one waits for a region that is cut off.
sub run_client
{
	my ($self, $region, $transaction) = @_;
	my $c = $self->{p}->cluster($region);
	my @nodes = map { $c->node($_) } $c->all;
	my ($socket, $stopping);
	local $SIG{TERM} = sub { $stopping = 1 };
	local $SIG{PIPE} = 'IGNORE';
	srand($self->{seed} * 1000 + $self->{clients});
	while (!$stopping)
	{
		sleep 0.05 until $stopping || $self->may_commit($region);
		last if $stopping;
		sleep rand 0.04;
		if (!$socket && ($socket = QuantaClient::connect_to($nodes[0]{host}, $nodes[0]{sql})))
		{
			undef $socket if !defined query($socket, "SET lock_timeout = '1s'");
		}
		next if $socket && $self->take_turn($region, $socket, ++$transaction);
		undef $socket;
		push @nodes, shift @nodes;
	}
	return;
}

# What the clients were told: pairs of a transaction's number, "move" or "sample", and the result of query().
sub outcomes
{
	my ($self) = @_;
	return map { [ split / /, $_, 2 ] } split /\n/, QuantaCluster::slurp("$self->{dir}/outcomes");
}

1;
