"""A shop that can charge an order twice. The argument says which of its programs this is."""

import json
import sys
import time
from contextlib import suppress
from http.client import HTTPException
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.request import urlopen

ORDERS = 8
PAID = "http://orders:8000/paid"
CHARGES = "http://payments:8000/charges"


def serve(verb: str, seconds: float) -> None:
    """Keeps a list of orders, to which a POST adds one."""
    orders: list[int] = []

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            orders.append(json.loads(self.rfile.read(int(self.headers["Content-Length"])))["order"])
            print(f"{verb} order {orders[-1]}", flush=True)
            time.sleep(seconds)
            self.answer(201, b"")

        def do_GET(self) -> None:
            self.answer(200, json.dumps(orders).encode())

        def answer(self, status: int, body: bytes) -> None:
            self.send_response_only(status)
            self.send_header("Content-Length", str(len(body)))
            with suppress(ConnectionError):
                self.end_headers()
                self.wfile.write(body)

    ThreadingHTTPServer(("", 8000), Handler).serve_forever()


def work() -> None:
    print("started", flush=True)
    while True:
        time.sleep(0.1)
        try:
            order = max(json.load(urlopen(PAID, timeout=1)), default=0) + 1
            if order > ORDERS:
                time.sleep(3600)
            for url in (CHARGES, PAID):
                urlopen(url, json.dumps({"order": order}).encode(), timeout=1).close()
        except (OSError, HTTPException) as error:
            print(f"will try again: {error}", flush=True)


def check() -> None:
    charges = json.load(urlopen(CHARGES))
    for order in charges:
        if charges.count(order) > 1:
            sys.exit(f"order {order} was charged {charges.count(order)} times")


match sys.argv[1]:
    case "orders":
        serve("closed", 0)
    case "payments":
        serve("charged", 0.3)
    case "worker":
        work()
    case "check":
        check()
