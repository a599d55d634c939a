"""The shop of cql-drivers.test.ts with DataStax's driver for Python."""
import sys
import time

from cassandra.auth import PlainTextAuthProvider
from cassandra.cluster import Cluster
from cassandra.query import BatchStatement

SELLER = "python"


def retried(work, *args):
    while True:
        try:
            return work(*args)
        except Exception as error:
            print(repr(error), file=sys.stderr)
            time.sleep(0.1)


def sell(ticket):
    claimed = session.execute(claim, (ticket, SELLER)).one()
    if not claimed.applied and claimed.seller != SELLER:
        return "taken"
    session.execute(BatchStatement().add(order, (SELLER, ticket, {"seat": ticket})).add(pay, (ticket,)))
    return "sold"


login = PlainTextAuthProvider("cassandra", "cassandra")
session = retried(lambda: Cluster(sys.argv[2:], port=int(sys.argv[1]), auth_provider=login).connect("shop"))
session.default_fetch_size = 7
claim = retried(session.prepare, "INSERT INTO tickets (id, seller) VALUES (?, ?) IF NOT EXISTS")
order = retried(session.prepare, "INSERT INTO orders (seller, id, items) VALUES (?, ?, ?)")
pay = retried(session.prepare, "UPDATE tickets SET paid = true WHERE id = ?")

for line in sys.stdin:
    print(retried(sell, int(line)), int(line), flush=True)

rows = retried(lambda: list(session.execute("SELECT items FROM orders WHERE seller = %s", (SELLER,))))
print("total", sum(row.items["seat"] for row in rows), flush=True)
session.cluster.shutdown()
