// Usage: client PASSWORD HOST:PORT... Writes through Sentinel as "admin", and prints a line for each write.
package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/redis/go-redis/v9"
)

func main() {
	client := redis.NewFailoverClient(&redis.FailoverOptions{
		MasterName:       "mymaster",
		SentinelAddrs:    os.Args[2:],
		SentinelUsername: "admin",
		SentinelPassword: os.Args[1],
		Username:         "admin",
		Password:         os.Args[1],
	})
	for {
		if count, err := client.Incr(context.Background(), "go-redis").Result(); err != nil {
			fmt.Fprintln(os.Stderr, err)
		} else {
			fmt.Println(count)
		}
		time.Sleep(20 * time.Millisecond)
	}
}
