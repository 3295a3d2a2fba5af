# QuantaFrame.pm
#	The frames that members exchange (src/core/wire/frame.h), and their checksum.
package QuantaFrame;

use strict;
use warnings;
use Exporter qw(import);

our @EXPORT_OK = qw(crc32c frame read_frame);

sub crc32c
{
	my ($bytes) = @_;
	my $crc = 0xffffffff;
	for my $byte (unpack('C*', $bytes))
	{
		$crc ^= $byte;
		$crc = $crc & 1 ? ($crc >> 1) ^ 0x82f63b78 : $crc >> 1 for 1 .. 8;
	}
	return $crc ^ 0xffffffff;
}

sub frame
{
	my ($type, $payload) = @_;
	my $header = 'QDB1' . pack('CCvV', 1, $type, 0, length $payload);
	return $header . pack('V', crc32c($header . $payload)) . $payload;
}

# Returns the type and the payload.
sub read_frame
{
	my ($socket) = @_;
	local $SIG{ALRM} = sub { die 'timed out waiting for a frame' };
	alarm 60;
	read($socket, my $header, 16) == 16 or die "no frame has arrived: $!";
	my ($type, $length) = unpack('x5 C x2 V', $header);
	read($socket, my $payload, $length) == $length or die "the frame is incomplete: $!";
	alarm 0;
	return ($type, $payload);
}

1;
