# CREATE TABLESPACE does not stop a replica that finds the directory in use by another member, nor one that
# was down and cannot write to the directory.
use strict;
use warnings;
use QuantaCluster;
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3);
my $p = $c->primary;
my ($near, $away) = $c->all_but($p);
my $space = "$c->{dir}/space";
QuantaCluster::run_ok(@{ $c->node($p)->{enter} }, 'mkdir', $space);

sub where_it_lies { return $c->sql($_[0], "SELECT pg_tablespace_location(oid) FROM pg_tablespace WHERE spcname = 'space'") }

$c->stop($away);
$c->sql($p, "CREATE TABLESPACE space LOCATION '$space'");
$c->sql($p, 'CREATE TABLE far TABLESPACE space AS SELECT generate_series(1, 1000) x');
$c->wait_replayed($near, $p);
is($c->sql($near, 'SELECT sum(x) FROM far'), 500500, 'a replica on the same machine has the table');
like(where_it_lies($near), qr{^\Q$space\E/quantadb-}, 'in a folder of its own');

chmod 0500, $space;
$c->start($away);
$c->wait_complete;
$c->wait_replayed($away, $p);
is($c->sql($away, 'SELECT sum(x) FROM far'), 500500, 'one that was away and cannot write there has it too');
like(QuantaCluster::slurp($c->node($away)->{log}), qr/placing tablespace \d+ in the data directory.*Permission denied/, 'and says where');
my $differences = q{SELECT string_agg(node, ' ') FROM quantadb_differences WHERE setting = 'tablespaces_in_data_directory' AND value <> 'none'};
$c->sql_becomes($p, $differences, "n$away", 'the primary knows that pgBackRest could not back it up');
like(($c->sql_try($p, "SELECT quantadb_rehearse('n$away')"))[2], qr/tablespaces_in_data_directory/, 'and a rehearsal says so');

# The tablespace is replayed again after a crash, and then dropped.
$c->kill_all($away);
$c->start($away);
$c->wait_complete;
chmod 0700, $space;
$c->sql($p, 'DROP TABLE far');
$c->sql($p, 'DROP TABLESPACE space');
$c->wait_replayed($_, $p) for $near, $away;
is($c->sql($_, "SELECT count(*) FROM pg_tablespace WHERE spcname = 'space'"), 0, "dropped on n$_") for $near, $away;
$c->sql_becomes($p, $differences, '', 'and no longer reported');
done_testing();
