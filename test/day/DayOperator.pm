# DayOperator.pm
#	What an operator does to a DaySite, as the manual describes it.
#
# An action makes its random choices, and returns a description and a sub.  The sub does the work, checks
# the effect, and dies if either fails.  If a fault has interrupted the sub, it can be called again.
package DayOperator;

use strict;
use warnings;
use ChaosDisk;
use ChaosLoad;
use DayCluster;
use DaySite;
use File::Path qw(remove_tree);
use JSON::PP qw(decode_json);
use QuantaCluster;
use QuantaProgram qw(quantadb);

sub actions
{
	return qw(change_setting restart_for_setting share_hba switch_over pause_failover swap_regions lend_vote reclone
	  rotate_keys renew_certificates take_backup restore_backup maintain_tables resync_peer);
}

# These need a cluster in which nothing else fails.
sub delicate_actions { return qw(replace_member seed_member redeploy) }

sub new { my ($class, %parts) = @_; return bless { %parts, shop => $parts{site}->shop }, $class }

# Runs the command-line tool with a list of hosts, or with one node.
sub tool
{
	my ($self, $arguments, @nodes) = @_;
	my $shop = $self->{shop};
	@nodes = map { $shop->node($_) } @nodes ? @nodes : $shop->data_nodes;
	my ($status, $out, $err) = quantadb($shop, 0, '-h', join(',', map { $_->{host} } @nodes), '-p', join(',', map { $_->{sql} } @nodes),
		qw(-U postgres), @$arguments);
	die "quantadb @$arguments exited with $status: $out$err" if $status != 0;
	return $out;
}

sub health { my ($self) = @_; return decode_json($self->tool([qw(status --json)]))->{health} }

sub await_everywhere
{
	my ($self, $query, $expected) = @_;
	my $shop = $self->{shop};
	for my $i ($shop->data_nodes)
	{
		$shop->wait_for(sub { $shop->sql($i, $query) eq $expected }, 30, "\"$query\" returns \"$expected\" on n$i");
	}
	return;
}

sub home_region { my ($self) = @_; return $self->{site}->region_of($self->{shop}->await_primary) }
sub other_region { my ($self) = @_; return $self->home_region eq 'eu' ? 'us' : 'eu' }
sub any_standby { my ($self) = @_; my $p = $self->{shop}->await_primary; return $self->{random}->pick(grep { $_ != $p } $self->{shop}->data_nodes) }

sub successor
{
	my ($self) = @_;
	my $p = $self->{shop}->await_primary;
	return (grep { $_ != $p } $self->{site}->nodes_in($self->home_region))[0];
}

# ---- configuration ----

sub change_setting
{
	my ($self) = @_;
	my $value = (5 + $self->{random}->below(20)) . 'MB';
	return ("set work_mem to $value", sub {
		$self->tool([ qw(config set), "work_mem=$value" ]);
		$self->await_everywhere('SHOW work_mem', $value);
	});
}

# Lowering max_connections takes another path than raising it.  A new server has the greatest value.
sub restart_for_setting
{
	my ($self) = @_;
	my ($name, @values) = @{ $self->{random}->pick([qw(shared_buffers 16MB 24MB)], [qw(max_connections 70 80)]) };
	my ($value) = grep { $_ ne $self->{shop}->on_primary("SHOW $name") } @values;
	return ("set $name to $value, with a rolling restart", sub {
		$self->tool([ qw(config set), "$name=$value" ]);
		$self->tool([qw(restart --pending --timeout=240)]);
		$self->await_everywhere("SHOW $name", $value);
	});
}

sub share_hba
{
	my ($self) = @_;
	my $address = '192.0.2.' . $self->{random}->below(250);
	return ("share a pg_hba.conf that rejects $address", sub {
		$self->{shop}->on_primary("SELECT quantadb_share_hba('${DayCluster::HOST_RULES}host all all $address/32 reject')");
		$self->await_everywhere(q{SELECT address FROM pg_hba_file_rules WHERE auth_method = 'reject'}, $address);
	});
}

sub rotate_keys
{
	my ($self) = @_;
	my $shop = $self->{shop};
	my $key_of = sub { (QuantaCluster::slurp($shop->node($_[0])->{data} . '/quantadb/keys/node.pem') =~ /PRIVATE KEY-+([^-]+)/)[0] };
	return ("rotate the members' keys", sub {
		my %before = map { $_ => $key_of->($_) } $shop->data_nodes;
		$shop->on_primary('SELECT quantadb_rotate_certificates()');
		$shop->wait_for(sub { !grep { $key_of->($_) eq $before{$_} } $shop->data_nodes }, 60, 'each data node has a new key');
	});
}

sub renew_certificates
{
	my ($self) = @_;
	my $shop = $self->{shop};
	return ('renew the certificates for SQL clients', sub {
		for my $i ($shop->all)
		{
			$shop->issue_certificate($i);
			$shop->pg_ctl($i, 'reload') or die "could not reload n$i";
		}
	});
}

# ---- roles ----

sub switch_over
{
	my ($self) = @_;
	my $i = $self->successor;
	return ("switch over to n$i", sub { $self->tool([ 'switchover', "n$i" ]) });
}

sub pause_failover
{
	my ($self) = @_;
	return ('pause and resume automatic failover', sub { $self->tool([$_]) for qw(pause resume) });
}

sub swap_regions
{
	my ($self) = @_;
	my $region = $self->other_region;
	my ($i) = $self->{site}->nodes_in($region);
	return ("promote region $region", sub {
		$self->{shop}->sql($i, "SELECT quantadb_promote_region('$region')", timeout => 180);
		die "the primary is not in region $region" if $self->home_region ne $region;
	});
}

sub lend_vote
{
	my ($self) = @_;
	my $i = $self->{random}->pick($self->{site}->nodes_in($self->other_region));
	my $home = $self->successor;
	my $shop = $self->{shop};
	return ("give n$i a vote and take it back", sub {
		$shop->on_primary("SELECT quantadb_set_role('n$i', 'voter')");
		$shop->wait_for(sub { $shop->on_primary("SELECT role FROM quantadb_nodes WHERE name = 'n$i'") eq 'voter' }, 60, "n$i votes");
		$self->tool([ 'switchover', "n$home" ]) if $shop->await_primary == $i;
		$shop->on_primary("SELECT quantadb_set_role('n$i', 'replica')");
	});
}

# ---- members ----

sub reclone
{
	my ($self) = @_;
	my $i = $self->any_standby;
	return ("reclone n$i", sub {
		$self->tool([ 'switchover', 'n' . $self->successor ]) if $self->{shop}->await_primary == $i;
		$self->tool([ 'reclone', "n$i", '--timeout=240' ], $i);
	});
}

# Returns the member's role.
sub destroy_member
{
	my ($self, $i) = @_;
	my $shop = $self->{shop};
	my $role = $shop->on_primary("SELECT role FROM quantadb_nodes WHERE name = 'n$i'");
	$shop->kill_all($i);
	ChaosDisk::order($shop, $i, 'lose', 1);
	remove_tree($shop->node($i)->{data});
	return $role;
}

sub replace_member
{
	my ($self) = @_;
	my $i = $self->{random}->pick($self->{shop}->all);
	return ("replace n$i, whose disk is lost", sub { $self->{site}->join_blank($i, $self->destroy_member($i)) });
}

sub seed_member
{
	my ($self) = @_;
	my ($shop, $backups, $i) = ($self->{shop}, $self->{site}->backups, $self->any_standby);
	return ("replace n$i by a restored backup", sub {
		my $role = $self->destroy_member($i);
		my $p = $shop->await_primary;
		my $said = $backups->seed($i, $p);
		die "could not restore n$i: $said" if $said !~ /^0 /;
		$shop->write_settings($i);
		$shop->start($i);
		$backups->join_standby($i, $p, token => $shop->sql($p, "SELECT quantadb_join_token('$role')"));
	});
}

# ---- data ----

sub take_backup
{
	my ($self) = @_;
	return ('take a backup and verify it', sub {
		my $shop = $self->{shop};
		my $previous = $shop->on_primary('SELECT last_success FROM quantadb_backups');
		$shop->on_primary('SELECT quantadb_backup()');
		$shop->wait_for(sub { $shop->on_primary('SELECT last_success FROM quantadb_backups') ne $previous }, 150, 'a backup is taken');
		my $said = $self->{site}->backups->run(['verify']);
		die "the verification failed: $said" if $said !~ /^0 /;
	});
}

# The primary may change meanwhile.
sub await_archive
{
	my ($self) = @_;
	my $shop = $self->{shop};
	my $segment = $shop->on_primary('SELECT pg_walfile_name(pg_switch_wal() - 1)');
	my $archived = "SELECT last_archived_wal >= '$segment' AND length(last_archived_wal) = 24 FROM pg_stat_archiver";
	return $shop->wait_for(sub { $shop->on_primary($archived) eq 't' }, 120, 'the WAL is archived');
}

# The copy runs beside the original, and can reach the same peer and subscriber.
sub restore_backup
{
	my ($self) = @_;
	return ('restore a backup beside the cluster', sub {
		my @acknowledged = $self->{load}->acknowledged;
		$self->await_archive;
		my $copy = $self->{copy} //= QuantaCluster->new(n => 1, conf => "wal_level = logical\nmax_worker_processes = 16\nmax_prepared_transactions = 20\n");
		$copy->kill_all(1);
		remove_tree($copy->node(1)->{data});
		my $said = $self->{site}->backups->run([ 'restore', $copy->node(1)->{data} ]);
		die "the restore failed: $said" if $said !~ /^0 /;
		$copy->write_settings(1);
		$copy->start(1);
		my %stored = map { $_ => 1 } split(/\n/, $copy->sql(1, 'SELECT x FROM uniq'));
		my $sum = $copy->sql(1, 'SELECT sum(balance) FROM bank');
		$copy->stop(1);
		my @lost = grep { !$stored{$_} } @acknowledged;
		die DayOperator->wrong_result("the restored copy lacks the acknowledged rows @lost") if @lost;
		die DayOperator->wrong_result("the restored bank has $sum") if $sum != ChaosLoad::ACCOUNTS * ChaosLoad::BALANCE;
	});
}

# No fault excuses an error that begins with these words.
sub wrong_result { my (undef, $text) = @_; return "wrong result: $text" }

sub maintain_tables
{
	my ($self) = @_;
	my $table = $self->{random}->pick(qw(uniq lists orders items));
	my $command = $self->{random}->pick('VACUUM (FREEZE, ANALYZE)', 'REINDEX TABLE CONCURRENTLY');
	return ("$command $table", sub { $self->{shop}->on_primary("$command $table", timeout => 240) });
}

sub resync_peer
{
	my ($self) = @_;
	return ('resynchronize the peer', sub {
		$self->{shop}->on_primary(q{SELECT quantadb_resync_peer('asia')}, timeout => 240);
		$self->{shop}->on_primary(q{SELECT quantadb_wait_for_peers('4 min')}, timeout => 300);
	});
}

sub redeploy
{
	my ($self) = @_;
	return ('restart the applications', sub { $self->{load}->redeploy });
}

# ---- the rolling upgrade ----

sub restart_upgraded
{
	my ($self, $c, $i) = @_;
	$c->stop($i) or die "could not stop n$i";
	delete $c->node($i)->{postgres};
	$c->start($i);
	return $self->{site}->settle;
}

# Upgrades both clusters to this release, and then turns on what needs it.  Calls $between after each member.
sub upgrade
{
	my ($self, $between) = @_;
	my ($shop, $peer) = ($self->{shop}, $self->{site}->peer);
	for my $i ($self->{random}->shuffle($shop->all))
	{
		$self->tool([ 'switchover', 'n' . $self->successor ]) if $shop->await_primary == $i;
		$self->{site}->settle;
		$self->restart_upgraded($shop, $i);
		$between->("upgrade n$i");
	}
	$shop->on_primary("ALTER EXTENSION $_ UPDATE") for qw(quantadb quantadb_multimaster);
	$self->restart_upgraded($peer, 1);
	$peer->on_primary("ALTER EXTENSION $_ UPDATE") for qw(quantadb quantadb_multimaster);
	$shop->on_primary('ALTER ROLE app RESET quantadb.router_replay');
	$self->{site}->enable_pool;
	return $self->{load}->redeploy;
}

1;
