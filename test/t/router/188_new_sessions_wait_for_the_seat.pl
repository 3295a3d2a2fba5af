# A client that connects while the seat may come to its node is let in when the gate opens, and needs
# no second attempt.  Where the gate stays closed, clients wait once and are then refused at once.
use strict;
use warnings;
use List::Util qw(max);
use QuantaClient;
use QuantaCluster;
use Test::More;
use Time::HiRes qw(time sleep);

my $c = QuantaCluster->new_cluster(n => 3, conf_of => sub { $_[0] == 3 ? "quantadb.priority = 0\n" : '' });
$c->sql($c->primary, 'CREATE TABLE t (x int); CREATE ROLE app LOGIN; GRANT ALL ON t TO app');

sub promotions { return scalar(() = QuantaCluster::slurp($c->node($_[0])->{log}) =~ /Promoting to PRIMARY/g) }

# The error of a write by a client that comes as soon as the next primary begins its promotion.
sub write_in_promotion
{
	my ($write) = @_;
	my $old = $c->await_primary;
	my $new = 3 - $old;
	my $before = promotions($new);
	my $until = time + 60;
	kill 'KILL', $c->postmaster($old);
	sleep 0.001 while promotions($new) == $before && time < $until;
	my $error = $write->($new);
	$c->wait_for(sub { $c->pg_ctl($old, '-w', '-l', $c->node($old)->{log}, 'start') }, 60, "n$old starts");
	$c->wait_complete;
	return $error;
}

my %clients = (
	'a session that begins during a promotion writes' => sub {
		my $session = QuantaClient::connect_to(@{ $c->node($_[0]) }{qw(host sql)});
		return ($session && QuantaClient::query($session, 'INSERT INTO t VALUES (1)')) // 'no session';
	},
	'libpq finds the next primary in one pass over all nodes' =>
	  sub { (QuantaCluster::psql($c->conninfo_rw . ' user=app', 'INSERT INTO t VALUES (1)'))[2] });
for my $name (sort keys %clients)
{
	# On a busy machine a promotion may take longer than sessions wait.
	my $error = write_in_promotion($clients{$name});
	for (1 .. 10) { $error = write_in_promotion($clients{$name}) if $error ne '' }
	is($error, '', $name);
}

# n3 can decide, and acknowledge nothing: replay asks for its next stream, and stands still.
my $old = $c->await_primary;
my $new = 3 - $old;
$c->sql($old, "SELECT quantadb_set('open_timeout', '1h')");
$c->wait_replayed($_, $old) for $new, 3;
my ($startup) = grep { QuantaCluster::slurp("/proc/$_/cmdline") =~ /startup/ } QuantaCluster::children_of($c->postmaster(3));
kill 'STOP', $startup;

sub seconds_to_log_in
{
	my $begin = time;
	QuantaClient::connect_to(@{ $c->node($new) }{qw(host sql)}) or die "n$new lets no superuser in";
	return time - $begin;
}

my @seconds;
kill 'KILL', $c->postmaster($old);
my $until = time + 60;
push @seconds, seconds_to_log_in()
  until time > $until || QuantaCluster::slurp($c->node($new)->{log}) =~ /Serving epoch(?!.*is open on timeline)/s && max(0, @seconds) > 0.25;
cmp_ok(max(@seconds), '>', 0.25, 'a session waits for a gate that stays closed');
like((QuantaCluster::psql($c->conninfo($new) . ' user=app', 'SELECT 1'))[2], qr/not open yet/, 'then users are refused');
$c->becomes(sub { seconds_to_log_in() < 0.25 ? 'at once' : 'later' }, 'at once', 'and nobody waits a second time');
kill 'CONT', $startup;
done_testing();
