# folkmoot up --nodes=1 -- pytest
import os
from urllib.error import HTTPError
from urllib.request import urlopen

import psycopg
import pytest
import redis


def post(variable):
    try:
        urlopen(os.environ[variable], data=b"").close()
    except HTTPError as error:
        pytest.fail(error.read().decode())


@pytest.fixture(scope="session")
def clients():
    with (
        psycopg.connect(os.environ["DATABASE_URL"], autocommit=True) as sql,
        redis.from_url(os.environ["REDIS_URL"]) as cache,
    ):
        sql.execute("CREATE TABLE orders (id serial PRIMARY KEY, item text)")
        sql.execute("INSERT INTO orders (item) VALUES ('tea')")
        cache.set("stock:tea", 10)
        post("FOLKMOOT_SNAPSHOT_URL")
        yield sql, cache


@pytest.fixture
def shop(clients):
    post("FOLKMOOT_RESTORE_URL")
    return clients


@pytest.mark.parametrize("turn", ["first", "second"])
def test_begins_with_the_seeded_data(shop, turn):
    sql, cache = shop
    assert sql.execute("INSERT INTO orders (item) VALUES ('tea') RETURNING id").fetchone() == (2,)
    assert cache.decr("stock:tea") == 9
