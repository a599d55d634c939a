"""Increments a new counter with every call until its input ends; see incrementing-clients.ts.

Arguments: redis|redisSingle|cql, default|once, a prefix for the counters, then HOST:PORT of the nodes.
Prints "NUMBER done" or "NUMBER failed" for each call.
"""
import itertools
import logging
import os
import sys
import threading
import time

logging.disable()
door, settings, prefix, *addresses = sys.argv[1:]
nodes = [(host, int(port)) for host, port in (address.rsplit(":", 1) for address in addresses)]


def redis_increment():
    from redis import Redis
    from redis.backoff import NoBackoff
    from redis.cluster import ClusterNode, RedisCluster
    from redis.retry import Retry

    options = {"retry": Retry(NoBackoff(), 0)} if settings == "once" else {}
    if door == "redisSingle":
        return Redis(*nodes[0], **options).incr
    return RedisCluster(startup_nodes=[ClusterNode(*node) for node in nodes], **options).incr


def cql_increment():
    from cassandra.auth import PlainTextAuthProvider
    from cassandra.cluster import EXEC_PROFILE_DEFAULT, Cluster, ExecutionProfile
    from cassandra.policies import FallthroughRetryPolicy

    options = {}
    if settings == "once":
        options["execution_profiles"] = {EXEC_PROFILE_DEFAULT: ExecutionProfile(retry_policy=FallthroughRetryPolicy())}
    login = PlainTextAuthProvider("cassandra", "cassandra")
    session = Cluster([host for host, _ in nodes], port=nodes[0][1], auth_provider=login, **options).connect()
    statement = session.prepare("UPDATE repeats.counters SET n = n + 1 WHERE name = ?")
    return lambda name: session.execute(statement, [name])


def work():
    for number in numbers:
        try:
            increment(f"{prefix}:{number}")
            os.write(1, f"{number} done\n".encode())
        except Exception:
            os.write(1, f"{number} failed\n".encode())
            time.sleep(0.05)


increment = cql_increment() if door == "cql" else redis_increment()
numbers = itertools.count()
for _ in range(8):
    threading.Thread(target=work, daemon=True).start()
sys.stdin.read()
os._exit(0)
