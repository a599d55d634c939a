import io.lettuce.core.Consumer;
import io.lettuce.core.RedisException;
import io.lettuce.core.XGroupCreateArgs;
import io.lettuce.core.XReadArgs.StreamOffset;
import io.lettuce.core.cluster.ClusterClientOptions;
import io.lettuce.core.cluster.ClusterTopologyRefreshOptions;
import io.lettuce.core.cluster.RedisClusterClient;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;

/** Adds and consumes jobs until a line arrives on stdin, and then ten more. Arguments: URL, key. */
public class StreamJobs {
  private static final int PACE_MS = 50;

  @SuppressWarnings("unchecked")
  public static void main(String[] args) throws Exception {
    var client = RedisClusterClient.create(args[0]);
    var refresh = ClusterTopologyRefreshOptions.builder().enablePeriodicRefresh(Duration.ofSeconds(1));
    client.setOptions(ClusterClientOptions.builder().topologyRefreshOptions(refresh.build()).build());
    var connection = client.connect();
    var redis = connection.sync();
    var key = args[1];
    redis.xgroupCreate(StreamOffset.from(key, "0"), "workers", XGroupCreateArgs.Builder.mkstream());
    connection.setTimeout(Duration.ofSeconds(2));

    var missing = new HashSet<String>();
    long pending = 0;
    for (int rounds = 0, left = 10; left > 0; Thread.sleep(PACE_MS)) {
      try {
        missing.add(redis.xadd(key, "job", String.valueOf(rounds)));
        // From 0: what was delivered, and whose reply was lost.
        for (var offset : List.of(StreamOffset.lastConsumed(key), StreamOffset.from(key, "0"))) {
          for (var job : redis.xreadgroup(Consumer.from("workers", "java"), offset)) {
            missing.remove(job.getId());
            redis.xack(key, "workers", job.getId());
          }
        }
        pending = redis.xpending(key, "workers").getCount();
        if (++rounds == 10) System.out.println("working");
        if (System.in.available() > 0) left--;
      } catch (RedisException error) {
        System.err.println(error);
      }
    }
    System.out.println("missing " + missing.size() + ", pending " + pending);
    System.exit(0);
  }
}
