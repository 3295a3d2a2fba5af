# MediaWiki works after sharing and after a move of the home, and migrates while the other region tries to write.
use strict;
use warnings;
use JSON::PP qw(decode_json);
use MIME::Base64 qw(decode_base64);
use QuantaWebApp;
use Test::More;

my $app = QuantaWebApp->new('mediawiki');
my $wiki = "$app->{package}/usr/share/mediawiki";
my $password = 'a-long-password';
my $pixel = decode_base64('R0lGODlhAQABAIAAAAAAAP///yH5BAEAAAAALAAAAAABAAEAAAIBRAA7');

sub php
{
	my (@arguments) = @_;
	return ("MW_CONFIG_FILE=$app->{dir}/LocalSettings.php", 'WIKI_DATABASE_PORT=' . $app->database_port,
		'php', @arguments);
}

sub maintain { my ($script, @arguments) = @_; return $app->run(php("$wiki/maintenance/$script.php", @arguments)) }
sub configure { my ($text) = @_; return QuantaCluster::append_file("$app->{dir}/LocalSettings.php", $text) }

# By default, the database has only the sessions and the caches of pages and messages.
sub cache_in_database { return $app->file('cache_in_database', '') }

sub install
{
	maintain(qw(install --dbtype postgres --dbserver 127.0.0.1 --dbname postgres --dbuser app --dbpass unused),
		'--dbport', $app->database_port, '--server', $app->url, '--scriptpath=', '--confpath', $app->{dir},
		'--pass', $password, qw(Wiki Boss));
	configure(<<'END');
$wgDBport = getenv('WIKI_DATABASE_PORT');
$wgEnableUploads = true;
$wgUploadDirectory = __DIR__ . '/images';
$wgCacheDirectory = __DIR__ . '/cache';
if (file_exists(__DIR__ . '/cache_in_database')) $wgMainCacheType = CACHE_DB;
$wgEnableEmail = $wgPingback = false;
$wgShowExceptionDetails = true;
$wgDebugLogGroups['exception'] = $wgDBerrorLog = __DIR__ . '/errors.log';
END
	$app->file('errors.log', '');
	cache_in_database() if !$QuantaWebApp::in_standby_region;

	# The first run steps through all revision numbers, which takes long once they come from two ranges.
	maintain(qw(update --quick));
	return note(maintain('version'));
}

sub api
{
	my ($action, $fields, @options) = @_;
	my $body = $app->request('/api.php', QuantaWebApp::form(action => $action, format => 'json', %$fields), @options);
	my $answer = decode_json($body);
	die "$action: $body" if $answer->{error} || $body =~ /"status":"FAIL"|"result":"(Failure|Warning)"/;
	return $answer;
}

sub token { my ($type) = @_; return api('query', { meta => 'tokens', type => $type })->{query}{tokens}{"${type}token"} }

sub log_in
{
	my ($user) = @_;
	unlink "$app->{dir}/cookies";
	api('clientlogin',
		{ username => $user, password => $password, logintoken => token('login'), loginreturnurl => $app->url });
	return token('csrf');
}

sub visit
{
	my ($name) = @_;
	api('createaccount', { username => "U$name", password => $password, retype => $password,
		createtoken => token('createaccount'), createreturnurl => $app->url });
	my $token = log_in("U$name");
	api('edit', { token => $token, title => "P$name", text => "$name $_ [[Link]] {{Box}} [[Category:C$name]]" })
	  for qw(first edited);
	api('edit', { token => $token, title => "P$name$_", text => $name }) for qw(gone back);
	api('watch', { token => token('watch'), titles => "P$name" });
	api('upload', { token => $token, filename => "F$name.gif", ignorewarnings => 1 },
		'-F', 'file=@' . $app->file('pixel.gif', $pixel));

	$token = log_in('Boss');
	api('move', { token => $token, from => "P$name", to => "M$name" });
	api('protect', { token => $token, title => "M$name", protections => 'edit=sysop' });
	api('delete', { token => $token, title => "P$name$_" }) for qw(gone back);
	api('undelete', { token => $token, title => "P${name}back" });
	api('block', { token => $token, user => "U$name" });
	maintain('runJobs');
	like($app->request("/index.php?title=M$name"), qr/$name edited/, 'the page is shown');

	# A deferred update or a job fails without a word to the client.
	return is(QuantaCluster::slurp("$app->{dir}/errors.log"), '', 'MediaWiki has logged no error');
}

# A release of Debian has no older MediaWiki.  So this takes back some changes of 1.36 to 1.39 first.
sub migrate
{
	my ($round) = @_;
	my %extensions = (1 => q{'AbuseFilter'}, 2 => q{'OATHAuth', 'Math'});
	$app->sql('DROP TABLE user_autocreate_serial, watchlist_expiry', 'ALTER TABLE objectcache DROP modtoken, DROP flags',
		'ALTER TABLE page_restrictions ADD pr_user int', 'ALTER INDEX page_name_title RENAME TO name_title',
		'ALTER TABLE logging ALTER log_namespace TYPE smallint, ALTER log_params DROP NOT NULL',
		'ALTER TABLE revision ALTER rev_actor TYPE int');
	configure("wfLoadExtensions([$extensions{$round}]);\n");
	my $output = maintain(qw(update --quick));
	like($output, $_, "update.php says $_") for qr/Creating user_autocreate_serial/, qr/Adding modtoken/,
	  qr/Dropping column 'page_restrictions.pr_user'/, qr/Changing column type of 'logging.log_namespace'/,
	  $round == 1 ? qr/Creating abuse_filter/ : qr/Creating oathauth_users/;
	return;
}

$app->check(
	schema => 'mediawiki',
	install => \&install,
	server => sub { php('-S', "127.0.0.1:$app->{port}", '-t', $wiki) },
	visit => \&visit,
	migrate => \&migrate,
	reconfigure => \&cache_in_database,
	traces => q{
		SELECT count(*) FROM "user" JOIN ipblocks ON ipb_user = user_id WHERE user_name = 'UNAME' UNION ALL
		SELECT count(*) FROM page JOIN revision ON rev_id = page_latest JOIN page_restrictions ON pr_page = page_id
			WHERE page_title = 'MNAME' UNION ALL
		SELECT count(*) FROM text WHERE old_text LIKE 'NAME edited%' UNION ALL
		SELECT count(*) FROM categorylinks WHERE cl_to = 'CNAME' UNION ALL
		SELECT count(DISTINCT wl_title) FROM watchlist WHERE wl_title = 'MNAME' UNION ALL
		SELECT count(*) FROM image WHERE img_name = 'FNAME.gif' UNION ALL
		SELECT count(*) FROM archive WHERE ar_title IN ('PNAMEgone', 'PNAMEback') UNION ALL
		SELECT count(*) FROM page WHERE page_title IN ('PNAMEgone', 'PNAMEback')},
	stored => join("\n", (1) x 8),
	writes => {
		'logging.log_params' => q{INSERT INTO mediawiki.logging (log_type, log_action, log_actor, log_comment_id, }
		  . q{log_params) VALUES ('test', 'test', 1, 1, MARK)},
		'revision.rev_sha1' => 'INSERT INTO mediawiki.revision (rev_page, rev_timestamp, rev_actor, rev_sha1) '
		  . 'VALUES (0, now(), 1, MARK)',
		'comment.comment_text' => 'INSERT INTO mediawiki.comment (comment_hash, comment_text) VALUES (0, MARK)' });
done_testing();
