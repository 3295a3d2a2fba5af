# Recovery looks for timelines in the order of their numbers.  If a promotion never completed, the
# archive needs a history file with that number, also if the archive command ignores %f.
use strict;
use warnings;
use QuantaBackup;
use QuantaCluster;
use Test::More;

plan skip_all => 'pgBackRest is not installed' unless -x '/usr/bin/pgbackrest';
QuantaBackup::skip_unless_supported();

my $c = QuantaCluster->new(n => 4, conf_of => sub { $_[0] == 2 ? "quantadb.priority = 200\n" : '' },
	env => sub { $_[1]{name} eq 'n2' ? $_[0]->killer_env('unlink', 'standby.signal') : () });
my $backups = QuantaBackup->new($c);
$c->create_first(1);
$c->init(1);
$c->join_copy($_, 1) for 2, 3;
$c->wait_for(sub { $c->sql(1, 'SELECT can_lose FROM quantadb_status()') eq '1' }, 60, 'three voters stream');
$c->sql(1, 'CREATE TABLE t AS SELECT 1 AS x');
$backups->take(1);

my $postmaster = $c->postmaster(2);
$c->signal_children('STOP', 3, 'walreceiver');
$c->sql(1, 'UPDATE t SET x = 2');
$c->arm_killer;
$c->kill_all(1);
$c->signal_children($_, 3, 'walreceiver') for qw(TERM CONT);
$c->await_killer(2, $postmaster);
$c->start(1);
my $p = $c->await_primary;
is($c->sql($p, 'SELECT timeline FROM quantadb_status()'), 3, 'timeline 2 was skipped');
$c->sql($p, 'UPDATE t SET x = 3');
$backups->archive($p);

like($backups->run([ 'restore', $c->node(4)->{data} ], QUANTADB_RESTORE_FROM => $backups->source($p)), qr/^0 /, 'the backup is restored');
$c->write_settings(4);
$c->start(4);
is($c->sql(4, 'TABLE t'), 3, 'with the last commit');

done_testing();
