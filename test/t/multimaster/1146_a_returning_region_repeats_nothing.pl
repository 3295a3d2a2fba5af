# Sequences that fill no column give every region other values, also after a restore.  A region that has written on its
# own while the others migrated keeps its rows, and is not taken back.
use strict;
use warnings;
use QuantaPeers;
use Test::More;

QuantaPeers::skip_unless_supported();
my $p = QuantaPeers->new_peers(conf => "quantadb.peer_timeout = 10min\nquantadb.compare_rate = 0\n");
my ($begin, $end) = map { "SELECT quantadb_${_}_migration('app')" } qw(begin end);
my %drawn;

sub draws_new_values
{
	my ($name, @sequences) = @_;
	local $Test::Builder::Level = $Test::Builder::Level + 1;
	$p->converge;
	my @values = map { $p->sql_all("SELECT '$_ ' || nextval('app.$_') FROM generate_series(1, 50)") } @sequences;
	return is(join(', ', grep { $drawn{$_}++ } map { split /\n/ } @values), '', $name);
}

$p->sql_all('CREATE SCHEMA app; CREATE TABLE app.notes (id int PRIMARY KEY); CREATE SEQUENCE app.numbers');
$drawn{"numbers $_"} = 1 for split /\n/, $p->sql('eu', "SELECT nextval('app.numbers') FROM generate_series(1, 50000)");
$p->sql_all("SELECT quantadb_share_schema('app', home => 'eu', ddl => true)", timeout => 300);
draws_new_values('the sharing gives a sequence ranges beyond its values', 'numbers');

# ---- new sequences ----

$p->sql('eu', $_, timeout => 300) for $begin, 'CREATE SEQUENCE app.tickets; CREATE SEQUENCE app.wheel MAXVALUE 3 CYCLE';
$drawn{"tickets $_"} = 1 for split /\n/, $p->sql('eu', "SELECT nextval('app.tickets') FROM generate_series(1, 50000)");
$p->refused('eu', $end, qr/cannot share sequence app.wheel.*"exclude"/s, 'a migration cannot end with one that cycles');
$p->sql('eu', $_, timeout => 300) for "SELECT quantadb_share_schema('app', exclude => '{app.wheel}')", $end;
draws_new_values('a new sequence continues beyond the values of its migration', 'tickets');
$p->all_are("SELECT nextval('app.wheel')", 1, 'an excluded one is local in every region');

# ---- a restore ----

for my $round (qw(first second))
{
	$p->back_up('us');
	draws_new_values("both draw after the $round backup", qw(numbers tickets));
	$p->migrate('eu', 'app', 'CREATE SEQUENCE app.late') if $round eq 'second';
	my @late = $round eq 'second' ? 'late' : ();
	draws_new_values('also from a sequence that the backup lacks', @late) if @late;
	$p->restore('us');
	$p->resync('us', 'eu');
	draws_new_values('the restored region repeats none of those values', qw(numbers tickets), @late);
}

# ---- a region has written alone ----

$p->sql('us', "SELECT quantadb_remove_peer('eu')");
$p->sql('eu', "SELECT quantadb_remove_peer('us')") if $p->sql('eu', 'SELECT count(*) FROM quantadb_peers');
$p->sql('us', 'INSERT INTO app.notes VALUES (1)');
$p->migrate('eu', 'app', 'DROP TABLE app.notes; CREATE TABLE app.notes (id int PRIMARY KEY)');
$p->add_peers;
$p->sql_becomes('us', 'SELECT why_not FROM quantadb_peers', qr/migrated without this region.*set this region up again/,
	'a region that a migration has not drained must be set up again');
is($p->sql('us', 'TABLE app.notes'), 1, 'and keeps its row until then');
done_testing();
