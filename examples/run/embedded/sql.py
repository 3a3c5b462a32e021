"""sql.py sqlite3|duckdb FILE PADDING SETTINGS: lists in an embedded database, with a thread for each client."""

import importlib
import json
import os
import random
import socketserver
import sys
from contextlib import closing, suppress
from typing import Any

NAME, FILE, PADDING, SETTINGS = sys.argv[1:]
DATABASE = importlib.import_module(NAME)
APPEND = """INSERT INTO lists VALUES (?, ?, ?)
    ON CONFLICT (key) DO UPDATE SET value = lists.value || excluded.value, padding = excluded.padding"""
# The words of errors that only say that another transaction was in the way.
CONFLICTS = ("database is locked", "onflict", "uplicate key", "other write transactions")


def connect() -> Any:
    link = DATABASE.connect(FILE, timeout=0.2, isolation_level=None) if NAME == "sqlite3" else DATABASE.connect(FILE)
    for statement in SETTINGS.split(";"):
        link.execute(statement).fetchall()
    return link


def perform(link: Any, op: dict[str, str]) -> dict[str, str]:
    if op["f"] == "get":
        rows = link.execute("SELECT value FROM lists WHERE key = ?", [op["key"]]).fetchall()
        return {"value": rows[0][0] if rows else ""}
    link.execute(APPEND, [op["key"], op["value"], random.randbytes(random.randint(0, int(PADDING)))])
    return {}


def answer(link: Any, ops: list[dict[str, str]]) -> dict[str, Any]:
    try:
        if random.randrange(8) == 0:
            link.execute("PRAGMA wal_checkpoint" if NAME == "sqlite3" else "CHECKPOINT").fetchall()
        link.execute("BEGIN")
        responses = [perform(link, op) for op in ops]
        link.execute("COMMIT")
    except DATABASE.Error as error:
        if not any(words in str(error) for words in CONFLICTS):
            raise
        with suppress(DATABASE.Error):
            link.execute("ROLLBACK")
        return {"type": "fail", "error": str(error)}
    return {"type": "ok", "result": {"responses": responses}}


class Session(socketserver.StreamRequestHandler):
    def handle(self) -> None:
        try:
            with suppress(ConnectionError), closing(connect()) as link:
                while (line := self.rfile.readline()).endswith(b"\n"):
                    self.wfile.write(json.dumps(answer(link, json.loads(line)["ops"])).encode() + b"\n")
        except DATABASE.Error as error:
            if not any(words in str(error) for words in CONFLICTS):
                print("fatal:", *str(error).split(), file=sys.stderr)
                os._exit(1)


# The first connection keeps the database open.
FIRST = connect()
FIRST.execute("CREATE TABLE IF NOT EXISTS lists (key text PRIMARY KEY, value text, padding blob)")
socketserver.ThreadingTCPServer.allow_reuse_address = True
socketserver.ThreadingTCPServer(("", 7000), Session).serve_forever()
