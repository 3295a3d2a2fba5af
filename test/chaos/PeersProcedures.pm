# PeersProcedures.pm
#	The procedures of docs/scale/multimaster-operations.md for a run of PeersCommands.pm, with writes after each step.
#
# Each is given the run and a region.  A region is lost only when its commits have reached its peers,
# so the ledger expects every one of them to survive.
package PeersProcedures;

use strict;
use warnings;
use File::Path qw(remove_tree);
use List::Util qw(shuffle);
use PeersCommands;
use PeersLedger;
use QuantaCluster;
use QuantaPeers;

sub purge
{
	my ($run) = @_;
	$run->write_apart;
	$run->settle;
	for my $region (shuffle($run->{p}->regions))
	{
		$run->sql($region, 'SELECT quantadb_purge_deleted()');
		$run->write_all;
	}
	return;
}

sub resync
{
	my ($run, $region) = @_;
	$run->write_apart;
	for my $peer ($run->{p}->others($region))
	{
		$run->sql($region, "SELECT quantadb_resync_peer('$peer')");
		$run->write_all;
	}
	return;
}

# Conflicts and copies have to work while everything is published.
sub publish_all_tables
{
	my ($run, $region) = @_;
	$run->sql($_, 'CREATE PUBLICATION everything FOR ALL TABLES') for $run->{p}->regions;
	resync($run, $region);
	$run->settle;
	$run->sql($_, 'DROP PUBLICATION everything') for $run->{p}->regions;
	return;
}

# Tells PeersLedger.pm which keys can have had different rows when $code shared their tables again.
sub while_unshared
{
	my ($run, $code) = @_;
	$run->settle;
	PeersLedger::collect($run, $_) for $run->{p}->regions;
	my $first = @{ $run->{ledger} };
	$code->();
	$run->settle;
	PeersLedger::collect($run, $_) for $run->{p}->regions;
	$run->{shared_again}{ $_->{key} } = 1 for @{ $run->{ledger} }[ $first .. $#{ $run->{ledger} } ];
	return $run->write_all;
}

# The other regions keep writing.  What the region writes meanwhile replaces no shared write.
sub share_again
{
	my ($run, $region) = @_;
	my $table = (qw(items events))[ rand 2 ];
	return while_unshared($run, sub {
		$run->write_to($table) for 1, 2;
		$run->sql($region, "SELECT quantadb_unshare('app.$table')");
		PeersLedger::collect($run, $region);
		$run->write_to($table) for 1 .. 3;
		my @unshared = PeersLedger::collect($run, $region);
		my %is_unshared = map { $_->{w} => 1 } @unshared;
		$_->{replaced} = '' for grep { !$is_unshared{ $_->{replaced} } } @unshared;
		$run->share($region, $table);
	});
}

# Changes are in transit when the sharing ends.
sub share_again_everywhere
{
	my ($run) = @_;
	my @regions = shuffle($run->{p}->regions);
	return while_unshared($run, sub {
		$run->write_to(qw(items pages));
		$run->{p}->cut(@regions[ 0, 1 ]);
		$run->write_to(qw(items pages)) for 1, 2;
		$run->sql($_, q{SELECT quantadb_unshare('app.items'), quantadb_unshare('app.pages')}) for @regions;
		$run->{p}->heal;
		$run->share($_, qw(items pages)) for @regions;
	});
}

sub program
{
	my ($c, $i, $name, @args) = @_;
	return QuantaCluster::run_long(@{ $c->node($i)->{enter} }, "$ENV{PG_BINDIR}/$name", '-d', $c->conninfo($i), @args);
}

# Nothing that happens in the copy may reach a region; the ledger would not know those writes.
sub dump_for_testing
{
	my ($run, $region) = @_;
	my ($c, $primary) = ($run->{p}->cluster($region), $run->{p}->primary($region));
	my $in_copy = sub { QuantaCluster::psql($c->conninfo($primary) . ' dbname=copy', $_[0]) };
	my $write = q{SELECT setval('chaos.ids', 2000000000); } . $run->transaction('items');
	$run->sql($region, 'CREATE DATABASE copy');
	my ($failed, undef, $error) = $in_copy->(program($c, $primary, 'pg_dump'));
	die "could not restore the dump: $error" if $failed;
	$run->write_all;
	die 'the copy accepts writes while it has peers' if ($in_copy->($write))[2] !~ /55000/;
	($failed, undef, $error) = $in_copy->(join('', map { "SELECT quantadb_remove_peer('$_');" } $run->{p}->others($region)) . $write);
	die "could not use the copy: $error" if $failed;
	$run->write_all;
	$run->sql($region, 'DROP DATABASE copy (FORCE)');
	return;
}

sub destroy
{
	my ($run, $region) = @_;
	my $c = $run->{p}->cluster($region);
	$run->settle;
	PeersLedger::collect($run, $region);
	$run->disconnect($region);
	$c->kill_all($_) for $c->all;
	remove_tree($c->node($_)->{data}) for $c->all;
	local $run->{down}{$region} = 1;
	$run->write_all;
	return;
}

# After the backup, rows are written, deleted and purged.
sub restore
{
	my ($run, $region) = @_;
	my $c = $run->{p}->cluster($region);
	my $data = $c->node(1)->{data};
	$run->write_all for 1, 2;
	program($c, $run->{p}->primary($region), 'pg_basebackup', '-D', "$c->{dir}/backup", qw(-c fast --no-sync --no-manifest));
	$run->sql($region, "SELECT chaos.work('items', 'delete', k) FROM (SELECT k FROM app.items ORDER BY w DESC LIMIT 5) newest");
	purge($run);
	destroy($run, $region);

	rename("$c->{dir}/backup", $data) or die "could not rename the backup: $!";
	QuantaCluster::append_file("$data/recovery.signal", '');
	QuantaCluster::append_file("$data/postgresql.conf", "restore_command = 'false'\n");
	$c->write_settings(1);
	$c->start(1);
	$c->wait_for(sub { $c->sql(1, 'SELECT pg_is_in_recovery()') eq 'f' }, 60, "$region has ended its recovery");
	local $run->{recovering}{$region} = 1;
	{
		local $c->{n} = 1;
		$run->begin_life($region);
		$run->write_all;
		$run->disconnect($region);
	}
	$c->sql(1, "SELECT quantadb_init('$region')");
	$c->wait_for(sub { $c->state(1) eq 'primary' && $c->write_ok(1) }, 30, "$region accepts writes");
	$c->be_patient(1);
	$c->join_copy($_, 1) for $c->all_but(1);
	$c->wait_complete if $c->{n} > 1;
	for my $peer ($run->{p}->others($region))
	{
		$run->write_all;
		$run->sql($region, "SELECT quantadb_resync_peer('$peer')");
	}
	return catch_up($run, $region);
}

sub rebuild
{
	my ($run, $region) = @_;
	my $p = $run->{p};
	$run->write_all for 1, 2;
	destroy($run, $region);
	$run->sql($_, "SELECT quantadb_remove_peer('$region')") for $p->others($region);
	QuantaPeers::form_cluster($p->cluster($region), $region);
	$run->sql($region, join('', map { "CREATE ROLE peer_$_ LOGIN SUPERUSER;" } $p->others($region)) . 'CREATE EXTENSION quantadb_multimaster');
	$run->create_tables($region);
	for my $peer ($p->others($region))
	{
		$p->add_peer($region, $peer);
		$p->add_peer($peer, $region);
	}
	$run->share($region, qw(orders));
	$p->converge(300);

	# The orders have arrived.  Deleting one would leave its lines behind, which have not.
	my (undef, $error) = $run->attempt($region,
		q{SELECT quantadb_share('app.lines', 'owned', by => 'region'); SELECT chaos.work('orders', 'insert', 0), chaos.work('orders', 'delete', 1)});
	die "a table accepts writes before the one that references it: $error" if $error !~ /^ERROR:  55000: cannot write/;
	$run->share($region, qw(lines items pages events));
	local $run->{recovering}{$region} = 1;
	return catch_up($run, $region);
}

# Clients try to write while the copies arrive, and must succeed afterward.
sub catch_up
{
	my ($run, $region) = @_;
	$run->write_all for 1 .. 3;
	$run->settle;
	$run->{recovering}{$region} = 0;
	$run->write_all;
	return;
}

my %procedures = (purge => \&purge, publish_all_tables => \&publish_all_tables, share_again => \&share_again,
	share_again_everywhere => \&share_again_everywhere, dump_for_testing => \&dump_for_testing, restore => \&restore, rebuild => \&rebuild);

sub run_procedure
{
	my ($run, $name) = @_;
	my ($region) = shuffle($run->{p}->regions);
	$run->check("$name in $region", sub {
		die "$_\n" for PeersLedger::check_alarms($run);
		$procedures{$name}->($run, $region);
		$run->settle;
	});
	return;
}

# Every form and every procedure once, in the order of the seed, until $enough returns true.
sub run_all
{
	my ($run, $enough) = @_;
	for my $item (shuffle(PeersCommands::forms(), sort keys %procedures))
	{
		last if $enough && $enough->();
		ref $item ? $run->run_form($item) : run_procedure($run, $item);
	}
	return;
}

1;
