# If there can be no standby, transactions that insert one row each fill pages as densely as a bulk
# load, without showing a row to a snapshot that must not see it, and their WAL replays to the same
# pages.  Sorts return rows of every layout unchanged.
use strict;
use warnings;
use QuantaTable;
use Test::More;

plan skip_all => 'about the pages of quantadb' if $QuantaTable::am ne 'quantadb';

my $t = QuantaTable->server(conf => "wal_consistency_checking = 'quantadb'\ncheckpoint_timeout = 1h
wal_level = minimal\nmax_wal_senders = 0\n");
my $c = $t->{c};
my ($p, $q) = map { $t->connect_to } 1 .. 2;
sub value { return QuantaTable::value($p, @_) }

my @tables;
sub create { my ($name, $definition) = @_; $p->do("CREATE TABLE $name $definition"); push @tables, $name }

# One transaction for each i, which is rolled back if the condition holds.
sub one_by_one
{
	my ($table, $from, $to, $values, $rollback) = @_;
	$rollback //= 'false';
	$p->do("DO \$\$ BEGIN FOR i IN $from..$to LOOP INSERT INTO $table VALUES ($values);
		IF $rollback THEN ROLLBACK; ELSE COMMIT; END IF; END LOOP; END \$\$");
}
sub on_first_page { return value("SELECT count(*) FROM $_[0] WHERE ctid < '(1,0)'") }

# ---- density: a row takes 28 bytes, and its entry 16 more until it is cooled ----
my $narrow = '(a int, b int, c int, d bigint)';
create(dense => $narrow);
one_by_one(dense => 1, 600, 'i, i, i, i');
is(value('SELECT sum(a) FROM dense'), 600 * 601 / 2, 'all rows are there');
cmp_ok(on_first_page('dense'), '>=', 280, 'entries have made way for rows');

create(mixed => $narrow);
one_by_one(mixed => 1, 5, 'i, i, i, i');
cmp_ok(value(q{SELECT (8184 - upper - 5 * 24) / 16 FROM page_header(get_raw_page('mixed', 0))}), '>', 40, 'a page gets entries in advance');
$p->do('INSERT INTO mixed SELECT i, i, i, i FROM generate_series(6, 600) i');
cmp_ok(on_first_page('mixed'), '>=', 280, 'and gives them back if they stay unused');

create(spacious => "$narrow WITH (fillfactor = 50)");
one_by_one(spacious => 1, 200, 'i, i, i, i');
cmp_ok(on_first_page('spacious'), '>=', 130, 'also with a fillfactor');
cmp_ok(value(q{SELECT upper - lower FROM page_header(get_raw_page('spacious', 0))}), '>=', 4096 - 4 * 16,
	'whose space stays free, except for one step in the growth of the transaction table');

create(tiny => '(a bool)');
one_by_one(tiny => 1, 600, 'true');
is(on_first_page('tiny'), 291, 'the shortest rows reach the limit of a page');

# ---- who must not see a row ----
create(undone => $narrow);
one_by_one(undone => 1, 600, 'i, i, i, i', 'i % 50 = 0');
is(value(q{SELECT count(*) || ' ' || count(*) FILTER (WHERE a % 50 = 0) FROM undone}), '588 0', 'rows that were rolled back stay invisible');

create(watched => $narrow);
one_by_one(watched => 1, 50, 'i, i, i, i');
$q->do('BEGIN ISOLATION LEVEL REPEATABLE READ');
$q->do('INSERT INTO watched VALUES (0, 0, 0, 0)');
one_by_one(watched => 51, 400, 'i, i, i, i');
is(value(q{SELECT count(*) FROM generate_series(0, pg_relation_size('watched') / 8192 - 1) b,
	quantadb_page_items('watched', b) WHERE inserter = 0}), 50, 'only rows that all snapshots see are cooled');
is(QuantaTable::value($q, 'SELECT count(*) FROM watched'), 51, 'an older snapshot sees no later row');
is(value('SELECT count(*) FROM watched'), 400, 'no other session sees the row of an open transaction');
$q->do('ROLLBACK');

# ---- a row is logged as its difference from the one before, whichever byte differs ----
create(similar_rows => '(v bytea)');
for my $length (6 .. 24, 251 .. 253)
{
	one_by_one(similar_rows => 0, $length - 1, "set_byte(decode(repeat('00', $length), 'hex'), i, 1 << i % 8)");
}

# ---- sorts ----
my %layouts = (
	unpadded => q{i::int8 a, i b, repeat('x', i) c, 'y'::text d},
	fixed => q{i a, 'n'::name b},
	padded => q{i::int2 a, i::int8 b, repeat('x', i) c},
	mixed => q{repeat('x', i) b, i a},
	nulls => q{i a, nullif(i % 3, 0) b, nullif(repeat('x', i % 2), '') c},
	toasted => q{i a, (SELECT string_agg(md5(k::text), '') FROM generate_series(1, i % 2 * 200 + 1) k) b});
for my $name (sort keys %layouts)
{
	my $rows = "SELECT $layouts{$name} FROM generate_series(1, 150) i";
	create("sorted_$name" => "AS $rows");
	is_deeply($p->selectall_arrayref("SELECT * FROM sorted_$name ORDER BY a DESC"),
		$p->selectall_arrayref("$rows ORDER BY a DESC"), "a sort of $name rows");
}
$p->do('ALTER TABLE sorted_fixed ADD c int DEFAULT 7');
is_deeply($p->selectcol_arrayref('SELECT * FROM sorted_fixed ORDER BY a DESC', { Columns => [3] }), [ (7) x 150 ],
	'and of rows that are older than a column');

# ---- replay ----
sub contents { return [ map { value("SELECT md5(string_agg(t::text, ',' ORDER BY ctid)) FROM $_ t") } @tables ] }
my $before = contents();
$c->kill_all(1);
$_->{InactiveDestroy} = 1 for $p, $q;
$c->start(1);
$p = $t->connect_to;
is_deeply(contents(), $before, 'recovery restores the same rows');
is(QuantaTable::problems($p, $_), '', "$_ is sound") for @tables;
done_testing();
