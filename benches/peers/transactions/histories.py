"""Writes Elle's histories of a strictly serializable store, optionally with one planted anomaly.

It shares no code with either checker.
"""

import heapq
import itertools
import json
import random
from collections.abc import Iterable, Iterator
from pathlib import Path

CLIENTS = 50
UNKNOWN_SHARE = 0.02
ACTIVE_KEYS = 10
MAX_OPERATIONS = 4
MAX_WRITES_PER_KEY = 32
LISTS, REGISTERS = "list-append", "rw-register"

# Concurrent transactions on two keys of their own. "wx1" writes 1 to x, "rx12" reads x after the writes of 1 and 2,
# and "rx" reads it before any write.
ANOMALIES = {
    "G0": ["ok wx1 wy1", "ok wx2 wy2", "ok rx12 ry21"],
    "G1a": ["fail wx1", "ok rx1 wy1"],
    "G1b": ["ok wx1 wx2", "ok rx1 wy1"],
    "G1c": ["ok wx1 ry1", "ok wy1 rx1"],
    "G-single": ["ok wx1 wy1", "ok rx ry1"],
    "G2-item": ["ok rx wy1", "ok ry wx1"],
    "lost-update": ["ok rx wx1", "ok rx wx2"],
}
PLANTED_KEYS = "xy"

# A read has the values that were written to its key so far, and a write its one value.
Operation = tuple[str, int, list[int]]
# The process, the type, and the transaction.
Event = tuple[int, str, list[Operation]]


def draw_transactions(rng: random.Random) -> Iterator[list[Operation]]:
    writes = [0] * ACTIVE_KEYS

    def draw_operation() -> Operation:
        slot = rng.randrange(ACTIVE_KEYS)
        retired, written = divmod(writes[slot], MAX_WRITES_PER_KEY)
        key = len(PLANTED_KEYS) + retired * ACTIVE_KEYS + slot
        if rng.getrandbits(1):
            return "r", key, []
        writes[slot] += 1
        return "w", key, [written + 1]

    while True:
        yield [draw_operation() for _ in range(rng.randint(1, MAX_OPERATIONS))]


def valid_events(count: int) -> Iterator[Event]:
    """Each transaction takes effect at one moment between its events. Half of those of unknown outcome never do."""
    rng = random.Random(count)
    transactions = itertools.islice(draw_transactions(rng), count)
    store: dict[int, list[int]] = {}

    def apply(f: str, key: int, values: list[int]) -> Operation:
        store[key] = store.get(key, []) + values
        return f, key, store[key] if f == "r" else values

    def client(process: int) -> Iterator[tuple[float, Event | None]]:
        times = itertools.accumulate(rng.expovariate(1) for _ in itertools.count())
        for transaction in transactions:
            yield next(times), (process, "invoke", transaction)
            # The merge resumes this client at the time that it has yielded.
            yield next(times), None
            is_known = rng.random() >= UNKNOWN_SHARE
            answers = [apply(*op) for op in transaction] if is_known or rng.getrandbits(1) else transaction
            yield next(times), (process, "ok" if is_known else "info", answers)
            # Jepsen gives a client a new process after an unknown outcome.
            process += 0 if is_known else CLIENTS

    merged = heapq.merge(*map(client, range(CLIENTS)), key=lambda timed: timed[0])
    return (event for _, event in merged if event)


def planted_events(count: int, anomaly: str) -> Iterator[Event]:
    """Plants the anomaly in the middle of a valid history."""
    completions = [
        (process, kind, [(op[0], PLANTED_KEYS.index(op[1]), [int(digit) for digit in op[2:]]) for op in ops])
        for process, (kind, *ops) in enumerate(map(str.split, ANOMALIES[anomaly]), CLIENTS * (count + 1))
    ]
    events = valid_events(count)
    yield from itertools.islice(events, count)
    yield from ((process, "invoke", transaction) for process, _, transaction in completions)
    yield from completions
    yield from events


def to_elle_op(op: Operation, workload: str, is_answered: bool) -> list[object]:
    f, key, values = op
    if f == "w":
        return ["append" if workload == LISTS else "w", key, values[0]]
    if not is_answered or not values:
        return ["r", key, None]
    return ["r", key, values if workload == LISTS else values[-1]]


def write(path: Path, workload: str, events: Iterable[Event]) -> None:
    """The file's suffix chooses between EDN and JSON."""
    is_json = path.suffix == ".json"
    with path.open("w") as file:
        for index, (process, kind, transaction) in enumerate(events):
            value = [to_elle_op(op, workload, kind == "ok") for op in transaction]
            event = {"index": index, "time": 1000 * index, "type": kind, "process": process, "f": "txn", "value": value}
            if is_json:
                print("," if index else "[", json.dumps(event, separators=(",", ":")), sep="", file=file)
            else:
                # Every string becomes a keyword.
                text = json.dumps(event, separators=(" ", " "))
                print(text.replace('" ', " ").replace('"', ":").replace("null", "nil"), file=file)
        file.write("]\n" if is_json else "")
