# A database uses a locale that only the primary's machine has.  The other member generates the locale, so
# that clients can use the database after that member becomes the primary.
use strict;
use warnings;
use QuantaCluster;
use Test::More;

my $locale = 'li_NL.UTF-8';
my $c = QuantaCluster->new(n => 2);
plan skip_all => 'no sources of locales' unless -e '/usr/share/i18n/locales/li_NL';
my $folder = "$c->{dir}/locales";
mkdir $folder or die $!;
QuantaCluster::run_ok('localedef', '-i', 'li_NL', '-f', 'UTF-8', "$folder/$locale");
$c->node(1)->{env} = ["LOCPATH=$folder"];

# n2's machine has en_IN, a name without an encoding, in its locale archive only.
my $has_archive = $> == 0 && -d '/usr/lib/locale/C.utf8';
if ($has_archive)
{
	my $system = "$c->{dir}/n2_root/usr/lib/locale";
	QuantaCluster::run_ok('mkdir', '-p', $system);
	QuantaCluster::run_ok('cp', '-r', '/usr/lib/locale/C.utf8', $_) for $system, "$folder/en_IN";
	QuantaCluster::run_ok('localedef', "--prefix=$c->{dir}/n2_root", '--add-to-archive', "$folder/en_IN");
	unshift @{ $c->node(2)->{enter} }, qw(unshare --mount --propagation private sh -c), 'mount --bind "$0" /usr/lib/locale && exec "$@"', $system;
}
$c->create_first;
$c->init(1);
$c->join_copy(2);
$c->make_voter(2);

$c->sql(1, q{CREATE DATABASE india LOCALE 'en_IN' TEMPLATE template0}) if $has_archive;
$c->sql(1, "CREATE DATABASE shop LOCALE '$locale' TEMPLATE template0");
my $made = $c->node(2)->{data} . '/quantadb/locales/ready';
$c->wait_for(sub { -e $made }, 60, 'n2 has made it');
$c->becomes(sub { QuantaCluster::slurp($c->node(2)->{log}) }, qr/Made the locale "\Q$locale\E"/, 'and says so');
$c->sql_becomes(1, "SELECT why_not IS NULL FROM quantadb_nodes WHERE name = 'n2'", 't', 'n2 has no reservation');
$c->becomes(sub { $c->sql(2, "SELECT quantadb_promote('n2') > 0") }, 't', 'n2 is primary');
my $in_shop = sub { my ($sql) = @_; return QuantaCluster::run_ok("$ENV{PG_BINDIR}/psql", '-XAtq', '-h', $c->{dir}, '-p', $c->node(2)->{sql}, '-U', 'postgres', '-d', 'shop', '-c', $sql) };
is($in_shop->("SELECT 'a' < 'B' COLLATE \"default\""), "t\n", 'its database sorts as that locale does');
is($in_shop->("SET lc_monetary = 'C.UTF-8'; SELECT 1"), "1\n", 'and the locales of the machine are still there');
SKIP:
{
	skip 'needs root', 1 unless $has_archive;
	is((QuantaCluster::psql($c->conninfo(2) . ' dbname=india', 'SELECT 1'))[0], 0, 'also one that only the archive has');
}
done_testing();
