# backup.env is parsed, not run.  A value is what bash made of it in earlier releases, or else the file is refused.
use strict;
use warnings;
use File::Temp qw(tempdir);
use IPC::Run qw(run);
use QuantaBackup;
use Test::More;

my $dir = tempdir(CLEANUP => 1);
my $pass = 'PGBACKREST_REPO1_CIPHER_PASS';
my $rest = "QUANTADB_CLUSTER_NAME=shop\nQUANTADB_BACKUP_PATH=$dir\nPGBACKREST_REPO1_CIPHER_TYPE=aes-256-cbc\n";

sub put { my ($name, $text) = @_; return run(['cat'], \$text, '>', "$dir/$name") || die "could not write $name" }
put('pgbackrest', qq{#!/bin/sh\nprintf '<%s>' "\$$pass" >&2; exit 1\n});
chmod 0755, "$dir/pgbackrest";

# Returns the passphrase that pgBackRest gets, in angle brackets, or else the error.
sub read_file
{
	my ($text) = @_;
	put('backup.env', $text);
	run([ 'env', "PATH=$dir:$ENV{PATH}", "TMPDIR=$dir", "QUANTADB_BACKUP_ENV=$dir/backup.env", QuantaBackup::program(),
			'list' ], '>&', \my $output);
	return $output =~ /\A(<.*>)/s ? $1 : $output;
}

# The Ansible role writes the first four.
for my $value (q{a@%+=:,./-_}, q{'Xk7\q9$# `id` "x"'}, q{'it'"'"'s'}, "'two\n# lines\r\n'", 'a#b*?[c]{d,e}!^~',
	q{"a\"b\\\\c\$d\e 'f'"}, "\"a\\\nb\"", 'a # comment', "'a'\t", "gr\xc3\xbc\xff", "'a\r'")
{
	my $got = read_file("$rest$pass=$value\n");
	run([ 'bash', '-c', qq{. "\$0"; printf '<%s>' "\$$pass"}, "$dir/backup.env" ], '>', \my $expected);
	is($got, $expected, 'as in bash: ' . $value =~ s/[^ -~]/?/gr);
}

is(read_file("\xEF\xBB\xBF# it's a comment\n\n  export $pass='a b' # c\nexport $pass\n$rest" =~ s/\n/\r\n/gr), '<a b>',
	'a file from Windows');
is(read_file("$rest$pass=a\n" =~ s/\n/\r\n/gr), '<a>', 'the CR is no part of a value');
is(read_file("$rest$pass=a"), '<a>', 'the last line needs no end');

for my $value ('secret\q', 'secret$#', "secret\$(touch $dir/ran)", "\"secret`touch $dir/ran`\"", 'secret x', '~/secret',
	'secret:~', 'secret;', "'secret", '"secret$HOME"', "secret\r")
{
	like(read_file("$rest$pass=$value\n"), qr/\A(?!.*secret).*line 4: .*$pass.*bash -c/s,
		'refused, and not shown: ' . $value =~ s/\Q$dir\E|\r//gr);
}
like(read_file("${rest}export $pass=a{b,c}\n"), qr/line 4: .*needs single quotes/, 'and braces after export');
like(read_file("$rest$pass=a\r\nQUANTADB_VERIFY_INTERVAL=7d\r\n"), qr/line 4: .*carriage return/,
	'and a CR that was a part of the passphrase');
like(read_file("${rest}touch $dir/ran\n"), qr/line 4: expected NAME=VALUE/, 'and a command');
like(read_file("\xFF\xFE" . $rest =~ s/(.)/$1\0/gsr), qr/save it as UTF-8/, 'and UTF-16');
ok(!-e "$dir/ran", 'nothing was run');

like(read_file("${rest}PGBACKREST_REPO2_TYPE=s3\n"), qr/REPO2_PATH must be an absolute/, 'a second store needs a path');
like(read_file("${rest}PGBACKREST_REPO2_PATH=$dir/\n"), qr/path of another store/, 'of its own');
like(read_file("${rest}PGBACKREST_REPO2_PATH=/a\nPGBACKREST_REPO2_CIPHER_PASS=a\n"), qr/only with \w+REPO2_CIPHER_TYPE/,
	'and its passphrase needs a cipher');
like(read_file("${rest}QUANTADB_BACKUP_REPO=2\n"), qr/number of a store: 1$/, 'only a store that exists can be chosen');
done_testing();
