# A cut that is rebuilt from a recording has everything that was synced, and can lack anything else.
use strict;
use warnings;
use File::Temp qw(tempdir);
use QuantaRandom;
use SyncRecording;
use Test::More;

my $root = tempdir('recorder-XXXXXX', TMPDIR => 1, CLEANUP => 1);
mkdir "$root/n1" or die "could not create a directory: $!";
my $recording = SyncRecording->new($root);
$recording->start;
system('env', '-C', "$root/n1", $recording->environment, 'sh', '-ec', <<'END') == 0 or die 'the script failed';
fill() { head -c 1024 /dev/zero | tr '\0' "$1" 1<>"$2"; }
sync .
fill a f; sync f
fill b f; sync f
mv f g; sync g
sync .
fill c g; sync -f .
sync g
END
my @syncs = $recording->finish;

# Each file that a cut can leave, with one letter for each sector.
sub outcomes
{
	my ($number) = @_;
	my %seen;
	for my $seed (1 .. 300)
	{
		$recording->restore($syncs[$number], 1, QuantaRandom->new($seed));
		my @files = map { "$_=" . $recording->stored("../n1/$_") =~ s/(.)\1{511}/$1/gr =~ tr/\0/0/r } grep { -e "$root/n1/$_" } qw(f g);
		$seen{ "@files" || 'none' } = 1;
	}
	return join(' ', sort keys %seen);
}

is(join(' ', map { $_->{number} } grep { $_->{writes} } @syncs), '1 2 4 5', 'syncs with nothing to write are recognized');
is(outcomes(1), 'f= f=00 f=0a f=a0 f=aa none', 'a new file can be missing, empty or torn');
is(outcomes(2), 'f=aa f=ab f=ba f=bb', 'each overwritten sector is old or new');
is(outcomes(4), 'f=bb g=bb', 'a rename can be lost');
is(outcomes(5), 'g=bb g=bc g=cb g=cc', 'but not after a sync of the directory');
is(outcomes(6), 'g=cc', 'syncfs makes everything durable');
done_testing();
