# No token, and neither the URLs nor the secret of the webhooks, reaches the log with a statement or its parameters.
use strict;
use warnings;
use DBI;
use QuantaCluster;
use Test::More;

my $c = QuantaCluster->new_cluster(n => 1, conf => <<'CONF');
log_statement = all
log_min_duration_statement = 0
log_parameter_max_length_on_error = -1
CONF
my @tokens = map { $c->sql(1, "SELECT quantadb_${_}_token()") } qw(join api link);
my ($join, $api, $link) = @tokens;
my $node = $c->node(1);
my $db = DBI->connect("dbi:Pg:dbname=postgres;host=$node->{host};port=$node->{sql}", 'postgres', '',
	{ PrintError => 0, PrintWarn => 0 }) or die DBI->errstr;
my $digits = '314159265358';
my $broken = $join =~ s/(?<=^.{40})/\n  /r;

for my $case (
	[ 'a refused join', "SELECT quantadb_join('127.0.0.1:$node->{http}', '$join')" ],
	[ 'a refused link', "SELECT quantadb_add_link('', '127.0.0.1:$node->{sql}', '$link')" ],
	[ 'a line break', "SELECT '$broken'" ],
	[ 'a syntax error', "SELECT quantadb_revoke_api_token('x' '$api')" ],
	[ 'a parameter', 'SELECT ?::text::int', $api ],
	[ 'a token without quotes', 'SELECT qdbapi.e123456789abcdef.' . $digits . 'a' x 20 ],
	[ 'a dynamic statement', "DO \$\$BEGIN EXECUTE 'SELECT $link'; END\$\$" ],
	[ "the webhooks' secret", q{SELECT quantadb_set('webhook_secret', 'a ) it''s PLANTED'), 'visible'} ],
	[ 'a URL', q{SELECT quantadb_set('webhooks', 'PLANTED://example')} ],
	[ 'named arguments', q{SELECT QUANTADB_SET (value => $x$) PLANTED$x$, name => 'webhook_secret')} ],
	[ 'a missing comma', q{SELECT quantadb_set('webhook_secret' 'PLANTED')} ],
	[ 'a missing quote', q{SELECT quantadb_set('webhook_secret', 'PLANTED)} ],
	[ 'wrong quotes', q{SELECT quantadb_set('webhook_secret', "PLANTED")} ],
	[ 'a bound secret', 'SELECT quantadb_set(?, ?), 1 / pg_backend_pid() / 0', 'webhook_secret', "it's PLANTED" ],
	[ 'a secret in a block', q{DO $$BEGIN PERFORM quantadb_set('webhook_secret', 'PLANTED'); END$$} ])
{
	my ($name, $sql, @parameters) = @$case;
	my $start = length $c->log_of(1);
	$db->do($sql, undef, @parameters);
	my $log = substr($c->log_of(1), $start);
	my $secrets = join '|', 'PLANTED', $digits, map { (split /[.]/)[2] =~ /^(.{12}).*(.{12})$/ } @tokens;
	ok($log =~ /\*{5}/ && $log !~ /$secrets/, "$name is masked") or diag($log);
}
my $id = (split /[.]/, $join)[1];
like($c->log_of(1), qr/The statement was: SELECT quantadb_join\('[\d.:]+', 'qdbjoin[.]$id[.]\*{32}[.]/,
	"an error still has its statement, with the token's ID");
like($c->log_of(1), qr/quantadb_set\('webhook_secret'\*+\), 'visible'/, 'only the arguments are masked');
$db->do("SELECT quantadb_set('no_such_setting', 'webs'), 'webhooks'");
like($c->log_of(1), qr/STATEMENT:  SELECT quantadb_set\('no_such_setting', 'webs'\)/, 'other statements are as before');
is($db->selectrow_array("SELECT current_query() -- $api"), "SELECT current_query() -- $api", 'and so is the query');
$db->disconnect;
done_testing();
