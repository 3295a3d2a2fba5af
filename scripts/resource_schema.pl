#!/usr/bin/perl
#
# resource_schema.pl [--print]
#	Rewrites the fields of the operator's resource that are values of the chart, from values.schema.json.
#	Fields that precede the marker in the definition are left alone.  --print changes no file.
#
# Kubernetes accepts only a subset of JSON Schema.  What that cannot express, such as rules for the keys of a
# map, is left to Helm.  No field gets a default, because that would change the digest of every stored spec.
use strict;
use warnings;
use File::Basename qw(dirname);
use JSON::PP ();

chdir dirname($0) . '/../packaging/helm' or die "could not find the charts: $!\n";
my $target = 'operator/crds/quantadb.yaml';
my $json = JSON::PP->new->canonical->allow_nonref->space_after;
my $indent = ' ' x 16;

sub slurp { my ($path) = @_; local (@ARGV, $/) = $path; return scalar <> }

my $schema = $json->decode(slurp('quantadb/values.schema.json'));

sub resolve
{
	my ($node) = @_;
	my $found = $schema;
	$found = $found->{$_} for ($node->{'$ref'} // return $node) =~ m{/(\w+)}g;
	return { %{ resolve($found) }, map { $_ => $node->{$_} } grep { $_ ne '$ref' } keys %$node };
}

# The API server drops a null in place of a typed field, which means the default, as it does for Helm.
sub type_of
{
	my ($node) = @_;
	my @types = grep { $_ ne 'null' } map { ref ? @$_ : $_ } $node->{type} // ($node->{enum} ? 'string' : ());
	return @types == 1 ? $types[0] : undef;
}

# Helm adds the defaults before it checks "required", but the items of a list have none.
sub convert
{
	my ($source, $is_item) = @_;
	my %node = %{ resolve($source) };
	my $others = delete $node{additionalProperties} // JSON::PP::true;
	my $properties = $node{properties};
	delete @node{ 'propertyNames', $is_item ? () : 'required' };
	/^(description|enum|items|maxLength|maximum|minimum|not|pattern|properties|required|type)$/ or die "cannot convert \"$_\"\n" for keys %node;
	$node{type} = type_of(\%node) // die 'a field needs one type: ', $json->encode($source), "\n";
	$node{items} &&= convert($node{items}, 1) if $node{type} eq 'array';
	$node{properties} = { map { $_ => convert($properties->{$_}) } keys %$properties } if $properties;
	return \%node if $node{type} ne 'object' || !$others;
	return { %node, additionalProperties => convert($others) } if ref $others eq 'HASH' && type_of(resolve($others)) && !$properties;
	return { %node, 'x-kubernetes-preserve-unknown-fields' => JSON::PP::true };
}

sub as_yaml
{
	my ($key, $node, $margin) = @_;
	return "$margin$key: " . $json->encode($node) . "\n" if ref $node ne 'HASH';
	return join '', "$margin$key:\n", map { as_yaml($_, $node->{$_}, "$margin  ") } sort keys %$node;
}

my ($head, $tail) = slurp($target) =~ /\A(.*^$indent# scripts\/resource_schema.pl [^\n]*\n).*?^( {12}status:\n.*)/ms or die "$target has no marker\n";
my %written = map { $_ => 1 } $head =~ /^$indent(\w+):/mg;
my $values = $schema->{properties};
my $text = join '', $head, (map { as_yaml($_, convert($values->{$_}), $indent) } grep { !$written{$_} } sort keys %$values), $tail;
if ("@ARGV" eq '--print')
{
	print $text;
	exit 0;
}
open(my $file, '>', $target) or die "could not open $target: $!\n";
print {$file} $text;
close $file or die "could not write $target: $!\n";
