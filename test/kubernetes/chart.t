# Lints and renders the Helm chart, and checks the objects and the rejection of invalid values.
# Needs no Kubernetes cluster.
use strict;
use warnings;
use File::Temp qw(tempdir);
use IPC::Run qw(run);
use JSON::PP qw(encode_json);
use List::Util qw(uniq);
use MIME::Base64 qw(decode_base64);
use Test::More;
use YAML::XS qw(Load LoadFile);

my $chart = 'packaging/helm/quantadb';
my ($true, $false) = (JSON::PP::true, JSON::PP::false);
my %required = (image => { repository => 'example.com/quantadb', tag => '1' }, auth => { existingSecret => 'mine' });
my %store = (enabled => $true, repository => { type => 's3' });
my %witness = (voters => 2, witness => { enabled => $true });
local $ENV{KUBECONFIG} = tempdir(CLEANUP => 1) . '/none';

# Returns whether helm succeeded, its output, and its messages.
sub helm
{
	my ($arguments, %values) = @_;
	my $ok = run([ 'helm', @$arguments, $chart, qw(--namespace shop --kube-version 1.30.0 --values -) ],
		\encode_json({ %required, %values }), \my $output, \my $messages);
	return ($ok, $output, $messages);
}

# Returns the objects by "Kind/name".
sub render_as
{
	my ($release, %values) = @_;
	my ($ok, $output, $messages) = helm([ 'template', $release ], %values);
	die "helm template failed: $messages\n" if !$ok;
	return { map { ("$_->{kind}/$_->{metadata}{name}" => $_) } grep { defined } Load($output) };
}

sub render { my (%values) = @_; return render_as('db', %values) }
sub pod { my ($objects, $name) = @_; return $objects->{ $name // 'StatefulSet/db' }{spec}{template} }

sub environment
{
	my ($pod) = @_;
	return { map { $_->{name} => $_->{value} // $_->{valueFrom}{fieldRef}{fieldPath} } @{ $pod->{spec}{containers}[0]{env} } };
}

sub parameters
{
	my ($objects, $component) = @_;
	return { $objects->{'ConfigMap/db'}{data}{"$component.conf"} =~ /^(\S+) = '(.*)'$/gm };
}

# The components whose pods a label selector matches.
sub selected
{
	my ($objects, $selector) = @_;
	my @found;
	for my $labels (map { $_->{spec}{template}{metadata}{labels} } grep { $_->{kind} =~ /StatefulSet|Deployment/ } values %$objects)
	{
		next if grep { ($labels->{$_} // '') ne $selector->{matchLabels}{$_} } keys %{ $selector->{matchLabels} };
		next if grep { my $value = $labels->{ $_->{key} }; !grep { $_ eq $value } @{ $_->{values} } } @{ $selector->{matchExpressions} // [] };
		push @found, $labels->{'app.kubernetes.io/component'};
	}
	return join ' ', sort @found;
}

sub behind { my ($objects, $service) = @_; return selected($objects, { matchLabels => $objects->{"Service/$service"}{spec}{selector} }) }

my %everything = (
	%witness,
	replicas => 3,
	router => { replicas => 2 },
	tls => { existingSecret => 'certificate' },
	pgHba => "local all all trust\nhostssl all all all scram-sha-256",
	initdb => { scripts => { 'a.sql' => "SELECT '{{ 1 }}';" }, existingConfigMap => 'more' },
	parameters => { work_mem => '8MB', 'quantadb.router_timeout' => '5s' },
	backup => {
		enabled => $true, existingSecret => 'keys', caConfigMap => 'ca', time => '02:30', verifyInterval => '7d', seed => 'backup',
		repository => { type => 's3', 's3-bucket' => 'b', 'storage-port' => 8333, 'storage-verify-tls' => $false } },
	restore => { from => 'old', time => '2026-03-01 12:00:00+00' },
	networkPolicy => { enabled => $true, monitoring => [ { namespaceSelector => {} } ] },
	monitoring => { podMonitor => $true, alerts => $true, tokenSecret => 'token',
		labels => { release => 'prometheus' } },
	service => { sessionAffinity => 'ClientIP' },
	enabled => $true,
	podAntiAffinity => 'required',
	podLabels => { team => 'a' },
	app => { database => 'shop', existingSecret => 'owner' },
	walStorage => { enabled => $true, size => '3Gi', className => 'fast' },
	extraVolumes => [ { name => 'dictionaries', configMap => { name => 'words' } } ],
	extraVolumeMounts => [ { name => 'dictionaries', mountPath => '/words' } ],
	sidecars => [ { name => 'exporter', image => 'exporter', args => ['{{ 1 }}'] }, { name => 'own', image => 'own', securityContext => { runAsUser => 7 } } ],
	initContainers => [ { name => 'first', image => 'first' } ],
	extraEnv => [ { name => 'TZ', value => 'UTC' } ]);

for my $values ({}, \%everything)
{
	my ($ok, $output, $messages) = helm([qw(lint --strict)], %$values);
	ok($ok, 'helm lint accepts ' . (%$values ? 'all options' : 'the defaults')) or diag $output, $messages;
}
is(LoadFile("$chart/Chart.yaml")->{appVersion}, do { local @ARGV = 'quantadb.control'; (map { /^default_version = '(.*)'/ } <>)[0] },
	'the chart has the version of the extension');

# ---- the defaults ----

my $plain = render();
is_deeply([ sort keys %$plain ],
	[ 'ConfigMap/db', 'PodDisruptionBudget/db', (map { "Service/db$_" } '', qw(-0 -1 -2 -pods -ro)), 'StatefulSet/db' ],
	'by default there is no role, custom resource or optional object');
is(parameters($plain, 'server')->{'quantadb.voters'}, 'db-0, db-1, db-2', 'three pods vote');
is(parameters($plain, 'server')->{'quantadb.found'}, 'copy', 'copied volumes become a cluster');
is(environment(pod($plain))->{QUANTADB_ADVERTISE_HOST}, 'metadata.name', 'a pod advertises the name under which it is listed');
is_deeply([ @{ $plain->{'StatefulSet/db'}{spec} }{qw(replicas podManagementPolicy)} ], [ 3, 'Parallel' ], 'the pods start together');
ok($plain->{"Service/db-$_"}{spec}{publishNotReadyAddresses}, "db-$_ leads to pods that are not ready") for qw(0 1 2 pods);
for ([ db => 'router' ], [ 'db-ro' => 'router-ro' ])
{
	my $spec = $plain->{"Service/$_->[0]"}{spec};
	is_deeply([ $spec->{ports}[0]{targetPort}, $spec->{sessionAffinity}, $spec->{publishNotReadyAddresses} ],
		[ $_->[1], 'None', undef ], "$_->[0] leads each connection to port $_->[1] of any ready pod");
}

is_deeply([ @{ environment(pod(render(auth => { existingSecret => 'mine', username => 'owner' }))) }{qw(PGUSER PGDATABASE)} ],
	[qw(owner postgres)], 'psql in a pod connects as the superuser, to the database that has the extension');

# ---- all options ----

my $full = render(%everything);
for my $name (qw(StatefulSet/db StatefulSet/db-witness Deployment/db-router))
{
	my $spec = pod($full, $name)->{spec};
	my $container = $spec->{containers}[0];
	my $security = $container->{securityContext};
	ok($spec->{securityContext}{runAsNonRoot} && $spec->{securityContext}{seccompProfile}{type} eq 'RuntimeDefault'
		  && !($security->{allowPrivilegeEscalation} // 1) && $security->{capabilities}{drop}[0] eq 'ALL' && $security->{readOnlyRootFilesystem},
		"$name is restricted");
	ok(!($spec->{automountServiceAccountToken} // 1), "$name has no API token");
	ok(!$container->{resources}{limits}{cpu} && !$container->{livenessProbe}, "$name has neither a CPU limit nor a liveness probe");
	is_deeply([ sort map { $_->{name} } @{ $container->{volumeMounts} } ],
		[ sort((map { $_->{name} } @{ $spec->{volumes} }), map { $_->{metadata}{name} } @{ $full->{$name}{spec}{volumeClaimTemplates} // [] }) ],
		"$name mounts exactly its volumes");
	is(selected($full, $full->{$name}{spec}{selector}), $name =~ /-(\w+)/ ? $1 : 'server', "$name selects only its own pods");
}
is(parameters($full, $_)->{'quantadb.voters'}, 'db-0, db-1, db-witness-0/witness', "a $_ lists the witness but not the read replica")
  for qw(server witness router);
is_deeply([ @{ parameters($full, 'witness') }{qw(work_mem quantadb.router_timeout ssl)} ], [ undef, '5s', 'on' ],
	'the witness gets only the parameters that concern it');
is(parameters($full, 'witness')->{'quantadb.join_as'}, 'none', 'and never joins as a replica');
is($full->{'StatefulSet/db-witness'}{spec}{updateStrategy}{type}, 'OnDelete', 'an update does not stop the witness along with another voter');
is(selected($full, $full->{'PodDisruptionBudget/db'}{spec}{selector}), 'server witness', 'one disruption budget covers all voters');
is(behind($full, $_), 'router', "$_ leads to the router pods") for qw(db db-ro);
is($full->{'Service/db'}{spec}{sessionAffinity}, 'ClientIP', 'clients can be pinned to a pod');
is(behind(render(%witness), 'db'), 'server', 'without router pods, db leads to the pods with data');
ok(!grep({ $_->{port} == 5432 } @{ $full->{'Service/db-witness-0'}{spec}{ports} }), "the witness's Service omits the port of its host");
is_deeply([ @{ environment(pod($full, 'Deployment/db-router')) }{qw(QUANTADB_JOIN_AS QUANTADB_ADVERTISE_HOST QUANTADB_BACKUP)} ],
	[ 'router', 'status.podIP', undef ], 'a router joins under its address and makes no backups');
is_deeply(
	[ @{ environment(pod($full)) }{ (map { "QUANTADB_$_" } qw(BACKUP BACKUP_PATH RESTORE_FROM)), (map { "PGBACKREST_REPO1_$_" } qw(S3_BUCKET STORAGE_PORT STORAGE_VERIFY_TLS)), 'TZ' } ],
	[qw(on /shop old b 8333 n UTC)], 'the values for backups become variables');
is(environment(pod($full))->{QUANTADB_SEED}, 'backup', 'new pods are seeded from the backups');
is_deeply([ @{ environment(pod($full)) }{qw(QUANTADB_VERIFY_INTERVAL QUANTADB_RESTORE_SUBSCRIPTIONS)} ], [ '7d', undef ], 'so does the interval for verification');
is($full->{'ConfigMap/db-initdb'}{data}{'a.sql'}, "SELECT '{{ 1 }}';", 'scripts are not treated as templates');
is(selected($full, $full->{'PodMonitor/db'}{spec}{selector}), 'router server witness', 'all members are scraped');
is($full->{'PrometheusRule/db'}{metadata}{labels}{release}, 'prometheus', 'the rules have the labels for Prometheus');
is_deeply($full->{'PrometheusRule/db'}{spec}, LoadFile('packaging/monitoring/alerts.yml'),
	'the alert rules are those of alerts.yml') or diag "Copy packaging/monitoring/alerts.yml to $chart/files.";
is_deeply([ map { join ' ', map { $_->{port} } @{ $_->{ports} // [] } } @{ $full->{'NetworkPolicy/db'}{spec}{ingress} } ],
	[ '', '5432 9432 9433', '8432' ], 'only members may use the ports for Raft and replication');
is(scalar @{ render(networkPolicy => { enabled => $true, clients => [] })->{'NetworkPolicy/db'}{spec}{ingress} }, 1, 'an empty list of clients admits none');

my $stopped = render(%everything, replicas => 0);
is_deeply([ map { $stopped->{$_}{spec}{replicas} } qw(StatefulSet/db StatefulSet/db-witness Deployment/db-router) ], [ 0, 0, 0 ], 'replicas=0 stops all pods');
is_deeply($stopped->{'ConfigMap/db'}, render(%everything, replicas => undef)->{'ConfigMap/db'}, 'and changes no vote');

my %sleep = (router => { replicas => 1 }, sleep => { after => '10min' });
my $sleeps = render(%sleep, replicas => 4);
is_deeply([ @{ parameters($sleeps, 'router') }{ map { "quantadb.$_" } qw(sleep_after sleep_command wake_command) } ],
	[ '10min', 'quantadb-scale db 0', 'quantadb-scale db 4' ], 'the router of a cluster that sleeps scales the pods with data');
is_deeply($sleeps->{'Role/db-router'}{rules}, [ { apiGroups => ['apps'], resources => ['statefulsets/scale'], resourceNames => ['db'], verbs => ['patch'] } ],
	'and may do nothing else');
is(join(' ', grep { pod($sleeps, "StatefulSet/$_")->{spec}{automountServiceAccountToken} } qw(db db-router)), 'db-router', 'no other pod has a token');
my $halted = render(%sleep, replicas => 0);
is_deeply([ parameters($halted, 'router')->{'quantadb.wake_command'}, $halted->{'Role/db-router'}{rules} ], [ '', [] ],
	'with replicas=0, the router has neither a command nor the right to wake the cluster');

# ---- the first start ----

my %scraped = (auth => { password => 'a', clusterSecret => 'x' x 22 }, monitoring => { podMonitor => $true });
my $first = render(%scraped, createCluster => $true, networkPolicy => { enabled => $true });
my $job = pod($first, 'Job/db-create-1');
is_deeply([ $job->{spec}{securityContext}, $job->{spec}{containers}[0]{securityContext} ],
	[ pod($first)->{spec}{securityContext}, pod($first)->{spec}{containers}[0]{securityContext} ],
	'on request, a Job permits the creation of a cluster, and is restricted');
is_deeply($first->{'NetworkPolicy/db'}{spec}{ingress}[1]{from}[0]{podSelector}{matchLabels}, $job->{metadata}{labels},
	'the network policy admits it');
ok(!$job->{metadata}{labels}{'app.kubernetes.io/instance'}, 'nothing takes it for a member');
is_deeply([ map { $_->{'PodMonitor/db'}{spec}{podMetricsEndpoints}[0]{authorization}{credentials} } $first, $full ],
	[ map { { name => $_, key => 'token' } } qw(db-monitor-token token) ], 'the PodMonitor sends a token');
ok($first->{'Secret/db-monitor-token'}{data}{token}, 'which the chart derives if it knows the secret');

# ---- what an application needs ----

sub volume { my ($pod, $name) = @_; return (grep { $_->{name} eq $name } @{ $pod->{spec}{volumes} })[0] }

sub app_secret
{
	my ($objects) = @_;
	my $data = $objects->{'Secret/db-app'}{data};
	return { map { $_ => decode_base64($data->{$_}) } keys %$data };
}

is_deeply([ parameters($plain, 'server')->{ssl}, volume(pod($plain), 'config')->{configMap}{items}, grep { $_ } map { volume(pod($plain), $_) } qw(tls passwords) ],
	[ undef, [ { key => 'server.conf', path => 'chart.conf' } ] ], 'without a connection, a release may be an old one, and gets neither TLS nor a new password');

my $password = join '', map { chr } 32 .. 126;
my $encoded = $password =~ s/([^\w.~-])/sprintf '%%%02X', ord $1/ger . '%C3%A9';
my $owned = render(app => { database => 'shop', owner => 'keeper', password => "$password\x{e9}" }, service => { port => 6000 },
	auth => { existingSecret => 'mine', followSecret => $true });
is_deeply(app_secret($owned), {
	username => 'keeper', password => "$password\xc3\xa9", host => 'db.shop.svc.cluster.local', port => 6000, dbname => 'shop',
	uri => "postgresql://keeper:$encoded\@db.shop.svc.cluster.local:6000/shop",
	'uri-ro' => "postgresql://keeper:$encoded\@db-ro.shop.svc.cluster.local:6000/shop",
	'jdbc-uri' => "jdbc:postgresql://db.shop.svc.cluster.local:6000/shop?user=keeper&password=$encoded" }, 'the URIs encode every character of a password');
is_deeply([ map { "$_->{secret}{name} $_->{secret}{items}[0]{path}" } @{ volume(pod($owned), 'passwords')->{projected}{sources} } ],
	[ 'mine postgres', 'db-app keeper' ], 'the pods get each password in a file with the name of its role');
is_deeply([ @{ environment(pod($owned)) }{ map { "QUANTADB_$_" } qw(APP_DATABASE APP_OWNER PASSWORD_DIR) } ], [qw(shop keeper /etc/quantadb/passwords)],
	'and the names in variables');
is_deeply(pod(render(app => { database => 'shop', owner => 'keeper', password => 'other' }, auth => { existingSecret => 'mine', followSecret => $true })),
	pod($owned), 'a new password restarts no pod');
is_deeply([ @{ app_secret($full) }{qw(uri password)}, volume(pod($full), 'passwords')->{projected}{sources}[0]{secret}{name} ],
	[ 'postgresql://shop@db.shop.svc.cluster.local:5432/shop?sslmode=require', undef, 'owner' ], "the user's Secret is not copied, and the URI requires TLS if there is any");
ok(render(auth => { password => 'a', clusterSecret => 'x' x 22, followSecret => $true }, pgHba => "  local all postgres peer # pods\nhostssl all all all md5"),
	'peer authentication is enough for that');

is_deeply([ map { [ $_->{metadata}{name}, $_->{spec}{storageClassName}, $_->{spec}{resources}{requests}{storage} ] } @{ $full->{'StatefulSet/db'}{spec}{volumeClaimTemplates} } ],
	[ [ 'data', undef, '10Gi' ], [qw(wal fast 3Gi)] ], 'the WAL can have its own volume');
is_deeply([ @{ environment(pod($full)) }{qw(POSTGRES_INITDB_WALDIR QUANTADB_BACKUP_TIME)} ], [qw(/var/lib/postgresql/wal/pg_wal 02:30)],
	'its directory and the time of the backups become variables');
my (undef, $exporter, $own) = @{ pod($full)->{spec}{containers} };
is_deeply([ $exporter->{args}, $exporter->{securityContext}{capabilities}, $own->{securityContext}, pod($full)->{spec}{initContainers}[0]{name} ],
	[ ['{{ 1 }}'], { drop => ['ALL'] }, { runAsUser => 7 }, 'first' ], 'a sidecar is passed on as data, and is restricted unless it has a security context');
for my $name (qw(StatefulSet/db-witness Deployment/db-router))
{
	my $pod = pod($full, $name);
	is_deeply([ scalar @{ $pod->{spec}{containers} }, grep { $_ } exists $pod->{spec}{initContainers}, map { volume($pod, $_) } qw(dictionaries passwords) ], [1],
		"$name gets none of these");
}

# ---- changes ----

for ([ 3, voters => 1 ], [ 1, voters => 1, replicas => 1 ], [ 2, %witness ])
{
	my ($pods, %values) = @$_;
	is(render(%values)->{'StatefulSet/db'}{spec}{replicas}, $pods,
		'without a connection, the default keeps three votes running: ' . JSON::PP->new->canonical->encode(\%values));
}
is_deeply(pod(render(voters => 5, replicas => 7, found => 'never', parameters => { work_mem => '1MB' })), pod($plain),
	'scaling, other voters and reloadable parameters restart no pod');
is_deeply([ map { $_->{'StatefulSet/db'}{spec}{updateStrategy}{type} } $plain, render(updateStrategy => 'OnDelete') ], [qw(RollingUpdate OnDelete)],
	'the restarts can be left to an operator');
my $pinned = render(%everything, image => { repository => 'example.com/quantadb', tag => '2' }, router => { replicas => 2, image => 'example.com/quantadb:1' });
is_deeply([ pod($pinned, 'Deployment/db-router'), pod($pinned)->{spec}{containers}[0]{image} ], [ pod(render(%everything), 'Deployment/db-router'), 'example.com/quantadb:2' ],
	'with router.image, a new image restarts no router pod');
isnt(pod(render(parameters => { shared_buffers => '1GB' }))->{metadata}{annotations}{'checksum/restart-parameters'},
	pod($plain)->{metadata}{annotations}{'checksum/restart-parameters'}, 'shared_buffers restarts the pods');
is_deeply([ @{ parameters(render(parameters => { a => 200_000_000, b => 1.5, c => $false, d => q{it's \ #} }), 'server') }{qw(a b c d)} ],
	[ '200000000', '1.5', 'false', q{it''s \\\\ #} ], 'numbers and quotes are written as PostgreSQL reads them');

my %given = (auth => { password => 'open sesame', clusterSecret => 'x' x 22 });
my $secret = render(%given)->{'Secret/db'};
is($secret->{data}{password}, 'b3BlbiBzZXNhbWU=', 'a given password is stored');
is($secret->{metadata}{annotations}{'helm.sh/resource-policy'}, 'keep', 'the Secret outlives the release, as the volumes do');
is_deeply(render(%everything, %given), render(%everything, %given), 'two renderings are equal');

my @long = map { render_as('a' x 52 . $_, %everything) } qw(b c);
my @names = map { keys %$_ } @long;
is(scalar(uniq @names), scalar(@names), 'long release names that differ only at the end do not collide');
is_deeply([ grep { my ($kind, $name) = split m{/}; length $name > ($kind eq 'StatefulSet' ? 52 : 63) } @names ], [], 'and no name is too long');

my %restore = (from => 'db/0a1b2c3d-0000-4000-8000-0123456789ab', time => '2026-03-01T12:00:00Z', subscriptions => 'keep');
my $unusual = render(voters => 1, replicas => 3, backup => \%store, restore => \%restore, parameters => { TimeZone => 'UTC' });
is_deeply([ @{ environment(pod($unusual)) }{ map { "QUANTADB_RESTORE_$_" } qw(FROM TIME SUBSCRIPTIONS) }, parameters($unusual, 'server')->{TimeZone} ],
	[ @restore{qw(from time subscriptions)}, 'UTC' ], 'a cluster ID, an ISO time and a name with capitals are accepted');

# ---- invalid values ----

for my $case (
	[ qr/image.repository and image.tag are required/, image => {} ],
	[ qr/cannot generate secrets/, auth => { password => 'a' } ],
	[ qr/cannot be combined/, auth => { existingSecret => 'a', password => 'b' } ],
	[ qr/clusterSecret/, auth => { password => 'a', clusterSecret => 'short' } ],
	[ qr/set monitoring.tokenSecret/, monitoring => { podMonitor => $true } ],
	[ qr/must be odd/, voters => 2 ],
	[ qr/must be odd/, witness => { enabled => $true } ],
	[ qr/voters/, voters => 11 ],
	[ qr/replicas \(2\) must be 0 or at least voters \(3\)/, replicas => 2 ],
	[ qr/at most 32 members/, replicas => 30, router => { replicas => 3 } ],
	[ qr/requires router.replicas=1/, sleep => { after => '1min' } ],
	[ qr/replicaCount/, replicaCount => 3 ],
	[ qr/found/, found => 'always' ],
	[ qr/clusterName/, clusterName => '../other' ],
	[ qr/size/, storage => { size => '10GB' } ],
	[ qr/quantadb.voters/, parameters => { 'quantadb.voters' => 'a' } ],
	[ qr/Port cannot be set/, parameters => { Port => 1 } ],
	[ qr/use a webhook/, parameters => { 'quantadb.Role_change_command' => 'true' } ],
	[ qr/set twice/, parameters => { TimeZone => 'UTC', timezone => 'CET' } ],
	[ qr/work_mem/, parameters => { work_mem => "1MB\nport = 1" } ],
	[ qr/archive_command cannot be set/, backup => \%store, parameters => { archive_command => 'true' } ],
	[ qr/requires backup.repository.type/, backup => { enabled => $true } ],
	[ qr/s3-key-secret/, backup => { %store, repository => { type => 's3', 's3-key-secret' => 'a' } } ],
	[ qr/backup.seed requires backup.enabled/, backup => { seed => 'backup' } ],
	[ qr/require backup.enabled/, restore => { from => 'old' } ],
	[ qr/has the password of its backup/, auth => { clusterSecret => 'x' x 22 }, backup => \%store, restore => { from => 'old' } ],
	[ qr/time/, backup => \%store, restore => { time => 'yesterday' } ],
	[ qr/component/, podLabels => { 'app.kubernetes.io/component' => 'a' } ],
	[ qr/cannot generate a password/, app => { database => 'shop' } ],
	[ qr/require app.database/, app => { owner => 'a' } ],
	[ qr/cannot be combined with app.password/, app => { database => 'shop', password => 'a', existingSecret => 'b' } ],
	[ qr/cannot be db-app/, app => { database => 'shop', existingSecret => 'db-app' } ],
	[ qr/cannot be template1/, app => { database => 'template1', password => 'a' } ],
	[ qr/cannot be postgres, which is the superuser/, app => { database => 'shop', owner => 'postgres', password => 'a' } ],
	[ qr/database/, app => { database => 'a/b', password => 'a' } ],
	[ qr/local all all trust/, app => { database => 'shop', password => 'a' }, pgHba => 'local all all scram-sha-256 # not trust' ],
	[ qr/local all all trust/, app => { database => 'shop', password => 'a' }, pgHba => "local all shop trust\nlocal replication all trust" ],
	[ qr/local all all trust/, app => { database => 'shop', password => 'a' }, initdb => { args => '--auth-local=scram-sha-256' } ],
	[ qr/roles cannot have postgres/, roles => [ { name => 'postgres' } ] ],
	[ qr/roles cannot have a,/, roles => [ { name => 'a' }, { name => 'a' } ] ],
	[ qr/must be one of roles/, databases => [ { name => 'a', owner => 'nobody' } ] ],
	[ qr/cannot generate a certificate/, tls => { enabled => $true } ],
	[ qr/cannot be combined with tls.enabled/, tls => { enabled => $false, existingSecret => 'a' } ],
	[ qr/only to a generated certificate/, tls => { extraNames => ['a'], existingSecret => 'a' } ],
	[ qr/cannot have the name tmp/, extraVolumes => [ { name => 'tmp' } ] ],
	[ qr/sidecars/, sidecars => [ { name => 'postgres', image => 'a' } ] ],
	[ qr/backup.time requires backup.enabled/, backup => { time => '02:30' } ],
	[ qr/above 0/, backup => { %store, time => '02:30', interval => '0s' } ],
	[ qr/time/, backup => { %store, time => '24:00' } ],
	[ qr/must exceed stopDelaySeconds/, stopDelaySeconds => 55 ])
{
	my ($expected, %values) = @$case;
	my ($ok, undef, $messages) = helm([qw(template db)], %values);
	like($ok ? '' : $messages, $expected, 'rejected: ' . JSON::PP->new->canonical->encode(\%values));
}
like((helm([qw(template 1.db)]))[2], qr/set fullnameOverride/, 'rejected: a release name that no Service can have');

is_deeply([ map { parameters(render(replicas => $_), 'server')->{'quantadb_container.replicas'} } 0, 3, 5 ],
	[ undef, undef, 'db-3, db-4' ], 'the pods know which replicas to ask before they restore a backup');
like(parameters($plain, 'server')->{'quantadb_container.possible_replicas'},
	qr/^db-3.db-pods.shop.svc.cluster.local, .* db-31[.][^,]*$/, 'and which an autoscaler can have added');

my %accounts = (roles => [ { name => 'a', passwordSecret => 'mine' }, { name => 'b', login => $false } ],
	databases => [ { name => 'c', owner => 'b' } ]);
my $declared = render(%accounts);
my %volumes = map { $_->{name} => $_ } @{ pod($declared)->{spec}{volumes} };
my $file = environment(pod($declared))->{QUANTADB_ACCOUNTS_FILE} =~ s{^/etc/quantadb/conf.d/}{}r;
my ($item) = grep { $_->{path} eq $file } @{ $volumes{config}{configMap}{items} };
is_deeply(JSON::PP::decode_json($declared->{'ConfigMap/db'}{data}{ $item->{key} }), \%accounts,
	'the pods get the roles and the databases');
is_deeply($volumes{passwords}{projected}{sources},
	[ { secret => { name => 'mine', items => [ { key => 'password', path => 'a' } ] } } ], 'and their passwords');

done_testing();
