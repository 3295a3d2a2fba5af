# PostgreSQL's extensions that read heap pages refuse tables USING quantadb, and leave their rows as they are.
# pg_check_visible() and pg_check_frozen() have no such check of their own, and the former sets hint bits.
use strict;
use warnings;
use QuantaCluster;
use Test::More;

my $c = QuantaCluster->new(n => 2);
$c->create_first(1);
$c->init(1);
$c->join_copy(2);
$c->sql(1, "CREATE EXTENSION $_") for qw(pg_visibility pg_surgery pgstattuple pgrowlocks amcheck pageinspect);
$c->sql(1, <<'SQL');
CREATE TABLE plain USING heap AS SELECT g AS id, 0 AS branch, 0 AS opened, 100::bigint AS balance
	FROM generate_series(1, 1000) g;
CREATE TABLE accounts USING quantadb AS TABLE plain;
CREATE MATERIALIZED VIEW summary USING quantadb AS TABLE plain;
CREATE TABLE parent (LIKE plain) PARTITION BY RANGE (id);
CREATE TABLE part PARTITION OF parent DEFAULT USING quantadb;
INSERT INTO parent TABLE plain;
CREATE FUNCTION declared_again(oid) RETURNS tid LANGUAGE c AS 'pg_visibility', 'pg_check_visible';
CREATE FUNCTION as_owner(regclass) RETURNS SETOF tid LANGUAGE c SECURITY DEFINER AS 'pg_visibility', 'pg_check_visible';
CREATE FUNCTION inlined(regclass) RETURNS SETOF tid LANGUAGE sql STABLE AS 'SELECT pg_check_visible($1)';
ALTER FUNCTION pg_check_frozen RENAME TO renamed;
SQL

# Heap would read the header of a frozen row as transaction ID 1024, and set a hint bit if that is in the past.
$c->sql(1, q{DO 'BEGIN FOR i IN 1..600 LOOP PERFORM pg_current_xact_id(); ROLLBACK; END LOOP; END'});
$c->sql(1, 'VACUUM FREEZE plain, accounts, summary, part');
$c->wait_replayed(2, 1);
$c->await_routers;

sub outcome { return join(' ', QuantaCluster::psql(@_)) }
my $refused = qr/0A000: .*access method quantadb/;
my @checks = qw(pg_check_visible renamed declared_again as_owner inlined);
my @tables = qw(accounts summary part);
for ([primary => $c->conninfo(1)], [standby => $c->conninfo(2)], [router => $c->conninfo_routed(2)])
{
	my ($where, $conninfo) = @$_;
	like(outcome($conninfo, "SELECT * FROM $_('accounts'::regclass)"), $refused, "$where: $_ refuses a table")
	  for @checks;
	like(outcome($conninfo, "SELECT pg_check_visible('$_')"), $refused, "$where: $_ is refused") for qw(summary part);
	like(outcome($conninfo, "SELECT count(*) FROM pg_check_visible('plain'), renamed('plain')"), qr/^0 0\s*$/,
		"$where: a heap table is checked");
}
like(outcome($c->conninfo(1), q{SELECT pg_check_visible(t) FROM unnest('{plain,accounts}'::regclass[]) t}),
	$refused, 'each table of a query is looked at');

my $items = q{SELECT count(*) FROM heap_page_items(get_raw_page('%s', 0)) WHERE t_xmin IS NOT NULL};
like(outcome($c->conninfo(1), sprintf($items, 'accounts')), $refused, 'heap_page_items refuses a copy of a page');
is($c->sql(1, sprintf($items, 'plain')), $c->sql(1, q{SELECT count(*) FROM plain WHERE ctid < '(1,0)'}),
	'and shows one of heap');

like(outcome($c->conninfo(1), "SELECT * FROM $_"), qr/(?:0A000|42809): /, "$_ refuses by itself")
  for "heap_force_freeze('accounts', '{\"(0,1)\"}')", "heap_force_kill('accounts', '{\"(0,1)\"}')",
  "pgstattuple('accounts')", "pgstattuple_approx('accounts')", "pgrowlocks('accounts')", "verify_heapam('accounts')",
  "heap_page_item_attrs(get_raw_page('plain', 0), 'accounts')";
is($c->sql(1, q{SELECT bool_and(all_frozen AND pd_all_visible) FROM pg_visibility('accounts')}), 't',
	'the visibility map can be read');

# A heap table gets the visibility map of a frozen one, so that there is something to find.
$c->sql(1, 'CREATE TABLE frozen USING heap AS SELECT generate_series(1, 3) AS id');
$c->sql(1, 'VACUUM FREEZE frozen');
my $map = $c->node(1)->{data} . '/' . $c->sql(1, q{SELECT pg_relation_filepath('frozen')}) . '_vm';
$c->sql(1, 'CHECKPOINT');
my $all_frozen = QuantaCluster::slurp($map);
$c->sql(1, 'CREATE TABLE fresh USING heap AS TABLE frozen');
my $other = $c->node(1)->{data} . '/' . $c->sql(1, q{SELECT pg_relation_filepath('fresh')}) . '_vm';
QuantaCluster::append_file($other, $all_frozen);
$c->give_to_owner(1);
is($c->sql(1, q{SELECT string_agg(t::text, ' ') FROM renamed('fresh') t}), '(0,1) (0,2) (0,3)',
	'all findings in a heap table are returned');

my $rows = q{SELECT md5(string_agg(t::text, ' ' ORDER BY id)) FROM %s t};
for my $node (1, 2)
{
	is($c->sql($node, sprintf($rows, $_)), $c->sql(1, sprintf($rows, 'plain')), "$_ is unchanged on n$node")
	  for @tables;
}

done_testing();
