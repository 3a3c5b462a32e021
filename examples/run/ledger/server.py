"""Two accounts that always hold 100 together. With `separate`, a transfer saves them one after the other."""

import json
import os
import sys
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

from antithesis.assertions import always, sometimes

data, saving = Path(sys.argv[1]), sys.argv[2]


def save(balances: dict[str, int]) -> None:
    with open(data / "new", "w") as file:
        json.dump(balances, file)
        file.flush()
        os.fsync(file.fileno())
    os.replace(data / "new", data / "balances")


def load() -> dict[str, int]:
    file = data / "balances"
    balances: dict[str, int] = json.loads(file.read_text()) if file.exists() else {"a": 50, "b": 50}
    always(sum(balances.values()) == 100, "no money is lost", balances)
    return balances


class Ledger(BaseHTTPRequestHandler):
    timeout = 1

    def do_GET(self) -> None:
        self.send_response(200)
        self.end_headers()
        self.wfile.write(json.dumps(load()).encode())

    def do_POST(self) -> None:
        _, giver, taker, amount = self.path.split("/")
        balances = load()
        is_covered = balances[giver] >= int(amount)
        sometimes(not is_covered, "a transfer is refused", {})
        if is_covered:
            balances[giver] -= int(amount)
            if saving == "separate":
                save(balances)
            balances[taker] += int(amount)
            save(balances)
        self.do_GET()


HTTPServer(("0.0.0.0", 8000), Ledger).serve_forever()
