import sys

import cassio
from cassandra.auth import PlainTextAuthProvider
from cassandra.cluster import Cluster
from cassio.table import MetadataVectorCassandraTable

host, port = (sys.argv[1] if len(sys.argv) > 1 else "127.0.0.1:9042").split(":")

with Cluster([host], port=int(port), auth_provider=PlainTextAuthProvider("cassandra", "cassandra")) as cluster:
    session = cluster.connect()
    session.execute(
        "CREATE KEYSPACE IF NOT EXISTS library WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}"
    )
    cassio.init(session=session, keyspace="library")
    store = MetadataVectorCassandraTable(table="documents", vector_dimension=2)
    for name, vector, language in [("north", [0, 1], "en"), ("east", [1, 0], "en"), ("koillinen", [1, 1], "fi")]:
        store.put(row_id=name, body_blob=name, vector=vector, metadata={"language": language})
    print(*(row["row_id"] for row in store.ann_search([0.8, 1], n=2)))
    print(*(row["row_id"] for row in store.ann_search([0.8, 1], n=2, metadata={"language": "en"})))
