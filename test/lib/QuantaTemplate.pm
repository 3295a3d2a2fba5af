# QuantaTemplate.pm
#	Creates data directories by copying templates, which is much cheaper than initdb.
#
# The tests of a run share the templates in QUANTADB_TEMPLATES.  Servers tell each other apart by
# their system identifier, so no test gets the same template twice.
package QuantaTemplate;

use strict;
use warnings;
use Digest::MD5 qw(md5_hex);
use Fcntl qw(LOCK_EX);
use File::Path qw(remove_tree);

my %used;

# The next template that this initdb command creates; $run runs a command as the servers' owner.
sub next_template
{
	my ($run, @initdb) = @_;
	my $key = md5_hex("@initdb");
	my $template = "$ENV{QUANTADB_TEMPLATES}/$key-" . ++$used{$key};
	return $template if -d $template;
	open(my $lock, '<', $ENV{QUANTADB_TEMPLATES}) or die "could not open \"$ENV{QUANTADB_TEMPLATES}\": $!";
	flock($lock, LOCK_EX) or die "could not lock \"$ENV{QUANTADB_TEMPLATES}\": $!";
	if (!-d $template)
	{
		remove_tree("$template.part");
		$run->(@initdb, '-D', "$template.part");
		rename("$template.part", $template) or die "could not rename \"$template.part\": $!";
	}
	close $lock;
	return $template;
}

# Has the effect of running @initdb for the directory $data.
sub initdb
{
	my ($run, $data, @initdb) = @_;
	return $run->(@initdb, '-D', $data) if !$ENV{QUANTADB_TEMPLATES};
	return $run->('cp', '-a', next_template($run, @initdb) . '/.', $data);
}

1;
