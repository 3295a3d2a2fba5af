# The dashboard keeps focus, clicks and selections while it updates, works by keyboard, on a phone and on a slow
# network, and tells the truth about a pause, a drain, a fence, a removed node and its own age.
use strict;
use warnings;
use utf8;
use QuantaBrowser qw(require_browser start_browser wd js text visit resize screenshot press click script_errors);
use QuantaCluster;
use QuantaSession;
use Test::More;

require_browser();
my $c = QuantaCluster->new_cluster(n => 3);
my $token = $c->sql(1, "SELECT quantadb_api_token('admin')");
start_browser(zone => 'Asia/Kolkata');

sub url { my ($i) = @_; return 'http://127.0.0.1:' . $c->node($i)->{http} . '/' }
sub card { my ($i) = @_; return js("return document.querySelector('[data-key=n$i].node').innerText") }
sub focused { return js('const e = document.activeElement; return e.dataset.key || e.id || e.innerText') }
sub is_open { my ($id) = @_; return js("return el('$id').open") ? 1 : 0 }
sub shows { my ($id, $wanted, $name) = @_; return $c->becomes(sub { text($id) }, $wanted, $name) }

sub await_update
{
	my $before = text('seen');
	return $c->wait_for(sub { text('seen') ne $before }, 30, 'the page is updated');
}

sub tab_to
{
	my ($wanted) = @_;
	for (1 .. 40)
	{
		press('Tab');
		return if focused() eq $wanted;
	}
	die "the keyboard does not reach $wanted";
}

sub on_screen
{
	my ($selector) = @_;
	return js('const r = document.querySelector(arguments[0]).getBoundingClientRect(); '
		  . 'return r.height > 0 && r.top >= 0 && r.bottom <= innerHeight', $selector);
}

subtest 'a slow network' => sub {
	wd('POST', '/chromium/network_conditions', { network_conditions => { latency => 2700, throughput => 10**7 } });
	visit(url(2));
	shows('detail', 'n1 is the primary.', 'the page loads');
	is(js('return performance.getEntriesByType("navigation")[0].responseStatus'), 200, 'with the status 200');
	js('window.alarms = 0; new MutationObserver(() => alarms += !el("stale").hidden)'
		  . '.observe(el("stale"), {attributeFilter: ["hidden"]})');
	await_update() for 1, 2;
	is(js('return alarms'), 0, 'and does not take slow answers for a failure');
	wd('DELETE', '/chromium/network_conditions');
	like(text('seen'), qr/ at \d{4}-\d\d-\d\d \d\d:\d\d:\d\d \+05:30$/, 'the time has a date and a zone');
	is(js('return [...document.querySelectorAll("#journal time")].filter('
			  . 't => !(Math.abs(Date.parse(t.innerText) - Date.parse(t.dateTime)) < 1000)).length'), 0,
		'and so have those of the journal');
};

subtest 'the keyboard' => sub {
	tab_to('n3');
	await_update();
	is(focused(), 'n3', 'a link keeps the focus');
	tab_to('Switch over, pause failover, or remove a node');
	press('Enter', 'Tab', "“${token}”", 'Enter');
	like(text('result'), qr/not a token/, 'curly quotes are explained');
	press($token, 'Enter');
	is(focused(), 'pause', 'a token leads to the next button');
	press('Enter', 'Tab', 'Enter');
	shows('result', 'Automatic failover was paused.', 'which works');
	is(focused(), 'pause', 'and keeps the focus');
	shows('headline', qr/^At risk: failover is paused/, 'the headline promises no failover');
	$c->becomes(sub { text('can_lose') }, '1, but not of the primary', 'nor do the facts');
	screenshot('paused');
	shows('result', '', 'the message expires');
};

subtest 'the mouse' => sub {
	my $select = 'getSelection().selectAllChildren(document.querySelector(arguments[0])); return `${getSelection()}`';
	for my $selector ('#journal .reason', '#nodes .name')
	{
		my $selected = js($select, $selector);
		await_update();
		is(js('return `${getSelection()}`'), $selected, "a selection lasts: $selected");
	}
	resize(390, 700);
	click('[data-key="promote n3"]', \&await_update);
	is(is_open('ask'), 1, 'a click outlasts an update');
	click('#ask_yes');
	$c->becomes(sub { card(3) }, qr/paused/, 'the refusal is in the card');
	ok(on_screen('.message') && on_screen('[data-key="promote n3"]'), 'and on the screen of a phone, with its button');
	screenshot('refusal');
	$c->sql(1, 'SELECT quantadb_resume()');
};

subtest 'the runbook on a phone' => sub {
	is(js(<<'JS'), '', 'no section scrolls sideways');
const wide = e => e.scrollWidth > e.clientWidth + 1 && e.clientWidth > 0;
return [...runbook.matchAll(/^## (.*)/gm)].map(m => m[1]).filter(title => {
  history.replaceState(null, '', '#' + title.toLowerCase().replace(/[^\w\s-]/g, '').replace(/\s/g, '-'));
  showRunbook();
  return !el('runbook').open || [el('runbook'), ...el('runbook').querySelectorAll('*')].some(wide);
}).join(', ');
JS
	visit(url(2) . '#quantadbnoprimary');
	shows('runbook_text', qr/^QuantadbNoPrimary/, 'a link opens its section');
	screenshot('runbook');
	press('Escape');
	is(is_open('runbook'), 0, 'Escape closes it');
	ok(js('const e = document.documentElement; return e.scrollWidth <= e.clientWidth'), 'the page fits too');
	resize(1200, 900);
};

subtest 'a drain' => sub {
	$c->await_routers(3);
	my $busy = QuantaSession->new($c, 3);
	$busy->sql('BEGIN; SELECT 1');
	$c->sql(1, q{SELECT quantadb_drain('n3', 0)});
	$c->becomes(sub { card(3) }, qr/Draining: .*Do not stop it yet/, 'the card says that it is incomplete');
	like(text('problems'), qr/Node n3 is draining: .* member_drained/, 'so does the problem, which has a name');
	unlike(text('problems') . card(3), qr/is drained/, 'and nothing says otherwise');
	screenshot('draining');
	undef $busy;
	shows('problems', qr/Node n3 is drained\./, 'until it is complete');
	$c->sql(1, q{SELECT quantadb_undrain('n3')});
};

subtest 'a fence' => sub {
	visit(url(1));
	shows('detail', 'n1 is the primary.', 'the page of the primary');
	$c->kill_all($_) for 2, 3;
	$c->becomes(sub { card(1) }, qr/fenced.*Refuses writes/s, 'the primary refuses writes');
	is(js('return document.querySelectorAll(".node.primary, .pill.good").length'), 0, 'nothing is green');
	is(text('since'), '–', 'and no time as the primary grows');
	like(text('problems'), qr/no_majority/, 'the problem has the name that the runbook uses');
	screenshot('fenced');
	$c->start($_) for 2, 3;
	$c->wait_complete;

	# An election can end the outage too.
	my $ended = q{SELECT to_char(max(time) AT TIME ZONE 'Asia/Kolkata', '"ended" YYYY-MM-DD HH24:MI:SS "+05:30"') }
	  . q{FROM quantadb_journal WHERE event IN ('fence', 'gate_open') }
	  . q{AND number > (SELECT max(number) FROM quantadb_journal WHERE event = 'undrain')};
	$c->becomes(sub { my $end = $c->sql(1, $ended); $end ne '' && text('outage_end') eq $end }, 1,
		'the last write outage is this one');
	like(text('outage'), qr/^[\d.]+ m?s$/, 'with its length');
};

my $p = $c->await_primary;
my ($removed, $other) = $c->all_but($p);

subtest 'a removed node' => sub {
	visit(url($removed));
	shows('nodes', qr/n1.*n2.*n3/s, 'its page is open');
	$c->sql($p, "SELECT quantadb_remove('n$removed')");
	shows('headline', 'This node was removed from the cluster', 'the page says so');
	is(text('problems') . text('nodes') . text('facts'), '', 'and reports neither an outage nor old cards');
	like(text('detail'), qr/another node:n\dn\d$/, 'it links to the others');
	screenshot('removed');
	wd('POST', '/refresh');
	shows('headline', 'This node was removed from the cluster', 'also after a reload');
	is($c->sql($removed, 'SELECT count(*) FROM quantadb_problems'), 0, 'SQL agrees');
};

subtest 'a stale page on a phone' => sub {
	resize(390, 700);
	visit(url($other));
	$c->becomes(sub { card($p) }, qr/Accepting writes/, 'the page is current');
	js('el("nodes").scrollIntoView()');
	$c->kill_all($other);
	$c->becomes(sub { card($p) }, qr/was .*primary.*Last known primary/s, 'the cards are in the past');
	ok(on_screen('#stale'), 'the warning is on the screen');
	like(wd('GET', '/title'), qr/^\(!\) .*n$other is not responding/, 'and in the title');
	screenshot('stale');
	tab_to("n$p");
	my $age = text('stale');
	$c->wait_for(sub { text('stale') ne $age }, 30, 'the age grows');
	is(focused(), "n$p", 'a link to another node keeps the focus');
};

is(script_errors(), '', 'no errors of the script');

done_testing();
