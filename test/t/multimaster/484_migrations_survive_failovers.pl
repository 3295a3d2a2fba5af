# "manage.py migrate" and "rails db:migrate" run in one of three regions, while all of them try to write the tables.
# The primary of that region is killed in the middle of both, and that of another while it applies them.
use strict;
use warnings;
use DBI;
use List::Util qw(all);
use POSIX qw(_exit);
use QuantaApps;
use QuantaCluster;
use QuantaPeers;
use Test::More;
use Time::HiRes qw(sleep);

QuantaApps::skip_unless_supported();
my $p = QuantaPeers->new_peers(regions => [qw(eu us asia)], members => { eu => 3, us => 3 },
	conf => "quantadb.peer_timeout = 10min\n");
my $apps = QuantaApps->new($p);
my $dir = $p->cluster('asia')->{dir};

# Django drops the default of a column that it has added, so the first statement has values for future columns.
my @writes = (
	q{INSERT INTO blog_post SELECT * FROM jsonb_populate_record(NULL::blog_post, jsonb_build_object('title', 'LABEL',
		'id', nextval('blog_post_id_seq'), 'category_id', 1, 'stars', 2, 'state', 'new', 'created', now()))},
	q{INSERT INTO forum.posts (user_id, title, created_at, updated_at) VALUES (1, 'LABEL', now(), now())},
	q{UPDATE forum.posts SET views = views + 1, updated_at = now() WHERE id = 1});
my $home_write = q{INSERT INTO blog_category (name) VALUES ('LABEL')};

sub session
{
	my ($region) = @_;
	my $conninfo = $p->cluster($region)->conninfo_rw =~ s/user=postgres/user=app/r;
	return DBI->connect("dbi:Pg:$conninfo", '', '', { PrintError => 0, AutoInactiveDestroy => 1 });
}

# Logs the label of each acknowledged insert, and each error that a failover, a lock or the migration does not explain.
sub write_until_stopped
{
	my ($region) = @_;
	my @statements = (@writes, $region eq 'eu' ? $home_write : ());
	my ($session, $n);
	while (!-e "$dir/stop" && getppid() != 1)
	{
		sleep 0.2;
		$session ||= session($region) or next;
		my $label = "$region-" . ++$n;
		my $statement = $statements[ $n % @statements ];
		if ($session->do($statement =~ s/LABEL/$label/r))
		{
			QuantaCluster::append_file("$dir/$region.acknowledged", "$label\n") if $statement =~ /LABEL/;
			next;
		}
		my $error = $session->state . ' ' . $session->errstr;
		QuantaCluster::append_file("$dir/errors", "$label: $error\n")
		  if $error !~ /^(08|40|57P|25006)/ && ($region eq 'eu' || $error !~ /home is region "eu"/) && $session->ping;
		undef $session;
	}
	return;
}

sub acknowledged { my ($region) = @_; return split /\n/, QuantaCluster::slurp("$dir/$region.acknowledged") }

sub await_writes
{
	my (@regions) = @_;
	my $count = sub { my @labels = acknowledged($_[0]); return scalar @labels };
	my %before = map { $_ => $count->($_) } @regions;
	return $p->cluster('asia')->wait_for(sub { all { $count->($_) >= $before{$_} + 3 } @regions },
		120, "@regions write");
}

# Returns a session whose lock lets writes pass, but not ALTER TABLE.
sub block_migrations
{
	my ($region) = @_;
	my $session = session($region) or die $DBI::errstr;
	$session->do('BEGIN; LOCK blog_post, forum.posts IN ACCESS SHARE MODE') or die $session->errstr;
	return $session;
}

sub fail_over
{
	my ($region) = @_;
	my ($c, $primary) = ($p->cluster($region), $p->primary($region));
	$c->kill_all($primary);
	$c->await_primary;
	$c->start($primary);
	return $c->wait_complete(120);
}

my @stock = $apps->launch_migrations('stock');
$apps->output_of($apps->launch('eu', qw(django migrate blog 0001)),
	$apps->launch('eu', qw(rails db:migrate VERSION=1)));
$p->sql('eu', "INSERT INTO blog_category VALUES (DEFAULT, 'first');
	INSERT INTO forum.users VALUES (DEFAULT, 'first', now(), now());
	INSERT INTO forum.posts VALUES (DEFAULT, 1, 'first', 0, now(), now())");
$apps->copy_schema('eu', $_) for qw(us asia);
$p->sql_all("SELECT quantadb_share_schema('$_', home => 'eu', ddl => true)", timeout => 300) for qw(public forum);
$p->converge(300);
$apps->output_of(@stock);

QuantaCluster::append_file("$dir/$_", '') for 'errors', map { "$_.acknowledged" } $p->regions;
my @writers;
for my $region ($p->regions)
{
	push @writers, fork() // die "could not fork: $!";
	_exit(eval { write_until_stopped($region); 1 } ? 0 : 1) if !$writers[-1];
}
await_writes($p->regions);

# ---- the migrating region fails over ----

my $waiting = "SELECT count(*) FROM pg_locks WHERE mode = 'AccessExclusiveLock' AND NOT granted";
$apps->declare('eu', 'begin');
my $blocker = block_migrations('eu');
my @runs;
for my $command ([qw(django migrate)], [qw(rails db:migrate)])
{
	push @runs, $apps->launch('eu', @$command);
	$p->cluster('eu')->wait_for(sub { $p->sql('eu', $waiting) == @runs },
		300, "@$command waits in its third migration");
}
fail_over('eu');
ok(!($apps->finish($_))[0], 'a migration ends with its server') for @runs;
await_writes('eu');
$p->refused('us', $writes[-1], qr/its home is region "eu"/, 'the other regions still cannot write');

# ---- a receiving region fails over ----

$blocker = block_migrations('us');
@runs = $apps->launch_migrations('eu');
like($apps->output_of($runs[0]), qr/Running migrations:\s+Applying blog.0003/, 'Django continues where it stopped');
like($apps->output_of($runs[1]), qr/\A== 3 ExtendPosts/, 'and so does Rails');
$apps->declare('eu', 'end');
my $gave_up = "SELECT count(*) FROM quantadb_peers WHERE held_error ~ 'waiting for a lock'";
$p->cluster('us')->wait_for(sub { $p->sql('us', "SELECT ($waiting) + ($gave_up)") > 0 }, 300,
	'us is applying a migration');
fail_over('us');
$p->converge(300);
await_writes($p->regions);

QuantaCluster::append_file("$dir/stop", '');
is(waitpid($_, 0) && $?, 0, 'a writer ends') for @writers;
is(QuantaCluster::slurp("$dir/errors"), '', 'no write failed for another reason');
is($apps->visit_all->{eu}, "signed up\nsigned up\n", 'the new release works in all regions');
$apps->regions_match_stock(qw(public forum));
my %stored = map { $_ => 1 } split /\n/,
  $p->sql('asia', 'SELECT title FROM blog_post UNION SELECT title FROM forum.posts
	UNION SELECT name FROM blog_category');
is_deeply([ grep { !$stored{$_} } map { acknowledged($_) } $p->regions ], [], 'every acknowledged row is stored');
done_testing();
