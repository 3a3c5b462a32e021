#!/usr/bin/python3
"""After the faults each order has been charged exactly once, and nothing else has."""

import json
import subprocess
import sys
import time
from typing import Any


def get(url: str) -> Any:
    # The API learns of a broken connection to the database only by a request that fails.
    return json.loads(subprocess.check_output(["curl", "--silent", "--show-error", "--fail", "--retry", "3", url]))


for _ in range(600):
    orders = get("http://api:8000/orders")
    if all(order["paid"] for order in orders):
        break
    time.sleep(1)
else:
    sys.exit("an order stays unpaid")

charges = get("http://api.payments.test:4000/charges")
for order in orders:
    if (count := charges.count(order["id"])) != 1:
        sys.exit(f"order {order['id']} was charged {count} times")
# A delayed order may have arrived meanwhile, so this asks again.
if set(charges) - {order["id"] for order in get("http://api:8000/orders")}:
    sys.exit("the shop has lost an order that was charged")
