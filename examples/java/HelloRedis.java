import redis.clients.jedis.DefaultJedisClientConfig;
import redis.clients.jedis.HostAndPort;
import redis.clients.jedis.RedisClusterClient;

void main(String[] args) {
  var address = HostAndPort.from(args.length > 0 ? args[0] : "127.0.0.1:6379");
  // Longer than a node waits for a leader (10 s), so that the client hears the outcome.
  var timeouts = DefaultJedisClientConfig.builder().timeoutMillis(15_000).build();
  try (var redis = RedisClusterClient.builder().nodes(Set.of(address)).clientConfig(timeouts).build()) {
    redis.set("city:java", "Oulu");
    IO.println(redis.get("city:java"));
  }
}
