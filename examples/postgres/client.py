"""client.py ADDRESSES LEVEL: carries out each line's transaction at the primary, at this level of isolation."""

import json
import random
import select
import sys
from typing import Any

import psycopg2
from psycopg2.extensions import POLL_OK, POLL_READ, TransactionRollbackError, connection

STATEMENTS = {
    "get": "SELECT value FROM lists WHERE key = %(key)s",
    "append": "INSERT INTO lists VALUES (%(key)s, %(value)s) "
    "ON CONFLICT (key) DO UPDATE SET value = lists.value || excluded.value",
}
TIMEOUT_SECONDS = 1


def wait(link: connection) -> None:
    """Gives up on a server that does not answer; libpq would wait for as long as TCP does."""
    while (state := link.poll()) != POLL_OK:
        reads, writes = ([link], []) if state == POLL_READ else ([], [link])
        if not any(select.select(reads, writes, [], TIMEOUT_SECONDS)):
            raise psycopg2.OperationalError("no answer")


class Client:
    def __init__(self, addresses: str, level: str) -> None:
        self.addresses, self.level = addresses.split(","), level.replace("-", " ")
        self.link: connection | None = None

    def answer(self, ops: list[dict[str, str]]) -> dict[str, Any]:
        outcome, responses = "fail", []
        try:
            if self.link is None:
                self.link = psycopg2.connect(
                    host=random.choice(self.addresses),
                    user="postgres",
                    gssencmode="disable",
                    target_session_attrs="primary",
                )
                self.link.set_session(isolation_level=self.level)
            with self.link, self.link.cursor() as cursor:
                for op in ops:
                    cursor.execute(STATEMENTS[op["f"]], op)
                    responses.append({"value": (cursor.fetchone() or [""])[0]} if op["f"] == "get" else {})
                if len(self.addresses) > 1:
                    # A restarted primary shows commits that its standby lacks. Only a writer waits for them.
                    cursor.execute("SELECT pg_logical_emit_message(true, '', '')")
                outcome = "info"  # From here on the transaction may have committed.
        except TransactionRollbackError as error:
            return {"type": "fail", "error": str(error)}
        except psycopg2.Error as error:
            self.link = None
            return {"type": outcome, "error": str(error)}
        return {"type": "ok", "result": {"responses": responses}}


psycopg2.extensions.set_wait_callback(wait)
client = Client(*sys.argv[1:])
for request in sys.stdin:
    print(json.dumps(client.answer(json.loads(request)["ops"])), flush=True)
