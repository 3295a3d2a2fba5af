# The postmaster and the backends do not map the libraries for HTTP.  A server that lacks them runs and says what is
# missing, and uses them as soon as they are installed.
use strict;
use warnings;
use QuantaCluster;
use Test::More;

my $c = QuantaCluster->new(n => 2);
$c->create_first(1);
$c->init(1);

# PostgreSQL itself can need GnuTLS, for LDAP.
my $stock = QuantaCluster::run_ok('ldd', "$ENV{PG_BINDIR}/postgres");
my @libraries = grep { $stock !~ /\b$_\.so/ } qw(libcurl libgnutls libmicrohttpd);

sub mapped
{
	my ($maps) = @_;
	die "this is not a process of QuantaDB: $maps" unless $maps =~ m{/quantadb\.so};
	return join(' ', grep { $maps =~ m{/$_\.so} } @libraries);
}

sub maps_of { my ($pid) = @_; return QuantaCluster::slurp("/proc/$pid/maps") }

sub http_worker
{
	my ($i) = @_;
	my @children = QuantaCluster::children_of($c->postmaster($i));
	return (grep { QuantaCluster::slurp("/proc/$_/cmdline") =~ /quantadb http/ } @children)[0];
}

$c->becomes(sub { ($c->http(1, '/liveness'))[0] }, 200, 'the HTTP worker answers');
is(mapped(maps_of($c->postmaster(1))), '', 'the postmaster maps none of the libraries');
is(mapped($c->sql(1, "SELECT pg_read_file('/proc/self/maps') FROM quantadb_status()")), '', 'nor does a backend');
is(mapped(maps_of(http_worker(1))), "@{[ grep { !/curl/ } @libraries ]}", 'the HTTP worker maps all but libcurl');
$c->sql(1, "SELECT quantadb_set('webhooks', 'http://127.0.0.1:" . $c->node(1)->{http} . "/hook')");
$c->becomes(sub { mapped(maps_of(http_worker(1))) }, "@libraries", 'and libcurl once there is a webhook');

# For n2, empty files hide the libraries.
my $hiding = "$c->{dir}/libraries";
mkdir $hiding or die "could not create $hiding: $!";
chmod 0755, $hiding;
my %file;
for my $name (qw(libcurl libmicrohttpd))
{
	my ($soname) = maps_of(http_worker(1)) =~ m{/($name\.so\.\d+)};
	QuantaCluster::append_file($file{$name} = "$hiding/$soname", '');
	chmod 0644, $file{$name};
}
push @{ $c->node(2)->{env} }, "LD_LIBRARY_PATH=$hiding";
$c->create_first(2);
$c->sql(2, 'CREATE EXTENSION IF NOT EXISTS quantadb');
$c->becomes(sub { $c->log_of(2) }, qr/could not load library "libmicrohttpd/, 'a missing library is logged');
my $worker = http_worker(2);
$c->becomes(sub { ($c->ask_join(2, 1))[2] }, qr/could not load library "libmicrohttpd/, 'and prevents a join');

unlink $file{libmicrohttpd} or die "could not remove $file{libmicrohttpd}: $!";
$c->becomes(sub { ($c->http(2, '/liveness'))[0] }, 200, 'HTTP works once the library is installed');
is(http_worker(2), $worker, 'in the same worker');
is(scalar(() = $c->log_of(2) =~ /LOG: +could not load library/g), 1, 'which has logged the failure once');
like(($c->ask_join(2, 1))[2], qr/ERROR: .*could not load library "libcurl/, 'a join without libcurl fails');

unlink $file{libcurl} or die "could not remove $file{libcurl}: $!";
$c->join_fresh(2, 1);
is($c->state(2), 'replica', 'and succeeds with it');
done_testing();
