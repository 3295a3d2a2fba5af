# QuantaApps.pm
#	A Django project and a Rails application on the regions of a QuantaPeers.
#
# The applications are in test/drivers/frameworks, and connect as "app", which is not a superuser.  Django
# uses the schema "public", and Rails the schema "forum".  Wherever a region is expected, "stock" names a
# database without QuantaDB's extensions, which shows what the migrations should do.
package QuantaApps;

use strict;
use warnings;
use File::Basename qw(dirname);
use File::Spec;
use IPC::Run;
use QuantaCluster;
use QuantaFrameworks;
use QuantaPeers;
use Test::More;

my $programs = File::Spec->rel2abs(dirname(__FILE__) . '/../drivers/frameworks');
my %commands = (
	django => [ '/usr/bin/python3', '-B', "$programs/django_project/manage.py" ],
	rails => [ 'env', '-C', "$programs/rails_app", 'RAILS_ENV=production', '/usr/bin/ruby', 'bin/rails' ]);
my $schemas = 'GRANT CREATE ON SCHEMA public TO app; CREATE SCHEMA forum AUTHORIZATION app';

sub skip_unless_supported
{
	QuantaPeers::skip_unless_supported();
	plan(skip_all => 'Django or Rails is not installed')
	  if !QuantaFrameworks::are_installed()
	  || !eval { QuantaCluster::run_ok('/usr/bin/ruby', '-e', 'gem "railties"'); 1 };
	return;
}

# Creates the role in all regions, and the empty schemas in the first region and in "stock".
sub new
{
	my ($class, $p) = @_;
	my $self = bless { p => $p, stock => ($p->regions)[-1] }, $class;
	$p->sql_all('CREATE ROLE app LOGIN');
	$p->sql(($p->regions)[0], $schemas);
	$p->sql($self->{stock}, 'CREATE DATABASE stock TEMPLATE template0');
	$self->psql('stock', $schemas);
	return $self;
}

# Starts a client of the region's present primary.  The result is for finish().
sub start
{
	my ($self, $region, $user, $command, $input) = @_;
	my ($host, $database) = $region eq 'stock' ? ($self->{stock}, 'stock') : ($region, 'postgres');
	my $node = $self->{p}->cluster($host)->node($self->{p}->primary($host));
	local @ENV{qw(PGHOST PGPORT PGUSER PGDATABASE)} = (@$node{qw(host sql)}, $user, $database);
	my $run = { name => "$region: @$command", output => '' };
	$run->{handle} = IPC::Run::start([ qw(setpriv --pdeathsig KILL), @$command ],
		'<', \($input // ''), '>&', \$run->{output});
	return $run;
}

# (whether the client succeeded, what it printed)
sub finish
{
	my ($self, $run) = @_;
	my $succeeded = $run->{handle}->finish;
	return ($succeeded, $run->{output});
}

# Waits for clients, and dies if one fails.
sub output_of
{
	my ($self, @runs) = @_;
	($self->finish($_))[0] or die "$_->{name}: $_->{output}" for @runs;
	return join('', map { $_->{output} } @runs);
}

sub launch
{
	my ($self, $region, $framework, @arguments) = @_;
	return $self->start($region, 'app', [ @{ $commands{$framework} }, @arguments ]);
}

# manage.py and bin/rails.  They return the output, or die.
sub django { my ($self, $region, @args) = @_; return $self->output_of($self->launch($region, 'django', @args)) }
sub rails { my ($self, $region, @args) = @_; return $self->output_of($self->launch($region, 'rails', @args)) }

sub psql
{
	my ($self, $region, $script) = @_;
	my @command = ("$ENV{PG_BINDIR}/psql", qw(-XAtq -v ON_ERROR_STOP=1));
	return $self->output_of($self->start($region, 'postgres', \@command, $script));
}

sub pg_dump
{
	my ($self, $region, @options) = @_;
	return $self->output_of($self->start($region, 'postgres', [ "$ENV{PG_BINDIR}/pg_dump", @options ]));
}

sub copy_schema
{
	my ($self, $from, $to) = @_;
	return $self->psql($to, $self->pg_dump($from, qw(--schema-only --no-publications --no-subscriptions)));
}

# This and launch_visits() start a command of each framework at the same time.
sub launch_migrations
{
	my ($self, $region) = @_;
	return ($self->launch($region, 'django', 'migrate'), $self->launch($region, 'rails', 'db:migrate'));
}

# Calls quantadb_begin_migration() or quantadb_end_migration() for the schemas of both frameworks.
sub declare
{
	my ($self, $region, $step) = @_;
	$self->{p}->sql($region, "SELECT quantadb_${step}_migration('$_', timeout => '5 min')", timeout => 400)
	  for qw(public forum);
	return;
}

sub launch_visits
{
	my ($self, $region, $name) = @_;
	return ($self->launch($region, 'django', 'visit', $name), $self->launch($region, 'rails', "visit[$name]"));
}

# Uses both applications in the first region, and then in the others.  Returns how signing up went, by region.
sub visit_all
{
	my ($self) = @_;
	my %outcomes;
	my ($first, @others) = $self->{p}->regions;
	for my $regions ([$first], \@others)
	{
		my %runs = map { $_ => [ $self->launch_visits($_, $_) ] } @$regions;
		$outcomes{$_} = $self->output_of(@{ $runs{$_} }) for @$regions;
		$self->{p}->converge(300);
	}
	return \%outcomes;
}

# The lines of pg_dump, without our triggers and the ranges of sequences.
sub definitions
{
	my ($self, $region, @schemas) = @_;
	my $ours = qr/TRIGGER quantadb_(capture|no_truncate)\b|^\s+(START WITH|(NO )?(MIN|MAX)VALUE)\b/;
	return [ grep { !/^(--|\\(un)?restrict|$)|$ours/ }
		split /\n/, $self->pg_dump($region, '-s', map { "-n$_" } @schemas) ];
}

sub rows
{
	my ($self, $region, @schemas) = @_;
	return [ sort grep { /^INSERT/ } split /\n/, $self->pg_dump($region, '--inserts', map { "-n$_" } @schemas) ];
}

# Tests that each region has the definitions of "stock", and that all have the same rows.
sub regions_match_stock
{
	my ($self, @schemas) = @_;
	local $Test::Builder::Level = $Test::Builder::Level + 1;
	my ($first, @others) = $self->{p}->regions;
	$self->{p}->converge(300);
	my $stock = $self->definitions('stock', @schemas);
	is_deeply($self->definitions($_, @schemas), $stock, "$_ has the schema of a database that is not shared")
	  for $first, @others;
	my $rows = $self->rows($first, @schemas);
	is_deeply($self->rows($_, @schemas), $rows, "$_ has the rows of $first") for @others;
	return;
}

1;
