# QuantaManual.pm
#	Reads the code blocks of a Markdown page, and runs shell blocks in one bash session, as a
#	reader who pastes them into a terminal does.
package QuantaManual;

use strict;
use warnings;
use IPC::Run;
use QuantaCluster;

# The code blocks of a page: {where, language, code, output}.  A block in the language "text" is
# the output of the block before it.
sub blocks
{
	my ($page) = @_;
	my $markdown = QuantaCluster::slurp($page) or die "could not read \"$page\"\n";
	my @blocks;
	my $fences = () = $markdown =~ /^\s*(?:```|~~~)/gm;
	while ($markdown =~ /^```(\w*)\n(.*?)^```$/gms)
	{
		my ($language, $code) = ($1, $2);
		my $where = "$page:" . (1 + substr($markdown, 0, $-[0]) =~ tr/\n//);
		$fences -= 2;
		if ($language ne 'text') { push @blocks, { where => $where, language => $language, code => $code } }
		elsif (@blocks && !defined $blocks[-1]{output}) { $blocks[-1]{output} = $code }
		else { die "$where: output without a command\n" }
	}
	die "$page has a code block that is indented or otherwise not recognized\n" if $fences;
	return @blocks;
}

# Starts bash as user postgres, with the servers' programs in PATH.  A command that fails adds a
# line to the output of its block.
sub shell
{
	my ($class, $home) = @_;
	my $self = bless { home => $home, in => '', out => '' }, $class;
	$self->{bash} = IPC::Run::start(
		[ qw(runuser -u postgres -- env -C), $home, "HOME=$home", "PATH=$ENV{PG_BINDIR}:$ENV{PATH}", 'bash' ],
		'<', \$self->{in}, '>&', \$self->{out}, $self->{timeout} = IPC::Run::timeout(180));
	$self->{in} = qq{trap 'echo "exit status \$?: \$BASH_COMMAND"' ERR\n};
	return $self;
}

# Returns what the commands wrote to stdout and stderr.
sub run
{
	my ($self, $code) = @_;
	my $output = "$self->{home}/output";
	$self->{out} = '';
	$self->{in} .= "{\n$code\n} </dev/null >'$output' 2>&1; echo finished\n";
	$self->{timeout}->start;
	eval { $self->{bash}->pump until $self->{out} =~ /^finished$/m; 1 }
	  or die "could not run:\n$code\n$@$self->{out}" . QuantaCluster::slurp($output);
	return QuantaCluster::slurp($output);
}

sub finish
{
	my ($self) = @_;
	$self->{in} .= "exit 0\n";
	return $self->{bash}->finish;
}

1;
