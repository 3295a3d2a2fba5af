# QuantaProgram.pm
#	Runs the program quantadb against a QuantaCluster.
package QuantaProgram;

use strict;
use warnings;
use Exporter qw(import);
use IPC::Run;

our @EXPORT_OK = qw(quantadb);

# Returns the exit status, standard output and standard error.  With node 0, no connection options are added.
sub quantadb
{
	my ($c, $i, @arguments) = @_;
	my ($out, $err) = ('', '');
	my @connection = $i ? ('-h', $c->node($i)->{host}, '-p', $c->node($i)->{sql}, '-U', 'postgres') : ();
	my $run = IPC::Run::start([ "$ENV{PG_BINDIR}/quantadb", @connection, @arguments ],
		'<', \undef, '>', \$out, '2>', \$err, IPC::Run::timeout(300));
	$run->finish;
	my $status = $run->full_result(0);
	die "quantadb @arguments was killed by signal " . ($status & 127) if $status & 127;
	return ($status >> 8, $out, $err);
}

1;
