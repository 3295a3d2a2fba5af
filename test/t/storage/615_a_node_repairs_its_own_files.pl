# A single voter has nobody to ask.  It restores its Raft files, promise, identity and keys from memory while it
# runs, and from second copies when it starts.  If the copies are lost too, the remedy in the message works.
use strict;
use warnings;
use File::Path qw(remove_tree);
use QuantaCluster;
use QuantaFiles;
use Test::More;

my $c = QuantaCluster->new_cluster(n => 1);
my $own = $c->node(1)->{data} . '/quantadb';
my @keys = qw(keys/ca.crt pgsql_tmp_keys/ca.key pgsql_tmp_keys/node.pem);
my @raft = map { "pgsql_tmp_raft/raft.$_" } qw(log meta);
my @files = (@keys, qw(identity promise), @raft);

sub epoch { return $c->sql(1, 'SELECT epoch FROM quantadb_status()') }
sub keys_now { return join '', map { contents("$own/$_") } @keys }

$c->sql(1, 'CREATE TABLE t AS SELECT 1 AS x');
$c->wait_for(sub { -e "$own/pgsql_tmp_keys/node.pem.copy" }, 30, 'the keys have copies');
my $keys = keys_now();
my %first = map { $_ => contents("$own/$_") } @files;

$c->freeze(1);
flip_bit("$own/$_") for @files;
$c->thaw(1);
for my $name (@files)
{
	# The log grows, and the identity ends with the inode of its file.
	my $start = $name eq 'identity' ? $first{$name} =~ s/^file=.*//msr : $first{$name};
	$c->becomes(sub { index(contents("$own/$name"), $start) }, 0, "a running node restores $name");
}

my $control = $c->node(1)->{data} . '/global/pg_control';
my $older = contents($control);
for my $case (
	['damaged' => sub { flip_bit($control, 20) }],
	['missing' => sub { unlink $control or die "$control: $!" }],
	['outdated' => sub { overwrite($control, $older) }])
{
	$c->sql(1, 'CHECKPOINT');
	my $at = length $c->log_of(1);
	$case->[1]->();
	$c->becomes(sub { substr($c->log_of(1), $at) }, qr{repaired.*global/pg_control}, "it rewrites a $case->[0] pg_control");
}
$c->kill_all(1);
$c->start(1);
is($c->sql($c->await_primary, 'SELECT x FROM t'), 1, 'from which the server recovers');

for my $case (
	['a wrong bit' => sub { flip_bit("$own/$_", m{keys/} ? 100 : undef) for @files }],
	['no files' => sub { unlink "$own/$_" or die "$_: $!" for @files }],
	['older files' => sub { overwrite("$own/$_", $first{$_}) for 'promise', @raft }])
{
	my ($name, $damage) = @$case;
	my $epoch = epoch();
	$c->stop(1);
	$damage->();
	my $at = length $c->log_of(1);
	$c->start(1);
	$c->await_primary;
	cmp_ok(epoch(), '>', $epoch, "$name: the node is the primary of a new epoch");
	ok(keys_now() eq $keys, 'with the same keys');
	like(substr($c->log_of(1), $at), qr{repaired.*quantadb/promise}, 'and reports the repair of its promise');
}

$c->sql(1, q{SELECT quantadb_alter_system('work_mem', '5MB')});
$c->stop(1);
overwrite("$own/config.installed", contents("$own/config.installed") =~ s/^\@\t1/\@\t9/r);
$c->start(1);
$c->await_primary;
$c->sql(1, q{SELECT quantadb_alter_system('work_mem', '6MB')});
is($c->sql(1, 'SHOW work_mem'), '6MB', 'a wrong bit in the installed version does not hide later changes');

$c->stop(1);
remove_tree("$own/pgsql_tmp_raft");
$c->start(1);
$c->wait_for(sub { $c->log_of(1) =~ /abstains from Raft elections/ }, 30, 'without any Raft file, the node waits');
like(($c->sql_try(1, q{SELECT quantadb_recover('new')}))[2], qr/empty its directory "quantadb".*pg_promote\(\) and quantadb_init/,
	'quantadb_recover() names the remedy');
$c->stop(1);
remove_tree($own, { keep_root => 1 });
$c->start(1);
$c->sql(1, 'SELECT pg_promote()');
$c->sql(1, q{SELECT quantadb_init('new')});
$c->await_primary;
is($c->sql(1, 'SELECT x FROM t'), 1, 'which keeps the data');

# ---- I16 ----
$c->wait_for(sub { -e "$own/pgsql_tmp_keys/node.pem.copy" }, 30, 'the new keys have copies');
$c->stop(1);
QuantaCluster::run_ok('cp', '-a', $own, "$own.restored");
remove_tree($own);
rename("$own.restored", $own) or die "rename: $!";
flip_bit("$own/identity");
$c->start(1);
is($c->state_now(1), 'inert', 'the second copy of the identity does not make a restored directory a member');
is_deeply([ grep { contents($_) =~ /PRIVATE KEY/ } glob("$own.stranger.1/*keys/*") ], [], 'and no private key stays');

done_testing();
