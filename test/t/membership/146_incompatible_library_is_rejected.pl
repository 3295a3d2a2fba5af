# A minor release of PostgreSQL replaces the server but not the library.  If the server's structs differ from
# those that the library was compiled with, the server reports that and exits before the library touches
# anything.  The check in src/server/layout.c is compiled twice: unchanged, and with headers in which one
# struct is larger.
use strict;
use warnings;
use QuantaCluster;
use Test::More;

my $c = QuantaCluster->new(n => 1);
my $pg_config = ($ENV{PG_BINDIR} || die 'PG_BINDIR is not set') . '/pg_config';
my ($include) = split /\n/, QuantaCluster::run_ok($pg_config, '--includedir-server');

QuantaCluster::append_file("$c->{dir}/check.c", <<'C');
#include "postgres.h"
#ifdef ANOTHER_MINOR
#include <netdb.h>
#undef NI_MAXHOST
#define NI_MAXHOST 2050
#endif
#include "server/layout.c"
#include "fmgr.h"
#include "storage/ipc.h"
PG_MODULE_MAGIC;
void _PG_init(void);
void _PG_init(void) { qdb_check_layout(); shmem_startup_hook = qdb_check_shared_layout; }
C
$c->create_first(1, no_preload => 1);
$c->stop(1);
for my $another ('', '-DANOTHER_MINOR')
{
	my $library = "$c->{dir}/check$another.so";
	QuantaCluster::run_ok('cc', '-shared', '-fPIC', $another || '-DSAME_MINOR', '-I', $include, '-I', 'src',
		'-o', $library, "$c->{dir}/check.c");
	QuantaCluster::append_file($c->node(1)->{data} . '/node.conf', "shared_preload_libraries = '$library'\n");
	my $at = -s $c->node(1)->{log};
	# Since PostgreSQL 18, pg_ctl reports success for such a start, so check whether the server answers a query.
	$c->pg_ctl(1, '-w', '-t', '60', '-l', $c->node(1)->{log}, 'start');
	my ($code) = $c->sql_try(1, 'SELECT 1');
	my $log = substr(QuantaCluster::slurp($c->node(1)->{log}), $at);
	if (!$another)
	{
		is($code, 0, 'a library that fits starts');
		$c->stop(1);
		next;
	}
	isnt($code, 0, 'one that was compiled for other structs does not');
	like($log, qr/FATAL: .*is incompatible with server version.*\n.*DETAIL: .*WAL receiver.*\n.*HINT: /, 'and says why, and what to do');
}
done_testing();
