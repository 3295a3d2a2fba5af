# With quantadb.watch_files, changed configuration files and certificates take effect without a call.
# n1 and n2 are data nodes, n3 is a witness, and n4 is not a member.
use strict;
use warnings;
use IPC::Run;
use QuantaWitness;
use Test::More;

my $dir;
my $alone = 4;
my $c = QuantaWitness->new(n => 4, witnesses => 2,
	env => sub { return 'LD_PRELOAD=' . $_[0]->preload_library('held_open') },
	conf_of => sub { return <<~"END" });
		quantadb.watch_files = on
		include_if_exists = '$dir/n$_[0]/extra.conf'
		ssl = on
		ssl_cert_file = '$dir/n$_[0]/server.crt'
		ssl_key_file = '$dir/n$_[0]/tls.key'
		quantadb.tls_cert_file = '$dir/n$_[0]/member.crt'
		quantadb.tls_key_file = '$dir/n$_[0]/tls.key'
		quantadb.tls_ca_file = '$dir/n$_[0]/ca.crt'
		END
$dir = "$c->{dir}/volumes";

sub slurp { return QuantaCluster::slurp($_[0]) }
sub data { my ($i, $name) = @_; return $c->node($i)->{data} . "/$name" }
sub count_in_log { my ($i, $pattern) = @_; return scalar(() = slurp($c->node($i)->{log}) =~ /$pattern/g) }
sub reloads { return count_in_log($_[0], qr/reloading (?:the configuration|them once)$/m) }

sub give_to_server
{
	my ($path) = @_;
	QuantaCluster::run_ok('chown', '-R', 'postgres:', $path) if $> == 0;
	return;
}

sub make_directory
{
	my ($path) = @_;
	mkdir $path or die "$path: $!";
	return give_to_server($path);
}

sub put
{
	my ($path, $text) = @_;
	QuantaCluster::append_file("$path.new", $text);
	give_to_server("$path.new");
	rename "$path.new", $path or die "$path: $!";
	return;
}

# Updates the volume of node $i as Kubernetes does: each file is a link into ..data, which is a link
# that is replaced.
my (%volume, $version);

sub publish
{
	my ($i, %changed) = @_;
	my $files = $volume{$i} = { %{ $volume{$i} || {} }, %changed };
	my $target = '..' . ++$version;
	make_directory("$dir/n$i/$target");
	QuantaCluster::append_file("$dir/n$i/$target/$_", $files->{$_}) for keys %$files;
	give_to_server("$dir/n$i/$target");
	symlink $target, "$dir/n$i/..data_tmp" or die "symlink: $!";
	rename "$dir/n$i/..data_tmp", "$dir/n$i/..data" or die "rename: $!";
	-l "$dir/n$i/$_" or symlink "..data/$_", "$dir/n$i/$_" or die "symlink: $!" for keys %$files;
	return;
}

sub make_certificate
{
	my ($subject, @options) = @_;
	return QuantaCluster::run_ok(qw(openssl req -x509 -days 2 -subj), $subject, @options);
}

sub make_key { return QuantaCluster::run_ok(qw(openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256)) }

sub issue
{
	my ($i, $label) = @_;
	return make_certificate("/O=$label/CN=n$i", '-key', "$dir/n$i.key", '-CA', "$dir/ca.crt", '-CAkey', "$dir/ca.key",
		'-addext', 'subjectAltName=IP:127.0.0.1', '-addext', 'basicConstraints=CA:FALSE');
}

# The label of the certificate that a port presents.
sub presented
{
	my ($i, $port) = @_;
	my $out = '';
	IPC::Run::run([ qw(openssl s_client -connect), '127.0.0.1:' . $c->node($i)->{$port},
		$port =~ /sql|router/ ? qw(-starttls postgres) : () ], '<', \undef, '>&', \$out, IPC::Run::timeout(60));
	return $out =~ /^subject=O ?= ?(\w+)/m ? $1 : '';
}

sub await_hold
{
	my ($i) = @_;
	return $c->wait_for(sub { -e data($i, 'held') }, 30, "n$i hangs at the start of a scan");
}

sub hold
{
	my ($i) = @_;
	QuantaCluster::append_file(data($i, 'hold'), '');
	return await_hold($i);
}

# Lets a held node complete that many scans.
sub scan
{
	my ($i, $count) = @_;
	for (1 .. $count)
	{
		unlink data($i, 'held') or die "unlink: $!";
		await_hold($i);
	}
	return;
}

sub release { my ($i) = @_; return unlink data($i, 'hold'), data($i, 'held') }
sub work_mem_becomes { my ($i, $want, $name) = @_; return $c->sql_becomes($i, 'SHOW work_mem', $want, $name) }

make_directory($dir);
put("$dir/ca.key", make_key());
put("$dir/ca.crt", make_certificate('/CN=test CA', '-key', "$dir/ca.key"));
for my $i ($c->all)
{
	make_directory("$dir/n$i");
	put("$dir/n$i.key", make_key());
	publish($i, 'ca.crt' => slurp("$dir/ca.crt"), 'tls.key' => slurp("$dir/n$i.key"), map { ("$_.crt" => issue($i, 'first')) } qw(server member));
}

# ---- which files are watched ----

$c->create_first($alone);
$c->sql($alone, 'CREATE ROLE alice LOGIN');
$c->wait_for(sub { reloads($alone) }, 30, 'watching begins');

publish($alone, 'extra.conf' => "work_mem = 11MB\n");
work_mem_becomes($alone, '11MB', 'a file of include_if_exists appears');
make_directory("$dir/conf.d");
publish($alone, 'extra.conf' => "work_mem = 12MB\ninclude_dir '../conf.d'\n");
work_mem_becomes($alone, '12MB', 'the link to its directory is swapped');
put("$dir/conf.d/a.conf", "work_mem = 13MB\n");
work_mem_becomes($alone, '13MB', 'a file is added to an empty include_dir');
unlink "$dir/conf.d/a.conf" or die "unlink: $!";
work_mem_becomes($alone, '12MB', 'and removed');
ok(count_in_log($alone, qr{file "\Q$dir\E/conf.d/a.conf" has changed}) == 2, 'the log names the file');

sub login { return (QuantaCluster::psql($c->conninfo($alone) . ' user=alice', 'SELECT 1'))[2] }
put(data($alone, 'banned'), "alice\n");
put(data($alone, 'pg_hba.conf'), "host all \@banned all reject\nlocal all all peer map=people\nhost all all all trust\n");
$c->becomes(\&login, qr/pg_hba.conf rejects connection/, 'pg_hba.conf changes');
put(data($alone, 'banned'), "bob\n");
$c->becomes(\&login, '', 'a list of users that it refers to changes');

sub local_login { return (QuantaCluster::psql($c->conninfo($alone) . " user=alice host=$c->{dir}", 'SELECT 1'))[2] }
like(local_login(), qr/Peer authentication failed/, 'a user without a mapping is rejected');
QuantaCluster::append_file(data($alone, 'pg_ident.conf'), 'people ' . getpwuid($>) . " alice\n");
$c->becomes(\&local_login, '', 'until pg_ident.conf changes');

# ---- when they are reloaded ----

hold($alone);
my $reloads = reloads($alone);
for my $part ('work_mem = 1', '4', "MB\n")
{
	QuantaCluster::append_file(data($alone, 'postgresql.conf'), $part);
	scan($alone, 1);
}
is(reloads($alone), $reloads, 'a file is not loaded while it grows');
scan($alone, 1);
is(reloads($alone), ++$reloads, 'but when two scans have found the same contents');
work_mem_becomes($alone, '14MB', 'and its setting takes effect');

publish($alone);
put("$dir/conf.d/$_", "work_mem = 1MB\n") for qw(.hidden.conf a.conf~);
scan($alone, 2);
is(reloads($alone), $reloads, 'neither files rewritten with the same contents nor files that PostgreSQL skips cause a reload');

put("$dir/conf.d/broken.conf", "not valid at all\ninclude 'broken.conf'\n");
scan($alone, 4);
is(reloads($alone), ++$reloads, 'a broken file that also includes itself causes one reload');
$c->becomes(sub { count_in_log($alone, qr/postmaster LOG: .*contains errors; no changes were applied/) }, 1, 'which reports it once');
release($alone);
put("$dir/conf.d/broken.conf", "maintenance_work_mem = 15MB\n");
$c->sql_becomes($alone, 'SHOW maintenance_work_mem', '15MB', 'the corrected file is loaded');

hold($alone);
publish($alone, 'server.crt' => issue($alone, 'second'));
chmod 0644, "$dir/n$alone/tls.key" or die "chmod: $!";
release($alone);
$c->becomes(sub { count_in_log($alone, qr/has group or world access/) > 0 }, 1, 'a key that others can read is rejected');
chmod 0600, "$dir/n$alone/tls.key" or die "chmod: $!";
$c->becomes(sub { presented($alone, 'sql') }, 'second', 'and accepted when only its mode has changed');

$c->sql($alone, 'ALTER SYSTEM SET quantadb.watch_files = off');
$c->sql_becomes($alone, 'SHOW quantadb.watch_files', 'off', 'ALTER SYSTEM takes effect, and turns watching off');
QuantaCluster::append_file(data($alone, 'postgresql.conf'), "work_mem = 16MB\n");

# ---- in a cluster ----

$c->{n} = 3;
$c->create_first(1);
$c->init(1);
$c->join_member($_) for 2, 3;
$c->wait_complete;
$c->await_routers(1, 2);
my $epoch = $c->sql(1, 'SELECT epoch FROM quantadb_status()');

hold(1);
publish($_, 'extra.conf' => "work_mem = 21MB\n", 'server.crt' => issue($_, 'second')) for $c->all;
work_mem_becomes(2, '21MB', 'a standby reloads');
$c->becomes(sub { presented(@$_) }, 'second', "n$_->[0] presents the new server certificate on its $_->[1] port")
  for [ 2, 'sql' ], [ 2, 'router' ], [ 3, 'sql' ];
publish($_, 'member.crt' => issue($_, 'third')) for $c->all;
for my $i (2, 3)
{
	$c->becomes(sub { presented($i, $_) }, 'third', "n$i presents the new member certificate on its $_ port") for qw(raft replication http);
}
my $loaded = count_in_log(3, qr/\(witness\).*reloaded the certificate files/);
publish(3, 'ca.crt' => slurp("$dir/ca.crt") . make_certificate('/CN=next CA', '-key', "$dir/n3.key"));
$c->becomes(sub { count_in_log(3, qr/\(witness\).*reloaded the certificate files/) > $loaded }, 1, 'a witness loads a new CA certificate');

# Five seconds are longer than the lease, which a blocked coordinator could not have renewed.
$c->becomes(sub { count_in_log(1, qr/reading the configuration files has taken more than 5 seconds/) }, 1, 'the primary reports the hung file system');
ok($c->write_ok(1), 'and still accepts writes');
is($c->sql(1, 'SELECT epoch FROM quantadb_status()'), $epoch, 'without a failover');
release(1);
work_mem_becomes(1, '21MB', 'it reloads when the file system responds');
$c->becomes(sub { presented(1, 'router') }, 'second', 'and so does its router');

is($c->sql($alone, 'SHOW work_mem'), '14MB', 'meanwhile, the server with watching turned off has not reloaded');
$c->sql($alone, 'ALTER SYSTEM RESET quantadb.watch_files');
$c->sql($alone, 'SELECT pg_reload_conf()');
$c->becomes(sub { count_in_log($alone, qr/started watching/) }, 2, 'a reload turns watching on again');
hold($alone);
ok($c->stop($alone), 'a server shuts down while a scan hangs');
done_testing();
