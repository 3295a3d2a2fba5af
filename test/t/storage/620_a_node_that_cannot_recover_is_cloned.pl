# A member whose recovery fails because of damaged files is cloned, without a restart by anybody else.
use strict;
use warnings;
use QuantaCluster;
use QuantaBoot;
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3, conf => "autovacuum = off\n");
$c->sql(1, 'CREATE TABLE t AS SELECT g AS id, 0 AS v FROM generate_series(1, 5000) g');
my $data = $c->node(3)->{data};
my $table = "$data/" . $c->sql(1, q{SELECT pg_relation_filepath('t')});

# The second change of a page has no image.  A restart would replay the first one, and hide the loss of the others.
checkpoint_all($c);
$c->sql(1, 'DELETE FROM t WHERE id = 4999');
$c->wait_replayed(3, 1);
$c->stop(3);
QuantaCluster::append_file("$data/postgresql.auto.conf", "shared_buffers = 128kB\n");
$c->start(3);
$c->wait_complete;
$c->sql(3, 'SELECT count(pg_get_viewdef(oid)) FROM pg_class');
my $postmaster = $c->postmaster(3);
truncate($table, 8192) or die $!;
$c->sql(1, 'DELETE FROM t WHERE id = 5000');
# Newer servers do not replace a missing block with zeros during recovery.
is_cloned($c, 3, qr/invalid pages|read only 0 of 8192 bytes/, 'a truncated table');
is($c->postmaster(3), $postmaster, 'the postmaster has kept running');

checkpoint_all($c);
$c->stop(3);
unlink "$data/pg_xact/0000" or die $!;
$c->start(3);
is_cloned($c, 3, qr/pg_xact/, 'a missing commit log');

checkpoint_all($c);
$c->stop(3);
flip_control_record($c, 3, 'checkpoint');
$c->start(3);
is_cloned($c, 3, qr/checkpoint/, 'a damaged checkpoint record');

# No good copy exists.
checkpoint_all($c);
$c->sql(1, 'DELETE FROM t WHERE id = 1');
$c->freeze($_) for $c->all;
$c->kill_all($_) for $c->all;
my %control = map { $_ => QuantaCluster::slurp($c->node($_)->{data} . '/global/pg_control') } $c->all;
for my $i ($c->all)
{
	flip_control_record($c, $i, 'checkpoint');
	$c->pg_ctl($i, '-W', '-l', $c->node($i)->{log}, 'start') or die "could not start n$i";
}
$c->becomes(sub { scalar grep { ($_->{why_not} // '') =~ /recovery failed.*checkpoint/ } @{($c->status(1) // {})->{nodes} // []} },
	3, 'if all members fail, each says why');
like(join("\n", $c->http(1, '/metrics')), qr/^quantadb_damage_unrepaired\{.*kind="file".*\} 1$/m, 'and so do the metrics');
for my $i ($c->all)
{
	ok($c->stop($i), "n$i can be stopped");
	ok(QuantaCluster::slurp($c->node($i)->{data} . '/global/pg_control') eq $control{$i}, 'its control file is unchanged');
	flip_control_record($c, $i, 'checkpoint');
}
$c->start($_) for $c->all;
is($c->sql($c->await_primary, 'SELECT count(*) FROM t'), 4997, 'an ordinary start works once the damage is gone');
done_testing();
