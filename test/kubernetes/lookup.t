# What the chart renders when some of its objects have been deleted.  Needs no Kubernetes cluster.
# Losses.pm has such cases with running pods.
use strict;
use warnings;
use lib 'test/kubernetes';
use Digest::SHA qw(sha256_hex);
use File::Temp qw(tempdir);
use IPC::Run qw(run);
use JSON::PP ();
use MIME::Base64 qw(decode_base64 encode_base64);
use MockApi;
use Storable qw(dclone);
use Test::More;

my $chart = 'packaging/helm/quantadb';
my ($true, $false) = (JSON::PP::true, JSON::PP::false);
my $api = MockApi->new;
my $scratch = tempdir(CLEANUP => 1);
my %image = (image => { repository => 'r', tag => 't' });
my %app = (%image, app => { database => 'shop' });
my %operator = (parameters => { 'quantadb_operator.configuration' => '1' });

sub object { my ($kind, $name) = @_; return ("$kind/$name" => { apiVersion => 'v1', kind => $kind, metadata => { name => $name } }) }

my %namespace = object('ConfigMap', 'kube-root-ca.crt');
my %volumes = map { object('PersistentVolumeClaim', "data-db-$_") } 0 .. 2;

sub without { my ($objects, @keys) = @_; my %rest = %$objects; delete @rest{@keys}; return \%rest }
sub must { my ($objects) = @_; return $objects->{error} ? die $objects->{error} : $objects }
sub create { my ($from, %values) = @_; return must($api->render($from, \%namespace, \%values)) }
sub install { my ($objects, %values) = @_; return $api->render($chart, { %namespace, %volumes, %$objects }, \%values) }
sub upgrade { my ($objects, %values) = @_; return $api->render($chart, { %namespace, %volumes, %$objects }, \%values, '--is-upgrade') }
sub secret { my ($objects, $name, $key) = @_; return decode_base64($objects->{"Secret/$name"}{data}{$key}) }

sub uninstalled
{
	my ($objects) = @_;
	return without($objects, grep { !($objects->{$_}{metadata}{annotations} // {})->{'helm.sh/resource-policy'} } keys %$objects);
}

# What the pods with data do, in the words of the annotation quantadb/defaults.
sub features
{
	my ($objects) = @_;
	return $objects->{error} if $objects->{error};
	my %mounted = map { $_->{name} => $_ } @{ $objects->{'StatefulSet/db'}{spec}{template}{spec}{volumes} };
	my $follows = grep { $_->{secret}{items}[0]{path} eq 'postgres' } @{ $mounted{passwords}{projected}{sources} // [] };
	return join(' ', $mounted{tls} ? 'tls' : (), $follows ? 'followSecret' : ()) || 'none';
}

# An object that the chart does not ask for cannot matter, so only the others are deleted.
sub delete_each
{
	my ($what, $features, $objects, %values) = @_;
	my $intact = must(upgrade($objects, %values));
	my @read = sort grep { $objects->{$_} } $api->requests;
	is(features($intact), $features, "$what: an upgrade has the defaults \"$features\"");
	cmp_ok(scalar @read, '>=', 3, 'it reads its objects');
	for my $key (@read)
	{
		my $repaired = upgrade(without($objects, $key), %values);

		# Clients know only the CA and not the certificate.
		my @new = $key =~ /-tls$/ && $repaired->{$key} ? $key : ();

		# Before the first upgrade, a Secret has no copy.
		if (!$objects->{'Secret/db.copy'} && $key =~ /^Secret/)
		{
			like(features($repaired), qr/^$features$|a generated password would/, "$what: without $key, the defaults stay or the chart refuses");
			next;
		}
		is_deeply(without($repaired, @new), without($intact, @new), "$what: without $key, the result is the same") or diag $repaired->{error} // '';
	}
	is(features(install(uninstalled($objects), %values)), $features, "$what: a new release on what an uninstallation keeps has the same defaults");
	return $intact;
}

sub old_chart
{
	my ($commit) = @_;
	run([ qw(git archive), "--prefix=$commit/", "$commit:$chart" ], \undef, \my $archive, \my $messages) or plan skip_all => 'needs a git clone with the full history';
	run([ qw(tar -x -C), $scratch ], \$archive) or die "could not unpack the chart of $commit\n";
	return "$scratch/$commit";
}

subtest 'the objects of earlier charts' => sub {
	my $old = create(old_chart('d5eb2c6'), %app);
	my $upgraded = must(upgrade($old, %app));
	my $kept = sub { my ($objects) = @_; return [ $objects->{'StatefulSet/db'}{spec}, map { $objects->{"Secret/db$_"}{data} } '', qw(-app -ca -tls) ] };
	is_deeply($kept->($upgraded), $kept->($old), 'an upgrade from 0.4.0 keeps the pods and the Secrets');
	my $replaced = must(upgrade($upgraded, %app, image => { repository => 'example.com/next', tag => '2' }));
	like($replaced->{'StatefulSet/db'}{spec}{template}{spec}{containers}[0]{lifecycle}{preStop}{exec}{command}[-1],
		qr/outlast-voters/, 'with the next image, replicas stop after the voters');
	is_deeply($upgraded->{'Secret/db.copy'}{data}{'ca.ca.key'}, $old->{'Secret/db-ca'}{data}{'ca.key'}, 'and copies them');
	is(features(install(uninstalled($old), %app)), 'tls followSecret', 'a reinstallation has its defaults');
	is(features(upgrade(create(old_chart('9f8592a'), %image), %image)), 'none', '0.3.0 has other ones');
};

my $installed = create($chart, %app);
my @installation = $api->requests;
my $new = dclone($installed);
$new->{'Job/db-create-1'}{status}{succeeded} = 1;
$new = must(upgrade($new, %app));

subtest 'the permission to create a cluster' => sub {
	my $jobs = sub { my $objects = must(@_); return join ' ', grep { /^Job/ } keys %$objects };
	my %plain = (%image, auth => { existingSecret => 'mine' }, tls => { enabled => $false });
	is($jobs->($installed), 'Job/db-create-1', 'comes with a first installation');
	is($jobs->($new), '', 'but not with an upgrade');
	is($jobs->($api->render($chart, { %namespace, %$new }, { %plain, createCluster => $true }, '--is-upgrade')), '',
		'even if the volumes are lost');
	is($jobs->(install({}, %plain)), '', 'nor with an installation on old volumes');
	is($jobs->(create($chart, %plain, %operator)), '', 'nor with the operator');
	my $expiry = sub { (grep { $_->{name} eq 'EXPIRES' } @{ $_[0]{spec}{template}{spec}{containers}[0]{env} })[0] };
	my $running = dclone($installed);
	my $expires = $expiry->($running->{'Job/db-create-1'})->{value} = '' . (time + 3600);
	my $corrected = must(upgrade($running, %app, image => { repository => 'r', tag => 'right' }));
	is($expiry->($corrected->{'Job/db-create-1'})->{value}, $expires, 'an upgrade does not renew it');
	my $container = $corrected->{'Job/db-create-1'}{spec}{template}{spec}{containers}[0];
	is($container->{image}, 'r:right', 'a Job that has not ended gets a corrected image');

	# These programs report that the voter is not ready, and that it has the permission.
	run([ 'sh', '-c', 'ln -s /bin/false "$0/curl" && ln -s /bin/echo "$0/quantadb-create-cluster"', $scratch ])
	  or die "could not create the programs\n";
	my @variables = ("PATH=$scratch:$ENV{PATH}", map { "$_->{name}=$_->{value}" } @{ $container->{env} });
	run([ 'env', @variables, @{ $container->{command} } ], '>&', \my $output);
	is($output, "db-0\n", 'it is given to the first voter');
	run([ 'env', @variables, 'EXPIRES=1', @{ $container->{command} } ], '>&', \$output);
	like($output, qr/\A.* has expired\n\z/, 'but not after a later rollback');
};

subtest 'the claim of a replica' => sub {
	my $started = upgrade({ %$new, map { object('PersistentVolumeClaim', "data-db-$_") } 3, 5 }, %app, replicas => 4);
	my $map = must($started)->{'ConfigMap/db'};
	like($map->{data}{'server.conf'}, qr/^quantadb_container.replicas = 'db-3, db-5'$/m,
		'keeps blank voters from restoring a backup, even without a pod');
	is($map->{metadata}{annotations}{'quantadb/absent-replicas'}, 'db-5', 'which is recorded for the operator');
};

subtest 'the token' => sub {
	my $token = sub { my ($objects) = @_; return secret(must($objects), 'db-monitor-token', 'token') };
	is($token->($new), sha256_hex('quantadb monitor ' . secret($new, 'db', 'cluster-secret')), "is the image's");
	my %mine = object('Secret', 'mine');
	$mine{'Secret/mine'}{data}{'cluster-secret'} = encode_base64("\n new \nold\n", '');
	is($token->(upgrade({ %$new, %mine }, %app, auth => { existingSecret => 'mine' })),
		sha256_hex('quantadb monitor new'), "also with the user's Secret");
};

subtest 'the connection' => sub {
	is_deeply([ grep { /[*]/ } @installation ], ['PersistentVolumeClaim/*'], 'an installation lists only the claims');
	for my $options ([], ['--is-upgrade'])
	{
		is(features($api->render($chart, {}, { %app, tls => { enabled => $false } }, @$options)), 'followSecret', "it is noticed in an empty namespace (@$options)");
		is_deeply([ grep { m{^(Secret|ConfigMap)/[*]} } $api->requests ], [], 'without a list of Secrets or ConfigMaps');
	}
	local $ENV{KUBECONFIG} = "$scratch/none";
	run([ qw(helm template db), $chart, qw(--kube-version=1.34.0 --api-versions=v1 --api-versions=v1/Secret --set), 'image.repository=r,image.tag=t' ],
		\undef, '>&', \my $output);
	like($output, qr/cannot generate secrets without a connection/, "a server's API versions, which Argo CD passes, are no connection");
};

subtest 'a new cluster' => sub {
	is_deeply(delete_each('now', 'tls followSecret', $new, %app), $new, 'an upgrade changes nothing');
	my @secrets = grep { /^Secret/ } keys %$new;
	is(features(upgrade({ %$new{@secrets} }, %app)), 'tls followSecret', 'the Secrets alone keep the defaults');

	my $edited = dclone($new);
	$edited->{'Secret/db-app'}{data}{password} = encode_base64('edited', '');
	is(secret(upgrade(without(upgrade($edited, %app), 'Secret/db-app'), %app), 'db-app', 'password'), 'edited', 'the copy follows an edited Secret');
	isnt(secret(must(upgrade(without($new, qw(Secret/db-ca Secret/db.copy)), %app)), 'db-ca', 'ca.crt'), secret($new, 'db-ca', 'ca.crt'),
		'the CA is replaced if its copy is deleted too');
};

subtest 'only the volumes' => sub {
	my %given = (%image, app => { database => 'shop', password => 'given' });
	my $back = install({}, %given, %operator);
	is(features($back), 'tls followSecret', "with the operator, TLS stays on, and the superuser's new password is set");
	like(secret($back, 'db-app', 'uri'), qr/^postgresql:..shop:given@.*sslmode=require$/, 'the URI is the same');
	like(features($api->render($chart, { %namespace, %volumes{'PersistentVolumeClaim/data-db-2'} }, \%image)), qr/would not be that of the database/,
		'Helm alone generates no password for a volume of any voter');
	my %mine = (%image, auth => { existingSecret => 'mine' });
	my $reinstalled = install({}, %mine);
	is(features($reinstalled), 'tls', 'with a given password, it offers TLS and sets no password');
	is(features(upgrade(without($reinstalled, 'ConfigMap/db'), %mine)), 'tls', 'and that stays so');
};

subtest "the application's lost password" => sub {
	my $refusal = qr/a generated password would replace that of role shop/;
	my $state = sub {
		my $objects = must(@_);
		my ($mounted) = grep { $_->{name} eq 'passwords' } @{ $objects->{'StatefulSet/db'}{spec}{template}{spec}{volumes} };
		return [ $objects->{'Secret/db-app'}{data}{password}, $objects->{'Secret/db-app'}{metadata}{annotations}{'quantadb/password-lost'},
			$mounted->{projected}{sources}[-1]{secret}{optional} ? 'optional' : 'required' ];
	};
	my $lost = install({}, %app, %operator);
	is_deeply($state->($lost), [ undef, 'true', 'optional' ], 'with the operator, the pods start, and the role keeps it');
	is_deeply(upgrade($lost, %app, %operator), $lost, 'a repair does not replace it either');
	is_deeply($state->(upgrade($lost, %image, %operator, app => { database => 'shop', password => 'given' })),
		[ encode_base64('given', ''), undef, 'required' ], 'it can be given later');
	like(features(upgrade(without($new, qw(Secret/db-app Secret/db.copy)), %app)), $refusal, 'Helm alone refuses');
	my $other = dclone(without($lost, 'Secret/db-app'));
	$other->{'StatefulSet/db'}{spec}{template}{spec}{volumes} = [];
	like(features(upgrade($other, %app, %operator)), $refusal, 'and so does the operator if the application is new');
};

subtest 'a volume of the user' => sub {
	my %backup = (enabled => $true, existingSecret => 'keys', repository => { type => 'gcs' });
	is(upgrade($new, %app, backup => \%backup, extraVolumes => [ { name => 'backup-keys', emptyDir => {} } ])->{error}, undef, 'can keep a name that 0.4.0 allowed');
};

subtest "the router's account" => sub {
	my %sleeps = (%image, tls => { enabled => $false }, router => { replicas => 1 }, sleep => { after => '1h' });
	my $pod = sub { my ($objects) = @_; return must($objects)->{'StatefulSet/db-router'}{spec}{template} };
	my $first = create($chart, %sleeps);
	my $repaired = upgrade(without($first, 'ServiceAccount/db-router'), %sleeps);
	is_deeply([ map { $pod->($_)->{metadata}{annotations}{'quantadb/account'} } $first, $repaired ], [ undef, 1 ], 'a new account gets a new pod');
	$repaired->{'StatefulSet/db-router'}{metadata}{generation} = 2;
	is_deeply($pod->(upgrade($repaired, %sleeps)), $pod->($repaired), 'but only once');
};

subtest 'pods that are not ready' => sub {
	my $replaces_all = sub {
		my (%ready) = @_;
		my $objects = { %{ dclone($new) }, map { object('Pod', "db-$_") } 0 .. 2 };
		$objects->{'StatefulSet/db'}{status}{replicas} = 3;
		$objects->{"Pod/db-$_"}{status} = {
			conditions => [ { type => 'Ready', status => 'False', lastTransitionTime => '2026-01-01T00:00:00Z' } ],
			containerStatuses => [ map { { name => $_, ready => $ready{$_} } } sort keys %ready ] } for 0 .. 2;

		# Helm prints the hook last, so it takes the place of the StatefulSet here.
		return must(upgrade($objects, %app))->{'StatefulSet/db'}{metadata}{annotations}{'helm.sh/hook'};
	};
	ok($replaces_all->(postgres => $false, exporter => $true), 'are replaced at once if no server is ready');
	ok($replaces_all->(postgres => $true, exporter => $true), 'or their nodes are lost');
	ok(!$replaces_all->(postgres => $true, exporter => $false), 'but not if only a sidecar fails');
};

subtest 'text in the objects' => sub {
	my $text = "x\n---\nkind: Pod\x{2028}items: []\x{85}rest: #";
	my $changed = dclone($new);
	$changed->{$_}{metadata}{annotations}{'quantadb/defaults'} = $text for qw(ConfigMap/db Secret/db.copy);
	$changed->{'Secret/db-tls'}{metadata}{annotations}{'quantadb/renew-after'} = $text;
	$changed->{$_}{data}{password} = encode_base64("x\n---\nkind: Pod", '') for qw(Secret/db Secret/db-app);
	my $fields = sub { my ($objects) = @_; return { map { $_ => [ sort keys %{ $objects->{$_} } ] } keys %$objects } };
	is_deeply($fields->(must(upgrade($changed, %app))), $fields->($new), 'what the chart reads cannot add an object or a field');
};

done_testing();
