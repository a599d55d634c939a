import sys

from redis.cluster import RedisCluster

address = sys.argv[1] if len(sys.argv) > 1 else "127.0.0.1:6379"
redis = RedisCluster.from_url(f"redis://{address}", decode_responses=True)

redis.set("city:python", "Oulu")
print(redis.get("city:python"))
