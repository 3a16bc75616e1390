// shop.go - takes an order:                 go run shop.go 17 '{"prompt": "a red fox"}'
// and waits for what comes of all orders:   go run shop.go
// Needs shop.sql and pq: go mod init shop && go get github.com/lib/pq
// or, with Debian's golang-github-lib-pq-dev: export GO111MODULE=off GOPATH=/usr/share/gocode
package main

import (
	"database/sql"
	"log"
	"os"
	"time"

	"github.com/lib/pq"
)

const database = "dbname=payonce"

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	db, err := sql.Open("postgres", database)
	check(err)
	if len(os.Args) > 2 {
		number, wish := os.Args[1], os.Args[2]
		var task int64
		tx, err := db.Begin() // the order and its task are there together, or neither is
		check(err)
		check(tx.QueryRow("SELECT payonce.enqueue('image', $1, dedupe_key => $2)",
			wish, "order "+number).Scan(&task))
		_, err = tx.Exec("INSERT INTO orders (number, task) VALUES ($1, $2)"+
			" ON CONFLICT (number) DO NOTHING", number, task)
		check(err)
		check(tx.Commit())
		return
	}

	// It connects anew by itself, and then says so by an empty notification.
	ear := pq.NewListener(database, time.Second, time.Minute, nil)
	check(ear.Listen("payonce_done"))
	for { // looks before it waits: something came before we listened
		_, err := db.Exec("UPDATE orders SET status = news.status, note = news.note" +
			" FROM news WHERE news.number = orders.number")
		check(err)
		<-ear.Notify
	}
}
