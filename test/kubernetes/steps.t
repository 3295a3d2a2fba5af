# Gives the operator objects as Kubernetes has them, and checks its next step and the status.  The API server,
# Helm and the members are imitations.  test/unit/test_operator_faults.c covers sequences of steps.
use strict;
use warnings;
use Digest::SHA qw(sha256_hex);
use File::Temp qw(tempdir);
use IPC::Run qw(run);
use JSON::PP qw(decode_json);
use MIME::Base64 qw(encode_base64);
use Storable qw(dclone);
use Test::More;

my $true = JSON::PP::true;
my $json = JSON::PP->new->canonical;
my $scratch = tempdir(CLEANUP => 1);
my $guard = "quantadb_operator.existed = 'on'\n";
my $then = '2026-01-01T00:00:00Z';

run([qw(pkg-config --cflags --libs jansson yaml-0.1 libcurl libcrypto)], '>', \my $flags) or die "a library is missing\n";
run([ $ENV{CC} // 'cc', qw(-D_GNU_SOURCE -Isrc test/kubernetes/turn.c -o), "$scratch/turn",
	(map { "-Wl,--wrap=qdb_$_" } qw(list list_metadata request patch delete ask_member exec read_log)),
	(grep { !/main/ } glob 'src/operator/*.c src/core/operator/*.c'), split ' ', $flags ]) or die "could not compile\n";

# This helm prints $RELEASE in a dry run, names the chart of a release, and otherwise keeps its values.
my $mock = qq(#!/bin/sh\n[ -n "\$RELEASE" ] || kill -9 \$\$\ncase "\$*" in *--dry-run*\) printf %s "\$RELEASE" ;; *\) cat >"$scratch/values" ;; esac\n);
$mock =~ s/^(?=case)/[ "\$1" != get ] || exec echo '{"chart": "quantadb"}'\n/m;
run(['cat'], \$mock, '>', "$scratch/helm") and chmod 0755, "$scratch/helm" or die "could not write $scratch/helm\n";
local $ENV{PATH} = "$scratch:$ENV{PATH}";

sub volume { my ($size, %more) = @_; return { resources => { requests => { storage => $size } }, %more } }

sub set
{
	my ($size, %more) = @_;
	return { apiVersion => 'apps/v1', kind => 'StatefulSet', metadata => { name => 'db', namespace => 'shop' }, spec => {
		replicas => 1,
		volumeClaimTemplates => [ { metadata => { name => 'data' }, spec => volume($size, %more) } ],
		template => {
			metadata => { annotations => { inject => 'no' },
				labels => { team => 'a', 'app.kubernetes.io/instance' => 'db', 'app.kubernetes.io/component' => 'server' } },
			spec => { automountServiceAccountToken => JSON::PP::false, volumes => [],
				containers => [ { name => 'postgres', resources => { limits => { memory => '2Gi' } } } ] } } } };
}

# A cluster with one voter that has nothing to do.
sub world
{
	my (%spec) = @_;
	%spec = (voters => 1, %spec);
	my $labels = { version => '1', status => 'deployed', 'operator.quantadb/applied' => substr(sha256_hex($json->encode(\%spec)), 0, 32) . '.c.1.0.17.0.1' };
	return {
		resource => { metadata => { uid => 'own', generation => 1 }, spec => \%spec, status => { completedRevision => 1, clusterId => 'one' } },
		revisions => [ { metadata => { name => 'v1', labels => $labels, ownerReferences => [ { kind => 'QuantaDB', uid => 'own' } ] } } ],
		StatefulSet => [ set('10Gi') ],
		rendered => set('10Gi'),
		ConfigMap => [ { metadata => { name => 'db' }, data => { voters => '1', 'server.conf' => "a = 'b'\n${guard}z = 'y'\n" } } ],
		PersistentVolumeClaim => [ { metadata => { name => 'data-db-0', labels => { 'app.kubernetes.io/component' => 'server' } },
			spec => volume('10Gi'), status => { phase => 'Bound', capacity => { storage => '10Gi' } } } ],
		Pod => [ { metadata => { name => 'db-0' }, status => { podIP => 'db-0.invalid', conditions => [ { type => 'Ready', status => 'True' } ],
			containerStatuses => [ { name => 'postgres', ready => $true, state => { running => {} } } ] } } ],
		member => { healthy => $true, majority => $true, primary => 'db-0', cluster_id => 'one', postgresql => 17, problems => [],
			nodes => [ { name => 'db-0', role => 'voter' } ] } };
}

# Returns the status, the conditions by type, the events, and the other writes with their names.
sub turn
{
	my ($world) = @_;
	local $ENV{RELEASE} = $world->{rendered} ? $json->encode({ manifest => $json->encode($world->{rendered}) }) : '';
	unlink "$scratch/values";
	my $input = $json->encode({ %$world, member => $json->encode($world->{member} // {}) });
	run(["$scratch/turn"], \$input, \my $output, \my $messages) or die "the turn failed\n";
	my $result = decode_json($output);
	my @writes = grep { $_->{path} !~ m{/status$|dryRun} } @{ $result->{writes} };
	$result->{ $_->{type} } = "$_->{status} $_->{reason}: $_->{message}" for @{ $result->{status}{conditions} };
	$result->{events} = join ' ', map { "$_->{body}{type}/$_->{body}{reason}" } grep { $_->{path} =~ /events$/ } @writes;
	@writes = grep { $_->{path} !~ /events$/ } @writes;
	$result->{bodies} = [ map { $_->{body} } @writes ];
	$result->{writes} = join ', ', map { "$_->{method} " . $_->{path} =~ s{.*/shop/}{}r } @writes;
	$result->{values} = decode_json(do { local (@ARGV, $/) = "$scratch/values"; <> }) if -e "$scratch/values";
	return $result;
}

subtest 'an empty cluster' => sub {
	my $world = world();
	my $file = \$world->{ConfigMap}[0]{data}{'server.conf'};
	like(turn($world)->{Ready}, qr/^True Running/, 'a guarded cluster needs no step');
	$$file = "a = 'b'\n";
	is($$file = turn($world)->{bodies}[0]{data}{'server.conf'}, "a = 'b'\n$guard", 'the guard is added');

	delete $world->{member};
	$world->{Pod}[0]{status} = { conditions => [ { type => 'Ready', status => 'False', lastTransitionTime => $then } ],
		containerStatuses => [ { name => 'postgres', lastState => { terminated => { exitCode => 66, finishedAt => $then } } } ] };
	like(turn($world)->{Stalled}, qr/^True DataLost: .*replaceLostCluster to "one"/, "the pod's refusal is reported");
	my $later = dclone($world);
	$later->{Pod}[0]{status}{conditions}[0]{lastTransitionTime} =~ s/2026/2027/;
	like(turn($later)->{Ready}, qr/^False Unavailable/, 'but not if the pod has been ready since');
	$later->{ConfigMap} = [];
	is(turn($later)->{values}{parameters}{'quantadb_operator.existed'}, 'on', 'a repaired ConfigMap has the guard');

	$world->{resource}{spec}{replaceLostCluster} = 'one';
	is($$file = turn($world)->{bodies}[0]{data}{'server.conf'}, "a = 'b'\n" . $guard =~ s/'on'/'off'/r, 'a request lifts the guard');
	is(turn($world)->{writes}, 'DELETE pods/db-0', 'and restarts the pod');
	@$world{qw(Pod member)} = @{ world() }{qw(Pod member)};
	$world->{member}{cluster_id} = 'two';
	$world->{resource}{status}{lastBackup} = $then;
	my $result = turn($world);
	is($result->{bodies}[0]{data}{'server.conf'}, "a = 'b'\n$guard", 'the new cluster is guarded');
	is_deeply([ @{ $result->{status} }{qw(clusterId lastBackup)} ], [ 'two', undef ], 'has its own status');
	like($result->{events}, qr{Warning/NewCluster}, 'and causes a warning');
};

# A cluster of that many voters and pods, all of which are ready.
sub larger_world
{
	my ($voters, $pods) = @_;
	my $world = world(voters => $voters);
	$world->{resource}{spec}{replicas} = $world->{StatefulSet}[0]{spec}{replicas} = $pods;
	$world->{revisions}[0]{metadata}{labels}{'operator.quantadb/applied'} =~ s/[.]c[.]1/.c.$pods/;
	$world->{ConfigMap}[0]{data}{voters} = "$voters";
	$world->{Pod} = [ map { +{ %{ dclone($world->{Pod}[0]) }, metadata => { name => "db-$_" } } } 0 .. $pods - 1 ];
	$world->{member}{can_lose} = ($voters - 1) / 2;
	$world->{member}{nodes} =
	  [ map { +{ name => "db-$_", role => 'voter', connected => $true, state => 'replica' } } 0 .. $voters - 1 ];
	return $world;
}

sub make_unready
{
	my (@pods) = @_;
	for my $status (map { $_->{status} } @pods)
	{
		$status->{conditions} =
		  [ { type => 'Ready', status => 'False', lastTransitionTime => '2999-01-01T00:00:00Z' } ];
		$status->{containerStatuses}[0]{ready} = JSON::PP::false;
	}
	return;
}

subtest 'blank voters beside a replica' => sub {
	my $world = larger_world(3, 4);
	delete $world->{member};
	make_unready(@{ $world->{Pod} });
	$world->{programs}{"db-$_"}{sh} = $_ < 3 ? 'blank' : 'data' for 0 .. 3;
	my $advice = qr/^True DataOnReplica: .*replica db-3 has; .*at least 5,/;
	like(turn($world)->{Stalled}, $advice, 'are reported with the steps to keep its data');
	$world->{Pod}[0]{status}{conditions}[0]{lastTransitionTime} = $then;
	$world->{Pod}[0]{status}{containerStatuses}[0]{lastState} =
	  { terminated => { exitCode => 66, finishedAt => $then } };
	like(turn($world)->{Stalled}, $advice, 'also after an attempt that found no data');
	for ([ 'db-3', undef, 'a replica does not answer' ], [ 'db-1', 'data', 'a voter has its volume again' ])
	{
		local $world->{programs}{'db-3'}{sh} = 'blank';
		local $world->{programs}{ $_->[0] }{sh} = $_->[1];
		like(turn($world)->{Ready}, qr/^False Unavailable/, "no data is reported as lost if $_->[2]");
	}
	$world->{programs}{'db-3'}{sh} = 'blank';
	like(turn($world)->{Stalled}, qr/^True DataLost/, 'but if the replica is blank too');
	$world->{ConfigMap}[0]{metadata}{annotations}{'quantadb/absent-replicas'} = 'db-4';
	$world->{unlabeled}{'data-db-4'} = {};
	like(turn($world)->{Stalled}, qr/^True DataOnReplica: .*claim of replica db-4/, 'unless another has left a claim');
};

subtest 'a pod that is not ready' => sub {
	my $world = larger_world(3, 3);
	make_unready($world->{Pod}[1]);
	my $cause = 'db-3:8432 and db-4:8432 are members of different clusters';
	is(turn({ %$world, readiness => $json->encode({ reason => $cause }) })->{Ready},
		"False Degraded: pod db-1 is not ready: $cause", "has its server's reason");
	$world->{logs}{'db-1'} = join "\n", 'quantadb-entrypoint: waiting for another container',
	  'quantadb-entrypoint: hint: Stop it.', '12:00 [7] FATAL:  password authentication failed';
	like(turn($world)->{Ready}, qr/its log says: quantadb-entrypoint: waiting for another container$/,
		"or its script's");
	$world->{Pod}[1]{status}{containerStatuses}[0]{state} = { waiting => { reason => 'CrashLoopBackOff' } };
	$world->{logs}{'db-1'} =
	  "12:00 [1] PANIC:  no space left\n12:00 [8] FATAL:  the database system is in recovery mode\n";
	like(turn($world)->{Ready}, qr/its log says: PANIC: +no space left$/, 'or the error that has ended it');
};

subtest 'the replacement of a pod' => sub {
	my $world = larger_world(3, 3);
	$world->{StatefulSet}[0]{status}{updateRevision} = 'new';
	$_->{metadata}{labels}{'controller-revision-hash'} = $_ == $world->{Pod}[2] ? 'old' : 'new' for @{ $world->{Pod} };
	$world->{programs}{"db-$_"}{psql} = { own => '{}', quantadb_drains => "f\n", 'drain(' => '' } for 0 .. 2;
	my $result = turn($world);
	like("$result->{writes}$result->{commands}[-1]", qr/^db-2: SELECT public.quantadb_drain/, 'begins with a drain');
	$world->{resource}{status} = $result->{status};
	is(turn($world)->{writes}, 'POST pods/db-2/eviction', 'goes on if that is refused');
	$world->{member}{problems} = [ { node => 'db-2', name => 'member_drained', severity => 'notice' } ];
	is(turn($world)->{writes}, '', 'and otherwise waits');
	is(turn({ %$world, waited => 60 })->{writes}, 'POST pods/db-2/eviction', 'for at most a minute');
	make_unready($world->{Pod}[2]);
	is(turn($world)->{writes}, '', 'also when the pod has become unready');
	$world->{programs}{'db-0'}{psql}{quantadb_drains} = "t\n";
	is(turn($world)->{writes}, 'DELETE pods/db-2', 'until the drain is complete');
	$world->{Pod}[2]{metadata}{deletionTimestamp} = $then;
	$result = turn($world);
	is($result->{commands}[-1], "db-0: SELECT public.quantadb_undrain('db-2')", 'the drain then ends');
	$world->{resource}{status} = $result->{status};
	unlike("@{ turn($world)->{commands} }", qr/undrain/, "unlike a person's");
};

subtest 'requests' => sub {
	my $world = larger_world(3, 3);
	my $requests = $world->{resource}{spec}{requests} = { switchover => { id => 'a', to => 'db-1' } };
	my $follow = sub {
		my ($field) = @_;
		my $result = turn($world);
		$world->{resource}{status} = $result->{status};
		return join ' ', @{ $result->{status}{$field} // {} }{qw(id state)}, $result->{status}{$field}{message} || (),
		  map { /^(\S+) SELECT public.(\w+)/ } @{ $result->{commands} };
	};
	like($follow->('switchoverRequest'), qr/^a Failed could not switch over in pod db-1/, 'a refusal is reported');
	$world->{programs}{'db-1'}{psql} = '';
	unlike($follow->('switchoverRequest'), qr/promote/, 'and is final');
	$requests->{switchover}{id} = 'b';
	is($follow->('switchoverRequest'), 'b Completed db-1: quantadb_promote', 'another ID is another switchover');

	$requests->{backup}{id} = 'c';
	my $backups = sub {
		my (%state) = @_;
		$world->{programs}{'db-0'}{psql} = { 'backup()' => '', quantadb_backups => $json->encode(\%state) };
		return;
	};
	$backups->(running => $true, ended => '1');
	is(turn($world)->{status}{backupRequest}, undef, 'a backup that has begun earlier does not count');
	$backups->(ended => '2');
	is($follow->('backupRequest'), 'c Running db-0: quantadb_backup', 'a backup is started');
	is($follow->('backupRequest'), 'c Running db-0: quantadb_backup', 'again if it was canceled');
	$backups->(ended => '3', error => 'no store');
	is(turn($world)->{status}{backupRequest}{message}, 'no store', 'its failure is reported');
	$backups->(ended => '3');
	is($follow->('backupRequest'), 'c Completed', 'as is its success');
	my $result = turn($world);
	is("$result->{Ready}@{ $result->{commands} }", 'True Running: the cluster runs as specified',
		'which is the last step');
};

subtest 'a cluster that is older than its resource' => sub {
	my $world = { %{ world() }, Pod => [] };
	$world->{resource}{status} = {};
	$world->{ConfigMap}[0]{data}{'server.conf'} = "a = 'b'\n";
	delete $world->{revisions}[0]{metadata}{labels}{'operator.quantadb/applied'};
	is(turn($world)->{status}{clusterId}, 'unknown', 'has existed if Helm has installed it');
	@$world{qw(revisions StatefulSet ConfigMap)} = ([], [], []);
	is(turn($world)->{status}{clusterId}, 'unknown', 'or if it has left a claim');
	is(turn({ %$world, PersistentVolumeClaim => [] })->{status}{clusterId}, undef, 'but not otherwise');
};

subtest 'the claim of a replica without a pod' => sub {
	my $world = world();
	$world->{ConfigMap}[0]{metadata}{annotations}{'quantadb/absent-replicas'} = 'db-1';
	ok(!turn({ %$world, unlabeled => { 'data-db-1' => {} } })->{values}, 'needs no step');
	ok(turn($world)->{values}, 'until it is deleted, so that the voters stop waiting for it');
};

subtest 'members that require a token' => sub {
	my $world = { %{ world() }, token => 'a' x 64 };
	my $secrets = { 'db-monitor-token' => { data => { token => encode_base64($world->{token}, '') } } };
	like(turn({ %$world, secrets => $secrets })->{Ready}, qr/^True/, "get the chart's");
	$world->{programs}{'db-0'}{curl} = $json->encode($world->{member});
	like(turn($world)->{Ready}, qr/^True/, 'or are asked from within their pods');
};

subtest 'an outdated pod that is not ready' => sub {
	my $world = world(voters => 3);
	$world->{revisions}[0]{metadata}{labels}{'operator.quantadb/applied'} =~ s/\.c\.1\./.c.3./;
	$world->{StatefulSet}[0]{spec}{replicas} = $world->{rendered}{spec}{replicas} = 3;
	$world->{StatefulSet}[0]{status}{updateRevision} = 'new';
	$world->{ConfigMap}[0]{data}{voters} = '3';
	for my $i (0 .. 2)
	{
		my $pod = $world->{Pod}[$i] = dclone($world->{Pod}[0]);
		$pod->{metadata} = { name => "db-$i", labels => { 'controller-revision-hash' => $i == 1 ? 'old' : 'new' } };
		$world->{PersistentVolumeClaim}[$i] = dclone($world->{PersistentVolumeClaim}[0]);
		$world->{PersistentVolumeClaim}[$i]{metadata}{name} = "data-db-$i";
		$world->{member}{nodes}[$i] =
		  { name => "db-$i", role => 'voter', connected => $true, state => $i == 0 ? 'primary' : 'replica' };
	}
	$world->{Pod}[1]{status}{conditions} = [ { type => 'Ready', status => 'False', lastTransitionTime => $then } ];
	$world->{Pod}[1]{status}{containerStatuses}[0]{ready} = JSON::PP::false;
	is(turn($world)->{writes}, 'DELETE pods/db-1', 'is replaced');
	$world->{member}{problems} = [ { node => 'db-2', name => 'not_streaming', severity => 'warning' } ];
	is(turn($world)->{writes}, '', 'unless the other standby stores no WAL');
};

subtest 'a deleted claim' => sub {
	my $world = world();
	$world->{PersistentVolumeClaim}[0]{metadata}{deletionTimestamp} = $then;
	$world->{resource}{spec}{stopped} = $true;
	my $result = turn($world);
	like($result->{Stalled}, qr/^True VolumeDeleted: claim data-db-0/, 'is reported');
	ok($result->{writes} eq '' && !$result->{values}, 'and prevents a stop');
	push @{ $world->{StatefulSet} }, { metadata => { name => 'db-router' }, spec => { template => { metadata => { labels => { 'app.kubernetes.io/component' => 'router' } } } } };
	$world->{Role} = { metadata => { name => 'db-router' }, rules => [ {} ] };
	$result = turn($world);
	is($result->{writes}, 'PATCH secrets/v1, PATCH roles/db-router', 'the router loses its right until the next repair');
	$world->{Role}{rules} = $result->{bodies}[1]{rules};
	is(turn($world)->{writes}, '', 'once');
};

subtest 'a claim that a person has created' => sub {
	my $world = world();
	my $claim = $world->{unlabeled}{'data-db-0'} = pop @{ $world->{PersistentVolumeClaim} };
	delete $claim->{metadata}{labels};
	$world->{StatefulSet} = [ set('20Gi') ];
	is(turn($world)->{writes}, 'PATCH persistentvolumeclaims/data-db-0', 'grows with the others');
	$claim->{metadata}{deletionTimestamp} = $then;
	$world->{resource}{spec}{stopped} = $true;
	like(turn($world)->{Stalled}, qr/^True VolumeDeleted: claim data-db-0/, 'and prevents a stop while it is being deleted');
};

subtest 'a server that refuses the operator' => sub {
	my $world = world();
	delete $world->{resource}{status}{completedRevision};
	$world->{programs}{'db-0'} = { pg_isready => '' };
	like(turn({ %$world, waited => 900 })->{Stalled}, qr/^True Blocked: .*could not read the configuration/, 'stalls the change');
	$world->{StatefulSet}[0]{status}{updateRevision} = 'undone';
	$world->{resource}{status} = turn($world)->{status};
	is(turn($world)->{writes}, 'POST pods/db-0/eviction', 'and is replaced when that is undone');

	my $three = world(voters => 3);
	$three->{StatefulSet}[0]{spec}{replicas} = 3;
	$three->{ConfigMap}[0]{data}{voters} = '3';
	$three->{revisions}[0]{metadata}{labels}{'operator.quantadb/applied'} =~ s/[.]c[.]1/.c.3/;
	$three->{StatefulSet}[0]{status}{updateRevision} = 'undone';
	$three->{Pod} = [ map { +{ %{ $world->{Pod}[0] }, metadata => { name => "db-$_", labels => { 'controller-revision-hash' => $_ < 2 ? 'undone' : 'bad' } } } } 0 .. 2 ];
	@{ $three->{member} }{qw(can_lose nodes)} = (1, [ map { +{ name => "db-$_", role => 'voter' } } 0 .. 2 ]);
	$three->{programs} = { 'db-0' => { psql => '{}' }, 'db-1' => { psql => '{}' }, 'db-2' => { pg_isready => '' } };
	$three->{resource}{status} = turn($three)->{status};
	is(turn($three)->{writes}, 'POST pods/db-2/eviction', 'also if the others answer');
	is(turn({ %$three, programs => { %{ $three->{programs} }, $_ => {} } })->{writes}, '', "but not while $_ is restarting") for qw(db-1 db-2);
};

subtest 'a lost password' => sub {
	my $world = world();
	$world->{revisions}[0]{metadata}{creationTimestamp} = $then;
	$world->{Secret} = [ { metadata => { name => 'db-app', annotations => { 'quantadb/password-lost' => 'true' } } } ];
	like(turn($world)->{Stalled}, qr/^True Refused: .*set app.password/, 'is reported');
};

subtest 'a deleted revision' => sub {
	my $world = world();
	$world->{revisions}[0]{metadata}{labels}{status} = 'superseded';
	ok(turn($world)->{values}, 'is repaired from the one before it');
	$world->{resource}{spec}{app} = { password => 'newer' };
	like(turn($world)->{Ready}, qr/^False Checking/, 'unless that would bring an earlier spec back');
};

subtest 'a failed run' => sub {
	my $world = world();
	push @{ $world->{revisions} }, dclone($world->{revisions}[0]);
	@{ $world->{revisions}[1]{metadata}{labels} }{qw(version status operator.quantadb/applied)} = qw(2 failed a.c.3.0.17.0.2);
	$world->{ConfigMap}[0]{data}{voters} = '3';
	my $result = turn($world);
	is_deeply([ $result->{values}{replicas}, $result->{bodies}[0]{data} ], [ 1, { voters => '1' } ], 'its pods are given up if they never ran');
	$world->{StatefulSet}[0]{spec}{replicas} = 3;
	$result = turn($world);
	is($result->{values}{replicas}, 3, 'and otherwise kept');
	like($result->{bodies}[0]{metadata}{labels}{'operator.quantadb/applied'}, qr/[.]c[.]3[.]0/, 'and recorded');

	$world = world();
	$world->{resource}{spec}{pgHba} = 'new';
	delete $world->{rendered};
	like(turn($world)->{Stalled}, qr/^True StepFailed/, 'a Helm that is killed does not refuse the spec');
};

subtest 'sizes' => sub {
	my $world = world();
	my $claim = $world->{PersistentVolumeClaim}[0];
	my $check = sub {
		local $world->{resource}{spec}{storage} = {};
		local $world->{rendered} = set(@_);
		return turn($world)->{Ready};
	};
	like($check->('5Gi'), qr/cannot shrink/, 'a volume cannot shrink');
	like($check->('10Gi', storageClassName => 'other'), qr/cannot change the storage class/, 'or change its class');
	$world->{StatefulSet} = [ set('20Ti') ];
	%$claim = (%$claim, %{ turn($world)->{bodies}[0] });
	$claim->{metadata}{name} = 'data-db-0';
	like($check->($_), qr/Checking/, "a size that was not reached can become $_") for qw(20Gi 10Gi);
	for ([qw(20Gi 20Gi)], [qw(10Gi 10241Mi)])
	{
		$world->{StatefulSet} = [ set($_->[0]) ];
		is_deeply(turn($world)->{bodies}[0]{spec}, volume($_->[1]), "for $_->[0], the claim then asks for $_->[1]");
	}
	$claim->{spec} = volume($claim->{metadata}{annotations}{'operator.quantadb/size'} = '10241Mi');
	like(turn($world)->{Ready}, qr/^True/, 'which is the last step');
	$claim->{spec} = volume('30Gi');
	is(turn($world)->{writes}, '', "a person's request is not lowered");
	$claim->{status} = { phase => 'Pending' };
	like(turn($world)->{Stalled}, qr/^True Blocked: claim data-db-0 has no volume/, 'a claim that cannot be changed is reported');
	like($check->('10Gi', storageClassName => 'other'), qr/Checking/, 'without a volume, the class can be corrected');
};

subtest 'the pod of a check' => sub {
	my $world = world();
	$world->{resource}{spec}{pgHba} = 'new';
	my $pod = turn($world)->{bodies}[0];
	is_deeply([ sort keys %{ $pod->{metadata}{labels} } ], [qw(app.kubernetes.io/component operator.quantadb/check team)], "has the servers' labels but one");
	ok($pod->{metadata}{annotations}{inject} && $pod->{spec}{readinessGates}, 'has their annotations, and is never ready');
	for ([qw(0 128Mi 2Gi)], [qw(1 512Mi 512Mi)], [ 2, undef, '2Gi' ])
	{
		$world->{refusals} = 0 + shift @$_;
		my $resources = turn($world)->{bodies}[0]{spec}{containers}[0]{resources};
		is_deeply([ map { $resources->{$_}{memory} } qw(requests limits) ], $_, "its size after $world->{refusals} refusals");
	}
	$world->{refusals} = 3;
	like(turn($world)->{Stalled}, qr/^True Refused: could not create the pod that checks/, 'the last refusal is reported');
};

subtest 'an edited template' => sub {
	my $world = world();
	my $revision = $world->{revisions}[0]{metadata};
	my $template = $world->{StatefulSet}[0]{spec}{template};
	my $owners = delete $revision->{ownerReferences};
	my ($labels) = map { $_->{metadata}{labels} // () } @{ turn($world)->{bodies} };
	%$revision = (%$revision, ownerReferences => $owners, labels => { %{ $revision->{labels} }, %$labels });
	$template->{metadata}{annotations}{'kubectl.kubernetes.io/restartedAt'} = $then;
	like(turn($world)->{Ready}, qr/^True/, 'may have another annotation');
	$template->{spec}{containers}[0]{env} = [ { name => 'A' } ];
	my $result = turn($world);
	is("$result->{writes} @{ $result->{bodies} }", 'DELETE statefulsets/db Orphan', 'is otherwise created again, without stopping a pod');
};

subtest 'a failed run of Helm' => sub {
	my $world = world();
	my $resource = $world->{resource};
	my $stalled = { type => 'Stalled', status => 'True', reason => 'StepFailed', message => 'exceeded quota',
		lastTransitionTime => $then, observedGeneration => $resource->{metadata}{generation} };
	$resource->{status}{conditions} = [$stalled];
	like(turn($world)->{Stalled}, qr/^False/, 'is no longer reported if nothing is left to do');
	$world->{revisions}[0]{metadata}{labels}{'operator.quantadb/dirty'} = 'true';
	my $owners = delete $world->{revisions}[0]{metadata}{ownerReferences};
	is(turn($world)->{Stalled}, 'True StepFailed: exceeded quota', 'but while the operator marks its objects');
	like(turn({ %$world, resource => { %$resource, metadata => { %{ $resource->{metadata} }, generation => 99 } } })->{Stalled},
		qr/^False/, 'unless the spec has changed');
	$world->{revisions}[0]{metadata}{ownerReferences} = $owners;
	is(turn($world)->{Stalled}, 'True StepFailed: exceeded quota', 'and while it goes back to the last revision');
};

subtest 'a pod that cannot be created' => sub {
	my $world = { %{ world() }, Pod => [], Event => [ { message => 'exceeded quota' } ] };
	delete $world->{resource}{status}{completedRevision};
	like(turn($world)->{Progressing}, qr/^True Waiting: .*exceeded quota/, 'is reported with the reason');
	like(turn({ %$world, waited => 120 })->{Stalled}, qr/^True Blocked: .*exceeded quota/, 'and stalls the change');
};

subtest 'backups' => sub {
	is(turn(world())->{BackedUp}, undef, 'have no condition unless they are enabled');
	my $world = world(backup => { enabled => $true });
	my $conditions = sub {
		my $result = turn($world);
		$world->{resource}{status} = $result->{status};
		return join ', ', (map { s/:.*//r } @$result{qw(Archiving BackedUp)}), $result->{events} =~ m{Warning/((?:Arch|Back)\w+)}g;
	};
	is($conditions->(), 'True Working, False NoBackup', 'the first one is missing');
	$world->{metrics} = "\nquantadb_backup_last_success_timestamp_seconds 1767225600\n";
	is($conditions->(), 'True Working, True Working', 'until it has ended');
	$world->{member}{problems} = [ map { { name => "${_}_failing", severity => 'warning' } } qw(archive backup) ];
	is($conditions->(), 'False ArchiveFailing, False BackupFailing, ArchiveFailing, BackupFailing', 'failures are conditions and warnings');
	$world->{Pod} = [];
	is($conditions->(), 'False ArchiveFailing, False BackupFailing', 'and stay while there is no primary');
};

subtest 'the keys of the store' => sub {
	mkdir "$scratch/keys";
	run(['cat'], \$_->[1], '>', "$scratch/$_->[0]") or die "could not write $_->[0]\n"
	  for [ 'keys/PGBACKREST_REPO1_S3_KEY_SECRET', 'new $key' ], [ 'keys/PGBACKREST_REPO1_S3_BUCKET', 'other' ],
	  [ pgbackrest => qq(#!/bin/sh\necho "\$PGBACKREST_REPO1_S3_KEY_SECRET in \$PGBACKREST_REPO1_S3_BUCKET" >&2; exit 1\n) ];
	chmod 0755, "$scratch/pgbackrest";
	run([ 'env', "TMPDIR=$scratch", "QUANTADB_BACKUP_KEYS=$scratch/keys", qw(QUANTADB_BACKUP_ENV=/dev/null QUANTADB_BACKUP_PATH=/a QUANTADB_CLUSTER_NAME=db),
		(map { "PGBACKREST_REPO1_$_" } qw(TYPE=s3 S3_KEY_SECRET=old S3_BUCKET=own)), qw(bash src/backup/quantadb-backup.sh list) ], '>&', \my $output);
	like($output, qr/^new \$key in own$/m, 'come from the mounted Secret, unlike other options');
};

done_testing();
