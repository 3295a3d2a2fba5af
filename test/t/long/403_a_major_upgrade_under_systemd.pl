# A major upgrade of servers that systemd runs: the old units stay stopped, and the new ones start at boot.
use strict;
use warnings;
use QuantaNet;
use QuantaSession;
use QuantaSystemd;
use QuantaUpgrade qw(old_bindir new_bindir);
use Test::More;

my $new = new_bindir();
my $old = QuantaCluster::server_version();
plan skip_all => 'needs Debian\'s server' if old_bindir() !~ m{./usr/lib/postgresql/15/bin$};
QuantaCluster::run_ok(qw(mount -t tmpfs -o mode=0755 tmpfs /usr/lib/postgresql));
QuantaCluster::run_ok(qw(mount --bind -o X-mount.mkdir), old_bindir() . '/..', "/usr/lib/postgresql/$old");
symlink("$new/..", '/usr/lib/postgresql/18') or die "could not create a link: $!";

my $c = QuantaSystemd->new(n => 3);
my $dir = $c->{dir};
$c->start($_) for $c->all;
$c->init(1);
$c->join_fresh($_, 1) for 2, 3;
$c->wait_complete;
$c->await_routers;
my $session = QuantaSession->new($c, 1);
$session->sql('CREATE TABLE t AS SELECT 1 AS x');

# In place of "sudo systemctl": a service for each node runs the request and returns the status.
QuantaCluster::append_file("$dir/systemctl", <<"SH");
#!/bin/sh
echo "\$1 \$2" >$dir/request.\${2##*-}
exit \$(cat $dir/status.\${2##*-})
SH
QuantaCluster::append_file("$dir/start-18", <<"SH");
#!/bin/sh -e
cd /etc/postgresql
if [ -d "$old/\$1" ]; then
	mkdir -p 18
	sed -i "s|/$old/|/18/|g; s|$old-\$1|18-\$1|" "$old/\$1/postgresql.conf"
	mv -T "$old/\$1" "18/\$1"
fi
$dir/systemctl start "postgresql\@18-\$1"
SH
QuantaCluster::append_file("$dir/serve", "while read verb unit <$dir/request.\$1; do systemctl \$verb \$unit; echo \$? >$dir/status.\$1; done\n");
chmod 0755, "$dir/systemctl", "$dir/start-18";
$c->run("runuser -u postgres -- mkfifo $dir/request.n$_ $dir/status.n$_; sh $dir/serve n$_ &") for $c->all;

my @commands = map {
	"(runuser -u postgres -- /usr/lib/postgresql/$old/bin/quantadb upgrade --to 18 --max-pause 900 -h 127.0.0.1 -p " . $c->node($_)->{sql}
	  . " --stop-command '$dir/systemctl stop " . $c->unit($_) . "' --start-command '$dir/start-18 n$_' >$dir/upgrade.n$_ 2>&1) &"
} $c->all;
$c->run("cd $dir; @commands wait");
like(QuantaCluster::slurp("$dir/upgrade.n$_"), qr/This node runs PostgreSQL 18/, "n$_ is upgraded") for $c->all;
$c->wait_complete;
is($session->sql(q{SELECT current_setting('server_version_num')::int / 10000, x FROM t}), '18|1', 'a session continues with the new version');
is($c->property($_, 'ActiveState'), 'inactive', "the old unit of n$_ stays stopped") for $c->all;
$c->{version} = 18;
is($c->property($_, 'SubState'), 'running', "systemd runs the new server of n$_") for $c->all;

$c->power_off;
$c->boot;
$c->wait_complete(120);
is($c->sql($_, "SELECT current_setting('server_version_num')::int / 10000"), 18, "n$_ boots with the new version") for $c->all;
done_testing();
