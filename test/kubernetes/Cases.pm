# Cases.pm
#	The cases of "make test-kubernetes", in the order in which they run.
#
# A case gets an installed release with the default values, and leaves it in that state.  A case
# with "values" gets a release of its own, which is not installed yet.  Consecutive cases with the same
# "shared" values share one installed release.  "confined" is the reason why a case cannot run on the
# user's cluster.
package Cases;

use strict;
use warnings;
use Application;
use Client;
use Elastic;
use JSON::PP ();
use Kube qw(attempt create helm kubectl_command on_node wait_for);
use Losses;
use MIME::Base64 qw(decode_base64);
use Operator;
use Test::More;
use Time::Piece ();

my $true = JSON::PP::true;
my @figures;

sub figures { return @figures }
sub add_figure { my (@figure) = @_; push @figures, \@figure; return }

sub all
{
	my $application = Application::release();
	return (
		Operator::all(),
		Losses::all(),
		{ name => 'install', run => \&install, figure => 1 },
		{ name => 'update', run => \&update, figure => 1 },
		{ name => 'primary', run => \&delete_primary, figure => 1 },
		{ name => 'each_pod', run => \&delete_each_pod },
		{ name => 'all_pods', run => \&delete_all_pods },
		{ name => 'eviction', run => \&evict },
		{ name => 'drain', run => \&drain, confined => 'cordons a node' },
		{ name => 'api_server', run => \&fail_over_without_api, confined => 'stops the API server' },
		{ name => 'reinstall', run => \&reinstall },
		{ name => 'each_volume', run => \&delete_each_volume },
		{ name => 'first_volume', run => \&delete_first_volume },
		{ name => 'two_volumes', run => \&delete_two_volumes },
		{ name => 'scale', run => \&scale },
		{ name => 'voters', run => \&change_voters },
		{ name => 'cancel', run => \&cancel },
		{ name => 'password', run => \&change_password },
		{ name => 'app', run => \&Application::app, shared => $application },
		{ name => 'tls', run => \&Application::tls, shared => $application },
		{ name => 'wal_volume', run => \&Application::wal_volume, shared => $application },
		{ name => 'app_passwords', run => \&Application::passwords, shared => $application },
		{ name => 'pgvector', run => \&Application::pgvector, shared => $application, confined => 'builds an image' },
		{ name => 'older', run => \&Application::older, values => { voters => 1 } },
		{ name => 'corrected', run => \&correct_values, values => { voters => 2, witness => { enabled => $true } } },
		{ name => 'rendered', run => \&lower_rendered_voters, values => { voters => 5 } },
		{ name => 'all_volumes', run => \&delete_all_volumes, values => {} },
		{ name => 'settings', run => \&change_settings, values => {} },
		{ name => 'witness', run => \&witness, values => { voters => 2, witness => { enabled => $true } } },
		{ name => 'routers', run => \&routers, values => { router => { replicas => 2 } } },
		{ name => 'sleep', run => \&Elastic::sleep_and_wake, values => { router => { replicas => 1 }, sleep => { after => '0s' } } },
		{ name => 'autoscale', run => \&Elastic::autoscale, confined => 'installs an API for metrics', values => { router => { replicas => 1 } } },
		{ name => 'restore', run => \&restore, values => {}, confined => 'needs the object store of the confined node' });
}

sub epoch_seconds { my ($text) = @_; return Time::Piece->strptime($text, '%Y-%m-%dT%H:%M:%SZ')->epoch }
sub pod_ids { my ($db, $component) = @_; return [ map { $_->{metadata}{uid} } $db->pods($component) ] }
sub password { my ($db) = @_; return decode_base64($db->object('secret/' . $db->secret)->{data}{password}) }

sub stop_all
{
	my ($db) = @_;
	$db->scale(0);
	wait_for('all pods to stop', sub { !$db->pods });
	return;
}

sub install
{
	my ($db) = @_;
	push @figures, [ 'helm install to can_lose = 1', $db->{install_seconds}, 20 ];
	$db->under_writes(sub {
		is($db->remote_sql('host=db', 'SELECT pg_is_in_recovery()'), 'f', 'db leads to the primary');
		is($db->remote_sql('host=db-ro', 'SELECT pg_is_in_recovery()'), 't', 'db-ro leads to a replica');
		is($db->remote_sql('port=9432', 'SELECT pg_is_in_recovery()'), 'f', "psql -p 9432 in a pod reaches that pod's router");
		eval { $db->remote_sql('host=db password=wrong', 'SELECT 1') };
		like($@, qr/password authentication failed/, 'a wrong password is rejected');
	});
	is_deeply([ map { $_->{status}{containerStatuses}[0]{restartCount} } $db->pods ], [ 0, 0, 0 ], 'no container was restarted');
	return;
}

sub update
{
	my ($db) = @_;
	my ($before, $password) = (pod_ids($db), password($db));
	my $watcher = Client->start($db, statement => 'SELECT can_lose FROM quantadb_status()', interval => 0.1);
	my $pause = $db->under_writes(sub { $db->upgrade(podAnnotations => { update => '1' }); $db->await_rollout });
	push @figures, [ 'longest write pause in a rolling update', $pause, 1 ];
	my @pods = $db->pods;
	my @tolerant = map { $_->{time} } grep { $_->{result} == 1 } $watcher->successes;
	$watcher->stop;
	isnt($pods[$_]{metadata}{uid}, $before->[$_], "db-$_ was replaced") for 0 .. 2;
	is(password($db), $password, 'the generated password is unchanged');

	# A pod is created as soon as its predecessor has stopped.  Kubernetes truncates times to seconds.
	for my $i (2, 1)
	{
		my $started = epoch_seconds($pods[$i]{status}{containerStatuses}[0]{state}{running}{startedAt}) + 1;
		my $next_stopped = epoch_seconds($pods[ $i - 1 ]{metadata}{creationTimestamp}) + 1;
		ok(scalar(grep { $_ >= $started && $_ < $next_stopped } @tolerant), "can_lose was 1 between the start of db-$i and the stop of the next pod");
	}
	return;
}

sub delete_primary
{
	my ($db) = @_;
	my $primary = $db->primary;
	my ($other) = $db->standbys;
	my $pause = $db->under_writes(sub {
		my ($writer) = @_;
		$db->delete_pods($primary);
		$writer->await_progress;
		isnt($db->primary, $primary, 'another pod is the primary');
		is_deeply([ $writer->failures ], [], "a client of another pod's router gets no error");
	}, host => $other, port => 9432);
	push @figures, [ "primary's pod deleted, longest pause through another pod's router", $pause, 1 ];
	return;
}

sub delete_each_pod
{
	my ($db) = @_;
	for my $pod ($db->names) { $db->under_writes(sub { $db->delete_pods($pod) }) }
	return;
}

sub delete_all_pods
{
	my ($db) = @_;
	$db->under_writes(sub { $db->delete_pods($db->names) });
	# The old containers are killed, and may still be running when the new pods start.
	$db->under_writes(sub { $db->delete_pods($db->names, qw(--force --grace-period=0)) });
	return;
}

sub await_budget
{
	my ($db) = @_;
	wait_for('the budget to allow a disruption', sub { $db->object('pdb/db')->{status}{disruptionsAllowed} == 1 });
	return;
}

# What a drain does to the pods, without cordoning a node.
sub evict
{
	my ($db) = @_;
	$db->under_writes(sub {
		my $primary = $db->primary;
		my ($other) = $db->standbys;
		await_budget($db);
		ok(defined $db->evict($primary), 'the primary can be evicted') or diag $@;
		$db->evict($other);
		like($@, qr/disruption budget/, 'a second pod cannot');
	});
	return;
}

# The only node has all pods, and the evicted one has nowhere to go.
sub drain
{
	my ($db) = @_;
	$db->under_writes(sub {
		my ($writer) = @_;
		await_budget($db);
		attempt(kubectl_command($db->{namespace}, qw(drain node --delete-emptydir-data --timeout=20s --pod-selector=app.kubernetes.io/instance=db)));
		my $messages = $@;
		my $survived = eval {
			wait_for('a pod without a node', sub { grep { !$_->{spec}{nodeName} } $db->pods });
			$writer->await_progress;
			grep { $_->{spec}{nodeName} } $db->pods;
		};
		my $error = $@;
		$db->ctl(qw(uncordon node));
		die $error if $error;
		like($messages, qr/disruption budget/, 'the budget stops the drain');
		is($survived, 2, 'two pods remain and accept writes');
	});
	return;
}

sub fail_over_without_api
{
	my ($db) = @_;
	my $primary = $db->primary;
	my ($other) = $db->standbys;
	my $container = $db->object("pod/$primary")->{status}{containerStatuses}[0]{containerID} =~ s{.*//}{}r;
	my $connection = sprintf 'host=%s port=9432 user=postgres password=%s connect_timeout=5', $db->object("service/$other")->{spec}{clusterIP}, password($db);
	my $ask = sub { on_node(qw(psql -XAt), $connection, '-c', @_) };
	my $api_server = on_node(qw(pgrep --parent 1 --exact kube-apiserver));
	$db->under_writes(sub {
		on_node(qw(kill -STOP), $api_server);
		my $done = eval {
			on_node(qw(ctr --namespace k8s.io tasks kill --all --signal KILL), $container);
			wait_for('another primary', sub { $ask->('SELECT node FROM quantadb_status()') ne $primary });
			my $rows = $ask->('SELECT count(*) FROM written');
			wait_for('the writer to continue', sub { $ask->('SELECT count(*) FROM written') > $rows + 10 });
		};
		my $error = $@;
		on_node(qw(kill -CONT), $api_server);
		ok($done, 'writes continue on another primary while the API server is stopped') or die $error;
	});
	return;
}

sub reinstall
{
	my ($db) = @_;
	my $password = password($db);
	$db->under_writes(sub {
		$db->uninstall;
		wait_for('all pods to stop', sub { !$db->pods });
		$db->install;
	});
	is(password($db), $password, 'the password is kept with the volumes');
	is($db->remote_sql('host=db sslmode=require', 'SELECT 1'), '1', 'and so is TLS');
	return;
}

sub delete_each_volume
{
	my ($db) = @_;
	for my $pod ($db->names) { $db->under_writes(sub { $db->delete_volumes($pod) }) }
	return;
}

# The first pod is the one that would create a cluster.
sub delete_first_volume
{
	my ($db) = @_;
	$db->under_writes(sub {
		stop_all($db);
		$db->ctl(qw(delete pvc data-db-0));
		$db->scale(1);
		$db->await_log('db-0', qr/waiting for \S*db-[12]\S* to answer/);
		ok(!Release::is_ready($db->pods), 'an empty first pod is not ready while the others are down');
		eval { $db->sql('db-0', 'CREATE TABLE stray ()') };
		like($@, qr/ERROR: /, 'and refuses writes');
		$db->scale(3);
	});
	return;
}

# The primary survives, because only it is certain to have every acknowledged row.
sub delete_two_volumes
{
	my ($db) = @_;
	$db->under_writes(sub {
		my $survivor = $db->primary;
		my @lost = $db->standbys;
		$db->delete_volumes(@lost);
		$db->await_log($_, qr/quantadb_recover/) for @lost;
		wait_for('no pod to be ready', sub { !grep { Release::is_ready($_) } $db->pods });
		is($db->sql($_, q{SELECT to_regclass('written') IS NULL}), 't', "$_ stays empty until a person decides") for @lost;
		$db->sql($survivor, q{SELECT quantadb_recover('db')});
	});
	return;
}

sub delete_all_volumes
{
	my ($db) = @_;
	$db->install;
	$db->ctl(qw(wait --for=condition=Complete job/db-create-1 --timeout=5m));
	stop_all($db);
	$db->ctl(qw(delete pvc), map { "data-db-$_" } 0 .. 2);
	$db->scale(3);
	$db->upgrade;
	$db->await_log('db-0', qr/create_cluster[.]signal/);
	ok(!grep({ Release::is_ready($_) } $db->pods), 'blank pods create no second cluster');
	$db->ctl(qw(exec db-0 -- quantadb-create-cluster));
	$db->settle;
	is($db->sql($db->primary, q{SELECT to_regclass('written') IS NULL}), 't', 'until a person permits it');
	return;
}

sub scale
{
	my ($db) = @_;
	$db->under_writes(sub {
		my ($writer) = @_;
		$db->scale(5);
		$db->settle(5);
		is($db->sql('db-0', q{SELECT string_agg(name, ' ' ORDER BY name) FROM quantadb_nodes WHERE role = 'replica'}), 'db-3 db-4', 'the new pods do not vote');
		$db->remember($writer);
		$db->check_rows;
		$db->scale(3);
		$db->settle;
		is_deeply([ $writer->failures ], [], 'scaling to five and back causes no error');
		stop_all($db);
		$db->scale(3);
	});
	return;
}

sub change_voters
{
	my ($db) = @_;
	my $before = pod_ids($db);
	$db->under_writes(sub {
		$db->upgrade(voters => 5);
		$db->settle;
		eval { $db->upgrade(voters => 3) };
		like($@, qr/lower voters first with replicas=5/, 'the chart refuses to delete pods that vote');
		$db->sql('db-4', 'SELECT quantadb_promote()');
		$db->upgrade(voters => 3, replicas => 5);
		$db->settle;
		like($db->primary, qr/^db-[012]$/, 'the primary role has moved to a remaining voter');
		$db->upgrade(replicas => undef);
	});
	is_deeply(pod_ids($db), $before, 'no pod was restarted');
	return;
}

# The Service chooses a pod for each connection, so most of the requests reach another router.
sub cancel
{
	my ($db) = @_;
	my $script = <<'END';
export PGPASSWORD=$(cat /etc/quantadb/secrets/password)
for n in $(seq 12); do
	psql -XAtq host=db -c "SELECT $n, pg_sleep(120)" 2>&1 &
	until psql -XAt host=db -c "SELECT query FROM pg_stat_activity WHERE wait_event = 'PgSleep'" | grep -q "SELECT $n,"; do sleep 0.1; done
	kill -INT $!
	wait
done
END
	my $output = $db->ctl(qw(exec db-0 -- bash -c), $script);
	is(scalar(() = $output =~ /canceling statement due to user request/g), 12, 'every statement is canceled through the Service');
	return;
}

sub change_password
{
	my ($db) = @_;
	$db->upgrade(auth => { password => 'new' });
	ok(wait_for('the password', sub { $db->remote_sql('host=db password=new', 'SELECT 1') }), 'auth.password changes the password in the database');
	$db->upgrade(auth => {});
	is(password($db), 'new', 'and is kept without the value');

	# The next case needs the new password in this file.
	wait_for('the pod to have the Secret', sub { $db->remote_sql('host=db', 'SELECT 1') });
	return;
}

sub correct_values
{
	my ($db) = @_;
	my $right = $db->{values}{image};
	my $wrong = { %$right, tag => 'mistyped', pullPolicy => 'Never' };
	my $await_wrong_pods = sub { wait_for('three pods', sub { 3 == grep { $_->{spec}{containers}[0]{image} =~ /mistyped/ } $db->pods }) };
	helm($db->{namespace}, { %{ $db->{values} }, image => $wrong }, qw(install db packaging/helm/quantadb));
	$await_wrong_pods->();
	$db->upgrade;
	$db->settle;
	pass('an upgrade corrects a failed installation');

	$db->sql($db->primary, 'CREATE TABLE written (client int, n int)');
	$db->under_writes(sub {
		$db->upgrade(replicas => 0);
		wait_for('all pods to stop', sub { !$db->pods });
		$db->upgrade(replicas => undef, image => $wrong);
		$await_wrong_pods->();
		$db->upgrade(image => $right);
	});
	return;
}

# As Argo CD does it, with pruning.
sub lower_rendered_voters
{
	my ($db) = @_;
	$db->set(auth => { password => 'rendered', clusterSecret => join '', map { int rand 10 } 1 .. 40 });
	my $apply = sub {
		my $objects = helm($db->{namespace}, $db->{values}, qw(template db packaging/helm/quantadb));
		attempt(kubectl_command($db->{namespace}, qw(apply --filename=- --prune --prune-allowlist=core/v1/Service --selector=app.kubernetes.io/instance=db)),
			$objects) // die $@;
	};
	$db->set(createCluster => $true);
	$apply->();
	$db->settle;
	$db->set(createCluster => undef);
	$db->sql($db->primary, 'CREATE TABLE written (client int, n int)');
	$db->under_writes(sub {
		$db->set(voters => 3);
		$apply->();
		$db->settle;
		$db->set(voters => 1);
		$apply->();
		$db->set(replicas => 3);
	});
	$db->under_writes(sub { $db->set(replicas => 1); $apply->() });
	return;
}

sub await_setting
{
	my ($db, $name, $value) = @_;
	for my $pod ($db->names) { wait_for("$name = $value on $pod", sub { $db->sql($pod, "SHOW $name") eq $value }) }
	return;
}

sub change_settings
{
	my ($db) = @_;
	my $pem = attempt([qw(openssl req -x509 -newkey rsa:2048 -nodes -days 2 -subj /CN=db -keyout /dev/stdout)]) // die $@;
	my ($key, $certificate) = $pem =~ /(-----BEGIN.*?-----END[^\n]*)/gs;
	create($db->{namespace}, 'Secret', 'certificate', stringData => { 'tls.key' => "$key\n", 'tls.crt' => "$certificate\n" });
	$db->set(
		auth => { database => 'shop' },
		podSecurityContext => { map { $_ => 12345 } qw(runAsUser runAsGroup fsGroup) },
		tls => { existingSecret => 'certificate' },
		pgHba => "local all all trust\nhostssl all all all scram-sha-256",
		initdb => { scripts => { 'a.sql' => 'CREATE TABLE seeded AS SELECT 1 AS n' } });
	$db->install;
	is($db->remote_sql('host=db-ro dbname=shop sslmode=require', 'SELECT count(*) FROM seeded'), '1', 'the script has run once, and TLS works');
	eval { $db->remote_sql('host=db sslmode=disable', 'SELECT 1') };
	like($@, qr/no pg_hba.conf entry/, 'pgHba is in effect');

	my $before = pod_ids($db);
	$db->under_writes(sub {
		$db->upgrade(parameters => { work_mem => '7MB' });
		await_setting($db, work_mem => '7MB');
		is_deeply(pod_ids($db), $before, 'work_mem is changed without a restart');
		$db->upgrade(parameters => { max_connections => 150 });
		$db->await_rollout;
		await_setting($db, max_connections => '150');
	});

	# The recipe for larger volumes, without the step that needs a storage driver.
	$before = pod_ids($db);
	$db->under_writes(sub {
		$db->ctl(qw(delete statefulset db --cascade=orphan));
		$db->upgrade(storage => { size => '11Gi' });
		$db->await_rollout;
	});
	is_deeply(pod_ids($db), $before, 'storage.size is changed without a restart');
	return;
}

sub witness
{
	my ($db) = @_;
	$db->install;
	is($db->sql('db-0', q{SELECT role FROM quantadb_nodes WHERE name = 'db-witness-0'}), 'witness', 'the third voter is a witness');
	$db->under_writes(sub {
		await_budget($db);
		ok(defined $db->evict($db->primary), 'the primary can be evicted') or diag $@;
		$db->evict('db-witness-0');
		like($@, qr/disruption budget/, 'the witness cannot be evicted at the same time');
	});
	$db->under_writes(sub {
		my $before = pod_ids($db, 'witness');
		$db->upgrade(podAnnotations => { update => '1' });
		$db->await_rollout;
		is_deeply(pod_ids($db, 'witness'), $before, 'an update leaves the witness running');
		$db->delete_pods('db-witness-0');
	});
	$db->under_writes(sub { $db->delete_volumes('db-witness-0') });
	return;
}

sub routers
{
	my ($db) = @_;
	$db->install;
	is($db->remote_sql('host=db-ro', 'SELECT pg_is_in_recovery()'), 't', 'db-ro leads to a replica');
	$db->under_writes(sub {
		my ($writer) = @_;
		$db->ctl(qw(rollout restart statefulset/db));
		$db->await_rollout;
		$writer->await_progress;
		is_deeply([ $writer->failures ], [], 'a session survives the restart of every pod with data');
	});
	$db->under_writes(sub { $db->delete_pods($db->names('router')) });
	return;
}

sub restore
{
	my ($db) = @_;
	my %keys = (PGBACKREST_REPO1_S3_KEY => 'test', PGBACKREST_REPO1_S3_KEY_SECRET => 'secret-of-the-test');
	my $certificate = on_node('test/kubernetes/store.sh', @keys{ sort keys %keys });
	my $install = sub {
		create($db->{namespace}, 'Secret', 'keys', stringData => \%keys);
		create($db->{namespace}, 'Secret', 'auth', stringData => { password => 'kept elsewhere', 'cluster-secret' => join '', map { int rand 10 } 1 .. 40 });
		create($db->{namespace}, 'ConfigMap', 'ca', data => { 'ca.crt' => "$certificate\n" });
		$db->install;
		wait_for('a backup', sub { $db->sql('db-0', 'SELECT last_success FROM quantadb_backups') });
	};
	$db->set(auth => { existingSecret => 'auth' }, backup => {
		enabled => $true, existingSecret => 'keys', caConfigMap => 'ca',
		repository => { type => 's3', 's3-endpoint' => 'store.default.svc', 's3-bucket' => 'backups', 's3-region' => 'us-east-1', 's3-uri-style' => 'path' } });
	$install->();
	$db->under_writes(sub { $db->delete_pods($db->primary) });

	# Archiving is asynchronous, so only the rows that precede the last archived segment are promised.
	my $writer = Client->start($db);
	$db->remember($writer);
	$db->ctl('exec', $db->primary, qw(-- quantadb-backup pgbackrest check));
	$db->delete_namespace;
	$db->create_namespace;
	$install->();
	$db->under_writes(sub { });
	clone($db);
	return;
}

# Installs a second release from the backups of the first, as of a time before a table was dropped.
sub clone
{
	my ($db) = @_;
	my $primary = $db->primary;
	wait_for('a second to pass after the backup', sub { $db->sql($primary, q{SELECT now() > last_success + '1s' FROM quantadb_backups}) eq 't' });
	$db->sql($primary, 'CREATE TABLE dropped AS SELECT 42 AS n');
	my $time = $db->sql($primary, 'SELECT now()');
	$db->sql($primary, 'DROP TABLE dropped');
	$db->ctl('exec', $primary, qw(-- quantadb-backup pgbackrest check));
	helm($db->{namespace}, { %{ $db->{values} }, restore => { from => 'db', time => $time } }, qw(install copy packaging/helm/quantadb));
	wait_for('a backup of the clone', sub { $db->sql('copy-0', 'SELECT last_success FROM quantadb_backups') });
	wait_for('the Service of the clone', sub { $db->remote_sql('host=copy connect_timeout=5', 'SELECT can_lose FROM quantadb_status()') eq '1' });
	is($db->remote_sql('host=copy', 'TABLE dropped'), '42', "a clone has the data of restore.time, and the original's password");
	is($db->sql($primary, q{SELECT to_regclass('dropped') IS NULL}), 't', 'the original is unchanged');
	like($db->ctl(qw(exec db-0 -- quantadb-backup list)), qr{\A(db/\S+\n( .*\n?)+){2}\z}, "and the clone's backups are not among the original's");
	return;
}

1;
