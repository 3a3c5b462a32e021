"""Kills a process that checkpoints, until its database cannot be opened. It needs `pip install duckdb`."""

import os
import random
import signal
import sys
import tempfile
import time

import duckdb

KILLS = 3000


def work(file: str, ready: int) -> None:
    link = duckdb.connect(file, config={"threads": 1})
    link.execute("CREATE TABLE IF NOT EXISTS kept AS SELECT 42 AS answer")
    link.execute("CREATE TABLE IF NOT EXISTS counter AS SELECT 0 AS value")
    os.write(ready, b".")
    while True:
        link.execute("UPDATE counter SET value = value + 1; CHECKPOINT")


with tempfile.TemporaryDirectory() as folder:
    for kill in range(KILLS):
        receiver, sender = os.pipe()
        if (child := os.fork()) == 0:
            try:
                work(f"{folder}/db", sender)
            except duckdb.Error as error:
                print(f"DuckDB {duckdb.__version__}, after {kill} kills: {error}", flush=True)
            os._exit(1)
        os.close(sender)
        if not os.read(receiver, 1):
            sys.exit(1)
        os.close(receiver)
        time.sleep(random.uniform(0, 0.02))
        os.kill(child, signal.SIGKILL)
        os.waitpid(child, 0)
print(f"the database has survived {KILLS} kills")
