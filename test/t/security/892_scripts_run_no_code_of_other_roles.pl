# The scripts of the Ansible role and of the image connect as a superuser, and call nothing that another role has
# created.  Copies of them run here, with stand-ins for the programs that would reach the machine's own server.
use strict;
use warnings;
use FindBin;
use IPC::Run;
use QuantaCluster;
use QuantaPlanted qw(run_as plant planted_calls);
use QuantaOldScripts;
use Test::More;

my $c = QuantaCluster->new_cluster(n => 1);
my $packaging = "$FindBin::RealBin/../../../packaging";
my $bin = "$c->{dir}/stand_ins";
my $server = '--host=' . $c->node(1)->{host} . ' --port=' . $c->node(1)->{sql};
my $version = $c->sql(1, q{SELECT extversion FROM pg_extension WHERE extname = 'quantadb'});
my %stand_ins = (
	runuser => 'shift 3; PGUSER=postgres exec "$@"',
	psql => qq{exec $ENV{PG_BINDIR}/psql "\$@" $server},
	curl => <<~"SH");
		case \$* in *https:*) grep -qx 'Authorization: Bearer the token' || exit 22 ;; esac
		echo '{"nodes": [{"name": "n1", "host": "n1", "priority": 1}], "quantadb_version": "$version"}'
		SH
QuantaCluster::append_file("$c->{dir}/role_token", "the token\n");
mkdir $bin or die "could not create $bin: $!";
for my $name (keys %stand_ins)
{
	QuantaCluster::append_file("$bin/$name", "#!/bin/sh\n$stand_ins{$name}\n");
	chmod(0755, "$bin/$name") or die "could not change the mode of $name: $!";
}

# Returns the exit status and the output.
sub run_script
{
	my ($script, $input, @arguments) = @_;
	IPC::Run::run([ 'bash', '-c', $script, 'script', @arguments ], '<', \$input, '>', \my $output, '2>&1');
	return ($? >> 8) . " $output";
}

# As the role's action plugin sends it.
sub of_role
{
	my ($name, %input) = @_;
	my $files = "$packaging/ansible/roles/quantadb/files";
	my $script = QuantaCluster::slurp("$files/$name") =~ s{^[.] "\$\(dirname "\$0"\)/(.+)"$}{
		QuantaCluster::slurp("$files/$1")}gemr;
	$script =~ s{ PATH=/usr/sbin:}{ PATH=$bin:/usr/sbin:} or die "$name does not set PATH";
	$script =~ s{\bbin=/usr/lib/\S+}{bin=$bin};
	$script =~ s{\$home/monitor_token}{$c->{dir}/role_token};
	return join('', "surveyed_data=$c->{dir}\n", map { "input_$_='$input{$_}'\n" } keys %input) . $script;
}

$c->sql(1, $_) for 'CREATE ROLE app LOGIN', 'GRANT CREATE ON SCHEMA public TO app', 'CREATE DATABASE shop OWNER app';
plant($c, 'app', 'postgres', 'format(text, text) text', 'convert_to(name, text) bytea', 'at_least(oid, int) bool');
run_as($c, 'app', 'postgres', 'CREATE OPERATOR >= (function = at_least, leftarg = oid, rightarg = int)');
run_as($c, 'postgres', 'shop', q{CREATE EXTENSION quantadb VERSION '0.4.0'});
run_as($c, 'app', 'shop', "ALTER DATABASE shop SET $_") for 'role = app', 'default_transaction_read_only = on';
$c->sql(1, qq{ALTER DATABASE shop RENAME TO "shop\n"});

# No machine has a server of this major version.
my $said = run_script(of_role('objects.sh', users => '[{"name": "clerk", "password": "x"}]', databases => '[]'), '',
	9, 10, 'accounts');
is(planted_calls($c), '', 'the creation of users calls nothing that was planted');
is($c->sql(1, q{SELECT count(rolpassword) FROM pg_authid WHERE rolname = 'clerk'}), 1, 'and creates them')
  or diag $said;

$said = run_script(of_role('turn.sh'), '', 9, 10, 'update', $version);
is(planted_calls($c), '', 'nor does the update of the extensions');
is($said, "0 changed: updated quantadb\n", 'which the name and the settings of a database do not prevent');

$said = run_script(<<~"SH", '');
	export PATH=$bin:\$PATH PGUSER=postgres
	. $packaging/container/upgrade.sh
	count_own_objects postgres
	SH
is(planted_calls($c), '', 'nor does the inspection of a server before the image replaces it');
like($said, qr/^0 [1-9]/, 'which finds its objects');

done_testing();
