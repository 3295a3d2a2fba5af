# QuantaTiming.pm
#	Assertions about times and rates, which hold only on an idle machine.
#
# "make test-timing" runs the tests that use this module, one at a time, and only there do these
# assertions count.  In other runs the same tests check everything else.
package QuantaTiming;

use strict;
use warnings;
use Exporter qw(import);
use Test::More;

our @EXPORT_OK = qw(timing timing_ok);

# Whether times are asserted in this run.
sub timing { return !!$ENV{QUANTADB_TIMING} }

# Like cmp_ok, but only a note unless times are asserted.
sub timing_ok
{
	my ($got, $operator, $limit, $name) = @_;
	local $Test::Builder::Level = $Test::Builder::Level + 1;
	note("$name: $got, expected $operator $limit" . (timing() ? '' : ' (not asserted)'));
	return timing() ? cmp_ok($got, $operator, $limit, $name) : 1;
}

1;
