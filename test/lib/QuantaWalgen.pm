# QuantaWalgen.pm
#	Drives test/lib/c/walgen, which runs the extension's WAL code on generated directories.
#
# QUANTADB_WALGEN_SEED chooses other layouts and damages.  QUANTADB_WALGEN_CASE=LAYOUT,OPERATION,NUMBER, from the
# output of a failed test, runs that case alone and prints its log.
package QuantaWalgen;

use strict;
use warnings;
use Test::More;
use QuantaCluster;

sub new
{
	my ($class, %args) = @_;
	my $module = $ENV{QUANTADB_WALGEN_LIBRARY} or plan skip_all => 'the module is built only for the server of PG_CONFIG';
	my $c = QuantaCluster->new(n => 1);
	my $self = bless { cluster => $c, scratch => "$c->{dir}/n1/walgen",
		seed => $ENV{QUANTADB_WALGEN_SEED} // $args{seed} }, $class;
	$c->create_first(1, no_preload => 1);
	mkdir $self->{scratch} or die "could not create $self->{scratch}: $!";
	$c->give_to_owner(1);
	$c->sql(1, "CREATE FUNCTION $_ RETURNS text LANGUAGE c STRICT AS '$module'")
	  for 'walgen_run(text, int, int, text, float8, text, int)', 'walgen_write(text, int, int)';
	if (my ($layout, $operation, $case) = split /,/, $ENV{QUANTADB_WALGEN_CASE} // '')
	{
		my @cases = $self->run(layouts => [$layout], operation => $operation, quota => 1, case => $case);
		diag($c->log_of(1));
		$self->no_violations('the case passes', @cases);
		done_testing();
		exit;
	}
	return $self;
}

# Returns a hash for each case.  See walgen_run() for the arguments.
sub run
{
	my ($self, %given) = @_;
	my %args = (operation => '', without => '', case => -1, %given);
	my $layouts = join ',', @{ $args{layouts} };
	my $out = $self->{cluster}->sql(1, "SELECT walgen_run('$self->{scratch}', layout, $self->{seed}, '$args{operation}',
		'$args{quota}', '$args{without}', $args{case}) FROM unnest(ARRAY[$layouts]) layout", timeout => 900);
	return map { my %case; @case{qw(operation damage result violation name)} = split /\|/, $_, 5; \%case }
	  split /\n+/, $out;
}

# Writes a layout, and returns [timeline, end, start of each record] for each timeline.
sub write_layout
{
	my ($self, $layout) = @_;
	my $out = $self->{cluster}->sql(1, "SELECT walgen_write('$self->{scratch}', $layout, $self->{seed})");
	return map { [split] } split /\n/, $out;
}

# One assertion.  If it fails, it shows one case for each kind of violation.
sub no_violations
{
	my ($self, $name, @cases) = @_;
	my %kinds;
	push @{ $kinds{ "$_->{operation}, " . ($_->{violation} =~ s/:.*//r) . ", $_->{damage}" } }, $_
	  for grep { $_->{violation} ne '' } @cases;
	ok(@cases && !%kinds, "$name (" . @cases . " cases, seed $self->{seed})");
	diag(@{ $kinds{$_} } . " times $kinds{$_}[0]{violation}\n    $kinds{$_}[0]{name}") for sort keys %kinds;
	return;
}

1;
