# A router member stops and starts systemd units, and a masked unit stays stopped.
use strict;
use warnings;
use QuantaNet;
use QuantaSession qw(query);
use QuantaSystemd;
use Test::More;

my $c = QuantaSystemd->new(n => 4);
$c->start($_) for $c->all;
$c->{n} = 3;
$c->init(1);
$c->join_fresh($_, 1) for 2, 3;
$c->wait_complete;
$c->sql(4, 'CREATE EXTENSION quantadb');
my ($code, undef, $err) = $c->ask_join(4, 1, keep => 1, token => $c->sql(1, q{SELECT quantadb_join_token('router')}));
die $err if $code != 0;
$c->await_routers(4);
my $session = QuantaSession->new($c, 4);
$session->sql($_) for 'CREATE TABLE t (x int)', 'PREPARE add AS INSERT INTO t VALUES (1)';

# In place of sudo, root runs what user postgres writes into a pipe.
my $units = join ' ', map { $c->unit($_) } $c->all;
$c->run("cd $c->{dir} && runuser -u postgres -- mkfifo ask answer");
QuantaCluster::append_file("$c->{dir}/units/ask.service", <<~"END");
	[Unit]
	DefaultDependencies=no
	[Service]
	ExecStart=/bin/sh -c 'while read verb <$c->{dir}/ask; do systemctl \$\$verb $units; echo \$\$? >$c->{dir}/answer; done'
	END
$c->run('systemctl daemon-reload && systemctl start ask');
$c->configure(4, 'sleep', join '', "quantadb.sleep_after = '2s'\nquantadb.router_timeout = '5min'\n",
	map { "quantadb.$_->[0]_command = 'echo $_->[1] >$c->{dir}/ask; exit \$(cat $c->{dir}/answer)'\n" } [qw(sleep stop)], [qw(wake start)]);
$c->sql(4, 'SELECT pg_reload_conf()');

sub await_sleep { return $c->wait_for(sub { $c->status(4)->{sleep}{state} eq 'asleep' }, 60, 'the cluster sleeps') }
sub states { return join ' ', map { $c->property($_, 'SubState') . '/' . $c->property($_, 'Result') } $c->all }

for my $round (1, 2)
{
	await_sleep();
	is(states(), join(' ', ('dead/success') x 3), "round $round: the units are stopped, and none has failed");
	is($session->ask('EXECUTE add'), 'C:INSERT 0 1 Z:I', 'a request starts them');
}

await_sleep();
$c->run("systemctl mask --runtime $units");
$session->put(query('SELECT count(*) FROM t'));
$c->wait_for(sub { $c->status(4)->{sleep}{wake_failures} > 0 }, 60, 'the wake fails');
is(scalar(grep { $c->postmaster($_) } $c->all), 0, 'masked units are not started');
$c->run("systemctl unmask --runtime $units");
like($session->answer, qr/D:2 /, 'until they are unmasked');
done_testing();
