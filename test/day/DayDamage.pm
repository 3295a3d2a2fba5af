# DayDamage.pm
#	Damages one file of one member of a DaySite, and follows docs/operate/damage.md until it is repaired.
#
# Each kind of damage dies unless the member reports both the damage and its repair.
package DayDamage;

use strict;
use warnings;
use DaySite;
use DiskDamage;
use QuantaCluster;
use QuantaPages;

# Nothing changes this table, so no full-page image hides damage to it.
my @schema = ('CREATE TABLE constant (id int PRIMARY KEY, pad text)',
	'INSERT INTO constant SELECT g, repeat(md5(g::text), 10) FROM generate_series(1, 2000) g',
	'VACUUM (FREEZE, ANALYZE) constant');
my $read_constant = q{SELECT md5(string_agg(pad, '' ORDER BY id)) FROM constant};

my %files = (raft_log => 'quantadb/pgsql_tmp_raft/raft.log', promise => 'quantadb/promise');

# Takes site, operator, random, and report: a sub that is given a description.
sub new
{
	my ($class, %parts) = @_;
	my $self = bless { %parts, shop => $parts{site}->shop }, $class;
	$self->{shop}->on_primary($_) for @schema;
	$self->{constant} = $self->{shop}->on_primary($read_constant);
	return $self;
}

# Pairs of a name and a sub.
sub steps
{
	my ($self) = @_;
	my @steps = map { my $finder = $_; [ "damaged_wal:$finder", sub { $self->damage_wal($finder) } ] }
	  qw(archiver replay scrub);
	for my $state (qw(running killed))
	{
		push @steps, [ "damaged_page:$state", sub { $self->damage_page($state) } ],
		  map { my $file = $_; [ "damaged_$file:$state", sub { $self->damage_file($file, $state) } ] } sort keys %files;
	}
	return @steps;
}

sub describe
{
	my ($self, $i, $words) = @_;
	$self->{log_length} = length $self->{shop}->log_of($i);
	return $self->{report}->("damage on n$i: $words");
}

sub await_repair
{
	my ($self, $i, $what) = @_;
	my $shop = $self->{shop};
	my $repaired = qr/damage found: [^\n]*\Q$what\E.*damage repaired: [^\n]*\Q$what\E/s;
	return $shop->wait_for(sub { substr($shop->log_of($i), $self->{log_length}) =~ $repaired }, 60,
		"n$i repairs $what");
}

sub await_journal
{
	my ($self, $i, $what) = @_;
	my $events = "SELECT string_agg(event, ' ' ORDER BY number) FROM quantadb_journal
		WHERE event LIKE 'damage%' AND node = 'n$i' AND strpos(reason, '$what') > 0";
	my $shop = $self->{shop};
	return $shop->wait_for(sub { $shop->on_primary($events) =~ /damage_found damage_repaired$/ }, 30,
		"the journal has the repair of $what");
}

# The query may fail on the damaged page, but must not give another answer.
sub read_constant
{
	my ($self, $i) = @_;
	my ($shop, $answer) = ($self->{shop});
	$shop->wait_for(sub { defined($answer = $shop->sql($i, $read_constant)) }, 60, "n$i reads the table");
	die "wrong result: n$i read $answer instead of $self->{constant}" if $answer ne $self->{constant};
	return;
}

sub write_out
{
	my ($self, $i, $p) = @_;
	$self->{shop}->sql($p, 'CHECKPOINT');
	$self->{shop}->wait_replayed($i, $p) if $i != $p;
	return $self->{shop}->sql($i, 'CHECKPOINT');
}

# A running member has the page in its buffers, so that only the scrub finds it.  After a start, a query does.
sub damage_page
{
	my ($self, $state) = @_;
	my ($shop, $random) = @$self{qw(shop random)};
	my $p = $shop->await_primary;
	my $i = $random->pick($p, $shop->data_nodes);
	my $way = $random->pick(qw(bit garbage zeros));
	my $path = $shop->sql($p, q{SELECT pg_relation_filepath('constant')});

	# A write of the page, or the replay of its image, would undo the damage.  After a restore, replay may have left
	# the pages dirty.  The first read on a new primary can set hint bits, which logs images.
	$self->read_constant($_) for $p, $i;
	$self->write_out($i, $p);
	$shop->kill_all($i) if $state eq 'killed';
	$self->describe($i, "$way in a page, while the " . ($i == $p ? 'primary' : 'standby') . " is $state");
	my $damage = DiskDamage::inflict($shop, $i, "table:$way", { table => [$path] }, $random) or die "n$i lacks $path";
	my $page = sprintf('block %d of relation %s', $damage->{offset} / 8192, $path);
	$state eq 'killed' ? $shop->start($i) : $shop->sql($i, 'SELECT quantadb_scrub()');
	$self->read_constant($i);

	# A killed primary can need a rewind, after which it replays older images of the page.
	my $was_rewound = substr($shop->log_of($i), $self->{log_length}) =~ /Rewind is staged/;
	$was_rewound ? $self->write_out($i, $self->{site}->settle) : $self->await_repair($i, $page);
	die "$page is still damaged on n$i" if DiskDamage::remains($damage);
	$self->await_journal($i, $page) if $state eq 'running';
	$self->{site}->settle;
	return $self->{operator}->verify_members;
}

# Completes a segment with a marked record, and waits until all members have it.  Returns the segment's name.
sub write_segment
{
	my ($self, $p, $mark) = @_;
	my $shop = $self->{shop};
	my $emit = "pg_logical_emit_message(true, 'day', '$mark')";
	# The record can span two pages or segments, which splits the mark.
	my $segment;
	$shop->wait_for(
		sub {
			$segment = $shop->sql($p, "SELECT pg_walfile_name($emit - 1)");
			return $shop->has_text($p, $segment, $mark);
		}, 30, 'a marked record is written');
	$shop->sql($p, 'SELECT pg_switch_wal()');
	for my $i ($shop->data_nodes, DaySite::WITNESS)
	{
		$shop->wait_for(sub { $shop->has_text($i, $segment, $mark) }, 60, "n$i has $segment");
	}
	return $segment;
}

# Holds up the process that is to find the damage.  Returns the member, and a sub that lets the process go on.
sub hold_finder
{
	my ($self, $finder, $p) = @_;
	my $shop = $self->{shop};
	return ($self->{random}->pick(DaySite::WITNESS, $self->{operator}->any_standby), sub { }) if $finder eq 'scrub';
	if ($finder eq 'archiver')
	{
		my $pid = $shop->stop_idle_process($p, 'archiver');
		return ($p, sub { kill 'CONT', $pid });
	}
	my $i = $self->{operator}->any_standby;
	$shop->pause_replay($i);
	return ($i, sub { $shop->sql($i, 'SELECT pg_wal_replay_resume()') });
}

sub damage_wal
{
	my ($self, $finder) = @_;
	my $shop = $self->{shop};
	my $p = $shop->await_primary;
	my $mark = 'damage number ' . ++$self->{marks};
	my ($i, $release) = $self->hold_finder($finder, $p);
	my $segment = $self->write_segment($p, $mark);
	$self->describe($i, "a bit in $segment, which the $finder is to find");
	$shop->flip($i, $segment, $mark);
	$release->();
	$self->await_repair($i, $segment);
	die "$segment is still damaged on n$i"
	  if !$shop->has_text($i, $segment, $mark) && -e $shop->segment_path($i, $segment);
	return $self->await_journal($i, $segment);
}

# A running member rewrites the file from memory.  At a start, it needs a second copy or the other members.
sub damage_file
{
	my ($self, $file, $state) = @_;
	my $shop = $self->{shop};
	my @members = $file eq 'promise' ? $shop->all_but(DaySite::ROUTER) : $shop->all;
	my $i = $self->{random}->pick($shop->await_primary, @members);
	my $path = $shop->wal_folder($i) =~ s/pg_wal$/$files{$file}/r;
	$shop->kill_all($i) if $state eq 'killed';
	$self->describe($i, "a bit in $files{$file}, while the member is $state");
	my $offset = int((-s $path) / 2);
	QuantaPages::overwrite($path, $offset, DiskDamage::read_at($path, $offset, 1) ^ "\x01");
	$shop->start($i) if $state eq 'killed';
	return $self->await_repair($i, $files{$file} =~ s{/raft\.log$}{}r);
}

1;
