# DamageChaos.pm
#	Damages the files of one node at a time, under load, and waits until the cluster has healed.
#
# The only help is that of a service manager: a server that has exited is started again.  After a
# round has failed, its cluster is kept as it is, and the run continues on a new one.
package DamageChaos;

use strict;
use warnings;
use ChaosCheck;
use ChaosLoad;
use ChaosTrace;
use ChaosVerdict;
use DiskDamage;
use File::Temp ();
use List::Util qw(any first max min);
use QuantaRandom;
use StorageCluster;
use Test::More;
use Time::HiRes qw(time sleep);

my $segment = 2**20;
my $settings = <<'END';
wal_keep_size = 4MB
quantadb.scrub_interval = 3s
quantadb.scrub_rate = 256MB
END

# No full-page image ever repairs "constant", and it is larger than the buffers.  It is read with and without its index.
my @schema = (ChaosLoad::setup_unique(), ChaosLoad::setup_bank(), 'CREATE TABLE probe (x int)',
	'CREATE TABLE constant (id int PRIMARY KEY, pad text)',
	'INSERT INTO constant SELECT g, repeat(md5(g::text), 10) FROM generate_series(1, 2000) g');
my $read_constant = q{SELECT count(*) || ' ' || sum(hashtext(pad)) || ' ' ||
	sum(CASE WHEN id % 50 = 0 THEN (SELECT hashtext(pad) FROM constant i WHERE i.id = o.id) END) FROM constant o};

$ChaosLoad::kinds{constant}{step} = sub {
	my ($client) = @_;
	ChaosLoad::transaction($client, 'BEGIN READ ONLY',
		sub { ChaosLoad::query($client, $read_constant)->[0][0] // 'NULL' }, $client->{node});
};

sub new
{
	my ($class, $witnesses) = @_;
	my $c = StorageCluster->new(n => 3, witnesses => $witnesses, conf => $settings);
	$c->form(@schema);
	# From now on there is a history file.
	$c->promote(2);
	$c->wait_complete;
	return bless { c => $c, constant => $c->sql(2, $read_constant), paths => DiskDamage::relation_paths($c, 2),
		inserts => [], clients => [], story => [] }, $class;
}

sub describe
{
	my ($self, $text) = @_;
	push @{ $self->{story} }, sprintf('%02d:%02d:%02d %s', (localtime)[ 2, 1, 0 ], $text);
	return;
}

# ---- the load ----

sub start_load
{
	my ($self) = @_;
	my $c = $self->{c};
	my @clients = map { { kind => $_, conninfo => $c->conninfo_rw(2), pause => 0.1 } } qw(unique bank);
	for my $i ($c->data_nodes)
	{
		push @clients, map { { kind => $_, conninfo => $c->conninfo($i, 3), node => "n$i", pause => 0.5 } } qw(audit constant);
	}
	$self->{clients} = [ map { ChaosLoad::start($c->{dir}, %$_, id => ++$self->{last_client}, pause_after_refusal => 0.5) } @clients ];
	return;
}

sub stop_load
{
	my ($self) = @_;
	my @clients = splice @{ $self->{clients} };
	kill 'TERM', @clients;
	waitpid($_, 0) for @clients;
	return;
}

sub history { my ($self) = @_; return ChaosCheck::read_history(glob "$self->{c}{dir}/history.*") }

sub await_inserts
{
	my ($self) = @_;
	my $since = time;
	my $is_new = sub { $_->{kind} eq 'unique' && $_->{status} eq 'ok' && $_->{begin} > $since };
	return $self->{c}->wait_for(sub { 3 <= grep { $is_new->() } $self->history }, 60, 'inserts are acknowledged');
}

# ---- healing ----

sub start_exited
{
	my ($self, @nodes) = @_;
	for my $i (grep { !$self->{c}->postmaster($_) && time > ($self->{started_at}[$_] // 0) + 2 } @nodes)
	{
		$self->{c}->launch($i);
		$self->{started_at}[$i] = time;
	}
	return;
}

# A segment before the redo point may be missing, because that looks as if it had been recycled.
sub first_segment
{
	my ($c, $i, @numbers) = @_;
	my %exists = map { $_ => 1 } @numbers or die "n$i has no WAL\n";
	my $home = $c->wal_folder($i) =~ s{/pg_wal$}{}r;
	my ($redo) = QuantaCluster::run_ok("$ENV{PG_BINDIR}/pg_controldata", $home) =~ /REDO location: +(\S+)/;
	return max(min(@numbers), map { $_ + 1 } grep { !$exists{$_} } min(@numbers) .. int(ChaosTrace::lsn($redo) / $segment) - 1);
}

# Dies unless pg_waldump can read node $i's replicated WAL up to $end.  It reads one timeline, so it
# gets links to the files that recovery would choose.
sub check_wal
{
	my ($c, $i, $p, $end) = @_;
	my $current = substr($c->sql($p, 'SELECT pg_walfile_name(pg_current_wal_lsn())'), 0, 8);
	my @switches = map { [ split /\t/ ] } grep { /^\d/ } split /\n/, QuantaCluster::slurp($c->wal_folder($p) . "/$current.history");
	my $links = File::Temp->newdir(DIR => $c->{dir});
	my @numbers;
	for my $path (DiskDamage::replicated_segments($c, $i))
	{
		my ($timeline, $high, $low) = $path =~ m{/([0-9A-F]{8})([0-9A-F]{8})([0-9A-F]{8})$} or next;
		my $number = hex($high) * 4096 + hex $low;
		my $switch = first { ChaosTrace::lsn($_->[1]) >= ($number + 1) * $segment } @switches;
		next if hex $timeline != ($switch ? $switch->[0] : hex $current) || $number * $segment > ChaosTrace::lsn($end);
		symlink($path, "$links/$current$high$low") or die "could not link \"$path\": $!";
		push @numbers, $number;
	}
	my $start = $segment * first_segment($c, $i, @numbers);
	QuantaCluster::run_ok("$ENV{PG_BINDIR}/pg_waldump", '-q', '-p', "$links", '-t', hex $current,
		'-s', sprintf('%X/%X', $start >> 32, $start & 0xFFFFFFFF), '-e', $end);
	return;
}

# Returns the primary, or dies with what has not healed.
sub check_healed
{
	my ($self, @damages) = @_;
	my $c = $self->{c};
	my $p = $c->primary or die "there is no primary\n";
	$c->state($_) eq 'replica' or die "n$_ does not stream\n" for $c->all_but($p);
	my $unfit = $c->sql($p, q{SELECT name, why_not FROM quantadb_nodes WHERE role <> 'witness' AND why_not IS NOT NULL});
	die "$unfit\n" if $unfit ne '';
	$c->sql($p, 'SELECT can_lose FROM quantadb_status()') eq '1' or die "the cluster cannot lose a node\n";
	for my $damage (grep { DiskDamage::is_relation($_->{kind}) && DiskDamage::remains($_) } @damages)
	{
		# A page that is dirty in the buffers needs no repair.  The next checkpoint writes it.
		$c->sql($_, 'CHECKPOINT') for time > $self->{healing_since} + 15 ? ($p, grep { $_ != $p } $c->data_nodes) : ();
		die "$damage->{path} is still damaged\n";
	}
	my $end = $c->sql($p, 'INSERT INTO probe VALUES (0) RETURNING pg_current_wal_insert_lsn()', timeout => 10);
	$self->{probed} //= $end;
	for my $i (grep { $_ != $p } $c->data_nodes)
	{
		$c->sql($i, "SELECT pg_last_wal_replay_lsn() >= '$self->{probed}'") eq 't' or die "n$i does not replay\n";
	}
	check_wal($c, $_, $p, $self->{probed}) for $c->all;
	return $p;
}

sub await_healing
{
	my ($self, @damages) = @_;
	my $c = $self->{c};
	my $p;
	delete $self->{probed};
	my ($began, $obstacle) = ($self->{healing_since} = time);
	$c->wait_for(
		sub {
			$self->start_exited($c->all);
			return $p = eval { $self->check_healed(@damages) } || die($obstacle = $@);
		}, 45, 'the cluster heals');
	note(sprintf("healing took %d s; until then: %s", time - $began, $obstacle)) if $obstacle && time > $began + 20;
	return $p;
}

# ---- the verdict ----

sub wrong_answers
{
	my ($self, @operations) = @_;
	return ChaosCheck::check_bank(ChaosLoad::ACCOUNTS, ChaosLoad::BALANCE, ChaosCheck::of_kind('audit', @operations)),
	  map { "wrong answer: $_->{words} read $_->{result} instead of $self->{constant}" }
	  grep { $_->{status} eq 'ok' && $_->{result} ne $self->{constant} } ChaosCheck::of_kind('constant', @operations);
}

# The load has stopped.
sub anomalies
{
	my ($self, $p) = @_;
	my $c = $self->{c};
	my $digest = 'SELECT ' . join(', ',
		(map { "(SELECT md5(string_agg(ctid || t::text, '' ORDER BY ctid)) FROM $_ t)" } qw(uniq bank constant probe)),
		map { "bt_index_check('${_}_pkey', true)" } qw(uniq bank constant));
	push @{ $self->{inserts} }, ChaosCheck::of_kind('unique', $self->history);
	my @standbys = grep { $_ != $p } $c->data_nodes;
	my $expected = $c->sql($p, $digest);
	$c->wait_replayed($_, $p) for @standbys;
	return ChaosCheck::check_set('insert', [ split /\n/, $c->sql($p, 'SELECT x FROM uniq') ], @{ $self->{inserts} }),
	  map { "n$_ differs from n$p" } grep { $c->sql($_, $digest) ne $expected } @standbys;
}

sub finish
{
	my ($self) = @_;
	my $c = $self->{c};
	my $p = $self->await_healing;
	my @events = map { ChaosVerdict::read_log($c, $_) } $c->all;
	is(join("\n", ChaosTrace::check_numbers(@events), ChaosTrace::check_chain(@events)), '', 'the epochs form one chain');
	is(eval { $c->stop_and_verify_checksums($c->all_but($p), $p); '' } // $@, '', 'all checksums are valid');
	return $c->teardown;
}

# ---- a round ----

sub crash
{
	my ($self, $i, $why) = @_;
	$self->describe("n$i is killed $why");
	return $self->{c}->kill_all($i);
}

# The others get time for an election, but need not hold one: the primary may have the only good copy.
sub fail_over
{
	my ($self, $p) = @_;
	my $c = $self->{c};
	$self->crash($p, 'for a failover');
	my $until = time + 10;
	until ($c->primary || time > $until)
	{
		$self->start_exited($c->all_but($p));
		sleep 0.3;
	}
	return;
}

# Returns the anomalies, and dies if the cluster does not heal.
sub round
{
	my ($self, $kind, $random) = @_;
	my $c = $self->{c};
	my $p = $c->await_primary;
	my $victim = $random->pick($p, grep { $_ != $p } DiskDamage::is_relation($kind) ? $c->data_nodes : $c->all);
	my $state = $random->pick(DiskDamage::needs_stopped_server($kind) ? () : qw(running running), qw(killed stopped));
	my $lagging = $random->pick(grep { $_ != $p } $c->all_but($victim));
	my ($lags, $fails_over, $checkpoints) = map { $random->one_in(2) } 1 .. 3;
	my $role = $victim == $p ? 'primary' : $c->is_witness($victim) ? 'witness' : 'standby';
	$self->{title} = "$kind on a $state $role" . ($lags ? ', a voter behind' : '') . ($fails_over ? ', a failover' : '');

	$c->sql($_, 'CHECKPOINT') for $checkpoints ? ($p, grep { $_ != $p } $c->data_nodes) : ();
	$self->start_load;
	if ($lags)
	{
		# It misses more frames than the primary keeps in memory.
		$self->crash($lagging, 'to fall behind');
		$c->sql($p, q{SELECT pg_logical_emit_message(true, 'filler', repeat('f', 2000));} x 300);
	}
	$self->await_inserts;
	$self->crash($victim, 'before the damage') if $state eq 'killed';
	$c->stop($victim) or die "n$victim does not shut down\n" if $state eq 'stopped';
	my @damages = DiskDamage::inflict($c, $victim, $kind, $self->{paths}, $random);
	$self->describe("$self->{title}: $_->{path}, offset $_->{offset}") for @damages;
	$self->{title} .= ' (not done: the node has no such file)' if !@damages;
	$self->fail_over($p) if $fails_over;
	$self->await_healing(@damages);

	# Some files are read only at a start.  Their damage must not meet that of the next round.
	if ($state eq 'running' && $kind !~ /^wal/ && any { DiskDamage::remains($_) } @damages)
	{
		$self->crash($victim, 'so that it reads the file');
		$self->await_healing(@damages);
	}
	$self->stop_load;
	return $self->anomalies($self->await_healing);
}

sub passes_round
{
	my ($self, $number, $kind, $random) = @_;
	my @anomalies = eval { $self->round($kind, $random) };
	push @anomalies, $@ if $@;
	$self->stop_load;
	push @anomalies, $self->wrong_answers($self->history);
	if (ok(!@anomalies, "round $number: " . ($self->{title} // $kind)))
	{
		unlink glob "$self->{c}{dir}/history.*";
		return 1;
	}
	diag(join("\n", splice(@anomalies, 0, 10), "What was done to the cluster in $self->{c}{dir}:", @{ $self->{story} }));
	$self->{c}->teardown;
	return 0;
}

# seed; witnesses: 0 or 1; kinds: see DiskDamage::kinds; minutes: without it, each kind has one round.
sub run
{
	my (%args) = @_;
	my @kinds = DiskDamage::kinds(@{ $args{kinds} });
	my $until = time + 60 * ($args{minutes} // 0);
	my ($self, @queue);
	for (my $number = 1; $args{minutes} ? time < $until : $number <= @kinds; $number++)
	{
		my $random = QuantaRandom->new("$args{seed} $args{witnesses} $number");
		@queue = $random->shuffle(@kinds) if !@queue;
		$self //= DamageChaos->new($args{witnesses});
		undef $self if !$self->passes_round($number, shift @queue, $random);
	}
	$self->finish if $self;
	return;
}

1;
