# Members of 0.5.0 and of this build repair each other's pages and compare their tables, in both directions.
use strict;
use warnings;
use JSON::PP qw(decode_json);
use QuantaCluster;
use QuantaPages qw(page_cluster make_table settle file_of evict overwrite damage);
use QuantaVerify qw(await_members);
use Test::More;

my $old = ($ENV{QUANTADB_RELEASES} // '') . '/0.5.0/bin/postgres';
plan(skip_all => 'release 0.5.0 needs the history of this checkout') if !-e $old;

my $c = page_cluster(postgres => $old);
make_table($c, 't');
$c->sql(1, 'CREATE TABLE not_all_visible AS SELECT generate_series(1, 2000) AS k, 1 AS v');
delete $c->{postgres};

sub upgrade
{
	my ($i) = @_;
	$c->stop($i);
	$c->start($i);
	await_members($c);
	return settle($c);
}

sub compares
{
	my ($i, $name) = @_;
	return is(decode_json($c->sql($i, 'SELECT quantadb_verify()', timeout => 120))->{result}, 'equal', $name);
}

sub fails_until_repaired
{
	my ($i, $table, $name) = @_;
	my $query = "SELECT sum(v) FROM $table";
	like(($c->sql_try($i, $query))[2], qr/XX001/, "$name fails its read");
	return $c->becomes(sub { ($c->sql_try($i, $query))[1] }, 2000, 'and is repaired');
}

upgrade(3);
damage($c, 3, 't', 1);
fails_until_repaired(3, 't', 'a damaged page of the only new member');
my $file = file_of($c, 3, 'not_all_visible');
evict($c, 3);
overwrite($file, 8192, "\0" x 8192);
fails_until_repaired(3, 'not_all_visible', 'a page of zeros that only older members can judge');

upgrade(2);
damage($c, 1, 't', 2);
fails_until_repaired(1, 't', 'a damaged page of the only old member');
compares(1, 'the old member compares the members');
compares(3, 'and so does a new one, which asks both releases');
done_testing();
