# Redmine works after sharing and after a move of the home, and migrates while the other region tries to write.
use strict;
use warnings;
use QuantaWebApp;
use Test::More;

my $app = QuantaWebApp->new('redmine');
my $password = 'a-long-password';
my @admin = ('-u', 'admin:admin');

sub rails
{
	my (@arguments) = @_;
	return (qw(RAILS_ENV=production REDMINE_LANG=en LC_ALL=C.UTF-8 SECRET_KEY_BASE=secret), "HOME=$app->{dir}",
		"SCHEMA=$app->{dir}/schema.rb", 'PGPORT=' . $app->database_port, '/usr/bin/ruby', 'bin/rails', @arguments);
}

# This replaces the links to /etc and /var, which the package's scripts would fill.
sub install
{
	$app->run('cp', '-a', "$app->{package}/usr/share/redmine/.", '.');
	$app->run(qw(rm instances Gemfile.lock));
	$app->run(qw(mkdir -p), map { "instances/default/$_" } qw(config files log tmp public/plugin_assets));
	my $database = "production: {adapter: postgresql, host: 127.0.0.1, database: postgres, username: app}\n";
	$app->file("$_/database.yml", $database) for qw(config instances/default/config);
	$app->file('Gemfile.local', "gem 'pg'\ngem 'webrick'\n");
	$app->run(rails($_)) for qw(db:migrate redmine:load_default_data);
	return note($app->run(rails('runner', 'Setting.rest_api_enabled = "1"; User.update_all(must_change_passwd: false)
		puts Redmine::Info.versioned_name')));
}

sub visit
{
	my ($name) = @_;
	my $api = sub { my ($method, $path, $data) = @_; $app->json($method, "$path.json", $data, @admin) };
	my ($user, $gone) = map {
		$api->('POST', '/users', { user => { login => $_, password => $password, firstname => $_, lastname => 'L',
			mail => "$_\@example.org" } })->{user}{id}
	} $name, "$name-gone";
	$api->('POST', '/projects', { project => { name => $_, identifier => $_ } }) for $name, "$name-gone";
	my $role = $api->('GET', '/roles')->{roles}[0]{id};
	$api->('POST', "/projects/$name/memberships", { membership => { user_id => $user, role_ids => [$role] } });

	my $upload = $app->json('POST', '/uploads.json', undef, @admin, '-H', 'Content-Type: application/octet-stream',
		'--data-binary', $name)->{upload};
	my @issues = map {
		$api->('POST', '/issues',
			{ issue => { project_id => $name, subject => "$name $_", watcher_user_ids => [$user] } })->{issue}{id}
	} qw(first gone);
	$api->('PUT', "/issues/$issues[0]", { issue => { subject => "$name edited", notes => "$name note",
		uploads => [ { token => $upload->{token}, filename => "$name.txt" } ] } });
	my $activity = $api->('GET', '/enumerations/time_entry_activities')->{time_entry_activities}[0]{id};
	$api->('POST', '/time_entries',
		{ time_entry => { issue_id => $issues[0], hours => 1, activity_id => $activity, comments => $name } });
	$api->('PUT', "/projects/$name/wiki/Start", { wiki_page => { text => "$name $_" } }) for 1, 2;
	$api->('DELETE', $_) for "/issues/$issues[1]", "/projects/$name-gone", "/users/$gone";

	my ($token) = $app->request('/login') =~ /name="csrf-token" content="([^"]+)"/;
	$app->request('/login', QuantaWebApp::form(authenticity_token => $token, username => $name, password => $password));
	like($app->request('/my/account'), qr/\Q$name\E\@example.org/, "$name is logged in");
	return like($app->request("/issues/$issues[0]"), qr/$name edited.*$name note/s, 'the issue is shown');
}

# The target is the schema of Redmine 3.0, which has shorter digests.  The migration before it is irreversible.
sub migrate
{
	$app->sql('UPDATE attachments SET digest = left(digest, 32) WHERE length(digest) > 32');
	my $down = () = $app->run(rails(qw(db:migrate VERSION=20150208105930))) =~ /: reverted/g;
	my $up = () = $app->run(rails('db:migrate')) =~ /: migrated/g;
	return ok($down > 50 && $up == $down, "Redmine reverts $down migrations, and runs them again");
}

$app->check(
	schema => 'public',
	install => \&install,
	server => sub { rails(qw(server -u webrick -b 127.0.0.1 -p), $app->{port}) },
	visit => \&visit,
	migrate => \&migrate,
	traces => q{
		SELECT count(*) FROM users WHERE login LIKE 'NAME%' UNION ALL
		SELECT count(*) FROM users u JOIN members ON user_id = u.id
			WHERE login = 'NAME' AND last_login_on IS NOT NULL UNION ALL
		SELECT count(*) FROM projects WHERE name LIKE 'NAME%' UNION ALL
		SELECT count(*) FROM issues WHERE subject LIKE 'NAME %' UNION ALL
		SELECT count(*) FROM issues i JOIN journals ON journalized_id = i.id JOIN attachments ON container_id = i.id
			WHERE subject = 'NAME edited' AND notes = 'NAME note' AND filename = 'NAME.txt' UNION ALL
		SELECT count(*) FROM time_entries WHERE comments = 'NAME' UNION ALL
		SELECT count(*) FROM wiki_contents WHERE text = 'NAME 2' AND version = 2},
	stored => join("\n", (1) x 7),
	writes => {
		'users.login' => q{INSERT INTO users (type, status, login) VALUES ('User', 3, MARK)},
		'attachments.filename' => 'INSERT INTO attachments (filename) VALUES (MARK)',
		'comments.commented_type' =>
		  'INSERT INTO comments (commented_type, created_on, updated_on) VALUES (MARK, now(), now())',
		'time_entries.comments' => 'INSERT INTO time_entries (comments, project_id, user_id, hours, activity_id, '
		  . 'spent_on, tyear, tmonth, tweek, created_on, updated_on) '
		  . 'VALUES (MARK, 1, 1, 0, 1, now(), 2000, 1, 1, now(), now())' });
done_testing();
