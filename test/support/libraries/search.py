"""
search.py LIBRARY URL: works in rounds until SIGTERM, and prints how many are done after each. Then it searches for what these
rounds wrote, and prints how many it found. The only error that it bears is the unknown outcome of a write that a leader took with it.
"""
import operator
import os
import signal
import struct
import sys
import time
import traceback
from typing import Annotated, TypedDict

from redis import Redis

library, url = sys.argv[1:]
ALL = 10_000
# Who is ready first works for as long as the others load their libraries.
PACE_S = 0.1


def same(found, expected):
    assert found == expected, f"found {found!r}, expected {expected!r}"


def blob(*vector):
    return struct.pack(f"<{len(vector)}f", *vector)


def embed(text, **_):
    """Texts that end in different numbers point in different directions."""
    number = int(text.split()[-1]) + 1 if text[-1].isdigit() else 0
    return [1.0 if number >> bit & 1 else -1.0 for bit in range(16)]


def redis_om():
    os.environ["REDIS_OM_URL"] = url
    from redis_om import EmbeddedJsonModel, Field, HashModel, JsonModel, Migrator

    class Customer(HashModel, index=True):
        email: str = Field(index=True)
        number: int = Field(index=True, sortable=True)
        about: str = Field(index=True, full_text_search=True)

    class Address(EmbeddedJsonModel, index=True):
        city: str = Field(index=True)

    class Order(JsonModel, index=True):
        number: int = Field(index=True, sortable=True)
        state: str = Field(index=True)
        goods: list[str] = Field(index=True)
        address: Address

    Migrator().run()

    def work(n):
        customer = Customer(email=f"c.{n}@example.com", number=n, about="Walks with two dogs").save()
        same(Customer.find(Customer.email == customer.email).all(), [customer])
        Order(number=n, state="new", goods=["tea", f"cup {n}"], address=Address(city="San José")).save()
        Order.find(Order.goods << [f"cup {n}"]).update(state="paid")
        same(Order.find(Order.number == n, Order.state != "paid").count(), 0)

    def found():
        customers = Customer.find(Customer.about % "walking dog").sort_by("number").all()
        orders = Order.find((Order.address.city == "San José") & (Order.state == "paid")).sort_by("number").all()
        return [[each.number for each in models] for models in (customers, orders)]

    return work, found


def redisvl():
    from langchain_redis import RedisChatMessageHistory
    from redisvl.extensions.cache.llm import SemanticCache
    from redisvl.extensions.message_history import MessageHistory
    from redisvl.extensions.router import Route, SemanticRouter
    from redisvl.index import SearchIndex
    from redisvl.query import AggregateHybridQuery, FilterQuery, TextQuery, VectorQuery
    from redisvl.query.filter import Num, Tag
    from redisvl.utils.vectorize import CustomVectorizer

    fields = [
        {"name": "owner", "type": "tag"},
        {"name": "text", "type": "text"},
        {"name": "number", "type": "numeric"},
        {"name": "vector", "type": "vector", "attrs": {"dims": 2, "algorithm": "hnsw", "distance_metric": "l2"}},
    ]
    for storage in ("hash", "json"):
        schema = {"index": {"name": storage, "prefix": storage, "storage_type": storage}, "fields": fields}
        SearchIndex.from_dict(schema, redis_url=url).create()
    hashes = SearchIndex.from_existing("hash", redis_url=f"{url}&protocol=2")
    documents = SearchIndex.from_existing("json", redis_url=url)
    cache = SemanticCache("answers", vectorizer=CustomVectorizer(embed), distance_threshold=0.01, ttl=3600, redis_url=url)
    history = MessageHistory("chat", redis_url=url)
    routes = [Route(name=name, references=[f"topic {ALL + at}"], distance_threshold=0.01) for at, name in enumerate(("even", "odd"))]
    router = SemanticRouter("topics", routes, CustomVectorizer(embed), redis_url=url)
    messages = RedisChatMessageHistory("ann", redis_url=url, key_prefix="messages:")

    def work(n):
        for index, vector in ((hashes, blob(n, 1)), (documents, [n, 1])):
            keys = index.load([{"owner": "team-a", "text": f"report case{n}", "number": n, "vector": vector}])
            nearest = VectorQuery([n, 3], "vector", filter_expression=Tag("owner") == "team-a", num_results=1)
            same(index.query(nearest), [{"id": keys[0], "vector_distance": "4"}])
            # Every document has the first word, so only the scores put this one first. The hybrid query's vector is nearer to the one before.
            words = {"text": f"report case{n}", "text_field_name": "text", "return_fields": ["number"], "stopwords": None}
            hybrid = AggregateHybridQuery(vector=[n - 0.51, 1], vector_field_name="vector", alpha=0.3, **words)
            for query in (TextQuery(text_weights={f"case{n}": 2}, **words), hybrid):
                same(index.query(query)[0]["number"], str(n))
        same(router(f"about {n}").name, None)
        router.add_route_references(routes[n % 2].name, f"topic {n}")
        same(router(f"about {n}").name, routes[n % 2].name)
        messages.add_user_message(f"order item{n}")
        same([hit["content"] for hit in messages.search_messages(f"order item{n}", limit=1)], [f"order item{n}"])
        same(cache.check(f"question {n}"), [])
        cache.store(f"question {n}", str(n))
        same([hit["response"] for hit in cache.check(f"the same question {n}")], [str(n)])
        history.add_message({"role": "user", "content": str(n)})

    def found():
        # This reads the keys with a cursor.
        for index in (hashes, documents):
            index.update_by_filter(Tag("owner") == "team-a", {"owner": "team-b"}, batch_size=4)
        query = FilterQuery((Num("number") >= 0) & (Tag("owner") == "team-b"), return_fields=["number"], sort_by="number")
        loaded = [[int(hit["number"]) for page in index.paginate(query, 4) for hit in page] for index in (hashes, documents)]
        answers = cache.check("question 0", num_results=ALL, distance_threshold=2)
        said = history.get_recent(ALL, as_text=True)
        return [*loaded, sorted(int(hit["response"]) for hit in answers), sorted(map(int, said))]

    return work, found


def langgraph():
    from langgraph.checkpoint.redis import RedisSaver
    from langgraph.graph import StateGraph
    from langgraph.store.redis import RedisStore
    from langgraph.types import Command, interrupt

    class State(TypedDict):
        numbers: Annotated[list, operator.add]

    saver = RedisSaver(url, ttl={"default_ttl": 60})
    store = RedisStore(Redis.from_url(url), index={"dims": 16, "embed": lambda texts: [*map(embed, texts)], "fields": ["text"]})
    saver.setup()
    store.setup()
    builder = StateGraph(State).add_node("ask", lambda _: {"numbers": [interrupt("Which number?")]})
    graph = builder.set_entry_point("ask").compile(checkpointer=saver)
    namespace = ("memories", "user-1")

    def work(n):
        thread = {"configurable": {"thread_id": f"ann-{n}@example.com"}}
        graph.invoke({"numbers": []}, thread)
        same(graph.get_state(thread).next, ("ask",))
        same(graph.invoke(Command(resume=n), thread), {"numbers": [n]})
        same([state.next for state in graph.get_state_history(thread)], [(), ("ask",), ("__start__",)])
        store.put(namespace, f"fact-{n}", {"text": f"fact {n}", "number": n})
        same([item.key for item in store.search(namespace, query=f"about {n}", limit=1)], [f"fact-{n}"])

    def found():
        ends = [*saver.list(None, filter={"step": 1})]
        facts = [item.value["number"] for item in store.search(("memories",), limit=ALL)]
        saver.delete_thread("ann-0@example.com")
        same([*saver.list({"configurable": {"thread_id": "ann-0@example.com"}})], [])
        return [sorted(end.checkpoint["channel_values"]["numbers"][0] for end in ends), sorted(facts)]

    return work, found


stops = []
signal.signal(signal.SIGTERM, lambda *_: stops.append(True))
work, found = {"redis-om": redis_om, "redisvl": redisvl, "LangGraph": langgraph}[library]()
done, unknown = [], []
while not stops:
    n = len(done) + len(unknown)
    try:
        work(n)
        done.append(n)
        print(len(done), flush=True)
    except Exception:
        if "the outcome is unknown" not in traceback.format_exc():
            raise
        unknown.append(n)
    time.sleep(PACE_S)
for numbers in found():
    same([n for n in numbers if n not in unknown], done)
print("found", len(done))
