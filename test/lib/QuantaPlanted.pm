# QuantaPlanted.pm
#	Functions of an ordinary role that record whether a superuser has called them.
package QuantaPlanted;

use strict;
use warnings;
use Exporter qw(import);
use QuantaCluster;

our @EXPORT_OK = qw(run_as plant planted_calls);

sub run_as
{
	my ($c, $role, $database, $script) = @_;
	my ($code, $out, $err) = QuantaCluster::psql($c->conninfo(1) . " user=$role dbname=$database", $script);
	die "$script: $err" if $code != 0;
	return $out;
}

# Each function is given as "name(arguments) result".  A file is the record, because it can also be written in a
# read-only transaction and in a copy of the catalogs.  The planner makes the call, so no row is needed.
sub plant
{
	my ($c, $role, $database, @functions) = @_;
	my $script = <<~"SQL";
		CREATE OR REPLACE FUNCTION public.write_file(what text) RETURNS void LANGUAGE plpgsql AS \$\$ BEGIN
			EXECUTE 'COPY (SELECT) TO ''$c->{dir}/planted.' OPERATOR(pg_catalog.||) what OPERATOR(pg_catalog.||) '''';
		EXCEPTION WHEN insufficient_privilege THEN NULL;
		END \$\$;
		CREATE OR REPLACE FUNCTION public.note_call(what text) RETURNS text IMMUTABLE LANGUAGE plpgsql
		AS 'BEGIN PERFORM public.write_file(what); RETURN NULL; END';
		SQL
	for my $function (@functions)
	{
		my ($name, $arguments, $result) = $function =~ /^(\w+)(\(.*\)) (\w+)$/ or die "invalid function: $function";
		$script .= "CREATE FUNCTION public.$name$arguments RETURNS $result"
		  . " RETURN public.note_call('$name')::$result;\n";
	}
	run_as($c, $role, $database, $script);
	return;
}

# The names of those that a superuser has called since the last time.
sub planted_calls
{
	my ($c) = @_;
	my @files = sort glob "$c->{dir}/planted.*";
	unlink @files;
	return join(' ', map { s/.*planted[.]//r } @files);
}

1;
