# A standby that cannot read a block after the switch point cannot trim its WAL.  It is cloned.
use strict;
use warnings;
use QuantaCluster;
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3, conf => "autovacuum = off\n",
	conf_of => sub { $_[0] == 2 ? "quantadb.priority = 200\n" : '' },
	env => sub { ('LD_PRELOAD=' . $_[0]->preload_library('bad_wal_page'), "QDB_BAD_PAGE=$_[0]{dir}/$_[1]{name}.bad") });
$c->sql(1, 'CREATE TABLE t (x int); SELECT pg_switch_wal()');
$c->sql(1, 'INSERT INTO t VALUES (1)');
my $segment = $c->sql(1, 'SELECT pg_walfile_name(pg_current_wal_lsn())');
$c->wait_replayed($_, 1) for 2, 3;
symlink($c->wal_folder(3) . "/$segment", "$c->{dir}/n3.bad") or die "symlink: $!";
$c->kill_all(1);
$c->start(1);
$c->becomes(sub { $c->log_of(3) }, qr/the disk keeps failing/, 'n3 asks for a clone');
done_testing();
