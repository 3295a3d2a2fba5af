# The image's entrypoint asks replicas and voters on other hosts, where quantadb.http_tls applies.  A blank replica
# has no certificate yet.
use strict;
use warnings;
use QuantaNet;
use File::Path qw(remove_tree);
use QuantaBootstrap;
use Test::More;

my $c = QuantaBootstrap->new(n => 2, voters => [1], net => QuantaNet->new(2));
$c->node($_)->{extra} = "quantadb_container.replicas = '" . $c->entry(2) . "'" for $c->all;

# Starts n1 with an empty volume.  Returns the entrypoint's first decision, and the container.
sub start_blank_voter
{
	remove_tree($c->node(1)->{data});
	$c->permit(1);
	my $start = length $c->log_of(1);
	my $container = $c->start_container(1);
	my $decision;
	my $decided = sub { ($decision) = substr($c->log_of(1), $start) =~ /^quantadb-entrypoint: (all .*)/m };
	$c->wait_for($decided, 120, 'n1 decides');
	return ($decision, $container);
}

# The replica knows what it has before it asks the voter.
my $replica = $c->start_container(2);
$c->wait_for(sub { $c->log_of(2) =~ /bootstrap: waiting for \S+ to answer/ }, 120, 'n2 waits for n1');
my ($decision, $voter) = start_blank_voter();
like($decision, qr/creates the cluster's data/, 'a blank replica does not prevent the first start')
  or die "n1 waits for a blank replica\n";
$c->wait_for(sub { $c->state(2) eq 'replica' }, 120, 'n2 streams');

$c->stop(2);
$replica->finish;
$c->sql(1, q{SELECT quantadb_remove('n2')});
my $version_file = $c->node(2)->{data} . '/PG_VERSION';
truncate $version_file, 0 or die "could not truncate $version_file: $!";
QuantaCluster::append_file($version_file, "14\n");
$replica = $c->start_container(2);
$c->becomes(sub { $c->state(2) }, 'replica', "a voter's certificate is accepted, so an outdated volume is replaced");

$c->stop(1);
$voter->finish;
($decision, $voter) = start_blank_voter();
like($decision, qr/replica \S+ has data/, 'a replica with data prevents a new cluster');
$c->stop(2);
$replica->finish;
remove_tree($c->node(2)->{data});
$replica = $c->start_container(2);
$c->becomes(sub { $c->state(2) }, 'replica', 'until its volume is emptied');
$c->stop($_) for 2, 1;
$_->finish for $voter, $replica;
done_testing();
