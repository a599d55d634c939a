// The shop of cql-drivers.test.ts with gocql.
package main

import (
	"bufio"
	"fmt"
	"os"
	"strconv"
	"time"

	"github.com/gocql/gocql"
)

const seller = "go"

func retried[T any](work func() (T, error)) T {
	for {
		result, err := work()
		if err == nil {
			return result
		}
		fmt.Fprintln(os.Stderr, err)
		time.Sleep(100 * time.Millisecond)
	}
}

func sell(session *gocql.Session, id int) (string, error) {
	found := map[string]interface{}{}
	claim := session.Query("INSERT INTO tickets (id, seller) VALUES (?, ?) IF NOT EXISTS", id, seller)
	if applied, err := claim.MapScanCAS(found); err != nil || !applied && found["seller"] != seller {
		return "taken", err
	}
	batch := session.NewBatch(gocql.LoggedBatch)
	batch.Query("INSERT INTO orders (seller, id, items) VALUES (?, ?, ?)", seller, id, map[string]int{"seat": id})
	batch.Query("UPDATE tickets SET paid = true WHERE id = ?", id)
	return "sold", session.ExecuteBatch(batch)
}

func total(session *gocql.Session) (int, error) {
	rows := session.Query("SELECT items FROM orders WHERE seller = ?", seller).PageSize(7).Iter()
	sum := 0
	for items := map[string]int{}; rows.Scan(&items); {
		sum += items["seat"]
	}
	return sum, rows.Close()
}

func main() {
	cluster := gocql.NewCluster(os.Args[2:]...)
	cluster.Port, _ = strconv.Atoi(os.Args[1])
	cluster.Keyspace = "shop"
	cluster.ProtoVersion = 4
	cluster.Timeout = 15 * time.Second
	cluster.ConnectTimeout = 15 * time.Second
	cluster.Authenticator = gocql.PasswordAuthenticator{Username: "cassandra", Password: "cassandra"}
	session := retried(cluster.CreateSession)
	defer session.Close()

	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		id, _ := strconv.Atoi(input.Text())
		fmt.Println(retried(func() (string, error) { return sell(session, id) }), id)
	}
	fmt.Println("total", retried(func() (int, error) { return total(session) }))
}
