# What TLS between the members costs: commits per second and CPU time per commit, over those with
# quantadb.development_plaintext.  commits.pl compares with stock PostgreSQL.
#
# QUANTADB_BENCH_RUNS rounds (default 11), QUANTADB_BENCH_SECONDS each (default 1),
# QUANTADB_BENCH_CLIENTS (default '1 4 16').
use strict;
use warnings;
use QuantaCommits;
use QuantaRounds qw(by_length setting alternate ratios summary target);
use Test::More;

my ($rounds, $seconds) = (setting(RUNS => 11), setting(SECONDS => 1));
my $tls = QuantaCommits->quantadb;
my $clear = QuantaCommits->quantadb(conf => 'quantadb.development_plaintext = on');

for my $clients (split / /, $ENV{QUANTADB_BENCH_CLIENTS} || by_length('1 4 16', '4'))
{
	my $results = alternate($rounds, tls => sub { $tls->round($clients, $seconds) }, clear => sub { $clear->round($clients, $seconds) });
	printf "%d clients, with TLS over without: commits per second %s, CPU time per commit %s\n", $clients,
	  map { summary(ratios(@$results{qw(tls clear)}, $_)) } qw(rate cpu);
	target("$clients clients, commits per second with TLS over without",
		'>=', 0.68, ratios(@$results{qw(tls clear)}, 'rate'));
}
done_testing();
