import com.datastax.oss.driver.api.core.CqlSession;
import com.datastax.oss.driver.api.core.DriverException;
import com.datastax.oss.driver.api.core.cql.BatchStatement;
import com.datastax.oss.driver.api.core.cql.BatchType;
import java.net.InetSocketAddress;
import java.util.Arrays;
import java.util.Map;
import java.util.Scanner;
import java.util.function.Supplier;

/** The shop of cql-drivers.test.ts with Apache's driver for Java. */
public class Shop {
  static final String SELLER = "java";

  static <T> T retried(Supplier<T> work) throws InterruptedException {
    while (true) {
      try {
        return work.get();
      } catch (DriverException error) {
        System.err.println(error);
        Thread.sleep(100);
      }
    }
  }

  public static void main(String[] args) throws InterruptedException {
    var nodes = Arrays.stream(args).skip(1).map(host -> new InetSocketAddress(host, Integer.parseInt(args[0])));
    var builder = CqlSession.builder()
        .addContactPoints(nodes.toList())
        .withLocalDatacenter("datacenter1")
        .withAuthCredentials("cassandra", "cassandra")
        .withKeyspace("shop");
    try (CqlSession session = retried(builder::build)) {
      var claim = retried(() -> session.prepare("INSERT INTO tickets (id, seller) VALUES (?, ?) IF NOT EXISTS"));
      var order = retried(() -> session.prepare("INSERT INTO orders (seller, id, items) VALUES (?, ?, ?)"));
      var pay = retried(() -> session.prepare("UPDATE tickets SET paid = true WHERE id = ?"));
      var list = retried(() -> session.prepare("SELECT items FROM orders WHERE seller = ?"));

      for (var input = new Scanner(System.in); input.hasNextInt(); ) {
        int id = input.nextInt();
        String outcome = retried(() -> {
          var claimed = session.execute(claim.bind(id, SELLER));
          if (!claimed.wasApplied() && !SELLER.equals(claimed.one().getString("seller"))) return "taken";
          session.execute(
              BatchStatement.newInstance(BatchType.LOGGED, order.bind(SELLER, id, Map.of("seat", id)), pay.bind(id)));
          return "sold";
        });
        System.out.println(outcome + " " + id);
      }

      var rows = retried(() -> session.execute(list.bind(SELLER).setPageSize(7)).all());
      int total = rows.stream().mapToInt(row -> row.getMap("items", String.class, Integer.class).get("seat")).sum();
      System.out.println("total " + total);
    }
  }
}
