// Usage: Client PASSWORD HOST:PORT... Writes through Sentinel as "admin", and prints a line for each write.
import java.util.Arrays;
import java.util.stream.Collectors;
import redis.clients.jedis.DefaultJedisClientConfig;
import redis.clients.jedis.HostAndPort;
import redis.clients.jedis.JedisSentinelPool;
import redis.clients.jedis.exceptions.JedisException;

public class Client {
  public static void main(String[] args) throws InterruptedException {
    var login = DefaultJedisClientConfig.builder().user("admin").password(args[0]).build();
    var sentinels = Arrays.stream(args).skip(1).map(HostAndPort::from).collect(Collectors.toSet());
    var pool = new JedisSentinelPool("mymaster", sentinels, login, login);
    while (true) {
      try (var jedis = pool.getResource()) {
        System.out.println(jedis.incr("Jedis"));
      } catch (JedisException error) {
        System.err.println(error);
      }
      Thread.sleep(20);
    }
  }
}
