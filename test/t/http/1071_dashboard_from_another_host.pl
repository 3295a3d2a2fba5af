# A browser on another host that trusts the cluster's CA opens the dashboard of every kind of member over HTTPS, and
# each side of a partition says only what it can know.
use strict;
use warnings;
use QuantaNet;
use QuantaBrowser qw(require_browser start_browser js text visit screenshot press click script_errors);
use QuantaProgram qw(quantadb);
use QuantaSleep;
use QuantaWitness;
use Test::More;

require_browser();

# n1 and n2 have the data, n3 is a witness, and n4 a router member.
my $net = QuantaNet->new(4);
my $c = QuantaWitness->new(n => 4, witnesses => 2, net => $net);
$c->{n} = 3;
$c->create_first(1);
$c->init(1);
$c->join_member($_) for 2, 3;
$c->wait_complete;
QuantaSleep::join_router($c, 4);
$c->{n} = 4;

# QuantaWitness needs plain HTTP until here.  The witness and the router member have no SQL, so this goes by file.
for my $i (1 .. 4)
{
	my $data = $c->node($i)->{data};
	QuantaCluster::append_file("$data/postgresql.auto.conf", "quantadb.http_tls = on\n");
	kill 'HUP', $c->postmaster($i);
}
my %url;
$c->wait_for(sub { %url = (quantadb($c, 1, 'dashboard'))[1] =~ m{^n(\d) +(https://\S+)$}mg }, 30, 'HTTPS is on');
my $token = $c->sql(1, "SELECT quantadb_api_token('admin')");
start_browser(ca => $c->node(1)->{data} . '/quantadb/keys/ca.crt');

sub card { my ($i) = @_; return js("return document.querySelector('[data-key=n$i].node').innerText") }
sub shows { my ($id, $wanted, $name) = @_; return $c->becomes(sub { text($id) }, $wanted, $name) }

subtest 'every kind of member' => sub {
	visit($url{1} =~ s/#.*//r);
	shows('headline', 'This page needs a token', 'the browser accepts the certificate');
	click('#token');
	press('wrong', 'Enter');
	shows('result', qr/not valid/, 'a wrong token is refused');
	for my $i (1 .. 4)
	{
		visit($url{$i});
		shows('detail', 'n1 is the primary.', "n$i serves the page");
		shows('headline', qr/tolerates 1 node failure/, 'with the same verdict');
		screenshot("https-n$i");
	}
	click('[data-key=n3].node a');
	shows('seen', qr/^as seen by n3/, "a link to another member passes the token on");
	click('summary');
	press('Tab', $token, 'Enter');
	is(js('return [...document.querySelectorAll("#nodes button")].map(b => b.dataset.key).join()'),
		'promote n2,remove n2,remove n3,remove n4', 'only a node with data can be made the primary');
	unlike(card(3) . card(4), qr/replica|eligible/, 'the others are not shown as faulty replicas');
	click('#pause');
	click('#ask_yes');
	shows('result', 'Automatic failover was paused.', 'an action works through the witness');
	$c->sql(1, 'SELECT quantadb_resume()');
};

subtest 'a partition' => sub {
	visit($url{1});
	shows('auto', 'on', 'failover is on');
	$net->isolate(1);
	shows('headline', 'Node n1 cannot reach a majority of voters', 'the old primary says that it is cut off');
	unlike(text('problems') . text('nodes'), qr/No primary accepts|Accepting writes/, 'and claims nothing else');
	screenshot('partition-n1');
	for my $i (2 .. 4)
	{
		visit($url{$i});
		shows('detail', 'n2 is the primary.', "n$i names the new primary");
		$c->becomes(sub { card(1) }, qr/unreachable/, 'and the old one is unreachable');
	}
	screenshot('partition-n4');
	$net->heal;
};

subtest "a network that drops the browser's packets" => sub {
	$net->unplug(4);
	shows('headline', 'n4 is not responding', 'the page notices');
	$net->plug(4);
	shows('detail', 'n2 is the primary.', 'and recovers');
};

is(script_errors(), '', 'no errors of the script');

done_testing();
