"""Records transactions of a PostgreSQL at one isolation level, and prints them as a history in Elle's JSON.

libpq's variables (PGHOST, PGUSER and so on) name the server. The program creates a table, and drops it at its end.
"""

import argparse
import json
import random
import sys
import threading
import time
import uuid
from collections import Counter
from collections.abc import Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import NamedTuple

import psycopg2
from psycopg2.extensions import TransactionRollbackError

ACTIVE_KEYS = 8
MAX_OPERATIONS = 4
MAX_WRITES_PER_KEY = 32
# The keys below this one belong to `interleave_pairs`.
FIRST_RANDOM_KEY = 3
# Each workload's write, and the type of its column.
WORKLOADS = {"list-append": ("append", "integer[] DEFAULT '{}'"), "rw-register": ("w", "integer")}
STATEMENTS = {
    "r": "SELECT value FROM {table} WHERE key = %(key)s",
    "w": "UPDATE {table} SET value = %(value)s WHERE key = %(key)s",
    "append": "UPDATE {table} SET value = value || %(value)s WHERE key = %(key)s",
}


class Operation(NamedTuple):
    f: str
    key: int
    value: int | list[int] | None = None


Transaction = list[Operation]


class History:
    """The events of all clients, in the order of real time."""

    def __init__(self) -> None:
        self.events: list[str] = []
        self.counts: Counter[str] = Counter()
        self.lock = threading.Lock()
        self.start = time.monotonic_ns()

    def add(self, process: int, kind: str, transaction: Transaction) -> None:
        with self.lock:
            place = {"index": len(self.events), "time": time.monotonic_ns() - self.start, "process": process}
            self.events.append(json.dumps({**place, "type": kind, "f": "txn", "value": transaction}))
            self.counts[kind] += 1


class Client:
    def __init__(self, process: int, level: str, table: str, history: History) -> None:
        self.process, self.table, self.history = process, table, history
        self.connection = psycopg2.connect("")
        self.connection.set_session(isolation_level=level.replace("-", " "))

    def steps(self, transaction: Transaction) -> Iterator[None]:
        """Carries a transaction out, and pauses after each statement. Any error but a rollback ends the program."""
        self.history.add(self.process, "invoke", transaction)
        answers = []
        try:
            with self.connection, self.connection.cursor() as cursor:
                for op in transaction:
                    cursor.execute(STATEMENTS[op.f].format(table=self.table), op._asdict())
                    answers.append(op._replace(value=cursor.fetchall()[0][0]) if op.f == "r" else op)
                    yield
        except TransactionRollbackError:
            self.history.add(self.process, "fail", transaction)
        else:
            self.history.add(self.process, "ok", answers)

    def run(self, transactions: Iterable[Transaction]) -> None:
        for transaction in transactions:
            list(self.steps(transaction))


def draw_transactions(write: str, count: int) -> list[Transaction]:
    """A key's writes have the values 1, 2 and so on. After its last one a new key takes its place."""
    writes = [0] * ACTIVE_KEYS

    def draw_operation() -> Operation:
        slot = random.randrange(ACTIVE_KEYS)
        retired, written = divmod(writes[slot], MAX_WRITES_PER_KEY)
        key = FIRST_RANDOM_KEY + retired * ACTIVE_KEYS + slot
        if random.getrandbits(1):
            return Operation("r", key)
        writes[slot] += 1
        return Operation(write, key, written + 1)

    return [[draw_operation() for _ in range(random.randint(1, MAX_OPERATIONS))] for _ in range(count)]


def interleave_pairs(outer: Client, inner: Client, write: str) -> None:
    """Attempts a lost update and a write skew, so that the verdicts do not depend on how threads are scheduled."""
    for x, y in [(0, 0), (1, 2)]:
        paused = outer.steps([Operation("r", x), Operation(write, y, 2)])
        next(paused)
        inner.run([[Operation("r", y), Operation(write, x, 1)]])
        list(paused)
        inner.run([[Operation("r", x), Operation("r", y)]])


def record(level: str, workload: str, count: int, concurrency: int) -> History:
    write, column = WORKLOADS[workload]
    transactions, history, table = draw_transactions(write, count), History(), f"quorate_{uuid.uuid4().hex}"
    clients = [Client(process, level, table, history) for process in range(concurrency)]
    owner = psycopg2.connect("")
    owner.autocommit = True
    with owner.cursor() as cursor:
        cursor.execute(f"CREATE TABLE {table} (key integer PRIMARY KEY, value {column})")
        try:
            last_key = max(op.key for transaction in transactions for op in transaction)
            cursor.execute(f"INSERT INTO {table} (key) SELECT generate_series(0, %s)", [last_key])
            interleave_pairs(clients[0], clients[1], write)
            # The clients share one iterator, so that all of them work on the same few keys.
            remaining = iter(transactions)
            with ThreadPoolExecutor(concurrency) as threads:
                list(threads.map(lambda client: client.run(remaining), clients))
        finally:
            for client in clients:
                client.connection.close()
            cursor.execute(f"DROP TABLE {table}")
    return history


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("level", choices=["read-committed", "repeatable-read", "serializable"])
    parser.add_argument("--workload", choices=WORKLOADS, default="list-append")
    parser.add_argument("--transactions", type=int, default=5000)
    parser.add_argument("--clients", type=int, default=8)
    options = parser.parse_args()
    if options.transactions < 1 or options.clients < 2:
        parser.error("give at least one transaction and two clients")
    try:
        history = record(options.level, options.workload, options.transactions, options.clients)
    except psycopg2.Error as error:
        parser.exit(2, f"nothing is recorded, since PostgreSQL has failed: {error}")
    print("[", ",\n".join(history.events), "]", sep="")
    print(f"{history.counts['ok']} transactions committed, {history.counts['fail']} rolled back", file=sys.stderr)


if __name__ == "__main__":
    main()
