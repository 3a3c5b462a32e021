"""Says how long TCP takes to give a peer up. The argument is `serve`, or the wait to measure."""

import socket
import sys
import time

SERVER = ("server", 4000)


def await_end_of_server() -> None:
    try:
        while socket.gethostbyname(SERVER[0]):
            time.sleep(2)
    except socket.gaierror:
        pass


def measure(wait: str) -> None:
    links = [socket.create_connection(SERVER)]
    try:
        # The server accepts none, so its backlog fills up.
        while wait == "connect":
            began = time.monotonic()
            links.append(socket.create_connection(SERVER))
        await_end_of_server()
        began = time.monotonic()
        if wait == "keepalive":
            links[0].setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
        else:
            links[0].send(b"?")
        links[0].recv(1)
    except TimeoutError:
        print(f"{len(links)} open, timed out after {round(time.monotonic() - began)} s")


if sys.argv[1] == "serve":
    listener = socket.create_server(("", SERVER[1]), backlog=100)
else:
    measure(sys.argv[1])
time.sleep(100_000)
