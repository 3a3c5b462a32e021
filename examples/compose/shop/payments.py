"""A mock of the payment provider. It ignores a request whose Idempotency-Key it has seen."""

import time
from http.server import HTTPServer

from web import JsonHandler

charged_orders: list[int] = []
keys: set[str] = set()


class Charges(JsonHandler):
    def do_POST(self) -> None:
        order = self.body()["order"]
        key = self.headers["Idempotency-Key"]
        if key not in keys:
            charged_orders.append(order)
            print(f"charged order {order}")
        if key:
            keys.add(key)
        time.sleep(0.1)  # A real provider has to ask a bank.
        self.answer("ok")

    def do_GET(self) -> None:
        self.answer(charged_orders)


HTTPServer(("", 4000), Charges).serve_forever()
