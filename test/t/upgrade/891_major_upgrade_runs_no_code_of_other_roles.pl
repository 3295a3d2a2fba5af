# "quantadb upgrade" runs neither a function nor a text that an ordinary role has left in the catalogs.
use strict;
use warnings;
use QuantaCluster;
use QuantaPlanted qw(run_as plant planted_calls);
use QuantaUpgrade qw(new_bindir upgrade);
use Test::More;

new_bindir();
my $c = QuantaCluster->new_cluster(n => 1);

# Databases that began with PostgreSQL 14 or earlier have this privilege.
$c->sql(1, 'CREATE ROLE app LOGIN');
run_as($c, 'postgres', $_, 'GRANT CREATE ON SCHEMA public TO PUBLIC') for qw(postgres template1);
$c->sql(1, q{SELECT pg_create_physical_replication_slot('kept')});

plant($c, 'app', 'postgres', 'quantadb_upgrade_ready(int, int, int) text', 'quantadb_upgrade_start(int) text',
	'quantadb_upgrade_flush(int) text', 'quantadb_upgrade_staged(int, int) text',
	'quantadb_upgrade_staged(int, bigint) text');
plant($c, 'app', 'template1', 'joined(text, int) text');
run_as($c, 'app', 'template1', 'CREATE OPERATOR || (function = joined, leftarg = text, rightarg = int)');

# In single-user mode, a backslash and a newline are dropped before the statement is parsed.
plant($c, 'app', 'postgres');
run_as($c, 'app', 'postgres', <<'SQL');
CREATE COLLATION odd (provider = icu, locale = 'en', version = '1\
''; SELECT public.note_call($$collation$$); --');
CREATE TABLE names (name text COLLATE odd);
SQL

my ($code, $output) = upgrade($c, 1, ['--check']);
is(planted_calls($c), '', 'the rehearsal runs nothing that was planted');
like("$code $output", qr/^2 .*collation "odd" of database "postgres" has version 1.*, but/s, 'and names the collation');
$c->sql(1, 'DROP TABLE public.names');
($code, $output) = upgrade($c, 1);
is(planted_calls($c), '', 'nor does the upgrade');
like("$code $output", qr/^0 .*This node runs PostgreSQL \d+, as the primary/s, 'which completes');
is($c->sql(1, 'SELECT name FROM quantadb_slots'), 'kept', 'and keeps the slot');

done_testing();
