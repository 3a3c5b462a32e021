"""A client of the key-value store of NATS JetStream for `quorate run`, in its text protocol.

NATS promises that writes are linearizable, also those on a condition. It does not promise that of reads, even of
those from the leader. So a read counts only once its value was written back, on the condition that the key has not
changed. With the argument `setup` after the addresses, this makes the bucket instead.
"""

import base64
import json
import random
import socket
import sys
import time
from typing import Any

ADDRESSES = sys.argv[1].split(",")
NO_MESSAGE, WRONG_LAST_SEQUENCE = 10037, 10071


class Refused(Exception):
    """The request had no effect."""


class Connection:
    def __init__(self) -> None:
        self.link = socket.create_connection((random.choice(ADDRESSES), 4222), timeout=1).makefile("rwb")
        self.inbox = f"_INBOX.{random.getrandbits(64)}"
        self.requests = 0
        self.link.readline()  # The server's INFO.
        self.send('CONNECT {"verbose":false,"headers":true,"no_responders":true}')
        self.send(f"SUB {self.inbox}.* 1")

    def send(self, text: str) -> None:
        self.link.write(f"{text}\r\n".encode())
        self.link.flush()

    def request(self, subject: str, body: object, header: str = "") -> Any:
        self.requests += 1
        reply_to = f"{self.inbox}.{self.requests}"
        head = f"NATS/1.0\r\n{header}\r\n"
        message = head + json.dumps(body)
        self.send(f"HPUB {subject} {reply_to} {len(head)} {len(message)}\r\n{message}")
        while (words := self.link.readline().decode().split()) and words[0] != "-ERR":
            if words[0] == "PING":
                self.send("PONG")
            elif words[0] in ("MSG", "HMSG"):
                payload = self.link.read(int(words[-1]) + 2)
                if words[1] != reply_to:
                    continue
                if words[0] == "HMSG" or not payload.endswith(b"}\r\n"):
                    raise OSError(f"no answer: {payload.decode().strip()}")
                reply = json.loads(payload)
                if "error" not in reply:
                    return reply
                is_refusal = reply["error"].get("err_code") in (NO_MESSAGE, WRONG_LAST_SEQUENCE)
                raise (Refused if is_refusal else OSError)(reply["error"].get("description"))
        raise OSError(" ".join(words) or "the connection was closed")

    def get(self, subject: str) -> tuple[int | None, int]:
        """Returns a value of the key, which may be stale, and its revision."""
        try:
            message = self.request("$JS.API.STREAM.MSG.GET.KV_test", {"last_by_subj": subject})["message"]
        except Refused:
            return None, 0
        return json.loads(base64.b64decode(message["data"])), message["seq"]


def perform(nats: Connection, op: dict[str, Any]) -> dict[str, Any]:
    subject = f"$KV.test.{op['key']}"
    if op["f"] == "write":
        nats.request(subject, op["value"])
        return {}
    value, revision = nats.get(subject)
    swaps = op["f"] == "cas" and value == op["old"]
    nats.request(subject, op["new"] if swaps else value, f"Nats-Expected-Last-Subject-Sequence: {revision}\r\n")
    return {"value": value} if op["f"] == "read" else {"succeeded": swaps}


def make_bucket() -> None:
    # A bucket is a stream that keeps the last message of each subject.
    stream = {"name": "KV_test", "subjects": ["$KV.test.>"], "storage": "file", "num_replicas": len(ADDRESSES)}
    stream |= {"max_msgs_per_subject": 1, "discard": "new", "allow_rollup_hdrs": True, "deny_delete": True}
    while True:
        try:
            Connection().request("$JS.API.STREAM.CREATE.KV_test", stream)
            return
        except OSError as error:
            print(error, file=sys.stderr)
            time.sleep(0.5)


def serve() -> None:
    nats = None
    for line in sys.stdin:
        outcome = "fail"
        try:
            nats = nats or Connection()
            outcome = "info"  # From here on a write may have happened.
            answer = {"type": "ok", "result": perform(nats, json.loads(line))}
        except Refused as error:
            answer = {"type": "fail", "error": str(error)}
        except OSError as error:
            answer, nats = {"type": outcome, "error": str(error)}, None
        print(json.dumps(answer), flush=True)


if sys.argv[2:] == ["setup"]:
    make_bucket()
else:
    serve()
