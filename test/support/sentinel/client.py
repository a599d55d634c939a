"""Usage: client.py PASSWORD HOST:PORT... Writes through Sentinel as "admin", and prints a line for each write."""

import sys
import time

from redis import RedisError
from redis.sentinel import Sentinel

login = {"username": "admin", "password": sys.argv[1]}
addresses = [(host, int(port)) for host, port in (each.split(":") for each in sys.argv[2:])]
master = Sentinel(addresses, sentinel_kwargs=login).master_for("mymaster", **login)
while True:
    try:
        print(master.incr("redis-py"), flush=True)
    except RedisError as error:
        print(repr(error), file=sys.stderr)
    time.sleep(0.02)
