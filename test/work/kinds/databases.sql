-- Databases are copied with both strategies and moved, and their sources then change.
--@ first
--@ alone
--@ unless SELECT FROM pg_tablespace WHERE spcname = '<s>'
COPY (SELECT LIMIT 0) TO PROGRAM 'mkdir -p <directory>';
CREATE TABLESPACE <s> LOCATION '<directory>';
--@ alone
--@ unless SELECT FROM pg_database WHERE datname = '<s>'
CREATE DATABASE <s> TEMPLATE template0 STRATEGY WAL_LOG;
--@ transaction
--@ in <s>
CREATE TABLE public.t AS SELECT generate_series(1, <rows>) AS id;
--@ alone
--@ in <s>
VACUUM FULL pg_class;
VACUUM FREEZE public.t;
--@ alone
--@ recover SELECT public.clear_tablespace('<s>') FROM pg_database WHERE datname = '<s>' AND dattablespace = 1663
--@ unless SELECT FROM pg_database WHERE datname = '<s>' AND dattablespace <> 1663
--@ canceled UPDATE pg_database SET datconnlimit = -1 WHERE datname = '<s>'
ALTER DATABASE <s> SET TABLESPACE <s>;
--@ alone
--@ recover SELECT public.clear_tablespace('<s>') FROM pg_database WHERE datname = '<s>' AND dattablespace = 1663
--@ behind UPDATE pg_database SET datconnlimit = -1 WHERE datname = '<s>'
ALTER DATABASE <s> SET TABLESPACE <s>;
--@ later alone
--@ recover SELECT public.clear('base/' || oid) FROM pg_database WHERE datname = '<s>' AND dattablespace <> 1663
--@ unless SELECT FROM pg_database WHERE datname = '<s>_copy'
CREATE DATABASE <s>_copy TEMPLATE <s> STRATEGY FILE_COPY TABLESPACE pg_default;
--@ later transaction
--@ in <s>
DELETE FROM public.t WHERE id % 2 = 0;
CREATE TABLE public.later AS TABLE public.t;
--@ later alone
--@ recover SELECT public.clear('base/' || oid) FROM pg_database WHERE datname = '<s>' AND dattablespace <> 1663
ALTER DATABASE <s> SET TABLESPACE pg_default;
--@ cleanup alone
DROP DATABASE IF EXISTS <s>_copy;
DROP DATABASE IF EXISTS <s> WITH (FORCE);
--@ cleanup alone
--@ recover SELECT public.clear_tablespace('<s>')
DROP TABLESPACE IF EXISTS <s>;
