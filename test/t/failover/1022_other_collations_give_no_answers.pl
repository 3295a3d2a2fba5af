# A member refuses the tables whose indexes or partitions were sorted with another version of a collation, until they
# are rebuilt.  A changed version in the catalog stands for another library on the machine.
use strict;
use warnings;
use QuantaCluster;
use Test::More;

my $c = QuantaCluster->new(n => 1);
$c->create_first(1);
$c->init(1);
plan skip_all => 'the server lacks ICU'
  if $c->sql(1, q{SELECT count(*) FROM pg_collation WHERE collname = 'und-x-icu'}) == 0;

sub answer
{
	my ($sql) = @_;
	my ($code, $out, $err) = $c->sql_try(1, $sql);
	return $code ? $err : $out;
}

$c->sql(1, q{CREATE COLLATION en (provider = icu, locale = 'en');
	CREATE TABLE indexed (x text COLLATE en UNIQUE); CREATE TABLE plain (x text COLLATE en);
	CREATE TABLE ranges (x text COLLATE en) PARTITION BY RANGE (x); CREATE TABLE names (x text PRIMARY KEY);
	CREATE TABLE parent (i int, x text COLLATE en) PARTITION BY LIST (i);
	CREATE TABLE part PARTITION OF parent DEFAULT; CREATE INDEX ON part (x); INSERT INTO indexed VALUES ('a')});
my $refusal = qr/55000: cannot use table "\w+" because the version of collation "en" differs/;
like(answer(q{TABLE indexed; UPDATE pg_collation SET collversion = '0.1' WHERE collname = 'en'; COMMIT; TABLE indexed}),
	$refusal, 'a session notices when the recorded version changes');
like(answer($_), $refusal, "refused: $_")
  for q{INSERT INTO indexed VALUES ('a')}, q{COPY indexed FROM '/dev/null'}, 'TABLE ranges',
  q{INSERT INTO parent VALUES (1, 'a')};
is(answer('SELECT count(*) FROM plain, names'), 0, 'other tables work');
is(answer('COPY indexed TO STDOUT'), 'a', 'so does a dump');
is(answer('SET quantadb.check_collations = off; TABLE indexed'), 'a', 'a superuser can look for duplicates');
$c->sql(1, $_) for 'REINDEX TABLE indexed', 'ALTER COLLATION en REFRESH VERSION';
is(answer('TABLE indexed'), 'a', 'a rebuilt table works');

$c->sql(1, q{UPDATE pg_database SET datcollversion = '0.1' WHERE datname = 'postgres'});
like(answer('TABLE names'), qr/collation "default" differs.*REFRESH COLLATION VERSION/s, 'the default one counts');
is(answer('SELECT state FROM quantadb_status()'), 'primary', 'status functions work');
done_testing();
