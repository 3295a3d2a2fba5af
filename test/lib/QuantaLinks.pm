# QuantaLinks.pm
#	Several clusters on one machine, and links between them.
#
# Every member opens the same link ports, so each gets a loopback address of its own.  PGHOSTADDR
# makes the connections that its server opens to "localhost" go to that address.
package QuantaLinks;

use strict;
use warnings;
use Exporter qw(import);
use QuantaCluster;
use QuantaSession ();

our @EXPORT_OK = qw(new_linked_cluster add_link link_conninfo link_session link_sql sql_address);

my $clusters = 0;

# Takes the arguments of QuantaCluster->new_cluster.
sub new_linked_cluster
{
	my (%args) = @_;
	my $prefix = '127.1.' . ++$clusters;
	my $c = QuantaCluster->new_cluster(
		%args,
		conf_of => sub { "quantadb.link_address = '$prefix.$_[0]'\n" . ($args{conf_of} ? $args{conf_of}->(@_) : '') },
		env => sub { ("PGHOSTADDR=$prefix." . ($_[1]{name} =~ s/^n//r), $args{env} ? $args{env}->(@_) : ()) });
	$c->node($_)->{link_address} = "$prefix.$_" for $c->all;
	return $c;
}

sub sql_address
{
	my ($c, $i) = @_;
	return join(':', @{ $c->node($i) }{qw(host sql)});
}

# Links $from to $to, waits until every member can use the link, and returns its port.
sub add_link
{
	my ($from, $name, $to, $token) = @_;
	$token //= $to->sql($to->primary, 'SELECT quantadb_link_token()');
	my ($port) = QuantaCluster::free_ports(1);
	my $address = sql_address($to, $to->primary);
	$from->sql($from->primary, "SELECT quantadb_add_link('$name', '$address', '$token', $port)");
	for my $i ($from->all)
	{
		$from->wait_for(sub { $from->sql($i, "SELECT why_not IS NULL FROM quantadb_links WHERE name = '$name'") eq 't' },
			60, "n$i can use link $name");
	}
	return $port;
}

# For a client on the machine of node $i.
sub link_conninfo
{
	my ($c, $i, $port) = @_;
	return 'host=' . $c->node($i)->{link_address} . " port=$port user=postgres dbname=postgres";
}

# Runs $sql through a link of node $i, and returns (code, out, err).  $options extends the connection string.
sub link_sql
{
	my ($c, $i, $port, $sql, $options) = @_;
	return QuantaCluster::psql(link_conninfo($c, $i, $port) . ' ' . ($options // ''), $sql, timeout => 90);
}

# A QuantaSession through a link of node $i.
sub link_session
{
	my ($c, $i, $port, %parameters) = @_;
	my $endpoint = bless { nodes => [ undef, { host => $c->node($i)->{link_address}, router => $port } ] }, 'QuantaCluster';
	return QuantaSession->new($endpoint, 1, %parameters);
}

1;
