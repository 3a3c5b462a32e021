"""Sends pairs of requests on one connection, and one that waits for the close."""

import socket
import sys
from http.client import HTTPConnection

connection = HTTPConnection(sys.argv[1].removeprefix("http://"), timeout=60)
bodies: list[bytes | list[bytes]] = [b"x" * 300_000, b"tea", [b"in", b"chunks"], [b"jam"]]
for body in bodies:
    connection.request("POST", "/", body, {"x-tag": "a"})
    response = connection.getresponse()
    print(f"{response.read().decode()}{response.status}")

with socket.create_connection((connection.host, connection.port), timeout=60) as plain:
    plain.sendall(b"GET / HTTP/1.0\r\n\r\n")
    print(plain.makefile().read().splitlines()[0])
