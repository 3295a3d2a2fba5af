# What extensions and tools do with heap tables either works with tables USING quantadb or raises an error:
# copying rows as composite values in C code, swapping files in pg_class, the tables of extensions, and their
# apply workers.
use strict;
use warnings;
use QuantaTable;
use Test::More;

my $t = QuantaTable->server();
my $c = $t->{c};
my $p = $t->connect_to(1);
sub value { return QuantaTable::value($p, @_) }

sub compile
{
	my ($name) = @_;
	(my $source = $INC{'QuantaTable.pm'}) =~ s{QuantaTable\.pm$}{c/$name.c};
	my $result = "$c->{dir}/$name.so";
	chomp(my $include = QuantaCluster::run_ok(($ENV{PG_BINDIR}) . '/pg_config', '--includedir-server'));
	QuantaCluster::run_ok('cc', '-shared', '-fPIC', '-O1', '-Wall', '-Werror', "-I$include", '-o', $result, $source);
	return $result;
}

# ---- rows as composite values ----
my $library = compile('row_values');
$p->do('CREATE TABLE notes (id serial, note text) USING heap');
$p->do("CREATE FUNCTION note_rows() RETURNS trigger LANGUAGE c AS '$library'");
$p->do("CREATE FUNCTION first_row(text) RETURNS record LANGUAGE c AS '$library'");
my %notes;
for my $am ('heap', $QuantaTable::am)
{
	$p->do("CREATE TABLE rows_$am (id int PRIMARY KEY, v text, a int[], n numeric) USING $am");
	$p->do("INSERT INTO rows_$am VALUES (0, 'before', NULL, 1)");
	$p->do("ALTER TABLE rows_$am ADD added text DEFAULT 'later'");
	$p->do("CREATE TRIGGER ${_}_row $_ INSERT OR UPDATE OR DELETE ON rows_$am FOR EACH ROW EXECUTE FUNCTION note_rows()") for qw(BEFORE AFTER);
	$p->do("INSERT INTO rows_$am SELECT i, 'v' || i, ARRAY[i, NULL], i / 3.0 FROM generate_series(1, 5) i");
	$p->do("UPDATE rows_$am SET v = v || '+', n = NULL WHERE id < 3");
	$p->do("INSERT INTO rows_$am VALUES (4, 'again') ON CONFLICT (id) DO UPDATE SET v = EXCLUDED.v");
	$p->do("DELETE FROM rows_$am WHERE id IN (0, 1)");
	$notes{$am} = value("SELECT string_agg(note, E'\\n' ORDER BY id) FROM notes");
	$notes{$am} .= "\n" . value("SELECT first_row('SELECT * FROM rows_$am WHERE id = 2')::text");
	$p->do('TRUNCATE notes');
}
like($notes{heap}, qr/^\(1,v1,"\{1,NULL\}",0\.3+,later\)$/m, 'a trigger in C sees rows as composite values');
is($notes{$QuantaTable::am}, $notes{heap}, 'and the same ones in a table of the access method');


# ---- files that a tool swaps ----
my $am = $QuantaTable::am;
$p->do("CREATE TABLE swap_heap USING heap AS SELECT i, repeat('x', 100) AS t FROM generate_series(1, 500) i");
$p->do("CREATE TABLE swap_$am USING $am AS SELECT * FROM swap_heap");
$p->do("CREATE TABLE swap_same USING $am AS SELECT * FROM swap_heap LIMIT 10");
$p->do('SET allow_system_table_mods = on');
sub exchange
{
	my ($one, $two, $then) = @_;
	$p->begin_work;
	my $done = eval {
		$p->do("UPDATE pg_class c SET relfilenode = o.relfilenode FROM pg_class o
			WHERE (c.relname = '$one' AND o.relname = '$two') OR (c.relname = '$two' AND o.relname = '$one')");
		value("SELECT count(*) FROM $one") if $then;
		$p->commit;
		1;
	};
	my $error = $done ? '' : $p->state . ' ' . $p->errstr;
	$p->rollback if !$done && !$p->{AutoCommit};
	return $error;
}
for my $then (0, 1)
{
	like(exchange('swap_heap', "swap_$am", $then), qr/^0A000 .*does not match the table's access method/, 'an exchange with a heap table is refused ' . ($then ? 'when it is read' : 'at the commit'));
}
is(value("SELECT count(*) || ' ' || max(length(t)) FROM $_"), '500 100', "$_ is as before") for 'swap_heap', "swap_$am";
is(exchange("swap_$am", 'swap_same', 1), '', 'one of the same access method works');
is(value("SELECT count(*) FROM swap_$am"), 10, 'and the table has the other file');

# ---- tables of extensions ----
$p->do("SET default_table_access_method = $am");
is(value('SHOW default_table_access_method'), $am, 'tables are of the access method');
$p->do(q{CREATE FUNCTION note_method() RETURNS event_trigger LANGUAGE plpgsql AS $$BEGIN INSERT INTO notes (note) VALUES (current_setting('default_table_access_method')); END$$});
$p->do(q{CREATE EVENT TRIGGER note_method ON ddl_command_start WHEN TAG IN ('CREATE EXTENSION') EXECUTE FUNCTION note_method()});
$p->do('CREATE EXTENSION pg_stat_statements');
is(value('SELECT note FROM notes ORDER BY id DESC LIMIT 1'), 'heap', 'what the script of an extension creates is heap');
is(value('SHOW default_table_access_method'), $am, 'after CREATE EXTENSION, too');
$p->do('ALTER EXTENSION pg_stat_statements ADD TABLE notes');
like(eval { $p->do("ALTER TABLE notes SET ACCESS METHOD $am"); 'converted' } // $p->state . ' ' . $p->errstr,
	qr/^0A000 .*table "notes" of extension/, 'the table of an extension is not converted');
$p->do('ALTER TABLE notes SET ACCESS METHOD heap');

# ---- apply workers ----
my $worker = compile('assumes_heap');
$p->do("CREATE FUNCTION run_worker(text, text, regclass) RETURNS void LANGUAGE c AS '$worker'");
$p->do(q{SELECT pg_replication_origin_create('elsewhere')});
sub worker_says
{
	my ($sql, $table) = @_;
	my $before = length $c->log_of(1);
	$p->do('SELECT run_worker(?, ?, ?)', undef, $worker, $sql, $table);
	return substr($c->log_of(1), $before);
}
my $origin = q{SELECT pg_replication_origin_session_setup('elsewhere')};
like(worker_says($origin, "rows_$am"), qr/ERROR: .*cannot apply changes with/, 'an apply worker gets an error');
like(worker_says($origin, 'rows_heap'), qr/has its slot/, 'but not for a heap table');
like(worker_says('SELECT', "rows_$am"), qr/has its slot/, 'nor does another worker');

# ---- a new table that a library fills with heap's functions ----
$p->do("CREATE FUNCTION insert_as_heap(regclass) RETURNS void LANGUAGE c AS '$worker'");
like(eval { $p->do(q{CREATE TABLE filled (x int); SELECT insert_as_heap('filled')}); 'committed' } // $p->errstr,
	qr/does not match the table's access method/, 'a new table with heap pages is not committed');

$p->disconnect;
done_testing();
