# Random sessions run on identical heap and quantadb tables, and a subscriber ends up with the same rows as
# the publisher.  Options: QUANTADB_FUZZ_SECONDS (default 600) and QUANTADB_FUZZ_SEED.
use strict;
use warnings;
use FindBin;
use QuantaCluster;
use Test::More;

my $c = QuantaCluster->new(n => 2, conf => "fsync = off\nautovacuum = off\nmax_prepared_transactions = 20
max_pred_locks_per_page = 1000\nmax_pred_locks_per_transaction = 1000\nmax_pred_locks_per_relation = 5000
max_locks_per_transaction = 200\nlog_min_messages = warning\nlog_min_error_statement = panic
wal_level = logical\nlogical_decoding_work_mem = 64kB\nwal_retrieve_retry_interval = 20ms\nmax_replication_slots = 40
max_wal_senders = 40\nmax_worker_processes = 40\nmax_logical_replication_workers = 30\nmax_sync_workers_per_subscription = 8\n");
$c->create_first(1);
$c->create_first(2, no_preload => 1);
my $fuzzer = "$FindBin::Bin/../../differential";

sub twin
{
	my (@args) = @_;
	my $out = '';
	IPC::Run::run([ $^X, "-I$fuzzer", "$fuzzer/twin.pl", '127.0.0.1', $c->node(1)->{sql}, 'subscriber=' . $c->node(2)->{sql}, @args ],
		'<', \undef, '>', \$out, '2>&1');
	return ($? >> 8, $out);
}

my ($code, $out) = twin('tamper=1', 'seed=100', 'seeds=10', 'most=1', 'steps=40');
like($out, qr/^not ok - seed \d+: copy of \w+ differs/m, 'a subscriber that gets no updates is found');
($code, $out) = twin('seconds=' . ($ENV{QUANTADB_FUZZ_SECONDS} || 600), 'seed=' . ($ENV{QUANTADB_FUZZ_SEED} || time % 100_000_000));
is($code, 0, 'each copy equals its source') or diag($out);
diag($1) if $out =~ /^# (\d+ scripts.*)$/m;
done_testing();
