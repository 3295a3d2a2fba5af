# The upgrade with a witness, from PostgreSQL 17.
use strict;
use warnings;
use File::Basename qw(dirname);
use Test::More;

plan skip_all => 'needs micromamba to install PostgreSQL 17' if !$ENV{QUANTADB_17_BINDIR};
$ENV{QUANTADB_OLD_BINDIR} = $ENV{QUANTADB_17_BINDIR};
exec($^X, (map { "-I$_" } @INC), dirname($0) . '/364_a_witness_stays_through_a_major_upgrade.pl') or die "could not run the test: $!";
