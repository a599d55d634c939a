import sys

import psycopg

address = sys.argv[1] if len(sys.argv) > 1 else "127.0.0.1:5432"

with psycopg.connect(f"postgresql://postgres:postgres@{address}/postgres") as db:
    db.execute("CREATE TABLE IF NOT EXISTS cities (id int PRIMARY KEY, name text)")
    db.execute("INSERT INTO cities VALUES (%s, %s) ON CONFLICT DO NOTHING", (2, "Oulu"))
    print(db.execute("SELECT name FROM cities WHERE id = %s", (2,)).fetchone()[0])
