"""The main thread and a second one each add to a counter, by the function that the argument names."""

import os
import sys
import threading
import time
from collections.abc import Iterator

LOCK = threading.Lock()
total = 0


def store(value: int) -> None:
    global total
    total = value


def load() -> int:
    return total


def numbers() -> "Iterator[int]":
    yield 1


def function() -> None:
    store(total + 1)  # function


def builtin() -> None:
    global total
    total = int(total) + 1  # builtin


def locked() -> None:
    with LOCK:
        function()


def atomic() -> None:
    """From 3.11 on, no switch comes at a return, between lines, or where a generator is made."""
    global total
    if sys.version_info < (3, 11):
        return locked()
    seen = load()
    _ = numbers()
    total = seen + 1


def busy() -> None:
    rounds = 0
    if threading.current_thread() is threading.main_thread():
        time.sleep(0.002)
    else:
        while total == 0:
            rounds += 1
    locked()


def run(gate: threading.Barrier) -> None:
    gate.wait()
    globals()[sys.argv[1]]()


def main() -> None:
    gate = threading.Barrier(2)
    other = threading.Thread(target=run, args=(gate,))
    other.start()
    run(gate)
    other.join()
    assert total == 2, "an update was lost"
    assert sys.gettrace() is None and sys.getprofile() is None
    print("passed", flush=True)


main()
while "--forever" in sys.argv:
    print("with hooks" if os.path.exists("/quorate/hooks.so") else "without hooks")
    time.sleep(0.005)
    total = 0
    main()
