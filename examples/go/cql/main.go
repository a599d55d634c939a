package main

import (
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"time"

	gocql "github.com/apache/cassandra-gocql-driver/v2"
)

func main() {
	address := "127.0.0.1:9042"
	if len(os.Args) > 1 {
		address = os.Args[1]
	}
	host, port, _ := strings.Cut(address, ":")
	cluster := gocql.NewCluster(host)
	cluster.Port, _ = strconv.Atoi(port)
	cluster.Authenticator = gocql.PasswordAuthenticator{Username: "cassandra", Password: "cassandra"}
	cluster.ProtoVersion = 4
	cluster.Timeout, cluster.ConnectTimeout = 15*time.Second, 15*time.Second
	session, err := cluster.CreateSession()
	check(err)
	defer session.Close()

	check(session.Query(`CREATE KEYSPACE IF NOT EXISTS app
		WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}`).Exec())
	check(session.Query("CREATE TABLE IF NOT EXISTS app.cities (id int PRIMARY KEY, name text)").Exec())
	check(session.Query("INSERT INTO app.cities (id, name) VALUES (?, ?)", 4, "Oulu").Exec())
	var city string
	check(session.Query("SELECT name FROM app.cities WHERE id = ?", 4).Scan(&city))
	fmt.Println(city)
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
