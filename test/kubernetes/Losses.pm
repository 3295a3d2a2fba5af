# Losses.pm
#	The case of Cases.pm that deletes the objects of a managed cluster: first each one, and then all but the volumes.
#	The clients keep the credentials that they got at the start.
package Losses;

use strict;
use warnings;
use JSON::PP ();
use Kube qw(wait_for);
use Managed;
use MIME::Base64 qw(decode_base64);
use Test::More;

my $selector = '--selector=app.kubernetes.io/name=quantadb,app.kubernetes.io/instance=db';

# With these values, the release has every kind of object that needs no Prometheus.
sub all
{
	return { name => 'operator_losses', run => \&run, class => 'Managed', confined => 'defines a kind of resource',
		values => { router => { replicas => 1 }, sleep => { after => '0s' }, networkPolicy => { enabled => JSON::PP::true } } };
}

sub secret { my ($db, $name, $key) = @_; return decode_base64($db->object("secret/$name")->{data}{$key}) }
sub superuser { my ($db) = @_; return 'postgresql://postgres:' . secret($db, 'db', 'password') . '@db/postgres?sslmode=require' }
sub credentials { my ($db) = @_; return [ superuser($db), secret($db, 'db-app', 'uri'), secret($db, 'db-ca', 'ca.crt') ] }

# With a CA, the client verifies the server's certificate.
sub logs_in
{
	my ($db, $uri, $ca) = @_;
	$uri =~ s{sslmode=require}{sslmode=verify-full&sslrootcert=/tmp/client-ca.crt} if $ca;
	return wait_for('a login', sub {
		$db->ctl(qw(exec db-0 -- sh -c), 'printf %s "$1" >/tmp/client-ca.crt && timeout 60 psql -XAtqw "$0" -c "SELECT 1"', $uri, $ca // '') eq '1' });
}

# The resource is still ready for a moment after a deletion, so a new revision must show that the repair is complete.
sub delete_and_await
{
	my ($db, $object) = @_;
	my $revision = $db->status->{completedRevision};
	$db->ctl('delete', $object);
	wait_for("the repair of $object", sub { sleep 2; $db->object($object) && $db->status->{completedRevision} > $revision });
	$db->await_ready;
	$db->settle;
	return;
}

sub delete_each
{
	my ($db) = @_;
	my $first = credentials($db);
	my ($superuser, $uri, $ca) = @$first;
	my $kinds = 'configmaps,secrets,services,serviceaccounts,roles,rolebindings,networkpolicies,poddisruptionbudgets,statefulsets';
	my @objects = split /\n/, $db->ctl('get', $kinds, $selector, '--output=name');
	cmp_ok(scalar @objects, '>=', 20, 'the release has its objects');
	for my $object (@objects)
	{
		my $before = $db->pod_ids('server');
		delete_and_await($db, $object);
		is_deeply(credentials($db), $first, "without $object, the Secrets keep their contents");
		ok(logs_in($db, $uri, $ca) && logs_in($db, $superuser, $ca), 'the clients log in');
		ok(wait_for('the router', sub { $db->ctl(qw(exec db-router-0 -- quantadb-scale db 3)); 1 }), 'the router could wake the cluster');
		is($db->replaced_since($before), '', 'no server has stopped') if $object ne 'statefulset.apps/db';
	}
	return;
}

sub keep_only_volumes
{
	my ($db) = @_;
	my ($uri, $password) = map { secret($db, 'db-app', $_) } qw(uri password);
	$db->ctl(qw(delete quantadb/db --cascade=foreground --timeout=10m));
	wait_for('all pods to stop', sub { !$db->pods });
	$db->ctl('delete', 'secrets,configmaps', $selector);
	$db->propose;
	like($db->await_reason('Refused|Running'), qr/set app.password/, "with only the volumes, the application's password is missed");
	ok(logs_in($db, $uri), 'but the first URI works, with TLS');
	$db->upgrade(app => { database => 'shop', password => $password });
	$db->settle;
	ok(logs_in($db, $uri), 'also once the password is given');
	ok(logs_in($db, superuser($db), secret($db, 'db-ca', 'ca.crt')), "so do the superuser's new password and the new CA");
	$db->check_rows;
	return;
}

sub run
{
	my ($db) = @_;
	$db->install;
	$db->under_writes(sub { delete_each($db) }, interval => 1);
	keep_only_volumes($db);
	return;
}

1;
