# QuantaCitus.pm
#	Clusters as the nodes of the real Citus, each member in its own network, and a bank on them.
#
# A test that uses this module is skipped if Citus is not installed, and "make test-citus" then fails.
package QuantaCitus;

use strict;
use warnings;
use Exporter qw(import);
use POSIX ();
use QuantaCluster;
use QuantaSession;
use Test::More;
use Time::HiRes qw(time sleep);

our @EXPORT_OK = qw(require_citus new_groups add_shard on_primary open_bank start_process stop_processes
  start_tellers transfers audit);

my $accounts = 1000;
my $opening_balance = 1000;

sub require_citus
{
	my $libraries = QuantaCluster::run_ok("$ENV{PG_BINDIR}/pg_config", '--pkglibdir') =~ s/\n//r;
	plan(skip_all => 'Citus is not installed') if !-e "$libraries/citus.so";
	return;
}

# As QuantaCluster's net: the three nodes of a QuantaNet that belong to one group.
sub host { my ($self, $i) = @_; return $self->{net}->host($self->{first} + $i) }
sub enter { my ($self, $i) = @_; return $self->{net}->enter($self->{first} + $i) }

# A group of three members for each name; the first is the coordinator.  Node $i of a group is number
# $group->{first} + $i in $net.
sub new_groups
{
	my ($net, @names) = @_;
	my @groups;
	for my $name (@names)
	{
		my $part = bless { net => $net, first => 3 * @groups }, __PACKAGE__;
		my $group = QuantaCluster->new_cluster(n => 3, net => $part,
			conf_of => sub { "listen_addresses = '127.0.0.1, " . $part->host($_[0]) . "'" },
			conf => "shared_preload_libraries = 'citus, quantadb'\nwal_level = logical\nmax_worker_processes = 24\n"
			  . "max_connections = 100\nmax_wal_size = 128MB\ncitus.node_conninfo = 'sslmode=disable'\nlog_min_messages = warning");
		@$group{qw(name first)} = ($name, $part->{first});
		push @groups, $group;
	}
	on_primary($groups[0], 'CREATE EXTENSION citus');
	return @groups;
}

sub on_primary
{
	my ($group, $sql) = @_;
	return $group->sql($group->await_primary, $sql, timeout => 300);
}

sub add_shard
{
	my ($c, $group) = @_;
	my $token = on_primary($group, 'SELECT quantadb_link_token()');
	my $address = join(':', @{ $group->node($group->await_primary) }{qw(host sql)});
	$_->wait_for(sub { on_primary($_, 'SELECT quantadb_check_shard() IS NULL') eq 't' }, 60, 'the group is fit') for $c, $group;
	on_primary($c, "SELECT quantadb_add_shard('$group->{name}', '$address', '$token')");
	return $group->{port} = on_primary($c, "SELECT port FROM quantadb_shards WHERE name = '$group->{name}'");
}

# The key of an entry is made by the worker, so a statement that runs twice leaves two entries.
sub open_bank
{
	my ($c) = @_;
	on_primary($c, $_) for
	  'CREATE TABLE accounts (id int PRIMARY KEY, balance bigint NOT NULL)',
	  'CREATE TABLE entries (account int, transfer bigint, amount int, id uuid, PRIMARY KEY (account, id))',
	  q{SELECT create_distributed_table('accounts', 'id', shard_count => 8)},
	  q{SELECT create_distributed_table('entries', 'account', colocate_with => 'accounts')},
	  "INSERT INTO accounts SELECT g, $opening_balance FROM generate_series(1, $accounts) g",
	  q{CREATE FUNCTION book(a int, t bigint, n int) RETURNS void LANGUAGE plpgsql AS $$ BEGIN
		UPDATE accounts SET balance = balance + n WHERE id = a;
		INSERT INTO entries SELECT id, t, n, gen_random_uuid() FROM accounts WHERE id = a; END $$};
	return;
}

# Runs $code in a child until stop_processes.  $code gets a function that says whether to go on.
sub start_process
{
	my ($code) = @_;
	my $pid = fork() // die "fork: $!";
	return $pid if $pid != 0;
	my $stop = "$ENV{TMPDIR}/stop.$$";
	my $ok = eval { $code->(sub { !-e $stop }); 1 };
	print STDERR $@ if !$ok;
	return POSIX::_exit($ok ? 0 : 1);
}

sub stop_processes
{
	my (@pids) = @_;
	QuantaCluster::append_file("$ENV{TMPDIR}/stop.$_", '') for @pids;
	my @failed = grep { waitpid($_, 0) && $? != 0 } @pids;
	die "processes @failed failed" if @failed;
	return;
}

# The statements of a transfer, of which the last commits, and the number of its entries.  Accounts are
# locked in ascending order, so transfers do not deadlock.
sub statements_of
{
	my ($id) = @_;
	my $from = 1 + int(rand($accounts - 1));
	my $to = $from + 1 + int(rand($accounts - $from));
	my $amount = int(rand(199)) - 99;
	my @books = ("book($from, $id, -($amount))", "book($to, $id, $amount)");
	my $kind = int(rand(4));
	return (1, "INSERT INTO entries SELECT id, $id, 0, gen_random_uuid() FROM accounts WHERE id = $from") if $kind == 0;
	return (2, "SELECT $books[0], $books[1]") if $kind == 1;
	return (2, 'BEGIN', (map { "SELECT $_" } @books), 'COMMIT');
}

# "done", "refused" or "unknown", and the SQLSTATE.  Only a lost connection or an error of class 08 in the
# statement that commits leaves the outcome open.
sub run_transfer
{
	my ($session, @statements) = @_;
	while (defined(my $statement = shift @statements))
	{
		my $answer = $session->ask($statement);
		next if $answer =~ /\bZ:[IT]$/ && $answer !~ /(?:^| )E:|ROLLBACK/;
		my ($state) = $answer =~ /(?:^| )(?:E|FATAL):(\w{5})/;
		$state //= $answer =~ /(\w+)$/ ? $1 : 'none';
		$session->{broken} = $answer !~ /\bZ:/ || $session->ask('ROLLBACK') !~ /Z:I$/;
		my $open = $state =~ /^08/ || ($answer !~ /\bZ:/ && $state ne '40001');
		return (!@statements && $open ? 'unknown' : 'refused', $state);
	}
	return ('done', '-');
}

sub tell_transfers
{
	my ($c, $teller, $seed, $goes_on) = @_;
	my ($session, $through) = (undef, $teller);
	srand($seed * 100 + $teller);
	for (my $id = $teller * 1e9; $goes_on->(); sleep 0.02)
	{
		$session ||= eval { QuantaSession->new($c, 1 + $through++ % 3) } or next;
		my ($entries, @statements) = statements_of(++$id);
		my $began = time;
		$session->{error} = '';
		my ($outcome, $state) = run_transfer($session, @statements);
		QuantaCluster::append_file("$c->{dir}/teller.$teller",
			join("\t", $id, $entries, $outcome, $state, $began, time, $session->{error} =~ s/\s+/ /gr) . "\n");
		$session = undef if $session->{broken};
	}
	return;
}

# Clients of the routers of group $c, which never repeat a transfer.
sub start_tellers
{
	my ($c, $seed, @numbers) = @_;
	return map { my $teller = $_; start_process(sub { tell_transfers($c, $teller, $seed, @_) }) } @numbers;
}

# What the tellers were told.
sub transfers
{
	my (@groups) = @_;
	my @transfers;
	for my $line (map { QuantaCluster::slurp($_) =~ /^(.*)\n/mg } map { glob "$_->{dir}/teller.*" } @groups)
	{
		my %transfer;
		@transfer{qw(id entries outcome state began ended error)} = split(/\t/, $line, -1);
		push @transfers, \%transfer;
	}
	return @transfers;
}

# Compares the books with what the tellers were told.  The tellers have stopped.
sub audit
{
	my ($c, @groups) = @_;
	local $Test::Builder::Level = $Test::Builder::Level + 1;
	$c->becomes(sub { join('', map { on_primary($_, 'SELECT gid FROM pg_prepared_xacts') } $c, @groups) }, '', 'nothing stays prepared');
	is(on_primary($c, 'SELECT count(*), sum(balance) FROM accounts'), "$accounts|" . $accounts * $opening_balance, 'the sum is kept');
	is(on_primary($c, "SELECT count(*) FROM (SELECT a.id FROM accounts a LEFT JOIN entries e ON e.account = a.id GROUP BY a.id "
			. "HAVING min(a.balance) <> $opening_balance + coalesce(sum(e.amount), 0)) wrong"), 0, 'every balance agrees with its entries');
	my %booked = map { split /\|/ } split(/\n/, on_primary($c, 'SELECT transfer, count(*) FROM entries GROUP BY 1'));
	my (%wrong, %count);
	for my $t (transfers($c, @groups))
	{
		my $found = delete $booked{ $t->{id} } // 0;
		$count{ $t->{outcome} . ($t->{outcome} eq 'done' ? '' : " $t->{state}") }++;
		next if $found == $t->{entries} && $t->{outcome} ne 'refused' || $found == 0 && $t->{outcome} ne 'done';
		$wrong{ $t->{outcome} } .= "$t->{id} at $t->{ended} has $found of $t->{entries} entries ($t->{state} $t->{error})\n";
	}
	note('transfers: ' . join(', ', map { "$count{$_} $_" } sort keys %count));
	ok($count{done}, 'transfers were acknowledged');
	is($wrong{done}, undef, 'each acknowledged transfer is applied once');
	is($wrong{refused}, undef, 'no refused transfer is applied');
	is($wrong{unknown}, undef, 'a transfer with an unknown outcome is applied once or not at all');
	is(join(' ', keys %booked), '', 'there are no other entries');
	return;
}

1;
