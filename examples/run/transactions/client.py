"""client.py ADDRESS multi|plain: sends Redis each transaction's commands, between MULTI and EXEC or without them."""

import json
import socket
import sys
from typing import Any, TextIO

COMMANDS = {"get": "GET {key}", "put": 'SET {key} "{value}"', "append": 'APPEND {key} "{value}"'}


def receive(redis: TextIO) -> Any:
    line = redis.readline()
    if not line.endswith("\n") or line.startswith("-"):
        raise OSError(line.strip() or "the connection was closed")
    if line.startswith("*"):
        return [receive(redis) for _ in range(int(line[1:]))]
    if line.startswith("$"):
        return "" if line == "$-1\n" else receive(redis)
    return line[:-1]


def call(redis: TextIO, command: str) -> Any:
    print(command, file=redis, flush=True)
    return receive(redis)


def answer(ops: list[dict[str, str]]) -> dict[str, Any]:
    commands, outcome = [COMMANDS[op["f"]].format(**op) for op in ops], "fail"
    try:
        with socket.create_connection((sys.argv[1], 6379), timeout=1) as link, link.makefile("rw") as redis:
            outcome = "info"  # From here on the transaction may have happened.
            if sys.argv[2] == "multi":
                replies = [call(redis, command) for command in ["MULTI", *commands, "EXEC"]][-1]
            else:
                replies = [call(redis, command) for command in commands]
    except OSError as error:
        return {"type": outcome, "error": str(error)}
    responses = [{"value": reply} if op["f"] == "get" else {} for op, reply in zip(ops, replies, strict=True)]
    return {"type": "ok", "result": {"responses": responses}}


for request in sys.stdin:
    print(json.dumps(answer(json.loads(request)["ops"])), flush=True)
