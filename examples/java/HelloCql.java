import com.datastax.oss.driver.api.core.CqlSession;
import com.datastax.oss.driver.api.core.config.DriverConfigLoader;

void main(String[] args) {
  var address = (args.length > 0 ? args[0] : "127.0.0.1:9042").split(":");
  // Longer than a node waits for a leader (10 s), so that the client hears the outcome.
  var timeouts = DriverConfigLoader.fromString("""
      datastax-java-driver.basic.request.timeout = 15s
      datastax-java-driver.advanced.connection.init-query-timeout = 15s
      """);
  try (var session = CqlSession.builder()
      .addContactPoint(new InetSocketAddress(address[0], Integer.parseInt(address[1])))
      .withLocalDatacenter("datacenter1")
      .withAuthCredentials("cassandra", "cassandra")
      .withConfigLoader(timeouts)
      .build()) {
    session.execute("CREATE KEYSPACE IF NOT EXISTS app"
        + " WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}");
    session.execute("CREATE TABLE IF NOT EXISTS app.cities (id int PRIMARY KEY, name text)");
    session.execute("INSERT INTO app.cities (id, name) VALUES (?, ?)", 3, "Oulu");
    IO.println(session.execute("SELECT name FROM app.cities WHERE id = ?", 3).one().getString("name"));
  }
}
