import redis.clients.jedis.HostAndPort;
import redis.clients.jedis.JedisCluster;

public class HelloRedis {
  public static void main(String[] args) {
    var address = HostAndPort.from(args.length > 0 ? args[0] : "127.0.0.1:6379");
    // Longer than a node waits for a leader (10 s), so that the client hears the outcome.
    try (var redis = new JedisCluster(address, 15_000)) {
      redis.set("city:java", "Oulu");
      System.out.println(redis.get("city:java"));
    }
  }
}
