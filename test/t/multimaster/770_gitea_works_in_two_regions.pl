# Gitea works after sharing and after a move of the home, and migrates while the other region tries to write.
use strict;
use warnings;
use MIME::Base64 qw(encode_base64);
use QuantaWebApp;
use Test::More;

my $app = QuantaWebApp->new('gitea');
my $password = 'a-long-password';
my @admin = ('-u', "boss:$password");

sub gitea
{
	my (@arguments) = @_;
	my $database = $app->database_port;
	my $settings = $app->file('app.ini', <<"END");
WORK_PATH = $app->{dir}
[database]
DB_TYPE = postgres
HOST = 127.0.0.1:$database
NAME = postgres
USER = app
[server]
HTTP_ADDR = 127.0.0.1
HTTP_PORT = $app->{port}
ROOT_URL = @{[ $app->url ]}/
DISABLE_SSH = true
OFFLINE_MODE = true
[security]
INSTALL_LOCK = true
PASSWORD_HASH_ALGO = pbkdf2_v1
[oauth2]
ENABLED = false
[session]
PROVIDER = db
[cron.update_checker]
ENABLED = false
END
	return ("HOME=$app->{dir}", "$app->{package}/bin/gitea", '--config', $settings, @arguments);
}

sub install
{
	note($app->run(gitea('--version')));
	$app->run(gitea('migrate'));
	return $app->run(gitea(qw(admin user create --admin --username boss --email boss@example.org --password),
		$password, '--must-change-password=false'));
}

sub visit
{
	my ($name) = @_;
	my @user = ('-u', "$name:$password");
	my $api = sub { my ($method, $path, @rest) = @_; $app->json($method, "/api/v1$path", shift @rest, @user, @rest) };
	for my $user ($name, "$name-gone")
	{
		$app->json('POST', '/api/v1/admin/users', { username => $user, email => "$user\@example.org",
			password => $password, must_change_password => \0 }, @admin);
	}
	my ($token) = $app->request('/user/login') =~ /name="_csrf" value="([^"]+)"/;
	$app->request('/user/login',
		QuantaWebApp::form(_csrf => $token // '', user_name => $name, password => $password, remember => 'on'));
	like($app->request('/user/settings'), qr/\Q$name\E\@example.org/, "$name is logged in");

	$api->('POST', '/user/repos', { name => $_, auto_init => \1 }) for qw(kept gone);
	my $repository = "/repos/$name/kept";
	$api->('POST', "$repository/contents/file", { content => encode_base64($name, ''), new_branch => 'topic' });
	my $label = $api->('POST', "$repository/labels", { name => $name, color => '#00aabb' });
	$api->('POST', "$repository/issues", { title => "$name $_", labels => [ $label->{id} ] }) for qw(first gone);
	$api->('PATCH', "$repository/issues/1", { title => "$name edited", state => 'closed' });
	my @comments = map { $api->('POST', "$repository/issues/1/comments", { body => "$name $_" }) } qw(kept gone);
	$api->('POST', "$repository/issues/1/assets", undef, '-F', 'attachment=@' . $app->file("$name.txt", $name));
	$api->('PUT', "/user/starred/$name/kept");
	$api->('DELETE', $_)
	  for "$repository/issues/comments/$comments[1]{id}", "$repository/issues/2", "/repos/$name/gone";
	$app->json('DELETE', "/api/v1/admin/users/$name-gone", undef, @admin);
	return like($app->request("/$name/kept/issues/1"), qr/$name edited.*$name kept/s, 'the issue is shown');
}

# No older release is packaged.  So this takes back much of what has changed since 1.22, whose version is 299.
sub migrate
{
	$app->sql('ALTER TABLE issue DROP content_version, DROP time_estimate, ADD pin_order int DEFAULT 0',
		'ALTER TABLE comment DROP content_version, DROP comment_meta_data, ALTER tree_path TYPE varchar(255)',
		'DROP TABLE repo_license, issue_pin', 'DROP INDEX "IDX_action_c_u"', 'UPDATE version SET version = 299');
	like($app->run(gitea('migrate')), qr/Migration\[299\].*Migration\[320\]/s, 'Gitea runs its migrations');
	return $app->run(gitea(qw(doctor recreate-table comment notice label star)));
}

$app->check(
	schema => 'public',
	install => \&install,
	server => sub { gitea('web') },
	visit => \&visit,
	migrate => \&migrate,
	traces => q{
		SELECT count(*) FROM "user" WHERE name LIKE 'NAME%' UNION ALL
		SELECT count(*) FROM auth_token t JOIN "user" u ON u.id = t.user_id WHERE name = 'NAME' UNION ALL
		SELECT count(*) FROM repository r JOIN star ON repo_id = r.id WHERE owner_name = 'NAME' UNION ALL
		SELECT count(*) FROM repository WHERE owner_name = 'NAME' UNION ALL
		SELECT count(*) FROM issue i JOIN issue_label ON issue_id = i.id JOIN label l ON l.id = label_id
			WHERE l.name = 'NAME' AND i.name = 'NAME edited' AND is_closed UNION ALL
		SELECT count(*) FROM issue WHERE name LIKE 'NAME %' UNION ALL
		SELECT count(*) FROM comment WHERE content LIKE 'NAME %' UNION ALL
		SELECT count(*) FROM attachment WHERE name = 'NAME.txt'},
	stored => join("\n", (1) x 8),
	writes => {
		'comment.content' => 'INSERT INTO comment (type, poster_id, issue_id, content) VALUES (0, 1, 1, MARK)',
		'action.content' => 'INSERT INTO action (user_id, op_type, content) VALUES (0, 10, MARK)',
		'notice.description' => 'INSERT INTO notice (type, description) VALUES (1, MARK)' });
done_testing();
