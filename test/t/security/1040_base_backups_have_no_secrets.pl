# A base backup has neither a private key nor a secret of the Raft log.  That also holds for a data directory
# of release 0.5.0, which the runner builds in QUANTADB_RELEASES, and the member can still go back to that release.
use strict;
use warnings;
use Digest::SHA qw(sha256);
use File::Find qw(find);
use File::Path qw(make_path remove_tree);
use QuantaCluster;
use Test::More;

my $old = ($ENV{QUANTADB_RELEASES} // '') . '/0.5.0/bin/postgres';
my $c = QuantaCluster->new(n => 1);
my $node = $c->node(1);
my $own = "$node->{data}/quantadb";
my %secrets = (key => 'PRIVATE KEY-----', webhook => 'secret-of-the-webhooks');

sub secrets_in_backup
{
	my $backup = "$c->{dir}/backup";
	remove_tree($backup);
	QuantaCluster::run_ok("$ENV{PG_BINDIR}/pg_basebackup", '-h', $node->{host}, '-p', $node->{sql}, '-D', $backup,
		qw(-U postgres -X none -c fast --no-sync --no-manifest));
	my %found;
	my $search = sub {
		my $bytes = -f && $File::Find::name !~ m{/backup/base/} ? QuantaCluster::slurp($_) : '';
		$found{$_} = 1 for grep { index($bytes, $secrets{$_}) >= 0 } keys %secrets;
	};
	find($search, $backup);
	return join(' ', sort keys %found);
}

sub start_with
{
	($node->{postgres}) = @_;
	$c->start(1);
	return $c->await_primary;
}

sub state_survives
{
	my ($name) = @_;
	my $lag = q{SELECT value FROM quantadb_settings WHERE name = 'max_lag_on_failover'};
	is($c->sql(1, $lag), '67108864B', $name);
	return unlike($c->log_of(1), qr/abstains|no usable certificate|repaired/, 'with nothing to repair');
}

$c->create_first;
$c->init(1);
$c->sql(1, "SELECT quantadb_set('webhook_secret', '$secrets{webhook}')");
$c->sql(1, q{SELECT quantadb_set('max_lag_on_failover', '64MB')});
$secrets{link} = sha256(pack('H*', (split /[.]/, $c->sql(1, 'SELECT quantadb_link_token()'))[2]));
is(secrets_in_backup(), '', 'the backup of a new member has no secret');
ok(-s "$c->{dir}/backup/quantadb/keys/ca.crt", 'but it has the certificate of the CA');

SKIP:
{
	skip('release 0.5.0 needs the history of this checkout, and a server that it supports', 1) if !-e $old;
	$c->stop(1);
	start_with($old);
	state_survives('it runs 0.5.0 after the commands of the manual');
	is(secrets_in_backup(), 'key link webhook', 'whose backup has them all');

	# What that release leaves of a copied member and of a copied witness.
	make_path("$node->{data}/quantadb_witness/stranger.1");
	QuantaCluster::run_ok('cp', '-a', $own, "$node->{data}/$_")
	  for qw(quantadb.stranger.1 quantadb_witness/stranger.1/quantadb.stranger.1);
	$c->give_to_owner(1);
	$c->stop(1);
	start_with(undef);
	state_survives('it is upgraded');
	is(secrets_in_backup(), '', 'and its next backup has no secret');

	$c->stop(1, 'immediate');
	ok(-d "$own/raft" && -e "$own/keys/node.pem", 'its files are back in their former places when it has stopped');
	start_with($old);
	state_survives('so it can go back');

	$c->stop(1);
	rename("$own/keys/ca.key", "$own/pgsql_tmp_keys/ca.key") or die "rename: $!";
	start_with(undef);
	state_survives('a move that was interrupted is completed');

	$c->kill_all(1);
	$node->{postgres} = $old;
	my $at = length $c->log_of(1);
	$c->start(1);
	$c->becomes(sub { substr($c->log_of(1), $at) }, qr{quantadb/raft.*Not a directory},
		'after a crash, 0.5.0 begins no second Raft log');
	$c->stop(1, 'immediate');
	start_with(undef);
	is($c->sql(1, 'SELECT count(*) FROM quantadb_link_tokens'), 1, 'and this release still has the first');
}

done_testing();
