# What the route auto costs and saves if 90% of the transactions read one row with a prepared statement, and 10% are
# blocks that write.  The CPU time with the route is compared with that through the same router without it.
#
# QUANTADB_BENCH_ROUNDS (7) is the number of rounds, QUANTADB_BENCH_SECONDS (3) the measured part of each run, and
# QUANTADB_BENCH_RATES ("150 2000") the transactions per second.
use strict;
use warnings;
use IPC::Run;
use List::Util qw(pairs sum sum0);
use QuantaAuto;
use QuantaBench qw(percentile);
use QuantaCluster;
use QuantaRounds qw(alternate column median ratios setting summary target);
use Test::More;
use Time::HiRes qw(time);

my $rounds = setting(ROUNDS => 7, 3);
my $seconds = setting(SECONDS => 3, 2);
my @rates = split ' ', $ENV{QUANTADB_BENCH_RATES} || '150 2000';
my @levels = qw(strict session);

# The limits apply at 2,000 transactions per second.
my %limits = (strict => { primary => 0.75, all => 1.6 }, session => { primary => 0.6 });

my $draw = "\\set id random(1, 100000)\n";
my $read = "SELECT balance FROM accounts WHERE id = :id;\n";
my $tenant = "SELECT set_config('app.tenant', (:id % 10)::text, true);\n";
my $change = "UPDATE accounts SET balance = balance + 1 WHERE id = :id;\nINSERT INTO history VALUES (:id, now());\n";
my %scripts = (
	read => "$draw$read", write => "${draw}BEGIN;\n$read${change}COMMIT;\n",
	tenant_read => "${draw}BEGIN;\n$tenant${read}COMMIT;\n",
		tenant_write => "${draw}BEGIN;\n$tenant$read${change}COMMIT;\n");

# Node 1 is the primary, and clients use the router of node 2.
sub start_cluster
{
	my ($postgres) = @_;
	my $c = QuantaCluster->new_cluster(n => 3, postgres => $postgres,
		conf => "hot_standby_feedback = on\nautovacuum = off\nshared_buffers = 64MB\n");
	$c->await_routers(2);
	$c->sql(1, <<'SQL');
CREATE TABLE accounts (id int PRIMARY KEY, tenant int, balance int) WITH (fillfactor = 80);
CREATE TABLE history (id int, at timestamptz);
INSERT INTO accounts SELECT id, id % 10, 0 FROM generate_series(1, 100000) id;
CREATE USER app;
GRANT ALL ON accounts, history TO app;
ALTER TABLE accounts ENABLE ROW LEVEL SECURITY;
CREATE POLICY own ON accounts USING (tenant = current_setting('app.tenant')::int);
SQL
	$c->sql(1, 'VACUUM (FREEZE, ANALYZE) accounts');
	$c->wait_replayed($_, 1) for 2, 3;
	QuantaCluster::append_file("$c->{dir}/$_.sql", $scripts{$_}) for keys %scripts;
	return $c;
}

# The microseconds on a processor and the wake-ups of each thread.
sub usage
{
	my (@pids) = @_;
	my @threads = map { glob "/proc/$_/task/*" } @pids;
	return { map { my ($ns, undef, $runs) = split ' ', QuantaCluster::slurp("$_/schedstat");
		$ns ? ($_ => [ $ns / 1000, $runs ]) : () } @threads };
}

sub growth
{
	my ($before, $after, $field) = @_;
	return sum0(map { $after->{$_}[$field] - $before->{$_}[$field] } grep { $before->{$_} } keys %$after);
}

# The first second, in which the sessions start their backends, is omitted, and so is the last, in which they end.
# The side "no reads" has only the blocks, without the route, and shows what no router could save.
sub measure
{
	my ($c, $rate, $side, $user, $prefix) = @_;
	my $options = (grep { $_ eq $side } @levels) ? "-c quantadb.route=auto -c quantadb.read_consistency=$side" : '';
	my $read_weight = $side eq 'no reads' ? 0 : 90;
	my $share = ($read_weight + 10) / 100;
	my $progress = '';
	my $pgbench = IPC::Run::start(
		[ "$ENV{PG_BINDIR}/pgbench", qw(-n -M prepared -c 8 -P 1 -R), $rate * $share, '-T', $seconds + 2,
			'-l', '--log-prefix', "$c->{dir}/times",
			'-f', "$c->{dir}/${prefix}read.sql\@$read_weight", '-f', "$c->{dir}/${prefix}write.sql\@10",
			$c->conninfo_routed(2) . " user=$user sslmode=disable options='$options'" ],
		'>&', \$progress, IPC::Run::timeout($seconds + 120));
	my $await = sub { $pgbench->pump until (() = $progress =~ /^progress:/mg) >= $_[0] };
	$await->(1);
	my %pids =
		map { ($_ => [ $c->postmaster($_), QuantaCluster::children_of($c->postmaster($_)), $c->routers($_) ]) } $c->all;
	my $sample = sub { { time => time, primary => usage(@{ $pids{1} }), all => usage(map { @$_ } values %pids) } };
	my $before = $sample->();
	$await->($seconds + 1);
	my $after = $sample->();
	die 'the machine is too busy, and the sessions have ended before they were measured'
	  if 8 <= grep { !$after->{all}{$_} } keys %{ $before->{all} };
	$pgbench->finish or die "pgbench failed: $progress";

	# A line has the latency, the script, the time of the end, and the part of the latency before the start.
	my @logs = glob "$c->{dir}/times.*";
	my @done = grep { my $end = $_->[4] + $_->[5] / 1e6; $end > $before->{time} && $end <= $after->{time} }
	  map { [split] } map { split /\n/, QuantaCluster::slurp($_) } @logs;
	unlink @logs;
	my %result = (rate => @done / ($after->{time} - $before->{time}));
	for my $part (qw(primary all))
	{
		@result{ $part, "${part}_wakeups" } =
			map { growth($before->{$part}, $after->{$part}, $_) * $share / @done } 0, 1;
	}
	for (pairs read => 0, write => 1)
	{
		my ($kind, $script) = @$_;
		my @us = map { $_->[2] - $_->[6] } grep { $_->[3] == $script } @done;
		@result{ "${kind}_50", "${kind}_99" } = map { percentile($_, @us) // 0 } 50, 99;
	}
	return \%result;
}

sub compare
{
	my ($c, $name, $rate) = @_;
	my $r = alternate($rounds, map { my $side = $_; ($_ => sub { measure($c, $rate, $side, 'postgres', '') }) }
		'without', @levels, 'no reads');
	for my $level ('without', @levels)
	{
		printf "%s, %s, %d per second: primary %d us and %.2f wake-ups, all %d us and %.2f; "
		  . "median and 99th percentile of a read %d and %d us, of a block %d and %d us\n", $name, $level,
		  map { median(column($r->{$level}, $_)) }
			qw(rate primary primary_wakeups all all_wakeups read_50 read_99 write_50 write_99);

		# At a lower rate, each transaction would bear more of what an idle cluster costs.
		target("$name, $level, transactions per second", '>=', 0.9 * $rate, column($r->{$level}, 'rate'))
		  if $name eq 'ours' && $rate == 2000;
	}
	for my $level (@levels, 'no reads')
	{
		for my $part (qw(primary all))
		{
			my @ratios = ratios(@$r{ $level, 'without' }, $part);
			my $what = "$name, $level, $rate per second, CPU time of " . ($part eq 'all' ? 'all nodes' : 'the primary');
			my $limit = $name eq 'ours' && $rate == 2000 && $limits{$level}{$part};
			$limit ? target($what, '<=', $limit, @ratios) : print "$what: ", summary(@ratios), "\n";
		}
	}
	return;
}

sub share_with_row_security
{
	my ($c, $name) = @_;
	my $before = QuantaAuto->counts($c, 2);
	measure($c, 500, 'strict', 'app', 'tenant_');
	my $after = QuantaAuto->counts($c, 2);
	my @reads = map { $after->{$_} - $before->{$_} } qw(replica_read primary_read);
	my ($what, $share) = ("$name, percent of reads on replicas with row security", 100 * $reads[0] / sum(@reads));
	return $name eq 'ours' ? target($what, '>=', 80, $share) : printf "%s: %.2f\n", $what, $share;
}

# One cluster runs at a time, because an idle one wakes the processors too.
for (pairs ours => undef, $ENV{QUANTADB_BENCH_EARLIER} ? (earlier => $ENV{QUANTADB_BENCH_EARLIER}) : ())
{
	my ($name, $postgres) = @$_;
	my $c = start_cluster($postgres);
	compare($c, $name, $_) for @rates;
	share_with_row_security($c, $name);
	$c->teardown;
}
done_testing();
