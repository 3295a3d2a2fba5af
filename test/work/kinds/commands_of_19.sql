-- The commands that PostgreSQL 19 has added.
--@ needs version_19
--@ transaction
CREATE TABLE t (id int PRIMARY KEY, pad text) USING <am>;
INSERT INTO t SELECT g, md5(g::text) FROM generate_series(<rows>, 1, -1) g;
CREATE TABLE online (id int PRIMARY KEY, pad text) USING heap;
INSERT INTO online TABLE t;
--@ transaction open
DELETE FROM t WHERE id % 3 = 0;
REPACK t USING INDEX t_pkey;
--@ alone
REPACK (CONCURRENTLY) online;
WAIT FOR LSN '0/1' WITH (MODE 'primary_flush');
