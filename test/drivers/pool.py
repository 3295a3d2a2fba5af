"""Inserts numbers through psycopg's pool until a file exists, and prints how many.

Arguments: connection string, that file. Only transaction blocks are retried, and only after 40001.
"""
import os
import sys

from psycopg import errors
from psycopg_pool import ConnectionPool

INSERT = "INSERT INTO t VALUES ('psycopg', %s) RETURNING x"
n = 0
with ConnectionPool(sys.argv[1], min_size=2, kwargs={"autocommit": True, "prepare_threshold": 0}) as pool:
    while not os.path.exists(sys.argv[2]):
        with pool.connection() as connection:
            assert connection.execute(INSERT, [n]).fetchall() == [(n,)]
            n += 1
            try:
                with connection.transaction():
                    connection.execute(INSERT, [n])
                    connection.execute(INSERT, [n + 1])
                n += 2
            except errors.SerializationFailure:
                pass
    assert pool.get_stats()["connections_num"] == 2
print(n)
