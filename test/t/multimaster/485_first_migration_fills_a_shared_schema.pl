# Empty schemas are shared, and Django and Rails then run all their migrations in one region.
use strict;
use warnings;
use QuantaApps;
use QuantaPeers;
use Test::More;

QuantaApps::skip_unless_supported();
my $p = QuantaPeers->new_peers(regions => [qw(eu us)], conf => "quantadb.peer_timeout = 10min\n");
my $apps = QuantaApps->new($p);
$apps->copy_schema('eu', 'us');
$p->sql_all("SELECT quantadb_share_schema('$_', home => 'eu', ddl => true)") for qw(public forum);

my @stock = $apps->launch_migrations('stock');
my ($succeeded, $output) = $apps->finish($apps->launch('eu', qw(django migrate)));
like($succeeded ? '' : $output, qr/quantadb_begin_migration/, 'a migration that is not declared is told what to call');
$apps->declare('eu', 'begin');
$apps->django('eu', 'migrate');
$apps->rails('eu', 'db:migrate');
$apps->declare('eu', 'end');
$p->converge(300);
$apps->output_of(@stock);
is($apps->visit_all->{eu}, "signed up\nsigned up\n", 'both applications work in all regions');

# This application creates the site with key 1, and then calls setval() with that value.
local $ENV{MORE_APPS} = 'sites';
$apps->declare('eu', 'begin');
like($apps->django('eu', 'migrate'), qr/Applying sites[.]/, 'django.contrib.sites resets its sequence');
$apps->declare('eu', 'end');
$apps->django('stock', 'migrate');
$apps->regions_match_stock(qw(public forum));
$p->all_are('SELECT id, domain FROM django_site', '1|example.com', 'every region has the site');
done_testing();
