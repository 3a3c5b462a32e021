"""A client of ZooKeeper for `quorate run`, in its wire protocol. Each key is a znode below the root.

ZooKeeper promises that writes are linearizable. It promises that of a read only if a write of the same session
comes before it: `sync` is not enough. So each read follows a write to the root.
"""

import json
import random
import socket
import struct
import sys
from typing import Any

CREATE, GET_DATA, SET_DATA, CLOSE_SESSION = 1, 4, 5, -11
NO_NODE, BAD_VERSION, NODE_EXISTS = -101, -103, -110
ANY_VERSION = -1


class Refused(Exception):
    """The request had no effect. The argument is ZooKeeper's error code."""


def encode(*fields: int | bytes) -> bytes:
    return b"".join(struct.pack(">i", f) if isinstance(f, int) else encode(len(f)) + f for f in fields)


class Session:
    def __init__(self, address: str) -> None:
        self.link = socket.create_connection((address, 2181), timeout=1).makefile("rwb")
        self.xid = 0
        # The protocol's version, the last zxid seen, a timeout, no session to resume, its password, not read-only.
        self.exchange(struct.pack(">iqiqi16s?", 0, 0, 4000, 0, 16, b"", False))

    def exchange(self, request: bytes) -> bytes:
        self.link.write(encode(request))
        self.link.flush()
        size = int.from_bytes(self.link.read(4), "big")
        reply = self.link.read(size)
        if not reply or len(reply) < size:
            raise OSError("the connection was closed")
        return reply

    def call(self, *fields: int | bytes, end: bytes = b"") -> bytes:
        self.xid += 1
        reply = self.exchange(encode(self.xid, *fields) + end)
        xid, _zxid, code = struct.unpack_from(">iqi", reply)
        assert xid == self.xid
        if code in (NO_NODE, BAD_VERSION, NODE_EXISTS):
            raise Refused(code)
        if code:
            raise OSError(f"error {code}")
        return reply[16:]

    def read(self, path: bytes) -> tuple[int | None, int]:
        """Returns the znode's value and version."""
        self.call(SET_DATA, b"/", b"", ANY_VERSION)
        try:
            reply = self.call(GET_DATA, path, end=b"\0")  # No watch.
        except Refused:
            return None, ANY_VERSION
        size = int.from_bytes(reply[:4], "big")
        value, version = struct.unpack_from(f">4x{size}s32xi", reply)
        return int(value), version

    def write(self, path: bytes, value: int, version: int) -> None:
        self.call(SET_DATA, path, b"%d" % value, version)

    def create(self, path: bytes, value: int) -> None:
        self.call(CREATE, path, b"%d" % value, 1, 31, b"world", b"anyone", 0)  # All may do all; no flags.


def perform(session: Session, op: dict[str, Any]) -> dict[str, Any]:
    path = f"/{op['key']}".encode()
    if op["f"] == "write":
        try:
            session.write(path, op["value"], ANY_VERSION)
        except Refused:
            session.create(path, op["value"])
        return {}
    value, version = session.read(path)
    if op["f"] == "read":
        return {"value": value}
    if value != op["old"]:
        return {"succeeded": False}
    if value is None:
        session.create(path, op["new"])
    else:
        session.write(path, op["new"], version)
    return {"succeeded": True}


session: Session | None = None
for line in sys.stdin:
    outcome = "fail"
    try:
        # A client moves on now and then, so that it sees what each server holds.
        if session and random.random() < 0.1:
            session.call(CLOSE_SESSION)
            session = None
        if session is None:
            session = Session(random.choice(sys.argv[1].split(",")))
        outcome = "info"  # From here on a write may have happened.
        answer = {"type": "ok", "result": perform(session, json.loads(line))}
    except Refused as error:
        answer = {"type": "fail", "error": f"error {error}"}
    except OSError as error:
        answer, session = {"type": outcome, "error": str(error)}, None
    print(json.dumps(answer), flush=True)
