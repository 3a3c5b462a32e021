"""JSON over HTTP."""

import json
from contextlib import suppress
from http.server import BaseHTTPRequestHandler
from typing import Any


class JsonHandler(BaseHTTPRequestHandler):
    # The servers take one request at a time, so a caller that has vanished must not hold them up.
    timeout = 1

    def body(self) -> Any:
        return json.loads(self.rfile.read(int(self.headers["Content-Length"])))

    def answer(self, value: object) -> None:
        text = json.dumps(value).encode()
        self.send_response_only(200)
        self.send_header("Content-Length", str(len(text)))
        with suppress(ConnectionError):
            self.end_headers()
            self.wfile.write(text)
