# QuantaArchive.pm
#	Three voters with the archive script of docs/operate/backup.md, a base backup, and restores from both.
#	The cluster's scheduled backups only note the node that they ran on.
#
#	my $c = QuantaArchive->new;
#	$c->add_row(1, 'a');
#	is($c->restored_rows(1), 'a');
package QuantaArchive;

use strict;
use warnings;
use parent 'QuantaCluster';

sub as_owner { my ($self, @command) = @_; return QuantaCluster::run_ok(@{ $self->node(1)->{enter} }, @command) }

# Takes more settings.  Node 4 is for restores.
sub new
{
	my ($class, $conf) = @_;
	my $self = bless QuantaCluster->new(n => 4), $class;
	my $dir = $self->{dir};
	$self->{n} = 3;
	$self->as_owner('mkdir', "$dir/archive");
	QuantaCluster::append_file("$dir/archive.sh", <<"SH");
test ! -e $dir/away || exit 1
test ! -e $dir/archive/\$2 || exec cmp -s \$1 $dir/archive/\$2
cp \$1 $dir/archive/\$2.\$\$ && mv $dir/archive/\$2.\$\$ $dir/archive/\$2
SH
	chmod 0644, "$dir/archive.sh";
	$self->{conf} = "archive_mode = on\narchive_command = 'sh $dir/archive.sh %p %f'\nautovacuum = off\n"
	  . "quantadb.backup_command = 'echo \$PWD >>$dir/backups'\n" . ($conf // '');
	$self->create_first(1, initdb => ['--wal-segsize=1']);
	$self->init(1);
	$self->join_copy($_) for 2, 3;
	$self->wait_complete;
	$self->sql(1, 'CREATE TABLE t (s text)');
	$self->as_owner("$ENV{PG_BINDIR}/pg_basebackup", '-h', $self->node(1)->{host}, '-p', $self->node(1)->{sql},
		'-D', "$dir/base", qw(-U postgres -X none -c fast -N --no-manifest));
	$self->wait_for(sub { $self->sql(1, 'SELECT last_success IS NOT NULL FROM quantadb_backups') eq 't' },
		60, 'the first scheduled backup');
	return $self;
}

sub take_away { my ($self) = @_; return QuantaCluster::append_file("$self->{dir}/away", '') }
sub bring_back { my ($self) = @_; return unlink("$self->{dir}/away") || die "could not remove the mark: $!" }
sub last_backup { my ($self) = @_; return (QuantaCluster::slurp("$self->{dir}/backups") =~ /(n\d)$/)[0] }

# Completes a segment that has this row.
sub add_row
{
	my ($self, $primary, $text) = @_;
	$self->sql($primary, $_) for "INSERT INTO t VALUES ('$text')", 'SELECT pg_switch_wal()';
	return;
}

sub await_archiver
{
	my ($self, $primary) = @_;
	my $query = q{SELECT count(*) FROM pg_ls_archive_statusdir() WHERE name LIKE '%.ready'};
	return $self->wait_for(sub { $self->sql($primary, $query) eq '0' }, 90, 'no file waits for the archive');
}

sub archived_lsn { my ($self, $i) = @_; return (($self->http($i, '/node'))[1] =~ /"archived_lsn": *"(.*?)"/)[0] // '' }

# Returns the rows of a server that has replayed the whole archive.
sub restored_rows
{
	my ($self, $primary) = @_;
	my $data = $self->node(4)->{data};
	$self->await_archiver($primary);
	$self->as_owner('cp', '-a', "$self->{dir}/base", $data);
	QuantaCluster::append_file("$data/recovery.signal", '');
	local $self->{conf} = "archive_mode = off\nrestore_command = 'cp $self->{dir}/archive/%f %p'\n";
	local $self->{n} = 4;
	$self->write_settings(4);
	$self->start(4);
	$self->wait_for(sub { ($self->sql_try(4, 'SELECT pg_is_in_recovery()'))[1] eq 'f' }, 60, 'the end of recovery');
	my $rows = $self->sql(4, q{SELECT string_agg(s, ' ' ORDER BY s) FROM t});
	$self->stop(4, 'immediate');
	$self->as_owner('rm', '-r', $data);
	return $rows;
}

# Replaces the primary with node $i, which is stopped, and gets no WAL first.
sub force
{
	my ($self, $i, $primary) = @_;
	$self->sql($primary, 'SELECT quantadb_pause()');
	$self->kill_all($primary);
	$self->start($i);
	$self->wait_for(sub { $self->sql($i, 'SELECT raft_leader IS NOT NULL FROM quantadb_status()') eq 't' },
		60, 'Raft has a leader');
	$self->sql($i, 'SELECT quantadb_promote(force => true)', timeout => 120);
	return $self->wait_for(sub { $self->write_ok($i) }, 60, "n$i accepts writes");
}

1;
