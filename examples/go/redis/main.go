package main

import (
	"fmt"
	"log"
	"os"

	"github.com/gomodule/redigo/redis"
)

func main() {
	address := "127.0.0.1:6380"
	if len(os.Args) > 1 {
		address = os.Args[1]
	}
	// Redigo is not a cluster client, so this is the single-endpoint port.
	db, err := redis.Dial("tcp", address)
	check(err)
	defer db.Close()

	_, err = db.Do("SET", "city:go", "Oulu")
	check(err)
	city, err := redis.String(db.Do("GET", "city:go"))
	check(err)
	fmt.Println(city)
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
