module example/hello

go 1.27

require (
	github.com/apache/cassandra-gocql-driver/v2 v2.2.0
	github.com/gomodule/redigo v1.9.3
	github.com/lib/pq v1.12.3
)

require gopkg.in/inf.v0 v0.9.1 // indirect
