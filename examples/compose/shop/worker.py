"""Charges the unpaid orders. The planted bug: without IDEMPOTENT=yes, a retry can charge a second time."""

import json
import os
import time
from http.client import HTTPException
from urllib.request import Request, urlopen

import psycopg2
from database import query


def charge(order: int, cents: int) -> None:
    request = Request(os.environ["PAYMENTS_URL"] + "/charges", json.dumps({"order": order, "cents": cents}).encode())
    if os.environ["IDEMPOTENT"] == "yes":
        request.add_header("Idempotency-Key", f"order-{order}")
    urlopen(request, timeout=1).close()


while True:
    try:
        for order, cents in query("SELECT id, cents FROM orders WHERE NOT paid ORDER BY id"):
            charge(order, cents)
            query("UPDATE orders SET paid = true WHERE id = %s", order)
    except (OSError, HTTPException, psycopg2.Error) as error:
        print(f"will try again: {error}")
    time.sleep(0.5)
