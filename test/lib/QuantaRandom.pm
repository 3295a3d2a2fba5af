# QuantaRandom.pm
#	Random choices that depend only on a seed.  Perl's rand() is shared with the code that picks ports.
package QuantaRandom;

use strict;
use warnings;
use Digest::MD5 qw(md5);

sub new { my ($class, $seed) = @_; return bless { seed => $seed, drawn => 0 }, $class }

sub below { my ($self, $limit) = @_; return unpack('N', md5("$self->{seed} " . $self->{drawn}++)) % $limit }
sub one_in { my ($self, $count) = @_; return $self->below($count) == 0 }
sub pick { my ($self, @choices) = @_; return $choices[ $self->below(scalar @choices) ] }

sub shuffle
{
	my ($self, @items) = @_;
	return map { splice(@items, $self->below(scalar @items), 1) } 1 .. @items;
}

1;
