# Peers/Report.pm
#	The results of peers.pl as Markdown tables and as an SVG plot.
package Peers::Report;

use strict;
use warnings;
use List::Util qw(max min sum uniq);
use POSIX qw(ceil floor log10);
use QuantaBench qw(median);
use QuantaCluster;

my %label = (crash => 'Crash', backlog => 'Crash, one standby behind', silence => 'Unreachable machine', switchover => 'Switchover');

sub events
{
	my @events = split ' ', $ENV{QUANTADB_BENCH_EVENTS} || 'crash silence switchover';
	$label{$_} or die "peers: there is no event \"$_\"; there are @{[ sort keys %label ]}\n" for @events;
	return @events;
}

# A figure from each run of an event, and its sum over all events.
sub figures { my ($system, $event, $name) = @_; return map { $_->{$name} } @{ $system->{$event} } }
sub total { my ($system, $name) = @_; return sum(map { figures($system, $_, $name) } events()) }

sub outage { my ($system, $event) = @_; return median(figures($system, $event, 'outage')) }

sub seconds { my ($value) = @_; return sprintf($value < 0.995 ? '%.2f' : $value < 9.95 ? '%.1f' : '%.0f', $value) }
sub count { my ($value) = @_; return sprintf('%.0f', $value) =~ s/(?<=\d)(?=(?:\d{3})+$)/,/gr }

sub table
{
	my ($head, @rows) = @_;
	my ($first, @rest) = map { '| ' . join(' | ', @$_) . " |\n" } $head, @rows;
	return join '', $first, '|---' x @$head, "|\n", @rest;
}

sub summary_row
{
	my ($system) = @_;
	return [ $system->{title}, map({ seconds(outage($system, $_)) . ' s' } events()), total($system, 'errors'), total($system, 'lost'),
		count($system->{commits}), count($system->{memory}) . ' MB' ];
}

sub summary
{
	my (@systems) = @_;
	return table([ 'System', @label{ events() }, 'Failed statements', 'Rows lost', 'Commits per second', 'Memory' ],
		map { summary_row($_) } @systems);
}

sub detail_row
{
	my ($system, $event) = @_;
	my @outages = figures($system, $event, 'outage');
	return [ $system->{title}, lc $label{$event}, scalar @outages, join(' to ', uniq(seconds(min(@outages)), seconds(max(@outages)))) . ' s',
		seconds(median(figures($system, $event, 'slowest'))) . ' s', map { count(sum(figures($system, $event, $_))) } qw(refused acknowledged) ];
}

sub details
{
	my (@systems) = @_;
	return table([ 'System', 'Event', 'Runs', 'Outage, range', 'Slowest client, median', 'Failed connection attempts', 'Rows checked' ],
		map { my $system = $_; map { detail_row($system, $_) } events() } @systems);
}

# A panel for each event, with a dot for each system's median and a line for its range.  Bars would have
# no meaningful start on a logarithmic axis.  The colors suit both a white and a black background.
sub plot
{
	my (@systems) = @_;
	my ($left, $panel_width, $gap, $top, $row_height) = (252, 156, 42, 62, 24);
	my ($grey, $blue, $orange) = ('#768390', '#2f81f7', '#cc6d1f');
	my @all = map { my $system = $_; map { figures($system, $_, 'outage') } events() } @systems;
	my ($low, $high) = (min(-1, floor(log10(min(@all)))), max(2, ceil(log10(max(@all)))));
	my @events = events();
	my ($width, $bottom) = ($left + @events * ($panel_width + $gap) - 20, $top + $row_height * @systems);
	my $row_y = sub { $top + $row_height * ($_[0] + 0.5) };
	my $text = sub { sprintf '<text x="%.0f" y="%.0f" text-anchor="%s">%s</text>', @_ };
	my @svg = ('<title>Write outage by system and event</title>',
		$text->($width / 2, 18, 'middle', 'Write outage in seconds: median and range, logarithmic scale'),
		map { $text->($left - 12, $row_y->($_) + 4, 'end', $systems[$_]{title}) } 0 .. $#systems);
	for my $event (@events)
	{
		my $x = sub { $left + $panel_width * (log10($_[0]) - $low) / ($high - $low) };
		push @svg, '<g font-weight="bold">' . $text->($left + $panel_width / 2, $top - 12, 'middle', $label{$event}) . '</g>';
		for my $tick (map { 10**$_ } $low .. $high)
		{
			push @svg, sprintf('<path d="M%.0f %dV%d" stroke="%s" opacity=".3"/>', $x->($tick), $top, $bottom, $grey),
			  $text->($x->($tick), $bottom + 16, 'middle', $tick);
		}
		for my $i (0 .. $#systems)
		{
			my @outages = figures($systems[$i], $event, 'outage');
			my ($from, $to, $y) = ($x->(min(@outages)), $x->(max(@outages)), $row_y->($i));
			my $color = $systems[$i]{class} eq 'Peers::QuantaDB' ? $blue : $orange;
			my @place = $from > $left + $panel_width / 2 ? ($from - 8, $y + 4, 'end') : ($to + 8, $y + 4, 'start');
			push @svg, sprintf('<g fill="%s"><path d="M%.1f %dH%.1f" stroke="%s" stroke-width="2"/><circle cx="%.1f" cy="%d" r="4"/>%s</g>',
				$color, $from, $y, $to, $color, $x->(median(@outages)), $y, $text->(@place, seconds(median(@outages))));
		}
		$left += $panel_width + $gap;
	}
	my $height = $bottom + 26;
	return join "\n", qq{<svg xmlns="http://www.w3.org/2000/svg" width="$width" height="$height" viewBox="0 0 $width $height"}
	  . qq{ font-family="Helvetica, Arial, sans-serif" font-size="13" fill="$grey">}, @svg, "</svg>\n";
}

sub store
{
	my ($path, $text) = @_;
	open(my $file, '>', $path) or die "could not open \"$path\": $!";
	print {$file} $text;
	close $file or die "could not write \"$path\": $!";
	print "wrote $path\n";
	return;
}

sub cells { my ($table) = @_; return map { [/\| ([^|]*) (?=\|)/g] } grep { !/^\|---/ } split /\n/, $table }

# The new figures for the rows and columns of the old table, because a page may show only some of them.
sub same_selection
{
	my ($old, $new) = @_;
	my ($old_head, @old_rows) = cells($old);
	my ($head, @rows) = cells($new);
	my %column = map { $head->[$_] => $_ } 0 .. $#$head;
	my %is_known = map { $_->[0] => 1 } @rows;
	my %is_shown = map { $_->[0] => 1 } @old_rows;
	$is_known{$_} or die "peers: no system has the title \"$_\"\n" for sort keys %is_shown;
	my @columns = map { $column{$_} // die "peers: there is no column \"$_\"\n" } @$old_head;
	return table(map { [ @$_[@columns] ] } $head, grep { $is_shown{ $_->[0] } } @rows);
}

# Updates the table whose first two columns have the same headings.
sub replace_table
{
	my ($path, $table) = @_;
	my ($head) = $table =~ /^((?:\|[^|]*){2}\|)/;
	my $text = QuantaCluster::slurp($path);
	$text =~ s/^(\Q$head\E.*\n(?:\|.*\n)+)/same_selection("$1", $table)/me
	  or die "\"$path\" has no table that begins with $head";
	return store($path, $text);
}

sub update_docs
{
	my (@systems) = @_;
	store('docs/images/peers.svg', plot(@systems));
	replace_table($_, summary(@systems)) for 'README.md', 'docs/reference/performance.md';
	replace_table('docs/internals/benchmarks.md', details(@systems));
	return;
}

1;
