"""Takes orders, and lists them."""

from http.server import HTTPServer

import psycopg2
from database import query
from web import JsonHandler


class Orders(JsonHandler):
    def do_POST(self) -> None:
        self.answer_with("INSERT INTO orders (cents) VALUES (%s) RETURNING id, paid", self.body()["cents"])

    def do_GET(self) -> None:
        self.answer_with("SELECT id, paid FROM orders ORDER BY id")

    def answer_with(self, statement: str, *values: object) -> None:
        try:
            self.answer([{"id": order, "paid": paid} for order, paid in query(statement, *values)])
        except psycopg2.Error:
            self.send_error(503)


HTTPServer(("", 8000), Orders).serve_forever()
