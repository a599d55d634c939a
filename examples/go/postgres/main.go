package main

import (
	"database/sql"
	"fmt"
	"log"
	"os"

	_ "github.com/lib/pq"
)

func main() {
	address := "127.0.0.1:5432"
	if len(os.Args) > 1 {
		address = os.Args[1]
	}
	db, err := sql.Open("postgres", "postgresql://postgres:postgres@"+address+"/postgres?sslmode=disable")
	check(err)
	defer db.Close()

	_, err = db.Exec("CREATE TABLE IF NOT EXISTS cities (id int PRIMARY KEY, name text)")
	check(err)
	_, err = db.Exec("INSERT INTO cities VALUES ($1, $2) ON CONFLICT DO NOTHING", 4, "Oulu")
	check(err)
	var city string
	check(db.QueryRow("SELECT name FROM cities WHERE id = $1", 4).Scan(&city))
	fmt.Println(city)
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
