// folkmoot up --nodes=1 -- go test -count=1 ./shop
package shop

import (
	"database/sql"
	"io"
	"net/http"
	"os"
	"testing"

	"github.com/gomodule/redigo/redis"
	_ "github.com/lib/pq"
)

func TestOrders(t *testing.T) {
	if os.Getenv("FOLKMOOT_SNAPSHOT_URL") == "" {
		t.Fatal("run this test with: folkmoot up -- go test")
	}
	db := must(sql.Open("postgres", os.Getenv("DATABASE_URL")))
	defer db.Close()
	cache := must(redis.DialURL(os.Getenv("REDIS_URL")))
	defer cache.Close()

	must(db.Exec("CREATE TABLE orders (id serial PRIMARY KEY, item text)"))
	must(db.Exec("INSERT INTO orders (item) VALUES ('tea')"))
	must(cache.Do("SET", "stock:tea", 10))
	post(t, "FOLKMOOT_SNAPSHOT_URL")

	for _, turn := range []string{"first", "second"} {
		t.Run(turn+" begins with the seeded data", func(t *testing.T) {
			post(t, "FOLKMOOT_RESTORE_URL")
			var id int
			if err := db.QueryRow("INSERT INTO orders (item) VALUES ('tea') RETURNING id").Scan(&id); err != nil {
				t.Fatal(err)
			}
			if stock := must(redis.Int(cache.Do("DECR", "stock:tea"))); id != 2 || stock != 9 {
				t.Errorf("order %d leaves %d in stock, want order 2 and 9", id, stock)
			}
		})
	}
}

func post(t *testing.T, variable string) {
	t.Helper()
	response := must(http.Post(os.Getenv(variable), "", nil))
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		t.Fatalf("%s", must(io.ReadAll(response.Body)))
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
