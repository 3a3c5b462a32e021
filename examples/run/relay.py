"""relay.py ADDRESSES: passes each operation to a server that answers it as a client would, at port 7000."""

import json
import random
import socket
import sys
from typing import TextIO


class Relay:
    def __init__(self, addresses: str) -> None:
        self.addresses = addresses.split(",")
        self.link: TextIO | None = None

    def answer(self, request: str) -> str:
        outcome = "fail"
        try:
            if self.link is None:
                with socket.create_connection((random.choice(self.addresses), 7000), timeout=1) as connection:
                    self.link = connection.makefile("rw")
            outcome = "info"  # From here on the operation may have happened.
            print(request, end="", file=self.link, flush=True)
            if not (reply := self.link.readline()).endswith("\n"):
                raise OSError("the connection was closed")
        except OSError as error:
            reply = json.dumps({"type": outcome, "error": str(error)}) + "\n"
        if json.loads(reply)["type"] != "ok":
            self.link = None
        return reply


relay = Relay(sys.argv[1])
for line in sys.stdin:
    print(relay.answer(line), end="", flush=True)
