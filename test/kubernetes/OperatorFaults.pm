# OperatorFaults.pm
#	The cases of Operator.pm in which a step fails, or a volume is full or deleted.  They have three voters
#	under writes.  Each can run by itself.
package OperatorFaults;

use strict;
use warnings;
use JSON::PP qw(encode_json);
use Kube qw(create on_node wait_for);
use Test::More;

my $true = JSON::PP::true;
my $shared = {};

sub all
{
	return (
		{ name => 'undo_scale', run => \&undo_scale, shared => $shared },
		{ name => 'undo_pods', run => \&undo_pods, shared => $shared },
		{ name => 'undo_size', run => \&undo_size, shared => $shared },
		{ name => 'undo_start', run => \&undo_start, shared => $shared },
		{ name => 'deleted_claims', run => \&deleted_claims, shared => $shared },
		{ name => 'lost_cluster', run => \&lost_cluster, shared => $shared },
		{ name => 'backups', run => \&backups, values => {} },
		{ name => 'full_volume', run => \&full_volume, values => {} },
		{ name => 'new_operator', run => \&new_operator, values => {} });
}

sub patch { my ($db, $object, $patch, @options) = @_; return $db->ctl('patch', $object, @options, '--patch', encode_json($patch)) }
sub claims { return map { "pvc/data-db-$_" } 0 .. 2 }
sub requests { my ($db) = @_; return join ' ', map { $db->object($_)->{spec}{resources}{requests}{storage} } claims() }

sub undo_scale
{
	my ($db) = @_;
	my $before = $db->pod_ids;
	my $services = @{ $db->object('services')->{items} };
	create($db->{namespace}, 'ResourceQuota', 'services', spec => { hard => { services => "$services" } });
	wait_for('the quota', sub { $db->object('quota/services')->{status}{used} });
	$db->under_writes(sub {
		for my $field (qw(replicas voters))
		{
			$db->propose($field => 5);
			like($db->await_reason('StepFailed'), qr/exceeded quota/, "more $field fail");
			$db->upgrade;
		}
	}, interval => 0.5);
	is($db->replaced_since($before), '', 'taking them back stops no pod');
	$db->ctl(qw(delete quota/services));
	return;
}

sub undo_pods
{
	my ($db) = @_;
	my $before = $db->pod_ids;
	create($db->{namespace}, 'LimitRange', 'ratio', spec => { limits => [ { type => 'Container', maxLimitRequestRatio => { memory => '2' } } ] });
	$db->propose(resources => { requests => { cpu => '1000', memory => '512Mi' }, limits => { memory => '512Mi' } });
	like($db->await_reason('Blocked'), qr/Insufficient cpu/, 'a LimitRange admits the check, and a pod without room stalls the change');
	$db->ctl(qw(delete limitrange/ratio));
	$db->under_writes(sub { $db->upgrade }, interval => 0.5);
	like($db->replaced_since($before), qr/^db-\d$/, 'which has cost one pod');

	$before = $db->pod_ids;
	$db->under_writes(sub {
		$db->ctl(qw(set env statefulset/db ADDED=1));
		wait_for('the edit to be undone', sub { sleep 2; encode_json(($db->object('statefulset/db') // return 0)->{spec}) !~ /ADDED/ });
		$db->await_ready;
	}, interval => 0.5);
	is($db->replaced_since($before), '', 'an edit of the template reaches no pod');
	return;
}

sub undo_size
{
	my ($db) = @_;
	my $before = $db->pod_ids;
	patch($db, 'storageclass/local', { allowVolumeExpansion => $true });
	$db->under_writes(sub {
		$db->propose(storage => { size => '20Ti' });
		wait_for('the claims to ask for 20Ti', sub { sleep 2; requests($db) eq '20Ti 20Ti 20Ti' });
		$db->upgrade;
		is(requests($db), '10241Mi 10241Mi 10241Mi', 'a mistyped size is taken back as far as Kubernetes allows');
	}, interval => 0.5);
	patch($db, 'storageclass/local', { allowVolumeExpansion => JSON::PP::false });
	is($db->replaced_since($before), '', 'no pod has stopped');
	return;
}

sub undo_start
{
	my ($db) = @_;
	$db->under_writes(sub {
		$db->propose(stopped => $true);
		$db->await_reason('Stopped');
		$db->delete_operator;
		$db->ctl(qw(delete --ignore-not-found secret/db-app secret/db.copy));
		$db->propose;
		$db->start_operator;
		like($db->await_reason('Refused'), qr/the cluster runs.*set app.password/, 'a cluster starts without its password, and asks for it');
		$db->upgrade(app => { database => 'shop', password => 'given' });
	}, interval => 0.5);
	is(eval { $db->remote_sql('host=db dbname=shop user=shop password=given', 'SELECT 1') } // $@, '1', 'and a new spec provides it');
	return;
}

sub deleted_claims
{
	my ($db) = @_;
	my $before = $db->pod_ids;
	$db->under_writes(sub {
		$db->ctl(qw(delete --wait=false), claims());
		for ([], [ podAnnotations => { new => 'template' } ], [ stopped => $true ], [])
		{
			$db->propose(@$_);
			like($db->await_reason('VolumeDeleted'), qr/claim data-db-\d/, 'deleted claims hold the spec with ' . ($_->[0] // 'no change'));
		}
		is($db->replaced_since($before), '', 'no pod has stopped');
		for my $pod ($db->names)
		{
			$db->delete_volumes($pod);
			wait_for("$pod to have the data", sub { $db->sql($pod, 'SELECT count(*) > 0 FROM written') eq 't' });
			$db->settle;
		}
		$db->await_ready;
	}, interval => 0.5);
	return;
}

sub lost_cluster
{
	my ($db) = @_;
	for my $round (1, 2)
	{
		my $id = $db->status->{clusterId};
		$db->delete_operator;
		$db->delete_volumes($db->names);
		wait_for('a pod to refuse', sub { sleep 2; grep { ($_->{status}{containerStatuses}[0]{lastState}{terminated}{exitCode} // 0) == 66 } $db->pods });
		$db->start_operator;
		like($db->await_reason('DataLost'), qr/"$id"/, "loss $round: the pods have created no cluster, even without the operator");
		$db->upgrade(replaceLostCluster => $id);
		isnt($db->status->{clusterId}, $id, 'on request, they create one');
		$db->be_patient if $ENV{BUSY};
		$db->sql($db->primary, 'CREATE TABLE written (client int, n int)');
		$db->{acknowledged} = {};
	}
	return;
}

sub backups
{
	my ($db) = @_;
	my $secret = 'secret-of-the-test';
	my $certificate = on_node('test/kubernetes/store.sh', 'test', $secret);
	my %backup = (enabled => $true, existingSecret => 'keys', caConfigMap => 'ca',
		repository => { type => 's3', 's3-endpoint' => 'store.default.svc', 's3-bucket' => 'backups', 's3-region' => 'us-east-1', 's3-uri-style' => 'path' });
	create($db->{namespace}, 'Secret', 'keys', stringData => { PGBACKREST_REPO1_S3_KEY => 'test', PGBACKREST_REPO1_S3_KEY_SECRET => 'mistyped' });
	create($db->{namespace}, 'ConfigMap', 'ca', data => { 'ca.crt' => "$certificate\n" });
	$db->start_operator;
	$db->upgrade;
	$db->be_patient if $ENV{BUSY};
	$db->sql($db->primary, 'CREATE TABLE written (client int, n int)');
	$db->under_writes(sub {
		$db->upgrade(backup => {%backup});
		my $before = $db->pod_ids;
		$db->await_condition(Archiving => 'ArchiveFailing');
		$db->await_condition(BackedUp => 'BackupFailing');
		like($db->ctl(qw(events --for=quantadb/db)), qr/Warning +ArchiveFailing/, 'a wrong key causes conditions and a warning');
		patch($db, 'secret/keys', { stringData => { PGBACKREST_REPO1_S3_KEY_SECRET => $secret } });
		$db->await_condition($_ => 'Working') for qw(Archiving BackedUp);
		is($db->replaced_since($before), '', 'the corrected key is used without a restart');

		$db->upgrade(backup => { %backup, path => "/$db->{namespace}-moved" });
		wait_for('a backup in the new place', sub { sleep 2; $db->ctl(qw(exec db-0 -- quantadb-backup list)) =~ / full / });
	}, interval => 0.5);

	$db->ctl('exec', $db->primary, qw(-- quantadb-backup pgbackrest check));
	my $id = $db->status->{clusterId};
	$db->delete_volumes($db->names);
	wait_for('a restored cluster', sub { sleep 2; $db->status->{clusterId} ne $id });
	$db->under_writes(sub { });
	return;
}

# The volumes are small file systems in memory.  The test enlarges them in place of a storage driver.
sub full_volume
{
	my ($db) = @_;
	my $class = $db->{namespace};
	my @paths = map { "/volumes/$class-$_" } 0 .. 2;
	create('default', 'StorageClass', $class, apiVersion => 'storage.k8s.io/v1', provisioner => 'kubernetes.io/no-provisioner',
		volumeBindingMode => 'WaitForFirstConsumer', allowVolumeExpansion => $true);
	for my $path (@paths)
	{
		on_node(qw(mount --mkdir -t tmpfs -o size=300m tmpfs), $path);
		create('default', 'PersistentVolume', $path =~ s{.*/}{}r, spec => {
			storageClassName => $class, capacity => { storage => '300Mi' }, accessModes => ['ReadWriteOnce'], local => { path => $path },
			nodeAffinity => { required => { nodeSelectorTerms => [ { matchExpressions => [ { key => 'kubernetes.io/hostname', operator => 'In', values => ['node'] } ] } ] } } });
	}
	$db->set(storage => { size => '300Mi', className => $class });
	$db->install;
	$db->under_writes(sub {
		my $primary = $db->primary;
		on_node(qw(sh -c), 'cat /dev/zero >"$0/filler"; test -s "$0/filler"', $_) for @paths;
		ok(!eval { $db->sql($primary, 'CREATE TABLE large AS SELECT generate_series(1, 2000000)'); 1 }, 'the volumes are full');
		$db->propose(storage => { size => '900Mi', className => $class });
		wait_for('the claims to ask for more', sub { sleep 2; requests($db) eq '900Mi 900Mi 900Mi' });
		on_node('mount', '-o', 'remount,size=900m', $_) for @paths;
		patch($db, $_, { status => { capacity => { storage => '900Mi' } } }, '--subresource=status') for claims();
		$db->await_ready;
	}, interval => 0.5);
	$db->delete_namespace;
	on_node(qw(umount --lazy), @paths);
	return;
}

# run.sh has put release 0.5.0 into this directory, and has built its operator.
sub new_operator
{
	my ($db) = @_;
	my $chart = 'build/operator-0.5.0/packaging/helm/operator';
	{
		local @$db{qw(operator_chart operator_image)} = ($chart, 'localhost/quantadb-operator-0.5.0');
		$db->define_resource($chart);
		my $installed = eval { $db->install; 1 };
		my $error = $@;
		$db->define_resource('packaging/helm/operator');
		die $error if !$installed;
	}
	my $secrets = sub { return encode_json([ map { $db->object("secret/$_")->{data}{password} } qw(db db-app) ]) };
	my ($passwords, $revision) = ($secrets->(), $db->status->{completedRevision});
	$db->under_writes(sub {
		$db->start_operator;
		wait_for('the new chart', sub { sleep 2; ($db->status->{completedRevision} // 0) > $revision });
		$db->await_ready;
	}, interval => 0.2);
	is($secrets->(), $passwords, 'the passwords are unchanged');
	is($db->remote_sql('host=db sslmode=require', 'SHOW quantadb_operator.existed'), 'on', 'the cluster still has TLS, and is guarded');
	like($db->status->{clusterId}, qr/^[-0-9a-f]{36}$/, 'the status has its ID');
	return;
}

1;
