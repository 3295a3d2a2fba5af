# plpgsql_check finds no fault in a function in PL/pgSQL, and PostgreSQL's validator none in a function in SQL.
# CREATE EXTENSION checks neither, so a misspelled column would otherwise show only when its statement runs.
#
# Debian 12 has plpgsql_check only for PostgreSQL 15, which the extension refuses.  The test therefore creates the
# tables and functions as ordinary objects, and never calls them.
use strict;
use warnings;
use FindBin;
use QuantaCluster;
use Test::More;

my $libraries = QuantaCluster::run_ok("$ENV{PG_BINDIR}/pg_config", '--pkglibdir') =~ s/\n//r;
plan(skip_all => 'plpgsql_check is not installed') if !-e "$libraries/plpgsql_check.so";

my @harmless = (
	# Literals and the answers of peers are converted on assignment.
	qr/: target type is different type than source type: cast "text" value/,
	# The checker tries to evaluate these expressions.
	qr/^check_rewrite:\d+: .* can only be called in a table_rewrite event trigger/,
	qr/^purge_due:\d+: query "SELECT \* FROM quantadb_mm.purgeable .* returned 5 columns/,
	# The statements that use the catalogs of PostgreSQL 16 remain unchecked on 15.
	QuantaCluster::server_version() >= 16 ? () : (
		qr/^review_subscription:\d*: (?:column "suborigin" does not exist|unused parameter)/));

my $c = QuantaCluster->new(n => 1);
$c->create_first(1);
my $script = join "\n", map { QuantaCluster::slurp($_) } glob "$FindBin::Bin/../../../sql/multimaster/[0-8]*.sql";
$script =~ s/^(?:\\echo|SELECT pg_extension_config_dump).*//gm;
$script =~ s/'server_version_num'\)::int < \K\d+/0/;
$script =~ s/MODULE_PATHNAME/quantadb/g;
$script =~ s/\@extschema\@/public/g;
$c->sql(1, <<"SQL");
CREATE EXTENSION quantadb;
CREATE SCHEMA checker;
CREATE EXTENSION plpgsql_check SCHEMA checker;
BEGIN;
SET LOCAL check_function_bodies = off;
$script
CREATE FUNCTION public.planted_plpgsql() RETURNS void
LANGUAGE plpgsql AS 'DECLARE unused int; BEGIN PERFORM nothing FROM quantadb_mm.peers; END';
CREATE FUNCTION public.planted_sql() RETURNS int
LANGUAGE sql AS 'SELECT nothing FROM quantadb_mm.peers';
COMMIT;
SQL

# Later versions of the checker have more kinds of warning, so the query names those that count.
my @findings = split /\n/, $c->sql(1, <<'SQL');
CREATE FUNCTION checker.validate(function oid) RETURNS text LANGUAGE plpgsql SET search_path = pg_catalog AS $$
BEGIN
	PERFORM fmgr_sql_validator(function);
	RETURN NULL;
EXCEPTION WHEN OTHERS THEN
	RETURN SQLERRM;
END
$$;
WITH ours AS MATERIALIZED (
	SELECT p.oid, proname, lanname,
		CASE prorettype WHEN 'trigger'::regtype THEN 'quantadb_mm.changes'::regclass ELSE 0 END AS relation
	FROM pg_proc p JOIN pg_language l ON l.oid = prolang
	WHERE pronamespace IN ('public'::regnamespace, 'quantadb_mm'::regnamespace)
), findings AS (
	SELECT proname, lineno, concat_ws(': ', message, detail) AS message
	FROM ours, checker.plpgsql_check_function_tb(oid, relation, fatal_errors => false)
	WHERE lanname = 'plpgsql' AND (level = 'error' OR message ~ '^(unused|never read|unreachable|target type)|shadows')
	UNION
	SELECT proname, NULL, message FROM ours, checker.validate(oid) message WHERE lanname = 'sql' AND message IS NOT NULL
)
SELECT format('%s:%s: %s', proname, lineno, regexp_replace(message, '\s+', ' ', 'g')) FROM findings ORDER BY 1;
SQL

my $planted = join "\n", grep { /^planted_/ } @findings;
like($planted, qr/^planted_plpgsql:1: column "nothing" does not exist/m, 'a wrong column is noticed in PL/pgSQL');
like($planted, qr/^planted_plpgsql:1: unused variable/m, 'and so is an unused variable');
like($planted, qr/^planted_sql:: column "nothing" does not exist/m, 'a wrong column is noticed in SQL');
my $ignored = join '|', '^planted_', @harmless;
is(join('', map { "$_\n" } grep { !/$ignored/ } @findings), '', 'our functions have no such faults');
done_testing();
