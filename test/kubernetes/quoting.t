# No string in the values of a chart can change the structure of its output.  Needs no Kubernetes cluster.
#
# Each string, and each key that the user chooses, has a marker.  The database's chart is rendered without its
# schema, first with only the markers, and then with awkward text around them.  SEED and ROUNDS choose other text.
use strict;
use warnings;
use File::Temp qw(tempdir);
use IPC::Run qw(run);
use JSON::PP qw(decode_json);
use Test::More;
use YAML::XS qw(Load);

my $true = JSON::PP::true;
my $json = JSON::PP->new->canonical;
my $scratch = tempdir(CLEANUP => 1);
local $ENV{KUBECONFIG} = "$scratch/none";
binmode Test::More->builder->failure_output, ':encoding(UTF-8)';
srand($ENV{SEED} // 1);

my @breaks = ("\n", "\r", "\x{85}", "\x{2028}", "\x{2029}");
my @syntax = ("\n", ' ', '  ', '--- ', '- ', 'items: []', ': ', ' #', '<<', "\x{e9}", split //, q('"\\{}[],|>&*!?%));
my @unusual = (@breaks, "\t", "\0", "\x7f", "\x{9f}", "\x{a0}", "\x{feff}", "\x{200b}", '<no value>');

# Any code point that UTF-8 can encode.  Each length of the encoding is equally likely.
sub any_character
{
	my $code = int rand((0x80, 0x800, 0x1_0000, 0x11_0000)[ rand 4 ]);
	return $code >= 0xd800 && $code < 0xe000 ? any_character() : chr $code;
}

sub noise { my (@pieces) = @_; return join '', map { $pieces[ rand @pieces ] } 0 .. rand 6 }

# Values with every string that the schema has.  $text returns the next string.
sub fill
{
	my ($schema, $node, $text) = @_;
	if (my $path = $node->{'$ref'})
	{
		$node = $schema;
		$node = $node->{$_} for $path =~ m{/(\w+)}g;
	}
	my ($type) = map { ref ? @$_ : $_ } $node->{type} // 'string';
	return $text->() if $type eq 'string';
	return [ fill($schema, $node->{items}, $text) ] if $type eq 'array';
	return if $type ne 'object';

	my $others = $node->{additionalProperties};
	my %object = !defined $others ? ($text->() => { $text->() => [ $text->() ] }) : $others ? ($text->() => $text->()) : ();
	for my $key (sort keys %{ $node->{properties} // {} })
	{
		$object{$key} = $_ for fill($schema, $node->{properties}{$key}, $text);
	}
	return \%object;
}

# The same structure, with each key reduced to its marker and without the scalars.
sub shape
{
	my ($node) = @_;
	return { map { (/(zq\d+)/ ? $1 : $_) => shape($node->{$_}) } keys %$node } if ref $node eq 'HASH';
	return ref $node eq 'ARRAY' ? [ map { shape($_) } @$node ] : defined $node;
}

sub render
{
	my ($chart, $values) = @_;

	# Helm reads the values as YAML, which has no surrogate pairs.
	my $input = $json->encode($values) =~ s/([^ -~])/sprintf '\\U%08x', ord $1/ger;
	my $ok = run([ qw(helm template db), $chart, qw(--namespace shop --kube-version 1.30.0 --values -) ], \$input, \my $output, \my $messages);
	return { error => $messages } if !$ok;
	my %objects;
	push @{ $objects{"$_->{kind}/$_->{metadata}{name}"} }, $_ for grep { defined } Load($output);
	return \%objects;
}

# Returns the directory of a copy without a schema, and the schema.
sub copy_chart
{
	my ($name) = @_;
	run([ qw(cp -r), "packaging/helm/$name", $scratch ]) or die "could not copy the chart $name\n";
	my $schema = do { local (@ARGV, $/) = "$scratch/$name/values.schema.json"; decode_json(<>) };
	unlink "$scratch/$name/values.schema.json" or die "could not remove the schema: $!\n";
	return ("$scratch/$name", $schema);
}

my ($chart, $schema) = copy_chart('quantadb');

# Some values exclude each other, so there are two variants.  $decorate turns a marker into a string.
sub database_values
{
	my ($sleeps, $decorate) = @_;
	my $count = 0;
	my $values = fill($schema, $schema, sub { $decorate->('zq' . ++$count) });
	$values->{$_}{enabled} = $true for qw(backup walStorage networkPolicy), $sleeps ? () : 'witness';
	$values->{monitoring}{$_} = $true for qw(podMonitor alerts);
	$values->{createCluster} = $true;
	$values->{router}{replicas} = 1;
	$values->{voters} = $sleeps ? 3 : 2;
	$values->{pgHba} .= "\nlocal all all trust";
	$values->{databases}[0]{owner} = $values->{roles}[0]{name};
	delete $values->{sleep} if !$sleeps;
	delete @{ $values->{$_} }{ $sleeps ? 'existingSecret' : qw(password clusterSecret) } for qw(auth app);

	# checks.yaml refuses an awkward name, and the others go only into a certificate.
	delete $values->{fullnameOverride};
	delete $values->{tls}{extraNames};
	return $values;
}

sub check_round
{
	my ($name, $expected, $values) = @_;
	my $objects = render($chart, $values);
	is_deeply(shape($objects), $expected, "$name: the objects and their fields are the same") or return diag($objects->{error} // '');
	my $pod = $objects->{'StatefulSet/db'}[0]{spec}{template}{spec};
	return is_deeply(
		[ $pod->{containers}[0]{env}[-1], $pod->{volumes}[-1], $pod->{tolerations}, $objects->{'Service/db'}[0]{metadata}{annotations} ],
		[ $values->{extraEnv}[0], $values->{extraVolumes}[0], $values->{tolerations}, $values->{service}{annotations} ], 'and the text arrives unchanged');
}

my @shapes = map { $_->{error} ? die $_->{error} : shape($_) } map { render($chart, database_values($_, sub { shift })) } 0, 1;

# One unusual character protects all strings of its block, so each is also tried by itself.
for my $break (@breaks)
{
	check_round(sprintf('U+%04X', ord $break), $shapes[0], database_values(0, sub { shift . "\n-${break}items: []${break}rest: #" }));
}
check_round('text that Helm removes', $shapes[1], database_values(1, sub { '<no value>[' . shift . ']' }));
for my $round (1 .. $ENV{ROUNDS} // 8)
{
	my @pieces = (@syntax, $round > 2 ? @unusual : ());
	check_round("round $round", $shapes[ $round % 2 ], database_values($round % 2, sub { noise(@pieces) . shift . '_' . noise(@pieces) }));
}
for my $round (1 .. $ENV{ROUNDS} // 4)
{
	my $text = sub { noise(@syntax, map { any_character() } 1 .. 40) };
	check_round("Unicode round $round", $shapes[ $round % 2 ], database_values($round % 2, sub { $text->() . shift . '_' . $text->() }));
}

my %image = (repository => 'r', tag => 't');
my %required = (image => \%image, auth => { existingSecret => 's' });
like(render($chart, { %required, fullnameOverride => "a\x{2028}b" })->{error}, qr/not a valid name/, 'an awkward name is refused');
like(render($chart, { %required, parameters => { a => "x\x{2028}items: []\x{2028}rest: #" } })->{'ConfigMap/db'}[0]{data}{'server.conf'},
	qr/^a = 'x\x{2028}items: \[\]\x{2028}rest: #'$/m, 'a parameter keeps its text');

my $set = render($chart, { %required, parameters => { shared_buffers => '1GB' }, podAnnotations => { a => "caf\x{e9}\n<b> & c\n" },
	extraEnv => [ { name => 'TZ', value => 'UTC' } ], nodeSelector => { a => 'b' }, initdb => { scripts => { 'a.sql' => '' } } })->{'StatefulSet/db'}[0];
is($set->{metadata}{annotations}{'checksum/pod'}, 'ed531139129524b7ede14bcdd9573d331c267a2d9c516dcd68d81b59b8c37926',
	'with ordinary values, the pod template has the text of 0.4.0');

my $repository = qq(r"\x{2028}#);
is(render('packaging/helm/operator', { image => { %image, repository => $repository } })->{'Deployment/db'}[0]{spec}{template}{spec}{containers}[0]{image},
	"$repository:t", "the operator's chart quotes its image");

done_testing();
