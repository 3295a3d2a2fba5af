# MigrationsChaos.pm
#	An operator migrates a schema of three regions, which crash, are cut off, restored, removed and added again.
#
# The operator follows the manual.  Before a region's data is destroyed, its writes reach one other region, so none
# is beyond recovery.  The seed determines the rounds and their choices, but not the timing.
package MigrationsChaos;

use strict;
use warnings;
use DBI;
use DBD::Pg qw(:async);
use File::Path qw(remove_tree);
use MigrationsCheck;
use MigrationsLoad;
use QuantaCluster;
use QuantaPeers;
use QuantaRandom;
use Test::More;
use Time::HiRes qw(sleep time);

my $begin = "SELECT quantadb_begin_migration('app')";
my $end = "SELECT quantadb_end_migration('app')";

# Errors after which the manual tells the operator to try again.
my $transient = qr/\b(?:40001|40P01|55P03|08...):|Call quantadb_wait_for_peers\(\)|delivered their writes/;

sub new
{
	my ($class, $seed) = @_;
	my $p = QuantaPeers->new_peers(regions => [qw(eu us asia)], conf => "deadlock_timeout = 100ms\n");
	my $load = MigrationsLoad->new($p, $seed);
	$load->start;
	return bless { p => $p, load => $load, check => MigrationsCheck->new($p, $load), random => QuantaRandom->new($seed),
		home => 'eu', steps => [], changes => [], began => time }, $class;
}

sub tell_of { my ($self, $text) = @_; return note(sprintf('%5.1f s: %s', time - $self->{began}, $text)) }
sub let_write { my ($self) = @_; return $self->{load}->await_outcomes(4, qr/./) }
sub shuffled_others { my ($self, $region) = @_; return $self->{random}->shuffle($self->{p}->others($region)) }

sub operate
{
	my ($self, $region, $command) = @_;
	my ($code, $error);
	$self->tell_of("$region: " . $command =~ s/\s+/ /gr);
	for my $attempt (1 .. 20)
	{
		($code, undef, $error) = $self->{p}->sql_try($region, $command, timeout => 300);
		return if $code == 0;
		last if $error !~ $transient;
		note($error =~ s/\nCONTEXT.*//sr);
		sleep 0.1 * $attempt;
	}
	die "$region: $command: $error";
}

# ---- migrations ----

# Each table is changed in each way before any is repeated.  Like a tool's own table, app.steps says what has run.
sub plan_migration
{
	my ($self) = @_;
	my ($steps, $changes) = @$self{qw(steps changes)};
	push @$changes, $self->{random}->shuffle(
		map { ([ \&MigrationsLoad::move_column, $_ ], [ \&MigrationsLoad::rebuild, $_ ]) } MigrationsLoad::tables())
	  if !@$changes;
	push @$steps, $_->[0]->($_->[1], scalar @$steps) for splice(@$changes, 0, 2);
	return;
}

sub steps_done { my ($self) = @_; return $self->{p}->sql($self->{home}, 'SELECT count(*) FROM app.steps') }

sub run_steps
{
	my ($self, $count) = @_;
	for my $n ($self->steps_done .. $#{ $self->{steps} })
	{
		last if defined $count && $count-- == 0;
		$self->operate($self->{home}, "BEGIN; INSERT INTO app.steps VALUES ($n); $self->{steps}[$n]; COMMIT");
		$self->{load}->await_outcomes(1, qr/./);
	}
	return;
}

sub run_some_steps { my ($self) = @_; return $self->run_steps($self->{random}->below(4)) }

sub begin_migration
{
	my ($self) = @_;
	$self->plan_migration;
	$self->operate($self->{home}, $begin);
	return $self->run_some_steps;
}

sub end_migration
{
	my ($self) = @_;
	$self->run_steps;
	$self->operate($self->{home}, $end);
	return $self->let_write;
}

# ---- faults, and the manual's procedures ----

sub crash
{
	my ($self, $region) = @_;
	$self->tell_of("kill $region");
	$self->{load}->pause($region) if $self->{p}->cluster($region)->kill_all(1);
	return;
}

sub restart
{
	my ($self, $region) = @_;
	my $c = $self->{p}->cluster($region);
	$self->{load}->resume($region);
	$c->start(1);
	return $c->wait_for(sub { $c->write_ok(1) }, 60, "$region accepts writes");
}

sub crash_during
{
	my ($self, $call) = @_;
	my $region = $self->{random}->pick($self->{home}, $self->{p}->regions);
	my $session = DBI->connect('dbi:Pg:' . $self->{p}->cluster($self->{home})->conninfo(1), '', '',
		{ PrintError => 0, PrintWarn => 0 }) or die $DBI::errstr;
	$session->do($call, { pg_async => PG_ASYNC }) or die $session->errstr;
	sleep $self->{random}->below(800) / 1000;
	$self->crash($region);
	$self->restart($region);
	$self->tell_of("$call: " . ($session->pg_result ? 'committed' : $session->errstr =~ s/\n.*//sr));
	return;
}

sub await_delivery
{
	my ($self, $from, $to) = @_;
	my $p = $self->{p};
	my $lsn = $p->sql($from, 'SELECT quantadb_mm.mark_wal()');
	return $p->cluster($to)->wait_for(
		sub {
			$p->sql($from, "SELECT confirmed_flush_lsn >= '$lsn' FROM quantadb_mm.slots WHERE region = '$to'") eq 't'
			  && $p->sql($to, 'SELECT quantadb_mm.unfinished()') eq '';
		}, 120, "$to has the changes of $from");
}

# Kills a region whose last writes may have reached only one peer.
sub lose
{
	my ($self, $region) = @_;
	my $p = $self->{p};
	my ($witness, $other) = $self->shuffled_others($region);
	$p->converge(300);
	if ($self->{random}->one_in(2))
	{
		$self->tell_of("$other no longer receives the changes of $region");
		$p->stop_changes($region, $other);
		$self->{load}->await_outcomes(10, qr/./);
	}
	$self->{load}->pause($region);
	$self->await_delivery($region, $witness);
	return $self->crash($region);
}

# A refusal names the region that can have later changes.  Returns whether there was a home to move.
sub force_homes_from
{
	my ($self, $region) = @_;
	my $p = $self->{p};
	my ($heir, $other) = $self->shuffled_others($region);
	my $has_users = $p->sql($heir, "SELECT home FROM quantadb_shared_tables WHERE relation = 'app.users'::regclass");
	return 0 if $region ne $self->{home} && $region ne $has_users;
	my $force = $region eq $self->{home} ? "SELECT quantadb_move_schema_home('app', force => true)"
	  : "SELECT quantadb_move_home('app.users', force => true)";
	if (!eval { $self->operate($heir, $force); 1 })
	{
		die $@ if $@ !~ /cannot force the home .* region "$other"/;
		$self->operate($heir = $other, $force);
	}
	$self->{home} = $heir if $region eq $self->{home};
	return 1;
}

sub remove
{
	my ($self, $region) = @_;
	my ($one, $other) = $self->shuffled_others($region);
	$self->operate($_, "SELECT quantadb_remove_peer('$region')") for $one, $other;
	return $self->operate($one, "SELECT quantadb_resync_peer('$other')");
}

sub add
{
	my ($self, $region, $peer) = @_;
	my $conninfo = $self->{p}->peer_conninfo($region, $peer);
	return $self->operate($region, "SELECT quantadb_add_peer('$peer', '$conninfo')");
}

sub set_up_again
{
	my ($self, $region) = @_;
	my $p = $self->{p};
	my $c = $p->cluster($region);
	remove_tree($c->node(1)->{data});
	QuantaPeers::form_cluster($c, $region);
	$p->sql($region, "CREATE ROLE peer_$_ LOGIN SUPERUSER") for $p->others($region);
	$p->heal;
	$p->sql($region, QuantaCluster::run_ok("$ENV{PG_BINDIR}/pg_dump",
		qw(--schema-only --no-publications --no-subscriptions), $p->cluster($self->{home})->conninfo(1)));
	$self->add(@$_) for map { ([ $region, $_ ], [ $_, $region ]) } $self->shuffled_others($region);
	$self->operate($region, "SELECT quantadb_share_schema('app', home => '$self->{home}', ddl => true)");
	return $self->{load}->resume($region);
}

sub back_up
{
	my ($self, $region) = @_;
	$self->tell_of("back up $region");
	$self->{p}->back_up($region);
	return $self->let_write;
}

# A resynchronization would make the peers forget which of them has the later changes, so the homes move first.
sub restore
{
	my ($self, $region) = @_;
	my $p = $self->{p};
	$self->lose($region);
	$self->{load}->resume($region);
	$self->tell_of("restore $region");
	$p->restore($region);
	$p->heal;
	$self->let_write;
	my $forced = $self->force_homes_from($region);
	$self->operate($region, "SELECT quantadb_resync_peer('$_')") for $self->shuffled_others($region);
	return $forced;
}

# ---- rounds: each ends with three healthy regions, and returns whether it has forced a move ----

# The home lacks writes of a peer.  If the first call did not refuse, they would arrive after the copies.
sub behind
{
	my ($self) = @_;
	my ($p, $home) = @$self{qw(p home)};
	my ($peer) = $self->shuffled_others($home);
	my $subscription = $p->sql($home, "SELECT subscription FROM quantadb_mm.peers WHERE name = '$peer'");
	$self->operate($home, "ALTER SUBSCRIPTION $subscription DISABLE");
	$self->{load}->await_outcomes(20, qr/^ok/);
	$self->plan_migration;
	$self->run_steps if ($p->sql_try($home, "SELECT quantadb_begin_migration('app', timeout => '3 s')"))[0] == 0;
	$self->operate($home, $_) for "ALTER SUBSCRIPTION $subscription ENABLE", $begin;
	$self->end_migration;
	return 0;
}

sub crashes
{
	my ($self) = @_;
	$self->crash_during($begin);
	$self->begin_migration;
	$self->crash_during('SELECT 1');
	$self->run_steps;
	$self->crash_during($end);
	$self->end_migration;
	return 0;
}

# The changes of the second region overtake the migration.
sub cut
{
	my ($self) = @_;
	my ($peer) = $self->shuffled_others($self->{home});
	$self->begin_migration;
	$self->tell_of("cut $peer from $self->{home}");
	$self->{p}->cut($peer, $self->{home});
	$self->end_migration;
	$self->{load}->await_outcomes(10, qr/./);
	$self->{p}->heal;
	return 0;
}

# The backup is from before or within a migration, and the restore within or after it.
sub restored
{
	my ($self, $whom, $when) = @_;
	my ($region) = $whom eq 'home' ? $self->{home} : $self->shuffled_others($self->{home});
	my $within = $self->{random}->one_in(2);
	$self->back_up($region) if $when eq 'before';
	$self->begin_migration;
	$self->back_up($region) if $when eq 'during';
	$within ? $self->run_some_steps : $self->end_migration;
	my $forced = $self->restore($region);
	return $forced if !$within;
	$self->operate($self->{home}, $begin);
	$self->end_migration;
	return $forced;
}

# The old home goes on writing while it is cut off, but runs no further command.
sub home_returns
{
	my ($self) = @_;
	my ($p, $old) = @$self{qw(p home)};
	$self->begin_migration;
	$p->converge(300);
	$self->tell_of("isolate $old");
	$p->isolate($old);
	$self->{load}->await_outcomes(10, qr/./);
	$self->force_homes_from($old);
	$self->let_write;
	$p->heal;
	$self->operate($self->{home}, $begin);
	$self->end_migration;
	return 1;
}

sub replaced
{
	my ($self, $whom) = @_;
	my ($region) = $whom eq 'home' ? $self->{home} : $self->shuffled_others($self->{home});
	$self->begin_migration if $whom eq 'home';
	$self->lose($region);
	my $forced = $self->force_homes_from($region);
	$self->remove($region);
	$whom eq 'home' ? $self->operate($self->{home}, $begin) : $self->begin_migration;
	$self->end_migration;
	$self->set_up_again($region);
	return $forced;
}

# The migration has drained the region, which then misses the rest of it.
sub removed_meanwhile
{
	my ($self) = @_;
	my ($region) = $self->shuffled_others($self->{home});
	$self->begin_migration;
	$self->crash($region);
	$self->remove($region);
	$self->end_migration;
	$self->restart($region);
	$self->let_write;
	$self->add(@$_) for map { ([ $region, $_ ], [ $_, $region ]) } $self->shuffled_others($region);
	return 0;
}

my %rounds = (
	behind => \&behind,
	crashes => \&crashes,
	cut => \&cut,
	home_returns => \&home_returns,
	home_replaced => sub { $_[0]->replaced('home') },
	peer_replaced => sub { $_[0]->replaced('peer') },
	peer_removed_meanwhile => \&removed_meanwhile,
	home_restored_to_before => sub { $_[0]->restored('home', 'before') },
	home_restored_to_during => sub { $_[0]->restored('home', 'during') },
	peer_restored_to_before => sub { $_[0]->restored('peer', 'before') },
	peer_restored_to_during => sub { $_[0]->restored('peer', 'during') });

sub shuffled_rounds { my ($self) = @_; return $self->{random}->shuffle(sort keys %rounds) }

sub round
{
	my ($self, $name) = @_;
	my ($p, $load) = @$self{qw(p load)};
	$self->tell_of("==== $name");
	$self->operate($self->{random}->pick($p->regions), "SELECT quantadb_move_home('app.users')");
	$self->let_write;
	my $forced = ($rounds{$name} // die "there is no round \"$name\"")->($self);
	$load->await_outcomes(10, qr/^ok/);
	$load->pause($p->regions);
	$p->converge(120);
	subtest($name => sub { $self->{check}->judge($forced, $name eq 'home_returns') });
	return $load->resume($p->regions);
}

sub finish
{
	my ($self) = @_;
	$self->{load}->stop;
	return $self->{check}->judge_clients;
}

1;
