"""cassandra_store.py PORT HOST...: LangChain's Cassandra vector store, for test/cql/drivers.test.ts.

For each number in its input it adds a document, and checks a filtered search against all that were acknowledged.
It repeats a call only after an error that a node's death may cause.
"""
import math
import sys
import time

from cassandra import OperationTimedOut, Timeout, Unavailable
from cassandra.auth import PlainTextAuthProvider
from cassandra.cluster import Cluster, NoHostAvailable
from cassandra.connection import ConnectionException
from langchain_community.vectorstores import Cassandra
from langchain_core.embeddings import Embeddings


class Angles(Embeddings):
    """Numbers are points on a circle, so that the nearest are known."""

    def embed_query(self, text):
        angle = int(text) / 50 if text.isdigit() else 0
        return [math.cos(angle), math.sin(angle)]

    def embed_documents(self, texts):
        return [self.embed_query(text) for text in texts]


def retried(work, *args, **options):
    while True:
        try:
            return work(*args, **options)
        except (ConnectionException, NoHostAvailable, OperationTimedOut, Timeout, Unavailable) as error:
            print(repr(error), file=sys.stderr)
            time.sleep(0.1)


def metadata_of(number):
    return {"lang": "en" if number % 5 else "fi", "user": f"u{number % 3}"}


def numbers_of(documents):
    return [int(document.page_content) for document in documents]


login = PlainTextAuthProvider("cassandra", "cassandra")
session = retried(lambda: Cluster(sys.argv[2:], port=int(sys.argv[1]), auth_provider=login).connect())
store = retried(Cassandra, Angles(), session=session, keyspace="shop", table_name="documents")

added = []
for number in map(int, sys.stdin):
    metadata = metadata_of(number)
    retried(store.add_texts, [str(number)], [metadata], ids=[str(number)])
    added.append(number)
    nearest = numbers_of(retried(store.similarity_search, str(number), k=4, filter=metadata))
    assert nearest == [other for other in reversed(added) if metadata_of(other) == metadata][:4], (number, nearest)
    print("found", number, flush=True)

retried(store.delete_by_metadata_filter, {"lang": "fi", "user": "u0"})
print("left", *sorted(numbers_of(retried(store.metadata_search, {"lang": "fi"}, n=100))), flush=True)
session.cluster.shutdown()
