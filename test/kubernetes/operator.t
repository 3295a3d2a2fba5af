# Builds the operator, and checks its chart, the definition of its resource, and its policy for rendered
# objects.  Needs no Kubernetes cluster.
use strict;
use warnings;
use File::Temp qw(tempdir);
use IPC::Run qw(run);
use JSON::PP qw(decode_json encode_json);
use List::Util qw(uniq);
use Test::More;
use YAML::XS qw(Load LoadFile);

my ($true, $false) = (JSON::PP::true, JSON::PP::false);
my %image = (image => { repository => 'example.com/image', tag => '1' });
my $scratch = tempdir(CLEANUP => 1);
local $ENV{KUBECONFIG} = "$scratch/none";
local $YAML::XS::Boolean = 'JSON::PP';

sub slurp { my (@paths) = @_; local (@ARGV, $/) = @paths; return join '', <> }

# Returns whether the command succeeded, and its output with its messages.
sub attempt
{
	my ($command, $input) = @_;
	my $ok = run($command, \($input // ''), '>&', \my $output);
	return ($ok, $output);
}

sub helm
{
	my ($arguments, $chart, %values) = @_;
	return attempt([ 'helm', @$arguments, "packaging/helm/$chart", qw(--namespace shop --kube-version 1.30.0 --values -) ],
		encode_json({ %image, %values }));
}

sub manifest
{
	my ($chart, %values) = @_;
	my ($ok, $output) = helm([qw(template op)], $chart, %values);
	return $ok ? $output : die "helm template failed: $output\n";
}

sub render { my (%values) = @_; return grep { defined } Load(manifest('operator', %values)) }
sub places { my (@objects) = @_; return join ', ', sort map { "$_->{kind} " . ($_->{metadata}{namespace} // '-') } @objects }
sub pod { my (@objects) = @_; return (grep { $_->{kind} eq 'Deployment' } @objects)[0]{spec}{template}{spec} }

sub compile
{
	my ($name, @arguments) = @_;
	my (undef, $flags) = attempt([qw(pkg-config --cflags --libs jansson yaml-0.1 libcurl libcrypto)]);
	my ($ok, $output) = attempt([ $ENV{CC} // 'cc', qw(-D_GNU_SOURCE -Isrc -fsanitize=address -fsanitize=undefined -fno-sanitize-recover=all -o),
		"$scratch/$name", "test/kubernetes/$name.c", @arguments, split ' ', $flags ]);
	return $ok || die $output;
}

# The nodes of a schema, by their paths.  The items of a list are "*".
sub fields
{
	my ($node, $path) = @_;
	my %children = (%{ $node->{properties} // {} }, $node->{items} ? ('*' => $node->{items}) : ());
	return { $path => $node, map { %{ fields($children{$_}, "$path.$_") } } keys %children };
}

subtest 'the program' => sub {
	my ($ok, $output) = attempt([qw(make -s -f src/operator/program.mk WERROR=1)]);
	ok($ok, 'it builds without warnings') or diag $output;
	my (undef, $help) = attempt([qw(build/bin/quantadb-operator --help)]);
	my @options = map { @{ pod(@$_)->{containers}[0]{args} } }
	  [ render(allow => { serviceAccounts => ['cloud'], volumeTypes => ['csi'] }) ], [ render(allNamespaces => $true) ];
	is("@options", '--namespace=shop --allow-service-account=cloud --allow-volume-type=csi --all-namespaces', 'the chart passes its values on');
	like($help, qr/^  \Q$_\E\b/m, "it has the option $_") for map { s/=.*//r } @options;
	ok(!(attempt(['build/bin/quantadb-operator']))[0], 'it does not assume all namespaces');
};

subtest 'its chart' => sub {
	my ($ok, $output) = helm([qw(lint --strict)], 'operator');
	ok($ok, 'helm lint') or diag $output;
	is(LoadFile('packaging/helm/operator/Chart.yaml')->{version}, LoadFile('packaging/helm/quantadb/Chart.yaml')->{version}, 'the versions agree');
	my @objects = render();
	is(places(@objects), 'Deployment shop, Role shop, RoleBinding shop, ServiceAccount shop', 'it has rights in one namespace');
	is(places(grep { $_->{kind} =~ /Role$/ } render(namespaces => [qw(a b)])), 'Role a, Role b', 'or in those that are listed');
	is(places(grep { $_->{kind} =~ /Role/ } render(allNamespaces => $true, aggregateRoles => $false)), 'ClusterRole -, ClusterRoleBinding -', 'or in all');
	like((helm([qw(template op)], 'operator', @$_[ 1, 2 ]))[1], $_->[0], "it refuses a bad $_->[1]")
	  for [ qr/are required/, image => {} ], [ qr/own account/, allow => { serviceAccounts => ['op'] } ], [ qr/namespaces/, namespaces => ['a b'] ];

	is(scalar(grep { $_->{kind} eq 'ClusterRole' } render(allNamespaces => $true)), 3, 'only that adds to the standard roles by default');
	my %granted;
	for my $role (grep { $_->{kind} =~ /^Cluster/ } render(aggregateRoles => $true))
	{
		my @rights = map { my $verbs = $_->{verbs}; map { my $resource = $_; map { "$_ $resource" } @$verbs } @{ $_->{resources} } } @{ $role->{rules} };
		push @{ $granted{$_} }, @rights for map { /aggregate-to-(\w+)/ } keys %{ $role->{metadata}{labels} };
	}
	my $who_may = sub { my ($right) = @_; return join ' ', grep { grep { $_ eq $right } @{ $granted{$_} } } sort keys %granted };
	is_deeply([ map { $who_may->($_) } 'list quantadbs', 'create quantadbs', 'patch quantadbs/scale', 'patch quantadbs/status' ],
		[ 'admin edit view', 'admin edit', 'admin edit', '' ], 'the standard roles cover the resource, but cannot write its status');

	my %verbs;
	for my $rule (map { @{ $_->{rules} // [] } } @objects) { $verbs{$_} = "@{ $rule->{verbs} }" for @{ $rule->{resources} } }
	is_deeply([ sort(uniq(map { s{/.*}{}r } keys %verbs)) ], [ sort(slurp('src/operator/kube.c') =~ /"(\w+)", (?:true|false)\}/g) ],
		'the role has the kinds that the program knows');
	unlike($verbs{persistentvolumeclaims}, qr/delete/, 'it cannot delete a claim');
	unlike("@{[ %verbs ]}", qr/[*]|escalate|\bbind\b|impersonate/, 'or give itself other rights');
};

subtest 'the definition' => sub {
	my $definition = LoadFile('packaging/helm/operator/crds/quantadb.yaml');
	my $version = $definition->{spec}{versions}[0];
	my $schema = $version->{schema}{openAPIV3Schema};
	my $code = slurp(glob 'src/operator/*.[ch]');
	my $reference = slurp('docs/reference/resource.md');
	like($code, qr/QDB_GROUP\s+"\Q$definition->{spec}{group}\E"\n.*"\/$version->{name}"/, 'the program has its group and version');
	for my $path ((map { $_->{jsonPath} } @{ $version->{additionalPrinterColumns} }), values %{ $version->{subresources}{scale} })
	{
		my ($part, $field) = $path =~ /^[.](\w+)[.](\w+)/;
		ok($part eq 'metadata' || $schema->{properties}{$part}{properties}{$field}, "$path is defined");
	}
	is_deeply([ grep { $code !~ /"$_"/ || $reference !~ /`$_`/ } sort keys %{ $schema->{properties}{status}{properties} } ], [],
		'the program writes every field of the status, and the reference describes it');
	my @reasons = uniq(slurp('src/core/operator/next_step.c') =~ /"([A-Z][a-z]+(?:[A-Z][a-z]+)*)"/g);
	is_deeply([ grep { $reference !~ /`$_`/ } @reasons ], [], 'the reference has all ' . @reasons . ' reasons');

	my $values = decode_json(slurp('packaging/helm/quantadb/values.schema.json'));
	my $spec = $schema->{properties}{spec}{properties};
	is_deeply([ grep { !$values->{properties}{$_} } sort keys %$spec ],
		[qw(replaceLostCluster requests stopped upgradeImage)], 'all other fields are values of the chart');
	is((attempt([qw(perl scripts/resource_schema.pl --print)]))[1], slurp('packaging/helm/operator/crds/quantadb.yaml'), 'it is up to date')
	  or diag 'Run scripts/resource_schema.pl.';
	my $fields = fields($schema->{properties}{spec}, 'spec');
	is_deeply([ grep { !$fields->{$_} } sort keys %{ fields($values, 'spec') } ], [], 'no value of the chart is dropped');
	is_deeply([ grep { !$fields->{$_}{description} && !/[*]$/ } sort keys %$fields ], [], 'each field has a description');
	is_deeply([ grep { !$fields->{$_}{type} || ($fields->{$_}{properties} && $fields->{$_}{additionalProperties}) } sort keys %$fields ], [],
		'the schema is structural');
	is(join(' ', grep { exists $fields->{$_}{default} } keys %$fields), 'spec.voters', 'no other default changes the digest of a stored spec');
	is(join(' ', grep { $fields->{$_}{required} && !/[*]$/ } sort keys %$fields),
		'spec spec.image spec.requests.backup spec.requests.switchover', 'a value that has a default is not required');
	ok(!$fields->{$_}{'x-kubernetes-preserve-unknown-fields'}, "$_ has no unknown fields") for qw(spec spec.backup spec.witness.storage);
	ok($fields->{"spec.$_"}{'x-kubernetes-preserve-unknown-fields'}, "$_ keeps all fields, and the nulls that remove defaults")
	  for qw(parameters resources podSecurityContext backup.repository sidecars.*);
	is($spec->{voters}{default}, LoadFile('packaging/helm/quantadb/values.yaml')->{voters}, "the default of voters is the chart's");
};

subtest 'the policy' => sub {
	compile('policy', map { "src/operator/$_.c" } qw(kube manifest policy support));
	my $judge = sub { my ($manifest, @allowed) = @_; return (attempt([ "$scratch/policy", @allowed ], $manifest))[1] };
	my $database = sub { return manifest('quantadb', auth => { existingSecret => 'mine' }, @_) };

	for my $values (
		[ router => { replicas => 1 }, sleep => { after => '1h' }, pgHba => "a\n---\nkind: Pod", podAnnotations => { a => 'yes', b => '010', c => '' } ],
		[ router => { replicas => 1 }, sleep => { after => '1h' }, replicas => 0, app => { database => 'shop', password => 'a' } ],
		[ voters => 2, witness => { enabled => $true }, router => { replicas => 2 }, networkPolicy => { enabled => $true },
			monitoring => { podMonitor => $true, alerts => $true, tokenSecret => 'token' },
			priorityClassName => 'high', tls => { existingSecret => 'tls' },
			backup => { enabled => $true, repository => { type => 's3' } }, nodeSelector => { a => 'b' }, tolerations => [ { key => 'a' } ] ])
	{
		my $manifest = $database->(@$values);
		my $answer = $judge->($manifest);
		is_deeply(eval { decode_json($answer) } // $answer, [ grep { defined } Load($manifest) ], "the chart's objects are allowed, and read as another parser reads them");
	}

	my $text = join '', (map { " $_ " } map { chr } 1 .. 0xff, 0x7ff, 0x800, 0x2029, 0xfeff, 0xfffe, 0xffff, 0x1_0000, 0x10_ffff), "\x{2028}--- x";
	my (undef, $passed) = attempt([ "$scratch/policy", '--values' ], encode_json({ %image, auth => { existingSecret => 'mine' }, pgHba => "x$text" }));
	my (undef, $rendered) = attempt([qw(helm template op packaging/helm/quantadb --namespace shop --kube-version 1.30.0 --values -)], $passed);
	my ($map) = grep { $_->{kind} eq 'ConfigMap' } @{ decode_json($judge->($rendered)) };
	ok($map && $map->{data}{'pg_hba.conf'} eq "x$text\n", 'the text of a spec passes through Helm and the policy unchanged');

	my $plain = $database->();
	my $pod_with = sub {
		my (%fields) = @_;
		my ($set) = grep { $_ && $_->{kind} eq 'StatefulSet' } Load($plain);
		@{ $set->{spec}{template}{spec} }{ keys %fields } = values %fields;
		return encode_json($set);
	};
	my $cloud = $pod_with->(serviceAccountName => 'cloud', volumes => [ { name => 'keys', csi => { driver => 'keys' } } ]);
	like($judge->($cloud, 'other', 'csi'), qr/^service account "cloud"/, 'a service account must be listed');
	like($judge->($cloud, 'cloud'), qr/^volume "keys" has type "csi"/, 'so must a type of volume');
	like($judge->($cloud, 'cloud', 'csi'), qr/^\[/, 'and then both are allowed');
	like($judge->($pod_with->(@$_[ 1, 2 ])), qr/^(?!\[).*\Q$_->[0]/, "$_->[0] is refused")
	  for [ 'hostPath', volumes => [ { name => 'a', hostPath => { path => '/' } } ] ],
	  [ 'persistentVolumeClaim', volumes => [ { name => 'a', persistentVolumeClaim => { claimName => 'data-other-0' } } ] ],
	  [ 'serviceAccountToken', volumes => [ { name => 'a', projected => { sources => [ { serviceAccountToken => { path => 't' } } ] } } ] ],
	  [ 'privileged', initContainers => [ { name => 'a', securityContext => { privileged => $true } } ] ],
	  [ 'capabilities', containers => [ { name => 'a', securityContext => { capabilities => { add => ['SYS_ADMIN'] } } } ] ],
	  [ 'hostPort', containers => [ { name => 'a', ports => [ { containerPort => 1, hostPort => 22 } ] } ] ],
	  [ 'seccompProfile', securityContext => { seccompProfile => { type => 'Unconfined' } } ],
	  [ 'the token of the default', automountServiceAccountToken => $true ],
	  [ 'hostNetwork', hostNetwork => $true ];
	like($judge->("$plain\n---\n$_->[1]"), qr/^(?!\[).*$_->[0]/, "and $_->[1]")
	  for [ 'Pod', '{kind: Pod, metadata: {namespace: shop}}' ], [ 'namespace "other"', '{kind: Secret, metadata: {namespace: other}}' ],
	  [ 'repeated key', '{kind: Secret, kind: Pod}' ], [ 'alias', '[&a b, *a]' ], [ 'key "<<"', '{<<: {kind: Pod}}' ], [ 'could not parse', '{' ];
	like($judge->("$plain$_---$_"), qr/unescaped line break/, 'and a line break that Helm does not know') for "\r", "\xc2\x85", "\xe2\x80\xa8", "\xe2\x80\xa9";

	my $sleeps = $database->(router => { replicas => 1 }, sleep => { after => '1h' }, app => { database => 'shop', password => 'a' });
	my $changed = sub {
		my ($kind, $change) = @_;
		my @objects = grep { defined } Load($sleeps);
		$change->() for grep { $_->{kind} eq $kind } @objects;
		return $judge->(join "\n---\n", map { encode_json($_) } grep { %$_ } @objects) =~ s/^\[.*/allowed/sr;
	};
	is($changed->(Secret => sub { $_->{type} = 'kubernetes.io/tls' }), 'allowed', 'a certificate is allowed');
	is($changed->(StatefulSet => sub { $_->{metadata}{annotations}{'helm.sh/hook'} = 'pre-upgrade' }), 'allowed', "so is the chart's hook");
	like($changed->($_, sub { $_->{items} = [] }), qr/"items" in $_ /, "a $_ cannot be a list") for uniq map { $_ ? $_->{kind} : () } Load($sleeps);
	like($changed->(@$_[ 2, 3 ]), qr/^the operator does not allow \Q$_->[1]\E /, "refused: $_->[0]")
	  for [ 'another verb', 'Role', Role => sub { push @{ $_->{rules}[0]{verbs} }, 'get' } ],
	  [ 'another rule', 'Role', Role => sub { push @{ $_->{rules} }, { apiGroups => [''], resources => ['pods'], verbs => ['create'] } } ],
	  [ 'scaling another cluster', 'Role', Role => sub { $_->{rules}[0]{resourceNames} = ['other'] } ],
	  [ 'a binding to another role', 'RoleBinding', RoleBinding => sub { $_->{roleRef}{name} = 'operator' } ],
	  [ 'to a cluster role', 'RoleBinding', RoleBinding => sub { $_->{roleRef}{kind} = 'ClusterRole' } ],
	  [ 'to a role outside the release', 'RoleBinding', Role => sub { %$_ = () } ],
	  [ 'another subject', 'RoleBinding', RoleBinding => sub { push @{ $_->{subjects} }, { kind => 'User', name => 'author' } } ],
	  [ 'another account', 'ServiceAccount', ServiceAccount => sub { $_->{metadata}{name} = 'operator' } ],
	  [ "an account's token", 'type', Secret => sub { $_->{type} = 'kubernetes.io/service-account-token' } ],
	  [ 'another hook', 'the annotation', Service => sub { $_->{metadata}{annotations}{'helm.sh/hook'} = 'pre-install' } ],
	  [ 'a pod in another kind', '"hostPID"', Service => sub { $_->{spec}{template}{spec}{hostPID} = $true } ];
};

subtest 'the steps' => sub {
	compile('visit', '-Wl,--wrap=qdb_list', glob('src/core/operator/*.c'), map { "src/operator/$_.c" } qw(check claims helm kube manifest policy support));

	# This helm prints $RELEASE in a dry run, and otherwise saves its arguments and its input.
	my $mock = qq(#!/bin/sh\ncase "\$*" in *--dry-run*\) printf %s "\$RELEASE" ;; *\) { echo "\$*"; cat; } >"$scratch/applied" ;; esac\n);
	run(['cat'], \$mock, '>', "$scratch/helm") and chmod 0755, "$scratch/helm" or die "could not write $scratch/helm\n";
	local $ENV{PATH} = "$scratch:$ENV{PATH}";
	my ($good, $bad) = map { { manifest => "{kind: $_, metadata: {namespace: shop}}" } } qw(ConfigMap Pod);
	for my $step (qw(apply reapply))
	{
		for ([ 'runs Helm', qr/^1 done/, $good ], [ 'refuses an object', qr/^0 .*not allow Pod/, $bad ],
			[ 'refuses a hook', qr/^0 .*not allow Pod/, { %$good, hooks => [$bad] } ])
		{
			local $ENV{RELEASE} = encode_json($_->[2]);
			my (undef, $output) = attempt([ "$scratch/visit", $step ]);
			like(unlink("$scratch/applied") . " $output", $_->[1], "$step $_->[0]");
		}
	}

	local $ENV{RELEASE} = encode_json({ %$good, config => { stored => 'judged' } });
	attempt([ "$scratch/visit", 'reapply' ]);
	like(slurp("$scratch/applied"), qr/ --reset-values .*"stored":"judged"/s, 'a repair applies the stored values that were judged, and no others');

	for ([ own => 'passed' ], [ other => 'not passed' ])
	{
		my $pod = {
			metadata => { annotations => { 'operator.quantadb/spec' => 'spec.chart' }, ownerReferences => [ { uid => $_->[0] } ] },
			status => { containerStatuses => [ { name => 'postgres', state => { terminated => { exitCode => 0, message => 'passed 17 17' } } } ] } };
		is((attempt([ "$scratch/visit", 'check' ], encode_json([$pod])))[1], "$_->[1]\n", "with a pod of the $_->[0] resource, the check has $_->[1]");
	}
};

done_testing();
