# Operator.pm
#	The cases of Cases.pm for the operator.  They share one cluster, and each leaves it changed.
package Operator;

use strict;
use warnings;
use Client;
use JSON::PP ();
use Kube qw(attempt create helm kubectl_command on_node wait_for);
use Managed;
use OperatorFaults;
use Test::More;
use Time::HiRes qw(time);

my ($true, $false) = (JSON::PP::true, JSON::PP::false);
my $shared = {};

sub all
{
	return map { +{ shared => $shared, %$_, name => "operator_$_->{name}", class => 'Managed', confined => 'defines a kind of resource' } } (
		{ name => 'install', run => \&install },
		{ name => 'refusals', run => \&refuse },
		{ name => 'repair', run => \&repair },
		{ name => 'idle', run => \&idle },
		{ name => 'failover', run => \&fail_over },
		{ name => 'grow', run => \&grow },
		{ name => 'restart', run => \&restart },
		{ name => 'stop', run => \&stop_and_start },
		{ name => 'adopt', run => \&adopt },
		{ name => 'upgrade', run => \&upgrade },
		{ name => 'sleep', run => \&sleep_and_delete },
		OperatorFaults::all());
}

sub image { my ($tag) = @_; return { repository => 'localhost/quantadb', tag => $tag } }
sub parameters { my ($db, %more) = @_; return (parameters => { %{ $db->{values}{parameters} }, %more }) }

sub install
{
	my ($db) = @_;
	create($db->{namespace}, 'Pod', 'application', spec => {
		restartPolicy => 'Never',
		securityContext => { runAsNonRoot => $true, runAsUser => 999, seccompProfile => { type => 'RuntimeDefault' } },
		containers => [ {
			name => 'application',
			image => $db->image,
			imagePullPolicy => 'IfNotPresent',
			securityContext => { allowPrivilegeEscalation => $false, capabilities => { drop => ['ALL'] } },
			command => [ qw{psql -XAtq $(URI) -c}, 'CREATE TABLE orders AS SELECT current_user AS name', '-c', 'TABLE orders' ],
			env => [ { name => 'URI', valueFrom => { secretKeyRef => { name => 'db-app', key => 'uri' } } } ] } ] });
	is(wait_for('the application', sub { $db->ctl(qw(logs application)) }), 'shop', 'an application writes with the URI of the generated Secret');
	my $primary = $db->primary;
	wait_for('a verified backup', sub { sleep 2; $db->status->{lastVerifiedBackup} });
	like($db->ctl(qw(get quantadb db --no-headers)), qr/^db +True +Running +$primary +1 +\d+[sm]\S* +\S+$/,
		'kubectl get shows readiness, the primary, can_lose and the verified backup');
	like($db->ctl(qw(events --for=quantadb/db)), qr/Checking.*Applying.*Running/s, 'the events show the steps');
	$db->upgrade(app => { database => 'shop', password => 'second' });
	is(eval { $db->remote_sql('host=db dbname=shop user=shop password=second', 'SELECT 1') } // $@, '1', 'a new password works when the resource is ready');
	my $may = sub { return defined attempt(kubectl_command(@_, "--as=system:serviceaccount:$db->{namespace}:operator")) };
	ok($may->($db->{namespace}, qw(auth can-i get secrets)), 'the operator has rights in its namespace');
	ok(!$may->(qw(default auth can-i get secrets)), 'and not in another');
	return;
}

sub refuse
{
	my ($db) = @_;
	my $before = $db->pod_ids;
	my $revisions = sub { return $db->ctl(qw(get secrets --selector=owner=helm --output=name)) };
	my $released = $revisions->();
	$db->kill_at_each_step(0);
	for (
		[ qr/voters must be odd/, 'db', voters => 4 ],
		[ qr/at least voters/, 'db', replicas => 2 ],
		[ qr/needs a tag or a digest/, 'db', image => { repository => 'a' } ],
		[ qr/cannot be changed/, 'db', fullnameOverride => 'other' ],
		[ qr/unknown field "spec.replica"/, 'db', replica => 4 ],
		[ qr/spec.backup.interval/, 'db', backup => { interval => 'daily' } ],
		[ qr/must begin with a letter/, '1.db' ])
	{
		my ($pattern, @resource) = @$_;
		$db->apply($db->resource(@resource));
		like($@, $pattern, "the API server refuses: $pattern");
	}
	attempt(kubectl_command($db->{namespace}, qw(scale quantadb/db --replicas=1)));
	like($@, qr/at least voters/, 'kubectl scale cannot go below the voters');

	$db->under_writes(sub {
		my ($writer) = @_;
		my @before = $writer->failures;
		for (
			[ qr/unrecognized configuration parameter "max_conections"/, parameters($db, max_conections => 50) ],
			[ qr/invalid value for parameter "work_mem": "\$\(id\) \{\{ fail 1 \}\},a='b'"/, parameters($db, work_mem => q{$(id) {{ fail 1 }},a='b'}) ],
			[ qr/"quantadb.failover_timout"/, parameters($db, 'quantadb.failover_timout' => '1s') ],
			[ qr/could not access file "missing"/, parameters($db, shared_preload_libraries => 'missing') ],
			[ qr/invalid authentication method "trusted"/, pgHba => "local all all trust\nhost all all all trusted" ],
			[ qr/could not pull image "localhost\/quantadb:mistyped"/, image => { %{ image('mistyped') }, pullPolicy => 'Never' } ],
			[ qr/does not have QuantaDB/, image => { repository => 'localhost/quantadb-operator', tag => 'latest' } ],
			[ qr/secret "missing" not found/, tls => { existingSecret => 'missing' } ],
			[ qr/would refuse the pods.*limit/, resources => { requests => { memory => '2Gi' }, limits => { memory => '1Gi' } } ],
			[ qr/cannot shrink claim data-db-0/, storage => { size => '1Gi' } ],
			[ qr/could not enlarge claim data-db-0 to 50Gi/, storage => { size => '50Gi' } ],
			[ qr/service account "operator" is not in/, serviceAccountName => 'operator' ],
			[ qr/has type "hostPath"/, extraVolumes => [ { name => 'node', hostPath => { path => '/' } } ] ])
		{
			my ($pattern, @changes) = @$_;
			$db->propose(@changes);
			like($db->await_reason('Refused|Running'), $pattern, "the status reports the bad $changes[0]");
		}
		$db->upgrade;
		is_deeply([ $writer->failures ], \@before, 'the client has had no error');
	}, interval => 0.5);

	$db->apply($db->resource('operator')) // die $@;
	like($db->await_reason('Refused', 'operator'), qr/has the chart "quantadb-operator"/, 'a release of another chart is not adopted');
	$db->ctl(qw(delete quantadb/operator));
	is($db->replaced_since($before), '', 'no pod has stopped');
	is($revisions->(), $released, 'and no release has changed');
	return;
}

sub repair
{
	my ($db) = @_;
	$db->kill_at_each_step(0);
	$db->under_writes(sub {
		$db->ctl(qw(delete service/db-ro pdb/db));
		ok(wait_for('the objects', sub { sleep 2; $db->object('service/db-ro') && $db->object('pdb/db') }), 'deleted objects come back');

		my $sidecar = { name => 'side', image => $db->image, imagePullPolicy => 'IfNotPresent', command => [qw(catatonit -P)],
			readinessProbe => { exec => { command => [qw(test ! -e /dev/shm/broken)] }, periodSeconds => 3, failureThreshold => 1 } };
		$db->upgrade(sidecars => [$sidecar]);
		$db->ctl('exec', $_, qw(-c side -- touch /dev/shm/broken)) for $db->names;
		wait_for('no pod to be ready', sub { !grep { Release::is_ready($_) } $db->pods });
		my ($log, @order) = ($db->operator_log, reverse(sort $db->standbys), $db->primary);
		$db->upgrade(sidecars => undef);
		is_deeply([ substr($db->operator_log, length $log) =~ /step begins: replacing pod (.*)/g ], \@order,
			'pods with a failing sidecar are replaced in the usual order');
	}, interval => 0.5);
	return;
}

# One node cannot run the pods of 100 clusters, so the other 99 resources are stopped.
sub idle
{
	my ($db) = @_;
	$db->kill_at_each_step(0);
	my @resources = map { $db->resource("idle-$_", stopped => $true) } 1 .. 99;
	$_->{metadata}{labels} = { idle => 'yes' } for @resources;
	$db->apply({ apiVersion => 'v1', kind => 'List', items => \@resources }) // die $@;
	wait_for('all resources to have a status', sub { sleep 2; 99 == (() = $db->ctl(qw(get quantadb)) =~ /Stopped/g) });
	$db->ctl(qw(patch quantadb/db --subresource=status --type=merge --patch), '{"status": {"lastBackup": null}}');
	wait_for('the operator to write a status', sub { sleep 2; $db->status->{lastBackup} });

	# The operator logs every refused request, so this also finds writes that would change nothing.
	my $rules = $db->object('role/operator')->{rules};
	my $set_rules = sub { $db->ctl(qw(patch role/operator --type=merge --patch), JSON::PP::encode_json({ rules => [@_] })) };
	$set_rules->(map { +{ %$_, verbs => [qw(get list)] } } grep { "@{ $_->{resources} }" ne 'pods/exec' } @$rules);
	my $log = $db->operator_log;

	# The absence of a write is no condition to wait for.  This is two of the operator's longest intervals.
	sleep 65;
	is($db->operator_log, $log, '100 idle resources cause no attempt to write');
	my %memory = $db->ctl(qw(exec deployment/operator -- cat /proc/1/status)) =~ /^(Name|VmHWM|VmRSS):\s+(\S+)/mg;
	is($memory{Name}, 'quantadb-operat', 'the measured process is the operator');
	cmp_ok($memory{VmHWM} * 1024, '<', 30e6, "it has $memory{VmRSS} kB, and has had at most $memory{VmHWM} kB");
	$db->ctl(qw(patch quantadb/idle-1 --type=merge --patch), '{"spec": {"voters": 5}}');
	ok(wait_for('a refused write', sub { sleep 1; $db->operator_log =~ /could not write the status.*forbidden/ }), 'an attempt would have been noticed');
	$set_rules->(@$rules);
	$db->ctl(qw(delete --raw), "/apis/operator.quantadb/v1alpha1/namespaces/$db->{namespace}/quantadbs?labelSelector=idle");
	return;
}

# Kills the primary's container.  Returns the longest pause of a client of another pod's router.
sub crash_primary
{
	my ($db, $afterward) = @_;
	my $primary = $db->primary;
	my ($other) = $db->standbys;
	my $container = $db->object("pod/$primary")->{status}{containerStatuses}[0]{containerID} =~ s{.*//}{}r;
	return $db->under_writes(sub {
		my ($writer) = @_;
		on_node(qw(ctr --namespace k8s.io tasks kill --all --signal KILL), $container);
		$writer->await_progress;
		$afterward->($other);
	}, host => $other, port => 9432);
}

sub fail_over
{
	my ($db) = @_;
	$db->kill_at_each_step(0);
	my $log = $db->operator_log;
	my $with = crash_primary($db, sub {
		my ($other) = @_;
		my $start = time;
		my $primary = $db->sql($other, 'SELECT "primary" FROM quantadb_status()');
		wait_for('the status to follow', sub { ($db->status->{primary} // '') eq $primary });
		Cases::add_figure('the status follows a failover after', time - $start, 10);
	});
	unlike(substr($db->operator_log, length $log), qr/step begins/, 'the operator takes no step in a failover');
	$db->delete_operator;
	my $without = crash_primary($db, sub { is($db->object('deployment/operator'), undef, 'writes resume while there is no operator') });
	note sprintf 'the pause is %.2f s with the operator, and %.2f s without it', $with, $without;
	Cases::add_figure('a failover without the operator takes longer by', $without - $with, 1);
	$db->start_operator;
	return;
}

sub roles
{
	my ($db) = @_;
	return $db->sql('db-0', q{SELECT string_agg(role, ' ' ORDER BY name) FROM quantadb_nodes WHERE connected AND role <> 'router'});
}

# The node has no storage driver.  The test changes the status of the claims in its place, and no volume grows.
sub grow
{
	my ($db) = @_;
	my $allow = sub { $db->ctl(qw(patch storageclass/local --patch), qq({"allowVolumeExpansion": $_[0]})) };
	$allow->('true');
	$db->change('larger volumes, a parameter and a replica', '', sub {
		$db->ctl(qw(scale quantadb/db --replicas=4));
		wait_for('a fourth pod', sub { sleep 2; ($db->object('pvc/data-db-3') // return 0)->{status}{phase} eq 'Bound' });
		$db->set(replicas => 4, storage => { size => '11Gi' }, parameters($db, work_mem => '7MB'));
		$db->propose;
		wait_for('the operator to wait for the volumes', sub { $db->await_reason('GrowingVolumes') =~ /has not grown yet/ });
		for my $claim (map { "pvc/data-db-$_" } 0 .. 3)
		{
			is($db->object($claim)->{spec}{resources}{requests}{storage}, '11Gi', "$claim asks for the new size");
			$db->ctl('patch', $claim, qw(--subresource=status --patch), '{"status": {"capacity": {"storage": "11Gi"}}}');
		}
		$db->await_ready;
		is($db->setting('work_mem'), '7MB 7MB 7MB 7MB', 'the parameter is in effect when the resource is ready');
		is(roles($db), 'voter voter voter replica', 'the new pod is a replica');
	});
	is($db->object('statefulset/db')->{spec}{volumeClaimTemplates}[0]{spec}{resources}{requests}{storage}, '11Gi', 'the template has the new size');
	like($db->operator_log, qr/discarding an interrupted run of Helm/, 'Helm was killed with a pending release');
	return;
}

sub forget_removed_pods
{
	my ($db) = @_;
	my %pods = map { $_ => 1 } $db->names;
	my $primary = $db->primary;
	$db->sql($primary, "SELECT quantadb_remove('$_')") for grep { !$pods{$_} } split ' ', $db->sql($primary, 'SELECT name FROM quantadb_nodes');
	return;
}

sub restart
{
	my ($db) = @_;
	my $in_old = sub { return $db->ctl('exec', $db->primary, qw(-- env), 'PGDATABASE=host=old db', qw(psql -XAtq -c), @_) };
	$db->sql($db->primary, 'CREATE DATABASE "host=old db"');

	# The image cannot install an earlier version.
	$in_old->(q{CREATE EXTENSION quantadb; UPDATE pg_extension SET extversion = '0.5.0' WHERE extname = 'quantadb'});
	$db->sql('db-2', q{SELECT quantadb_promote('db-2')}) if $db->primary ne 'db-2';
	$db->change('a witness instead of a voter', join(' ', grep { /[23]$/ } $db->names), sub {
		$db->upgrade(voters => 2, replicas => undef, witness => { enabled => $true });
		is(roles($db), 'voter voter witness', "one edit moves the primary's vote to a witness, and removes its pod");
	});
	forget_removed_pods($db);
	is($in_old->(q{SELECT installed_version = default_version FROM pg_available_extensions WHERE name = 'quantadb'}), 't',
		'the extension is updated in every database');

	on_node(qw(ctr --namespace k8s.io images tag --force localhost/quantadb:latest localhost/quantadb:next));
	$db->change('a new image and a lowered limit', 'db-0 db-1 db-witness-0', sub {
		$db->upgrade(image => image('next'), parameters($db, max_connections => 60));
		is($db->setting('max_connections'), '60 60', 'the limit is lower when the resource is ready');
	});
	return;
}

sub stop_and_start
{
	my ($db) = @_;
	$db->change('a stop and a start', join(' ', $db->names), sub {
		$db->propose(stopped => $true);
		$db->await_reason('Stopped');
		is(scalar $db->pods, 0, 'a stopped cluster has no pods');
		$db->upgrade;
	});
	return;
}

# The release first becomes one that Helm alone has made.
sub adopt
{
	my ($db) = @_;
	my $before = $db->pod_ids;
	$db->kill_at_each_step(0);
	$db->set(router => { replicas => 1 });
	$db->ctl(qw(delete quantadb/db --cascade=orphan));
	helm($db->{namespace}, $db->resource('db')->{spec}, qw(upgrade db packaging/helm/quantadb --reset-values --force-conflicts));
	$db->upgrade;
	is($db->object('statefulset/db')->{metadata}{ownerReferences}[0]{kind}, 'QuantaDB', 'the release belongs to the new resource');
	is($db->replaced_since($before), '', 'no pod has stopped');
	return;
}

sub upgrade
{
	my ($db) = @_;
	my @new = (image => { repository => 'localhost/quantadb-18', tag => 'latest' }, parameters($db, 'quantadb.upgrade_max_pause' => '10min'));
	$db->upgrade(router => { replicas => 1 });

	# The test's PostgreSQL 17 writes a column option that its PostgreSQL 18 does not know yet.
	$db->ctl('exec', $db->primary, qw(-- env), "PGDATABASE=$_", qw(psql -XAtq -c), "UPDATE pg_attribute SET attoptions = NULL WHERE attoptions::text LIKE '{pg_attver=%'")
	  for split /\n/, $db->sql($db->primary, 'SELECT datname FROM pg_database WHERE NOT datistemplate');
	$db->change('a major upgrade', join(' ', grep { !/router/ } $db->names), sub {
		my ($writer) = @_;
		my @before = $writer->failures;
		$db->upgrade(@new, upgradeImage => { repository => 'localhost/quantadb-17-18', tag => 'latest' });
		$writer->await_progress;
		like($db->setting('server_version_num'), qr/^(18\d+ ?)+$/, 'the servers run PostgreSQL 18');
		is_deeply([ $writer->failures ], \@before, 'a routed session has had no error');
	});
	is($_->{spec}{containers}[0]{image}, 'localhost/quantadb-18:latest', "$_->{metadata}{name} has the plain image") for $db->pods('server');
	return;
}

sub sleep_and_delete
{
	my ($db) = @_;
	my $rows = $db->sql($db->primary, 'INSERT INTO written VALUES (0, 0); SELECT count(*) FROM written');
	$db->kill_at_each_step(0);
	$db->upgrade(voters => 1, replicas => undef, witness => undef, upgradeImage => undef, router => { replicas => 1 });
	is(join(' ', grep { !/router/ } $db->names), 'db-0', 'the other voters are deleted after they have lost their votes');
	is($db->sql('db-0', q{SELECT count(*) FROM quantadb_nodes WHERE name LIKE '%witness%'}), '0', 'the witness has not come back as a replica');
	$db->upgrade(sleep => { after => '20s' });
	forget_removed_pods($db);
	$db->await_reason('Asleep');
	is(attempt(Elastic::psql_command($db), 'SELECT count(*) FROM written') // $@, $rows, 'the cluster sleeps, and a client wakes it');

	$db->delete_operator;
	$db->ctl(qw(delete quantadb/db));
	wait_for('the release to be gone', sub { !$db->ctl(qw(get --output=name), 'pods,statefulsets,services', '--selector=app.kubernetes.io/instance=db') });
	$db->start_operator;
	$db->upgrade(sleep => { after => '0s' });
	is($db->remote_sql('host=db', 'SELECT count(*) FROM written'), $rows, 'a deleted resource leaves its claims and its Secret for a new one');
	return;
}

1;
