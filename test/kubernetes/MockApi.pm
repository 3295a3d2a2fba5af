# MockApi.pm
#	An imitation of the API server on loopback, which answers the chart's calls of "lookup".
package MockApi;

use strict;
use warnings;
use File::Temp qw(tempdir);
use IO::Socket::INET;
use IPC::Run qw(run);
use JSON::PP ();
use List::Util qw(uniq);
use POSIX ();
use Storable qw(retrieve store);
use YAML::XS qw(Load);

my %kinds = (
	v1 => [qw(ConfigMap PersistentVolumeClaim Pod Secret Service ServiceAccount)],
	'apps/v1' => [qw(Deployment StatefulSet)],
	'batch/v1' => ['Job'],
	'policy/v1' => ['PodDisruptionBudget'],
	'rbac.authorization.k8s.io/v1' => [qw(Role RoleBinding)]);
my %kind_of = map { lc($_) . 's' => $_ } map { @$_ } values %kinds;
my $json = JSON::PP->new->utf8;

# Returns undef for "not found".
sub answer
{
	my ($self, $path) = @_;
	return { major => '1', minor => '34', gitVersion => 'v1.34.0' } if $path eq '/version';
	return { kind => 'APIVersions', versions => ['v1'] } if $path eq '/api';
	return { kind => 'APIGroupList', groups => [ map { { name => s{/v1}{}r, versions => [ { groupVersion => $_, version => 'v1' } ] } } grep { m{/} } keys %kinds ] }
	  if $path eq '/apis';
	my ($version, $plural, $name) = $path =~ m{^/apis?/(.*?v1)(?:/namespaces/shop/(\w+)(?:/(.+))?)?$} or return;
	return { kind => 'APIResourceList', groupVersion => $version,
		resources => [ map { { name => lc($_) . 's', kind => $_, namespaced => JSON::PP::true, verbs => [qw(get list)] } } @{ $kinds{$version} } ] }
	  if !$plural;

	my $key = "$kind_of{$plural}/" . ($name // '*');
	open(my $log, '>>', "$self->{directory}/requests") or die "could not open the log: $!\n";
	print {$log} "$key\n";
	close $log;
	my $objects = retrieve("$self->{directory}/objects");
	return $objects->{$key} if $name;
	return { kind => "$kind_of{$plural}List", apiVersion => $version,
		items => [ @$objects{ grep { m{^$kind_of{$plural}/} } keys %$objects } ] };
}

sub serve
{
	my ($self, $listener) = @_;
	local $SIG{PIPE} = 'IGNORE';
	while (my $client = $listener->accept)
	{
		my ($path) = (do { local $/ = "\r\n\r\n"; <$client> } // '') =~ /^GET ([^ ?]+)/ or next;
		my $found = $self->answer($path);
		my $body = $json->encode($found // { kind => 'Status', apiVersion => 'v1', status => 'Failure', reason => 'NotFound', code => 404 });
		printf {$client} "HTTP/1.1 %s\r\nContent-Type: application/json\r\nContent-Length: %d\r\nConnection: close\r\n\r\n%s",
		  $found ? '200 OK' : '404 Not Found', length $body, $body;
	}
	return;
}

sub new
{
	my ($class) = @_;
	my $listener = IO::Socket::INET->new(LocalAddr => '127.0.0.1', Listen => 32) or die "could not listen: $!\n";
	my $self = bless { directory => tempdir(CLEANUP => 1), port => $listener->sockport }, $class;
	$self->{pid} = fork // die "could not fork: $!\n";
	return $self if $self->{pid};
	eval { $self->serve($listener); 1 } or print {*STDERR} $@;
	return POSIX::_exit(1);
}

sub DESTROY
{
	my ($self) = @_;
	local $?;	## no critic (RequireInitializationForLocalVars)
	waitpid($self->{pid}, 0) if $self->{pid} && kill 'KILL', $self->{pid};
	return;
}

# Renders the release "db" in a namespace with those objects.  Both they and the result are hashes by
# "Kind/name".  After a failure, the result has only the key "error".
sub render
{
	my ($self, $chart, $objects, $values, @options) = @_;
	local $ENV{KUBECONFIG} = "$self->{directory}/none";
	local $ENV{KUBECACHEDIR} = "$self->{directory}/cache";
	local $YAML::XS::Boolean = 'JSON::PP';
	store($objects, "$self->{directory}/objects");
	unlink "$self->{directory}/requests";
	my $ok = run([ qw(helm template db), $chart, qw(--namespace=shop --dry-run=server --disable-openapi-validation --take-ownership --values=-),
			"--kube-apiserver=http://127.0.0.1:$self->{port}", @options ], \$json->encode($values), \my $output, \my $messages);
	return $ok ? { map { ("$_->{kind}/$_->{metadata}{name}" => $_) } grep { defined } Load($output) } : { error => $messages };
}

# What the last rendering has asked for.  A list is "Kind/*".
sub requests
{
	my ($self) = @_;
	local @ARGV = "$self->{directory}/requests";
	return uniq map { s/\n//r } <>;
}

1;
