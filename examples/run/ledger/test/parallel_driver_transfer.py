#!/usr/bin/env python3
"""Makes some transfers. Faults strike meanwhile, so a request may fail."""

from contextlib import suppress
from http.client import HTTPConnection, HTTPException

from antithesis.random import random_choice

for _ in range(10):
    accounts, amount = random_choice(["a/b", "b/a"]), random_choice([1, 20, 60])
    with suppress(OSError, HTTPException):
        connection = HTTPConnection("ledger", 8000, timeout=1)
        connection.request("POST", f"/{accounts}/{amount}")
        connection.getresponse()
