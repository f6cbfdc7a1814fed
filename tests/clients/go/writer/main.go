// The Go counterpart of writer.py.
package main

import (
	"context"
	"database/sql"
	"fmt"
	"io"
	"log"
	"os"
	"strings"
	"sync"
	"sync/atomic"

	"rqlited"
)

const insert = "INSERT INTO t VALUES (?, ?)"

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	db, err := sql.Open("rqlited", "rqlited://"+os.Args[1]+"&retry_timeout="+os.Args[2]+"s")
	check(err)
	large, echo := strings.Repeat("x", 2_000_000), ""
	check(db.QueryRow("SELECT ?", large).Scan(&echo))
	if echo != large {
		log.Fatal("a large value changed")
	}

	var stopped atomic.Bool
	var writers sync.WaitGroup
	start := func(name string, write func(name string, n int) error) {
		writers.Add(1)
		go func() {
			defer writers.Done()
			n := 0
			for ; !stopped.Load(); n++ {
				check(write(name, n))
			}
			fmt.Println(name, n)
		}()
	}
	start("go", func(name string, n int) error {
		_, err := db.Exec(insert, name, n)
		return err
	})
	start("go-transaction", func(name string, n int) error {
		return rqlited.Transact(context.Background(), db, func(tx *sql.Tx) error {
			_, err := tx.Exec(insert, name, n)
			return err
		})
	})
	_, err = io.Copy(io.Discard, os.Stdin)
	check(err)
	stopped.Store(true)
	writers.Wait()
}
