"""A client of Redis for `quorate run`: one operation a line in, one answer a line out."""

import json
import socket
import sys
from typing import Any, TextIO


def call(redis: TextIO, *words: object) -> int | None:
    print(*words, file=redis, flush=True)
    reply = redis.readline()
    if not reply or reply.startswith("-"):
        raise OSError(reply.strip() or "the connection was closed")
    return int(redis.readline()) if reply[0] == "$" and reply[1] != "-" else None


def answer(op: dict[str, Any]) -> dict[str, Any]:
    outcome = "fail"
    try:
        with socket.create_connection((sys.argv[1], 6379), timeout=1) as link:
            if op["f"] == "read":
                return {"type": "ok", "result": {"value": call(link.makefile("rw"), "GET", op["key"])}}
            outcome = "info"  # From here on the write may have happened.
            call(link.makefile("rw"), "SET", op["key"], op["value"])
            return {"type": "ok", "result": {}}
    except OSError as error:
        return {"type": outcome, "error": str(error)}


for line in sys.stdin:
    print(json.dumps(answer(json.loads(line))), flush=True)
