import module java.sql;

void main(String[] args) throws SQLException {
  var url = "jdbc:postgresql://" + (args.length > 0 ? args[0] : "127.0.0.1:5432") + "/postgres";
  try (var db = DriverManager.getConnection(url, "postgres", "postgres")) {
    db.createStatement().execute("CREATE TABLE IF NOT EXISTS cities (id int PRIMARY KEY, name text)");
    var insert = db.prepareStatement("INSERT INTO cities VALUES (3, ?) ON CONFLICT DO NOTHING");
    insert.setString(1, "Oulu");
    insert.execute();
    var rows = db.createStatement().executeQuery("SELECT name FROM cities WHERE id = 3");
    while (rows.next()) IO.println(rows.getString("name"));
  }
}
