# QuantaBrowser.pm
#	One headless Chromium, driven through WebDriver.
#
# With QUANTADB_SCREENSHOTS, screenshot() writes pictures into that directory.
package QuantaBrowser;

use strict;
use warnings;
use Exporter qw(import);
use File::Path qw(make_path);
use File::Temp qw(tempdir);
use HTTP::Tiny;
use JSON::PP;
use MIME::Base64;
use POSIX ();
use QuantaCluster;
use Test::More;
use Time::HiRes qw(time sleep);

our @EXPORT_OK = qw(require_browser start_browser wd js text visit resize screenshot press click script_errors);

my ($chromedriver) = grep { -x } '/usr/bin/chromedriver', '/usr/lib/chromium/chromedriver';
my $http = HTTP::Tiny->new(timeout => 120, no_proxy => '127.0.0.1');
my ($driver, $port, $session);

sub require_browser
{
	plan skip_all => 'chromium-driver is not installed' unless $chromedriver && -x '/usr/bin/chromium';
	return;
}

# One WebDriver command; dies with what the browser says.
sub wd
{
	my ($method, $path, $body) = @_;
	my $answer = $http->request($method, "http://127.0.0.1:$port" . ($session ? "/session/$session" : '') . $path,
		{ headers => { 'Content-Type' => 'application/json' },
			$method eq 'POST' ? (content => encode_json($body || {})) : () });
	die "WebDriver $method $path: $answer->{status} $answer->{content}" unless $answer->{success};
	return decode_json($answer->{content})->{value};
}

sub js { my ($script, @args) = @_; return wd('POST', '/execute/sync', { script => $script, args => \@args }) }
sub visit { my ($url) = @_; return wd('POST', '/url', { url => $url }) }

# The visible text of the element with this ID.
sub text
{
	my ($id) = @_;
	return js('const e = document.getElementById(arguments[0]); return e?.checkVisibility() ? e.innerText : ""', $id);
}

# A window cannot be as narrow as a phone, so this emulates the screen.
sub resize
{
	my ($width, $height) = @_;
	return wd('POST', '/goog/cdp/execute', { cmd => 'Emulation.setDeviceMetricsOverride',
		params => { width => $width, height => $height, deviceScaleFactor => 1, mobile => JSON::PP::false } });
}

sub screenshot
{
	my ($name, $width) = @_;
	return unless $ENV{QUANTADB_SCREENSHOTS};
	resize($width, 1200) if $width;
	my $path = "$ENV{QUANTADB_SCREENSHOTS}/$name" . ($width ? "-$width" : '') . '.png';
	open(my $file, '>:raw', $path) or die "$path: $!";
	print {$file} decode_base64(wd('GET', '/screenshot'));
	return close($file);
}

# Types the named keys, or the characters of any other text.
sub press
{
	my (@texts) = @_;
	my %named = (Tab => "\x{e004}", Enter => "\x{e007}", Escape => "\x{e00c}");
	my @actions = map { ({ type => 'keyDown', value => $_ }, { type => 'keyUp', value => $_ }) }
	  map { split //, $named{$_} // $_ } @texts;
	return wd('POST', '/actions', { actions => [ { type => 'key', id => 'keys', actions => \@actions } ] });
}

# Clicks with the mouse.  The button stays down while $meanwhile runs.
sub click
{
	my ($selector, $meanwhile) = @_;
	my $element = js('const e = document.querySelector(arguments[0]); e.scrollIntoView({block: "center"}); return e',
		$selector);
	my $mouse = sub { wd('POST', '/actions', { actions => [ { type => 'pointer', id => 'm', actions => [@_] } ] }) };
	my $move = { type => 'pointerMove', origin => $element, x => 0, y => 0, duration => 0 };
	$mouse->($move, { type => 'pointerDown', button => 0 });
	$meanwhile->() if $meanwhile;
	return $mouse->($move, { type => 'pointerUp', button => 0 });
}

# The exceptions that the pages have not caught since the last call.
sub script_errors
{
	return join "\n", grep { /Uncaught/ } map { $_->{message} } @{ wd('POST', '/se/log', { type => 'browser' }) };
}

# With ca => FILE, the browser trusts that CA.  With zone => NAME, it is in that time zone.
sub start_browser
{
	my (%args) = @_;
	my $home = tempdir(CLEANUP => 1);
	($port) = QuantaCluster::free_ports(1);
	if ($args{ca})
	{
		make_path("$home/.pki/nssdb");
		QuantaCluster::run_ok('certutil', '-d', "sql:$home/.pki/nssdb", @$_)
		  for [qw(-N --empty-password)], [ qw(-A -n cluster -t), 'C,,', '-i', $args{ca} ];
	}
	$driver = fork() // die "fork: $!";
	if ($driver == 0)
	{
		setpgrp(0, 0);
		local @ENV{qw(HOME TZ)} = ($home, $args{zone} // 'UTC');
		delete @ENV{ grep { /_proxy$/i } keys %ENV };
		open(STDIN, '<', '/dev/null') or POSIX::_exit(127);
		open(STDOUT, '>>', "$home/driver.log") or POSIX::_exit(127);
		open(STDERR, '>&', \*STDOUT) or POSIX::_exit(127);
		exec($chromedriver, "--port=$port") or POSIX::_exit(127);
	}
	my $until = time + 60;
	while (!$http->get("http://127.0.0.1:$port/status")->{success})
	{
		die 'chromedriver does not start' if time > $until;
		sleep 0.1;
	}
	my @flags = (qw(--headless --disable-gpu --disable-quic --no-first-run --disable-background-networking
		  --disable-component-update --disable-sync --disable-dev-shm-usage), '--window-size=1200,1200',
		"--user-data-dir=$home/data", $> == 0 ? '--no-sandbox' : ());
	my $wanted = { 'goog:loggingPrefs' => { browser => 'ALL' }, 'goog:chromeOptions' => { args => \@flags } };
	$session = wd('POST', '/session', { capabilities => { alwaysMatch => $wanted } })->{sessionId};
	return;
}

END
{
	local $? = $?;
	if ($driver)
	{
		eval { wd('DELETE', ''); 1 } or diag($@) if $session;
		kill 'KILL', -$driver;
		waitpid($driver, 0);
	}
}

1;
