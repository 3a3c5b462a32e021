#!/usr/bin/env python3
"""A node for Maelstrom's workload `echo`. Antithesis' SDK must not disturb its standard output."""

import json
import sys

from antithesis.assertions import always

for line in sys.stdin:
    request = json.loads(line)
    body = request["body"]
    always(body["type"] != sys.argv[1], "the request is welcome", body)
    answer = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"]}
    if "echo" in body:
        answer["echo"] = body["echo"]
    print(json.dumps({"src": request["dest"], "dest": request["src"], "body": answer}), flush=True)
