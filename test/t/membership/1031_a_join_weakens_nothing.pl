# A server does not get the cluster's data while it trusts clients that the primary asks for a password, and a delayed
# standby does not lose its delay by joining.
use strict;
use warnings;
use QuantaCluster;
use Test::More;

my $c = QuantaCluster->new(n => 3);

sub write_hba
{
	my ($i, $method) = @_;
	my $file = $c->node($i)->{data} . '/pg_hba.conf';
	truncate($file, 0) or die "could not truncate \"$file\": $!";
	QuantaCluster::append_file($file, "host all,replication postgres 127.0.0.1/32 trust\nlocal all all $method\n");
	return;
}

sub reload
{
	my ($i) = @_;
	my $before = $c->sql($i, 'SELECT pg_conf_load_time()');
	$c->sql($i, 'SELECT pg_reload_conf()');
	return $c->wait_for(sub { $c->sql($i, 'SELECT pg_conf_load_time()') ne $before }, 30, "n$i has reloaded");
}

sub local_login
{
	my ($status, undef, $error) =
	  QuantaCluster::psql("host=$c->{dir} port=" . $c->node(2)->{sql} . ' user=postgres password=guess', 'SELECT 1');
	return $status == 0 ? 'admitted' : $error;
}

$c->create_first($_) for 1, 2;
write_hba(1, 'scram-sha-256');
write_hba(2, 'trust');
reload($_) for 1, 2;
$c->init(1);
$c->sql(2, 'CREATE EXTENSION quantadb');
my $token = q{SELECT quantadb_join_token('replica')};
like(($c->ask_join(2, 1, token => $c->sql(1, $token)))[2], qr/ERROR:.*"local all all trust".*HINT:.*pg_hba.conf/s,
	'a rule that trusts more than the primary is refused');
$c->sql_becomes(1, 'SELECT count(*) FROM quantadb_nodes', 1, 'the server is no member');
is(local_login(), 'admitted', 'and is unchanged');

write_hba(2, 'scram-sha-256');
$c->join_fresh(2, 1, token => $c->sql(1, $token));
like(local_login(), qr/password authentication failed/, 'the corrected file is in force, although nobody has reloaded');

$c->copy_node(3, 1);
$c->sql(3, q{ALTER SYSTEM SET recovery_min_apply_delay = '1h'});
reload(3);
like(($c->ask_join(3, 1))[2], qr/ERROR:.*delayed standby.*recovery_min_apply_delay/s, 'a delayed standby is refused');
done_testing();
