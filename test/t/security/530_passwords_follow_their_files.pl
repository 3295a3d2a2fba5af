# The image's accounts.sh creates an application's database, and keeps passwords equal to their files through
# changes of the primary.  It sets no password twice, and none reaches a log.  It runs here without a container.
use strict;
use warnings;
use FindBin;
use IPC::Run;
use QuantaCluster;
use Test::More;

my $c = QuantaCluster->new_cluster(n => 3, conf => "log_statement = all\nlog_min_duration_statement = 0\n");
$c->be_patient(1);
my $dir = $c->{dir};
my $owner = 'Shop-Owner';
my (@followers, @declared);
END { local $? = 0; $_->kill_kill for @followers }

sub accounts
{
	my ($i, @arguments) = @_;
	return [ 'env', "PATH=$ENV{PG_BINDIR}:$ENV{PATH}", "PGHOST=$dir", 'PGPORT=' . $c->node($i)->{sql}, 'PGUSER=postgres',
		'PGDATA=' . $c->node($i)->{data}, "QUANTADB_PASSWORD_DIR=$dir/passwords$i", 'QUANTADB_APP_DATABASE=shop', "QUANTADB_APP_OWNER=$owner",
		@declared, "$FindBin::RealBin/../../../packaging/container/accounts.sh", @arguments ];
}

# Returns the exit status and the messages.
sub apply
{
	IPC::Run::run(accounts(1, 'apply'), '<', \undef, '>', \my $output, '2>&1');
	return ($? >> 8) . " $output";
}

sub follow
{
	my ($i, $seconds) = @_;
	my $ready = "echo >>$dir/attempts$i; curl -fs --noproxy '*' http://127.0.0.1:" . $c->node($i)->{http} . '/readiness';
	push @followers, IPC::Run::start(accounts($i, 'follow', $seconds, qw(sh -c), $ready), '<', \undef, '>>', "$dir/accounts.log", '2>&1');
	return;
}

sub write_password
{
	my ($i, $text, $role) = @_;
	mkdir "$dir/passwords$i";
	QuantaCluster::append_file("$dir/next", $text);
	rename("$dir/next", "$dir/passwords$i/" . ($role // $owner)) or die "could not rename: $!";
	return;
}

sub logs_in
{
	my ($i, $password) = @_;
	local $ENV{PGPASSWORD} = $password;
	my ($failed) = QuantaCluster::psql($c->conninfo($i) . " user=$owner dbname=shop", 'SELECT 1');
	return $failed ? 'no' : 'yes';
}

sub verifier { return $c->sql(1, "SELECT rolpassword FROM pg_authid WHERE rolname = '$owner'") }

for my $i (1, 2)
{
	my $file = $c->node($i)->{data} . '/pg_hba.conf';
	my $rules = QuantaCluster::slurp($file);
	truncate($file, 0) or die "could not truncate \"$file\": $!";
	QuantaCluster::append_file($file, "host all $owner all scram-sha-256\n$rules");
	$c->sql($i, 'SELECT pg_reload_conf()');
}

write_password(1, "hush first\r\nsecond line\n");
like(apply(), qr/\A0 .*CREATE ROLE.*CREATE DATABASE.*set the password/s, 'the role and the database are created');
is($c->sql(1, q{SELECT rolname, rolsuper OR rolcreatedb OR rolcreaterole FROM pg_database JOIN pg_roles r ON r.oid = datdba WHERE datname = 'shop'}),
	"$owner|f", 'the role owns the database, and has no other privileges');
is(logs_in(1, 'hush first') . ' ' . logs_in(1, 'hush'), 'yes no', "the password is the file's first line");

sub declare
{
	my ($roles, $owner_of_books) = @_;
	unlink "$dir/accounts.json";
	QuantaCluster::append_file("$dir/accounts.json",
		qq({"roles": [$roles], "databases": [{"name": "Books", "owner": "$owner_of_books"}]}));
	@declared = "QUANTADB_ACCOUNTS_FILE=$dir/accounts.json";
	return apply() =~ s/ .*//sr . ' ' . $c->sql(1, q{SELECT string_agg(concat_ws(' ', rolname, rolcanlogin, rolcreatedb,
		rolconnlimit, pg_has_role(oid, 'pg_monitor', 'member'), (SELECT datname FROM pg_database WHERE datdba = r.oid)),
		', ' ORDER BY rolname) FROM pg_roles r WHERE rolname IN ('A-1', 'b')});
}

my $roles = '{"name": "A-1", "createdb": true, "inRoles": ["pg_monitor"]}, '
  . '{"name": "b", "login": false, "connectionLimit": 5}';
is(declare($roles, 'A-1'), '0 A-1 t t -1 t Books, b f f 5 f', 'declared roles and databases are created');
is(apply(), '0 ', 'once');
is(declare('{"name": "b", "login": true, "inRoles": ["A-1"]}', 'b'), '0 A-1 t t -1 t, b t f 5 t Books',
	'a change sets what it mentions, and drops nothing');
like(declare('{"name": "b", "inRoles": ["nobody"]}', 'b'), qr/^1 /, 'a grant of a missing role fails');
declare($roles, 'b');

for (
	[ 'quotes and spaces', q{ hush '"\ :role $(x) `y` %s * } ],
	[ 'characters that SASLprep replaces', "hush\xc2\xa0\xe2\x85\xa8\xc2\xade\xcc\x81" ],
	[ 'characters that SASLprep prohibits', "hush\xc2\xa0\xee\x80\x80" ],
	[ 'invalid UTF-8', "hush\xff\xe9" ],
	[ 'the form of an MD5 hash', 'md5' . 'a' x 32 ])
{
	my ($name, $password) = @$_;
	write_password(1, $password);
	apply();
	is(logs_in(1, $password) . ' ' . apply(), 'yes 0 ', "a password with $name works, and is not set again");
}

my $saved = verifier();
write_password(1, 'hush other');
apply();
write_password(1, $saved);
apply();
is(verifier(), $saved, 'a verifier is stored as it is');
write_password(1, '');
like(apply() . verifier(), qr/\A1 .*is empty.*\Q$saved\E/s, 'an empty file is an error, and removes no password');
write_password(1, 'hush one');
write_password(1, 'hush none', 'missing');
like(apply(), qr/\A1 .*role "missing" does not exist/s, 'so is a file for an unknown role');
is(logs_in(1, 'hush one'), 'yes', 'which does not hold up the others');
unlink "$dir/passwords1/missing";

follow(1, 600);
write_password(1, 'hush two');
$c->becomes(sub { logs_in(1, 'hush two') }, 'yes', 'a changed file takes effect');
my $attempts = QuantaCluster::slurp("$dir/attempts1");

write_password(2, 'hush three');
follow(2, 1);
$c->wait_for(sub { length QuantaCluster::slurp("$dir/attempts2") > 1 }, 60, 'n2 has compared its file');
is(logs_in(1, 'hush two'), 'yes', "a standby's file has no effect");
$c->promote(2);
$c->becomes(sub { logs_in(2, 'hush three') }, 'yes', 'until that node is the primary');

$c->wait_complete;
$c->promote(1);
$c->wait_complete;
is(logs_in(1, 'hush three'), 'yes', 'a new primary whose file is late does not bring the old password back');
$c->sql(1, qq{ALTER ROLE "$owner" PASSWORD 'by hand'});
$c->promote(2);
$c->becomes(sub { logs_in(2, 'hush three') }, 'yes', 'but in the end, a new primary enforces its file');
is(QuantaCluster::slurp("$dir/attempts1"), $attempts, 'a node with nothing to compare does not connect');

my $logs = join '', QuantaCluster::slurp("$dir/accounts.log"), map { $c->log_of($_) } $c->all;
like($logs, qr/PASSWORD 'by hand'/, 'the servers log all statements');
unlike($logs, qr/hush|SCRAM-SHA-256\$/, 'but no password from a file, and no verifier');
done_testing();
