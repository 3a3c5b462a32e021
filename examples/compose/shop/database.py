"""The connection to PostgreSQL."""

import os
from functools import cache
from typing import Any

import psycopg2
from psycopg2.extensions import connection


@cache
def connect() -> connection:
    # A database that loses power closes no connection. Without these limits, a query would wait for hours.
    link = psycopg2.connect(
        os.environ["DATABASE_URL"], connect_timeout=2, keepalives_idle=5, keepalives_interval=1, tcp_user_timeout=10_000
    )
    link.autocommit = True
    return link


def query(statement: str, *values: object) -> list[tuple[Any, ...]]:
    """Commits one statement and returns its rows. After an error, the next call connects again."""
    try:
        with connect().cursor() as cursor:
            cursor.execute(statement, values)
            return cursor.fetchall() if cursor.description else []
    except psycopg2.Error:
        connect.cache_clear()
        raise
