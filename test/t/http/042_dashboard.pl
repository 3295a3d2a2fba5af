# The page in a real browser: it names the new primary soon after a kill, acts only
# when asked twice, says when it is old, and links each problem to the runbook.
use strict;
use warnings;
use JSON::PP;
use QuantaBrowser qw(require_browser start_browser wd js text screenshot);
use QuantaCluster;
use QuantaProgram qw(quantadb);
use QuantaProtocol qw(startup);
use QuantaSession;
use QuantaSleep;
use QuantaTiming qw(timing_ok);
use Test::More;
use Time::HiRes qw(time);

require_browser();

# Wait until the page lists the problem, follow its link, and check the runbook section that opens.
sub links_to
{
	my ($cluster, $problem, $section) = @_;
	local $Test::Builder::Level = $Test::Builder::Level + 1;
	$cluster->wait_for(sub { js(<<'JS', $problem) }, 30, "the page lists: $problem");
const item = [...document.querySelectorAll("#problems li")].find(li => li.innerText.includes(arguments[0]));
item?.querySelector("a").click();
return !!item;
JS
	$cluster->becomes(sub { js('return el("runbook").open ? el("runbook_text").firstChild.innerText : ""') }, $section, "\"$problem\" links to $section");
	screenshot("runbook-$section", 1200);
	js('el("runbook_close").click()');
	$cluster->wait_for(sub { js('return location.hash') eq '' }, 30, 'the runbook closes');
	return;
}

# A button does nothing while the page is busy or out of date.
sub await_question
{
	my ($cluster, $selector) = @_;
	my $click = 'document.querySelector(arguments[0]).click(); return el("ask").open';
	return $cluster->wait_for(sub { js($click, $selector) }, 30, "$selector asks first");
}

my $c = QuantaCluster->new_cluster(n => 3, conf_of => sub { "quantadb.link_address = '127.1.0.$_[0]'\n" },
	conf => "archive_mode = on\narchive_command = 'test ! -e ../archive_down'\n");
my $p = $c->primary;
my ($r, $s) = grep { $_ != $p } $c->all;
my $token = $c->sql($p, "SELECT quantadb_api_token('admin')");
start_browser();

# ---- under any other name than localhost, it needs a token ----
my $elsewhere = 'http://elsewhere.localhost:' . $c->node($r)->{http} . '/';
wd('POST', '/url', { url => "$elsewhere#quantadbnoprimary" });
$c->becomes(sub { text('headline') }, 'This page needs a token', 'the page asks for a token');
$c->becomes(sub { text('runbook_text') }, qr/^QuantadbNoPrimary/, 'but shows the runbook');
my ($fragment) = (quantadb($c, $p, 'dashboard'))[1] =~ /(#token=\S+)/;
wd('POST', '/url', { url => "$elsewhere$fragment" });
$c->becomes(sub { text('detail') }, "n$p is the primary.", 'the token of "quantadb dashboard" opens it');
is(js('return location.hash'), '', 'and leaves the address bar');
wd('POST', '/refresh');
$c->becomes(sub { text('detail') }, "n$p is the primary.", 'a reload keeps it');
wd('POST', '/se/log', { type => 'browser' });    # forgets the refused requests

# ---- what it shows ----
wd('POST', '/url', { url => 'http://127.0.0.1:' . $c->node($r)->{http} . '/' });
$c->wait_for(sub { text('detail') eq "n$p is the primary." }, 30, 'the page names the primary');
# The disk of the test machine may really be more than 90% full.
my $headline = text('problems') =~ /disk is free/ ? 'Needs attention' : 'Healthy';
$c->becomes(sub { text('headline') }, "$headline: tolerates 1 node failure", 'and reports a healthy cluster');
$c->becomes(sub { text('nodes') }, qr/n1.*n2.*n3/s, 'all nodes are there');
$c->becomes(sub { text('journal') }, qr/primary|node joined/, 'and the journal');
is(js('return document.querySelectorAll("#nodes button").length'), 0, 'no buttons without a token');
is(js('return performance.getEntriesByType("resource").filter(e => !e.name.startsWith(location.origin) && !e.name.startsWith("data:")).length'), 0,
	'nothing is loaded from elsewhere');
my (undef, $headers) = $c->http($r, '/', '-i', '-H', 'Accept: text/html');
like($headers, qr/Content-Security-Policy: default-src 'none'.*script-src 'sha256-/, 'a policy allows its own script only');
is(js('document.body.insertAdjacentHTML("beforeend", "<img id=evil src=x onerror=\"window.ran=1\">"); return window.ran === undefined'), JSON::PP::true,
	'injected markup does not run');
js('document.getElementById("evil").remove()');
screenshot('well', 1200);
screenshot('well', 400);
ok(js('return document.documentElement.scrollWidth <= window.innerWidth'), 'no sideways scrolling on a phone');

# ---- router, slots, archiving, disks and versions ----
my $routed = QuantaSession->new($c, $r);
$c->becomes(sub { text('router') }, qr/^Port ${\ $c->node($r)->{router}}\n1 client,/, 'the router and its client');
undef $routed;
my ($version) = split ' ', $c->sql($r, 'SHOW server_version');
is(text('versions'), 'QuantaDB ' . $c->sql($r, "SELECT extversion FROM pg_extension WHERE extname = 'quantadb'") . "\nPostgreSQL $version", 'versions');
like(text('disks'), qr/^data: [\d.]+ .?B of [\d.]+ .?B\nWAL: [\d.]+ .?B of/, 'free disk space');
is(text('slots'), 'None', "the cluster's own slots are not listed");
$c->sql($p, "SELECT pg_create_physical_replication_slot('reports', true)");
$c->becomes(sub { text('slots') }, qr/^reports \(physical\): retains \d/, 'the copy of a replication slot');
$c->sql($p, "SELECT pg_drop_replication_slot('reports')");
$c->sql($p, 'CREATE TABLE t (x int)');
sub finish_segment { return $c->sql($p, 'INSERT INTO t VALUES (1); SELECT pg_walfile_name(pg_switch_wal())') }
my $finished = finish_segment();
$c->sql_becomes($p, 'SELECT last_archived_wal FROM pg_stat_archiver', $finished, 'a segment is archived');
$c->becomes(sub { text('archive') }, qr/^On, 0 segments waiting\nComplete up to \w+\/\w+$/, 'archiving keeps up');
QuantaCluster::append_file("$c->{dir}/archive_down", '');
finish_segment() for 1, 2;
$c->becomes(sub { text('archive') }, qr/^On, 2 segments waiting/, 'a standby shows the backlog of a failing archive');
$c->becomes(sub { decode_json(($c->http($p, '/node'))[1])->{archive}{pending_segments} }, 2, 'and the primary agrees');
links_to($c, "archiving is failing on node n$p", 'QuantadbArchiveFailing');
unlink "$c->{dir}/archive_down" or die "could not remove archive_down: $!";

# ---- links ----
is(text('links_section'), '', 'no links are shown if there are none');
my $link_token = $c->sql($c->primary, 'SELECT quantadb_link_token()');
my ($link_port) = QuantaCluster::free_ports(1);
$c->sql($s, "SELECT quantadb_add_link('<b>self', '127.0.0.1:" . $c->node($s)->{sql} . "', '$link_token', $link_port)");
$c->becomes(sub { text('links') }, qr/^<b>self up\nPort $link_port, 0 sessions\nPrimary n\d of test\nCan lose 1 node$/, 'a link is shown, with its name as text');
$c->sql($s, q{SELECT quantadb_drop_link('<b>self')});

# ---- regions ----
is(text('regions_section'), '', 'no regions are shown if none is set');
for my $i ($c->all)
{
	$c->sql($i, "ALTER SYSTEM SET quantadb.region = '" . ($i == $s ? '<b>us' : 'eu') . "'");
	$c->sql($i, 'SELECT pg_reload_conf()');
}
$c->becomes(sub { text('regions') }, qr/^<b>us standby\n1 node, 1 voter\nLag \d.*\n1 WAL stream, relayed by n$s\neu primary\n2 nodes, 2 voters$/,
	'each region is shown, with its name as text');
like(text('nodes'), qr/voter in <b>us,/, 'and so is the region of each node');
screenshot('regions', 1200);

# ---- problems and the runbook ----
$c->sql($s, "ALTER SYSTEM SET lock_timeout = '1h'");
$c->sql($s, 'SELECT pg_reload_conf()');
links_to($c, "n$s is configured differently", 'QuantadbMembersDiffer');
is(text('headline'), 'Needs attention: tolerates 1 node failure', 'the headline reflects the problem');
$c->sql($s, 'ALTER SYSTEM RESET lock_timeout');
$c->sql($s, 'SELECT pg_reload_conf()');

wd('POST', '/url', { url => 'about:blank' });
wd('POST', '/url', { url => 'http://127.0.0.1:' . $c->node($r)->{http} . '/#runbook-index' });
$c->becomes(sub { text('runbook_text') }, qr/^Runbook.*SELECT quantadb_recover/s, 'a URL opens the whole runbook');
unlike(text('runbook_text'), qr/`|\*\*|\]\(|\|-|^#/m, 'all of its Markdown is rendered');
is(js('return inline(make("p"), "<img src=x> [a](javascript:b)").querySelectorAll("img, a").length'), 0, 'markup in it would stay text');
js('el("runbook_close").click()');

# ---- kill the primary: a page names the new one within 3 s of its own node ----
my $asked = time;
text('headline') for 1 .. 3;
my $call = (time - $asked) / 3;
my $at = $c->kill_all($p);
my ($new, $known) = ('');
$c->wait_for(sub {
	my $says = ($c->status($r) || {})->{primary};
	$known ||= time if ($says || "n$p") ne "n$p";
	($new) = text('detail') =~ /^(n\d) is the primary\.$/;
	return ($new || "n$p") ne "n$p";
}, 30, 'the page names the new primary');
my $named = time;
$known ||= $named;
diag(sprintf('the page named the new primary after %.1f s, its node after %.1f s', $named - $at, $known - $at));
# What a busy machine needs to look at the page is not the page's.
timing_ok($named - $known, '<', 3 + 10 * $call, 'within 3 s');
$c->wait_for(sub { text('nodes') =~ /unreachable/ }, 30, 'the lost node is shown as unreachable');
$c->wait_for(sub { text('journal') =~ /node unreachable: n$p/ }, 30, 'the journal says so');
$c->becomes(sub { text('outage') }, qr/\d+ ms|\d s/, 'how long nobody could write');
$c->becomes(sub { text('headline') }, 'At risk: cannot tolerate a node failure', 'the headline warns');
links_to($c, "n$p is unreachable", 'QuantadbMemberLost');
links_to($c, 'one more voter', 'QuantadbNoSpareNode');
screenshot('lost', 1200);
screenshot('lost', 400);

# ---- buttons, with a token, that ask first ----
$c->start($p);
$c->wait_for(sub { $c->state($p) ne '' && js('return last.nodes.every(n => n.connected)') }, 60, 'it is back');
js('document.getElementById("control").open = true; document.getElementById("token").value = arguments[0]; document.getElementById("token_form").requestSubmit()', $token);
$c->wait_for(sub { js('return document.querySelectorAll("#nodes button").length') == 4 }, 30, 'buttons appear');
js('document.getElementById("pause").focus()');
screenshot('token', 1200);
ok(await_question($c, '#pause'), 'pause asks first');
screenshot('ask', 400);
is(js('return document.activeElement.id'), 'ask_no', 'and the keyboard is on Cancel');
js('document.getElementById("ask_no").click()');
is($c->sql($r, 'SELECT paused FROM quantadb_status()'), 'f', 'cancel does nothing');
await_question($c, '#pause');
js('el("ask_yes").click()');
$c->wait_for(sub { $c->sql($r, 'SELECT paused FROM quantadb_status()') eq 't' }, 30, 'pause pauses');
$c->wait_for(sub { text('auto') eq 'paused' }, 30, 'and is shown');
links_to($c, 'failover is paused', 'QuantadbPaused');
await_question($c, '#pause');
js('el("ask_yes").click()');
$c->wait_for(sub { $c->sql($r, 'SELECT paused FROM quantadb_status()') eq 'f' }, 30, 'resume resumes');
my $other = $new eq "n$r" ? "n$s" : "n$r";
await_question($c, qq{[data-key="promote $other"]});
js('el("ask_yes").click()');
$c->wait_for(sub { text('detail') eq "$other is the primary." }, 30, 'a switchover by button');
pass('a switchover by button');

# ---- the node of the page loses its peers, then goes away itself ----
my ($page) = $r;
$c->kill_all($_) for grep { $_ != $page } $c->all;
$c->wait_for(sub { text('headline') =~ /cannot reach a majority/ }, 30, 'the page says that its node is alone');
links_to($c, 'cannot reach a majority', 'QuantadbNoPrimary');
screenshot('alone', 1200);
$c->kill_all($page);
$c->wait_for(sub { text('headline') =~ /^n$page is not responding/ && text('stale') =~ /old/ }, 30, 'and that its picture is old');
links_to($c, "cannot reach n$page", 'QuantadbMemberLost');
screenshot('stale', 400);
like(js('return [...document.querySelectorAll("#stale a")].map(a => a.href).join(" ")'),
	qr{http://127.0.0.1:\d+/ http://127.0.0.1:\d+/}, 'with links to the others');

# ---- the page of a router member tells asleep from down ----
my $idle = QuantaSleep->new_cluster(n => 1);
sub banner { return js('return el("banner").className + ": " + el("headline").innerText') }
sub pill { return js('return document.querySelector("#nodes .pill").innerText.toLowerCase()') }
wd('POST', '/url', { url => 'http://127.0.0.1:' . $idle->node($idle->{router})->{http} . '/' });
$idle->configure_sleep(sleep_after => '300ms');
$idle->becomes(\&banner, ': Asleep', 'a sleeping cluster raises no alarm');
is(pill() . text('problems'), 'asleep', 'its server is asleep, and no problem is listed');
screenshot('asleep', 1200);
$idle->before(wake => 'exit 1');
$idle->configure_sleep(sleep_after => '1h');
my $client = QuantaSession->dial($idle, $idle->{router})->put(startup(database => 'postgres'));
$idle->becomes(\&banner, 'bad: The cluster could not be woken', 'a failed wake is an outage');
screenshot('unwoken', 1200);
$idle->before(wake => '');
$idle->becomes(sub { text('detail') }, qr/^n1 is the primary/, 'until the cluster wakes');
$idle->stop(1);
$idle->becomes(sub { banner() . ', ' . pill() }, qr/^bad: .*, unreachable$/, 'a cluster that an administrator has stopped is down');
screenshot('stopped', 1200);

my $log = wd('POST', '/se/log', { type => 'browser' });
is(join("\n", grep { m{//127\.0\.0\.1:} && !/ERR_|x - Failed|inline event handler|Content Security Policy|503/ } map { $_->{message} } @$log), '', 'no errors of the script');

done_testing();
