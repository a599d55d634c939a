import sys

from cassandra.auth import PlainTextAuthProvider
from cassandra.cluster import Cluster

host, port = (sys.argv[1] if len(sys.argv) > 1 else "127.0.0.1:9042").split(":")
login = PlainTextAuthProvider("cassandra", "cassandra")

with Cluster([host], port=int(port), auth_provider=login, protocol_version=5) as cluster:
    session = cluster.connect()
    session.execute("""CREATE KEYSPACE IF NOT EXISTS app
        WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}""")
    session.execute("CREATE TABLE IF NOT EXISTS app.cities (id int PRIMARY KEY, name text)")
    session.execute("INSERT INTO app.cities (id, name) VALUES (%s, %s)", (2, "Oulu"))
    print(session.execute("SELECT name FROM app.cities WHERE id = %s", (2,)).one().name)
