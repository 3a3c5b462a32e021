"""Two threads can both find the pool empty."""

import threading

pool: dict[str, object] = {}
seen: list[object] = []


def connect() -> object:
    return object()


def use_connection() -> None:
    if "db" not in pool:
        pool["db"] = connect()
    seen.append(pool["db"])


thread = threading.Thread(target=use_connection)
thread.start()
use_connection()
thread.join()
assert seen[0] is seen[1], "connected twice"
