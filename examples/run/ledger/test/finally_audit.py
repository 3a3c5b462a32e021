#!/usr/bin/env python3
"""After the faults the ledger has to answer, and no account is overdrawn."""

import json
import sys
from http.client import HTTPConnection

connection = HTTPConnection("ledger", 8000)
connection.request("GET", "/")
balances = json.load(connection.getresponse())
sys.exit(f"an account is overdrawn: {balances}" if min(balances.values()) < 0 else 0)
