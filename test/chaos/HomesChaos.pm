# HomesChaos.pm
#	The faults of PeersChaos.pm on a shared schema, while an operator migrates it and moves its home.
#
# New partitions, which ask no peer, appear in the middle of the faults.  Migrations and other operations that need all
# regions run between the rounds, while the backlog of the last one is still being applied.  MigrationsChaos.pm has
# faults within migrations.
package HomesChaos;

use strict;
use warnings;
use parent 'PeersChaos';
use HomesCheck;
use HomesLoad;
use List::Util qw(any);
use QuantaRandom;
use Test::More;

# Errors after which the manual tells the operator to try again.
my $transient = qr/\b(?:40001|40P01|55P03|08...):|Call quantadb_wait_for_peers\(\)|delivered their writes/;

# As for PeersChaos, and commits, the length of a fault.
sub new
{
	my ($class, %args) = @_;
	my $self = $class->SUPER::new(%args, load => 'HomesLoad');
	$self->{commits} = $args{commits};
	@$self{qw(home random names migrations added)} = ('eu', QuantaRandom->new($args{seed}), 0, [], []);
	return $self;
}

# The clients' allowance runs out, so no conflict with them repeats for ever.
sub operate
{
	my ($self, $region, $command) = @_;
	my ($code, $error);
	$self->tell_of("$region: $command");
	$self->{p}->cluster($region)->wait_for(
		sub {
			($code, undef, $error) = $self->{p}->sql_try($region, $command, timeout => 300);
			note($error =~ s/\n.*//sr) if $code != 0;
			return $code == 0 || $error !~ $transient;
		}, 150, $command);
	die "$region: $command: $error" if $code != 0;
	return;
}

# ---- migrations ----

sub new_table
{
	my ($name, $columns) = @_;
	return "CREATE TABLE app.$name (w bigint, $columns); CALL watch('app.$name')";
}

sub some_table
{
	my ($self) = @_;
	return 'app.' . $self->{random}->pick(qw(accounts products orders likes notes events));
}

sub add_column
{
	my ($self, $n) = @_;
	my $table = $self->some_table;
	push @{ $self->{added} }, [ $table, "added_$n" ];
	return "ALTER TABLE $table ADD added_$n numeric(5, 1) NOT NULL DEFAULT 1 CHECK (added_$n >= 0)";
}

sub widen_column
{
	my ($self, $n) = @_;
	return $self->add_column($n) if !@{ $self->{added} };
	my ($table, $column) = @{ $self->{random}->pick(@{ $self->{added} }) };
	return sprintf('ALTER TABLE %s ALTER %s TYPE numeric(%d, %d)', $table, $column, 5 + $n, 1 + $n);
}

# Each is given a new number, and returns its commands.
my @migrations = (
	\&add_column,
	\&widen_column,
	sub { new_table("extra_$_[1]", 'id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY') },
	sub { new_table("extra_$_[1]", 'id serial PRIMARY KEY, token uuid UNIQUE DEFAULT gen_random_uuid()') },
	sub { "CREATE INDEX index_$_[1] ON " . $_[0]->some_table . ' (w)' },
	sub { 'ALTER TABLE app.' . $_[0]{random}->pick(qw(orders notes)) . ' ALTER id TYPE bigint' },
	\&widen_column);

sub run_commands
{
	my ($self, @commands) = @_;
	for my $command (@commands)
	{
		$self->{load}->allow_commits($self->{commits});
		$self->operate($self->{home}, $command);
	}
	return;
}

sub declared
{
	my (@commands) = @_;
	return ("SELECT quantadb_begin_migration('app')", @commands, "SELECT quantadb_end_migration('app')");
}

# All kinds of migrations run before one is repeated.
sub migrate
{
	my ($self) = @_;
	my $queue = $self->{migrations};
	push @$queue, $migrations[0], $self->{random}->shuffle(@migrations[ 1 .. $#migrations ]) if !@$queue;
	return $self->run_commands(
		declared(map { 'BEGIN; ' . $_->($self, ++$self->{names}) . '; COMMIT' } splice(@$queue, 0, 4)));
}

sub add_partition
{
	my ($self) = @_;
	my $n = ++$self->{names};
	return $self->operate($self->{home}, "CREATE TABLE app.events_$n PARTITION OF app.events FOR VALUES IN ($n)");
}

sub let_write
{
	my ($self) = @_;
	$self->SUPER::let_write;
	$self->add_partition if $self->{in_round};
	return;
}

sub round
{
	my ($self, @args) = @_;
	local $self->{in_round} = 1;
	$self->SUPER::round(@args);
	return $self->migrate;
}

# ---- operations that need all regions ----

# Returns a handle; until it is closed, no client moves a home.  One that has given up can leave its call running.
sub stop_moves
{
	my ($self) = @_;
	my $p = $self->{p};
	my $lock = $self->{load}->lock_moves('wait');
	my $moving = q{SELECT count(*) FROM pg_stat_activity
	  WHERE state = 'active' AND query ~ '^SELECT quantadb_(move_home|mm.hand_over)'};
	$p->cluster($self->{home})->wait_for(sub { !any { $_ > 0 } $p->sql_all($moving) }, 120, 'no move is running');
	$self->catch_up;
	$self->let_write;
	return $lock;
}

# Makes one region the home of everything, and returns the handle of stop_moves().
sub gather_homes
{
	my ($self) = @_;
	my $lock = $self->stop_moves;
	$self->{home} = $self->{random}->pick($self->{p}->others($self->{home}));
	$self->operate($self->{home}, "SELECT quantadb_move_schema_home('app')");
	return $lock;
}

# Commands that would destroy or reject the writes that they overtake.  The check finds each write by its column "w",
# and so misses any that these lose.  The copies keep their values of "w", and are no writes of their own.
sub replacements
{
	my ($table, $n) = @_;
	my $copy = 'SET LOCAL session_replication_role = replica';
	return (
		"BEGIN; $copy; ALTER TABLE $table ADD moved bigint; UPDATE $table SET moved = w; ALTER TABLE $table DROP w;
		  ALTER TABLE $table RENAME moved TO w; COMMIT",
		"BEGIN; ALTER TABLE $table ALTER w TYPE text; ALTER TABLE $table ALTER w TYPE bigint USING w::bigint; COMMIT",
		"ALTER TABLE $table ADD CONSTRAINT positive_$n CHECK (w > 0)");
}

# A new table that references a home table, a change of kind, and commands that replace a column.
sub restructure
{
	my ($self) = @_;
	my $lock = $self->gather_homes;
	my $n = ++$self->{names};
	my $table = 'app.' . $self->{random}->pick(qw(notes likes orders));
	my $child = new_table("child_$n", 'id serial PRIMARY KEY, product int REFERENCES app.products ON DELETE CASCADE');
	return $self->run_commands(
		"SELECT quantadb_change_kind('$table', 'home')",
		declared("BEGIN; $child; COMMIT", "ALTER TABLE $table ADD CONSTRAINT check_$n CHECK (w > $n)",
			"SELECT quantadb_change_kind('$table', 'latest')", replacements('app.notes', $n)));
}

# The cut leaves changes in the slots that are replaced.  A move among them would have to be forced.
sub resynchronize
{
	my ($self) = @_;
	my $lock = $self->stop_moves;
	my ($region, $peer) = $self->{random}->shuffle($self->{p}->regions);
	$self->{p}->cut($region, $peer);
	$self->add_partition;
	$self->let_write;
	$self->{p}->heal;
	$self->operate($region, "SELECT quantadb_resync_peer('$peer')");
	return;
}

sub random_round
{
	my ($self) = @_;
	my $operation = $self->{random}->pick(qw(restructure resynchronize gather_homes let_write));
	my @faults = qw(kill_primary kill_region end_replication);
	my $region = $self->{random}->pick($self->{p}->regions);
	push @faults, qw(rewind partition_primary switchover) if $self->{p}->cluster($region)->{n} > 1;
	$self->round($self->{random}->pick(qw(whole cut isolate)), $self->{random}->pick(@faults), $region);
	$self->$operation;
	return;
}

# ---- a forced move ----

# The refusal names the region that can have later changes.
sub force_home
{
	my ($self) = @_;
	my $force = "SELECT quantadb_move_schema_home('app', force => true)";
	my ($heir, $other) = $self->{random}->shuffle($self->{p}->others($self->{home}));
	$self->{p}->cluster($heir)->wait_for(
		sub {
			my ($code, undef, $error) = $self->{p}->sql_try($heir, $force, timeout => 300);
			($heir, $other) = ($other, $heir) if $error =~ /cannot force the home .* region "$other"/;
			return $code == 0 || die $error;
		}, 120, 'the home has been forced');
	$self->tell_of("forced the home from $self->{home} to $heir");
	$self->{home} = $heir;
	return;
}

# The manual's repair: the new home inserts the parents again that the other regions' rows reference.
sub repair
{
	my ($self) = @_;
	my $p = $self->{p};
	my $stuck = q{SELECT count(*) FROM quantadb_peers
	  WHERE why_not ~ 'insert the missing row' OR held_error ~ 'foreign key'};
	$p->cluster($self->{home})->wait_for(sub { any { $_ > 0 } $p->sql_all($stuck) }, 150, 'a lost parent is reported');
	$self->operate($self->{home}, "INSERT INTO app.products (id) VALUES (10); SELECT work('stock', 0)");
	return;
}

# The old home goes on writing while it is cut off.  Only it has product 10, and an order of that.
sub lose_home
{
	my ($self) = @_;
	my ($p, $load) = @$self{qw(p load)};
	$load->start;
	my $lock = $self->gather_homes;
	$self->catch_up;
	$self->let_write;
	$p->isolate($self->{home});
	$self->operate($self->{home}, 'INSERT INTO app.products (id) VALUES (10)');
	$self->let_write;
	$load->stop;
	$p->sql($self->{home}, 'INSERT INTO app.orders (product) VALUES (10); INSERT INTO app.accounts (login) VALUES (0)');
	$self->force_home;
	$load->start;
	$self->let_write;
	$p->heal;
	$self->let_write;
	$load->stop;
	$p->sql($_, 'SELECT sample()') for $p->regions;
	$self->repair;
	$self->catch_up;
	return;
}

sub under_load
{
	my ($self, $rounds) = @_;
	$self->{load}->start;
	$self->let_write;
	$rounds->();
	$self->{load}->stop;
	$self->catch_up;
	return;
}

# With $forced, a write to a home table may be reported instead of present.
sub judge
{
	my ($self, $forced) = @_;
	note('faults: ', join(', ', map { "$self->{faults}{$_} $_" } sort keys %{ $self->{faults} }));
	HomesCheck::judge($self->{p}, $self->{load}, $forced);
	return;
}

1;
