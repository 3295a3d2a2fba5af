"""Prints "listening", and then the payload of each notification on the channel "events" until one is "end".

Argument: connection string. It does not reconnect, so a lost connection ends it with an error.
"""
import select
import sys

import psycopg2


def listen(conninfo: str) -> None:
    connection = psycopg2.connect(conninfo)
    connection.autocommit = True
    connection.cursor().execute("LISTEN events")
    print("listening", flush=True)
    while True:
        while connection.notifies:
            payload = connection.notifies.pop(0).payload
            if payload == "end":
                return
            print(payload, flush=True)
        select.select([connection], [], [])
        connection.poll()


listen(sys.argv[1])
