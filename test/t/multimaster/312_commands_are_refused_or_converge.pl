# Two regions go through every form of DDL, maintenance, a restore and a rebuild while they write.  Each
# command is refused, or the copies converge with every lost write reported.  t/long/225 is the long form.
use strict;
use warnings;
use FindBin;
use lib "$FindBin::Bin/../../chaos";
use PeersCommands;
use PeersLedger;
use PeersProcedures;
use QuantaPeers;
use Test::More;

QuantaPeers::skip_unless_supported();
my $run = PeersCommands->new(seed => $ENV{QUANTADB_SEED} // 1, cuts => 0.1);
PeersProcedures::run_all($run);
PeersLedger::judge($run);
done_testing();
