"""Creates the table, and ends."""

from database import query

query("CREATE TABLE IF NOT EXISTS orders (id serial PRIMARY KEY, cents int NOT NULL, paid bool NOT NULL DEFAULT false)")
