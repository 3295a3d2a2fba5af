# QuantaWebApp.pm
#	Takes a packaged web application through the steps of docs/scale/multimaster-tutorial.md.
#
# test/scripts/web_apps.sh provides the applications.  They connect as "app", which is not a superuser.
# Both regions use the same directory for the application's files.  A test passes these to check():
#
#	schema	the schema of the application's tables
#	install	creates the tables
#	server	returns the command that serves HTTP on $app->{port}
#	visit	is given a new name, and uses the application under that name
#	traces	a query for what a visit has stored, with NAME in place of the name
#	stored	the result of that query
#	migrate	is given the number of the round, 1 or 2, and changes the schema; it runs in a declared migration
#	writes	INSERT statements for the other region, by "table.column"; that column gets the value MARK
#
# With $in_standby_region, check() instead runs the application in a standby region, with the route auto.  An optional
# step "reconfigure" then precedes a further visit, whose share of reads on the replica is only reported.
package QuantaWebApp;

use strict;
use warnings;
use DBI;
use File::Temp qw(tempdir);
use IO::Socket::INET;
use IPC::Run;
use JSON::PP qw(decode_json encode_json);
use QuantaAuto;
use QuantaCluster;
use QuantaPeers;
use QuantaRegions;
use QuantaTiming qw(timing_ok);
use Test::More;
use Time::HiRes qw(sleep);

our $in_standby_region = 0;

sub start_standby_region
{
	my ($port) = QuantaCluster::free_ports(1);
	my $c = QuantaRegions->new_cluster(regions => [ eu => 3, us => 1 ], conf => 'hot_standby_feedback = on',
		conf_of => sub { $_[0] == 4 ? "quantadb.router_auto_port = $port\nquantadb.read_consistency = session" : '' });
	$c->await_routers(4);
	$c->sql(1, 'CREATE ROLE app LOGIN; ALTER DATABASE postgres OWNER TO app');
	return (c => $c, auto_port => $port, home => 'us');
}

sub start_peers
{
	my $p = QuantaPeers->new(conf => "quantadb.peer_timeout = 10min\nquantadb.compare_interval = 10min\n");
	$p->sql_all('CREATE ROLE app LOGIN; ALTER DATABASE postgres OWNER TO app');
	return (p => $p, c => $p->cluster('eu'), home => 'eu');
}

# Starts two regions that are not yet peers.  $app->{package} is the directory of the application.
sub new
{
	my ($class, $name) = @_;
	my $package = ($ENV{QUANTADB_WEB_APPS} // '') . "/$name";
	QuantaPeers::skip_unless_supported() if !$in_standby_region;
	plan(skip_all => "$name is not available") if !$ENV{QUANTADB_WEB_APPS} || !-d $package;
	my %servers = $in_standby_region ? start_standby_region() : start_peers();
	return bless { %servers, package => $package, port => (QuantaCluster::free_ports(1))[0],
		dir => tempdir('app-XXXXXX', DIR => $ENV{TMPDIR} || '/tmp'), acknowledged => {} }, $class;
}

sub url { my ($self) = @_; return "http://127.0.0.1:$self->{port}" }
sub database_port { my ($self) = @_; return $self->{auto_port} // $self->{p}->cluster($self->{home})->node(1)->{sql} }
sub other_region { my ($self) = @_; return ($self->{p}->others($self->{home}))[0] }

# Creates or replaces a file in the application's directory, and returns its path.
sub file
{
	my ($self, $name, $text) = @_;
	unlink "$self->{dir}/$name";
	QuantaCluster::append_file("$self->{dir}/$name", $text);
	return "$self->{dir}/$name";
}

# ---- programs ----

sub start
{
	my ($self, $log, @command) = @_;
	return IPC::Run::start([ qw(setpriv --pdeathsig KILL env -C), $self->{dir}, @command ],
		'<', '/dev/null', '>&', "$self->{dir}/$log");
}

# Returns the output of a program, or dies.  During the migrations, the other region writes meanwhile.
sub run
{
	my ($self, @command) = @_;
	my $run = $self->start('command.log', @command);
	while ($self->{writer} && $run->pumpable)
	{
		$self->write_elsewhere;
		sleep 0.2;
		$run->reap_nb;
	}
	my $succeeded = $run->finish;
	my $output = QuantaCluster::slurp("$self->{dir}/command.log");
	die "@command failed in $self->{home}: ", substr($output, -6000) if !$succeeded;
	return $output;
}

# Runs each statement in the home, as the application's role and in a transaction of its own.
sub sql
{
	my ($self, @statements) = @_;
	return $self->run("$ENV{PG_BINDIR}/psql", qw(-XAtq -v ON_ERROR_STOP=1 -h 127.0.0.1 -U app -d postgres -p),
		$self->database_port, map { ('-c', $_) } "SET search_path = $self->{schema}", @statements);
}

# ---- HTTP ----

# Returns the body of the response, or dies.  The options are those of curl.  Cookies last for one visit.
sub request
{
	my ($self, $path, @options) = @_;
	my $cookies = "$self->{dir}/cookies";
	return QuantaCluster::run_long(qw(curl -sS --noproxy * --fail-with-body), '-b', $cookies, '-c', $cookies,
		@options, $self->url . $path);
}

# The same, with JSON in both directions.
sub json
{
	my ($self, $method, $path, $data, @options) = @_;
	my $body = $self->request($path, '-X', $method, @options,
		$data ? ('-H', 'Content-Type: application/json', '-d', encode_json($data)) : ());
	return $body =~ /\S/ ? decode_json($body) : undef;
}

sub form { my (%fields) = @_; return map { ('--form-string', "$_=$fields{$_}") } sort keys %fields }

# ---- the steps ----

# Calls $use while the application's server runs.
sub serve
{
	my ($self, $use) = @_;
	my $server = $self->start('server.log', $self->{server}->());
	my $listens = sub { IO::Socket::INET->new("127.0.0.1:$self->{port}") };
	my $succeeded = eval {
		$self->{c}->wait_for(sub { $server->reap_nb; !$server->pumpable || $listens->() },
			600, 'the application listens');
		$use->();
		1;
	};
	my $error = $@;
	$server->kill_kill(grace => 120);
	die $error, substr(QuantaCluster::slurp("$self->{dir}/server.log"), -4000) if !$succeeded;
	return;
}

sub use_as { my ($self, $name) = @_; unlink "$self->{dir}/cookies"; return $self->{visit}->($name) }

sub visit
{
	my ($self, $name) = @_;
	$self->serve(sub { $self->use_as($name) });
	push @{ $self->{visitors} }, $name;
	return is($self->{p}->sql($self->{home}, $self->traces($name)), $self->{stored},
		"the visit \"$name\" works in $self->{home}");
}

sub traces { my ($self, $name) = @_; return "SET search_path = $self->{schema}; " . $self->{traces} =~ s/NAME/$name/gr }

sub pg_dump
{
	my ($self, $region, @options) = @_;
	return QuantaCluster::run_long("$ENV{PG_BINDIR}/pg_dump", @options, $self->{p}->cluster($region)->conninfo(1));
}

sub share
{
	my ($self) = @_;
	my $p = $self->{p};
	my $call = "quantadb_share_schema('$self->{schema}', home => 'eu', ddl => true)";
	$p->sql('us', $self->pg_dump('eu', qw(--schema-only --no-subscriptions)), timeout => 1800);
	$p->sql_all('CREATE EXTENSION quantadb_multimaster', timeout => 1800);
	$p->sql_all('GRANT EXECUTE ON FUNCTION quantadb_begin_migration, quantadb_end_migration TO app');
	$p->add_peers;
	note($p->sql($_, "SELECT shared_as, count(*) FROM $call GROUP BY 1 ORDER BY 1", timeout => 1800)) for $p->regions;
	return $p->converge(1800);
}

# One row for each table.  A migration may make a write fail with an error that asks for a retry or names the home.
# The index of a rebuilt table can object first, because its sequence stays at the start here until the migration ends.
sub write_elsewhere
{
	my ($self) = @_;
	my $session = $self->{writer};
	for my $target (sort keys %{ $self->{writes} })
	{
		my $mark = 'mark' . ++$self->{marks};
		my $insert = $self->{writes}{$target} =~ s/MARK/'$mark'/gr;
		if ($session->do($insert)) { push @{ $self->{acknowledged}{$target} }, $mark }
		elsif ($session->state =~ /^(40001|40P01|23505)$/ || $session->errstr =~ /its home is/) { $self->{refused}++ }
		else { push @{ $self->{errors} }, "$insert: " . $session->errstr }
	}
	return;
}

sub migrate
{
	my ($self, $round) = @_;
	my $conninfo = $self->{p}->cluster($self->other_region)->conninfo(1);
	my $writer = DBI->connect("dbi:Pg:$conninfo", 'app', '', { PrintError => 0, AutoInactiveDestroy => 1 })
	  or die $DBI::errstr;
	local @$self{qw(writer errors refused)} = ($writer, [], 0);
	my $kinds = 'SELECT relation::text, kind FROM quantadb_shared_tables';
	my %before = split /[|\n]/, $self->{p}->sql($self->{home}, $kinds);
	$self->write_elsewhere;
	$self->sql("SELECT public.quantadb_begin_migration('$self->{schema}', timeout => '10 min')");
	$self->{migrate}->($round);
	note($self->sql("SELECT public.quantadb_end_migration('$self->{schema}', timeout => '10 min')"));
	my %after = split /[|\n]/, $self->{p}->sql($self->{home}, $kinds);
	is_deeply({ %after{ keys %before } }, \%before, 'each table has its kind again');
	is_deeply($self->{errors}, [], "the migrations run in $self->{home} while the other region tries to write");
	cmp_ok($self->{refused}, '>', 0, "which is refused $self->{refused} times");
	$self->{p}->converge(1800);
	@$self{qw(errors refused)} = ([], 0);
	$self->write_elsewhere;
	return is($self->{refused} . join('', @{ $self->{errors} }), 0, 'afterward, it can write all of these tables');
}

# The sorted lines of pg_dump, without the positions and ranges of sequences.
sub contents
{
	my ($self, $region) = @_;
	my $regional = qr/^(--|\\(un)?restrict|SELECT pg_catalog.setval|\s+(START WITH|(NO )?(MIN|MAX)VALUE)\b)/;
	return [ sort grep { !/$regional/ } split /\n/, $self->pg_dump($region, '--inserts', "-n$self->{schema}") ];
}

sub compare
{
	my ($self, $when) = @_;
	my $p = $self->{p};
	$p->converge(1800);
	is_deeply($self->contents('us'), $self->contents('eu'), "$when: both regions have the same schema and rows");
	$p->all_are($self->traces($_), $self->{stored}, "$when: both have the rows of \"$_\"") for @{ $self->{visitors} };
	for my $target (sort keys %{ $self->{acknowledged} })
	{
		my ($table, $column) = split /[.]/, $target;
		my @marks = sort @{ $self->{acknowledged}{$target} };
		my $stored = "SELECT $column FROM $self->{schema}.$table WHERE $column LIKE 'mark%'";
		is_deeply([ sort split /\n/, $p->sql($_, $stored) ], \@marks,
			"$when: $_ has the " . @marks . " acknowledged rows of $table") for $p->regions;
	}
	$p->all_are('SELECT object FROM quantadb_compare_schemas() UNION ALL SELECT table_name FROM quantadb_conflicts',
		'', "$when: no difference or conflict is reported");
	return;
}

# Calls $use, and returns the numbers of its read-only transactions on the replica and on the primary.
sub count_reads
{
	my ($self, $use) = @_;
	my $before = QuantaAuto->counts($self->{c}, 4);
	$use->();
	my $after = QuantaAuto->counts($self->{c}, 4);
	my ($near, $far, $locks, $writes) = map { $after->{$_} - $before->{$_} } qw(replica_read primary_read lock write);
	note("transactions: $near read on the replica, $far on the primary, $locks took or released a lock, $writes wrote");
	return ($near, $far);
}

# The server keeps its connections, and the last visit begins while there is no primary.  The share excludes the
# installation and the server's start, which read little but the catalogs.
sub check_standby_region
{
	my ($self) = @_;
	my $c = $self->{c};
	$self->serve(
		sub {
			my ($near, $far) = $self->count_reads(sub { $self->use_as('plain') });
			cmp_ok($near, '>', 0, 'the replica answers reads');

			# The router avoids a replica for 10 s if it has stalled for 1 s.
			timing_ok($near / ($near + $far), '>=', 0.8, 'share of read-only transactions on the replica');
			$self->count_reads(sub { $self->{reconfigure}->(); $self->use_as('other') }) if $self->{reconfigure};
			$c->kill_all($c->await_primary);
			$self->use_as('moved');
			$c->becomes(sub { ($self->count_reads(sub { $self->request('/') }))[0] }, qr/^[1-9]/,
				'the replica answers again after the failover');
		});
	is($c->sql($c->await_primary, $self->traces($_)), $self->{stored}, "the new primary has the rows of \"$_\"")
	  for qw(plain moved);
	return;
}

sub check
{
	my ($self, %steps) = @_;
	@$self{ keys %steps } = values %steps;
	$self->{install}->();
	return $self->check_standby_region if $in_standby_region;
	$self->visit('plain');
	$self->share;
	$self->visit('shared');
	$self->compare('after sharing');
	$self->migrate(1);
	$self->visit('migrated');
	$self->compare('after the migrations');

	$self->{home} = 'us';
	$self->{p}->sql('us', "SELECT quantadb_move_schema_home('$self->{schema}', timeout => '30 min')", timeout => 1800);
	$self->visit('moved');
	$self->migrate(2);
	$self->visit('last');
	return $self->compare('after the move');
}

1;
