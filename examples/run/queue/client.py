"""A client of Redis' streams for the workloads `kafka` and `broadcast` of `quorate run`."""

import json
import socket
import sys
from typing import Any, TextIO

PAGE = 5


def receive(redis: TextIO) -> Any:
    line = redis.readline().strip()
    if not line or line.startswith("-"):
        raise OSError(line or "the connection was closed")
    if line.startswith("*"):
        return [receive(redis) for _ in range(int(line[1:]))]
    return receive(redis) if line.startswith("$") else line


def call(redis: TextIO, *words: object) -> Any:
    print(*words, file=redis, flush=True)
    return receive(redis)


def add(redis: TextIO, key: str, message: int) -> int:
    """Redis numbers the entries 0-1, 0-2 and so on."""
    return int(call(redis, "XADD", key, "0-*", "message", message)[2:])


def entries(redis: TextIO, key: str, offset: int, *options: object) -> list[tuple[int, int]]:
    found = call(redis, "XRANGE", key, f"0-{offset}", "+", *options)
    return [(int(name[2:]), int(fields[1])) for name, fields in found]


def result(redis: TextIO, op: dict[str, Any]) -> dict[str, Any]:
    if op["f"] == "send":
        return {"offset": add(redis, op["key"], op["msg"])}
    if op["f"] == "poll":
        return {"msgs": {key: entries(redis, key, offset, "COUNT", PAGE) for key, offset in op["offsets"].items()}}
    if op["f"] == "broadcast":
        add(redis, "all", op["message"])
        return {}
    return {"messages": [message for _, message in entries(redis, "all", 0)]}


def answer(op: dict[str, Any]) -> dict[str, Any]:
    outcome = "fail"
    try:
        with socket.create_connection((sys.argv[1], 6379), timeout=1) as link:
            outcome = "info"  # From here on the operation may have happened.
            return {"type": "ok", "result": result(link.makefile("rw"), op)}
    except OSError as error:
        return {"type": outcome, "error": str(error)}


for line in sys.stdin:
    print(json.dumps(answer(json.loads(line))), flush=True)
