# A client that lists the host of a witness by mistake cannot write there.  If the host has tables of its own,
# quantadb-backup does not pretend to archive their WAL.
use strict;
use warnings;
use QuantaBackup;
use QuantaWitness;
use Test::More;

my $c = QuantaWitness->new(n => 2, witnesses => 1);
$c->create_first;
$c->init(1);
$c->join_witness(2, 1);
my ($primary, $host) = map { $c->node($_) } 1, 2;
my $both = "host=$host->{host},$primary->{host} port=$host->{sql},$primary->{sql} user=postgres dbname=postgres";

sub archive
{
	return QuantaCluster::run_ok(@{ $host->{enter} }, 'env', '--chdir', $host->{data}, "TMPDIR=$c->{dir}",
		qw(QUANTADB_CLUSTER_NAME=shop QUANTADB_BACKUP_PATH=/none sh -c),
		'"$0" pgbackrest-archive pg_wal/segment 2>&1; echo "status $?"', QuantaBackup::program());
}

is((QuantaCluster::psql("$both target_session_attrs=read-write", 'SHOW quantadb.node_name'))[1],
	'n1', 'libpq passes over the host');
like((QuantaCluster::psql($both, 'CREATE TABLE t ()'))[2],
	qr/read-only transaction.*only hosts a witness.*HINT/s, 'another client cannot create a table there');
is((QuantaCluster::psql($both, 'ALTER EXTENSION quantadb UPDATE'))[0], 0, 'the extension can be updated');
like(archive(), qr/status 0/, 'the WAL of a blank host is not kept');

is((QuantaCluster::psql("$both options=-cdefault_transaction_read_only=off", 'CREATE TABLE t ()'))[0],
	0, "the host's owner can ask to write");
is((QuantaCluster::psql($both, 'INSERT INTO t DEFAULT VALUES'))[0], 0, 'a host with tables is an ordinary server');
like(archive(), qr/archive_command of its own.*status 1/s, 'whose WAL is not discarded');
done_testing();
