"""Services that hang in many ways. The argument names one, and with FIXED=yes it is sound."""

from __future__ import annotations

import fcntl
import os
import signal
import socket
import sys
import threading
import time
from collections.abc import Callable

FIXED = os.environ.get("FIXED") == "yes"
PORT = 8000


def ask(host: str, request: str, timeout: float | None = None) -> bytes:
    with socket.create_connection((host, PORT), timeout) as peer:
        peer.sendall(request.encode() + b"\n")
        return peer.recv(99)


def serve(handle: Callable[[bytes], object], has_threads: bool = False) -> None:
    def answer(peer: socket.socket) -> None:
        with peer:
            while request := peer.recv(99):
                peer.sendall(f"{handle(request.strip()) or 'done'}\n".encode())

    listener = socket.create_server(("", PORT))
    while True:
        peer = listener.accept()[0]
        if has_threads:
            threading.Thread(target=answer, args=[peer]).start()
        else:
            answer(peer)


def check() -> None:
    assert ask("api", "order")


def impatient_check() -> None:
    assert ask("api", "order", timeout=3)


def polling_check() -> None:
    for _ in range(8):
        ask("api", "status")
        time.sleep(0.5)
    sys.exit("the order is not done")


def idle() -> None:
    threading.Thread(target=threading.Event().wait).start()
    serve(lambda _: "pending")


def slow() -> None:
    serve(lambda _: time.sleep(0 if FIXED else 999), has_threads=True)


def store() -> None:
    serve(lambda _: time.sleep(999))


def half_open() -> None:
    listener = socket.create_server(("", PORT))
    try:
        ask("store", "refresh", timeout=3 if FIXED else None)
    except OSError:
        pass
    while True:
        with listener.accept()[0] as peer:
            peer.sendall(peer.recv(99))


def calls_store() -> None:
    serve(lambda request: request == b"order" and ask("store", "reserve"), has_threads=FIXED)


def calls_back() -> None:
    serve(lambda _: ask("api", "price"))


def full_pipe() -> None:
    def handle(_: bytes) -> None:
        output, end = os.pipe()
        child = os.posix_spawnp("seq", ["seq", "20000"], {}, file_actions=[(os.POSIX_SPAWN_DUP2, end, 1)])
        os.close(end)
        while FIXED and os.read(output, 1 << 16):
            pass
        os.waitpid(child, 0)

    serve(handle)


def named_pipe() -> None:
    os.mkfifo("/tmp/events")
    serve(lambda _: os.open("/tmp/events", os.O_RDWR if FIXED else os.O_WRONLY))


def stopped_holder() -> None:
    def lock(_: bytes) -> None:
        fcntl.flock(os.open("/tmp/orders.lock", os.O_CREAT), fcntl.LOCK_EX)

    if os.fork() == 0:
        lock(b"")
        os.kill(os.getpid(), signal.SIGKILL if FIXED else signal.SIGSTOP)
    serve(lock)


def lock_order() -> None:
    stock = threading.Lock()
    orders = threading.Lock()

    def audit() -> None:
        with stock:
            with orders:
                pass

    def handle(_: bytes) -> None:
        with threading.Lock() if FIXED else orders:
            threading.Thread(target=audit).start()
            time.sleep(0.1)
            with stock:
                pass

    serve(handle, has_threads=True)


def lock_file() -> None:
    while True:
        try:
            os.open("/quorate/data/api.pid", os.O_CREAT | (0 if FIXED else os.O_EXCL))
            break
        except FileExistsError:
            time.sleep(0.5)
    serve(lambda _: None)


def lock_server() -> None:
    answers = iter(["granted"] * (2 if FIXED else 1))
    serve(lambda _: next(answers, "taken"))


def remote_lock() -> None:
    while ask("store", "lock orders") != b"granted\n":
        time.sleep(0.5)
    serve(lambda _: None)


def database() -> None:
    committed = threading.Event()

    def execute(statement: bytes) -> None:
        if statement == b"COMMIT":
            committed.set()
        elif statement.startswith(b"UPDATE"):
            committed.wait()

    serve(execute, has_threads=True)


def open_transaction() -> None:
    session = socket.create_connection(("store", PORT))
    for statement in [b"BEGIN\n", b"COMMIT\n" if FIXED else b"LOCK orders\n"]:
        session.sendall(statement)
        session.recv(99)
    serve(lambda _: ask("store", "UPDATE orders"), has_threads=True)


globals()[sys.argv[1]]()
