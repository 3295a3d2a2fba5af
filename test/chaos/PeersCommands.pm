# PeersCommands.pm
#	Runs the commands of peers_commands.txt region by region, with writes in between.
#
# A refused command must leave the catalogs as they were.  After an accepted one, the regions must
# come to store the same rows.  Each form writes keys of its own, so that later writes cannot cover up
# what it did.  PeersLedger.pm checks in the end that no write was lost without a report.
package PeersCommands;

use strict;
use warnings;
use List::Util qw(shuffle uniq);
use PeersChaos;
use PeersLedger;
use QuantaCluster;
use QuantaPeers;
use QuantaProtocol qw(open_socket);
use QuantaQuery;
use Test::More;
use Time::HiRes qw(time);

my $settings = <<'END';
deadlock_timeout = 100ms
allow_in_place_tablespaces = on
END

my %sharing = (items => q{'latest'}, events => q{'latest'}, pages => q{'latest', counters => '{views}'},
	orders => q{'owned', by => 'region'}, lines => q{'owned', by => 'region'});
my %keys = (orders => 'region, k', lines => 'region, parent, k');
my %actions = (items => [qw(update delete move)], events => [qw(update delete move)], pages => [qw(count edit)],
	orders => [qw(main main delete move)], lines => [qw(swap delete)]);

# The columns of a partition change only through its parent.
my %kinds = (all => [ tables() ], any => [qw(items pages orders lines)], latest => [qw(items pages events)],
	plain => [qw(items events)], owned => [qw(orders lines)], map { $_ => [$_] } tables());

sub tables { return qw(items pages events orders lines) }
sub beside { my ($name) = @_; return QuantaCluster::slurp(__FILE__ =~ s/PeersCommands[.]pm$/$name/r) }

# The forms that this version of PostgreSQL has: { kind, steps }.
sub forms
{
	my $version = QuantaCluster::server_version();
	my @forms;
	for my $line (grep { !/^(?:#|$)/ } split /\n/, beside('peers_commands.txt'))
	{
		push @forms, { kind => $1, since => $2 // 0 } if $line =~ s/^(\w+)(?: (\d+))?: /\t/;
		die "invalid line in peers_commands.txt: $line" if $line !~ s/^\t// || !$kinds{ $forms[-1]{kind} };
		push @{ $forms[-1]{steps} }, $line;
	}
	return grep { $_->{since} <= $version } @forms;
}

# seed; regions, members and conf, as for QuantaPeers; cuts and faults, the probabilities that a step has one.
sub new
{
	my ($class, %args) = @_;
	my $p = QuantaPeers->new_peers(regions => $args{regions}, members => $args{members}, conf => $settings . ($args{conf} // ''));
	my $self = bless { p => $p, cuts => $args{cuts}, faults => $args{faults} // 0, number => 0, lives => 0, ledger => [], counts => {} }, $class;
	srand $args{seed};
	$self->create_tables($_) for $p->regions;
	$self->share($_) for $p->regions;
	$self->settle;
	$self->write_all for 1 .. 3;
	return $self;
}

sub create_tables
{
	my ($self, $region) = @_;
	$self->sql($region, beside('peers_schema.sql'));
	$self->begin_life($region);
	return;
}

# Gives a new or restored region an empty ledger, and IDs for its writes that none has had.
sub begin_life
{
	my ($self, $region) = @_;
	$self->sql($region, "TRUNCATE chaos.ledger; SELECT setval('chaos.ids', " . ++$self->{lives} * 1_000_000 . ')');
	return;
}

sub share
{
	my ($self, $region, @tables) = @_;
	$self->sql($region, "SELECT quantadb_share('app.$_', $sharing{$_})") for @tables ? @tables : tables();
	return;
}

# ---- sessions ----

# Sessions stay open, so that a command also meets what they have cached.
sub session
{
	my ($self, $region) = @_;
	return $self->{sessions}{$region} ||= do {
		my $node = $self->{p}->cluster($region)->node($self->{p}->primary($region));
		my $socket = open_socket($node->{host}, $node->{sql}) or die "could not connect to $region: $!";
		my $session = { socket => $socket, buffer => '', until => time + 120 };
		QuantaQuery::log_in($session) or die "could not log in to $region";
		$session;
	};
}

sub disconnect { my ($self, $region) = @_; delete $self->{sessions}{$region}; return }

sub send_query
{
	my ($self, $region, $query) = @_;
	QuantaQuery::send_message($self->session($region), 'Q', "$query\0");
	return;
}

# (output, error)
sub read_answer
{
	my ($self, $region) = @_;
	my $session = $self->session($region);
	my ($type, $body, $error, @rows) = ('', '', '');
	$session->{until} = time + 400;
	while ($type ne 'Z')
	{
		($type, $body) = QuantaQuery::receive($session);
		push @rows, QuantaQuery::row_text($body) if $type eq 'D';
		$error = QuantaQuery::error_text($body) if $type eq 'E';
	}
	return (join("\n", @rows), $error);
}

# Any transaction can deadlock with that of a peer, and a client then sends it again.
sub attempt
{
	my ($self, $region, $query) = @_;
	my @answer;
	do { $self->send_query($region, $query); @answer = $self->read_answer($region) } while $answer[1] =~ /^ERROR:  40P01/;
	return @answer;
}

sub sql
{
	my ($self, $region, $query) = @_;
	my ($output, $error) = $self->attempt($region, $query);
	die "$region: $query: $error" if $error;
	return $output;
}

# ---- writes ----

sub transaction
{
	my ($self, $table) = @_;
	my @actions = ('insert', 'update', $actions{$table}[ rand @{ $actions{$table} } ]);
	my @keys = map { 3 * $self->{number} + int rand 3 } 1, 2;
	return 'SELECT ' . join(', ', map { "chaos.work('$table', '$actions[$_]', $keys[$_ / 2])" } 0 .. $#actions);
}

# One transaction for each table in every region at once.  Only a region that is recovering may refuse it.
# A duplicate key is noticed first, if the row has arrived and the sequence has not yet been advanced.
# So is a missing parent, if the copy has just removed it.
sub write_to
{
	my ($self, @tables) = @_;
	my @regions = grep { !$self->{down}{$_} } $self->{p}->regions;
	for my $table (@tables)
	{
		my %query = map { $_ => $self->transaction($table) } @regions;
		$self->send_query($_, $query{$_}) for @regions;
		for my $region (@regions)
		{
			my (undef, $error) = $self->read_answer($region);
			my $refused = $self->{recovering}{$region} && $error =~ /^ERROR:  (?:55000|23505|23503)/;
			die "$region: $query{$region}: $error" if $error && !$refused && $error !~ /^ERROR:  40P01/;
			$self->{counts}{ $refused ? 'refused writes' : $error ? 'deadlocks' : 'commits' }++;
		}
	}
	return;
}

sub write_all { my ($self) = @_; return $self->write_to(tables()) }

# Writes that are certain to be concurrent.
sub write_apart
{
	my ($self) = @_;
	$self->{p}->cut((shuffle($self->{p}->regions))[ 0, 1 ]);
	$self->write_all for 1, 2;
	$self->{p}->heal;
	return;
}

sub retry_held
{
	my ($self, $region) = @_;
	$self->sql($region, 'SELECT ' . join(', ', map { "quantadb_retry_changes('$_')" } $self->{p}->others($region)));
	return;
}

# Dies unless the regions come to store the same rows.
sub await_equal_copies
{
	my ($self) = @_;
	my @regions = $self->{p}->regions;
	my $equal = sub {
		return 1 if uniq(map { $self->sql($_, 'SELECT chaos.checksum()') } @regions) == 1;
		$self->retry_held($_) for @regions;
		return 0;
	};
	return if eval { $self->{p}->cluster($regions[0])->wait_for($equal, 90, 'the copies are equal') };
	my $error = $@;
	die join("\n", $error, PeersLedger::differences($self)) . "\n";
}

# The same, but nothing may be in transit either.  That costs more than a command does.
sub settle
{
	my ($self) = @_;
	$self->retry_held($_) for $self->{p}->regions;
	$self->{p}->converge(300);
	return $self->await_equal_copies;
}

# ---- faults ----

# Also called by the faults of PeersChaos.pm, once a region can accept writes again.
sub let_write
{
	my ($self) = @_;
	for my $region ($self->{p}->regions)
	{
		my $c = $self->{p}->cluster($region);
		$c->wait_for(sub { $c->write_ok($self->{p}->primary($region)) }, 60, "$region accepts writes");
	}
	return $self->write_all;
}

sub inject_fault
{
	my ($self) = @_;
	my ($region) = shuffle($self->{p}->regions);
	my $c = $self->{p}->cluster($region);
	my ($fault) = shuffle(qw(kill_primary kill_region end_replication), $c->{n} > 1 ? 'switchover' : ());
	note("$fault in $region");
	$self->disconnect($region);
	PeersChaos->can($fault)->($self, $region, $c, $self->{p}->primary($region));
	$c->wait_complete(120);
	$self->let_write;
	$self->{counts}{faults}++;
	return;
}

# ---- commands ----

sub catalog { my ($self, $region) = @_; return $self->sql($region, 'SELECT sum(hashtextextended(entry, 0)) FROM chaos.catalog') }

# Runs a command that may be refused, and returns whether it was.  An error of PostgreSQL's own
# would mean that the form tests nothing.
sub is_refused
{
	my ($self, $region, $command) = @_;
	my $before = $self->catalog($region);
	my (undef, $error) = $self->attempt($region, $command);
	return 0 if !$error;
	die "$region: $command: not a refusal by QuantaDB: $error" if $error !~ /^ERROR:  (?:(?:0A000|42P16|2BP01).*(?:shar|quantadb).*^HINT|3F000.*quantadb_mm)/ms;
	die "$region: $command: was refused, but has changed the catalogs" if $self->catalog($region) ne $before;
	return 1;
}

# Returns whether the command was accepted.  What one region accepts, the others must accept too.
sub step
{
	my ($self, $table, $mark, $command) = @_;
	my $p = $self->{p};
	my ($first, @rest) = shuffle($p->regions);
	if ($mark eq '.')
	{
		$self->sql($_, $command) for $first, @rest;
		return 1;
	}
	# During a cut, a third region's comparisons time out one after another, and each index would wait for one.
	my $cut = rand() < $self->{cuts} && !(@rest > 1 && $command =~ /^REINDEX SCHEMA CONCURRENTLY/);
	$p->cut($first, $rest[0]) if $cut;
	$self->write_to($table) if $cut || rand() < 0.3;
	my $accepted = $mark eq '?' ? !$self->is_refused($first, $command) : defined $self->sql($first, $command);
	for my $region ($accepted ? @rest : ())
	{
		$self->write_to($table);
		$self->inject_fault if rand() < $self->{faults};
		$self->sql($region, $command);
	}
	$self->write_to($table) if $accepted;
	$p->heal;
	$self->await_equal_copies if $accepted;
	$self->{counts}{ $accepted ? 'accepted commands' : 'refused commands' }++;
	return $accepted;
}

# The manual's way to drop a column.  An owned table is shared together with its family.
sub run_unshared
{
	my ($self, $table, $command) = @_;
	my @tables = $keys{$table} ? qw(orders lines) : $table;
	my $unshare = join('', map { "SELECT quantadb_unshare('app.$_');" } reverse @tables);
	$self->settle;
	$self->sql($_, "$unshare $command") for $self->{p}->regions;
	$self->{p}->converge(300);
	$self->share($_, @tables) for shuffle($self->{p}->regions);
	$self->settle;
	return $self->write_to($table);
}

# One test.  After a failure the definitions are unknown, so the run ends.
sub check
{
	my ($self, $name, $code) = @_;
	$self->{number}++;
	my $done = eval { $code->(); 1 };
	my $error = $@;
	return if ok($done, $name);
	diag($error);
	diag("$_: ", ($self->{p}->sql_try($_, 'SELECT name, state, why_not, held_error, held_row FROM quantadb_peers'))[ 1, 2 ]) for $self->{p}->regions;
	die "the run ends after \"$name\"\n";
}

sub run_form
{
	my ($self, $form) = @_;
	my $choice = $kinds{ $form->{kind} };
	my $table = $choice->[ rand @$choice ];
	my %value = (t => "app.$table", b => $table, k => $keys{$table} // 'k', n => $self->{number} + 1);
	my @steps = map { s/%([tbkn])/$value{$1}/gr } @{ $form->{steps} };
	my ($name) = grep { !/^[.]/ } @steps;
	$self->check($name, sub {
		my $accepted;
		for my $step (@steps)
		{
			my ($mark, $unshared, $command) = $step =~ /^([?+.]?)(-?) ?(.*)/;
			next if $mark eq '+' && !$accepted;
			my $outcome = $unshared ? $self->run_unshared($table, $command) : $self->step($table, $mark, $command);
			$accepted = $outcome if $mark eq '?';
			note("accepted: $command") if $mark eq '?' && $outcome;
		}
	});
	return;
}

1;
