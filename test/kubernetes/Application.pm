# Application.pm
#	The cases of Cases.pm about what an application gets from the chart.  All but "older" share one release.
package Application;

use strict;
use warnings;
use Encode qw(encode);
use File::Path qw(make_path);
use JSON::PP ();
use Kube qw(attempt create helm kubectl_command wait_for);
use MIME::Base64 qw(decode_base64);
use Test::More;

my $true = JSON::PP::true;

# All passwords begin with this word, so that one search finds any of them.
my $mark = 'hush';

sub release
{
	return {
		app => { database => 'shop', owner => 'keeper', password => "$mark a+b/c?d#e\@f:g%41&h='\"\\\$ \x{e9}\x{2168}" },
		auth => { password => "$mark first" },
		initdb => { scripts => { 'a.sql' => 'CREATE TABLE seeded (); ALTER TABLE seeded OWNER TO keeper' } },
		parameters => { log_statement => 'ddl' },
		walStorage => { enabled => $true, size => '1Gi' },
		extraVolumes => [ { name => 'shared', emptyDir => {} }, { name => 'ca', configMap => { name => 'db-ca' } } ],
		extraVolumeMounts => [ { name => 'shared', mountPath => '/shared' } ],
		initContainers => [ { name => 'first', image => Release::image(), imagePullPolicy => 'IfNotPresent',
			command => [qw(touch /shared/initialized)], volumeMounts => [ { name => 'shared', mountPath => '/shared' } ] } ],
		sidecars => [ { name => 'client', image => Release::image(), imagePullPolicy => 'IfNotPresent', command => [qw(catatonit -P)],
			volumeMounts => [ { name => 'shared', mountPath => '/shared' }, { name => 'ca', mountPath => '/ca' } ] } ] };
}

sub secret { my ($db, $name, $key) = @_; return decode_base64($db->object("secret/$name")->{data}{$key}) }
sub pod_ids { my ($db) = @_; return [ map { $_->{metadata}{uid} } $db->pods ] }

# Returns the result or the error of a statement that the sidecar of db-0 sends.
sub ask
{
	my ($db, $connection, $statement) = @_;
	return attempt(kubectl_command($db->{namespace}, qw(exec db-0 -c client -- timeout 60 psql -XAtqw), $connection, '-c', $statement)) // $@;
}

sub await_login
{
	my ($db, $connection) = @_;
	wait_for("a login with $connection", sub { my $answer = ask($db, $connection, 'SELECT 1'); $answer eq '1' or die "$answer\n" });
	return;
}

# The kubelet looks at a pod's Secrets once a minute, or when the pod changes.
sub refresh
{
	my ($db, @pods) = @_;
	$db->ctl(qw(annotate --overwrite pod), @pods ? @pods : $db->names, 'refreshed=' . rand);
	return;
}

sub app
{
	my ($db) = @_;
	is(secret($db, 'db-app', 'password'), encode('UTF-8', $db->{values}{app}{password}), 'the Secret has the password');
	is(ask($db, secret($db, 'db-app', 'uri'), 'CREATE TABLE orders AS SELECT 1; SELECT current_database(), current_user, current_setting(\'is_superuser\')'),
		'shop|keeper|off', 'the URI leads to the database, whose owner can create tables');
	is(ask($db, secret($db, 'db-app', 'uri-ro'), 'SELECT pg_is_in_recovery()'), 't', 'the other URI leads to a replica');
	is($db->sql('db-0', q{SELECT tableowner FROM pg_tables WHERE tablename = 'seeded'}), 'keeper', 'an initialization script can use the role');
	is($db->ctl(qw(exec db-0 -c), $_, qw(-- ls /shared)), 'initialized', "container $_ has the extra volume") for qw(postgres client);
	return;
}

sub passwords
{
	my ($db) = @_;
	my ($before, $old) = (pod_ids($db), secret($db, 'db-app', 'uri'));
	my $verifiers = sub { $db->sql($db->primary, 'SELECT rolpassword FROM pg_authid WHERE rolcanlogin ORDER BY oid') };
	$db->upgrade(app => { %{ $db->{values}{app} }, password => "$mark second" });
	refresh($db);
	await_login($db, secret($db, 'db-app', 'uri'));
	like(ask($db, $old, 'SELECT 1'), qr/password authentication failed/, "a new app.password replaces the owner's password");
	is_deeply(pod_ids($db), $before, 'without a restart');

	my $primary = $db->primary;
	my $logs = $db->ctl('logs', $primary);
	$db->set(auth => {});
	$db->ctl(qw(patch secret db --patch), qq({"stringData": {"password": "$mark third"}}));
	$db->delete_pods($primary, qw(--force --grace-period=0));
	$db->settle;
	refresh($db);
	await_login($db, "host=db user=postgres password='$mark third'");
	like(ask($db, "host=db user=postgres password='$mark first'", 'SELECT 1'), qr/password authentication failed/,
		"the superuser's password follows a Secret that is changed just before the primary fails");

	my $stored = $verifiers->();
	$db->under_writes(sub { $logs .= $db->ctl('logs', $_) for $db->names; $db->delete_pods($db->names) });
	is($verifiers->(), $stored, 'a restart sets no password again');
	$logs .= $db->ctl('logs', $_) for $db->names;
	like($logs, qr/set the password of role "keeper".*set the password of role "postgres"/s, 'the logs report the changes');
	unlike($logs . $db->ctl(qw(get pods --output=yaml)), qr/$mark|SCRAM-SHA-256\$/, 'but neither they nor the pods have a password');
	return;
}

# Waits until the router of each pod presents the certificate that the Secret has.
sub await_certificate
{
	my ($db) = @_;
	my $wanted = secret($db, 'db-tls', 'tls.crt') =~ s/\s+\z//r;
	refresh($db);
	for my $pod ($db->names)
	{
		wait_for("$pod to present the certificate", sub {
			index($db->ctl('exec', $pod, qw(-- openssl s_client -starttls postgres -connect localhost:9432)), $wanted) >= 0 });
	}
	return $wanted;
}

sub tls
{
	my ($db) = @_;
	my $verified = secret($db, 'db-app', 'uri') =~ s/sslmode=require\z/sslmode=verify-full&sslrootcert=\/ca\/ca.crt&channel_binding=require/r;
	like($verified, qr/verify-full/, 'the URI requires TLS');
	is(ask($db, $verified, 'SELECT 1'), '1', "a client can verify the certificate with the chart's CA");
	like(ask($db, "$verified&host=db-1", 'SELECT 1'), qr/does not match host name/, 'but not under another name');
	my ($before, $first, $ca) = (pod_ids($db), secret($db, 'db-tls', 'tls.crt'), secret($db, 'db-ca', 'ca.crt'));
	$db->upgrade;
	is(secret($db, 'db-tls', 'tls.crt'), $first, 'an upgrade keeps the certificate');
	eval { $db->upgrade(parameters => { ssl => 'on' }) };
	like($@, qr/parameter ssl would remove the generated certificate/, 'and refuses a parameter that would remove it');
	$db->under_writes(sub {
		my ($writer) = @_;
		$db->upgrade(tls => { extraNames => ['db-1'] });
		my $second = await_certificate($db);
		is(ask($db, "$verified&host=db-1&port=9432", 'SELECT 1'), '1', 'a new name gives a new certificate');

		# A missing time compares like one in the past.
		$db->ctl(qw(annotate secret db-tls quantadb/renew-after-));
		$db->upgrade;
		isnt(await_certificate($db), $second, 'an upgrade renews a certificate that is due');
		is_deeply([ $writer->failures, secret($db, 'db-ca', 'ca.crt'), ask($db, $verified, 'SELECT 1') ], [ $ca, 1 ], 'and clients need no change');
	}, interval => 0.2);
	is_deeply(pod_ids($db), $before, 'no pod was restarted');
	return;
}

sub wal_volume
{
	my ($db) = @_;
	my ($standby) = $db->standbys;
	$db->under_writes(sub { $db->ctl(qw(delete pvc --wait=false), "wal-$standby"); $db->delete_volumes($standby) }, interval => 0.2);
	is($db->ctl('exec', $_, qw(-- sh -c), 'findmnt --noheadings --output TARGET --target "$(ls -d "$PGDATA"/pg_wal/0* | head -n 1)"'),
		'/var/lib/postgresql/wal', "$_ has its WAL on the second volume") for $db->names;
	eval { $db->upgrade(walStorage => { enabled => JSON::PP::false }) };
	like($@, qr/walStorage.enabled cannot be changed/, 'the chart refuses to take that volume away');
	return;
}

# The recipe of the manual, applied to a running cluster.
sub pgvector
{
	my ($db) = @_;
	attempt(['test/kubernetes/extensions.sh']) // die $@;
	$db->under_writes(sub { $db->upgrade(image => { %{ $db->{values}{image} }, tag => 'pgvector' }); $db->await_rollout }, interval => 0.2);
	my $uri = secret($db, 'db-app', 'uri');
	my $nearest = q{SET enable_seqscan = off; SELECT n FROM items ORDER BY v <-> '[41.8, 0, 1]' LIMIT 1};
	$db->remote_sql('host=db dbname=shop', 'CREATE EXTENSION vector');
	is(ask($db, $uri, "CREATE TABLE items AS SELECT n, ARRAY[n, 0, 1]::vector(3) AS v FROM generate_series(1, 100) n;
		CREATE INDEX ON items USING hnsw (v vector_l2_ops); $nearest"), '42', 'the owner can build and search a vector index');
	my ($standby) = $db->standbys;
	$db->sql($standby, 'SELECT quantadb_promote()');
	$db->settle;
	is(ask($db, $uri, "INSERT INTO items VALUES (0, '[41.8, 0, 1]'); $nearest"), '0', 'and so on the next primary');
	return;
}

# A release of the previous chart, whose password was changed in the database alone.
sub older
{
	my ($db) = @_;
	my $old = 'build/kubernetes/chart-0.3.0';
	make_path($old);
	my $archive = attempt([qw(git archive 9f8592a:packaging/helm/quantadb)]) // plan skip_all => 'needs a git clone with the full history';
	attempt([ qw(tar -x -C), $old ], $archive) // die $@;
	helm($db->{namespace}, $db->{values}, qw(install db), $old);
	$db->settle;
	$db->sql('db-0', q{ALTER ROLE postgres PASSWORD 'by hand'});
	my $state = sub { $db->remote_sql(q{host=db-0 password='by hand'}, 'SHOW ssl') };
	helm($db->{namespace}, undef, qw(upgrade db --reuse-values packaging/helm/quantadb));
	$db->upgrade;
	$db->await_rollout;
	$db->settle;
	is($state->(), 'off', 'an upgraded release keeps its password, and gets no TLS');
	eval { $db->upgrade(auth => { password => 'new' }) };
	like($@, qr/would not change the password in the database/, 'and refuses a password that would not work');
	$db->ctl(qw(delete secret db db.copy));
	eval { $db->upgrade };
	like($@, qr/a generated password would not be that of the database/, 'nor does it generate one if the Secret and its copy are lost');
	$db->upgrade(auth => { password => 'remembered' });
	$db->set(auth => {});
	$db->uninstall;
	helm($db->{namespace}, $db->{values}, qw(install db packaging/helm/quantadb));
	$db->settle;
	is($state->(), 'off', 'a new release on its volumes does the same');

	eval { $db->upgrade(app => { database => 'shop' }) };
	like($@, qr/a generated password would replace that of role shop/, 'no password is generated for a role that may exist');
	create($db->{namespace}, 'Secret', 'mine', stringData => { password => "$mark\n" });
	$db->upgrade(tls => { enabled => $true }, auth => { followSecret => $true }, app => { database => 'shop', existingSecret => 'mine' });
	$db->await_rollout;
	my $uri = secret($db, 'db-app', 'uri');
	is(wait_for('the owner', sub { $db->remote_sql("$uri&password=$mark", 'SELECT current_user') }), 'shop', 'a database can be added later');
	is(wait_for('the superuser', sub { $db->remote_sql('host=db sslmode=require', 'SHOW ssl') }), 'on', 'and so can the new defaults');
	return;
}

1;
