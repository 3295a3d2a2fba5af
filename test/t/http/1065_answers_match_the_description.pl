# Real answers of every route are valid under docs/openapi.yaml, and have no key that it does not describe.
use strict;
use warnings;
use FindBin;
use HTTP::Tiny;
use IPC::Run;
use JSON::PP;
use QuantaCluster;
use QuantaSession;
use Test::More;

my $root = "$FindBin::RealBin/../../..";
my $c = QuantaCluster->new(n => 3, conf => "quantadb.router_release_after = 1ms\n",
	conf_of => sub { "quantadb.region = '" . ($_[0] == 3 ? 'west' : 'east') . "'\n" });
my $client = HTTP::Tiny->new(proxy => undef, http_proxy => undef, keep_alive => 0, timeout => 300);
my (@answers, $token);

# Options: body, query, name, and HTTP headers.
sub ask
{
	my ($i, $method, $path, %more) = @_;
	my ($body, $query, $name) = delete @more{qw(body query name)};
	my $answer = $client->request(uc $method,
		'http://127.0.0.1:' . $c->node($i)->{http} . ($path =~ s/\{name\}/$name/r) . ($query ? "?$query" : ''),
		{ headers => { $token ? (Authorization => "Bearer $token") : (), %more }, $body ? (content => $body) : () });
	push @answers, { path => $path, method => $method, status => "$answer->{status}", request => $body,
		type => $answer->{headers}{'content-type'} // '', body => $answer->{content} };
	return $answer;
}

sub change
{
	my ($i, $method, $path, @more) = @_;
	my $answer = ask($i, $method, $path, @more);
	return is($answer->{status}, 200, "$method $path") || diag($answer->{content});
}

my @pages = QuantaCluster::slurp("$root/docs/openapi.yaml") =~ m{^  (/\S*):\n    get:}mg;

sub read_pages
{
	my ($i, @more) = @_;
	ask($i, 'get', $_, /rehearse/ ? (query => 'node=n2') : (), @more) for @pages;
	return;
}

$c->create_first(1);
read_pages(1);
ask(1, 'post', '/cluster/pause');
$c->init(1);
$c->sql(1, 'CREATE USER app');
$c->join_copy(2);
$c->join_copy(3);
$c->wait_complete;

# A client from elsewhere, without a token.
read_pages(1, 'X-Forwarded-For' => '192.0.2.1');
ask(1, 'post', '/cluster/pause');
$token = $c->sql(1, q{SELECT quantadb_api_token('admin')});

$c->sql(1, q{SELECT pg_create_physical_replication_slot('quantadb_cdc', true)});
like(ask(1, 'get', '/metrics')->{content}, qr/^quantadb_slot_kept_bytes\{slot="quantadb_cdc"/m,
	"a user's slot has metrics, even if its name begins like ours");
is(join(' ', map { $_->{name} } @{ decode_json(ask(1, 'get', '/node')->{content})->{slots} }), 'quantadb_cdc',
	'and our own slots have none');

change(1, 'post', '/cluster/pause');
change(1, 'post', '/cluster/drain', body => '{"node": "n3"}');
read_pages($_) for $c->all;
change(1, 'post', '/cluster/undrain', body => '{"node": "n3"}');
change(1, 'post', '/cluster/resume');
change(1, 'patch', '/cluster/settings', body => '{"open_timeout": "90s"}');
change(1, 'post', '/cluster/join', body => '{"role": "replica", "ttl_seconds": 60}');
change(1, 'post', '/cluster/promote', body => '{"node": "n1"}');
change(1, 'post', '/cluster/promote_region', body => '{"region": "east"}');

$c->await_routers;
my $session = QuantaSession->new($c, 1, user => 'app');
my $id;
$c->wait_for(sub { $id = decode_json(ask(1, 'get', '/router/released')->{content})->{sessions}[0]{id} }, 60,
	'a session is released');
change(1, 'post', '/router/terminate', body => qq({"id": $id}));

ask(1, 'get', '/', Accept => 'text/html');
ask(1, 'get', $_, query => 'unknown=1') for qw(/replica /cluster/history /cluster/rehearse /bootstrap/directory);
ask(1, 'post', $_, body => '[') for qw(/cluster/promote /router/terminate);
ask(1, 'post', '/router/terminate', body => '{"id": 0}');
ask(1, 'delete', '/cluster/nodes/{name}', name => 'nobody');

change(1, 'post', '/cluster/nodes/{name}/role', name => 'n3', body => '{"role": "replica"}');
$c->wait_for(sub { ask(3, 'get', '/async')->{status} == 200 }, 60, 'n3 has no vote');
read_pages(3);
$c->kill_all(3);
$c->wait_for(sub { !$c->status(1)->{nodes}[2]{connected} }, 60, 'n3 is unreachable');
read_pages(1);
change(1, 'delete', '/cluster/nodes/{name}', name => 'n3');

QuantaCluster::append_file("$c->{dir}/answers", encode_json(\@answers));
ok(IPC::Run::run([ '/usr/bin/python3', '-B', "$root/test/lib/check_openapi.py", "$root/docs/openapi.yaml",
			"$c->{dir}/answers" ], '>&', \my $complaints), 'the validator runs');
is($complaints, '', 'and has no complaint about ' . @answers . ' answers');
done_testing();
