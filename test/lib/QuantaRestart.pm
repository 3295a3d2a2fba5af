# QuantaRestart.pm
#	Run a rolling restart, and inspect its result.
package QuantaRestart;

use strict;
use warnings;
use Exporter qw(import);

our @EXPORT_OK = qw(progress settle await_end roll everywhere start_times);

# "number|state|node|remaining|reason" as node $i shows it, or '' if it does not answer.
sub progress
{
	my ($c, $i) = @_;
	my ($code, $out) = $c->ask($i, 'SELECT * FROM quantadb_restarts', timeout => 10, connect => 3);
	return $code == 0 ? $out : '';
}

# Waits until every data node (all by default) shows that this restart has ended, and returns the row.
sub await_end
{
	my ($c, $number, @nodes) = @_;
	for my $i (@nodes ? @nodes : $c->all)
	{
		$c->wait_for(sub { progress($c, $i) =~ /^$number\|(completed|failed)/ }, 120, "restart $number ends on n$i");
	}
	return progress($c, $nodes[0] || 1) =~ s/^\d+\|//r;
}

# Waits until every data node (all by default) knows that all members are working.
sub settle
{
	my ($c, @nodes) = @_;
	my $query = "SELECT count(*), min(can_lose) FROM quantadb_nodes n, quantadb_status() WHERE n.state IN ('primary', 'replica')";
	for my $i (@nodes ? @nodes : $c->all)
	{
		$c->wait_for(sub { ($c->sql_try($i, $query))[1] eq "$c->{n}|1" }, 120, "n$i sees all members working");
	}
	return;
}

sub roll
{
	my ($c, $pending_only, @nodes) = @_;
	settle($c, @nodes);
	return await_end($c, $c->sql($c->await_primary, 'SELECT quantadb_restart(' . ($pending_only ? 'true' : 'false') . ')'), @nodes);
}

sub everywhere { my ($c, $name) = @_; return join(' ', map { $c->sql($_, "SHOW $name") } $c->all) }
sub start_times { my ($c) = @_; return map { $c->sql($_, 'SELECT pg_postmaster_start_time()') } $c->all }

1;
